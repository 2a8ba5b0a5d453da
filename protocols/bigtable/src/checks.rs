//! The invariants and measures of Bigtable. They follow the events of each step.

use std::time::Duration;

use seedbed_common::Measure;
use seedbed_common::parts::tally::{Formula, tallied};
use seedbed_common::services::kv::Text;
use seedbed_sim::{
    Invariant, InvariantError, NodeId, Observation, SimTime, VecMap, View, Watch, ensure,
    state_invariant,
};

use super::Bigtable;
use super::metadata::{Locations, ServerId, TabletRow, parent_key};
use super::node::TabletEvent;

pub(super) fn one_server() -> Box<dyn Invariant<Bigtable>> {
    let mut owners = Locations::default();
    let about = "a server executes no request after another one has loaded the tablet";
    state_invariant("one-server", about, move |host, node: &Bigtable, _| {
        for event in &node.events {
            match event {
                TabletEvent::Committed(row) => owners.learn(row.clone()),
                TabletEvent::Executed(id, key) => {
                    let Some(owner) = owners.find(key).and_then(|row| row.server) else { continue };
                    ensure(owner == *id, || {
                        let text = format!(
                            "{host} serves {key:?}, whose tablet {} has loaded",
                            owner.client
                        );
                        InvariantError::new(text).hosts(&[host, owner.client])
                    })?;
                }
                _ => {}
            }
        }
        Ok(())
    })
}

pub(super) fn log_fenced() -> Box<dyn Invariant<Bigtable>> {
    // For each server: its last acknowledged entry, and the shortest log that a master has read.
    let mut logs = VecMap::<ServerId, (u64, u64)>::new();
    let about = "recovery finds every log entry that the server ever acknowledges";
    state_invariant("log-fenced", about, move |host, node: &Bigtable, _| {
        for event in &node.events {
            let (id, logged, found) = match *event {
                TabletEvent::Logged(id, sequence) => (id, sequence, u64::MAX),
                TabletEvent::Sorted(id, sequence) => (id, 0, sequence),
                _ => continue,
            };
            let log = logs.entry(id).or_insert((0, u64::MAX));
            let (logged, found) = (log.0.max(logged), log.1.min(found));
            *log = (logged, found);
            ensure(logged <= found, || {
                let server = id.client;
                let text =
                    format!("{server} acknowledges entry {logged}, but recovery ends at {found}");
                InvariantError::new(text).hosts(&[host, server])
            })?;
        }
        Ok(())
    })
}

pub(super) fn no_gaps() -> Box<dyn Invariant<Bigtable>> {
    let about = "the rows of each METADATA tablet cover its keys without gaps or overlaps";
    state_invariant("no-gaps", about, |host, node: &Bigtable, _| {
        for event in &node.events {
            let TabletEvent::Updated(end) = event else { continue };
            let Some(tablet) = node.server.as_ref().and_then(|it| it.tablets.get(end)) else {
                continue;
            };
            // The first row of a level starts at the end of the level above.
            let is_first = |row: &TabletRow| row.start[..1] != row.end[..1];
            let first = tablet.rows_from(&Text::default()).next();
            let starts_well = first.is_some_and(|row| {
                is_first(row) || parent_key(&row.start).as_ref() == Some(&tablet.row.start)
            });
            let mut covered =
                first.filter(|_| starts_well).map_or(&tablet.row.start, |row| &row.start);
            for row in tablet.rows_from(&Text::default()) {
                ensure(row.start == *covered, || {
                    let text = format!(
                        "no tablet has the keys after {covered:?}: the next starts after {:?}",
                        row.start
                    );
                    InvariantError::new(text).hosts(&[host])
                })?;
                covered = &row.end;
            }
            ensure(parent_key(covered).as_ref() == Some(end), || {
                InvariantError::new(format!("no tablet has the keys after {covered:?}"))
                    .hosts(&[host])
            })?;
        }
        Ok(())
    })
}

#[derive(Default)]
struct ServiceTally {
    owners: Locations,
    /// When each server has crashed or lost its lease.
    down: VecMap<ServerId, SimTime>,
    /// When each tablet that is moving has stopped.
    stopped: VecMap<Text, SimTime>,
    /// The servers by host.
    servers: VecMap<NodeId, ServerId>,
    recoveries: Vec<Duration>,
    longest_move: Option<Duration>,
    most_trips: Option<u32>,
    block_reads: u64,
    /// When each operation since the last load has ended.
    ended: Vec<SimTime>,
}

impl ServiceTally {
    fn observe(&mut self, seen: &Observation<'_, Bigtable>, world: &View<'_, Bigtable>) {
        let now = world.now();
        match *seen {
            Observation::Crashed { host } => {
                self.servers
                    .get(&host)
                    .into_iter()
                    .for_each(|id| _ = self.down.entry(*id).or_insert(now));
            }
            Observation::Handled { host, node } => {
                if let Some(server) = &node.server {
                    self.servers.insert(host, server.id);
                    match node.chubby.has_lease(host, world.monotonic_clock(host)) {
                        true => _ = self.down.remove(&server.id),
                        false => _ = self.down.entry(server.id).or_insert(now),
                    }
                }
                node.events.iter().for_each(|event| self.count(event, now));
            }
            _ => {}
        }
    }

    fn count(&mut self, event: &TabletEvent, now: SimTime) {
        match event {
            TabletEvent::Committed(row) => {
                let before = self.owners.find(&row.end).and_then(|old| old.server);
                if row.server.is_some() && row.server != before {
                    self.ended.clear();
                    let moved = self.stopped.remove(&row.end).map(|since| now - since);
                    self.longest_move = self.longest_move.max(moved);
                    self.recoveries.extend(before.and_then(|id| Some(now - *self.down.get(&id)?)));
                }
                self.owners.learn(row.clone());
            }
            TabletEvent::Stopped(end) => _ = self.stopped.insert(end.clone(), now),
            TabletEvent::Routed(trips) => {
                self.most_trips = self.most_trips.max(Some(*trips));
                self.ended.push(now);
            }
            TabletEvent::BlockRead => self.block_reads += 1,
            _ => {}
        }
    }
}

pub(super) fn measures() -> Vec<Box<dyn Measure<Bigtable>>> {
    let formulas: Vec<Formula<ServiceTally>> = vec![
        Formula::new(
            "longest_unserved_ns",
            "the longest time from a server's failure to a tablet's load",
            |tally| tally.recoveries.iter().max().map(|time| time.as_nanos() as f64),
        ),
        Formula::new(
            "mean_unserved_ns",
            "the same time, as a mean over the recovered tablets",
            |tally| {
                let total = tally.recoveries.iter().sum::<Duration>().as_nanos() as f64;
                (!tally.recoveries.is_empty()).then(|| total / tally.recoveries.len() as f64)
            },
        ),
        Formula::new(
            "longest_move_ns",
            "the longest time for which a move has left a tablet unserved",
            |tally| tally.longest_move.map(|time| time.as_nanos() as f64),
        ),
        Formula::new(
            "lookup_round_trips",
            "the most round trips that an operation took to find its tablet",
            |tally| tally.most_trips.map(f64::from),
        ),
        Formula::new("block_reads", "the reads of SSTable blocks from GFS", |tally| {
            Some(tally.block_reads as f64)
        }),
        Formula::new(
            "per_server_per_s",
            "operations for each tablet server, once the load is steady",
            |tally| {
                // The first half includes the routers' lookups and timeouts.
                let steady = &tally.ended[tally.ended.len() / 2..];
                let span = Some(*steady.last()? - steady[0]).filter(|span| !span.is_zero())?;
                Some((steady.len() - 1) as f64 / span.as_secs_f64() / tally.servers.len() as f64)
            },
        ),
    ];
    tallied(Watch::HANDLED | Watch::CRASHED, ServiceTally::observe, formulas)
}
