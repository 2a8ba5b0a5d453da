//! Published bugs that `params.bug` plants, one at a time, and the buggy code that does not fit in
//! a `planted!` line.

use seedbed_common::bugs;
use seedbed_services::files::FileOp;
use seedbed_services::jobs::{AttemptId, JobEvent, Task};
use seedbed_sim::{DiskResult, NodeId};

use crate::context::{Ctx, FilePurpose, Setup};
use crate::coordinator::Coordinator;
use crate::message::{Completion, Counters};
use crate::paths::{final_name, temporary_name};
use crate::worker::{Attempt, AttemptStage, Worker};

bugs! {
    DirectOutput = "direct-output" breaks "outputs-whole" {
        about: "A reduce task writes directly to the final file instead of to a temporary one.",
        source: "the paper, section 3.3, without the atomic rename",
    }
    EveryAttemptCommits = "every-attempt-commits" breaks "commit-once" {
        about: "Every attempt of a reduce task commits its output, even if another attempt \
                already has.",
        source: "apache/spark#4066 (SPARK-4879), #16912",
    }
    LostMapsForgotten = "lost-maps-forgotten" breaks "clients-finished" {
        about: "When a worker fails, its completed map tasks are not run again, although their \
                output is lost.",
        source: "the paper, section 3.3, with half of the rule",
    }
    CommitReopened = "commit-reopened" breaks "commit-once" {
        about: "When a worker fails, its committed reduce tasks are run and committed again.",
        source: "apache/spark#36564 (SPARK-39195)",
    }
    KilledPublishes = "killed-publishes" breaks "outputs-whole" {
        about: "A cancelled reduce task reports its partial output as complete.",
        source: "apache/hive#4899 (HIVE-27899)",
    }
    LateReportWins = "late-report-wins" breaks "clients-finished" {
        about: "A late report from a worker presumed dead overwrites the newer location of a map \
                task's output.",
        source: "the paper, section 3.3: completions of done tasks are ignored",
    }
    ReportsCounted = "reports-counted" breaks "outputs-complete" {
        about: "The coordinator counts reports instead of tasks, so a task can count twice.",
        source: "a common mistake in lab 1 of MIT 6.5840",
    }
    OverForgotten = "over-forgotten" breaks "commit-once" {
        about: "A restarted coordinator runs all jobs again, even those already reported as \
                complete.",
        source: "MAPREDUCE-4819",
    }
    MapsTakenTwice = "maps-taken-twice" breaks "outputs-whole" {
        about: "A reduce task consumes the output of every attempt of a map task.",
        source: "apache/spark#22112 (SPARK-23243), the deterministic half",
    }
    CountersLost = "counters-lost" breaks "counters-exact" {
        about: "A restarted coordinator finishes a job without the counters of some map tasks.",
        source: "the paper, section 4.9; an earlier version of this implementation",
    }
    NoTimeToConfirm = "no-time-to-confirm" breaks "map_runs" {
        about: "The coordinator gives up an attempt if the next heartbeat omits it, although that \
                heartbeat may have crossed the assignment.",
        source: "the paper, section 3.3: only the tasks of a failed worker run again",
    }
    OutputsLeaked = "outputs-leaked" breaks "map_outputs_kept" {
        about: "A worker keeps the map outputs of finished jobs for ever.",
        source: "a common leak of shuffle files",
    }
    KilledCounted = "killed-counted" breaks "failures-justified" {
        about: "An attempt that is lost with its worker counts against `max_attempts`.",
        source: "Hadoop's rule that killed attempts do not count, left out",
    }
}

impl Worker {
    /// [`Bug::EveryAttemptCommits`]: renames the output without asking the coordinator.
    pub(crate) fn commit_own_output<S: Setup>(
        &mut self,
        ctx: &mut Ctx<'_, '_, S>,
        attempt: AttemptId,
    ) {
        let Some(Attempt { task, assignment, .. }) = self.attempts.remove(&attempt) else { return };
        let from = temporary_name(task, attempt);
        let to = final_name(&assignment.spec, task.number);
        ctx.request_file_op(FilePurpose::Commit { task, attempt }, FileOp::Rename(from, to));
    }

    /// [`Bug::EveryAttemptCommits`]: reports the attempt only after its rename.
    pub(crate) fn report_own_commit<S: Setup>(
        &mut self,
        ctx: &mut Ctx<'_, '_, S>,
        purpose: FilePurpose,
    ) {
        if let FilePurpose::Commit { task, attempt } = purpose {
            ctx.deliver(JobEvent::Committed(task, attempt));
            self.report_completion(ctx, attempt, task, Counters::new());
        }
    }

    /// [`Bug::KilledPublishes`]: reports a cancelled attempt that has written anything.
    pub(crate) fn report_partial_output<S: Setup>(
        &mut self,
        ctx: &mut Ctx<'_, '_, S>,
        id: AttemptId,
    ) {
        let attempt = &self.attempts[&id];
        if let AttemptStage::Reducing { bytes_written: 1.., .. } = attempt.stage {
            self.report_completion(ctx, id, attempt.task, Counters::new());
        }
    }
}

impl Coordinator {
    /// [`Bug::EveryAttemptCommits`]: the worker has already committed, so the task is completed.
    pub(crate) fn accept_own_commit<S: Setup>(
        &mut self,
        ctx: &mut Ctx<'_, '_, S>,
        worker: NodeId,
        completion: Completion,
    ) -> DiskResult {
        let task = completion.task;
        let reduces = &mut self.jobs[task.job as usize].reduces;
        if !reduces.has_result(task.number) {
            reduces.choose_result(completion, worker);
            reduces.complete(task.number);
        }
        self.finish_job_if_complete(ctx, task.job)
    }

    /// [`Bug::KilledCounted`]: blames the task for the loss of a worker.
    pub(crate) fn count_killed_attempt<S: Setup>(
        &mut self,
        ctx: &mut Ctx<'_, '_, S>,
        task: Task,
        attempt: AttemptId,
    ) {
        if self.count_failure(ctx, task, attempt).is_err() {
            ctx.crash();
        }
    }

    /// [`Bug::ReportsCounted`]: counts a second report of a task as one more completed task.
    pub(crate) fn count_duplicate_report<S: Setup>(
        &mut self,
        ctx: &mut Ctx<'_, '_, S>,
        job: u32,
    ) -> DiskResult {
        self.jobs[job as usize].reduces.completed_count += 1;
        self.finish_job_if_complete(ctx, job)
    }
}
