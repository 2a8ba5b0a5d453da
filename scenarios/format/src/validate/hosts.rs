//! Validates hosts, roles and zones. A host has at most one role and one zone.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use serde_json::Value;

use crate::catalog::Entry;
use crate::host_names::NamedHost;
use crate::hosts::{ClockSettings, DiskSettings, HOSTS_MAX, HostSet, Nodes, PAIRWISE_HOSTS_MAX};
use crate::names::list_names;
use crate::selector::Selector;
use crate::units::{Nanos, Size};

use super::Cursor;
use super::contract::check_tolerated;
use super::network::check_latency;

/// The kernel numbers zones with 16 bits.
const ZONES_MAX: usize = 65_535;

pub(super) fn check(root: &Cursor<'_>) {
    check_nodes(&root.key("nodes"));
    check_names(&root.key("names"));
    check_zones(&root.key("zones"));
    for (host, at) in root.key("hosts").each(&root.scenario.hosts) {
        if let Some(disk) = &host.disk {
            let at = at.key("disk");
            if let Some(latency) = &disk.latency {
                check_latency(latency, &at.key("latency"));
            }
            at.key("capacity")
                .error_if(disk.capacity == Some(Size(0)), "`capacity` must be greater than 0");
            if *disk == DiskSettings::default() {
                let help = "write `latency`, `throughput` or `capacity`";
                at.error_with_help("`disk` is empty", help);
            }
        }
        for (key, fault_class) in host.clock.iter().flat_map(ClockSettings::fault_classes) {
            check_tolerated([fault_class], &at.key("clock").key(key));
        }
        if let Some(uncertainty) = host.clock.as_ref().and_then(|clock| clock.uncertainty) {
            let at = at.key("clock").key("uncertainty");
            let always = uncertainty.poll == Nanos::ZERO;
            at.key("poll").error_if(always, "`poll` must be greater than 0");
            let is_bound = (0..1_000_000).contains(&uncertainty.drift_bound.ppm);
            let message = "`drift_bound` must be from 0ppm to 999999ppm";
            at.key("drift_bound").error_if(!is_bound, message);
        }
        let is_object = host.params.as_ref().is_none_or(Value::is_object);
        at.key("params").error_if(!is_object, "expected an object");
    }
}

fn check_nodes(at: &Cursor<'_>) {
    let scenario = at.scenario;
    let count = scenario.nodes.count();
    if count == 0 {
        return at.error_with_help("there are no hosts", "write at least 1");
    }
    if count + u64::from(scenario.spare) > u64::from(HOSTS_MAX) {
        let message = format!("too many hosts: {count} plus {} spare", scenario.spare);
        return at.error_with_help(message, format!("the maximum is {HOSTS_MAX}"));
    }
    let Nodes::Roles(roles) = &scenario.nodes else {
        let mut protocols = at.vocabulary.protocols.iter();
        // Hosts without a role have the role `node`.
        let needs_roles = |roles: &[Entry]| roles.first().is_some_and(|role| role.name != "node");
        if let Some((name, entry)) = protocols.find(|(_, entry)| needs_roles(&entry.roles)) {
            let roles: Vec<&str> = entry.roles.iter().map(|role| role.name.as_str()).collect();
            let help = format!(
                "write an object that maps roles to host counts; the roles are {}",
                list_names(&roles)
            );
            at.error_with_help(format!("protocol `{name}` requires host roles"), help);
        } else {
            check_role_counts(&|role| if role == "node" { count } else { 0 }, at);
        }
        return;
    };
    for (role, set) in roles {
        if set.count() == 0 {
            at.key(role).error(format!("role `{role}` has no hosts"));
        }
        check_role(role, &at.key(role));
    }
    let count_of = |role: &str| roles.get(role).map_or(0, HostSet::count);
    check_role_counts(&count_of, at);
    let is_counted = |set: &HostSet| matches!(set, HostSet::Count(_));
    if roles.values().any(is_counted) && !roles.values().all(is_counted) {
        let help = "use counts for all roles, or host names for all roles";
        return at.error_with_help("roles cannot mix host counts and host names", help);
    }
    // Hosts given as a count get distinct numbers. Only hosts listed by name can collide.
    let mut role_of: BTreeMap<u32, &str> = BTreeMap::new();
    for (role, set) in roles {
        let HostSet::Names(numbers) = set else { continue };
        for (number, at) in at.key(role).each(numbers) {
            if let Some(earlier) = role_of.insert(*number, role) {
                at.error(format!("`n{number}` already has the role `{earlier}`"));
            }
        }
    }
}

fn check_names(at: &Cursor<'_>) {
    let mut seen = BTreeSet::new();
    for (number, (NamedHost { name, .. }, at)) in (1..).zip(at.each(&at.scenario.names)) {
        if !at.vocabulary.has_host(number) {
            let message = format!("`{name}` would name the host `n{number}`, which does not exist");
            at.error_with_help(message, "add a host to `nodes`, or remove the name");
        } else if !seen.insert(name.to_ascii_lowercase()) {
            let help = "names must differ in more than case; only an alias can be shared";
            at.error_with_help(format!("two hosts have the name `{name}`"), help);
        } else if at.vocabulary.has_zone(name) {
            at.error(format!("invalid host name `{name}`: it is already a zone"));
        }
    }
}

/// Checks that each protocol has the hosts that it needs.
fn check_role_counts(count_of: &dyn Fn(&str) -> u64, at: &Cursor<'_>) {
    for (name, entry) in &at.vocabulary.protocols {
        if let Some(role) =
            entry.roles.first().filter(|role| role.name == "node" && count_of("node") == 0)
        {
            at.error_with_help(
                "no host has the role `node`",
                format!("add one: it {}", role.about),
            );
        }
        let check = entry.check_roles.as_ref();
        let problem = check.and_then(|check| (check.0)(at.scenario.params_of(name), count_of));
        if let Some(problem) = problem {
            at.error(problem);
        }
    }
}

fn check_role(role: &str, at: &Cursor<'_>) {
    let roles = &at.vocabulary.roles;
    if !at.vocabulary.is_complete || roles.contains(&role) {
        return;
    }
    let owner = at.vocabulary.owner();
    if roles.is_empty() {
        let message = format!("hosts of {owner} have no roles");
        at.key_error(message, Some("write a number of hosts"));
    } else {
        at.unknown_key(format!("{owner} has no host role `{role}`"), role, roles.iter().copied());
    }
}

fn check_zones(at: &Cursor<'_>) {
    let scenario = at.scenario;
    if scenario.zones.len() > ZONES_MAX {
        let message =
            format!("too many zones: {}; the maximum is {ZONES_MAX}", scenario.zones.len());
        return at.key_error(message, Some("put more hosts into each zone"));
    }
    let mut zone_of = vec![None; at.vocabulary.hosts.len()];
    let mut clients: Vec<(&Selector, &String)> = Vec::new();
    for (zone, targets) in &scenario.zones {
        let at = at.key(zone);
        if !matches!(Selector::parse(zone), Ok(Selector::Named { offset: 0, .. })) {
            at.key_error(
                format!("invalid zone name `{zone}`: use a word that is not a built-in selector"),
                None,
            );
        }
        let is_role = scenario.nodes.roles().any(|role| role == zone);
        if is_role || at.vocabulary.selectors.contains(&zone.as_str()) {
            let what = if is_role { "a host role" } else { "a selector of the protocol" };
            at.key_error(format!("invalid zone name `{zone}`: it is already {what}"), None);
        }
        if targets.0.is_empty() {
            at.error(format!("zone `{zone}` has no hosts"));
        }
        // Skip nested zones, because `selectors.rs` already reports them as errors.
        let members = at.each(&targets.0).filter(|(member, _)| !scenario.is_zone(member));
        for (selector, at) in members {
            if matches!(selector, Selector::Client(_) | Selector::Clients) {
                let is_shared =
                    |other| other == selector || [other, selector].contains(&&Selector::Clients);
                let found =
                    clients.iter().find(|(client, other)| *other != zone && is_shared(*client));
                if let Some((earlier, other)) = found {
                    at.error(format!("`{earlier}` is already in zone `{other}`"));
                }
                clients.push((selector, zone));
            }
            let mut overlap = None;
            for host in static_hosts(selector, &at).unwrap_or_default() {
                if let Some(earlier) = zone_of[host].replace(zone).filter(|known| *known != zone) {
                    overlap.get_or_insert((at.vocabulary.hosts[host], earlier));
                }
            }
            if let Some((number, earlier)) = overlap {
                at.error(format!("`n{number}` is already in zone `{earlier}`"));
            }
        }
    }
}

/// Refuses a setting that lists every pair of hosts, if there are too many hosts.
pub(crate) fn check_pairwise(key: &str, help: &str, at: &Cursor<'_>) {
    let hosts = at.scenario.nodes.count();
    if hosts > PAIRWISE_HOSTS_MAX {
        let message = format!(
            "`{key}` allows at most {PAIRWISE_HOSTS_MAX} hosts, but the scenario has {hosts}"
        );
        at.error_with_help(message, help);
    }
}

/// The positions of the numbers `first..=last` in a sorted list.
fn positions(numbers: &[u32], first: u32, last: u32) -> Range<usize> {
    numbers.partition_point(|number| *number < first)
        ..numbers.partition_point(|number| *number <= last)
}

/// The hosts that a selector matches, as positions in `Vocabulary::hosts`; `None` if they depend
/// on the run.
pub(super) fn static_hosts(selector: &Selector, at: &Cursor<'_>) -> Option<Vec<usize>> {
    let (scenario, numbers) = (at.scenario, &at.vocabulary.hosts);
    let of_role = |role: &str| {
        let hosts = scenario.nodes.hosts();
        (0..hosts.len()).filter(|host| hosts[*host].role.as_deref() == Some(role)).collect()
    };
    match &*scenario.with_host_id(selector) {
        Selector::Host(number) => Some(numbers.binary_search(number).into_iter().collect()),
        Selector::Hosts(first, last) => Some(positions(numbers, *first, *last).collect()),
        Selector::All => Some((0..numbers.len().min(scenario.nodes.count() as usize)).collect()),
        Selector::Named { name, offset: 0 } if scenario.nodes.roles().any(|role| role == name) => {
            Some(of_role(name))
        }
        Selector::Named { name: zone, offset: 0 } => {
            let members = scenario.zones.get(zone)?.0.iter();
            // Skipping nested zones bounds the recursion.
            let plain = members.filter(|member| !scenario.is_zone(member));
            Some(plain.filter_map(|member| static_hosts(member, at)).flatten().collect())
        }
        Selector::Client(_)
        | Selector::HostName(_)
        | Selector::Random
        | Selector::Several(..)
        | Selector::Majority
        | Selector::Minority
        | Selector::Rest
        | Selector::Clients
        | Selector::Bound { .. }
        | Selector::Named { .. } => None,
    }
}

/// Requires `low <= high`.
pub(crate) fn check_range(low: Nanos, high: Nanos, at: &Cursor<'_>) {
    if low > high {
        at.error_with_help(
            format!("the minimum {low} is above the maximum {high}"),
            format!("write [\"{high}\", \"{low}\"]"),
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_matches_only_existing_hosts() {
        assert_eq!(positions(&[1, 2, 5, 6], 2, u32::MAX), 1..4);
        assert_eq!(positions(&[1, 2, 5, 6], 1, 4), 0..2);
    }
}
