//! The conditions without which a run has not tested what its scenario describes.

use seedbed_format::Scenario;

use crate::drive::{Finding, FinishedRun, Judgement, Property};
use crate::measure::Measurements;
use crate::outcome::{IDLE_WORKLOADS, Reason};

/// Each fault or step that is due and not optional takes effect.
pub(super) struct FaultsTookEffect;

impl Property for FaultsTookEffect {
    fn report(&self, run: &FinishedRun<'_>, _: &Measurements) -> Vec<Finding> {
        let idle = run.injector.vacuous().or_else(|| run.steps.performer.first_idle());
        let Some(Reason { property, message }) = idle else { return Vec::new() };
        vec![Finding::of_run(&property, Judgement::Vacuous(message))]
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
    fn report(&self, _: &FinishedRun<'_>, measured: &Measurements) -> Vec<Finding> {
        if measured.demand.has_success() {
            return Vec::new();
        }
        let message = "workloads completed no operation, apart from the final ones: lighten the \
                       faults, heal later, raise the clients' `timeout`, or give a reason in \
                       `optional_workloads`";
        vec![Finding::of_run(IDLE_WORKLOADS, Judgement::Vacuous(message.to_owned()))]
    }
}
