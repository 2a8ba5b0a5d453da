//! The crate `automerge` as the service `set`. Hosts run its sync protocol over streams.

mod document;

use std::fmt;

use automerge::sync::{self, SyncDoc};
use automerge::{ActorId, AutoCommit, ROOT, ReadDoc, hydrate};
use seedbed::disk::journal::JournalFile;
use seedbed::generate::{Declaration, between};
use seedbed::message_kinds;
use seedbed::prelude::*;
use seedbed_services_extra::set::{Set, SetOp, SetRet};
use seedbed_sim::codec::digest_of;

use document::AutomergeDocument;

options! {
    pub struct AutomergeParams {
        /// The period in which a host offers a sync message to each peer.
        #[range("1ms..1h", usual = "100ms..2s")]
        sync: Nanos = Nanos::from_secs(1),
        /// Whether a host also sends each local change at once, outside of the sync protocol.
        push: bool = false,
        /// Whether a host keeps the encoded sync state when a stream breaks.
        keep_state: bool = true,
        /// A host saves the whole document after this many incremental saves.
        #[range("2..1000000", usual = "2..100")]
        compact_at: usize = 50,
        /// Whether a host keeps its actor id when it restarts.
        keep_id: bool = false,
        /// Whether the registers that hosts overwrite concurrently can hold counters.
        counters: bool = true,
        /// Whether a host maintains a view from patches, and compares it with the document.
        view: bool = true,
        /// Whether a host syncs its journal.
        durable: bool = true,
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum AutomergeMessage {
    Sync(Vec<u8>),
    Change(Vec<u8>),
}

impl Message for AutomergeMessage {
    message_kinds!(|message| message => {
        AutomergeMessage::Sync(_) => "sync",
        AutomergeMessage::Change(_) => "change",
    });

    fn describe(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (AutomergeMessage::Sync(bytes) | AutomergeMessage::Change(bytes)) = self;
        write!(f, "{} bytes", bytes.len())
    }
}

#[derive(Serialize, Deserialize)]
struct StoredChange {
    bytes: Vec<u8>,
    /// Whether these bytes replace all earlier records.
    is_whole: bool,
}

type AutomergeCtx<'a> = Context<'a, AutomergeSet>;

#[derive(Serialize)]
pub struct AutomergeSet {
    #[serde(skip)]
    document: AutomergeDocument,
    #[serde(skip)]
    peers: BTreeMap<NodeId, sync::State>,
    /// `None` if the disk has failed, and the host is about to reboot.
    #[serde(skip)]
    journal: Option<JournalFile<StoredChange>>,
    #[serde(skip)]
    view: hydrate::Value,
    /// Describes a difference between the view and the document.
    view_error: Option<String>,
    /// The result of [`AutomergeDocument::length_error`] after the last local edit.
    length_error: Option<String>,
    saves: usize,
    /// The document at the last timer.
    heads: u64,
    content: String,
    #[serde(skip)]
    params: AutomergeParams,
}

impl Node for AutomergeSet {
    type Service = Set;
    type Message = AutomergeMessage;
    type Timer = ();
    type Params = AutomergeParams;

    fn boot(ctx: &mut AutomergeCtx, params: &AutomergeParams) -> Self {
        let (journal, records) =
            match JournalFile::<StoredChange>::open(&ctx.file_system(), "changes") {
                Ok((journal, records)) => (Some(journal), records),
                Err(_) => {
                    ctx.reboot();
                    (None, Vec::new())
                }
            };
        let mut document = AutomergeDocument::new().unwrap();
        let start = records.iter().rposition(|record| record.is_whole).unwrap_or(0);
        let bytes: Vec<u8> =
            records.into_iter().skip(start).flat_map(|record| record.bytes).collect();
        if !bytes.is_empty() {
            document.doc = AutoCommit::load(&bytes).expect("the saved document loads");
            // The journal already has these changes, so the next save must omit them.
            document.doc.save_incremental();
        }
        let boot = if params.keep_id { 0 } else { u64::from(ctx.incarnation()) };
        document.doc.set_actor(ActorId::from(digest_of(&(boot, ctx.me())).to_be_bytes()));
        ctx.set_timer((), params.sync.duration());
        let view = document.doc.hydrate(ROOT, None).unwrap();
        if params.view {
            document.doc.update_diff_cursor();
        }
        let (heads, content) = (document.heads(), document.content());
        let (peers, params) = (BTreeMap::new(), params.clone());
        AutomergeSet {
            document,
            peers,
            journal,
            view,
            view_error: None,
            length_error: None,
            saves: 0,
            heads,
            content,
            params,
        }
    }

    fn on_message(&mut self, ctx: &mut AutomergeCtx, from: NodeId, message: AutomergeMessage) {
        let doc = &mut self.document.doc;
        match message {
            AutomergeMessage::Change(bytes) => {
                doc.load_incremental(&bytes).expect("a change applies");
                self.store(ctx);
            }
            AutomergeMessage::Sync(bytes) => {
                let message = sync::Message::decode(&bytes).expect("a message decodes");
                let state = self.peers.entry(from).or_default();
                doc.sync().receive_sync_message(state, message).expect("a message applies");
                if self.store(ctx) {
                    self.offer(ctx, from);
                }
            }
        }
    }

    fn on_disconnect(&mut self, _: &mut AutomergeCtx, peer: NodeId) {
        if let Some(old) = self.peers.remove(&peer).filter(|_| self.params.keep_state) {
            self.peers.insert(peer, sync::State::decode(&old.encode()).unwrap());
        }
    }

    fn on_timer(&mut self, ctx: &mut AutomergeCtx, _: ()) {
        ctx.set_timer((), self.params.sync.duration());
        for peer in ctx.peers().collect::<Vec<_>>() {
            self.offer(ctx, peer);
        }
        let heads = self.document.heads();
        if heads == self.heads {
            return;
        }
        (self.heads, self.content) = (heads, self.document.content());
        if self.params.view {
            self.view_error = self.document.update_view(&mut self.view).err();
        }
    }

    fn on_request(&mut self, ctx: &mut AutomergeCtx, id: OpId, op: SetOp<u64>) {
        let result = match op {
            SetOp::Add(value) => {
                self.document.add(value, ctx.rng()).unwrap();
                self.document.edit_extras(value, self.params.counters, ctx.rng()).unwrap();
                self.length_error = self.document.length_error();
                SetRet::Done
            }
            SetOp::Remove(value) => SetRet::Answer(self.document.remove(value).unwrap()),
            SetOp::Contains(value) => SetRet::Answer(self.document.values().contains(&value)),
            SetOp::Read => SetRet::Members(self.document.values()),
        };
        if self.document.doc.commit().is_some() {
            if !self.store(ctx) {
                return;
            }
            if self.params.push {
                let change = self.document.doc.get_last_local_change().unwrap();
                ctx.broadcast(AutomergeMessage::Change(change.raw_bytes().to_vec()));
            }
        }
        ctx.reply(id, result);
    }
}

impl AutomergeSet {
    fn offer(&mut self, ctx: &mut AutomergeCtx, peer: NodeId) {
        let state = self.peers.entry(peer).or_default();
        if let Some(message) = self.document.doc.sync().generate_sync_message(state) {
            ctx.send(peer, AutomergeMessage::Sync(message.encode()));
        }
    }

    /// Makes the new changes durable. After a disk error, it reboots the host and returns false.
    fn store(&mut self, ctx: &mut AutomergeCtx) -> bool {
        let mut bytes = self.document.doc.save_incremental();
        if bytes.is_empty() {
            return true;
        }
        self.saves += 1;
        let is_whole = self.saves.is_multiple_of(self.params.compact_at);
        if is_whole {
            bytes = self.document.doc.save();
        }
        let Some(journal) = &mut self.journal else { return false };
        let is_stored = journal.append(&StoredChange { bytes, is_whole }).is_ok()
            && (!self.params.durable || journal.sync().is_ok());
        if !is_stored {
            ctx.reboot();
        }
        is_stored
    }
}

impl Protocol for AutomergeSet {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: AutomergeParams::schema,
        ..ProtocolInfo::new("automerge", "a set on the crate automerge 0.12.0")
    };

    fn properties(_: &AutomergeParams) -> Properties<Self> {
        Properties { invariants: invariants(), ..Properties::default() }
    }

    fn contract(params: &AutomergeParams, hosts: usize) -> Contract {
        Contract {
            convergence_time: 10 * params.sync.duration(),
            ..default_contract::<Self>(hosts)
        }
    }

    fn generated_fields(_: &AutomergeParams) -> Declaration {
        Declaration::new()
            .nodes(between(2, 4))
            .params(json!({ "durable": true }))
            .network(json!({ "transport": "stream" }))
    }
}

fn invariants() -> Vec<Box<dyn Invariant<AutomergeSet>>> {
    let mut first_seen = BTreeMap::new();
    let same = "documents with the same heads have the same content";
    let view = "the patches turn the previous content into the current one";
    let length = "the length of a list is the number of its values";
    vec![
        state_invariant("same-content", same, move |host, node: &AutomergeSet, _| {
            let (other, content) =
                first_seen.entry(node.heads).or_insert_with(|| (host, node.content.clone()));
            ensure(*content == node.content, || {
                format!("the same heads\n{other} {content}\n{host} {}", node.content)
            })
        }),
        state_invariant("patches-fit", view, |_, node: &AutomergeSet, _| {
            ensure(node.view_error.is_none(), || node.view_error.clone().unwrap())
        }),
        state_invariant("length-fits", length, |_, node: &AutomergeSet, _| {
            ensure(node.length_error.is_none(), || node.length_error.clone().unwrap())
        }),
    ]
}
