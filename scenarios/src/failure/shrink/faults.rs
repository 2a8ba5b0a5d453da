//! Removes faults, narrows them, and makes random ones explicit.
//!
//! No fault gets longer or hits more. Each keeps its `for` and its repair, such as a `restart`.

use serde::Deserialize;
use serde_json::{Value, json};

use super::Case;
use crate::failure::edit::{
    Entry, body_of, chunks, entries, items, shorter_lists, top, with, without,
};
use crate::format::{Every, Fault, FaultKind, Nanos, Path, Selector, StepKind};
use crate::run::Decision;

/// The maximum number of firings into which a repeated fault is unrolled.
const FIRINGS_MAX: u64 = 30;

/// Whether a fault configures the cluster: it changes `params`, or adds a spare host.
pub(super) fn is_setup(entry: &Entry<'_>, scenario: &Value) -> bool {
    let adds_host = entry.is(FaultKind::Join) && scenario["spare"].as_u64().unwrap_or(0) > 0;
    adds_host || (entry.is_fault() && entry.body.get("params").is_some())
}

/// Whether a fault takes part in a change of `params`. A later change may be safe only after an
/// earlier one, so these faults all stay.
fn changes_params(entry: &Entry<'_>, all: &[Entry<'_>]) -> bool {
    let has_params = |entry: &Entry<'_>| entry.is_fault() && entry.body.get("params").is_some();
    let is_restart_with_params =
        |other: &Entry<'_>| other.is(FaultKind::Restart) && has_params(other);
    let stops_host = entry
        .fault()
        .is_some_and(|kind| kind.ended_by().contains(&FaultKind::Restart) && !kind.is_composite());
    has_params(entry) || (stops_host && all.iter().any(is_restart_with_params))
}

/// Whether the entries at `places` can go without making any other fault last longer.
pub(super) fn can_remove(all: &[Entry<'_>], places: &[Path]) -> bool {
    let is_removed = |entry: &&Entry<'_>| places.iter().any(|place| entry.is_within(place));
    let (removed, kept): (Vec<&Entry<'_>>, Vec<&Entry<'_>>) = all.iter().partition(is_removed);
    let is_needed = |entry: &&Entry<'_>| {
        changes_params(entry, all)
            || matches!(entry.kind, StepKind::Reconnect | StepKind::ReleaseTimers)
            || (entry.is_repair() && kept.iter().any(|fault| may_end(entry, fault, &kept)))
    };
    !removed.iter().any(is_needed)
}

/// Whether `repair` may end `fault` in some run. `kept` has all entries that stay.
fn may_end(repair: &Entry<'_>, fault: &Entry<'_>, kept: &[&Entry<'_>]) -> bool {
    let repairs = fault.fault().map_or(&[][..], FaultKind::ended_by);
    if repair.is(FaultKind::Join) {
        // A new host makes every fault easier to survive.
        return !repairs.is_empty();
    }
    if !repairs.iter().any(|kind| repair.is(*kind)) {
        return false;
    }
    let host = |entry: &Entry<'_>| match Selector::deserialize(&entry.body["select"]) {
        Ok(Selector::Host(number)) => Some(number),
        _ => None,
    };
    if repair.is(FaultKind::Restart) && host(repair).zip(host(fault)).is_some_and(|(a, b)| a != b) {
        return false;
    }
    if let Some((start, end)) = fault.index_in("script").zip(repair.index_in("script")) {
        let heals_between = |entry: &&Entry<'_>| {
            let is_between = entry.index_in("script").is_some_and(|at| start < at && at < end);
            is_between && entry.is(FaultKind::Heal) && *entry.body == json!({})
        };
        let is_healed = repairs.contains(&FaultKind::Heal) && kept.iter().any(heals_between);
        return start < end && !is_healed;
    }
    fault.time("at").zip(repair.time("at")).is_none_or(|(start, end)| start <= end)
}

/// The faults that shrinking may change.
fn changeable<'a, 'b>(case: &Case, all: &'b [Entry<'a>]) -> Vec<&'b Entry<'a>> {
    // A correct protocol may overcome a lasting fault only with the help of another fault, such as
    // a partition that forces an election.
    if case.has_lasting_faults() {
        return Vec::new();
    }
    // An assertion describes what follows from the steps before it.
    let fails_in_script = case.fails_in_script();
    let is_fixed = |entry: &Entry<'_>| fails_in_script && entry.is_in_script();
    let is_free = |entry: &&Entry<'_>| !is_fixed(entry) && !changes_params(entry, all);
    all.iter().filter(|entry| entry.is_fault()).filter(is_free).collect()
}

/// Removes faults from `faults`, from sequences and from the script.
pub(super) fn fewer_faults(case: &Case) -> Vec<Value> {
    let all = entries(&case.scenario);
    let faults = changeable(case, &all);
    let places: Vec<Path> = faults.iter().map(|entry| entry.place.clone()).collect();
    let removals = chunks(places.len()).map(|range| &places[range]);
    let removals = removals.filter(|places| can_remove(&all, places));
    removals.map(|places| without(&case.scenario, places)).collect()
}

/// Restricts a fault to fewer hosts, message kinds or ports, or removes its name or new address.
pub(super) fn narrower_faults(case: &Case) -> Vec<Value> {
    let all = entries(&case.scenario);
    let mut proposed = Vec::new();
    for fault in changeable(case, &all) {
        for field in ["name", "address"] {
            if fault.body.get(field).is_some() {
                proposed.push(without(&case.scenario, &[fault.inside().key(field)]));
            }
        }
        for &field in fault.fault().map_or(&[][..], narrowable_lists) {
            // A missing list means "all", so one item stays.
            let list = fault.inside().key(field);
            proposed.extend(shorter_lists(&case.scenario, &list, 1));
        }
    }
    proposed
}

/// The fields of a fault that may be lists, and with fewer items make the fault milder.
fn narrowable_lists(kind: FaultKind) -> &'static [&'static str] {
    use FaultKind as K;
    match kind {
        // With fewer targets, a repair would end less, and `random` would hit the rest more often.
        K::Heal | K::Restart | K::Unclog | K::Join | K::Random => &[],
        K::Sequence | K::PartialPartition | K::Timer | K::Priorities => &[],
        K::PortPartition | K::NewAddress => &[],
        K::Partition
        | K::Clog
        | K::Loss
        | K::Duplicate
        | K::Reorder
        | K::Delay
        | K::Corrupt
        | K::Misdirect
        | K::Bandwidth
        | K::Reset
        | K::Message => &["select", "from", "to", "kinds", "ports"],
        K::SwizzleClog
        | K::Crash
        | K::Pause
        | K::Slow
        | K::Leave
        | K::RollingRestart
        | K::ClockStep
        | K::ClockDrift
        | K::ClockStrobe
        | K::ClockFreeze
        | K::LostWrites
        | K::TornWrites
        | K::MisdirectedWrites
        | K::BitRot
        | K::ReadErrors
        | K::WriteErrors
        | K::FailedSync
        | K::DiskFull
        | K::DiskSlow
        | K::DiskStuck
        | K::DnsErrors
        | K::DnsSlow => &["select"],
    }
}

/// The numbers of the faults that one `random` entry injected.
fn injected(case: &Case, fault: usize) -> Vec<u32> {
    let decisions = case.decisions.iter().filter(|decision| decision.fault == fault);
    decisions.map(|decision| decision.number).collect()
}

/// Restricts each `random` entry to subsets of its faults.
pub(super) fn fewer_draws(case: &Case) -> Vec<Value> {
    let mut proposed = Vec::new();
    for (index, fault) in items(&case.scenario, &top("faults")).iter().enumerate() {
        let Some(random) = body_of(fault, FaultKind::Random) else { continue };
        let injected = injected(case, index);
        let with_only = |numbers: &[u32]| {
            let mut scenario = case.scenario.clone();
            scenario["faults"][index][FaultKind::Random.key()]["only"] = json!(numbers);
            scenario
        };
        if random.get("only").and_then(Value::as_array).map(Vec::len) != Some(injected.len()) {
            proposed.push(with_only(&injected));
        }
        for range in chunks(injected.len()).filter(|range| range.len() < injected.len()) {
            let mut rest = injected.clone();
            rest.drain(range);
            proposed.push(with_only(&rest));
        }
    }
    proposed
}

/// Replaces random faults by explicit ones: first all at once, then one at a time.
pub(super) fn make_explicit(case: &Case) -> Vec<Value> {
    // Some faults change their kind, such as `partial_partition` to `partition`. A heal of only the
    // first kind would no longer end them.
    let heals_only_random = |fault: &Fault| match fault {
        Fault::Heal(heal) => {
            FaultKind::ALL.iter().any(|kind| heal.ends(*kind) && !heal.ends(kind.as_explicit()))
        }
        _ => false,
    };
    if case.parsed.all_faults().iter().any(|(_, fault)| heals_only_random(fault)) {
        return Vec::new();
    }
    let faults = items(&case.scenario, &top("faults"));
    let is_random = |decision: &&Decision| {
        faults.get(decision.fault).is_some_and(|fault| body_of(fault, FaultKind::Random).is_some())
    };
    let decisions: Vec<_> = case.decisions.iter().filter(is_random).collect();
    let mut proposed = Vec::new();
    if !decisions.is_empty() && decisions.iter().all(|decision| !decision.placed.is_empty()) {
        let mut placed: Vec<Value> = faults
            .iter()
            .filter(|fault| body_of(fault, FaultKind::Random).is_none())
            .cloned()
            .collect();
        placed.extend(decisions.iter().map(|decision| decision.placed[0].clone()));
        proposed.push(with(&case.scenario, &top("faults"), json!(placed)));
    }
    for decision in decisions {
        let mut others = injected(case, decision.fault);
        others.retain(|number| *number != decision.number);
        for placed in &decision.placed {
            let mut faults = faults.to_vec();
            if others.is_empty() {
                faults[decision.fault] = placed.clone();
            } else {
                faults[decision.fault][FaultKind::Random.key()]["only"] = json!(others);
                faults.push(placed.clone());
            }
            proposed.push(with(&case.scenario, &top("faults"), json!(faults)));
        }
    }
    proposed
}

/// Unrolls repeated faults up to the violation, so that single firings can be removed.
pub(super) fn unroll_repeats(case: &Case) -> Vec<Value> {
    let all = entries(&case.scenario);
    let mut proposed = Vec::new();
    for fault in changeable(case, &all) {
        let Some(index) = fault.index_in("faults") else { continue };
        let Ok(every) = Every::deserialize(&fault.body["every"]) else { continue };
        // Unrolling drops the later firings, and a repair may be needed then.
        if !can_remove(&all, std::slice::from_ref(&fault.place)) {
            continue;
        }
        let single = |at: Nanos| {
            let mut body = fault.body.as_object().cloned().unwrap_or_default();
            body.remove("every");
            body.remove("name");
            body.insert("at".to_owned(), json!(at));
            json!({ fault.key: body })
        };
        let mut faults = items(&case.scenario, &top("faults")).to_vec();
        faults.splice(index..=index, firings(every, case).map(single));
        proposed.push(with(&case.scenario, &top("faults"), json!(faults)));
    }
    proposed
}

/// The first times at which a schedule has fired in the failing run.
fn firings(every: Every, case: &Case) -> impl Iterator<Item = Nanos> {
    let faults_end = case.parsed.end.as_ref().map(|end| end.faults_end());
    let ends = [every.until, faults_end, Some(Nanos(case.violated_ns.saturating_add(1)))];
    let end = ends.into_iter().flatten().min().unwrap_or_default();
    let from = every.from.unwrap_or(every.period);
    let count = every.times.unwrap_or(FIRINGS_MAX).min(FIRINGS_MAX);
    let time = move |number: u64| from.0.saturating_add(number.saturating_mul(every.period.0));
    (0..count).map(time).map(Nanos).take_while(move |at| *at < end)
}

/// Rounds the times of one fault, coarsest first. The new period lies within the old one, so faults
/// that were apart stay apart.
pub(super) fn rounder_times(case: &Case) -> Vec<Value> {
    let all = entries(&case.scenario);
    // A fault that starts later could miss its repair.
    if all.iter().any(Entry::is_repair) {
        return Vec::new();
    }
    let mut proposed = Vec::new();
    for fault in changeable(case, &all).into_iter().filter(|fault| !fault.is(FaultKind::Sequence)) {
        let Some(Nanos(start)) = fault.time("at") else { continue };
        let end = fault.time("for").map(|lasts| start.saturating_add(lasts.0));
        for unit in (3..=9).rev().map(|digits| 10_u64.pow(digits)) {
            let at = start.div_ceil(unit).saturating_mul(unit);
            let mut body = fault.body.clone();
            body["at"] = json!(Nanos(at));
            if let Some(end) = end {
                body["for"] = json!(Nanos(end.saturating_sub(at) / unit * unit));
            }
            if body.to_string().len() < fault.body.to_string().len() {
                proposed.push(with(&case.scenario, &fault.inside(), body));
            }
        }
    }
    proposed
}

#[cfg(test)]
mod tests {
    use super::*;

    fn removable(scenario: &Value, places: &[&str]) -> bool {
        let places: Vec<Path> = places.iter().map(|place| Path::parse(place).unwrap()).collect();
        can_remove(&entries(scenario), &places)
    }

    #[test]
    fn a_repair_goes_only_with_its_fault() {
        let scenario = json!({ "faults": [
            { "crash": { "at": "1s", "select": "n1" } },
            { "restart": { "at": "2s", "select": "n1" } },
            { "crash": { "at": "1s", "select": "n2", "for": "1s" } },
        ] });
        assert!(!removable(&scenario, &["faults[1]"]));
        assert!(removable(&scenario, &["faults[0]", "faults[1]"]));
    }

    #[test]
    fn a_heal_of_a_script_ends_only_the_faults_since_the_last_heal() {
        let (cut, heal) = (json!({ "partition": { "isolate": "n1" } }), json!({ "heal": {} }));
        let scenario = json!({ "script": [cut, heal, cut, heal] });
        assert!(removable(&scenario, &["script[0]", "script[1]"]));
        assert!(removable(&scenario, &["script[2]", "script[3]"]));
        assert!(!removable(&scenario, &["script[1]", "script[2]", "script[3]"]));
    }

    #[test]
    fn a_change_of_params_stays() {
        let scenario = json!({ "faults": [
            { "crash": { "at": "1s", "select": "n1" } },
            { "restart": { "at": "2s", "select": "n1", "params": { "read": "all" } } },
        ] });
        assert!(!removable(&scenario, &["faults[0]"]));
        assert!(!removable(&scenario, &["faults[0]", "faults[1]"]));
    }
}
