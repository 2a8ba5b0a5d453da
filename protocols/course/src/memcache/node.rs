//! A host: it passes each event to the web host, the cache server or the database.

use seedbed_services::kv::{Kv, KvOp};
use seedbed_sim::{Context, DiskResult, Node, NodeId, OpId, VecMap};
use serde::Serialize;

use crate::memcache::MemcacheParams;
use crate::memcache::cache::Cache;
use crate::memcache::cluster::{Cluster, DATABASE, WEB};
use crate::memcache::database::Database;
use crate::memcache::message::{LoggedWrite, MemcacheMessage};
use crate::memcache::web::WebCall;

pub(crate) type MemcacheCtx<'a> = Context<'a, Memcache>;

/// The timers of memcache and its database.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum MemcacheTimer {
    /// A web host's wait for a cache server, on behalf of this client.
    Cache(NodeId),
    /// A database's period for sending its changes.
    Batch,
}

/// A web host, a cache server or a database. The state of the other roles stays empty.
#[derive(Debug, Serialize)]
pub struct Memcache {
    #[serde(skip)]
    pub(crate) params: MemcacheParams,
    /// The cluster of this host.
    #[serde(skip)]
    pub(crate) cluster: Cluster,
    /// The master database, which executes all writes.
    #[serde(skip)]
    pub(crate) master: Option<NodeId>,
    /// The last request number or lease token. It starts higher after each restart.
    last_number: u64,
    /// A web host's open operation for each client.
    pub(crate) calls: VecMap<NodeId, WebCall>,
    pub(crate) cache: Cache,
    pub(crate) database: Database,
}

impl Node for Memcache {
    type Service = Kv;
    type Message = MemcacheMessage;
    type Timer = MemcacheTimer;
    type Params = MemcacheParams;

    fn boot(ctx: &mut MemcacheCtx<'_>, params: &MemcacheParams) -> Self {
        let master = ctx.members().iter().copied().find(|host| ctx.role_of(*host) == DATABASE);
        let mut node = Memcache {
            params: params.clone(),
            cluster: Cluster::of(ctx, ctx.me(), master),
            master,
            last_number: u64::from(ctx.incarnation()) << 32,
            calls: VecMap::new(),
            cache: Cache::default(),
            database: Database::default(),
        };
        if ctx.role() == DATABASE && node.open_database(ctx).is_err() {
            ctx.crash();
        }
        node
    }

    fn on_request(&mut self, ctx: &mut MemcacheCtx<'_>, id: OpId, op: KvOp) {
        // Every host serves `read-all`, so that the final reads can look into the cache servers.
        if ctx.role() == WEB || op == KvOp::ReadAll {
            return self.start_call(ctx, id, op);
        }
        // Send the client to a web host, in this cluster if it has one.
        let mut webs = self.cluster.webs.clone();
        if webs.is_empty() {
            webs.extend(ctx.members().iter().filter(|host| ctx.role_of(**host) == WEB));
        }
        let choice = id.client.index() % webs.len().max(1);
        ctx.try_elsewhere(id, webs.get(choice).copied());
    }

    fn on_message(&mut self, ctx: &mut MemcacheCtx<'_>, from: NodeId, message: MemcacheMessage) {
        if self.dispatch(ctx, from, message).is_err() {
            ctx.crash();
        }
    }

    fn on_timer(&mut self, ctx: &mut MemcacheCtx<'_>, timer: MemcacheTimer) {
        match timer {
            MemcacheTimer::Cache(client) => self.on_cache_timeout(ctx, client),
            MemcacheTimer::Batch => self.send_changes(ctx),
        }
    }

    fn describe_timer(timer: MemcacheTimer) -> String {
        match timer {
            MemcacheTimer::Cache(client) => format!("cache timeout for {client}"),
            MemcacheTimer::Batch => "batch of changes".to_owned(),
        }
    }
}

impl Memcache {
    /// A number that this host never uses again, even after a restart.
    pub(crate) fn next_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    /// Whether this host's cluster reads from the master database, which never lags.
    pub(crate) fn is_in_master_region(&self) -> bool {
        self.cluster.database == self.master
    }

    /// Handles a message. Fails if a database cannot write its log.
    fn dispatch(
        &mut self,
        ctx: &mut MemcacheCtx<'_>,
        from: NodeId,
        message: MemcacheMessage,
    ) -> DiskResult {
        use MemcacheMessage::*;
        match message {
            // Requests to a cache server.
            Get { tag, key, wants_lease } => {
                let reply = self.get(ctx, tag, key, wants_lease);
                ctx.send(from, reply);
            }
            Set { key, row, lease } => self.set(ctx, key, row, lease),
            Add { tag, key, row, lease } => {
                let reply = self.add(ctx, tag, key, row, lease);
                ctx.send(from, reply);
            }
            SetMarker { tag, key, writer } => {
                self.set_marker(key, writer);
                ctx.send(from, Done { tag });
            }
            Delete { tag, change } => {
                self.delete(ctx, change);
                ctx.send(from, Done { tag });
            }
            Invalidate { until, changes } => {
                self.invalidate(ctx, until, changes);
                ctx.send(from, Applied { version: until });
            }

            // Messages to a database.
            Query { tag, key } => self.database.on_query(ctx, from, tag, &key),
            Execute { tag, op, .. } if op.is_read() => self.database.on_read(ctx, from, tag, &op),
            Execute { tag, id, op } => {
                self.database.on_write(ctx, from, tag, LoggedWrite { id, op })?;
            }
            Replicate { after, writes } => self.database.on_replicate(ctx, from, after, writes)?,
            Applied { version } => self.on_applied(ctx, from, version),

            // Replies to a web host.
            Hit { tag, .. }
            | Miss { tag, .. }
            | Wait { tag, .. }
            | NotStored { tag }
            | Done { tag }
            | QueryReply { tag, .. }
            | ExecuteReply { tag, .. } => self.on_reply(ctx, tag, message),
        }
        Ok(())
    }
}
