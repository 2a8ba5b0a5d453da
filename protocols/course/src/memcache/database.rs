//! A database: a log of writes, which also feeds the replicas and the deletes.

use seedbed_common::parts::journal;
use seedbed_common::parts::pacing::Pacer;
use seedbed_common::{Picture, planted};
use seedbed_services::kv::{Keys, KvOp, KvRet};
use seedbed_sim::{DiskResult, NodeId, OpId, VecMap};
use serde::Serialize;

use crate::memcache::Bug;
use crate::memcache::cluster::{Cluster, DATABASE, MEMCACHED, server_of};
use crate::memcache::message::{
    Invalidation, LoggedWrite, MemcacheMessage, RequestTag, Row, Version,
};
use crate::memcache::node::{Memcache, MemcacheCtx, MemcacheTimer};

/// The file of the log.
const LOG: &str = "binlog";

/// The master database, or a replica. Only the log is on disk.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Database {
    keys: Keys,
    /// Invariant: the write at index `i` has created the version `i + 1`.
    #[serde(skip)]
    log: Vec<LoggedWrite>,
    /// The last write of each client, to detect retries.
    #[serde(skip)]
    last_writes: VecMap<NodeId, LastWrite>,
    subscribers: VecMap<NodeId, Subscriber>,
    /// The batches in flight to the subscribers. Each ends with a version.
    #[serde(skip)]
    pacer: Pacer<Version>,
}

#[derive(Clone, Debug)]
struct LastWrite {
    id: OpId,
    result: KvRet,
    version: Version,
}

/// A host that follows this database's log.
#[derive(Debug, Serialize)]
struct Subscriber {
    #[serde(skip)]
    kind: SubscriberKind,
    /// It starts at 0 after a restart. That is safe: deletes are idempotent, and a replica skips
    /// the writes that it has.
    acknowledged: Version,
}

#[derive(Debug)]
enum SubscriberKind {
    /// The database of another region gets the writes.
    Replica,
    /// A cache server gets the deletes for its share of the keys among `cluster_caches`.
    CacheServer { cluster_caches: Vec<NodeId> },
}

impl Database {
    fn version(&self) -> Version {
        self.log.len() as Version
    }

    /// Answers a reader that has missed the cache.
    pub fn on_query(&self, ctx: &mut MemcacheCtx<'_>, web: NodeId, tag: RequestTag, key: &str) {
        let row = Row { value: self.keys.value(key).into(), version: self.version() };
        send_when_durable(ctx, web, MemcacheMessage::QueryReply { tag, row });
    }

    /// Executes a read that bypasses the cache, such as a scan.
    pub fn on_read(&self, ctx: &mut MemcacheCtx<'_>, web: NodeId, tag: RequestTag, op: &KvOp) {
        let result = self.keys.read(op);
        let reply = MemcacheMessage::ExecuteReply { tag, result, version: self.version() };
        send_when_durable(ctx, web, reply);
    }

    /// Executes a client's write at the master, at most once.
    pub fn on_write(
        &mut self,
        ctx: &mut MemcacheCtx<'_>,
        web: NodeId,
        tag: RequestTag,
        write: LoggedWrite,
    ) -> DiskResult {
        let id = write.id;
        let is_new = self.last_writes.get(&id.client).is_none_or(|last| last.id < id);
        if is_new {
            self.append(ctx, write)?;
        }
        // A retry gets the first result. A write that is older than the client's last one gets no
        // reply, because the client no longer waits for it.
        let LastWrite { id: last_id, result, version } = self.last_writes[&id.client].clone();
        if last_id == id {
            send_when_durable(ctx, web, MemcacheMessage::ExecuteReply { tag, result, version });
        }
        Ok(())
    }

    /// Applies the master's writes at a replica, in the master's order (section 5).
    pub fn on_replicate(
        &mut self,
        ctx: &mut MemcacheCtx<'_>,
        master: NodeId,
        after: Version,
        writes: Vec<LoggedWrite>,
    ) -> DiskResult {
        for (previous, write) in (after..).zip(writes) {
            // Any other write is a duplicate, or follows a gap.
            if previous == self.version() {
                self.append(ctx, write)?;
            }
        }
        send_when_durable(ctx, master, MemcacheMessage::Applied { version: self.version() });
        Ok(())
    }

    /// Logs and applies a write, which creates the next version. The caller must sync before it
    /// replies.
    fn append(&mut self, ctx: &mut MemcacheCtx<'_>, write: LoggedWrite) -> DiskResult {
        journal::append(&mut ctx.disk(), LOG, &write)?;
        self.apply(write);
        Ok(())
    }

    fn apply(&mut self, write: LoggedWrite) {
        let id = write.id;
        let result = self.keys.apply(&write.op);
        self.log.push(write);
        self.last_writes.insert(id.client, LastWrite { id, result, version: self.version() });
    }

    pub fn draw(&self, picture: &mut Picture) {
        if !self.log.is_empty() {
            self.keys.draw(picture);
        }
    }
}

/// Any reply may reveal an earlier write, so even the reply to a read waits for the disk.
fn send_when_durable(ctx: &mut MemcacheCtx<'_>, to: NodeId, reply: MemcacheMessage) {
    ctx.sync();
    ctx.send(to, reply);
}

impl Memcache {
    /// Replays the log after a start, and finds the hosts that follow it.
    pub(crate) fn open_database(&mut self, ctx: &mut MemcacheCtx<'_>) -> DiskResult {
        for write in journal::open(&mut ctx.disk(), LOG)? {
            self.database.apply(write);
        }
        for host in ctx.peers() {
            if let Some(kind) = self.subscriber_kind(ctx, host) {
                self.database.subscribers.insert(host, Subscriber { kind, acknowledged: 0 });
            }
        }
        ctx.set_timer(MemcacheTimer::Batch, self.params.batch_interval.duration());
        Ok(())
    }

    /// How `host` follows this database, if it does.
    fn subscriber_kind(&self, ctx: &MemcacheCtx<'_>, host: NodeId) -> Option<SubscriberKind> {
        let me = Some(ctx.me());
        match ctx.role_of(host) {
            DATABASE if self.master == me => Some(SubscriberKind::Replica),
            // Section 5: a cache server gets its deletes from its own region's database. A delete
            // from the master could overtake the write, and a reader would cache the old value.
            MEMCACHED => {
                let cluster = Cluster::of(ctx, host, self.master);
                let kind = SubscriberKind::CacheServer { cluster_caches: cluster.caches };
                (cluster.database == me).then_some(kind)
            }
            _ => None,
        }
    }

    /// Sends each subscriber the part of the log that it has not acknowledged.
    pub(crate) fn send_changes(&mut self, ctx: &mut MemcacheCtx<'_>) {
        ctx.set_timer(MemcacheTimer::Batch, self.params.batch_interval.duration());
        self.database.pacer.tick();
        // Subscribers must learn only of writes that survive a crash.
        ctx.sync();
        let hosts: Vec<NodeId> = self.database.subscribers.keys().copied().collect();
        for host in hosts {
            self.send_batch(ctx, host);
        }
    }

    /// A replica or a cache server has followed the log up to `version`.
    pub(crate) fn on_applied(&mut self, ctx: &mut MemcacheCtx<'_>, host: NodeId, version: Version) {
        let Some(subscriber) = self.database.subscribers.get_mut(&host) else { return };
        subscriber.acknowledged = subscriber.acknowledged.max(version);
        let has_more = self.database.pacer.acknowledge(host, |end| *end <= version);
        if has_more {
            ctx.sync();
            self.send_batch(ctx, host);
        }
    }

    /// Sends the next changes, unless the last batch may be in flight. The log must be synced.
    fn send_batch(&mut self, ctx: &mut MemcacheCtx<'_>, host: NodeId) {
        let Database { log, subscribers, pacer, .. } = &mut self.database;
        let Some(subscriber) = subscribers.get_mut(&host) else { return };
        let after = subscriber.acknowledged;
        let writes = log.get(after as usize..).unwrap_or_default().iter().enumerate();
        let writes = writes.map(|(index, write)| (after + index as Version + 1, write));
        match &subscriber.kind {
            SubscriberKind::Replica => {
                let Some(batch) = pacer.next_batch(host, writes, |(version, _)| *version) else {
                    return;
                };
                let writes = batch.items.into_iter().map(|(_, write)| write.clone()).collect();
                ctx.send(host, MemcacheMessage::Replicate { after, writes });
            }
            // Section 4.1, `mcsqueal`: the deletes come from the log, so the database can repeat
            // them until the cache server acknowledges them.
            SubscriberKind::CacheServer { cluster_caches } => {
                let deletes = writes.map(|(version, write)| {
                    (version, deletes_for(host, cluster_caches, version, write))
                });
                let Some(batch) = pacer.next_batch(host, deletes, |(version, _)| *version) else {
                    return;
                };
                let until = after + batch.items.len() as Version;
                let changes = batch.items.into_iter().flat_map(|(_, deletes)| deletes).collect();
                ctx.send(host, MemcacheMessage::Invalidate { until, changes });
                planted!(self, DeletesNotReplayed => subscriber.acknowledged = until);
            }
        }
    }
}

/// The keys of one cache server that a write has changed. The write has created `version`.
fn deletes_for(
    server: NodeId,
    cluster_caches: &[NodeId],
    version: Version,
    write: &LoggedWrite,
) -> Vec<Invalidation> {
    let mut deletes = Vec::new();
    for key in write.op.changes() {
        if server_of(key, cluster_caches) == Some(server) {
            deletes.push(Invalidation { key: key.clone(), version, writer: write.id });
        }
    }
    deletes
}
