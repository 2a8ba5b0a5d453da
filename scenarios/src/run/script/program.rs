//! A program: steps in a row, with what they have bound and drawn.

use std::cell::{RefCell, RefMut};
use std::future::poll_fn;
use std::pin::Pin;
use std::rc::Rc;
use std::task::Poll;
use std::time::Duration;

use seedbed_sim::rng::{Purpose, Rng, Streams};
use seedbed_sim::{Limit, NodeId, SimTime, VecMap};
use serde_json::Value;

use super::{Begun, Desk, Rest};
use crate::format::{
    Beside, Bind, Fault, If, InOneTerm, RandomValue, Repeat, Selector, SequenceStep, Step,
    StepCondition, Targets, Times, with_random,
};
use crate::run::build::{chance, duration};
use crate::run::director::{PATIENCE, POLL};
use crate::run::driver::Over;

/// Whether steps go on.
pub(super) type Done = Result<(), Halt>;

/// Why steps do not go on.
#[derive(Debug)]
pub(super) enum Halt {
    /// The run is over.
    Over(Over),
    /// A step failed, and the term is not the one in which the steps began.
    NewTerm,
}

impl From<Over> for Halt {
    fn from(over: Over) -> Halt {
        Halt::Over(over)
    }
}

/// Submissions by their names.
pub(super) type References = VecMap<String, Reference>;

/// What became of submissions that have a name.
#[derive(Clone, Debug, Default)]
pub(super) struct Reference {
    /// As the kernel counts them.
    pub(super) numbers: Vec<u64>,
    pub(super) ops: Vec<Value>,
    /// What was taken up, and where.
    pub(super) taken: Vec<(u64, Value)>,
}

/// Numbers that are drawn lie below this: every reader of JSON carries them exactly.
const NUMBERS: u64 = 1 << 53;
/// How long a round takes at least that repeats without an end.
const ROUND_MIN: Duration = Duration::from_millis(1);

/// The greatest number of programs that run beside the script at once.
const PROGRAMS_MAX: u32 = 100_000;

/// Steps in a row.
pub(super) struct Program<'s, 'd, 'w> {
    pub(super) desk: &'s RefCell<Desk<'d, 'w>>,
    pub(super) rng: Rng,
    pub(super) references: References,
    /// Whether anybody accepted the last submission.
    pub(super) accepted: bool,
    /// Where the last one was taken up or agreed on.
    pub(super) last_index: u64,
    /// Whom `agree` asks next.
    pub(super) cursor: usize,
    /// What `ask` was answered last, and by whom.
    pub(super) answered_last: Option<(u64, NodeId)>,
    /// 0 for the script itself.
    number: u64,
    /// Those that it draws from.
    streams: Streams,
    /// The round of the innermost repetition.
    round: u64,
    /// The latest term when steps began that are to be taken in one.
    term: Option<Option<u64>>,
}

impl<'s, 'd, 'w> Program<'s, 'd, 'w> {
    /// The program of a number, the script being 0: each has random numbers of its own.
    pub(super) fn new(
        desk: &'s RefCell<Desk<'d, 'w>>,
        number: u64,
        references: References,
    ) -> Self {
        let streams = desk.borrow().driver.director.streams;
        Program {
            desk,
            rng: streams.open(Purpose::Script, number),
            references,
            accepted: false,
            last_index: 0,
            cursor: 0,
            answered_last: None,
            number,
            streams,
            round: 0,
            term: None,
        }
    }

    /// Takes all steps; the script then waits for what is beside it.
    pub(super) async fn run(mut self, steps: Rc<[Step]>, path: String) -> Done {
        self.steps(&steps, &path).await?;
        if self.number == 0 {
            return self.finish().await;
        }
        self.desk().programs -= 1;
        Ok(())
    }

    /// Boxed, because steps hold steps.
    pub(super) fn steps<'a>(
        &'a mut self,
        steps: &'a [Step],
        path: &'a str,
    ) -> Pin<Box<dyn Future<Output = Done> + 'a>> {
        Box::pin(async move {
            for (index, step) in steps.iter().enumerate() {
                let path = format!("{path}[{index}].{}", step.key());
                if self.number == 0 {
                    self.desk().at.clone_from(&path);
                }
                self.desk().count_steps(1)?;
                self.follow_seed();
                self.step(step, &path).await?;
            }
            Ok(())
        })
    }

    /// Draws from the seed that is in force.
    fn follow_seed(&mut self) {
        let streams = self.desk().driver.director.streams;
        if streams != self.streams {
            self.streams = streams;
            self.rng = streams.open(Purpose::Script, self.number);
        }
    }

    async fn step(&mut self, step: &Step, path: &str) -> Done {
        match step {
            Step::Submit(step) => self.submit(step, path).await,
            Step::Ask(step) => self.ask(step, path).await,
            Step::Answered(step) => self.answered(step, path).await,
            Step::Agree(step) => self.agree(step, path).await,
            Step::Committed(step) => self.committed(step, path).await,
            Step::NotCommitted(step) => self.not_committed(step, path).await,
            Step::Wait(wait) => {
                let time = self.rng.duration(duration(wait.low), duration(wait.high));
                self.pass(time).await;
                Ok(())
            }
            Step::Repeat(step) => self.repeat(step, path).await,
            Step::Chance(step) => {
                let happens = self.rng.chance(chance(step.p));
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
            // Validation refuses verbs that the service does not bring, and none brings any yet.
            Step::Service(verb) => {
                panic!(
                    "{path}: `{}` is no verb: scenarios are validated before they run",
                    verb.name
                )
            }
        }
    }

    async fn either(&mut self, holds: bool, steps: (&[Step], &[Step]), path: &str) -> Done {
        let (steps, key) = if holds { (steps.0, "steps") } else { (steps.1, "else") };
        self.steps(steps, &format!("{path}.{key}")).await
    }

    async fn repeat(&mut self, step: &Repeat, path: &str) -> Done {
        let times = step.times.map(|times| self.draw_times(times));
        let outer = self.round;
        let mut round = 0;
        while times.map_or(!self.desk().is_finishing, |times| round < times) {
            round += 1;
            self.round = round;
            let begun = self.now();
            self.steps(&step.steps, &format!("{path}(round {round}).steps")).await?;
            if times.is_none() && self.now() < begun + ROUND_MIN {
                self.until(begun + ROUND_MIN).await;
            }
        }
        self.round = outer;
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
                let desk = self.desk();
                let members = desk.driver.director.places.members.iter();
                let up = members.filter(|host| desk.driver.world.is_up(**host)).count();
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
                self.desk().driver.world.select(super::expect::LEADER).is_empty() != wanted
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

    async fn in_one_term(&mut self, step: &InOneTerm, path: &str) -> Done {
        for attempt in 1..=step.tries {
            if attempt > 1 {
                self.pass(duration(step.pause)).await;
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

    /// The latest term that a host is in, if there are terms.
    fn latest_term(&self) -> Option<u64> {
        let desk = self.desk();
        let members = desk.driver.director.places.members.iter();
        members.filter_map(|host| desk.driver.world.term(*host)).max()
    }

    fn begin_beside(&mut self, step: &Beside, path: &str) -> Done {
        let mut desk = self.desk();
        desk.programs += step.programs;
        if desk.programs > PROGRAMS_MAX {
            let limit =
                format!("at most {PROGRAMS_MAX} programs run beside a script. Add a `finish`");
            return Err(Over::Limit(limit).into());
        }
        let steps: Rc<[Step]> = step.steps.clone().into();
        for program in 1..=step.programs {
            let begun = Begun {
                steps: steps.clone(),
                path: format!("{path}(program {program}).steps"),
                references: self.references.clone(),
                bound: desk.driver.director.bound.clone(),
            };
            desk.begun.push(begun);
        }
        Ok(())
    }

    /// Waits for what is beside the script.
    async fn finish(&mut self) -> Done {
        self.desk().is_finishing = true;
        self.rest(Rest::Alone).await;
        self.desk().is_finishing = false;
        Ok(())
    }

    async fn bind(&mut self, names: &Bind, path: &str) -> Done {
        let mut found = Vec::new();
        for (name, selector) in names {
            match self.resolve_patiently(&Targets(vec![selector.clone()])).await {
                Some(hosts) => found.push((name.clone(), hosts)),
                None => {
                    let message = format!("selector `{selector}` matched no host for 5s");
                    self.fail("bind", path, &message)?;
                }
            }
        }
        self.desk().driver.director.bound.extend(found);
        Ok(())
    }

    /// Fires a fault at once; waits for its selector for a while.
    async fn fault(&mut self, fault: &Fault, path: &str) -> Done {
        let leaf = self.desk().leaf_of(fault, path);
        let Fault::Sequence(sequence) = fault else {
            self.fire(leaf).await;
            return Ok(());
        };
        // The leaves of its faults follow its own.
        let mut inner = leaf;
        for step in &sequence.steps {
            match step {
                SequenceStep::Wait(time) => self.pass(duration(*time)).await,
                SequenceStep::Fault(_) => {
                    inner += 1;
                    self.fire(inner).await;
                }
            }
        }
        Ok(())
    }

    async fn fire(&mut self, leaf: usize) {
        self.poll(self.now() + PATIENCE, POLL, |it| it.desk().fire(leaf).then_some(())).await;
    }

    /// What the programs share. It is never held while the program rests.
    pub(super) fn desk(&self) -> RefMut<'s, Desk<'d, 'w>> {
        self.desk.borrow_mut()
    }

    pub(super) fn now(&self) -> SimTime {
        self.desk().driver.world.now()
    }

    /// Lets time pass; with none, lets everything happen that happens at this instant.
    pub(super) async fn pass(&self, time: Duration) {
        self.until(self.now().saturating_add(time)).await;
    }

    pub(super) async fn until(&self, time: SimTime) {
        self.rest(Rest::Until(time)).await;
    }

    /// Gives the turn back to the operator, once.
    async fn rest(&self, rest: Rest) {
        let mut rest = Some(rest);
        poll_fn(|_| match rest.take() {
            Some(rest) => {
                self.desk().rest = Some(rest);
                Poll::Pending
            }
            None => Poll::Ready(()),
        })
        .await;
    }

    /// An expectation of the script does not hold.
    pub(super) fn fail(&self, property: &str, path: &str, message: &str) -> Done {
        if self.term.is_some_and(|begun| self.latest_term() > begun) {
            return Err(Halt::NewTerm);
        }
        Ok(self.desk().driver.violated(property, format!("{path}: {message}"))?)
    }

    /// Whom selectors mean now; none if one of them means nobody.
    pub(super) fn resolve(&mut self, targets: &Targets) -> Option<Vec<NodeId>> {
        let mut desk = self.desk.borrow_mut();
        let driver = &mut *desk.driver;
        driver.director.resolver(driver.world, &mut self.rng).targets(targets)
    }

    /// Whom selectors mean, as soon as they mean anybody; none after a while.
    pub(super) async fn resolve_patiently(&mut self, targets: &Targets) -> Option<Vec<NodeId>> {
        self.poll(self.now() + PATIENCE, POLL, |it| it.resolve(targets)).await
    }

    /// Looks until something is found, the last time at the deadline.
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
        let desk = self.desk();
        let isolated = desk.driver.director.isolated();
        let members = desk.driver.director.places.members.iter().copied();
        let is_up = |host: &NodeId| desk.driver.world.is_up(*host);
        members.filter(|host| is_up(host) && !isolated.contains(host)).collect()
    }

    /// An operation with what is drawn in it.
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

impl Desk<'_, '_> {
    /// Applies the limits on events to steps, because a step need not cause an event.
    pub(super) fn count_steps(&mut self, count: u64) -> Result<(), Over> {
        let (scenario, now) = (self.driver.scenario, self.driver.world.now());
        if now > self.instant.0 {
            self.instant = (now, self.steps);
        }
        self.steps += count;
        if self.steps > scenario.limits.events {
            Err(Over::at_limit(Limit::Events, scenario))
        } else if self.steps - self.instant.1 > scenario.limits.events_per_instant {
            Err(Over::at_limit(Limit::EventsPerInstant, scenario))
        } else {
            Ok(())
        }
    }

    /// The fault that stands there. Rounds of a repetition are firings of one fault.
    fn leaf_of(&mut self, fault: &Fault, path: &str) -> usize {
        let place = without_rounds(path);
        let add = || self.driver.director.add_script_leaf(fault, place.clone());
        *self.leaves.entry(place.clone()).or_insert_with(add)
    }

    /// Fires a fault; false if it found nobody to strike.
    fn fire(&mut self, leaf: usize) -> bool {
        // No fault fires after heal.
        let driver = &mut *self.driver;
        driver.director.healed || driver.director.fire(leaf, driver.world)
    }
}

/// The path of a step without the rounds, tries and programs around it.
fn without_rounds(path: &str) -> String {
    path.split('(').map(|part| part.split_once(')').map_or(part, |(_, after)| after)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rounds_are_no_part_of_a_place() {
        let path = "script[0].repeat(round 3).steps[1].in_one_term(try 12).steps[0].crash";
        assert_eq!(without_rounds(path), "script[0].repeat.steps[1].in_one_term.steps[0].crash");
    }
}
