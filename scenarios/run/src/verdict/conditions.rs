//! Facts about a failing run that are not faults, but often explain the failure.

use std::collections::{BTreeMap, BTreeSet};

use seedbed_format::{Nanos, Scenario, measure_name};
use seedbed_sim::{NodeId, SimTime};
use serde_json::Value;

use crate::drive::progress::saturated_link;
use crate::faults::{join_cut, list};
use crate::measure::standard::STANDARD_MEASURES;
use crate::setup::topology::Topology;
use crate::util::text::count_of;
use crate::world::{ParamChange, World};

/// Round trips are compared only in clusters up to this size, because there are n^2 of them.
const COMPARED_HOSTS_MAX: usize = 200;
/// The most periods of mixed configurations that a failure lists.
const PERIODS_MAX: usize = 3;

type HostParams<'a> = BTreeMap<NodeId, &'a Value>;

pub(crate) struct FailedRun<'a> {
    pub(crate) world: &'a World,
    pub(crate) topology: &'a Topology,
    pub(crate) scenario: &'a Scenario,
    pub(crate) property: &'a str,
    /// Whether faults are active, or were active during a history that is judged after the heal.
    pub(crate) has_faults: bool,
}

impl FailedRun<'_> {
    /// Describes each condition that applies. A second, indented line may give details.
    pub(crate) fn conditions(&self) -> Vec<String> {
        let words = self.world.protocol.vocabulary();
        let own =
            [words.measures, words.milestones, self.world.service.history_measures()].concat();
        // The message of a missed bound or milestone has only its name.
        let about = STANDARD_MEASURES
            .iter()
            .map(|measure| (measure.key, measure.about))
            .chain(own)
            .find(|(name, _)| measure_name(name) == self.property);
        let mut lines =
            Vec::from_iter(about.map(|(_, about)| format!("`{}`: {about}", self.property)));
        lines.extend(saturated_link(self.world));
        lines.extend(self.lost_messages());
        if about.is_some() && self.property.starts_with("latency") {
            lines.extend(self.slow_hosts());
            lines.extend(self.uneven_links().unwrap_or_default());
        }
        lines.extend(self.mixed_configurations());
        lines.extend(self.spare_hosts());
        lines
    }

    /// Without these lines, `faults active: none` would suggest a reliable network.
    fn lost_messages(&self) -> Vec<String> {
        let counts = self.world.counts();
        let sent = count_of(counts.sent, "message");
        // The writes of a program to a closed connection also count as lost.
        let network = &self.scenario.network;
        let is_lossy =
            network.loss.is_some() || network.links.iter().any(|link| link.loss.is_some());
        let lost = if is_lossy || self.world.programs.is_empty() { counts.lost } else { 0 };
        let causes = [(lost, "the network lost"), (counts.queue_dropped, "full queues dropped")];
        let causes = causes.into_iter().filter(|(count, _)| *count > 0 && !self.has_faults);
        causes.map(|(count, cause)| format!("{cause} {count} of {sent}")).collect()
    }

    /// Describes the `hosts` entries that set the CPU of only some hosts.
    fn slow_hosts(&self) -> impl Iterator<Item = String> {
        self.scenario.hosts.iter().filter_map(|entry| {
            let time = entry.handler_time.map(|time| format!("{time} per handler call"));
            let speed = entry.cpu.map(|speed| format!("a CPU speed of {speed}"));
            let cpu = time.into_iter().chain(speed).collect::<Vec<String>>().join(" and ");
            let hosts = self.topology.fixed_targets(&entry.select);
            (!cpu.is_empty() && hosts.len() < self.topology.members.len())
                .then(|| format!("heterogeneous hosts: {cpu} on {} only", list(&hosts)))
        })
    }

    /// Describes the round trips between members, if the longest is at least twice the shortest.
    /// With a leader, only the members of its role count.
    fn uneven_links(&self) -> Option<Vec<String>> {
        let (leader, roles) = (self.world.leader(), self.topology.with_roles());
        let role = roles.iter().find(|(host, _)| Some(*host) == leader).map(|(_, role)| role);
        let peers = roles.iter().filter(|(_, own)| role.is_none_or(|role| role == own));
        let hosts: Vec<NodeId> = peers.map(|(host, _)| *host).collect();
        if !(2..=COMPARED_HOSTS_MAX).contains(&hosts.len()) {
            return None;
        }
        let round_trips = |from: NodeId| {
            let one_way = |from, to| self.world.network().mean_latency_ns(from, to);
            let others = hosts.iter().filter(|to| **to != from);
            let times = others.map(|to| one_way(from, *to).saturating_add(one_way(*to, from)));
            let mut times: Vec<Nanos> = times.map(Nanos).collect();
            times.sort_unstable();
            times
        };
        let all = || hosts.iter().flat_map(|host| round_trips(*host));
        let (low, high) = (all().min()?, all().max()?);
        if high.0 / 2 < low.0.max(1) {
            return None;
        }
        let (low, high) = (low.approximate(), high.approximate());
        let mut lines = vec![format!(
            "heterogeneous links: round trips between hosts range from {low} to {high}"
        )];
        let median = |host: &NodeId| round_trips(*host)[(hosts.len() - 2) / 2];
        let describe = |host: NodeId| {
            let zone = self.topology.zone_of(host).map(|zone| format!(" ({zone})"));
            format!("{} from {host}{}", median(&host).approximate(), zone.unwrap_or_default())
        };
        let best = hosts.iter().copied().min_by_key(median)?;
        lines.extend(leader.filter(|leader| median(leader) > median(&best)).map(|leader| {
            format!(
                "{leader} leads, but is not the best-connected host: the median round trip is {}, \
                 and {}",
                describe(leader),
                describe(best)
            )
        }));
        Some(lines)
    }

    /// Describes the periods in which restarts left hosts of one role with different params.
    fn mixed_configurations(&self) -> Vec<String> {
        let world = self.world;
        let is_applied =
            |change: &&ParamChange| world.incarnation(change.host) > change.incarnation;
        let changes: Vec<_> = world.params.changes.iter().filter(is_applied).collect();
        let mut by_role = BTreeMap::<&str, HostParams<'_>>::new();
        for (host, role) in self.topology.with_roles().into_iter().filter(|_| !changes.is_empty()) {
            by_role.entry(role).or_default().insert(host, world.params.initial(host));
        }
        let mut lines = Vec::new();
        for mut params in by_role.into_values() {
            let own: Vec<_> =
                changes.iter().filter(|change| params.contains_key(&change.host)).collect();
            // Counting equal params avoids a comparison of all hosts after each change.
            let mut counts = BTreeMap::<String, usize>::new();
            for value in params.values() {
                *counts.entry(value.to_string()).or_default() += 1;
            }
            let mut mixed: Option<(SimTime, String)> = None;
            for group in own.chunk_by(|one, other| one.time == other.time) {
                for change in group {
                    let old = params.insert(change.host, &change.params).unwrap_or(&Value::Null);
                    *counts.entry(old.to_string()).or_default() -= 1;
                    *counts.entry(change.params.to_string()).or_default() += 1;
                }
                counts.retain(|_, count| *count > 0);
                let now = group[0].time;
                if counts.len() > 1 && lines.len() < PERIODS_MAX {
                    mixed.get_or_insert_with(|| (now, differences(&params)));
                } else if let Some((start, first)) = mixed.take() {
                    lines.push((format!("from {start} to {now}"), format!("at first {first}")));
                }
            }
            lines.extend(mixed.map(|(start, _)| (format!("since {start}"), differences(&params))));
        }
        let cause = "an operator has reconfigured only some hosts";
        lines
            .into_iter()
            .map(|(time, how)| format!("mixed configurations {time}: {cause}\n  {how}"))
            .collect()
    }

    fn spare_hosts(&self) -> Option<String> {
        let Topology { hosts, members, .. } = self.topology;
        let mut started = hosts.clone();
        started.retain(|host| !members.contains(host) && self.world.takes_part(*host));
        let initial = count_of(members.len() as u64, "host");
        (!started.is_empty()).then(|| {
            format!(
                "new hosts: {} joined the network; the cluster began with {initial}",
                list(&started)
            )
        })
    }
}

/// The fields in which hosts differ: `read=all on n1, but read=one on n2 n3`.
fn differences(params: &HostParams<'_>) -> String {
    let all = || params.values().copied();
    let mut names: BTreeSet<&String> =
        all().filter_map(Value::as_object).flat_map(|fields| fields.keys()).collect();
    names.retain(|name| all().zip(all().skip(1)).any(|(one, next)| one[name] != next[name]));
    let mut groups = BTreeMap::<String, Vec<NodeId>>::new();
    for (host, params) in params {
        let fields = names.iter().map(|name| match &params[name] {
            Value::Null => format!("{name}=default"),
            value => format!("{name}={}", value.to_string().replace('"', "")),
        });
        groups.entry(fields.collect::<Vec<String>>().join(" ")).or_default().push(*host);
    }
    let mut groups = Vec::from_iter(groups);
    groups.sort_by_key(|(_, hosts)| hosts[0]);
    let mut texts = groups.iter().map(|(fields, hosts)| format!("{fields} on {}", list(hosts)));
    join_cut(&mut texts, ", but ")
}
