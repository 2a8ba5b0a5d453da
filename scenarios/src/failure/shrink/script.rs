//! Shortens a script. [`super::faults`] removes its faults.
//!
//! A `wait` gives the protocol time to recover, so it goes only with the end of the script.

use serde_json::Value;

use super::Case;
use super::control::expectations_outside_script;
use super::faults::can_remove;
use crate::failure::edit::{Entry, Section, chunks, entries, without};
use crate::format::{Nanos, Path, Scenario, Step, StepKind};

/// The steps that send an operation.
const OPERATIONS: [StepKind; 3] = [StepKind::Ask, StepKind::Submit, StepKind::Agree];

/// The properties of the steps that can fail.
pub(super) fn assertions(scenario: &Scenario) -> Vec<String> {
    use StepKind as K;
    let can_fail = |step: &&Entry<'_>| match step.kind {
        K::Wait | K::Repeat | K::Chance | K::If | K::Beside | K::Finish | K::Fault(_) => false,
        K::DropMessage | K::DelayMessage | K::DeliverMessage | K::Request => false,
        K::FireTimer | K::HoldTimers | K::ReleaseTimers | K::Reconnect => false,
        K::Submit => matches!(step.step, Some(Step::Submit(submit)) if submit.expect.is_some()),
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
    let all = entries(&case.parsed);
    let count = case.parsed.script.len();
    let places: Vec<Path> = (0..count).map(|index| Section::Script.item(index)).collect();
    // Without `end`, the run stops with the script, so no fault outlasts a removed repair.
    let is_safe = |tail: &&[Path]| case.parsed.end.is_none() || can_remove(&all, tail);
    let tails = (0..count).map(|start| &places[start..]).filter(is_safe);
    tails.map(|tail| without(&case.scenario, tail)).collect()
}

/// Removes operations, if an invariant or a history check has failed.
pub(super) fn fewer_operations(case: &Case) -> Vec<Value> {
    let all = entries(&case.parsed);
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
    let candidate = |range| without_operations(case, &operations[range]);
    chunks(operations.len()).map(candidate).collect()
}

/// Removes operations, and relaxes the steps that may have depended on them.
fn without_operations(case: &Case, removed: &[&Entry<'_>]) -> Value {
    let places: Vec<Path> = removed.iter().map(|step| step.place.clone()).collect();
    let relaxed = case.edited(&|scenario| {
        let mut longest = Nanos::ZERO;
        for (index, step) in scenario.script.iter_mut().enumerate() {
            forget_results(step);
            let Some(within) = deadline_of(step) else { continue };
            // A removed step may have waited for a recovery. The later steps now get that time.
            *within = longest.max(*within);
            if places.contains(&Section::Script.item(index)) {
                longest = *within;
            }
        }
    });
    without(&relaxed, &places)
}

/// Removes the expected results of a step, which depend on earlier operations.
fn forget_results(step: &mut Step) {
    match step {
        Step::Ask(ask) => {
            ask.ret = None;
            ask.not_before = None;
        }
        Step::Submit(submit) => submit.expect = None,
        Step::Agree(agree) => agree.index = None,
        _ => {}
    }
}

fn deadline_of(step: &mut Step) -> Option<&mut Nanos> {
    match step {
        Step::Ask(ask) => Some(&mut ask.within),
        Step::Agree(agree) => Some(&mut agree.within),
        Step::ExpectLeader(expected) => Some(&mut expected.within),
        _ => None,
    }
}
