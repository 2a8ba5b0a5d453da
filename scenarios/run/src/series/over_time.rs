//! Aggregates the time series of many runs in bounded memory.

use seedbed_sim::VecMap;
use serde::{Deserialize, Serialize};

use super::Series;
use super::timeline::Timeline;
use crate::util::histogram::Histogram;

/// The series of many runs.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OverTime {
    /// How many runs have series.
    pub runs: u64,
    /// The operation latencies of all runs, in nanoseconds. Latency counts from the intended start.
    /// Final operations are excluded.
    pub latency: Histogram,
    /// How long each per-host milestone took to spread from its first host to the others.
    pub reached: VecMap<String, Reach>,
    /// Counts over virtual time, summed.
    pub timeline: Timeline,
}

impl OverTime {
    /// Adds a run that ended at `until_ns`.
    pub fn add(&mut self, series: &Series, until_ns: u64) {
        self.runs += 1;
        self.latency.merge(&series.latency);
        for (name, times) in &series.host_milestones {
            let reach = self.reached.entry(name.clone()).or_default();
            // The first host's time differs between runs, often by more than the spread takes.
            let first = times.values().copied().min().unwrap_or(0);
            reach.add(series.hosts, times.values().map(|time| time - first));
        }
        self.timeline.add(series, until_ns);
    }
}

/// How long a milestone takes to spread across the hosts, in nanoseconds. A *level* is a number of
/// hosts. Each level has a histogram of the time until that many had reached the milestone. A run
/// counts only for the levels that it reached.
///
/// Each size of cluster has its own histograms, so the result does not depend on the order of runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Reach {
    /// For each number of hosts, one histogram for each of its `levels`.
    by_hosts: VecMap<u64, Vec<Histogram>>,
}

/// The levels of a cluster, in ascending order. They include each count up to 16 and each power of
/// two, which show the first doublings. Later steps grow to at most 1/32 of the hosts.
///
/// Summaries store only the histograms, so these numbers are part of their format.
fn levels(hosts: u64) -> Vec<u64> {
    let mut levels = Vec::new();
    let mut level = 1;
    while level < hosts {
        levels.push(level);
        let step_max = (level / 8).min(hosts / 32).max(1);
        level = level.saturating_add(1 << step_max.ilog2());
    }
    levels.push(hosts);
    levels
}

impl Reach {
    /// Adds a run. `hosts` is the cluster size, and `times` has one entry for each host that
    /// reached the milestone.
    pub fn add(&mut self, hosts: u64, times: impl Iterator<Item = u64>) {
        let mut times: Vec<u64> = times.collect();
        times.sort_unstable();
        let hosts = hosts.max(1);
        let levels = levels(hosts);
        let histograms = self.by_hosts.entry(hosts).or_default();
        histograms.resize(levels.len(), Histogram::default());
        for (level, histogram) in levels.into_iter().zip(histograms) {
            let Some(time) = times.get(level as usize - 1) else { break };
            histogram.record(*time);
        }
    }

    /// The number of hosts in the largest cluster, and at least 1.
    #[must_use]
    pub fn hosts(&self) -> u64 {
        self.by_hosts.keys().copied().fold(1, u64::max)
    }

    /// Each level of the largest cluster with its histogram, in ascending order. A smaller cluster
    /// contributes its first level with at least the same share of the hosts.
    #[must_use]
    pub fn times_by_level(&self) -> Vec<(u64, Histogram)> {
        let most = self.hosts();
        let empty = |level| (level, Histogram::default());
        let mut all: Vec<(u64, Histogram)> = levels(most).into_iter().map(empty).collect();
        for (hosts, histograms) in &self.by_hosts {
            let own_levels = levels(*hosts);
            for (level, times) in &mut all {
                let needed = (u128::from(*level) * u128::from(*hosts)).div_ceil(u128::from(most));
                let index = own_levels.partition_point(|own| u128::from(*own) < needed);
                if let Some(histogram) = histograms.get(index) {
                    times.merge(histogram);
                }
            }
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_level_knows_when_it_was_reached() {
        let mut reach = Reach::default();
        reach.add(4, [200, 100].into_iter());
        reach.add(4, [10, 20, 30, 40].into_iter());
        reach.add(4, [].into_iter());
        let levels = reach.times_by_level();
        let counts = Vec::from_iter(levels.iter().map(|(level, times)| (*level, times.count())));
        assert_eq!(counts, [(1, 2), (2, 2), (3, 1), (4, 1)]);
        assert_eq!(levels[1].1, Histogram::from_iter([20, 200]));
    }

    #[test]
    fn a_large_cluster_has_each_doubling_and_few_levels() {
        for hosts in [21, 128, 1000, 100_000] {
            let levels = levels(hosts);
            assert_eq!(levels[..16], Vec::from_iter(1..=16));
            assert!((0..=hosts.ilog2()).all(|power| levels.contains(&(1 << power))), "{hosts}");
            assert!(levels.len() < 150 && levels.last() == Some(&hosts), "{levels:?}");
        }
    }

    #[test]
    fn a_smaller_cluster_counts_by_its_share() {
        let mut reach = Reach::default();
        reach.add(2, [7, 9].into_iter());
        reach.add(100, 1..=100);
        let times: VecMap<u64, Histogram> = reach.times_by_level().into_iter().collect();
        assert_eq!(times[&50], Histogram::from_iter([7, 50]));
        assert_eq!(times[&52], Histogram::from_iter([9, 52]));
        let text = serde_json::to_string(&reach).unwrap();
        assert_eq!(serde_json::from_str::<Reach>(&text).unwrap(), reach);
    }

    /// Stored summaries may have twenty levels for a larger cluster, one for each 5 % of its hosts.
    #[test]
    fn twenty_levels_are_twentieths() {
        let histograms = Vec::from_iter((1..=20).map(|time| Histogram::from_iter([time])));
        let reach: Reach = serde_json::from_value(serde_json::json!({ "20": histograms })).unwrap();
        assert_eq!(reach.hosts(), 20);
        assert_eq!(reach.times_by_level(), Vec::from_iter((1..=20).zip(histograms)));
    }
}
