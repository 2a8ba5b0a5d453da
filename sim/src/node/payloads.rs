//! Typed message payloads. The kernel refers to them by slot.

use crate::util::slots::Slots;

/// This bit of a handle marks a shared payload, such as the payload of a broadcast.
const SHARED: u32 = 1 << 31;

/// The contents of messages in flight.
#[derive(Clone, Debug)]
pub(crate) struct Payloads<M> {
    entries: Slots<M>,
    /// For each shared payload, the number of references beyond the first. Indexed by slot.
    others: Vec<u32>,
}

impl<M> Default for Payloads<M> {
    fn default() -> Self {
        Payloads { entries: Slots::default(), others: Vec::new() }
    }
}

impl<M: Clone> Payloads<M> {
    #[inline(always)]
    pub(crate) fn insert(&mut self, payload: M) -> u32 {
        self.entries.insert(payload)
    }

    #[inline]
    pub(crate) fn get(&self, slot: u32) -> &M {
        self.entries.get(slot & !SHARED)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &M> {
        self.entries.iter()
    }

    /// Raises a payload's reference count by `more`. Returns the payload's new handle.
    pub(crate) fn share(&mut self, slot: u32, more: u32) -> u32 {
        let index = (slot & !SHARED) as usize;
        if self.others.len() <= index {
            self.others.resize(index + 1, 0);
        }
        self.others[index] = more + if slot & SHARED == 0 { 0 } else { self.others[index] };
        slot | SHARED
    }

    /// Drops one reference and returns the payload, cloned if references remain.
    #[inline(always)]
    pub(crate) fn take(&mut self, slot: u32) -> M {
        if self.is_last(slot) { self.entries.remove(slot & !SHARED) } else { self.copy(slot) }
    }

    #[inline(never)]
    fn copy(&self, slot: u32) -> M {
        self.get(slot).clone()
    }

    /// Drops one reference.
    pub(crate) fn discard(&mut self, slot: u32) {
        if self.is_last(slot) {
            self.entries.remove(slot & !SHARED);
        }
    }

    /// Decrements the reference count and returns whether this was the last reference.
    #[inline(always)]
    fn is_last(&mut self, slot: u32) -> bool {
        if slot & SHARED == 0 {
            return true;
        }
        let others = &mut self.others[(slot & !SHARED) as usize];
        let is_last = *others == 0;
        *others = others.saturating_sub(1);
        is_last
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shared_payload_is_freed_with_its_last_message() {
        let mut payloads = Payloads::default();
        let first = payloads.insert("a");
        let shared = payloads.share(first, 2);
        let shared = payloads.share(shared, 1);
        assert_eq!(payloads.take(shared), "a");
        payloads.discard(shared);
        assert_eq!((payloads.take(shared), payloads.take(shared)), ("a", "a"));
        assert_eq!(payloads.insert("b"), first, "the slot is free");
        assert_eq!(payloads.take(first), "b");
    }
}
