//! Primary-backup replication without quorums.
//!
//! The primary orders client requests and forwards them to the backups. It replies once all backups
//! that seem alive have acknowledged. A backup serves a read after the primary confirms that the
//! backup's state is fully replicated. If the primary times out, the first surviving host takes
//! over. All state is in memory, so a restarted host needs a snapshot.
//!
//! This design survives one crash at a time with two hosts, where a quorum needs three. But a
//! partition causes a split brain: both the old and the new primary accept writes. When the
//! partition heals, the later epoch wins, and the old primary's new writes are lost. Viewstamped
//! Replication and Raft use quorums to prevent this.

use std::cmp::Reverse;
use std::collections::VecDeque;
use std::fmt;
use std::time::Duration;

use seedbed_sim::{Answer, Context, Milestone, Node, NodeId, OpId, VecMap, View};
use serde::{Deserialize, Serialize};

use super::store::Store;
use seedbed_common::services::kv::{Kv, KvOp, KvRet};
use seedbed_common::units::Nanos;
use seedbed_common::{
    FaultClass, Protocol, RoleKind, Schema, Selector, Status, Tolerance, options,
};

/// A replica: the primary, a backup, or a host that is waiting for a snapshot.
#[derive(Debug, Serialize)]
pub struct PrimaryBackup {
    #[serde(skip)]
    params: PrimaryBackupParams,
    /// The latest known epoch.
    epoch: Epoch,
    /// `None` until this host has a snapshot from the current epoch.
    store: Option<Store>,
    /// For each peer: when its last message arrived, and whether the peer had a store then.
    heard: VecMap<NodeId, (Duration, bool)>,
    /// On the primary: the number of changes that each backup has acknowledged.
    held: VecMap<NodeId, u64>,
    /// The primary's pending replies, each with the sequence number of a change. The primary sends
    /// a reply once the backups have acknowledged that change.
    waiting: VecDeque<(u64, OpId, Waiter)>,
    /// On a backup: read results that await the primary's confirmation.
    reads: VecMap<OpId, KvRet>,
}

/// The recipient of a reply that is waiting for replication.
#[derive(Clone, Debug, Serialize)]
enum Waiter {
    Client(Answer<KvRet>),
    /// A backup that is serving a read.
    Backup(NodeId),
}

options! {
    /// The options of the protocol.
    pub struct PrimaryBackupParams {
        /// The interval between heartbeats.
        #[range("1ns..1000h", usual = "1ms..10s")]
        pub heartbeat: Nanos = Nanos::from_millis(50),
        /// How long a host may be silent before it is presumed dead.
        #[range("1ns..1000h", usual = "50ms..10min")]
        pub timeout: Nanos = Nanos::from_millis(250),
        /// Whether to cache the reply to each client's latest operation, which makes retries safe.
        /// Without sessions, only versioned puts are safe to retry.
        pub sessions: bool = true,
    }
}

/// One host's term as primary. The higher number wins, and the lower host id breaks a tie.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Epoch {
    number: u64,
    primary: Reverse<NodeId>,
}

impl fmt::Debug for Epoch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "epoch {} of {}", self.number, self.primary.0)
    }
}

/// Messages between replicas.
#[derive(Clone, Debug, Serialize, Deserialize, seedbed_sim::Message)]
pub enum BackupMessage {
    /// A heartbeat. Carries the sender's epoch, or `None` if the sender has no store.
    Alive(Option<Epoch>),
    /// Replicates the change with this sequence number.
    Change(Epoch, u64, OpId, KvOp),
    /// Reports how many changes the backup has applied. `None` requests a snapshot.
    Have(Epoch, Option<u64>),
    /// A snapshot of the store.
    Copy(Epoch, Box<Store>),
    /// Asks the primary to confirm a read.
    MayRead(Epoch, OpId),
    /// Confirms a read: the backup has read only fully replicated changes.
    Read(Epoch, OpId),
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
        // Initially, all stores are empty and the first host is the primary.
        let is_new = ctx.incarnation() == 1;
        let host = PrimaryBackup {
            params: params.clone(),
            epoch: Epoch { number: 0, primary: Reverse(ctx.members()[0]) },
            store: is_new.then(Store::default),
            // Assume that peers are alive and have a store until they report otherwise.
            heard: ctx.peers().map(|peer| (peer, (ctx.monotonic_clock(), true))).collect(),
            held: VecMap::new(),
            waiting: VecDeque::new(),
            reads: VecMap::new(),
        };
        host.schedule_heartbeat(ctx);
        host
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: BackupMessage) {
        let epoch = match &message {
            BackupMessage::Alive(epoch) => *epoch,
            BackupMessage::Change(epoch, ..)
            | BackupMessage::Have(epoch, _)
            | BackupMessage::Copy(epoch, _)
            | BackupMessage::MayRead(epoch, _)
            | BackupMessage::Read(epoch, _) => Some(*epoch),
        };
        // The message may be corrupted.
        if epoch.is_some_and(|epoch| !ctx.members().contains(&epoch.primary.0)) {
            return;
        }
        let has_store =
            !matches!(message, BackupMessage::Alive(None) | BackupMessage::Have(_, None));
        self.heard.insert(from, (ctx.monotonic_clock(), has_store));
        if let Some(epoch) = epoch.filter(|epoch| *epoch > self.epoch) {
            self.follow(ctx, epoch);
        }
        match message {
            BackupMessage::Change(epoch, number, id, op) if epoch == self.epoch => {
                if let Some(store) = self.store.as_mut().filter(|it| it.applied + 1 == number) {
                    store.apply(id, &op, self.params.sessions);
                }
                self.send_ack(ctx);
            }
            BackupMessage::Have(epoch, Some(number)) if epoch == self.epoch => {
                self.held.insert(from, number);
                self.answer_clients(ctx);
            }
            BackupMessage::Have(epoch, None) if epoch == self.epoch => {
                self.send_snapshot(ctx, from)
            }
            BackupMessage::Copy(epoch, store) if epoch == self.epoch => {
                if self.store.as_ref().is_none_or(|own| own.applied < store.applied) {
                    self.store = Some(*store);
                }
                self.send_ack(ctx);
            }
            BackupMessage::MayRead(epoch, id)
                if epoch == self.epoch && self.is_primary(ctx.me()) =>
            {
                let has = self.store.as_ref().map_or(0, |store| store.applied);
                self.waiting.push_back((has, id, Waiter::Backup(from)));
                self.answer_clients(ctx);
            }
            BackupMessage::Read(epoch, id) if epoch == self.epoch => {
                if let Some(answer) = self.reads.remove(&id) {
                    ctx.reply(id, answer);
                }
            }
            // A heartbeat, or a message from an earlier epoch.
            BackupMessage::Alive(_)
            | BackupMessage::Change(..)
            | BackupMessage::Have(..)
            | BackupMessage::Copy(..)
            | BackupMessage::MayRead(..)
            | BackupMessage::Read(..) => {}
        }
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, _: Heartbeat) {
        if self.is_primary(ctx.me()) {
            let has = self.store.as_ref().map_or(0, |store| store.applied);
            let lags = |host: &NodeId| self.held.get(host).is_none_or(|held| *held < has);
            let behind: Vec<NodeId> = self.live_peers(ctx).filter(lags).collect();
            behind.into_iter().for_each(|host| self.send_snapshot(ctx, host));
            self.answer_clients(ctx);
        } else if !self.is_alive(ctx, self.epoch.primary.0) {
            self.take_over(ctx);
        } else if self.store.is_none() {
            self.send_ack(ctx);
        }
        ctx.broadcast(BackupMessage::Alive(self.store.is_some().then_some(self.epoch)));
        self.schedule_heartbeat(ctx);
    }

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: KvOp) {
        let (epoch, remembers) = (self.epoch, self.params.sessions);
        let is_primary = self.is_primary(ctx.me());
        if let Some(store) = self.store.as_ref().filter(|_| op.is_read() && !is_primary) {
            // Read now: the confirmation does not cover changes that arrive later.
            self.reads.insert(id, store.keys.read(&op));
            return ctx.send(epoch.primary.0, BackupMessage::MayRead(epoch, id));
        }
        let Some(store) = self.store.as_mut().filter(|_| is_primary) else {
            return ctx.try_elsewhere(id, Some(epoch.primary.0));
        };
        let answer = if op.is_read() {
            Answer::Done(store.keys.read(&op))
        } else if let Some(answer) = store.sessions.cached_reply(id) {
            Answer::Done(answer.clone())
        } else if store.sessions.latest(id.client) >= Some(id.number) {
            return; // A late duplicate: the client has moved on.
        } else {
            let answer = store.apply(id, &op, remembers);
            ctx.broadcast(BackupMessage::Change(epoch, store.applied, id, op));
            match answer {
                // A retry may fail only because an earlier attempt succeeded and changed the key.
                KvRet::Refused | KvRet::NoKey if !remembers => Answer::DoneWithoutDedup(answer),
                answer => Answer::Done(answer),
            }
        };
        self.waiting.push_back((store.applied, id, Waiter::Client(answer)));
        self.answer_clients(ctx);
    }
}

impl PrimaryBackup {
    fn is_primary(&self, me: NodeId) -> bool {
        self.epoch.primary.0 == me && self.store.is_some()
    }

    fn schedule_heartbeat(&self, ctx: &mut Context<'_, Self>) {
        ctx.set_timer(Heartbeat, self.params.heartbeat.duration());
    }

    /// Whether a host seems alive. A primary that lost its store counts as dead.
    fn is_alive(&self, ctx: &Context<'_, Self>, host: NodeId) -> bool {
        self.heard.get(&host).is_some_and(|(at, has_store)| {
            let forgot = host == self.epoch.primary.0 && !has_store;
            ctx.monotonic_clock() - *at < self.params.timeout.duration() && !forgot
        })
    }

    fn live_peers(&self, ctx: &Context<'_, Self>) -> impl Iterator<Item = NodeId> {
        ctx.peers().filter(|host| self.is_alive(ctx, *host))
    }

    /// Enters a newer epoch as a backup and discards the local store.
    fn follow(&mut self, ctx: &mut Context<'_, Self>, epoch: Epoch) {
        self.epoch = epoch;
        self.store = None;
        self.held.clear();
        self.reads.clear();
        for (_, id, waiter) in self.waiting.drain(..) {
            if let Waiter::Client(_) = waiter {
                ctx.answer(id, Answer::Unknown);
            }
        }
        self.send_ack(ctx);
    }

    /// Replaces a silent primary with the first live host that has a store. If no host has a store,
    /// the first live host takes over with an empty store.
    fn take_over(&mut self, ctx: &mut Context<'_, Self>) {
        let others: Vec<NodeId> = self.live_peers(ctx).collect();
        let somebody_has = others.iter().any(|host| self.heard[host].1);
        let is_first =
            |host: &NodeId| ctx.me() < *host || (self.store.is_some() && !self.heard[host].1);
        if (self.store.is_some() || !somebody_has) && others.iter().all(is_first) {
            self.epoch = Epoch { number: self.epoch.number + 1, primary: Reverse(ctx.me()) };
            self.store.get_or_insert_default();
            self.held.clear();
        }
    }

    fn send_ack(&self, ctx: &mut Context<'_, Self>) {
        let has = self.store.as_ref().map(|store| store.applied);
        ctx.send(self.epoch.primary.0, BackupMessage::Have(self.epoch, has));
    }

    fn send_snapshot(&self, ctx: &mut Context<'_, Self>, to: NodeId) {
        if let Some(store) = self.store.as_ref().filter(|_| self.is_primary(ctx.me())) {
            ctx.send(to, BackupMessage::Copy(self.epoch, Box::new(store.clone())));
        }
    }

    /// Replies to the requests that all live backups have acknowledged.
    fn answer_clients(&mut self, ctx: &mut Context<'_, Self>) {
        let held = self.live_peers(ctx).map(|host| self.held.get(&host).copied().unwrap_or(0));
        let everywhere = held.min().unwrap_or(u64::MAX);
        while self.waiting.front().is_some_and(|(number, _, _)| *number <= everywhere) {
            match self.waiting.pop_front() {
                Some((_, id, Waiter::Client(answer))) => ctx.answer(id, answer),
                Some((_, id, Waiter::Backup(host))) => {
                    ctx.send(host, BackupMessage::Read(self.epoch, id));
                }
                None => return,
            }
        }
    }
}

impl Protocol for PrimaryBackup {
    const NAME: &'static str = "primary-backup";
    const ABOUT: &'static str = "baseline: primary-backup replication without quorums";
    const OPTIONS: fn() -> Schema = PrimaryBackupParams::schema;

    fn progress(&self) -> Vec<u64> {
        self.store.iter().map(|store| store.applied).collect()
    }

    fn milestones() -> Vec<Milestone<Self>> {
        let taken_over = Milestone::anywhere(
            "backup-took-over",
            "a backup has become the primary",
            |_, host, node: &Self| node.epoch.number > 0 && node.is_primary(host),
        );
        let two = Milestone::anywhere(
            "two-primaries",
            "two hosts both act as the primary",
            |world, host, node: &Self| {
                let mut others = world.nodes().filter(|(other, _)| *other != host);
                node.is_primary(host) && others.any(|(other, node)| node.is_primary(other))
            },
        );
        vec![taken_over, two]
    }

    fn status(&self) -> Status {
        // `heard` has an entry for every host but this one.
        let (name, kind) = match self.store {
            None => ("recovering", RoleKind::Candidate),
            Some(_) if self.heard.contains_key(&self.epoch.primary.0) => {
                ("backup", RoleKind::Follower)
            }
            Some(_) => ("primary", RoleKind::Leader),
        };
        Status { name: name.into(), epoch: Some(self.epoch.number), kind }
    }

    fn selectors() -> Vec<Selector<Self>> {
        let primaries = |world: &View<'_, Self>| {
            let primaries = world.nodes().filter(|(host, node)| node.is_primary(*host));
            let mut primaries: Vec<(Reverse<Epoch>, NodeId)> =
                primaries.map(|(host, node)| (Reverse(node.epoch), host)).collect();
            primaries.sort();
            primaries.into_iter().map(|(_, host)| host).collect()
        };
        vec![Selector::new("leader", "the primary with the latest epoch", primaries)]
    }

    fn tolerance(_: &PrimaryBackupParams, hosts: usize) -> Tolerance {
        Tolerance::of_memory(hosts)
    }

    fn holds_beyond_tolerance(_: &PrimaryBackupParams, _: FaultClass, _: &str) -> bool {
        false
    }

    fn liveness_bound(params: &PrimaryBackupParams, _: usize) -> Duration {
        params.timeout.duration() * 10
    }
}
