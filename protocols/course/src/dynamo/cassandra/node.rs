//! A host of Cassandra. It is a replica of some rows, and the coordinator of any request that a
//! client sends to it.

use seedbed_common::parts::detector::{Detector, Phi};
use seedbed_common::parts::lsm::LsmTree;
use seedbed_common::planted;
use seedbed_services::kv::{Consistency, Keys, Kv, KvOp, KvRet, Text};
use seedbed_sim::{Context, DiskResult, Node, NodeId, OpId, VecMap, VecSet};
use serde::Serialize;

use super::acceptor::PaxosState;
use super::proposer::SerialOperation;
use super::read::PendingRead;
use super::row::row_key;
use super::write::PendingWrite;
use super::{Bug, CassandraMessage, CassandraParams, Columns};
use crate::dynamo::replica::{
    ClientRequest, Policy, RingMessage, RingStore, Storage, StoreTimer, crash_on_error, digest,
};

pub(super) type CassandraCtx<'a> = Context<'a, Cassandra>;

/// A host that runs Cassandra.
#[derive(Debug, Serialize)]
pub struct Cassandra {
    pub(super) storage: Storage<Cassandra>,
    /// The acceptor's state for each row. It is on disk.
    pub(super) paxos: LsmTree<Text, PaxosState>,
    // The operations that this host coordinates. Each request number is in at most one map.
    pub(super) serial_operations: VecMap<u64, SerialOperation>,
    /// The time in the latest ballot of this host, in microseconds. It always increases.
    pub(super) last_ballot_us: u64,
    pub(super) reads: VecMap<u64, PendingRead>,
    pub(super) writes: VecMap<u64, PendingWrite>,
}

/// The replicas of a row whose answers count at a consistency level.
#[derive(Debug, Serialize)]
pub(super) struct Quorum {
    /// The key of the row.
    pub(super) key: Text,
    pub(super) level: Consistency,
    /// All replicas that the level counts, including those that seem down.
    pub(super) replicas: Vec<NodeId>,
    /// The replicas that seem up, nearest first.
    pub(super) hosts: Vec<NodeId>,
    /// The number of answers that the level requires. Invariant: `1 <= needed <= hosts.len()`.
    pub(super) needed: usize,
}

impl Node for Cassandra {
    type Service = Kv;
    type Message = CassandraMessage;
    type Timer = StoreTimer;
    type Params = CassandraParams;

    fn boot(ctx: &mut CassandraCtx<'_>, params: &CassandraParams) -> Self {
        let policy = Policy {
            syncs_each_write: params.sync_period.is_none(),
            detector: Some(Detector::ExponentialPhi(Phi(params.phi))),
            bug: None,
        };
        let storage = Storage::boot(ctx, params.clone(), &params.ring, policy);
        let mut paxos = LsmTree::new("paxos");
        let result = paxos.recover(&mut ctx.disk());
        crash_on_error(ctx, result);
        if let Some(period) = params.sync_period {
            ctx.set_timer(StoreTimer::Sync, period.duration());
        }
        Cassandra {
            storage,
            paxos,
            serial_operations: VecMap::new(),
            last_ballot_us: 0,
            reads: VecMap::new(),
            writes: VecMap::new(),
        }
    }

    fn on_request(&mut self, ctx: &mut CassandraCtx<'_>, id: OpId, op: KvOp) {
        if *op.plain() == KvOp::ReadAll {
            return self.storage.start_scan(ctx, id);
        }
        let Some(level) = self.consistency_level(&op) else { return ctx.reject(id) };
        let Some(key) = only_row_of(&op) else { return ctx.reject(id) };

        // Cassandra calls this case *unavailable*. Nothing was sent, so the client can retry.
        let Some(quorum) = self.find_quorum(ctx, key, level) else {
            return ctx.try_elsewhere(id, None);
        };
        self.assert_level_kept(ctx, &op, &quorum);
        let client = ClientRequest { id, op: op.plain().clone() };
        if level == Consistency::Serial {
            self.start_serial_operation(ctx, client, quorum);
        } else if client.op.is_read() {
            self.start_read(ctx, client, quorum);
        } else {
            self.start_write(ctx, &client, quorum);
        }
    }

    fn on_message(&mut self, ctx: &mut CassandraCtx<'_>, from: NodeId, message: CassandraMessage) {
        let result = self.dispatch_message(ctx, from, message);
        crash_on_error(ctx, result);
    }

    fn on_timer(&mut self, ctx: &mut CassandraCtx<'_>, timer: StoreTimer) {
        let result = self.dispatch_timer(ctx, timer);
        crash_on_error(ctx, result);
    }

    fn describe_timer(timer: StoreTimer) -> String {
        timer.to_string()
    }
}

/// The key of the row that `op` touches. Returns `None` unless there is exactly one, because only
/// the columns of one row are on the same replicas.
fn only_row_of(op: &KvOp) -> Option<Text> {
    let columns = op.read_key().into_iter().chain(op.changes());
    let rows: VecSet<Text> = columns.map(|column| row_key(column)).collect();
    let [row] = &rows[..] else { return None };
    Some(row.clone())
}

impl Cassandra {
    pub(super) fn params(&self) -> &CassandraParams {
        &self.storage.params
    }

    /// The level at which `op` runs, or `None` if Cassandra does not support the operation.
    fn consistency_level(&self, op: &KvOp) -> Option<Consistency> {
        match op.plain() {
            KvOp::Transfer(..)
            | KvOp::GetVersioned(_)
            | KvOp::PutVersioned(..)
            | KvOp::Scan(..) => {
                return None;
            }
            KvOp::CompareAndSet(..) => return Some(Consistency::Serial),
            _ => {}
        }
        match op {
            // A write can be serial only if it has a condition.
            KvOp::With(Consistency::Serial, _) if !op.is_read() => None,
            KvOp::With(level, _) => Some(*level),
            _ if op.is_read() => Some(self.params().read),
            _ => Some(self.params().write),
        }
    }

    /// Returns `None` if too few replicas seem up. Unlike in Dynamo, no other host stands in. Two
    /// `quorum` requests therefore always share a replica, as long as the ring does not change.
    fn find_quorum(&self, ctx: &CassandraCtx<'_>, key: Text, level: Consistency) -> Option<Quorum> {
        let is_local = |host: &NodeId| ctx.zone_of(*host) == ctx.zone_of(ctx.me());
        let mut hosts = self.storage.ring.homes(&key);
        if level == Consistency::LocalQuorum {
            hosts.retain(is_local);
        }

        // The level counts all replicas, including those that are down.
        let majority = hosts.len() / 2 + 1;
        let needed = match level {
            Consistency::One => 1,
            Consistency::Quorum | Consistency::LocalQuorum | Consistency::Serial => majority,
            Consistency::All => hosts.len().max(1),
        };
        let replicas = hosts.clone();
        hosts.retain(|host| self.storage.is_up(*host));
        planted!(in self.params().bug,
            MajorityOfLiveReplicas if needed == majority => let needed = hosts.len() / 2 + 1);
        if hosts.len() < needed {
            return None;
        }

        // This host comes first, and then the others of its zone.
        hosts.sort_by_key(|host| (*host != ctx.me(), !is_local(host)));
        Some(Quorum { key, level, replicas, hosts, needed })
    }

    /// The invariant `reply-quorum` trusts the level and the replicas of a quorum.
    fn assert_level_kept(&self, ctx: &CassandraCtx<'_>, op: &KvOp, quorum: &Quorum) {
        let params = self.params();
        let default = if op.is_read() { params.read } else { params.write };
        let requested = if let KvOp::With(level, _) = op { *level } else { default };
        let is_conditional = matches!(op.plain(), KvOp::CompareAndSet(..));
        assert!(quorum.level == requested || is_conditional, "{op} must run at {requested}");

        for home in self.storage.ring.homes(&quorum.key) {
            let is_remote = ctx.zone_of(home) != ctx.zone_of(ctx.me());
            assert_eq!(
                quorum.replicas.contains(&home),
                !(is_remote && quorum.level == Consistency::LocalQuorum),
                "only `local-quorum` ignores the home hosts in other zones"
            );
        }
    }

    /// The timestamp for a write: the wall clock, rounded down to the resolution.
    pub(super) fn timestamp(&self, ctx: &CassandraCtx<'_>) -> i64 {
        let now_ns = ctx.wall_clock().nanos();
        now_ns - now_ns.rem_euclid(self.params().resolution.0 as i64)
    }

    /// Takes a new request number, and starts its timeout.
    pub(super) fn new_request(&mut self, ctx: &mut CassandraCtx<'_>) -> u64 {
        let request = self.storage.next_request();
        ctx.set_timer(StoreTimer::Request(request), self.params().timeout.duration());
        request
    }

    fn dispatch_message(
        &mut self,
        ctx: &mut CassandraCtx<'_>,
        from: NodeId,
        message: CassandraMessage,
    ) -> DiskResult {
        use CassandraMessage::{
            Accepted, Commit, Committed, DigestRead, DigestReply, Nack, Prepare, Promise, Propose,
            Ring,
        };
        match message {
            // Requests to this host as a replica. Unlike in Dynamo, reads do not see hints.
            Ring(RingMessage::ReplicaRead { request, key }) => {
                let row = self.storage.row(&key);
                ctx.send(from, Ring(RingMessage::ReadReply { request, row }));
            }
            DigestRead { request, key } => {
                let digest = digest(&self.storage.row(&key));
                ctx.send(from, DigestReply { request, digest });
            }
            Prepare { request, key, ballot } => self.on_prepare(ctx, from, request, key, ballot)?,
            Propose { request, key, proposal } => {
                self.on_propose(ctx, from, request, key, proposal)?;
            }
            Commit { request, key, proposal } => {
                self.on_commit(ctx, from, request, key, proposal)?
            }

            // Replies to this host as a coordinator.
            Ring(RingMessage::ReadReply { request, row }) => {
                if self.reads.contains_key(&request) {
                    self.on_row(ctx, from, request, row);
                } else {
                    self.on_serial_row(ctx, from, request, &row);
                }
            }
            DigestReply { request, digest } => self.on_digest(ctx, from, request, digest),
            Ring(RingMessage::WriteAck { request }) => self.on_write_ack(ctx, from, request),
            Promise { request, state } => self.on_promise(ctx, from, request, *state),
            Accepted { request } | Committed { request } => self.count_reply(ctx, from, request),
            Nack { request, promised } => {
                planted!(in self.params().bug, NackCounted => self.count_reply(ctx, from, request));
                self.on_nack(ctx, request, promised);
            }

            // Plain writes, gossip, handoff and repair work as in Dynamo.
            Ring(message) => self.storage.on_message(ctx, from, message)?,
        }
        Ok(())
    }

    fn dispatch_timer(&mut self, ctx: &mut CassandraCtx<'_>, timer: StoreTimer) -> DiskResult {
        match timer {
            // Each handler ignores a request that is not its own.
            StoreTimer::Request(request) => {
                self.on_read_timeout(ctx, request);
                self.on_serial_timeout(ctx, request);
                self.on_write_timeout(ctx, request)?;
            }
            // The periodic commit log. A crash loses the writes since the last sync, although the
            // replica has acknowledged them.
            StoreTimer::Sync => {
                if let Some(period) = self.params().sync_period {
                    ctx.set_timer(timer, period.duration());
                    ctx.sync();
                }
            }
            StoreTimer::Gossip | StoreTimer::Repair | StoreTimer::Leave => {
                self.storage.on_timer(ctx, timer)?;
            }
        }
        Ok(())
    }
}

impl RingStore for Cassandra {
    type Row = Columns;

    fn merge(params: &CassandraParams, row: &mut Columns, other: &Columns) {
        row.merge(other, params.bug);
    }

    /// A tombstone stays for the *grace period*, so that repair can carry it to every replica. If a
    /// replica still has the old value after that, repair copies the value back to the others.
    fn purge(params: &CassandraParams, row: &mut Columns, now_ns: i64) {
        let grace_ns = params.grace.0 as i64;
        planted!(in params.bug, TombstonesPurgedAtOnce => let grace_ns = 0);
        row.purge_tombstones_before(now_ns.saturating_sub(grace_ns));
    }

    fn list(rows: VecMap<Text, Columns>) -> KvRet {
        let mut keys = Keys::default();
        for row in rows.values() {
            for key in row.keys() {
                keys.apply(&KvOp::Put(key.clone(), row.value(key)));
            }
        }
        KvRet::All(keys)
    }

    fn wrap(message: RingMessage<Columns>) -> CassandraMessage {
        CassandraMessage::Ring(message)
    }

    fn unwrap(message: &CassandraMessage) -> Option<&RingMessage<Columns>> {
        if let CassandraMessage::Ring(message) = message { Some(message) } else { None }
    }

    fn storage(&self) -> &Storage<Self> {
        &self.storage
    }
}
