//! Checks that a scenario with `"contract": "within"` uses only faults that its protocols tolerate.

use seedbed_interface::FaultClass;

use crate::expect::Contract;
use crate::faults::{Fault, FaultKind};
use crate::selector::Targets;

use super::Cursor;
use super::hosts::static_hosts;

/// With `"contract": "within"`, requires every protocol to tolerate this class of fault.
/// [`check_crashes`] checks the number of crashes.
pub(super) fn check_tolerated(fault_class: Option<FaultClass>, at: &Cursor<'_>) {
    let scenario = at.scenario;
    let is_checked = scenario.contract == Contract::Within;
    let unshielded = fault_class.filter(|fault_class| !scenario.network.shields_from(*fault_class));
    let Some(fault_class) = unshielded.filter(|_| is_checked) else {
        return;
    };
    let hosts = scenario.nodes.count();
    let mut protocols = at.vocabulary.protocols.iter();
    let intolerant = protocols.find(|(name, entry)| {
        let tolerance = entry.tolerance.as_ref().map(|of| (of.0)(scenario.params_of(name), hosts));
        tolerance.is_some_and(|tolerance| !tolerance.tolerates(fault_class))
    });
    if let Some((protocol, _)) = intolerant {
        let help = match fault_class {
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
            | FaultClass::Clocks => {
                "write `\"contract\": \"beyond\"` to check only the properties that survive this \
                 fault"
            }
        };
        let message = format!("`{protocol}` does not tolerate {}", describe(fault_class));
        at.error_with_term(message, help, "contract");
    }
}

/// With `"contract": "within"`, a protocol that needs synchrony must get every message in time.
pub(super) fn check_synchrony(root: &Cursor<'_>) {
    let (scenario, mut protocols) = (root.scenario, root.vocabulary.protocols.iter());
    let synchronous = protocols.find(|(name, entry)| {
        let (params, hosts) = (scenario.params_of(name), scenario.nodes.count());
        entry.tolerance.as_ref().is_some_and(|of| (of.0)(params, hosts).needs_synchrony)
    });
    let Some((protocol, _)) = synchronous.filter(|_| scenario.contract == Contract::Within) else {
        return;
    };
    let fault = scenario.fault_kinds().into_iter().find(|kind| !kind.keeps_synchrony());
    let fault = fault.map(FaultKind::key);
    let is_lossy = scenario.network.loss.is_some_and(|loss| loss.cases() > 0);
    let search = (!scenario.search.is_empty()).then_some("search");
    if let Some(cause) = fault.or(is_lossy.then_some("network.loss")).or(search) {
        let message =
            format!("`{protocol}` needs every message in time, and `{cause}` breaks that");
        let help = "write `\"contract\": \"beyond\"` to see what happens anyway";
        root.key("protocol").error_with_term(message, help, "contract");
    }
}

fn describe(fault_class: FaultClass) -> &'static str {
    match fault_class {
        FaultClass::Crashes => "hosts that are down",
        FaultClass::Amnesia => "hosts that restart with blank disks",
        FaultClass::Disks => "disks that lose acknowledged writes",
        FaultClass::Rot => "bit rot on disks",
        FaultClass::Clocks => "faulty clocks",
        FaultClass::Corruption => "corrupted messages",
        FaultClass::Misdirection => "misdirected messages",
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
fn joins_later(join: &Fault, left: &Fault) -> bool {
    let at = |fault: &Fault| fault.common().and_then(|common| common.at);
    !matches!((at(join), at(left)), (Some(joined), Some(left)) if joined < left)
}

/// With `"contract": "within"`, rejects a scenario that keeps more hosts down than the protocol
/// tolerates.
///
/// A host counts as down if it leaves and never rejoins, or if it stays crashed until the heal. The
/// check ignores hosts that are selected at run time.
pub(super) fn check_crashes(at: &Cursor<'_>) {
    let scenario = at.scenario;
    if scenario.contract == Contract::Beyond {
        return;
    }
    let hosts = scenario.nodes.count();
    let tolerances = at.vocabulary.protocols.iter();
    let tolerances = tolerances.filter_map(|(name, entry)| {
        let tolerance = (entry.tolerance.as_ref()?.0)(scenario.params_of(name), hosts);
        Some((tolerance.crashes as u64, name.clone()))
    });
    let Some((tolerated, protocol)) = tolerances.min() else {
        return;
    };
    let mut faults = scenario.all_faults();
    faults.retain(|(place, _)| at.path.holds(place));
    let crashes_end = faults.iter().any(|(_, fault)| match fault {
        Fault::Restart(_) => true,
        Fault::Heal(heal) => heal.ends(FaultKind::Crash),
        _ => false,
    });
    let joining_after = |left: &Fault| {
        let mut joins = vec![false; at.vocabulary.hosts.len()];
        for (_, fault) in faults.iter().filter(|(_, fault)| joins_later(fault, left)) {
            let Fault::Join(join) = fault else { continue };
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
            Fault::Crash(crash) if crash.duration.is_none() && !crashes_end => {
                let help = "add `for` to restart them, or write `\"contract\": \"beyond\"`";
                (named_members(&crash.select, at), "are down until the heal", help)
            }
            Fault::Leave(leave) => {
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
