//! A shared memory with three consistency models. Every host reads from its own copy.
//!
//! | `delivery` | a host applies a write | the history is | source |
//! |---|---|---|---|
//! | `total` | in the order of the first host | sequential | Attiya and Welch 1994 |
//! | `causal` | after all writes that the writer's host had applied | causal | Ahamad et al. 1995 |
//! | `fifo` | after the earlier writes of the same host | PRAM | Lipton and Sandberg 1988 |
//!
//! With `total`, a write returns when its host has applied it, so it waits during a partition. The
//! other two reply at once. Their hosts may apply concurrent writes in different orders, and then
//! disagree until the next write. These models say nothing about convergence.
//!
//! The guarantees hold only for a client that stays with one host. Set `sticky` in the workload.
//!
//! # Left out
//!
//! Hosts keep their logs in memory and never truncate them, so they must not crash. The memory
//! rejects all operations except `get`, `put` and `delete`.

use seedbed_common::parts::causality::VersionVector;
use seedbed_common::services::kv::{Keys, Kv, KvOp, KvRet};
use seedbed_common::units::Nanos;
use seedbed_common::{Protocol, Schema, Tolerance, options};
use seedbed_sim::{Context, Message, Milestone, Node, NodeId, OpId, VecMap};
use serde::{Deserialize, Serialize};

use crate::log::{LogEntry, OpLog, send_to_random_peer};

type MemoryCtx<'a> = Context<'a, SharedMemory>;

options! {
    /// The options of the shared memory.
    pub struct MemoryParams {
        /// The order in which hosts apply writes: `total`, `causal` or `fifo`.
        pub delivery: Delivery = Delivery::Causal,
        /// How often a host asks a random peer for missing writes.
        #[range("1ms..1000h", usual = "10ms..10s")]
        pub exchange: Nanos = Nanos::from_millis(100),
    }
}

/// The order in which hosts apply writes. The [chapter](self) describes them.
#[expect(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Delivery {
    Total,
    Causal,
    Fifo,
}

/// A write in a log.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Update {
    id: OpId,
    op: KvOp,
    /// The writes that must come first. Empty unless the delivery is causal.
    after: VersionVector<NodeId>,
}

/// The messages of the shared memory.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub enum MemoryMessage {
    /// Asks the first host to put a write into the total order.
    Sequence(OpId, KvOp),
    /// New or missing writes.
    Updates(Vec<LogEntry<Update>>),
    /// The writes that the sender has applied.
    Version(VersionVector<NodeId>),
}

/// A host of the shared memory.
#[derive(Debug, Serialize)]
pub struct SharedMemory {
    #[serde(skip)]
    params: MemoryParams,
    keys: Keys,
    #[serde(skip)]
    log: OpLog<Update>,
    /// The writes that have arrived before their predecessors.
    early: VecMap<(NodeId, u64), Update>,
    /// The number of each client's latest applied write.
    applied: VecMap<NodeId, u64>,
    /// The write for which each of this host's clients waits.
    waiting: VecMap<NodeId, OpId>,
}

impl Node for SharedMemory {
    type Service = Kv;
    type Message = MemoryMessage;
    type Timer = ();
    type Params = MemoryParams;

    fn boot(ctx: &mut MemoryCtx<'_>, params: &MemoryParams) -> Self {
        ctx.set_timer((), params.exchange.duration());
        let (keys, early, applied, waiting) = Default::default();
        SharedMemory { params: params.clone(), keys, log: OpLog::new(), early, applied, waiting }
    }

    fn on_request(&mut self, ctx: &mut MemoryCtx<'_>, id: OpId, op: KvOp) {
        match op.plain() {
            KvOp::Get(_) | KvOp::ReadAll => ctx.reply(id, self.keys.read(&op)),
            KvOp::Put(..) | KvOp::Delete(_) if self.has_applied(id) => ctx.reply(id, KvRet::Done),
            KvOp::Put(..) | KvOp::Delete(_) => {
                self.waiting.insert(id.client, id);
                match self.params.delivery {
                    Delivery::Total => ctx.send(ctx.members()[0], MemoryMessage::Sequence(id, op)),
                    Delivery::Causal | Delivery::Fifo => self.originate(ctx, id, op),
                }
            }
            _ => ctx.reject(id),
        }
    }

    fn on_message(&mut self, ctx: &mut MemoryCtx<'_>, from: NodeId, message: MemoryMessage) {
        match message {
            MemoryMessage::Sequence(id, _) if self.has_applied(id) => {}
            MemoryMessage::Sequence(id, op) => self.originate(ctx, id, op),
            MemoryMessage::Updates(entries) => self.receive(ctx, entries),
            MemoryMessage::Version(theirs) if self.log.version() == theirs => {}
            MemoryMessage::Version(theirs) => {
                ctx.send(from, MemoryMessage::Updates(self.log.missing(&theirs)));
            }
        }
    }

    fn on_timer(&mut self, ctx: &mut MemoryCtx<'_>, (): ()) {
        send_to_random_peer(ctx, MemoryMessage::Version(self.log.version()));
        ctx.set_timer((), self.params.exchange.duration());
    }
}

impl SharedMemory {
    fn has_applied(&self, id: OpId) -> bool {
        self.applied.get(&id.client) >= Some(&id.number)
    }

    fn originate(&mut self, ctx: &mut MemoryCtx<'_>, id: OpId, op: KvOp) {
        let is_causal = self.params.delivery == Delivery::Causal;
        let after = if is_causal { self.log.version() } else { VersionVector::default() };
        let entries = vec![self.log.next(ctx.me(), Update { id, op, after })];
        ctx.broadcast(MemoryMessage::Updates(entries.clone()));
        self.receive(ctx, entries);
    }

    /// Applies every write whose predecessors are applied, and keeps the others.
    fn receive(&mut self, ctx: &mut MemoryCtx<'_>, entries: Vec<LogEntry<Update>>) {
        let new = entries.into_iter().filter(|entry| entry.index >= self.log.len(entry.origin));
        self.early.extend(new.map(|entry| ((entry.origin, entry.index), entry.op)));
        while let Some(entry) = self.deliverable() {
            self.early.remove(&(entry.origin, entry.index));
            self.log.insert(&entry);
            let Update { id, op, .. } = entry.op;
            self.keys.apply(&op);
            let latest = self.applied.entry(id.client).or_default();
            *latest = id.number.max(*latest);
            if self.waiting.get(&id.client) == Some(&id) {
                self.waiting.remove(&id.client);
                ctx.reply(id, KvRet::Done);
            }
        }
        if !self.early.is_empty() {
            ctx.reached("write-held-back");
        }
    }

    fn deliverable(&self) -> Option<LogEntry<Update>> {
        let version = self.log.version();
        let (&(origin, index), update) = self.early.iter().find(|((origin, index), update)| {
            *index == version.get(*origin) && version.includes(&update.after)
        })?;
        Some(LogEntry { origin, index, op: update.clone() })
    }
}

impl Protocol for SharedMemory {
    const NAME: &'static str = "shared-memory";
    const ABOUT: &'static str = "local reads with sequential, causal or PRAM consistency";
    const OPTIONS: fn() -> Schema = MemoryParams::schema;

    fn milestones() -> Vec<Milestone<Self>> {
        vec![Milestone::reported("write-held-back", "a write has arrived before its predecessors")]
    }

    fn guarantees(params: &MemoryParams) -> Vec<&'static str> {
        vec![match params.delivery {
            Delivery::Total => "sequential",
            Delivery::Causal => "causal-memory",
            Delivery::Fifo => "pram",
        }]
    }

    fn tolerance(_: &MemoryParams, _: usize) -> Tolerance {
        Tolerance { clocks: true, ..Tolerance::default() }
    }
}
