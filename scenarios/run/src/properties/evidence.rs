//! The conditions without which a run has not tested what its scenario describes.

use seedbed_format::Scenario;

use crate::drive::{Finding, Judgement, Property, Run};
use crate::history::history_checks;
use crate::measure::Measurements;
use crate::outcome::Reason;
use crate::schedule::SEARCH;

/// Each fault or step that is due and not optional takes effect.
pub(super) struct FaultsTookEffect;

impl Property for FaultsTookEffect {
    fn report(&self, run: &Run<'_>, _: &Measurements) -> Vec<Finding> {
        let idle = run
            .injector
            .plan
            .first_ineffective(&run.injector.active.log)
            .or_else(|| run.steps.performer.first_idle());
        let Some(Reason { property, message }) = idle else { return Vec::new() };
        vec![Finding::of_run(&property, Judgement::Untested(message))]
    }
}

/// The workloads complete an operation. Every safety property holds in a system that does nothing.
pub(super) struct WorkloadsSucceeded;

impl WorkloadsSucceeded {
    pub(super) fn of(scenario: &Scenario) -> Option<WorkloadsSucceeded> {
        scenario.expects_work().then_some(WorkloadsSucceeded)
    }
}

impl Property for WorkloadsSucceeded {
    fn report(&self, _: &Run<'_>, measured: &Measurements) -> Vec<Finding> {
        if measured.demand.has_success() {
            return Vec::new();
        }
        let message = "workloads completed no operation, apart from the final ones: lighten the \
                       faults, heal later, raise the clients' `timeout`, or give a reason in \
                       `optional_workloads`";
        vec![Finding::of_run("workloads", Judgement::Untested(message.to_owned()))]
    }
}

/// A search has something to look for. Without that, it would visit every state and find nothing.
pub(super) struct SearchHadChecks;

impl SearchHadChecks {
    /// A goal in `until` or `never` is a check of its own.
    pub(super) fn of(scenario: &Scenario) -> Option<SearchHadChecks> {
        let stages = &scenario.search;
        let has_goal = stages.last().is_none_or(|stage| stage.until.is_some())
            || stages.iter().any(|stage| stage.never.is_some());
        (!has_goal).then_some(SearchHadChecks)
    }
}

impl Property for SearchHadChecks {
    fn report(&self, run: &Run<'_>, _: &Measurements) -> Vec<Finding> {
        let world = &run.world;
        let has_checked_replies = world.operations().ok > 0 && history_checks(world).count() > 0;
        if has_checked_replies || !world.check_plan.invariants.is_empty() {
            return Vec::new();
        }
        let message = "the search has checked no invariant and no reply: name an invariant in \
                       `checks`, or give a stage a goal with `until` or `never`";
        vec![Finding::of_run(SEARCH, Judgement::Untested(message.to_owned()))]
    }
}
