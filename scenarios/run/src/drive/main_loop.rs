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
//! [`Run::finish`]. All of them move time with the loop in [`Run::run_until`], which lets the
//! kernel handle events by itself until the runner has something to do. That is mainly at a
//! *wake-up*, which is a time that the runner has asked for, or when a condition that it *watches*
//! has become true. `stops.rs` has the reactions to those.
//!
//! `Err(RunEnd)` means that the run is over early, for example because of a violation, so that `?`
//! leaves all callers. `ending.rs` decides when it would end otherwise.

use seedbed_sim::SimTime;
use seedbed_sim::control::{NODE_PANICKED, Stop};

use super::Run;
use crate::outcome::RunEnd;

/// Why the main loop has returned, if nothing has gone wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reached {
    /// The time or the condition that its caller has asked for.
    Goal,
    /// The planned end of the run. A property may still extend that.
    End,
}

impl Run<'_> {
    /// Schedules faults and deadlines.
    pub(crate) fn start(&mut self) {
        match &self.scenario.faults_after {
            Some(milestone) => self.start_faults_after(milestone),
            None => self.start_faults(),
        }
        for property in self.properties.clone().iter() {
            property.on_start(self);
        }
    }

    /// Advances to the end of the scenario, and then lets each property conclude.
    pub(crate) fn finish(&mut self) -> Result<(), RunEnd> {
        if self.scenario.end.is_some() {
            self.advance_to_end()?;
        }
        // If the faults still wait for their milestone, the run has tested nothing.
        if let Some(milestone) = self.milestone_before_faults() {
            return Err(RunEnd::before_milestone(milestone, self.world.now()));
        }
        for property in self.properties.clone().iter() {
            property.conclude(self)?;
        }
        self.outlast_actions()
    }

    pub(super) fn advance_to_end(&mut self) -> Result<(), RunEnd> {
        while self.run_until(SimTime::MAX, None)? != Reached::End {}
        Ok(())
    }

    /// The main loop. It runs until the time `until`, or until the watch `awaited` fires.
    pub(super) fn run_until(
        &mut self,
        until: SimTime,
        awaited: Option<u64>,
    ) -> Result<Reached, RunEnd> {
        while !self.ending.has_come_early() {
            match self.run_kernel(until.min(self.last_moment())) {
                // A fault begins or ends, or a deadline is due.
                Stop::Wake(tag) => self.on_wake(tag)?,
                Stop::Condition(watch) if awaited == Some(watch) => return Ok(Reached::Goal),
                Stop::Condition(watch) => self.on_condition(watch),
                // A waiting fault has struck, such as a crash at the next write.
                Stop::TookEffect(hold) => self.injector.on_struck(hold, &mut self.world),
                // A hosted program has sent steps, as the body of a test does.
                Stop::Command => self.steps.on_commands(&mut self.injector, &mut self.world),

                Stop::Violation if self.survives_violation() => {}
                Stop::Violation => return Err(RunEnd::Violation),
                Stop::Limit(limit) => return Err(RunEnd::Limit(limit)),

                // The kernel has reached the time that it was given.
                Stop::Until | Stop::Idle => {
                    self.stop_if_cut_off()?;
                    if self.is_at_end() {
                        break;
                    }
                    if self.world.now() >= until {
                        return Ok(Reached::Goal);
                    }
                }
            }
        }
        Ok(Reached::End)
    }

    /// Lets the kernel handle events until it needs the runner, or has reached the time `limit`.
    fn run_kernel(&mut self, limit: SimTime) -> Stop {
        self.time_convergence();
        loop {
            // An action is a user's click. Its wake-up is scheduled only once all earlier events
            // are over, so that adding a click cannot change what happened before it.
            let action_at = self.steps.actions.next_time(self.scenario);
            let stop = self.world.run(limit.min(action_at));
            for property in self.properties.iter() {
                property.on_stop(self);
            }
            match stop {
                Stop::Until | Stop::Idle if action_at < limit => {
                    self.steps.actions.wake_at(action_at, &mut self.world);
                }
                // Time only advances with events, so an idle kernel needs one.
                Stop::Idle if self.world.now() < limit => {
                    self.world.schedule_wake(limit);
                }
                stop => return stop,
            }
        }
    }

    /// Lets the convergence time begin anew after a fault, unless one is still active that the heal
    /// will end.
    fn time_convergence(&mut self) {
        let awaits_heal = self.injector.heal_at().is_some() && !self.injector.has_healed();
        let log = &mut self.injector.active.log;
        if log.is_convergence_timed {
            return;
        }
        if awaits_heal && !log.have_all_ended() {
            self.world.suspend_convergence();
        } else {
            log.is_convergence_timed = true;
            self.world.await_convergence();
        }
    }

    /// With `--keep-going`, only a panic ends the run, because it leaves its node in any state.
    fn survives_violation(&self) -> bool {
        let last = self.world.violations().last();
        self.request.options.keep_going && last.is_none_or(|last| last.property != NODE_PANICKED)
    }
}
