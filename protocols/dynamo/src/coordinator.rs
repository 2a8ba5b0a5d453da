//! The coordinator of reads and writes (sections 4.5 and 4.6).

use seedbed_common::parts::causality::{CausalContext, Replica};
use seedbed_common::planted;
use seedbed_common::services::kv::{Kv, KvOp, KvRet, Text};
use seedbed_sim::{Answer, Context, Node, NodeId, OpId, VecMap};
use serde::Serialize;

use super::siblings::Version;
use super::{Bug, DynamoParams, Reconcile, Siblings, bugs};
use crate::replica::{Policy, RingMessage, Storage, StoreTimer, crash_on_error};

type DynamoCtx<'a> = Context<'a, Dynamo>;

/// A host that runs Dynamo.
#[derive(Debug, Serialize)]
pub struct Dynamo {
    pub(super) storage: Storage<Dynamo>,
    /// For each key, the number of writes that this incarnation has coordinated.
    counters: VecMap<Text, u64>,
    requests: VecMap<u64, Request>,
}

/// A read or a write that waits for replicas. It ends when all of them have answered or timed out.
#[derive(Debug, Serialize)]
struct Request {
    /// `None` once the quorum has answered.
    client: Option<(OpId, KvOp)>,
    key: Text,
    /// The row to write. `None` in a read.
    written: Option<Siblings>,
    /// The hosts that have yet to answer, each with the home host that it represents.
    waiting: VecMap<NodeId, NodeId>,
    /// The rest of the preference list: the hosts that may still stand in.
    spares: Vec<NodeId>,
    /// The home host and the row of each host that has answered. Writes return no row.
    replies: VecMap<NodeId, (NodeId, Siblings)>,
}

impl Node for Dynamo {
    type Service = Kv;
    type Message = RingMessage<Siblings>;
    type Timer = StoreTimer;
    type Params = DynamoParams;

    fn boot(ctx: &mut DynamoCtx<'_>, params: &DynamoParams) -> Self {
        let policy = Policy { syncs: true, detector: None, bug: params.bug };
        let storage = Storage::boot(ctx, params.clone(), &params.ring, policy);
        Dynamo { storage, counters: VecMap::new(), requests: VecMap::new() }
    }

    fn on_request(&mut self, ctx: &mut DynamoCtx<'_>, id: OpId, op: KvOp) {
        let is_blind = self.params().reconcile == Reconcile::LastWriteWins;
        let client = (id, op.plain().clone());
        match op.plain().clone() {
            KvOp::ReadAll => self.storage.scan(ctx, id),
            KvOp::Write(key, value, context) => self.write(ctx, client, key, value, *context),
            KvOp::Put(key, value) if is_blind => {
                self.write(ctx, client, key, value, <_>::default())
            }
            KvOp::Get(key)
            | KvOp::Read(key)
            | KvOp::Put(key, _)
            | KvOp::Append(key, _)
            | KvOp::Delete(key) => {
                self.start(ctx, client, key, None);
            }
            _ => ctx.reject(id),
        }
    }

    fn on_message(&mut self, ctx: &mut DynamoCtx<'_>, from: NodeId, message: Self::Message) {
        self.storage.down.remove(&from);
        match message {
            RingMessage::ReadReply { request, row } => self.on_reply(ctx, from, request, row),
            RingMessage::WriteAck { request } => self.on_reply(ctx, from, request, <_>::default()),
            other => {
                let result = self.storage.on_message(ctx, from, other);
                crash_on_error(ctx, result);
            }
        }
    }

    fn on_timer(&mut self, ctx: &mut DynamoCtx<'_>, timer: StoreTimer) {
        if let StoreTimer::Request(number) = timer {
            return self.on_timeout(ctx, number);
        }
        let result = self.storage.on_timer(ctx, timer);
        crash_on_error(ctx, result);
    }
}

impl Dynamo {
    fn params(&self) -> &DynamoParams {
        &self.storage.params
    }

    /// R or W. A ring with fewer hosts lowers both.
    fn quorum(&self, request: &Request) -> usize {
        let size = if request.written.is_some() { self.params().w } else { self.params().r };
        (size as usize).min(self.storage.ring.owners().len()).max(1)
    }

    fn write(
        &mut self,
        ctx: &mut DynamoCtx<'_>,
        client: (OpId, KvOp),
        key: Text,
        value: Text,
        seen: CausalContext,
    ) {
        let bug = self.params().bug;
        let me = Replica { host: ctx.me(), incarnation: ctx.incarnation() };
        planted!(in bug, CounterFromLocalRow => let me = Replica { incarnation: 0, ..me });
        let first = 0;
        planted!(in bug, CounterFromLocalRow => let first = bugs::stored_count(self, &key, me));
        let counter = self.counters.entry(key.clone()).or_insert(first);
        *counter += 1;
        let dot = (me, *counter);
        planted!(in bug, CounterResetByDelete if value.is_empty() => self.counters.remove(&key));
        let keeps_siblings = self.params().reconcile == Reconcile::Siblings;
        let seen = if keeps_siblings { seen } else { CausalContext::default() };
        let row =
            Siblings::of_write(dot, Version { value, time_ns: ctx.wall_clock().nanos() }, seen);
        self.start(ctx, client, key, Some(row));
    }

    fn start(
        &mut self,
        ctx: &mut DynamoCtx<'_>,
        client: (OpId, KvOp),
        key: Text,
        written: Option<Siblings>,
    ) {
        let homes = self.storage.ring.homes(&key);
        let is_sloppy = !self.params().strict;
        planted!(in self.params().bug, StandInsCounted => let is_sloppy = written.is_some());
        let mut spares =
            if is_sloppy { self.storage.ring.preference_list(&key) } else { Vec::new() };
        spares.retain(|host| !homes.contains(host));
        let (id, waiting, replies) = (client.0, VecMap::new(), VecMap::new());
        let mut request = Request { client: Some(client), key, written, waiting, spares, replies };
        let reachable = homes.iter().chain(&request.spares).filter(|it| self.storage.is_up(**it));
        if reachable.count() < self.quorum(&request) {
            return ctx.try_elsewhere(id, None);
        }
        let number = self.storage.next_request();
        for home in homes {
            let stand_in = (!self.storage.is_up(home)).then(|| request.stand_in(&self.storage));
            request.ask(ctx, number, stand_in.flatten().unwrap_or(home), home);
        }
        ctx.set_timer(StoreTimer::Request(number), self.params().timeout.duration());
        self.requests.insert(number, request);
    }

    fn on_reply(&mut self, ctx: &mut DynamoCtx<'_>, from: NodeId, number: u64, row: Siblings) {
        let Some(mut request) = self.requests.remove(&number) else { return };
        if let Some(home) = request.waiting.remove(&from) {
            request.replies.insert(from, (home, row));
        }
        if request.replies.len() >= self.quorum(&request)
            && let Some((id, op)) = request.client.take()
        {
            self.on_quorum(ctx, id, op, &request);
        }
        if request.waiting.is_empty() {
            ctx.cancel_timer(StoreTimer::Request(number));
            return self.finish(ctx, request);
        }
        self.requests.insert(number, request);
    }

    fn on_quorum(&mut self, ctx: &mut DynamoCtx<'_>, id: OpId, op: KvOp, request: &Request) {
        if request.written.is_some() {
            // Another coordinator may have executed an earlier attempt of this operation.
            return ctx.answer(id, Answer::DoneWithoutDedup(KvRet::Done));
        }
        let row = request.merged(self.params());
        let (values, context) = (row.values(), row.client_context(self.params()));
        if values.len() > 1 {
            ctx.reached("siblings-read");
        }
        let value = match &op {
            KvOp::Read(_) => return ctx.reply(id, KvRet::Siblings(values, Box::new(context))),
            KvOp::Put(_, value) => value.clone(),
            KvOp::Append(_, more) => (row.union() + more).into(),
            KvOp::Delete(_) => Text::default(),
            _ => return ctx.reply(id, KvRet::Value(values.into_iter().next().unwrap_or_default())),
        };
        self.write(ctx, (id, op), request.key.clone(), value, context);
    }

    /// Silent hosts count as down, and the next hosts of the preference list stand in.
    fn on_timeout(&mut self, ctx: &mut DynamoCtx<'_>, number: u64) {
        let Some(mut request) = self.requests.remove(&number) else { return };
        for (host, home) in std::mem::take(&mut request.waiting) {
            self.storage.suspect(ctx, host);
            if let Some(stand_in) = request.stand_in(&self.storage) {
                request.ask(ctx, number, stand_in, home);
            }
        }
        if request.waiting.is_empty() {
            return self.finish(ctx, request);
        }
        ctx.set_timer(StoreTimer::Request(number), self.params().timeout.duration());
        self.requests.insert(number, request);
    }

    /// Reports a missed quorum, and repairs the home hosts that a read found behind (section 5).
    fn finish(&mut self, ctx: &mut DynamoCtx<'_>, request: Request) {
        match (&request.client, &request.written) {
            (Some((id, _)), Some(_)) => ctx.answer(*id, Answer::Unknown),
            (Some((id, _)), None) => ctx.try_elsewhere(*id, None),
            (None, _) => {}
        }
        let merged = request.merged(self.params());
        for (host, (home, row)) in &request.replies {
            if host == home && *row != merged {
                ctx.reached("read-repaired");
                let (key, row) = (request.key.clone(), merged.clone());
                let request = self.storage.next_request();
                ctx.send(*host, RingMessage::ReplicaWrite { request, key, row, hint: None });
            }
        }
    }
}

impl Request {
    /// Takes the next spare that seems up.
    fn stand_in(&mut self, storage: &Storage<Dynamo>) -> Option<NodeId> {
        let at = self.spares.iter().position(|host| storage.is_up(*host))?;
        Some(self.spares.remove(at))
    }

    fn ask(&mut self, ctx: &mut DynamoCtx<'_>, request: u64, host: NodeId, home: NodeId) {
        let (key, hint) = (self.key.clone(), (host != home).then_some(home));
        if hint.is_some() {
            ctx.note(|| format!("asks {host} in place of {home} for {key}"));
        }
        self.waiting.insert(host, home);
        let message = match self.written.clone() {
            Some(row) => RingMessage::ReplicaWrite { request, key, row, hint },
            None => RingMessage::ReplicaRead { request, key },
        };
        ctx.send(host, message);
    }

    fn merged(&self, params: &DynamoParams) -> Siblings {
        let mut merged = Siblings::default();
        self.replies.values().for_each(|(_, row)| merged.merge(row, params));
        merged
    }
}
