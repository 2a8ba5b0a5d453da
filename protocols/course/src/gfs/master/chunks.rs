//! The master's volatile state of each chunk: its replicas and its current activity.

use std::time::Duration;

use seedbed_sim::VecMap;
use seedbed_sim::{NodeId, VecSet};
use serde::Serialize;

use super::Master;
use crate::gfs::backoff::LateReplyBackoff;
use crate::gfs::message::CallId;
use crate::gfs::namespace::{ChunkId, NO_VERSION, Version};

/// The volatile state of a chunk. A restarted master rebuilds it from heartbeats.
///
/// The measure of the master's metadata counts the serialized fields.
#[derive(Debug, Default, Serialize)]
pub(super) struct ChunkState {
    /// The chunkservers that have the current version.
    pub(super) replicas: Vec<NodeId>,
    pub(super) activity: Activity,
    /// The chunkservers that were told to delete an excess replica, with its version. Until that
    /// order arrives, their heartbeats still report the replica.
    #[serde(skip)]
    pub(super) trimmed: VecMap<NodeId, Version>,
    /// The clients that wait for a lease to be granted.
    #[serde(skip)]
    pub(super) waiting_writers: Vec<WaitingWriter>,
    /// For a new chunk: the chunkservers that will create it.
    #[serde(skip)]
    pub(super) planned_replicas: Vec<NodeId>,
    /// Whether to clone the chunk before granting the next lease.
    pub(super) clone_is_waiting: bool,
    /// The highest version sent to replicas since this master booted. It may not be logged.
    #[serde(skip)]
    pub(super) offered_version: Version,
    /// Each offer of a version costs its replicas a sync, so retries can overload their disks.
    #[serde(skip)]
    pub(super) offer_backoff: LateReplyBackoff,
}

/// A client that has asked for a chunk's primary.
#[derive(Clone, Debug)]
pub(super) struct WaitingWriter {
    pub(super) call: CallId,
    /// The chunk's index in the client's file.
    pub(super) index: u32,
    /// That file's number of chunks.
    pub(super) chunk_count: u32,
}

/// The one activity in progress on a chunk. All times are on the master's clock.
///
/// ```text
/// Idle -> Preparing -> Granting -> Leased -> Revoking -> Idle
/// Idle -> Cloning -> Idle
/// ```
///
/// An expired lease counts as `Idle`.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Activity {
    #[default]
    Idle,
    /// The replicas are storing a new version.
    Preparing { since: Duration, awaited: VecSet<NodeId>, prepared: Vec<PreparedReplica> },
    /// The master waits for the primary to accept the lease.
    Granting { since: Duration, primary: NodeId, expires: Duration },
    /// The primary holds the lease.
    Leased { primary: NodeId, expires: Duration },
    /// The master waits for the primary to give up the lease, or for the lease to expire.
    Revoking { primary: NodeId, expires: Duration },
    /// The chunk is being cloned, and mutations are blocked.
    Cloning { since: Duration, source: NodeId, target: NodeId },
}

/// A replica that has stored the offered version.
#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct PreparedReplica {
    pub(super) host: NodeId,
    /// The replica's own clock when it replied.
    pub(super) clock: Duration,
}

/// A chunk with too few or too many replicas. The order of the fields is the order of repair.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(super) struct RepairEntry {
    /// Capped at one more than the replication goal.
    pub(super) replica_count: usize,
    pub(super) chunk: ChunkId,
}

impl ChunkState {
    /// Whether `host` may still get an order to delete this version.
    pub(super) fn was_trimmed(&self, host: NodeId, version: Version) -> bool {
        self.trimmed.get(&host).is_some_and(|trimmed| *trimmed >= version)
    }

    /// Whether the master waits for a chunkserver's reply about this chunk.
    pub(super) fn awaits_reply(&self) -> bool {
        !matches!(self.activity, Activity::Idle | Activity::Leased { .. })
    }

    /// Whether the background work must look at this chunk.
    pub(super) fn is_busy(&self) -> bool {
        !self.waiting_writers.is_empty() || self.awaits_reply()
    }
}

/// These methods keep three views consistent: a chunk's replicas, a chunkserver's chunks, and the
/// repair queue.
impl Master {
    pub(crate) fn replicas_of(&self, chunk: ChunkId) -> &[NodeId] {
        self.chunks.get(&chunk).map_or(&[], |state| &state.replicas)
    }

    pub(super) fn add_replica(&mut self, chunk: ChunkId, host: NodeId) {
        let Some(state) = self.chunks.get_mut(&chunk) else { return };
        if !state.replicas.contains(&host) {
            state.replicas.push(host);
        }
        // Nothing would remove a dead host's entry, so the chunk would never be repaired.
        let chunkserver = self.chunkservers.get_mut(&host);
        chunkserver.expect("the master lists only live chunkservers").chunks.insert(chunk);
        self.update_repair_queue(chunk);
    }

    pub(crate) fn forget_replica(&mut self, chunk: ChunkId, host: NodeId) {
        if let Some(chunkserver) = self.chunkservers.get_mut(&host) {
            chunkserver.chunks.remove(&chunk);
        }
        if let Some(state) = self.chunks.get_mut(&chunk) {
            state.replicas.retain(|replica| *replica != host);
            self.update_repair_queue(chunk);
        }
    }

    pub(super) fn replace_replicas(&mut self, chunk: ChunkId, hosts: &[NodeId]) {
        let Some(state) = self.chunks.get_mut(&chunk) else { return };
        for host in std::mem::take(&mut state.replicas) {
            if let Some(chunkserver) = self.chunkservers.get_mut(&host) {
                chunkserver.chunks.remove(&chunk);
            }
        }
        for host in hosts {
            self.add_replica(chunk, *host);
        }
        self.update_repair_queue(chunk);
    }

    fn update_repair_queue(&mut self, chunk: ChunkId) {
        // The previous count is not stored, so remove the entry for every possible count.
        let goal = self.params.replicas as usize;
        for replica_count in 0..=goal + 1 {
            self.repair_queue.remove(&RepairEntry { replica_count, chunk });
        }
        // A chunk needs no replicas before its first lease.
        let is_created = self.namespace.version_of(chunk) != NO_VERSION;
        let replica_count = self.replicas_of(chunk).len().min(goal + 1);
        if is_created && replica_count != goal {
            self.repair_queue.insert(RepairEntry { replica_count, chunk });
        }
    }
}
