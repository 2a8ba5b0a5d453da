//! The state machine in memory, and its snapshot in a file.

use std::io::{self, Cursor};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard};

use openraft::storage::RaftStateMachine;
use openraft::{BasicNode, EntryPayload, RaftSnapshotBuilder, Snapshot};
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use super::files::{read_if_present, replace_file};
use super::{LogId, Machine, StorageResult, Types, storage_error};

type Membership = openraft::StoredMembership<u64, BasicNode>;
type Meta = openraft::SnapshotMeta<u64, BasicNode>;

const SNAPSHOT: &str = "snapshot";

#[derive(Clone, Serialize, Deserialize)]
struct Image {
    meta: Meta,
    data: String,
}

impl From<Image> for Snapshot<Types> {
    fn from(Image { meta, data }: Image) -> Snapshot<Types> {
        Snapshot { meta, snapshot: Box::new(Cursor::new(data.into_bytes())) }
    }
}

struct State {
    machine: Box<dyn Machine>,
    applied: Option<LogId>,
    membership: Membership,
}

impl State {
    fn load(&mut self, image: &Image) {
        self.machine.load(&image.data);
        self.applied = image.meta.last_log_id;
        self.membership = image.meta.last_membership.clone();
    }
}

#[derive(Clone)]
pub struct Applier {
    folder: PathBuf,
    state: Arc<Mutex<State>>,
    /// The snapshot on the disk. Its lock keeps two writers apart.
    stored: Arc<tokio::sync::Mutex<Option<Image>>>,
    durable: watch::Sender<Option<LogId>>,
}

impl Applier {
    pub async fn open(folder: PathBuf, machine: Box<dyn Machine>) -> io::Result<Applier> {
        let mut stored: Option<Image> = None;
        if let Some(bytes) = read_if_present(&folder.join(SNAPSHOT)).await? {
            replace_file(&folder, SNAPSHOT, &bytes).await?;
            stored = Some(serde_json::from_slice(&bytes)?);
        }
        let mut state = State { machine, applied: None, membership: Membership::default() };
        if let Some(image) = &stored {
            state.load(image);
        }
        let durable = watch::Sender::new(state.applied);
        Ok(Applier {
            folder,
            state: Arc::new(state.into()),
            stored: Arc::new(stored.into()),
            durable,
        })
    }

    /// The last entry of the snapshot on the disk.
    pub fn durable_snapshot(&self) -> watch::Receiver<Option<LogId>> {
        self.durable.subscribe()
    }

    pub fn query(&self, query: &str) -> String {
        self.state().machine.query(query)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("the machine does not panic")
    }

    /// Replaces the file atomically, unless it has a later snapshot.
    async fn store(&self, image: &Image) -> io::Result<()> {
        let (mut stored, last) = (self.stored.lock().await, image.meta.last_log_id);
        if stored.as_ref().is_some_and(|stored| stored.meta.last_log_id >= last) {
            return Ok(());
        }
        replace_file(&self.folder, SNAPSHOT, &serde_json::to_vec(image)?).await?;
        tracing::info!("has stored the snapshot {}", image.meta.snapshot_id);
        *stored = Some(image.clone());
        self.durable.send_replace(last);
        Ok(())
    }
}

impl RaftSnapshotBuilder<Types> for Applier {
    async fn build_snapshot(&mut self) -> StorageResult<Snapshot<Types>> {
        let image = {
            let state = self.state();
            let meta = Meta {
                last_log_id: state.applied,
                last_membership: state.membership.clone(),
                snapshot_id: state.applied.map(|id| id.to_string()).unwrap_or_default(),
            };
            Image { meta, data: state.machine.save() }
        };
        self.store(&image).await.map_err(storage_error)?;
        Ok(image.into())
    }
}

impl RaftStateMachine<Types> for Applier {
    type SnapshotBuilder = Applier;

    async fn applied_state(&mut self) -> StorageResult<(Option<LogId>, Membership)> {
        let state = self.state();
        Ok((state.applied, state.membership.clone()))
    }

    async fn apply<I>(&mut self, entries: I) -> StorageResult<Vec<String>>
    where
        I: IntoIterator<Item = openraft::Entry<Types>, IntoIter: Send> + Send,
    {
        let (mut state, mut results) = (self.state(), Vec::new());
        for entry in entries {
            state.applied = Some(entry.log_id);
            results.push(match entry.payload {
                EntryPayload::Normal(command) => state.machine.apply(&command),
                EntryPayload::Membership(members) => {
                    state.membership = Membership::new(state.applied, members);
                    String::new()
                }
                EntryPayload::Blank => String::new(),
            });
        }
        Ok(results)
    }

    async fn get_snapshot_builder(&mut self) -> Applier {
        self.clone()
    }

    async fn begin_receiving_snapshot(&mut self) -> StorageResult<Box<Cursor<Vec<u8>>>> {
        Ok(Box::default())
    }

    async fn install_snapshot(
        &mut self,
        meta: &Meta,
        data: Box<Cursor<Vec<u8>>>,
    ) -> StorageResult<()> {
        let data = String::from_utf8(data.into_inner()).expect("a snapshot is text");
        let image = Image { meta: meta.clone(), data };
        self.store(&image).await.map_err(storage_error)?;
        self.state().load(&image);
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> StorageResult<Option<Snapshot<Types>>> {
        Ok(self.stored.lock().await.clone().map(Snapshot::from))
    }
}
