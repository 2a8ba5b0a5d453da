//! The primary: it orders the writes, and replies once all live backups have them.

use seedbed_common::parts::pacing::Pacer;
use seedbed_services::kv::{KvOp, KvRet};
use seedbed_sim::{Answer, NodeId, OpId};
use serde::Serialize;

use super::message::{BackupMessage, Epoch};
use super::node::{Ctx, PrimaryBackup};
use super::store::Store;

/// A reply that waits until the backups have acknowledged the changes that it depends on.
#[derive(Clone, Debug, Serialize)]
pub(super) struct PendingReply {
    /// The sequence number of the latest change that the reply may reflect.
    sequence: u64,
    id: OpId,
    recipient: Recipient,
}

#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
enum Recipient {
    /// A client, with its answer.
    Client(Answer<KvRet>),
    /// A backup that is serving a read.
    Backup(NodeId),
}

impl PrimaryBackup {
    /// Starts a new epoch. No other host has to agree.
    pub(super) fn become_primary(&mut self, ctx: &mut Ctx<'_>) {
        assert!(!self.is_primary(), "only a backup takes over");
        self.epoch = Epoch::new(self.epoch.number + 1, self.me);
        ctx.note(|| format!("takes over as the primary of epoch {}", self.epoch.number));
        // If all stores are lost, the service starts again without data.
        self.store.get_or_insert_default();
        self.acknowledged.clear();
        self.snapshots = Pacer::default();
    }

    pub(super) fn on_request_at_primary(&mut self, ctx: &mut Ctx<'_>, id: OpId, op: KvOp) {
        let store = self.primary_store();
        let answer = if op.is_read() {
            Answer::Done(store.keys.read(&op))
        } else if let Some(result) = store.sessions.cached_reply(id) {
            // A retry gets the result of the first attempt.
            Answer::Done(result.clone())
        } else if store.sessions.latest(id.client) >= Some(id.number) {
            // A late duplicate: the client has moved on.
            return;
        } else {
            self.execute_write(ctx, id, op)
        };
        // Reads and retries wait too. They may reflect a write that only the primary has so far,
        // and that a crash could still undo.
        self.reply_when_replicated(ctx, id, Recipient::Client(answer));
    }

    /// Applies a write, and sends it to the backups.
    fn execute_write(&mut self, ctx: &mut Ctx<'_>, id: OpId, op: KvOp) -> Answer<KvRet> {
        let keeps_sessions = self.params.sessions;
        let store = self.primary_store();
        let result = store.apply(id, &op, keeps_sessions);
        let sequence = store.applied;
        ctx.broadcast(BackupMessage::Change { epoch: self.epoch, sequence, id, op });
        match result {
            // A retry may fail only because an earlier attempt succeeded and changed the key.
            KvRet::Refused | KvRet::NoKey if !keeps_sessions => Answer::DoneWithoutDedup(result),
            result => Answer::Done(result),
        }
    }

    /// A backup has read its own store. That store has no change that the primary lacks, so the
    /// read is safe once the primary's changes are on all backups.
    pub(super) fn on_may_read(&mut self, ctx: &mut Ctx<'_>, backup: NodeId, id: OpId) {
        if self.is_primary() {
            self.reply_when_replicated(ctx, id, Recipient::Backup(backup));
        }
    }

    pub(super) fn on_ack(&mut self, ctx: &mut Ctx<'_>, backup: NodeId, applied: u64) {
        self.acknowledged.insert(backup, applied);
        self.snapshots.acknowledge(backup, |changes| *changes <= applied);
        self.send_replicated_replies(ctx);
    }

    pub(super) fn on_heartbeat_at_primary(&mut self, ctx: &mut Ctx<'_>) {
        self.snapshots.tick();
        // The primary keeps no log, so a snapshot repairs any lost change.
        let applied = self.primary_store().applied;
        let lags = |backup: &NodeId| self.acknowledged.get(backup).is_none_or(|has| *has < applied);
        let lagging: Vec<NodeId> = self.live_peers(ctx).filter(lags).collect();
        for backup in lagging {
            self.send_snapshot(ctx, backup);
        }
        // A backup may have timed out, so that replies no longer wait for it.
        self.send_replicated_replies(ctx);
    }

    /// Sends nothing while an earlier snapshot may be in flight, because a slow link would fill up.
    pub(super) fn send_snapshot(&mut self, ctx: &mut Ctx<'_>, backup: NodeId) {
        if self.is_primary()
            && self.snapshots.is_ready(backup)
            && let Some(store) = &self.store
        {
            self.snapshots.start_transfer(backup, store.applied, store);
            let store = Box::new(store.clone());
            ctx.send(backup, BackupMessage::Snapshot { epoch: self.epoch, store });
        }
    }

    fn reply_when_replicated(&mut self, ctx: &mut Ctx<'_>, id: OpId, recipient: Recipient) {
        let sequence = self.primary_store().applied;
        self.pending_replies.push_back(PendingReply { sequence, id, recipient });
        self.send_replicated_replies(ctx);
    }

    /// The commit rule: a change counts once every backup that seems alive has it. Any of them can
    /// then take over. If no backup seems alive, the primary replies on its own.
    fn send_replicated_replies(&mut self, ctx: &mut Ctx<'_>) {
        let acknowledged_by = |backup| self.acknowledged.get(&backup).copied().unwrap_or(0);
        let slowest_backup = self.live_peers(ctx).map(acknowledged_by).min();
        let is_replicated =
            |reply: &PendingReply| slowest_backup.is_none_or(|applied| reply.sequence <= applied);
        while self.pending_replies.front().is_some_and(is_replicated)
            && let Some(PendingReply { id, recipient, .. }) = self.pending_replies.pop_front()
        {
            match recipient {
                Recipient::Client(answer) => ctx.answer(id, answer),
                Recipient::Backup(backup) => {
                    ctx.send(backup, BackupMessage::ReadReply { epoch: self.epoch, id });
                }
            }
        }
    }

    /// The outcome of a deposed primary's requests is unknown: the new primary may have them.
    pub(super) fn abandon_pending_replies(&mut self, ctx: &mut Ctx<'_>) {
        for reply in self.pending_replies.drain(..) {
            if let Recipient::Client(_) = reply.recipient {
                ctx.answer(reply.id, Answer::Unknown);
            }
        }
    }

    fn primary_store(&mut self) -> &mut Store {
        self.store.as_mut().expect("a primary has a store")
    }
}
