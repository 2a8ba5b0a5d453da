//! Invariants that count the replies that hosts have sent. None of them reads a node's own tally.

use std::mem::replace;

use seedbed_common::words;
use seedbed_sim::Observation::{Crashed, Handled, Sent};
use seedbed_sim::{Invariant, InvariantError, NodeId, VecMap, VecSet, Watch, ensure, invariant};

use super::{ConfigIndices, Leadership, LeadingTerms, slot_for};
use crate::log::{Index, Term};
use crate::members::Members;
use crate::message::AppendOutcome::Matched;
use crate::message::Message::{AppendEntries, AppendReply, Persisted, VoteReply};
use crate::node::Raft;

/// Election quorum (section 5.2): a candidate wins with the votes of a majority in the same term.
///
/// A candidate's vote for itself is also a message. A vote stays valid if its sender crashes.
pub(super) fn election_quorum() -> Box<dyn Invariant<Raft>> {
    let mut votes: VecMap<(Term, NodeId), VecSet<NodeId>> = VecMap::new();
    let mut leaders = LeadingTerms::default();
    let about = "a host leads a term only after a quorum has sent it votes in that term";
    let watches = Watch::SENT | Watch::HANDLED;
    invariant::<Raft>("election-quorum", about, watches, move |seen, _| {
        if let Sent { from, to, message: &VoteReply { term, granted: true } } = *seen {
            votes.entry((term, to)).or_default().insert(from);
        }
        let Handled { host, node } = *seen else { return Ok(()) };
        if leaders.observe(host, node) != Leadership::New {
            return Ok(());
        }
        let term = node.term();
        let voters = votes.entry((term, host)).or_default();
        let has_voted = |voter| voters.contains(&voter);
        ensure(is_quorum(node.members(), has_voted), || {
            let voters = describe_minority(node.members(), has_voted);
            let message = format!("{host} leads term {term} with the votes of {voters}");
            InvariantError::new(message).hosts(&[host]).item(format!("term {term}"))
        })
    })
}

/// A host's state after its previous step.
#[derive(Default)]
struct CommitState {
    leading_term: Option<Term>,
    commit: Index,
}

/// Commit quorum (section 5.3): a leader commits an entry that a majority has acknowledged.
///
/// Unlike `quorum-log`, this also applies to hosts whose disks have lost writes.
pub(super) fn commit_quorum() -> Box<dyn Invariant<Raft>> {
    let mut acks = HighestReplies::default();
    let mut states: Vec<CommitState> = Vec::new();
    let mut config_indices = ConfigIndices::default();
    let about = "a leader commits an entry only after a quorum has sent acknowledgements of it";
    let watches = Watch::SENT | Watch::HANDLED | Watch::CRASHED;
    invariant::<Raft>("commit-quorum", about, watches, move |seen, _| {
        match *seen {
            Sent { from, to, message: &AppendReply { term, outcome: Matched { index }, .. } }
            | Sent { from, to, message: &Persisted { term, index } } => {
                acks.record(term, to, from, index);
            }
            Crashed { host } => *slot_for(&mut states, host) = CommitState::default(),
            _ => {}
        }
        let Handled { host, node } = *seen else { return Ok(()) };
        let term = node.term();
        let index = node.commit();
        let config_index = config_indices.observe(host, node);
        let state = CommitState { leading_term: node.leading_term(), commit: index };
        let before = replace(slot_for(&mut states, host), state);
        // The role before the step counts: a leader steps down when it commits its own removal.
        if before.leading_term != Some(term) || index <= before.commit {
            return Ok(());
        }
        let members = node.configs().at(config_index);
        let has_acknowledged = acks.reached(term, host, index);
        ensure(is_quorum(members, &has_acknowledged), || {
            let senders = describe_minority(members, &has_acknowledged);
            let message =
                format!("{host} commits index {index} with the acknowledgements of {senders}");
            InvariantError::new(message).hosts(&[host]).item(format!("index {index}"))
        })
    })
}

/// Heartbeat quorum (thesis, section 6.4): a majority has answered each round that a leader
/// considers confirmed. Reads, leases and `check_quorum` rely on these rounds.
///
/// A confirmation does not change the node's fingerprint, so the invariant may miss that step. It
/// then checks the round at the leader's next AppendEntries.
pub(super) fn heartbeat_quorum() -> Box<dyn Invariant<Raft>> {
    let mut replies = HighestReplies::default();
    // The term and the number of each host's last checked round.
    let mut checked: Vec<(Term, u64)> = Vec::new();
    let mut config_indices = ConfigIndices::default();
    let about = "a leader relies on a heartbeat round only after a quorum has sent replies to it";
    let watches = Watch::SENT | Watch::HANDLED;
    invariant::<Raft>("heartbeat-quorum", about, watches, move |seen, world| {
        let (host, node) = match *seen {
            Sent { from, to, message: &AppendReply { term, round, .. } } => {
                replies.record(term, to, from, round);
                return Ok(());
            }
            Sent { from, message: AppendEntries(_), .. } => (from, world.node(from)),
            Handled { host, node } => (host, Some(node)),
            _ => return Ok(()),
        };
        let Some(node) = node else { return Ok(()) };
        let Some(leader) = node.as_leader() else { return Ok(()) };
        let config_index = config_indices.observe(host, node);
        let term = node.term();
        let round = leader.rounds.confirmed();
        if round == 0 || replace(slot_for(&mut checked, host), (term, round)) == (term, round) {
            return Ok(());
        }
        let has_replied = replies.reached(term, host, round);
        let confirms = |voter| voter == host || has_replied(voter);
        // The leader may have changed the configuration since it confirmed the round.
        let is_confirmed = is_quorum(node.members(), confirms)
            || is_quorum(node.configs().at(config_index), confirms);
        ensure(is_confirmed, || {
            let senders = describe_minority(node.members(), confirms);
            let message =
                format!("{host} confirms heartbeat round {round} of term {term} with {senders}");
            InvariantError::new(message).hosts(&[host]).item(format!("term {term}"))
        })
    })
}

/// For each term and leader, the highest index or round that each host has sent to that leader.
#[derive(Default)]
struct HighestReplies(VecMap<(Term, NodeId), Vec<u64>>);

impl HighestReplies {
    fn record(&mut self, term: Term, leader: NodeId, sender: NodeId, value: u64) {
        let highest = slot_for(self.0.entry((term, leader)).or_default(), sender);
        *highest = value.max(*highest);
    }

    /// Returns a test of whether a host has sent at least `value`.
    fn reached(&self, term: Term, leader: NodeId, value: u64) -> impl Fn(NodeId) -> bool {
        let highest = self.0.get(&(term, leader)).map(Vec::as_slice).unwrap_or_default();
        move |sender| highest.get(sender.index()).is_some_and(|sent| *sent >= value)
    }
}

/// This repeats [`Members::is_quorum`], so that a mistake in the node's rule shows.
pub(super) fn is_quorum(members: &Members, has_sent: impl Fn(NodeId) -> bool) -> bool {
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
