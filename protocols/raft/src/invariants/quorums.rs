//! Invariants that count the replies that hosts have sent. None of them reads a node's own tally.

use std::mem::replace;

use seedbed_common::parts::host_map::HostMap;
use seedbed_common::words;
use seedbed_sim::Observation::{Handled, Sent};
use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, NodeId, VecSet, View, Watch, ensure, invariant,
};

use super::commitment::{Decisions, may_decide};
use super::elections::Victories;
use crate::log::{Index, Term};
use crate::members::Members;
use crate::message::AppendOutcome::Matched;
use crate::message::Message::{AppendEntries, AppendReply, ReadIndex, ReadIndexReply, VoteReply};
use crate::message::ReadId;
use crate::node::Raft;
use crate::params::Reads;
use crate::storage::stored_state;

/// Election quorum (section 5.2): a candidate wins with the votes of a majority in the same term.
///
/// A vote stays valid if its sender crashes. The candidate's own vote needs no message if it is on
/// the candidate's disk.
pub(super) fn election_quorum() -> Box<dyn Invariant<Raft>> {
    let mut votes = Votes::default();
    let mut victories = Victories::default();
    let about = "a host leads a term only after a quorum has sent it votes in that term";
    let watches = Watch::SENT | Watch::HANDLED;
    invariant::<Raft>("election-quorum", about, watches, move |seen, world| match *seen {
        Sent { from, to, message: &VoteReply { term, granted: true } } => {
            votes.add(term, to, from);
            Ok(())
        }
        Handled { host, node } if victories.is_new(host, node) => {
            check_votes(host, node, &votes, world)
        }
        _ => Ok(()),
    })
}

/// The term, the candidate and the voter of each vote that has left its host.
#[derive(Default)]
struct Votes(VecSet<(Term, NodeId, NodeId)>);

impl Votes {
    #[cold]
    fn add(&mut self, term: Term, candidate: NodeId, voter: NodeId) {
        self.0.insert((term, candidate, voter));
    }
}

#[cold]
fn check_votes(
    host: NodeId,
    node: &Raft,
    votes: &Votes,
    world: &View<'_, Raft>,
) -> InvariantResult {
    let term = node.term();
    let has_stored_own_vote = || {
        let state = stored_state(&world.durable(host));
        state.is_some_and(|state| state.term == term && state.voted_for == Some(host))
    };
    let has_voted =
        |voter| votes.0.contains(&(term, host, voter)) || (voter == host && has_stored_own_vote());
    ensure(is_quorum(node.members(), has_voted), || {
        let voters = describe_minority(node.members(), has_voted);
        let message = format!("{host} leads term {term} with the votes of {voters}");
        InvariantError::new(message)
            .hosts(&[host])
            .item(format!("term {term}"))
            .field("status")
            .field("votes")
    })
}

/// Commit quorum (section 5.3): a leader commits an entry that a majority has acknowledged.
///
/// The leader counts without a message; `quorum-log` checks its disk. Unlike `quorum-log`, this
/// invariant also applies to followers whose disks have lost writes.
pub(super) fn commit_quorum() -> Box<dyn Invariant<Raft>> {
    let mut acks = HighestReplies::default();
    let mut decisions = Decisions::default();
    let about = "a leader commits an entry only after a quorum has sent acknowledgements of it";
    let watches = Watch::SENT | Watch::HANDLED;
    invariant::<Raft>("commit-quorum", about, watches, move |seen, _| match *seen {
        Sent { from, to, message: &AppendReply { term, outcome: Matched { index }, .. } } => {
            // Only a later index can take part in a decision.
            if index > decisions.commit {
                acks.record(term, to, from, index);
            }
            Ok(())
        }
        Handled { host, node } => match decisions.record(node) {
            Some(before) => check_acks(host, node, before, &mut acks),
            None => Ok(()),
        },
        _ => Ok(()),
    })
}

#[inline(never)]
fn check_acks(
    host: NodeId,
    node: &Raft,
    before: Index,
    acks: &mut HighestReplies,
) -> InvariantResult {
    // A leader steps down in the step that commits its own removal. It then follows no other host.
    let has_led = node.voted_for() == Some(host) && node.leader().is_none();
    let index = node.commit();
    let acks = acks.to(node.term(), host);
    let has_acknowledged = |voter| acks.has_reached(voter, index);
    let is_decided = may_decide(node, before, |members| is_quorum(members, has_acknowledged));
    ensure(is_decided || !has_led, || {
        let senders = describe_minority(node.configs().at(index), has_acknowledged);
        let message =
            format!("{host} commits index {index} with the acknowledgements of {senders}");
        InvariantError::new(message)
            .hosts(&[host])
            .item(format!("index {index}"))
            .field("commit")
            .field("progress.*.matched")
    })
}

/// Heartbeat quorum (thesis, section 6.4): a majority has answered each round that a leader
/// considers confirmed. Reads, leases and `check_quorum` rely on these rounds. Without a lease, the
/// replies that confirm a follower's read must also be younger than that read.
///
/// A confirmation does not change the node's fingerprint, so the invariant may miss that step. It
/// then checks the round when the leader starts its next one.
pub(super) fn heartbeat_quorum() -> Box<dyn Invariant<Raft>> {
    let mut replies = HighestReplies::default();
    let mut reads = FollowerReads::default();
    // The term and the round of the latest AppendEntries.
    let mut latest = (0, 0);
    let about = "a leader relies on a heartbeat round only after a quorum has sent replies to it";
    let watches = Watch::SENT | Watch::HANDLED;
    invariant::<Raft>("heartbeat-quorum", about, watches, move |seen, world| match *seen {
        Sent { from, to, message: &AppendReply { term, round, .. } } => {
            replies.record(term, to, from, round);
            for read in reads.0.values_mut() {
                read.witnesses.insert(from);
            }
            Ok(())
        }
        Sent { from, to, message: &ReadIndex { read_id, .. } } => {
            reads.begin(from, read_id, world.node(to));
            Ok(())
        }
        Sent { from, to, message: &ReadIndexReply { read_id, read_index: Some(_), .. } } => {
            world.node(from).map_or(Ok(()), |node| reads.check(from, node, to, read_id))
        }
        Sent { from, message: AppendEntries(append), .. }
            if latest != (append.term, append.round) =>
        {
            latest = (append.term, append.round);
            world.node(from).map_or(Ok(()), |node| check_round(from, node, &mut replies))
        }
        Handled { host, node } if node.is_leader() => check_round(host, node, &mut replies),
        _ => Ok(()),
    })
}

#[inline(never)]
fn check_round(host: NodeId, node: &Raft, replies: &mut HighestReplies) -> InvariantResult {
    let Some(leader) = node.as_leader() else { return Ok(()) };
    let term = node.term();
    let round = leader.rounds.confirmed();
    let replies = replies.to(term, host);
    if replace(&mut replies.checked, round) == round {
        return Ok(());
    }
    let has_replied = |voter| replies.has_reached(voter, round);
    // The leader may have started a change of the members since it confirmed the round.
    let is_confirmed = is_quorum(node.members(), has_replied)
        || is_quorum(node.configs().at(node.commit()), has_replied);
    ensure(is_confirmed, || {
        let senders = describe_minority(node.members(), has_replied);
        let message =
            format!("{host} confirms heartbeat round {round} of term {term} with {senders}");
        InvariantError::new(message)
            .hosts(&[host])
            .item(format!("term {term}"))
            .field("rounds.confirmed")
            .field("progress.*.round")
    })
}

/// The latest read of each follower.
#[derive(Default)]
struct FollowerReads(HostMap<ObservedRead>);

struct ObservedRead {
    id: ReadId,
    /// The index of the leader's configuration when the read began.
    config_index: Option<Index>,
    /// The hosts that have replied to a leader since then.
    witnesses: VecSet<NodeId>,
}

impl FollowerReads {
    /// Ignores a retry, because the replies since the first request count.
    #[inline(never)]
    fn begin(&mut self, follower: NodeId, id: ReadId, leader: Option<&Raft>) {
        if self.0.get(follower).is_none_or(|latest| latest.id < id) {
            let config_index = leader.map(|leader| leader.configs().latest_index());
            self.0.insert(follower, ObservedRead { id, config_index, witnesses: VecSet::new() });
        }
    }

    #[inline(never)]
    fn check(&self, host: NodeId, node: &Raft, follower: NodeId, id: ReadId) -> InvariantResult {
        let Some(read) = self.0.get(follower).filter(|read| read.id == id) else { return Ok(()) };
        let has_same_members = read.config_index == Some(node.configs().latest_index());
        if !has_same_members || !node.is_leader() || node.params.reads == Reads::Lease {
            return Ok(());
        }
        // The request itself shows that the follower still accepted this leader.
        let is_witness =
            |voter| voter == host || voter == follower || read.witnesses.contains(&voter);
        ensure(is_quorum(node.members(), is_witness), || {
            let senders = describe_minority(node.members(), is_witness);
            let message = format!(
                "{host} confirms a read of {follower}, but the only hosts that have accepted its \
                 leadership since that read are {senders}"
            );
            InvariantError::new(message)
                .hosts(&[host, follower])
                .field("rounds.current")
                .field("rounds.confirmed")
        })
    }
}

/// For each term and leader, the highest index or round that each host has sent to that leader.
/// A search starts at the end, where the latest term is.
#[derive(Default)]
struct HighestReplies(Vec<RepliesToLeader>);

struct RepliesToLeader {
    term: Term,
    leader: NodeId,
    /// By the sender's index.
    highest: Vec<u64>,
    /// The latest round that `heartbeat-quorum` has checked.
    checked: u64,
}

impl HighestReplies {
    #[inline(always)]
    fn to(&mut self, term: Term, leader: NodeId) -> &mut RepliesToLeader {
        let is_wanted =
            |replies: &RepliesToLeader| replies.term == term && replies.leader == leader;
        let position = self.0.iter().rposition(is_wanted).unwrap_or_else(|| self.add(term, leader));
        &mut self.0[position]
    }

    #[cold]
    fn add(&mut self, term: Term, leader: NodeId) -> usize {
        self.0.push(RepliesToLeader { term, leader, highest: Vec::new(), checked: 0 });
        self.0.len() - 1
    }

    #[inline(never)]
    fn record(&mut self, term: Term, leader: NodeId, sender: NodeId, value: u64) {
        let highest = &mut self.to(term, leader).highest;
        if highest.len() <= sender.index() {
            highest.resize(sender.index() + 1, 0);
        }
        highest[sender.index()] = value.max(highest[sender.index()]);
    }
}

impl RepliesToLeader {
    /// Whether `host` is the leader, or has sent it at least `value`.
    fn has_reached(&self, host: NodeId, value: u64) -> bool {
        host == self.leader || self.highest.get(host.index()).is_some_and(|sent| *sent >= value)
    }
}

/// This repeats [`Members::is_quorum`], so that a mistake in the node's rule shows.
fn is_quorum(members: &Members, has_sent: impl Fn(NodeId) -> bool) -> bool {
    let has_majority = |voters: &[NodeId]| {
        2 * voters.iter().filter(|voter| has_sent(**voter)).count() > voters.len()
    };
    has_majority(&members.voters) && (!members.is_joint() || has_majority(&members.outgoing))
}

#[cold]
fn describe_minority(members: &Members, has_sent: impl Fn(NodeId) -> bool) -> String {
    let senders = members.hosts().into_iter().filter(|host| has_sent(*host));
    format!("{}, which is not a quorum of {members}", words::bracketed(senders))
}
