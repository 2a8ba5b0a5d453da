//! Removes hosts.
//!
//! The same faults are harder to survive in a smaller cluster. So each role keeps a majority of
//! hosts that never crash, and a cluster that loses data keeps all its hosts.

use std::collections::BTreeSet;

use seedbed_interface::FaultClass;
use serde_json::{Value, json};

use super::values::counts_below;
use super::{Case, losses};
use crate::failure::edit::{chunks, entries, top, value_at, with};
use crate::format::{ContractMode, FaultKind, FaultSpec, Host, SampleSize, Selector};

/// Larger clusters shrink only by count, because a list of their names would be too long.
const NAMED_MAX: usize = 50;

/// Proposes smaller clusters: first by count, and then by name.
pub(super) fn fewer_hosts(case: &Case) -> Vec<Value> {
    // Named hosts are not interchangeable, and programs look each other up by name.
    if !case.parsed.names.is_empty() {
        return Vec::new();
    }
    // If clients are stuck even without faults, the control run cannot reveal a missing host.
    if !case.control.is_live || needs_all_hosts(case) {
        return Vec::new();
    }
    let hosts = case.parsed.nodes.hosts();
    let roles: BTreeSet<&Option<String>> = hosts.iter().map(|host| &host.role).collect();
    let names_hosts = names_a_host(&case.scenario);
    let mut proposed = Vec::new();
    for role in roles {
        let group: Vec<&Host> = hosts.iter().filter(|host| host.role == *role).collect();
        let least = hosts_needed(case, &group);
        let place = role.as_ref().map_or(top("nodes"), |role| top("nodes").key(role));
        // A smaller role renumbers the later roles, so that a name would mean another host.
        let is_counted = place.find(&case.scenario).is_some_and(Value::is_number);
        if is_counted && (role.is_none() || !names_hosts) {
            let counts = counts_below(group.len() as f64).filter(|count| *count >= least as u64);
            proposed.extend(counts.map(|count| with(&case.scenario, &place, json!(count))));
        }
        if names_hosts && hosts.len() <= NAMED_MAX {
            let ranges = chunks(group.len()).filter(|range| group.len() - range.len() >= least);
            proposed.extend(ranges.map(|range| without_hosts(case, &hosts, &group[range])));
        }
    }
    proposed
}

/// Whether the guarantees may depend on the number of copies, or on their placement.
fn needs_all_hosts(case: &Case) -> bool {
    let scenario = &case.parsed;
    let loses_data = scenario.fault_classes().iter().any(|fault_class| {
        matches!(fault_class, FaultClass::Amnesia | FaultClass::Disks | FaultClass::Rot)
    });
    let changes_members = scenario.spare > 0 || scenario.fault_kinds().contains(&FaultKind::Leave);
    let is_placed = !scenario.zones.is_empty();
    let is_strained = case.has_lasting_faults() || scenario.contract == ContractMode::Beyond;
    // A protocol that never retransmits relies on other hosts to make up for random loss.
    let is_lossy = case.record.messages.lost > losses::count(&case.parsed) as u64;
    let needs_other_paths = is_lossy && !case.is_invariant;
    loses_data || changes_members || is_placed || is_strained || needs_other_paths
}

/// The smallest size of a role, given all its hosts.
fn hosts_needed(case: &Case, group: &[&Host]) -> usize {
    let mut down = crashed(case, group);
    let is_cluster = group.len() as u64 == case.parsed.nodes.count();
    if is_cluster && !case.parsed.all_faults().is_empty() {
        // A pause or a partition also takes a host out.
        down = down.max(1);
    }
    if !case.is_invariant {
        // Each lost message may cost the path through one host.
        down += losses::count(&case.parsed);
    }
    down.saturating_mul(2).saturating_add(1)
}

/// The most hosts of `group` that explicit crashes can take down at once. `random` needs no count,
/// because it stays within the tolerance of any cluster.
pub(super) fn crashed(case: &Case, group: &[&Host]) -> usize {
    let mut named = BTreeSet::new();
    let mut widest = 0;
    for (_, fault) in case.parsed.all_faults() {
        let FaultSpec::Crash(crash) = fault else { continue };
        let mut chosen = 0;
        for selector in &crash.select.0 {
            match selector {
                Selector::Host(number) => named.extend([*number]),
                Selector::Hosts(first, last) => named.extend(*first..=*last),
                Selector::Random | Selector::Bound { .. } => chosen += 1,
                Selector::Named { name, .. } if name == "leader" => chosen += 1,
                Selector::Several(_, SampleSize::Count(count)) => chosen += *count as usize,
                _ => chosen += group.len(),
            }
        }
        widest = widest.max(chosen);
    }
    // A selector that depends on the run may choose other hosts each time that it fires.
    let firings = case.record.faults.get(FaultKind::Crash.key()).map_or(1, |count| *count as usize);
    let named = group.iter().filter(|host| named.contains(&host.number)).count();
    named + widest * firings
}

/// Whether any text in `value` is a host name or a range of hosts.
fn names_a_host(value: &Value) -> bool {
    match value {
        Value::String(text) => text
            .strip_prefix('n')
            .is_some_and(|rest| rest.starts_with(|letter: char| letter.is_ascii_digit())),
        Value::Array(items) => items.iter().any(names_a_host),
        Value::Object(fields) => fields.values().any(names_a_host),
        _ => false,
    }
}

/// Lists the remaining hosts by name, and removes the others from the targets of faults.
fn without_hosts(case: &Case, hosts: &[Host], removed: &[&Host]) -> Value {
    let name = |host: &Host| json!(format!("n{}", host.number));
    let mut nodes = Value::Null;
    for host in hosts.iter().filter(|host| !removed.contains(host)) {
        let list = match &host.role {
            Some(role) => &mut nodes[role],
            None => &mut nodes,
        };
        match list {
            Value::Array(names) => names.push(name(host)),
            _ => *list = json!([name(host)]),
        }
    }
    let kept = hosts.len() - removed.len();
    if nodes == Value::from_iter((1..=kept).map(|number| format!("n{number}"))) {
        nodes = json!(kept);
    }
    let names: Vec<Value> = removed.iter().copied().map(name).collect();
    let mut scenario = with(&case.scenario, &top("nodes"), nodes);
    for fault in entries(&case.parsed).iter().filter(|entry| entry.is_fault()) {
        remove_names(value_at(&mut scenario, &fault.inside()), &names);
    }
    scenario
}

/// Removes `names` from all lists in `value` that have other items too.
fn remove_names(value: &mut Value, names: &[Value]) {
    match value {
        Value::Array(items) => {
            if items.iter().any(|item| !names.contains(item)) {
                items.retain(|item| !names.contains(item));
            }
            for item in items {
                remove_names(item, names);
            }
        }
        Value::Object(fields) => {
            for field in fields.values_mut() {
                remove_names(field, names);
            }
        }
        _ => {}
    }
}
