//! The crate `yrs` as the service `set`, with both ways of propagation that its documents describe.
//!
//! A host stores each local update, and then broadcasts it. The network may lose, repeat and
//! reorder updates. Each host also sends its state vector periodically, and gets the difference.

mod document;

use std::fmt;

use seedbed::disk::journal::JournalFile;
use seedbed::generate::{Declaration, between};
use seedbed::message_kinds;
use seedbed::prelude::*;
use seedbed_services_extra::set::{Set, SetOp, SetRet};
use yrs::updates::decoder::Decode;
use yrs::updates::encoder::Encode;
use yrs::{ReadTxn, StateVector, Transact, Update};

use document::YrsDocument;

options! {
    pub struct YrsParams {
        /// The period in which a host sends its state vector.
        #[range("1ms..1h", usual = "200ms..5s")]
        sync: Nanos = Nanos::from_secs(1),
        /// The number of shared types in use: a text, a map, an array, and nested arrays.
        #[range("1..4", usual = "1..4")]
        types: u64 = 4,
        /// Whether a difference includes pending updates, as with `encode_state_as_update_v1`.
        send_pending: bool = false,
        /// Whether a host applies its pending updates again after each update that it receives.
        retry_pending: bool = false,
        /// Whether a difference uses the encoding v2.
        v2: bool = false,
        /// Whether a host stores the events of `observe_update_v1` for remote updates.
        /// Otherwise it stores the bytes that it has received.
        store_events: bool = true,
        /// A host replaces its stored updates by one when it has this many.
        #[range("2..1000000", usual = "2..100")]
        compact_at: usize = 50,
        /// Whether it uses `merge_updates_v1` for that, or else `encode_state_as_update_v1`.
        merge: bool = false,
        /// Whether a host keeps its client id when it restarts.
        keep_id: bool = false,
        /// Whether it takes a new id nevertheless if the restored document lacks its own edits.
        check_clock: bool = true,
        /// Whether a host syncs its journal. Without this, a power failure loses updates.
        durable: bool = true,
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum YrsMessage {
    Update(Vec<u8>),
    StateVector(Vec<u8>),
    Difference(Vec<u8>),
}

impl Message for YrsMessage {
    message_kinds!(|message| message => {
        YrsMessage::Update(_) => "update",
        YrsMessage::StateVector(_) => "state-vector",
        YrsMessage::Difference(_) => "difference",
    });

    fn describe(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            YrsMessage::Update(bytes) => {
                write!(f, "{}", Update::decode_v1(bytes).expect("an update"))
            }
            YrsMessage::StateVector(bytes) | YrsMessage::Difference(bytes) => {
                write!(f, "{} bytes", bytes.len())
            }
        }
    }
}

#[derive(Serialize, Deserialize)]
struct StoredUpdate {
    update: Vec<u8>,
    /// Whether this update replaces all earlier ones.
    is_compacted: bool,
    /// The client id of the host, and the clock of its next edit.
    client: u64,
    clock: u32,
}

type YrsCtx<'a> = Context<'a, YrsSet>;

#[derive(Serialize)]
pub struct YrsSet {
    #[serde(skip)]
    document: YrsDocument,
    /// `None` if the disk has failed, and the host is about to reboot.
    #[serde(skip)]
    journal: Option<JournalFile<StoredUpdate>>,
    /// The updates in the journal, from the last compacted one.
    #[serde(skip)]
    stored: Vec<Vec<u8>>,
    /// The digests of the document at the last timer.
    version: u64,
    content: u64,
    #[serde(skip)]
    params: YrsParams,
}

impl Node for YrsSet {
    type Service = Set;
    type Message = YrsMessage;
    type Timer = ();
    type Params = YrsParams;

    fn boot(ctx: &mut YrsCtx, params: &YrsParams) -> Self {
        let (journal, records) =
            match JournalFile::<StoredUpdate>::open(&ctx.file_system(), "updates") {
                Ok((journal, records)) => (Some(journal), records),
                Err(_) => {
                    ctx.reboot();
                    (None, Vec::new())
                }
            };
        let start = records.iter().rposition(|record| record.is_compacted).unwrap_or(0);
        let stored: Vec<_> = records[start..].iter().map(|record| record.update.clone()).collect();
        let kept = records.last().filter(|_| params.keep_id).and_then(|last| {
            let document = YrsDocument::restore(last.client, &stored);
            (!params.check_clock || document.clock() >= last.clock).then_some(document)
        });
        let new_id = u64::from(ctx.incarnation()) * 100 + crate::id_of(ctx.me());
        let document = kept.unwrap_or_else(|| YrsDocument::restore(new_id, &stored));
        ctx.set_timer((), params.sync.duration());
        let (version, content) = (document.version(), document.content());
        YrsSet { document, journal, stored, version, content, params: params.clone() }
    }

    fn on_message(&mut self, ctx: &mut YrsCtx, from: NodeId, message: YrsMessage) {
        let update = match message {
            YrsMessage::StateVector(bytes) => {
                return ctx.send(from, YrsMessage::Difference(self.difference(&bytes)));
            }
            YrsMessage::Difference(bytes) if self.params.v2 => {
                Update::decode_v2(&bytes).expect("an update of the crate").encode_v1()
            }
            YrsMessage::Update(bytes) | YrsMessage::Difference(bytes) => bytes,
        };
        self.document.apply(&update, self.params.retry_pending);
        let event = self.document.events.try_recv().ok();
        if let Some(update) = if self.params.store_events { event } else { Some(update) } {
            self.store(ctx, update);
        }
    }

    fn on_timer(&mut self, ctx: &mut YrsCtx, _: ()) {
        ctx.set_timer((), self.params.sync.duration());
        let state_vector = self.document.doc.transact().state_vector();
        ctx.broadcast(YrsMessage::StateVector(state_vector.encode_v1()));
        self.version = self.document.version();
        self.content = self.document.content();
    }

    fn on_request(&mut self, ctx: &mut YrsCtx, id: OpId, op: SetOp<u64>) {
        let result = match op {
            SetOp::Add(value) => {
                self.document.add(value, self.params.types, ctx.rng());
                SetRet::Done
            }
            SetOp::Remove(value) => SetRet::Answer(self.document.remove(value)),
            SetOp::Contains(value) => SetRet::Answer(self.document.values().contains(&value)),
            SetOp::Read => SetRet::Members(self.document.values()),
        };
        if let Ok(update) = self.document.events.try_recv() {
            if !self.store(ctx, update.clone()) {
                return;
            }
            ctx.broadcast(YrsMessage::Update(update));
        }
        ctx.reply(id, result);
    }
}

impl YrsSet {
    fn difference(&self, state_vector: &[u8]) -> Vec<u8> {
        let remote = StateVector::decode_v1(state_vector).expect("a state vector of the crate");
        let txn = self.document.doc.transact();
        match (self.params.send_pending, self.params.v2) {
            (false, false) => txn.encode_diff_v1(&remote),
            (false, true) => txn.encode_diff_v2(&remote),
            (true, false) => txn.encode_state_as_update_v1(&remote),
            (true, true) => txn.encode_state_as_update_v2(&remote),
        }
    }

    /// Makes an update durable. After a disk error, it reboots the host and returns false.
    fn store(&mut self, ctx: &mut YrsCtx, mut update: Vec<u8>) -> bool {
        self.stored.push(update.clone());
        let is_compacted = self.stored.len() >= self.params.compact_at;
        if is_compacted {
            update = if self.params.merge {
                yrs::merge_updates_v1(&self.stored).expect("updates of the crate")
            } else {
                self.document.doc.transact().encode_state_as_update_v1(&StateVector::default())
            };
            self.stored = vec![update.clone()];
        }
        let Some(journal) = &mut self.journal else { return false };
        let (client, clock) = (self.document.client, self.document.clock());
        let is_stored =
            journal.append(&StoredUpdate { update, is_compacted, client, clock }).is_ok()
                && (!self.params.durable || journal.sync().is_ok());
        if !is_stored {
            ctx.reboot();
        }
        is_stored
    }
}

impl Protocol for YrsSet {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: YrsParams::schema,
        ..ProtocolInfo::new("yrs", "a set on the crate yrs 0.28.2, the Rust port of Yjs")
    };

    fn properties(_: &YrsParams) -> Properties<Self> {
        Properties { invariants: invariants(), ..Properties::default() }
    }

    fn contract(params: &YrsParams, hosts: usize) -> Contract {
        Contract {
            convergence_time: 10 * params.sync.duration(),
            ..default_contract::<Self>(hosts)
        }
    }

    fn generated_fields(_: &YrsParams) -> Declaration {
        Declaration::new()
            .nodes(between(2, 5))
            .params(json!({ "durable": true, "check_clock": true }))
    }
}

fn invariants() -> Vec<Box<dyn Invariant<YrsSet>>> {
    let mut first_seen = BTreeMap::new();
    let about = "documents that have integrated the same updates have the same content";
    vec![state_invariant("same-content", about, move |host, node: &YrsSet, _| {
        let (other, content) = *first_seen.entry(node.version).or_insert((host, node.content));
        ensure(content == node.content, || {
            format!("{host} has the same updates as {other} had, but another content")
        })
    })]
}
