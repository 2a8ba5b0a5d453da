//! The milestones of both stores.

use seedbed_services::kv::Text;
use seedbed_sim::{Milestone, NodeId, View};

use super::{RingStore, Storage};

pub(crate) fn milestones<S: RingStore>() -> Vec<Milestone<S>> {
    let converged = "all home hosts have equal rows, and no hint or stray row is left";
    vec![
        Milestone::anywhere("replicas-converged", converged, |world, _, _| has_converged(world))
            .marks_convergence(),
        Milestone::anywhere(
            "nothing-to-repair",
            "like `replicas-converged`, but an empty store also counts",
            |world, _, _| is_settled(world),
        ),
        Milestone::reported("hint-stored", "a host has kept a write for another one"),
        Milestone::reported("hint-delivered", "a hint has reached its home host"),
        Milestone::reported("read-repaired", "a read has updated a stale replica"),
        Milestone::reported("tree-repaired", "Merkle trees have revealed a difference"),
        Milestone::reported("ring-changed", "a host has learned of new or removed tokens"),
        Milestone::reported("row-moved", "a host has deleted a row that has moved"),
        Milestone::reported("compacted", "a host has merged its SSTables"),
    ]
}

/// A store without any rows does not count as converged.
fn has_converged<S: RingStore>(world: &View<'_, S>) -> bool {
    let has_rows = |node: &S| !node.storage().rows.entries().is_empty();
    world.all_nodes().any(|(_, node)| has_rows(node)) && is_settled(world)
}

fn is_settled<S: RingStore>(world: &View<'_, S>) -> bool {
    let hosts = || world.all_nodes().map(|(_, node)| node.storage());
    let has_handed_off =
        |storage: &Storage<S>| storage.hints.entries().is_empty() && storage.moving.is_empty();
    hosts().all(has_handed_off) && hosts().all(|storage| is_replicated(storage, world))
}

/// Whether each row of this host is on all of its home hosts.
fn is_replicated<S: RingStore>(storage: &Storage<S>, world: &View<'_, S>) -> bool {
    let row_at = |host: NodeId, key: &Text| world.node(host)?.storage().rows.entries().get(key);
    storage.rows.entries().iter().all(|(key, row)| {
        storage.ring.homes(key).into_iter().all(|home| row_at(home, key) == Some(row))
    })
}
