//! A store for openraft 0.9.26. It has durable snapshots and an in-memory state machine, which is
//! one of the two designs that the documentation of `RaftStateMachine::apply` allows.

use std::collections::BTreeMap;
use std::io::Cursor;
use std::ops::RangeBounds;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use openraft::storage::{LogFlushed, RaftLogStorage, RaftStateMachine};
use openraft::{
    EmptyNode, Entry, EntryPayload, LogId, LogState, RaftLogReader, RaftSnapshotBuilder, Snapshot,
    SnapshotMeta, StorageError, StoredMembership, Vote,
};
use tokio::time::sleep;

openraft::declare_raft_types!(pub Types: D = u64, R = (), Node = EmptyNode);

pub const INSTALL_TIME: Duration = Duration::from_millis(100);
const APPLY_TIME: Duration = Duration::from_millis(5);

type StoreResult<T> = Result<T, StorageError<u64>>;

/// The state machine: a register that holds the last written number.
#[derive(Clone, Default)]
pub struct Register {
    pub applied: Option<LogId<u64>>,
    pub membership: StoredMembership<u64, EmptyNode>,
    pub value: u64,
}

impl Register {
    pub fn to_snapshot(&self) -> Snapshot<Types> {
        let meta = SnapshotMeta {
            last_log_id: self.applied,
            last_membership: self.membership.clone(),
            snapshot_id: format!("{:?}", self.applied),
        };
        Snapshot { meta, snapshot: Box::new(Cursor::new(self.value.to_le_bytes().to_vec())) }
    }
}

/// The state that survives a crash. Each write is atomic, and durable before its call returns.
#[derive(Clone, Default)]
pub struct Disk {
    pub vote: Option<Vote<u64>>,
    pub committed: Option<LogId<u64>>,
    pub purged: Option<LogId<u64>>,
    pub log: BTreeMap<u64, Entry<Types>>,
    pub snapshot: Option<Register>,
}

#[derive(Clone)]
pub struct Store {
    disk: Arc<Mutex<Disk>>,
    register: Arc<Mutex<Register>>,
}

impl Store {
    /// Rebuilds the state machine from the last snapshot, as the documentation requires.
    pub fn open(disk: Disk) -> Store {
        let register = disk.snapshot.clone().unwrap_or_default();
        Store { disk: Arc::new(Mutex::new(disk)), register: Arc::new(Mutex::new(register)) }
    }

    pub fn disk(&self) -> MutexGuard<'_, Disk> {
        self.disk.lock().unwrap()
    }

    pub fn register(&self) -> MutexGuard<'_, Register> {
        self.register.lock().unwrap()
    }
}

impl RaftLogReader<Types> for Store {
    async fn try_get_log_entries<R: RangeBounds<u64>>(
        &mut self,
        range: R,
    ) -> StoreResult<Vec<Entry<Types>>> {
        Ok(self.disk().log.range(range).map(|(_, entry)| entry.clone()).collect())
    }
}

impl RaftLogStorage<Types> for Store {
    type LogReader = Store;

    async fn get_log_state(&mut self) -> StoreResult<LogState<Types>> {
        let disk = self.disk();
        let last = disk.log.values().next_back().map(|entry| entry.log_id);
        Ok(LogState { last_purged_log_id: disk.purged, last_log_id: last.or(disk.purged) })
    }

    async fn get_log_reader(&mut self) -> Store {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote<u64>) -> StoreResult<()> {
        self.disk().vote = Some(*vote);
        Ok(())
    }

    async fn read_vote(&mut self) -> StoreResult<Option<Vote<u64>>> {
        Ok(self.disk().vote)
    }

    async fn save_committed(&mut self, committed: Option<LogId<u64>>) -> StoreResult<()> {
        self.disk().committed = committed;
        Ok(())
    }

    async fn read_committed(&mut self) -> StoreResult<Option<LogId<u64>>> {
        Ok(self.disk().committed)
    }

    async fn append<I>(&mut self, entries: I, flushed: LogFlushed<Types>) -> StoreResult<()>
    where
        I: IntoIterator<Item = Entry<Types>>,
    {
        for entry in entries {
            self.disk().log.insert(entry.log_id.index, entry);
        }
        flushed.log_io_completed(Ok(()));
        Ok(())
    }

    async fn truncate(&mut self, since: LogId<u64>) -> StoreResult<()> {
        self.disk().log.retain(|&index, _| index < since.index);
        Ok(())
    }

    async fn purge(&mut self, upto: LogId<u64>) -> StoreResult<()> {
        let mut disk = self.disk();
        disk.log.retain(|&index, _| index > upto.index);
        disk.purged = Some(upto);
        Ok(())
    }
}

impl RaftSnapshotBuilder<Types> for Store {
    async fn build_snapshot(&mut self) -> StoreResult<Snapshot<Types>> {
        let register = self.register().clone();
        self.disk().snapshot = Some(register.clone());
        Ok(register.to_snapshot())
    }
}

impl RaftStateMachine<Types> for Store {
    type SnapshotBuilder = Store;

    async fn applied_state(
        &mut self,
    ) -> StoreResult<(Option<LogId<u64>>, StoredMembership<u64, EmptyNode>)> {
        let register = self.register();
        Ok((register.applied, register.membership.clone()))
    }

    async fn apply<I>(&mut self, entries: I) -> StoreResult<Vec<()>>
    where
        I: IntoIterator<Item = Entry<Types>> + Send,
    {
        // Without this delay, the order of tokio's tasks could decide what a concurrent read sees.
        sleep(APPLY_TIME).await;
        let mut register = self.register();
        let mut responses = Vec::new();
        for entry in entries {
            register.applied = Some(entry.log_id);
            match entry.payload {
                EntryPayload::Blank => {}
                EntryPayload::Normal(value) => register.value = value,
                EntryPayload::Membership(members) => {
                    register.membership = StoredMembership::new(Some(entry.log_id), members);
                }
            }
            responses.push(());
        }
        Ok(responses)
    }

    async fn get_snapshot_builder(&mut self) -> Store {
        self.clone()
    }

    async fn begin_receiving_snapshot(&mut self) -> StoreResult<Box<Cursor<Vec<u8>>>> {
        Ok(Box::default())
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta<u64, EmptyNode>,
        data: Box<Cursor<Vec<u8>>>,
    ) -> StoreResult<()> {
        sleep(INSTALL_TIME).await;
        let register = Register {
            applied: meta.last_log_id,
            membership: meta.last_membership.clone(),
            value: u64::from_le_bytes(data.into_inner().try_into().unwrap()),
        };
        self.disk().snapshot = Some(register.clone());
        *self.register() = register;
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> StoreResult<Option<Snapshot<Types>>> {
        Ok(self.disk().snapshot.as_ref().map(Register::to_snapshot))
    }
}
