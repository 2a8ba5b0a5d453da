//! The store of `store_09`, ported to the traits of openraft 0.10.

use std::collections::BTreeMap;
use std::io;
use std::ops::RangeBounds;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use futures_util::{Stream, TryStreamExt};
use openraft_next::alias::{
    EntryOf, LogIdOf, SnapshotMetaOf, SnapshotOf, StoredMembershipOf, VoteOf,
};
use openraft_next::storage::{EntryResponder, IOFlushed, RaftLogStorage, RaftStateMachine};
use openraft_next::{
    EmptyNode, EntryPayload, LogState, RaftLogReader, RaftSnapshotBuilder, Snapshot, SnapshotMeta,
    StoredMembership,
};
use tokio::time::sleep;

openraft_next::declare_raft_types!(pub Types: D = u64, R = (), Node = EmptyNode);

pub const INSTALL_TIME: Duration = Duration::from_millis(100);
const APPLY_TIME: Duration = Duration::from_millis(5);

/// The state machine: a register that holds the last written number.
#[derive(Clone, Default)]
pub struct Register {
    pub applied: Option<LogIdOf<Types>>,
    pub membership: StoredMembershipOf<Types>,
    pub value: u64,
}

impl Register {
    pub fn to_snapshot(&self) -> SnapshotOf<Types, u64> {
        let meta =
            SnapshotMeta { last_log_id: self.applied, last_membership: self.membership.clone() };
        Snapshot { meta, snapshot: self.value }
    }
}

/// The state that survives a crash. Each write is atomic, and durable before its call returns.
#[derive(Clone, Default)]
pub struct Disk {
    pub vote: Option<VoteOf<Types>>,
    pub committed: Option<LogIdOf<Types>>,
    pub purged: Option<LogIdOf<Types>>,
    pub log: BTreeMap<u64, EntryOf<Types>>,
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
    ) -> io::Result<Vec<EntryOf<Types>>> {
        Ok(self.disk().log.range(range).map(|(_, entry)| entry.clone()).collect())
    }

    async fn read_vote(&mut self) -> io::Result<Option<VoteOf<Types>>> {
        Ok(self.disk().vote)
    }
}

impl RaftLogStorage<Types> for Store {
    type LogReader = Store;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        let disk = self.disk();
        let last = disk.log.values().next_back().map(|entry| entry.log_id);
        Ok(LogState { last_purged_log_id: disk.purged, last_log_id: last.or(disk.purged) })
    }

    async fn get_log_reader(&mut self) -> Store {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &VoteOf<Types>) -> io::Result<()> {
        self.disk().vote = Some(*vote);
        Ok(())
    }

    async fn save_committed(&mut self, committed: Option<LogIdOf<Types>>) -> io::Result<()> {
        self.disk().committed = committed;
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogIdOf<Types>>> {
        Ok(self.disk().committed)
    }

    async fn append<I>(&mut self, entries: I, flushed: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = EntryOf<Types>>,
    {
        for entry in entries {
            self.disk().log.insert(entry.log_id.index, entry);
        }
        flushed.io_completed(Ok(()));
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogIdOf<Types>>) -> io::Result<()> {
        self.disk().log.retain(|_, entry| Some(entry.log_id) <= last);
        Ok(())
    }

    async fn purge(&mut self, upto: LogIdOf<Types>) -> io::Result<()> {
        let mut disk = self.disk();
        disk.log.retain(|&index, _| index > upto.index);
        disk.purged = Some(upto);
        Ok(())
    }
}

impl RaftSnapshotBuilder<Types> for Store {
    type SnapshotData = u64;

    async fn build_snapshot(&mut self) -> io::Result<SnapshotOf<Types, u64>> {
        let register = self.register().clone();
        self.disk().snapshot = Some(register.clone());
        Ok(register.to_snapshot())
    }
}

impl RaftStateMachine<Types> for Store {
    type SnapshotData = u64;
    type SnapshotBuilder = Store;

    async fn applied_state(
        &mut self,
    ) -> io::Result<(Option<LogIdOf<Types>>, StoredMembershipOf<Types>)> {
        let register = self.register();
        Ok((register.applied, register.membership.clone()))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + Send,
    {
        // Without this delay, the order of tokio's tasks could decide what a concurrent read sees.
        sleep(APPLY_TIME).await;
        while let Some((entry, responder)) = entries.try_next().await? {
            let mut register = self.register();
            register.applied = Some(entry.log_id);
            match entry.payload {
                EntryPayload::Blank => {}
                EntryPayload::Normal(value) => register.value = value,
                EntryPayload::Membership(members) => {
                    register.membership = StoredMembership::new(Some(entry.log_id), members);
                }
            }
            if let Some(responder) = responder {
                responder.send(());
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Store {
        self.clone()
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMetaOf<Types>,
        value: u64,
    ) -> io::Result<()> {
        sleep(INSTALL_TIME).await;
        let register =
            Register { applied: meta.last_log_id, membership: meta.last_membership.clone(), value };
        self.disk().snapshot = Some(register.clone());
        *self.register() = register;
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<SnapshotOf<Types, u64>>> {
        Ok(self.disk().snapshot.as_ref().map(Register::to_snapshot))
    }
}
