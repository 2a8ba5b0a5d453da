//! The milestones and defaults that gossip shares with the course's Plumtree.

use std::cell::Cell;
use std::time::Duration;

use seedbed_common::generate::json;
use seedbed_common::parts::host_map::HostMap;
use seedbed_common::{ScenarioDefaults, ScenarioOutline};
use seedbed_sim::{Milestone, Node, NodeId, VecMap, View};

/// A node that collects broadcast values.
pub trait GossipNode: Node {
    /// A digest of the values that the host knows, or `None` if it knows none.
    fn values_digest(&self) -> Option<u64>;

    /// The values that the host knows.
    fn values(&self) -> impl Iterator<Item = u64>;

    /// Whether `value` is one of them.
    fn knows(&self, value: u64) -> bool;
}

/// The milestone at which a host learns the value that was published first. It follows a single
/// value, because a host hears of any one of several values sooner than of a given one.
pub fn first_value<N: GossipNode>(name: &'static str) -> Milestone<N> {
    let first = Cell::new(None);
    let knows_first = move |node: &N| {
        if first.get().is_none() {
            first.set(node.values().next());
        }
        first.get().is_some_and(|value| node.knows(value))
    };
    let about = "the host knows the value that was published first";
    Milestone::each_host(name, about, move |_, _, node| knows_first(node))
}

/// The milestone `state-converged`.
pub fn state_converged<N: GossipNode>() -> Milestone<N> {
    let about = "all hosts know the same non-empty set of values";
    Milestone::converged("state-converged", about, N::values_digest, |_, _| true)
        .catches_up(catch_up)
}

/// A host has caught up once it knows all values that any host knew. If none knew any, it needs
/// the first one.
fn catch_up<N: GossipNode>(world: &View<'_, N>) -> impl FnMut(NodeId, &N) -> bool + use<N> {
    // Most hosts know the same values as another one.
    let states: VecMap<Option<u64>, &N> =
        world.nodes().map(|(_, node)| (node.values_digest(), node)).collect();
    let mut held = Vec::from_iter(states.values().flat_map(|node| node.values()));
    held.sort_unstable();
    // Nearly all values have already reached every host.
    let rare = held.chunk_by(u64::eq).filter(|copies| copies.len() < states.len());
    let mut wanted = Vec::from_iter(rare.map(|copies| copies[0]));
    let mut has_data = !held.is_empty();
    let mut counts: HostMap<usize> = HostMap::default();
    move |host, node| {
        if !has_data && let Some(first) = node.values().next() {
            wanted.push(first);
            has_data = true;
        }
        let count = counts.get_or_insert_with(host, || 0);
        while wanted.get(*count).is_some_and(|value| node.knows(*value)) {
            *count += 1;
        }
        has_data && *count == wanted.len()
    }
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
