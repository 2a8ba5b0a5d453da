//! Reliability and latency of broadcasts.

use seedbed_common::parts::host_set::HostSet;
use seedbed_common::{Measure, RunTotals};
use seedbed_sim::{Answer, Node, NodeId, Observation, SimTime, VecMap, View, Watch};

use super::{Broadcast, BroadcastRet};

pub(super) fn all<N: Node<Service = Broadcast>>() -> Vec<Box<dyn Measure<N>>> {
    let kinds = [ReachMetric::Reliability, ReachMetric::Spread, ReachMetric::Median];
    kinds
        .into_iter()
        .map(|metric| {
            Box::new(ReachMeasure {
                metric,
                values: VecMap::new(),
                has_withdrawals: false,
                members: Default::default(),
            }) as Box<_>
        })
        .collect()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ReachMetric {
    Reliability,
    Median,
    Spread,
}

#[derive(Debug)]
struct ReachMeasure {
    metric: ReachMetric,
    values: VecMap<u64, ValueProgress>,
    has_withdrawals: bool,
    /// The members when the latest value began, as a list and as a set.
    members: (Vec<NodeId>, HostSet),
}

/// The progress of one value.
#[derive(Debug)]
struct ValueProgress {
    begun: SimTime,
    /// The latest delivery by a second or later host that is not `interrupted`.
    last: Option<SimTime>,
    /// The members at the first delivery.
    hosts: HostSet,
    /// The subset of `hosts` that has delivered the value.
    reached: HostSet,
    /// The hosts that were down without the value. Their downtime is not a time of the protocol.
    interrupted: HostSet,
}

impl ValueProgress {
    /// The number of hosts that lack the value. Only those that run now count, so a crash excuses a
    /// host until it is back.
    fn missed_among(&self, running: &[NodeId]) -> usize {
        if self.reached.count() == self.hosts.count() {
            return 0;
        }
        let lacks = |host: &&NodeId| self.hosts.contains(**host) && !self.reached.contains(**host);
        running.iter().filter(lacks).count()
    }
}

fn set_of(hosts: &[NodeId]) -> HostSet {
    let mut set = HostSet::default();
    for host in hosts {
        set.insert(*host);
    }
    set
}

fn running_hosts<N: Node>(world: &View<'_, N>) -> Vec<NodeId> {
    world.nodes().map(|(host, _)| host).collect()
}

impl ReachMeasure {
    /// The time for each value to reach the hosts that still run. It is infinite if one of them
    /// lacks the value. Withdrawn values need not arrive, so a run with any has no such times.
    fn spread_times_ns<N: Node>(&self, world: &View<'_, N>) -> Vec<f64> {
        if self.has_withdrawals {
            return Vec::new();
        }
        let running = running_hosts(world);
        let time = |value: &ValueProgress| {
            if value.missed_among(&running) > 0 {
                return Some(f64::INFINITY);
            }
            Some((value.last? - value.begun).as_nanos() as f64)
        };
        self.values.values().filter_map(time).collect()
    }
}

impl<N: Node<Service = Broadcast>> Measure<N> for ReachMeasure {
    fn name(&self) -> &'static str {
        match self.metric {
            ReachMetric::Reliability => "reliability",
            ReachMetric::Median => "spread_time_p50_ns",
            ReachMetric::Spread => "spread_time_ns",
        }
    }

    fn about(&self) -> &'static str {
        match self.metric {
            ReachMetric::Reliability => {
                "the share of running hosts that a value reaches, on average"
            }
            ReachMetric::Median => {
                "the median time for a value to reach all running hosts, if none is withdrawn"
            }
            ReachMetric::Spread => {
                "the time that one value takes to reach all running hosts, if none is withdrawn"
            }
        }
    }

    fn watches(&self) -> Watch {
        Watch::DELIVERED | Watch::REPLIED | Watch::CRASHED
    }

    fn observe(&mut self, seen: &Observation<'_, N>, world: &View<'_, N>) {
        if let Observation::Replied { answer: Answer::Done(BroadcastRet::Withdrawn), .. } = seen {
            self.has_withdrawals = true;
        }
        if let Observation::Crashed { host } = *seen {
            for value in self.values.values_mut().filter(|value| !value.reached.contains(host)) {
                value.interrupted.insert(host);
            }
        }
        let Observation::Delivered { host, item } = seen else { return };
        let now = world.now();
        let spread = self.values.entry(**item).or_insert_with(|| {
            if self.members.0 != world.members() {
                self.members = (world.members().to_vec(), set_of(world.members()));
            }
            let mut down = world.members().to_vec();
            down.retain(|host| world.node(*host).is_none());
            let (hosts, interrupted) = (self.members.1.clone(), set_of(&down));
            ValueProgress {
                begun: now,
                last: None,
                hosts,
                reached: HostSet::default(),
                interrupted,
            }
        });
        let is_news = spread.hosts.contains(*host) && spread.reached.insert(*host);
        if is_news && spread.reached.count() > 1 && !spread.interrupted.contains(*host) {
            spread.last = Some(now);
        }
    }

    fn value(&self, _: &RunTotals<'_>, world: &View<'_, N>) -> Option<f64> {
        if self.values.is_empty() {
            return None;
        }
        match self.metric {
            ReachMetric::Reliability => {
                let running = running_hosts(world);
                let share = |value: &ValueProgress| {
                    let reached = value.reached.count() as f64;
                    reached / (reached + value.missed_among(&running) as f64)
                };
                Some(self.values.values().map(share).sum::<f64>() / self.values.len() as f64)
            }
            ReachMetric::Median => {
                let mut times_ns = self.spread_times_ns(world);
                times_ns.sort_by(f64::total_cmp);
                times_ns.get(times_ns.len() / 2).copied()
            }
            ReachMetric::Spread => self.occurrences(world).into_iter().reduce(f64::max),
        }
    }

    fn absence(&self) -> &'static str {
        match self.metric {
            ReachMetric::Median | ReachMetric::Spread if self.has_withdrawals => {
                "a value was withdrawn"
            }
            _ if self.values.is_empty() => "no value was published",
            _ => "no other host was running",
        }
    }

    fn occurrences(&self, world: &View<'_, N>) -> Vec<f64> {
        if self.metric != ReachMetric::Spread {
            return Vec::new();
        }
        self.spread_times_ns(world)
    }
}
