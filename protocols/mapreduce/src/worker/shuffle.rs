//! The shuffle: tracks which map outputs a reduce attempt has, and where to fetch the rest.
//!
//! One fetch asks a worker for all its new outputs. At most one fetch per worker is in flight.

use std::collections::VecDeque;
use std::time::Duration;

use seedbed_common::{Content, planted};
use seedbed_services::jobs::AttemptId;
use seedbed_sim::{NodeId, VecMap, VecSet};

use super::locations::{KnownLocations, entry_at};
use crate::bugs::Bug;
use crate::message::FetchReply;

/// The number of consecutive timeouts after which a worker's outputs are reported as lost.
const TIMEOUTS_BEFORE_LOST: u32 = 3;

/// After this many timeouts of one fetch, each further one doubles its timeout. The reply may still
/// be in flight on a slow link, and each retry queues another copy behind it.
const TIMEOUTS_BEFORE_BACKOFF: u32 = 2 * TIMEOUTS_BEFORE_LOST;
const DOUBLINGS_MAX: u32 = 10;

#[derive(Debug)]
pub(crate) struct Shuffle {
    received: MapSet,
    /// The received partitions, except the blank ones.
    partitions: Vec<Content>,
    /// The total size of the blank partitions.
    blank_bytes: u64,
    /// The workers to fetch from next.
    queue: WorkerQueue,
    /// Whether every worker with unrequested outputs has been queued. It saves scanning them again.
    has_queued_all: bool,
    /// For each worker, how many of its listed outputs have been requested.
    requested_count: Vec<u32>,
    in_flight: VecMap<NodeId, PendingFetch>,
    /// The workers to queue again when their current fetch completes.
    deferred: VecSet<NodeId>,
    /// The outputs to request again, after a timeout or a full reply.
    retries: VecMap<NodeId, Vec<u32>>,
    consecutive_timeouts: VecMap<NodeId, u32>,
    /// The timeouts since a fetch from the worker last completed. Duplicate replies do not count.
    timeouts_since_success: VecMap<NodeId, u32>,
    /// Rotates the order of workers, so that reduce tasks do not all start with the same one.
    rotation: u64,
    bug: Option<Bug>,
}

/// Some map outputs on one worker.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct WorkerOutputs {
    pub(super) worker: NodeId,
    pub(super) maps: Vec<u32>,
}

#[derive(Debug)]
struct PendingFetch {
    since: Duration,
    /// The requested outputs that no reply has covered. Invariant: it is not empty.
    maps: Vec<u32>,
}

/// The input.
impl Shuffle {
    pub(super) fn new(map_count: u32, attempt: AttemptId, bug: Option<Bug>) -> Shuffle {
        Shuffle {
            received: MapSet::new(map_count),
            partitions: Vec::new(),
            blank_bytes: 0,
            queue: WorkerQueue::default(),
            has_queued_all: false,
            requested_count: Vec::new(),
            in_flight: VecMap::new(),
            deferred: VecSet::new(),
            retries: VecMap::new(),
            consecutive_timeouts: VecMap::new(),
            timeouts_since_success: VecMap::new(),
            rotation: attempt.0,
            bug,
        }
    }

    /// Section 3.3: a reduce task reads a re-executed map task's output only if it has not already
    /// read that of an earlier attempt. The two are equal, and taking both would count pairs twice.
    fn needs(&self, map: u32) -> bool {
        planted!(in self.bug, MapsTakenTwice => return true);
        !self.received.contains(map)
    }

    /// Stores the partition that a map task produced, unless it is a duplicate.
    pub(super) fn receive(&mut self, map: u32, partition: Content) {
        if !self.needs(map) {
            return;
        }
        self.received.insert(map);
        match partition {
            Content::Blank(len) => self.blank_bytes += len,
            Content::Bytes(_) => self.partitions.push(partition),
        }
    }

    pub(super) fn is_complete(&self) -> bool {
        self.received.len == self.map_count()
    }

    pub(super) fn missing_count(&self) -> u32 {
        self.map_count() - self.received.len
    }

    pub(super) fn map_count(&self) -> u32 {
        self.received.capacity
    }

    pub(super) fn stored_partition_count(&self) -> usize {
        self.partitions.len()
    }

    /// The received partitions, with all blank ones merged into one.
    pub(super) fn take_input(&mut self) -> Vec<Content> {
        let mut input = std::mem::take(&mut self.partitions);
        if self.blank_bytes > 0 {
            input.push(Content::Blank(self.blank_bytes));
        }
        input
    }
}

/// The choice of the next fetch.
impl Shuffle {
    /// Starts over at the beginning of the location list. Call this when the list is replaced.
    pub(super) fn restart_list(&mut self) {
        self.requested_count.clear();
        self.has_queued_all = false;
    }

    /// The outputs on `worker` that have not been requested yet.
    fn unrequested<'l>(&self, locations: &'l KnownLocations, worker: NodeId) -> &'l [u32] {
        let requested = self.requested_count.get(worker.index()).copied().unwrap_or_default();
        locations.maps_of(worker).get(requested as usize..).unwrap_or_default()
    }

    /// `worker` has a new output. Queues it if it has at least `batch` unrequested ones.
    pub(super) fn consider_worker(
        &mut self,
        locations: &KnownLocations,
        worker: NodeId,
        batch: usize,
    ) {
        self.has_queued_all = false;
        if self.unrequested(locations, worker).len() >= batch {
            self.queue.push(worker);
        }
    }

    /// Queues every worker that has at least `batch` unrequested outputs.
    pub(super) fn consider_all_workers(&mut self, locations: &KnownLocations, batch: usize) {
        if self.has_queued_all {
            return;
        }
        let batch = batch.max(1);
        self.has_queued_all = batch == 1;
        let has_batch = |worker: &NodeId| self.unrequested(locations, *worker).len() >= batch;
        let mut workers: Vec<NodeId> = locations.workers().filter(has_batch).collect();
        if workers.is_empty() {
            return;
        }
        // A cast before the division would drop the incarnation on a 32-bit target.
        let first = (self.rotation % workers.len() as u64) as usize;
        workers.rotate_left(first);
        for worker in workers {
            self.queue.push(worker);
        }
    }

    /// Picks the next worker and the outputs to request, and records the fetch as in flight.
    pub(super) fn next_fetch(
        &mut self,
        now: Duration,
        locations: &KnownLocations,
    ) -> Option<WorkerOutputs> {
        while let Some(worker) = self.queue.pop() {
            if self.in_flight.contains_key(&worker) {
                self.deferred.insert(worker);
                continue;
            }
            let mut maps = self.retries.remove(&worker).unwrap_or_default();
            maps.extend_from_slice(self.unrequested(locations, worker));
            let listed = locations.maps_of(worker).len() as u32;
            *entry_at(&mut self.requested_count, worker.index()) = listed;

            // An output may have arrived or moved since it was listed for this worker.
            maps.retain(|map| self.needs(*map) && locations.is_still_on(*map, worker));
            // A task that ran twice on this worker is listed twice.
            maps.sort_unstable();
            maps.dedup();
            if !maps.is_empty() {
                let fetch = PendingFetch { since: now, maps: maps.clone() };
                let replaced = self.in_flight.insert(worker, fetch);
                assert!(replaced.is_none(), "at most one fetch per worker is in flight");
                return Some(WorkerOutputs { worker, maps });
            }
        }
        None
    }
}

/// Fetches in flight.
impl Shuffle {
    pub(super) fn in_flight_count(&self) -> usize {
        self.in_flight.len()
    }

    /// Ends the fetch from `worker`, if the reply covers all of it. A late reply to an earlier
    /// fetch may not. A reply that `is_full` had no room for the rest, which is requested again.
    pub(super) fn on_reply(&mut self, worker: NodeId, reply: &FetchReply, is_full: bool) {
        self.consecutive_timeouts.remove(&worker);
        let Some(fetch) = self.in_flight.get_mut(&worker) else { return };
        if fetch.maps != reply.maps {
            // A reply keeps the order of its request, which is sorted.
            let lacks = |maps: &[u32], map: &u32| maps.binary_search(map).is_err();
            let requested_count = fetch.maps.len();
            fetch.maps.retain(|map| lacks(&reply.maps, map) && lacks(&reply.missing, map));
            let is_duplicate = fetch.maps.len() == requested_count;
            if !fetch.maps.is_empty() {
                if is_duplicate || !is_full {
                    return;
                }
                self.retries.entry(worker).or_default().append(&mut fetch.maps);
                self.deferred.insert(worker);
            }
        }
        self.in_flight.remove(&worker);
        self.timeouts_since_success.remove(&worker);
        if self.deferred.remove(&worker) {
            self.queue.push(worker);
        }
    }

    fn timeout_with_backoff(&self, worker: NodeId, timeout: Duration) -> Duration {
        let timeouts = self.timeouts_since_success.get(&worker).copied().unwrap_or_default();
        let doublings = timeouts.saturating_sub(TIMEOUTS_BEFORE_BACKOFF).min(DOUBLINGS_MAX);
        timeout * 2_u32.pow(doublings)
    }

    /// Queues the fetches that timed out again. Returns the outputs to report as lost.
    pub(super) fn expire_fetches(
        &mut self,
        now: Duration,
        timeout: Duration,
    ) -> Vec<WorkerOutputs> {
        let expired = self.in_flight.iter().filter(|(worker, fetch)| {
            now - fetch.since >= self.timeout_with_backoff(**worker, timeout)
        });
        let workers: Vec<NodeId> = expired.map(|(worker, _)| *worker).collect();
        let mut lost = Vec::new();
        for worker in workers {
            let PendingFetch { maps, .. } = self.in_flight.remove(&worker).expect("found above");
            assert!(!maps.is_empty(), "a fetch must end when replies have covered all of it");
            // The backoff must not also thin out the reports, which move the output elsewhere.
            let has_backed_off = self.timeout_with_backoff(worker, timeout) > timeout;
            *self.timeouts_since_success.entry(worker).or_default() += 1;
            let timeouts = self.consecutive_timeouts.entry(worker).or_default();
            *timeouts += 1;
            if *timeouts >= TIMEOUTS_BEFORE_LOST || has_backed_off {
                *timeouts = 0;
                lost.push(WorkerOutputs { worker, maps: maps.clone() });
            }
            // The retries go on even after a report, until the output has a new location.
            self.retries.entry(worker).or_default().extend(maps);
            self.deferred.remove(&worker);
            self.queue.push(worker);
        }
        lost
    }
}

/// A set of map tasks, as a bitmap.
#[derive(Debug)]
struct MapSet {
    words: Vec<u64>,
    len: u32,
    capacity: u32,
}

impl MapSet {
    fn new(capacity: u32) -> MapSet {
        MapSet { words: vec![0; capacity.div_ceil(64) as usize], len: 0, capacity }
    }

    fn contains(&self, map: u32) -> bool {
        self.words.get(map as usize / 64).is_some_and(|word| word & (1 << (map % 64)) != 0)
    }

    fn insert(&mut self, map: u32) {
        if !self.contains(map) {
            self.words[map as usize / 64] |= 1 << (map % 64);
            self.len += 1;
        }
    }
}

/// A queue that holds each worker at most once.
#[derive(Debug, Default)]
struct WorkerQueue {
    order: VecDeque<NodeId>,
    /// Indexed by worker.
    is_queued: Vec<bool>,
}

impl WorkerQueue {
    fn push(&mut self, worker: NodeId) {
        let is_queued = entry_at(&mut self.is_queued, worker.index());
        if !*is_queued {
            *is_queued = true;
            self.order.push_back(worker);
        }
    }

    fn pop(&mut self) -> Option<NodeId> {
        let worker = self.order.pop_front()?;
        assert!(self.is_queued[worker.index()], "a worker is queued at most once");
        self.is_queued[worker.index()] = false;
        Some(worker)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::{OutputLocation, OutputLocations};

    const SECOND: Duration = Duration::from_secs(1);
    const A: NodeId = NodeId::host(1);
    const B: NodeId = NodeId::host(2);

    /// Lists the output of `map` on `worker`.
    fn list(locations: &mut KnownLocations, map: u32, worker: NodeId) {
        let start = locations.cursor_for(0);
        let entries = vec![OutputLocation { map, worker }];
        let update = OutputLocations { start, entries, all_maps_completed: true };
        assert_eq!(locations.extend(update), Some(vec![worker]));
    }

    fn fetch(worker: NodeId, maps: &[u32]) -> Option<WorkerOutputs> {
        Some(WorkerOutputs { worker, maps: maps.to_vec() })
    }

    fn reply(maps: &[u32]) -> FetchReply {
        let maps = maps.to_vec();
        FetchReply { attempt: AttemptId(0), maps, partitions: Vec::new(), missing: Vec::new() }
    }

    #[test]
    fn at_most_one_fetch_per_worker_is_in_flight() {
        let mut locations = KnownLocations::default();
        let mut shuffle = Shuffle::new(2, AttemptId(0), None);
        list(&mut locations, 0, A);
        shuffle.consider_all_workers(&locations, 1);
        assert_eq!(shuffle.next_fetch(SECOND, &locations), fetch(A, &[0]));

        // With two fetches in flight to one worker, a lost reply would go unnoticed.
        list(&mut locations, 1, A);
        shuffle.consider_worker(&locations, A, 1);
        assert_eq!(shuffle.next_fetch(SECOND, &locations), None);
        shuffle.receive(0, Content::Blank(1));
        shuffle.on_reply(A, &reply(&[0]), false);
        assert_eq!(shuffle.next_fetch(SECOND, &locations), fetch(A, &[1]));

        // A duplicate of the first reply leaves the second fetch in flight.
        shuffle.on_reply(A, &reply(&[0]), false);
        assert_eq!(shuffle.in_flight_count(), 1);
        shuffle.receive(1, Content::Blank(1));
        assert!(shuffle.is_complete());
    }

    #[test]
    fn the_rest_of_a_full_reply_is_requested_at_once() {
        let mut locations = KnownLocations::default();
        let mut shuffle = Shuffle::new(3, AttemptId(0), None);
        for map in 0..3 {
            list(&mut locations, map, A);
        }
        shuffle.consider_all_workers(&locations, 1);
        assert_eq!(shuffle.next_fetch(SECOND, &locations), fetch(A, &[0, 1, 2]));
        shuffle.on_reply(A, &reply(&[0]), true);
        assert_eq!(shuffle.next_fetch(SECOND, &locations), fetch(A, &[1, 2]));

        // A duplicate must not start a second stream of replies.
        shuffle.on_reply(A, &reply(&[0]), true);
        assert_eq!(shuffle.next_fetch(SECOND, &locations), None);
    }

    #[test]
    fn the_backoff_of_a_fetch_is_capped_and_ends_with_a_reply() {
        let mut locations = KnownLocations::default();
        let mut shuffle = Shuffle::new(1, AttemptId(0), None);
        list(&mut locations, 0, A);
        shuffle.consider_all_workers(&locations, 1);
        let mut now = Duration::ZERO;
        let mut waits = Vec::new();
        let mut reports = Vec::new();
        for retry in 1..=40 {
            assert_eq!(shuffle.next_fetch(now, &locations), fetch(A, &[0]));
            let wait = shuffle.timeout_with_backoff(A, SECOND);
            waits.push(wait.as_secs());
            now += wait;
            if !shuffle.expire_fetches(now, SECOND).is_empty() {
                reports.push(retry);
            }
        }
        assert_eq!(waits[..10], [1, 1, 1, 1, 1, 1, 1, 2, 4, 8]);
        assert_eq!(waits[16..], [1024; 24]);
        assert_eq!(reports[..5], [3, 6, 8, 9, 10]);

        shuffle.next_fetch(now, &locations);
        shuffle.on_reply(A, &reply(&[0]), false);
        assert_eq!(shuffle.timeout_with_backoff(A, SECOND), SECOND);
    }

    #[test]
    fn a_moved_output_is_fetched_from_its_new_location() {
        let mut locations = KnownLocations::default();
        let mut shuffle = Shuffle::new(3, AttemptId(0), None);
        list(&mut locations, 0, A);
        list(&mut locations, 1, B);
        list(&mut locations, 2, A);
        list(&mut locations, 0, B);
        shuffle.consider_all_workers(&locations, 1);
        assert_eq!(shuffle.next_fetch(SECOND, &locations), fetch(A, &[2]));
        assert_eq!(shuffle.next_fetch(SECOND, &locations), fetch(B, &[0, 1]));

        // Both fetches time out. The retries leave out an output that has arrived meanwhile.
        shuffle.expire_fetches(3 * SECOND, SECOND);
        assert_eq!(shuffle.next_fetch(SECOND, &locations), fetch(A, &[2]));
        shuffle.restart_list();
        shuffle.receive(0, Content::Blank(1));
        assert_eq!(shuffle.next_fetch(SECOND, &locations), fetch(B, &[1]));
    }
}
