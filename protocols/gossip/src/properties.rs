//! The milestones and defaults that gossip shares with the course's Plumtree.

use std::cell::Cell;
use std::time::Duration;

use seedbed_common::generate::json;
use seedbed_common::{ScenarioDefaults, ScenarioOutline};
use seedbed_sim::{Milestone, Node};

/// A node that collects broadcast values.
pub trait GossipNode: Node {
    /// A digest of the values that the host knows, or `None` if it knows none.
    fn values_digest(&self) -> Option<u64>;

    /// The values that the host knows.
    fn values(&self) -> impl Iterator<Item = u64>;
}

/// The milestone at which a host learns the value that was published first. It follows a single
/// value, because a host hears of any one of several values sooner than of a given one.
pub fn first_value<N: GossipNode>(name: &'static str) -> Milestone<N> {
    let first = Cell::new(None);
    let knows_first = move |node: &N| {
        if first.get().is_none() {
            first.set(node.values().next());
        }
        node.values().any(|value| Some(value) == first.get())
    };
    let about = "the host knows the value that was published first";
    Milestone::each_host(name, about, move |_, _, node| knows_first(node))
}

/// The milestone `state-converged`.
pub fn state_converged<N: GossipNode>() -> Milestone<N> {
    let about = "all hosts know the same non-empty set of values";
    Milestone::converged("state-converged", about, N::values_digest, |_, _| true)
}

/// Gossip needs only a few values. Its bounds grow with the hosts, and would make long runs.
pub fn scenario_defaults(_: &ScenarioOutline<'_>) -> ScenarioDefaults {
    ScenarioDefaults {
        workloads: Some(json!([{ "broadcast": { "clients": 8, "rate": "4/s", "retries": true } }])),
        aftermath: Some(Duration::from_secs(10)),
        settle: Some(Duration::from_secs(30)),
        ..ScenarioDefaults::default()
    }
}
