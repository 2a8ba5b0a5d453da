//! The main loop of a run: passes wake-ups to the fault injector and the properties, and detects
//! the end.

use std::time::Duration;

use seedbed_format::{Nanos, Scenario};
use seedbed_sim::control::{Condition, NODE_PANICKED, Stop};
use seedbed_sim::{SimTime, VecMap};

use super::progress::Stages;
use super::property::{Alarm, Claim, Finding, Judgement, Property};
use crate::faults::FaultInjector;
use crate::outcome::{RunEnd, Warning};
use crate::request::RunOptions;
use crate::steps::StepLog;
use crate::world::World;

/// A run that waits for a condition continues for this long, then for twice as long, and so on.
const FIRST_EXTENSION: Duration = Duration::from_millis(100);
/// A run waits this long for a milestone that has no deadline. It is then unknown.
const MILESTONE_PATIENCE: Duration = Duration::from_secs(24 * 60 * 60);
/// A run lasts at least this long after its last action.
const TIME_AFTER_ACTIONS: Duration = Duration::from_secs(5);

/// A run in progress.
pub(crate) struct Driver<'a> {
    pub(crate) world: &'a mut World,
    pub(crate) injector: FaultInjector,
    pub(crate) steps: StepLog,
    pub(crate) scenario: &'a Scenario,
    options: &'a RunOptions,
    pub(super) properties: &'a [Box<dyn Property>],
    /// The deadlines and expectations that the run has missed, in order.
    pub(crate) misses: Vec<Finding>,
    pub(crate) warnings: VecMap<Warning, String>,
    pub(crate) progress: Stages,
    pub(crate) ending: Ending,
    agenda: Agenda,
}

/// Decides when the run ends.
pub(crate) struct Ending {
    at: SimTime,
    /// The watch id of the milestone that ends the run sooner.
    watch: Option<u64>,
    has_reached_milestone: bool,
    /// While this is set, reaching the milestone does not end the run.
    pub(crate) awaits_script: bool,
}

/// The wake-ups and milestones at which the driver itself must act.
#[derive(Default)]
struct Agenda {
    /// By the tag of their wake-up.
    reminders: VecMap<u64, Reminder>,
    /// The watch id and the name of the milestone of `faults_after`, until the run reaches it.
    faults_watch: Option<(u64, String)>,
    /// The same for `end.heal_when`.
    heal_watch: Option<(u64, String)>,
}

/// Work that the driver must do at a wake-up.
enum Reminder {
    /// Switch to another seed.
    Reseed(u64),
    /// Perform the next entry of `actions`.
    Action,
}

impl<'a> Driver<'a> {
    pub(crate) fn new(
        world: &'a mut World,
        injector: FaultInjector,
        steps: StepLog,
        scenario: &'a Scenario,
        options: &'a RunOptions,
        properties: &'a [Box<dyn Property>],
        progress: Stages,
    ) -> Driver<'a> {
        Driver {
            world,
            injector,
            steps,
            scenario,
            options,
            properties,
            misses: Vec::new(),
            warnings: VecMap::new(),
            progress,
            ending: Ending {
                at: SimTime::MAX,
                watch: None,
                has_reached_milestone: false,
                awaits_script: !scenario.script.is_empty(),
            },
            agenda: Agenda::default(),
        }
    }

    /// Schedules faults, deadlines and reseeds.
    pub(crate) fn start(&mut self) {
        let scenario = self.scenario;
        match &scenario.faults_after {
            Some(name) => {
                self.agenda.faults_watch = self.watch_milestone(name);
                self.ending.at = self.world.now().saturating_add(MILESTONE_PATIENCE);
            }
            None => self.start_faults(),
        }
        for property in self.properties {
            property.on_start(self);
        }
        for reseed in &self.scenario.reseeds {
            self.remind(SimTime::from_nanos(reseed.at.0), Reminder::Reseed(u64::from(reseed.seed)));
        }
    }

    fn watch_milestone(&mut self, name: &str) -> Option<(u64, String)> {
        let index = self.world.milestones().index_of(name)?;
        Some((self.world.watch(Condition::Milestone(index)), name.to_owned()))
    }

    fn start_faults(&mut self) {
        self.injector.start(self.scenario, self.world);
        self.ending.at = self.settled_at();
        if let Some(name) = self.scenario.end.as_ref().and_then(|end| end.heal_when.as_ref()) {
            self.agenda.heal_watch = self.watch_milestone(name);
        }
    }

    /// The end of `end.settle`. `SimTime::MAX` in a run without a heal.
    pub(super) fn settled_at(&self) -> SimTime {
        let settle = self.scenario.end.as_ref().and_then(|end| end.settle);
        let settle = settle.map_or(self.progress.estimate, Nanos::duration);
        self.injector.heal_at.unwrap_or(SimTime::MAX).saturating_add(settle)
    }

    fn on_condition(&mut self, watch: u64) {
        if self.ending.watch == Some(watch) {
            self.ending.has_reached_milestone = true;
        } else if self.agenda.faults_watch.take_if(|(known, _)| *known == watch).is_some() {
            self.start_faults();
        } else if let Some((_, name)) = self.agenda.heal_watch.take_if(|(known, _)| *known == watch)
        {
            if !self.injector.healed {
                self.injector.heal_early(&name, self.world);
                self.ending.at = self.settled_at();
            }
        } else {
            self.injector.on_condition(watch, self.world);
        }
    }

    fn remind(&mut self, at: SimTime, due: Reminder) {
        self.agenda.reminders.insert(self.world.schedule_wake(at), due);
    }

    /// Makes the driver call [`Property::on_wake`] with the returned alarm at the time `at`.
    pub(crate) fn set_alarm(&mut self, at: SimTime) -> Alarm {
        Alarm(self.world.schedule_wake(at))
    }

    /// Like [`Driver::set_alarm`], but the run also lasts at least until then.
    pub(crate) fn stay_until(&mut self, at: SimTime) -> Alarm {
        self.ending.at = self.ending.at.max(at);
        self.set_alarm(at)
    }

    /// Whether the run ends now, unless a property extends it.
    pub(crate) fn is_at_end(&self) -> bool {
        self.world.now() >= self.ending.at
    }

    pub(crate) fn is_past_until(&self) -> bool {
        self.options.until_ns.is_some_and(|until| self.world.now().nanos() >= until)
    }

    /// Advances to `until`. Returns an error if the run ends first.
    pub(crate) fn advance(&mut self, until: SimTime) -> Result<(), RunEnd> {
        self.advance_watching(until, None)
    }

    /// Like [`Driver::advance`], but stops after an event that sends a message. Returns whether
    /// that has happened.
    pub(crate) fn advance_to_send(&mut self, until: SimTime) -> Result<bool, RunEnd> {
        let count = self.world.counts().sent + 1;
        let watch = self.world.watch(Condition::Sent { kind: None, count });
        let result = self.advance_watching(until, Some(watch));
        self.world.unwatch(watch);
        result.map(|()| self.world.counts().sent >= count)
    }

    /// The main loop. It returns at the time `until`, or when the watch `awaited` fires.
    fn advance_watching(&mut self, until: SimTime, awaited: Option<u64>) -> Result<(), RunEnd> {
        loop {
            if self.ending.has_reached_milestone && !self.ending.awaits_script {
                return Err(RunEnd::End);
            }
            let early = self.options.until_ns.map_or(SimTime::MAX, SimTime::from_nanos);
            let stop_at = until.min(self.ending.at).min(early);
            // An action is scheduled only when its time has come. So it cannot change an earlier
            // event, not even that event's digest.
            let action = self.steps.actions.upcoming(&self.scenario.actions);
            let action_at = action.map(|next| SimTime::from_nanos(next.at.0));
            // At the time `stop_at` itself, the script goes first.
            let pause_at = action_at.map_or(stop_at, |at| at.min(stop_at));
            let stop = self.world.run(pause_at);
            for property in self.properties {
                property.on_stop(self);
            }
            match stop {
                Stop::Until | Stop::Idle if pause_at < stop_at => {
                    self.remind(pause_at, Reminder::Action)
                }
                // Time only advances with events, so schedule one.
                Stop::Idle if self.world.now() < stop_at => {
                    self.world.schedule_wake(stop_at);
                }
                Stop::Until | Stop::Idle => match self.world.now() {
                    now if now >= early => return Err(RunEnd::stopped_at(now)),
                    now if now >= self.ending.at => return Err(RunEnd::End),
                    now if now >= until => return Ok(()),
                    _ => {}
                },
                Stop::Wake(tag) => self.on_wake(tag)?,
                Stop::Condition(watch) if awaited == Some(watch) => return Ok(()),
                Stop::Condition(watch) => self.on_condition(watch),
                Stop::TookEffect(hold) => self.injector.on_struck(hold, self.world),
                Stop::Command => {
                    let StepLog { performer, commands, .. } = &mut self.steps;
                    commands.execute(performer, &mut self.injector, self.world);
                }
                Stop::Violation => {
                    let last = self.world.violations().last();
                    let panicked = last.is_some_and(|last| last.property == NODE_PANICKED);
                    if panicked || !self.options.keep_going {
                        return Err(RunEnd::Violation);
                    }
                }
                Stop::Limit(limit) => return Err(RunEnd::Limit(limit)),
            }
        }
    }

    fn on_wake(&mut self, tag: u64) -> Result<(), RunEnd> {
        let was_healed = self.injector.healed;
        self.injector.on_wake(tag, self.world);
        let is_heal = self.injector.healed && !was_healed;
        for property in self.properties {
            property.on_wake(self, Alarm(tag))?;
        }
        if is_heal {
            self.on_heal();
        }
        match self.agenda.reminders.remove(&tag) {
            None => {}
            Some(Reminder::Action) => {
                let StepLog { performer, actions, .. } = &mut self.steps;
                let planned = &self.scenario.actions;
                actions.perform_upcoming(planned, performer, &mut self.injector, self.world);
            }
            Some(Reminder::Reseed(seed)) => {
                self.world.reseed(seed);
                self.injector.reseed(seed, self.world);
            }
        }
        Ok(())
    }

    fn on_heal(&mut self) {
        let due = self.world.now().saturating_add(self.progress.estimate);
        self.announce_final_operations(due.min(self.ending.at));
        for property in self.properties {
            property.on_heal(self);
        }
    }

    fn announce_final_operations(&mut self, due: SimTime) {
        for property in self.properties {
            property.on_final_operations(self, due);
        }
    }

    /// Makes the clients, which have finished, repeat their final operations after `wait`.
    pub(crate) fn repeat_final_operations(&mut self, wait: Duration) -> Result<(), RunEnd> {
        self.world.finals.repeat(wait, self.world.run.kernel_mut());
        let usual = self.progress.estimate.saturating_sub(self.world.finals.convergence);
        let due = self.world.now().saturating_add(wait).saturating_add(usual);
        self.announce_final_operations(due);
        self.extend(due)
    }

    /// Records that the run has missed a deadline or an expectation. A violation ends the run.
    pub(crate) fn miss(
        &mut self,
        claim: Claim,
        property: &str,
        message: String,
    ) -> Result<(), RunEnd> {
        let finding = Finding::miss(claim, property, message, self.world);
        let ends_run = finding.is_violation() && !self.options.keep_going;
        if let Judgement::Violated(violation) = &finding.judgement {
            self.world.trace_violation(property, &violation.message);
        }
        if !self.misses.iter().any(|other| other.is_violation() && other.property == property) {
            self.misses.push(finding);
        }
        if ends_run { Err(RunEnd::Violation) } else { Ok(()) }
    }

    /// Advances to the end of the scenario, and then lets each property conclude.
    pub(crate) fn finish(&mut self) -> Result<(), RunEnd> {
        if self.scenario.end.is_some() {
            self.run_to_end()?;
        }
        if let Some((_, name)) = self.agenda.faults_watch.take() {
            return Err(RunEnd::before_milestone(&name, self.world.now()));
        }
        for property in self.properties {
            property.conclude(self)?;
        }
        let Some(last) = self.scenario.actions.last() else { return Ok(()) };
        let until = SimTime::from_nanos(last.at.0).saturating_add(TIME_AFTER_ACTIONS);
        if self.world.now() < until { self.extend(until) } else { Ok(()) }
    }

    /// Ends the run when it reaches this milestone, or when its script is over after that.
    pub(crate) fn end_at_milestone(&mut self, name: &str) {
        self.ending.watch = self.watch_milestone(name).map(|(watch, _)| watch);
        self.ending.has_reached_milestone = false;
    }

    /// Whether the run still waits for the milestone of [`Driver::end_at_milestone`].
    pub(crate) fn awaits_milestone(&self) -> bool {
        self.ending.watch.is_some() && !self.ending.has_reached_milestone
    }

    /// Continues a run that has ended, until it reaches this milestone. It gives up after a day.
    pub(crate) fn extend_to_milestone(&mut self, name: &str) -> Result<(), RunEnd> {
        self.end_at_milestone(name);
        self.ending.at = self.world.now().saturating_add(MILESTONE_PATIENCE);
        self.run_to_end()
    }

    /// Continues a run that has ended, while `is_waiting` holds and at most until `deadline`.
    pub(crate) fn extend_while(
        &mut self,
        deadline: SimTime,
        is_waiting: impl Fn(&World) -> bool,
    ) -> Result<(), RunEnd> {
        let mut step = FIRST_EXTENSION;
        while self.world.now() < deadline && is_waiting(self.world) {
            self.extend(self.world.now().saturating_add(step).min(deadline))?;
            step = step.saturating_mul(2);
        }
        Ok(())
    }

    /// Continues a run that has ended, at least until this time.
    pub(crate) fn extend(&mut self, until: SimTime) -> Result<(), RunEnd> {
        self.ending.at = until;
        self.ending.watch = None;
        self.ending.has_reached_milestone = false;
        self.run_to_end()
    }

    fn run_to_end(&mut self) -> Result<(), RunEnd> {
        loop {
            match self.advance(SimTime::MAX) {
                Ok(()) => {}
                Err(RunEnd::End) => return Ok(()),
                Err(over) => return Err(over),
            }
        }
    }
}
