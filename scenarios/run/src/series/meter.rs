//! Collects time series in bins of virtual time.
//!
//! The run pauses at the end of each bin, between events, and the meter reads the kernel's
//! counters. So series cost nothing unless they are requested, and they never change a run.

use seedbed_format::{EndShape, Scenario};
use seedbed_interface::{AnyRun, ClientHistory};
use seedbed_sim::control::{CLIENT_REPLY, CLIENT_REQUEST, MessageCounts};
use seedbed_sim::{HistoryEvent, NodeId, SimTime, VecMap, VecSet};

use super::{LatencyByBin, Series, SeriesOptions, bins_together};
use crate::util::quantile::percentile;
use crate::util::timing::Latency;

/// The bins of a finished run are widened until there are at most this many.
const BINS_MAX: usize = 200;
/// The limit that applies instead of [`BINS_MAX`] if the user chose the bin width.
const CHOSEN_BINS_MAX: usize = 10_000;
/// A run records up to this many bins, so that enough remain without its idle tail.
const RECORDED_BINS_MAX: usize = 4_000;
/// The smallest automatic bin width.
const NARROWEST_NS: u64 = 1_000_000;

/// Reads the kernel's counts at the end of each bin.
#[derive(Debug)]
pub(crate) struct Meter {
    pub(crate) bins: Bins,
    bins_max: usize,
    recorded_max: usize,
    /// The counter of each row at the previous reading.
    before: Vec<u64>,
    /// The number of all messages then.
    sent: u64,
    /// One row per message kind, followed by client requests, client replies and bytes.
    rows: Vec<Vec<u64>>,
    flows: Vec<FlowRow>,
}

/// The bytes transferred in one of the protocol's data flows.
#[derive(Debug, Default)]
struct FlowRow {
    name: &'static str,
    /// The counter of each host at the previous reading.
    before: VecMap<NodeId, u64>,
    /// That reading itself, which lacks the hosts that were down.
    latest: Vec<(NodeId, u64)>,
    bins: Vec<u64>,
}

impl FlowRow {
    fn read(&mut self, moved: Vec<(NodeId, u64)>) {
        if moved == self.latest {
            return self.bins.push(0);
        }
        let mut sum = 0;
        for &(host, now) in &moved {
            let before = self.before.insert(host, now).unwrap_or(0);
            // A host's counter resets to zero when the host restarts.
            sum += now.checked_sub(before).unwrap_or(now);
        }
        self.bins.push(sum);
        self.latest = moved;
    }
}

/// The time bins of a series. They are widened when a run needs too many.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Bins {
    width_ns: u64,
    closed: usize,
}

impl Bins {
    fn factor(&self) -> usize {
        bins_together(self.width_ns) as usize
    }

    fn widen(&mut self) {
        let factor = self.factor();
        self.width_ns = self.width_ns.saturating_mul(factor as u64);
        self.closed /= factor;
    }

    /// The last instant of the current bin.
    pub(crate) fn last(&self) -> SimTime {
        let end = (self.closed as u64 + 1).saturating_mul(self.width_ns);
        SimTime::from_nanos(end - 1)
    }
}

impl SeriesOptions {
    fn bins_max(self) -> usize {
        if self.bin_ns.is_some() { CHOSEN_BINS_MAX } else { BINS_MAX }
    }

    fn recorded_max(self) -> usize {
        self.bins_max().max(RECORDED_BINS_MAX)
    }

    fn bins_for(self, scenario: &Scenario) -> Bins {
        // The command line rejects zero. This guards the division below for other callers.
        let width_ns = self.bin_ns.unwrap_or(NARROWEST_NS).max(1);
        let mut bins = Bins { width_ns, closed: 0 };
        // Without a fixed time for the heal, the length of the run is unknown.
        let end = scenario.end.as_ref().filter(|end| end.heal_when.is_none());
        if let Some(EndShape::Heal { at, settle }) = end.map(|end| end.shape()) {
            let settle = settle.unwrap_or_default();
            while at.0 / bins.width_ns >= self.bins_max() as u64
                || at.0.saturating_add(settle.0) / bins.width_ns >= self.recorded_max() as u64
            {
                bins.widen();
            }
        }
        bins
    }

    /// The initial bin width for a scenario. It exceeds the requested width if that would give too
    /// many bins.
    #[must_use]
    pub fn width_ns(self, scenario: &Scenario) -> u64 {
        self.bins_for(scenario).width_ns
    }
}

impl Meter {
    pub(crate) fn new(scenario: &Scenario, options: SeriesOptions, run: &dyn AnyRun) -> Meter {
        let counts = run.kernel().counts();
        let (bins, bins_max) = (options.bins_for(scenario), options.bins_max());
        let rows = vec![Vec::new(); counts.by_kind.len() + 3];
        let flow = |(name, _)| FlowRow { name, ..FlowRow::default() };
        let flows = run.flows().into_iter().map(flow).collect();
        let recorded_max = options.recorded_max();
        let before = numbers_of(counts).collect();
        Meter { bins, bins_max, recorded_max, before, sent: counts.sent, rows, flows }
    }

    pub(crate) fn close_bin(&mut self, run: &dyn AnyRun) {
        self.read(run);
        self.bins.closed += 1;
        if self.bins.closed == self.recorded_max {
            self.widen();
        }
    }

    fn all_rows(&mut self) -> impl Iterator<Item = &mut Vec<u64>> {
        self.rows.iter_mut().chain(self.flows.iter_mut().map(|flow| &mut flow.bins))
    }

    fn widen(&mut self) {
        let factor = self.bins.factor();
        for row in self.all_rows() {
            *row = row.chunks(factor).map(|chunk| chunk.iter().sum()).collect();
        }
        self.bins.widen();
    }

    /// Chooses the final width, and drops the bins after `end`. Returns the number of bins.
    fn cut_at(&mut self, end: SimTime) -> usize {
        while bin_of(end, self.bins.width_ns) >= self.bins_max {
            self.widen();
        }
        let count = bin_of(end, self.bins.width_ns) + 1;
        for row in self.all_rows() {
            trim(row, count);
        }
        count
    }

    fn read(&mut self, run: &dyn AnyRun) {
        let counts = run.kernel().counts();
        // Many bins are empty, and rows grow only when they have something to count.
        if std::mem::replace(&mut self.sent, counts.sent) != counts.sent {
            let rows = self.rows.iter_mut().zip(&mut self.before);
            for ((row, before), now) in rows.zip(numbers_of(counts)) {
                if now != *before {
                    row.resize(self.bins.closed + 1, 0);
                    row[self.bins.closed] = now - std::mem::replace(before, now);
                }
            }
        }
        if self.flows.is_empty() {
            return;
        }
        for (row, (_, moved)) in self.flows.iter_mut().zip(run.flows()) {
            row.read(moved);
        }
    }

    /// Builds the series at the end of the run. They stop with the bin of `end`, if that is given.
    pub(crate) fn finish(
        mut self,
        run: &dyn AnyRun,
        all: &[Latency],
        after_start_up: &[Latency],
        mut faults: Vec<(u64, u64, String)>,
        end: Option<SimTime>,
    ) -> Series {
        self.read(run);
        let sim = run.kernel();
        let count = self.cut_at(end.unwrap_or(SimTime::MAX).min(sim.now()));
        let width_ns = self.bins.width_ns;
        let until_ns = width_ns.saturating_mul(count as u64);
        let mut operations = ended(sim.records(), width_ns, sim.now());
        for row in operations.values_mut() {
            trim(row, count);
        }
        let bytes = self.rows.pop().unwrap_or_default();
        let kinds = sim.kinds().iter().map(|kind| kind.to_string());
        let kinds = kinds.chain([CLIENT_REQUEST, CLIENT_REPLY].map(str::to_owned));
        let mut sent: VecMap<String, Vec<u64>> = kinds.zip(self.rows).collect();
        sent.retain(|_, row| !row.is_empty());
        faults.retain(|(from_ns, ..)| *from_ns <= until_ns);
        let host_times = sim.milestones().host_times();
        // Include hosts that reached a milestone and then left.
        let mut hosts: VecSet<NodeId> = sim.members().iter().copied().collect();
        hosts.extend(host_times.iter().flat_map(|(_, times)| times).map(|(host, _)| *host));
        let host_milestones = host_times.iter().map(|(name, times)| {
            let times = times.iter().map(|(host, at)| (host.to_string(), at.nanos()));
            // Sort by name first, because a `VecMap` fills quickly only in key order. The order of
            // host names differs from that of host numbers.
            let mut times: Vec<(String, u64)> = times.collect();
            times.sort_unstable();
            ((*name).to_owned(), times.into_iter().collect())
        });
        Series {
            bin_ns: width_ns,
            until_ns: (until_ns <= sim.now().nanos()).then_some(until_ns),
            sent,
            bytes,
            flows: self.flows.into_iter().map(|row| (row.name.to_owned(), row.bins)).collect(),
            operations,
            latency: after_start_up.iter().map(|latency| latency.total.as_nanos() as u64).collect(),
            latency_by_bin: latency_by_bin(all, width_ns),
            faults,
            host_milestones: host_milestones.collect(),
            hosts: hosts.len() as u64,
        }
    }
}

/// The counters, in the order of `Meter::rows`.
fn numbers_of(counts: &MessageCounts) -> impl Iterator<Item = u64> + '_ {
    let others = [counts.client_requests, counts.client_replies, counts.bytes];
    counts.by_kind.iter().copied().chain(others)
}

/// Keeps at most `bins` bins, and drops trailing empty ones.
fn trim(row: &mut Vec<u64>, bins: usize) {
    row.truncate(bins);
    row.truncate(row.iter().rposition(|count| *count > 0).map_or(0, |last| last + 1));
}

fn bin_of(time: SimTime, width_ns: u64) -> usize {
    (time.nanos() / width_ns) as usize
}

/// Counts operations by outcome and bin. As in the record, incomplete operations count as `info` at
/// the end of the run.
fn ended(records: &ClientHistory, width_ns: u64, end: SimTime) -> VecMap<String, Vec<u64>> {
    let mut rows: VecMap<&str, Vec<u64>> = VecMap::new();
    let mut count = |outcome: &'static str, at: SimTime, times: u64| {
        let row = rows.entry(outcome).or_default();
        let bin = bin_of(at, width_ns);
        row.resize(row.len().max(bin + 1), 0);
        row[bin] += times;
    };
    for record in records {
        match record.event {
            HistoryEvent::Invoke { .. } => {}
            HistoryEvent::Ok(_) => count("ok", record.time, 1),
            HistoryEvent::Fail => count("fail", record.time, 1),
            HistoryEvent::Info => count("info", record.time, 1),
        }
    }
    let open = open_operations(records);
    if open > 0 {
        count("info", end, open);
    }
    rows.into_iter().map(|(outcome, row)| (outcome.to_owned(), row)).collect()
}

/// Computes latency quantiles per bin. An operation belongs to the bin in which it ended.
fn latency_by_bin(took: &[Latency], width_ns: u64) -> LatencyByBin {
    let mut bins: Vec<Vec<u64>> = Vec::new();
    for latency in took {
        let bin = bin_of(latency.ended, width_ns);
        bins.resize(bins.len().max(bin + 1), Vec::new());
        bins[bin].push(latency.total.as_nanos() as u64);
    }
    for bin in bins.iter_mut() {
        bin.sort_unstable();
    }
    let of = |percent: u64| {
        bins.iter().map(|bin| percentile(bin, percent).unwrap_or_default()).collect()
    };
    LatencyByBin { p50: of(50), p99: of(99), max: of(100) }
}

/// The number of operations that never completed.
pub(crate) fn open_operations(records: &ClientHistory) -> u64 {
    let begun =
        records.iter().filter(|record| matches!(record.event, HistoryEvent::Invoke { .. })).count();
    (2 * begun - records.len()) as u64
}

#[test]
fn a_flow_counts_what_a_host_has_moved_since_its_restart() {
    let mut row = FlowRow::default();
    for counter in [100, 150, 20] {
        row.read(vec![(NodeId::host(0), counter)]);
    }
    assert_eq!(row.bins, [100, 50, 20]);
}
