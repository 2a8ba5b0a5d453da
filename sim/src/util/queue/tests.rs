use proptest::prelude::*;

use super::*;
use crate::util::rng::{Purpose, Rng, Streams};

const SECOND: u64 = 1_000_000_000;

/// A queue and a reference heap, which must agree after every operation.
#[derive(Default)]
struct CheckedQueue {
    queue: Queue,
    plain: BinaryHeap<Reverse<Key>>,
    sequence: u64,
    now: u64,
    refills: u64,
    near_max: usize,
}

impl CheckedQueue {
    fn push(&mut self, time: u64) {
        let slot = (self.sequence % 1_000) as u32;
        let key = Key::pack(SimTime::from_nanos(time), self.sequence, slot);
        self.sequence += 1;
        self.queue.push(key);
        self.plain.push(Reverse(key));
        self.check();
    }

    fn pop(&mut self) {
        let expected = self.plain.pop().map(|Reverse(key)| key);
        assert_eq!(self.queue.peek(), expected);
        if let Some(key) = expected {
            self.queue.remove_next(key);
        }
        self.now = expected.map_or(self.now, |key| key.time().nanos());
        if self.queue.take_refilled() {
            self.refills += 1;
            assert_eq!(self.queue.keys().count(), self.plain.len());
        }
        self.check();
    }

    fn check(&mut self) {
        let queue = &mut self.queue;
        let near_count = queue.near.len() - usize::from(queue.is_top_popped);
        assert!(near_count + queue.far_count <= self.plain.len());
        // A peek removes the popped key, so most pushes must come without one.
        if self.sequence.is_multiple_of(3) {
            assert_eq!(queue.peek(), self.plain.peek().map(|Reverse(key)| *key));
            assert!(!queue.near.is_empty() || queue.far_count == 0);
        }
        self.near_max = self.near_max.max(queue.near.len());
    }

    /// Checks the structural invariants. Too slow to run after every operation.
    fn check_structure(&self) {
        let queue = &self.queue;
        assert_eq!(queue.keys().count(), self.plain.len());
        assert!(queue.near.iter().all(|Reverse(key)| *key <= queue.bound));
        for (bucket, keys) in queue.far.iter().enumerate() {
            assert_eq!(queue.occupied >> bucket & 1 == 1, !keys.is_empty());
            for key in keys {
                assert!(*key > queue.bound && highest_bit(key ^ queue.bound) == bucket);
            }
        }
        assert_eq!(queue.far.iter().map(Vec::len).sum::<usize>(), queue.far_count);
    }

    fn drain(&mut self) {
        while !self.plain.is_empty() {
            self.pop();
        }
        self.pop();
        self.check_structure();
    }
}

/// The distribution of event delays.
#[derive(Clone, Copy, Debug)]
enum Delays {
    Same,
    Near,
    Mixed,
    Far,
    Descending,
    Clustered,
}

const ALL: [Delays; 6] =
    [Delays::Same, Delays::Near, Delays::Mixed, Delays::Far, Delays::Descending, Delays::Clustered];

fn next_time(ahead: Delays, now: u64, pushed: u64, rng: &mut Rng) -> u64 {
    let after = match ahead {
        Delays::Same => 0,
        Delays::Near => rng.range(1..10_000_000),
        Delays::Mixed if rng.below(10) < 7 => rng.range(1..10_000_000),
        Delays::Mixed => rng.range(150_000_000..300_000_000),
        Delays::Far => rng.next() >> rng.range(2..64),
        Delays::Descending => (1_u64 << 40).saturating_sub(pushed * 1_000_003),
        Delays::Clustered => rng.below(4) * 1_000_000_000,
    };
    now.saturating_add(after)
}

/// Grows, churns and shrinks the queue, with random delay distributions.
fn run_schedule(seed: u64, pending_max: u64, holds: u64) -> CheckedQueue {
    let mut rng = Streams::new(seed).open(Purpose::Host, 0);
    let mut pair = CheckedQueue::default();
    for _ in 0..3 {
        let ahead = *rng.pick(&ALL).unwrap();
        for pushed in 0..rng.below(pending_max) {
            pair.push(next_time(ahead, pair.now, pushed, &mut rng));
        }
        pair.check_structure();
        let ahead = *rng.pick(&ALL).unwrap();
        for pushed in 0..rng.below(holds) {
            pair.pop();
            pair.push(next_time(ahead, pair.now, pushed, &mut rng));
            if rng.below(16) == 0 {
                pair.push(pair.now);
            }
        }
        pair.check_structure();
        for _ in 0..rng.below(pending_max) {
            pair.pop();
        }
        pair.check_structure();
    }
    pair.drain();
    pair
}

#[test]
fn it_agrees_with_a_plain_heap_on_random_schedules() {
    let mut refills = 0;
    for seed in 0..320 {
        refills += run_schedule(seed, 6_000, 3_000).refills;
    }
    assert!(refills > 1_000, "only {refills} refills: the far part was hardly tested");
}

#[test]
fn a_large_queue_keeps_its_heap_small() {
    for ahead in ALL {
        let mut rng = Streams::new(9).open(Purpose::Host, 0);
        let mut pair = CheckedQueue::default();
        for pushed in 0..60_000 {
            pair.push(next_time(ahead, 0, pushed, &mut rng));
        }
        pair.check_structure();
        for pushed in 0..20_000 {
            pair.pop();
            pair.push(next_time(ahead, pair.now, pushed, &mut rng));
        }
        pair.check_structure();
        pair.drain();
        assert!(pair.near_max <= NEAR_MAX + 1, "{ahead:?}: {}", pair.near_max);
        assert!(pair.refills > 20, "{ahead:?}: {}", pair.refills);
    }
}

#[test]
fn a_small_queue_has_no_buckets() {
    let mut pair = CheckedQueue::default();
    // These times are beyond the wheel.
    for time in 0..NEAR_MAX as u64 {
        pair.push(SECOND + time);
    }
    assert!(pair.queue.far.is_empty());
    pair.push(SECOND);
    assert_eq!(pair.queue.far.len(), BUCKETS);
    pair.drain();
    assert_eq!(pair.queue.bound, u128::MAX);
}

#[test]
fn the_wheel_takes_most_near_events_and_turns_many_times() {
    let mut rng = Streams::new(4).open(Purpose::Host, 0);
    for pending in [4, 30, 1_000] {
        let mut pair = CheckedQueue::default();
        for _ in 0..pending {
            pair.push(rng.below(20_000_000));
        }
        while pair.now < SECOND {
            pair.pop();
            pair.push(pair.now + rng.below(20_000_000));
        }
        let in_wheel = pair.queue.wheel.keys().count();
        assert!(pending < 30 || in_wheel > pending / 2, "{in_wheel} of {pending}");
        pair.drain();
    }
}

#[test]
fn a_cleared_queue_can_be_reused() {
    let mut pair = CheckedQueue::default();
    for time in 0..10_000 {
        pair.push(time * 1_000);
    }
    pair.queue.clear();
    pair.plain.clear();
    pair.check();
    pair.check_structure();
    for time in 0..10_000 {
        pair.push(time);
    }
    pair.drain();
}

proptest! {
    #[test]
    fn keys_are_packed_and_ordered(
        one in (any::<u64>(), 0..Key::SEQUENCE_END, 0..Key::SLOT_END),
        other in (any::<u64>(), 0..Key::SEQUENCE_END, 0..Key::SLOT_END),
    ) {
        let pack = |(time, sequence, slot)| Key::pack(SimTime::from_nanos(time), sequence, slot);
        let key = pack(one);
        prop_assert_eq!((key.time().nanos(), key.slot()), (one.0, one.2));
        prop_assert_eq!(key.cmp(&pack(other)), one.cmp(&other));
        prop_assert!(pack((one.0, 1, Key::SLOT_END - 1)) < pack((one.0, 2, 0)));
    }
}

#[test]
#[should_panic]
fn too_many_events_are_refused() {
    Key::pack(SimTime::ZERO, Key::SEQUENCE_END, 0);
}

#[test]
#[should_panic]
fn too_many_pending_events_are_refused() {
    Key::pack(SimTime::ZERO, 0, Key::SLOT_END);
}
