//! Invariants that count the replies that hosts have sent. None of them reads a node's own tally.

use std::mem::replace;

use seedbed_common::words;
use seedbed_sim::{InvariantError, InvariantResult, NodeId, VecMap, VecSet, ensure};

use super::check::{Check, Outgoing, Step};
use super::history::History;
use super::slot_for;
use crate::log::{Index, Term};
use crate::members::Members;
use crate::message::AppendOutcome::Matched;
use crate::message::Message::{AppendEntries, AppendReply, Persisted, VoteReply};
use crate::node::Raft;

/// Election quorum (section 5.2): a candidate wins with the votes of a majority in the same term.
///
/// A candidate's vote for itself is also a message. A vote stays valid if its sender crashes.
#[derive(Default)]
pub(super) struct ElectionQuorum {
    /// For each term and candidate, the hosts that have sent it a vote.
    votes: VecMap<(Term, NodeId), VecSet<NodeId>>,
}

impl Check for ElectionQuorum {
    const NAME: &'static str = "election-quorum";
    const ABOUT: &'static str =
        "a host leads a term only after a quorum has sent it votes in that term";

    #[inline]
    fn on_send(&mut self, outgoing: &Outgoing<'_>, _: &mut History) -> InvariantResult {
        if let VoteReply { term, granted: true } = *outgoing.message {
            self.votes.entry((term, outgoing.to)).or_default().insert(outgoing.from);
        }
        Ok(())
    }

    #[inline]
    fn after_step(&mut self, step: &Step<'_>, _: &mut History) -> InvariantResult {
        if !step.is_elected() {
            return Ok(());
        }
        let Step { host, node, .. } = *step;
        let term = node.term();
        let voters = self.votes.entry((term, host)).or_default();
        let has_voted = |voter| voters.contains(&voter);
        ensure(is_quorum(node.members(), has_voted), || {
            let voters = describe_minority(node.members(), has_voted);
            let message = format!("{host} leads term {term} with the votes of {voters}");
            InvariantError::new(message).hosts(&[host]).item(format!("term {term}"))
        })
    }
}

/// Commit quorum (section 5.3): a leader commits an entry that a majority has acknowledged.
///
/// Unlike `quorum-log`, this also applies to hosts whose disks have lost writes.
#[derive(Default)]
pub(super) struct CommitQuorum {
    acks: HighestReplies,
}

impl Check for CommitQuorum {
    const NAME: &'static str = "commit-quorum";
    const ABOUT: &'static str =
        "a leader commits an entry only after a quorum has sent acknowledgements of it";

    #[inline]
    fn on_send(&mut self, outgoing: &Outgoing<'_>, _: &mut History) -> InvariantResult {
        if let AppendReply { term, outcome: Matched { index }, .. } | Persisted { term, index } =
            *outgoing.message
        {
            self.acks.record(term, outgoing.to, outgoing.from, index);
        }
        Ok(())
    }

    #[inline]
    fn after_step(&mut self, step: &Step<'_>, _: &mut History) -> InvariantResult {
        let Step { host, node, .. } = *step;
        let index = node.commit();
        // The role before the step counts: a leader steps down when it commits its own removal.
        if index <= step.before.commit || !step.was_leading() {
            return Ok(());
        }
        let members = step.members_before();
        let has_acknowledged = self.acks.reached(node.term(), host, index);
        ensure(is_quorum(members, &has_acknowledged), || {
            let senders = describe_minority(members, &has_acknowledged);
            let message =
                format!("{host} commits index {index} with the acknowledgements of {senders}");
            InvariantError::new(message).hosts(&[host]).item(format!("index {index}"))
        })
    }
}

/// Heartbeat quorum (thesis, section 6.4): a majority has answered each round that a leader
/// considers confirmed. Reads, leases and `check_quorum` rely on these rounds.
///
/// A confirmation does not change the node's fingerprint, so the invariant may miss that step. It
/// then checks the round at the leader's next AppendEntries.
#[derive(Default)]
pub(super) struct HeartbeatQuorum {
    replies: HighestReplies,
    /// By host.
    checked: Vec<CheckedRound>,
}

impl Check for HeartbeatQuorum {
    const NAME: &'static str = "heartbeat-quorum";
    const ABOUT: &'static str =
        "a leader relies on a heartbeat round only after a quorum has sent replies to it";

    #[inline]
    fn on_send(&mut self, outgoing: &Outgoing<'_>, _: &mut History) -> InvariantResult {
        match (outgoing.message, outgoing.sender) {
            (&AppendReply { term, round, .. }, _) => {
                self.replies.record(term, outgoing.to, outgoing.from, round);
                Ok(())
            }
            (AppendEntries(_), Some(node)) => self.check(outgoing.from, node),
            _ => Ok(()),
        }
    }

    #[inline]
    fn after_step(&mut self, step: &Step<'_>, _: &mut History) -> InvariantResult {
        self.check(step.host, step.node)
    }
}

/// The state of a leader at its last check.
#[derive(Default)]
struct CheckedRound {
    term: Term,
    round: u64,
    /// The log index of its latest configuration.
    config_index: Index,
}

impl HeartbeatQuorum {
    #[inline(always)]
    fn check(&mut self, host: NodeId, node: &Raft) -> InvariantResult {
        let Some(leader) = node.as_leader() else { return Ok(()) };
        let term = node.term();
        let round = leader.rounds.confirmed();
        let config_index = node.configs().latest_index();
        let before =
            replace(slot_for(&mut self.checked, host), CheckedRound { term, round, config_index });
        if round == 0 || (before.term == term && before.round == round) {
            return Ok(());
        }
        self.check_replies(host, node, round, before.config_index)
    }

    /// `config_index` is that of the leader's previous check.
    fn check_replies(
        &self,
        host: NodeId,
        node: &Raft,
        round: u64,
        config_index: Index,
    ) -> InvariantResult {
        let term = node.term();
        let has_replied = self.replies.reached(term, host, round);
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
    }
}

/// For each term and leader, the highest index or round that each host has sent to that leader.
#[derive(Default)]
struct HighestReplies(VecMap<(Term, NodeId), Vec<u64>>);

impl HighestReplies {
    #[inline]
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
