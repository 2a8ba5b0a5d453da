//! Storage for the contents of queued events, which refer to it by slot.

/// Values in numbered slots.
///
/// Slots are reused last in, first out, so that a busy simulation stays in a few cache lines.
/// Traces show slots as message ids.
#[derive(Clone, Debug)]
pub(crate) struct Slots<T> {
    entries: Vec<SlotContent<T>>,
    /// The head of the list of free slots. That list ends with `entries.len()`.
    first_free: u32,
}

/// With a tag of its own, a value moves in one piece. Reading one that has moved in several pieces
/// stalls the processor.
#[derive(Clone, Debug)]
#[repr(u32)]
enum SlotContent<T> {
    Used(T),
    Free { next: u32 },
}

impl<T> Default for Slots<T> {
    fn default() -> Self {
        Slots { entries: Vec::new(), first_free: 0 }
    }
}

impl<T> Slots<T> {
    #[inline(always)]
    pub(crate) fn insert(&mut self, value: T) -> u32 {
        let slot = self.first_free;
        if slot as usize == self.entries.len() {
            self.grow();
        }
        let entry = &mut self.entries[slot as usize];
        let SlotContent::Free { next } = *entry else { wrong_slot(slot) };
        self.first_free = next;
        *entry = SlotContent::Used(value);
        slot
    }

    #[cold]
    fn grow(&mut self) {
        self.entries.push(SlotContent::Free { next: self.first_free + 1 });
    }

    #[inline(always)]
    pub(crate) fn remove(&mut self, slot: u32) -> T {
        let free = SlotContent::Free { next: self.first_free };
        self.first_free = slot;
        match std::mem::replace(&mut self.entries[slot as usize], free) {
            SlotContent::Used(value) => value,
            SlotContent::Free { .. } => wrong_slot(slot),
        }
    }

    #[inline(always)]
    pub(crate) fn get(&self, slot: u32) -> &T {
        let Some(SlotContent::Used(value)) = self.entries.get(slot as usize) else {
            wrong_slot(slot)
        };
        value
    }

    #[inline(always)]
    pub(crate) fn get_mut(&mut self, slot: u32) -> &mut T {
        let entry = self.entries.get_mut(slot as usize);
        let Some(SlotContent::Used(value)) = entry else { wrong_slot(slot) };
        value
    }

    /// The greatest number of values so far.
    pub(crate) fn peak(&self) -> u64 {
        self.entries.len() as u64
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &T> {
        self.entries.iter().filter_map(|entry| match entry {
            SlotContent::Used(value) => Some(value),
            SlotContent::Free { .. } => None,
        })
    }
}

#[cold]
fn wrong_slot(slot: u32) -> ! {
    unreachable!("the kernel has lost track of slot {slot}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_slot_that_was_freed_last_is_used_first() {
        let mut slots = Slots::default();
        assert_eq!(["a", "b", "c"].map(|value| slots.insert(value)), [0, 1, 2]);
        assert_eq!([slots.remove(0), slots.remove(2)], ["a", "c"]);
        assert_eq!((Vec::from_iter(slots.iter()), slots.peak()), (vec![&"b"], 3));
        assert_eq!(["d", "e", "f"].map(|value| slots.insert(value)), [2, 0, 3]);
        assert_eq!((*slots.get(0), slots.peak()), ("e", 4));
    }
}
