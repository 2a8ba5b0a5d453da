//! Checks that a scenario with `"contract": "within"` has only faults and base settings that its
//! protocols tolerate.

use seedbed_interface::{ClockTolerance, FaultClass, Tolerance};

use crate::expect::ContractMode;
use crate::faults::{FaultKind, FaultSpec};
use crate::latency::Latency;
use crate::network::LinkSettings;
use crate::selector::Targets;
use crate::units::Nanos;

use super::Cursor;
use super::hosts::static_hosts;

const SEE_WHAT_HAPPENS: &str = "write `\"contract\": \"beyond\"` to see what happens anyway";

/// The tolerances that the scenario must respect, each with the name of its protocol. A protocol
/// has several if `hosts` or faults change its options.
fn tolerances<'a>(at: &Cursor<'a>) -> &'a [(String, Tolerance)] {
    let (scenario, vocabulary) = (at.scenario, at.vocabulary);
    if scenario.contract == ContractMode::Beyond {
        return &[];
    }
    vocabulary.tolerances.get_or_init(|| {
        let mut all = Vec::new();
        for (name, entry) in &vocabulary.protocols {
            let Some(tolerance_of) = &entry.tolerance else { continue };
            for params in scenario.params_variants(name) {
                all.push((name.clone(), (tolerance_of.0)(&params, scenario.nodes.count())));
            }
        }
        all
    })
}

/// Requires every protocol to tolerate these classes of fault. Reports only the first that it does
/// not tolerate. [`check_crashes`] checks the number of crashes.
pub(super) fn check_tolerated(
    fault_classes: impl IntoIterator<Item = FaultClass>,
    at: &Cursor<'_>,
) {
    for fault_class in fault_classes {
        if at.scenario.network.shields_from(fault_class) {
            continue;
        }
        let mut all = tolerances(at).iter();
        if let Some((protocol, tolerance)) = all.find(|(_, own)| !own.tolerates(fault_class)) {
            let fault = describe(fault_class, tolerance);
            let message = format!("`{protocol}` does not tolerate {fault}");
            return at.error_with_term(message, help_for(fault_class), "contract");
        }
    }
}

/// Whether the fault erases disks, but only those of roles that every protocol can replace.
pub(super) fn erases_only_replaceable_hosts(fault: &FaultSpec, at: &Cursor<'_>) -> bool {
    let Some(targets) = fault.erased_hosts() else { return false };
    let members = at.scenario.nodes.hosts();
    let is_replaceable = |host: &usize| {
        let role = members.get(*host).and_then(|member| member.role.as_deref());
        role.is_some_and(|role| tolerances(at).iter().all(|(_, own)| own.can_replace(role)))
    };
    let mut selected = targets.0.iter().map(|selector| static_hosts(selector, at));
    selected.all(|hosts| hosts.is_some_and(|hosts| hosts.iter().all(is_replaceable)))
}

/// A step that moves timers breaks every assumption about time. Most protocols make none, but a new
/// one has not said so yet. Beyond the contract, its invariants would go unchecked.
pub(super) fn check_moved_timers(help: &str, at: &Cursor<'_>) {
    let mut all = tolerances(at).iter();
    if let Some((protocol, _)) = all.find(|(_, own)| !own.tolerates(FaultClass::FROZEN_CLOCKS)) {
        let message = format!("`{protocol}` does not tolerate timers that fire at any time");
        at.error_with_term(message, help, "contract");
    }
}

/// Requires that no protocol excludes this kind of fault.
pub(super) fn check_not_excluded(kind: FaultKind, at: &Cursor<'_>) {
    let Some(random) = kind.traits().random else { return };
    let mut all = tolerances(at).iter();
    if let Some((protocol, _)) = all.find(|(_, tolerance)| tolerance.excluded.contains(&random)) {
        let message = format!("`{protocol}` does not tolerate the fault `{kind}`");
        at.error_with_term(message, SEE_WHAT_HAPPENS, "contract");
    }
}

/// A protocol that needs synchrony must get every message in time.
pub(super) fn check_synchrony(root: &Cursor<'_>) {
    let scenario = root.scenario;
    let limits = tolerances(root).iter().filter_map(|(name, own)| Some((own.delay_max?, name)));
    let Some((delay_max, protocol)) = limits.min() else { return };
    let fault = scenario.fault_kinds().into_iter().find(|kind| !kind.traits().keeps_synchrony);
    let fault = fault.map(FaultKind::key);
    let is_lossy = scenario.network.loss.is_some_and(|loss| loss.cases() > 0);
    let is_lossy_link = |link: &LinkSettings| link.loss.is_some_and(|loss| loss.cases() > 0);
    let link = scenario.network.links.iter().any(is_lossy_link).then_some("network.links[].loss");
    let search = (!scenario.search.is_empty()).then_some("search");
    if let Some(cause) = fault.or(is_lossy.then_some("network.loss")).or(link).or(search) {
        let message =
            format!("`{protocol}` needs every message in time, and `{cause}` breaks that");
        return root.key("protocol").error_with_term(message, SEE_WHAT_HAPPENS, "contract");
    }

    let delay_max = Nanos(u64::try_from(delay_max.as_nanos()).unwrap_or(u64::MAX));
    for (longest_ns, at) in longest_delays(root) {
        if longest_ns.is_none_or(|longest_ns| longest_ns > delay_max.0) {
            let message = format!(
                "with these options, `{protocol}` tolerates delays of up to {delay_max}, but this \
                 can take longer"
            );
            at.error_with_term(message, SEE_WHAT_HAPPENS, "contract");
        }
    }
}

/// The longest delay of each setting of links and disks, in nanoseconds. `None` means unbounded.
fn longest_delays<'a>(root: &Cursor<'a>) -> Vec<(Option<u64>, Cursor<'a>)> {
    let longest = |latency: &Latency| latency.distribution().max_ns();
    let (network, at) = (&root.scenario.network, root.key("network"));
    let mut links = vec![(network.link(), root.key("network"))];
    links.extend(at.key("links").each(&network.links).map(|(link, at)| (link.link(), at)));

    let mut delays = Vec::new();
    for (link, at) in links {
        let jitter_ns = link.jitter.or(network.jitter).unwrap_or_default().0;
        let latency_ns = link.latency.or(network.latency.as_ref()).map_or(Some(0), longest);
        let key = if link.latency.is_some() { "latency" } else { "jitter" };
        if link.latency.is_some() || link.jitter.is_some() {
            delays.push((latency_ns.map(|ns| ns.saturating_add(jitter_ns)), at.key(key)));
        }
        if link.reorder.is_some_and(|chance| chance.cases() > 0) {
            // By default, a message is held back for up to eight times the mean latency.
            let held_ns =
                link.reorder_by.map_or(latency_ns.map(|ns| ns.saturating_mul(8)), longest);
            delays.push((held_ns, at.key("reorder")));
        }
    }
    for (from, latencies) in &network.zones {
        for (to, latency) in latencies {
            delays.push((longest(latency), at.key("zones").key(from).key(to)));
        }
    }
    for (host, at) in root.key("hosts").each(&root.scenario.hosts) {
        if let Some(latency) = host.disk.as_ref().and_then(|disk| disk.latency.as_ref()) {
            delays.push((longest(latency), at.key("disk").key("latency")));
        }
    }
    delays
}

fn describe(fault_class: FaultClass, tolerance: &Tolerance) -> String {
    let text = match fault_class {
        FaultClass::Crashes => "hosts that are down",
        FaultClass::Amnesia if !tolerance.replaceable_roles.is_empty() => {
            let roles = tolerance.replaceable_roles.join("` or `");
            return format!(
                "blank disks, unless `select` names only hosts with the role `{roles}`"
            );
        }
        FaultClass::Amnesia => "hosts that restart with blank disks",
        FaultClass::Disks => "disks that lose acknowledged writes",
        FaultClass::Rot => "bit rot on disks",
        FaultClass::WallClock => "wrong wall clocks",
        FaultClass::Drift { ppm: ClockTolerance::FROZEN_PPM } => "clocks that stop",
        FaultClass::Drift { ppm } => {
            let limit = tolerance.clocks.drift_ppm;
            return format!(
                "a clock drift of {ppm}ppm: with these options, its limit is {limit}ppm"
            );
        }
        FaultClass::Corruption => "corrupted messages",
        FaultClass::Misdirection => "misdirected messages",
    };
    text.to_owned()
}

fn help_for(fault_class: FaultClass) -> &'static str {
    match fault_class {
        FaultClass::Corruption => {
            "write `\"checksum\": true` in `network`, or `\"contract\": \"beyond\"`"
        }
        FaultClass::Misdirection => {
            "write `\"addressee\": true` in `network`, or `\"contract\": \"beyond\"`"
        }
        FaultClass::Crashes
        | FaultClass::Amnesia
        | FaultClass::Disks
        | FaultClass::Rot
        | FaultClass::WallClock
        | FaultClass::Drift { .. } => {
            "write `\"contract\": \"beyond\"` to check only the properties that survive this fault"
        }
    }
}

/// The non-spare hosts that the targets match in every run.
fn named_members(targets: &Targets, at: &Cursor<'_>) -> Vec<usize> {
    let members = at.scenario.nodes.count();
    let named = targets.0.iter().filter_map(|target| static_hosts(target, at)).flatten();
    named.filter(|host| (*host as u64) < members).collect()
}

/// Whether the first fault can fire after the second. False only if both have fixed times and the
/// first is earlier.
fn joins_later(join: &FaultSpec, left: &FaultSpec) -> bool {
    let at = |fault: &FaultSpec| fault.common().and_then(|common| common.at);
    !matches!((at(join), at(left)), (Some(joined), Some(left)) if joined < left)
}

/// With `"contract": "within"`, rejects a scenario that keeps more hosts down than the protocol
/// tolerates.
///
/// A host counts as down if it leaves and never rejoins, or if it stays crashed until the heal. The
/// check ignores hosts that are selected at run time.
pub(super) fn check_crashes(at: &Cursor<'_>) {
    let scenario = at.scenario;
    let hosts = scenario.nodes.count();
    let limits = tolerances(at).iter().map(|(name, tolerance)| (tolerance.crashes as u64, name));
    let Some((tolerated, protocol)) = limits.min() else {
        return;
    };
    let mut faults = scenario.all_faults();
    faults.retain(|(place, _)| at.path.holds(place));
    let crashes_end = faults.iter().any(|(_, fault)| match fault {
        FaultSpec::Restart(_) => true,
        FaultSpec::Heal(heal) => heal.ends(FaultKind::Crash),
        _ => false,
    });
    let joining_after = |left: &FaultSpec| {
        let mut joins = vec![false; at.vocabulary.hosts.len()];
        for (_, fault) in faults.iter().filter(|(_, fault)| joins_later(fault, left)) {
            let FaultSpec::Join(join) = fault else { continue };
            for selector in &join.select.0 {
                match static_hosts(selector, at) {
                    Some(named) => named.into_iter().for_each(|host| joins[host] = true),
                    // A selector that depends on the run may match any host.
                    None => joins.fill(true),
                }
            }
        }
        joins
    };
    let (mut is_down, mut down) = (vec![false; at.vocabulary.hosts.len()], 0);
    for (place, fault) in &faults {
        let (named, are, help) = match fault {
            FaultSpec::Crash(crash) if crash.duration.is_none() && !crashes_end => {
                let help = "add `for` to restart them, or write `\"contract\": \"beyond\"`";
                (named_members(&crash.select, at), "are down until the heal", help)
            }
            FaultSpec::Leave(leave) => {
                let mut named = named_members(&leave.select, at);
                let joins = joining_after(fault);
                named.retain(|host| !joins[*host]);
                let help = "add a later `join`, or write `\"contract\": \"beyond\"`";
                (named, "are down or have left permanently", help)
            }
            _ => continue,
        };
        for host in named {
            down += u64::from(!std::mem::replace(&mut is_down[host], true));
        }
        if down > tolerated {
            let message = format!(
                "after this fault, {down} of {hosts} hosts {are}, but `{protocol}` tolerates \
                 {tolerated}"
            );
            at.at(place.key(fault.key()).key("select")).error_with_term(message, help, "contract");
            return;
        }
    }
}
