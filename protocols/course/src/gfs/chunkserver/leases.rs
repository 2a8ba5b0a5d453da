//! The chunkserver's side of leases (section 3.1) and chunk versions (section 4.5). The master's
//! side is in `master/leases.rs`.

use std::time::Duration;

use seedbed_common::{planted, words};
use seedbed_mapreduce::directory::extents::{Extents, Integrity, LOWEST_SERIAL};
use seedbed_sim::{DiskResult, NodeId};
use serde::Serialize;

use super::{Chunkserver, Replica, path_of};
use crate::gfs::bugs::Bug;
use crate::gfs::message::{ChunkVersion, GfsMessage, Origin};
use crate::gfs::namespace::{ChunkId, Version};
use crate::gfs::node::Ctx;

/// The number of low bits in a serial number that count the mutations under one lease.
const SERIAL_BITS: u32 = 24;

/// The right to order a chunk's mutations. It is not stored, so a restart ends it.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Lease {
    /// The expiry time on this host's monotonic clock.
    pub(crate) expires: Duration,
    pub(crate) secondaries: Vec<NodeId>,
    /// The serial number of the last mutation.
    pub(super) last_serial: u64,
    /// Whether there was a mutation since the last request for an extension.
    pub(super) was_used: bool,
}

impl Replica {
    fn has_lease_at(&self, now: Duration) -> bool {
        self.lease.as_ref().is_some_and(|lease| lease.expires > now)
    }

    /// Whether this replica is the primary of this version at local time `now`.
    pub(super) fn is_primary(&self, version: Version, now: Duration) -> bool {
        self.version() == version && self.has_lease_at(now)
    }

    fn become_primary(&mut self, version: Version, expires: Duration, secondaries: Vec<NodeId>) {
        assert_eq!(self.version(), version, "a primary must have the version of its lease");
        assert!(version > self.revoked_version, "a revoked lease must not be accepted");
        // Section 3.1: mutations are ordered first by lease, then by serial number. The high bits
        // hold the version, so one number expresses both.
        let last_serial = (version << SERIAL_BITS).max(self.file.highest_serial());
        self.lease = Some(Lease { expires, secondaries, last_serial, was_used: false });
    }
}

impl Chunkserver {
    /// Section 4.5: the replicas record the new version persistently, before any client can write
    /// under the new lease.
    pub(super) fn on_prepare(
        &mut self,
        ctx: &mut Ctx<'_>,
        master: NodeId,
        ChunkVersion { chunk, version }: ChunkVersion,
        origin: Option<Origin>,
        must_verify: bool,
    ) -> DiskResult {
        if self.replicas.contains_key(&chunk) {
            // The replicas that miss this version become stale, and the master deletes them. This
            // one may then be the last, so it must be intact. The paper has no such check.
            planted!(self, SurvivorNotVerified => let must_verify = false);
            if must_verify
                && Extents::verify(&mut ctx.disk(), &path_of(chunk))? == Integrity::Corrupt
            {
                self.delete_corrupt_replica(ctx, chunk)?;
            }
        } else if let Some(origin) = origin {
            self.try_create_replica(ctx, chunk, origin)?;
        }
        let succeeded = match self.replicas.get_mut(&chunk) {
            Some(replica) if replica.version() <= version => {
                ctx.note(|| format!("stores version {version} of chunk {chunk}"));
                // A new version ends the lease of the previous one.
                replica.lease = None;
                // The master lists this replica already, so heartbeats must not omit it.
                replica.awaits_sync = false;
                replica.file.set_version(&mut ctx.disk(), &path_of(chunk), version)?;
                true
            }
            // The request was overtaken by a later one, or the replica is lost.
            Some(_) | None => false,
        };
        let clock = ctx.monotonic_clock();
        ctx.sync();
        ctx.send(master, GfsMessage::PrepareReply { chunk, version, succeeded, clock });
        Ok(())
    }

    /// Creates the replica of a new chunk, if possible. The caller gives it its version.
    fn try_create_replica(
        &mut self,
        ctx: &mut Ctx<'_>,
        chunk: ChunkId,
        origin: Origin,
    ) -> DiskResult {
        // This request is late: the chunk already exists elsewhere and is being cloned here.
        if self.clones.contains_key(&chunk) {
            return Ok(());
        }
        let mut file = Extents::default();
        // Section 3.4: after a snapshot, each chunkserver copies the shared chunk locally.
        if let Origin::CopyOf(shared) = origin {
            let Some(source) = self.replicas.get(&shared) else { return Ok(()) };
            let verified = source.file.read(&mut ctx.disk(), &path_of(shared), 0..u64::MAX)?;
            let Ok(content) = verified else { return Ok(()) };
            file.write(&mut ctx.disk(), &path_of(chunk), 0, &content, LOWEST_SERIAL)?;
        }
        let replaced = self.replicas.insert(chunk, Replica::new(file));
        assert!(replaced.is_none(), "a new replica of chunk {chunk} must not replace another");
        Ok(())
    }

    pub(super) fn on_grant(
        &mut self,
        ctx: &mut Ctx<'_>,
        master: NodeId,
        lease: ChunkVersion,
        start: Duration,
        secondaries: Vec<NodeId>,
    ) {
        let ChunkVersion { chunk, version } = lease;
        let Some(replica) = self.replicas.get_mut(&chunk) else { return };

        // The lease counts from this host's `PrepareReply`, not from now. A delayed grant therefore
        // cannot outlast the time for which the master waits.
        let duration = self.params.lease.duration();
        let expires = start + duration;
        let has_expired = expires <= ctx.monotonic_clock();
        let is_revoked = replica.revoked_version >= version;
        if replica.version() != version || has_expired || is_revoked {
            return;
        }
        replica.become_primary(version, expires, secondaries);
        self.leased_chunks.insert(chunk);
        ctx.note(|| format!("holds the lease on chunk {chunk} for {}", words::duration(duration)));
        ctx.send(master, GfsMessage::GrantReply(lease));
    }

    /// Section 3.1: requests for extensions are piggybacked on heartbeats. Only leases that are in
    /// use are extended, and the others expire.
    pub(super) fn take_leases_to_extend(&mut self, now: Duration) -> Vec<ChunkVersion> {
        let replicas = &mut self.replicas;
        self.leased_chunks
            .retain(|chunk| replicas.get(chunk).is_some_and(|replica| replica.has_lease_at(now)));
        let mut to_extend = Vec::new();
        for &chunk in &self.leased_chunks {
            if let Some(replica) = replicas.get_mut(&chunk)
                && let Some(lease) = &mut replica.lease
                && lease.was_used
            {
                lease.was_used = false;
                to_extend.push(ChunkVersion { chunk, version: replica.version() });
            }
        }
        to_extend
    }

    /// An extension counts from `start`, when this host sent the heartbeat that asked for it.
    pub(super) fn on_extended(&mut self, leases: Vec<ChunkVersion>, start: Duration) {
        for ChunkVersion { chunk, version } in leases {
            if let Some(replica) = self.replicas.get_mut(&chunk)
                && replica.version() == version
                && let Some(lease) = &mut replica.lease
            {
                lease.expires = lease.expires.max(start + self.params.lease.duration());
                self.leased_chunks.insert(chunk);
            }
        }
    }

    /// The master wants the lease back early, for a snapshot, a clone or a new set of replicas.
    pub(super) fn on_revoke(&mut self, ctx: &mut Ctx<'_>, master: NodeId, lease: ChunkVersion) {
        if let Some(replica) = self.replicas.get_mut(&lease.chunk) {
            replica.lease = None;
            replica.revoked_version = replica.revoked_version.max(lease.version);
        }
        ctx.send(master, GfsMessage::RevokeReply(lease));
    }

    /// Whether this host holds any lease at local time `now`.
    pub(crate) fn is_any_primary(&self, now: Duration) -> bool {
        let mut leased = self.leased_chunks.iter().filter_map(|chunk| self.replicas.get(chunk));
        leased.any(|replica| replica.has_lease_at(now))
    }
}
