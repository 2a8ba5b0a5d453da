//! The crate's `Storage`, as a journal on the simulated disk.

use raft::eraftpb::{Entry, HardState, Snapshot};
use raft::{GetEntriesContext, RaftState, StorageError};
use seedbed::disk::FileSystem;
use seedbed::prelude::*;

use super::wire::Proto;

/// One atomic change of the storage.
#[derive(Serialize, Deserialize)]
pub enum Record {
    /// The contents of a `Ready`. Its snapshot replaces the whole log.
    Ready {
        snapshot: Option<Proto<Snapshot>>,
        entries: Vec<Proto<Entry>>,
        hard_state: Option<Proto<HardState>>,
    },
    /// This host's own snapshot, which replaces the entries up to its index.
    Compacted(Proto<Snapshot>),
}

pub struct RaftStorage {
    pub journal: journal::JournalFile<Record>,
    hard_state: HardState,
    pub snapshot: Snapshot,
    /// The entries after the snapshot.
    entries: Vec<Entry>,
}

impl RaftStorage {
    pub fn open(files: &FileSystem, first_voters: Vec<u64>) -> DiskResult<RaftStorage> {
        let (journal, records) = journal::JournalFile::open(files, "raft")?;
        let mut snapshot = Snapshot::default();
        snapshot.mut_metadata().mut_conf_state().voters = first_voters;
        let mut storage = RaftStorage {
            journal,
            hard_state: HardState::default(),
            snapshot,
            entries: Vec::new(),
        };
        for record in records {
            storage.apply(record);
        }
        Ok(storage)
    }

    /// Changes the storage. The caller must sync the journal.
    pub fn write(&mut self, record: Record) -> DiskResult {
        self.journal.append(&record)?;
        self.apply(record);
        Ok(())
    }

    fn apply(&mut self, record: Record) {
        match record {
            Record::Ready { snapshot, entries, hard_state } => {
                if let Some(Proto(snapshot)) = snapshot {
                    self.snapshot = snapshot;
                    self.entries.clear();
                }
                for Proto(entry) in entries {
                    self.entries.truncate((entry.index - self.snapshot_index() - 1) as usize);
                    self.entries.push(entry);
                }
                if let Some(Proto(hard_state)) = hard_state {
                    self.hard_state = hard_state;
                }
            }
            Record::Compacted(Proto(snapshot)) => {
                self.entries.retain(|entry| entry.index > snapshot.get_metadata().index);
                self.snapshot = snapshot;
            }
        }
    }

    pub fn snapshot_index(&self) -> u64 {
        self.snapshot.get_metadata().index
    }
}

impl raft::Storage for RaftStorage {
    fn initial_state(&self) -> raft::Result<RaftState> {
        let members = self.snapshot.get_metadata().get_conf_state();
        Ok(RaftState::new(self.hard_state.clone(), members.clone()))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        _: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        let skipped = low.checked_sub(self.first_index()?).ok_or(StorageError::Compacted)?;
        let mut entries = self.entries[skipped as usize..][..(high - low) as usize].to_vec();
        raft::util::limit_size(&mut entries, max_size.into());
        Ok(entries)
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        match index.checked_sub(self.snapshot_index()).ok_or(StorageError::Compacted)? as usize {
            0 => Ok(self.snapshot.get_metadata().term),
            after => Ok(self.entries.get(after - 1).ok_or(StorageError::Unavailable)?.term),
        }
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(self.snapshot_index() + 1)
    }

    fn last_index(&self) -> raft::Result<u64> {
        Ok(self.snapshot_index() + self.entries.len() as u64)
    }

    fn snapshot(&self, _: u64, _: u64) -> raft::Result<Snapshot> {
        Ok(self.snapshot.clone())
    }
}
