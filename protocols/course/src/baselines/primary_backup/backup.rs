//! A backup: it copies the primary's store, serves reads, and takes over if the primary is silent.

use seedbed_services::kv::KvOp;
use seedbed_sim::{NodeId, OpId};

use super::message::{BackupMessage, Epoch};
use super::node::{Ctx, PrimaryBackup};
use super::store::Store;

/// Following the primary.
impl PrimaryBackup {
    /// Enters a later epoch, and asks its primary for a snapshot.
    pub(super) fn become_backup(&mut self, ctx: &mut Ctx<'_>, epoch: Epoch) {
        assert!(epoch > self.epoch, "the epoch must increase");
        self.epoch = epoch;
        // The store may have changes that the new primary lacks, so it cannot be kept. After a
        // split brain, this discards writes that clients saw acknowledged.
        if self.store.take().is_some() {
            ctx.note(|| format!("discards its store to join {epoch}"));
        }
        self.acknowledged.clear();
        self.pending_reads.clear();
        self.abandon_pending_replies(ctx);
        self.send_ack(ctx);
    }

    pub(super) fn on_change(&mut self, ctx: &mut Ctx<'_>, sequence: u64, id: OpId, op: &KvOp) {
        // Changes apply only in the primary's order. After a gap, the acknowledgement shows that
        // this backup lags, and the primary sends a snapshot.
        if let Some(store) = &mut self.store
            && sequence == store.applied + 1
        {
            store.apply(id, op, self.params.sessions);
        }
        self.send_ack(ctx);
    }

    pub(super) fn on_snapshot(&mut self, ctx: &mut Ctx<'_>, snapshot: Store) {
        // A delayed snapshot must not undo changes that this backup has acknowledged.
        if self.store.as_ref().is_none_or(|own| own.applied < snapshot.applied) {
            self.store = Some(snapshot);
        }
        self.send_ack(ctx);
    }

    /// Without a store, this message asks for a snapshot.
    fn send_ack(&self, ctx: &mut Ctx<'_>) {
        let applied = self.store.as_ref().map(|store| store.applied);
        ctx.send(self.epoch.primary(), BackupMessage::ChangeAck { epoch: self.epoch, applied });
    }
}

/// Client requests.
impl PrimaryBackup {
    pub(super) fn on_request_at_backup(&mut self, ctx: &mut Ctx<'_>, id: OpId, op: &KvOp) {
        let primary = self.epoch.primary();
        match &self.store {
            // This store may have a change that other backups lack, so the primary must confirm
            // the read. Read now: the confirmation does not cover changes that arrive later.
            Some(store) if op.is_read() => {
                self.pending_reads.insert(id, store.keys.read(op));
                ctx.send(primary, BackupMessage::ReadRequest { epoch: self.epoch, id });
            }
            _ => ctx.try_elsewhere(id, Some(primary)),
        }
    }

    pub(super) fn on_read_confirmed(&mut self, ctx: &mut Ctx<'_>, id: OpId) {
        if let Some(result) = self.pending_reads.remove(&id) {
            ctx.reply(id, result);
        }
    }
}

/// Replacing the primary.
impl PrimaryBackup {
    pub(super) fn on_heartbeat_at_backup(&mut self, ctx: &mut Ctx<'_>) {
        if !self.seems_alive(ctx, self.epoch.primary()) {
            if self.is_successor(ctx) {
                self.become_primary(ctx);
            }
        } else if self.store.is_none() {
            // The request for a snapshot, or the snapshot, may have been lost.
            self.send_ack(ctx);
        }
    }

    /// Whether this host ranks first among those that seem alive. A host with a store ranks before
    /// one without. Otherwise, the lower id ranks first. Hosts that see the same live hosts choose
    /// the same successor, but each side of a partition chooses its own.
    fn is_successor(&self, ctx: &Ctx<'_>) -> bool {
        let has_store = self.store.is_some();
        let ranks_before = |peer: NodeId| {
            let peer_has_store = self.last_contacts[&peer].has_store;
            if has_store == peer_has_store { self.me < peer } else { has_store }
        };
        self.live_peers(ctx).all(ranks_before)
    }
}
