//! Storage for the contents of queued events, which refer to it by slot.

use slab::Slab;

/// A [`Slab`] whose keys are `u32`, as in the event queue, and which remembers its peak size.
///
/// Slots are reused last in, first out, so that a busy simulation stays in a few cache lines.
/// Traces show slots as message ids.
#[derive(Clone, Debug)]
pub(crate) struct Slots<T> {
    slab: Slab<T>,
    /// The capacity of the slab cannot replace this: it depends on the standard library.
    peak: usize,
}

impl<T> Default for Slots<T> {
    fn default() -> Self {
        Slots { slab: Slab::new(), peak: 0 }
    }
}

impl<T> Slots<T> {
    #[inline(always)]
    pub(crate) fn insert(&mut self, value: T) -> u32 {
        let slot = self.slab.insert(value);
        self.peak = self.peak.max(self.slab.len());
        slot as u32
    }

    #[inline]
    pub(crate) fn remove(&mut self, slot: u32) -> T {
        self.slab.remove(slot as usize)
    }

    #[inline]
    pub(crate) fn get(&self, slot: u32) -> &T {
        &self.slab[slot as usize]
    }

    #[inline]
    pub(crate) fn get_mut(&mut self, slot: u32) -> &mut T {
        &mut self.slab[slot as usize]
    }

    /// The greatest number of entries so far.
    pub(crate) fn peak(&self) -> u64 {
        self.peak as u64
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &T> {
        self.slab.iter().map(|(_, value)| value)
    }
}
