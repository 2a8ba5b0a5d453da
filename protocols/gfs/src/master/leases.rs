//! Leases: for a limited time, one replica of a chunk orders its mutations (section 3.1).
//!
//! Each lease comes with a new chunk version, which reveals replicas that missed it (section 4.5).
//! Granting a lease takes three steps:
//!
//! 1. The replicas persist the new version.
//! 2. The master logs the version.
//! 3. The master appoints the primary.
//!
//! If the master logged first, a crash could make all replicas look stale. Each incarnation of the
//! master uses higher versions than the last, so an unlogged version is never reused.
//!
//! A replica may store the new version although its reply never arrives. It would then look current
//! but miss later mutations. The master therefore repeats step 1 with a higher version and without
//! that replica. As a result, only the replicas that take part in a lease have the lease's version.
//!
//! On the primary's clock, the lease starts when the primary replies in step 1. The lease therefore
//! expires on the primary before it expires on the master, regardless of message delays.

use std::time::Duration;

use seedbed_sim::{DiskResult, NodeId};

use super::chunks::{Activity, ChunkState, LeaseWaiter};
use super::placement::{self, Candidate};
use super::{Ctx, Master, safe_lease};
use crate::bugs::Bug;
use crate::message::{CallId, GfsMessage, Origin, Reply};
use crate::namespace::{Change, ChunkId};

/// The number of low bits in a version that count the versions within one master incarnation.
const VERSION_BITS: u32 = 20;

impl Master {
    /// Handles a write request: creates the chunk and grants a lease, where needed.
    pub(super) fn on_lease(
        &mut self,
        ctx: &mut Ctx<'_>,
        call: CallId,
        name: String,
        index: Option<u32>,
        failed: Option<u64>,
    ) -> DiskResult {
        let count = self.names.file(&name).map_or(0, <[ChunkId]>::len) as u32;
        let index = index.unwrap_or(count.saturating_sub(1));
        for _ in count..=index {
            let chunk = self.names.next_chunk();
            self.change(ctx, Change::Extend(name.clone(), chunk))?;
            let planned = self.plan(ctx);
            self.chunk_states.entry(chunk).or_default().planned = planned;
        }
        let chunks = self.names.file(&name).unwrap_or_default();
        let (mut chunk, count) = (chunks[index as usize], chunks.len() as u32);
        // Copy on write: the chunk is shared with a snapshot.
        if self.names.chunk(chunk).is_some_and(|it| it.files > 1) {
            let (old, new) = (chunk, self.names.next_chunk());
            self.change(ctx, Change::Part(name, index, new))?;
            let state = self.chunk_states.entry(new).or_default();
            state.origin = Some(old);
            let holders =
                self.chunk_states.get(&old).map(|it| it.holders.clone()).unwrap_or_default();
            self.chunk_states.entry(new).or_default().planned = holders;
            chunk = new;
        }
        let version = self.names.chunk(chunk).map_or(0, |it| it.version);
        let state = self.chunk_states.entry(chunk).or_default();
        state
            .waiting
            .retain(|waiting| (waiting.call.host, waiting.call.number) != (call.host, call.number));
        state.waiting.push(LeaseWaiter { call, index, count });
        self.at_work.insert(chunk);
        if let Activity::Leased { primary, until } = state.work {
            if failed == Some(version) {
                state.work = Activity::Revokes { primary, until };
                ctx.send(primary, GfsMessage::Revoke(chunk, version));
                return Ok(());
            }
            if until > ctx.monotonic_clock() {
                self.answer_waiting(ctx, chunk);
                return Ok(());
            }
        }
        self.prepare(ctx, chunk)
    }

    /// Chooses the chunkservers for a new chunk.
    fn plan(&mut self, ctx: &Ctx<'_>) -> Vec<NodeId> {
        self.placed += 1;
        let candidates = self.candidates(ctx, &[]);
        let count = self.params.replicas as usize;
        // Right after boot, some chunkservers have not reported yet.
        if candidates.len() < count && ctx.monotonic_clock() < self.params.dead_after.duration() {
            return Vec::new();
        }
        placement::choose(&candidates, Default::default(), count, self.placed)
    }

    pub(super) fn candidates(&self, ctx: &Ctx<'_>, without: &[NodeId]) -> Vec<Candidate> {
        let others = self.servers.iter().filter(|(host, _)| !without.contains(host));
        let candidate = |(host, server): (&NodeId, &super::Server)| Candidate {
            host: *host,
            rack: ctx.zone_of(*host),
            load: server.chunks.len() as u64 + server.coming,
        };
        others.map(candidate).collect()
    }

    /// Starts a version change if clients are waiting and the chunk is idle.
    pub(super) fn prepare(&mut self, ctx: &mut Ctx<'_>, chunk: ChunkId) -> DiskResult {
        let now = ctx.monotonic_clock();
        let (before, quiet) =
            (self.names.chunk(chunk).map_or(0, |it| it.version), self.quiet_until);
        let plan_again = self
            .chunk_states
            .get(&chunk)
            .is_some_and(|it| before == 0 && it.origin.is_none() && it.planned.is_empty());
        if plan_again {
            let planned = self.plan(ctx);
            self.chunk_states.entry(chunk).or_default().planned = planned;
        }
        let Some(state) = self.chunk_states.get_mut(&chunk) else { return Ok(()) };
        let is_free = match state.work {
            Activity::Nothing => before == 0 || now >= quiet,
            Activity::Leased { until, .. } | Activity::Revokes { until, .. } => now >= until,
            Activity::Prepares { .. } | Activity::Grants { .. } | Activity::Copies { .. } => false,
        };
        let is_new = before == 0;
        let hosts = if is_new { state.planned.clone() } else { state.holders.clone() };
        if !is_free || hosts.is_empty() || state.waiting.is_empty() {
            return Ok(());
        }
        let origin = match state.origin {
            _ if !is_new => None,
            Some(other) => Some(Origin::CopyOf(other)),
            None => Some(Origin::Empty),
        };
        self.offer_version(ctx, chunk, hosts, origin)
    }

    /// Asks `hosts` to move to the next version.
    fn offer_version(
        &mut self,
        ctx: &mut Ctx<'_>,
        chunk: ChunkId,
        hosts: Vec<NodeId>,
        origin: Option<Origin>,
    ) -> DiskResult {
        let before = self.names.chunk(chunk).map_or(0, |it| it.version);
        let Some(state) = self.chunk_states.get_mut(&chunk) else { return Ok(()) };
        let missing = hosts.iter().copied().collect();
        state.work =
            Activity::Prepares { since: ctx.monotonic_clock(), missing, ready: Vec::new() };
        self.at_work.insert(chunk);
        let lowest = u64::from(ctx.incarnation()) << VERSION_BITS;
        // planted bug version-kept
        let is_kept = self.params.bug == Some(Bug::VersionKept) && before > 0;
        let version = if is_kept { before } else { (state.offered.max(before) + 1).max(lowest) };
        state.offered = version;
        ctx.note(|| format!("asks {hosts:?} to move chunk {chunk} to version {version}"));
        // planted bug version-logged-first. A new chunk has no data to lose.
        if self.params.bug == Some(Bug::VersionLoggedFirst) && before > 0 {
            self.change(ctx, Change::Version(chunk, version))?;
        }
        for host in hosts {
            self.log.send_when_durable(
                ctx,
                &self.params,
                host,
                GfsMessage::Prepare(chunk, version, origin),
            );
        }
        Ok(())
    }

    pub(super) fn on_prepared(
        &mut self,
        ctx: &mut Ctx<'_>,
        from: NodeId,
        (chunk, version): (ChunkId, u64),
        is_ready: bool,
        at: Duration,
    ) -> DiskResult {
        let Some(state) = self.chunk_states.get_mut(&chunk) else { return Ok(()) };
        let Activity::Prepares { missing, ready, .. } = &mut state.work else { return Ok(()) };
        if version != state.offered || !missing.remove(&from) {
            return Ok(());
        }
        if is_ready {
            ready.push((from, at));
        }
        if missing.is_empty() {
            return self.grant(ctx, chunk);
        }
        Ok(())
    }

    /// Grants the lease to the first ready replica. If some replicas did not reply, retries without
    /// them.
    fn grant(&mut self, ctx: &mut Ctx<'_>, chunk: ChunkId) -> DiskResult {
        let Some(state) = self.chunk_states.get_mut(&chunk) else { return Ok(()) };
        let version = state.offered;
        let Activity::Prepares { ready, missing, .. } = std::mem::take(&mut state.work) else {
            return Ok(());
        };
        let hosts: Vec<NodeId> = ready.iter().map(|(host, _)| *host).collect();
        let Some((primary, at)) = ready.first().copied() else {
            // No replica is ready. A new chunk will be placed again.
            state.planned.clear();
            return Ok(());
        };
        if !missing.is_empty() && self.params.bug != Some(Bug::VersionKept) {
            return self.offer_version(ctx, chunk, hosts, None);
        }
        let now = ctx.monotonic_clock();
        let until = now + safe_lease(&self.params);
        state.work = Activity::Grants { since: now, primary, until };
        self.change(ctx, Change::Version(chunk, version))?;
        self.set_replicas(chunk, hosts.clone());
        ctx.note(|| format!("grants {primary} a lease on chunk {chunk} with replicas {hosts:?}"));
        let secondaries = hosts.into_iter().filter(|host| *host != primary).collect();
        let grant = GfsMessage::Grant(chunk, version, at, secondaries);
        self.log.send_when_durable(ctx, &self.params, primary, grant);
        Ok(())
    }

    pub(super) fn on_granted(
        &mut self,
        ctx: &mut Ctx<'_>,
        from: NodeId,
        chunk: ChunkId,
        version: u64,
    ) -> DiskResult {
        let known = self.names.chunk(chunk).map_or(0, |it| it.version);
        let Some(state) = self.chunk_states.get_mut(&chunk) else { return Ok(()) };
        if let Activity::Grants { primary, until, .. } = state.work
            && (primary, known) == (from, version)
        {
            state.work = Activity::Leased { primary, until };
            self.answer_waiting(ctx, chunk);
        }
        Ok(())
    }

    pub(super) fn on_revoked(
        &mut self,
        ctx: &mut Ctx<'_>,
        from: NodeId,
        chunk: ChunkId,
        version: u64,
    ) -> DiskResult {
        let known = self.names.chunk(chunk).map_or(0, |it| it.version);
        let Some(state) = self.chunk_states.get_mut(&chunk) else { return Ok(()) };
        if let Activity::Revokes { primary, .. } = state.work
            && (primary, known) == (from, version)
        {
            state.work = Activity::Nothing;
            return self.advance(ctx, chunk);
        }
        Ok(())
    }

    /// Starts a pending clone if the chunk is idle, or else tries to start the next lease.
    fn advance(&mut self, ctx: &mut Ctx<'_>, chunk: ChunkId) -> DiskResult {
        let wants_copy = match self.chunk_states.get_mut(&chunk) {
            Some(state) if matches!(state.work, Activity::Nothing) => {
                std::mem::take(&mut state.wants_copy)
            }
            _ => false,
        };
        if wants_copy && self.begin_clone(ctx, chunk, None) {
            return Ok(());
        }
        self.prepare(ctx, chunk)
    }

    fn answer_waiting(&mut self, ctx: &mut Ctx<'_>, chunk: ChunkId) {
        let waiting = match self.chunk_states.get_mut(&chunk) {
            Some(state) => std::mem::take(&mut state.waiting),
            None => return,
        };
        for LeaseWaiter { call, index, count } in waiting {
            let place = self.locate(chunk, index, count);
            self.reply(ctx, call, Reply::Place(place));
        }
    }

    /// Returns whether the chunk is idle. If it is leased, starts revoking the lease.
    pub(super) fn try_quiesce(&mut self, ctx: &mut Ctx<'_>, chunk: ChunkId) -> bool {
        let version = self.names.chunk(chunk).map_or(0, |it| it.version);
        let (now, quiet) = (ctx.monotonic_clock(), self.quiet_until);
        let Some(state) = self.chunk_states.get_mut(&chunk) else { return true };
        match state.work {
            Activity::Nothing => now >= quiet,
            Activity::Leased { primary, until } if until > now => {
                state.work = Activity::Revokes { primary, until };
                self.at_work.insert(chunk);
                ctx.send(primary, GfsMessage::Revoke(chunk, version));
                false
            }
            Activity::Revokes { until, .. } | Activity::Leased { until, .. } if until <= now => {
                state.work = Activity::Nothing;
                true
            }
            Activity::Revokes { .. }
            | Activity::Leased { .. }
            | Activity::Prepares { .. }
            | Activity::Grants { .. }
            | Activity::Copies { .. } => false,
        }
    }

    /// Handles timeouts of version changes, grants and revocations.
    pub(super) fn check_leases(&mut self, ctx: &mut Ctx<'_>) -> DiskResult {
        let (now, timeout) = (ctx.monotonic_clock(), self.params.answer_timeout.duration());
        let chunk_states = &self.chunk_states;
        self.at_work.retain(|chunk| chunk_states.get(chunk).is_some_and(ChunkState::is_busy));
        for chunk in self.at_work.clone() {
            let version = self.names.chunk(chunk).map_or(0, |it| it.version);
            let Some(state) = self.chunk_states.get_mut(&chunk) else { continue };
            match &state.work {
                Activity::Prepares { since, .. } if now - *since >= timeout => {
                    self.grant(ctx, chunk)?;
                }
                // The grant may have arrived, so assume that the lease is held.
                Activity::Grants { since, primary, until } if now - *since >= timeout => {
                    state.work = Activity::Leased { primary: *primary, until: *until };
                    self.answer_waiting(ctx, chunk);
                }
                Activity::Revokes { primary, until } if *until > now => {
                    ctx.send(*primary, GfsMessage::Revoke(chunk, version));
                }
                Activity::Revokes { .. } => state.work = Activity::Nothing,
                _ => {}
            }
            self.advance(ctx, chunk)?;
        }
        Ok(())
    }

    /// Extends the requested leases that are still valid, and returns them.
    pub(super) fn extend_leases(
        &mut self,
        ctx: &Ctx<'_>,
        host: NodeId,
        wanted: Vec<(ChunkId, u64)>,
    ) -> Vec<(ChunkId, u64)> {
        let now = ctx.monotonic_clock();
        let names = &self.names;
        let mut extended = Vec::new();
        for (chunk, version) in wanted {
            let is_current = names.chunk(chunk).is_some_and(|it| it.version == version);
            if let Some(state) = self.chunk_states.get_mut(&chunk)
                && let Activity::Leased { primary, until } = &mut state.work
                && is_current
                && *primary == host
                && *until > now
            {
                *until = now + safe_lease(&self.params);
                extended.push((chunk, version));
            }
        }
        extended
    }
}
