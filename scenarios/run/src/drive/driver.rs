//! The main loop of a run.
//!
//! `execute/direct.rs` calls `start`, lets the script call `advance`, and then calls `finish`. The
//! kernel runs events by itself, and returns to the driver mainly for two reasons:
//!
//! - A *wake-up* is a time that the injector, a property or the driver has asked for. Each knows
//!   its own wake-ups by their tags. A property holds its tag as an [`Alarm`].
//! - A *watch* is a condition, such as a milestone, that has become true.
//!
//! `Err(RunEnd)` means that the run is over, for any reason, so that `?` leaves all callers.
//! `RunEnd::End` is the planned end, and `ending.rs` decides when that is.

use std::time::Duration;

use seedbed_format::Scenario;
use seedbed_sim::control::{Condition, NODE_PANICKED, Stop};
use seedbed_sim::{SimTime, VecMap};

use super::ending::{Ending, MILESTONE_PATIENCE};
use super::progress::Stages;
use super::property::{Alarm, Claim, Finding, Judgement, Property};
use crate::faults::FaultInjector;
use crate::outcome::{RunEnd, Warning};
use crate::request::RunOptions;
use crate::steps::StepLog;
use crate::world::World;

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

/// The wake-ups and milestones at which the driver itself must act.
#[derive(Default)]
struct Agenda {
    /// By the tag of their wake-up.
    reminders: VecMap<u64, Reminder>,
    /// The milestone of `faults_after`, until the run reaches it.
    faults_watch: Option<MilestoneWatch>,
    /// The same for `end.heal_when`.
    heal_watch: Option<MilestoneWatch>,
}

/// A milestone at which the kernel will return.
pub(super) struct MilestoneWatch {
    pub(super) id: u64,
    name: String,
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

    /// Advances to `until`. Returns an error if the run ends first.
    pub(crate) fn advance(&mut self, until: SimTime) -> Result<(), RunEnd> {
        self.advance_watching(until, None)
    }

    /// The main loop. It returns at the time `until`, or when the watch `awaited` fires.
    fn advance_watching(&mut self, until: SimTime, awaited: Option<u64>) -> Result<(), RunEnd> {
        loop {
            if self.ending.has_reached_milestone && !self.ending.awaits_script {
                return Err(RunEnd::End);
            }
            // The user may cut the run off with `--until`.
            let cut_off = self.options.until_ns.map_or(SimTime::MAX, SimTime::from_nanos);
            let stop_at = until.min(self.ending.at).min(cut_off);
            let pause_at = stop_at.min(self.next_action_time());
            let stop = self.world.run(pause_at);
            self.steps.performer.look_for_held_timers(self.world);
            for property in self.properties {
                property.on_stop(self);
            }
            match stop {
                // An action is scheduled only now, so it cannot change an earlier event or digest.
                // At the time `stop_at` itself, the script goes first.
                Stop::Until | Stop::Idle if pause_at < stop_at => {
                    self.remind(pause_at, Reminder::Action)
                }
                // Time only advances with events, so schedule one.
                Stop::Idle if self.world.now() < stop_at => {
                    self.world.schedule_wake(stop_at);
                }
                Stop::Until | Stop::Idle => match self.world.now() {
                    now if now >= cut_off => return Err(RunEnd::stopped_at(now)),
                    now if now >= self.ending.at => return Err(RunEnd::End),
                    now if now >= until => return Ok(()),
                    _ => {}
                },
                Stop::Wake(tag) => self.on_wake(tag)?,
                Stop::Condition(watch) if awaited == Some(watch) => return Ok(()),
                Stop::Condition(watch) => self.on_condition(watch),
                // A waiting fault has struck, such as a crash at the next write.
                Stop::TookEffect(hold) => self.injector.on_struck(hold, self.world),
                // A hosted program has sent steps, as the body of a test does.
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

    /// Advances to the end of the scenario, and then lets each property conclude.
    pub(crate) fn finish(&mut self) -> Result<(), RunEnd> {
        if self.scenario.end.is_some() {
            self.run_to_end()?;
        }
        if let Some(MilestoneWatch { name, .. }) = self.agenda.faults_watch.take() {
            return Err(RunEnd::before_milestone(&name, self.world.now()));
        }
        for property in self.properties {
            property.conclude(self)?;
        }
        self.outlast_actions()
    }

    /// Offers a wake-up to the injector, then to the properties, and then to the agenda.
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

    /// A watch belongs to the end, to the start of the faults, to the heal, or to the injector.
    fn on_condition(&mut self, watch: u64) {
        if self.ending.watch == Some(watch) {
            self.ending.has_reached_milestone = true;
        } else if self.agenda.faults_watch.take_if(|known| known.id == watch).is_some() {
            self.start_faults();
        } else if let Some(reached) = self.agenda.heal_watch.take_if(|known| known.id == watch) {
            if !self.injector.healed {
                self.injector.heal_early(&reached.name, self.world);
                self.ending.at = self.settled_at();
            }
        } else {
            self.injector.on_condition(watch, self.world);
        }
    }

    /// All faults have ended, so the deadlines for progress begin.
    fn on_heal(&mut self) {
        let due = self.world.now().saturating_add(self.progress.estimate);
        self.announce_final_operations(due.min(self.ending.at));
        for property in self.properties {
            property.on_heal(self);
        }
    }

    /// `SimTime::MAX` if no action is left.
    fn next_action_time(&self) -> SimTime {
        let action = self.steps.actions.upcoming(&self.scenario.actions);
        action.map_or(SimTime::MAX, |next| SimTime::from_nanos(next.at.0))
    }

    pub(super) fn watch_milestone(&mut self, name: &str) -> Option<MilestoneWatch> {
        let index = self.world.milestones().index_of(name)?;
        let id = self.world.watch(Condition::Milestone(index));
        Some(MilestoneWatch { id, name: name.to_owned() })
    }

    fn start_faults(&mut self) {
        self.injector.start(self.scenario, self.world);
        self.ending.at = self.settled_at();
        if let Some(name) = self.scenario.end.as_ref().and_then(|end| end.heal_when.as_ref()) {
            self.agenda.heal_watch = self.watch_milestone(name);
        }
    }

    fn remind(&mut self, at: SimTime, due: Reminder) {
        self.agenda.reminders.insert(self.world.schedule_wake(at), due);
    }

    /// Makes the driver call [`Property::on_wake`] with the returned alarm at the time `at`.
    pub(crate) fn set_alarm(&mut self, at: SimTime) -> Alarm {
        Alarm(self.world.schedule_wake(at))
    }

    pub(crate) fn is_past_until(&self) -> bool {
        self.options.until_ns.is_some_and(|until| self.world.now().nanos() >= until)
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
}
