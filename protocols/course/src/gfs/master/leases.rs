//! Leases: for a limited time, one replica of a chunk orders its mutations (section 3.1).
//!
//! Each lease comes with a new chunk version, which reveals replicas that missed it (section 4.5).
//! Granting a lease takes three steps:
//!
//! 1. The replicas store the new version (`offer_version`).
//! 2. The master logs the version (`grant_lease`).
//! 3. The master appoints the primary (`grant_lease`).
//!
//! On the primary's clock, the lease starts when the primary replies in step 1. On the master's
//! clock, it starts in step 3. The lease therefore expires on the primary first, regardless of
//! message delays.

use std::time::Duration;

use seedbed_common::{planted, words};
use seedbed_sim::{DiskResult, NodeId};

use super::chunks::{Activity, ChunkState, PreparedReplica, WaitingWriter};
use super::{Master, lease_expiry};
use crate::gfs::backoff::LateReplyBackoff;
use crate::gfs::bugs::Bug;
use crate::gfs::message::{CallId, ChunkVersion, GfsMessage, Origin, Reply};
use crate::gfs::namespace::{ChunkId, LogRecord, NO_VERSION, Version};
use crate::gfs::node::Ctx;

/// The number of low bits in a version that count the versions within one master incarnation.
const VERSION_BITS: u32 = 20;

/// Requests from writers.
impl Master {
    /// Section 3.1, step 1: a client asks which chunkserver holds a chunk's lease.
    pub(super) fn on_lease_request(
        &mut self,
        ctx: &mut Ctx<'_>,
        call: CallId,
        file: String,
        index: Option<u32>,
        failed_version: Option<Version>,
    ) -> DiskResult {
        let index = self.extend_file(ctx, &file, index)?;
        let chunks = self.namespace.file(&file).unwrap_or_default();
        let chunk_count = chunks.len() as u32;
        let mut chunk = chunks[index as usize];

        // Section 3.4: the chunk is shared with a snapshot, which must not see the write.
        if self.namespace.chunk(chunk).is_some_and(|metadata| metadata.reference_count > 1) {
            chunk = self.copy_on_write(ctx, file, index)?;
        }

        // The client waits until the chunk has a primary. A retry replaces its earlier request.
        let state = self.chunks.entry(chunk).or_default();
        state.waiting_writers.retain(|writer| {
            writer.call.client != call.client || writer.call.operation != call.operation
        });
        state.waiting_writers.push(WaitingWriter { call, index, chunk_count });
        self.busy_chunks.insert(chunk);

        if let Activity::Leased { primary, expires } = state.activity {
            // A mutation has failed under this lease, so one of its replicas is probably down. A
            // primary needs all its secondaries, and only a new lease can leave that replica out.
            let version = self.namespace.version_of(chunk);
            if failed_version == Some(version) {
                state.activity = Activity::Revoking { primary, expires };
                ctx.send(primary, GfsMessage::Revoke(ChunkVersion { chunk, version }));
                return Ok(());
            }
            if expires > ctx.monotonic_clock() {
                self.answer_waiting_writers(ctx, chunk);
                return Ok(());
            }
        }
        self.try_start_lease(ctx, chunk)
    }

    /// Adds chunks to a file until it has one at `index`, and returns that index. `None` means the
    /// last chunk.
    fn extend_file(
        &mut self,
        ctx: &mut Ctx<'_>,
        file: &str,
        index: Option<u32>,
    ) -> DiskResult<u32> {
        let chunk_count = self.namespace.file(file).unwrap_or_default().len() as u32;
        let index = index.unwrap_or(chunk_count.saturating_sub(1));
        for _ in chunk_count..=index {
            let chunk = self.namespace.next_chunk_id();
            self.log_and_apply(ctx, LogRecord::AddChunk { file: file.to_owned(), chunk })?;
            self.place_new_chunk(ctx, chunk);
        }
        Ok(index)
    }

    /// Gives the file a private copy of a shared chunk, and returns the copy's handle.
    fn copy_on_write(
        &mut self,
        ctx: &mut Ctx<'_>,
        file: String,
        index: u32,
    ) -> DiskResult<ChunkId> {
        let chunk = self.namespace.next_chunk_id();
        self.log_and_apply(ctx, LogRecord::CopyOnWrite { file, index, chunk })?;
        self.place_new_chunk(ctx, chunk);
        Ok(chunk)
    }

    /// Section 3.1, step 2: the master tells the clients the primary and the secondaries.
    fn answer_waiting_writers(&mut self, ctx: &mut Ctx<'_>, chunk: ChunkId) {
        let Some(state) = self.chunks.get_mut(&chunk) else { return };
        for writer in std::mem::take(&mut state.waiting_writers) {
            let location = self.location_of(chunk, writer.index, writer.chunk_count);
            self.reply_when_durable(ctx, writer.call, Reply::Location(location));
        }
    }
}

/// Granting.
impl Master {
    /// Starts granting a lease, if a writer waits and no earlier lease can still be valid.
    pub(super) fn try_start_lease(&mut self, ctx: &mut Ctx<'_>, chunk: ChunkId) -> DiskResult {
        let is_new = self.namespace.version_of(chunk) == NO_VERSION;
        let is_unplaced = |state: &ChunkState| state.planned_replicas.is_empty();
        if is_new && self.chunks.get(&chunk).is_some_and(is_unplaced) {
            self.place_new_chunk(ctx, chunk);
        }
        let Some(state) = self.chunks.get(&chunk) else { return Ok(()) };

        // Section 3.1: a chunk must never have two primaries. If the old primary does not confirm a
        // revocation, the master waits until its lease has expired.
        let now = ctx.monotonic_clock();
        let is_free = match state.activity {
            Activity::Idle => is_new || now >= self.earlier_leases_expire,
            Activity::Leased { expires, .. } | Activity::Revoking { expires, .. } => now >= expires,
            Activity::Preparing { .. } | Activity::Granting { .. } | Activity::Cloning { .. } => {
                false
            }
        };
        let hosts = if is_new { &state.planned_replicas } else { &state.replicas };
        if !is_free || hosts.is_empty() || state.waiting_writers.is_empty() {
            return Ok(());
        }

        // Only the first lease may create replicas. Later, an empty replica would look current.
        let source = self.namespace.copy_source(chunk);
        let origin = is_new.then(|| source.map_or(Origin::Empty, Origin::CopyOf));
        self.offer_version(ctx, chunk, hosts.clone(), origin)
    }

    /// Asks `hosts` to store the chunk's next version.
    fn offer_version(
        &mut self,
        ctx: &mut Ctx<'_>,
        chunk: ChunkId,
        hosts: Vec<NodeId>,
        origin: Option<Origin>,
    ) -> DiskResult {
        let Some(state) = self.chunks.get_mut(&chunk) else { return Ok(()) };
        assert!(
            !matches!(state.activity, Activity::Granting { .. } | Activity::Cloning { .. }),
            "chunk {chunk} must not change its version during a grant or a clone"
        );

        // Section 4.5: each lease increases the version. The master must not reuse a version that
        // it has offered but never logged, so each incarnation starts above all earlier ones.
        let logged = self.namespace.version_of(chunk);
        let first_of_incarnation = u64::from(ctx.incarnation()) << VERSION_BITS;
        let version = (state.offered_version.max(logged) + 1).max(first_of_incarnation);
        planted!(self, VersionKept if logged != NO_VERSION => let version = logged);

        state.offered_version = version;
        state.activity = Activity::Preparing {
            since: ctx.monotonic_clock(),
            awaited: hosts.iter().copied().collect(),
            prepared: Vec::new(),
        };
        self.busy_chunks.insert(chunk);
        ctx.note(|| {
            format!("asks {} to move chunk {chunk} to version {version}", words::bracketed(&hosts))
        });

        // The version is not logged yet. If the master logged it first and then crashed, all
        // replicas would look stale.
        planted!(self, VersionLoggedFirst if logged != NO_VERSION =>
            self.log_and_apply(ctx, LogRecord::SetVersion { chunk, version })?);

        // With fewer hosts than the goal, the lease may make the only intact replicas stale.
        let must_verify = hosts.len() < self.params.replicas as usize;
        for host in hosts {
            let prepare = GfsMessage::Prepare { chunk, version, origin, must_verify };
            self.send_when_durable(ctx, host, prepare);
        }
        Ok(())
    }

    pub(super) fn on_prepared(
        &mut self,
        ctx: &mut Ctx<'_>,
        from: NodeId,
        chunk: ChunkId,
        version: Version,
        succeeded: bool,
        clock: Duration,
    ) -> DiskResult {
        let Some(state) = self.chunks.get_mut(&chunk) else { return Ok(()) };
        if version < state.offered_version {
            state.offer_backoff.on_late_reply();
        }
        let Activity::Preparing { awaited, prepared, .. } = &mut state.activity else {
            return Ok(());
        };
        // The reply is to an earlier offer, or it is a duplicate.
        if version != state.offered_version || !awaited.contains(&from) {
            return Ok(());
        }
        awaited.remove(&from);
        if succeeded {
            prepared.push(PreparedReplica { host: from, clock });
        }
        if awaited.is_empty() {
            self.finish_preparing(ctx, chunk)?;
        }
        Ok(())
    }

    /// Ends step 1, once all replicas have replied or the time is up.
    fn finish_preparing(&mut self, ctx: &mut Ctx<'_>, chunk: ChunkId) -> DiskResult {
        let Some(state) = self.chunks.get_mut(&chunk) else { return Ok(()) };
        let Activity::Preparing { awaited, mut prepared, .. } = std::mem::take(&mut state.activity)
        else {
            unreachable!("chunk {chunk} has no version change to finish");
        };
        // A chunkserver that was declared dead meanwhile counts as silent. If the master listed its
        // replica, nothing would remove that entry, and the chunk would never be repaired.
        let replies = prepared.len();
        prepared.retain(|replica| self.chunkservers.contains_key(&replica.host));
        let has_silent_replica = !awaited.is_empty() || prepared.len() < replies;

        // The fastest replica becomes the primary.
        let Some(&primary) = prepared.first() else {
            // The background work tries again, and places a new chunk elsewhere.
            state.planned_replicas.clear();
            state.offer_backoff.on_timeout();
            return Ok(());
        };
        let hosts: Vec<NodeId> = prepared.iter().map(|replica| replica.host).collect();

        // A silent replica may have stored the version although its reply was lost. It would look
        // current but miss the mutations. The others therefore move to yet another version.
        planted!(self, VersionKept => return self.grant_lease(ctx, chunk, primary, hosts));
        if has_silent_replica {
            return self.offer_version(ctx, chunk, hosts, None);
        }
        self.grant_lease(ctx, chunk, primary, hosts)
    }

    /// Logs the offered version and appoints the primary. `hosts` includes the primary.
    fn grant_lease(
        &mut self,
        ctx: &mut Ctx<'_>,
        chunk: ChunkId,
        PreparedReplica { host: primary, clock: start }: PreparedReplica,
        hosts: Vec<NodeId>,
    ) -> DiskResult {
        let Some(state) = self.chunks.get_mut(&chunk) else { return Ok(()) };
        let version = state.offered_version;
        assert!(hosts.contains(&primary), "the primary of chunk {chunk} must be a replica");
        assert!(
            version >= self.namespace.version_of(chunk),
            "the logged version of chunk {chunk} must not decrease"
        );
        let now = ctx.monotonic_clock();
        let expires = lease_expiry(&self.params, now);
        state.activity = Activity::Granting { since: now, primary, expires };
        state.offer_backoff = LateReplyBackoff::default();

        // Section 4.5: from here on, every replica outside `hosts` is stale. The version is durable
        // before any client can write, so a restarted master still knows that.
        let source = self.namespace.copy_source(chunk);
        self.log_and_apply(ctx, LogRecord::SetVersion { chunk, version })?;
        self.replace_replicas(chunk, &hosts);
        // This copy may have held the last reference to its source.
        if source.is_some() {
            self.forget_deleted_chunks();
        }

        ctx.note(|| {
            let replicas = words::bracketed(&hosts);
            format!("grants {primary} a lease on chunk {chunk} with replicas {replicas}")
        });
        let secondaries = hosts.into_iter().filter(|host| *host != primary).collect();
        let grant = GfsMessage::Grant { chunk, version, start, secondaries };
        self.send_when_durable(ctx, primary, grant);
        Ok(())
    }

    /// The primary has accepted its lease, so writers can be sent to it.
    pub(super) fn on_granted(&mut self, ctx: &mut Ctx<'_>, from: NodeId, lease: ChunkVersion) {
        let Some(state) = self.chunks.get_mut(&lease.chunk) else { return };
        let Activity::Granting { primary, expires, .. } = state.activity else { return };
        if from == primary && lease.version == self.namespace.version_of(lease.chunk) {
            state.activity = Activity::Leased { primary, expires };
            self.answer_waiting_writers(ctx, lease.chunk);
        }
    }
}

/// Extension, revocation and timeouts.
impl Master {
    /// Section 3.1: a primary keeps its lease as long as the chunk is being mutated. Returns the
    /// leases that were extended.
    pub(super) fn extend_leases(
        &mut self,
        ctx: &Ctx<'_>,
        host: NodeId,
        requested: Vec<ChunkVersion>,
    ) -> Vec<ChunkVersion> {
        let now = ctx.monotonic_clock();
        let mut extended = Vec::new();
        for lease in requested {
            let Some(state) = self.chunks.get_mut(&lease.chunk) else { continue };
            // A lease that is being revoked is not extended, so it ends even if `Revoke` is lost.
            let Activity::Leased { primary, expires } = &mut state.activity else { continue };
            let is_current = lease.version == self.namespace.version_of(lease.chunk);
            if is_current && *primary == host && *expires > now {
                *expires = lease_expiry(&self.params, now);
                extended.push(lease);
            }
        }
        extended
    }

    /// Returns whether the chunk is idle, so that no primary can acknowledge a mutation. If it is
    /// leased, starts revoking the lease. The caller must try again later.
    pub(super) fn try_quiesce(&mut self, ctx: &mut Ctx<'_>, chunk: ChunkId) -> bool {
        let Some(state) = self.chunks.get_mut(&chunk) else { return true };
        let now = ctx.monotonic_clock();
        match state.activity {
            Activity::Idle => now >= self.earlier_leases_expire,
            Activity::Leased { expires, .. } | Activity::Revoking { expires, .. }
                if expires <= now =>
            {
                state.activity = Activity::Idle;
                true
            }
            Activity::Leased { primary, expires } => {
                state.activity = Activity::Revoking { primary, expires };
                self.busy_chunks.insert(chunk);
                let version = self.namespace.version_of(chunk);
                ctx.send(primary, GfsMessage::Revoke(ChunkVersion { chunk, version }));
                false
            }
            Activity::Revoking { .. }
            | Activity::Preparing { .. }
            | Activity::Granting { .. }
            | Activity::Cloning { .. } => false,
        }
    }

    /// The primary has given up its lease, so the master need not wait for the expiry.
    pub(super) fn on_revoked(
        &mut self,
        ctx: &mut Ctx<'_>,
        from: NodeId,
        lease: ChunkVersion,
    ) -> DiskResult {
        let Some(state) = self.chunks.get_mut(&lease.chunk) else { return Ok(()) };
        let Activity::Revoking { primary, .. } = state.activity else { return Ok(()) };
        if from == primary && lease.version == self.namespace.version_of(lease.chunk) {
            state.activity = Activity::Idle;
            self.start_next_activity(ctx, lease.chunk)?;
        }
        Ok(())
    }

    /// Handles the timeouts of version changes, grants and revocations.
    pub(super) fn check_leases(&mut self, ctx: &mut Ctx<'_>) -> DiskResult {
        let now = ctx.monotonic_clock();
        let timeout = self.params.answer_timeout.duration();
        let chunks = &self.chunks;
        self.busy_chunks.retain(|chunk| chunks.get(chunk).is_some_and(ChunkState::is_busy));
        for chunk in self.busy_chunks.clone() {
            let Some(state) = self.chunks.get_mut(&chunk) else { continue };
            let offer_timeout = state.offer_backoff.timeout(timeout);
            match state.activity {
                Activity::Preparing { since, .. } if now - since >= offer_timeout => {
                    self.finish_preparing(ctx, chunk)?;
                }
                // The grant may have arrived, so the master must assume that the lease is held.
                Activity::Granting { since, primary, expires } if now - since >= timeout => {
                    state.activity = Activity::Leased { primary, expires };
                    self.answer_waiting_writers(ctx, chunk);
                }
                Activity::Revoking { expires, .. } if expires <= now => {
                    state.activity = Activity::Idle;
                }
                // The request or its reply may have been lost.
                Activity::Revoking { primary, .. } => {
                    let version = self.namespace.version_of(chunk);
                    ctx.send(primary, GfsMessage::Revoke(ChunkVersion { chunk, version }));
                }
                Activity::Idle
                | Activity::Preparing { .. }
                | Activity::Granting { .. }
                | Activity::Leased { .. }
                | Activity::Cloning { .. } => {}
            }
            self.start_next_activity(ctx, chunk)?;
        }
        Ok(())
    }

    /// A waiting clone goes before waiting writers. Otherwise a chunk that is written all the time
    /// would never be re-replicated.
    fn start_next_activity(&mut self, ctx: &mut Ctx<'_>, chunk: ChunkId) -> DiskResult {
        if let Some(state) = self.chunks.get_mut(&chunk)
            && matches!(state.activity, Activity::Idle)
            && state.clone_is_waiting
        {
            state.clone_is_waiting = false;
            // Other clones may have started while this one waited for the end of the lease.
            if self.is_below_clone_limit() && self.try_start_clone(ctx, chunk, None) {
                return Ok(());
            }
        }
        self.try_start_lease(ctx, chunk)
    }
}
