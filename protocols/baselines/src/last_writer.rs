//! Every host answers at once, and the last writer wins.
//!
//! A host carries out what it is asked with what it has, stamps the keys that changed with its
//! clock, and tells the others. Of two values of a key the one with the later stamp stays. Now and
//! then each host tells another one everything, for what was lost on the way. (The rule is that of
//! Cassandra and of many replicated caches; *eventual consistency* is what is left of it.)
//!
//! No host ever waits for another one, so nothing but its own death keeps it from answering. In
//! return a read may find what was long replaced, of two concurrent changes one is lost although
//! both were acknowledged, and a slow clock loses to a fast one whatever the order of events was.

use std::time::Duration;

use seedbed_sim::{Context, Invariant, Milestone, Node, NodeId, OpId, VecMap};
use serde::{Deserialize, Serialize};

use seedbed_services::kv::{Held, Keys, Text};
use seedbed_services::options::options;
use seedbed_services::protocol::{Protocol, Schema};
use seedbed_services::units::Nanos;
use seedbed_services::{Kv, KvOp, KvRet};
use seedbed_services::{Strain, Tolerance};

/// A host.
#[derive(Debug, Serialize)]
pub struct LastWriterWins {
    #[serde(skip)]
    params: Params,
    keys: Keys,
    /// When each key was changed last, by the clock of who did it; those that went missing, too.
    stamps: VecMap<Text, Stamp>,
    /// Its own last change: two changes of one host never have the same stamp.
    last_ns: i64,
}

options! {
    /// The options of the protocol.
    pub struct Params {
        /// How often a host tells another one, drawn at random, everything that it has.
        #[range("1ns..1000h", usual = "10ms..10s")]
        pub exchange: Nanos = Nanos::from_millis(200),
    }
}

/// A moment on the wall clock of a host; of two that are equal, the later host's counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Stamp {
    time_ns: i64,
    host: NodeId,
}

/// What a key holds, and since when.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Entry {
    key: Text,
    held: Option<Held>,
    stamp: Stamp,
}

/// What hosts say to each other.
#[derive(Clone, Debug, Serialize, Deserialize, seedbed_sim::Message)]
pub enum Message {
    /// These keys have changed.
    Changes(Vec<Entry>),
    /// This is all that I have.
    Everything(Vec<Entry>),
}

/// The only timer: tell somebody everything.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Exchange;

impl Node for LastWriterWins {
    type Service = Kv;
    type Message = Message;
    type Timer = Exchange;
    type Params = Params;

    fn boot(ctx: &mut Context<'_, Self>, params: &Params) -> Self {
        ctx.set_timer(Exchange, params.exchange.duration());
        let (params, keys) = (params.clone(), Keys::default());
        LastWriterWins { params, keys, stamps: VecMap::new(), last_ns: i64::MIN }
    }

    fn on_message(&mut self, _: &mut Context<'_, Self>, _: NodeId, message: Message) {
        let (Message::Changes(entries) | Message::Everything(entries)) = message;
        for Entry { key, held, stamp } in entries {
            if self.stamps.get(&key).is_none_or(|own| *own < stamp) {
                self.stamps.insert(key.clone(), stamp);
                self.keys.replace(key, held);
            }
        }
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, _: Exchange) {
        let peers: Vec<NodeId> = ctx.peers().collect();
        if !peers.is_empty() && !self.stamps.is_empty() {
            let peer = peers[ctx.rng().below(peers.len() as u64) as usize];
            let entries = self.stamps.keys().map(|key| self.entry(key)).collect();
            ctx.send(peer, Message::Everything(entries));
        }
        ctx.set_timer(Exchange, self.params.exchange.duration());
    }

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: KvOp) {
        let answer = self.keys.carry_out(&op);
        let changed: Vec<Text> = op.changes().into_iter().cloned().collect();
        // What was refused has changed nothing, and must not win over what did.
        if answer == KvRet::Done {
            self.last_ns = ctx.now().nanos().max(self.last_ns.saturating_add(1));
            let stamp = Stamp { time_ns: self.last_ns, host: ctx.me() };
            self.stamps.extend(changed.iter().map(|key| (key.clone(), stamp)));
            let entries = changed.iter().map(|key| self.entry(key)).collect();
            ctx.broadcast(Message::Changes(entries));
        }
        ctx.reply(id, answer);
    }
}

impl LastWriterWins {
    fn entry(&self, key: &Text) -> Entry {
        Entry { key: key.clone(), held: self.keys.get(key).cloned(), stamp: self.stamps[key] }
    }
}

impl Protocol for LastWriterWins {
    const NAME: &'static str = "last-writer-wins";
    const ABOUT: &'static str = "a baseline: every host answers at once, and the latest clock wins";
    const OPTIONS: fn() -> Schema = Params::schema;

    fn invariants(_: &Params) -> Vec<Box<dyn Invariant<Self>>> {
        Vec::new()
    }

    fn milestones() -> Vec<Milestone<Self>> {
        vec![Milestone::anywhere(
            "copies-alike",
            "every host that is up has the same keys, and at least one",
            |world, _, node: &Self| {
                let alike = |(_, other): (NodeId, &Self)| {
                    (&other.stamps, &other.keys) == (&node.stamps, &node.keys)
                };
                !node.stamps.is_empty() && world.nodes().all(alike)
            },
        )]
    }

    fn tolerance(_: &Params, hosts: usize) -> Tolerance {
        Tolerance::of_memory(hosts)
    }

    fn promises_beyond(_: &Params, _: Strain, _: &str) -> bool {
        false
    }

    fn liveness_bound(params: &Params, _: usize) -> Duration {
        params.exchange.duration() * 20
    }
}
