//! The rules for giving up leadership.

use std::time::Duration;

use seedbed_sim::Observation::{Crashed, Handled, Received, Sent};
use seedbed_sim::{Invariant, InvariantResult, NodeId, Watch, invariant};

use super::ensure_of;
use super::transfers::{Report, TransferWatch};
use crate::invariants::quorums::is_quorum;
use crate::invariants::slot_for;
use crate::leadership::{
    ELECTION_TIMEOUTS_UNTIL_HUNG, ELECTION_TIMEOUTS_UNTIL_STALLED, OPEN_ROUNDS_MAX,
};
use crate::log::{Index, Term};
use crate::message::Message::{self, AppendEntries, AppendReply, UnreachableVoter};
use crate::node::{Leader, Raft};

/// A leader notices a timeout only at a heartbeat, so each limit allows this many more.
const GRACE_HEARTBEATS: u32 = 2;

/// Step-down rule (thesis, sections 3.10 and 6.2):
///
/// - with `check_quorum`, a leader steps down if no quorum replies, or if its disk hangs;
/// - a leader has no other reason to step down, except for a higher term or its own removal;
/// - a leader completes a joint configuration and its own removal, even if it has inherited them;
/// - a transfer starts only for an operator or for an unreachable voter;
/// - a transfer sends TimeoutNow once its target has the whole log, and ends after a timeout.
///
/// Deadlines count heartbeats instead of time, because a paused leader cannot meet any.
pub(super) fn step_down_rule() -> Box<dyn Invariant<Raft>> {
    let mut tenures: Vec<Option<Tenure>> = Vec::new();
    let about = "a leader steps down or ends a transfer when it must, and only then";
    let watches = Watch::HANDLED | Watch::CRASHED | Watch::RECEIVED | Watch::SENT;
    invariant::<Raft>("step-down-rule", about, watches, move |seen, world| {
        match *seen {
            Crashed { host } => *slot_for(&mut tenures, host) = None,
            Handled { host, node } => {
                let now = world.monotonic_clock(host);
                let slot = slot_for(&mut tenures, host);
                let previous = slot.take().filter(|tenure| tenure.term == node.term());
                if let Some(leader) = node.as_leader() {
                    slot.insert(previous.unwrap_or_default()).record_step(node, leader, now);
                    return check_change_completed(host, node);
                } else if let Some(tenure) = previous {
                    return tenure.check_resignation(host, node, now);
                }
            }
            Received { from, to, message } => {
                if let Some(tenure) = slot_for(&mut tenures, to)
                    && tenure.term == message.term()
                    && let Some(node) = world.node(to)
                {
                    let now = world.monotonic_clock(to);
                    return tenure.check_message(from, to, node, message, now);
                }
            }
            Sent { from, message: AppendEntries(append), .. } => {
                if let Some(tenure) = slot_for(&mut tenures, from)
                    && tenure.term == append.term
                    && tenure.round < append.round
                    && let Some(node) = world.node(from)
                {
                    tenure.round = append.round;
                    return tenure.check_round(from, node);
                }
            }
            _ => {}
        }
        Ok(())
    })
}

/// Section 6: the next step of a change follows as soon as the previous one is committed.
fn check_change_completed(host: NodeId, node: &Raft) -> InvariantResult {
    let has_own_commit = node.log().term_at(node.commit()) == Some(node.term());
    if !has_own_commit || node.configs().latest_index() > node.commit() {
        return Ok(());
    }
    let members = node.members();
    ensure_of(host, !members.is_joint(), || format!("stays in the configuration {members}"))?;
    ensure_of(host, members.is_voter(host), || "still leads after its removal".to_owned())
}

/// One term of a leader. Times are on its monotonic clock.
#[derive(Default)]
struct Tenure {
    term: Term,
    /// The latest round that has left the host.
    round: u64,
    /// The number of rounds that the heartbeat timer has started.
    heartbeats: u32,
    /// The value of `heartbeats` at each follower's last reply.
    last_replies: Vec<u32>,
    /// The start of a confirmed round. A later one may be confirmed too.
    confirmed_at: Duration,
    config_index: Index,
    /// The value of `heartbeats` when that configuration took effect.
    config_heartbeats: u32,
    /// The last durable index of the leader's log.
    persisted: Index,
    /// The start of the sync in flight.
    sync: Option<Moment>,
    /// The start of the latest transfer.
    transfer: Option<Moment>,
    transfer_watch: TransferWatch,
    /// A round whose confirmation the invariant awaits.
    next_round: Option<FutureRound>,
}

#[derive(Clone, Copy)]
struct FutureRound {
    number: u64,
    /// A time at which the round had not started yet.
    not_before: Duration,
}

#[derive(Clone, Copy)]
struct Moment {
    time: Duration,
    heartbeats: u32,
}

impl Tenure {
    fn record_step(&mut self, node: &Raft, leader: &Leader, now: Duration) {
        self.term = node.term();
        self.confirmed_at = leader.rounds.confirmed_at();
        if self.config_index != node.configs().latest_index() {
            self.config_index = node.configs().latest_index();
            self.config_heartbeats = self.heartbeats;
        }
        if self.persisted != leader.persisted {
            self.persisted = leader.persisted;
            self.sync = None;
        }
        if leader.persisted < node.log().last_index() {
            self.sync.get_or_insert(Moment { time: now, heartbeats: self.heartbeats });
        }
    }

    /// The host is about to handle a message of its own term.
    fn check_message(
        &mut self,
        from: NodeId,
        host: NodeId,
        node: &Raft,
        message: &Message,
        now: Duration,
    ) -> InvariantResult {
        let Some(leader) = node.as_leader() else { return Ok(()) };
        let mut report = None;
        if let AppendReply { .. } = message {
            *slot_for(&mut self.last_replies, from) = self.heartbeats;
        } else if let UnreachableVoter { host: voter, .. } = *message {
            let are_voters = node.members().is_voter(voter) && node.members().is_voter(from);
            let is_possible = are_voters && voter != host && leader.transfer.is_none();
            let is_justified = if is_possible { self.is_silent(node, voter) } else { Some(false) };
            report = Some(Report { received_at: now, is_justified });
        }
        self.transfer_watch.check(host, node, leader, now, report)?;
        self.check_contact(host, leader, now)
    }

    /// The leader's timeout and lease count from `confirmed_at`, so each quorum must renew it.
    fn check_contact(&mut self, host: NodeId, leader: &Leader, now: Duration) -> InvariantResult {
        let rounds = &leader.rounds;
        let next = FutureRound { number: rounds.current() + 1, not_before: now };
        let FutureRound { number, not_before } = *self.next_round.get_or_insert(next);
        if rounds.confirmed() < number {
            return Ok(());
        }
        self.next_round = Some(next);
        let may_be_dropped = rounds.current() - number >= OPEN_ROUNDS_MAX as u64;
        ensure_of(host, rounds.confirmed_at() >= not_before || may_be_dropped, || {
            format!("does not count the replies to round {number} as contact with a quorum")
        })
    }

    /// Whether a follower has not replied for an election timeout. `None` near that limit.
    fn is_silent(&self, node: &Raft, follower: NodeId) -> Option<bool> {
        let last_reply = self.last_replies.get(follower.index()).copied().unwrap_or(0);
        let silence = node.params.heartbeat() * (self.heartbeats - last_reply);
        if silence < node.params.election_timeout_max() {
            return Some(false);
        }
        self.is_overdue(node, last_reply.max(self.config_heartbeats), 1).then_some(true)
    }

    /// The host has stepped down within its term.
    fn check_resignation(&self, host: NodeId, node: &Raft, now: Duration) -> InvariantResult {
        let timeout = node.params.election_timeout_max();
        // Without enough followers for a successor, a slow leader is better than none.
        let may_have_successor = is_quorum(node.members(), |voter| {
            voter != host && self.is_silent(node, voter) != Some(true)
        });
        let stall = timeout * (stall_limit(may_have_successor) - 1);
        let is_stalled = self.sync.is_some_and(|sync| now >= sync.time + stall);
        let is_cut_off = now >= self.confirmed_at + timeout;
        let is_unfit = node.params.check_quorum && (is_stalled || is_cut_off);
        ensure_of(host, is_unfit || !node.members().is_voter(host), || {
            format!("steps down in term {} without a reason", self.term)
        })
    }

    fn check_round(&mut self, host: NodeId, node: &Raft) -> InvariantResult {
        let Some(leader) = node.as_leader() else { return Ok(()) };
        self.confirmed_at = leader.rounds.confirmed_at();
        // Reads start rounds too. Those of a sole voter are confirmed at once.
        let is_for_read = leader.reads.last().is_some_and(|read| read.round >= self.round);
        if is_for_read || leader.rounds.confirmed() >= self.round {
            return Ok(());
        }
        self.heartbeats += 1;
        self.check_transfer(host, node, leader)?;
        if !node.params.check_quorum {
            return Ok(());
        }

        let term = self.term;
        let has_replied = |voter| voter == host || self.is_silent(node, voter) != Some(true);
        ensure_of(host, is_quorum(node.members(), has_replied), || {
            format!("still leads term {term}, after an election timeout without a quorum")
        })?;
        let Some(sync) = self.sync else { return Ok(()) };
        let since = sync.heartbeats.max(self.config_heartbeats);
        let has_successor = is_quorum(node.members(), |voter| {
            voter != host && self.is_silent(node, voter) == Some(false)
        });
        let is_hung = self.is_overdue(node, since, stall_limit(has_successor));
        ensure_of(host, !is_hung || !is_quorum(node.members(), |voter| voter != host), || {
            format!("still leads term {term}, although its log does not become durable")
        })
    }

    fn check_transfer(&mut self, host: NodeId, node: &Raft, leader: &Leader) -> InvariantResult {
        let Some(transfer) = &leader.transfer else { return Ok(()) };
        let target = transfer.target;
        self.transfer.take_if(|start| start.time != transfer.started_at);
        let now = Moment { time: transfer.started_at, heartbeats: self.heartbeats };
        let start = *self.transfer.get_or_insert(now);
        ensure_of(host, !self.is_overdue(node, start.heartbeats, 1), || {
            format!("continues its leadership transfer to {target} after an election timeout")
        })?;
        let matched = leader.progress_of(target).map(|progress| progress.matched);
        let is_ready = matched == Some(node.log().last_index());
        ensure_of(host, !is_ready || leader.has_sent_timeout_now, || {
            format!("sends no TimeoutNow to {target}, which has its whole log")
        })
    }

    /// Whether more than this many election `timeouts` have passed since heartbeat number `since`.
    fn is_overdue(&self, node: &Raft, since: u32, timeouts: u32) -> bool {
        let count = (self.heartbeats - since).saturating_sub(GRACE_HEARTBEATS);
        node.params.heartbeat() * count > node.params.election_timeout_max() * timeouts
    }
}

/// The number of election timeouts for which a leader waits for its disk.
fn stall_limit(has_successor: bool) -> u32 {
    if has_successor { ELECTION_TIMEOUTS_UNTIL_STALLED } else { ELECTION_TIMEOUTS_UNTIL_HUNG }
}
