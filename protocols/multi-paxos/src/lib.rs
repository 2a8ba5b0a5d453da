//! Multi-Paxos (van Renesse and Altinbuken, "Paxos Made Moderately Complex", 2015; Chandra et al.,
//! "Paxos Made Live", 2007).
//!
//! Multi-Paxos runs one instance of [Paxos](seedbed_paxos) for each *slot* of a log. Every host
//! applies the chosen commands in slot order. `multi-paxos` replicates a key/value store, and
//! `multi-paxos-log` replicates a plain log.
//!
//! # The algorithm
//!
//! One promise covers all slots. A leader therefore runs phase 1 once, and then needs one round
//! trip to a majority for each command. The messages `p1a`, `p1b`, `p2a` and `p2b` are Paxos's
//! `prepare`, `promise`, `accept` and `accepted`.
//!
//! 1. A host that hears no leader becomes a *scout*. It syncs a new ballot and sends `p1a`.
//! 2. An acceptor syncs its promise. Its `p1b` reports its votes in all slots that it has not
//!    applied.
//! 3. With promises from a majority, the scout leads. In each reported slot it proposes the command
//!    of the highest ballot again. It fills the *holes* between those slots with no-ops.
//! 4. For each command, the leader starts a *commander*, which sends `p2a` and counts the replies.
//!    An acceptor syncs its vote and sends `p2b`.
//! 5. With votes from a majority, the command is chosen. The leader sends `decision` to all hosts.
//!
//! A client's retry can be chosen in a second slot. The store therefore detects duplicates when it
//! applies a command, not when it proposes one.
//!
//! Read the files in this order: `message.rs`, `acceptor.rs`, `leader.rs`, `replica.rs`,
//! `storage.rs`.
//!
//! # If you know Raft
//!
//! | | Raft | Multi-Paxos |
//! |---|---|---|
//! | who may lead | only a host with an up-to-date log | any host; it fetches what it lacks |
//! | rival candidates | share a term and can split the vote | the higher ballot wins |
//! | order | entries commit in order | slots are chosen in any order, and can have holes |
//! | inherited entries | keep their term | are accepted again in the new ballot |
//! | conflicting entries | the follower truncates its log | a later vote replaces the one slot |
//! | membership | joint consensus | a command that takes effect `window` slots later |
//!
//! `docs/consensus.md` measures both under the same load.
//!
//! # Differences from the papers
//!
//! - Every host is replica, acceptor and potential leader (Moderately Complex, section 4.3). Only
//!   the leader assigns slots. Other hosts redirect writes and forward reads.
//! - An acceptor drops its votes in applied slots, and its promise says how far it has applied.
//!   The scout first learns those slots from it, so it never proposes in them.
//! - An acceptor ignores scouts while it hears from a leader, even without leases. A leader steps
//!   down when no majority replies.
//! - With `rebuild`, a host with a blank disk asks every other host before it votes again. Paxos
//!   Made Live (section 5.1) waits for one complete instance instead. The host could then break a
//!   promise whose `p1b` is still in flight.
//! - A leader whose disk hangs keeps leading, because the other acceptors form a majority.
//!
//! # Left out
//!
//! - Batching: each slot holds one command, and each decision is a message of its own.
//! - Epoch numbers (Live, section 5.3). They serve a client library, not the log.
//! - Detection of bit rot, expiry of sessions, and snapshots in several messages.

mod acceptor;
mod bugs;
mod invariants;
mod leader;
mod machine;
mod message;
mod node;
mod replica;
mod storage;

use std::time::Duration;

use seedbed_common::parts::leader as shared;
use seedbed_common::units::{Nanos, Size};
use seedbed_common::{
    AnyProtocol, Measure, OptionsError, Protocol, RoleKind, Schema, Selector, Status, Tolerance,
    entry, options,
};
use seedbed_sim::{Invariant, Milestone};
use serde::{Deserialize, Serialize};

pub use bugs::Bug;
pub use machine::{Entries, OpKind, StateMachine, Store};
pub use message::{Command, Image, MultiPaxosMessage, Slot, Votes};
pub use node::{MultiPaxos, Timer};

/// The protocols of this package, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![entry::<MultiPaxos<Store>>(), entry::<MultiPaxos<Entries>>()]
}

options! {
    /// The options of Multi-Paxos. Those that Raft has too mean the same there.
    pub struct Params {
        /// A host starts a ballot if it hears from no leader for a random time in this range. The
        /// range widens after failed ballots.
        #[range("1ns..1000h", usual = "10ms..10s")]
        pub election_timeout: [Nanos; 2] = [Nanos::from_millis(150), Nanos::from_millis(300)],
        /// The interval between a leader's heartbeats. Heartbeats also trigger retransmission.
        #[range("1ns..1000h", usual = "1ms..10s")]
        pub heartbeat: Nanos = Nanos::from_millis(50),
        /// The most slots in flight. A membership change takes effect this many slots later, so all
        /// hosts need the same value.
        #[range("1..10000", usual = "1..1000")]
        pub window: u32 = 32,
        /// How reads stay linearizable: `log` (each read takes a slot) or `lease` (the leader reads
        /// its own state, which needs bounded clock drift).
        pub reads: ReadPath = ReadPath::Log,
        /// A host takes a snapshot after this number of applied slots. Omit it to disable this
        /// threshold.
        #[range("1..1000000000", usual = "1..100000")]
        pub snapshot_entries: Option<u32> = None,
        /// A host takes a snapshot when its log has grown by this size. Omit it to disable this
        /// threshold.
        #[range("0B..1024GiB", usual = "100B..1GiB")]
        pub snapshot_size: Option<Size> = None,
        /// Whether a host that restarts with a blank disk rebuilds its state before it votes. It
        /// then waits for all other hosts, including former members. Without this option, a lost
        /// disk can break safety.
        pub rebuild: bool = false,
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
    }
}

/// How reads stay linearizable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ReadPath {
    /// Each read takes a slot.
    Log,
    /// The leader reads its own state while a majority has granted it a lease.
    Lease,
}

const MILESTONES: [(&str, &str); 10] = [
    ("leader-elected", "a majority has adopted a ballot"),
    ("leader-deposed", "a leader has stepped down"),
    ("value-adopted", "a leader has proposed a command from an earlier ballot"),
    ("hole-filled", "a leader has filled a hole with a no-op"),
    ("decided-out-of-order", "a host has learned a slot before an earlier one"),
    ("commit-after-restart", "a restarted host has learned a decision"),
    ("snapshot-taken", "a host has a durable snapshot"),
    ("snapshot-installed", "a host has installed another host's snapshot"),
    ("members-changed", "new acceptors have chosen a command"),
    ("disk-rebuilt", "a host with a blank disk votes again"),
];

/// The number of the longest election timeouts that clients get after the heal.
const TIMEOUTS_UNTIL_LIVE: u32 = 10;

impl<M: StateMachine> Protocol for MultiPaxos<M> {
    const NAME: &'static str = M::NAME;
    const ABOUT: &'static str = M::ABOUT;
    const OPTIONS: fn() -> Schema = Params::schema;

    fn check_params(params: &Params) -> Result<(), OptionsError> {
        let [shortest, longest] = params.election_timeout;
        let wrong = || OptionsError::new("election_timeout", "the lower bound must come first");
        if shortest <= longest { Ok(()) } else { Err(wrong()) }
    }

    fn invariants(params: &Params) -> Vec<Box<dyn Invariant<Self>>> {
        invariants::all(params)
    }

    fn milestones() -> Vec<Milestone<Self>> {
        MILESTONES.iter().map(|(name, about)| Milestone::reported(name, about)).collect()
    }

    fn measures() -> Vec<Box<dyn Measure<Self>>> {
        vec![shared::leaderless_time()]
    }

    fn selectors() -> Vec<Selector<Self>> {
        shared::selectors()
    }

    fn progress(&self) -> Vec<u64> {
        vec![self.promised.round, self.replica.applied, self.votes.len() as u64]
    }

    fn status(&self) -> Status {
        let (name, ballot, kind) = match &self.leadership {
            Some(own) if own.is_adopted => ("leader", own.ballot, RoleKind::Leader),
            Some(own) => ("scout", own.ballot, RoleKind::Candidate),
            None if self.recovery.is_some() => ("recovering", self.promised, RoleKind::Follower),
            None => ("follower", self.promised, RoleKind::Follower),
        };
        Status { name: name.into(), epoch: Some(ballot.round), kind }
    }

    fn bugs() -> &'static [seedbed_common::BugInfo] {
        M::BUGS
    }

    fn guarantees(_: &Params) -> Vec<&'static str> {
        vec![M::PROMISE]
    }

    /// A blank disk is outside the contract, because a majority of them loses data.
    fn tolerance(params: &Params, hosts: usize) -> Tolerance {
        let clocks = params.reads == ReadPath::Log;
        Tolerance { crashes: hosts.saturating_sub(1) / 2, clocks, ..Tolerance::default() }
    }

    fn liveness_bound(params: &Params, _: usize) -> Duration {
        params.election_timeout[1].duration() * TIMEOUTS_UNTIL_LIVE
    }
}
