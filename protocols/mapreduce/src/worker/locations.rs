//! A worker's copy of the coordinator's list of map output locations.

use seedbed_sim::NodeId;

use crate::message::OutputLocations;

/// The known locations for one job.
#[derive(Debug, Default)]
pub(super) struct KnownLocations {
    pub(super) job: u32,
    /// The coordinator incarnation that sent the list.
    pub(super) boot: u32,
    pub(super) seen: u32,
    /// Whether all map tasks have ended.
    pub(super) all: bool,
    /// The current location of each map task's output.
    at: Vec<Option<NodeId>>,
    /// Whether any map task has been listed twice.
    has_moved: bool,
    /// The map tasks of each worker, in the order in which they were listed.
    made: Vec<Vec<u32>>,
}

impl KnownLocations {
    pub(super) fn new(job: u32, boot: u32) -> KnownLocations {
        KnownLocations { job, boot, ..KnownLocations::default() }
    }

    /// Adds the new entries and returns their workers, or `None` if earlier entries are missing.
    pub(super) fn learn(&mut self, places: OutputLocations) -> Option<Vec<NodeId>> {
        // Messages may be lost or duplicated.
        let skipped = self.seen.checked_sub(places.first)?;
        let new = places.entries.into_iter().skip(skipped as usize);
        let workers: Vec<NodeId> = new.map(|(map, at)| self.enter(map, at)).collect();
        self.seen += workers.len() as u32;
        self.all = places.all;
        Some(workers)
    }

    fn enter(&mut self, map: u32, at: NodeId) -> NodeId {
        let (map_index, worker) = (map as usize, at.index());
        if self.at.len() <= map_index {
            self.at.resize(map_index + 1, None);
        }
        if self.made.len() <= worker {
            self.made.resize(worker + 1, Vec::new());
        }
        self.has_moved |= self.at[map_index].replace(at).is_some();
        self.made[worker].push(map);
        at
    }

    /// Whether a map task's output is still on the given worker. Call this only for a task from
    /// [`Self::made_at`] of that worker.
    pub(super) fn is_at(&self, map: u32, worker: NodeId) -> bool {
        // Outputs rarely move, so this usually avoids a lookup in the large table.
        !self.has_moved || self.at.get(map as usize) == Some(&Some(worker))
    }

    /// All map tasks ever listed for `worker`.
    pub(super) fn made_at(&self, worker: NodeId) -> &[u32] {
        self.made.get(worker.index()).map_or(&[], Vec::as_slice)
    }

    /// The workers that may have map output.
    pub(super) fn workers(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.made.len()).map(|index| NodeId::host(index as u32))
    }
}
