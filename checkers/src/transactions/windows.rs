//! Estimates the time window in which each transaction must take effect. The windows only guide the
//! greedy search, and never cause a failure.
//!
//! Each window starts as the transaction's interval. Two rules narrow it:
//!
//! - A reader comes after its writer.
//! - No other write falls in a version's *forward zone* (Gibbons and Korach 1997). Consider the
//!   transactions that wrote or read the version. The zone runs from their earliest completion to
//!   their latest start.

use super::catalogue::{NONE, to_usize};
use super::dependencies::{Edge, EdgeKind};
use super::graph::{Graph, topological_order};
use super::model::IndexedHistory;

/// Narrowing takes several rounds, because one narrowed window can narrow others.
const ROUNDS: usize = 4;

pub(super) struct Windows {
    earliest: Vec<u64>,
    /// The deadline of each transaction.
    pub latest: Vec<u64>,
    /// Pairs `(earlier, later)` of transactions that wrote the same register.
    pub orders: Vec<(u32, u32)>,
}

/// Narrows the windows, unless the dependencies have a cycle.
pub(super) fn shrink(model: &IndexedHistory<'_>, edges: &[Edge]) -> Windows {
    let txns = model.txns.iter();
    let mut windows = Windows {
        earliest: txns.clone().map(|txn| txn.start_ns).collect(),
        latest: txns.map(|txn| txn.end_ns.unwrap_or(u64::MAX)).collect(),
        orders: Vec::new(),
    };
    let reads = edges.iter().filter(|edge| edge.link != EdgeKind::Rw);
    let arcs: Vec<(u32, u32)> = reads.map(|edge| (edge.from, edge.to)).collect();
    let graph = Graph::of(model.txns.len(), &arcs);
    let Some(sorted) = topological_order(&graph, &windows.earliest) else {
        return windows;
    };
    let mut readers: Vec<(u32, u32)> = Vec::new();
    for reading in model.readings.iter().filter(|reading| reading.version != NONE) {
        readers.push((reading.version, reading.txn));
    }
    readers.sort();
    for _ in 0..ROUNDS {
        windows.follow(&graph, &sorted);
        for order in model.orders.iter().filter(|order| order.unordered.len() > 1) {
            windows.keep_out(model, &order.unordered, &readers);
        }
    }
    windows.follow(&graph, &sorted);
    windows.orders.sort();
    windows.orders.dedup();
    windows
}

impl Windows {
    /// Propagates the bounds along the dependencies.
    fn follow(&mut self, graph: &Graph, sorted: &[u32]) {
        for &txn in sorted {
            for &target in graph.targets(txn) {
                let earliest = self.earliest[to_usize(target)].max(self.earliest[to_usize(txn)]);
                self.earliest[to_usize(target)] = earliest;
            }
        }
        for &txn in sorted.iter().rev() {
            for &target in graph.targets(txn) {
                let latest = self.latest[to_usize(txn)].min(self.latest[to_usize(target)]);
                self.latest[to_usize(txn)] = latest;
            }
        }
    }

    /// Narrows each writer's window to avoid the forward zones of the register's other versions.
    fn keep_out(&mut self, model: &IndexedHistory<'_>, versions: &[u32], readers: &[(u32, u32)]) {
        let mut zones: Vec<(u64, u64, u32)> = Vec::new();
        for &version in versions {
            let from = readers.partition_point(|&(read, _)| read < version);
            let to = readers.partition_point(|&(read, _)| read <= version);
            let writer = model.writer(version);
            let members = readers[from..to].iter().map(|&(_, reader)| reader).chain([writer]);
            let first_end = members.clone().map(|txn| self.latest[to_usize(txn)]).min();
            let last_start = members.map(|txn| self.earliest[to_usize(txn)]).max();
            if let (Some(first_end), Some(last_start)) = (first_end, last_start)
                && first_end < last_start
            {
                zones.push((first_end, last_start, writer));
            }
        }
        zones.sort_unstable();
        for &version in versions {
            let writer = model.writer(version);
            let place = to_usize(writer);
            let after = zones.partition_point(|zone| zone.0 < self.earliest[place]);
            if let Some(&(_, last_start, owner)) = zones[..after].last()
                && owner != writer
                && self.earliest[place] < last_start
            {
                self.earliest[place] = self.earliest[place].max(last_start);
                self.orders.push((owner, writer));
            }
            let before = zones.partition_point(|zone| zone.1 <= self.latest[place]);
            if let Some(&(first_end, _, owner)) = zones.get(before)
                && owner != writer
                && first_end < self.latest[place]
            {
                self.latest[place] = self.latest[place].min(first_end);
                self.orders.push((writer, owner));
            }
        }
    }
}
