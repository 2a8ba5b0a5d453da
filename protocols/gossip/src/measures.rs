//! The paper's measures: residue, traffic, delay, distance and death certificates.

use std::collections::BTreeSet;
use std::time::Duration;

use seedbed_common::parts::host_set::HostSet;
use seedbed_common::{Measure, RunTotals};
use seedbed_sim::{Observation, SimTime, View, Watch};

use super::message::{REFUSED_KIND, RUMORS_KIND};
use super::node::Gossip;
use super::partners::distance;

pub(super) fn all() -> Vec<Box<dyn Measure<Gossip>>> {
    vec![
        Box::new(RumorMeasure::new(RumorMetric::Residue)),
        Box::new(RumorMeasure::new(RumorMetric::Traffic)),
        Box::new(RumorMeasure::new(RumorMetric::LastDelay)),
        Box::new(DistanceMeasure::default()),
        Box::new(ActiveCertificates),
    ]
}

/// The criteria of section 1.4, which calls them s, m and t_last.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RumorMetric {
    Residue,
    Traffic,
    LastDelay,
}

/// How the first value has spread.
#[derive(Clone, Debug)]
struct RumorMeasure {
    metric: RumorMetric,
    /// `None` until a value is published.
    spread: Option<RumorSpread>,
    /// All values so far.
    values: BTreeSet<u64>,
}

#[derive(Clone, Debug)]
struct RumorSpread {
    value: u64,
    published_at: SimTime,
    /// The number of hosts at that time.
    hosts: usize,
    reached: HostSet,
    last_delay: Duration,
}

impl RumorMeasure {
    fn new(metric: RumorMetric) -> RumorMeasure {
        RumorMeasure { metric, spread: None, values: BTreeSet::new() }
    }
}

impl Measure<Gossip> for RumorMeasure {
    fn name(&self) -> &'static str {
        match self.metric {
            RumorMetric::Residue => "rumor_residue",
            RumorMetric::Traffic => "rumor_copies_per_host",
            RumorMetric::LastDelay => "rumor_last_time_ns",
        }
    }

    fn about(&self) -> &'static str {
        match self.metric {
            RumorMetric::Residue => "the share of hosts that never received the first value",
            RumorMetric::Traffic => {
                "accepted rumor messages per host and value, without polls, feedback or repairs"
            }
            RumorMetric::LastDelay => "the time until the first value reached its last recipient",
        }
    }

    fn watches(&self) -> Watch {
        Watch::DELIVERED
    }

    fn observe(&mut self, seen: &Observation<'_, Gossip>, world: &View<'_, Gossip>) {
        let Observation::Delivered { host, item: &value } = *seen else { return };
        self.values.insert(value);
        let spread = self.spread.get_or_insert_with(|| RumorSpread {
            value,
            published_at: world.now(),
            hosts: world.members().len(),
            reached: HostSet::default(),
            last_delay: Duration::ZERO,
        });
        if value != spread.value || world.members().binary_search(&host).is_err() {
            return;
        }
        let is_first_receipt = spread.reached.insert(host);
        if is_first_receipt {
            spread.last_delay = world.now() - spread.published_at;
        }
    }

    fn value(&self, run: &RunTotals<'_>, _: &View<'_, Gossip>) -> Option<f64> {
        let spread = self.spread.as_ref()?;
        let hosts = spread.hosts as f64;
        Some(match self.metric {
            RumorMetric::Residue => 1.0 - spread.reached.count() as f64 / hosts,
            // Refused contacts do not count as traffic.
            RumorMetric::Traffic => {
                let sent = &run.messages.by_kind;
                (sent[RUMORS_KIND] as f64 - sent[REFUSED_KIND] as f64)
                    / hosts
                    / self.values.len() as f64
            }
            RumorMetric::LastDelay if spread.reached.count() <= 1 => return None,
            RumorMetric::LastDelay => spread.last_delay.as_nanos() as f64,
        })
    }

    fn absence(&self) -> &'static str {
        match self.spread {
            Some(_) => "the first value reached no other host",
            None => "no value was published",
        }
    }
}

/// The mean distance that messages travel (section 3).
#[derive(Clone, Copy, Debug, Default)]
struct DistanceMeasure {
    total_distance: u64,
    messages: u64,
}

impl Measure<Gossip> for DistanceMeasure {
    fn name(&self) -> &'static str {
        "message_distance"
    }

    fn about(&self) -> &'static str {
        "the mean distance between sender and receiver on the ring of hosts"
    }

    fn watches(&self) -> Watch {
        Watch::SENT
    }

    fn observe(&mut self, seen: &Observation<'_, Gossip>, world: &View<'_, Gossip>) {
        if let Observation::Sent { from, to, .. } = *seen {
            let members = world.members();
            // Spare hosts are not on the ring.
            if let (Ok(from), Ok(to)) = (members.binary_search(&from), members.binary_search(&to)) {
                self.total_distance += distance(from, to, members.len()) as u64;
                self.messages += 1;
            }
        }
    }

    fn value(&self, _: &RunTotals<'_>, _: &View<'_, Gossip>) -> Option<f64> {
        (self.messages > 0).then(|| self.total_distance as f64 / self.messages as f64)
    }

    fn absence(&self) -> &'static str {
        "no member sent a message to another"
    }
}

/// Section 2.1: certificates must expire, or they fill the memory and the messages.
#[derive(Clone, Copy, Debug)]
struct ActiveCertificates;

impl Measure<Gossip> for ActiveCertificates {
    fn name(&self) -> &'static str {
        "active_certificates"
    }

    fn about(&self) -> &'static str {
        "the number of death certificates that hosts still spread at the end"
    }

    fn watches(&self) -> Watch {
        Watch::empty()
    }

    fn observe(&mut self, _: &Observation<'_, Gossip>, _: &View<'_, Gossip>) {}

    fn value(&self, _: &RunTotals<'_>, world: &View<'_, Gossip>) -> Option<f64> {
        let counts = world.nodes().map(|(_, node)| node.certificates.active().count());
        Some(counts.sum::<usize>() as f64)
    }
}
