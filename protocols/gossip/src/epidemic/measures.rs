//! The paper's measures: residue, traffic, delay and distance.

use seedbed_sim::{Observation, SimTime, View, Watch};

use super::node::{Epidemic, REFUSED, RUMORS};
use super::partners::distance;
use seedbed_common::parts::host_set::HostSet;
use seedbed_common::{Measure, RunTotals};

pub(super) fn all() -> Vec<Box<dyn Measure<Epidemic>>> {
    let kinds =
        [RumorMetric::Residue, RumorMetric::Traffic, RumorMetric::Average, RumorMetric::Last];
    let spread = kinds.into_iter().map(|metric| Box::new(RumorMeasure::new(metric)) as Box<_>);
    let way: Box<dyn Measure<Epidemic>> = Box::new(DistanceMeasure::default());
    spread.chain([way]).collect()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RumorMetric {
    Residue,
    Traffic,
    Average,
    Last,
}

/// How the first value has spread.
#[derive(Clone, Debug)]
struct RumorMeasure {
    metric: RumorMetric,
    value: Option<u64>,
    hosts: usize,
    reached: HostSet,
    begun: SimTime,
    last: SimTime,
    /// The time that the value took to reach each host, summed over the hosts.
    sum_ns: u128,
}

impl RumorMeasure {
    fn new(metric: RumorMetric) -> RumorMeasure {
        let (begun, last) = (SimTime::ZERO, SimTime::ZERO);
        let reached = HostSet::default();
        RumorMeasure { metric, value: None, hosts: 0, reached, begun, last, sum_ns: 0 }
    }
}

impl Measure<Epidemic> for RumorMeasure {
    fn name(&self) -> &'static str {
        match self.metric {
            RumorMetric::Residue => "rumor_residue",
            RumorMetric::Traffic => "rumor_copies_per_host",
            RumorMetric::Average => "rumor_average_time_ns",
            RumorMetric::Last => "rumor_last_time_ns",
        }
    }

    fn about(&self) -> &'static str {
        match self.metric {
            RumorMetric::Residue => "the share of hosts that never received the first value",
            RumorMetric::Traffic => "the number of accepted rumor messages per host",
            RumorMetric::Average => "the mean time until a host received the first value",
            RumorMetric::Last => "the time until the first value reached its last recipient",
        }
    }

    fn watches(&self) -> Watch {
        Watch::DELIVERED
    }

    fn observe(&mut self, seen: &Observation<'_, Epidemic>, world: &View<'_, Epidemic>) {
        let Observation::Delivered { host, item } = seen else { return };
        if self.value.is_none() {
            self.value = Some(**item);
            self.hosts = world.members().len();
            self.begun = world.now();
        }
        let is_member = || world.members().binary_search(host).is_ok();
        if self.value == Some(**item) && is_member() && self.reached.insert(*host) {
            self.last = world.now();
            self.sum_ns += (self.last - self.begun).as_nanos();
        }
    }

    fn value(&self, run: &RunTotals<'_>, _: &View<'_, Epidemic>) -> Option<f64> {
        self.value?;
        let hosts = self.hosts as f64;
        Some(match self.metric {
            RumorMetric::Residue => 1.0 - self.reached.count() as f64 / hosts,
            // Refused contacts do not count as traffic.
            RumorMetric::Traffic => {
                let kinds = &run.messages.by_kind;
                (kinds[RUMORS] as f64 - kinds[REFUSED] as f64) / hosts
            }
            // The mean excludes the host that published the value.
            RumorMetric::Average => self.sum_ns as f64 / (self.reached.count() - 1).max(1) as f64,
            RumorMetric::Last => (self.last - self.begun).as_nanos() as f64,
        })
    }
}

/// The mean distance that messages travel (section 3).
#[derive(Clone, Copy, Debug, Default)]
struct DistanceMeasure {
    steps: u64,
    messages: u64,
}

impl Measure<Epidemic> for DistanceMeasure {
    fn name(&self) -> &'static str {
        "message_distance"
    }

    fn about(&self) -> &'static str {
        "the mean distance between sender and receiver on the ring of hosts"
    }

    fn watches(&self) -> Watch {
        Watch::SENT
    }

    fn observe(&mut self, seen: &Observation<'_, Epidemic>, world: &View<'_, Epidemic>) {
        if let Observation::Sent { from, to, .. } = *seen {
            let members = world.members();
            // Spare hosts are not on the ring.
            if let (Ok(from), Ok(to)) = (members.binary_search(&from), members.binary_search(&to)) {
                self.steps += distance(from, to, members.len()) as u64;
                self.messages += 1;
            }
        }
    }

    fn value(&self, _: &RunTotals<'_>, _: &View<'_, Epidemic>) -> Option<f64> {
        (self.messages > 0).then(|| self.steps as f64 / self.messages as f64)
    }
}
