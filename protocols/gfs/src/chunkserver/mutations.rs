//! Mutations: the client pushes data, the primary orders, and the secondaries apply (section 3.1).

use std::time::Duration;

use seedbed_sim::{DiskResult, NodeId, VecMap, VecSet};
use serde::Serialize;

use super::{BUFFERED_MUTATIONS, Chunkserver, Ctx, path_of};
use crate::bugs::Bug;
use crate::message::{CallId, GfsMessage, Mutation, Outcome, Piece};
use crate::namespace::ChunkId;
use crate::node::GfsTimer;
use seedbed_common::Content;

/// How many times the primary sends a mutation to a secondary before giving up.
const SEND_ATTEMPTS: u32 = 3;

/// The pushed data of one mutation.
#[derive(Debug, Default, Serialize)]
pub(super) struct PushBuffer {
    /// The complete data, once all pieces have arrived.
    #[serde(skip)]
    whole: Option<Content>,
    /// The pieces received so far, by offset.
    #[serde(skip)]
    parts: VecMap<u64, Content>,
}

impl PushBuffer {
    fn whole(&self) -> Option<&Content> {
        self.whole.as_ref()
    }

    /// Stores a piece. Returns false for a duplicate.
    fn add(&mut self, piece: &Piece) -> bool {
        if self.whole.is_some() || self.parts.contains_key(&piece.at) {
            return false;
        }
        self.parts.insert(piece.at, piece.content.clone());
        if self.parts.values().map(Content::len).sum::<u64>() >= piece.of {
            let parts: Vec<Content> = std::mem::take(&mut self.parts).into_values().collect();
            self.whole = Some(Content::joined(&parts));
        }
        true
    }
}

/// A mutation that the primary has applied but not yet acknowledged.
#[derive(Debug, Serialize)]
pub(super) struct PendingMutation {
    /// The replicas that have not confirmed. Includes the primary until its own write is durable.
    missing: VecSet<NodeId>,
    outcome: Outcome,
    since: Duration,
    #[serde(skip)]
    order: Mutation,
}

impl Chunkserver {
    /// Buffers pushed data and forwards it along the chain.
    pub(super) fn on_push(
        &mut self,
        ctx: &mut Ctx<'_>,
        call: CallId,
        piece: Piece,
        mut rest: Vec<NodeId>,
    ) {
        if !self.pushed.contains_key(&call) {
            self.pushed_in_order.push_back(call);
        }
        let pushed = self.pushed.entry(call).or_default();
        let is_news = pushed.add(&piece);
        let has_all = pushed.whole().is_some();
        if self.pushed_in_order.len() > BUFFERED_MUTATIONS
            && let Some(old) = self.pushed_in_order.pop_front()
        {
            self.pushed.remove(&old);
        }
        let is_last = piece.is_last();
        if !rest.is_empty() {
            let next = rest.remove(0);
            ctx.send(next, GfsMessage::Push(call, piece, rest));
        }
        // Also acknowledge a retransmission, because the first ack may have been lost.
        if has_all && (is_news || is_last) {
            ctx.send(call.host, GfsMessage::Pushed(call));
        }
    }

    /// On the primary: assigns a mutation its offset and serial number, and replicates it.
    pub(super) fn on_change(
        &mut self,
        ctx: &mut Ctx<'_>,
        call: CallId,
        (chunk, version): (ChunkId, u64),
        at: Option<u64>,
    ) -> DiskResult {
        // The request may be a duplicate.
        if let Some(outcome) = self.settled.get(&call) {
            let outcome = *outcome;
            ctx.send(call.host, GfsMessage::Changed(call, outcome));
            return Ok(());
        }
        if self.pending.contains_key(&call) {
            return Ok(());
        }
        let now = ctx.monotonic_clock();
        let replica = self.replicas.get_mut(&chunk);
        let replica = replica.filter(|replica| replica.extents.mark() == version);
        let lease = replica.and_then(|replica| {
            let lease = replica.lease.as_mut().filter(|lease| lease.until > now)?;
            Some((&mut replica.extents, lease))
        });
        let Some((extents, lease)) = lease else {
            ctx.send(call.host, GfsMessage::Changed(call, Outcome::NotPrimary));
            return Ok(());
        };
        let Some(content) = self.pushed.get(&call).and_then(PushBuffer::whole) else {
            ctx.send(call.host, GfsMessage::Changed(call, Outcome::Failed));
            return Ok(());
        };
        let end = extents.len();
        let fills = at.is_none() && end + content.len() > self.params.chunk.0;
        let offset = at.unwrap_or(end);
        lease.serial += 1;
        lease.used = true;
        let serial = lease.serial;
        let order = Mutation { call, chunk, version, offset, serial, fills };
        let secondaries = lease.secondaries.clone();
        self.apply(ctx, order)?;
        for secondary in &secondaries {
            ctx.send(*secondary, GfsMessage::Apply(Box::new(order)));
        }
        let mut missing: VecSet<NodeId> = secondaries.into_iter().collect();
        // planted bug primary-alone
        if self.params.bug == Some(Bug::PrimaryAlone) {
            missing.clear();
        }
        missing.insert(ctx.me());
        let outcome = if fills { Outcome::Full } else { Outcome::At(offset) };
        self.pending.insert(call, PendingMutation { missing, outcome, since: now, order });
        ctx.set_timer(GfsTimer::Changes, self.params.answer_timeout.duration() / SEND_ATTEMPTS);
        ctx.sync();
        ctx.send(ctx.me(), GfsMessage::Durable(call));
        Ok(())
    }

    /// Applies a mutation locally. Returns false if the replica or the pushed data is missing.
    fn apply(&mut self, ctx: &mut Ctx<'_>, order: Mutation) -> DiskResult<bool> {
        let Mutation { call, chunk, offset, serial, fills, .. } = order;
        let Some(replica) = self.replicas.get_mut(&chunk) else { return Ok(false) };
        let (path, disk) = (path_of(chunk), &mut ctx.disk());
        if fills {
            // Writing the last byte pads the chunk with zeros.
            let end: Content = vec![0].into();
            if replica.extents.len() < self.params.chunk.0 {
                replica.extents.write(disk, &path, self.params.chunk.0 - 1, &end, 0)?;
            }
            return Ok(true);
        }
        let Some(content) = self.pushed.get(&call).and_then(PushBuffer::whole) else {
            return Ok(false);
        };
        replica.extents.write(disk, &path, offset, content, serial)?;
        Ok(true)
    }

    /// On a secondary: applies a mutation from the primary.
    pub(super) fn on_apply(
        &mut self,
        ctx: &mut Ctx<'_>,
        from: NodeId,
        order: Mutation,
    ) -> DiskResult {
        // A duplicate: the earlier ack may have been lost.
        if self.settled.contains_key(&order.call) {
            ctx.sync();
            ctx.send(from, GfsMessage::Applied(order.call, true));
            return Ok(());
        }
        let is_current = self.replicas.get(&order.chunk).is_some_and(|replica| {
            // planted bug version-not-compared
            replica.extents.mark() == order.version
                || self.params.bug == Some(Bug::VersionNotCompared)
        });
        let is_done = is_current && self.apply(ctx, order)?;
        if is_done {
            self.remember(order.call, Outcome::At(order.offset));
        }
        ctx.sync();
        ctx.send(from, GfsMessage::Applied(order.call, is_done));
        Ok(())
    }

    /// Replies to the client once all replicas have confirmed or one has failed.
    pub(super) fn on_applied(
        &mut self,
        ctx: &mut Ctx<'_>,
        from: NodeId,
        call: CallId,
        is_done: bool,
    ) {
        let Some(change) = self.pending.get_mut(&call) else { return };
        if !is_done {
            return self.complete(ctx, call, Outcome::Failed);
        }
        change.missing.remove(&from);
        if change.missing.is_empty() {
            let (order, outcome) = (change.order, change.outcome);
            // If the lease has ended, new replicas may have been cloned without this mutation.
            let is_primary = self.leads(order.chunk, order.version, ctx.monotonic_clock())
                // planted bug version-not-compared
                || self.params.bug == Some(Bug::VersionNotCompared);
            self.complete(ctx, call, if is_primary { outcome } else { Outcome::Failed });
        }
    }

    fn leads(&self, chunk: ChunkId, version: u64, now: Duration) -> bool {
        self.replicas.get(&chunk).is_some_and(|replica| {
            let until = replica.lease.as_ref().map_or(Duration::ZERO, |lease| lease.until);
            replica.extents.mark() == version && until > now
        })
    }

    fn complete(&mut self, ctx: &mut Ctx<'_>, call: CallId, outcome: Outcome) {
        self.pending.remove(&call);
        self.remember(call, outcome);
        ctx.send(call.host, GfsMessage::Changed(call, outcome));
    }

    fn remember(&mut self, call: CallId, outcome: Outcome) {
        if self.settled.insert(call, outcome).is_none() {
            self.settled_in_order.push_back(call);
        }
        if self.settled_in_order.len() > BUFFERED_MUTATIONS
            && let Some(old) = self.settled_in_order.pop_front()
        {
            self.settled.remove(&old);
        }
    }

    /// Fails the mutations that have timed out.
    pub(crate) fn check_mutations(&mut self, ctx: &mut Ctx<'_>) {
        let (now, timeout) = (ctx.monotonic_clock(), self.params.answer_timeout.duration());
        let is_late = |(_, change): &(&CallId, &PendingMutation)| now - change.since >= timeout;
        let late: Vec<CallId> =
            self.pending.iter().filter(is_late).map(|(call, _)| *call).collect();
        late.into_iter().for_each(|call| self.complete(ctx, call, Outcome::Failed));
        // Resend the mutations that are still pending, in case a message was lost.
        let me = ctx.me();
        for change in self.pending.values() {
            for host in change.missing.iter().filter(|host| **host != me) {
                ctx.send(*host, GfsMessage::Apply(Box::new(change.order)));
            }
        }
        if !self.pending.is_empty() {
            ctx.set_timer(GfsTimer::Changes, timeout / SEND_ATTEMPTS);
        }
    }
}
