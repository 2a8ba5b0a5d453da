//! A host. It passes each event to one of its parts: a session, a replica or a leader.

use seedbed_raft as raft;
use seedbed_services_extra::transactions::{TransactionRequest, Transactions};
use seedbed_sim::{DiskError, Node, NodeId, OpId, VecMap};
use serde::Serialize;

use super::leader::Leadership;
use super::message::GroupRequest;
use super::session::Session;
use super::snapshot::SnapshotRead;
use super::tablet::Tablet;
use super::true_time::HeldMessage;
use super::{SpannerCtx, SpannerMessage, SpannerParams};
use crate::multi_raft::{Envelope, GroupId, GroupTimer, Groups, group_host};
use crate::sharding::transaction::TxAddress;

/// A host: the sessions of some clients, and replicas of some groups. Only `groups` survives a
/// crash.
#[derive(Debug, Serialize)]
pub struct Spanner {
    #[serde(skip)]
    pub(super) params: SpannerParams,
    /// A Raft node and a tablet for each group that has a replica on this host.
    pub(super) groups: Groups<Tablet>,
    /// The locks and timestamps of each group that this host leads.
    pub(super) leaders: VecMap<GroupId, Leadership>,
    /// The open transaction of each client that has contacted this host.
    pub(super) sessions: VecMap<NodeId, Session>,
    /// The snapshot reads that wait for the safe time of a replica.
    pub(super) waiting_snapshot_reads: VecMap<TxAddress, SnapshotRead>,
    /// The messages that wait until their commit timestamp is in the past.
    pub(super) commit_wait: Vec<HeldMessage>,
}

/// The timers of a host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum SpannerTimer {
    /// A timer of one replica.
    Raft(GroupId, raft::Timer),
    /// Fires in each `retry` period, for all retries, timeouts and leases.
    Retry,
    /// Fires when the next commit wait ends.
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
        Spanner {
            params: params.clone(),
            groups: Groups::boot(ctx, &params.groups, ()),
            leaders: VecMap::new(),
            sessions: VecMap::new(),
            waiting_snapshot_reads: VecMap::new(),
            commit_wait: Vec::new(),
        }
    }

    fn on_request(&mut self, ctx: &mut SpannerCtx<'_>, id: OpId, request: TransactionRequest) {
        self.groups.begin_step();
        self.on_client_request(ctx, id, request);
    }

    fn on_message(&mut self, ctx: &mut SpannerCtx<'_>, from: NodeId, message: SpannerMessage) {
        self.groups.begin_step();
        match message {
            SpannerMessage::Raft(group, message) => {
                self.groups.on_message(ctx, (group, from), message);
                self.after_raft_step(ctx, group);
            }
            SpannerMessage::ToGroup(envelope) => self.on_group_request(ctx, from, envelope),

            // The other messages are for a session.
            SpannerMessage::Versions { group, tx, versions, .. } => {
                self.groups.note_leader(group, from);
                self.on_versions(ctx, tx, versions);
            }
            SpannerMessage::Wounded(tx) => self.on_wounded(ctx, tx),
            SpannerMessage::LockProbe { group, tx } => {
                // A crash has ended the session, or its `release` was lost.
                if self.session_of(tx).is_none() {
                    ctx.send(from, GroupRequest::Release.into_message(group, tx));
                }
            }
            SpannerMessage::TransactionResult { group, tx, decision } => {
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
                self.after_raft_step(ctx, group);
            }
            SpannerTimer::Retry => {
                ctx.set_timer(SpannerTimer::Retry, self.params.retry.duration());
                // A jump of the clock can end a commit wait before its timer fires.
                self.end_commit_waits(ctx);
                self.retry_sessions(ctx);
                self.expire_snapshot_reads(ctx);
                let led_groups: Vec<GroupId> = self.leaders.keys().copied().collect();
                for group in led_groups {
                    self.as_leader(ctx, group, |leader, ctx| leader.on_tick(ctx));
                }
            }
            SpannerTimer::CommitWait => self.end_commit_waits(ctx),
        }
    }

    fn on_disconnect(&mut self, _: &mut SpannerCtx<'_>, _: NodeId) {
        self.groups.begin_step();
    }

    fn on_disk_error(&mut self, ctx: &mut SpannerCtx<'_>, _: DiskError) {
        self.groups.begin_step();
        ctx.reboot();
    }

    fn describe_timer(timer: SpannerTimer) -> String {
        match timer {
            SpannerTimer::Raft(group, timer) => GroupTimer::Raft(group, timer).to_string(),
            SpannerTimer::Retry => "retry".to_owned(),
            SpannerTimer::CommitWait => "commit wait".to_owned(),
        }
    }
}

impl Spanner {
    /// The tablets of all replicas on this host.
    pub(super) fn tablets(&self) -> impl Iterator<Item = &Tablet> {
        self.groups.replicas().values().map(|replica| &replica.machine)
    }

    /// The tablet of a group that has a replica on this host.
    pub(super) fn tablet(&self, group: GroupId) -> &Tablet {
        &self.groups.replicas()[&group].machine
    }

    fn on_group_request(
        &mut self,
        ctx: &mut SpannerCtx<'_>,
        from: NodeId,
        envelope: Envelope<TxAddress, GroupRequest>,
    ) {
        // A vote comes from the leader of its group, so the outcome can go straight to that host.
        if let GroupRequest::Vote { voter, .. } = envelope.request
            && !envelope.is_forwarded()
        {
            self.groups.note_leader(voter, from);
        }
        let TxAddress { group, tx } = envelope.address;
        if !self.groups.replicas().contains_key(&group) {
            return;
        }
        match envelope.request {
            GroupRequest::SnapshotRead { keys, read_timestamp }
                if self.accepts_snapshot_reads(group) =>
            {
                self.on_snapshot_read(ctx, envelope.address, keys, read_timestamp);
            }
            request if self.leaders.contains_key(&group) => {
                self.as_leader(ctx, group, |leader, ctx| leader.on_request(ctx, tx, request));
            }
            _ => {
                // If this host knows no leader, it drops the request, and the sender repeats it.
                self.groups.forward(ctx, group, envelope, SpannerMessage::ToGroup);
            }
        }
    }
}
