//! The *session*: the client library of the paper. It runs on the host that a client contacts.
//!
//! | transaction | reads | commit | section |
//! |---|---|---|---|
//! | read-write | at the leaders, with locks | two-phase commit | 4.2.1 |
//! | read-only | at one timestamp, without locks | none: it cannot abort | 4.1.4 |
//!
//! A session is only in memory. If its host crashes before `prepare`, the leaders time out and
//! release the locks. After `prepare`, the groups finish the transaction without it.

use std::mem;

use seedbed_common::planted;
use seedbed_services_extra::transactions::{
    Access, ReadValues, TransactionRequest, is_next_request,
};
use seedbed_sim::{Answer, NodeId, OpId, VecMap, VecSet};
use serde::Serialize;

use super::message::{Decision, GroupRequest};
use super::{Bug, ReadReplica, Spanner, SpannerCtx};
use crate::multi_raft::{GroupId, REQUEST_TIMEOUT, RetryClock};
use crate::sharding::transaction::{ReadSet, Timestamp, TxBuffer, TxId};

/// The open transaction of one client.
#[derive(Debug, Serialize)]
pub(super) struct Session {
    pub(super) tx: TxId,
    latest_request: OpId,
    /// The timestamp of a read-only transaction. `None` for a read-write transaction.
    read_timestamp: Option<Timestamp>,
    buffer: TxBuffer,
    /// The groups that may hold read locks of this transaction.
    locked_groups: VecSet<GroupId>,
    /// The client request in progress. An interactive transaction has none between its steps.
    call: Option<Call>,
}

/// A client request in progress. It takes up to two rounds: the reads, and then the commit.
#[derive(Debug, Serialize)]
struct Call {
    id: OpId,
    /// The reads and writes that the session has not yet executed.
    accesses: Vec<Access>,
    results: ReadValues,
    /// Whether the request ends with a commit.
    commits: bool,
    /// Whether the session has sent `prepare`. From then on, only the coordinator can abort.
    is_committing: bool,
    /// The requests of this round, which the session repeats. A read stays until its reply, and
    /// every `prepare` until the decision.
    unanswered: VecMap<GroupId, GroupRequest>,
    /// When this round began.
    sent: RetryClock,
}

impl Session {
    fn is_committing(&self) -> bool {
        self.call.as_ref().is_some_and(|call| call.is_committing)
    }

    /// The requests for the keys that `accesses` read, and that the buffer lacks.
    fn plan_reads(
        &mut self,
        accesses: &[Access],
        group_count: u32,
    ) -> VecMap<GroupId, GroupRequest> {
        let mut requests = VecMap::new();
        for (group, keys) in self.buffer.missing_reads(accesses, group_count) {
            let request = match self.read_timestamp {
                // All groups read at the same timestamp, so together they return one snapshot.
                Some(read_timestamp) => GroupRequest::SnapshotRead { keys, read_timestamp },
                None => {
                    self.locked_groups.insert(group);
                    GroupRequest::Read { keys }
                }
            };
            requests.insert(group, request);
        }
        requests
    }

    /// Section 4.2.1: the client starts two-phase commit. It sends each group its buffered writes
    /// directly, so that they need not travel through the coordinator.
    fn plan_commit(&self, group_count: u32) -> VecMap<GroupId, GroupRequest> {
        let shares = self.buffer.shares(group_count).into_iter();
        shares.map(|(group, share)| (group, GroupRequest::Prepare(share))).collect()
    }
}

impl Call {
    /// The group whose unanswered read asks for exactly the keys of `versions`.
    fn group_answered_by(&self, versions: &ReadSet) -> Option<GroupId> {
        for (group, request) in &self.unanswered {
            if let GroupRequest::Read { keys } | GroupRequest::SnapshotRead { keys, .. } = request
                && keys.iter().eq(versions.keys())
            {
                return Some(*group);
            }
        }
        None
    }
}

impl Spanner {
    pub(super) fn on_client_request(
        &mut self,
        ctx: &mut SpannerCtx<'_>,
        id: OpId,
        request: TransactionRequest,
    ) {
        // The network has delayed this request, and the client has moved on.
        if let Some(session) = self.sessions.get(&id.client)
            && session.latest_request.number > id.number
        {
            ctx.reject(id);
            return;
        }
        match &request {
            TransactionRequest::Abort => {
                self.close_session(ctx, id.client);
                ctx.reply(id, Vec::new());
                return;
            }
            TransactionRequest::Begin | TransactionRequest::Run(_) => {
                self.close_session(ctx, id.client);
                self.open_session(ctx, id, &request);
            }
            TransactionRequest::Do(_) | TransactionRequest::Commit => {}
        }

        // An abort or a crash may have ended the session, or its previous request is in progress.
        let idle = self.sessions.get_mut(&id.client).filter(|session| session.call.is_none());
        let Some(session) = idle.filter(|idle| is_next_request(idle.latest_request, id)) else {
            ctx.reject(id);
            return;
        };
        session.latest_request = id;
        session.call = Some(Call {
            id,
            accesses: request.accesses().to_vec(),
            results: Vec::new(),
            commits: matches!(request, TransactionRequest::Commit | TransactionRequest::Run(_)),
            is_committing: false,
            unanswered: VecMap::new(),
            sent: RetryClock::start(ctx),
        });
        self.start_next_round(ctx, id.client);
    }

    fn open_session(&mut self, ctx: &SpannerCtx<'_>, id: OpId, request: &TransactionRequest) {
        // Section 4.1: a read-only transaction must be declared in advance. An interactive
        // transaction may still write later, so it takes locks.
        let is_read = |access: &Access| matches!(access, Access::Read(_));
        let is_read_only =
            matches!(request, TransactionRequest::Run(accesses) if accesses.iter().all(is_read));
        let session = Session {
            tx: TxId::begin(ctx, id),
            latest_request: id,
            read_timestamp: if is_read_only { self.choose_read_timestamp(ctx) } else { None },
            buffer: TxBuffer::default(),
            locked_groups: VecSet::new(),
            call: None,
        };
        self.sessions.insert(id.client, session);
    }

    /// Section 4.1.4: a read-only transaction reads at `TT.now().latest`. Every transaction that
    /// has already ended has finished its commit wait, and so has a lower timestamp. The snapshot
    /// therefore includes it. Without TrueTime there is no such timestamp, and reads take locks.
    fn choose_read_timestamp(&self, ctx: &SpannerCtx<'_>) -> Option<Timestamp> {
        let now = self.true_time(ctx)?;
        let present = now.latest;
        planted!(self, SnapshotAtEarliest => let present = now.earliest);
        // A read in the past may miss recent commits, but rarely waits for the safe time.
        Some(present.saturating_sub_unsigned(self.params.staleness.0))
    }

    /// Forgets the transaction of a client, and releases its read locks.
    fn close_session(&mut self, ctx: &mut SpannerCtx<'_>, client: NodeId) {
        let Some(session) = self.sessions.remove(&client) else { return };
        // After `prepare`, the coordinator's decision releases the locks.
        if session.is_committing() {
            return;
        }
        for group in session.locked_groups {
            let release = GroupRequest::Release.into_message(group, session.tx);
            let is_retry = false;
            self.groups.send(ctx, group, release, is_retry);
        }
    }

    /// Sends the missing reads of a client's request. With all reads, starts the commit or replies.
    fn start_next_round(&mut self, ctx: &mut SpannerCtx<'_>, client: NodeId) {
        let mut session = self.sessions.remove(&client).expect("the client has a session");
        let mut call = session.call.take().expect("the session has a request in progress");
        assert!(!call.is_committing, "the commit is the last round of a request");
        let group_count = self.params.groups.count;

        call.unanswered = session.plan_reads(&call.accesses, group_count);
        if call.unanswered.is_empty() {
            // Section 4.2.1: writes stay in the buffer until the commit. No group sees them before.
            call.results = session.buffer.evaluate(mem::take(&mut call.accesses));
            let is_read_write = session.read_timestamp.is_none();
            if call.commits && is_read_write {
                call.is_committing = true;
                call.unanswered = session.plan_commit(group_count);
            }
        }

        if call.unanswered.is_empty() {
            ctx.reply(call.id, call.results);
            if !call.commits {
                self.sessions.insert(client, session);
            }
            return;
        }
        call.sent = RetryClock::start(ctx);
        let is_retry = false;
        self.send_round(ctx, session.tx, &call, is_retry);
        session.call = Some(call);
        self.sessions.insert(client, session);
    }

    fn send_round(&self, ctx: &mut SpannerCtx<'_>, tx: TxId, call: &Call, is_retry: bool) {
        for (&group, request) in &call.unanswered {
            // Any replica can serve a snapshot read. All other requests need the leader. So does a
            // retry, because the nearest replica may be down or cut off.
            let prefers_nearest = matches!(request, GroupRequest::SnapshotRead { .. })
                && self.params.snapshot_reads == ReadReplica::Nearest;
            let receiver = if prefers_nearest && !is_retry {
                self.nearest_replica(ctx, group)
            } else {
                self.groups.route(ctx, group, is_retry)
            };
            ctx.send(receiver, request.clone().into_message(group, tx));
        }
    }

    /// The replica on this host, or else one in this zone, or else the preferred leader.
    fn nearest_replica(&self, ctx: &SpannerCtx<'_>, group: GroupId) -> NodeId {
        let me = ctx.me();
        let hosts = self.params.groups.hosts_of(group, ctx.members());
        if hosts.contains(&me) {
            return me;
        }
        let in_my_zone = hosts.iter().find(|host| ctx.zone_of(**host) == ctx.zone_of(me));
        *in_my_zone.unwrap_or(&hosts[0])
    }

    /// The session of `tx`, unless its client has moved on to another transaction.
    pub(super) fn session_of(&mut self, tx: TxId) -> Option<&mut Session> {
        self.sessions.get_mut(&tx.client()).filter(|session| session.tx == tx)
    }

    /// A group has answered a read.
    pub(super) fn on_versions(&mut self, ctx: &mut SpannerCtx<'_>, tx: TxId, versions: ReadSet) {
        let Some(session) = self.session_of(tx) else { return };
        let Some(call) = &mut session.call else { return };
        // A duplicate reply, or one from an earlier round, matches no unanswered read.
        let Some(group) = call.group_answered_by(&versions) else { return };
        call.unanswered.remove(&group);
        session.buffer.reads.extend(versions);
        if call.unanswered.is_empty() {
            self.start_next_round(ctx, tx.client());
        }
    }

    /// The transaction has ended. After a commit, the coordinator has finished the commit wait, so
    /// the client may hear of it at once.
    pub(super) fn on_ended(&mut self, ctx: &mut SpannerCtx<'_>, tx: TxId, decision: Decision) {
        let Some(session) = self.session_of(tx) else { return };
        if let Some(call) = &mut session.call {
            match decision {
                Decision::Commit(_) => ctx.reply(call.id, mem::take(&mut call.results)),
                Decision::Abort => ctx.reject(call.id),
            }
        }
        self.close_session(ctx, tx.client());
    }

    /// A group has refused a read. Before `prepare`, the session can abort on its own. Afterwards
    /// the message is a late one, and the transaction may have committed.
    pub(super) fn on_wounded(&mut self, ctx: &mut SpannerCtx<'_>, tx: TxId) {
        if self.session_of(tx).is_some_and(|session| !session.is_committing()) {
            self.on_ended(ctx, tx, Decision::Abort);
        }
    }

    /// Repeats the rounds that are due, and gives up those that have taken too long.
    pub(super) fn retry_sessions(&mut self, ctx: &mut SpannerCtx<'_>) {
        let mut sessions = mem::take(&mut self.sessions);
        sessions.retain(|_, session| {
            let Some(call) = &session.call else { return true };
            if call.sent.age(ctx) > REQUEST_TIMEOUT {
                // The coordinator may have committed, so the session must not report an abort.
                ctx.answer(call.id, Answer::Unknown);
                return false;
            }
            if call.sent.is_due(ctx, self.params.retry.duration()) {
                let is_retry = true;
                self.send_round(ctx, session.tx, call, is_retry);
            }
            true
        });
        self.sessions = sessions;
    }
}
