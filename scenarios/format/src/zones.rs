//! The role and the zone of each host, and warnings about likely mistakes in `zones`.

use crate::error::{ErrorReport, Errors};
use crate::hosts::{Host, HostSet, Nodes};
use crate::loaded::LoadedScenario;
use crate::path::Path;
use crate::selector::Selector;
use crate::spec::Scenario;

/// The role of hosts that only run a client library, such as Kafka's producers.
const CLIENT_ROLE: &str = "client";
/// A warning names at most this many groups of hosts.
const NAMED_MAX: usize = 8;

/// Hosts with consecutive numbers, and the same role and zone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostGroup {
    /// The number of the first host.
    pub first: u32,
    /// The number of the last host.
    pub last: u32,
    /// The role, if the scenario gives one.
    pub role: Option<String>,
    /// The zone, if the hosts are in one.
    pub zone: Option<String>,
    /// Whether the hosts are spare.
    pub is_spare: bool,
}

impl HostGroup {
    /// The selector that matches these hosts: `n3` or `n3..n5`.
    #[must_use]
    pub fn selector(&self) -> Selector {
        if self.first == self.last {
            Selector::Host(self.first)
        } else {
            Selector::Hosts(self.first, self.last)
        }
    }

    fn is_client(&self) -> bool {
        self.role.as_deref() == Some(CLIENT_ROLE)
    }

    /// Whether `next` starts right after this group, with the same role and zone.
    fn is_continued_by(&self, next: &HostGroup) -> bool {
        self.last + 1 == next.first
            && self.role == next.role
            && self.zone == next.zone
            && self.is_spare == next.is_spare
    }

    /// The hosts with their role: "`n7..n8` (client)".
    fn describe(&self) -> String {
        match &self.role {
            Some(role) => format!("`{}` ({role})", self.selector()),
            None => format!("`{}`", self.selector()),
        }
    }
}

/// All hosts of a valid scenario, spare ones included, in the order of their numbers.
#[must_use]
pub fn host_groups(scenario: &Scenario) -> Vec<HostGroup> {
    let mut hosts = scenario.nodes.hosts();
    let members = hosts.len();
    hosts.extend(scenario.spare_hosts().map(|number| Host { number, role: None }));
    let mut zones = vec![None; hosts.len()];
    for (zone, targets) in &scenario.zones {
        for selector in &targets.0 {
            for position in positions(&scenario.with_host_id(selector), &hosts) {
                zones[position] = Some(zone);
            }
        }
    }
    let mut groups: Vec<HostGroup> = Vec::new();
    for (position, Host { number, role }) in hosts.into_iter().enumerate() {
        let zone = zones[position].cloned();
        let is_spare = position >= members;
        let next = HostGroup { first: number, last: number, role, zone, is_spare };
        match groups.last_mut() {
            Some(group) if group.is_continued_by(&next) => group.last = number,
            _ => groups.push(next),
        }
    }
    groups
}

/// The positions in `hosts` that a member of a zone matches. `hosts` must be sorted by number.
fn positions(selector: &Selector, hosts: &[Host]) -> Vec<usize> {
    let between = |first: u32, last: u32| {
        let start = hosts.partition_point(|host| host.number < first);
        (start..hosts.partition_point(|host| host.number <= last)).collect()
    };
    match selector {
        Selector::Host(number) => between(*number, *number),
        Selector::Hosts(first, last) => between(*first, *last),
        Selector::Named { name, .. } => {
            (0..hosts.len()).filter(|host| hosts[*host].role.as_ref() == Some(name)).collect()
        }
        // Validation allows only clients besides, and those are not hosts.
        _ => Vec::new(),
    }
}

/// Warns of hosts without a zone, and of zones that may name client hosts by mistake.
#[must_use]
pub fn zone_warnings(loaded: &LoadedScenario) -> Vec<ErrorReport> {
    let LoadedScenario { document, scenario, .. } = loaded;
    if scenario.zones.is_empty() {
        return Vec::new();
    }
    let groups = host_groups(scenario);
    let outside: Vec<&HostGroup> = groups.iter().filter(|group| group.zone.is_none()).collect();
    if outside.is_empty() {
        return Vec::new();
    }
    let path = Path::root().key("zones");
    let message = format!("no zone contains {}", list_groups(&outside));
    let help = "add each host to a zone; faults and latencies of zones do not affect other hosts";
    let mut warnings = vec![document.error(&path, message, Some(help.to_owned()))];

    // A client in a zone is fine by itself. But if servers are left out, the author has probably
    // assumed that roles are numbered in the order of the file.
    if has_counted_roles(scenario) && outside.iter().any(|group| !group.is_client()) {
        for group in groups.iter().filter(|group| group.is_client()) {
            let Some(zone) = &group.zone else { continue };
            if scenario.zones[zone].0.iter().any(|member| member.plain_name() == Some(CLIENT_ROLE))
            {
                continue;
            }
            let hosts = group.selector();
            let message = format!("this zone names `{hosts}`, whose role is `{CLIENT_ROLE}`");
            let help = "hosts are numbered role by role, in alphabetical order of the roles";
            warnings.push(document.error(&path.key(zone), message, Some(help.to_owned())));
        }
    }
    Errors::check(warnings).err().map(|warnings| warnings.reports()).unwrap_or_default()
}

fn has_counted_roles(scenario: &Scenario) -> bool {
    let Nodes::Roles(roles) = &scenario.nodes else { return false };
    roles.values().any(|hosts| matches!(hosts, HostSet::Count(_)))
}

fn list_groups(groups: &[&HostGroup]) -> String {
    let named: Vec<String> = groups.iter().take(NAMED_MAX).map(|group| group.describe()).collect();
    let rest = if groups.len() > NAMED_MAX { " and others" } else { "" };
    format!("{}{rest}", named.join(", "))
}
