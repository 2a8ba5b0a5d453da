//! `lease-rule`. Snapshots, seals and clones rely on the master's belief that a chunk has no
//! primary (sections 3.1 and 3.4). `one-primary` notices a wrong belief only at the next grant.

use std::time::Duration;

use seedbed_common::parts::host_rule::HostRule;
use seedbed_services::files::{FileOp, FileRet};
use seedbed_sim::{InvariantResult, NodeId, VecMap, VecSet};

use super::{GfsHost, RoundWatch};
use crate::master::Master;
use crate::master::chunks::Activity;
use crate::message::{CallId, ChunkVersion, GfsMessage, Heartbeat, Reply, Request};
use crate::namespace::ChunkId;
use crate::node::Gfs;

#[derive(Default)]
pub(super) struct Leases {
    /// The file of each request to seal one.
    seal_requests: VecMap<CallId, String>,
    /// The files whose seal the master has acknowledged.
    sealed: VecSet<String>,
    /// Whether the current step begins or ends a lease.
    is_changing: bool,
    /// The chunks whose leases the current step must extend, with their earliest new ends.
    extensions: VecMap<ChunkId, Duration>,
    /// The leased chunk for which the current step gets a writer's request.
    requested: Option<RequestedLease>,
    rounds: RoundWatch,
}

struct RequestedLease {
    chunk: ChunkId,
    /// Whether the writer reports a failure under this very lease.
    has_failed: bool,
}

impl HostRule<Gfs> for Leases {
    fn on_received(&mut self, host: &GfsHost<'_>, from: NodeId, message: &GfsMessage) {
        let duration = host.node.params().lease.duration();
        match message {
            GfsMessage::Ask { call, request: Request::Namespace(FileOp::Seal(file)) } => {
                self.seal_requests.insert(*call, file.clone());
            }
            GfsMessage::Ask { request, .. } => {
                self.requested =
                    host.node.master().and_then(|master| requested_lease(master, request));
            }
            GfsMessage::Granted(_) | GfsMessage::Revoked(_) => self.is_changing = true,
            GfsMessage::Beat(heartbeat) => {
                let Some(master) = host.node.master() else { return };
                for lease in &heartbeat.leases_to_extend {
                    if deserves_extension(master, from, heartbeat, *lease, host.now) {
                        self.extensions.insert(lease.chunk, host.now + duration);
                    }
                }
            }
            GfsMessage::Extended { leases, start } => {
                let Some(chunkserver) = host.node.chunkserver() else { return };
                for lease in leases {
                    if let Some(replica) = chunkserver.replicas.get(&lease.chunk)
                        && replica.version() == lease.version
                        && replica.lease.is_some()
                    {
                        self.extensions.insert(lease.chunk, *start + duration);
                    }
                }
            }
            _ => {}
        }
    }

    fn on_handled(&mut self, host: &GfsHost<'_>) -> InvariantResult {
        while let Some((chunk, end)) = self.extensions.pop_first() {
            host.ensure(lease_end(host.node, chunk) >= Some(end), || {
                format!("has not extended the lease on chunk {chunk}, which is in use")
            })?;
        }
        // Only a new lease can leave a dead secondary out. A needless one blocks all writers.
        if let Some(RequestedLease { chunk, has_failed }) = self.requested.take()
            && let Some(master) = host.node.master()
        {
            let is_revoked = matches!(master.chunks[&chunk].activity, Activity::Revoking { .. });
            host.ensure(is_revoked == has_failed, || {
                format!("must revoke the lease on chunk {chunk} exactly if a write has failed")
            })?;
        }
        let master = host.node.master_or_shadow();
        let has_ended_round = master.is_some_and(|master| self.rounds.has_ended_round(master));
        if std::mem::take(&mut self.is_changing) || has_ended_round {
            self.check_valid_leases(host)?;
        }
        Ok(())
    }

    fn on_sent(&mut self, host: &GfsHost<'_>, _: NodeId, message: &GfsMessage) -> InvariantResult {
        match message {
            GfsMessage::Told { call, reply: Reply::Done(FileRet::Done) } => {
                if let Some(file) = self.seal_requests.remove(call) {
                    self.sealed.insert(file);
                }
                self.check_valid_leases(host)
            }
            GfsMessage::Extended { leases, .. } => {
                host.ensure(!leases.is_empty(), || "announces the extension of no lease".to_owned())
            }
            _ => Ok(()),
        }
    }
}

impl Leases {
    /// The holder's clock decides whether a lease is valid.
    fn check_valid_leases(&self, host: &GfsHost<'_>) -> InvariantResult {
        let Some(master) = host.node.master() else { return Ok(()) };
        for (holder, node) in host.world.nodes() {
            let Some(chunkserver) = node.chunkserver() else { continue };
            let now = host.world.monotonic_clock(holder);
            for (&chunk, replica) in &chunkserver.replicas {
                if replica.lease.as_ref().is_some_and(|lease| now < lease.expires) {
                    self.check_valid_lease(host, master, holder, chunk)?;
                }
            }
        }
        Ok(())
    }

    fn check_valid_lease(
        &self,
        host: &GfsHost<'_>,
        master: &Master,
        holder: NodeId,
        chunk: ChunkId,
    ) -> InvariantResult {
        let Some(metadata) = master.namespace.chunk(chunk) else { return Ok(()) };
        let is_known = match master.chunks.get(&chunk).map(|state| &state.activity) {
            Some(
                &(Activity::Granting { primary, expires, .. }
                | Activity::Leased { primary, expires }
                | Activity::Revoking { primary, expires }),
            ) => primary == holder && host.now < expires,
            Some(Activity::Idle) => host.now < master.earlier_leases_expire,
            Some(Activity::Preparing { .. } | Activity::Cloning { .. }) | None => false,
        };
        host.ensure(is_known, || format!("overlooks the lease of {holder} on chunk {chunk}"))?;
        host.ensure(metadata.reference_count == 1, || {
            format!("shares chunk {chunk} with a snapshot, but {holder} can still change it")
        })?;
        for file in &self.sealed {
            let chunks = master.namespace.file(file).unwrap_or_default();
            host.ensure(!chunks.contains(&chunk), || {
                format!("has sealed `{file}`, but {holder} can still change its chunk {chunk}")
            })?;
        }
        Ok(())
    }
}

fn requested_lease(master: &Master, request: &Request) -> Option<RequestedLease> {
    let Request::Lease { file, index, failed_version } = request else { return None };
    let chunks = master.namespace.file(file).filter(|_| !master.namespace.is_sealed(file))?;
    let chunk = *index.map_or(chunks.last(), |index| chunks.get(index as usize))?;
    let Activity::Leased { .. } = master.chunks.get(&chunk)?.activity else { return None };
    let has_failed = *failed_version == Some(master.namespace.version_of(chunk));
    Some(RequestedLease { chunk, has_failed })
}

/// Whether the heartbeat is the newest one, and comes from the holder of this valid lease.
fn deserves_extension(
    master: &Master,
    from: NodeId,
    heartbeat: &Heartbeat,
    ChunkVersion { chunk, version }: ChunkVersion,
    now: Duration,
) -> bool {
    let Some(&Activity::Leased { primary, expires }) =
        master.chunks.get(&chunk).map(|state| &state.activity)
    else {
        return false;
    };
    let is_newest =
        master.chunkservers.get(&from).is_none_or(|known| known.latest_id < heartbeat.id());
    is_newest && primary == from && now < expires && version == master.namespace.version_of(chunk)
}

/// The end of a chunk's lease, as the master or the primary has it.
fn lease_end(node: &Gfs, chunk: ChunkId) -> Option<Duration> {
    if let Some(chunkserver) = node.chunkserver() {
        return Some(chunkserver.replicas.get(&chunk)?.lease.as_ref()?.expires);
    }
    let Activity::Leased { expires, .. } = node.master()?.chunks.get(&chunk)?.activity else {
        return None;
    };
    Some(expires)
}
