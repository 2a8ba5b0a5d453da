//! The node, and the coordinator of plain reads and writes.

use seedbed_common::parts::detector::{Detector, Phi};
use seedbed_common::parts::lsm::LsmTree;
use seedbed_common::services::kv::{Consistency, Kv, KvOp, KvRet, Text};
use seedbed_paxos::Ballot;
use seedbed_sim::{Answer, Context, DiskResult, Message, Node, NodeId, OpId, VecMap, VecSet};
use serde::{Deserialize, Serialize};

use super::paxos::{PaxosRound, PaxosState, Proposal};
use super::row::row_key;
use super::{CassandraParams, Columns};
use crate::replica::{Policy, RingMessage, Storage, StoreTimer, crash_on_error, digest};

pub(super) type CassandraCtx<'a> = Context<'a, Cassandra>;

/// The messages of Cassandra. The [chapter](super) describes them.
#[expect(missing_docs)]
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub enum CassandraMessage {
    DigestRead { request: u64, key: Text },
    DigestReply { request: u64, digest: u64 },
    Prepare { request: u64, key: Text, ballot: Ballot },
    Promise { request: u64, state: Box<PaxosState> },
    Propose { request: u64, key: Text, proposal: Proposal },
    Accepted { request: u64 },
    Nack { request: u64, promised: Ballot },
    Commit { request: u64, key: Text, proposal: Proposal },
    Committed { request: u64 },
    Ring(#[message(flatten)] RingMessage<Columns>),
}
use CassandraMessage::{DigestRead, DigestReply, Ring};

/// A host that runs Cassandra.
#[derive(Debug, Serialize)]
pub struct Cassandra {
    pub(super) storage: Storage<Cassandra>,
    /// The acceptor's state for each row.
    pub(super) paxos: LsmTree<Text, PaxosState>,
    pub(super) rounds: VecMap<u64, PaxosRound>,
    reads: VecMap<u64, PendingRead>,
    writes: VecMap<u64, PendingWrite>,
}

/// The replicas of a row whose answers count at a consistency level.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Quorum {
    pub(super) row: Text,
    /// The replicas that seem up, nearest first.
    pub(super) hosts: Vec<NodeId>,
    pub(super) needed: usize,
}

#[derive(Debug, Serialize)]
struct PendingRead {
    client: (OpId, KvOp),
    quorum: Quorum,
    rows: VecMap<NodeId, Columns>,
    digests: VecMap<NodeId, u64>,
    /// Whether the first timeout has passed, after which all replicas were asked.
    is_retry: bool,
}

#[derive(Debug, Serialize)]
struct PendingWrite {
    /// The reply that is due when the quorum has acknowledged.
    reply: Option<(OpId, Answer<KvRet>)>,
    /// `needed` is the number of acknowledgements that are still missing.
    quorum: Quorum,
    row: Columns,
    waiting: VecSet<NodeId>,
}

impl Node for Cassandra {
    type Service = Kv;
    type Message = CassandraMessage;
    type Timer = StoreTimer;
    type Params = CassandraParams;

    fn boot(ctx: &mut CassandraCtx<'_>, params: &CassandraParams) -> Self {
        let detector = Some(Detector::ExponentialPhi(Phi(params.phi)));
        let policy = Policy { syncs: params.sync_period.is_none(), detector, bug: None };
        let storage = Storage::boot(ctx, params.clone(), &params.ring, policy);
        let mut paxos = LsmTree::new("paxos");
        let result = paxos.recover(&mut ctx.disk());
        crash_on_error(ctx, result);
        params.sync_period.inspect(|period| ctx.set_timer(StoreTimer::Sync, period.duration()));
        let (rounds, reads, writes) = Default::default();
        Cassandra { storage, paxos, rounds, reads, writes }
    }

    fn on_request(&mut self, ctx: &mut CassandraCtx<'_>, id: OpId, op: KvOp) {
        let level = match (op.plain(), &op) {
            (KvOp::ReadAll, _) => return self.storage.scan(ctx, id),
            (KvOp::Transfer(..) | KvOp::GetVersioned(_) | KvOp::PutVersioned(..), _)
            | (KvOp::Scan(..), _) => return ctx.reject(id),
            (KvOp::CompareAndSet(..), _) => Consistency::Serial,
            (_, KvOp::With(Consistency::Serial, _)) if !op.is_read() => return ctx.reject(id),
            (_, KvOp::With(level, _)) => *level,
            _ if op.is_read() => self.params().read,
            _ => self.params().write,
        };
        let keys = op.read_key().into_iter().chain(op.changes());
        let rows: VecSet<Text> = keys.map(|key| row_key(key)).collect();
        let [row] = &rows[..] else { return ctx.reject(id) };
        let Some(quorum) = self.quorum(ctx, row, level) else { return ctx.try_elsewhere(id, None) };
        let op = op.plain().clone();
        if level == Consistency::Serial {
            self.start_paxos(ctx, (id, op), quorum);
        } else if op.is_read() {
            self.start_read(ctx, (id, op), quorum);
        } else {
            let row = Columns::written_by(id, &op, self.timestamp(ctx));
            let homes = self.storage.ring.homes(&quorum.row);
            // Another coordinator may have executed an earlier attempt of this operation.
            self.start_write(ctx, (id, Answer::DoneWithoutDedup(KvRet::Done)), quorum, row, homes);
        }
    }

    fn on_message(&mut self, ctx: &mut CassandraCtx<'_>, from: NodeId, message: CassandraMessage) {
        let result = self.handle(ctx, from, message);
        crash_on_error(ctx, result);
    }

    fn on_timer(&mut self, ctx: &mut CassandraCtx<'_>, timer: StoreTimer) {
        let result = match (timer, self.params().sync_period) {
            (StoreTimer::Request(request), _) => {
                self.on_read_timeout(ctx, request);
                self.on_paxos_timeout(ctx, request);
                self.on_write_timeout(ctx, request)
            }
            (StoreTimer::Sync, Some(period)) => {
                ctx.set_timer(timer, period.duration());
                return ctx.sync();
            }
            _ => self.storage.on_timer(ctx, timer),
        };
        crash_on_error(ctx, result);
    }
}

/// The result of a read-only operation on a row.
pub(super) fn result_of(op: &KvOp, row: &Columns) -> KvRet {
    let value = op.read_key().map(|key| row.value(key)).unwrap_or_default();
    match op {
        KvOp::Read(_) => KvRet::Siblings(vec![value], Box::default()),
        _ => KvRet::Value(value),
    }
}

impl Cassandra {
    pub(super) fn params(&self) -> &CassandraParams {
        &self.storage.params
    }

    pub(super) fn timestamp(&self, ctx: &CassandraCtx<'_>) -> i64 {
        let now = ctx.wall_clock().nanos();
        now - now.rem_euclid(self.params().resolution.0 as i64)
    }

    /// A new request number, with its timeout.
    pub(super) fn new_request(&mut self, ctx: &mut CassandraCtx<'_>) -> u64 {
        let request = self.storage.next_request();
        ctx.set_timer(StoreTimer::Request(request), self.params().timeout.duration());
        request
    }

    pub(super) fn merged<'r>(&self, rows: impl Iterator<Item = &'r Columns>) -> Columns {
        let mut merged = Columns::default();
        rows.for_each(|row| merged.merge(row, self.params().bug));
        merged
    }

    /// Returns `None` if too few replicas seem up. Cassandra calls this *unavailable*.
    fn quorum(&self, ctx: &CassandraCtx<'_>, row: &Text, level: Consistency) -> Option<Quorum> {
        let is_local = |host: &NodeId| ctx.zone_of(*host) == ctx.zone_of(ctx.me());
        let mut hosts = self.storage.ring.homes(row);
        hosts.retain(|host| level != Consistency::LocalQuorum || is_local(host));
        let needed = match level {
            Consistency::One => 1,
            Consistency::All => hosts.len().max(1),
            Consistency::Quorum | Consistency::LocalQuorum | Consistency::Serial => {
                hosts.len() / 2 + 1
            }
        };
        hosts.retain(|host| self.storage.is_up(*host));
        hosts.sort_by_key(|host| (*host != ctx.me(), !is_local(host)));
        (hosts.len() >= needed).then(|| Quorum { row: row.clone(), hosts, needed })
    }

    fn handle(
        &mut self,
        ctx: &mut CassandraCtx<'_>,
        from: NodeId,
        message: CassandraMessage,
    ) -> DiskResult {
        match message {
            DigestRead { request, key } => {
                ctx.send(from, DigestReply { request, digest: digest(&self.storage.row(&key)) });
            }
            DigestReply { request, digest } => {
                self.reads.get_mut(&request).map(|read| read.digests.insert(from, digest));
                self.resolve(ctx, request);
            }
            Ring(RingMessage::ReplicaRead { request, key }) => {
                ctx.send(
                    from,
                    Ring(RingMessage::ReadReply { request, row: self.storage.row(&key) }),
                );
            }
            Ring(RingMessage::ReadReply { request, row }) if self.reads.contains_key(&request) => {
                self.reads.get_mut(&request).map(|read| read.rows.insert(from, row));
                self.resolve(ctx, request);
            }
            Ring(RingMessage::WriteAck { request }) => self.on_write_ack(ctx, from, request),
            Ring(message) if !matches!(message, RingMessage::ReadReply { .. }) => {
                self.storage.on_message(ctx, from, message)?;
            }
            message => self.on_paxos_message(ctx, from, message)?,
        }
        Ok(())
    }

    fn start_write(
        &mut self,
        ctx: &mut CassandraCtx<'_>,
        reply: (OpId, Answer<KvRet>),
        quorum: Quorum,
        row: Columns,
        hosts: Vec<NodeId>,
    ) {
        let request = self.new_request(ctx);
        for host in hosts.iter().filter(|host| self.storage.is_up(**host)) {
            let (key, row) = (quorum.row.clone(), row.clone());
            ctx.send(*host, Ring(RingMessage::ReplicaWrite { request, key, row, hint: None }));
        }
        let waiting = hosts.into_iter().collect();
        self.writes.insert(request, PendingWrite { reply: Some(reply), quorum, row, waiting });
    }

    fn on_write_ack(&mut self, ctx: &mut CassandraCtx<'_>, from: NodeId, request: u64) {
        let Some(write) = self.writes.get_mut(&request) else { return };
        if write.waiting.remove(&from) && write.quorum.hosts.contains(&from) {
            write.quorum.needed = write.quorum.needed.saturating_sub(1);
        }
        if let Some((id, answer)) = write.reply.take_if(|_| write.quorum.needed == 0) {
            ctx.answer(id, answer);
        }
        if write.waiting.is_empty() {
            ctx.cancel_timer(StoreTimer::Request(request));
            self.writes.remove(&request);
        }
    }

    /// Keeps a hint for each silent replica. A failed write is not undone.
    fn on_write_timeout(&mut self, ctx: &mut CassandraCtx<'_>, request: u64) -> DiskResult {
        let Some(write) = self.writes.remove(&request) else { return Ok(()) };
        match write.reply {
            // The write was a read repair.
            Some((id, Answer::Done(_))) => ctx.try_elsewhere(id, None),
            Some((id, _)) => ctx.answer(id, Answer::Unknown),
            None => {}
        }
        let (now, window) = (ctx.monotonic_clock(), self.params().hint_window.duration());
        for &host in &write.waiting {
            if now < self.storage.down.get(&host).copied().unwrap_or(now) + window {
                self.storage.hint(ctx, (host, write.quorum.row.clone()), &write.row)?;
            }
        }
        Ok(())
    }

    fn start_read(&mut self, ctx: &mut CassandraCtx<'_>, client: (OpId, KvOp), quorum: Quorum) {
        let (request, key) = (self.new_request(ctx), &quorum.row);
        let full = if self.params().speculate { quorum.hosts.len() } else { 1 };
        ask_for_rows(ctx, request, key, &quorum.hosts[..full]);
        for host in quorum.hosts.iter().take(quorum.needed).skip(full) {
            ctx.send(*host, DigestRead { request, key: key.clone() });
        }
        let (rows, digests) = Default::default();
        self.reads.insert(request, PendingRead { client, quorum, rows, digests, is_retry: false });
    }

    /// Replies if enough replicas agree. Otherwise it fetches their rows, and repairs them first.
    fn resolve(&mut self, ctx: &mut CassandraCtx<'_>, request: u64) {
        let Some(read) = self.reads.get_mut(&request) else { return };
        read.digests.retain(|host, _| !read.rows.contains_key(host));
        if read.rows.is_empty() || read.rows.len() + read.digests.len() < read.quorum.needed {
            return;
        }
        let all = read.rows.values().map(digest).chain(read.digests.values().copied());
        let digests: VecSet<u64> = all.collect();
        if read.rows.len() < read.quorum.needed && digests.len() > 1 {
            let hosts: Vec<NodeId> = std::mem::take(&mut read.digests).keys().copied().collect();
            return ask_for_rows(ctx, request, &read.quorum.row, &hosts);
        }
        let Some(PendingRead { client: (id, op), quorum, mut rows, .. }) =
            self.reads.remove(&request)
        else {
            return;
        };
        ctx.cancel_timer(StoreTimer::Request(request));
        let merged = self.merged(rows.values());
        let answer = Answer::Done(result_of(&op, &merged));
        rows.retain(|_, row| *row != merged);
        if rows.is_empty() || !self.params().read_repair {
            return ctx.answer(id, answer);
        }
        ctx.reached("read-repaired");
        let behind: Vec<NodeId> = rows.keys().copied().collect();
        ctx.note(|| format!("repairs {} on {behind:?}", quorum.row));
        let quorum = Quorum { needed: behind.len(), hosts: behind.clone(), ..quorum };
        self.start_write(ctx, (id, answer), quorum, merged, behind);
    }

    /// Asks all replicas once more. Cassandra calls this a *speculative retry*.
    fn on_read_timeout(&mut self, ctx: &mut CassandraCtx<'_>, request: u64) {
        let Some(read) = self.reads.remove(&request) else { return };
        if read.is_retry {
            return ctx.try_elsewhere(read.client.0, None);
        }
        ask_for_rows(ctx, request, &read.quorum.row, &read.quorum.hosts);
        ctx.set_timer(StoreTimer::Request(request), self.params().timeout.duration());
        self.reads.insert(request, PendingRead { is_retry: true, ..read });
    }
}

fn ask_for_rows(ctx: &mut CassandraCtx<'_>, request: u64, key: &Text, hosts: &[NodeId]) {
    for host in hosts {
        ctx.send(*host, Ring(RingMessage::ReplicaRead { request, key: key.clone() }));
    }
}
