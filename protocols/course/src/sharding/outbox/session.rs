//! The session: it runs on the host that a client contacts. It reads without locks, buffers the
//! writes, and sends them to the origin as one order.

use std::mem;

use seedbed_services_extra::transactions::{
    Access, ReadValues, TransactionRequest, is_next_request,
};
use seedbed_sim::{NodeId, OpId};
use serde::Serialize;

use super::entity::Activity;
use super::message::{EntityMessage, EntityRequest};
use super::{Outbox, OutboxCtx};
use crate::multi_raft::RetryClock;
use crate::sharding::transaction::{ReadSet, TxAddress, TxBuffer, TxId};

/// The open transaction of one client.
#[derive(Debug, Serialize)]
pub(super) struct OrderSession {
    tx: TxId,
    latest_request: OpId,
    buffer: TxBuffer,
    /// The client request in progress. An interactive transaction has none between its steps.
    call: Option<OrderCall>,
}

/// A client request in progress. It takes up to two rounds: the reads, and then the order.
#[derive(Debug, Serialize)]
struct OrderCall {
    id: OpId,
    /// The reads and writes that the session has not yet executed.
    accesses: Vec<Access>,
    results: ReadValues,
    /// Whether the request ends with a commit.
    commits: bool,
    /// When this round began.
    sent: RetryClock,
}

impl Outbox {
    pub(super) fn on_client_request(
        &mut self,
        ctx: &mut OutboxCtx<'_>,
        id: OpId,
        request: TransactionRequest,
    ) {
        // The network has delayed this request, and the client has begun another transaction.
        if self.sessions.get(&id.client).is_some_and(|session| session.tx.op.number > id.number) {
            ctx.reject(id);
            return;
        }
        match request {
            // The entities know nothing of a transaction before its order.
            TransactionRequest::Abort => {
                self.sessions.remove(&id.client);
                ctx.reply(id, Vec::new());
                return;
            }
            TransactionRequest::Begin | TransactionRequest::Run(_) => {
                let tx = TxId::begin(ctx, id);
                let session = OrderSession {
                    tx,
                    latest_request: id,
                    buffer: TxBuffer::default(),
                    call: None,
                };
                self.sessions.insert(id.client, session);
            }
            TransactionRequest::Do(_) | TransactionRequest::Commit => {}
        }

        // A crash may have ended the session, or its previous request is still in progress.
        let idle = self.sessions.get_mut(&id.client).filter(|session| session.call.is_none());
        let Some(session) = idle.filter(|idle| is_next_request(idle.latest_request, id)) else {
            ctx.reject(id);
            return;
        };
        session.latest_request = id;
        session.call = Some(OrderCall {
            id,
            accesses: request.accesses().to_vec(),
            results: Vec::new(),
            commits: matches!(request, TransactionRequest::Commit | TransactionRequest::Run(_)),
            sent: RetryClock::start(ctx),
        });
        let is_retry = false;
        self.send_round(ctx, id.client, is_retry);
    }

    /// Sends the missing reads of a client's request. With all reads, sends its order or replies.
    fn send_round(&mut self, ctx: &mut OutboxCtx<'_>, client: NodeId, is_retry: bool) {
        let session = self.sessions.get_mut(&client).expect("the client has a session");
        let call = session.call.as_mut().expect("the session has a request in progress");
        let tx = session.tx;
        let group_count = self.params.groups.count;

        let missing = session.buffer.missing_reads(&call.accesses, group_count);
        if !missing.is_empty() {
            for (group, keys) in missing {
                let read = EntityRequest::Read { keys };
                self.send_to_group(ctx, TxAddress { group, tx }, read, is_retry);
            }
            return;
        }
        // In a retry of the order, no accesses are left.
        call.results.extend(session.buffer.evaluate(mem::take(&mut call.accesses)));

        if call.commits && !session.buffer.writes.is_empty() {
            let shares = session.buffer.shares(group_count);
            let origin = *shares.keys().next().expect("a write belongs to some group");
            let order =
                EntityRequest::Logged { sender: origin, message: EntityMessage::Order(shares) };
            self.send_to_group(ctx, TxAddress { group: origin, tx }, order, is_retry);
            return;
        }
        // No entity validates a transaction without writes. It may thus have read one entity before
        // another transaction's `confirm`, and a second entity after it.
        ctx.reply(call.id, mem::take(&mut call.results));
        if call.commits {
            self.sessions.remove(&client);
        } else {
            session.call = None;
        }
    }

    /// The session of `tx`, unless its client has moved on to another transaction.
    fn session_of(&mut self, tx: TxId) -> Option<&mut OrderSession> {
        self.sessions.get_mut(&tx.client()).filter(|session| session.tx == tx)
    }

    /// An entity has answered a read.
    pub(super) fn on_versions(&mut self, ctx: &mut OutboxCtx<'_>, tx: TxId, versions: ReadSet) {
        let group_count = self.params.groups.count;
        let Some(session) = self.session_of(tx) else { return };
        let Some(call) = &mut session.call else { return };
        // A duplicate reply may have newer versions. The order must name those that the client saw.
        if versions.keys().any(|key| session.buffer.reads.contains_key(key)) {
            return;
        }
        session.buffer.reads.extend(versions);
        if session.buffer.missing_reads(&call.accesses, group_count).is_empty() {
            call.sent = RetryClock::start(ctx);
            let is_retry = false;
            self.send_round(ctx, tx.client(), is_retry);
        }
    }

    /// The origin has decided.
    pub(super) fn on_ended(&mut self, ctx: &mut OutboxCtx<'_>, tx: TxId, outcome: Activity) {
        let Some(session) = self.session_of(tx) else { return };
        let Some(call) = session.call.take() else { return };
        self.sessions.remove(&tx.client());
        if outcome == Activity::Confirmed {
            ctx.reply(call.id, call.results);
        } else {
            ctx.reject(call.id);
        }
    }

    /// Drops the sessions whose request has expired, and repeats the rounds that are due.
    pub(super) fn retry_sessions(&mut self, ctx: &mut OutboxCtx<'_>) {
        self.sessions.retain(|_, session| {
            session.call.as_ref().is_none_or(|call| !call.sent.has_expired(ctx))
        });
        let mut due = Vec::new();
        for (client, session) in &self.sessions {
            if let Some(call) = &session.call
                && call.sent.is_due(ctx, self.params.retry.duration())
            {
                due.push(*client);
            }
        }
        for client in due {
            let is_retry = true;
            self.send_round(ctx, client, is_retry);
        }
    }
}
