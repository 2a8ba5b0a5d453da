//! The crate's `Storage`: its own `MemoryStorage`, behind a journal on the simulated disk.

use std::cell::Cell;
use std::rc::Rc;

use omnipaxos::ballot_leader_election::Ballot;
use omnipaxos::storage::{self, StopSign, StorageOp, StorageResult};
use omnipaxos_storage::memory_storage::MemoryStorage;
use seedbed::disk::FileSystem;
use seedbed::prelude::*;
use seedbed_services::log::Proposal;

thread_local! {
    /// The crate asks a function without arguments, so each boot copies the option to here.
    pub static USES_SNAPSHOTS: Cell<bool> = const { Cell::new(true) };
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Entry(pub Proposal);

impl storage::Entry for Entry {
    type Snapshot = Snapshot;
}

/// The state of the service is the log itself, so a snapshot has all its entries.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Snapshot(pub Vec<Entry>);

impl storage::Snapshot<Entry> for Snapshot {
    fn create(entries: &[Entry]) -> Snapshot {
        Snapshot(entries.to_vec())
    }

    fn merge(&mut self, delta: Snapshot) {
        self.0.extend(delta.0);
    }

    fn use_snapshots() -> bool {
        USES_SNAPSHOTS.get()
    }
}

/// Gives `StorageOp` the serde traits that it lacks.
#[derive(Serialize, Deserialize)]
#[serde(remote = "StorageOp<Entry>")]
enum RemoteOp {
    AppendEntry(Entry),
    AppendEntries(Vec<Entry>),
    AppendOnPrefix(usize, Vec<Entry>),
    SetPromise(Ballot),
    SetDecidedIndex(usize),
    SetAcceptedRound(Ballot),
    SetCompactedIdx(usize),
    Trim(usize),
    SetStopsign(Option<StopSign>),
    SetSnapshot(Option<Snapshot>),
}

#[derive(Serialize, Deserialize)]
struct Write(#[serde(with = "RemoteOp")] StorageOp<Entry>);

/// Each call of the crate is one record, so a crash can fall between any two. The adapter syncs
/// before it sends.
pub struct PaxosStorage {
    journal: journal::JournalFile<Vec<Write>>,
    memory: MemoryStorage<Entry>,
    /// Tells the adapter that the crate has got an error.
    has_failed: Rc<Cell<bool>>,
}

impl PaxosStorage {
    pub fn open(
        files: &FileSystem,
        name: &str,
        has_failed: Rc<Cell<bool>>,
    ) -> DiskResult<PaxosStorage> {
        let (journal, records) = journal::JournalFile::open(files, name)?;
        let mut storage = PaxosStorage { journal, memory: MemoryStorage::default(), has_failed };
        for writes in records {
            storage.apply(writes).expect("memory does not fail");
        }
        Ok(storage)
    }

    fn apply(&mut self, writes: Vec<Write>) -> StorageResult<()> {
        let ops = writes.into_iter().map(|Write(op)| op).collect();
        storage::Storage::write_atomically(&mut self.memory, ops)
    }
}

/// Implements each setter of the trait as a write of one operation.
macro_rules! setters {
    ($($method:ident($($argument:ident: $type:ty),+) => $op:ident;)+) => {
        $(fn $method(&mut self, $($argument: $type),+) -> StorageResult<()> {
            self.write_atomically(vec![StorageOp::$op($($argument),+)])
        })+
    };
}

/// Implements each getter of the trait as a read of the memory.
macro_rules! getters {
    ($($method:ident($($argument:ident),*) -> $value:ty;)+) => {
        $(fn $method(&self, $($argument: usize),*) -> StorageResult<$value> {
            self.memory.$method($($argument),*)
        })+
    };
}

impl storage::Storage<Entry> for PaxosStorage {
    fn write_atomically(&mut self, ops: Vec<StorageOp<Entry>>) -> StorageResult<()> {
        let writes = ops.into_iter().map(Write).collect();
        self.journal.append(&writes).inspect_err(|_| self.has_failed.set(true))?;
        self.apply(writes)
    }

    setters! {
        append_entry(entry: Entry) => AppendEntry;
        append_entries(entries: Vec<Entry>) => AppendEntries;
        append_on_prefix(from: usize, entries: Vec<Entry>) => AppendOnPrefix;
        set_promise(ballot: Ballot) => SetPromise;
        set_decided_idx(index: usize) => SetDecidedIndex;
        set_accepted_round(ballot: Ballot) => SetAcceptedRound;
        set_compacted_idx(index: usize) => SetCompactedIdx;
        trim(index: usize) => Trim;
        set_stopsign(sign: Option<StopSign>) => SetStopsign;
        set_snapshot(snapshot: Option<Snapshot>) => SetSnapshot;
    }

    getters! {
        get_entries(from, to) -> Vec<Entry>;
        get_suffix(from) -> Vec<Entry>;
        get_log_len() -> usize;
        get_promise() -> Option<Ballot>;
        get_decided_idx() -> usize;
        get_accepted_round() -> Option<Ballot>;
        get_compacted_idx() -> usize;
        get_stopsign() -> Option<StopSign>;
        get_snapshot() -> Option<Snapshot>;
    }
}
