//! The duties of a leader. If it neglects one, clients wait for the heal or for another leader.

use std::time::Duration;

use seedbed_common::parts::monitor::{HostMonitor, Step};
use seedbed_paxos::Ballot;
use seedbed_sim::{InvariantResult, NodeId, OpId, VecMap};

use super::{BoxedInvariant, monitor_rule};
use crate::ReadPath;
use crate::failure_detector::STALLED_CHECKS_MAX;
use crate::leader::Leadership;
use crate::machine::{Op, StateMachine};
use crate::message::MultiPaxosMessage::{self, Heartbeat, HeartbeatReply, P2a, P2b, Propose};
use crate::message::Slot;
use crate::node::MultiPaxos;

/// A leader repeats `p2a` at its second heartbeat. The invariant allows twice as many.
const HEARTBEATS_WITHOUT_P2A_MAX: u32 = 4;

/// A silence shows at the second quorum check. The invariant allows one more.
const SILENT_CHECKS_MAX: u32 = 3;

fn elected<M: StateMachine>(node: &MultiPaxos<M>) -> Option<&Leadership<Op<M>>> {
    node.leadership.as_ref().filter(|leadership| leadership.is_elected)
}

pub(super) fn leader_progress<M: StateMachine>() -> BoxedInvariant<M> {
    let about = "a leader takes commands, repeats `p2a`, and steps down if no majority helps it";
    monitor_rule("leader-progress", about, ProgressMonitor::default())
}

/// It measures time in the leader's heartbeats, so that pauses and slow steps do not count.
#[derive(Clone, Default)]
struct ProgressMonitor {
    /// The ballot in which the host leads.
    ballot: Option<Ballot>,
    /// The request that a follower has forwarded in the current message.
    forwarded: Option<OpId>,
    /// The number of times that the leader has sent heartbeats.
    beats: u32,
    last_beat_at: Duration,
    applied: Slot,
    /// The value of `beats` when `applied` last grew. The acceptors may have changed then.
    applied_in: u32,
    /// The number of slots before `next_slot` that have no commander.
    closed_slots: u64,
    /// The value of `beats` when a proposal was last chosen, or when none was open.
    waiting_since: u32,
    followers: VecMap<NodeId, Follower>,
}

#[derive(Clone, Default)]
struct Follower {
    /// The value of `beats` at its last reply.
    heard_in: u32,
    /// The value of `beats` at the last heartbeat to it.
    greeted_in: u32,
    /// The heartbeats to it since the last `p2a`, while the leader was waiting.
    beats_without_p2a: u32,
}

impl ProgressMonitor {
    fn check_steps_down<M: StateMachine>(&self, step: &Step<'_, MultiPaxos<M>>) -> InvariantResult {
        let params = &step.node.params;
        let whole_beats = params.longest_timeout().as_nanos() / u128::from(params.heartbeat.0);
        let checks_since = |beat: u32| (u128::from(self.beats - beat) / (whole_beats + 2)) as u32;

        let is_heard = |host| {
            let heard_in = self.followers.get(&host).map_or(0, |follower| follower.heard_in);
            host == step.host || checks_since(heard_in.max(self.applied_in)) < SILENT_CHECKS_MAX
        };
        let has_majority = step.node.replica.is_majority(self.applied + 1, is_heard);
        step.ensure(has_majority, || "still leads, although no majority replies".to_owned())?;
        let is_in_time = checks_since(self.waiting_since) <= STALLED_CHECKS_MAX;
        step.ensure(is_in_time, || "still leads, although no proposal is chosen".to_owned())
    }

    fn check_repeats<M: StateMachine>(
        &mut self,
        step: &Step<'_, MultiPaxos<M>>,
        to: NodeId,
    ) -> InvariantResult {
        let oldest = elected(step.node).and_then(|leader| leader.commanders.first_key_value());
        let Some((&slot, commander)) = oldest else { return Ok(()) };
        let follower = self.followers.entry(to).or_default();
        let owes_vote =
            step.node.replica.acceptors(slot).contains(&to) && !commander.voters.contains(&to);
        if owes_vote && follower.greeted_in < self.beats {
            follower.greeted_in = self.beats;
            follower.beats_without_p2a += 1;
        }
        step.ensure(follower.beats_without_p2a <= HEARTBEATS_WITHOUT_P2A_MAX, || {
            format!("does not repeat `p2a` to {to}, whose vote in slot {slot} is missing")
        })
    }
}

impl<M: StateMachine> HostMonitor<MultiPaxos<M>> for ProgressMonitor {
    fn on_received(
        &mut self,
        _: &mut Step<'_, MultiPaxos<M>>,
        from: NodeId,
        message: &MultiPaxosMessage<Op<M>>,
    ) {
        match *message {
            HeartbeatReply { ballot, .. } | P2b { ballot, .. } if self.ballot == Some(ballot) => {
                self.followers.entry(from).or_default().heard_in = self.beats;
            }
            Propose { ref command } => self.forwarded = command.id(),
            _ => {}
        }
    }

    fn on_handled(&mut self, step: &mut Step<'_, MultiPaxos<M>>) -> InvariantResult {
        let leadership = elected(step.node);
        let ballot = leadership.map(|leadership| leadership.ballot);
        if ballot.is_none() || ballot != self.ballot {
            *self = ProgressMonitor { ballot, ..ProgressMonitor::default() };
        }
        let Some(leadership) = leadership else { return Ok(()) };

        if self.applied != step.node.replica.applied {
            self.applied = step.node.replica.applied;
            self.applied_in = self.beats;
        }
        let closed_slots = leadership.next_slot - leadership.commanders.len() as u64;
        if self.closed_slots != closed_slots || leadership.commanders.is_empty() {
            self.closed_slots = closed_slots;
            self.waiting_since = self.beats;
            for follower in self.followers.values_mut() {
                follower.beats_without_p2a = 0;
            }
        }

        let Some(id) = self.forwarded.take() else { return Ok(()) };
        let is_taken = leadership.pending_commands().any(|command| command.id() == Some(id));
        step.ensure(is_taken, || format!("dropped the forwarded request {id}"))
    }

    fn on_sent(
        &mut self,
        step: &Step<'_, MultiPaxos<M>>,
        to: NodeId,
        message: &MultiPaxosMessage<Op<M>>,
    ) -> InvariantResult {
        match *message {
            P2a { .. } => self.followers.entry(to).or_default().beats_without_p2a = 0,
            Heartbeat { ballot, .. } if self.ballot == Some(ballot) => {
                // Heartbeats that have waited for one sync leave together, and count once.
                if step.now() > self.last_beat_at + step.node.params.heartbeat.duration() * 9 / 10 {
                    self.last_beat_at = step.now();
                    self.beats += 1;
                    self.check_steps_down(step)?;
                }
                self.check_repeats(step, to)?;
            }
            _ => {}
        }
        Ok(())
    }
}

/// The converse of `lease-quorum`. Without a lease, reads are still correct, but each takes a slot.
pub(super) fn lease_used<M: StateMachine>() -> BoxedInvariant<M> {
    let about = "an idle leader reads its own state while the grants of a majority last";
    monitor_rule("lease-used", about, GrantMonitor::default())
}

#[derive(Clone, Default)]
struct GrantMonitor {
    /// The latest grant that each follower has sent to this host: its ballot, and its end.
    grants: VecMap<NodeId, (Ballot, Duration)>,
}

impl<M: StateMachine> HostMonitor<MultiPaxos<M>> for GrantMonitor {
    fn on_received(
        &mut self,
        _: &mut Step<'_, MultiPaxos<M>>,
        from: NodeId,
        message: &MultiPaxosMessage<Op<M>>,
    ) {
        if let HeartbeatReply { ballot, lease_end, .. } = *message {
            self.grants.insert(from, (ballot, lease_end));
        }
    }

    fn on_handled(&mut self, step: &mut Step<'_, MultiPaxos<M>>) -> InvariantResult {
        let node = step.node;
        let Some(leadership) = elected(node) else { return Ok(()) };
        let slot = node.replica.applied + 1;
        let is_idle = leadership.next_slot == slot
            && leadership.highest_votes.is_empty()
            && leadership.promises.values().all(|applied| *applied < slot);
        if node.params.reads != ReadPath::Lease || !is_idle {
            return Ok(());
        }
        let now = step.now();
        let is_running = |&(ballot, end): &_| ballot == leadership.ballot && end > now;
        let supports = |host| {
            let has_granted = host == step.host || self.grants.get(&host).is_some_and(is_running);
            has_granted && leadership.promises.contains_key(&host)
        };
        let has_lease = node.replica.is_majority(slot, supports);
        step.ensure(!has_lease || node.may_read_locally(step.host, now), || {
            "does not use the lease that a majority has granted".to_owned()
        })
    }

    fn on_sent(
        &mut self,
        _: &Step<'_, MultiPaxos<M>>,
        _: NodeId,
        _: &MultiPaxosMessage<Op<M>>,
    ) -> InvariantResult {
        Ok(())
    }
}
