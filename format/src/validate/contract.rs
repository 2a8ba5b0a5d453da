//! The contract: within it, no fault asks more of a protocol than it says that it tolerates.

use seedbed_terms::Strain;

use crate::expect::Contract;
use crate::faults::Fault;
use crate::selector::Targets;

use super::At;
use super::hosts::static_hosts;

/// Within the contract, a fault is of a sort that every protocol of the scenario tolerates. Of
/// crashes it is counted how many: see [`check_crashes`].
pub(super) fn check_strain(strain: Option<Strain>, at: &At<'_>) {
    let scenario = at.scenario;
    let is_judged = scenario.contract == Contract::Within;
    let unshielded = strain.filter(|strain| !scenario.network.shields_from(*strain));
    let Some(strain) = unshielded.filter(|_| is_judged) else {
        return;
    };
    let hosts = scenario.nodes.count();
    let mut protocols = at.vocabulary.protocols.iter();
    let intolerant = protocols.find(|(_, entry)| {
        entry.tolerance.as_ref().is_some_and(|of| !(of.0)(hosts).tolerates(strain))
    });
    if let Some((protocol, _)) = intolerant {
        let help = match strain {
            Strain::Corruption => {
                "write `\"checksum\": true` in `network`, or `\"contract\": \"beyond\"`"
            }
            Strain::Misdirection => {
                "write `\"addressee\": true` in `network`, or `\"contract\": \"beyond\"`"
            }
            Strain::Crashes | Strain::Amnesia | Strain::Disks | Strain::Rot | Strain::Clocks => {
                "write `\"contract\": \"beyond\"`: only what it promises even then is judged"
            }
        };
        at.wrong_help(format!("`{protocol}` does not tolerate {}", describe(strain)), help);
    }
}

fn describe(strain: Strain) -> &'static str {
    match strain {
        Strain::Crashes => "hosts that are down",
        Strain::Amnesia => "hosts that come back with blank disks",
        Strain::Disks => "disks that lose what they said they have",
        Strain::Rot => "bits that flip on disks",
        Strain::Clocks => "clocks that do not run as clocks should",
        Strain::Corruption => "messages whose bits have flipped",
        Strain::Misdirection => "messages that were for another host",
    }
}

/// Of the hosts that begin the run, those that the targets name whatever happens.
fn named_members(targets: &Targets, at: &At<'_>) -> Vec<usize> {
    let members = at.scenario.nodes.count();
    let named = targets.0.iter().filter_map(|it| static_hosts(it, at)).flatten();
    named.filter(|host| (*host as u64) < members).collect()
}

/// Whether a join may bring a host back that has left: not if the file says that it comes first.
fn joins_later(join: &Fault, left: &Fault) -> bool {
    let at = |fault: &Fault| fault.common().and_then(|common| common.at);
    !matches!((at(join), at(left)), (Some(joined), Some(left)) if joined < left)
}

/// Within the contract, no more hosts may be down for good than the protocol tolerates. Only what
/// the file says outright is looked at: hosts by name that leave and join no more, which no heal
/// brings back, and crashes if nothing in the file ends any before the heal.
pub(super) fn check_crashes(at: &At<'_>) {
    let scenario = at.scenario;
    if scenario.contract == Contract::Beyond {
        return;
    }
    let hosts = scenario.nodes.count();
    let tolerances = at.vocabulary.protocols.iter();
    let tolerances = tolerances.filter_map(|(name, entry)| {
        Some(((entry.tolerance.as_ref()?.0)(hosts).crashes as u64, name.clone()))
    });
    let Some((tolerated, protocol)) = tolerances.min() else {
        return;
    };
    let mut faults = scenario.all_faults();
    faults.retain(|(place, _)| at.path.holds(place));
    let crashes_end = faults.iter().any(|(_, fault)| match fault {
        Fault::Restart(_) => true,
        Fault::Heal(heal) => heal.ends("crash"),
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
                let help = "let them restart with `for`, or write `\"contract\": \"beyond\"`";
                (named_members(&crash.select, at), "are down until the heal", help)
            }
            Fault::Leave(leave) => {
                let mut named = named_members(&leave.select, at);
                let joins = joining_after(fault);
                named.retain(|host| !joins[*host]);
                let help = "let them `join` again, or write `\"contract\": \"beyond\"`";
                (named, "have left, which no heal ends, or are down", help)
            }
            _ => continue,
        };
        for host in named {
            down += u64::from(!std::mem::replace(&mut is_down[host], true));
        }
        if down > tolerated {
            let message = format!(
                "with this, {down} of {hosts} hosts {are}, and `{protocol}` tolerates {tolerated}"
            );
            at.at(place.key(fault.key()).key("select")).wrong_help(message, help);
            return;
        }
    }
}
