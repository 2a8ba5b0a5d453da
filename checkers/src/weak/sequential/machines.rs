//! The state machines of the search: a generic model, or registers.

use crate::linearizable::States;
use crate::stable_hash::mix;

use super::super::accesses::{AccessId, Accesses, NONE, ReadSource};
use super::search::Machine;

#[derive(Clone, Copy, Debug)]
pub(super) struct ModelOperation {
    /// The operation's part of the history, and its index within that part.
    pub part: u32,
    pub place: u32,
    pub is_read_only: bool,
}

pub(super) struct ModelMachine<'a> {
    pub operations: Vec<ModelOperation>,
    /// The state table and the current state of each part.
    pub parts: Vec<(Box<dyn States + 'a>, u32)>,
}

impl Machine for ModelMachine<'_> {
    /// The part and its previous state.
    type Undo = (u32, u32);

    fn apply(&mut self, number: u32) -> Option<(u32, u32)> {
        let ModelOperation { part, place, .. } = self.operations[number as usize];
        let (states, state) = &mut self.parts[part as usize];
        let before = *state;
        *state = states.after(before, place)?;
        Some((part, before))
    }

    fn undo(&mut self, (part, before): (u32, u32)) {
        self.parts[part as usize].1 = before;
    }

    fn is_read_only(&self, number: u32) -> bool {
        self.operations[number as usize].is_read_only
    }

    fn fingerprint(&self) -> u128 {
        let parts = (0_u64..).zip(&self.parts);
        parts.fold(0, |sum, (part, (_, state))| sum ^ cell_key(part, u64::from(*state)))
    }
}

/// A Zobrist key. A state's fingerprint is the XOR of the keys of its cells.
fn cell_key(cell: u64, content: u64) -> u128 {
    let seed = mix(mix(cell ^ 0xA076_1D64_78BD_642F) ^ content);
    u128::from(mix(seed ^ 0xE703_7ED1_A0B4_28DB)) << 64 | u128::from(mix(!seed))
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Cell {
    /// The current write; [`NONE`] for the initial value or a value without remaining readers.
    write: AccessId,
    /// The number of reads that must still return this write.
    readers: u32,
}

/// A state machine of registers. A key is *known* if the sources of all its reads are known. A
/// write to a known key waits until the current value has no remaining readers.
pub(super) struct RegisterMachine<'a> {
    accesses: &'a Accesses,
    sources: &'a [ReadSource],
    /// For each key, whether the sources of all reads are known.
    is_known: Vec<bool>,
    /// For each write of a known key, how many reads return it.
    readers: Vec<u32>,
    known: Vec<Cell>,
    /// The interned value of each key with `is_known == false`; [`NONE`] for the initial value.
    values: Vec<u32>,
    value_key: u128,
}

pub(super) enum Undo {
    Known { key: u32, cell: Cell },
    Value { key: u32, value: u32 },
}

impl<'a> RegisterMachine<'a> {
    pub fn new(accesses: &'a Accesses, sources: &'a [ReadSource]) -> RegisterMachine<'a> {
        let mut is_known = vec![true; accesses.key_count];
        for read in accesses.ambiguous_reads() {
            is_known[accesses.item(read).key as usize] = false;
        }
        let mut readers = vec![0; accesses.len()];
        let mut known = vec![Cell { write: NONE, readers: 0 }; accesses.key_count];
        for read in accesses.reads() {
            match sources[read as usize] {
                ReadSource::Write(write) => readers[write as usize] += 1,
                ReadSource::Initial => known[accesses.item(read).key as usize].readers += 1,
                ReadSource::Unknown => {}
            }
        }
        let values = vec![NONE; accesses.key_count];
        RegisterMachine { accesses, sources, is_known, readers, known, values, value_key: 0 }
    }

    fn apply_known(&mut self, number: AccessId) -> Option<Undo> {
        let item = self.accesses.item(number);
        let before = self.known[item.key as usize];
        let wanted = match (item.is_write, self.sources[number as usize]) {
            (true, _) => NONE,
            (false, ReadSource::Initial) => NONE,
            (false, ReadSource::Write(write)) => write,
            (false, ReadSource::Unknown) => unreachable!("the sources of this key are known"),
        };
        let after = match (item.is_write, before.readers) {
            (true, 0) => Cell { write: number, readers: self.readers[number as usize] },
            (false, 1..) if before.write == wanted => {
                Cell { readers: before.readers - 1, ..before }
            }
            (true, 1..) | (false, _) => return None,
        };
        let is_read_out = after.readers == 0;
        self.known[item.key as usize] =
            if is_read_out { Cell { write: NONE, ..after } } else { after };
        Some(Undo::Known { key: item.key, cell: before })
    }

    fn apply_value(&mut self, number: AccessId) -> Option<Undo> {
        let item = self.accesses.item(number);
        let before = self.values[item.key as usize];
        match (item.is_write, before) {
            (true, _) => self.set_value(item.key, item.value),
            (false, NONE) if self.accesses.is_initial[item.value as usize] => {}
            (false, before) if before == item.value => {}
            (false, _) => return None,
        }
        Some(Undo::Value { key: item.key, value: before })
    }

    fn set_value(&mut self, key: u32, value: u32) {
        let place = &mut self.values[key as usize];
        self.value_key ^= cell_key(u64::from(key), u64::from(*place));
        self.value_key ^= cell_key(u64::from(key), u64::from(value));
        *place = value;
    }
}

impl Machine for RegisterMachine<'_> {
    type Undo = Undo;

    fn apply(&mut self, number: u32) -> Option<Undo> {
        match self.is_known[self.accesses.item(number).key as usize] {
            true => self.apply_known(number),
            false => self.apply_value(number),
        }
    }

    fn undo(&mut self, undo: Undo) {
        match undo {
            Undo::Known { key, cell } => self.known[key as usize] = cell,
            Undo::Value { key, value } => self.set_value(key, value),
        }
    }

    fn is_read_only(&self, number: u32) -> bool {
        !self.accesses.item(number).is_write
    }

    /// Omits the known keys, because the session positions already determine their state. Such a
    /// key has at most one written value with remaining readers.
    fn fingerprint(&self) -> u128 {
        self.value_key
    }
}
