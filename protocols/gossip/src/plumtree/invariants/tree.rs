//! The invariant of prunes, grafts and comparisons (Plumtree, sections 3.3 and 3.5).

use seedbed_common::message_classes;
use seedbed_common::parts::monitor::{HostMonitor, NamedMonitor};
use seedbed_sim::{InvariantResult, NodeId, VecMap, VecSet};

use super::{Deadline, Plumtree, PlumtreeMessage, PlumtreeStep};
use crate::invariants::VerifiedChecksum;
use crate::plumtree::Spread;

message_classes!(PlumtreeMessage {
    PRUNE = "a prune": PlumtreeMessage::Prune,
    VALUE = "the requested value": PlumtreeMessage::Values(_),
    FIRST_LIST = "all its values": PlumtreeMessage::Everything { wants_reply: true, .. },
    LAST_LIST = "its values in return": PlumtreeMessage::Everything { wants_reply: false, .. },
});

/// Without prunes, the tree is a flood. Without grafts, values arrive only through comparisons.
pub(super) fn tree_repaired() -> NamedMonitor<impl HostMonitor<Plumtree>> {
    let about = "a host prunes exactly the redundant links, and fetches the values that it missed";
    NamedMonitor { name: "tree-repaired", about, initial: TreeMonitor::default() }
}

#[derive(Clone, Default)]
struct TreeMonitor {
    /// Whether the link of the current message must be in the tree afterwards, if that is decided.
    must_be_eager: Option<bool>,
    /// The values of the current message that the host lacked.
    news: Vec<u64>,
    /// The values that a comparison has brought, and the tree has not.
    repaired: VecSet<u64>,
    missing: VecMap<u64, MissingValue>,
    verified: VerifiedChecksum,
}

#[derive(Clone, Default)]
struct MissingValue {
    /// The announcers that the host has not asked yet. Invariant: there is at least one.
    announcers: Vec<NodeId>,
    deadline: Deadline,
}

impl TreeMonitor {
    fn check_graft(&mut self, step: &PlumtreeStep<'_>, to: NodeId, value: u64) -> InvariantResult {
        let mut announcers = self.missing.remove(&value).unwrap_or_default().announcers;
        let Some(position) = announcers.iter().position(|peer| *peer == to) else {
            return step.fail(format!("requested {value} from {to} without a reason"));
        };
        announcers.remove(position);
        if !announcers.is_empty() {
            self.missing.insert(value, MissingValue { announcers, deadline: Deadline::default() });
        }
        ensure_link(step, to, true)
    }
}

fn ensure_link(step: &PlumtreeStep<'_>, peer: NodeId, must_be_eager: bool) -> InvariantResult {
    let (wrong_links, state) =
        if must_be_eager { (&step.node.lazy, "lazy") } else { (&step.node.eager, "eager") };
    step.ensure(!wrong_links.contains(&peer), || format!("left its link to {peer} {state}"))
}

impl HostMonitor<Plumtree> for TreeMonitor {
    fn on_received(
        &mut self,
        step: &mut PlumtreeStep<'_>,
        from: NodeId,
        message: &PlumtreeMessage,
    ) {
        let node = step.node;
        let is_new = |value: &&u64| !node.known.contains(*value);
        match message {
            PlumtreeMessage::Values(values) => {
                self.news.extend(values.iter().filter(is_new));
                let mut is_redundant = self.news.is_empty();
                for value in values {
                    if self.repaired.remove(value) {
                        is_redundant = false;
                    }
                }
                let builds_tree = node.params.spread == Spread::Plumtree;
                self.must_be_eager = builds_tree.then_some(!is_redundant);
                step.expect_to(from, PRUNE, builds_tree && is_redundant);
            }
            PlumtreeMessage::Prune => self.must_be_eager = Some(false),
            PlumtreeMessage::Announce(values) => {
                for &value in values.iter().filter(is_new) {
                    self.missing.entry(value).or_default().announcers.push(from);
                }
            }
            PlumtreeMessage::Graft(value) => {
                self.must_be_eager = Some(true);
                step.expect_to(from, VALUE, node.known.contains(value));
            }
            PlumtreeMessage::Compare(digest) => {
                step.expect_to(from, FIRST_LIST, *digest != node.digest);
            }
            PlumtreeMessage::Everything { values, wants_reply } => {
                for &value in values.iter().filter(is_new) {
                    self.news.push(value);
                    self.repaired.insert(value);
                }
                step.expect_to(from, LAST_LIST, *wants_reply);
            }
            PlumtreeMessage::View(_) => {}
        }
    }

    fn on_handled(&mut self, step: &mut PlumtreeStep<'_>) -> InvariantResult {
        while let Some(value) = self.news.pop() {
            step.ensure(step.node.known.contains(&value), || format!("ignored value {value}"))?;
        }
        match (step.sender, self.must_be_eager.take()) {
            (Some(peer), Some(must_be_eager)) => ensure_link(step, peer, must_be_eager),
            _ => Ok(()),
        }
    }

    fn on_delivered(&mut self, _: &mut PlumtreeStep<'_>, &value: &u64) -> InvariantResult {
        self.missing.remove(&value);
        Ok(())
    }

    fn on_sent(
        &mut self,
        step: &PlumtreeStep<'_>,
        to: NodeId,
        message: &PlumtreeMessage,
    ) -> InvariantResult {
        let node = step.node;
        match message {
            PlumtreeMessage::Graft(value) => self.check_graft(step, to, *value),
            PlumtreeMessage::Compare(digest) => {
                let delay = node.params.graft_after.duration();
                for (value, missing) in &mut self.missing {
                    let is_late = missing.deadline.is_missed(step.now(), delay);
                    step.ensure(!is_late, || format!("does not request the announced {value}"))?;
                }
                self.verified.verify(step, *digest, node.known.iter())
            }
            PlumtreeMessage::Everything { values, .. } => {
                let is_complete = values.len() == node.known.len();
                step.ensure(is_complete, || format!("sent only some of its values to {to}"))
            }
            _ => Ok(()),
        }
    }
}
