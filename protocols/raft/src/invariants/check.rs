//! The interface of the invariants that [`super::checker::Checker`] runs.

use seedbed_sim::{InvariantResult, NodeId, View};

use super::history::History;
use crate::log::{Index, Term};
use crate::members::Members;
use crate::message::Message;
use crate::node::Raft;

/// An invariant. It implements the methods for the events that can violate it. With
/// `#[inline]`, a method that returns early costs no call.
pub(super) trait Check: Default {
    /// The name in scenarios and reports.
    const NAME: &'static str;
    /// The property in one line.
    const ABOUT: &'static str;

    /// A step has changed the fingerprint of a node. The ledger already has the node's commits.
    fn after_step(&mut self, _: &Step<'_>, _: &mut History) -> InvariantResult {
        Ok(())
    }

    /// A message leaves its host, after any preceding sync.
    fn on_send(&mut self, _: &Outgoing<'_>, _: &mut History) -> InvariantResult {
        Ok(())
    }

    /// A sync or a crash has changed a durable disk.
    fn on_disk_change(&mut self, _: &DiskChange<'_>, _: &mut History) -> InvariantResult {
        Ok(())
    }
}

/// A step of a node, and what it has changed.
pub(super) struct Step<'a> {
    pub(super) host: NodeId,
    /// The node after the step.
    pub(super) node: &'a Raft,
    pub(super) before: NodeSummary,
    /// The lowest index at which the log may have changed. `None` if the log is unchanged.
    pub(super) log_changed_from: Option<Index>,
    pub(super) world: &'a View<'a, Raft>,
}

/// The state of a node between two steps. The default is the state of a host that is down.
#[derive(Clone, Copy, Default)]
pub(super) struct NodeSummary {
    pub(super) term: Term,
    pub(super) is_leader: bool,
    pub(super) commit: Index,
    pub(super) last_index: Index,
    /// The log index of the latest configuration.
    pub(super) config_index: Index,
}

impl NodeSummary {
    pub(super) fn of(node: &Raft) -> NodeSummary {
        NodeSummary {
            term: node.term(),
            is_leader: node.is_leader(),
            commit: node.commit(),
            last_index: node.log().last_index(),
            config_index: node.configs().latest_index(),
        }
    }
}

impl<'a> Step<'a> {
    /// Whether the host led its current term before the step.
    pub(super) fn was_leading(&self) -> bool {
        self.before.is_leader && self.before.term == self.node.term()
    }

    /// Whether the step made the host the leader of its term.
    pub(super) fn is_elected(&self) -> bool {
        self.node.is_leader() && !self.was_leading()
    }

    /// Whether the host leads the same term before and after the step.
    pub(super) fn keeps_leading(&self) -> bool {
        self.node.is_leader() && self.was_leading()
    }

    /// The configuration from before the step. Within a step, a leader commits entries before it
    /// changes the configuration. A commit therefore used this one.
    pub(super) fn members_before(&self) -> &'a Members {
        self.node.configs().at(self.before.config_index)
    }
}

/// A message that leaves its host.
pub(super) struct Outgoing<'a> {
    pub(super) from: NodeId,
    pub(super) to: NodeId,
    pub(super) message: &'a Message,
    /// The node on `from`, unless the host is down.
    pub(super) sender: Option<&'a Raft>,
    pub(super) world: &'a View<'a, Raft>,
}

/// A change of the durable disk of `host`.
pub(super) struct DiskChange<'a> {
    pub(super) host: NodeId,
    pub(super) world: &'a View<'a, Raft>,
}
