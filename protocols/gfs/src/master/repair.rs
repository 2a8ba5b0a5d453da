//! Re-replication, rebalancing and removal of excess replicas (sections 4.3 and 4.4). Chunks with
//! the fewest replicas are repaired first.

use std::time::Duration;

use seedbed_sim::{DiskResult, NodeId, VecSet};

use super::chunks::Activity;
use super::placement;
use super::{Ctx, Master};
use crate::bugs::Bug;
use crate::message::GfsMessage;
use crate::namespace::ChunkId;

/// The timeout of a clone, in heartbeat intervals.
const COPY_BEATS: u32 = 200;

/// The master rebalances when the replica counts of two chunkservers differ by this amount.
const REBALANCE_THRESHOLD: usize = 3;

pub(super) struct ActiveClone {
    chunk: ChunkId,
    since: Duration,
    target: NodeId,
}

impl Master {
    pub(super) fn repair(&mut self, ctx: &mut Ctx<'_>) -> DiskResult {
        let mut pending = self.copies().count();
        let limit = self.params.clones as usize;
        let goal = self.params.replicas as usize;
        let list: Vec<(usize, ChunkId)> = self.short.iter().copied().collect();
        for (have, chunk) in list {
            if have > goal {
                self.trim(ctx, chunk);
            } else if have > 0 && pending < limit && self.begin_clone(ctx, chunk, None) {
                pending += 1;
            }
        }
        if pending == 0 && self.short.is_empty() {
            self.balance(ctx);
        }
        self.check_clones(ctx);
        Ok(())
    }

    /// Starts cloning a chunk. Returns false if that is not possible now.
    pub(super) fn begin_clone(
        &mut self,
        ctx: &mut Ctx<'_>,
        chunk: ChunkId,
        target: Option<NodeId>,
    ) -> bool {
        let Some(state) = self.chunk_states.get(&chunk) else { return false };
        let holders = state.holders.clone();
        if holders.is_empty() {
            return false;
        }
        let racks: VecSet<u16> = holders.iter().filter_map(|host| ctx.zone_of(*host)).collect();
        let candidates = self.candidates(ctx, &holders);
        self.placed += 1;
        let chosen = placement::choose(&candidates, racks, 1, self.placed);
        let Some(target) = target.or(chosen.first().copied()) else { return false };
        // The chunk must not change during the clone. `wants_copy` keeps writers from delaying the
        // clone forever.
        if !self.try_quiesce(ctx, chunk) {
            if let Some(state) = self.chunk_states.get_mut(&chunk) {
                state.wants_copy = true;
            }
            return false;
        }
        let version = self.names.chunk(chunk).map_or(0, |it| it.version);
        let source = holders[self.placed as usize % holders.len()];
        let since = ctx.monotonic_clock();
        if let Some(state) = self.chunk_states.get_mut(&chunk) {
            state.work = Activity::Copies { since, target };
            self.at_work.insert(chunk);
        }
        if let Some(server) = self.servers.get_mut(&target) {
            server.coming += 1;
        }
        ctx.send(target, GfsMessage::Clone(chunk, version, source));
        true
    }

    pub(super) fn on_cloned(
        &mut self,
        ctx: &mut Ctx<'_>,
        from: NodeId,
        (chunk, version): (ChunkId, u64),
        is_whole: bool,
    ) -> DiskResult {
        let known = self.names.chunk(chunk).map_or(0, |it| it.version);
        if !self.end_copy(chunk, Some(from)) {
            return Ok(());
        }
        if is_whole && version == known {
            self.add_replica(chunk, from);
        }
        self.prepare(ctx, chunk)
    }

    /// Ends the chunk's clone. Returns false if no clone is in progress, or if the caller names a
    /// different target.
    fn end_copy(&mut self, chunk: ChunkId, to: Option<NodeId>) -> bool {
        let Some(state) = self.chunk_states.get_mut(&chunk) else { return false };
        let Activity::Copies { target, .. } = state.work else { return false };
        if to.is_some_and(|to| to != target) {
            return false;
        }
        state.work = Activity::Nothing;
        if let Some(server) = self.servers.get_mut(&target) {
            server.coming = server.coming.saturating_sub(1);
        }
        true
    }

    /// Cancels the clones to a failed chunkserver.
    pub(super) fn end_copies_to(&mut self, host: NodeId) {
        let there = self.copies().filter(|copy| copy.target == host);
        let ended: Vec<ChunkId> = there.map(|copy| copy.chunk).collect();
        for chunk in ended {
            self.end_copy(chunk, None);
        }
    }

    pub(super) fn copies(&self) -> impl Iterator<Item = ActiveClone> + '_ {
        self.at_work.iter().filter_map(|chunk| match self.chunk_states.get(chunk)?.work {
            Activity::Copies { since, target } => {
                Some(ActiveClone { chunk: *chunk, since, target })
            }
            _ => None,
        })
    }

    /// Resends requests for slow clones in case a message was lost, and cancels clones that time
    /// out.
    fn check_clones(&mut self, ctx: &mut Ctx<'_>) {
        let (now, beat) = (ctx.monotonic_clock(), self.params.heartbeat.duration());
        let mut expired = Vec::new();
        for ActiveClone { chunk, since, target } in self.copies() {
            let version = self.names.chunk(chunk).map_or(0, |it| it.version);
            if now - since >= COPY_BEATS * beat {
                expired.push(chunk);
            } else if now - since >= 2 * beat
                && let Some(source) = self.chunk_states[&chunk].holders.first()
            {
                ctx.send(target, GfsMessage::Clone(chunk, version, *source));
            }
        }
        for chunk in expired {
            self.end_copy(chunk, None);
        }
    }

    /// Deletes an excess replica from the fullest chunkserver.
    fn trim(&mut self, ctx: &mut Ctx<'_>, chunk: ChunkId) {
        if !self.try_quiesce(ctx, chunk) {
            return;
        }
        let version = self.names.chunk(chunk).map_or(0, |it| it.version);
        let Some(state) = self.chunk_states.get(&chunk) else { return };
        let load = |host: &&NodeId| self.servers.get(host).map_or(0, |it| it.chunks.len());
        let fullest = state.holders.iter().max_by_key(load).copied();
        ctx.note(|| format!("finds too many replicas of chunk {chunk}: {:?}", state.holders));
        // planted bug trims-by-room: deletes the chunk on all chunkservers but the first.
        if self.params.bug == Some(Bug::TrimsByRoom) {
            let all = self.servers.keys().copied().collect::<Vec<NodeId>>();
            for host in all.into_iter().skip(1) {
                self.lose_replica(chunk, host);
                ctx.send(host, GfsMessage::Discard(vec![(chunk, version)]));
            }
            return;
        }
        if let Some(host) = fullest {
            if let Some(server) = self.servers.get_mut(&host) {
                server.trimmed.insert(chunk, version);
            }
            self.lose_replica(chunk, host);
            ctx.send(host, GfsMessage::Discard(vec![(chunk, version)]));
        }
    }

    /// Clones a replica from the fullest chunkserver to the emptiest if their loads differ enough.
    /// `trim` later deletes the excess replica.
    fn balance(&mut self, ctx: &mut Ctx<'_>) {
        let load = |(_, server): &(&NodeId, &super::Server)| server.chunks.len();
        let (Some((_, full)), Some((empty, other))) =
            (self.servers.iter().max_by_key(load), self.servers.iter().min_by_key(load))
        else {
            return;
        };
        if full.chunks.len() < other.chunks.len() + REBALANCE_THRESHOLD {
            return;
        }
        let (target, there) = (*empty, other.chunks.clone());
        let moved = full.chunks.iter().copied().find(|chunk| !there.contains(chunk));
        if let Some(chunk) = moved {
            self.begin_clone(ctx, chunk, Some(target));
        }
    }
}
