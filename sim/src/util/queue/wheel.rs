//! A timing wheel for the events of the next milliseconds.
//!
//! Each tick has a sorted chain of keys, and a bitmap finds the next tick that has any. Most chains
//! have one key, so a push or a pop takes constant time. The wheel may refuse any key.

use super::Key;
use crate::util::slots::Slots;

/// A tick lasts 2^12 ns, which is about 4 µs.
const TICK_BITS: u32 = 12;
const WORD_BITS: usize = u64::BITS as usize;
/// The wheel covers about 17 ms, which includes most latencies of networks and disks.
const TICKS: usize = WORD_BITS * WORD_BITS;
/// The wheel refuses a key that would follow more keys than this in its tick.
const CHAIN_MAX: usize = 4;
/// Ends a chain. With `Option`, the wheel would take twice the cache.
const END: u32 = u32::MAX;
const LAST_KEY: Key = Key(u128::MAX);

#[derive(Clone, Copy, Debug)]
struct Link {
    key: Key,
    next: u32,
}

#[derive(Clone, Debug)]
pub(super) struct Wheel {
    /// The smallest key, or [`LAST_KEY`] if the wheel is empty. An `Option` is 10 % slower.
    first: Key,
    /// Invariant: the ticks of all keys are in `start..start + TICKS`.
    start: u64,
    /// The first link of each tick, at the position `tick % TICKS`.
    heads: Box<[u32; TICKS]>,
    links: Slots<Link>,
    occupied: Bitmap,
}

impl Default for Wheel {
    fn default() -> Wheel {
        let heads = vec![END; TICKS].try_into().expect("one head for each tick");
        let occupied = Bitmap { words: [0; WORD_BITS], summary: 0 };
        Wheel { first: LAST_KEY, start: 0, heads, links: Slots::default(), occupied }
    }
}

fn tick_of(key: Key) -> u64 {
    key.time().nanos() >> TICK_BITS
}

fn position_of(key: Key) -> usize {
    (tick_of(key) % TICKS as u64) as usize
}

impl Wheel {
    #[inline(always)]
    pub(super) fn first(&self) -> Option<Key> {
        (self.occupied.summary != 0).then_some(self.first)
    }

    /// All keys, in arbitrary order.
    pub(super) fn keys(&self) -> impl Iterator<Item = Key> + '_ {
        self.links.iter().map(|link| link.key)
    }

    /// Lets the wheel begin at `key`, which must not be greater than any key in the wheel.
    #[inline(always)]
    pub(super) fn advance_to(&mut self, key: Key) {
        self.start = self.start.max(tick_of(key));
    }

    /// Adds a key. Returns false if the key is out of range, or its tick is crowded.
    #[inline(always)]
    pub(super) fn try_push(&mut self, key: Key) -> bool {
        tick_of(key).wrapping_sub(self.start) < TICKS as u64 && self.try_link(key)
    }

    #[inline(never)]
    fn try_link(&mut self, key: Key) -> bool {
        let position = position_of(key);
        let mut previous = None;
        let mut next = self.heads[position];
        let mut passed = 0;
        while next != END && self.links.get(next).key < key {
            if passed == CHAIN_MAX {
                return false;
            }
            passed += 1;
            previous = Some(next);
            next = self.links.get(next).next;
        }
        let link = self.links.insert(Link { key, next });
        match previous {
            Some(previous) => self.links.get_mut(previous).next = link,
            None => self.heads[position] = link,
        }
        self.occupied.set(position, true);
        self.first = self.first.min(key);
        true
    }

    /// Removes `first`, which must be the smallest key.
    #[inline(always)]
    pub(super) fn remove_first(&mut self, first: Key) {
        let position = position_of(first);
        let next = self.links.remove(self.heads[position]).next;
        self.heads[position] = next;
        self.occupied.set(position, next != END);
        let found = self.occupied.next_from(position);
        self.first = found.map_or(LAST_KEY, |position| self.links.get(self.heads[position]).key);
    }
}

/// One bit for each position of the wheel. The methods avoid unpredictable branches.
#[derive(Clone, Debug)]
struct Bitmap {
    words: [u64; WORD_BITS],
    /// One bit for each word that is not 0.
    summary: u64,
}

fn with_bit(word: u64, bit: usize, is_set: bool) -> u64 {
    word & !(1 << bit) | u64::from(is_set) << bit
}

impl Bitmap {
    #[inline(always)]
    fn set(&mut self, position: usize, is_set: bool) {
        let index = position / WORD_BITS;
        let word = with_bit(self.words[index], position % WORD_BITS, is_set);
        self.words[index] = word;
        self.summary = with_bit(self.summary, index, word != 0);
    }

    /// The first set position from `start` on. The search wraps around at the end.
    #[inline(always)]
    fn next_from(&self, start: usize) -> Option<usize> {
        if self.summary == 0 {
            return None;
        }
        let rest = self.words[start / WORD_BITS] >> (start % WORD_BITS);
        let in_same_word = start + rest.trailing_zeros() as usize;

        let following = start / WORD_BITS + 1;
        let skipped = self.summary.rotate_right(following as u32).trailing_zeros() as usize;
        let index = (following + skipped) % WORD_BITS;
        let in_later_word = index * WORD_BITS + self.words[index].trailing_zeros() as usize;
        Some(std::hint::select_unpredictable(rest != 0, in_same_word, in_later_word))
    }
}
