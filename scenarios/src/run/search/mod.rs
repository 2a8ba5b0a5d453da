//! The search over schedules.
//!
//! The search first plans a schedule, stage by stage, in simulations of its own. The run then
//! follows that schedule. A violation that the search finds is therefore an ordinary failure, which
//! `replay`, `explain` and the page show like any other.

mod adversary;
mod explore;
mod moves;
mod stage;

use seedbed_interface::AnyService;
use seedbed_sim::control::{Input, InputEvent, Limit, Stop};
use seedbed_sim::rng::{Purpose, Streams};
use seedbed_sim::{NodeId, Retry};

use self::explore::Rules;
use self::moves::{EarlyEnd, Factory, Move, ScheduleStep, Simulator};
use self::stage::Stage;
use crate::format::{Scenario, SearchOrder, SearchStage, Targets};
use crate::run::drive::{Claim, Driver};
use crate::run::outcome::{Reason, RunEnd};
use crate::run::request::Interrupt;
use crate::run::setup::build::duration;
use crate::run::setup::topology::Topology;

/// The property that a search violates if a goal of `until` or `never` is not met.
pub(super) const SEARCH: &str = "search";

/// The default `depth` of the orders `random` and `adversary`.
const DEPTH: u32 = 1000;
/// A longer schedule is not printed. The trace has all of its steps.
const PRINTED_STEPS_MAX: usize = 60;

/// The results of a search, for the record and the output.
#[derive(Debug, Default)]
pub(super) struct Findings {
    pub(super) states: u64,
    pub(super) deliveries: u64,
    /// One line for each stage, then one for each step of a short schedule.
    pub(super) lines: Vec<String>,
    /// Whether the schedule is only one of many that passed.
    is_sample: bool,
}

impl Findings {
    fn add(&mut self, text: String) {
        self.lines.push(format!("stage {}: {text}", self.lines.len() + 1));
    }
}

/// A planned search.
pub(super) struct Search {
    schedule: Vec<Move>,
    end: Result<(), EarlyEnd>,
    pub(super) findings: Findings,
}

impl Search {
    /// Plans the schedule. Returns `None` if the scenario has no search.
    pub(super) fn plan(
        scenario: &Scenario,
        seed: u64,
        topology: &Topology,
        service: &'static dyn AnyService,
        checks: &[&str],
        factory: Factory<'_>,
        interrupt: Option<&Interrupt>,
    ) -> Option<Search> {
        let last = scenario.search.len().checked_sub(1)?;
        let mut simulator = Simulator::new(factory, &scenario.limits, interrupt.cloned());
        let mut findings = Findings::default();
        let mut requests = Requests { service, topology, asked: 0, inputs: Vec::new() };
        let end = scenario.search.iter().enumerate().try_for_each(|(index, given)| {
            if !simulator.settled.kernel().violations().is_empty() {
                return Err(EarlyEnd::Stopped);
            }
            let rules = requests.begin_stage(given, &mut simulator)?;
            let stage = Stage { given, rules, topology, service, checks, is_last: index == last };
            let rng = Streams::new(seed).open(Purpose::Search, index as u64);
            stage.plan(&mut simulator, rng, &mut findings).map_err(|end| match end {
                EarlyEnd::Stopped | EarlyEnd::Interrupted => end,
                EarlyEnd::Failed(why) => EarlyEnd::Failed(format!("search[{index}]: {why}")),
                EarlyEnd::Unknown(why) => EarlyEnd::Unknown(format!("search[{index}]: {why}")),
            })
        });
        Some(Search { schedule: without_unused_copies(simulator.schedule), end, findings })
    }

    /// Follows the schedule in the run itself, and returns to simulated time.
    pub(super) fn follow(&mut self, driver: &mut Driver<'_>) -> Result<(), RunEnd> {
        let scenario = driver.scenario;
        let check = |stop| match stop {
            Stop::Violation => Err(RunEnd::Violation),
            Stop::Limit(limit) => Err(RunEnd::Limit(limit)),
            _ => Ok(()),
        };
        check(driver.world.schedule_mut().begin())?;
        let (is_printed, mut number) = (self.schedule.len() <= PRINTED_STEPS_MAX, 0);
        if is_printed && self.findings.is_sample {
            self.findings.lines.push("a sample schedule:".to_owned());
        }
        for next in &self.schedule {
            if driver.is_past_until() {
                return Err(RunEnd::stopped_at(driver.world.now()));
            }
            if let Move::Step(step) = next
                && is_printed
            {
                number += 1;
                let text = driver.world.schedule().describe_input(step.input);
                self.findings.lines.push(format!("{number:>3}. {text}"));
            }
            next.perform(driver.world).map_or(Ok(()), |taken| check(taken.stop))?;
        }
        match self.end.clone() {
            Ok(()) => {}
            // The checks at the end of the run find the wrong history.
            Err(EarlyEnd::Stopped) => return Err(RunEnd::End),
            Err(EarlyEnd::Interrupted) => return Err(RunEnd::Limit(Limit::Interrupt)),
            Err(EarlyEnd::Failed(why)) => driver.miss(Claim::Expectation, SEARCH, why)?,
            Err(EarlyEnd::Unknown(why)) => {
                return Err(RunEnd::Unfinished(Reason::new(SEARCH, why)));
            }
        }
        if scenario.end.is_some() || !scenario.script.is_empty() {
            driver.world.schedule_mut().end();
        }
        Ok(())
    }
}

/// The client requests of all stages.
struct Requests<'a> {
    service: &'static dyn AnyService,
    topology: &'a Topology,
    asked: u64,
    /// One input for each request and each host that may receive it.
    inputs: Vec<Input>,
}

impl Requests<'_> {
    /// Invokes the requests of a stage, and returns its rules.
    fn begin_stage(
        &mut self,
        given: &SearchStage,
        simulator: &mut Simulator<'_>,
    ) -> Result<Rules, EarlyEnd> {
        let has_retries = self.service.retry() == Retry::SameOperation;
        let (kernel, schedule) = (simulator.settled.kernel(), &simulator.schedule);
        self.inputs.retain(|input| {
            let is_wanted =
                |other: &Move| matches!(other, Move::Step(step) if step.input.event == input.event);
            let InputEvent::Request(number) = input.event else { return false };
            (has_retries || !schedule.iter().any(is_wanted)) && kernel.operators().is_open(number)
        });
        if given.lose {
            simulator.settle(Move::Lose)?;
        }
        for request in &given.ask {
            let op = self.service.parse_op(&request.op).expect("scenarios are validated");
            simulator.settle(Move::Ask(op))?;
            let event = InputEvent::Request(self.asked);
            self.inputs.extend(self.hosts(&request.to).iter().map(|&host| Input { host, event }));
            self.asked += 1;
        }
        let is_all = given.order == SearchOrder::All;
        Ok(Rules {
            hosts: self.hosts(&given.among),
            timers: self.hosts(&given.timers),
            requests: self.inputs.clone(),
            has_retries,
            withheld: None,
            timeouts: given.timeouts,
            restarts: given.restarts,
            duplicates: given.duplicates && given.order != SearchOrder::Adversary,
            depth: given.depth.unwrap_or(if is_all { u32::MAX } else { DEPTH }),
            states: given.states,
            draws: given.draws as u8,
            after: duration(given.step),
        })
    }

    /// The members that match, in order.
    fn hosts(&self, targets: &Option<Targets>) -> Vec<NodeId> {
        let named = targets.as_ref().map(|targets| self.topology.fixed_targets(targets));
        let members = self.topology.members.iter().copied();
        members.filter(|host| named.iter().all(|named| named.contains(host))).collect()
    }
}

/// Keeps a copy of a message only if a later step delivers it. A diagram of the run then shows only
/// the duplicates that matter.
fn without_unused_copies(mut schedule: Vec<Move>) -> Vec<Move> {
    let mut later = std::collections::BTreeSet::new();
    for entry in schedule.iter_mut().rev() {
        if let Move::Step(ScheduleStep { input, keeps_copy, .. }) = entry {
            *keeps_copy &= !later.insert(*input);
        }
    }
    schedule
}
