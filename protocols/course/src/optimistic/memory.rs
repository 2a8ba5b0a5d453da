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

use std::fmt;

use seedbed_common::generate::{Declaration, json, one_of};
use seedbed_common::parts::causality::VersionVector;
use seedbed_common::units::Nanos;
use seedbed_common::words::list;
use seedbed_common::{
    ClockTolerance, Contract, Exemption, Guarantee, OPERATIONS_RESUME, Properties, Protocol,
    ProtocolInfo, Tolerance, default_contract, options,
};
use seedbed_services::kv::{Keys, Kv, KvOp, KvRet};
use seedbed_services::kv::{generated_crowd, generated_load};
use seedbed_sim::{Context, Message, Milestone, Node, NodeId, OpId, VecMap};
use serde::{Deserialize, Serialize};

use crate::optimistic::log::{LogEntry, LogPosition, OpLog, describe_version, send_to_random_peer};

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

/// The order in which hosts apply writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Delivery {
    /// All hosts apply all writes in one order, which the first host chooses as the *sequencer*.
    Total,
    /// A host applies a write after all writes that the writer's host had applied.
    Causal,
    /// A host applies the writes of each other host in their order.
    Fifo,
}

/// A write in a log.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Update {
    id: OpId,
    op: KvOp,
    /// The writes that every host must apply first. Empty unless the delivery is causal.
    dependencies: VersionVector<NodeId>,
}

/// The messages of the shared memory.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
#[message(display)]
pub enum MemoryMessage {
    /// To the sequencer: asks it to put a client's write into the total order.
    Sequence(OpId, KvOp),
    /// New writes from their origin, or missing writes as the reply to `version`.
    Updates(Vec<LogEntry<Update>>),
    /// The writes that the sender has applied. It asks for all others.
    Version(VersionVector<NodeId>),
}

impl fmt::Display for Update {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {}", self.op, self.id)?;
        if !self.dependencies.0.is_empty() {
            write!(f, " after {}", describe_version(&self.dependencies))?;
        }
        Ok(())
    }
}

impl fmt::Display for MemoryMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            MemoryMessage::Sequence(id, op) => write!(f, "{op} of {id}"),
            MemoryMessage::Updates(entries) => f.write_str(&list(entries)),
            MemoryMessage::Version(version) => write!(f, "has {}", describe_version(version)),
        }
    }
}

/// A host of the shared memory.
#[derive(Debug, Serialize)]
pub struct SharedMemory {
    #[serde(skip)]
    params: MemoryParams,
    /// This host's copy of the memory: the result of the writes in `log`.
    keys: Keys,
    /// The writes that this host has applied.
    #[serde(skip)]
    log: OpLog<Update>,
    /// The writes that have arrived before their predecessors.
    held_back: VecMap<LogPosition, Update>,
    /// The number of each client's latest applied write, to detect a repeated request.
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
        SharedMemory {
            params: params.clone(),
            keys: Keys::default(),
            log: OpLog::new(),
            held_back: VecMap::new(),
            applied: VecMap::new(),
            waiting: VecMap::new(),
        }
    }

    fn on_request(&mut self, ctx: &mut MemoryCtx<'_>, id: OpId, op: KvOp) {
        match op.plain() {
            // A read asks no other host. It may miss a completed write, so even the total order is
            // not linearizable.
            KvOp::Get(_) | KvOp::ReadAll => ctx.reply(id, self.keys.read(&op)),
            KvOp::Put(..) | KvOp::Delete(_) => self.on_write(ctx, id, op),
            _ => ctx.reject(id),
        }
    }

    fn on_message(&mut self, ctx: &mut MemoryCtx<'_>, from: NodeId, message: MemoryMessage) {
        match message {
            // The sequencer is the origin of all writes, so its log is the total order.
            MemoryMessage::Sequence(id, op) => {
                if !self.has_applied(id) {
                    self.originate(ctx, id, op);
                }
            }
            MemoryMessage::Updates(entries) => self.on_updates(ctx, entries),
            // Anti-entropy repairs the broadcasts that the network has lost.
            MemoryMessage::Version(theirs) => {
                if let Some(entries) = self.log.next_batch(from, &theirs) {
                    ctx.send(from, MemoryMessage::Updates(entries));
                }
            }
        }
    }

    fn on_timer(&mut self, ctx: &mut MemoryCtx<'_>, (): ()) {
        self.log.tick();
        send_to_random_peer(ctx, MemoryMessage::Version(self.log.version()));
        ctx.set_timer((), self.params.exchange.duration());
    }

    fn describe_timer((): ()) -> String {
        "exchange".to_owned()
    }
}

impl SharedMemory {
    fn has_applied(&self, id: OpId) -> bool {
        self.applied.get(&id.client).is_some_and(|latest| *latest >= id.number)
    }

    /// A client writes. It gets its reply when this host applies the write, so that its next read
    /// sees it.
    fn on_write(&mut self, ctx: &mut MemoryCtx<'_>, id: OpId, op: KvOp) {
        if self.has_applied(id) {
            ctx.reply(id, KvRet::Done);
            return;
        }
        self.waiting.insert(id.client, id);
        match self.params.delivery {
            // Attiya and Welch: with local reads, a write must wait for its place in the order.
            Delivery::Total => {
                let sequencer = ctx.members()[0];
                ctx.send(sequencer, MemoryMessage::Sequence(id, op));
            }
            Delivery::Causal | Delivery::Fifo => self.originate(ctx, id, op),
        }
    }

    /// Appends a write to this host's own log, applies it, and sends it to all other hosts.
    fn originate(&mut self, ctx: &mut MemoryCtx<'_>, id: OpId, op: KvOp) {
        let dependencies = match self.params.delivery {
            // Ahamad et al.: the client may have read any write that this host has applied. Each of
            // them may thus be a cause of the new write.
            Delivery::Causal => self.log.version(),
            Delivery::Total | Delivery::Fifo => VersionVector::default(),
        };
        let position = self.log.next_position(ctx.me());
        let entries = vec![LogEntry { position, op: Update { id, op, dependencies } }];
        ctx.broadcast(MemoryMessage::Updates(entries.clone()));
        self.on_updates(ctx, entries);
    }

    /// Applies every write whose predecessors are applied, and holds back the others.
    fn on_updates(&mut self, ctx: &mut MemoryCtx<'_>, entries: Vec<LogEntry<Update>>) {
        for entry in entries {
            if !self.log.contains(entry.position) {
                self.held_back.insert(entry.position, entry.op);
            }
        }
        // Each write that is applied may release others.
        while let Some(entry) = self.take_deliverable() {
            self.apply(ctx, entry);
        }
        if !self.held_back.is_empty() {
            ctx.reached("write-held-back");
        }
    }

    /// Removes a write from `held_back` that this host may apply now. This rule is the same for all
    /// three models. They differ in the origins and dependencies of their writes.
    fn take_deliverable(&mut self) -> Option<LogEntry<Update>> {
        let applied = self.log.version();
        let (&position, _) = self.held_back.iter().find(|(position, update)| {
            let is_next_of_origin = position.index == applied.get(position.origin);
            is_next_of_origin && applied.includes(&update.dependencies)
        })?;
        Some(LogEntry { position, op: self.held_back.remove(&position)? })
    }

    fn apply(&mut self, ctx: &mut MemoryCtx<'_>, entry: LogEntry<Update>) {
        let is_appended = self.log.try_append(&entry);
        assert!(is_appended, "a host applies the writes of each origin in their order");
        let Update { id, op, .. } = entry.op;
        self.keys.apply(&op);
        let latest = self.applied.entry(id.client).or_default();
        *latest = id.number.max(*latest);
        if self.waiting.get(&id.client) == Some(&id) {
            self.waiting.remove(&id.client);
            ctx.reply(id, KvRet::Done);
        }
    }
}

impl Protocol for SharedMemory {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: MemoryParams::schema,
        ..ProtocolInfo::new(
            "shared-memory",
            "local reads with sequential, causal or PRAM consistency",
        )
    };

    fn properties(_: &Self::Params) -> Properties<Self> {
        Properties {
            milestones: vec![Milestone::reported(
                "write-held-back",
                "a write has arrived before its predecessors",
            )],
            ..Properties::default()
        }
    }

    fn contract(params: &MemoryParams, hosts: usize) -> Contract {
        Contract {
            tolerance: Tolerance {
                clocks: ClockTolerance::ANY,
                lacks_recovery: true,
                ..Tolerance::default()
            },
            guarantees: guarantees(params),
            ..default_contract::<Self>(hosts)
        }
    }

    fn exemptions() -> Vec<Exemption> {
        let others = [
            "append",
            "compare-and-set",
            "transfer",
            "get-versioned",
            "put-versioned",
            "read",
            "write",
            "put-many",
            "configure",
            "scan",
        ];
        vec![Exemption::not_offered(&others, "the consistency models define only reads and writes")]
    }

    fn generated_fields(_: &MemoryParams) -> Declaration {
        let mut load = generated_load(&["get", "delete"]);
        load["kv"]["write_level"] = one_of([None, None, Some("quorum")]);
        load["kv"]["sticky"] = json!(true);
        Declaration::new().workloads([load]).checks(["promised"]).crowds([generated_crowd()])
    }
}

fn guarantees(params: &MemoryParams) -> Vec<Guarantee> {
    let model = match params.delivery {
        Delivery::Total => "sequential",
        Delivery::Causal => "causal-memory",
        Delivery::Fifo => "pram",
    };
    vec![Guarantee::new(model).for_sticky_clients(), Guarantee::new(OPERATIONS_RESUME)]
}
