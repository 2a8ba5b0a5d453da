//! The state of a service across its restarts, and the verdict on an exit.

use std::time::Duration;

use seedbed_process::ExitReason;
use seedbed_sim::NodeId;

use super::params::{Dependency, RestartPolicy, ServiceParams};

// These three values are those of Docker.
const RESTART_DELAY_MIN: Duration = Duration::from_millis(100);
const RESTART_DELAY_MAX: Duration = Duration::from_secs(60);
/// This uptime resets the delay.
pub(super) const STABLE_UPTIME: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Stage {
    /// It has never started.
    #[default]
    Waiting,
    Running,
    Restarting {
        at: Duration,
    },
    /// It has done its work, and never runs again.
    Completed,
    /// Its exit has violated an invariant.
    Failed,
}

/// The orchestrator's record of a service. A crash changes it only at the next boot.
#[derive(Debug, Default)]
pub(super) struct ServiceState {
    /// Its host, and the incarnation of that host.
    pub(super) boot: Option<(NodeId, u32)>,
    pub(super) stage: Stage,
    /// Whether it works, as far as its health check or its sockets show.
    pub(super) is_up: bool,
    pub(super) has_been_healthy: bool,
    pub(super) has_listened: bool,
    /// Whether the options say that it is a job. It is then up only after an exit with 0.
    pub(super) is_job: bool,
    has_completed: bool,
    /// The restarts after its own exits.
    pub(super) restarts: u32,
    restart_delay: Duration,
    /// The uptime that rules out a crash loop. It never shrinks, because a deadline depends on it.
    pub(super) watch_time: Duration,
    pub(super) last_exit: Option<Exit>,
    /// The start of the latest writeback. A process crash must not postpone the next one.
    pub(super) written_back_at: Duration,
}

/// The end of a service's program.
#[derive(Clone, Debug)]
pub(super) struct Exit {
    pub(super) reason: ExitReason,
    pub(super) at: Duration,
    pub(super) uptime: Duration,
    /// Whether a fault may have caused it.
    pub(super) follows_fault: bool,
    /// The reason and the last log lines. The text continues a sentence about the service.
    pub(super) description: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ExitVerdict {
    Completed,
    RestartsAfter(Duration),
    DriverFailed,
    JobFailed,
    StaysDown,
    /// It is either a job that has done its work, or a server that has given up.
    Unclear,
}

impl ServiceState {
    pub(super) fn satisfies(&self, dependency: Dependency) -> bool {
        match dependency {
            Dependency::Started => self.stage != Stage::Waiting,
            Dependency::Healthy => self.has_been_healthy,
            Dependency::Completed => self.has_completed,
        }
    }

    pub(super) fn has_ended(&self) -> bool {
        matches!(self.stage, Stage::Completed | Stage::Failed)
    }

    /// Whether its last exit was a success, and nothing has shown that it is a server.
    pub(super) fn may_be_job(&self) -> bool {
        let is_server = self.has_listened || self.has_been_healthy;
        !is_server && self.last_exit.as_ref().is_some_and(|exit| exit.reason == ExitReason::Code(0))
    }

    /// The time for which its program must have run at the end.
    pub(super) fn required_uptime(&self) -> Duration {
        match &self.last_exit {
            // Some workers exit at intervals by design, to free their memory.
            Some(exit) if exit.reason == ExitReason::Code(0) => STABLE_UPTIME,
            _ => self.watch_time,
        }
    }

    pub(super) fn on_exit(&mut self, params: &ServiceParams, exit: Exit) -> ExitVerdict {
        let is_success = exit.reason == ExitReason::Code(0);
        let Exit { at, uptime, follows_fault, .. } = exit;
        self.last_exit = Some(exit);
        // Few files mark their jobs. A health check suggests a server that has failed to start.
        let is_routine = self.has_completed || (!follows_fault && params.healthcheck.is_none());
        let acts_as_job = self.may_be_job() && is_routine && params.job != Some(false);
        let has_done_work = is_success && (self.is_job || params.driver || acts_as_job);
        self.is_up = has_done_work;
        self.has_completed |= has_done_work;

        if self.allows_restart(params, is_success) {
            let delay =
                if uptime < STABLE_UPTIME { 2 * self.restart_delay } else { Duration::ZERO };
            self.restart_delay = delay.clamp(RESTART_DELAY_MIN, RESTART_DELAY_MAX);
            self.restarts += 1;
            if !is_success {
                // The attempts of a crash loop differ in length.
                self.watch_time = self.watch_time.max(uptime + uptime / 4 + STABLE_UPTIME);
            }
            self.stage = Stage::Restarting { at: at + self.restart_delay };
            return ExitVerdict::RestartsAfter(self.restart_delay);
        }
        if has_done_work {
            self.stage = Stage::Completed;
            return ExitVerdict::Completed;
        }
        self.stage = Stage::Failed;
        if params.driver {
            ExitVerdict::DriverFailed
        } else if self.is_job {
            ExitVerdict::JobFailed
        } else if self.may_be_job() {
            ExitVerdict::Unclear
        } else {
            ExitVerdict::StaysDown
        }
    }

    fn allows_restart(&self, params: &ServiceParams, is_success: bool) -> bool {
        let is_wanted = match params.restart {
            RestartPolicy::No => false,
            RestartPolicy::OnFailure => !is_success,
            RestartPolicy::Always => true,
        };
        // A second attempt of a driver would hide the failure of the first.
        is_wanted && !params.driver && params.restarts_max.is_none_or(|most| self.restarts < most)
    }
}
