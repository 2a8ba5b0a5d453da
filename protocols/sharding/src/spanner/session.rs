//! The session: it reads, buffers writes, and starts the commit.

use seedbed_common::planted;
use seedbed_common::services::kv::Text;
use seedbed_common::services::transactions::{Access, ReadValues, TransactionRequest};
use seedbed_raft::multi::{GroupId, REQUEST_TIMEOUT, RetryClock};
use seedbed_sim::{Answer, NodeId, OpId, VecMap, VecSet};
use serde::Serialize;

use super::message::{Decision, GroupRequest, KeyVersion, Timestamp, TxId};
use super::{Bug, ReadReplica, Spanner, SpannerCtx};
use crate::transaction::TxBuffer;

#[derive(Debug, Serialize)]
pub(super) struct Session {
    pub(super) tx: TxId,
    /// The timestamp of a read-only transaction.
    snapshot: Option<Timestamp>,
    buffer: TxBuffer,
    /// The groups that may hold locks of this transaction.
    locked: VecSet<GroupId>,
    call: Option<OpenCall>,
}

/// A client request in progress.
#[derive(Debug, Serialize)]
struct OpenCall {
    id: OpId,
    accesses: Vec<Access>,
    results: ReadValues,
    commits: bool,
    is_prepared: bool,
    unanswered: VecMap<GroupId, GroupRequest>,
    /// When `unanswered` was first sent.
    sent: RetryClock,
}

impl Spanner {
    pub(super) fn execute(&mut self, ctx: &mut SpannerCtx<'_>, id: OpId, op: TransactionRequest) {
        use TransactionRequest::{Abort, Begin, Commit, Run};
        let latest = |it: &Session| it.call.as_ref().map_or(it.tx.op, |call| call.id);
        if self.sessions.get(&id.client).is_some_and(|it| latest(it).number > id.number) {
            return ctx.reject(id);
        }
        if matches!(op, Begin | Run(_) | Abort) {
            self.abandon(ctx, id.client);
        }
        match &op {
            Abort => return ctx.reply(id, Vec::new()),
            Begin | Run(_) => self.begin(ctx, id, &op),
            _ => {}
        }
        // An abort or a crash has ended the session.
        let open = self.sessions.get_mut(&id.client).filter(|it| it.call.is_none());
        let Some(session) = open else { return ctx.reject(id) };
        session.call = Some(OpenCall {
            id,
            accesses: op.accesses().to_vec(),
            results: Vec::new(),
            commits: matches!(op, Commit | Run(_)),
            is_prepared: false,
            unanswered: VecMap::new(),
            sent: RetryClock::start(ctx),
        });
        self.advance(ctx, id.client);
    }

    fn begin(&mut self, ctx: &mut SpannerCtx<'_>, id: OpId, op: &TransactionRequest) {
        let only_reads = |all: &[Access]| all.iter().all(|it| matches!(it, Access::Read(_)));
        let is_read_only = matches!(op, TransactionRequest::Run(all) if only_reads(all));
        let now = self.interval(ctx).1;
        planted!(self, SnapshotAtEarliest => let now = self.interval(ctx).0);
        let at = now.saturating_sub_unsigned(self.params.staleness.0);
        let snapshot = (is_read_only && self.params.true_time).then_some(at);
        let tx = TxId { begun: ctx.wall_clock().nanos(), op: id, host: ctx.me() };
        let (buffer, locked, call) = Default::default();
        self.sessions.insert(id.client, Session { tx, snapshot, buffer, locked, call });
    }

    /// Ends the session of a client. After `prepare`, only the coordinator can end its transaction.
    fn abandon(&mut self, ctx: &mut SpannerCtx<'_>, client: NodeId) {
        let Some(Session { tx, locked, call, .. }) = self.sessions.remove(&client) else { return };
        for group in locked.into_iter().filter(|_| call.as_ref().is_none_or(|it| !it.is_prepared)) {
            self.groups.send(ctx, group, GroupRequest::Release.to(group, tx), false);
        }
    }

    /// Starts the next round of the open call: its reads, then its commit or its reply.
    fn advance(&mut self, ctx: &mut SpannerCtx<'_>, client: NodeId) {
        let Some(mut session) = self.sessions.remove(&client) else { return };
        let Some(mut call) = session.call.take() else { return };
        call.unanswered = self.reads(&mut session, &call.accesses);
        if call.unanswered.is_empty() {
            call.results = session.buffer.evaluate(call.accesses.split_off(0));
            call.is_prepared = call.commits && session.snapshot.is_none();
        }
        if call.is_prepared {
            let shares = session.buffer.shares(self.params.groups.count).into_iter();
            call.unanswered =
                shares.map(|(group, it)| (group, GroupRequest::Prepare(it))).collect();
        }
        if call.unanswered.is_empty() {
            ctx.reply(call.id, call.results);
            return self.sessions.extend((!call.commits).then_some((client, session)));
        }
        call.sent = RetryClock::start(ctx);
        self.send_round(ctx, session.tx, &call.unanswered, false);
        session.call = Some(call);
        self.sessions.insert(client, session);
    }

    fn reads(&self, session: &mut Session, accesses: &[Access]) -> VecMap<GroupId, GroupRequest> {
        let keys = session.buffer.missing(accesses, self.params.groups.count);
        session.locked.extend(keys.keys().copied().filter(|_| session.snapshot.is_none()));
        let read = |keys| match session.snapshot {
            Some(at) => GroupRequest::SnapshotRead(keys, at),
            None => GroupRequest::Read(keys),
        };
        keys.into_iter().map(|(group, keys)| (group, read(keys))).collect()
    }

    fn send_round(
        &mut self,
        ctx: &mut SpannerCtx<'_>,
        tx: TxId,
        requests: &VecMap<GroupId, GroupRequest>,
        is_retry: bool,
    ) {
        for (&group, request) in requests {
            let leader = self.groups.route(ctx, group, is_retry);
            let is_local = self.params.snapshot_reads == ReadReplica::Nearest
                && matches!(request, GroupRequest::SnapshotRead(..));
            let nearest = (is_local && !is_retry).then(|| self.nearest(ctx, group)).flatten();
            ctx.send(nearest.unwrap_or(leader), request.clone().to(group, tx));
        }
    }

    fn nearest(&self, ctx: &SpannerCtx<'_>, group: GroupId) -> Option<NodeId> {
        let (me, hosts) = (ctx.me(), self.params.groups.hosts_of(group, ctx.members()));
        hosts.into_iter().min_by_key(|host| (*host != me, ctx.zone_of(*host) != ctx.zone_of(me)))
    }

    pub(super) fn on_versions(
        &mut self,
        ctx: &mut SpannerCtx<'_>,
        tx: TxId,
        versions: VecMap<Text, KeyVersion>,
    ) {
        let Some(session) = self.sessions.get_mut(&tx.op.client).filter(|it| it.tx == tx) else {
            return;
        };
        let Some(call) = session.call.as_mut().filter(|call| !call.is_prepared) else { return };
        let answers = |request: &GroupRequest| match request {
            GroupRequest::Read(keys) | GroupRequest::SnapshotRead(keys, _) => {
                keys.iter().eq(versions.keys())
            }
            _ => false,
        };
        let Some((&group, _)) = call.unanswered.iter().find(|(_, it)| answers(it)) else {
            return;
        };
        call.unanswered.remove(&group);
        session.buffer.reads.extend(versions);
        if call.unanswered.is_empty() {
            self.advance(ctx, tx.op.client);
        }
    }

    pub(super) fn on_ended(&mut self, ctx: &mut SpannerCtx<'_>, tx: TxId, decision: Decision) {
        let Some(session) = self.sessions.get_mut(&tx.op.client).filter(|it| it.tx == tx) else {
            return;
        };
        match (&mut session.call, decision) {
            (Some(call), Decision::Commit(_)) => ctx.reply(call.id, call.results.split_off(0)),
            (Some(call), Decision::Abort) => ctx.reject(call.id),
            (None, _) => {}
        }
        self.abandon(ctx, tx.op.client);
    }

    /// A group refuses a read, because it has aborted the transaction. The session ignores this
    /// after `prepare`.
    pub(super) fn on_wounded(&mut self, ctx: &mut SpannerCtx<'_>, tx: TxId) {
        let call = self.sessions.get(&tx.op.client).and_then(|it| it.call.as_ref());
        if call.is_none_or(|call| !call.is_prepared) {
            self.on_ended(ctx, tx, Decision::Abort);
        }
    }

    pub(super) fn retry_sessions(&mut self, ctx: &mut SpannerCtx<'_>) {
        let mut sessions = std::mem::take(&mut self.sessions);
        sessions.retain(|_, session| {
            let Some(call) = &session.call else { return true };
            if call.sent.age(ctx) > REQUEST_TIMEOUT {
                ctx.answer(call.id, Answer::Unknown);
                return false;
            }
            if call.sent.is_due(ctx, self.params.retry.duration()) {
                self.send_round(ctx, session.tx, &call.unanswered, true);
            }
            true
        });
        self.sessions = sessions;
    }
}
