//! A host, and the messages between the roles.

use seedbed_common::parts::journal;
use seedbed_common::services::kv::{Kv, KvOp, KvRet, Text};
use seedbed_sim::rng::mix;
use seedbed_sim::{Context, Message, Node, NodeId, OpId, VecMap};
use serde::{Deserialize, Serialize};

use crate::MemcacheParams;
use crate::cache::Cache;
use crate::database::Database;
use crate::web::WebCall;

pub(crate) type Ctx<'a> = Context<'a, Memcache>;

/// A position in the master's log.
pub type Version = u64;

/// A client, and the number of a web host's request for it.
pub type Tag = (NodeId, u64);

/// A value, and the version of the database that returned it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Row {
    pub value: Text,
    pub version: Version,
}

/// A key that a write has changed.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Invalidation {
    pub key: Text,
    pub version: Version,
    pub writer: OpId,
}

/// The messages of memcache and its database.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub enum MemcacheMessage {
    Get {
        tag: Tag,
        key: Text,
        wants_lease: bool,
    },
    Hit {
        tag: Tag,
        key: Text,
        row: Row,
    },
    Miss {
        tag: Tag,
        key: Text,
        lease: Option<u64>,
        is_marked: bool,
    },
    /// A miss, while the key's last lease is too recent for another.
    Wait {
        tag: Tag,
        stale: Option<Text>,
    },
    Set {
        key: Text,
        row: Row,
        lease: Option<u64>,
    },
    /// Like `Set`, with a value from the warm cluster.
    Add {
        tag: Tag,
        key: Text,
        row: Row,
        lease: Option<u64>,
    },
    NotStored(Tag),
    SetMarker {
        tag: Tag,
        key: Text,
        writer: OpId,
    },
    Delete(Tag, Invalidation),
    Done(Tag),
    Query(Tag, Text),
    QueryReply(Tag, Row),
    Execute(Tag, OpId, KvOp),
    ExecuteReply(Tag, KvRet, Version),
    /// The master's log after a version.
    Replicate(Version, Vec<(OpId, KvOp)>),
    /// The deletes from the database's log, up to a version.
    Invalidate(Version, Vec<Invalidation>),
    /// Answers `Replicate` and `Invalidate`.
    Applied(Version),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum MemcacheTimer {
    /// The web host's timeout for a client's request to a cache server.
    Cache(NodeId),
    Batch,
}

/// The hosts of one zone.
#[derive(Clone, Debug, Default)]
pub(crate) struct Cluster {
    pub webs: Vec<NodeId>,
    pub caches: Vec<NodeId>,
    pub gutters: Vec<NodeId>,
    /// The database of its region.
    pub database: Option<NodeId>,
}

impl Cluster {
    pub fn of(ctx: &Ctx<'_>, member: NodeId, master: Option<NodeId>) -> Cluster {
        let hosts = |role| {
            let mut hosts = ctx.members().to_vec();
            hosts.retain(|it| ctx.role_of(*it) == role && ctx.zone_of(*it) == ctx.zone_of(member));
            hosts
        };
        let database = hosts("database").first().copied().or(master);
        Cluster {
            webs: hosts("web"),
            caches: hosts("memcached"),
            gutters: hosts("gutter"),
            database,
        }
    }
}

/// Rendezvous hashing: without one server, only its keys move, and they spread over the others.
pub(crate) fn server_of(key: &str, servers: &[NodeId], except: Option<NodeId>) -> Option<NodeId> {
    let hash = journal::checksum_of(key.as_bytes(), 0);
    let candidates = servers.iter().copied().filter(|host| Some(*host) != except);
    candidates.max_by_key(|host| mix(hash, host.number().into()))
}

/// A web host, a cache server or a database. The state of the other roles stays empty.
#[derive(Debug, Serialize)]
pub struct Memcache {
    #[serde(skip)]
    pub(crate) params: MemcacheParams,
    #[serde(skip)]
    pub(crate) cluster: Cluster,
    #[serde(skip)]
    pub(crate) master: Option<NodeId>,
    /// The source of request numbers and leases. It starts higher after each restart.
    pub(crate) counter: u64,
    #[serde(skip)]
    pub(crate) calls: VecMap<NodeId, WebCall>,
    pub(crate) cache: Cache,
    pub(crate) database: Database,
}

impl Node for Memcache {
    type Service = Kv;
    type Message = MemcacheMessage;
    type Timer = MemcacheTimer;
    type Params = MemcacheParams;

    fn boot(ctx: &mut Ctx<'_>, params: &MemcacheParams) -> Self {
        let master = ctx.members().iter().copied().find(|host| ctx.role_of(*host) == "database");
        let (cluster, counter) =
            (Cluster::of(ctx, ctx.me(), master), u64::from(ctx.incarnation()) << 32);
        let (calls, cache, database) = Default::default();
        let mut node =
            Memcache { params: params.clone(), cluster, master, counter, calls, cache, database };
        if ctx.role() == "database" && node.open_database(ctx).is_err() {
            ctx.crash();
        }
        node
    }

    fn on_request(&mut self, ctx: &mut Ctx<'_>, id: OpId, op: KvOp) {
        if ctx.role() == "web" || op == KvOp::ReadAll {
            return self.start_call(ctx, id, op);
        }
        let mut webs = self.cluster.webs.clone();
        if webs.is_empty() {
            webs.extend(ctx.members().iter().filter(|host| ctx.role_of(**host) == "web"));
        }
        ctx.try_elsewhere(id, webs.get(id.client.index() % webs.len().max(1)).copied());
    }

    fn on_message(&mut self, ctx: &mut Ctx<'_>, from: NodeId, message: MemcacheMessage) {
        use MemcacheMessage::*;
        match message {
            Get { .. }
            | Set { .. }
            | Add { .. }
            | SetMarker { .. }
            | Delete(..)
            | Invalidate(..) => {
                self.serve_cache(ctx, from, message);
            }
            Query(..) | Execute(..) | Replicate(..) | Applied(_) => {
                if self.serve_database(ctx, from, message).is_err() {
                    ctx.crash();
                }
            }
            Hit { tag, .. }
            | Miss { tag, .. }
            | Wait { tag, .. }
            | NotStored(tag)
            | Done(tag)
            | QueryReply(tag, _)
            | ExecuteReply(tag, ..) => self.resume_call(ctx, tag, message),
        }
    }

    fn on_timer(&mut self, ctx: &mut Ctx<'_>, timer: MemcacheTimer) {
        match timer {
            MemcacheTimer::Cache(client) => self.on_cache_timeout(ctx, client),
            MemcacheTimer::Batch => self.send_changes(ctx),
        }
    }
}
