//! Random choices of hosts and times, and sets of hosts and links.

use std::time::Duration;

use seedbed_format::Nanos;
use seedbed_sim::NodeId;
use seedbed_sim::control::{Links, NodeSet};
use seedbed_sim::rng::Rng;

/// Chooses `size` random hosts. The result is sorted.
pub(super) fn draw_hosts(size: usize, pool: &[NodeId], rng: &mut Rng) -> Vec<NodeId> {
    let mut hosts = pool.to_vec();
    rng.shuffle(&mut hosts);
    hosts.truncate(size);
    hosts.sort_unstable();
    hosts
}

pub(super) fn draw_between(rng: &mut Rng, low: Nanos, high: Nanos) -> Nanos {
    let (low, high) = (low.0.min(high.0), low.0.max(high.0));
    Nanos(rng.duration(Duration::from_nanos(low), Duration::from_nanos(high)).as_nanos() as u64)
}

pub(super) fn others(members: &[NodeId], group: &[NodeId]) -> Vec<NodeId> {
    let group = NodeSet::new(group);
    members.iter().copied().filter(|host| !group.contains(host)).collect()
}

/// Every link between some hosts and the members, in both directions.
pub(super) fn links_of(hosts: &[NodeId], members: &NodeSet) -> Links {
    Links::around(&NodeSet::new(hosts), members)
}
