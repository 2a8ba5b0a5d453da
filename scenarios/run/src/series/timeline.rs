//! Time series summed over runs. Runs can be added in any order, and narrow bins are merged to
//! match the widest.

use seedbed_sim::VecMap;
use serde::{Deserialize, Serialize};

use super::{Series, bins_together};

/// Bins are widened to stay within this number.
const BINS_MAX: u64 = 200;

/// The summed time series of many runs. Bin `i` covers `i * bin_ns..(i + 1) * bin_ns`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Timeline {
    /// The bin width, in nanoseconds. It is 0 before the first run.
    pub bin_ns: u64,
    /// When the longest run ended, in nanoseconds.
    pub until_ns: u64,
    /// The total run time in each bin, in nanoseconds. This is the denominator of rates.
    pub covered_ns: Vec<u64>,
    /// Messages sent, by kind.
    pub sent: VecMap<String, Vec<u64>>,
    /// Bytes sent.
    pub bytes: Vec<u64>,
    /// Bytes transferred, by data flow.
    #[serde(default, skip_serializing_if = "VecMap::is_empty")]
    pub flows: VecMap<String, Vec<u64>>,
    /// Operations that ended, by outcome.
    pub operations: VecMap<String, Vec<u64>>,
    /// The sum of the runs' median latencies, in nanoseconds.
    pub p50_sum: Vec<u64>,
    /// The sum of the runs' 99th percentiles, in nanoseconds.
    pub p99_sum: Vec<u64>,
    /// For each bin, how many values were added to `p50_sum` and to `p99_sum`.
    pub latencies: Vec<u64>,
    /// The longest latency of all runs, in nanoseconds.
    pub longest: Vec<u64>,
    /// The total active time of each fault kind per bin, in nanoseconds.
    pub faults: VecMap<String, Vec<u64>>,
    /// For each instantaneous fault, such as `heal` or `restart`, how many runs had it in each bin.
    pub instants: VecMap<String, Vec<u64>>,
}

impl Timeline {
    /// Adds a run that ended at `until_ns`.
    pub fn add(&mut self, series: &Series, until_ns: u64) {
        let ratio = self.make_room(series.bin_ns, until_ns);
        add_span(&mut self.covered_ns, self.bin_ns, 0, until_ns);
        add_rows(&mut self.sent, &series.sent, ratio);
        add_bins(&mut self.bytes, &series.bytes, ratio);
        add_rows(&mut self.flows, &series.flows, ratio);
        add_rows(&mut self.operations, &series.operations, ratio);
        add_bins(&mut self.p50_sum, &series.latency_by_bin.p50, ratio);
        add_bins(&mut self.p99_sum, &series.latency_by_bin.p99, ratio);
        add_highest(&mut self.longest, &series.latency_by_bin.max, ratio);
        for (bin, latency) in series.latency_by_bin.max.iter().enumerate() {
            if *latency > 0 {
                *entry(&mut self.latencies, bin / ratio) += 1;
            }
        }
        self.add_faults(series, until_ns);
    }

    /// Adds the bins of `other`, merging every `ratio` bins into one.
    fn add_bins_of(&mut self, other: &Timeline, ratio: usize) {
        add_rows(&mut self.sent, &other.sent, ratio);
        add_rows(&mut self.flows, &other.flows, ratio);
        add_rows(&mut self.operations, &other.operations, ratio);
        add_rows(&mut self.faults, &other.faults, ratio);
        add_rows(&mut self.instants, &other.instants, ratio);
        add_bins(&mut self.covered_ns, &other.covered_ns, ratio);
        add_bins(&mut self.bytes, &other.bytes, ratio);
        add_bins(&mut self.p50_sum, &other.p50_sum, ratio);
        add_bins(&mut self.p99_sum, &other.p99_sum, ratio);
        add_bins(&mut self.latencies, &other.latencies, ratio);
        add_highest(&mut self.longest, &other.longest, ratio);
    }

    /// Widens the bins to fit a series of this width and length. Returns the ratio of the widths.
    fn make_room(&mut self, width_ns: u64, until_ns: u64) -> usize {
        let width_ns = width_ns.max(1);
        if self.bin_ns == 0 {
            self.bin_ns = width_ns;
        }
        // Use the least common multiple. Within one sweep, that is simply the larger width.
        let common = self.bin_ns / gcd(self.bin_ns, width_ns);
        self.widen(common.saturating_mul(width_ns) / self.bin_ns);
        self.until_ns = self.until_ns.max(until_ns);
        while self.until_ns / self.bin_ns >= BINS_MAX {
            self.widen(bins_together(self.bin_ns));
        }
        usize::try_from(self.bin_ns / width_ns).unwrap_or(usize::MAX).max(1)
    }

    /// Overlapping faults of the same kind count once.
    fn add_faults(&mut self, series: &Series, until_ns: u64) {
        let mut spans: Vec<(&str, u64, u64)> = series
            .faults
            .iter()
            .map(|(from, until, kind)| {
                (kind.as_str(), (*from).min(until_ns), (*until).min(until_ns))
            })
            .collect();
        spans.sort_unstable();
        let mut last: Option<(&str, u64)> = None;
        let mut last_instant: Option<(&str, u64)> = None;
        for (kind, from, until) in spans {
            if from >= until {
                // Use the bins of this run. The common width depends on the order of the runs.
                let instant = (kind, from / series.bin_ns.max(1));
                if last_instant != Some(instant) {
                    *entry(row_of(&mut self.instants, kind), (from / self.bin_ns) as usize) += 1;
                }
                last_instant = Some(instant);
                continue;
            }
            let held_until = last.filter(|(other, _)| *other == kind).map_or(0, |(_, held)| held);
            let from = from.max(held_until);
            if from < until {
                add_span(row_of(&mut self.faults, kind), self.bin_ns, from, until);
            }
            last = Some((kind, until.max(held_until)));
        }
    }

    /// Merges every `ratio` bins into one.
    fn widen(&mut self, ratio: u64) {
        if ratio <= 1 {
            return;
        }
        let (bin_ns, until_ns) = (self.bin_ns.saturating_mul(ratio), self.until_ns);
        let narrow = std::mem::replace(self, Timeline { bin_ns, until_ns, ..Timeline::default() });
        self.add_bins_of(&narrow, usize::try_from(ratio).unwrap_or(usize::MAX));
    }

    /// The middle of a bin, in seconds.
    #[must_use]
    pub fn middle_s(&self, bin: usize) -> f64 {
        (bin as f64 + 0.5) * self.bin_ns as f64 / 1e9
    }

    /// The total run time in a bin, in seconds.
    #[must_use]
    pub fn covered_s(&self, bin: usize) -> f64 {
        self.covered_ns.get(bin).copied().unwrap_or(0) as f64 / 1e9
    }
}

/// The greatest common divisor.
fn gcd(one: u64, other: u64) -> u64 {
    if other == 0 { one } else { gcd(other, one % other) }
}

fn entry(bins: &mut Vec<u64>, bin: usize) -> &mut u64 {
    if bins.len() <= bin {
        bins.resize(bin + 1, 0);
    }
    &mut bins[bin]
}

fn row_of<'a>(rows: &'a mut VecMap<String, Vec<u64>>, name: &str) -> &'a mut Vec<u64> {
    rows.entry(name.to_owned()).or_default()
}

fn add_rows(rows: &mut VecMap<String, Vec<u64>>, other: &VecMap<String, Vec<u64>>, ratio: usize) {
    for (name, counts) in other {
        add_bins(row_of(rows, name), counts, ratio);
    }
}

fn add_bins(bins: &mut Vec<u64>, counts: &[u64], ratio: usize) {
    for (bin, count) in counts.iter().enumerate().filter(|(_, count)| **count > 0) {
        let sum = entry(bins, bin / ratio);
        *sum = sum.saturating_add(*count);
    }
}

fn add_highest(bins: &mut Vec<u64>, others: &[u64], ratio: usize) {
    for (bin, other) in others.iter().enumerate() {
        let highest = entry(bins, bin / ratio);
        *highest = (*highest).max(*other);
    }
}

/// Adds to each bin its overlap with `from..until`.
fn add_span(bins: &mut Vec<u64>, bin_ns: u64, from: u64, until: u64) {
    let mut at = from;
    while at < until {
        let bin = at / bin_ns;
        let end = (bin + 1).saturating_mul(bin_ns).min(until);
        let sum = entry(bins, bin as usize);
        *sum = sum.saturating_add(end - at);
        at = end;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn series(bin_ns: u64, counts: &[u64], faults: &[(u64, u64)]) -> Series {
        let faults = faults.iter().map(|(from, until)| (*from, *until, "crash".to_owned()));
        Series {
            bin_ns,
            sent: VecMap::from([("vote".to_owned(), counts.to_vec())]),
            faults: faults.collect(),
            ..Series::default()
        }
    }

    #[test]
    fn runs_with_other_bins_add_up() {
        let mut timeline = Timeline::default();
        timeline.add(&series(10, &[1, 2, 3], &[(5, 25), (20, 28)]), 30);
        assert_eq!(timeline.faults["crash"], [5, 10, 8]);
        timeline.add(&series(20, &[10, 20], &[]), 35);
        assert_eq!(timeline.bin_ns, 20);
        assert_eq!(timeline.sent["vote"], [13, 23]);
        assert_eq!(timeline.covered_ns, [40, 25]);
        assert_eq!(timeline.faults["crash"], [15, 8]);
        timeline.add(&series(10, &[0, 0, 0, 0, 7], &[]), 50);
        assert_eq!(timeline.sent["vote"], [13, 23, 7]);
        timeline.add(&series(30, &[1, 1], &[]), 60);
        assert_eq!((timeline.bin_ns, &timeline.sent["vote"][..]), (60, &[45][..]));
    }

    #[test]
    fn what_takes_no_time_is_counted_once_a_run() {
        let mut timeline = Timeline::default();
        timeline.add(&series(10, &[], &[(12, 12), (15, 15), (31, 31), (3, 9)]), 40);
        timeline.add(&series(10, &[], &[(19, 19)]), 40);
        assert_eq!(timeline.instants["crash"], [0, 2, 0, 1]);
        assert_eq!(timeline.faults["crash"], [6]);
    }

    #[test]
    fn a_long_run_does_not_take_much_memory() {
        let mut timeline = Timeline::default();
        timeline.add(&series(1, &[1; 10], &[(0, 1_000_000)]), 1_000_000);
        assert_eq!(timeline.bin_ns, 10_000);
        assert!(timeline.covered_ns.len() <= BINS_MAX as usize);
        assert_eq!(timeline.covered_ns.iter().sum::<u64>(), 1_000_000);
        assert_eq!(timeline.sent["vote"], [10]);
    }

    /// Threads and shards finish in any order.
    #[test]
    fn order_does_not_matter() {
        let runs = [(1, 90), (1, 777), (2, 350), (10, 1999), (2, 12)];
        let all = |order: &[usize]| {
            let mut timeline = Timeline::default();
            for index in order {
                let (width, until) = runs[*index];
                timeline.add(&series(width, &[3, 0, 1, 4], &[(7, 60), (8, 8), (9, 9)]), until);
            }
            timeline
        };
        let whole = all(&[0, 1, 2, 3, 4]);
        assert_eq!(all(&[3, 1, 4, 0, 2]), whole);
        assert_eq!(all(&[4, 2, 0, 3, 1]), whole);
    }
}
