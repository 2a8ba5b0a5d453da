//! The phases of a run. All times are true times since its start.

use std::collections::BTreeMap;
use std::time::Duration;

use seedbed_common::units::Nanos;
use seedbed_sim::Rng;

use super::params::ApplicationParams;
use super::service::{STABLE_UPTIME, ServiceState, Stage};
use super::test_commands::{TestCommand, TestPlan};

/// The default of `setup_wait` with test commands, whose conventions include the report.
const SETUP_WAIT: Nanos = Nanos::from_secs(30);
/// Many programs give up after 30 s if they cannot start. This uptime reveals that.
const UNCHECKED_WATCH_TIME: Duration = Duration::from_secs(45);

/// A run passes through all phases, in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Phase {
    /// All services but the drivers start.
    Starting,
    /// The drivers start, and a program may report that setup is complete.
    Setup,
    /// A `first_` command runs.
    Preparing,
    /// It lasts until the heal.
    Faults,
    /// The drivers finish their work.
    Draining,
    /// Each service must show again that it is up.
    Recovering,
    /// An `eventually_` or `finally_` command runs.
    Concluding,
    Complete,
}

#[derive(Debug)]
pub(super) struct Orchestrator {
    pub(super) params: ApplicationParams,
    pub(super) services: BTreeMap<String, ServiceState>,
    pub(super) tests: TestPlan,
    pub(super) phase: Phase,
    phase_start: Duration,
    pub(super) is_setup_reported: bool,
    /// Whether the hosts must be woken, because something has changed for them.
    pub(super) has_news: bool,
}

impl Orchestrator {
    pub(super) fn new(params: &ApplicationParams, rng: Rng) -> Orchestrator {
        let mut services = BTreeMap::<String, ServiceState>::new();
        for name in params.services.keys() {
            services.entry(name.clone()).or_default().is_job = params.is_job(name);
        }
        Orchestrator {
            params: params.clone(),
            services,
            tests: TestPlan::new(rng),
            phase: Phase::Starting,
            phase_start: Duration::ZERO,
            is_setup_reported: false,
            has_news: false,
        }
    }

    /// Returns the state of a service for a change, of which all hosts then hear.
    pub(super) fn update(&mut self, name: &str) -> &mut ServiceState {
        self.has_news = true;
        self.services.get_mut(name).expect("each host has a service")
    }

    pub(super) fn may_start(&self, name: &str, now: Duration) -> bool {
        let service = &self.params.services[name];
        match self.services[name].stage {
            // An earlier driver could do its work before the faults begin.
            Stage::Waiting if service.driver && self.phase == Phase::Starting => false,
            Stage::Waiting => service
                .depends_on
                .iter()
                .all(|(other, state)| self.services[other].satisfies(*state)),
            Stage::Restarting { at } => at <= now,
            Stage::Running | Stage::Completed | Stage::Failed => false,
        }
    }

    /// Records that the program of a service starts.
    pub(super) fn on_start(&mut self, name: &str) -> &ServiceState {
        let is_unchecked = !self.has_tests() && self.params.services[name].healthcheck.is_none();
        let state = self.update(name);
        if is_unchecked && state.stage != Stage::Waiting {
            state.watch_time = state.watch_time.max(UNCHECKED_WATCH_TIME);
        }
        state.stage = Stage::Running;
        state
    }

    fn has_tests(&self) -> bool {
        self.params.has_driver() || self.params.has_test_commands()
    }

    /// The earliest time at which a service can show that it has recovered.
    pub(super) fn recovery_check_at(&self) -> Duration {
        // Without a test, this wait is the only chance to see a late effect of the faults.
        if self.has_tests() { self.phase_start } else { self.phase_start + STABLE_UPTIME }
    }

    /// The time by which the phase must end.
    pub(super) fn deadline(&self) -> Option<Duration> {
        let params = &self.params;
        let checks = params.services.values().flat_map(|service| &service.healthcheck);
        let limit = match self.phase {
            Phase::Starting => {
                let waits: u64 = checks.map(|check| check.start_period.0 + check.interval.0).sum();
                params.startup.duration() + Duration::from_nanos(waits)
            }
            Phase::Setup => {
                let default = if params.has_test_commands() { SETUP_WAIT } else { Nanos::ZERO };
                params.setup_wait.unwrap_or(default).duration()
            }
            Phase::Preparing | Phase::Draining | Phase::Concluding => {
                params.driver_timeout.duration()
            }
            Phase::Recovering => {
                let slowest_start = checks.map(|check| check.start_period.duration()).max();
                let watch_times = self.services.values().map(|state| state.watch_time);
                let longest_watch = watch_times.fold(STABLE_UPTIME, Duration::max);
                params.recovery.duration() + longest_watch + slowest_start.unwrap_or_default()
            }
            Phase::Faults | Phase::Complete => return None,
        };
        Some(self.phase_start + limit)
    }

    /// A service for which the phase waits.
    pub(super) fn awaited_service(&self) -> Option<&str> {
        let with_task = self.tests.tasks.values().next().map(|task| task.command.service.as_str());
        match self.phase {
            Phase::Starting | Phase::Recovering => {
                let down = self.unfinished().filter(|name| {
                    !self.params.services[*name].driver && !self.services[*name].is_up
                });
                down.min_by_key(|name| self.has_excuse(name))
            }
            Phase::Preparing | Phase::Concluding => with_task,
            Phase::Draining => self.unfinished_driver().or(with_task),
            Phase::Setup | Phase::Faults | Phase::Complete => None,
        }
    }

    /// Whether another service is the more likely cause of this one's delay.
    fn has_excuse(&self, name: &str) -> bool {
        let is_down = |other: &String| !self.services[other].is_up;
        self.services[name].stage == Stage::Waiting
            || self.params.services[name].depends_on.keys().any(is_down)
    }

    fn unfinished(&self) -> impl Iterator<Item = &str> {
        self.services.iter().filter(|(_, state)| !state.has_ended()).map(|(name, _)| name.as_str())
    }

    fn unfinished_driver(&self) -> Option<&str> {
        let drivers = self.unfinished().filter(|name| self.params.services[*name].driver);
        drivers.min_by_key(|name| self.has_excuse(name))
    }

    /// Whether the run has drivers, and all have ended.
    pub(super) fn are_drivers_done(&self) -> bool {
        let has_drivers = self.params.has_driver() || self.tests.has_drivers();
        has_drivers && self.unfinished_driver().is_none() && self.tests.are_drivers_done()
    }

    /// Ends each phase whose work is done, and assigns the test commands that are due.
    pub(super) fn advance(&mut self, now: Duration, has_healed: bool) {
        while self.is_phase_over(now, has_healed) {
            self.begin_next_phase(now);
        }
        if self.tests.next_attempt.is_some_and(|at| at <= now) {
            self.tests.drive(now);
            self.has_news = true;
        }
    }

    fn is_phase_over(&self, now: Duration, has_healed: bool) -> bool {
        match self.phase {
            Phase::Setup => {
                let is_late = self.deadline().is_some_and(|deadline| deadline <= now);
                self.is_setup_reported || is_late || self.are_drivers_done()
            }
            Phase::Faults => has_healed,
            Phase::Complete => false,
            _ => self.awaited_service().is_none(),
        }
    }

    pub(super) fn begin_next_phase(&mut self, now: Duration) {
        self.phase_start = now;
        self.has_news = true;
        self.phase = match self.phase {
            Phase::Starting => Phase::Setup,
            Phase::Setup => {
                self.tests.prepare(self.available_commands());
                Phase::Preparing
            }
            Phase::Preparing => {
                self.tests.drive(now);
                Phase::Faults
            }
            Phase::Faults => {
                self.tests.stop_driving();
                Phase::Draining
            }
            Phase::Draining => {
                for state in self.services.values_mut().filter(|state| !state.has_ended()) {
                    state.is_up = false;
                }
                Phase::Recovering
            }
            Phase::Recovering => {
                self.tests.conclude();
                Phase::Concluding
            }
            Phase::Concluding | Phase::Complete => Phase::Complete,
        };
    }

    /// Jobs and drivers often share an image with other services, but cannot run its commands.
    fn available_commands(&self) -> Vec<TestCommand> {
        let mut commands = Vec::new();
        for (name, service) in &self.params.services {
            let state = &self.services[name];
            if !service.driver && !state.is_job && !state.has_ended() {
                let paths = service.test_commands.iter();
                commands.extend(paths.filter_map(|path| TestCommand::parse(name, path)));
            }
        }
        commands
    }

    /// The reason why the run cannot pass, even without a violation.
    pub(super) fn why_untested(&self) -> Option<String> {
        let interruption = self.tests.describe_interruption();
        if interruption.is_some() || self.phase != Phase::Complete {
            return interruption;
        }
        if self.params.has_test_commands() && !self.tests.has_done_work() {
            let help = "They need a service that keeps running, and is not a driver";
            return Some(format!("no test command has run to its end. {help}"));
        }
        let is_idle = !self.has_tests() && self.unfinished().next().is_none();
        is_idle.then(|| "all services have exited. Mark the test with `driver`".to_owned())
    }
}
