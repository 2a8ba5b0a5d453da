//! Commands and messages, and the terms that the other files use:
//!
//! | term | meaning |
//! |---|---|
//! | acceptor | the part of every host that promises and votes |
//! | scout | a host that tries to become the leader, like a Raft candidate |
//! | ballot | one attempt to lead, like a Raft term that belongs to one host |
//! | promise | an acceptor's commitment to refuse all ballots below a given one |
//! | vote | a command that an acceptor has accepted for a slot; it does not elect a leader |
//! | phase 1 | the election: a scout collects promises, and the acceptors' earlier votes |
//! | phase 2 | replication: the leader proposes a command for a slot, and collects votes |
//! | chosen | a majority has voted for the command in one ballot, even if no host knows that yet |
//! | decision | the knowledge that a command is chosen for a slot |
//!
//! "Moderately Complex" is short for the paper "Paxos Made Moderately Complex".

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use seedbed_common::words;
use seedbed_sim::{Message, OpId, VecMap};
use serde::{Deserialize, Serialize};

use crate::multi_paxos::machine::Operation;
use crate::paxos::{Ballot, Vote};

/// A position in the log, from 1, like a log index in Raft. Each slot is one instance of Paxos.
pub type Slot = u64;

/// The value of a slot.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Command<O> {
    /// Fills a slot and changes nothing.
    NoOp,
    /// A client's operation.
    Request {
        /// Identifies the request. A retry has the same id.
        id: OpId,
        /// The operation for the state machine.
        op: O,
    },
}

impl<O> Command<O> {
    /// Identifies the command. A no-op has no id.
    pub fn id(&self) -> Option<OpId> {
        match self {
            Command::NoOp => None,
            Command::Request { id, .. } => Some(*id),
        }
    }
}

impl<O: fmt::Display> fmt::Display for Command<O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Command::NoOp => f.write_str("no-op"),
            Command::Request { id, op } => write!(f, "{id} {op}"),
        }
    }
}

/// An acceptor's latest vote in each slot. A *vote* is a command that the acceptor has accepted,
/// with the ballot that proposed it. It corresponds to an entry in a Raft follower's log.
///
/// Moderately Complex calls slot, ballot and command together a *pvalue*.
pub type Votes<O> = VecMap<Slot, Vote<Command<O>>>;

/// The content of a snapshot: the encoded state of a replica.
#[derive(Clone, Serialize, Deserialize)]
pub struct Image(#[serde(with = "seedbed_sim::codec::bytes")] pub(crate) Arc<[u8]>);

impl fmt::Debug for Image {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.0.len())
    }
}

/// The messages of Multi-Paxos.
///
/// A `ballot` plays the part of Raft's term, but it belongs to one host: `ballot.host`. `applied`
/// is always the last slot that the sender has applied.
#[expect(missing_docs, reason = "the variants describe their fields")]
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
#[message(display)]
pub enum MultiPaxosMessage<O: Operation> {
    /// Phase 1a, like `RequestVote`: a scout asks an acceptor to refuse all lower ballots, in all
    /// slots. Any host may lead, so `applied` only serves to shorten the reply.
    P1a { ballot: Ballot, applied: Slot },
    /// Phase 1b: the acceptor promises that. It reports its votes in the slots that neither it nor
    /// the scout has applied.
    #[message(accepts = true)]
    P1b { ballot: Ballot, applied: Slot, votes: Votes<O> },
    /// Phase 2a, like `AppendEntries` with one entry: the leader asks for a vote in one slot. It
    /// names no previous entry, because slots are independent.
    P2a { ballot: Ballot, slot: Slot, command: Command<O> },
    /// Phase 2b: the acceptor has voted for the command that this ballot proposed in the slot.
    #[message(accepts = true)]
    P2b { ballot: Ballot, slot: Slot },
    /// The acceptor refuses a request, because it has promised the higher ballot `promised`.
    #[message(accepts = false)]
    Preempted { promised: Ballot },
    /// A follower forwards a client's read to the leader. The leader's own proposal is `p2a`.
    Propose { command: Command<O> },
    /// The command is chosen for the slot. Raft would say that it is committed.
    Decision { slot: Slot, command: Command<O> },
    /// The leader is alive. With leases, `sent` is the time on its clock. Otherwise it is zero.
    Heartbeat { ballot: Ballot, applied: Slot, sent: Duration },
    /// The sender follows this leader. With leases, it grants one until `lease_end` on the leader's
    /// clock.
    HeartbeatReply { ballot: Ballot, applied: Slot, lease_end: Duration },
    /// A host that lags asks for the decisions after `applied`.
    CatchUp { applied: Slot },
    /// The chosen commands of consecutive slots, from slot `first` on.
    Decisions { applied: Slot, first: Slot, commands: Vec<Command<O>> },
    /// The sender's state, in place of decisions that it has discarded.
    Snapshot { applied: Slot, image: Image },
    /// A host with a blank disk asks for an acceptor's state. `boot` is its boot count.
    Recover { boot: u32 },
    /// The highest ballot that the sender has used or promised, and its votes after `applied`.
    /// `boot` repeats the request's.
    RecoverReply { boot: u32, highest: Ballot, applied: Slot, votes: Votes<O> },
    /// A host tells itself that this generation of its files is durable.
    Compacted { generation: u64 },
}

impl<O: Operation> fmt::Display for MultiPaxosMessage<O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::P1a { ballot, applied: 0 } => write!(f, "ballot {ballot}"),
            Self::P1b { ballot, applied, votes } => {
                write!(
                    f,
                    "ballot {ballot}, {}, {}",
                    describe_applied(*applied),
                    describe_votes(votes)
                )
            }
            Self::P2a { ballot, slot, command } => {
                write!(f, "ballot {ballot}, slot {slot}, {command}")
            }
            Self::P2b { ballot, slot } => write!(f, "ballot {ballot}, slot {slot}"),
            Self::Preempted { promised } => write!(f, "promised ballot {promised}"),
            Self::Propose { command } => write!(f, "{command}"),
            Self::Decision { slot, command } => write!(f, "slot {slot}, {command}"),
            Self::P1a { ballot, applied }
            | Self::Heartbeat { ballot, applied, .. }
            | Self::HeartbeatReply { ballot, applied, .. } => {
                write!(f, "ballot {ballot}, {}", describe_applied(*applied))
            }
            Self::CatchUp { applied } => f.write_str(&describe_applied(*applied)),
            Self::Decisions { first, commands, .. } => {
                let slots = (*first..).zip(commands);
                let decisions = slots.map(|(slot, command)| format!("{command} in slot {slot}"));
                f.write_str(&words::list(decisions))
            }
            Self::Snapshot { applied, image } => {
                write!(f, "up to slot {applied}, {} bytes", image.0.len())
            }
            Self::Recover { boot } => write!(f, "boot {boot}"),
            Self::RecoverReply { boot, highest, applied, votes } => {
                let applied = describe_applied(*applied);
                write!(
                    f,
                    "boot {boot}, highest ballot {highest}, {applied}, {}",
                    describe_votes(votes)
                )
            }
            Self::Compacted { generation } => write!(f, "generation {generation}"),
        }
    }
}

fn describe_applied(applied: Slot) -> String {
    format!("{} applied", words::count(applied, "slot", "slots"))
}

/// For example `voted for c1#3 in slot 7 in ballot 2.n2`.
fn describe_votes<O>(votes: &Votes<O>) -> String {
    if votes.is_empty() {
        return "no votes".to_owned();
    }
    words::list(votes.iter().map(|(slot, vote)| {
        let command = vote.value.id().map_or("a no-op".to_owned(), |id| id.to_string());
        format!("voted for {command} in slot {slot} in ballot {}", vote.ballot)
    }))
}
