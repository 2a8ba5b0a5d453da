//! A worker's copy of the coordinator's list of map output locations.

use seedbed_sim::NodeId;

use crate::message::{LocationCursor, OutputLocation, OutputLocations};

/// The known locations for one job, indexed both by map task and by worker.
#[derive(Debug, Default)]
pub(super) struct KnownLocations {
    /// Identifies the list, and how much of it is known.
    end: LocationCursor,
    pub(super) all_maps_completed: bool,
    /// The current location of each map task's output.
    worker_by_map: Vec<Option<NodeId>>,
    /// The map tasks ever listed for each worker, in the order of the list.
    maps_by_worker: Vec<Vec<u32>>,
    /// Whether any map task has been listed twice.
    has_relocations: bool,
}

impl KnownLocations {
    /// Starts an empty copy of the list that `cursor` points into.
    pub(super) fn empty_list_of(cursor: LocationCursor) -> KnownLocations {
        KnownLocations { end: LocationCursor { index: 0, ..cursor }, ..KnownLocations::default() }
    }

    pub(super) fn is_list_of(&self, cursor: LocationCursor) -> bool {
        self.end.is_in_same_list(cursor)
    }

    pub(super) fn job(&self) -> u32 {
        self.end.job
    }

    /// Where the coordinator should continue the list of `job`.
    pub(super) fn cursor_for(&self, job: u32) -> LocationCursor {
        if job == self.job() { self.end } else { LocationCursor { job, ..Default::default() } }
    }

    /// Adds the new entries and returns their workers. Returns `None` if the update would leave a
    /// gap in the list.
    pub(super) fn extend(&mut self, update: OutputLocations) -> Option<Vec<NodeId>> {
        assert!(self.is_list_of(update.start), "an update extends only its own list");
        // Updates overlap if the coordinator has answered the same cursor twice.
        let already_known = self.end.index.checked_sub(update.start.index)?;
        let new_entries = update.entries.get(already_known as usize..).unwrap_or_default();
        for entry in new_entries {
            self.add(*entry);
        }
        self.all_maps_completed = update.all_maps_completed;
        Some(new_entries.iter().map(|entry| entry.worker).collect())
    }

    fn add(&mut self, OutputLocation { map, worker }: OutputLocation) {
        let previous = entry_at(&mut self.worker_by_map, map as usize).replace(worker);
        if previous.is_some() {
            self.has_relocations = true;
        }
        entry_at(&mut self.maps_by_worker, worker.index()).push(map);
        self.end.index += 1;
    }

    /// All map tasks ever listed for `worker`.
    pub(super) fn maps_of(&self, worker: NodeId) -> &[u32] {
        self.maps_by_worker.get(worker.index()).map_or(&[], Vec::as_slice)
    }

    /// Whether a map task that was listed for `worker` has not run elsewhere since.
    pub(super) fn is_still_on(&self, map: u32, worker: NodeId) -> bool {
        // Outputs rarely move, so this usually avoids a lookup in the large table.
        !self.has_relocations || self.worker_by_map.get(map as usize) == Some(&Some(worker))
    }

    /// The workers that may have map output.
    pub(super) fn workers(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.maps_by_worker.len() as u32).map(NodeId::host)
    }
}

/// The entry of a table that grows on demand. With thousands of workers and tasks, such tables are
/// much faster than maps.
pub(super) fn entry_at<T: Default>(table: &mut Vec<T>, index: usize) -> &mut T {
    if table.len() <= index {
        table.resize_with(index + 1, T::default);
    }
    &mut table[index]
}
