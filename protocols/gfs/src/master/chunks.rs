//! The master's view of each chunk: its replicas and its current activity.

use std::time::Duration;

use seedbed_sim::{NodeId, VecSet};
use serde::Serialize;

use super::Master;
use crate::bugs::Bug;
use crate::message::CallId;
use crate::namespace::ChunkId;
use crate::node::Ctx;

/// The volatile state of a chunk. A restarted master rebuilds it from chunkserver reports.
#[derive(Debug, Default, Serialize)]
pub(crate) struct ChunkState {
    /// The chunkservers that have the current version.
    pub(crate) holders: Vec<NodeId>,
    pub(super) work: Activity,
    /// The clients that are waiting for a lease to be granted.
    #[serde(skip)]
    pub(super) waiting: Vec<LeaseWaiter>,
    /// The chunkservers chosen for a new chunk.
    #[serde(skip)]
    pub(super) planned: Vec<NodeId>,
    /// Whether to clone the chunk before granting the next lease.
    pub(super) wants_copy: bool,
    /// The highest version offered to replicas in this incarnation.
    #[serde(skip)]
    pub(super) offered: u64,
    /// For copy on write after a snapshot: the shared chunk to copy the data from.
    #[serde(skip)]
    pub(super) origin: Option<ChunkId>,
}

/// A client that has asked for a lease.
#[derive(Clone, Debug)]
pub(super) struct LeaseWaiter {
    pub(super) call: CallId,
    pub(super) index: u32,
    pub(super) count: u32,
}

/// The one activity in progress on a chunk.
#[derive(Debug, Default, Serialize)]
pub(super) enum Activity {
    #[default]
    Nothing,
    /// Replicas are moving to a new version. `ready` lists the replicas that have confirmed, each
    /// with its clock reading.
    Prepares { since: Duration, missing: VecSet<NodeId>, ready: Vec<(NodeId, Duration)> },
    /// Waiting for the primary to accept the lease.
    Grants { since: Duration, primary: NodeId, until: Duration },
    /// The primary holds the lease.
    Leased { primary: NodeId, until: Duration },
    /// Waiting for the primary to release the lease, or for the lease to expire.
    Revokes { primary: NodeId, until: Duration },
    /// The chunk is being cloned, and mutations are blocked.
    Copies { since: Duration, target: NodeId },
}

impl ChunkState {
    /// Whether a client is waiting for the chunk, or the master is waiting for a reply about it.
    pub(super) fn is_busy(&self) -> bool {
        !self.waiting.is_empty()
            || !matches!(self.work, Activity::Nothing | Activity::Leased { .. })
    }
}

impl Master {
    /// Handles a reported replica. Returns false if the chunkserver should delete it.
    pub(super) fn on_replica_report(
        &mut self,
        ctx: &mut Ctx<'_>,
        host: NodeId,
        chunk: ChunkId,
        version: u64,
        torn: bool,
    ) -> bool {
        let Some(known) = self.names.chunk(chunk) else { return false };
        let state = self.chunk_states.entry(chunk).or_default();
        // planted bug late-report-deletes
        let is_known = state.holders.contains(&host);
        if is_known && (version >= known.version || self.params.bug != Some(Bug::LateReportDeletes))
        {
            return true;
        }
        // Keep a stale replica while its chunk is being created or updated. A shadow always keeps
        // it.
        let is_stale = version < known.version && self.params.bug != Some(Bug::AnyReplicaTaken);
        if is_stale || known.version == 0 {
            let has_work = !matches!(state.work, Activity::Nothing | Activity::Leased { .. });
            return self.is_shadow || has_work || known.version == 0;
        }
        // A torn replica may have lost data in a crash. Keep it only if the master knows no other
        // replica.
        if torn && !state.holders.is_empty() {
            return false;
        }
        // During a version change, the `Prepared` replies determine the holders.
        if let Activity::Prepares { .. } = state.work {
            return true;
        }
        // If the master counted a trimmed replica again, it would trim one more, up to the last.
        let trimmed = self.servers.get(&host).and_then(|server| server.trimmed.get(&chunk));
        if trimmed >= Some(&version) && !state.holders.is_empty() {
            return matches!(state.work, Activity::Copies { target, .. } if target == host);
        }
        let current = known.version;
        ctx.note(|| {
            format!("accepts chunk {chunk} on {host} (version {version}, latest {current})")
        });
        // A replica with the lease's version has every mutation acknowledged under that lease.
        self.add_replica(chunk, host);
        true
    }

    pub(super) fn add_replica(&mut self, chunk: ChunkId, host: NodeId) {
        let Some(state) = self.chunk_states.get_mut(&chunk) else { return };
        if !state.holders.contains(&host) {
            state.holders.push(host);
        }
        if let Some(server) = self.servers.get_mut(&host) {
            server.chunks.insert(chunk);
            server.trimmed.remove(&chunk);
        }
        self.count(chunk);
    }

    pub(super) fn lose_replica(&mut self, chunk: ChunkId, host: NodeId) {
        if let Some(server) = self.servers.get_mut(&host) {
            server.chunks.remove(&chunk);
        }
        if let Some(state) = self.chunk_states.get_mut(&chunk) {
            state.holders.retain(|other| *other != host);
            self.count(chunk);
        }
    }

    pub(super) fn set_replicas(&mut self, chunk: ChunkId, hosts: Vec<NodeId>) {
        let before = match self.chunk_states.get_mut(&chunk) {
            Some(state) => std::mem::take(&mut state.holders),
            None => return,
        };
        for host in before {
            if let Some(server) = self.servers.get_mut(&host) {
                server.chunks.remove(&chunk);
            }
        }
        hosts.into_iter().for_each(|host| self.add_replica(chunk, host));
        self.count(chunk);
    }

    /// Updates the chunk's entry in the set of under- and over-replicated chunks.
    fn count(&mut self, chunk: ChunkId) {
        let have = self.chunk_states.get(&chunk).map_or(0, |state| state.holders.len());
        for count in 0..=self.params.replicas as usize + 1 {
            self.short.remove(&(count, chunk));
        }
        let version = self.names.chunk(chunk).map_or(0, |it| it.version);
        if have != self.params.replicas as usize && version > 0 {
            self.short.insert((have.min(self.params.replicas as usize + 1), chunk));
        }
    }

    /// On a shadow: adds and removes chunk states to match the namespace.
    pub(super) fn sync_chunk_states(&mut self) {
        let names = &self.names;
        self.chunk_states.retain(|id, _| names.chunk(*id).is_some());
        for (id, _) in names.chunks() {
            self.chunk_states.entry(id).or_default();
        }
    }
}
