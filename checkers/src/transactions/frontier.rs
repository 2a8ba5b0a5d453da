//! A greedy search for a valid order of events. It can prove a pass, but not a failure.
//!
//! A key is *open* if its version order is unknown. The search state is a *frontier*, as in dbcop
//! (Biswas and Enea 2019, section 5). It holds the scheduled events and the current version of each
//! open key.
//!
//! - A version can be overwritten once all its readers are scheduled.
//! - Under snapshot isolation, at most one writer of a key is between its snapshot and its commit.
//! - If an enabled event overwrites nothing, the search schedules it immediately.
//! - The search tries the other events in deadline order ([`super::windows`]).
//! - The search backtracks at a dead end, and never visits a frontier twice.
//!
//! Each decision considers only a few candidates. This makes the search incomplete, but avoids
//! quadratic cost.

use std::collections::BTreeSet;

use rustc_hash::FxHashSet;

use super::catalogue::{NONE, to_u32, to_usize};
use super::dependencies::{Edge, EdgeKind};
use super::graph::Graph;
use super::level::{Condition, Order};
use super::model::IndexedHistory;
use super::options::SearchBudget;
use super::{time, windows};
use crate::stable_hash::mix;

/// The maximum number of candidates per decision.
const CANDIDATES: usize = 64;

/// The effects of one event on open keys.
#[derive(Clone, Default)]
struct EventEffects {
    reads: Vec<u32>,
    /// Pairs of key and version.
    installs: Vec<(u32, u32)>,
    /// The keys that the event locks (`begins`) and unlocks (`ends`) for writing.
    begins: Vec<u32>,
    ends: Vec<u32>,
}

struct Frontier {
    graph: Graph,
    events: Vec<EventEffects>,
    ranks: Vec<u64>,
    waits_for: Vec<u32>,
    ready: BTreeSet<(u64, u32)>,
    /// The current version of each open key.
    current: Vec<u32>,
    /// For each open key, whether a writer is between its snapshot and its commit.
    held: Vec<bool>,
    /// The number of unscheduled readers per version. Entries for the initial state of each key
    /// follow at the end.
    unread: Vec<u32>,
    versions: usize,
    /// The scheduled events, each with the versions that it overwrote.
    placed: Vec<(u32, Vec<u32>)>,
    fingerprint: u128,
}

/// A backtracking point.
struct BacktrackPoint {
    placed: usize,
    taken: (u64, u32),
    looked_at: usize,
}

/// Whether the search finds an order that satisfies `condition` within the budget.
pub(super) fn finds_order(
    model: &IndexedHistory<'_>,
    edges: &[Edge],
    condition: Condition,
    order: Order,
    budget: &SearchBudget,
) -> bool {
    let mut frontier = Frontier::of(model, edges, condition, order);
    let mut decisions: Vec<BacktrackPoint> = Vec::new();
    let mut visited: FxHashSet<u128> = FxHashSet::default();
    let mut steps_left = budget.steps / 64;
    let mut after = None;
    loop {
        if after.is_none() {
            steps_left = steps_left.saturating_sub(frontier.take_free() / 8);
            if frontier.placed.len() == frontier.events.len() {
                return true;
            }
        }
        let room = u64::from(to_u32(visited.len())) * 32 < budget.bytes;
        if steps_left == 0 || !room {
            return false;
        }
        steps_left -= 1;
        let fresh = after.is_some() || visited.insert(frontier.fingerprint);
        let (from, looked_at) = after.take().unwrap_or(((0, 0), 0));
        let next = if fresh { frontier.candidate(from, looked_at) } else { None };
        match next {
            Some((taken, looked_at)) => {
                decisions.push(BacktrackPoint { placed: frontier.placed.len(), taken, looked_at });
                frontier.place(taken.1);
            }
            None => {
                let Some(decision) = decisions.pop() else { return false };
                frontier.backtrack(decision.placed);
                after = Some(((decision.taken.0, decision.taken.1 + 1), decision.looked_at));
            }
        }
    }
}

impl Frontier {
    fn of(
        model: &IndexedHistory<'_>,
        edges: &[Edge],
        condition: Condition,
        order: Order,
    ) -> Frontier {
        let parts = if condition == Condition::Serial { 1 } else { 2 };
        let txns = to_u32(model.txns.len());
        let arcs = time::arcs(&model.txns, order);
        let (start, commit) = (|txn: u32| txn * parts, |txn: u32| txn * parts + parts - 1);
        let node =
            |node: u32, event: u32| if node < txns { event } else { node + txns * (parts - 1) };
        let mut all = Vec::with_capacity(edges.len() + arcs.arcs.len() + model.txns.len());
        for edge in edges {
            all.push(match edge.link {
                EdgeKind::Rw => (start(edge.from), commit(edge.to)),
                EdgeKind::Ww if condition == Condition::Prefix => {
                    (commit(edge.from), commit(edge.to))
                }
                EdgeKind::Ww
                | EdgeKind::Wr
                | EdgeKind::Session
                | EdgeKind::RealTime
                | EdgeKind::Seen => (commit(edge.from), start(edge.to)),
            });
        }
        for &(from, to) in &arcs.arcs {
            all.push((node(from, commit(from)), node(to, start(to))));
        }
        if parts == 2 {
            all.extend((0..txns).map(|txn| (start(txn), commit(txn))));
        }
        let nodes = arcs.nodes + model.txns.len() * (to_usize(parts) - 1);
        let windows = windows::shrink(model, edges);
        if condition == Condition::Serial && order == Order::RealTime {
            all.extend_from_slice(&windows.orders);
        }
        let graph = Graph::of(nodes, &all);
        let waits_for = graph.indegrees();
        let mut frontier = Frontier {
            events: vec![EventEffects::default(); nodes],
            ranks: (0..to_u32(nodes))
                .map(|event| {
                    windows.latest.get(to_usize(event / parts)).copied().unwrap_or(u64::MAX)
                })
                .collect(),
            ready: BTreeSet::new(),
            current: (0..model.orders.len()).map(|_| NONE).collect(),
            held: vec![false; model.orders.len()],
            unread: vec![0; model.catalogue.versions.len() + model.orders.len()],
            versions: model.catalogue.versions.len(),
            placed: Vec::new(),
            fingerprint: 0,
            graph,
            waits_for,
        };
        frontier.add_open_keys(model, condition, parts);
        for event in 0..to_u32(nodes) {
            if frontier.waits_for[to_usize(event)] == 0 {
                frontier.ready.insert((frontier.ranks[to_usize(event)], event));
            }
        }
        frontier
    }

    fn add_open_keys(&mut self, model: &IndexedHistory<'_>, condition: Condition, parts: u32) {
        let is_open = |key: u32| model.orders[to_usize(key)].unordered.len() > 1;
        for (key, order) in (0_u32..).zip(&model.orders) {
            for &version in order.unordered.iter().filter(|_| is_open(key)) {
                let txn = model.writer(version);
                let commit = &mut self.events[to_usize(txn * parts + parts - 1)];
                commit.installs.push((key, version));
                if condition == Condition::Snapshot {
                    commit.ends.push(key);
                    self.events[to_usize(txn * parts)].begins.push(key);
                }
            }
        }
        for reading in &model.readings {
            let writer = model.writer(reading.version);
            if !is_open(reading.key) || writer == reading.txn {
                continue;
            }
            let read = match reading.version {
                NONE => to_u32(self.versions) + reading.key,
                version => model.written(writer, reading.key).unwrap_or(version),
            };
            self.events[to_usize(reading.txn * parts)].reads.push(read);
            self.unread[to_usize(read)] += 1;
        }
    }

    fn unread_slot(&self, key: u32, version: u32) -> usize {
        if version == NONE { self.versions + to_usize(key) } else { to_usize(version) }
    }

    /// Whether the open keys allow `event` now. Its predecessors must already be scheduled.
    fn is_enabled(&self, event: u32) -> bool {
        let effects = &self.events[to_usize(event)];
        effects.begins.iter().all(|&key| !self.held[to_usize(key)] || effects.ends.contains(&key))
            && effects.installs.iter().all(|&(key, _)| {
                let slot = self.unread_slot(key, self.current[to_usize(key)]);
                let own = effects.reads.iter().filter(|&&read| to_usize(read) == slot).count();
                to_usize(self.unread[slot]) == own
            })
    }

    /// Schedules the events that need no decision, and returns their number.
    fn take_free(&mut self) -> u64 {
        let mut taken = 0;
        loop {
            let is_free = |&&(_, event): &&(u64, u32)| {
                let effects = &self.events[to_usize(event)];
                effects.installs.is_empty() && effects.begins.is_empty()
            };
            let next = self.ready.iter().take(CANDIDATES).find(is_free).copied();
            let Some((_, event)) = next else { return taken };
            self.place(event);
            taken += 1;
        }
    }

    fn candidate(&self, from: (u64, u32), looked_at: usize) -> Option<((u64, u32), usize)> {
        let left = CANDIDATES.saturating_sub(looked_at);
        let mut ready = self.ready.range(from..).take(left).enumerate();
        ready
            .find(|(_, entry)| self.is_enabled(entry.1))
            .map(|(place, entry)| (*entry, looked_at + place + 1))
    }

    fn place(&mut self, event: u32) {
        self.ready.remove(&(self.ranks[to_usize(event)], event));
        let effects = &self.events[to_usize(event)];
        for &read in &effects.reads {
            self.unread[to_usize(read)] -= 1;
        }
        for &key in &effects.begins {
            self.held[to_usize(key)] = true;
        }
        for &key in &effects.ends {
            self.held[to_usize(key)] = false;
        }
        let installs = effects.installs.iter();
        let overwritten = installs
            .map(|&(key, version)| std::mem::replace(&mut self.current[to_usize(key)], version))
            .collect();
        for &target in self.graph.targets(event) {
            self.waits_for[to_usize(target)] -= 1;
            if self.waits_for[to_usize(target)] == 0 {
                self.ready.insert((self.ranks[to_usize(target)], target));
            }
        }
        self.placed.push((event, overwritten));
        self.fingerprint ^= key_of(event);
    }

    /// Undoes all events after the first `count`.
    fn backtrack(&mut self, count: usize) {
        while self.placed.len() > count {
            let (event, overwritten) = self.placed.pop().expect("there are more than `count`");
            for &target in self.graph.targets(event) {
                if self.waits_for[to_usize(target)] == 0 {
                    self.ready.remove(&(self.ranks[to_usize(target)], target));
                }
                self.waits_for[to_usize(target)] += 1;
            }
            let effects = &self.events[to_usize(event)];
            for (&(key, _), version) in effects.installs.iter().zip(overwritten) {
                self.current[to_usize(key)] = version;
            }
            for &key in &effects.ends {
                self.held[to_usize(key)] = true;
            }
            for &key in &effects.begins {
                self.held[to_usize(key)] = false;
            }
            for &read in &effects.reads {
                self.unread[to_usize(read)] += 1;
            }
            self.ready.insert((self.ranks[to_usize(event)], event));
            self.fingerprint ^= key_of(event);
        }
    }
}

/// The Zobrist key of an event. A frontier's fingerprint is the XOR of its events' keys.
fn key_of(event: u32) -> u128 {
    let half = |seed: u64| mix((seed + u64::from(event)).wrapping_mul(0x9E37_79B9_7F4A_7C15));
    u128::from(half(1)) << 64 | u128::from(half(1 << 40))
}
