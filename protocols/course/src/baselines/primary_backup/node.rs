//! The state of a replica, its failure detector, and the epoch rules.

use std::collections::VecDeque;
use std::time::Duration;

use seedbed_common::parts::pacing::Pacer;
use seedbed_services::kv::{Kv, KvOp, KvRet};
use seedbed_sim::{Context, Node, NodeId, OpId, VecMap};
use serde::Serialize;

use super::PrimaryBackupParams;
use super::message::{BackupMessage, Epoch};
use super::primary::PendingReply;
use super::store::Store;

pub(super) type Ctx<'a> = Context<'a, PrimaryBackup>;

/// A replica: the primary, a backup, or a host that is waiting for a snapshot.
#[derive(Debug, Serialize)]
pub struct PrimaryBackup {
    #[serde(skip)]
    pub(super) params: PrimaryBackupParams,
    #[serde(skip)]
    pub(super) me: NodeId,
    /// The latest known epoch.
    pub(super) epoch: Epoch,
    /// `None` until this host has a snapshot from the current epoch.
    pub(super) store: Option<Store>,
    /// The last message from each peer.
    pub(super) last_contacts: VecMap<NodeId, Contact>,
    /// On the primary: the number of changes that each backup has acknowledged.
    pub(super) acknowledged: VecMap<NodeId, u64>,
    /// On the primary: the snapshot in flight to each backup, by its number of changes.
    #[serde(skip)]
    pub(super) snapshots: Pacer<u64>,
    /// On the primary: the replies that wait for the backups, in the order of their changes.
    pub(super) pending_replies: VecDeque<PendingReply>,
    /// On a backup: read results that wait for the primary's confirmation.
    pub(super) pending_reads: VecMap<OpId, KvRet>,
}

/// A sign of life from a peer.
#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct Contact {
    /// The time on this host's monotonic clock.
    at: Duration,
    pub(super) has_store: bool,
}

/// The timer for sending heartbeats and detecting failures.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Heartbeat;

impl Node for PrimaryBackup {
    type Service = Kv;
    type Message = BackupMessage;
    type Timer = Heartbeat;
    type Params = PrimaryBackupParams;

    fn boot(ctx: &mut Context<'_, Self>, params: &PrimaryBackupParams) -> Self {
        // Initially, all stores are empty and the first host is the primary. A restarted host has
        // lost its store, and must not pass off an empty one as current.
        let is_first_boot = ctx.incarnation() == 1;
        // Assume that peers are alive and have a store until they report otherwise.
        let presumed = |peer| (peer, Contact { at: ctx.monotonic_clock(), has_store: true });
        let node = PrimaryBackup {
            params: params.clone(),
            me: ctx.me(),
            epoch: Epoch::new(0, ctx.members()[0]),
            store: is_first_boot.then(Store::default),
            last_contacts: ctx.peers().map(presumed).collect(),
            acknowledged: VecMap::new(),
            snapshots: Pacer::default(),
            pending_replies: VecDeque::new(),
            pending_reads: VecMap::new(),
        };
        ctx.set_timer(Heartbeat, params.heartbeat.duration());
        node
    }

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: KvOp) {
        if self.is_primary() {
            self.on_request_at_primary(ctx, id, op);
        } else {
            self.on_request_at_backup(ctx, id, &op);
        }
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: BackupMessage) {
        let epoch = message.epoch();
        // The message may be corrupted.
        if epoch.is_some_and(|epoch| !ctx.members().contains(&epoch.primary())) {
            return;
        }
        let contact = Contact { at: ctx.monotonic_clock(), has_store: message.sender_has_store() };
        self.last_contacts.insert(from, contact);

        // The later epoch wins, as the higher term does in Raft. A message from an earlier epoch
        // shows only that its sender is alive.
        let Some(epoch) = epoch else { return };
        if epoch < self.epoch {
            return;
        }
        if epoch > self.epoch {
            self.become_backup(ctx, epoch);
        }
        match message {
            BackupMessage::Heartbeat { .. } => {}
            BackupMessage::Change { sequence, id, op, .. } => {
                self.on_change(ctx, sequence, id, &op)
            }
            BackupMessage::ChangeAck { applied: Some(applied), .. } => {
                self.on_ack(ctx, from, applied)
            }
            BackupMessage::ChangeAck { applied: None, .. } => self.send_snapshot(ctx, from),
            BackupMessage::Snapshot { store, .. } => self.on_snapshot(ctx, *store),
            BackupMessage::ReadRequest { id, .. } => self.on_may_read(ctx, from, id),
            BackupMessage::ReadReply { id, .. } => self.on_read_confirmed(ctx, id),
        }
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, _: Heartbeat) {
        if self.is_primary() {
            self.on_heartbeat_at_primary(ctx);
        } else {
            self.on_heartbeat_at_backup(ctx);
        }
        // The heartbeat also announces the epoch of a new primary.
        let epoch = self.store.is_some().then_some(self.epoch);
        ctx.broadcast(BackupMessage::Heartbeat { epoch });
        ctx.set_timer(Heartbeat, self.params.heartbeat.duration());
    }

    fn describe_timer(_: Heartbeat) -> String {
        "heartbeat".to_owned()
    }
}

impl PrimaryBackup {
    /// A restarted primary has no store, so it no longer acts as the primary.
    pub(super) fn is_primary(&self) -> bool {
        self.epoch.primary() == self.me && self.store.is_some()
    }

    /// The failure detector. It cannot tell a crashed host from one behind a partition, and both
    /// roles act on its verdict without a quorum. That is the flaw of this protocol.
    pub(super) fn seems_alive(&self, ctx: &Ctx<'_>, host: NodeId) -> bool {
        let Some(contact) = self.last_contacts.get(&host) else { return false };
        let is_recent = ctx.monotonic_clock() - contact.at < self.params.timeout.duration();
        // A primary that restarted quickly still sends heartbeats, but must be replaced.
        let is_primary_without_store = host == self.epoch.primary() && !contact.has_store;
        is_recent && !is_primary_without_store
    }

    pub(super) fn live_peers(&self, ctx: &Ctx<'_>) -> impl Iterator<Item = NodeId> {
        ctx.peers().filter(|peer| self.seems_alive(ctx, *peer))
    }
}
