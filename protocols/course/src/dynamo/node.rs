//! A host of Dynamo. All hosts are equal, and each does two jobs:
//!
//! - As the *coordinator* of a client's request, it asks the replicas of the key and waits for a
//!   quorum. See `coordinator.rs`.
//! - As a *replica*, it stores one *row* for each of its keys, and answers coordinators. See
//!   `replica/storage.rs`.
//!
//! Section numbers refer to the Dynamo paper (DeCandia et al., SOSP 2007).

use seedbed_common::parts::causality::CausalContext;
use seedbed_common::planted;
use seedbed_services::kv::{Kv, KvOp, KvRet, Text};
use seedbed_sim::{Context, Node, NodeId, OpId, VecMap};
use serde::Serialize;

use crate::dynamo::coordinator::QuorumRequest;
use crate::dynamo::replica::{
    ClientRequest, Policy, RingMessage, RingStore, Storage, StoreTimer, crash_on_error,
};
use crate::dynamo::{Bug, DynamoParams, Reconcile, Siblings};

pub(crate) type DynamoCtx<'a> = Context<'a, Dynamo>;

/// A host that runs Dynamo.
#[derive(Debug, Serialize)]
pub struct Dynamo {
    /// The replica. Only this part has state on disk.
    pub(crate) storage: Storage<Dynamo>,
    /// For each key, the number of writes that this host has coordinated since its boot.
    pub(crate) counters: VecMap<Text, u64>,
    /// The reads and writes that this host coordinates, by request number.
    pub(crate) requests: VecMap<u64, QuorumRequest>,
}

impl Node for Dynamo {
    type Service = Kv;
    type Message = RingMessage<Siblings>;
    type Timer = StoreTimer;
    type Params = DynamoParams;

    fn boot(ctx: &mut DynamoCtx<'_>, params: &DynamoParams) -> Self {
        let policy = Policy { syncs_each_write: true, detector: None, bug: params.bug };
        let storage = Storage::boot(ctx, params.clone(), &params.ring, policy);
        Dynamo { storage, counters: VecMap::new(), requests: VecMap::new() }
    }

    /// Section 4.5: any host accepts any request. Here it also coordinates the request, even if it
    /// does not store the key. In the paper, such a host forwards the request.
    fn on_request(&mut self, ctx: &mut DynamoCtx<'_>, id: OpId, op: KvOp) {
        let last_write_wins = self.params().reconcile == Reconcile::LastWriteWins;
        planted!(in self.params().bug, PutReadsFirst => let last_write_wins = false);
        let client = ClientRequest { id, op: op.plain().clone() };
        match op.plain().clone() {
            // Section 4.1: `Read` and `Write` are the paper's `get(key)` and
            // `put(key, context, object)`. The *context* names the versions that a read has
            // returned. The client passes it to its next write, which replaces those versions.
            KvOp::Read(key) | KvOp::Get(key) => self.start_read(ctx, client, key),
            KvOp::Write(key, value, context) => self.start_write(ctx, client, key, value, *context),

            // Section 6: if timestamps decide between values, a write needs no context.
            KvOp::Put(key, value) if last_write_wins => {
                self.start_write(ctx, client, key, value, CausalContext::default());
            }

            // These operations carry no context, so the coordinator reads the key to get one.
            // `on_read_quorum` then starts the write.
            KvOp::Put(key, _) | KvOp::Append(key, _) | KvOp::Delete(key) => {
                self.start_read(ctx, client, key);
            }
            KvOp::ReadAll => self.storage.start_scan(ctx, id),

            // Conditional writes and transactions need one order of all writes. Dynamo has none.
            _ => ctx.reject(id),
        }
    }

    fn on_message(&mut self, ctx: &mut DynamoCtx<'_>, from: NodeId, message: Self::Message) {
        // Section 4.8.3: a host that timed out counts as up again as soon as it sends anything.
        self.storage.mark_up(from);
        match message {
            RingMessage::ReadReply { request, row } => self.on_reply(ctx, from, request, row),
            RingMessage::WriteAck { request } => {
                self.on_reply(ctx, from, request, Siblings::default());
            }
            for_replica => {
                let result = self.storage.on_message(ctx, from, for_replica);
                crash_on_error(ctx, result);
            }
        }
    }

    fn on_timer(&mut self, ctx: &mut DynamoCtx<'_>, timer: StoreTimer) {
        if let StoreTimer::Request(number) = timer {
            self.on_timeout(ctx, number);
        } else {
            let result = self.storage.on_timer(ctx, timer);
            crash_on_error(ctx, result);
        }
    }

    fn describe_timer(timer: StoreTimer) -> String {
        timer.to_string()
    }
}

impl Dynamo {
    pub(crate) fn params(&self) -> &DynamoParams {
        &self.storage.params
    }
}

impl RingStore for Dynamo {
    type Row = Siblings;

    fn merge(params: &DynamoParams, row: &mut Siblings, other: &Siblings) {
        row.merge(other, params);
    }

    /// Leaves out the keys whose siblings are all tombstones.
    fn list(rows: VecMap<Text, Siblings>) -> KvRet {
        let keys = rows.into_iter().map(|(key, row)| (key, row.values()));
        let live_keys = keys.filter(|(_, values)| values.iter().any(|value| !value.is_empty()));
        KvRet::AllSiblings(live_keys.collect())
    }

    fn wrap(message: RingMessage<Siblings>) -> Self::Message {
        message
    }

    fn unwrap(message: &Self::Message) -> Option<&RingMessage<Siblings>> {
        Some(message)
    }

    fn storage(&self) -> &Storage<Self> {
        &self.storage
    }
}
