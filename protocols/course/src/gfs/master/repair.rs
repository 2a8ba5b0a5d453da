//! Re-replication, rebalancing and removal of excess replicas (section 4.3).

use std::time::Duration;

use seedbed_common::{planted, words};
use seedbed_sim::{DiskResult, NodeId, VecMap, VecSet};

use super::Master;
use super::chunks::{Activity, RepairEntry};
use crate::gfs::bugs::Bug;
use crate::gfs::message::{ChunkVersion, GfsMessage};
use crate::gfs::namespace::{ChunkId, Version};
use crate::gfs::node::Ctx;

/// After this number of heartbeat intervals, the master repeats its request for a clone.
const CLONE_RESEND_HEARTBEATS: u32 = 2;

/// After this number of heartbeat intervals, the master cancels a clone.
const CLONE_TIMEOUT_HEARTBEATS: u32 = 200;

/// After its boot, the master waits at most this multiple of `dead_after` for the full report of a
/// live chunkserver. One that can only send never hears the request.
const REPORT_WAIT_FACTOR: u32 = 4;

/// The master rebalances when the replica counts of two chunkservers differ by this amount.
const REBALANCE_THRESHOLD: usize = 3;

/// A clone in progress.
#[derive(Clone, Copy)]
pub(super) struct ActiveClone {
    chunk: ChunkId,
    since: Duration,
    source: NodeId,
    target: NodeId,
}

impl Master {
    /// Moves every chunk towards the replication goal.
    pub(super) fn repair(&mut self, ctx: &mut Ctx<'_>) {
        // The replicas that seem to be missing may be on a chunkserver that has not reported yet.
        if self.awaits_first_reports(ctx) {
            return;
        }
        let goal = self.params.replicas as usize;
        let mut active_clones = self.clones().count();
        // Section 4.3: a chunk that has lost two replicas goes before a chunk that has lost one.
        let queue: Vec<RepairEntry> = self.repair_queue.iter().copied().collect();
        let mut to_probe = VecSet::new();
        for RepairEntry { replica_count, chunk } in queue {
            if replica_count > goal {
                // A very late heartbeat may list a replica that is gone. If the master relied on
                // that one, it could delete the last real replica as excess.
                if self.unconfirmed_replicas(chunk).next().is_some() {
                    to_probe.extend(self.unconfirmed_replicas(chunk));
                } else {
                    self.trim_excess_replica(ctx, chunk);
                }
                continue;
            }
            // Section 4.3: the limit keeps cloning from crowding out the clients' traffic.
            let is_below_limit = active_clones < self.params.clones as usize;
            planted!(self, ClonesUnlimited => let is_below_limit = true);
            if replica_count > 0 && is_below_limit && self.try_start_clone(ctx, chunk, None) {
                active_clones += 1;
            }
        }
        for &host in to_probe.iter() {
            ctx.send(host, GfsMessage::Probe { boot: ctx.incarnation() });
        }
        if active_clones == 0 && self.repair_queue.is_empty() {
            self.rebalance(ctx);
        }
        self.check_clones(ctx);
    }

    fn awaits_first_reports(&self, ctx: &Ctx<'_>) -> bool {
        let longest_wait = REPORT_WAIT_FACTOR * self.params.dead_after.duration();
        let may_wait = ctx.monotonic_clock() - self.booted_at < longest_wait;
        self.has_just_booted(ctx)
            || (may_wait && self.chunkservers.values().any(|server| !server.has_reported))
    }

    /// Starts cloning a chunk to `target`, or else to the best chunkserver. Returns false if that
    /// is not possible now. The caller must have checked the cluster's limit on clones.
    pub(super) fn try_start_clone(
        &mut self,
        ctx: &mut Ctx<'_>,
        chunk: ChunkId,
        target: Option<NodeId>,
    ) -> bool {
        let replicas = self.replicas_of(chunk).to_vec();
        let busy = self.servers_at_clone_limit();
        if replicas.iter().all(|host| busy.contains(host)) {
            return false;
        }
        let best_target = self.place_clone(ctx, &replicas, &busy);
        let Some(target) = target.or(best_target).filter(|host| !busy.contains(host)) else {
            return false;
        };
        let source = self.pick_source(chunk, &busy).expect("a replica is not busy");

        // The primary does not know the new replica, which would miss mutations and still have the
        // current version. The lease must therefore end first.
        let is_idle = self.try_quiesce(ctx, chunk);
        let state = self.chunks.get_mut(&chunk).expect("the chunk has replicas");
        if !is_idle {
            state.clone_is_waiting = true;
            return false;
        }
        assert!(
            matches!(state.activity, Activity::Idle),
            "chunk {chunk} must be idle to be cloned"
        );
        state.activity = Activity::Cloning { since: ctx.monotonic_clock(), source, target };
        self.busy_chunks.insert(chunk);
        if let Some(chunkserver) = self.chunkservers.get_mut(&target) {
            chunkserver.incoming_clones += 1;
        }
        assert!(
            self.clones().count() <= self.params.clones as usize,
            "the number of concurrent clones must not exceed `clones`"
        );

        // Section 4.3: the target copies directly from a replica.
        let version = self.namespace.version_of(chunk);
        ctx.send(target, GfsMessage::Clone { chunk, version, source });
        true
    }

    /// The replica to copy from. Those that are not `busy` take turns.
    fn pick_source(&self, chunk: ChunkId, busy: &VecSet<NodeId>) -> Option<NodeId> {
        let replicas = self.replicas_of(chunk);
        let first = self.placements.checked_rem(replicas.len() as u64)? as usize;
        let (earlier, later) = replicas.split_at(first);
        later.iter().chain(earlier).copied().find(|host| !busy.contains(host))
    }

    /// Section 4.3: clones are also limited for each chunkserver. They occupy the disk and the link
    /// of their source as much as those of their target, so both count.
    fn servers_at_clone_limit(&self) -> VecSet<NodeId> {
        let mut counts: VecMap<NodeId, u32> = VecMap::new();
        for ActiveClone { source, target, .. } in self.clones() {
            for host in [source, target] {
                *counts.entry(host).or_default() += 1;
            }
        }
        let limit = self.params.clones_per_server;
        assert!(
            counts.values().all(|count| *count <= limit),
            "the clones of a chunkserver must not exceed `clones_per_server`"
        );
        counts.iter().filter(|(_, count)| **count == limit).map(|(host, _)| *host).collect()
    }

    pub(super) fn on_cloned(
        &mut self,
        ctx: &mut Ctx<'_>,
        from: NodeId,
        chunk: ChunkId,
        version: Version,
        succeeded: bool,
    ) -> DiskResult {
        // The master may have cancelled this clone. A heartbeat will then report the replica.
        let is_awaited = self.chunks.get(&chunk).is_some_and(
            |state| matches!(state.activity, Activity::Cloning { target, .. } if target == from),
        );
        if !is_awaited {
            return Ok(());
        }
        self.end_clone(chunk);
        if succeeded && version == self.namespace.version_of(chunk) {
            self.add_replica(chunk, from);
            // An earlier order to delete does not apply to this new replica.
            if let Some(state) = self.chunks.get_mut(&chunk) {
                state.trimmed.remove(&from);
            }
        }
        // Writers have waited for the clone.
        self.try_start_lease(ctx, chunk)
    }

    pub(super) fn end_clone(&mut self, chunk: ChunkId) {
        let state = self.chunks.get_mut(&chunk).expect("the chunk is being cloned");
        let Activity::Cloning { target, .. } = std::mem::take(&mut state.activity) else {
            unreachable!("chunk {chunk} has no clone to end");
        };
        if let Some(chunkserver) = self.chunkservers.get_mut(&target) {
            chunkserver.incoming_clones = chunkserver.incoming_clones.saturating_sub(1);
        }
    }

    /// Cancels the clones to a failed chunkserver.
    pub(super) fn cancel_clones_to(&mut self, host: NodeId) {
        let clones_to_host = self.clones().filter(|clone| clone.target == host);
        let chunks: Vec<ChunkId> = clones_to_host.map(|clone| clone.chunk).collect();
        for chunk in chunks {
            self.end_clone(chunk);
        }
    }

    pub(super) fn clones(&self) -> impl Iterator<Item = ActiveClone> + '_ {
        self.busy_chunks.iter().filter_map(|&chunk| match self.chunks.get(&chunk)?.activity {
            Activity::Cloning { since, source, target } => {
                Some(ActiveClone { chunk, since, source, target })
            }
            _ => None,
        })
    }

    pub(super) fn is_below_clone_limit(&self) -> bool {
        self.clones().count() < self.params.clones as usize
    }

    /// Handles the timeouts of clones, and speeds up those that block writers.
    fn check_clones(&mut self, ctx: &mut Ctx<'_>) {
        let now = ctx.monotonic_clock();
        let interval = self.params.heartbeat.duration();
        let mut timed_out = Vec::new();
        let clones: Vec<ActiveClone> = self.clones().collect();
        for clone in clones {
            let ActiveClone { chunk, since, target, .. } = clone;
            if now - since >= CLONE_TIMEOUT_HEARTBEATS * interval {
                timed_out.push(chunk);
            } else if now - since >= CLONE_RESEND_HEARTBEATS * interval {
                self.repeat_clone_request(ctx, clone);
            }

            // Section 4.3: a chunk that blocks a client has priority. A throttled clone of a large
            // chunk would block its writers for minutes.
            let has_writers =
                self.chunks.get(&chunk).is_some_and(|state| !state.waiting_writers.is_empty());
            if has_writers && self.params.clone_rate.is_some() {
                ctx.send(target, GfsMessage::Unthrottle(chunk));
            }
        }
        for chunk in timed_out {
            self.end_clone(chunk);
        }
    }

    /// A message may have been lost, or the source may have died. A source that still has its
    /// replica stays, because the clone counts against its limit.
    fn repeat_clone_request(&mut self, ctx: &mut Ctx<'_>, clone: ActiveClone) {
        let ActiveClone { chunk, since, mut source, target } = clone;
        if !self.replicas_of(chunk).contains(&source) {
            let mut unsuitable = self.servers_at_clone_limit();
            unsuitable.insert(target);
            let Some(other) = self.pick_source(chunk, &unsuitable) else { return };
            source = other;
            let state = self.chunks.get_mut(&chunk).expect("the chunk is being cloned");
            state.activity = Activity::Cloning { since, source, target };
        }
        let version = self.namespace.version_of(chunk);
        ctx.send(target, GfsMessage::Clone { chunk, version, source });
    }

    /// Deletes one replica of a chunk that has too many.
    fn trim_excess_replica(&mut self, ctx: &mut Ctx<'_>, chunk: ChunkId) {
        // A primary needs all its secondaries, so the lease must end first.
        if !self.try_quiesce(ctx, chunk) {
            return;
        }
        let Some(state) = self.chunks.get(&chunk) else { return };
        assert!(
            state.replicas.len() > self.params.replicas as usize,
            "chunk {chunk} must keep its replication goal"
        );
        let version = self.namespace.version_of(chunk);
        ctx.note(|| {
            format!("finds too many replicas of chunk {chunk}: {}", words::list(&state.replicas))
        });
        planted!(self, TrimsByRoom => return self.discard_on_all_but_one_host(ctx, chunk, version));

        // Section 4.3: the fullest chunkserver loses its replica, which evens out the disk usage.
        let load =
            |host: &NodeId| self.chunkservers.get(host).map_or(0, |server| server.chunks.len());
        // A replica that was trimmed earlier goes first, because it may be gone already.
        let rank = |host: &NodeId| (state.was_trimmed(*host, version), load(host));
        let Some(victim) = state.replicas.iter().copied().max_by_key(rank) else { return };
        if let Some(state) = self.chunks.get_mut(&chunk) {
            state.trimmed.insert(victim, version);
        }
        self.discard_replica(ctx, victim, ChunkVersion { chunk, version });
    }

    /// Forgets a replica, and tells its chunkserver to delete it.
    pub(crate) fn discard_replica(
        &mut self,
        ctx: &mut Ctx<'_>,
        host: NodeId,
        replica: ChunkVersion,
    ) {
        self.forget_replica(replica.chunk, host);
        if let Some(chunkserver) = self.chunkservers.get(&host) {
            ctx.send(host, GfsMessage::Discard(vec![replica], chunkserver.latest_id));
        }
    }

    /// Section 4.3: moves one replica at a time from the fullest chunkserver to the emptiest, so a
    /// new chunkserver fills up gradually. The clone makes one replica too many, and
    /// `trim_excess_replica` completes the move.
    fn rebalance(&mut self, ctx: &mut Ctx<'_>) {
        let fullest = self.chunkservers.values().max_by_key(|server| server.chunks.len());
        let emptiest = self.chunkservers.iter().min_by_key(|(_, server)| server.chunks.len());
        let (Some(fullest), Some((&target, emptiest))) = (fullest, emptiest) else { return };
        if fullest.chunks.len() < emptiest.chunks.len() + REBALANCE_THRESHOLD {
            return;
        }
        let movable = fullest.chunks.iter().copied().find(|chunk| !emptiest.chunks.contains(chunk));
        if let Some(chunk) = movable
            && self.is_below_clone_limit()
        {
            self.try_start_clone(ctx, chunk, Some(target));
        }
    }
}
