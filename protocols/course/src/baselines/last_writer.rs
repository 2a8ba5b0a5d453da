//! A last-writer-wins store in which every host replies immediately.
//!
//! A host applies each request to its local state, timestamps the changed keys with its wall clock,
//! and broadcasts them. For each key, the value with the later timestamp wins. To repair lost
//! messages, each host periodically sends its full state to a random peer. Cassandra and many
//! replicated caches use this rule, which gives only *eventual consistency*.
//!
//! Hosts never wait for each other, so every running host is available. This has a price:
//!
//! - Reads may return stale values.
//! - One of two concurrent writes is lost, although both were acknowledged.
//! - A write on a host with a slow clock can lose to an earlier write on another host.

use seedbed_common::generate::{Declaration, RandomKind};
use std::fmt;

use seedbed_common::units::Nanos;
use seedbed_common::{
    BeyondTolerance, Circumstance, ClockTolerance, Contract, Exemption, Guarantee,
    OPERATIONS_RESUME, Picture, Properties, PropertySet, Protocol, ProtocolInfo, Tolerance, Waiver,
    default_contract, options, words,
};
use seedbed_services::kv::{Keys, Kv, KvOp, KvRet, Text, VersionedValue, with_all_operations};
use seedbed_sim::{Context, Milestone, Node, NodeId, OpId, VecMap};
use serde::{Deserialize, Serialize};

/// A replica of the last-writer-wins store.
#[derive(Debug, Serialize)]
pub struct LastWriterWins {
    #[serde(skip)]
    params: LastWriterWinsParams,
    keys: Keys,
    /// The timestamp of each key's last change. A deleted key keeps its timestamp. Otherwise an
    /// older write could bring the key back.
    timestamps: VecMap<Text, Timestamp>,
    /// The time in the timestamp of this host's last write.
    last_write_ns: Option<i64>,
}

options! {
    /// The options of the protocol.
    pub struct LastWriterWinsParams {
        /// How often a host sends its full state to a random peer.
        #[range("1ns..1000h", usual = "10ms..10s")]
        pub exchange: Nanos = Nanos::from_millis(200),
    }
}

/// A wall-clock timestamp. The higher host id wins a tie.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Timestamp {
    time_ns: i64,
    host: NodeId,
}

impl fmt::Display for Timestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.4}s on {}", self.time_ns as f64 / 1e9, self.host)
    }
}

/// A key with its value and timestamp.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Entry {
    key: Text,
    /// `None` if the key is deleted.
    value: Option<VersionedValue>,
    timestamp: Timestamp,
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Entry { key, value, timestamp } = self;
        match value {
            Some(VersionedValue { value, .. }) => write!(f, "{key} \"{value}\" at {timestamp}"),
            None => write!(f, "{key} deleted at {timestamp}"),
        }
    }
}

/// Messages between replicas.
#[derive(Clone, Debug, Serialize, Deserialize, seedbed_sim::Message)]
#[message(display)]
pub enum LwwMessage {
    /// The keys that one operation changed.
    Changes(Vec<Entry>),
    /// The sender's full state.
    FullState(Vec<Entry>),
}

impl fmt::Display for LwwMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (LwwMessage::Changes(entries) | LwwMessage::FullState(entries)) = self;
        f.write_str(&words::list(entries))
    }
}

/// The timer for sending the full state to a random peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Exchange;

impl Node for LastWriterWins {
    type Service = Kv;
    type Message = LwwMessage;
    type Timer = Exchange;
    type Params = LastWriterWinsParams;

    fn boot(ctx: &mut Context<'_, Self>, params: &LastWriterWinsParams) -> Self {
        ctx.set_timer(Exchange, params.exchange.duration());
        LastWriterWins {
            params: params.clone(),
            keys: Keys::default(),
            timestamps: VecMap::new(),
            last_write_ns: None,
        }
    }

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: KvOp) {
        // The host uses only its own copy, which may be stale. Even a compare-and-set can therefore
        // succeed on two hosts.
        let result = self.keys.apply(&op);
        // A read or a refused operation changed nothing, so it must not get a newer timestamp.
        if result == KvRet::Done {
            let timestamp = self.next_timestamp(ctx);
            let mut entries = Vec::new();
            for key in op.changes() {
                self.timestamps.insert(key.clone(), timestamp);
                entries.push(self.entry(key));
            }
            ctx.broadcast(LwwMessage::Changes(entries));
        }
        // The reply waits for no other host.
        ctx.reply(id, result);
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, _: NodeId, message: LwwMessage) {
        let (LwwMessage::Changes(entries) | LwwMessage::FullState(entries)) = message;
        for entry in entries {
            self.merge(ctx, entry);
        }
    }

    /// Anti-entropy: the full state repairs lost messages, and refills a restarted host.
    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, _: Exchange) {
        let peers: Vec<NodeId> = ctx.peers().collect();
        if !peers.is_empty() && !self.timestamps.is_empty() {
            let peer = peers[ctx.rng().below(peers.len() as u64) as usize];
            let entries = self.timestamps.keys().map(|key| self.entry(key)).collect();
            ctx.send(peer, LwwMessage::FullState(entries));
        }
        ctx.set_timer(Exchange, self.params.exchange.duration());
    }

    fn describe_timer(_: Exchange) -> String {
        "exchange".to_owned()
    }
}

impl LastWriterWins {
    /// A timestamp from the wall clock. This host's timestamps increase even if its clock stands
    /// still or jumps back. However, they may be lower than those that it has received.
    fn next_timestamp(&mut self, ctx: &Context<'_, Self>) -> Timestamp {
        let now_ns = ctx.wall_clock().nanos();
        let time_ns = match self.last_write_ns {
            Some(last_ns) => now_ns.max(last_ns.saturating_add(1)),
            None => now_ns,
        };
        self.last_write_ns = Some(time_ns);
        Timestamp { time_ns, host: ctx.me() }
    }

    /// The last writer wins. The result is the same for any order and any repetition of the
    /// entries, so replicas that have received the same entries agree.
    fn merge(&mut self, ctx: &mut Context<'_, Self>, entry: Entry) {
        match self.timestamps.get(&entry.key) {
            Some(own) if *own == entry.timestamp => {}
            Some(own) if *own > entry.timestamp => {
                ctx.note(|| format!("discards {entry}, because it has a write at {own}"));
            }
            _ => {
                self.timestamps.insert(entry.key.clone(), entry.timestamp);
                self.keys.replace(entry.key, entry.value);
            }
        }
    }

    fn entry(&self, key: &Text) -> Entry {
        let value = self.keys.get(key).cloned();
        Entry { key: key.clone(), value, timestamp: self.timestamps[key] }
    }
}

impl Protocol for LastWriterWins {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: LastWriterWinsParams::schema,
        ..ProtocolInfo::new(
            "last-writer-wins",
            "baseline: every host replies at once; the latest timestamp wins",
        )
    };

    fn properties(_: &Self::Params) -> Properties<Self> {
        Properties {
            milestones: vec![
                Milestone::anywhere(
                    "copies-alike",
                    "all running hosts have the same non-empty state",
                    |world, _, node: &Self| {
                        let is_equal = |other: &Self| {
                            other.timestamps == node.timestamps && other.keys == node.keys
                        };
                        !node.timestamps.is_empty()
                            && world.nodes().all(|(_, other)| is_equal(other))
                    },
                )
                .marks_convergence(),
            ],
            ..Properties::default()
        }
    }

    fn contract(params: &LastWriterWinsParams, hosts: usize) -> Contract {
        let reason = "a crash loses the writes that only one host knows";
        let crashes = Circumstance::Faults(&[RandomKind::Crash]);
        Contract {
            tolerance: Tolerance {
                clocks: ClockTolerance::TIMEOUTS_ONLY,
                ..Tolerance::of_memory(hosts)
            },
            guarantees: Guarantee::all(["eventual-convergence", OPERATIONS_RESUME]),
            waivers: vec![Waiver::new("eventual-convergence", reason).when(crashes)],
            beyond_tolerance: BeyondTolerance::always(PropertySet::NONE),
            completion_time: params.exchange.duration() * 20,
            ..default_contract::<Self>(hosts)
        }
    }

    fn exemptions() -> Vec<Exemption> {
        vec![Exemption::not_offered(&["configure"], "the store has no shards")]
    }

    fn generated_fields(_: &LastWriterWinsParams) -> Declaration {
        let all_operations = with_all_operations(Declaration::new()).checks(["promised"]);
        Declaration::one_of([Declaration::new(), all_operations])
            .without_faults([RandomKind::Crash], "no history check holds after a crash")
    }

    fn view(&self, picture: &mut Picture) {
        self.keys.draw(picture);
    }
}
