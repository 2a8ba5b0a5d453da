//! The search over schedules.
//!
//! The search first plans a schedule, stage by stage, in simulations of its own. The run then
//! follows that schedule. A violation that the search finds is therefore an ordinary failure, which
//! `replay`, `explain` and the page show like any other.

mod adversary;
mod explore;
mod moves;
mod stage;

use seedbed_format::{SearchOrder, SearchStage, Targets};
use seedbed_interface::AnyService;
use seedbed_run::RunRequest;
use seedbed_run::schedule::{EarlyEnd, Findings, Move, PlannedSchedule, ScheduleStep, SearchTask};
use seedbed_sim::control::{Input, InputEvent};
use seedbed_sim::rng::{Purpose, Streams};
use seedbed_sim::{NodeId, Retry};

use self::explore::Rules;
use self::moves::Simulator;
use self::stage::Stage;

/// The default `depth` of the orders `random` and `adversary`.
const DEPTH: u32 = 1000;

/// Plans the schedule of a scenario with a `search`. Pass this function to `Registry::with_search`.
#[must_use]
pub fn plan(task: &SearchTask<'_>) -> PlannedSchedule {
    let RunRequest { protocol, scenario, seed, options } = task.request;
    let service = protocol.service();
    let last = scenario.search.len() - 1;
    let mut simulator = Simulator::new(task.factory, &scenario.limits, options.interrupt.clone());
    let mut findings = Findings::default();
    let mut requests = Requests { service, task, asked: 0, inputs: Vec::new() };
    let end = scenario.search.iter().enumerate().try_for_each(|(index, given)| {
        if !simulator.settled.kernel().violations().is_empty() {
            return Err(EarlyEnd::Stopped);
        }
        let rules = requests.begin_stage(given, &mut simulator)?;
        let stage = Stage { given, rules, task, service, is_last: index == last };
        let rng = Streams::new(seed).open(Purpose::Search, index as u64);
        stage.plan(&mut simulator, rng, &mut findings).map_err(|end| match end {
            EarlyEnd::Stopped | EarlyEnd::Interrupted => end,
            EarlyEnd::Failed(why) => EarlyEnd::Failed(format!("search[{index}]: {why}")),
            EarlyEnd::Unknown(why) => EarlyEnd::Unknown(format!("search[{index}]: {why}")),
        })
    });
    PlannedSchedule { moves: without_unused_copies(simulator.schedule), end, findings }
}

/// The client requests of all stages.
struct Requests<'a> {
    service: &'static dyn AnyService,
    task: &'a SearchTask<'a>,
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
            after: given.step.duration(),
            ends_with_walks: is_all,
        })
    }

    /// The members that match, in order.
    fn hosts(&self, targets: &Option<Targets>) -> Vec<NodeId> {
        let named = targets.as_ref().map(|targets| (self.task.select)(targets));
        let members = self.task.members.iter().copied();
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
