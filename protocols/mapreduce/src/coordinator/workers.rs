//! How the coordinator handles heartbeats and worker failures.

use std::time::Duration;

use seedbed_sim::{NodeId, VecMap};

use super::job::JobStage;
use super::tasks::{TaskState, Tasks};
use super::{Coordinator, WorkerState};
use crate::bugs::Bug;
use crate::message::{AttemptId, CrashReport, JobMessage, OutputLocations, WorkerHeartbeat};
use crate::node::{JobTimer, Setup, Step};
use seedbed_common::services::jobs::{Task, TaskKind};

impl Coordinator {
    pub(super) fn on_beat<S: Setup>(
        &mut self,
        ctx: &mut Step<'_, '_, S>,
        from: NodeId,
        beat: WorkerHeartbeat,
    ) {
        if self.workers.get(&from).is_some_and(|known| known.incarnation != beat.incarnation) {
            ctx.note(|| format!("learns that worker {from} has restarted"));
            self.remove_worker(from);
        }
        let is_new = !self.workers.contains_key(&from);
        let now = ctx.monotonic_clock();
        let fresh = || WorkerState {
            incarnation: beat.incarnation,
            heard: now,
            runs: VecMap::new(),
            seen: (0, 0),
        };
        let known = self.workers.entry(from).or_insert_with(fresh);
        known.heard = now;
        // If the worker does not report an attempt in time, the assignment was lost.
        let grace = 2 * ctx.params.heartbeat.duration();
        let is_lost = |(run, (_, since)): &(&AttemptId, &(Task, Duration))| {
            now - *since > grace && !beat.runs.iter().any(|(other, _)| other == *run)
        };
        let lost: Vec<(AttemptId, Task)> =
            known.runs.iter().filter(is_lost).map(|(run, (task, _))| (*run, *task)).collect();
        lost.into_iter().for_each(|(run, task)| self.drop_run(from, run, task));
        for (run, task) in beat.runs {
            self.on_reported_attempt(ctx, from, run, task);
        }
        for job in beat.keeps {
            match self.jobs.get(job as usize) {
                Some(known) if !known.is_over() => {
                    if is_new {
                        ctx.send(from, JobMessage::Tell(job));
                    }
                }
                _ => ctx.send(from, JobMessage::Forget(job)),
            }
        }
        if let Some((job, boot, seen)) = beat.wants {
            let seen = if boot == self.boot { seen } else { 0 };
            self.workers.get_mut(&from).expect("inserted above").seen = (job, seen);
            self.send_locations(ctx, from, job, seen);
        }
        self.assign(ctx, from);
    }

    /// Handles an attempt that a worker reports. The coordinator may not know the attempt, for
    /// example after a restart. It adopts an unknown attempt if the task is idle, and otherwise
    /// cancels the attempt.
    pub(super) fn on_reported_attempt<S: Setup>(
        &mut self,
        ctx: &mut Step<'_, '_, S>,
        worker: NodeId,
        run: AttemptId,
        task: Task,
    ) {
        let known = self.workers.get_mut(&worker).expect("the heartbeat registered the worker");
        if known.runs.contains_key(&run) {
            return;
        }
        let now = ctx.monotonic_clock();
        let job = self.jobs.get_mut(task.job as usize);
        match job.map(|job| (&job.stage, task)) {
            // The next heartbeat reports the attempt again.
            Some((JobStage::Waits | JobStage::Looks(..), _)) => return,
            Some((JobStage::Runs, _)) => {}
            Some((JobStage::Over(_), _)) | None => return ctx.send(worker, JobMessage::Stop(run)),
        }
        match self.jobs[task.job as usize].tasks(task.kind) {
            Some(tasks) if tasks.is_idle(task.number) => {
                known.runs.insert(run, (task, now));
                tasks.begin(task.number, run, worker, now);
            }
            Some(_) | None => ctx.send(worker, JobMessage::Stop(run)),
        }
    }

    /// Sends a worker the list of map output locations, starting at the given index.
    pub(super) fn send_locations<S: Setup>(
        &self,
        ctx: &mut Step<'_, '_, S>,
        to: NodeId,
        number: u32,
        first: u32,
    ) {
        let Some(job) = self.jobs.get(number as usize) else { return };
        let entries = job.places.get(first as usize..).unwrap_or_default().to_vec();
        let all = job.maps.are_done() && matches!(job.stage, JobStage::Runs);
        if !entries.is_empty() || all {
            let places = OutputLocations { job: number, boot: self.boot, first, entries, all };
            ctx.send(to, JobMessage::Places(Box::new(places)));
        }
    }

    /// Removes the workers that have timed out.
    pub(crate) fn check_workers<S: Setup>(&mut self, ctx: &mut Step<'_, '_, S>) {
        let (now, timeout) = (ctx.monotonic_clock(), ctx.params.worker_timeout.duration());
        let is_silent = |(_, known): &(&NodeId, &WorkerState)| now - known.heard > timeout;
        let gone: Vec<NodeId> =
            self.workers.iter().filter(is_silent).map(|(worker, _)| *worker).collect();
        for worker in gone {
            ctx.note(|| format!("declares worker {worker} dead"));
            self.remove_worker(worker);
        }
        let heartbeat = ctx.params.heartbeat.duration();
        ctx.set_timer(JobTimer::Beat, heartbeat);
    }

    /// Removes a failed worker and reschedules its running tasks and completed map tasks. Reduce
    /// output is safe in the file system (section 3.3).
    pub(super) fn remove_worker(&mut self, worker: NodeId) {
        let Some(known) = self.workers.remove(&worker) else { return };
        for (run, (task, _)) in known.runs {
            self.drop_run(worker, run, task);
        }
        let (forgets, reopens) = (self.has(Bug::LostMapsForgotten), self.has(Bug::CommitReopened));
        let Some((_, job)) = self.current() else { return };
        let made_there = |tasks: &Tasks| -> Vec<u32> {
            let is_there = |(_, task): &(u32, &TaskState)| {
                task.result.as_ref().is_some_and(|made| made.worker == worker)
            };
            (0..).zip(&tasks.list).filter(is_there).map(|(number, _)| number).collect()
        };
        // planted bug lost-maps-forgotten
        if !forgets {
            made_there(&job.maps).into_iter().for_each(|number| job.maps.reopen(number));
        }
        // planted bug commit-reopened
        if reopens {
            made_there(&job.reduces).into_iter().for_each(|number| job.reduces.reopen(number));
        }
    }

    pub(super) fn drop_run(&mut self, worker: NodeId, run: AttemptId, task: Task) {
        if let Some(known) = self.workers.get_mut(&worker) {
            known.runs.remove(&run);
        }
        if let Some(tasks) = self.jobs[task.job as usize].tasks(task.kind) {
            tasks.drop_run(task.number, run);
        }
    }

    /// Reschedules a map task whose output could not be fetched from the given worker. Does nothing
    /// if the output is now on another worker.
    pub(super) fn on_lost(&mut self, task: Task, at: NodeId) {
        if self.has(Bug::LostMapsForgotten) || self.has(Bug::LateReportWins) {
            return;
        }
        if let Some(tasks) =
            self.jobs.get_mut(task.job as usize).and_then(|job| job.tasks(TaskKind::Map))
            && tasks.get(task.number).result.as_ref().is_some_and(|made| made.worker == at)
        {
            tasks.reopen(task.number);
        }
    }

    /// Records that an input line caused a crash, so that later attempts can skip the line.
    pub(super) fn on_gasp(&mut self, gasp: CrashReport) {
        if let Some(job) = self.jobs.get_mut(gasp.task.job as usize)
            && job.spec.skip_bad_lines
            && let Some(line) = gasp.line
            && let Some(tasks) = job.tasks(gasp.task.kind)
        {
            *tasks.get(gasp.task.number).fatal.entry(line).or_default() += 1;
        }
    }
}
