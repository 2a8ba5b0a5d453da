//! Failed attempts, and the jobs that fail because of them. These rules are Hadoop's.

use seedbed_services::jobs::{AttemptId, JobFailure, Task};
use seedbed_sim::{DiskResult, NodeId};

use super::Coordinator;
use super::job::JobStage;
use super::journal::{self, JournalEntry};
use crate::context::{Ctx, Setup};
use crate::message::{FailedAttempt, FailureCause, JobMessage};

impl Coordinator {
    /// A worker reports a failed attempt. It repeats the report until it is acknowledged.
    pub(super) fn on_attempt_failed<S: Setup>(
        &mut self,
        ctx: &mut Ctx<'_, '_, S>,
        worker: NodeId,
        FailedAttempt { attempt, task, cause }: FailedAttempt,
    ) -> DiskResult {
        // The coordinator has restarted, and has not created the tasks again yet.
        if !self.jobs.get(task.job as usize).is_some_and(|job| job.has_started()) {
            return Ok(());
        }
        ctx.send(worker, JobMessage::CompletionAck(attempt));
        self.forget_attempt(worker, attempt, task);

        // Another attempt has succeeded, so this failure no longer matters.
        let tasks = self.jobs[task.job as usize].tasks(task.kind);
        let Some(tasks) = tasks.filter(|tasks| !tasks.has_result(task.number)) else {
            return Ok(());
        };
        // The worker may be to blame, for example if its disk hangs. It must not use up the task's
        // attempts, so the others get some time to take the task.
        if cause == FailureCause::Timeout
            && let Some(timeout) = ctx.params.task_timeout
        {
            let until = ctx.monotonic_clock() + timeout.duration();
            tasks.avoid_worker(task.number, worker, until, self.workers.keys().copied());
        }
        self.count_failure(ctx, task, attempt)
    }

    /// Gives up the job if this failure is one too many for its task.
    pub(crate) fn count_failure<S: Setup>(
        &mut self,
        ctx: &mut Ctx<'_, '_, S>,
        task: Task,
        attempt: AttemptId,
    ) -> DiskResult {
        let Some(tasks) = self.jobs[task.job as usize].tasks(task.kind) else { return Ok(()) };
        let attempts = tasks.record_failure(task.number, attempt);
        if ctx.params.max_attempts.is_none_or(|limit| attempts < limit) {
            return Ok(());
        }
        let failure = JobFailure { task, attempts };
        ctx.note(|| format!("gives up after {failure}"));
        ctx.reached("job-failed");

        // The client will hear that the job has failed, so a restart must not resume it.
        journal::persist(ctx, &JournalEntry::Failed(failure))?;
        // Only the current job has attempts.
        for (worker, state) in &mut self.workers {
            for attempt in std::mem::take(&mut state.attempts).keys() {
                ctx.send(*worker, JobMessage::CancelAttempt(*attempt));
            }
        }
        self.end_job(ctx, task.job, JobStage::Failed { failure });
        Ok(())
    }
}
