//! The record of a run whose faults were not those that its scenario describes.
//!
//! In a plot, the figures of such a run would claim that a fault is harmless, so it has none.

use seedbed_sim::SimTime;

use super::run_record::RunRecord;
use crate::drive::Run;
use crate::faults::Span;

/// Replaces the measures of such a run with the reason.
pub(super) fn withhold_figures(run: &Run<'_>, record: &mut RunRecord) {
    let injector = &run.injector;
    let reason = if record.tested_nothing && injector.plan.has_missed_fault(&injector.active.log) {
        "a fault never took effect"
    } else if has_cut_fault_short(run) {
        "the default heal ended a fault before the work was done; set a later `end.heal_at`"
    } else {
        return;
    };
    let taken = record.measures.keys().chain(&record.unfinished).chain(record.absent.keys());
    let named = taken.filter(|name| run.scenario.wants_measure(name));
    record.absent = named.map(|name| (name.clone(), reason.to_owned())).collect();
    record.measures.clear();
    record.unfinished.clear();
    // Such a run may have been the slowest, so a bound must not simply leave it out.
    record.timed_out = record.absent.keys().cloned().collect();
    record.occurrences.clear();
}

/// By default, the faults last until the work is done. Their time limit only stops a stuck run.
fn has_cut_fault_short(run: &Run<'_>) -> bool {
    let (scenario, injector) = (run.scenario, &run.injector);
    let waits_for_work = scenario.defaulted.contains(&"end")
        && scenario.end.as_ref().is_some_and(|end| end.heal_when.is_some());
    let lasted_until_heal = |span: &Span| {
        span.onset().is_some() && Some(span.until(SimTime::MAX)) >= injector.heal_at()
    };
    waits_for_work
        && injector.has_healed()
        && !injector.plan.has_healed_early()
        && injector.active.log.spans.iter().any(lasted_until_heal)
}
