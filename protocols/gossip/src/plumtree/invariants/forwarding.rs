//! The invariant of eager and lazy push (Plumtree, algorithm 1).

use std::collections::VecDeque;

use seedbed_common::parts::monitor::{HostMonitor, NamedMonitor};
use seedbed_sim::{InvariantResult, NodeId, VecMap};

use super::{Deadline, Plumtree, PlumtreeMessage, PlumtreeStep};
use crate::plumtree::node::NewValue;

/// Without loss, this alone brings each value to all hosts of a connected overlay.
pub(super) fn values_forwarded() -> NamedMonitor<impl HostMonitor<Plumtree>> {
    let about = "a host sends or announces each new value once to each neighbour but its sender";
    NamedMonitor { name: "values-forwarded", about, initial: ForwardingMonitor::default() }
}

#[derive(Clone, Default)]
struct ForwardingMonitor {
    /// The delivered values that wait for the end of the batch.
    waiting: Vec<NewValue>,
    batch_deadline: Deadline,
    /// The values that the current step has yet to send to each neighbour, oldest first.
    due: VecMap<NodeId, VecDeque<u64>>,
    answers_graft: bool,
}

impl ForwardingMonitor {
    fn follow_batch(&mut self, node: &Plumtree) {
        if !node.batch.is_empty() {
            return;
        }
        self.batch_deadline = Deadline::default();
        for NewValue { value, sender } in self.waiting.drain(..) {
            for peer in node.neighbours().filter(|peer| Some(*peer) != sender) {
                self.due.entry(peer).or_default().push_back(value);
            }
        }
    }
}

impl HostMonitor<Plumtree> for ForwardingMonitor {
    fn on_received(&mut self, _: &mut PlumtreeStep<'_>, _: NodeId, message: &PlumtreeMessage) {
        self.answers_graft = matches!(message, PlumtreeMessage::Graft(_));
    }

    fn on_handled(&mut self, step: &mut PlumtreeStep<'_>) -> InvariantResult {
        for (peer, values) in &self.due {
            step.ensure(values.is_empty(), || format!("did not forward {} to {peer}", values[0]))?;
        }
        self.due.clear();
        if step.sender.is_none() {
            self.answers_graft = false;
        }
        self.follow_batch(step.node);
        Ok(())
    }

    fn on_delivered(&mut self, step: &mut PlumtreeStep<'_>, &value: &u64) -> InvariantResult {
        self.waiting.push(NewValue { value, sender: step.sender });
        self.follow_batch(step.node);
        Ok(())
    }

    fn on_sent(
        &mut self,
        step: &PlumtreeStep<'_>,
        to: NodeId,
        message: &PlumtreeMessage,
    ) -> InvariantResult {
        let (values, links) = match message {
            PlumtreeMessage::Values(values) if !self.answers_graft => (values, &step.node.eager),
            PlumtreeMessage::Announce(values) => (values, &step.node.lazy),
            PlumtreeMessage::Compare(_) if !self.waiting.is_empty() => {
                let delay = step.node.params.gather.unwrap_or_default().duration();
                let is_late = self.batch_deadline.is_missed(step.now(), delay);
                return step.ensure(!is_late, || "holds a batch for longer than `gather`".into());
            }
            _ => return Ok(()),
        };
        step.ensure(links.contains(&to), || format!("confused eager and lazy push to {to}"))?;
        let due = self.due.entry(to).or_default();
        for value in values {
            let position = due.iter().position(|other| other == value);
            let was_due = position.and_then(|position| due.remove(position)).is_some();
            step.ensure(was_due, || format!("forwarded {value} to {to} without a reason"))?;
        }
        Ok(())
    }
}
