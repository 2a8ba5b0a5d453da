//! Mutations: the client pushes data, the primary orders, and the secondaries apply. The steps are
//! those of section 3.1.

use std::collections::VecDeque;
use std::time::Duration;

use seedbed_common::{Content, planted};
use seedbed_mapreduce::directory::extents::LOWEST_SERIAL;
use seedbed_sim::{DiskResult, NodeId, VecMap, VecSet};
use serde::Serialize;

use super::{Chunkserver, path_of};
use crate::gfs::bugs::Bug;
use crate::gfs::message::{CallId, GfsMessage, Mutation, Outcome, Piece};
use crate::gfs::namespace::{ChunkId, Version};
use crate::gfs::node::{Ctx, GfsTimer};

/// How many times the primary sends a mutation to a secondary before giving up.
const SEND_ATTEMPTS: u32 = 3;

/// The capacity of a [`RecentCalls`].
const RECENT_CALLS: usize = 1_000;

/// A value for each recent mutation. When it is full, the oldest entry is evicted.
#[derive(Debug)]
pub(super) struct RecentCalls<T> {
    values: VecMap<CallId, T>,
    oldest_first: VecDeque<CallId>,
}

impl<T> RecentCalls<T> {
    pub(super) fn new() -> Self {
        RecentCalls { values: VecMap::new(), oldest_first: VecDeque::new() }
    }

    fn insert(&mut self, call: CallId, value: T) {
        if self.values.insert(call, value).is_none() {
            self.oldest_first.push_back(call);
        }
        if self.oldest_first.len() > RECENT_CALLS
            && let Some(oldest) = self.oldest_first.pop_front()
        {
            self.values.remove(&oldest);
        }
        assert_eq!(self.values.len(), self.oldest_first.len(), "each value can be evicted");
    }

    fn get(&self, call: CallId) -> Option<&T> {
        self.values.get(&call)
    }

    fn get_or_default(&mut self, call: CallId) -> &mut T
    where
        T: Default,
    {
        if !self.values.contains_key(&call) {
            self.insert(call, T::default());
        }
        self.values.get_mut(&call).expect("inserted above")
    }
}

/// The pushed data of one mutation.
#[derive(Debug, Default)]
pub(super) struct PushBuffer {
    /// The complete data, once all pieces have arrived.
    complete: Option<Content>,
    /// Until then, the pieces by offset.
    pieces: VecMap<u64, Content>,
}

impl PushBuffer {
    fn complete(&self) -> Option<&Content> {
        self.complete.as_ref()
    }

    /// Stores a piece. Returns false for a duplicate.
    fn add(&mut self, piece: &Piece) -> bool {
        if self.complete.is_some() || self.pieces.contains_key(&piece.offset) {
            return false;
        }
        self.pieces.insert(piece.offset, piece.content.clone());
        let received: u64 = self.pieces.values().map(Content::len).sum();
        if received >= piece.total_len {
            let pieces: Vec<Content> = std::mem::take(&mut self.pieces).into_values().collect();
            self.complete = Some(Content::joined(&pieces));
        }
        true
    }
}

/// A mutation that the primary has applied but not yet acknowledged.
#[derive(Debug, Serialize)]
pub(super) struct PendingMutation {
    /// The replicas that have not confirmed. Includes the primary until its own write is durable.
    awaited: VecSet<NodeId>,
    since: Duration,
    #[serde(skip)]
    mutation: Mutation,
}

/// On every replica.
impl Chunkserver {
    /// Step 3: buffers pushed data. The chunk does not change yet.
    pub(super) fn on_push(
        &mut self,
        ctx: &mut Ctx<'_>,
        call: CallId,
        piece: Piece,
        mut chain: Vec<NodeId>,
    ) {
        let buffer = self.pushed_data.get_or_default(call);
        let is_new_piece = buffer.add(&piece);
        // A retransmission is acknowledged once more, because the first reply may have been lost.
        let must_acknowledge = buffer.complete().is_some() && (is_new_piece || piece.is_last());

        // Section 3.2: each piece is forwarded at once, so the transfers along the chain overlap.
        if !chain.is_empty() {
            let next = chain.remove(0);
            ctx.send(next, GfsMessage::Push { call, piece, chain });
        }
        if must_acknowledge {
            ctx.send(call.client, GfsMessage::PushReply { call });
        }
    }

    /// Writes a mutation to the replica, without syncing. Returns false if the replica or the
    /// pushed data is missing.
    fn apply(&mut self, ctx: &mut Ctx<'_>, mutation: Mutation) -> DiskResult<bool> {
        let Mutation { data, chunk, offset, serial, is_padding, .. } = mutation;
        let Some(replica) = self.replicas.get_mut(&chunk) else { return Ok(false) };
        let path = path_of(chunk);
        if is_padding {
            // A gap reads as zeros, so writing the last byte pads the whole chunk.
            let chunk_size = self.params.chunk.0;
            if replica.file.len() < chunk_size {
                let zero: Content = vec![0].into();
                replica.file.write(&mut ctx.disk(), &path, chunk_size - 1, &zero, LOWEST_SERIAL)?;
            }
            return Ok(true);
        }
        let Some(content) = self.pushed_data.get(data).and_then(PushBuffer::complete) else {
            return Ok(false);
        };
        // The paper's secondaries apply mutations in serial number order. Here the file keeps the
        // higher serial number where mutations overlap, which gives the same content in any order.
        replica.file.write(&mut ctx.disk(), &path, offset, content, serial)?;
        Ok(true)
    }
}

/// On a secondary.
impl Chunkserver {
    /// Steps 5 and 6: applies a mutation at the offset that the primary chose, and replies once it
    /// is durable.
    pub(super) fn on_apply(
        &mut self,
        ctx: &mut Ctx<'_>,
        primary: NodeId,
        mutation: Mutation,
    ) -> DiskResult {
        let call = mutation.call;
        let is_duplicate = self.finished_mutations.get(call).is_some();
        let succeeded = is_duplicate || self.apply_if_current(ctx, mutation)?;
        ctx.sync();
        ctx.send(primary, GfsMessage::ApplyReply { call, succeeded });
        Ok(())
    }

    fn apply_if_current(&mut self, ctx: &mut Ctx<'_>, mutation: Mutation) -> DiskResult<bool> {
        // Section 4.5: the versions differ if this replica is stale, or if the sender is a former
        // primary. Like a term in Raft, the version keeps a former primary from writing.
        let replica = self.replicas.get(&mutation.chunk);
        let is_current = replica.is_some_and(|replica| replica.version() == mutation.version);
        planted!(self, VersionNotCompared => let is_current = true);
        if !is_current || !self.apply(ctx, mutation)? {
            return Ok(false);
        }
        self.finished_mutations.insert(mutation.call, Outcome::WrittenAt(mutation.offset));
        Ok(true)
    }
}

/// On the primary.
impl Chunkserver {
    /// Step 4: assigns a mutation its offset and serial number. `offset` is `None` for an append.
    pub(super) fn on_write_request(
        &mut self,
        ctx: &mut Ctx<'_>,
        call: CallId,
        data: CallId,
        chunk: ChunkId,
        version: Version,
        offset: Option<u64>,
    ) -> DiskResult {
        // A resent request must not be applied again. It gets the same reply, now or later.
        if let Some(&outcome) = self.finished_mutations.get(call) {
            ctx.send(call.client, GfsMessage::WriteReply { call, outcome });
            return Ok(());
        }
        if self.pending_mutations.contains_key(&call) {
            return Ok(());
        }

        // Only the holder of a valid lease may order mutations.
        let now = ctx.monotonic_clock();
        let replica = self.replicas.get_mut(&chunk);
        let Some(replica) = replica.filter(|replica| replica.is_primary(version, now)) else {
            ctx.send(call.client, GfsMessage::WriteReply { call, outcome: Outcome::NotPrimary });
            return Ok(());
        };
        // The buffer may have evicted the data.
        let Some(content) = self.pushed_data.get(data).and_then(PushBuffer::complete) else {
            ctx.send(call.client, GfsMessage::WriteReply { call, outcome: Outcome::Failed });
            return Ok(());
        };

        // Section 3.3: a record goes to the end of the primary's replica, so concurrent appends
        // never overlap. If it does not fit there, all replicas pad the chunk instead.
        let end = replica.file.len();
        let is_append = offset.is_none();
        let is_padding = is_append && end + content.len() > self.params.chunk.0;
        let offset = offset.unwrap_or(end);

        // Consecutive serial numbers define the one order of mutations that all replicas follow.
        let lease = replica.lease.as_mut().expect("a primary has a lease");
        lease.last_serial += 1;
        lease.was_used = true;
        let serial = lease.last_serial;
        let secondaries = lease.secondaries.clone();
        let mutation = Mutation { call, data, chunk, version, offset, serial, is_padding };
        self.replicate(ctx, mutation, secondaries)
    }

    /// Step 5: applies a mutation locally, and forwards it to all secondaries.
    fn replicate(
        &mut self,
        ctx: &mut Ctx<'_>,
        mutation: Mutation,
        secondaries: Vec<NodeId>,
    ) -> DiskResult {
        let is_applied = self.apply(ctx, mutation)?;
        assert!(is_applied, "the primary must have the replica and the data of its own mutation");
        for secondary in &secondaries {
            ctx.send(*secondary, GfsMessage::Apply(Box::new(mutation)));
        }

        // Unlike Raft, GFS waits for every replica instead of a majority. A read can therefore go
        // to any single replica.
        let mut awaited: VecSet<NodeId> = secondaries.into_iter().collect();
        planted!(self, PrimaryAlone => awaited.clear());
        awaited.insert(ctx.me());
        let call = mutation.call;
        let since = ctx.monotonic_clock();
        let pending = PendingMutation { awaited, since, mutation };
        let replaced = self.pending_mutations.insert(call, pending);
        assert!(replaced.is_none(), "a primary must not order a pending mutation again");
        ctx.set_timer(GfsTimer::Mutations, self.params.answer_timeout.duration() / SEND_ATTEMPTS);

        // The sync comes after the sends above, so that all replicas write in parallel.
        ctx.sync();
        ctx.send(ctx.me(), GfsMessage::Durable { call });
        Ok(())
    }

    /// Step 7: the mutation is durable on `replica`. If that was the last one, it has succeeded.
    pub(super) fn on_confirmed(&mut self, ctx: &mut Ctx<'_>, replica: NodeId, call: CallId) {
        let Some(pending) = self.pending_mutations.get_mut(&call) else { return };
        pending.awaited.remove(&replica);
        if !pending.awaited.is_empty() {
            return;
        }
        let Mutation { chunk, version, offset, is_padding, .. } = pending.mutation;

        // If the lease has ended, the master may have had the chunk cloned without this mutation.
        let now = ctx.monotonic_clock();
        let is_still_primary =
            self.replicas.get(&chunk).is_some_and(|own| own.is_primary(version, now));
        planted!(self, VersionNotCompared => let is_still_primary = true);

        let outcome = if !is_still_primary {
            Outcome::Failed
        } else if is_padding {
            Outcome::ChunkFull
        } else {
            Outcome::WrittenAt(offset)
        };
        self.finish_mutation(ctx, call, outcome);
    }

    /// Step 7: an error at any replica fails the mutation. The other replicas keep it, so the
    /// region is *inconsistent* (section 2.7.1).
    pub(super) fn on_secondary_failed(&mut self, ctx: &mut Ctx<'_>, call: CallId) {
        if self.pending_mutations.contains_key(&call) {
            self.finish_mutation(ctx, call, Outcome::Failed);
        }
    }

    fn finish_mutation(&mut self, ctx: &mut Ctx<'_>, call: CallId, outcome: Outcome) {
        let pending = self.pending_mutations.remove(&call);
        assert!(pending.is_some(), "only a pending mutation can finish");
        self.finished_mutations.insert(call, outcome);
        ctx.send(call.client, GfsMessage::WriteReply { call, outcome });
    }

    /// Fails the mutations that have timed out, and resends the others in case a message was lost.
    pub(super) fn check_pending_mutations(&mut self, ctx: &mut Ctx<'_>) {
        let now = ctx.monotonic_clock();
        let timeout = self.params.answer_timeout.duration();
        let mut timed_out = Vec::new();
        for (call, pending) in self.pending_mutations.iter() {
            if now - pending.since >= timeout {
                timed_out.push(*call);
            }
        }
        for call in timed_out {
            self.finish_mutation(ctx, call, Outcome::Failed);
        }

        let me = ctx.me();
        for pending in self.pending_mutations.values() {
            for secondary in pending.awaited.iter().filter(|host| **host != me) {
                ctx.send(*secondary, GfsMessage::Apply(Box::new(pending.mutation)));
            }
        }
        if !self.pending_mutations.is_empty() {
            ctx.set_timer(GfsTimer::Mutations, timeout / SEND_ATTEMPTS);
        }
    }
}
