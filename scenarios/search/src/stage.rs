//! Plans one stage of a search, in any of the three orders.

use std::time::Duration;

use seedbed_format::{SearchGoal, SearchOrder, SearchStage};
use seedbed_interface::{AnyService, Verdict};
use seedbed_run::schedule::{EarlyEnd, Findings, Move, ScheduleStep, SearchTask};
use seedbed_run::util::text::{count_of, seconds};
use seedbed_sim::control::{Input, InputEvent, Kernel, Taken};
use seedbed_sim::{NodeId, Rng};

use super::adversary::Adversary;
use super::explore::{Coverage, DRAWS_MAX, Rules, SearchBound, explore};
use super::moves::Simulator;

/// A stage with its selectors resolved.
pub(crate) struct Stage<'a> {
    pub(crate) given: &'a SearchStage,
    pub(crate) rules: Rules,
    pub(crate) task: &'a SearchTask<'a>,
    pub(crate) service: &'static dyn AnyService,
    pub(crate) is_last: bool,
}

/// The reason why a step ends the stage.
#[derive(Clone, Copy, PartialEq, Eq)]
enum StageEnd {
    WrongHistory,
    Forbidden,
    Goal,
}

impl Stage<'_> {
    /// Appends the steps of the stage to the simulator's schedule.
    pub(crate) fn plan(
        &self,
        simulator: &mut Simulator<'_>,
        rng: Rng,
        findings: &mut Findings,
    ) -> Result<(), EarlyEnd> {
        if let Some(ending) = self.ending(simulator.settled.kernel(), None) {
            findings.add("the first state meets the goal".to_owned());
            return self.conclude(ending);
        }
        simulator.check_tries(self.given.order != SearchOrder::Adversary);
        let ending = match self.given.order {
            SearchOrder::All => self.try_all(simulator, findings)?,
            SearchOrder::Random => self.walk(simulator, rng, findings)?,
            SearchOrder::Adversary => self.postpone(simulator, rng, findings)?,
        };
        match (ending, &self.given.until) {
            (Some(ending), _) => self.conclude(ending),
            (None, Some(goal)) => Err(EarlyEnd::Unknown(format!(
                "this schedule ended before {}: raise `depth`, or try other seeds",
                describe(goal)
            ))),
            (None, None) => Ok(()),
        }
    }

    fn conclude(&self, ending: StageEnd) -> Result<(), EarlyEnd> {
        match (ending, &self.given.never) {
            (StageEnd::WrongHistory, _) => Err(EarlyEnd::Stopped),
            (StageEnd::Forbidden, Some(goal)) => {
                Err(EarlyEnd::Failed(format!("{}, which `never` forbids", describe(goal))))
            }
            (StageEnd::Forbidden | StageEnd::Goal, _) => Ok(()),
        }
    }

    /// `last` is the host that took the latest step, with the result.
    fn ending(&self, kernel: &Kernel, last: Option<(NodeId, &Taken)>) -> Option<StageEnd> {
        let is_wrong = |verdict: &Option<Verdict>| matches!(verdict, Some(Verdict::Fail(..)));
        let meets =
            |goal: &Option<SearchGoal>| goal.iter().any(|goal| self.meets(goal, kernel, last));
        if !kernel.schedule().replies().is_empty()
            && !self.task.checks.is_empty()
            && self.service.check_history(kernel.records(), self.task.checks).iter().any(is_wrong)
        {
            Some(StageEnd::WrongHistory)
        } else if meets(&self.given.never) {
            Some(StageEnd::Forbidden)
        } else {
            meets(&self.given.until).then_some(StageEnd::Goal)
        }
    }

    fn meets(&self, goal: &SearchGoal, kernel: &Kernel, last: Option<(NodeId, &Taken)>) -> bool {
        if let Some(name) = &goal.milestone {
            return kernel
                .milestones()
                .times()
                .any(|times| times.name == name && times.first.is_some());
        }
        let (Some(name), Some((host, taken))) = (&goal.sent, last) else {
            return goal.answered.is_some_and(|count| kernel.operations().ok >= count);
        };
        let has_kind = |(input, _): (Input, _)| {
            matches!(input.event,
                InputEvent::Message { kind, .. } if kernel.kinds()[usize::from(kind)] == *name)
        };
        kernel.schedule().in_flight().rev().take(taken.sent).any(has_kind)
            && goal.by.iter().all(|by| (self.task.select)(by).contains(&host))
    }

    /// Appends a step to the schedule, unless its input is not available.
    fn settle(
        &self,
        simulator: &mut Simulator<'_>,
        step: ScheduleStep,
    ) -> Result<Option<StageEnd>, EarlyEnd> {
        let Some(taken) = simulator.settle(Move::Step(step))? else { return Ok(None) };
        Ok(self.ending(simulator.settled.kernel(), Some((step.input.host, &taken))))
    }

    fn try_all(
        &self,
        simulator: &mut Simulator<'_>,
        findings: &mut Findings,
    ) -> Result<Option<StageEnd>, EarlyEnd> {
        // The first schedule with the most replies. The history checks of the run need replies.
        let mut sample = (simulator.settled.kernel().operations().ok, Vec::new());
        let (found, coverage) = explore(simulator, &self.rules, &mut |simulator, steps, taken| {
            let kernel = simulator.tried.kernel();
            if kernel.operations().ok > sample.0 {
                sample = (kernel.operations().ok, steps.to_vec());
            }
            let last = steps.last().map(|step| (step.input.host, taken));
            Ok(self.ending(kernel, last).is_some())
        });
        findings.states += u64::from(coverage.states);
        let states = count_of(coverage.states.into(), "state");
        if let Some(steps) = found? {
            let length = count_of(steps.len() as u64, "step");
            let ending = steps.into_iter().try_fold(None, |_, step| self.settle(simulator, step));
            let end =
                if matches!(ending, Ok(Some(StageEnd::Goal))) { "the goal" } else { "a violation" };
            let which = if coverage.has_reached_walks { "a random" } else { "the shortest" };
            findings.add(format!("{which} schedule to {end} has {length}; visited {states}"));
            return ending;
        }
        let covered = describe_coverage(coverage);
        findings.add(format!("visited {covered}"));
        match (&self.given.until, coverage.bound) {
            (_, Some(SearchBound::States)) => Err(EarlyEnd::Unknown(format!(
                "the search ended after {covered}: raise `states`, or lower `depth` or `timeouts`"
            ))),
            (_, Some(SearchBound::Memory)) => Err(EarlyEnd::Unknown(format!(
                "the search ended after {covered}, because `limits.memory` is {}: raise it, or \
                 lower `depth` or `timeouts`",
                simulator.memory
            ))),
            (Some(goal), Some(SearchBound::Depth)) => Err(EarlyEnd::Unknown(format!(
                "in {covered}, it never happens that {}: raise `depth`",
                describe(goal)
            ))),
            (Some(goal), None) => Err(EarlyEnd::Failed(format!(
                "in {covered}, it never happens that {}",
                describe(goal)
            ))),
            (None, _) if coverage.states == 1 => Err(EarlyEnd::Unknown(
                "no step changes the first state: allow timeouts, or add a request".to_owned(),
            )),
            (None, _) if self.is_last => {
                findings.is_sample = !sample.1.is_empty();
                sample.1.into_iter().try_fold(None, |_, step| self.settle(simulator, step))
            }
            (None, _) => Ok(None),
        }
    }

    fn walk(
        &self,
        simulator: &mut Simulator<'_>,
        mut rng: Rng,
        findings: &mut Findings,
    ) -> Result<Option<StageEnd>, EarlyEnd> {
        let (rules, mut taken) = (&self.rules, Vec::<Input>::new());
        let mut requests = rules.requests.clone();
        findings.add(format!("one random schedule of at most {} steps", rules.depth));
        for _ in 0..rules.depth {
            let kernel = simulator.settled.kernel();
            let messages =
                kernel.schedule().in_flight().map(|(input, _)| input).chain(requests.clone());
            let mut inputs: Vec<Input> = messages.filter(|input| rules.allows(*input)).collect();
            for &host in &rules.hosts {
                let events =
                    || taken.iter().filter(|input| input.host == host).map(|input| input.event);
                let timeouts =
                    events().filter(|event| matches!(event, InputEvent::Timer(_))).count();
                if rules.timers.contains(&host) && rules.timeouts != Some(timeouts as u32) {
                    inputs.extend(kernel.schedule().armed_timers(host));
                }
                // Early restarts would use up the budget before the hosts have any state.
                let restarts =
                    events().filter(|event| *event == InputEvent::Restart).count() as u32;
                if restarts < rules.restarts && rng.below(10) == 0 {
                    inputs.push(Input { host, event: InputEvent::Restart });
                }
            }
            let Some(&input) = rng.pick(&inputs) else { break };
            let keeps_copy = rules.duplicates && rng.below(10) == 0;
            requests.retain(|other| !rules.consumes(input, *other));
            if rules.timeouts.is_some() || input.event == InputEvent::Restart {
                taken.push(input);
            }
            let step = ScheduleStep { keeps_copy, ..rules.step(input, None) };
            if let Some(ending) = self.settle(simulator, step)? {
                return Ok(Some(ending));
            }
        }
        Ok(None)
    }

    fn postpone(
        &self,
        simulator: &mut Simulator<'_>,
        rng: Rng,
        findings: &mut Findings,
    ) -> Result<Option<StageEnd>, EarlyEnd> {
        let mut adversary = Adversary::new(&self.rules, rng);
        // The requests are the inputs of the consensus problem, so they arrive first.
        let mut requests = self.rules.requests.clone();
        requests.dedup_by_key(|input| input.event);
        let mut steps: Vec<ScheduleStep> =
            requests.iter().map(|request| self.rules.step(*request, None)).collect();
        let (mut ending, mut deliveries, mut longest) = (Ok(None), 0, Duration::ZERO);
        while matches!(ending, Ok(None)) && deliveries < self.rules.depth {
            if steps.is_empty() {
                simulator.spend(1)?;
                steps = adversary.plan(simulator)?;
            }
            let Some(step) = (!steps.is_empty()).then(|| steps.remove(0)) else { break };
            let kernel = simulator.settled.kernel();
            if let Some((_, sent_at)) =
                kernel.schedule().in_flight().find(|(input, _)| *input == step.input)
            {
                longest = longest.max(kernel.now() + step.after - sent_at);
                deliveries += 1;
            }
            ending = self.settle(simulator, step);
            if adversary.ends_timeouts(step.input) {
                steps.clear();
            }
        }
        findings.deliveries += u64::from(deliveries);
        let state = match adversary.is_delaying {
            true => "the state is still bivalent",
            false => "the adversary found no way to keep the state bivalent",
        };
        findings.add(format!(
            "delivered {}, each after at most {}; {} still in flight; {state}",
            count_of(deliveries.into(), "message"),
            seconds(longest.as_nanos() as u64),
            simulator.settled.kernel().schedule().in_flight().count(),
        ));
        ending
    }
}

fn describe(goal: &SearchGoal) -> String {
    match (goal.answered, &goal.milestone, &goal.sent) {
        (Some(1), ..) => "a request is answered".to_owned(),
        (Some(count), ..) => format!("{count} requests are answered"),
        (_, Some(name), _) => format!("the run reaches `{name}`"),
        (.., kind) => {
            let by = goal.by.iter().flat_map(|by| &by.0).map(ToString::to_string);
            let by = by.reduce(|all, next| format!("{all} or {next}"));
            let kind = kind.as_deref().unwrap_or_default();
            format!("{} sends `{kind}`", by.as_deref().unwrap_or("a host"))
        }
    }
}

fn describe_coverage(Coverage { states, depth, bound, has_fixed_draws, .. }: Coverage) -> String {
    let states = count_of(states.into(), "state");
    let text = match bound {
        None => format!("all {states} (the deepest after {})", count_of(depth.into(), "step")),
        Some(SearchBound::Depth) => format!("{states} (all schedules of up to {depth} steps)"),
        Some(SearchBound::States | SearchBound::Memory) => {
            format!("{states} (all schedules of up to {} steps)", depth.saturating_sub(1))
        }
    };
    match has_fixed_draws {
        true => format!("{text}, varying only the first {DRAWS_MAX} random numbers of a step"),
        false => text,
    }
}
