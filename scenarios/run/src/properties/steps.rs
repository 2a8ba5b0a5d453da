//! The steps of a script or a search. Each step reports its own miss while it runs.

use seedbed_format::Scenario;

use crate::drive::{Finding, Judgement, Property, Run};
use crate::measure::Measurements;
use crate::outcome::SCRIPT;
use crate::schedule::SEARCH;
use crate::steps::needs_manual_control;

pub(super) struct Steps {
    /// The field of the scenario that has the steps.
    field: &'static str,
}

impl Steps {
    pub(super) fn of(scenario: &Scenario) -> impl Iterator<Item = Steps> {
        let script = (!scenario.script.is_empty()).then_some(SCRIPT);
        let search = (!scenario.search.is_empty()).then_some(SEARCH);
        script.into_iter().chain(search).map(|field| Steps { field })
    }
}

impl Property for Steps {
    fn report(&self, run: &Run<'_>, _: &Measurements) -> Vec<Finding> {
        vec![Finding::of_check(self.field, run.if_complete(Judgement::Held))]
    }
}

/// Watches for the timers that a step `hold_timers` names, so that a wrong name is noticed.
pub(super) struct HeldTimers;

impl HeldTimers {
    pub(super) fn of(scenario: &Scenario) -> Option<HeldTimers> {
        needs_manual_control(scenario).then_some(HeldTimers)
    }
}

impl Property for HeldTimers {
    fn on_stop(&self, run: &Run<'_>) {
        run.steps.performer.look_for_held_timers(&run.world);
    }

    /// A name that no timer has had counts as a step without an effect, like any other.
    fn report(&self, _: &Run<'_>, _: &Measurements) -> Vec<Finding> {
        Vec::new()
    }
}
