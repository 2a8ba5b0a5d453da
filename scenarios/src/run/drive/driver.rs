//! The main loop of a run: passes wake-ups to the fault injector, checks deadlines, and detects the
//! end.

use std::time::Duration;

use seedbed_sim::{
    Condition, Limit, NODE_PANICKED, SimTime, Stop, Subject, TEST_COMPLETE, VecMap, Violation,
};

use super::backlogs::BacklogTracker;
use super::qualities::Leadership;
use crate::format::{Check, EndShape, MilestoneCheck, Scenario, Since};
use crate::run::faults::{FaultInjector, Reminder};
use crate::run::world::World;
use crate::run::{Reason, RunOptions, Warning};

/// A run that waits for a milestone continues for this long, then for twice as long, and so on.
pub(super) const FIRST_EXTENSION: Duration = Duration::from_millis(100);
/// A run waits this long for a milestone that has no deadline. It is then unknown.
const MILESTONE_PATIENCE: Duration = Duration::from_secs(24 * 60 * 60);

/// The reason why a run ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum RunEnd {
    /// It ended normally.
    End,
    /// It ended while the script was still at this step.
    InScript(String),
    /// A search ended without a verdict, for this reason.
    InSearch(String),
    /// A hosted program has never become ready. The text names its host.
    NeverReady(String),
    /// A hosted client has not returned, in a run that has not healed. The text says what to do.
    ClientsBlocked(String),
    /// The run has not reached this milestone, without which it tests nothing.
    Unreached(String),
    /// A property was violated.
    Violation,
    /// It has reached a limit.
    Limit(Limit),
    /// Its script has reached a limit. The text names the limit, and says what to do.
    ScriptLimit(String),
    /// It reached `--until`.
    Early,
}

/// A run in progress.
pub(crate) struct Driver<'a> {
    pub(crate) world: &'a mut World,
    pub(crate) injector: FaultInjector,
    pub(crate) scenario: &'a Scenario,
    options: &'a RunOptions,
    /// Violations found outside the kernel: liveness, milestones and script expectations.
    pub(crate) violations: Vec<Violation>,
    /// The first miss that the `actions` may have caused. It makes the verdict unknown.
    pub(super) excused: Option<Reason>,
    pub(crate) warnings: VecMap<Warning, String>,
    pub(super) end_at: SimTime,
    /// The time after the heal within which clients should finish.
    pub(super) liveness_bound: Duration,
    /// Whether the protocol promises that they finish.
    pub(super) checks_liveness: bool,
    /// Whether a client was unfinished at that time.
    pub(super) were_clients_late: bool,
    pub(super) backlogs: BacklogTracker,
    /// Why the run was extended. A run that then reaches a limit reports this.
    pub(super) suspicion: Option<String>,
    /// The leader at the first fault, for the check `stable-leader`.
    pub(super) first_leader: Option<Leadership>,
    /// The milestone checks that have begun, with their deadlines.
    milestone_checks: Vec<(SimTime, &'a MilestoneCheck)>,
    /// The watch id and the name of the milestone that ends the run.
    end_watch: Option<(u64, String)>,
    end_reached: bool,
    /// The same for `faults_after`, until the run reaches it.
    faults_watch: Option<(u64, String)>,
    /// The same for `end.heal_when`.
    heal_watch: Option<(u64, String)>,
    /// While this is set, reaching the end milestone does not end the run.
    pub(crate) in_script: bool,
}

impl<'a> Driver<'a> {
    pub(crate) fn new(
        world: &'a mut World,
        injector: FaultInjector,
        scenario: &'a Scenario,
        options: &'a RunOptions,
        liveness_bound: Duration,
        checks_liveness: bool,
    ) -> Driver<'a> {
        Driver {
            world,
            injector,
            scenario,
            options,
            violations: Vec::new(),
            excused: None,
            warnings: VecMap::new(),
            end_at: SimTime::MAX,
            liveness_bound,
            checks_liveness,
            were_clients_late: false,
            backlogs: BacklogTracker::default(),
            suspicion: None,
            first_leader: None,
            milestone_checks: Vec::new(),
            end_watch: None,
            end_reached: false,
            faults_watch: None,
            heal_watch: None,
            in_script: !scenario.script.is_empty(),
        }
    }

    /// Schedules faults, reseeds and deadlines.
    pub(crate) fn start(&mut self) {
        let scenario = self.scenario;
        match &scenario.faults_after {
            Some(name) => {
                self.faults_watch = self.watch_milestone(name);
                self.end_at = self.world.now().saturating_add(MILESTONE_PATIENCE);
            }
            None => self.start_faults(),
        }
        let shape = scenario.end.as_ref().map(|end| end.shape());
        if let Some(EndShape::Milestone { name, at_most }) = shape {
            self.remind(SimTime::from_nanos(at_most.0), Reminder::EndMilestone);
            self.end_watch = self.watch_milestone(name);
        }
        for reseed in &self.scenario.reseeds {
            self.remind(SimTime::from_nanos(reseed.at.0), Reminder::Reseed(u64::from(reseed.seed)));
        }
        self.remind_of_milestones(Since::Start);
    }

    fn watch_milestone(&mut self, name: &str) -> Option<(u64, String)> {
        let index = self.world.milestone_index(name)?;
        Some((self.world.watch(Condition::Milestone(index)), name.to_owned()))
    }

    fn start_faults(&mut self) {
        self.injector.start(self.scenario, self.world);
        self.end_after_settling();
        if let Some(name) = self.scenario.end.as_ref().and_then(|end| end.heal_when.as_ref()) {
            self.heal_watch = self.watch_milestone(name);
        }
    }

    fn end_after_settling(&mut self) {
        let settle = self.scenario.end.as_ref().and_then(|end| end.settle).unwrap_or_default();
        let heal_at = self.injector.heal_at.unwrap_or(SimTime::MAX);
        self.end_at = heal_at.saturating_add(settle.duration());
    }

    fn on_condition(&mut self, watch: u64) {
        if self.end_watch.as_ref().is_some_and(|(known, _)| *known == watch) {
            self.end_reached = true;
        } else if self.faults_watch.take_if(|(known, _)| *known == watch).is_some() {
            self.start_faults();
        } else if let Some((_, name)) = self.heal_watch.take_if(|(known, _)| *known == watch) {
            if !self.injector.healed {
                self.injector.heal_early(&name, self.world);
                self.end_after_settling();
            }
        } else {
            self.injector.on_condition(watch, self.world);
        }
    }

    pub(super) fn remind(&mut self, at: SimTime, due: Reminder) {
        self.injector.remind_at(self.world, at, due);
    }

    /// Schedules the deadlines of the milestone checks that count from `since`.
    fn remind_of_milestones(&mut self, since: Since) {
        for check in self.scenario.named_checks() {
            if let Check::Milestone(check) = check
                && check.after == since
            {
                let at = self.world.now().saturating_add(Duration::from_nanos(check.within.0));
                self.remind(at, Reminder::Milestone(check.clone()));
                self.milestone_checks.push((at, check));
            }
        }
    }

    pub(crate) fn is_past_until(&self) -> bool {
        self.options.until_ns.is_some_and(|until| self.world.now().nanos() >= until)
    }

    /// Advances to `until`. Returns an error if the run ends first.
    pub(crate) fn advance(&mut self, until: SimTime) -> Result<(), RunEnd> {
        loop {
            if self.end_reached && !self.in_script {
                return Err(RunEnd::End);
            }
            let early = self.options.until_ns.map_or(SimTime::MAX, SimTime::from_nanos);
            let stop_at = until.min(self.end_at).min(early);
            let action_at = self.next_action().map(|next| SimTime::from_nanos(next.at.0));
            // At the time `stop_at` itself, the script goes first.
            let pause_at = action_at.map_or(stop_at, |at| at.min(stop_at));
            match self.world.run(pause_at) {
                Stop::Until | Stop::Idle if pause_at < stop_at => {
                    self.remind(pause_at, Reminder::ManualAction)
                }
                // Time only advances with events, so schedule one.
                Stop::Idle if self.world.now() < stop_at => self.remind(stop_at, Reminder::Nothing),
                Stop::Until | Stop::Idle => match self.world.now() {
                    now if now >= early => return Err(RunEnd::Early),
                    now if now >= self.end_at => return Err(RunEnd::End),
                    now if now >= until => return Ok(()),
                    _ => {}
                },
                Stop::Wake(tag) => {
                    let due = self.injector.on_wake(tag, self.world);
                    self.look_at_leader()?;
                    self.on_due(due)?;
                }
                Stop::Condition(watch) => self.on_condition(watch),
                Stop::TookEffect(hold) => self.injector.on_struck(hold, self.world),
                Stop::Command => self.injector.on_command(self.world),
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

    fn on_due(&mut self, due: Reminder) -> Result<(), RunEnd> {
        match due {
            Reminder::Nothing => {}
            Reminder::ManualAction => {
                let next = self.next_action().expect("the reminder was set for it");
                self.injector.perform(&next.action, self.world);
            }
            Reminder::Healed => {
                if self.checks_liveness {
                    let at = self.world.now().saturating_add(self.liveness_bound).min(self.end_at);
                    self.remind(at, Reminder::Clients);
                }
                self.remind_of_milestones(Since::Heal);
            }
            Reminder::Milestone(check) => self.check_milestone(&check)?,
            Reminder::Reseed(seed) => {
                self.world.reseed(seed);
                self.injector.reseed(seed, self.world);
            }
            Reminder::Clients => self.look_at_clients()?,
            Reminder::EndMilestone => {
                if let Some((_, name)) = self.end_watch.clone().filter(|_| !self.end_reached) {
                    let message = format!("`{name}` was not reached by {}", self.world.now());
                    self.violated(&name, message)?;
                    return Err(RunEnd::End);
                }
            }
        }
        Ok(())
    }

    fn is_reached(&self, check: &MilestoneCheck) -> bool {
        let found = self.world.milestones().find(|times| times.name == check.name);
        let Some(times) = found else { return false };
        match check.after {
            Since::Start => times.first.is_some(),
            Since::Heal => times.after_heal.is_some(),
        }
    }

    fn check_milestone(&mut self, check: &MilestoneCheck) -> Result<(), RunEnd> {
        if self.is_reached(check) {
            return Ok(());
        }
        let since = match check.after {
            Since::Start => "the start",
            Since::Heal => "heal",
        };
        let message =
            format!("`{}` was not reached within {} of {since}", check.name, check.within);
        self.violated(&check.name, message)
    }

    /// Records a violation found outside the kernel.
    pub(crate) fn violated(&mut self, property: &str, message: String) -> Result<(), RunEnd> {
        if self.is_excused(property) {
            self.excused.get_or_insert(Reason::excused(property, &message));
            return Ok(());
        }
        self.world.trace_violation(property, &message);
        if !self.violations.iter().any(|violation| violation.property == property) {
            self.violations.push(Violation {
                property: property.to_owned(),
                message,
                subject: Subject::default(),
                time: self.world.now(),
                event: self.world.events(),
            });
        }
        if self.options.keep_going { Ok(()) } else { Err(RunEnd::Violation) }
    }

    /// Advances to the end of the run.
    pub(crate) fn finish(&mut self) -> Result<(), RunEnd> {
        if self.scenario.end.is_some() {
            self.run_to_end()?;
        }
        if let Some((_, name)) = self.faults_watch.take() {
            return Err(RunEnd::Unreached(name));
        }
        self.await_test()?;
        // A milestone check may be due after the end. Without this, it could never fail.
        self.milestone_checks.sort_by_key(|(deadline, _)| *deadline);
        for (deadline, check) in self.milestone_checks.clone() {
            let mut step = FIRST_EXTENSION;
            while deadline > self.world.now() && !self.is_reached(check) {
                self.extend(self.world.now().saturating_add(step).min(deadline))?;
                step = step.saturating_mul(2);
            }
        }
        Ok(())
    }

    /// Extends the run of a protocol that decides by itself when its test is complete.
    fn await_test(&mut self) -> Result<(), RunEnd> {
        let Some(watch) = self.watch_milestone(TEST_COMPLETE) else { return Ok(()) };
        self.end_reached = false;
        if self.injector.healed {
            self.end_watch = Some(watch);
            self.end_at = self.world.now().saturating_add(MILESTONE_PATIENCE);
            self.run_to_end()?;
        }
        if self.end_reached { Ok(()) } else { Err(RunEnd::Unreached(TEST_COMPLETE.to_owned())) }
    }

    /// Continues a run that has ended, at least until this time.
    pub(super) fn extend(&mut self, until: SimTime) -> Result<(), RunEnd> {
        self.end_at = until;
        self.end_watch = None;
        self.end_reached = false;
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
