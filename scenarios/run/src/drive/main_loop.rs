//! The main loop of a run. This is the course of `raft/quickstart`:
//!
//! ```text
//! 0 s     2 s      5 s          8 s                    10 s
//! boot    crash    partition    heal                   end
//! |------- clients work --------|-- final operations --|-- properties conclude
//! ```
//!
//! The *heal* ends all faults. The clients then send their *final operations*, which read the
//! state back. A property that cannot judge yet may extend the run.
//!
//! A run calls [`Run::start`], then follows its script if it has one, and then calls
//! [`Run::finish`]. Both the script and `finish` move time with [`Run::advance`].
//!
//! The kernel runs events by itself, and returns to this loop mainly for two reasons:
//!
//! - A *wake-up* is a time that the injector, a property or the loop has asked for. Each knows
//!   its own wake-ups by their tags.
//! - A *watch* is a condition, such as a milestone, that has become true.
//!
//! Each [`Property`](super::Property) follows the run through `on_start`, then `on_stop` and
//! `on_wake` many times, `on_heal` once, and at last `conclude`.
//!
//! `Err(RunEnd)` means that the run is over, for any reason, so that `?` leaves all callers.
//! `RunEnd::End` is the planned end, and `ending.rs` decides when that is. `calls.rs` has the
//! methods for properties and scripts.

use seedbed_sim::control::{Condition, NODE_PANICKED, Stop};
use seedbed_sim::{SimTime, VecSet};

use super::Run;
use super::ending::MILESTONE_PATIENCE;
use super::property::Alarm;
use crate::faults::HealChange;
use crate::outcome::{RunEnd, Warning};
use crate::steps::StepRunner;

/// The wake-ups and milestones at which the main loop itself must act.
#[derive(Default)]
pub(super) struct Reminders {
    /// The tags of the wake-ups at which the next entry of `actions` is due.
    action_wakes: VecSet<u64>,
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

impl Run<'_> {
    /// Schedules faults and deadlines.
    pub(crate) fn start(&mut self) {
        let scenario = self.scenario;
        match &scenario.faults_after {
            Some(name) => {
                self.reminders.faults_watch = self.watch_milestone(name);
                self.ending.at = self.world.now().saturating_add(MILESTONE_PATIENCE);
            }
            None => self.start_faults(),
        }
        for property in self.properties.clone().iter() {
            property.on_start(self);
        }
    }

    /// Advances to the end of the scenario, and then lets each property conclude.
    pub(crate) fn finish(&mut self) -> Result<(), RunEnd> {
        if self.scenario.end.is_some() {
            // This calls `advance`, and takes the planned end for a success; see `ending.rs`.
            self.advance_to_end()?;
        }
        // The faults still wait for their milestone, so the run has tested nothing.
        if let Some(MilestoneWatch { name, .. }) = self.reminders.faults_watch.take() {
            return Err(RunEnd::before_milestone(&name, self.world.now()));
        }
        for property in self.properties.clone().iter() {
            property.conclude(self)?;
        }
        self.outlast_actions()
    }

    /// Advances to `until`. Returns an error if the run ends first.
    pub(crate) fn advance(&mut self, until: SimTime) -> Result<(), RunEnd> {
        self.advance_watching(until, None)
    }

    /// The main loop. It returns at the time `until`, or when the watch `awaited` fires.
    pub(super) fn advance_watching(
        &mut self,
        until: SimTime,
        awaited: Option<u64>,
    ) -> Result<(), RunEnd> {
        while !self.ending.has_come_early() {
            // The run may end before `until`. The kernel also pauses for each entry of `actions`.
            let goal = until.min(self.last_moment());
            let action_at = self.next_action_time();
            match self.run_kernel(goal.min(action_at)) {
                // A fault begins or ends, or a deadline is due.
                Stop::Wake(tag) => self.on_wake(tag)?,
                Stop::Condition(watch) if awaited == Some(watch) => return Ok(()),
                Stop::Condition(watch) => self.on_condition(watch),
                // A waiting fault has struck, such as a crash at the next write.
                Stop::TookEffect(hold) => self.injector.on_struck(hold, &mut self.world),
                // A hosted program has sent steps, as the body of a test does.
                Stop::Command => {
                    let StepRunner { performer, commands, .. } = &mut self.steps;
                    commands.execute(performer, &mut self.injector, &mut self.world);
                }
                Stop::Violation if self.survives_violation() => {}
                Stop::Violation => return Err(RunEnd::Violation),
                Stop::Limit(limit) => return Err(RunEnd::Limit(limit)),

                // In the other cases, the kernel has reached its time, or has no event left.
                // An action is scheduled only now, so that it cannot change an earlier event.
                Stop::Until | Stop::Idle if action_at < goal => {
                    self.reminders.action_wakes.insert(self.world.schedule_wake(action_at));
                }
                // Time only advances with events, so an idle kernel needs one.
                Stop::Idle if self.world.now() < goal => {
                    self.world.schedule_wake(goal);
                }
                Stop::Until | Stop::Idle => {
                    self.end_if_due()?;
                    if self.world.now() >= until {
                        return Ok(());
                    }
                }
            }
        }
        Err(RunEnd::End)
    }

    /// Lets the kernel handle events until it needs this loop, at the latest until `limit`.
    fn run_kernel(&mut self, limit: SimTime) -> Stop {
        let stop = self.world.run(limit);
        for property in self.properties.iter() {
            property.on_stop(self);
        }
        stop
    }

    /// With `--keep-going`, only a panic ends the run, because it leaves its node in any state.
    fn survives_violation(&self) -> bool {
        let last = self.world.violations().last();
        self.request.options.keep_going && last.is_none_or(|last| last.property != NODE_PANICKED)
    }

    /// Offers a wake-up to the injector, then to the properties, and then to the actions.
    fn on_wake(&mut self, tag: u64) -> Result<(), RunEnd> {
        // The quickstart's crash, partition and heal all happen in this call.
        let heal = self.injector.on_wake(tag, &mut self.world);
        if heal == HealChange::Moved {
            self.ending.at = self.settled_at();
        }
        for property in self.properties.clone().iter() {
            property.on_wake(self, Alarm(tag))?;
        }
        if let HealChange::Happened { warning } = heal {
            self.warnings.extend(warning.map(|text| (Warning::SlowRecovery, text)));
            self.on_heal();
        }
        if self.reminders.action_wakes.remove(&tag) {
            let StepRunner { performer, actions, .. } = &mut self.steps;
            let planned = &self.scenario.actions;
            actions.perform_upcoming(planned, performer, &mut self.injector, &mut self.world);
        }
        Ok(())
    }

    /// A watch belongs to the end, to the start of the faults, to the heal, or to the injector.
    fn on_condition(&mut self, watch: u64) {
        if self.ending.watch == Some(watch) {
            self.ending.has_reached_milestone = true;
        } else if self.reminders.faults_watch.take_if(|known| known.id == watch).is_some() {
            self.start_faults();
        } else if let Some(reached) = self.reminders.heal_watch.take_if(|known| known.id == watch) {
            if !self.injector.healed {
                self.injector.plan.heal_early(format!("`{}`", reached.name), &mut self.world);
                self.ending.at = self.settled_at();
            }
        } else {
            self.injector.plan.on_condition(watch, &mut self.world);
        }
    }

    /// All faults have ended, so the deadlines for progress begin.
    fn on_heal(&mut self) {
        let due = self.world.now().saturating_add(self.progress.estimate);
        self.announce_final_operations(due.min(self.ending.at));
        for property in self.properties.clone().iter() {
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
        self.injector.plan.start(self.scenario, &mut self.world);
        self.ending.at = self.settled_at();
        if let Some(name) = self.scenario.end.as_ref().and_then(|end| end.heal_when.as_ref()) {
            self.reminders.heal_watch = self.watch_milestone(name);
        }
    }
}
