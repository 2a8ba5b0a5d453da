//! The pending events, smallest key first.
//!
//! A timing wheel takes the events of the next milliseconds, unless there are very few or very
//! many. All other events go to a binary heap. The place of an event never changes the order.
//!
//! Beyond about 2,000 events, a heap suffers from cache misses. So the heap (`near`) holds only the
//! keys up to `bound`, and the rest wait unsorted in radix buckets.
//!
//! A key is in bucket `b` if `b` is the highest bit in which it differs from `bound`. Lower buckets
//! have smaller keys, so the lowest bucket refills an empty heap. A key moves at most once per bit,
//! and in practice only a few times.
//!
//! Most events cause another one. So a popped key stays on top of the heap until the next push
//! replaces it, which takes one pass through the heap instead of three.

mod wheel;

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use self::wheel::Wheel;
use crate::util::limit::Limit;
use crate::util::time::SimTime;

const SLOT_BITS: u32 = 24;
const SEQUENCE_BITS: u32 = 40;

/// Up to this size, the heap alone is faster than the wheel.
const SMALL_MAX: usize = 2;
/// Above this size, the heap spills half of its keys to the buckets.
const NEAR_MAX: usize = 2048;
/// The maximum number of keys that a refill moves to the heap.
const REFILL_MAX: usize = 1024;
/// A refill does not split buckets up to this size.
const WHOLE_MAX: usize = 256;
/// One bucket for each bit of a key.
const BUCKETS: usize = u128::BITS as usize;

/// An event's time, tie-breaking sequence number and payload slot.
///
/// They are packed into one integer, which makes comparisons and moves cheap.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Key(u128);

impl Key {
    /// How many events a run may have: about 10^12.
    pub const SEQUENCE_END: u64 = 1 << SEQUENCE_BITS;
    /// How many events may be pending at once: about 16 million.
    pub const SLOT_END: u32 = 1 << SLOT_BITS;

    /// Packs a key. Raises [`Limit::Queue`] beyond the limits above.
    #[inline]
    pub fn pack(time: SimTime, sequence: u64, slot: u32) -> Key {
        if sequence >= Key::SEQUENCE_END || slot >= Key::SLOT_END {
            Limit::Queue.raise();
        }
        let time = u128::from(time.nanos()) << (SEQUENCE_BITS + SLOT_BITS);
        Key(time | u128::from(sequence) << SLOT_BITS | u128::from(slot))
    }

    #[inline]
    pub const fn time(self) -> SimTime {
        SimTime::from_nanos((self.0 >> (SEQUENCE_BITS + SLOT_BITS)) as u64)
    }

    #[inline]
    pub const fn slot(self) -> u32 {
        self.0 as u32 & (Key::SLOT_END - 1)
    }
}

/// The pending events of a run.
#[derive(Clone, Debug)]
pub struct Queue {
    wheel: Wheel,
    /// The other keys up to `bound`, and perhaps a popped one. Invariant: this heap is empty only
    /// if `far` is empty.
    near: BinaryHeap<Reverse<u128>>,
    /// Whether the smallest key in `near` has been popped, and no longer counts.
    is_top_popped: bool,
    /// The largest key that belongs in `near`.
    bound: u128,
    /// The buckets for keys above `bound`. The first spill allocates them.
    far: Vec<Vec<u128>>,
    /// Which buckets are not empty, one bit each.
    occupied: u128,
    far_count: usize,
    refilled: bool,
}

impl Default for Queue {
    fn default() -> Queue {
        Queue {
            wheel: Wheel::default(),
            near: BinaryHeap::new(),
            is_top_popped: false,
            bound: u128::MAX,
            far: Vec::new(),
            occupied: 0,
            far_count: 0,
            refilled: false,
        }
    }
}

impl Queue {
    /// Adds an event, which may be earlier than all others. Keys must be unique.
    #[inline(always)]
    pub fn push(&mut self, key: Key) {
        let is_small = self.near.len() <= SMALL_MAX && self.wheel.first().is_none();
        if !is_small && self.far_count == 0 && self.wheel.try_push(key) {
            return;
        }
        if key.0 > self.bound {
            self.push_far(key.0);
        } else if self.is_top_popped {
            self.is_top_popped = false;
            self.replace_top(key.0);
        } else {
            self.push_near(key.0);
        }
    }

    #[inline(never)]
    fn replace_top(&mut self, key: u128) {
        *self.near.peek_mut().expect("the popped key") = Reverse(key);
    }

    #[inline(never)]
    fn push_near(&mut self, key: u128) {
        self.near.push(Reverse(key));
        if self.near.len() > NEAR_MAX {
            self.spill();
        }
    }

    /// The next event.
    #[inline(always)]
    pub fn peek(&mut self) -> Option<Key> {
        if self.is_top_popped {
            self.remove_top();
        }
        let in_heap = self.near.peek().map(|Reverse(key)| Key(*key));
        let Some(in_wheel) = self.wheel.first() else { return in_heap };
        Some(in_heap.map_or(in_wheel, |in_heap| in_heap.min(in_wheel)))
    }

    /// Removes the next event. `key` must be the result of [`Queue::peek`].
    #[inline(always)]
    pub fn remove_next(&mut self, key: Key) {
        self.wheel.advance_to(key);
        if self.wheel.first() == Some(key) {
            self.wheel.remove_first(key);
        } else {
            self.is_top_popped = true;
        }
    }

    #[inline(never)]
    fn remove_top(&mut self) {
        self.is_top_popped = false;
        self.near.pop();
        if self.near.is_empty() && self.far_count > 0 {
            self.refill();
        }
    }

    /// Whether the heap was refilled since the last call.
    ///
    /// After a refill, the kernel prefetches the data of [`Queue::near_keys`].
    #[inline]
    pub fn take_refilled(&mut self) -> bool {
        std::mem::replace(&mut self.refilled, false)
    }

    /// The keys in the heap, in arbitrary order.
    #[inline]
    pub fn near_keys(&self) -> impl Iterator<Item = Key> + '_ {
        let popped = self.near.peek().filter(|_| self.is_top_popped);
        self.near.iter().filter(move |key| Some(*key) != popped).map(|Reverse(key)| Key(*key))
    }

    /// All keys, in arbitrary order.
    pub fn keys(&self) -> impl Iterator<Item = Key> + '_ {
        let far = self.far.iter().flatten().map(|key| Key(*key));
        self.wheel.keys().chain(self.near_keys()).chain(far)
    }

    /// Removes the event in this slot. It rebuilds the queue, so it must be rare.
    pub fn remove(&mut self, slot: u32) -> Option<Key> {
        let (mut found, kept): (Vec<_>, Vec<_>) = self.keys().partition(|key| key.slot() == slot);
        self.clear();
        for key in kept {
            self.push(key);
        }
        found.pop()
    }

    /// Removes all events.
    pub fn clear(&mut self) {
        self.wheel = Wheel::default();
        self.near.clear();
        self.is_top_popped = false;
        self.far.iter_mut().for_each(Vec::clear);
        self.occupied = 0;
        self.far_count = 0;
        self.bound = u128::MAX;
        self.refilled = false;
    }

    /// Puts a key above the bound into its bucket.
    fn push_far(&mut self, key: u128) {
        let bucket = highest_bit(key ^ self.bound);
        self.far[bucket].push(key);
        self.occupied |= 1 << bucket;
        self.far_count += 1;
    }

    /// Lowers the bound so that half of the keys stay in the heap.
    #[cold]
    #[inline(never)]
    fn spill(&mut self) {
        if self.far.is_empty() {
            self.far = vec![Vec::new(); BUCKETS];
        }
        let mut keys = std::mem::take(&mut self.near).into_vec();
        let kept = NEAR_MAX / 2;
        // Because of `Reverse`, the smallest keys end up after the pivot.
        let split = keys.len() - kept;
        let bound = keys.select_nth_unstable(split).1.0;
        self.lower_buckets(bound);
        self.bound = bound;
        for Reverse(key) in keys.drain(..split) {
            self.push_far(key);
        }
        self.near = BinaryHeap::from(keys);
    }

    /// Reassigns buckets for a lower bound.
    ///
    /// Let `target` be the highest bit in which the two bounds differ. Keys in higher buckets stay
    /// where they are. Keys in lower buckets match the old bound at that bit, so they all move to
    /// bucket `target`.
    fn lower_buckets(&mut self, bound: u128) {
        if self.far_count == 0 {
            return;
        }
        let target = highest_bit(bound ^ self.bound);
        let mut lower = self.occupied & ((1 << target) - 1);
        while lower != 0 {
            let bucket = lower.trailing_zeros() as usize;
            lower &= lower - 1;
            let mut keys = std::mem::take(&mut self.far[bucket]);
            self.far[target].append(&mut keys);
            self.far[bucket] = keys;
            self.occupied &= !(1 << bucket);
            self.occupied |= 1 << target;
        }
    }

    /// Moves the lowest bucket, or the first part of it, into the empty heap.
    #[cold]
    #[inline(never)]
    fn refill(&mut self) {
        let lowest = self.occupied.trailing_zeros() as usize;
        let mut keys = std::mem::take(&mut self.far[lowest]);
        self.occupied &= !(1 << lowest);
        self.far_count -= keys.len();
        let mut near = std::mem::take(&mut self.near).into_vec();
        if keys.len() <= WHOLE_MAX {
            self.bound |= low_bits(lowest + 1);
            near.extend(keys.drain(..).map(Reverse));
        } else {
            let (smallest, free_bits) = first_part(&keys, lowest);
            self.bound = smallest | low_bits(free_bits);
            for key in keys.drain(..) {
                if key <= self.bound {
                    near.push(Reverse(key));
                } else {
                    self.push_far(key);
                }
            }
        }
        if self.far[lowest].is_empty() {
            self.far[lowest] = keys;
        }
        if self.far_count == 0 {
            self.bound = u128::MAX;
        }
        self.near = BinaryHeap::from(near);
        self.refilled = true;
    }
}

/// The index of the highest set bit. `number` must not be zero.
#[inline]
fn highest_bit(number: u128) -> usize {
    (u128::BITS - 1 - number.leading_zeros()) as usize
}

/// A mask of the lowest `count` bits.
#[inline]
fn low_bits(count: usize) -> u128 {
    if count == BUCKETS { u128::MAX } else { (1 << count) - 1 }
}

/// Chooses which keys of a bucket refill the heap. Returns the smallest key and a bit count `n`.
/// The chosen keys differ from the smallest key only in their lowest `n` bits. `n` is the largest
/// count that selects at most `REFILL_MAX` keys.
fn first_part(keys: &[u128], bucket: usize) -> (u128, usize) {
    let smallest = keys.iter().copied().fold(u128::MAX, u128::min);
    let mut counts = [0_usize; BUCKETS];
    for key in keys {
        let differing = key ^ smallest;
        if differing != 0 {
            counts[highest_bit(differing)] += 1;
        }
    }
    let mut taken = 1;
    let mut free_bits = 0;
    while free_bits < bucket && taken + counts[free_bits] <= REFILL_MAX {
        taken += counts[free_bits];
        free_bits += 1;
    }
    (smallest, free_bits)
}

#[cfg(test)]
mod tests;
