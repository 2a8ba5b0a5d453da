//! The reads and writes of a register history, grouped by session.

use crate::history::{History, OperationId, Outcome};
use crate::interner::Interner;

use super::registers::{RegisterAccess, Registers};

/// The number of an access in [`Accesses`].
pub(super) type AccessId = u32;

pub(super) const NONE: AccessId = u32::MAX;

/// A successful read, or a write that may have taken effect.
#[derive(Clone, Copy, Debug)]
pub(super) struct IndexedAccess {
    pub id: OperationId,
    pub session: u32,
    /// The index within the session.
    pub place: u32,
    pub key: u32,
    /// The interned pair of key and value.
    pub value: u32,
    pub is_write: bool,
    /// Whether this is a write with an unknown outcome.
    pub is_pending: bool,
}

/// Where the value of a read comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ReadSource {
    /// There are several candidates, and none is chosen yet.
    Unknown,
    /// The initial value of the register.
    Initial,
    Write(AccessId),
}

/// The accesses of a register history. Omits failed writes and unanswered reads.
#[derive(Clone, Debug)]
pub(super) struct Accesses {
    pub items: Vec<IndexedAccess>,
    /// The accesses of each session (process), in order.
    pub sessions: Vec<Vec<AccessId>>,
    pub key_count: usize,
    /// For each key and value, the writes that did not fail.
    pub writers: Vec<Vec<AccessId>>,
    /// For each key and value, whether it is the initial value.
    pub is_initial: Vec<bool>,
    /// For each key and value, one failed write.
    pub failed: Vec<Option<OperationId>>,
}

impl Accesses {
    /// Indexes a history.
    ///
    /// # Errors
    /// The first operation that is neither a read nor a write of one register.
    pub fn of<M: Registers>(
        model: &M,
        history: &History<M::Op, M::Ret>,
    ) -> Result<Accesses, OperationId> {
        // A model that names no keys is one register.
        let mut keys: Interner<Option<M::Key>> = Interner::default();
        let mut values: Interner<(u32, &M::Value)> = Interner::default();
        let mut sessions = Interner::default();
        let mut accesses = Accesses {
            items: Vec::new(),
            sessions: Vec::new(),
            key_count: 0,
            writers: Vec::new(),
            is_initial: Vec::new(),
            failed: Vec::new(),
        };
        for (id, operation) in history.iter() {
            let ret = match &operation.outcome {
                Outcome::Ok(ret) => Some(ret),
                Outcome::Fail | Outcome::Info => None,
            };
            let access = model.access(&operation.op, ret);
            let (value, is_write) = match access {
                Some(RegisterAccess::Read(value)) => (value, false),
                Some(RegisterAccess::Write(value)) => (value, true),
                Some(RegisterAccess::ReadUnanswered) => continue,
                None if operation.outcome == Outcome::Fail => continue,
                None => return Err(id),
            };
            let key = keys.intern(model.key(&operation.op));
            let number = values.intern((key, value));
            if number as usize == accesses.writers.len() {
                accesses.writers.push(Vec::new());
                accesses.is_initial.push(value == model.initial());
                accesses.failed.push(None);
            }
            if operation.outcome == Outcome::Fail {
                accesses.failed[number as usize].get_or_insert(id);
                continue;
            }
            let session = sessions.intern(operation.process);
            let is_pending = operation.outcome == Outcome::Info;
            accesses.add(IndexedAccess {
                id,
                session,
                place: 0,
                key,
                value: number,
                is_write,
                is_pending,
            });
        }
        accesses.key_count = keys.len();
        Ok(accesses)
    }

    fn add(&mut self, item: IndexedAccess) {
        let number = u32::try_from(self.items.len()).expect("fewer than 2^32 operations");
        if item.session as usize == self.sessions.len() {
            self.sessions.push(Vec::new());
        }
        let session = &mut self.sessions[item.session as usize];
        let place = u32::try_from(session.len()).expect("fewer than 2^32 operations");
        session.push(number);
        if item.is_write {
            self.writers[item.value as usize].push(number);
        }
        self.items.push(IndexedAccess { place, ..item });
    }

    pub fn item(&self, number: AccessId) -> &IndexedAccess {
        &self.items[number as usize]
    }

    pub fn len(&self) -> usize {
        self.items.len()
    }

    pub fn numbers(&self) -> impl Iterator<Item = AccessId> + use<> {
        0..u32::try_from(self.items.len()).expect("fewer than 2^32 operations")
    }

    /// The reads, in the order of the history.
    pub fn reads(&self) -> impl Iterator<Item = AccessId> {
        self.numbers().filter(|&number| !self.item(number).is_write)
    }

    /// The possible sources of a read: the initial value, then the writes in history order.
    pub fn candidates(&self, read: AccessId) -> Vec<ReadSource> {
        let value = self.item(read).value as usize;
        let initial = self.is_initial[value].then_some(ReadSource::Initial);
        initial
            .into_iter()
            .chain(self.writers[value].iter().copied().map(ReadSource::Write))
            .collect()
    }

    /// The first read of a value that was never written.
    pub fn thin_air_read(&self) -> Option<AccessId> {
        self.reads().find(|&read| {
            let value = self.item(read).value as usize;
            !self.is_initial[value] && self.writers[value].is_empty()
        })
    }

    /// The source of each access. [`ReadSource::Unknown`] for writes and ambiguous reads.
    pub fn sources(&self) -> Vec<ReadSource> {
        self.numbers()
            .map(|number| {
                let item = self.item(number);
                let writers = &self.writers[item.value as usize];
                match (item.is_write, self.is_initial[item.value as usize], writers.as_slice()) {
                    (false, true, []) => ReadSource::Initial,
                    (false, false, &[write]) => ReadSource::Write(write),
                    (true | false, true | false, _) => ReadSource::Unknown,
                }
            })
            .collect()
    }

    /// The reads with more than one possible source.
    pub fn ambiguous_reads(&self) -> Vec<AccessId> {
        self.reads()
            .filter(|&read| {
                let value = self.item(read).value as usize;
                usize::from(self.is_initial[value]) + self.writers[value].len() > 1
            })
            .collect()
    }
}
