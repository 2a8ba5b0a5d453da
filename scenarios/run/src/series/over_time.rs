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

/// The maximum number of levels in a [`Reach`]. A cluster with more hosts gets one level per 5 % of
/// its hosts, instead of one per host.
const LEVELS_MAX: u64 = 20;

/// How long a milestone takes to spread across the hosts, in nanoseconds. A *level* is a share of
/// the hosts, such as 50 %. Each level has a histogram of the time until that share reached the
/// milestone. A run counts only for the levels that it reached.
///
/// Runs with different host counts can have different numbers of levels. Such runs use separate
/// histograms, so the result does not depend on the order of runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Reach {
    by_levels: VecMap<u64, Vec<Histogram>>,
}

impl Reach {
    /// Adds a run. `hosts` is the cluster size, and `times` has one entry for each host that
    /// reached the milestone.
    pub fn add(&mut self, hosts: u64, times: impl Iterator<Item = u64>) {
        let mut times: Vec<u64> = times.collect();
        times.sort_unstable();
        let hosts = hosts.max(1);
        let levels = hosts.min(LEVELS_MAX);
        let histograms = self.by_levels.entry(levels).or_default();
        histograms.resize(levels as usize, Histogram::default());
        for (level, histogram) in (1_u64..).zip(histograms) {
            // The number of hosts needed for a share of `level / levels`.
            let host = (u128::from(level) * u128::from(hosts)).div_ceil(u128::from(levels));
            let Some(time) = times.get(host as usize - 1) else { break };
            histogram.record(*time);
        }
    }

    /// Each share of hosts with its histogram, in ascending order. If a run has no level for a
    /// share, its next higher level is used.
    #[must_use]
    pub fn shares(&self) -> Vec<(f64, Histogram)> {
        let most = self.by_levels.keys().copied().max().unwrap_or(0).min(LEVELS_MAX);
        let share = |level: u64| {
            let mut all = Histogram::default();
            for (levels, histograms) in &self.by_levels {
                let own = level.saturating_mul(*levels).div_ceil(most).max(1);
                if let Some(histogram) = histograms.get(own as usize - 1) {
                    all.merge(histogram);
                }
            }
            (level as f64 / most as f64, all)
        };
        (1..=most).map(share).collect()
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
        let shares = reach.shares();
        let counts: Vec<(f64, u64)> =
            shares.iter().map(|(share, times)| (*share, times.count())).collect();
        assert_eq!(counts, [(0.25, 2), (0.5, 2), (0.75, 1), (1.0, 1)]);
        assert_eq!(shares[1].1, Histogram::from_iter([20, 200]));
    }

    #[test]
    fn many_hosts_have_twenty_levels_and_few_others_are_fitted_in() {
        let mut reach = Reach::default();
        reach.add(100, 1..=100);
        let shares = reach.shares();
        assert_eq!(shares.len(), 20);
        assert_eq!(shares[0], (0.05, Histogram::from_iter([5])));
        assert_eq!(shares[19], (1.0, Histogram::from_iter([100])));
        let mut other = Reach::default();
        other.add(2, [7, 9].into_iter());
        other.add(100, 1..=100);
        let shares = other.shares();
        assert_eq!(shares[9].1, Histogram::from_iter([7, 50]));
        assert_eq!(shares[10].1, Histogram::from_iter([9, 55]));
        let text = serde_json::to_string(&other).unwrap();
        assert_eq!(serde_json::from_str::<Reach>(&text).unwrap(), other);
    }
}
