//! The rules of a voter.

use std::time::Duration;

use seedbed_sim::Observation::{Booted, Received, Sent};
use seedbed_sim::{Invariant, InvariantResult, NodeId, VecSet, Watch, invariant};

use super::{ensure_of, is_electable, is_from_leader, protects_leader};
use crate::invariants::slot_for;
use crate::log::Term;
use crate::message::Message;
use crate::node::{Raft, Role};
use crate::params::Reads;

/// Vote rule (figure 2; end of section 6). A host grants a vote or a pre-vote exactly if:
///
/// - it has no active leader, unless that leader has asked for the election;
/// - it has not voted for another candidate in that term;
/// - the candidate's log is at least as up-to-date as its own.
///
/// A host also adopts each higher term, and a voter campaigns when it receives TimeoutNow.
pub(super) fn vote_rule() -> Box<dyn Invariant<Raft>> {
    let mut voters: Vec<Voter> = Vec::new();
    let about = "a host adopts higher terms, and votes exactly for the candidates that qualify";
    let watches = Watch::BOOTED | Watch::RECEIVED | Watch::SENT;
    invariant::<Raft>("vote-rule", about, watches, move |seen, world| match *seen {
        Booted { host, node } => {
            slot_for(&mut voters, host).restart(node, world.monotonic_clock(host));
            Ok(())
        }
        Received { from, to, message } => {
            let Some(node) = world.node(to) else { return Ok(()) };
            let now = world.monotonic_clock(to);
            let voter = slot_for(&mut voters, to);
            ensure_of(to, node.term() >= voter.least_term, || {
                format!("stays in term {}, but must enter term {}", node.term(), voter.least_term)
            })?;
            if let Message::TimeoutNow { term } = *message {
                voter.record_timeout_now(to, node, term);
            }
            voter.record_message(node, from, message, now);
            Ok(())
        }
        Sent { from, to, message } if from != to => {
            slot_for(&mut voters, from).check_sent(from, to, message)
        }
        _ => Ok(()),
    })
}

/// The duties that follow from the messages that one incarnation of a host has received.
#[derive(Default)]
struct Voter {
    /// The last contact with a leader, on the host's monotonic clock.
    heard_at: Option<Duration>,
    /// The term that the host must have reached after its last step.
    least_term: Term,
    /// The terms in which it campaigns because of TimeoutNow.
    transfers: VecSet<Term>,
    /// The correct replies that have not left the host yet.
    due: Vec<Ballot>,
}

/// The reply to a request for a vote or a pre-vote.
#[derive(PartialEq, Eq)]
struct Ballot {
    candidate: NodeId,
    is_pre_vote: bool,
    granted: bool,
}

impl Voter {
    fn restart(&mut self, node: &Raft, now: Duration) {
        // A lease may still rely on a contact before the crash.
        let may_back_lease = self.heard_at.is_some() && node.params.reads == Reads::Lease;
        let heard_at = node.last_leader_contact.or(may_back_lease.then_some(now));
        *self = Voter { heard_at, ..Voter::default() };
    }

    fn record_timeout_now(&mut self, host: NodeId, node: &Raft, term: Term) {
        let is_follower = term == node.term() && matches!(node.role(), Role::Follower(_));
        if is_electable(host, node) && (is_follower || term > node.term()) {
            self.least_term = term + 1;
            self.transfers.insert(term + 1);
        }
    }

    fn record_message(&mut self, node: &Raft, from: NodeId, message: &Message, now: Duration) {
        if is_from_leader(message, node) {
            self.heard_at = Some(now);
        }
        let is_ignored = message.is_candidacy() && self.has_active_leader(node, now);
        if !is_ignored {
            self.least_term = self.least_term.max(message.term());
        }
        let (Message::PreVote { term, last_index, last_term, .. }
        | Message::Vote { term, last_index, last_term, .. }) = *message
        else {
            return;
        };
        let is_pre_vote = matches!(message, Message::PreVote { .. });
        let is_free_in_term = if is_pre_vote {
            !node.is_leader()
        } else {
            node.voted_for().is_none_or(|chosen| chosen == from)
        };
        let is_free = term > node.term() || (term == node.term() && is_free_in_term);
        let own = node.log().last();
        let granted = !is_ignored && is_free && (last_term, last_index) >= (own.term, own.index);
        if is_pre_vote || !is_ignored {
            self.due.push(Ballot { candidate: from, is_pre_vote, granted });
        }
    }

    fn has_active_leader(&self, node: &Raft, now: Duration) -> bool {
        let is_recent = |heard_at| now < heard_at + node.params.election_timeout_min();
        protects_leader(node) && (node.is_leader() || self.heard_at.is_some_and(is_recent))
    }

    fn check_sent(&mut self, host: NodeId, to: NodeId, message: &Message) -> InvariantResult {
        if let Message::Vote { term, is_transfer, .. } = *message {
            return ensure_of(host, is_transfer == self.transfers.contains(&term), || {
                format!("misreports whether its leader has asked for the election of term {term}")
            });
        }
        let (Message::PreVoteReply { term, granted, .. } | Message::VoteReply { term, granted }) =
            *message
        else {
            return Ok(());
        };
        let is_pre_vote = matches!(message, Message::PreVoteReply { .. });
        let ballot = Ballot { candidate: to, is_pre_vote, granted };
        let position = self.due.iter().position(|due| *due == ballot);
        if let Some(position) = position {
            self.due.swap_remove(position);
        }
        ensure_of(host, position.is_some(), || {
            let verb = if granted { "grants" } else { "refuses" };
            let kind = if is_pre_vote { "pre-vote" } else { "vote" };
            format!("wrongly {verb} {to} its {kind} in term {term}")
        })
    }
}
