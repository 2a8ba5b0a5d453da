//! Completed attempts. Several attempts of a task may complete, but exactly one result counts
//! (section 3.3, "Semantics in the Presence of Failures").

use seedbed_common::planted;
use seedbed_services::files::{FileOp, FileRet};
use seedbed_services::jobs::{AttemptId, JobEvent, Task, TaskKind};
use seedbed_sim::{DiskResult, NodeId};

use super::Coordinator;
use super::journal::{self, CommitChoice, JournalEntry};
use super::tasks::PlacedAttempt;
use crate::bugs::Bug;
use crate::context::{Ctx, FilePurpose, Setup};
use crate::message::{Completion, JobMessage, LocationCursor, OutputLocation, OutputLocations};
use crate::paths::{final_name, temporary_name};

impl Coordinator {
    /// A worker reports a completed attempt. It repeats the report until it is acknowledged.
    pub(super) fn on_completion<S: Setup>(
        &mut self,
        ctx: &mut Ctx<'_, '_, S>,
        worker: NodeId,
        completion: Completion,
    ) -> DiskResult {
        let Completion { attempt, task, incarnation, .. } = completion;

        // The coordinator notices the loss of a map output only if it is watching the worker. A
        // worker that was presumed dead must therefore send a heartbeat first.
        let is_live =
            self.workers.get(&worker).is_some_and(|state| state.incarnation == incarnation);
        planted!(ctx, LateReportWins => let is_live = true);
        if !is_live {
            return Ok(());
        }
        let Some(job) = self.jobs.get(task.job as usize) else {
            ctx.send(worker, JobMessage::DiscardJob { job: task.job });
            return Ok(());
        };
        // The coordinator has restarted, and has not created the tasks again yet.
        if !job.has_started() {
            return Ok(());
        }

        ctx.send(worker, JobMessage::CompletionAck(attempt));
        self.confirm_attempt(ctx, worker, attempt);
        // A worker that can only send repeats its report for ever, so a repeat proves nothing.
        if self.workers.get(&worker).is_some_and(|state| state.attempts.contains_key(&attempt)) {
            self.set_suspect(worker, false);
        }
        self.forget_attempt(worker, attempt, task);
        if let Some(tasks) = self.jobs[task.job as usize].tasks(task.kind) {
            if tasks.has_result(task.number) {
                ctx.note(|| format!("already has a result for {task}"));
            }
            match task.kind {
                TaskKind::Map => {
                    self.on_map_completion(ctx, worker, completion);
                    self.finish_job_if_complete(ctx, task.job)?;
                }
                TaskKind::Reduce => self.on_reduce_completion(ctx, worker, completion)?,
            }
        }
        self.assign_tasks(ctx, worker);
        Ok(())
    }

    /// Section 3.6: once a task has completed, its other attempts are useless.
    fn cancel_attempts<S: Setup>(
        &mut self,
        ctx: &mut Ctx<'_, '_, S>,
        task: Task,
        attempts: Vec<PlacedAttempt>,
    ) {
        for PlacedAttempt { attempt, worker } in attempts {
            ctx.send(worker, JobMessage::CancelAttempt(attempt));
            self.forget_attempt(worker, attempt, task);
        }
    }
}

/// Map tasks.
impl Coordinator {
    fn on_map_completion<S: Setup>(
        &mut self,
        ctx: &mut Ctx<'_, '_, S>,
        worker: NodeId,
        completion: Completion,
    ) {
        let task = completion.task;
        let job = &mut self.jobs[task.job as usize];
        assert!(job.is_running(), "only a running job records map outputs");

        // Section 3.3: the report of an already completed map task is ignored.
        planted!(ctx, LateReportWins => job.maps.reset(task.number));
        if job.maps.has_result(task.number) {
            return;
        }

        // A repeated report must not bring back an output that could not be fetched.
        if job.maps.is_unreachable(task.number, completion.attempt) {
            return;
        }

        // Section 3.1, step 4: the output stays on the worker's disk, and the coordinator records
        // only its location. That needs no journal entry, because the task can run again.
        job.maps.choose_result(completion, worker);
        let other_attempts = job.maps.complete(task.number);
        job.output_locations.push(OutputLocation { map: task.number, worker });
        ctx.note(|| format!("records that {worker} has the output of {task}"));

        let was_last = job.maps.are_all_completed();
        self.cancel_attempts(ctx, task, other_attempts);
        if was_last {
            self.announce_end_of_maps(ctx, task.job);
        }
    }

    /// Reduce workers ask for locations with each heartbeat. The last locations are sent at once,
    /// because all reduce tasks are waiting for them.
    fn announce_end_of_maps<S: Setup>(&self, ctx: &mut Ctx<'_, '_, S>, job: u32) {
        for (worker, state) in &self.workers {
            if state.attempt_count(TaskKind::Reduce) > 0 {
                self.send_locations(ctx, *worker, job, state.known_locations);
            }
        }
    }

    /// Section 3.2: the coordinator is the conduit through which the locations of map outputs reach
    /// the reduce tasks, incrementally.
    pub(super) fn send_locations<S: Setup>(
        &self,
        ctx: &mut Ctx<'_, '_, S>,
        worker: NodeId,
        number: u32,
        known: Option<LocationCursor>,
    ) {
        let Some(job) = self.jobs.get(number as usize) else { return };
        // A cursor into another list says nothing about this one.
        let first =
            LocationCursor { job: number, coordinator_incarnation: self.incarnation, index: 0 };
        let start = known.filter(|cursor| cursor.is_in_same_list(first)).unwrap_or(first);

        let entries = job.output_locations.get(start.index as usize..).unwrap_or_default().to_vec();
        let all_maps_completed = job.is_running() && job.maps.are_all_completed();
        if !entries.is_empty() || all_maps_completed {
            let locations = OutputLocations { start, entries, all_maps_completed };
            ctx.send(worker, JobMessage::MapLocations(Box::new(locations)));
        }
    }
}

/// Reduce tasks.
impl Coordinator {
    fn on_reduce_completion<S: Setup>(
        &mut self,
        ctx: &mut Ctx<'_, '_, S>,
        worker: NodeId,
        completion: Completion,
    ) -> DiskResult {
        planted!(ctx, EveryAttemptCommits =>
            return self.accept_own_commit(ctx, worker, completion));

        // The first attempt to report is chosen. The files of the others stay temporary.
        let task = completion.task;
        if self.jobs[task.job as usize].reduces.has_result(task.number) {
            planted!(ctx, ReportsCounted => self.count_duplicate_report(ctx, task.job)?);
            return Ok(());
        }
        // The choice is durable before the rename, so a restart cannot commit a second attempt.
        let choice = CommitChoice { completion, worker };
        journal::persist(ctx, &JournalEntry::Chosen(choice.clone()))?;
        self.commit(ctx, choice);
        Ok(())
    }

    /// Section 3.3: an atomic rename turns the attempt's temporary file into the final output. A
    /// reader sees either no file or a complete one.
    pub(super) fn commit<S: Setup>(&mut self, ctx: &mut Ctx<'_, '_, S>, choice: CommitChoice) {
        let Completion { attempt, task, .. } = choice.completion;
        assert_eq!(task.kind, TaskKind::Reduce, "only reduce tasks commit output");
        let job = &mut self.jobs[task.job as usize];
        assert!(job.is_running(), "only a running job commits output");
        job.reduces.choose_result(choice.completion, choice.worker);
        self.rename_output(ctx, task, attempt);
    }

    /// Renames the output only if it is missing. A late copy of a write may have created the
    /// temporary file again, and a second rename would replace the output with it.
    pub(super) fn resume_commit<S: Setup>(
        &mut self,
        ctx: &mut Ctx<'_, '_, S>,
        choice: CommitChoice,
    ) {
        let Completion { attempt, task, .. } = choice.completion;
        let job = &mut self.jobs[task.job as usize];
        assert!(job.is_running(), "a commit resumes only after the tasks exist again");
        job.reduces.choose_result(choice.completion, choice.worker);
        let length = FileOp::Length(final_name(&job.spec, task.number));
        ctx.request_file_op(FilePurpose::FindOutput { task, attempt }, length);
    }

    pub(super) fn rename_output<S: Setup>(
        &self,
        ctx: &mut Ctx<'_, '_, S>,
        task: Task,
        attempt: AttemptId,
    ) {
        let job = &self.jobs[task.job as usize];
        let rename =
            FileOp::Rename(temporary_name(task, attempt), final_name(&job.spec, task.number));
        ctx.request_file_op(FilePurpose::Commit { task, attempt }, rename);
    }

    /// The file system has answered the rename. Only now is the reduce task completed.
    pub(super) fn on_renamed<S: Setup>(
        &mut self,
        ctx: &mut Ctx<'_, '_, S>,
        task: Task,
        attempt: AttemptId,
        ret: FileRet,
    ) -> DiskResult {
        let job = &mut self.jobs[task.job as usize];
        planted!(ctx, DirectOutput => let ret = FileRet::Done);
        if ret == FileRet::Done {
            let other_attempts = job.reduces.complete(task.number);
            ctx.deliver(JobEvent::Committed(task, attempt));
            self.cancel_attempts(ctx, task, other_attempts);
        } else {
            // Neither the temporary nor the final file exists, so the task must run again.
            job.reduces.reset(task.number);
        }
        // The job has failed during the rename.
        if self.jobs[task.job as usize].has_failed() {
            self.remove_temporaries(ctx, task.job);
        }
        self.finish_job_if_complete(ctx, task.job)
    }
}
