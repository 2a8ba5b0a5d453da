//! A database: a log of writes, which also feeds the replicas and the deletes.

use seedbed_common::parts::journal;
use seedbed_common::planted;
use seedbed_common::services::kv::{Keys, KvOp, KvRet};
use seedbed_sim::{DiskResult, NodeId, OpId, VecMap};
use serde::Serialize;

use crate::Bug;
use crate::node::{
    Cluster, Ctx, Invalidation, Memcache, MemcacheMessage, MemcacheTimer, Row, Version, server_of,
};

const LOG: &str = "binlog";
/// The most writes in one message.
const BATCH_MAX: usize = 1000;

/// A host that follows this database's log.
#[derive(Debug, Serialize)]
struct Subscriber {
    /// For a cache server: all cache servers of its cluster. Empty for a replica.
    caches: Vec<NodeId>,
    /// It starts at 0 after a restart, which is safe because deletes are idempotent.
    acknowledged: Version,
}

#[derive(Debug, Default, Serialize)]
pub struct Database {
    keys: Keys,
    #[serde(skip)]
    log: Vec<(OpId, KvOp)>,
    /// The id, result and version of each client's last write.
    #[serde(skip)]
    sessions: VecMap<NodeId, (OpId, KvRet, Version)>,
    subscribers: VecMap<NodeId, Subscriber>,
}

impl Database {
    fn version(&self) -> Version {
        self.log.len() as Version
    }

    fn apply(&mut self, (id, op): (OpId, KvOp)) {
        let result = self.keys.apply(&op);
        self.log.push((id, op));
        self.sessions.insert(id.client, (id, result, self.version()));
    }

    fn write(&mut self, ctx: &mut Ctx<'_>, write: (OpId, KvOp)) -> DiskResult {
        journal::append(&mut ctx.disk(), LOG, &write).map(|()| self.apply(write))
    }
}

impl Memcache {
    pub(crate) fn open_database(&mut self, ctx: &mut Ctx<'_>) -> DiskResult {
        journal::open(&mut ctx.disk(), LOG)?.into_iter().for_each(|it| self.database.apply(it));
        for host in ctx.peers() {
            let caches = match ctx.role_of(host) {
                "database" if self.master == Some(ctx.me()) => Vec::new(),
                "memcached" => match Cluster::of(ctx, host, self.master) {
                    cluster if cluster.database == Some(ctx.me()) => cluster.caches,
                    _ => continue,
                },
                _ => continue,
            };
            self.database.subscribers.insert(host, Subscriber { caches, acknowledged: 0 });
        }
        ctx.set_timer(MemcacheTimer::Batch, self.params.batch_interval.duration());
        Ok(())
    }

    pub(crate) fn serve_database(
        &mut self,
        ctx: &mut Ctx<'_>,
        from: NodeId,
        message: MemcacheMessage,
    ) -> DiskResult {
        let database = &mut self.database;
        let reply = match message {
            MemcacheMessage::Query(tag, key) => {
                let row =
                    Row { value: database.keys.value(&key).into(), version: database.version() };
                MemcacheMessage::QueryReply(tag, row)
            }
            MemcacheMessage::Execute(tag, _, op) if op.is_read() => {
                MemcacheMessage::ExecuteReply(tag, database.keys.read(&op), database.version())
            }
            MemcacheMessage::Execute(tag, id, op) => {
                if database.sessions.get(&id.client).is_none_or(|(last, ..)| *last < id) {
                    database.write(ctx, (id, op))?;
                }
                let (last, result, version) = database.sessions[&id.client].clone();
                if last != id {
                    return Ok(());
                }
                MemcacheMessage::ExecuteReply(tag, result, version)
            }
            MemcacheMessage::Replicate(after, writes) => {
                for (version, write) in (after..).zip(writes) {
                    if version == database.version() {
                        database.write(ctx, write)?;
                    }
                }
                MemcacheMessage::Applied(database.version())
            }
            MemcacheMessage::Applied(version) => {
                if let Some(subscriber) = database.subscribers.get_mut(&from) {
                    subscriber.acknowledged = version.max(subscriber.acknowledged);
                }
                return Ok(());
            }
            _ => return Ok(()),
        };
        ctx.sync();
        ctx.send(from, reply);
        Ok(())
    }

    /// Replication, and the paper's `mcsqueal` with the batching of `mcrouter`.
    pub(crate) fn send_changes(&mut self, ctx: &mut Ctx<'_>) {
        ctx.set_timer(MemcacheTimer::Batch, self.params.batch_interval.duration());
        ctx.sync();
        for (&host, Subscriber { caches, acknowledged }) in &mut self.database.subscribers {
            let (after, rest) = (*acknowledged, self.database.log.get(*acknowledged as usize..));
            let Some(writes) = rest.and_then(|rest| rest.chunks(BATCH_MAX).next()) else {
                continue;
            };
            if caches.is_empty() {
                ctx.send(host, MemcacheMessage::Replicate(after, writes.to_vec()));
                continue;
            }
            let (mut deletes, until) = (Vec::new(), after + writes.len() as Version);
            for (version, (writer, op)) in (after + 1..).zip(writes) {
                for key in op.changes() {
                    if server_of(key, caches, None) == Some(host) {
                        deletes.push(Invalidation { key: key.clone(), version, writer: *writer });
                    }
                }
            }
            ctx.send(host, MemcacheMessage::Invalidate(until, deletes));
            planted!(self, DeletesNotReplayed => *acknowledged = until);
        }
    }
}
