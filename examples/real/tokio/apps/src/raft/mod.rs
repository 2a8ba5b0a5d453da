//! A replicated state machine on openraft, `tokio::net` and `tokio::fs`.

mod applier;
mod files;
mod log;
mod network;

use std::collections::BTreeMap;
use std::io::Cursor;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use openraft::error::{CheckIsLeaderError, RaftError};
use openraft::{BasicNode, Config, Raft, RaftMetrics, SnapshotPolicy};
use tokio::net::TcpListener;
use tokio::sync::watch;

use self::applier::Applier;
use self::log::Log;
use self::network::Connections;
use crate::Error;
pub use openraft::ServerState;

openraft::declare_raft_types!(Types);

type LogId = openraft::LogId<u64>;
type StorageResult<T> = Result<T, openraft::StorageError<u64>>;

/// The replicated state. Commands, results and snapshots are text.
pub trait Machine: Send + 'static {
    fn apply(&mut self, command: &str) -> String;
    fn query(&self, query: &str) -> String;
    fn save(&self) -> String;
    fn load(&mut self, snapshot: &str);
}

#[derive(Clone, Debug)]
pub struct Options {
    pub id: u64,
    /// The `host:port` of each member, including this one.
    pub members: BTreeMap<u64, String>,
    pub folder: PathBuf,
    /// An election timeout lasts three to six heartbeats.
    pub heartbeat: Duration,
    /// The entries between two snapshots.
    pub snapshot_entries: u64,
    /// A purge of the log waits until its snapshot is durable.
    pub purge_waits: bool,
    /// Each new commit index is synced.
    pub sync_committed: bool,
    /// A leader that restarts must win a new election.
    pub resigns_at_boot: bool,
    /// Turning this off is a planted bug.
    pub sync_entries: bool,
}

impl Options {
    /// The safe settings.
    pub fn new(id: u64, members: BTreeMap<u64, String>, folder: PathBuf) -> Options {
        Options {
            id,
            members,
            folder,
            heartbeat: Duration::from_millis(50),
            snapshot_entries: 50,
            purge_waits: true,
            sync_committed: true,
            resigns_at_boot: true,
            sync_entries: true,
        }
    }

    fn config(&self) -> Result<Config, Error> {
        let heartbeat = self.heartbeat.as_millis() as u64;
        let config = Config {
            heartbeat_interval: heartbeat,
            election_timeout_min: 3 * heartbeat,
            election_timeout_max: 6 * heartbeat,
            install_snapshot_timeout: 20 * heartbeat,
            snapshot_policy: SnapshotPolicy::LogsSinceLast(self.snapshot_entries),
            max_in_snapshot_log_to_keep: self.snapshot_entries / 2,
            ..Config::default()
        };
        Ok(config.validate()?)
    }
}

#[derive(Debug)]
pub enum Reply {
    Done(String),
    /// The request has had no effect. The member may know the leader.
    NotLeader(Option<u64>),
    /// The command may still take effect.
    Unknown,
}

#[derive(Clone)]
pub struct Server {
    id: u64,
    raft: Raft<Types>,
    applier: Applier,
    connections: Connections,
}

/// Returning a boxed future keeps openraft's code in this crate, so a caller compiles quickly.
type Boxed<'a, T> = std::pin::Pin<Box<dyn Future<Output = T> + Send + 'a>>;

impl Server {
    #[inline(never)]
    pub fn start(
        options: Options,
        machine: Box<dyn Machine>,
    ) -> Boxed<'static, Result<Server, Error>> {
        Box::pin(async move {
            let applier = Applier::open(options.folder.clone(), machine).await?;
            let log = Log::open(options.clone(), applier.durable_snapshot()).await?;
            let (config, connections) = (Arc::new(options.config()?), Connections::default());
            let raft = Raft::new(options.id, config, connections.clone(), log, applier.clone());
            let raft = raft.await?;
            let listener = TcpListener::bind(&options.members[&options.id]).await?;
            tokio::spawn(network::serve(listener, raft.clone()));

            if !raft.is_initialized().await? {
                let nodes = options.members.iter().map(|(id, at)| (*id, BasicNode::new(at)));
                // This fails if another member has reached this one first.
                let _ = raft.initialize(nodes.collect::<BTreeMap<_, _>>()).await;
            }
            Ok(Server { id: options.id, raft, applier, connections })
        })
    }

    /// The channel closes when openraft stops after an error.
    pub fn metrics(&self) -> watch::Receiver<RaftMetrics<u64, BasicNode>> {
        self.raft.metrics()
    }

    #[inline(never)]
    pub fn write(&self, command: String) -> Boxed<'_, Reply> {
        Box::pin(async move {
            let leader = self.raft.current_leader().await;
            if leader != Some(self.id) {
                return Reply::NotLeader(leader);
            }
            // A deposed leader also answers "forward to leader" for entries that may still commit.
            match self.raft.client_write(command).await {
                Ok(response) => Reply::Done(response.data),
                Err(_) => Reply::Unknown,
            }
        })
    }

    /// A linearizable read. A follower asks the leader for the read index, and waits until it has
    /// applied that entry (Ongaro's dissertation, section 6.4).
    #[inline(never)]
    pub fn read(&self, query: String) -> Boxed<'_, Reply> {
        Box::pin(async move {
            let is_current = match self.raft.ensure_linearizable().await {
                Ok(_) => true,
                Err(RaftError::APIError(CheckIsLeaderError::ForwardToLeader(forward))) => {
                    match forward.leader_node {
                        Some(leader) => self.catch_up_with(&leader.addr).await.is_ok(),
                        None => false,
                    }
                }
                Err(_) => false,
            };
            if is_current {
                Reply::Done(self.applier.query(&query))
            } else {
                Reply::NotLeader(None)
            }
        })
    }

    async fn catch_up_with(&self, leader: &str) -> Result<(), Error> {
        let patience = Duration::from_millis(self.raft.config().install_snapshot_timeout);
        let index = tokio::time::timeout(patience, self.connections.read_index(leader)).await??;
        self.raft.wait(Some(patience)).applied_index_at_least(index, "a read").await?;
        Ok(())
    }
}

fn storage_error(error: std::io::Error) -> openraft::StorageError<u64> {
    openraft::StorageIOError::write(&error).into()
}
