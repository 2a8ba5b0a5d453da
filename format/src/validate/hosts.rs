//! Hosts, zones and links: they exist, and each has one role and one zone.

use std::collections::BTreeMap;
use std::ops::Range;

use serde_json::Value;

use crate::hosts::{DiskSettings, HOSTS_MAX, HostSet, Nodes, PAIRWISE_HOSTS_MAX};
use crate::names::list_names;
use crate::selector::Selector;
use crate::units::{Nanos, Size};

use super::At;
use super::network::check_latency;

/// The kernel numbers zones with 16 bits.
const ZONES_MAX: usize = 65_535;

pub(super) fn check(root: &At<'_>) {
    check_nodes(&root.key("nodes"));
    check_zones(&root.key("zones"));
    for (host, at) in root.key("hosts").each(&root.scenario.hosts) {
        if let Some(disk) = &host.disk {
            let at = at.key("disk");
            if let Some(latency) = &disk.latency {
                check_latency(latency, &at.key("latency"));
            }
            at.key("capacity").refuse(disk.capacity == Some(Size(0)), "nothing fits on this disk");
            if *disk == DiskSettings::default() {
                let help = "write `latency`, `throughput` or `capacity`";
                at.wrong_help("this says nothing about the disk", help);
            }
        }
        if let Some(uncertainty) = host.clock.as_ref().and_then(|clock| clock.uncertainty) {
            let at = at.key("clock").key("uncertainty");
            let always = uncertainty.poll == Nanos::ZERO;
            at.key("poll").refuse(always, "a clock is set now and then, not all the time");
            let is_bound = (0..1_000_000).contains(&uncertainty.drift_bound.ppm);
            let message = "a bound on drift lies between 0ppm and 999999ppm";
            at.key("drift_bound").refuse(!is_bound, message);
        }
        let is_object = host.params.as_ref().is_none_or(Value::is_object);
        at.key("params").refuse(!is_object, "expected an object");
    }
}

fn check_nodes(at: &At<'_>) {
    let scenario = at.scenario;
    let count = scenario.nodes.count();
    if count == 0 {
        return at.wrong_help("there are no hosts", "write at least 1");
    }
    if count + u64::from(scenario.spare) > u64::from(HOSTS_MAX) {
        let message = format!("{count} hosts and {} spare ones are too many", scenario.spare);
        return at.wrong_help(message, format!("at most {HOSTS_MAX}"));
    }
    let Nodes::Roles(roles) = &scenario.nodes else {
        let mut protocols = at.vocabulary.protocols.iter();
        if let Some((name, entry)) = protocols.find(|(_, entry)| !entry.roles.is_empty()) {
            let roles: Vec<&str> = entry.roles.iter().map(|role| role.name.as_str()).collect();
            let help =
                format!("write an object from role to number; roles: {}", list_names(&roles));
            at.wrong_help(format!("hosts of protocol `{name}` have roles"), help);
        }
        return;
    };
    for (role, set) in roles {
        if set.count() == 0 {
            at.key(role).wrong(format!("role `{role}` has no hosts"));
        }
        check_role(role, &at.key(role));
    }
    let is_counted = |set: &HostSet| matches!(set, HostSet::Count(_));
    if roles.values().any(is_counted) && !roles.values().all(is_counted) {
        let help = "a counted role and a named one could claim the same host";
        return at.wrong_help("either count every role or name every role's hosts", help);
    }
    // Counted hosts are numbered apart; only names can clash.
    let mut role_of: BTreeMap<u32, &str> = BTreeMap::new();
    for (role, set) in roles {
        let HostSet::Names(numbers) = set else { continue };
        for (number, at) in at.key(role).each(numbers) {
            if let Some(earlier) = role_of.insert(*number, role) {
                at.wrong(format!("`n{number}` is `{earlier}` already"));
            }
        }
    }
}

fn check_role(role: &str, at: &At<'_>) {
    let roles = &at.vocabulary.roles;
    if !at.vocabulary.is_complete || roles.contains(&role) {
        return;
    }
    let owner = at.vocabulary.owner();
    if roles.is_empty() {
        let message = format!("hosts of {owner} have no roles");
        at.wrong_key(message, Some("write a number of hosts"));
    } else {
        at.unknown_key(format!("{owner} has no host role `{role}`"), role, roles.iter().copied());
    }
}

fn check_zones(at: &At<'_>) {
    let scenario = at.scenario;
    if scenario.zones.len() > ZONES_MAX {
        let message = format!("{} zones are too many: at most {ZONES_MAX}", scenario.zones.len());
        return at.wrong_key(message, Some("put more hosts into each zone"));
    }
    let mut zone_of = vec![None; at.vocabulary.hosts.len()];
    for (zone, targets) in &scenario.zones {
        let at = at.key(zone);
        if !matches!(Selector::parse(zone), Ok(Selector::Named { offset: 0, .. })) {
            at.wrong_key(format!("`{zone}` cannot name a zone: it means something else"), None);
        }
        let is_role = scenario.nodes.roles().any(|role| role == zone);
        if is_role || at.vocabulary.selectors.contains(&zone.as_str()) {
            let what = if is_role { "a host role" } else { "a selector of the protocol" };
            at.wrong_key(format!("`{zone}` is {what}, so no zone can have that name"), None);
        }
        if targets.0.is_empty() {
            at.wrong(format!("zone `{zone}` has no hosts"));
        }
        // A zone in a zone is refused as such.
        let members = at.each(&targets.0).filter(|(it, _)| !matches!(it, Selector::Zone(_)));
        for (selector, at) in members {
            let mut overlap = None;
            for host in static_hosts(selector, &at).unwrap_or_default() {
                if let Some(earlier) = zone_of[host].replace(zone).filter(|it| *it != zone) {
                    overlap.get_or_insert((at.vocabulary.hosts[host], earlier));
                }
            }
            if let Some((number, earlier)) = overlap {
                at.wrong(format!("`n{number}` is in zone `{earlier}` already"));
            }
        }
    }
}

/// Refuses a setting that lists every pair of hosts, if there are too many hosts.
pub(crate) fn check_pairwise(key: &str, help: &str, at: &At<'_>) {
    let hosts = at.scenario.nodes.count();
    if hosts > PAIRWISE_HOSTS_MAX {
        let message =
            format!("`{key}` allows at most {PAIRWISE_HOSTS_MAX} hosts, and there are {hosts}");
        at.wrong_help(message, help);
    }
}

/// The positions of the numbers `first..=last` in a sorted list.
fn positions(numbers: &[u32], first: u32, last: u32) -> Range<usize> {
    numbers.partition_point(|it| *it < first)..numbers.partition_point(|it| *it <= last)
}

/// The hosts that a selector matches, as positions in `Vocabulary::hosts`; `None` if they depend
/// on the run.
pub(super) fn static_hosts(selector: &Selector, at: &At<'_>) -> Option<Vec<usize>> {
    let (scenario, numbers) = (at.scenario, &at.vocabulary.hosts);
    let of_role = |role: &str| {
        let hosts = scenario.nodes.hosts();
        (0..hosts.len()).filter(|host| hosts[*host].role.as_deref() == Some(role)).collect()
    };
    match selector {
        Selector::Host(number) => Some(numbers.binary_search(number).into_iter().collect()),
        Selector::Hosts(first, last) => Some(positions(numbers, *first, *last).collect()),
        Selector::All => Some((0..numbers.len().min(scenario.nodes.count() as usize)).collect()),
        Selector::Role(role) => Some(of_role(role)),
        Selector::Named { name, offset: 0 } if scenario.nodes.roles().any(|role| role == name) => {
            Some(of_role(name))
        }
        Selector::Zone(zone) => {
            let members = scenario.zones.get(zone)?.0.iter();
            // Zones hold hosts and roles only, so this does not come back here.
            let plain = members.filter(|member| !matches!(member, Selector::Zone(_)));
            Some(plain.filter_map(|member| static_hosts(member, at)).flatten().collect())
        }
        Selector::Client(_)
        | Selector::Random
        | Selector::Several(_)
        | Selector::Majority
        | Selector::Minority
        | Selector::Rest
        | Selector::Clients
        | Selector::Bound { .. }
        | Selector::Named { .. }
        | Selector::Protocol { .. } => None,
    }
}

/// A range of two times, the lower first.
pub(crate) fn check_range(low: Nanos, high: Nanos, at: &At<'_>) {
    if low > high {
        at.wrong_help(
            format!("{low} is longer than {high}"),
            format!("write [\"{high}\", \"{low}\"]"),
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_means_hosts_that_are_there() {
        assert_eq!(positions(&[1, 2, 5, 6], 2, u32::MAX), 1..4);
        assert_eq!(positions(&[1, 2, 5, 6], 1, 4), 0..2);
    }
}
