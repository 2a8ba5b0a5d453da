//! Deterministic hash tables. They support only lookups, so nothing depends on hash order.

use std::hash::Hash;

use crate::hashing::hash_of;

/// Assigns consecutive IDs to distinct values, in order of first appearance.
#[derive(Clone, Debug)]
pub(crate) struct Interner<T> {
    values: Vec<T>,
    index: HashIndex,
}

impl<T> Default for Interner<T> {
    fn default() -> Interner<T> {
        Interner { values: Vec::new(), index: HashIndex::new() }
    }
}

impl<T: Eq + Hash> Interner<T> {
    pub fn intern(&mut self, value: T) -> u32 {
        let hash = hash_of(&value);
        match self.index.find(hash, |number| self.values[number as usize] == value) {
            Ok(number) => number,
            Err(slot) => {
                self.values.push(value);
                self.index.insert(slot, hash)
            }
        }
    }

    pub fn find(&self, value: &T) -> Option<u32> {
        self.index.find(hash_of(value), |number| self.values[number as usize] == *value).ok()
    }

    pub fn value(&self, number: u32) -> &T {
        &self.values[number as usize]
    }

    pub fn into_values(self) -> Vec<T> {
        self.values
    }

    pub fn len(&self) -> usize {
        self.values.len()
    }
}

/// Maps hashes to value IDs, with linear probing. The table does not store the values, so it is not
/// generic and is compiled once.
#[derive(Clone, Debug)]
struct HashIndex {
    /// A slot holds two numbers: the low half of the value's hash, and `ID + 1`. A free slot is 0.
    /// Invariant: the length is a power of two, and at most half of the slots are taken.
    slots: Vec<u64>,
    count: u32,
}

impl HashIndex {
    fn new() -> HashIndex {
        HashIndex { slots: vec![0; 16], count: 0 }
    }

    /// The number of the value that `is_same` accepts.
    /// # Errors
    /// The free slot to insert into, if no value matches.
    #[inline]
    fn find(&self, hash: u64, is_same: impl Fn(u32) -> bool) -> Result<u32, usize> {
        let (mask, half) = (self.slots.len() - 1, hash << 32);
        let mut slot = (half >> 32) as usize & mask;
        while self.slots[slot] != 0 {
            let number = (self.slots[slot] as u32).wrapping_sub(1);
            if self.slots[slot] >> 32 == half >> 32 && is_same(number) {
                return Ok(number);
            }
            slot = (slot + 1) & mask;
        }
        Err(slot)
    }

    /// Puts the next unused ID into a free slot, and returns the ID.
    fn insert(&mut self, slot: usize, hash: u64) -> u32 {
        self.count = self.count.checked_add(1).expect("fewer than 2^32 values");
        self.slots[slot] = hash << 32 | u64::from(self.count);
        if self.count as usize * 2 > self.slots.len() {
            let size = self.slots.len() * 2;
            let old = std::mem::replace(&mut self.slots, vec![0; size]);
            for entry in old.into_iter().filter(|entry| *entry != 0) {
                if let Err(slot) = self.find(entry >> 32, |_| false) {
                    self.slots[slot] = entry;
                }
            }
        }
        self.count - 1
    }
}

/// Keys that are already uniformly distributed and need no further hashing.
pub(crate) trait Prehashed: Copy + Eq {
    /// Marks a free slot.
    const ZERO: Self;
    /// Stands in for the key zero, which cannot be stored.
    const ONE: Self;
    fn low(self) -> usize;
}

impl Prehashed for u128 {
    const ZERO: u128 = 0;
    const ONE: u128 = 1;

    fn low(self) -> usize {
        self as usize
    }
}

impl Prehashed for u64 {
    const ZERO: u64 = 0;
    const ONE: u64 = 1;

    fn low(self) -> usize {
        self as usize
    }
}

#[derive(Clone, Debug)]
pub(crate) struct FingerprintMap<K> {
    keys: Vec<K>,
    numbers: Vec<u32>,
    len: usize,
}

impl<K: Prehashed> Default for FingerprintMap<K> {
    fn default() -> FingerprintMap<K> {
        FingerprintMap { keys: vec![K::ZERO; 16], numbers: vec![0; 16], len: 0 }
    }
}

impl<K: Prehashed> FingerprintMap<K> {
    /// Returns whether `key` is new, and its value. A new key starts with the value 0.
    pub fn entry(&mut self, key: K) -> (bool, &mut u32) {
        let key = if key == K::ZERO { K::ONE } else { key };
        if (self.len + 1) * 4 > self.keys.len() * 3 {
            self.grow();
        }
        let slot = self.slot_of(key);
        let is_new = self.keys[slot] == K::ZERO;
        if is_new {
            self.keys[slot] = key;
            self.len += 1;
        }
        (is_new, &mut self.numbers[slot])
    }

    pub fn len(&self) -> usize {
        self.len
    }

    fn slot_of(&self, key: K) -> usize {
        let mask = self.keys.len() - 1;
        let mut slot = key.low() & mask;
        while self.keys[slot] != K::ZERO && self.keys[slot] != key {
            slot = (slot + 1) & mask;
        }
        slot
    }

    fn grow(&mut self) {
        let size = self.keys.len() * 2;
        let keys = std::mem::replace(&mut self.keys, vec![K::ZERO; size]);
        let numbers = std::mem::replace(&mut self.numbers, vec![0; size]);
        for (key, number) in keys.into_iter().zip(numbers).filter(|entry| entry.0 != K::ZERO) {
            let slot = self.slot_of(key);
            (self.keys[slot], self.numbers[slot]) = (key, number);
        }
    }
}
