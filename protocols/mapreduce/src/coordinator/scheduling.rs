//! Scheduling: which task a worker with a free slot gets.

use std::time::Duration;

use seedbed_common::units::Probability;
use seedbed_services::jobs::{AttemptId, Task, TaskKind};
use seedbed_sim::NodeId;

use super::Coordinator;
use super::job::JobState;
use super::tasks::PlacedAttempt;
use super::workers::AssignedTask;
use crate::context::{Ctx, Setup};
use crate::message::{Assignment, JobMessage, TaskInput};
use crate::params::MapReduceParams;

/// Section 4.6: a line is skipped once it has caused more than one failure. A single crash may have
/// had another cause.
const CRASHES_BEFORE_SKIP: u32 = 2;

/// On average, a suspect worker gets tasks at one in this number of its heartbeats.
const HEARTBEATS_PER_OFFER: u64 = 3;

impl Coordinator {
    /// Section 3.1, step 2: fills a worker's free slots.
    pub(super) fn assign_tasks<S: Setup>(&mut self, ctx: &mut Ctx<'_, '_, S>, worker: NodeId) {
        // A worker may send heartbeats, although no assignment or fetch reaches it. Heartbeats
        // arrive in a fixed order, so without chance it would get the same task back for ever.
        let is_suspect = self.workers.get(&worker).is_some_and(|state| state.is_suspect);
        if is_suspect && ctx.rng().below(HEARTBEATS_PER_OFFER) > 0 {
            return;
        }
        let now = ctx.monotonic_clock();
        while let Some(task) = self.pick_task(ctx.params, worker, now) {
            let tasks = self.jobs[task.job as usize].tasks(task.kind);
            if tasks.is_some_and(|tasks| !tasks.is_idle(task.number)) {
                ctx.reached("backup-started");
            }

            // The incarnation keeps attempt ids, and so temporary files, unique across restarts.
            self.attempt_count += 1;
            let attempt =
                AttemptId(u64::from(self.incarnation) << 32 | u64::from(self.attempt_count));
            self.track_attempt(worker, attempt, task, now);

            let job = &self.jobs[task.job as usize];
            let input = job.input_of(task);
            let assignment = Assignment { attempt, task, spec: job.spec.clone(), input };
            ctx.send(worker, JobMessage::Assignment(Box::new(assignment)));
        }
    }

    fn pick_task<F>(
        &mut self,
        params: &MapReduceParams<F>,
        worker: NodeId,
        now: Duration,
    ) -> Option<Task> {
        let state = self.workers.get(&worker)?;
        let has_map_slot = state.attempt_count(TaskKind::Map) < params.map_slots;
        let has_reduce_slot = state.attempt_count(TaskKind::Reduce) < params.reduce_slots;
        let job = self.current_job().filter(|job| job.is_running())?;

        // Map tasks go first, because every reduce task needs the output of all of them.
        if has_map_slot && let Some(number) = job.pick_idle_map(worker, now) {
            return Some(job.task(TaskKind::Map, number));
        }
        let may_reduce = has_reduce_slot && job.has_mapped_share(params.reduce_after);
        if may_reduce && let Some(number) = job.reduces.first_idle(worker, now) {
            return Some(job.task(TaskKind::Reduce, number));
        }

        // Section 3.6: no idle task is left for this worker, so it backs up a slow one. The first
        // attempt to complete wins, and a straggler cannot hold up the job.
        let min_age = params.backup_after?.duration();
        if has_map_slot && let Some(number) = job.maps.slowest(now, min_age, worker) {
            return Some(job.task(TaskKind::Map, number));
        }
        if may_reduce && let Some(number) = job.reduces.slowest(now, min_age, worker) {
            return Some(job.task(TaskKind::Reduce, number));
        }
        None
    }

    /// Records an attempt with both its task and its worker.
    pub(super) fn track_attempt(
        &mut self,
        worker: NodeId,
        attempt: AttemptId,
        task: Task,
        now: Duration,
    ) {
        let job = &mut self.jobs[task.job as usize];
        let tasks = job.tasks(task.kind).expect("only a running job has attempts");
        tasks.add_attempt(task.number, PlacedAttempt { attempt, worker }, now);
        let state = self.workers.get_mut(&worker).expect("only a live worker has attempts");
        state.attempts.insert(attempt, AssignedTask { task, since: now, is_confirmed: false });
    }

    /// The inverse of `track_attempt`. Without other attempts or a result, the task is idle again.
    pub(super) fn forget_attempt(&mut self, worker: NodeId, attempt: AttemptId, task: Task) {
        if let Some(state) = self.workers.get_mut(&worker) {
            state.attempts.remove(&attempt);
        }
        if let Some(tasks) = self.jobs[task.job as usize].tasks(task.kind) {
            tasks.remove_attempt(task.number, attempt);
        }
    }
}

impl JobState {
    fn task(&self, kind: TaskKind, number: u32) -> Task {
        Task { job: self.number, kind, number }
    }

    /// Section 3.4: a map task preferably runs where its input is stored, so that reading it takes
    /// no network bandwidth.
    fn pick_idle_map(&mut self, worker: NodeId, now: Duration) -> Option<u32> {
        if let Some(local_maps) = self.local_maps.get_mut(&worker) {
            while let Some(number) = local_maps.pop() {
                if self.maps.is_idle(number) && !self.maps.avoids(number, worker, now) {
                    return Some(number);
                }
            }
        }
        self.maps.first_idle(worker, now)
    }

    /// Whether at least this share of the map tasks has completed. Reduce tasks that start before
    /// the last one overlap their fetches with the map phase.
    fn has_mapped_share(&self, share: Probability) -> bool {
        // A probability counts cases out of 2^32.
        let completed = u64::from(self.maps.completed_count) << 32;
        let required = u64::from(self.maps.count()) * share.cases();
        completed >= required
    }

    fn input_of(&self, task: Task) -> TaskInput {
        match task.kind {
            TaskKind::Map => TaskInput::Map {
                split: self.splits[task.number as usize].clone(),
                skipped_lines: self.maps.bad_lines(task.number, CRASHES_BEFORE_SKIP),
            },
            TaskKind::Reduce => TaskInput::Reduce { map_count: self.maps.count() },
        }
    }
}
