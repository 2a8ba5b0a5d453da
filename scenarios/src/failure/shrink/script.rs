//! Shortens a script. [`super::faults`] removes its faults.
//!
//! A `wait` gives the protocol time to recover, so it goes only with the end of the script.

use serde_json::{Value, json};

use super::Case;
use super::control::expectations_outside_script;
use super::faults::can_remove;
use crate::failure::edit::{Entry, chunks, entries, items, remove, top, without};
use crate::format::{Path, StepKind};

/// The steps that send an operation.
const OPERATIONS: [StepKind; 3] = [StepKind::Ask, StepKind::Submit, StepKind::Agree];
/// The fields in which these steps expect a result. Such a result depends on earlier operations.
const RESULTS: [&str; 4] = ["ret", "not_before", "index", "expect"];

/// The properties of the steps that can fail.
pub(super) fn assertions(scenario: &Value) -> Vec<String> {
    use StepKind as K;
    let can_fail = |step: &&Entry<'_>| match step.kind {
        K::Wait | K::Repeat | K::Chance | K::If | K::Beside | K::Finish | K::Fault(_) => false,
        K::DropMessage | K::DelayMessage | K::DeliverMessage | K::Request => false,
        K::FireTimer | K::HoldTimers | K::ReleaseTimers | K::Reconnect => false,
        K::Submit => step.body.get("expect").is_some(),
        K::Ask
        | K::Answered
        | K::Agree
        | K::Committed
        | K::NotCommitted
        | K::InOneTerm
        | K::Measure
        | K::ExpectLeader
        | K::ExpectNoLeader
        | K::ExpectOneTerm
        | K::ExpectDisk
        | K::ExpectMemory
        | K::Bind
        | K::Service => true,
    };
    entries(scenario).iter().filter(can_fail).map(|step| step.key.replace('_', "-")).collect()
}

/// Removes the end of the script, longest part first.
pub(super) fn shorter_script(case: &Case) -> Vec<Value> {
    // A milestone or a bound may depend on any step.
    if !expectations_outside_script(&case.parsed).is_empty() {
        return Vec::new();
    }
    let all = entries(&case.scenario);
    let count = items(&case.scenario, &top("script")).len();
    let places: Vec<Path> = (0..count).map(|index| top("script").index(index)).collect();
    // Without `end`, the run stops with the script, so no fault outlasts a removed repair.
    let is_safe = |tail: &&[Path]| case.parsed.end.is_none() || can_remove(&all, tail);
    let tails = (0..count).map(|start| &places[start..]).filter(is_safe);
    tails.map(|tail| without(&case.scenario, tail)).collect()
}

/// Removes operations, if an invariant or a history check has failed.
pub(super) fn fewer_operations(case: &Case) -> Vec<Value> {
    let all = entries(&case.scenario);
    let steps: Vec<&Entry<'_>> = all.iter().filter(|entry| entry.is_in_script()).collect();
    // Other steps, such as `committed`, refer to earlier operations.
    let is_simple = |step: &&Entry<'_>| {
        let is_passive =
            [StepKind::Wait, StepKind::Bind, StepKind::ExpectLeader].contains(&step.kind);
        step.is_fault() || is_passive || OPERATIONS.contains(&step.kind)
    };
    // With spare hosts, an operation may add the member that a later fault relies on.
    let needs_operations = case.fails_in_script()
        || case.parsed.spare > 0
        || !expectations_outside_script(&case.parsed).is_empty();
    if needs_operations || !steps.iter().all(is_simple) {
        return Vec::new();
    }
    let operations: Vec<&Entry<'_>> =
        steps.iter().copied().filter(|step| OPERATIONS.contains(&step.kind)).collect();
    let candidate = |range| without_operations(&case.scenario, &steps, &operations[range]);
    chunks(operations.len()).map(candidate).collect()
}

/// Removes operations, and relaxes the steps that may have depended on them.
fn without_operations(scenario: &Value, steps: &[&Entry<'_>], removed: &[&Entry<'_>]) -> Value {
    let mut scenario = scenario.clone();
    let mut longest = None;
    for step in steps.iter().filter(|step| !step.is_fault()) {
        for field in RESULTS {
            remove(&mut scenario, &step.inside().key(field));
        }
        // A removed step may have waited for a recovery. The later steps now get that time.
        let within = step.time("within");
        if removed.iter().any(|other| other.place == step.place) {
            longest = longest.max(within);
        } else if within < longest
            && let Some(limit) = step.inside().key("within").find_mut(&mut scenario)
        {
            *limit = json!(longest);
        }
    }
    let places: Vec<Path> = removed.iter().map(|step| step.place.clone()).collect();
    without(&scenario, &places)
}
