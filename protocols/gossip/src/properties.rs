//! The milestones and guarantees that all gossip protocols share.

use seedbed_sim::{Milestone, Node};

/// A node that collects broadcast values.
pub(crate) trait GossipNode: Node {
    /// A digest of the values that the host knows, or `None` if it knows none.
    fn values_digest(&self) -> Option<u64>;
}

/// The milestone of each host's first value.
pub(crate) fn first_value<N: GossipNode>(name: &'static str) -> Milestone<N> {
    Milestone::each_host(name, "the host knows a value", |_, _, node: &N| {
        node.values_digest().is_some()
    })
}

/// The milestone `state-converged`.
pub(crate) fn state_converged<N: GossipNode>() -> Milestone<N> {
    let about = "all hosts know the same non-empty set of values";
    Milestone::converged("state-converged", about, N::values_digest, |_, _| true)
}
