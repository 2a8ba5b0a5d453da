//! The replica: a host's rows and hints on disk, and its answers to coordinators (section 4.5).

use std::time::Duration;

use seedbed_common::parts::detector::Detector;
use seedbed_common::parts::lsm::LsmTree;
use seedbed_common::planted;
use seedbed_services::kv::Text;
use seedbed_sim::{Context, DiskResult, NodeId, OpId, VecMap, VecSet};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::bugs::BugState;
use super::gossip::PeerHeartbeat;
use super::scan::OpenScan;
use super::stream::Streams;
use super::{Ring, RingMessage, RingParams, RingStore, StoreTimer, crash_on_error, send};
use crate::dynamo::Bug;

/// The settings in which the two stores differ.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Policy {
    /// Whether a replica syncs before it acknowledges a write.
    pub(crate) syncs_each_write: bool,
    /// The detector for gossiped heartbeats. Without one, a host is down if a request timed out.
    pub(crate) detector: Option<Detector>,
    pub(crate) bug: Option<Bug>,
}

/// Identifies a *hint*: a row that this host keeps for a home host that was unreachable.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct HintKey {
    pub(crate) home: NodeId,
    pub(crate) key: Text,
}

/// A host's share of the store. The ring, the rows and the hints are on disk.
#[derive(Debug, Serialize)]
#[serde(bound = "")]
pub struct Storage<S: RingStore> {
    pub(crate) ring: Ring,
    /// The hosts that seem down to this host, and since when. Other hosts may disagree.
    pub(crate) down: VecMap<NodeId, Duration>,
    /// The row of each key. An `LsmTree` is a map whose changes are durable after the next sync.
    pub(super) rows: LsmTree<Text, S::Row>,
    /// Section 4.6: hints are in a separate local database.
    pub(crate) hints: LsmTree<HintKey, S::Row>,
    /// The keys in `rows` of which this host is not a home host, usually because the ring has
    /// changed. Each has the home hosts that have confirmed the current row.
    pub(super) moving: VecMap<Text, VecSet<NodeId>>,
    /// For each peer, the keys whose rows a repair has yet to deliver. Invariant: no set is empty.
    #[serde(skip)]
    pub(super) unrepaired: VecMap<NodeId, VecSet<Text>>,
    #[serde(skip)]
    pub(super) streams: Streams,
    /// The `read-all` operations that this host coordinates.
    #[serde(skip)]
    pub(super) scans: VecMap<OpId, OpenScan<S::Row>>,
    /// The number of gossip periods for which each host has not answered a `scan`.
    #[serde(skip)]
    pub(super) silent_periods: VecMap<NodeId, u32>,
    /// This host's heartbeat counter.
    #[serde(skip)]
    pub(super) heartbeat: u64,
    #[serde(skip)]
    pub(super) peer_heartbeats: VecMap<NodeId, PeerHeartbeat>,
    /// False if recovery hit a disk error. The host then crashes at once.
    #[serde(skip)]
    pub(super) is_loaded: bool,
    /// Selects the peer of the next repair. It grows by one with each repair.
    #[serde(skip)]
    pub(super) repair_turn: usize,
    #[serde(skip)]
    last_request: u64,
    /// A copy of the ring's part of `params`, whose type this shared code does not know.
    #[serde(skip)]
    pub(super) options: RingParams,
    #[serde(skip)]
    pub(super) policy: Policy,
    #[serde(skip)]
    pub(super) bug_state: BugState,
    #[serde(skip)]
    pub(crate) params: S::Params,
}

/// Booting, and the dispatch of messages and timers.
impl<S: RingStore> Storage<S> {
    pub(crate) fn boot(
        ctx: &mut Context<'_, S>,
        params: S::Params,
        options: &RingParams,
        policy: Policy,
    ) -> Self {
        // Counters start above those of earlier incarnations. A late reply to a request from
        // before the restart then matches no request, and peers see the heartbeat grow.
        let counter_start = u64::from(ctx.incarnation() - 1) << 32;
        let mut storage = Storage {
            ring: Ring::new(options, policy.bug),
            down: VecMap::new(),
            rows: LsmTree::new("rows"),
            hints: LsmTree::new("hints"),
            moving: VecMap::new(),
            unrepaired: VecMap::new(),
            streams: Streams::new(options),
            scans: VecMap::new(),
            silent_periods: VecMap::new(),
            heartbeat: counter_start,
            peer_heartbeats: VecMap::new(),
            is_loaded: false,
            repair_turn: ctx.me().index(),
            last_request: counter_start,
            options: options.clone(),
            policy,
            bug_state: BugState::default(),
            params,
        };
        let result = storage.recover(ctx);
        crash_on_error(ctx, result);

        start_periodic_timer(ctx, StoreTimer::Gossip, options.gossip.duration());
        if let Some(period) = options.repair {
            start_periodic_timer(ctx, StoreTimer::Repair, period.duration());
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
        self.last_request += 1;
        self.last_request
    }

    /// Handles all messages except the replies to a read or a write.
    pub(crate) fn on_message(
        &mut self,
        ctx: &mut Context<'_, S>,
        from: NodeId,
        message: RingMessage<S::Row>,
    ) -> DiskResult {
        match message {
            // A replica answers from its own copy, however stale that is. The coordinator
            // compares the copies.
            RingMessage::ReplicaRead { request, key } => {
                let row = self.row_with_hints(&key);
                send(ctx, from, RingMessage::ReadReply { request, row });
            }
            // A replica never refuses a write. There is no term or log position to check.
            RingMessage::ReplicaWrite { request, key, row, hint } => {
                match hint {
                    Some(home) => self.store_hint(ctx, HintKey { home, key }, &row)?,
                    None => self.store_row(ctx, key, &row)?,
                }
                self.acknowledge_write(ctx, from, request);
            }
            RingMessage::Scan { client, page } => self.on_scan(ctx, from, client, page),
            RingMessage::ScanReply { client, after, rows, has_more } => {
                self.on_scan_reply(ctx, from, client, after, rows, has_more);
            }
            RingMessage::RingGossip { members, heartbeats, wants_reply } => {
                self.on_gossip(ctx, members, heartbeats)?;
                if wants_reply {
                    let reply = self.gossip_message(ctx.me(), false);
                    send(ctx, from, reply);
                }
            }
            RingMessage::Handoff(rows) => self.on_handoff(ctx, from, rows)?,
            RingMessage::HandoffAck { digests, ring } => {
                self.on_handoff_ack(ctx, from, digests, ring)?;
            }
            RingMessage::Tree(level) => self.on_tree(ctx, from, &level),
            RingMessage::RepairRows { rows, leaves } => {
                self.on_repair_rows(ctx, from, rows, &leaves)?;
            }
            RingMessage::RepairAck { last_key } => self.on_repair_ack(ctx, from, &last_key),
            RingMessage::Flushed(obsolete_files) => obsolete_files.remove(&mut ctx.disk())?,
            RingMessage::ReadReply { .. } | RingMessage::WriteAck { .. } => {}
        }
        Ok(())
    }

    /// Handles the timers of the background work.
    pub(crate) fn on_timer(&mut self, ctx: &mut Context<'_, S>, timer: StoreTimer) -> DiskResult {
        match timer {
            StoreTimer::Gossip => {
                ctx.set_timer(timer, self.options.gossip.duration());
                self.gossip(ctx);
                self.repeat_scans(ctx);
                self.stream_rows(ctx)?;
                self.flush_full_memtables(ctx)?;
            }
            StoreTimer::Repair => {
                if let Some(period) = self.options.repair {
                    ctx.set_timer(timer, period.duration());
                    self.start_repair(ctx);
                }
            }
            StoreTimer::Leave => self.leave(ctx)?,
            // The store itself handles these.
            StoreTimer::Sync | StoreTimer::Request(_) => {}
        }
        Ok(())
    }
}

/// The first period is random, so that the hosts do not all act at the same moment.
fn start_periodic_timer<S: RingStore>(
    ctx: &mut Context<'_, S>,
    timer: StoreTimer,
    period: Duration,
) {
    let first_period = ctx.rng().duration(period / 2, period);
    ctx.set_timer(timer, first_period);
}

/// Reading and writing.
impl<S: RingStore> Storage<S> {
    /// The stored row of a key.
    pub(crate) fn row(&self, key: &Text) -> S::Row {
        self.rows.entries().get(key).cloned().unwrap_or_default()
    }

    /// The stored row, merged with all hints for the key. A stand-in can thus return the writes
    /// that it has accepted for other hosts.
    pub(crate) fn row_with_hints(&self, key: &Text) -> S::Row {
        let mut row = self.row(key);
        // The hints name the homes, because gossip may not yet have told this host of a new one.
        let hints = self.hints.entries();
        let mut next = hints.keys().next();
        while let Some(&HintKey { home, .. }) = next {
            if let Some(hint) = hints.get(&HintKey { home, key: key.clone() }) {
                S::merge(&self.params, &mut row, hint);
            }
            let home = NodeId::host(home.index() as u32 + 1);
            next = hints.range(HintKey { home, key: Text::default() }..).next().map(|(key, _)| key);
        }
        row
    }

    /// Merges `incoming` into a copy of `stored`. Returns `None` if that changes nothing.
    pub(super) fn merge_if_new(
        &self,
        stored: Option<&S::Row>,
        incoming: &S::Row,
    ) -> Option<S::Row> {
        let empty = S::Row::default();
        let stored = stored.unwrap_or(&empty);
        let mut merged = stored.clone();
        S::merge(&self.params, &mut merged, incoming);
        (merged != *stored).then_some(merged)
    }

    /// Merges a row into the stored one. The merge decides which values stay, so the order in which
    /// rows arrive does not matter. The result is durable after the next sync.
    pub(crate) fn store_row(
        &mut self,
        ctx: &mut Context<'_, S>,
        key: Text,
        incoming: &S::Row,
    ) -> DiskResult {
        assert!(self.is_loaded, "a host recovers its rows before it changes one");
        let stored = self.rows.entries().get(&key);
        let Some(merged) = self.merge_if_new(stored, incoming) else { return Ok(()) };

        // If this host is not a home host, the sender has a different view of the ring. Keep the
        // row and pass it on. Earlier confirmations were for an older row, and no longer count.
        if !self.ring.homes(&key).contains(&ctx.me()) {
            self.moving.insert(key.clone(), VecSet::new());
        }
        self.rows.set(&mut ctx.disk(), key, Some(merged))
    }

    /// Section 4.6: keeps a row for another host. Later writes for the same host and key merge
    /// into the same hint. The result is durable after the next sync.
    pub(crate) fn store_hint(
        &mut self,
        ctx: &mut Context<'_, S>,
        hint_key: HintKey,
        incoming: &S::Row,
    ) -> DiskResult {
        assert!(self.is_loaded, "a host recovers its hints before it changes one");
        let stored = self.hints.entries().get(&hint_key);
        let Some(merged) = self.merge_if_new(stored, incoming) else { return Ok(()) };
        ctx.reached("hint-stored");
        ctx.note(|| format!("keeps a hint of {} for {}", hint_key.key, hint_key.home));
        self.hints.set(&mut ctx.disk(), hint_key, Some(merged))
    }

    /// Section 4.5: in Dynamo, W acknowledgements must mean W durable copies, as rows or as hints.
    /// A message that is sent after `ctx.sync()` leaves only when the disk has finished.
    fn acknowledge_write(&self, ctx: &mut Context<'_, S>, coordinator: NodeId, request: u64) {
        let ack = RingMessage::WriteAck { request };
        planted!(in self.policy.bug, AckBeforeSync => return send(ctx, coordinator, ack));
        if self.policy.syncs_each_write {
            ctx.sync();
        }
        send(ctx, coordinator, ack);
    }
}

/// Flushes and compactions. Both stores keep their rows in a log-structured merge tree, as in
/// section 5.6 of the Cassandra paper. The *memtable* has the recent changes. A *flush* writes them
/// to a sorted file, an *SSTable*. A *compaction* replaces all these files with one.
impl<S: RingStore> Storage<S> {
    fn flush_full_memtables(&mut self, ctx: &mut Context<'_, S>) -> DiskResult {
        let limit = self.options.memtable;
        if self.hints.changes() >= limit {
            flush_memtable(ctx, &mut self.hints)?;
        }
        if self.rows.changes() >= limit {
            // Only a compaction rewrites all rows, so only then can a tombstone leave the disk.
            if self.rows.needs_compaction() {
                ctx.reached("compacted");
                self.purge_tombstones(ctx)?;
            }
            flush_memtable(ctx, &mut self.rows)?;
        }
        Ok(())
    }

    fn purge_tombstones(&mut self, ctx: &mut Context<'_, S>) -> DiskResult {
        let now_ns = ctx.wall_clock().nanos();
        let mut changed_rows = Vec::new();
        for (key, stored) in self.rows.entries() {
            let mut row = stored.clone();
            S::purge(&self.params, &mut row, now_ns);
            if row != *stored {
                changed_rows.push((key.clone(), row));
            }
        }
        for (key, row) in changed_rows {
            ctx.note(|| format!("purges tombstones from {key}"));
            let remainder = if row == S::Row::default() { None } else { Some(row) };
            self.rows.set(&mut ctx.disk(), key, remainder)?;
        }
        self.moving.retain(|key, _| self.rows.entries().contains_key(key));
        Ok(())
    }
}

/// Writes an SSTable. The files that it replaces are removed when `Flushed` arrives, because a
/// crash before the sync would otherwise lose both.
pub(crate) fn flush_memtable<S: RingStore, K, V>(
    ctx: &mut Context<'_, S>,
    tree: &mut LsmTree<K, V>,
) -> DiskResult
where
    K: Ord + Clone + Serialize + DeserializeOwned,
    V: Serialize + DeserializeOwned,
{
    assert!(tree.changes() > 0, "a flush needs a memtable with changes");
    let obsolete_files = tree.flush(&mut ctx.disk())?;
    ctx.sync();
    send(ctx, ctx.me(), RingMessage::Flushed(obsolete_files));
    Ok(())
}
