//! The steps of a script or a search. Each step reports its own miss while it runs.

use seedbed_format::Scenario;

use crate::drive::{Finding, FinishedRun, Judgement, Property};
use crate::measure::Measurements;
use crate::outcome::SCRIPT;
use crate::schedule::SEARCH;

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
    fn report(&self, run: &FinishedRun<'_>, _: &Measurements) -> Vec<Finding> {
        vec![Finding::of_check(self.field, run.if_complete(Judgement::Held))]
    }
}
