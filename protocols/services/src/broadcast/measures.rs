//! Reliability and latency of broadcasts.

use seedbed_common::parts::host_set::HostSet;
use seedbed_common::{Measure, RunTotals};
use seedbed_sim::{Node, Observation, SimTime, VecMap, View, Watch};

use super::Broadcast;

pub(super) fn all<N: Node<Service = Broadcast>>() -> Vec<Box<dyn Measure<N>>> {
    let kinds = [ReachMetric::Reliability, ReachMetric::Median, ReachMetric::Longest];
    kinds
        .into_iter()
        .map(|metric| Box::new(ReachMeasure { metric, values: VecMap::new() }) as Box<_>)
        .collect()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ReachMetric {
    Reliability,
    Median,
    Longest,
}

#[derive(Debug)]
struct ReachMeasure {
    metric: ReachMetric,
    values: VecMap<u64, ValueProgress>,
}

/// The progress of one value.
#[derive(Debug)]
struct ValueProgress {
    begun: SimTime,
    last: SimTime,
    /// The hosts that were up at the first delivery.
    hosts: HostSet,
    /// The subset of `hosts` that has delivered the value.
    reached: HostSet,
}

impl ReachMeasure {
    /// For each value that reached all hosts, the time from its first to its last delivery. The
    /// result is sorted.
    fn times_ns(&self) -> Vec<u64> {
        let whole =
            self.values.values().filter(|value| value.reached.count() >= value.hosts.count());
        let mut times: Vec<u64> =
            whole.map(|value| (value.last - value.begun).as_nanos() as u64).collect();
        times.sort_unstable();
        times
    }
}

impl<N: Node<Service = Broadcast>> Measure<N> for ReachMeasure {
    fn name(&self) -> &'static str {
        match self.metric {
            ReachMetric::Reliability => "reliability",
            ReachMetric::Median => "everywhere_p50_ns",
            ReachMetric::Longest => "everywhere_max_ns",
        }
    }

    fn about(&self) -> &'static str {
        match self.metric {
            ReachMetric::Reliability => "the share of hosts that a value reaches, on average",
            ReachMetric::Median => "the median time for a value to reach all hosts",
            ReachMetric::Longest => "the longest time for a value to reach all hosts",
        }
    }

    fn watches(&self) -> Watch {
        Watch::DELIVERED
    }

    fn observe(&mut self, seen: &Observation<'_, N>, world: &View<'_, N>) {
        let Observation::Delivered { host, item } = seen else { return };
        let now = world.now();
        let spread = self.values.entry(**item).or_insert_with(|| {
            let mut hosts = HostSet::default();
            for (host, _) in world.nodes() {
                hosts.insert(host);
            }
            ValueProgress { begun: now, last: now, hosts, reached: HostSet::default() }
        });
        if spread.hosts.contains(*host) && spread.reached.insert(*host) {
            spread.last = now;
        }
    }

    fn value(&self, _: &RunTotals<'_>, _: &View<'_, N>) -> Option<f64> {
        if self.values.is_empty() {
            return None;
        }
        let times = self.times_ns();
        match self.metric {
            ReachMetric::Reliability => {
                let shares = self.values.values();
                let shares =
                    shares.map(|value| value.reached.count() as f64 / value.hosts.count() as f64);
                Some(shares.sum::<f64>() / self.values.len() as f64)
            }
            ReachMetric::Median => times.get(times.len() / 2).map(|time| *time as f64),
            ReachMetric::Longest => times.last().map(|time| *time as f64),
        }
    }
}
