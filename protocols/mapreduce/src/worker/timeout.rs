//! Hadoop's task timeout: a worker ends an attempt that makes no progress.
//!
//! The timer runs while an attempt waits for a read or a write, and during a pause of the user's
//! function. It does not run while the function gets through its input, however slowly. Nor does it
//! run during the shuffle, where the attempt waits for other tasks.

use std::time::Duration;

use seedbed_services::jobs::{AttemptId, JobEvent};

use super::Worker;
use crate::context::{Ctx, Setup};
use crate::message::{FailedAttempt, FailureCause, JobMessage};
use crate::node::JobTimer;

/// The attempt has just made progress, and must do so again in time.
pub(super) fn restart<S: Setup>(ctx: &mut Ctx<'_, '_, S>, id: AttemptId) {
    if let Some(timeout) = ctx.params.task_timeout {
        ctx.set_timer(JobTimer::TaskTimeout(id), timeout.duration());
    }
}

pub(super) fn stop<S: Setup>(ctx: &mut Ctx<'_, '_, S>, id: AttemptId) {
    if ctx.params.task_timeout.is_some() {
        ctx.cancel_timer(JobTimer::TaskTimeout(id));
        ctx.cancel_timer(JobTimer::PauseEnded(id));
    }
}

/// A computation starts. Only its longest pause can decide whether it times out, and the simulation
/// puts that pause first. Like all work, it takes longer on a slow host.
pub(super) fn watch_computation<S: Setup>(
    ctx: &mut Ctx<'_, '_, S>,
    id: AttemptId,
    longest_pause: Duration,
) {
    stop(ctx, id);
    if ctx.params.task_timeout.is_some() && !longest_pause.is_zero() {
        restart(ctx, id);
        ctx.work(JobTimer::PauseEnded(id), longest_pause);
    }
}

impl Worker {
    pub(crate) fn on_pause_ended<S: Setup>(&self, ctx: &mut Ctx<'_, '_, S>, id: AttemptId) {
        assert!(self.attempts.contains_key(&id), "the timers of {id} end with it");
        stop(ctx, id);
    }

    pub(crate) fn on_task_timeout<S: Setup>(&mut self, ctx: &mut Ctx<'_, '_, S>, id: AttemptId) {
        let task = self.attempts.remove(&id).expect("the timers of an attempt end with it").task;
        super::cancel_timers(ctx, id);
        ctx.reached("attempt-timed-out");
        self.report_failure(ctx, FailedAttempt { attempt: id, task, cause: FailureCause::Timeout });
    }

    pub(super) fn report_failure<S: Setup>(
        &mut self,
        ctx: &mut Ctx<'_, '_, S>,
        failure: FailedAttempt,
    ) {
        self.unacknowledged_failures.insert(failure.attempt, failure);
        ctx.deliver(JobEvent::Fails(failure.task, failure.attempt));
        ctx.send(self.coordinator, JobMessage::AttemptFailed(failure));
    }
}
