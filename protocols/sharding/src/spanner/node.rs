//! A host: it dispatches events, routes requests to leaders, and holds messages for commit wait.

use std::time::Duration;

use seedbed_common::planted;
use seedbed_common::services::transactions::{TransactionRequest, Transactions};
use seedbed_raft as raft;
use seedbed_raft::multi::{Envelope, GroupId, Groups, group_host};
use seedbed_sim::{Node, NodeId, OpId, VecMap, codec};
use serde::Serialize;

use super::leader::Leadership;
use super::message::{GroupRequest, Timestamp, TxAddress, TxId};
use super::session::Session;
use super::snapshot::PendingSnapshot;
use super::tablet::Tablet;
use super::{Bug, SpannerCtx, SpannerMessage, SpannerParams};

/// A host: the sessions of some clients, and replicas of some groups.
#[derive(Debug, Serialize)]
pub struct Spanner {
    #[serde(skip)]
    pub(super) params: SpannerParams,
    pub(super) groups: Groups<Tablet>,
    /// The volatile state of each group that this host leads.
    pub(super) leaders: VecMap<GroupId, Leadership>,
    /// The latest transaction of each client.
    pub(super) sessions: VecMap<NodeId, Session>,
    pub(super) snapshots: VecMap<(GroupId, TxId), PendingSnapshot>,
    /// Messages that wait until their timestamp is in the past.
    held: Vec<(Timestamp, NodeId, SpannerMessage)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum SpannerTimer {
    Raft(GroupId, raft::Timer),
    Retry,
    CommitWait,
}

group_host!(Spanner, Tablet, SpannerMessage, SpannerTimer);

impl Node for Spanner {
    type Service = Transactions;
    type Message = SpannerMessage;
    type Timer = SpannerTimer;
    type Params = SpannerParams;

    fn boot(ctx: &mut SpannerCtx<'_>, params: &SpannerParams) -> Self {
        ctx.set_timer(SpannerTimer::Retry, params.retry.duration());
        let groups = Groups::boot(ctx, &params.groups, ());
        let (leaders, sessions, snapshots, held) = Default::default();
        Spanner { params: params.clone(), groups, leaders, sessions, snapshots, held }
    }

    fn on_request(&mut self, ctx: &mut SpannerCtx<'_>, id: OpId, request: TransactionRequest) {
        self.groups.begin_step();
        self.execute(ctx, id, request);
    }

    fn on_message(&mut self, ctx: &mut SpannerCtx<'_>, from: NodeId, message: SpannerMessage) {
        self.groups.begin_step();
        match message {
            SpannerMessage::Raft(group, message) => {
                self.groups.on_message(ctx, (group, from), message);
                self.after_raft(ctx, group);
            }
            SpannerMessage::ToGroup(envelope) => {
                if let GroupRequest::Vote(voter, _) = envelope.request
                    && !envelope.is_forwarded()
                {
                    self.groups.note_leader(voter, from);
                }
                self.on_group_request(ctx, envelope);
            }
            SpannerMessage::Versions { group, tx, versions, .. } => {
                self.groups.note_leader(group, from);
                self.on_versions(ctx, tx, versions);
            }
            SpannerMessage::LockProbe(group, tx) => {
                if self.sessions.get(&tx.op.client).is_none_or(|session| session.tx != tx) {
                    ctx.send(from, GroupRequest::Release.to(group, tx));
                }
            }
            SpannerMessage::Wounded(tx) => self.on_wounded(ctx, tx),
            SpannerMessage::Ended { group, tx, decision } => {
                self.groups.note_leader(group, from);
                self.on_ended(ctx, tx, decision);
            }
        }
    }

    fn on_timer(&mut self, ctx: &mut SpannerCtx<'_>, timer: SpannerTimer) {
        self.groups.begin_step();
        match timer {
            SpannerTimer::Raft(group, timer) => {
                self.groups.on_timer(ctx, group, timer);
                self.after_raft(ctx, group);
            }
            SpannerTimer::Retry => {
                ctx.set_timer(timer, self.params.retry.duration());
                self.release_held(ctx);
                self.retry_sessions(ctx);
                self.expire_snapshots(ctx);
                for group in self.leaders.keys().copied().collect::<Vec<_>>() {
                    self.lead(ctx, group, |leader, ctx| leader.on_period(ctx));
                }
            }
            SpannerTimer::CommitWait => self.release_held(ctx),
        }
    }
}

impl Spanner {
    pub(super) fn tablets(&self) -> impl Iterator<Item = &Tablet> {
        self.groups.replicas().values().map(|replica| &replica.machine)
    }

    pub(super) fn tablet(&self, group: GroupId) -> &Tablet {
        &self.groups.replicas()[&group].machine
    }

    /// Bounds on the true time. Without `true_time`, returns `(MAX, 0)`. That disables the commit
    /// wait and the start rule.
    pub(super) fn interval(&self, ctx: &SpannerCtx<'_>) -> (Timestamp, Timestamp) {
        if !self.params.true_time {
            return (Timestamp::MAX, 0);
        }
        let (earliest, latest) = ctx.wall_clock_interval();
        (earliest.nanos(), latest.nanos())
    }

    fn on_group_request(
        &mut self,
        ctx: &mut SpannerCtx<'_>,
        envelope: Envelope<TxAddress, GroupRequest>,
    ) {
        let TxAddress { group, tx } = envelope.address;
        if !self.groups.replicas().contains_key(&group) {
            return;
        }
        match envelope.request {
            GroupRequest::SnapshotRead(keys, at) if self.serves_snapshots(group) => {
                self.on_snapshot_read(ctx, (group, tx), keys, at);
            }
            request if self.leaders.contains_key(&group) => {
                self.lead(ctx, group, |leader, ctx| leader.on_request(ctx, tx, request));
            }
            _ => {
                // If this host cannot forward the request either, the sender repeats it.
                self.groups.forward(ctx, group, envelope, SpannerMessage::ToGroup);
            }
        }
    }

    /// Sends a message once `at` is certainly in the past: the commit wait.
    pub(super) fn send_after(
        &mut self,
        ctx: &mut SpannerCtx<'_>,
        at: Timestamp,
        to: NodeId,
        message: SpannerMessage,
    ) {
        planted!(self, NoCommitWait => let at = Timestamp::MIN);
        // A session repeats its request while the reply is held.
        let mut same_time = self.held.iter().filter(|it| (it.0, it.1) == (at, to));
        if same_time.all(|it| codec::encode(&it.2) != codec::encode(&message)) {
            self.held.push((at, to, message));
        }
        self.release_held(ctx);
    }

    fn release_held(&mut self, ctx: &mut SpannerCtx<'_>) {
        let (earliest, _) = self.interval(ctx);
        for (_, to, message) in self.held.extract_if(.., |(at, ..)| *at < earliest) {
            ctx.send(to, message);
        }
        if let Some(first) = self.held.iter().map(|(at, ..)| *at).min() {
            // The interval widens meanwhile, so a shorter wait would need a second timer.
            let wait = first.abs_diff(earliest);
            ctx.set_timer(
                SpannerTimer::CommitWait,
                Duration::from_nanos(wait + wait / 1000 + 1000),
            );
        }
    }
}

impl GroupRequest {
    pub(super) fn to(self, group: GroupId, tx: TxId) -> SpannerMessage {
        SpannerMessage::ToGroup(Envelope::new(TxAddress { group, tx }, self))
    }
}
