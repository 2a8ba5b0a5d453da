//! The parts that Dynamo and Cassandra share (DeCandia et al., SOSP 2007, section 4).
//!
//! | file | mechanism | section |
//! |---|---|---|
//! | `ring.rs` | consistent hashing maps each key to N *home hosts* | 4.2, 4.3 |
//! | `gossip.rs` | hosts exchange the ring and their heartbeats | 4.8 |
//! | `repair.rs` | hints and moved rows go to their home hosts | 4.6, 4.9 |
//! | `repair.rs`, `merkle.rs` | two hosts compare Merkle trees and exchange differing rows | 4.7 |
//! | `scan.rs` | `read-all` reads each key from one home host | |
//!
//! A row is a lattice: replicas only ever merge rows. Any message may therefore arrive late or
//! twice. A host deletes a hint or a moved row only after the receivers have it on disk.
//!
//! # Differences from the paper
//!
//! - Two hosts compare one tree over all the keys that they share, not one tree for each range.
//! - A new host serves requests at once. Its rows arrive by handoff and repair, so reads may be
//!   stale meanwhile.
//! - The hosts of the scenario know each other from the start. They are the seeds for spares.

mod checks;
mod gossip;
mod merkle;
mod repair;
mod ring;
mod scan;

use std::fmt::Debug;
use std::time::Duration;

use seedbed_common::parts::detector::Detector;
use seedbed_common::parts::journal;
use seedbed_common::parts::lsm::{LsmTree, ObsoleteFiles};
use seedbed_common::services::kv::{Kv, KvRet, Text};
use seedbed_common::units::Nanos;
use seedbed_common::{options, planted};
use seedbed_sim::{Context, DiskResult, Message, Node, NodeId, OpId, VecMap, VecSet, codec};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

pub(crate) use checks::{acked_rows_kept, distinct_homes, measures, milestones};
use gossip::{Heartbeats, Peer};
use merkle::TreeLevel;
pub use ring::{Member, Ring};
use scan::OpenScan;

use crate::Bug;

/// The roles of hosts.
pub(crate) const ROLES: &[(&str, &str)] =
    &[("node", "stores rows and coordinates requests"), (PROXY, "only coordinates requests")];
const PROXY: &str = "proxy";

options! {
    /// The options of the ring and its background work.
    pub struct RingParams {
        /// N, the number of home hosts of each key.
        #[range("1..1000", usual = "1..7")]
        pub replicas: u32 = 3,
        /// Whether each zone has N home hosts of its own.
        pub per_zone: bool = false,
        /// The number of virtual nodes of each host.
        #[range("1..4096", usual = "1..256")]
        pub tokens: u32 = 16,
        /// Whether each host draws its tokens at its first boot. By default they depend only on
        /// its name, so that a key has the same home hosts in every run.
        pub random_tokens: bool = false,
        /// How keys map to hosts: `ring`, or `modulo` the number of hosts.
        pub placement: Placement = Placement::Ring,
        /// How often a host gossips and retries its handoffs.
        #[range("1ms..1000h", usual = "50ms..10s")]
        pub gossip: Nanos = Nanos::from_millis(100),
        /// How often a host compares its rows with the next peer. `null` turns this off.
        #[range("1ms..1000h", usual = "100ms..1000h")]
        pub repair: Option<Nanos> = Some(Nanos::from_millis(500)),
        /// The number of changes after which a host writes its memtable to an SSTable.
        #[range("1..1000000", usual = "1..10000")]
        pub memtable: u32 = 100,
        /// The time after its boot at which a host leaves the ring and hands its rows over. Set it
        /// for single hosts, in `hosts`.
        #[range("1ns..1000h", usual = "100ms..1h")]
        pub leave_after: Option<Nanos> = None,
    }
}

/// How keys map to hosts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Placement {
    /// Consistent hashing.
    Ring,
    /// The hash of the key, modulo the number of hosts.
    Modulo,
}

impl RingParams {
    /// The time for handoff and repair to reach every replica.
    pub(crate) fn convergence_bound(&self, hosts: usize) -> Duration {
        let cycle = self.repair.map_or(Duration::ZERO, Nanos::duration) * (hosts.max(2) as u32 - 1);
        self.gossip.duration() * 20 + cycle * 2
    }
}

/// A store that builds on [`Storage`].
pub trait RingStore: Node<Service = Kv, Timer = StoreTimer> {
    /// The replicated state of one key.
    type Row: Clone + Debug + Default + PartialEq + Serialize + DeserializeOwned;

    /// Merges `other` into `row`. This must be commutative, associative and idempotent.
    fn merge(params: &Self::Params, row: &mut Self::Row, other: &Self::Row);
    /// Drops the parts of a row that a compaction may remove at the wall-clock time `now_ns`.
    fn purge(_params: &Self::Params, _row: &mut Self::Row, _now_ns: i64) {}
    /// The reply to `read-all`.
    fn list(rows: VecMap<Text, Self::Row>) -> KvRet;
    /// Embeds a shared message.
    fn wrap(message: RingMessage<Self::Row>) -> Self::Message;
    /// The shared message in `message`, if it is one.
    fn unwrap(message: &Self::Message) -> Option<&RingMessage<Self::Row>>;
    /// The host's rows and hints.
    fn storage(&self) -> &Storage<Self>;
}

/// The messages that both stores use. A `request` number pairs a reply with its request.
#[expect(missing_docs)]
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
#[serde(bound = "R: Serialize + DeserializeOwned")]
pub enum RingMessage<R: Clone + Debug + Serialize + DeserializeOwned + 'static> {
    ReplicaRead {
        request: u64,
        key: Text,
    },
    ReadReply {
        request: u64,
        row: R,
    },
    /// With `hint`, the receiver keeps the row for that host.
    ReplicaWrite {
        request: u64,
        key: Text,
        row: R,
        hint: Option<NodeId>,
    },
    WriteAck {
        request: u64,
    },
    Scan {
        client: OpId,
    },
    ScanReply {
        client: OpId,
        rows: Vec<(Text, R)>,
    },
    RingGossip {
        members: VecMap<NodeId, Member>,
        beats: Heartbeats,
        wants_reply: bool,
    },
    Handoff(Vec<(Text, R)>),
    /// The digests of the received rows, and of the receiver's ring.
    HandoffAck {
        digests: Vec<(Text, u64)>,
        ring: u64,
    },
    Tree(TreeLevel),
    /// The receiver answers with its differing rows in `leaves`.
    RepairRows {
        rows: Vec<(Text, R)>,
        leaves: VecSet<u32>,
    },
    /// A host sends this to itself, to learn when an SSTable is durable.
    Flushed(ObsoleteFiles),
}

/// The timers of both stores.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum StoreTimer {
    /// Gossip, and retry handoffs.
    Gossip,
    /// Start a comparison of Merkle trees.
    Repair,
    /// Leave the ring.
    Leave,
    /// Sync the commit log.
    Sync,
    /// The replicas have had their time to answer this request.
    Request(u64),
}

/// The settings in which the two stores differ.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Policy {
    /// Whether a replica syncs before it acknowledges a write.
    pub(crate) syncs: bool,
    /// The detector for gossiped heartbeats. Without one, a host is down if a request timed out.
    pub(crate) detector: Option<Detector>,
    pub(crate) bug: Option<Bug>,
}

/// A host's share of the store: its ring, rows and hints.
#[derive(Debug, Serialize)]
#[serde(bound = "")]
pub struct Storage<S: RingStore> {
    pub(crate) ring: Ring,
    /// The hosts that seem down, and since when.
    pub(crate) down: VecMap<NodeId, Duration>,
    rows: LsmTree<Text, S::Row>,
    /// Rows that this host keeps for another one.
    hints: LsmTree<(NodeId, Text), S::Row>,
    /// The rows whose home is elsewhere, with the home hosts that have confirmed them.
    strays: VecMap<Text, VecSet<NodeId>>,
    #[serde(skip)]
    scans: VecMap<OpId, OpenScan<S::Row>>,
    /// The periods for which each host has not answered a `scan`.
    #[serde(skip)]
    silences: VecMap<NodeId, u32>,
    #[serde(skip)]
    peers: VecMap<NodeId, Peer>,
    /// Only the bug `handoff-tried-once` uses this.
    #[serde(skip)]
    tried: VecSet<NodeId>,
    /// False if recovery hit a disk error. The host then crashes at once.
    #[serde(skip)]
    is_loaded: bool,
    /// The number of repairs that this host has started.
    #[serde(skip)]
    repairs: usize,
    #[serde(skip)]
    beat: u64,
    #[serde(skip)]
    requests: u64,
    #[serde(skip)]
    options: RingParams,
    #[serde(skip)]
    policy: Policy,
    #[serde(skip)]
    pub(crate) params: S::Params,
}

pub(crate) fn digest(value: &impl Serialize) -> u64 {
    journal::checksum_of(&codec::encode(value), 0)
}

/// A host crashes at any disk error. Its restart reveals what the disk really has.
pub(crate) fn crash_on_error<N: Node>(ctx: &mut Context<'_, N>, result: DiskResult) {
    if result.is_err() {
        ctx.crash();
    }
}

impl<S: RingStore> Storage<S> {
    pub(crate) fn boot(
        ctx: &mut Context<'_, S>,
        params: S::Params,
        options: &RingParams,
        policy: Policy,
    ) -> Self {
        // Numbers start above those of earlier incarnations.
        let first = u64::from(ctx.incarnation() - 1) << 32;
        let mut storage = Storage {
            ring: Ring::new(options, policy.bug),
            down: VecMap::new(),
            rows: LsmTree::new("rows"),
            hints: LsmTree::new("hints"),
            strays: VecMap::new(),
            scans: VecMap::new(),
            silences: VecMap::new(),
            peers: VecMap::new(),
            tried: VecSet::new(),
            is_loaded: false,
            repairs: ctx.me().index(),
            beat: first,
            requests: first,
            options: options.clone(),
            policy,
            params,
        };
        let result = storage.recover(ctx);
        crash_on_error(ctx, result);
        let periods =
            [(StoreTimer::Gossip, Some(options.gossip)), (StoreTimer::Repair, options.repair)];
        for (timer, period) in periods {
            let Some(period) = period else { continue };
            let first = ctx.rng().duration(period.duration() / 2, period.duration());
            ctx.set_timer(timer, first);
        }
        if let Some(after) = options.leave_after {
            ctx.set_timer(StoreTimer::Leave, after.duration());
        }
        storage
    }

    fn recover(&mut self, ctx: &mut Context<'_, S>) -> DiskResult {
        self.rows.recover(&mut ctx.disk())?;
        self.hints.recover(&mut ctx.disk())?;
        self.is_loaded = true;
        self.join(ctx)
    }

    /// A number that this host has never used for a request.
    pub(crate) fn next_request(&mut self) -> u64 {
        self.requests += 1;
        self.requests
    }

    pub(crate) fn is_up(&self, host: NodeId) -> bool {
        !self.down.contains_key(&host)
    }

    /// The stored row of a key.
    pub(crate) fn row(&self, key: &Text) -> S::Row {
        self.rows.entries().get(key).cloned().unwrap_or_default()
    }

    /// Everything that this host knows about a key, including hints.
    pub(crate) fn read(&self, key: &Text) -> S::Row {
        let mut row = self.row(key);
        if !self.hints.entries().is_empty() {
            let hint = |host: &NodeId| self.hints.entries().get(&(*host, key.clone()));
            let hints = self.ring.members.keys().filter_map(hint);
            hints.for_each(|hint| S::merge(&self.params, &mut row, hint));
        }
        row
    }

    /// The result of merging `new` into `old`, if it differs from `old`.
    fn merged(&self, old: Option<&S::Row>, new: &S::Row) -> Option<S::Row> {
        let mut row = old.cloned().unwrap_or_default();
        S::merge(&self.params, &mut row, new);
        (row != *old.unwrap_or(&S::Row::default())).then_some(row)
    }

    /// Merges a row into the store, without a sync.
    pub(crate) fn write(
        &mut self,
        ctx: &mut Context<'_, S>,
        key: Text,
        row: &S::Row,
    ) -> DiskResult {
        let Some(row) = self.merged(self.rows.entries().get(&key), row) else { return Ok(()) };
        if !self.ring.homes(&key).contains(&ctx.me()) {
            self.strays.insert(key.clone(), VecSet::new());
        }
        self.rows.set(&mut ctx.disk(), key, Some(row))
    }

    /// Keeps a row for the host in `slot`, without a sync.
    pub(crate) fn hint(
        &mut self,
        ctx: &mut Context<'_, S>,
        slot: (NodeId, Text),
        row: &S::Row,
    ) -> DiskResult {
        let Some(row) = self.merged(self.hints.entries().get(&slot), row) else { return Ok(()) };
        ctx.reached("hint-stored");
        self.hints.set(&mut ctx.disk(), slot, Some(row))
    }

    /// Handles all messages except the replies to a coordinator.
    pub(crate) fn on_message(
        &mut self,
        ctx: &mut Context<'_, S>,
        from: NodeId,
        message: RingMessage<S::Row>,
    ) -> DiskResult {
        let answer = |ctx: &mut Context<'_, S>, message| ctx.send(from, S::wrap(message));
        match message {
            RingMessage::ReplicaRead { request, key } => {
                answer(ctx, RingMessage::ReadReply { request, row: self.read(&key) });
            }
            RingMessage::ReplicaWrite { request, key, row, hint } => {
                match hint {
                    Some(home) => self.hint(ctx, (home, key), &row)?,
                    None => self.write(ctx, key, &row)?,
                }
                let syncs = self.policy.syncs;
                planted!(in self.policy.bug, AckBeforeSync => let syncs = false);
                if syncs {
                    ctx.sync();
                }
                answer(ctx, RingMessage::WriteAck { request });
            }
            RingMessage::Scan { client } => {
                let rows = self.rows.entries().clone().into_iter().collect();
                answer(ctx, RingMessage::ScanReply { client, rows });
            }
            RingMessage::ScanReply { client, rows } => self.on_scan_reply(ctx, from, client, rows),
            RingMessage::RingGossip { members, beats, wants_reply } => {
                self.on_gossip(ctx, members, beats)?;
                if wants_reply {
                    answer(ctx, self.gossip_message(ctx.me(), false));
                }
            }
            RingMessage::Handoff(rows) => self.on_handoff(ctx, from, rows)?,
            RingMessage::HandoffAck { digests, ring } => {
                self.on_handoff_ack(ctx, from, digests, ring)?
            }
            RingMessage::Tree(level) => self.on_tree(ctx, from, &level),
            RingMessage::RepairRows { rows, leaves } => self.on_rows(ctx, from, rows, &leaves)?,
            RingMessage::Flushed(files) => files.remove(&mut ctx.disk())?,
            RingMessage::ReadReply { .. } | RingMessage::WriteAck { .. } => {}
        }
        Ok(())
    }

    /// Handles the timers `Gossip`, `Repair` and `Leave`.
    pub(crate) fn on_timer(&mut self, ctx: &mut Context<'_, S>, timer: StoreTimer) -> DiskResult {
        match (timer, self.options.repair) {
            (StoreTimer::Gossip, _) => {
                ctx.set_timer(timer, self.options.gossip.duration());
                self.gossip(ctx);
                self.repeat_scans(ctx);
                self.hand_off(ctx)?;
                self.flush(ctx)
            }
            (StoreTimer::Repair, Some(period)) => {
                ctx.set_timer(timer, period.duration());
                self.start_repair(ctx);
                Ok(())
            }
            (StoreTimer::Leave, _) => self.leave(ctx),
            _ => Ok(()),
        }
    }

    /// Flushes full memtables. A compaction also purges the rows.
    fn flush(&mut self, ctx: &mut Context<'_, S>) -> DiskResult {
        let limit = self.options.memtable;
        if self.hints.changes() >= limit {
            flush(ctx, &mut self.hints)?;
        }
        if self.rows.changes() < limit {
            return Ok(());
        }
        if self.rows.needs_compaction() {
            ctx.reached("compacted");
            self.purge(ctx)?;
        }
        flush(ctx, &mut self.rows)
    }

    fn purge(&mut self, ctx: &mut Context<'_, S>) -> DiskResult {
        let now_ns = ctx.wall_clock().nanos();
        let purged = |(key, old): (&Text, &S::Row)| {
            let mut row = old.clone();
            S::purge(&self.params, &mut row, now_ns);
            (row != *old).then(|| (key.clone(), Some(row).filter(|it| *it != S::Row::default())))
        };
        for (key, row) in self.rows.entries().iter().filter_map(purged).collect::<Vec<_>>() {
            ctx.note(|| format!("purges tombstones from {key}"));
            self.rows.set(&mut ctx.disk(), key, row)?;
        }
        self.strays.retain(|key, _| self.rows.entries().contains_key(key));
        Ok(())
    }
}

/// Writes an SSTable, and removes the files that it replaces once it is durable.
pub(crate) fn flush<S: RingStore, K, V>(
    ctx: &mut Context<'_, S>,
    tree: &mut LsmTree<K, V>,
) -> DiskResult
where
    K: Ord + Clone + Serialize + DeserializeOwned,
    V: Serialize + DeserializeOwned,
{
    let obsolete = tree.flush(&mut ctx.disk())?;
    ctx.sync();
    ctx.send(ctx.me(), S::wrap(RingMessage::Flushed(obsolete)));
    Ok(())
}
