//! A host: it runs the sessions of its clients, and sends the messages of the groups it leads.

use seedbed_common::services::kv::Text;
use seedbed_common::services::transactions::{
    Access, ReadValues, TransactionRequest, Transactions,
};
use seedbed_raft as raft;
use seedbed_raft::multi::{Envelope, GroupId, GroupTimer, Groups, RetryClock, group_host};
use seedbed_sim::{Context, Message, Node, NodeId, OpId, VecMap, VecSet};
use serde::{Deserialize, Serialize};

use super::OutboxParams;
use super::entity::{Activity, Entity, EntityEffect, EntityMessage};
use crate::transaction::{KeyVersion, TxAddress, TxBuffer, TxId};

type OutboxCtx<'a> = Context<'a, Outbox>;

/// The messages of reservations with an outbox.
#[expect(missing_docs)]
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub enum OutboxMessage {
    Raft(GroupId, #[message(embedded = "raft")] raft::Message),
    /// A request to a group. A follower forwards it to its leader once.
    ToGroup(#[message(flatten)] Envelope<TxAddress, EntityRequest>),
    Versions(GroupId, TxId, VecMap<Text, KeyVersion>),
    Ended(GroupId, TxId, Activity),
}

#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub enum EntityRequest {
    Read(VecSet<Text>),
    /// A message and its sender.
    Logged(GroupId, #[message(flatten)] EntityMessage),
}

#[derive(Debug, Serialize)]
struct OrderSession {
    tx: TxId,
    buffer: TxBuffer,
    call: Option<OrderCall>,
}

/// A client request in progress.
#[derive(Debug, Serialize)]
struct OrderCall {
    id: OpId,
    accesses: Vec<Access>,
    results: ReadValues,
    commits: bool,
    /// When its messages were first sent.
    sent: RetryClock,
}

/// A host: the sessions of some clients, and replicas of some entities.
#[derive(Debug, Serialize)]
pub struct Outbox {
    #[serde(skip)]
    params: OutboxParams,
    pub(super) groups: Groups<Entity>,
    /// The latest transaction of each client.
    sessions: VecMap<NodeId, OrderSession>,
    /// The age, in retry periods, of each transaction in the outboxes that this host sends.
    ages: VecMap<TxId, u32>,
}

group_host!(Outbox, Entity, OutboxMessage, GroupTimer);

impl Node for Outbox {
    type Service = Transactions;
    type Message = OutboxMessage;
    type Timer = GroupTimer;
    type Params = OutboxParams;

    fn boot(ctx: &mut OutboxCtx<'_>, params: &OutboxParams) -> Self {
        ctx.set_timer(GroupTimer::Retry, params.retry.duration());
        let groups = Groups::boot(ctx, &params.groups, params.bug);
        Outbox { params: params.clone(), groups, sessions: VecMap::new(), ages: VecMap::new() }
    }

    fn on_request(&mut self, ctx: &mut OutboxCtx<'_>, id: OpId, op: TransactionRequest) {
        use TransactionRequest::{Abort, Begin, Commit, Run};
        self.groups.begin_step();
        if self.sessions.get(&id.client).is_some_and(|it| it.tx.op.number > id.number) {
            return ctx.reject(id);
        }
        if matches!(op, Begin | Run(_) | Abort) {
            let tx = TxId { begun: ctx.wall_clock().nanos(), op: id, host: ctx.me() };
            self.sessions
                .insert(id.client, OrderSession { tx, buffer: <_>::default(), call: None });
        }
        // A crash has ended the session, or its previous request is still in progress.
        let open = self.sessions.get_mut(&id.client).filter(|it| it.call.is_none());
        let Some(session) = open else { return ctx.reject(id) };
        let (accesses, commits) = (op.accesses().to_vec(), matches!(op, Commit | Run(_) | Abort));
        session.call = Some(OrderCall {
            id,
            accesses,
            results: vec![],
            commits,
            sent: RetryClock::start(ctx),
        });
        self.advance(ctx, id.client, false);
    }

    fn on_message(&mut self, ctx: &mut OutboxCtx<'_>, from: NodeId, message: OutboxMessage) {
        self.groups.begin_step();
        match message {
            OutboxMessage::Raft(group, message) => {
                self.groups.on_message(ctx, (group, from), message);
                if self.groups.led(group).is_some() {
                    let effects = self.groups.effects().to_vec();
                    effects.into_iter().for_each(|(_, effect)| self.on_applied(ctx, group, effect));
                }
            }
            OutboxMessage::ToGroup(envelope) => self.on_group_request(ctx, from, envelope),
            OutboxMessage::Versions(group, tx, versions) => {
                self.groups.note_leader(group, from);
                self.on_versions(ctx, tx, versions);
            }
            OutboxMessage::Ended(group, tx, end) => {
                self.groups.note_leader(group, from);
                let Some(call) = self.session(tx).and_then(|it| it.call.take()) else { return };
                self.sessions.remove(&tx.op.client);
                if end == Activity::Confirmed {
                    ctx.reply(call.id, call.results)
                } else {
                    ctx.reject(call.id)
                }
            }
        }
    }

    fn on_timer(&mut self, ctx: &mut OutboxCtx<'_>, timer: GroupTimer) {
        self.groups.begin_step();
        if let GroupTimer::Raft(group, timer) = timer {
            return self.groups.on_timer(ctx, group, timer);
        }
        ctx.set_timer(timer, self.params.retry.duration());
        self.retry_sessions(ctx);
        let ages = std::mem::take(&mut self.ages);
        for group in self.groups.led_groups() {
            self.repeat_messages(ctx, group, &ages);
        }
    }
}

impl Outbox {
    fn ask(
        &self,
        ctx: &mut OutboxCtx<'_>,
        address: TxAddress,
        request: EntityRequest,
        is_retry: bool,
    ) {
        let message = OutboxMessage::ToGroup(Envelope::new(address, request));
        self.groups.send(ctx, address.group, message, is_retry);
    }

    fn on_group_request(
        &mut self,
        ctx: &mut OutboxCtx<'_>,
        from: NodeId,
        envelope: Envelope<TxAddress, EntityRequest>,
    ) {
        let TxAddress { group, tx } = envelope.address;
        let is_from_sender = !envelope.is_forwarded();
        let kept = self.groups.forward(ctx, group, envelope, OutboxMessage::ToGroup);
        let Some(envelope) = kept else { return };
        match envelope.request {
            EntityRequest::Read(keys) => self.serve_read(ctx, envelope.address, keys),
            EntityRequest::Logged(sender, message) => {
                // Only a leader sends the messages of its group.
                if is_from_sender && sender != group {
                    self.groups.note_leader(sender, from);
                }
                self.groups.propose(ctx, group, &(tx, sender, message));
            }
        }
    }

    /// Drops the sessions whose request has expired, and repeats the requests that are due.
    fn retry_sessions(&mut self, ctx: &mut OutboxCtx<'_>) {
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
            self.advance(ctx, client, true);
        }
    }

    fn session(&mut self, tx: TxId) -> Option<&mut OrderSession> {
        self.sessions.get_mut(&tx.op.client).filter(|session| session.tx == tx)
    }

    /// Sends the missing reads of a client's request. If no read is missing, sends its order or
    /// its reply.
    fn advance(&mut self, ctx: &mut OutboxCtx<'_>, client: NodeId, is_retry: bool) {
        let Some(OrderSession { tx, buffer, call: open }) = self.sessions.get_mut(&client) else {
            return;
        };
        let (Some(call), tx, count) = (open.as_mut(), *tx, self.params.groups.count) else {
            return;
        };
        if !is_retry {
            call.sent = RetryClock::start(ctx);
        }
        let missing = buffer.missing(&call.accesses, count);
        if !missing.is_empty() {
            for (group, keys) in missing {
                self.ask(ctx, TxAddress { group, tx }, EntityRequest::Read(keys), is_retry);
            }
            return;
        }
        call.results.extend(buffer.evaluate(call.accesses.split_off(0)));
        if call.commits && !buffer.writes.is_empty() {
            let shares = buffer.shares(count);
            let origin = shares.keys().copied().min().unwrap_or_default();
            let order = EntityRequest::Logged(origin, EntityMessage::Order(shares));
            return self.ask(ctx, TxAddress { group: origin, tx }, order, is_retry);
        }
        ctx.reply(call.id, call.results.split_off(0));
        if open.take().is_some_and(|call| call.commits) {
            self.sessions.remove(&client);
        }
    }

    fn on_versions(
        &mut self,
        ctx: &mut OutboxCtx<'_>,
        tx: TxId,
        versions: VecMap<Text, KeyVersion>,
    ) {
        let count = self.params.groups.count;
        let Some(OrderSession { buffer, call: Some(call), .. }) = self.session(tx) else { return };
        // A duplicate reply may have newer versions, which the client has not seen.
        if versions.keys().any(|key| buffer.reads.contains_key(key)) {
            return;
        }
        buffer.reads.extend(versions);
        if buffer.missing(&call.accesses, count).is_empty() {
            self.advance(ctx, tx.op.client, false);
        }
    }

    /// A deposed leader may return old versions. The reservation detects that.
    fn serve_read(
        &self,
        ctx: &mut OutboxCtx<'_>,
        TxAddress { group, tx }: TxAddress,
        keys: VecSet<Text>,
    ) {
        let Some(entity) = self.groups.led(group) else { return };
        let versions = keys.iter().map(|key| (key.clone(), entity.version(key))).collect();
        ctx.send(tx.host, OutboxMessage::Versions(group, tx, versions));
    }

    fn on_applied(&mut self, ctx: &mut OutboxCtx<'_>, group: GroupId, effect: EntityEffect) {
        let EntityEffect { tx, messages, answer, milestone, .. } = effect;
        milestone.into_iter().for_each(|name| ctx.reached(name));
        answer.into_iter().for_each(|end| ctx.send(tx.host, OutboxMessage::Ended(group, tx, end)));
        for (to, message) in messages {
            // A duplicate changes nothing, and shows that the first answer may have been lost.
            let is_retry = effect.activity.is_none();
            self.ask(
                ctx,
                TxAddress { group: to, tx },
                EntityRequest::Logged(group, message),
                is_retry,
            );
        }
    }

    fn repeat_messages(
        &mut self,
        ctx: &mut OutboxCtx<'_>,
        group: GroupId,
        ages: &VecMap<TxId, u32>,
    ) {
        let outbox = self.groups.led(group).map(|entity| entity.outbox.clone());
        for ((tx, to), message) in outbox.unwrap_or_default() {
            let age = ages.get(&tx).map_or(0, |age| age + 1);
            self.ages.insert(tx, age);
            let is_late = self.params.retry.duration() * age >= self.params.timeout.duration();
            if is_late && matches!(message, EntityMessage::Reserve(_)) {
                ctx.reached("timed-out");
                self.groups.propose(ctx, group, &(tx, to, EntityMessage::Refused));
            } else if age > 0 {
                self.ask(
                    ctx,
                    TxAddress { group: to, tx },
                    EntityRequest::Logged(group, message),
                    true,
                );
            }
        }
    }
}
