//! Heartbeats and worker failures (section 3.3, "Worker Failure").

use std::time::Duration;

use seedbed_common::planted;
use seedbed_services::jobs::{AttemptId, Task, TaskKind};
use seedbed_sim::{NodeId, VecMap};
use serde::Serialize;

use super::Coordinator;
use crate::bugs::Bug;
use crate::context::{Ctx, Setup};
use crate::message::{Heartbeat, JobMessage, LocationCursor, RunningAttempt};
use crate::node::JobTimer;

/// A worker has at least this number of heartbeat intervals to report a new attempt.
const HEARTBEATS_TO_CONFIRM: u32 = 2;

/// The coordinator's view of a worker.
#[derive(Debug, Serialize)]
pub(super) struct WorkerState {
    pub(super) incarnation: u32,
    last_heartbeat: Duration,
    pub(super) attempts: VecMap<AttemptId, AssignedTask>,
    /// How many map output locations the worker had when it last asked for more.
    pub(super) known_locations: Option<LocationCursor>,
    /// Whether it has lost an assignment or a map output since it last completed a task.
    pub(super) is_suspect: bool,
    /// When the attempts were assigned that were given up lately before any report of them.
    #[serde(skip)]
    presumed_lost: VecMap<AttemptId, Duration>,
    /// How long the latest of those attempts took to be reported after all.
    #[serde(skip)]
    late_confirmation: Duration,
}

#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct AssignedTask {
    pub(super) task: Task,
    pub(super) since: Duration,
    /// Whether the worker has reported the attempt.
    #[serde(skip)]
    pub(super) is_confirmed: bool,
}

impl WorkerState {
    pub(super) fn attempt_count(&self, kind: TaskKind) -> u32 {
        self.attempts.values().filter(|assigned| assigned.task.kind == kind).count() as u32
    }
}

/// Heartbeats. Each one describes the worker's whole state, and so repairs the effects of lost
/// messages and of a restart of the coordinator.
impl Coordinator {
    pub(super) fn on_heartbeat<S: Setup>(
        &mut self,
        ctx: &mut Ctx<'_, '_, S>,
        worker: NodeId,
        heartbeat: Heartbeat,
    ) {
        // A restart loses the worker's attempts and map outputs, even if it was too quick for the
        // timeout.
        let incarnation = heartbeat.incarnation;
        if self.workers.get(&worker).is_some_and(|state| state.incarnation != incarnation) {
            ctx.note(|| format!("learns that worker {worker} has restarted"));
            self.on_worker_failed(ctx, worker);
        }

        let is_new = !self.workers.contains_key(&worker);
        let now = ctx.monotonic_clock();
        let state = self.workers.entry(worker).or_insert_with(|| WorkerState {
            incarnation,
            last_heartbeat: now,
            attempts: VecMap::new(),
            known_locations: None,
            is_suspect: false,
            presumed_lost: VecMap::new(),
            late_confirmation: Duration::ZERO,
        });
        assert_eq!(state.incarnation, incarnation, "a restarted worker keeps no earlier state");
        assert!(state.last_heartbeat <= now, "the time of the last heartbeat never decreases");
        state.last_heartbeat = now;
        if heartbeat.known_locations.is_some() {
            state.known_locations = heartbeat.known_locations;
        }

        for running in &heartbeat.running {
            self.confirm_attempt(ctx, worker, running.attempt);
        }
        self.forget_unreported_attempts(ctx, worker, &heartbeat.running);
        for running in heartbeat.running {
            self.adopt_or_cancel(ctx, worker, running);
        }
        for job in heartbeat.jobs_with_output {
            let is_needed = self.jobs.get(job as usize).is_some_and(|job| !job.has_ended());
            if !is_needed {
                ctx.send(worker, JobMessage::DiscardJob { job });
            } else if is_new {
                // The worker was presumed dead, or the coordinator has restarted. Its map outputs
                // may save running those tasks again.
                ctx.send(worker, JobMessage::ReportRequest { job });
            }
        }
        if let Some(cursor) = heartbeat.known_locations {
            self.send_locations(ctx, worker, cursor.job, Some(cursor));
        }
        self.assign_tasks(ctx, worker);
    }

    /// The worker has reported an attempt, so the assignment has reached it.
    pub(super) fn confirm_attempt<S: Setup>(
        &mut self,
        ctx: &Ctx<'_, '_, S>,
        worker: NodeId,
        attempt: AttemptId,
    ) {
        let Some(state) = self.workers.get_mut(&worker) else { return };
        if let Some(assigned) = state.attempts.get_mut(&attempt) {
            assigned.is_confirmed = true;
        } else if let Some(since) = state.presumed_lost.remove(&attempt) {
            state.late_confirmation = ctx.monotonic_clock() - since;
        }
    }

    /// If a worker does not report an attempt in time, the assignment was lost.
    fn forget_unreported_attempts<S: Setup>(
        &mut self,
        ctx: &Ctx<'_, '_, S>,
        worker: NodeId,
        reported: &[RunningAttempt],
    ) {
        let now = ctx.monotonic_clock();
        let state = self.workers.get_mut(&worker).expect("the worker has sent a heartbeat");
        // The round trip to a distant worker may take many heartbeat intervals. With a fixed limit,
        // each of its attempts would be replaced before its first report, and then cancelled.
        let longest_wait = ctx.params.worker_timeout.duration();
        let time_to_confirm = (2 * state.late_confirmation)
            .min(longest_wait)
            .max(HEARTBEATS_TO_CONFIRM * ctx.params.heartbeat.duration());
        planted!(ctx, NoTimeToConfirm => let time_to_confirm = Duration::ZERO);
        state.presumed_lost.retain(|_, since| now - *since <= longest_wait);

        let mut lost = Vec::new();
        for (&attempt, &AssignedTask { task, since, is_confirmed }) in &state.attempts {
            let is_reported = reported.iter().any(|running| running.attempt == attempt);
            if !is_reported && now - since > time_to_confirm {
                lost.push(RunningAttempt { attempt, task });
                if !is_confirmed {
                    state.presumed_lost.insert(attempt, since);
                }
            }
        }
        for RunningAttempt { attempt, task } in lost {
            self.forget_attempt(worker, attempt, task);
            self.set_suspect(worker, true);
        }
    }

    pub(super) fn set_suspect(&mut self, worker: NodeId, is_suspect: bool) {
        if let Some(state) = self.workers.get_mut(&worker) {
            state.is_suspect = is_suspect;
        }
    }

    /// A worker may report an attempt that the coordinator does not know, for example after a
    /// restart. The attempt may go on only if its task would otherwise be idle.
    fn adopt_or_cancel<S: Setup>(
        &mut self,
        ctx: &mut Ctx<'_, '_, S>,
        worker: NodeId,
        RunningAttempt { attempt, task }: RunningAttempt,
    ) {
        if self.workers[&worker].attempts.contains_key(&attempt) {
            return;
        }
        let job = self.jobs.get_mut(task.job as usize);
        // The tasks do not exist yet. The next heartbeat reports the attempt again.
        if job.as_ref().is_some_and(|job| !job.has_started()) {
            return;
        }
        let tasks = job.and_then(|job| job.tasks(task.kind));
        if tasks.is_some_and(|tasks| tasks.is_idle(task.number)) {
            self.track_attempt(worker, attempt, task, ctx.monotonic_clock());
        } else {
            ctx.send(worker, JobMessage::CancelAttempt(attempt));
        }
    }
}

/// Failures.
impl Coordinator {
    /// Section 3.3: a worker that is silent for too long is marked as failed. It may in fact be
    /// alive, which is harmless because tasks can run more than once.
    pub(crate) fn detect_failed_workers<S: Setup>(&mut self, ctx: &mut Ctx<'_, '_, S>) {
        let now = ctx.monotonic_clock();
        let mut failed = Vec::new();
        for (worker, state) in &self.workers {
            if now - state.last_heartbeat > ctx.params.worker_timeout.duration() {
                failed.push(*worker);
            }
        }
        for worker in failed {
            ctx.note(|| format!("declares worker {worker} dead"));
            self.on_worker_failed(ctx, worker);
        }
        let interval = ctx.params.heartbeat.duration();
        ctx.set_timer(JobTimer::Heartbeat, interval);
    }

    fn on_worker_failed<S: Setup>(&mut self, ctx: &mut Ctx<'_, '_, S>, worker: NodeId) {
        // Section 3.3: the tasks in progress on the worker are idle again.
        let state = self.workers.remove(&worker).expect("only a live worker can fail");
        for (attempt, assigned) in state.attempts {
            ctx.reached("attempt-lost");
            self.forget_attempt(worker, attempt, assigned.task);
            planted!(ctx, KilledCounted => self.count_killed_attempt(ctx, assigned.task, attempt));
        }

        // Section 3.3: so are its *completed* map tasks, because their output is on its local disk.
        // Completed reduce tasks stay completed, because their output is in the shared file system.
        let Some(job) = self.current_job() else { return };
        planted!(ctx, LostMapsForgotten => return);
        planted!(ctx, CommitReopened => job.reduces.reset_results_from(worker));
        job.maps.reset_results_from(worker);
    }

    /// A reduce task cannot fetch a map output from `worker`. That worker may still reach the
    /// coordinator, so the timeout alone would never run the map task again.
    pub(super) fn on_output_lost<S: Setup>(
        &mut self,
        ctx: &mut Ctx<'_, '_, S>,
        task: Task,
        worker: NodeId,
    ) {
        ctx.note(|| format!("learns that the output of {task} cannot be fetched from {worker}"));
        planted!(ctx, LostMapsForgotten | LateReportWins => return);
        let Some(job) = self.jobs.get_mut(task.job as usize) else { return };
        // The report is out of date if the task has since run on another worker.
        if job.is_running() && job.maps.has_result_from(task.number, worker) {
            job.maps.reset_unreachable(task.number);
            self.set_suspect(worker, true);
        }
    }

    /// Section 4.6: a crashing worker names the line that it was processing, so that later attempts
    /// can skip the line. The job must allow that, because it changes the output.
    pub(super) fn on_last_gasp(&mut self, task: Task, line: Option<u64>) {
        if let Some(line) = line
            && let Some(job) = self.jobs.get_mut(task.job as usize)
            && job.spec.skip_bad_lines
            && let Some(tasks) = job.tasks(task.kind)
        {
            tasks.record_crash(task.number, line);
        }
    }
}
