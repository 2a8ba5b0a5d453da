//! The properties that judge a run. Each has its own file, and one line in [`properties_of`].
//!
//! # Adding a property
//!
//! Implement `Property` in a new file, following `steady_traffic.rs`, and add it to
//! [`properties_of`] below. If scenarios turn it on by name, also list it in [`OPTIONAL_CHECKS`].
//! A property that waits for progress gets its time limit from `Run::deadline_for`.

pub(super) mod bounds;
mod clients_finished;
mod evidence;
mod final_milestone;
mod history;
mod invariants;
mod left_out;
mod milestones;
mod operations_resume;
mod recovers;
mod stable_leader;
mod steady_progress;
mod steady_traffic;
mod steps;
mod too_slow;

use seedbed_format::Scenario;
use seedbed_interface::{
    Contract, NameAndAbout, OPERATIONS_RESUME, STABLE_LEADER, STEADY_PROGRESS,
};

use self::bounds::{ClientsDeadline, ConvergenceDeadline, MeasureBound};
use self::clients_finished::ClientsFinished;
use self::evidence::{FaultsTookEffect, SearchHadChecks, WorkloadsSucceeded};
use self::final_milestone::FinalMilestone;
use self::history::HistoryChecks;
use self::invariants::Invariants;
use self::left_out::LeftOut;
use self::milestones::{EndMilestone, MilestoneDeadline, MilestoneProgress};
use self::operations_resume::OperationsResume;
use self::recovers::Recovers;
use self::stable_leader::StableLeader;
use self::steady_progress::SteadyProgress;
use self::steady_traffic::{STEADY_TRAFFIC, SteadyTraffic};
use self::steps::{HeldTimers, Steps};
use self::too_slow::TooSlow;
use crate::drive::{Judgement, Property, Run};
use crate::world::World;

/// The name and summary of each check that a scenario must name to get it.
pub const OPTIONAL_CHECKS: &[NameAndAbout] = &[
    (STABLE_LEADER, "the leader at the first fault keeps its term; for faults of followers only"),
    (STEADY_PROGRESS, "in a quiet period, no operation starves and a healthy leader stays"),
    (STEADY_TRAFFIC, "after the heal and the final operations, traffic does not keep growing"),
    (OPERATIONS_RESUME, "after the final operations, each kind of operation succeeds again"),
];

const NO_HEAL: &str = "the run has no final heal";

/// The properties of a run. They conclude in this order. If several are violated at one event, or
/// have no verdict, the first one gives the reason.
pub(super) fn properties_of(
    scenario: &Scenario,
    world: &World,
    contract: &Contract,
    checks_liveness: bool,
) -> Vec<Box<dyn Property>> {
    let mut list = PropertyList::default();
    list.add([Invariants]);
    list.add(Steps::of(scenario));
    list.add(HeldTimers::of(scenario));
    list.add(EndMilestone::of(scenario));
    list.add(FinalMilestone::of(contract));
    list.add(MilestoneDeadline::of(scenario));
    list.add(Recovers::of(world));
    list.add(ClientsDeadline::of(world));
    list.add(ConvergenceDeadline::of(world));
    list.add([ClientsFinished::new(checks_liveness)]);
    list.add(MilestoneProgress::of(scenario));
    list.add([TooSlow]);
    list.add([HistoryChecks::default()]);
    list.add(MeasureBound::of(world));
    list.add(SteadyTraffic::of(scenario));
    list.add(OperationsResume::of(scenario));
    list.add(StableLeader::of(scenario));
    list.add(SteadyProgress::of(scenario));
    list.add([LeftOut]);
    list.add([FaultsTookEffect]);
    list.add(WorkloadsSucceeded::of(scenario));
    list.add(SearchHadChecks::of(scenario));
    list.0
}

#[derive(Default)]
struct PropertyList(Vec<Box<dyn Property>>);

impl PropertyList {
    fn add<P: Property + 'static>(&mut self, properties: impl IntoIterator<Item = P>) {
        for property in properties {
            self.0.push(Box::new(property));
        }
    }
}

/// The judgement of a check that the scenario names, and that had nothing to watch.
fn unwatched(scenario: &Scenario, name: &str, why: &str) -> Judgement {
    let is_optional = scenario.has_optional_check(name);
    if is_optional { Judgement::skipped(why) } else { Judgement::Untested(why.to_owned()) }
}

/// Whether no fault can still keep a hosted program from working.
fn is_free_of_faults(run: &Run<'_>) -> bool {
    let scenario = run.scenario;
    let is_core_only = scenario.end.as_ref().is_some_and(|end| end.core_only);
    let is_undisturbed = scenario.faults.is_empty()
        && scenario.script.is_empty()
        && !run.world.operator.has_interfered;
    is_undisturbed || (run.injector.has_healed() && !is_core_only)
}
