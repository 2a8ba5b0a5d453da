//! Measures of outages, lookups and throughput.

use std::time::Duration;

use seedbed_common::Measure;
use seedbed_common::parts::tally::{Formula, tallied};
use seedbed_sim::{NodeId, Observation, SimTime, VecMap, View, Watch};

use crate::bigtable::Bigtable;
use crate::bigtable::invariants::TabletEvent;
use crate::bigtable::key::TableKey;
use crate::bigtable::metadata::{Locations, ServerId, TabletRow};

#[derive(Default)]
struct ServiceTally {
    /// The newest committed row of each tablet.
    tablets: Locations,
    /// The newest server on each host.
    servers: VecMap<NodeId, ServerId>,
    /// When each server has crashed or lost its lease.
    failed_at: VecMap<ServerId, SimTime>,
    /// When each tablet that is moving has stopped, by its last key.
    stopped_at: VecMap<TableKey, SimTime>,
    /// For each recovered tablet, the time from its server's failure to its load.
    recoveries: Vec<Duration>,
    longest_move: Option<Duration>,
    most_trips: Option<u32>,
    block_reads: u64,
    /// When each operation since the last load has ended.
    operation_ends: Vec<SimTime>,
}

impl ServiceTally {
    fn observe(&mut self, seen: &Observation<'_, Bigtable>, world: &View<'_, Bigtable>) {
        let now = world.now();
        match *seen {
            Observation::Crashed { host } => {
                if let Some(server) = self.servers.get(&host) {
                    self.failed_at.entry(*server).or_insert(now);
                }
            }
            Observation::Handled { host, node } => {
                if let Some(server) = &node.server {
                    self.servers.insert(host, server.id);
                    if node.chubby.has_lease(host, world.monotonic_clock(host)) {
                        self.failed_at.remove(&server.id);
                    } else {
                        self.failed_at.entry(server.id).or_insert(now);
                    }
                }
                for event in &node.events {
                    self.count(event, now);
                }
            }
            _ => {}
        }
    }

    fn count(&mut self, event: &TabletEvent, now: SimTime) {
        match event {
            TabletEvent::RowCommitted(row) => {
                self.count_if_load(row, now);
                self.tablets.learn(row.clone());
            }
            TabletEvent::StoppedForMove { end } => {
                self.stopped_at.insert(end.clone(), now);
            }
            TabletEvent::Routed { trips } => {
                self.most_trips = self.most_trips.max(Some(*trips));
                self.operation_ends.push(now);
            }
            TabletEvent::BlockRead => self.block_reads += 1,
            _ => {}
        }
    }

    /// A row that names a new server ends a move or a recovery.
    fn count_if_load(&mut self, row: &TabletRow, now: SimTime) {
        let previous_server = self.tablets.find(&row.end).and_then(|old| old.server);
        if row.server.is_none() || row.server == previous_server {
            return;
        }
        self.operation_ends.clear();
        if let Some(stopped_at) = self.stopped_at.remove(&row.end) {
            self.longest_move = self.longest_move.max(Some(now - stopped_at));
        }
        if let Some(failed_at) = previous_server.and_then(|server| self.failed_at.get(&server)) {
            self.recoveries.push(now - *failed_at);
        }
    }

    /// Whether a tablet still belongs to a server that has failed.
    fn has_open_recovery(&self) -> bool {
        let mut servers = self.tablets.rows().filter_map(|row| row.server);
        servers.any(|server| self.failed_at.contains_key(&server))
    }

    fn longest_unserved_ns(&self) -> Option<f64> {
        if self.has_open_recovery() {
            return Some(f64::INFINITY);
        }
        self.recoveries.iter().max().map(|time| time.as_nanos() as f64)
    }

    fn mean_unserved_ns(&self) -> Option<f64> {
        if self.has_open_recovery() {
            return Some(f64::INFINITY);
        }
        let total = self.recoveries.iter().sum::<Duration>().as_nanos() as f64;
        (!self.recoveries.is_empty()).then(|| total / self.recoveries.len() as f64)
    }

    fn longest_move_ns(&self) -> Option<f64> {
        if !self.stopped_at.is_empty() {
            return Some(f64::INFINITY);
        }
        self.longest_move.map(|time| time.as_nanos() as f64)
    }

    /// It counts the second half of the operations. The first half includes the routers' lookups.
    fn steady_rate_per_server(&self) -> Option<f64> {
        let steady = &self.operation_ends[self.operation_ends.len() / 2..];
        let span = *steady.last()? - *steady.first()?;
        if span.is_zero() {
            return None;
        }
        let rate = (steady.len() - 1) as f64 / span.as_secs_f64();
        Some(rate / self.servers.len() as f64)
    }
}

pub(crate) fn all() -> Vec<Box<dyn Measure<Bigtable>>> {
    let formulas: Vec<Formula<ServiceTally>> = vec![
        Formula::new(
            "longest_unserved_ns",
            "the longest time from a server's failure to a tablet's load",
            ServiceTally::longest_unserved_ns,
        )
        .absent_because("no server with a tablet failed"),
        Formula::new(
            "mean_unserved_ns",
            "the mean time from a server's failure to a tablet's load",
            ServiceTally::mean_unserved_ns,
        )
        .absent_because("no server with a tablet failed"),
        Formula::new(
            "longest_move_ns",
            "the longest time for which a move has left a tablet unserved",
            ServiceTally::longest_move_ns,
        )
        .absent_because("no tablet moved"),
        Formula::<ServiceTally>::new(
            "lookup_round_trips",
            "the most round trips that an operation took to find its tablet",
            |tally| tally.most_trips.map(f64::from),
        )
        .absent_because("no operation found its tablet"),
        Formula::new("block_reads", "the reads of SSTable blocks from GFS", |tally| {
            Some(tally.block_reads as f64)
        }),
        Formula::new(
            "per_server_per_s",
            "operations per second for each tablet server, once the load is steady",
            ServiceTally::steady_rate_per_server,
        )
        .absent_because("too few operations followed the last load of a tablet"),
    ];
    tallied(Watch::HANDLED | Watch::CRASHED, ServiceTally::observe, formulas)
}
