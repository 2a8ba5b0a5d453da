//! The list of all reductions.
//!
//! A reduction proposes candidates, largest change first. Invalid and passing candidates are
//! discarded later. But it must never propose a harsher scenario: if a correct protocol passes the
//! current scenario, it must pass the candidate too.
//!
//! A field that no reduction names therefore stays, such as `contract`, `settle` or a deadline.
//! Options need more care, so they have [a pass of their own](super::settings).

use serde_json::Value;

use super::{Case, faults, hosts, noise, script, values};
use crate::failure::edit::{Section, chunks, without};
use crate::format::{Check, Path};

/// Proposes simpler scenarios of one kind.
pub(super) struct Reduction {
    effect: Effect,
    candidates: fn(&Case) -> Vec<Value>,
}

/// The part of a scenario that a reduction changes.
#[derive(Clone, Copy)]
enum Effect {
    /// It removes checks or steps of the script.
    Checks,
    /// It removes or weakens faults.
    Faults,
    /// It makes the cluster, the load or the run smaller.
    Size,
}

/// All reductions, ordered from coarse to fine. Checks go first, because an expectation that
/// remains rules out other reductions.
pub(super) const ALL: &[Reduction] = &[
    Reduction { effect: Effect::Checks, candidates: fewer_checks },
    Reduction { effect: Effect::Checks, candidates: script::shorter_script },
    Reduction { effect: Effect::Faults, candidates: heal_everything },
    Reduction { effect: Effect::Faults, candidates: faults::fewer_faults },
    Reduction { effect: Effect::Faults, candidates: fewer_actions },
    Reduction { effect: Effect::Faults, candidates: faults::fewer_draws },
    Reduction { effect: Effect::Size, candidates: values::fewer_workloads },
    Reduction { effect: Effect::Faults, candidates: faults::make_explicit },
    Reduction { effect: Effect::Faults, candidates: faults::fewer_faults },
    Reduction { effect: Effect::Faults, candidates: noise::less_noise },
    Reduction { effect: Effect::Checks, candidates: script::fewer_operations },
    Reduction { effect: Effect::Size, candidates: hosts::fewer_hosts },
    Reduction { effect: Effect::Size, candidates: values::less_load },
    Reduction { effect: Effect::Size, candidates: values::earlier_heal },
    Reduction { effect: Effect::Faults, candidates: faults::narrower_faults },
    Reduction { effect: Effect::Faults, candidates: faults::rounder_times },
];

/// The reductions that leave fewer faults.
pub(super) const FEWER_FAULTS: &[Reduction] = &[
    Reduction { effect: Effect::Faults, candidates: faults::fewer_faults },
    Reduction { effect: Effect::Faults, candidates: faults::fewer_draws },
    Reduction { effect: Effect::Faults, candidates: faults::make_explicit },
    Reduction { effect: Effect::Faults, candidates: noise::less_noise },
];

/// These reductions take few runs, and may make a [large step](super::scale) possible.
pub(super) const CLEAR_THE_WAY: &[Reduction] = &[
    Reduction { effect: Effect::Checks, candidates: fewer_checks },
    Reduction { effect: Effect::Faults, candidates: heal_everything },
    Reduction { effect: Effect::Faults, candidates: no_faults },
    Reduction { effect: Effect::Faults, candidates: faults::make_explicit },
];

/// Removes faults, but never the last one.
pub(super) const SOME_FAULTS: &[Reduction] =
    &[Reduction { effect: Effect::Faults, candidates: faults::fewer_but_some }];

/// Removes random faults that the protocol's own code injects.
pub(super) const KEPT_FAULTS: &[Reduction] =
    &[Reduction { effect: Effect::Faults, candidates: faults::fewer_kept }];

/// The reductions that only make the run and its remaining faults easier to read.
pub(super) const POLISH: &[Reduction] = &[
    Reduction { effect: Effect::Size, candidates: values::earlier_heal },
    Reduction { effect: Effect::Faults, candidates: faults::narrower_faults },
    Reduction { effect: Effect::Faults, candidates: faults::rounder_times },
];

/// This reduction makes a scenario longer, so it only prepares the removal of faults.
pub(super) const UNROLL: Reduction =
    Reduction { effect: Effect::Faults, candidates: faults::unroll_repeats };

impl Reduction {
    /// The candidates, or none if the scenario's expectations may depend on the changed part.
    pub(super) fn propose(&self, case: &Case) -> Vec<Value> {
        let is_allowed = match self.effect {
            Effect::Checks => true,
            Effect::Faults => case.control.meets_expectations,
            Effect::Size => case.can_change_size(),
        };
        if is_allowed { (self.candidates)(case) } else { Vec::new() }
    }
}

/// Lets the heal end all faults, and not only those of a core.
fn heal_everything(case: &Case) -> Vec<Value> {
    if !case.has_lasting_faults() {
        return Vec::new();
    }
    vec![case.edited(&|scenario| {
        if let Some(end) = &mut scenario.end {
            end.core_only = false;
        }
    })]
}

/// The largest removal of faults.
fn no_faults(case: &Case) -> Vec<Value> {
    faults::fewer_faults(case).into_iter().take(1).collect()
}

/// Removes checks. `without` stays, because it switches invariants off.
fn fewer_checks(case: &Case) -> Vec<Value> {
    let checks = case.parsed.named_checks().iter().enumerate();
    let checks = checks.filter(|(_, check)| !matches!(check, Check::Without(_)));
    let places: Vec<Path> = checks.map(|(index, _)| Section::Checks.item(index)).collect();
    chunks(places.len()).map(|range| without(&case.scenario, &places[range])).collect()
}

/// Removes actions. Repairs stay, because the scenario would be harsher without them.
fn fewer_actions(case: &Case) -> Vec<Value> {
    let actions = case.parsed.actions.iter().enumerate();
    let harmful = actions.filter(|(_, entry)| !entry.action.is_repair());
    let places: Vec<Path> = harmful.map(|(index, _)| Section::Actions.item(index)).collect();
    chunks(places.len()).map(|range| without(&case.scenario, &places[range])).collect()
}
