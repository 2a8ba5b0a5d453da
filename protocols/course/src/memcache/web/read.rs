//! A read: get the key, and on a miss query the database and set the key (section 2).
//!
//! The functions are in the order of these steps.

use seedbed_common::planted;
use seedbed_services::kv::KvRet;
use seedbed_sim::NodeId;

use super::{Stage, WebCall};
use crate::memcache::cluster::{Cluster, server_of};
use crate::memcache::message::{MemcacheMessage, Row};
use crate::memcache::node::{Memcache, MemcacheCtx, MemcacheTimer};
use crate::memcache::{Bug, Failover};

impl Memcache {
    pub(super) fn start_read(&mut self, ctx: &mut MemcacheCtx<'_>, mut call: WebCall) {
        call.server = server_of(&call.key(), &self.cluster.caches);
        self.get_from_cache(ctx, call);
    }

    pub(super) fn get_from_cache(&mut self, ctx: &mut MemcacheCtx<'_>, mut call: WebCall) {
        let server = call.server;
        if server.is_none() {
            return self.query(ctx, call, self.cluster.database);
        }
        let tag = self.next_tag(&mut call);
        let request = MemcacheMessage::Get { tag, key: call.key(), wants_lease: true };
        planted!(self, LeaseAfterQuery
            => let request = MemcacheMessage::Get { tag, key: call.key(), wants_lease: false });
        self.send_request(ctx, call, server, request, Stage::Getting);
    }

    /// Repeats the get at another server, because the cache server is silent (section 3.3).
    pub(super) fn fail_over(&mut self, ctx: &mut MemcacheCtx<'_>, mut call: WebCall) {
        ctx.reached("failed-over");
        let key = call.key();
        let silent = call.server;
        let is_first_failure = silent.is_some_and(|host| self.cluster.is_server_of(host, &key));
        planted!(self, GutterSkipped => let is_first_failure = false);
        let candidates: &[NodeId] = match self.params.failover {
            // Gutter servers are idle, so they can take even a hot key.
            Failover::Gutter if is_first_failure => &self.cluster.gutters,
            // The paper rejects this, because a hot key can overload the next server too.
            Failover::Rehash if is_first_failure => &self.cluster.caches,
            // Without a server, the read goes straight to the database.
            _ => &[],
        };
        call.server = server_of(&key, candidates.iter().filter(|host| Some(**host) != silent));
        assert!(call.server.is_none() || call.server != silent, "a read leaves a silent server");
        self.get_from_cache(ctx, call);
    }

    pub(super) fn on_cache_reply(
        &mut self,
        ctx: &mut MemcacheCtx<'_>,
        call: WebCall,
        reply: Option<MemcacheMessage>,
    ) {
        match reply {
            Some(MemcacheMessage::Hit { row, .. }) => ctx.reply(call.id, KvRet::Value(row.value)),
            Some(MemcacheMessage::Miss { lease, is_marked, .. }) => {
                self.on_miss(ctx, WebCall { lease, ..call }, is_marked);
            }
            // Section 3.2.1: another reader has the lease. This one accepts the stale value.
            Some(MemcacheMessage::Wait { stale: Some(value), .. }) => {
                ctx.reply(call.id, KvRet::Value(value));
            }
            // Section 3.2.1: there is no stale value. The lease's holder will soon set the key.
            _ => {
                let client = call.id.client;
                ctx.set_timer(MemcacheTimer::Cache(client), self.params.timeout.duration());
                self.calls.insert(client, WebCall { stage: Stage::Pausing, request: None, ..call });
            }
        }
    }

    /// Chooses the source of the missing value.
    fn on_miss(&mut self, ctx: &mut MemcacheCtx<'_>, mut call: WebCall, is_marked: bool) {
        // Section 5: the region's database may lack a recent write of this key. The master has it.
        if is_marked {
            planted!(self, MarkerIgnored => return self.query(ctx, call, self.cluster.database));
            ctx.reached("marker-followed");
            return self.query(ctx, call, self.master);
        }

        // Section 4.3: nearly every get misses in a cold cluster, which would overload the
        // database. The cluster therefore copies from a warm one.
        if self.params.cold
            && let Some(warm_server) = self.warm_server_of(ctx, &call.key())
        {
            let tag = self.next_tag(&mut call);
            let request = MemcacheMessage::Get { tag, key: call.key(), wants_lease: false };
            return self.send_request(ctx, call, Some(warm_server), request, Stage::GettingWarm);
        }

        self.query(ctx, call, self.cluster.database);
    }

    /// The key's cache server in the master's cluster.
    fn warm_server_of(&self, ctx: &MemcacheCtx<'_>, key: &str) -> Option<NodeId> {
        let warm_cluster = Cluster::of(ctx, self.master?, self.master);
        server_of(key, &warm_cluster.caches)
    }

    pub(super) fn on_warm_reply(
        &mut self,
        ctx: &mut MemcacheCtx<'_>,
        mut call: WebCall,
        reply: Option<MemcacheMessage>,
    ) {
        let Some(MemcacheMessage::Hit { key, row, .. }) = reply else {
            return self.query(ctx, call, self.cluster.database);
        };
        let tag = self.next_tag(&mut call);
        let request = MemcacheMessage::Add { tag, key, row: row.clone(), lease: call.lease };
        let server = call.server;
        self.send_request(ctx, call, server, request, Stage::Adding { row });
    }

    pub(super) fn on_add_reply(
        &mut self,
        ctx: &mut MemcacheCtx<'_>,
        call: WebCall,
        row: Row,
        reply: Option<MemcacheMessage>,
    ) {
        planted!(self, LeaseAfterQuery => return self.on_late_lease(ctx, call, row, reply));
        if let Some(MemcacheMessage::Done { .. }) = reply {
            ctx.reply(call.id, KvRet::Value(row.value));
        } else {
            // Section 4.3: a failed add means that the database may have a newer value.
            self.query(ctx, call, self.cluster.database);
        }
    }

    fn query(&mut self, ctx: &mut MemcacheCtx<'_>, mut call: WebCall, database: Option<NodeId>) {
        let tag = self.next_tag(&mut call);
        let request = MemcacheMessage::Query { tag, key: call.key() };
        self.send_request(ctx, call, database, request, Stage::Querying);
    }

    pub(super) fn on_query_reply(
        &mut self,
        ctx: &mut MemcacheCtx<'_>,
        call: WebCall,
        reply: Option<MemcacheMessage>,
    ) {
        let Some(MemcacheMessage::QueryReply { row, .. }) = reply else { return };
        planted!(self, LeaseAfterQuery if call.server.is_some()
            => return self.ask_for_late_lease(ctx, call, row));
        self.fill_cache(ctx, &call, row);
    }

    /// Answers the client, and offers the value to the cache. If the set is lost or refused, a
    /// later reader misses again.
    pub(crate) fn fill_cache(&self, ctx: &mut MemcacheCtx<'_>, call: &WebCall, row: Row) {
        ctx.reply(call.id, KvRet::Value(row.value.clone()));
        if let Some(server) = call.server {
            ctx.send(server, MemcacheMessage::Set { key: call.key(), row, lease: call.lease });
        }
    }
}
