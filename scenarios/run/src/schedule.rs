//! Follows the schedule that a search has planned. The package `seedbed-search` has the search.

use std::time::Duration;

use seedbed_format::Targets;
use seedbed_interface::AnyRun;
use seedbed_sim::NodeId;
use seedbed_sim::control::{Input, Kernel, Limit, Stop, Taken, Value};
use seedbed_sim::rng::Draws;

use crate::checks::plan::CheckPlan;
use crate::checks::promises::Promises;
use crate::drive::{Claim, Run};
use crate::outcome::{INVALID_SCENARIO, Reason, RunEnd};
use crate::request::RunRequest;
use crate::setup::build::RunSetup;

/// The property that a search violates if a goal of `until` or `never` is not met.
pub(crate) const SEARCH: &str = "search";

/// A longer schedule is not printed. The trace has all of its steps.
const PRINTED_STEPS_MAX: usize = 60;

/// Plans the schedule for the `search` of a scenario.
pub type SearchFn = fn(&SearchTask<'_>) -> PlannedSchedule;

/// The input of a search.
pub struct SearchTask<'a> {
    /// The run. Its scenario has at least one stage in `search`.
    pub request: RunRequest<'a>,
    /// The hosts, in order.
    pub members: &'a [NodeId],
    /// The hosts that the selectors of a stage name.
    pub select: &'a dyn Fn(&Targets) -> Vec<NodeId>,
    /// The names of the history checks.
    pub checks: &'a [&'a str],
    /// Creates the simulations in which the search tries its moves.
    pub factory: Factory<'a>,
}

/// The result of a search.
pub struct PlannedSchedule {
    /// The moves that the run repeats.
    pub moves: Vec<Move>,
    /// Whether the search has completed its last stage.
    pub end: Result<(), EarlyEnd>,
    /// The coverage of the search.
    pub findings: Findings,
}

impl PlannedSchedule {
    /// Follows the schedule in the run itself, and returns to simulated time.
    pub(crate) fn follow(&mut self, run: &mut Run<'_>) -> Result<(), RunEnd> {
        let scenario = run.scenario;
        let check = |stop| match stop {
            Stop::Violation => Err(RunEnd::Violation),
            Stop::Limit(limit) => Err(RunEnd::Limit(limit)),
            _ => Ok(()),
        };
        check(run.world.schedule_mut().begin())?;
        let (is_printed, mut number) = (self.moves.len() <= PRINTED_STEPS_MAX, 0);
        if is_printed && self.findings.is_sample {
            self.findings.lines.push("a sample schedule:".to_owned());
        }
        for next in &self.moves {
            if run.is_past_until() {
                return Err(RunEnd::stopped_at(run.world.now()));
            }
            if let Move::Step(step) = next
                && is_printed
            {
                number += 1;
                let text = run.world.schedule().describe_input(step.input);
                self.findings.lines.push(format!("{number:>3}. {text}"));
            }
            next.perform(&mut run.world).map_or(Ok(()), |taken| check(taken.stop))?;
        }
        match self.end.clone() {
            Ok(()) => {}
            // The checks at the end of the run find the wrong history.
            Err(EarlyEnd::Stopped) => return Err(RunEnd::End),
            Err(EarlyEnd::Interrupted) => return Err(RunEnd::Limit(Limit::Interrupt)),
            Err(EarlyEnd::Failed(why)) => run.miss(Claim::Expectation, SEARCH, why)?,
            Err(EarlyEnd::Unknown(why)) => {
                return Err(RunEnd::Unfinished(Reason::new(SEARCH, why)));
            }
        }
        if scenario.end.is_some() || !scenario.script.is_empty() {
            run.world.schedule_mut().end();
        }
        Ok(())
    }
}

/// Creates a simulation at time zero. The argument says whether it checks the invariants.
pub type Factory<'a> = &'a dyn Fn(bool) -> Box<dyn AnyRun>;

/// The results of a search, for the record and the output.
#[derive(Debug, Default)]
pub struct Findings {
    /// The number of visited states.
    pub states: u64,
    /// The number of the adversary's deliveries.
    pub deliveries: u64,
    /// One line for each stage, then one for each step of a short schedule.
    pub lines: Vec<String>,
    /// Whether the schedule is only one of many that passed.
    pub is_sample: bool,
}

impl Findings {
    /// Adds the line of the next stage.
    pub fn add(&mut self, text: String) {
        self.lines.push(format!("stage {}: {text}", self.lines.len() + 1));
    }
}

/// One entry of a schedule.
#[derive(Clone, Debug)]
pub enum Move {
    /// An operator invokes an operation. A later step delivers it.
    Ask(Value),
    /// All messages in flight are lost.
    Lose,
    /// A host handles an input.
    Step(ScheduleStep),
}

impl Move {
    /// Makes the move. Only a step whose input is available has a result.
    pub fn perform(&self, kernel: &mut Kernel) -> Option<Taken> {
        match self {
            Move::Ask(op) => _ = kernel.operators_mut().ask(op.clone(), None),
            Move::Lose => kernel.schedule_mut().lose_in_flight(),
            Move::Step(step) => return step.take(kernel),
        }
        None
    }
}

/// An input of a host, and how the kernel delivers it.
#[derive(Clone, Copy, Debug)]
pub struct ScheduleStep {
    /// The host, and its message, timer, request or restart.
    pub input: Input,
    /// The simulated time since the previous step.
    pub after: Duration,
    /// Whether the message stays in flight, as a duplicate.
    pub keeps_copy: bool,
    /// The results of the node's random choices, if the search fixes them.
    pub draws: Option<Draws>,
}

impl ScheduleStep {
    /// Runs the step. Returns `None` if its input is not available.
    pub fn take(&self, kernel: &mut Kernel) -> Option<Taken> {
        let at = kernel.now().saturating_add(self.after);
        kernel.schedule_mut().take(self.input, at, self.keeps_copy, self.draws)
    }
}

/// Why a search ends before its last stage is complete.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EarlyEnd {
    /// The last step of the schedule violates an invariant or a history check, or reaches a limit
    /// of the kernel. The run reports that when it follows the schedule.
    Stopped,
    /// The property `search` is violated.
    Failed(String),
    /// The search has no verdict.
    Unknown(String),
    /// The caller of the run has interrupted it.
    Interrupted,
}

/// Runs the scenario's search, if it has one. The search has simulations of its own.
pub(crate) fn plan_schedule(
    request: RunRequest<'_>,
    setup: &RunSetup,
    promises: &Promises<'_>,
    plan: &CheckPlan,
    search: Option<SearchFn>,
) -> Result<Option<PlannedSchedule>, Reason> {
    if request.scenario.search.is_empty() {
        return Ok(None);
    }
    let Some(search) = search else {
        return Err(Reason::new(INVALID_SCENARIO, "this run cannot search".to_owned()));
    };
    let factory = |with_invariants: bool| {
        let is_checked = |name: &str| with_invariants && promises.why_unchecked(name).is_none();
        let is_measured = |_: &str| false;
        setup.simulation(request.protocol, &is_checked, &is_measured)
    };
    Ok(Some(search(&SearchTask {
        request,
        members: &setup.topology.members,
        select: &|targets| setup.topology.fixed_targets(targets),
        checks: &plan.unconditional_names(),
        factory: &factory,
    })))
}
