//! A web host: it runs each client operation as a sequence of requests.
//!
//! It gives up on a silent cache server. If the database is silent, the client repeats its
//! operation.

use seedbed_common::planted;
use seedbed_common::services::kv::{KvOp, KvRet, Text, VersionedValue};
use seedbed_sim::{NodeId, OpId};

use crate::node::MemcacheMessage::{self, *};
use crate::node::{
    Cluster, Ctx, Invalidation, Memcache, MemcacheTimer, Row, Tag, Version, server_of,
};
use crate::{Bug, Failover};

/// The request that a call waits for.
#[derive(Clone, Debug)]
enum Stage {
    Getting,
    /// The pause before the next attempt to get a lease.
    Waiting,
    GettingWarm,
    Adding(Row),
    Querying,
    /// Only with the bug `lease-after-query`.
    Leasing(Row),
    /// With the index of a changed key.
    Marking(usize),
    Executing,
    Deleting(usize, KvRet, Version),
}

#[derive(Debug)]
pub struct WebCall {
    id: OpId,
    op: KvOp,
    /// Replies with another number are late.
    request: u64,
    stage: Stage,
    /// The cache server that a read uses, and its lease.
    server: Option<NodeId>,
    lease: Option<u64>,
}

impl WebCall {
    fn key(&self) -> Text {
        self.op.read_key().cloned().unwrap_or_default()
    }
}

impl Memcache {
    pub(crate) fn start_call(&mut self, ctx: &mut Ctx<'_>, id: OpId, op: KvOp) {
        if self.calls.get(&id.client).is_some_and(|call| call.id > id) {
            return;
        }
        let op = op.plain().clone();
        let mut call =
            WebCall { id, op, request: 0, stage: Stage::Getting, server: None, lease: None };
        if let KvOp::Get(key) = &call.op {
            call.server = server_of(key, &self.cluster.caches, None);
            return self.get_cached(ctx, call);
        }
        planted!(self, DeleteBeforeCommit => self.delete_early(ctx, &call));
        self.mark(ctx, call, 0);
    }

    /// The bug `delete-before-commit`.
    fn delete_early(&self, ctx: &mut Ctx<'_>, call: &WebCall) {
        for key in call.op.changes() {
            let Some(server) = server_of(key, &self.cluster.caches, None) else { return };
            let change = Invalidation { key: key.clone(), version: 0, writer: call.id };
            ctx.send(server, Delete((call.id.client, 0), change));
        }
    }

    /// The tag of the call's next request.
    fn next_tag(&mut self, call: &mut WebCall) -> Tag {
        self.counter += 1;
        call.request = self.counter;
        (call.id.client, call.request)
    }

    fn ask(
        &mut self,
        ctx: &mut Ctx<'_>,
        call: WebCall,
        stage: Stage,
        (host, request): (Option<NodeId>, MemcacheMessage),
    ) {
        let Some(host) = host else { return ctx.reject(call.id) };
        if !matches!(stage, Stage::Querying | Stage::Executing) {
            ctx.set_timer(MemcacheTimer::Cache(call.id.client), self.params.timeout.duration());
        }
        ctx.send(host, request);
        self.calls.insert(call.id.client, WebCall { stage, ..call });
    }

    fn get_cached(&mut self, ctx: &mut Ctx<'_>, mut call: WebCall) {
        let (server @ Some(_), wants_lease) = (call.server, true) else {
            return self.query(ctx, call, false);
        };
        planted!(self, LeaseAfterQuery => let wants_lease = false);
        let request = Get { tag: self.next_tag(&mut call), key: call.key(), wants_lease };
        self.ask(ctx, call, Stage::Getting, (server, request));
    }

    fn on_miss(&mut self, ctx: &mut Ctx<'_>, mut call: WebCall, is_marked: bool) {
        let source = self.master.filter(|_| self.params.cold && !is_marked);
        let warm = source
            .and_then(|it| server_of(&call.key(), &Cluster::of(ctx, it, source).caches, None));
        if warm.is_none() {
            return self.query(ctx, call, is_marked);
        }
        let request = Get { tag: self.next_tag(&mut call), key: call.key(), wants_lease: false };
        self.ask(ctx, call, Stage::GettingWarm, (warm, request));
    }

    fn query(&mut self, ctx: &mut Ctx<'_>, mut call: WebCall, is_marked: bool) {
        planted!(self, MarkerIgnored => let is_marked = false);
        if is_marked {
            ctx.reached("marker-followed");
        }
        let database = if is_marked { self.master } else { self.cluster.database };
        let request = Query(self.next_tag(&mut call), call.key());
        self.ask(ctx, call, Stage::Querying, (database, request));
    }

    fn fill(&mut self, ctx: &mut Ctx<'_>, call: &WebCall, row: Row) {
        ctx.reply(call.id, KvRet::Value(row.value.clone()));
        if let Some(server) = call.server {
            ctx.send(server, Set { key: call.key(), row, lease: call.lease });
        }
    }

    /// The bug `lease-after-query`.
    fn lease_late(&mut self, ctx: &mut Ctx<'_>, mut call: WebCall, row: Row) {
        let request = Get { tag: self.next_tag(&mut call), key: call.key(), wants_lease: true };
        let server = call.server;
        self.ask(ctx, call, Stage::Leasing(row), (server, request));
    }

    /// The changed key with this index, and its cache server.
    fn changed(&self, call: &WebCall, index: usize) -> Option<(Text, NodeId)> {
        let key = *call.op.changes().get(index)?;
        Some((key.clone(), server_of(key, &self.cluster.caches, None)?))
    }

    /// Sets the next marker. After the last one, sends the operation to the master.
    fn mark(&mut self, ctx: &mut Ctx<'_>, mut call: WebCall, index: usize) {
        let needs_markers = self.params.remote_markers && self.cluster.database != self.master;
        let tag = self.next_tag(&mut call);
        if let Some((key, server)) = self.changed(&call, index).filter(|_| needs_markers) {
            let request = SetMarker { tag, key, writer: call.id };
            return self.ask(ctx, call, Stage::Marking(index), (Some(server), request));
        }
        let request = Execute(tag, call.id, call.op.clone());
        self.ask(ctx, call, Stage::Executing, (self.master, request));
    }

    /// Deletes the next key. After the last one, answers the client.
    fn delete_next(
        &mut self,
        ctx: &mut Ctx<'_>,
        mut call: WebCall,
        index: usize,
        (mut result, version): (KvRet, Version),
    ) {
        let changed = self.changed(&call, index);
        planted!(self, DeleteBeforeCommit => let changed = None);
        if let Some((key, server)) = changed {
            let change = Invalidation { key, version, writer: call.id };
            let request = Delete(self.next_tag(&mut call), change);
            return self.ask(
                ctx,
                call,
                Stage::Deleting(index, result, version),
                (Some(server), request),
            );
        }
        if let KvRet::All(keys) = &mut result {
            for (key, value) in self.cache.lasting() {
                let version = keys.get(key).map_or(0, |held| held.version);
                let cached = VersionedValue { value: value.clone(), version };
                keys.replace(key.clone(), Some(cached).filter(|_| !value.is_empty()));
            }
        }
        ctx.reply(call.id, result);
    }

    pub(crate) fn resume_call(&mut self, ctx: &mut Ctx<'_>, tag: Tag, reply: MemcacheMessage) {
        if self.calls.get(&tag.0).is_none_or(|call| call.request != tag.1) {
            return;
        }
        let Some(mut call) = self.calls.remove(&tag.0) else { return };
        ctx.cancel_timer(MemcacheTimer::Cache(tag.0));
        match (call.stage.clone(), reply) {
            (
                Stage::Getting,
                Hit { row: Row { value, .. }, .. } | Wait { stale: Some(value), .. },
            )
            | (Stage::Adding(Row { value, .. }), Done(_)) => {
                ctx.reply(call.id, KvRet::Value(value))
            }
            (Stage::Getting, Miss { lease, is_marked, .. }) => {
                self.on_miss(ctx, WebCall { lease, ..call }, is_marked);
            }
            (Stage::Getting, _) => {
                ctx.set_timer(MemcacheTimer::Cache(tag.0), self.params.timeout.duration());
                self.calls.insert(tag.0, WebCall { stage: Stage::Waiting, request: 0, ..call });
            }
            (Stage::GettingWarm, Hit { key, row, .. }) => {
                let (tag, server) = (self.next_tag(&mut call), call.server);
                let request = Add { tag, key, row: row.clone(), lease: call.lease };
                self.ask(ctx, call, Stage::Adding(row), (server, request));
            }
            (Stage::GettingWarm | Stage::Adding(_), _) => self.query(ctx, call, false),
            (Stage::Querying, QueryReply(_, row)) => {
                planted!(self, LeaseAfterQuery if call.server.is_some()
                    => return self.lease_late(ctx, call, row));
                self.fill(ctx, &call, row);
            }
            (Stage::Leasing(row), Miss { lease, .. }) => {
                self.fill(ctx, &WebCall { lease, ..call }, row)
            }
            (Stage::Leasing(row), _) => ctx.reply(call.id, KvRet::Value(row.value)),
            (Stage::Marking(index), _) => self.mark(ctx, call, index + 1),
            (Stage::Executing, ExecuteReply(_, result, version)) => {
                self.delete_next(ctx, call, 0, (result, version));
            }
            (Stage::Deleting(index, result, version), _) => {
                self.delete_next(ctx, call, index + 1, (result, version));
            }
            (Stage::Waiting | Stage::Querying | Stage::Executing, _) => {}
        }
    }

    pub(crate) fn on_cache_timeout(&mut self, ctx: &mut Ctx<'_>, client: NodeId) {
        let Some(mut call) = self.calls.remove(&client) else { return };
        match call.stage {
            Stage::Waiting => self.get_cached(ctx, call),
            Stage::Getting => {
                ctx.reached("failed-over");
                let (key, silent) = (call.key(), call.server);
                let others = match self.params.failover {
                    _ if !silent.is_some_and(|server| self.owns(server, &key)) => &[],
                    Failover::Gutter => &self.cluster.gutters[..],
                    Failover::Rehash => &self.cluster.caches,
                    Failover::Database => &[],
                };
                call.server = server_of(&key, others, silent);
                self.get_cached(ctx, call);
            }
            // The timer belongs to the client's previous operation.
            Stage::Querying | Stage::Executing => _ = self.calls.insert(client, call),
            // The cache is best effort, so the operation continues.
            _ => {
                let tag = (client, call.request);
                self.calls.insert(client, call);
                self.resume_call(ctx, tag, NotStored(tag));
            }
        }
    }
}
