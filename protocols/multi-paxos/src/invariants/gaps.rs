//! The rules of catch-up (Paxos Made Live, section 5.5). The next heartbeat or the next snapshot
//! hides a request or an answer that a host has omitted.

use seedbed_common::parts::monitor::{HostMonitor, Step};
use seedbed_sim::{InvariantResult, NodeId, VecSet};

use super::{BoxedInvariant, monitor_rule};
use crate::machine::{Op, StateMachine};
use crate::message::MultiPaxosMessage::{
    self, CatchUp, Decisions, Heartbeat, HeartbeatReply, P1b, P2a, RecoverReply, Snapshot,
};
use crate::message::Slot;
use crate::node::MultiPaxos;

pub(super) fn gaps_closed<M: StateMachine>() -> BoxedInvariant<M> {
    let about = "a host asks for decisions exactly if it lags, and supplies those that others lack";
    monitor_rule("gaps-closed", about, GapMonitor::default())
}

#[derive(Clone, Default)]
struct GapMonitor {
    /// The messages that the host must still send.
    debts: Vec<Debt>,
    /// A debt that was still open when no message could be waiting for a sync.
    overdue: Option<Debt>,
    /// Present if the current message has decisions.
    batch: Option<DecisionBatch>,
    /// The hosts that have sent their votes. The host may ask them without a debt.
    reporters: VecSet<NodeId>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
struct Debt {
    to: NodeId,
    message: OwedMessage,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum OwedMessage {
    CatchUp,
    Decisions { first: Slot },
    Snapshot,
}

#[derive(Clone, Copy)]
struct DecisionBatch {
    sender: NodeId,
    sender_applied: Slot,
    /// The receiver's last applied slot before the batch.
    applied_before: Slot,
}

impl GapMonitor {
    /// `to` lacks the decision of `first`. A snapshot is the last resort.
    fn owe_decisions<M: StateMachine>(&mut self, node: &MultiPaxos<M>, to: NodeId, first: Slot) {
        if first > node.replica.applied {
            return;
        }
        let is_kept = node.decisions.contains_key(&first);
        let message =
            if is_kept { OwedMessage::Decisions { first } } else { OwedMessage::Snapshot };
        self.debts.push(Debt { to, message });
    }
}

impl<M: StateMachine> HostMonitor<MultiPaxos<M>> for GapMonitor {
    fn on_received(
        &mut self,
        step: &mut Step<'_, MultiPaxos<M>>,
        from: NodeId,
        message: &MultiPaxosMessage<Op<M>>,
    ) {
        // On a stream, any message may wait behind one that waits for a sync.
        if !self.debts.is_empty() && !step.world.disk_has_unsynced_writes(step.host) {
            self.overdue = self.debts.first().copied();
        }
        let node = step.node;
        let applied_before = node.replica.applied;
        match *message {
            _ if from == step.host => {}
            Heartbeat { applied, .. } | HeartbeatReply { applied, .. }
                if applied > applied_before =>
            {
                self.debts.push(Debt { to: from, message: OwedMessage::CatchUp });
            }
            P1b { .. } | RecoverReply { .. } => {
                self.reporters.insert(from);
            }
            Decisions { applied: sender_applied, .. } => {
                self.batch = Some(DecisionBatch { sender: from, sender_applied, applied_before });
            }
            CatchUp { applied } => self.owe_decisions(node, from, applied + 1),
            P2a { ballot, slot, .. } => {
                let is_followed = node.leader == Some(from) && ballot == node.promised;
                if is_followed && node.recovery.is_none() {
                    self.owe_decisions(node, from, slot);
                }
            }
            _ => {}
        }
    }

    fn on_handled(&mut self, step: &mut Step<'_, MultiPaxos<M>>) -> InvariantResult {
        // A batch that helps, but does not suffice, calls for the next one.
        if let Some(DecisionBatch { sender, sender_applied, applied_before }) = self.batch.take()
            && (applied_before + 1..sender_applied).contains(&step.node.replica.applied)
        {
            self.debts.push(Debt { to: sender, message: OwedMessage::CatchUp });
        }
        let Some(Debt { to, message }) = self.overdue else { return Ok(()) };
        step.fail(match message {
            OwedMessage::CatchUp => format!("did not ask {to} for the decisions that it lacks"),
            OwedMessage::Decisions { first } => {
                format!("did not send {to} the decisions from slot {first} on")
            }
            OwedMessage::Snapshot => format!("did not send {to} a snapshot"),
        })
    }

    fn on_sent(
        &mut self,
        step: &Step<'_, MultiPaxos<M>>,
        to: NodeId,
        message: &MultiPaxosMessage<Op<M>>,
    ) -> InvariantResult {
        let message = match *message {
            CatchUp { .. } => OwedMessage::CatchUp,
            Decisions { first, .. } => OwedMessage::Decisions { first },
            Snapshot { .. } => OwedMessage::Snapshot,
            _ => return Ok(()),
        };
        if let Some(index) = self.debts.iter().position(|debt| *debt == Debt { to, message }) {
            self.debts.remove(index);
            return Ok(());
        }
        step.ensure(message != OwedMessage::CatchUp || self.reporters.contains(&to), || {
            format!("asked {to} for decisions without a reason")
        })
    }
}
