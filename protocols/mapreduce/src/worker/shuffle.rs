//! The shuffle: tracks which map outputs a reduce task has, and where to fetch the rest.

use std::collections::VecDeque;
use std::time::Duration;

use seedbed_sim::{NodeId, VecMap, VecSet};

use super::locations::KnownLocations;
use crate::message::{AttemptId, Fetched};
use seedbed_common::Content;

/// The number of consecutive timeouts after which a map output is reported as lost.
const TRIES: u32 = 3;

#[derive(Debug)]
pub(super) struct Shuffle {
    /// A bitmap of the map outputs received.
    got: Vec<u64>,
    missing: u32,
    pub(super) parts: Vec<Content>,
    /// The total size of the blank outputs, which are not stored in `parts`.
    pub(super) blank: u64,
    /// For each worker, how many of its known outputs have been requested.
    asked_for: Vec<u32>,
    /// The outputs to request again after a timeout.
    again: VecMap<NodeId, Vec<u32>>,
    /// The workers to fetch from next.
    queue: VecDeque<NodeId>,
    /// Whether each worker is in the queue.
    is_queued: Vec<bool>,
    /// Whether every worker with unrequested outputs has been queued.
    is_drained: bool,
    /// The fetches in flight, with their start times. At most one per worker.
    pub(super) asked: VecMap<NodeId, (Duration, Vec<u32>)>,
    /// The workers to queue again when their current fetch completes.
    later: VecSet<NodeId>,
    /// The number of consecutive timeouts of each worker.
    silent: VecMap<NodeId, u32>,
    /// Rotates the order of workers, so that reduce tasks do not all start with the same one.
    turn: AttemptId,
}

impl Shuffle {
    pub(super) fn new(maps: u32, turn: AttemptId) -> Shuffle {
        Shuffle {
            got: vec![0; maps.div_ceil(64) as usize],
            missing: maps,
            parts: Vec::new(),
            blank: 0,
            asked_for: Vec::new(),
            again: VecMap::new(),
            queue: VecDeque::new(),
            is_queued: Vec::new(),
            is_drained: false,
            asked: VecMap::new(),
            later: VecSet::new(),
            silent: VecMap::new(),
            turn,
        }
    }

    pub(super) fn is_complete(&self) -> bool {
        self.missing == 0
    }

    fn has(&self, map: u32) -> bool {
        let word = self.got.get(map as usize / 64).copied().unwrap_or_default();
        word & (1 << (map % 64)) != 0
    }

    /// Starts over at the beginning of the location list. Call this when the list is replaced.
    pub(super) fn begin_again(&mut self) {
        self.asked_for.clear();
        self.is_drained = false;
    }

    /// Queues `worker` if it has at least `batch` unrequested outputs.
    pub(super) fn offer(&mut self, places: &KnownLocations, worker: NodeId, batch: usize) {
        self.is_drained = false;
        if self.left_at(places, worker).len() >= batch {
            self.enqueue(worker);
        }
    }

    /// The outputs on `worker` that have not been requested yet.
    fn left_at<'p>(&self, places: &'p KnownLocations, worker: NodeId) -> &'p [u32] {
        let asked = self.asked_for.get(worker.index()).copied().unwrap_or_default();
        places.made_at(worker).get(asked as usize..).unwrap_or_default()
    }

    fn enqueue(&mut self, worker: NodeId) {
        let index = worker.index();
        if self.is_queued.len() <= index {
            self.is_queued.resize(index + 1, false);
        }
        if !std::mem::replace(&mut self.is_queued[index], true) {
            self.queue.push_back(worker);
        }
    }

    /// Queues every worker that has at least `batch` unrequested outputs.
    pub(super) fn offer_all(&mut self, places: &KnownLocations, batch: usize) {
        if self.is_drained {
            return;
        }
        self.is_drained = batch <= 1;
        let has_enough = |worker: &NodeId| self.left_at(places, *worker).len() >= batch.max(1);
        let mut rest: Vec<NodeId> = places.workers().filter(has_enough).collect();
        if !rest.is_empty() {
            let turn = self.turn.0 as usize % rest.len();
            rest.rotate_left(turn);
            rest.into_iter().for_each(|worker| self.enqueue(worker));
        }
    }

    /// Picks the next worker and the outputs to request. The flag `twice` also requests outputs
    /// that have already arrived (planted bug `maps-taken-twice`).
    pub(super) fn next(
        &mut self,
        now: Duration,
        twice: bool,
        places: &KnownLocations,
    ) -> Option<(NodeId, Vec<u32>)> {
        while let Some(worker) = self.queue.pop_front() {
            let index = worker.index();
            self.is_queued[index] = false;
            if self.asked.contains_key(&worker) {
                self.later.insert(worker);
                continue;
            }
            let mut maps = self.again.remove(&worker).unwrap_or_default();
            maps.extend_from_slice(self.left_at(places, worker));
            if self.asked_for.len() <= index {
                self.asked_for.resize(index + 1, 0);
            }
            self.asked_for[index] = places.made_at(worker).len() as u32;
            maps.retain(|map| (twice || !self.has(*map)) && places.is_at(*map, worker));
            // A task that ran twice on this worker is listed twice.
            maps.sort_unstable();
            maps.dedup();
            if !maps.is_empty() {
                self.asked.insert(worker, (now, maps.clone()));
                return Some((worker, maps));
            }
        }
        None
    }

    /// Stores a map output. Ignores duplicates unless `again` is set.
    pub(super) fn take(&mut self, map: u32, part: Content, again: bool) {
        if self.has(map) && !again {
            return;
        }
        if !self.has(map) {
            self.got[map as usize / 64] |= 1 << (map % 64);
            self.missing -= 1;
        }
        match part {
            Content::Blank(len) => self.blank += len,
            part => self.parts.push(part),
        }
    }

    /// Requeues the fetches that timed out. Returns the outputs to report as lost, by worker.
    pub(super) fn expire(&mut self, now: Duration, timeout: Duration) -> Vec<(NodeId, Vec<u32>)> {
        let is_late = |(_, (since, _)): &(&NodeId, &(Duration, Vec<u32>))| now - *since >= timeout;
        let late: Vec<NodeId> = self.asked.iter().filter(is_late).map(|(host, _)| *host).collect();
        let mut lost = Vec::new();
        for worker in late {
            let (_, maps) = self.asked.remove(&worker).unwrap_or_default();
            let silent = self.silent.entry(worker).or_default();
            *silent += 1;
            if *silent >= TRIES {
                *silent = 0;
                lost.push((worker, maps.clone()));
            }
            self.later.remove(&worker);
            self.again.entry(worker).or_default().extend(maps);
            self.enqueue(worker);
        }
        lost
    }

    /// Handles a reply. If it answers an earlier request, the current request stays pending.
    pub(super) fn answered(&mut self, worker: NodeId, answer: &Fetched) {
        self.silent.remove(&worker);
        let Some((_, asked)) = self.asked.get_mut(&worker) else { return };
        if *asked != answer.maps {
            asked.retain(|map| !answer.maps.contains(map) && !answer.missing.contains(map));
            if !asked.is_empty() {
                return;
            }
        }
        self.asked.remove(&worker);
        if self.later.remove(&worker) {
            self.enqueue(worker);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::OutputLocations;

    const SECOND: Duration = Duration::from_secs(1);

    fn places(entries: &[(u32, u32)]) -> KnownLocations {
        let mut places = KnownLocations::new(1, 1);
        learn(&mut places, entries);
        places
    }

    fn learn(places: &mut KnownLocations, entries: &[(u32, u32)]) -> Vec<NodeId> {
        let entries = entries.iter().map(|(map, at)| (*map, NodeId::host(*at))).collect();
        let news = OutputLocations { job: 1, boot: 1, first: places.seen, entries, all: true };
        places.learn(news).expect("there is no gap")
    }

    fn answer(maps: &[u32]) -> Fetched {
        Fetched { run: AttemptId(0), maps: maps.to_vec(), parts: Vec::new(), missing: Vec::new() }
    }

    #[test]
    fn at_most_one_fetch_per_worker_is_in_flight() {
        let mut places = places(&[(0, 1)]);
        let mut fetching = Shuffle::new(2, AttemptId(0));
        fetching.offer_all(&places, 1);
        assert_eq!(fetching.next(SECOND, false, &places), Some((NodeId::host(1), vec![0])));
        for worker in learn(&mut places, &[(1, 1)]) {
            fetching.offer(&places, worker, 1);
        }
        // With two fetches in flight to one worker, a lost reply would go unnoticed.
        assert_eq!(fetching.next(SECOND, false, &places), None);
        fetching.take(0, Content::Blank(1), false);
        fetching.answered(NodeId::host(1), &answer(&[0]));
        assert_eq!(fetching.next(SECOND, false, &places), Some((NodeId::host(1), vec![1])));
        // A duplicate of the first reply leaves the second fetch pending.
        fetching.answered(NodeId::host(1), &answer(&[0]));
        assert_eq!(fetching.asked.len(), 1);
        fetching.take(1, Content::Blank(1), false);
        assert!(fetching.is_complete());
    }

    #[test]
    fn a_moved_output_is_fetched_from_its_new_location() {
        let mut places = places(&[(0, 1), (1, 2), (2, 1)]);
        let mut fetching = Shuffle::new(3, AttemptId(0));
        learn(&mut places, &[(0, 2)]);
        fetching.offer_all(&places, 1);
        assert_eq!(fetching.next(SECOND, false, &places), Some((NodeId::host(1), vec![2])));
        assert_eq!(fetching.next(SECOND, false, &places), Some((NodeId::host(2), vec![0, 1])));
        // Both fetches time out and are retried.
        fetching.expire(3 * SECOND, SECOND);
        assert_eq!(fetching.next(SECOND, false, &places), Some((NodeId::host(1), vec![2])));
        fetching.begin_again();
        fetching.take(0, Content::Blank(1), false);
        assert_eq!(fetching.next(SECOND, false, &places), Some((NodeId::host(2), vec![1])));
    }
}
