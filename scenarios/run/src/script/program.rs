//! The interpreter for a sequence of script steps.

use std::cell::{RefCell, RefMut};
use std::future::poll_fn;
use std::pin::Pin;
use std::rc::Rc;
use std::task::Poll;
use std::time::Duration;

use seedbed_format::{
    Beside, Bind, If, InOneTerm, RandomValue, Repeat, Selector, Step, StepCondition, Targets,
    Times, with_random,
};
use seedbed_sim::control::Limit;
use seedbed_sim::rng::{Purpose, Rng};
use seedbed_sim::{NodeId, SimTime, VecMap};
use serde_json::Value;

use super::{SharedState, Spawn, WakeUp};
use crate::drive::Claim;
use crate::faults::{POLL, SELECTOR_TIMEOUT};
use crate::outcome::{LIMITS, Reason, RunEnd};
use crate::setup::build::duration;

pub(super) type StepResult = Result<(), Halt>;

/// The reason why a program stops early.
#[derive(Debug)]
pub(super) enum Halt {
    /// The run is over.
    RunEnd(RunEnd),
    /// A step inside `in_one_term` failed after the term had changed.
    NewTerm,
}

impl From<RunEnd> for Halt {
    fn from(over: RunEnd) -> Halt {
        Halt::RunEnd(over)
    }
}

/// Submissions by their names.
pub(super) type References = VecMap<String, Reference>;

/// The submissions bound to one name.
#[derive(Clone, Debug, Default)]
pub(super) struct Reference {
    /// The kernel's submission numbers.
    pub(super) numbers: Vec<u64>,
    pub(super) ops: Vec<Value>,
    /// The accepted operations, with their log indices.
    pub(super) taken: Vec<(u64, Value)>,
}

/// The upper bound of random numbers. Every JSON reader represents smaller numbers exactly.
const NUMBERS: u64 = 1 << 53;
/// The minimum duration of one round of an unbounded loop.
const ROUND_MIN: Duration = Duration::from_millis(1);

/// The maximum number of concurrent `beside` programs.
const PROGRAMS_MAX: u32 = 100_000;

/// The state of one sequence of steps.
pub(super) struct Program<'s, 'd, 'w> {
    pub(super) shared: &'s RefCell<SharedState<'d, 'w>>,
    pub(super) rng: Rng,
    pub(super) references: References,
    /// Whether any host accepted the last submission.
    pub(super) accepted: bool,
    /// The log index of the last accepted or committed submission.
    pub(super) last_index: u64,
    /// The round-robin position of `agree` among the members.
    pub(super) cursor: usize,
    /// The submission number and the replying host of the last `ask`.
    pub(super) answered_last: Option<(u64, NodeId)>,
    /// The program's number. The main program has number 0.
    number: u64,
    /// The round of the innermost repetition.
    round: u64,
    /// Whether that repetition has no `times`.
    pub(super) is_in_endless_loop: bool,
    /// Inside `in_one_term`: the highest term at the start of the current try.
    term: Option<Option<u64>>,
}

impl<'s, 'd, 'w> Program<'s, 'd, 'w> {
    /// Creates a program. Each `number` has its own random stream.
    pub(super) fn new(
        shared: &'s RefCell<SharedState<'d, 'w>>,
        number: u64,
        references: References,
    ) -> Self {
        let streams = shared.borrow().run.injector.plan.streams;
        Program {
            shared,
            rng: streams.open(Purpose::Script, number),
            references,
            accepted: false,
            last_index: 0,
            cursor: 0,
            answered_last: None,
            number,
            round: 0,
            is_in_endless_loop: false,
            term: None,
        }
    }

    /// Runs all steps. The main program then waits for the other programs.
    pub(super) async fn run(mut self, steps: Rc<[Step]>, path: String) -> StepResult {
        self.steps(&steps, &path).await?;
        if self.number == 0 {
            return self.finish().await;
        }
        self.shared().programs -= 1;
        Ok(())
    }

    /// The future is boxed because steps are recursive.
    pub(super) fn steps<'a>(
        &'a mut self,
        steps: &'a [Step],
        path: &'a str,
    ) -> Pin<Box<dyn Future<Output = StepResult> + 'a>> {
        Box::pin(async move {
            for (index, step) in steps.iter().enumerate() {
                let path = format!("{path}[{index}].{}", step.key());
                if self.number == 0 {
                    self.shared().at.clone_from(&path);
                }
                self.shared().count_steps(1)?;
                self.step(step, &path).await?;
            }
            Ok(())
        })
    }

    async fn step(&mut self, step: &Step, path: &str) -> StepResult {
        match step {
            Step::Submit(step) => self.submit(step, path).await,
            Step::Ask(step) => self.ask(step, path).await,
            Step::Answered(step) => self.answered(step, path).await,
            Step::Agree(step) => self.agree(step, path).await,
            Step::Committed(step) => self.committed(step, path).await,
            Step::NotCommitted(step) => self.not_committed(step, path).await,
            Step::Wait(wait) => {
                let time = self.rng.duration(duration(wait.low), duration(wait.high));
                self.sleep(time).await;
                Ok(())
            }
            Step::Repeat(step) => self.repeat(step, path).await,
            Step::Chance(step) => {
                let happens = self.rng.chance(step.p);
                self.either(happens, (&step.steps, &step.otherwise), path).await
            }
            Step::If(step) => {
                let holds = self.holds(step);
                self.either(holds, (&step.steps, &step.otherwise), path).await
            }
            Step::InOneTerm(step) => self.in_one_term(step, path).await,
            Step::Beside(step) => self.begin_beside(step, path),
            Step::Finish(_) => self.finish().await,
            Step::Measure(step) => self.measure(step, path).await,
            Step::ExpectLeader(step) => self.expect_leader(step, path).await,
            Step::ExpectNoLeader(step) => self.expect_no_leader(step, path).await,
            Step::ExpectOneTerm(step) => self.expect_one_term(step, path).await,
            Step::ExpectDisk(step) => self.expect_disk(step, path),
            Step::ExpectMemory(step) => self.expect_memory(step, path),
            Step::Bind(names) => self.bind(names, path).await,
            Step::Fault(fault) => self.fault(fault, path).await,
            Step::DropMessage(_) | Step::DelayMessage(_) | Step::DeliverMessage(_) => {
                self.move_message(step, path).await
            }
            Step::FireTimer(_)
            | Step::HoldTimers(_)
            | Step::ReleaseTimers(_)
            | Step::Reconnect(_)
            | Step::Request(_) => self.perform_when_possible(step, path).await,
            // No service defines its own steps yet, so validation rejects them all.
            Step::Service(verb) => {
                panic!(
                    "{path}: unknown step `{}`: scenarios are validated before they run",
                    verb.name
                )
            }
        }
    }

    async fn either(&mut self, holds: bool, steps: (&[Step], &[Step]), path: &str) -> StepResult {
        let (steps, key) = if holds { (steps.0, "steps") } else { (steps.1, "else") };
        self.steps(steps, &format!("{path}.{key}")).await
    }

    async fn repeat(&mut self, step: &Repeat, path: &str) -> StepResult {
        let times = step.times.map(|times| self.draw_times(times));
        let outer = self.round;
        let is_outer_endless = std::mem::replace(&mut self.is_in_endless_loop, times.is_none());
        let mut round = 0;
        while times.map_or(!self.shared().is_finishing, |times| round < times) {
            round += 1;
            self.round = round;
            let begun = self.now();
            self.steps(&step.steps, &format!("{path}(round {round}).steps")).await?;
            if times.is_none() && self.now() < begun + ROUND_MIN {
                self.until(begun + ROUND_MIN).await;
            }
        }
        self.round = outer;
        self.is_in_endless_loop = is_outer_endless;
        Ok(())
    }

    pub(super) fn draw_times(&mut self, times: Times) -> u64 {
        match times.low == times.high {
            true => times.low,
            false => self.rng.range(times.low..times.high + 1),
        }
    }

    fn holds(&mut self, step: &If) -> bool {
        match step.condition() {
            StepCondition::Alive(comparison) => {
                let shared = self.shared();
                let members = shared.run.injector.topology.members.iter();
                let up = members.filter(|host| shared.run.world.is_up(**host)).count();
                comparison.holds(up as u64)
            }
            StepCondition::Connected(comparison) => comparison.holds(self.connected().len() as u64),
            StepCondition::Reachable(hosts) => {
                let (hosts, connected) = (self.resolve(&hosts), self.connected());
                hosts.is_some_and(|hosts| {
                    hosts.iter().all(|host| connected.binary_search(host).is_ok())
                })
            }
            StepCondition::Leader(wanted) => {
                self.shared().run.world.select(super::expect::LEADER).is_empty() != wanted
            }
            StepCondition::Accepted(wanted) => self.accepted == wanted,
            StepCondition::Round(rounds) => rounds.contains(&self.round),
            StepCondition::Same(one, other) => {
                let mut mean = |selector: Selector| self.resolve(&Targets(vec![selector]));
                let (one, other) = (mean(one), mean(other));
                one.is_some() && one == other
            }
        }
    }

    async fn in_one_term(&mut self, step: &InOneTerm, path: &str) -> StepResult {
        for attempt in 1..=step.tries {
            if attempt > 1 {
                self.sleep(duration(step.pause)).await;
            }
            let outer = self.term.replace(self.latest_term());
            let done = self.steps(&step.steps, &format!("{path}(try {attempt}).steps")).await;
            self.term = outer;
            match done {
                Err(Halt::NewTerm) => {}
                done => return done,
            }
        }
        self.fail("in-one-term", path, &format!("the term changed in each of {} tries", step.tries))
    }

    /// The highest term of any member, if the protocol has terms.
    fn latest_term(&self) -> Option<u64> {
        let shared = self.shared();
        let members = shared.run.injector.topology.members.iter();
        members.filter_map(|host| shared.run.world.term(*host)).max()
    }

    fn begin_beside(&mut self, step: &Beside, path: &str) -> StepResult {
        let mut shared = self.shared();
        shared.programs += step.programs;
        if shared.programs > PROGRAMS_MAX {
            let limit =
                format!("at most {PROGRAMS_MAX} programs run beside a script. Add a `finish`");
            let why = format!("the run reached a limit at {}: {limit}", shared.run.world.now());
            return Err(RunEnd::CutOff(Reason::new(LIMITS, why)).into());
        }
        let steps: Rc<[Step]> = step.steps.clone().into();
        for program in 1..=step.programs {
            let begun = Spawn {
                steps: steps.clone(),
                path: format!("{path}(program {program}).steps"),
                references: self.references.clone(),
                bound: shared.run.world.operator.variables.clone(),
            };
            shared.begun.push(begun);
        }
        Ok(())
    }

    /// Waits for all `beside` programs.
    async fn finish(&mut self) -> StepResult {
        self.shared().is_finishing = true;
        self.rest(WakeUp::Alone).await;
        self.shared().is_finishing = false;
        Ok(())
    }

    async fn bind(&mut self, names: &Bind, path: &str) -> StepResult {
        let mut found = Vec::new();
        for (name, selector) in names {
            match self.wait_for_match(&Targets(vec![selector.clone()])).await {
                Some(hosts) => found.push((name.clone(), hosts)),
                None => {
                    let message = format!("selector `{selector}` matched no host for 5s");
                    self.fail("bind", path, &message)?;
                }
            }
        }
        self.shared().run.world.operator.variables.extend(found);
        Ok(())
    }

    /// Borrows the shared state. Never hold the borrow across an `await`.
    pub(super) fn shared(&self) -> RefMut<'s, SharedState<'d, 'w>> {
        self.shared.borrow_mut()
    }

    pub(super) fn now(&self) -> SimTime {
        self.shared().run.world.now()
    }

    /// Sleeps for `time`. A zero duration processes the events of the current instant.
    pub(super) async fn sleep(&self, time: Duration) {
        self.until(self.now().saturating_add(time)).await;
    }

    pub(super) async fn until(&self, time: SimTime) {
        self.rest(WakeUp::Until(time)).await;
    }

    /// Sleeps until the next event that sends a message, but not past `deadline`.
    pub(super) async fn until_send(&self, deadline: SimTime) {
        self.shared().awaits_send = true;
        self.until(deadline).await;
    }

    /// Yields to the executor once.
    async fn rest(&self, rest: WakeUp) {
        let mut rest = Some(rest);
        poll_fn(|_| match rest.take() {
            Some(rest) => {
                self.shared().rest = Some(rest);
                Poll::Pending
            }
            None => Poll::Ready(()),
        })
        .await;
    }

    /// Reports a failed expectation.
    pub(super) fn fail(&self, property: &str, path: &str, message: &str) -> StepResult {
        if self.term.is_some_and(|begun| self.latest_term() > begun) {
            return Err(Halt::NewTerm);
        }
        Ok(self.shared().run.miss(Claim::Expectation, property, format!("{path}: {message}"))?)
    }

    /// Resolves selectors now. Returns `None` if one of them has no match.
    pub(super) fn resolve(&mut self, targets: &Targets) -> Option<Vec<NodeId>> {
        let mut shared = self.shared.borrow_mut();
        let run = &mut *shared.run;
        run.injector.resolver(&run.world, &mut self.rng).targets(targets)
    }

    /// Waits until all selectors match. Returns `None` after a timeout.
    pub(super) async fn wait_for_match(&mut self, targets: &Targets) -> Option<Vec<NodeId>> {
        self.poll(self.now() + SELECTOR_TIMEOUT, POLL, |script| script.resolve(targets)).await
    }

    /// Calls `look` periodically until it returns a value. The last call is at the deadline.
    pub(super) async fn poll<T>(
        &mut self,
        deadline: SimTime,
        every: Duration,
        mut look: impl FnMut(&mut Self) -> Option<T>,
    ) -> Option<T> {
        loop {
            let (found, now) = (look(self), self.now());
            if found.is_some() || now >= deadline {
                return found;
            }
            self.until(deadline.min(now + every)).await;
        }
    }

    /// The hosts that are up and that no partition isolates.
    pub(super) fn connected(&self) -> Vec<NodeId> {
        let shared = self.shared();
        let isolated = shared.run.injector.active.isolated();
        let members = shared.run.injector.topology.members.iter().copied();
        let is_up = |host: &NodeId| shared.run.world.is_up(*host);
        members.filter(|host| is_up(host) && !isolated.contains(host)).collect()
    }

    /// Fills in the random placeholders of an operation.
    pub(super) fn draw_op(&mut self, op: &Value) -> Value {
        let rng = &mut self.rng;
        with_random(op, &mut |value| match value {
            RandomValue::Number => Value::from(rng.below(NUMBERS)),
            RandomValue::Text(size) => {
                let letters = (0..size.0).map(|_| char::from(b'a' + rng.below(26) as u8));
                Value::from(letters.collect::<String>())
            }
        })
    }
}

impl SharedState<'_, '_> {
    /// Counts script steps against the event limits. Otherwise steps that cause no events could
    /// loop forever.
    pub(super) fn count_steps(&mut self, count: u64) -> Result<(), RunEnd> {
        let (scenario, now) = (self.run.scenario, self.run.world.now());
        if now > self.instant.0 {
            self.instant = (now, self.steps);
        }
        self.steps += count;
        if self.steps > scenario.limits.events {
            Err(RunEnd::Limit(Limit::Events))
        } else if self.steps - self.instant.1 > scenario.limits.events_per_instant {
            Err(RunEnd::Limit(Limit::EventsPerInstant))
        } else {
            Ok(())
        }
    }
}
