//! The coordinator: assigns tasks, detects failed workers and commits output.
//!
//! Its journal records submitted jobs, chosen reduce attempts and finished jobs. After a restart,
//! it rebuilds all other state from the workers' reports.

mod job;
mod journal;
mod tasks;
mod workers;

use std::time::Duration;

use seedbed_sim::{NodeId, OpId, VecMap};
use serde::Serialize;

use self::job::{JobStage, JobState};
use self::journal::Entry;
use self::tasks::TaskResult;
use super::bugs::Bug;
use super::jobs::JobSet;
use super::message::{Assignment, AttemptId, Ended, JobMessage, TaskInput};
use super::node::{Call, FileRequests, HostMessage, JobTimer, Setup, Step};
use super::params::MapReduceParams;
use super::{final_name, temporary_folder, temporary_name};
use seedbed_common::services::files::{FileOp, FileRet, INPUT};
use seedbed_common::services::jobs::{JobEvent, JobOp, JobRet, JobSpec, Task, TaskKind};

/// A line is skipped after it has caused this number of crashes.
const CRASHES_BEFORE_SKIP: u32 = 2;

#[derive(Debug, Serialize)]
pub(super) struct Coordinator {
    /// The coordinator's incarnation.
    boot: u32,
    /// The number of attempts started in this incarnation.
    runs_made: u32,
    workers: VecMap<NodeId, WorkerState>,
    /// Indexed by job number.
    jobs: Vec<JobState>,
    /// The client operations that are waiting for all jobs to finish.
    waiting: Vec<OpId>,
    #[serde(skip)]
    bug: Option<Bug>,
}

/// The coordinator's view of a worker.
#[derive(Debug, Serialize)]
struct WorkerState {
    incarnation: u32,
    heard: Duration,
    /// The assigned attempts, with their start times.
    runs: VecMap<AttemptId, (Task, Duration)>,
    /// A job number, and how many map output locations the worker has received for that job.
    seen: (u32, u32),
}

impl Coordinator {
    pub(super) fn boot<S: Setup>(ctx: &mut Step<'_, '_, S>) -> Coordinator {
        let mut it = Coordinator {
            boot: ctx.incarnation(),
            runs_made: 0,
            workers: VecMap::new(),
            jobs: Vec::new(),
            waiting: Vec::new(),
            bug: ctx.params.bug,
        };
        match journal::read(ctx) {
            Ok(entries) => entries.into_iter().for_each(|entry| it.replay(entry)),
            Err(error) => {
                ctx.note(|| format!("cannot read the journal: {error}"));
                ctx.crash();
            }
        }
        if let Some((number, job)) = it.current() {
            let chosen = job.chosen.len();
            ctx.note(|| format!("resumes job {number} with {chosen} finished reduce tasks"));
        }
        it.begin_next(ctx.wants);
        let heartbeat = ctx.params.heartbeat.duration();
        ctx.set_timer(JobTimer::Beat, heartbeat);
        it
    }

    /// The submitted jobs, each with the id of the submitting operation.
    pub(super) fn known_jobs(&self) -> Vec<(OpId, JobSpec)> {
        self.jobs.iter().map(|job| (job.id, job.spec.clone())).collect()
    }

    fn has(&self, bug: Bug) -> bool {
        self.bug == Some(bug)
    }

    /// Replays a journal entry.
    fn replay(&mut self, entry: Entry) {
        match entry {
            Entry::Handed(id, spec) => self.jobs.push(JobState::new(id, spec)),
            // planted bug over-forgotten
            Entry::Chosen(..) | Entry::Over(..) if self.has(Bug::OverForgotten) => {}
            Entry::Chosen(ended, worker) => {
                let job = &mut self.jobs[ended.task.job as usize];
                job.chosen.insert(ended.task.number, (ended, worker));
            }
            Entry::Over(job, counters) => {
                self.jobs[job as usize].stage = JobStage::Over(counters);
            }
        }
    }

    /// The first unfinished job. Jobs run one at a time.
    fn current(&mut self) -> Option<(u32, &mut JobState)> {
        (0..).zip(&mut self.jobs).find(|(_, job)| !job.is_over())
    }

    /// Starts the next job if none is running.
    fn begin_next(&mut self, wants: &mut FileRequests) {
        if let Some((number, job)) = self.current()
            && let JobStage::Waits = job.stage
        {
            job.stage = JobStage::Looks(Vec::new(), Vec::new());
            wants.ask(Call::Inputs(number), FileOp::List([INPUT, &job.spec.input].concat()));
        }
    }

    pub(super) fn on_request<S: Setup>(&mut self, ctx: &mut Step<'_, '_, S>, id: OpId, op: JobOp) {
        let spec = match op {
            JobOp::Run(spec) => *spec,
            JobOp::Wait if self.jobs.iter().all(JobState::is_over) => {
                return ctx.reply(id, JobRet::Idle);
            }
            JobOp::Wait => return self.waiting.push(id),
        };
        if let Some(known) = self.jobs.iter_mut().find(|job| job.id == id) {
            match &known.stage {
                JobStage::Over(counters) => ctx.reply(id, JobRet::Over(counters.clone())),
                JobStage::Waits | JobStage::Looks(..) | JobStage::Runs => {
                    known.callers.insert(id);
                }
            }
            return;
        }
        if S::Jobs::find(&spec.run).is_none() || spec.reduces == 0 {
            return ctx.reject(id);
        }
        if !journal::write(ctx, &Entry::Handed(id, spec.clone())) {
            return;
        }
        let mut job = JobState::new(id, spec);
        job.callers.insert(id);
        self.jobs.push(job);
        ctx.sync();
        self.begin_next(ctx.wants);
    }

    pub(super) fn on_file<S: Setup>(
        &mut self,
        ctx: &mut Step<'_, '_, S>,
        call: Call,
        ret: FileRet,
    ) {
        match (call, ret) {
            (Call::Inputs(number), FileRet::Listed(files)) => {
                let job = &mut self.jobs[number as usize];
                if job.spec.split.is_some() {
                    for (at, file) in (0..).zip(&files) {
                        ctx.wants.ask(Call::Length(number, at), FileOp::Length(file.name.clone()));
                    }
                }
                let lengths = vec![None; files.len()];
                job.stage = JobStage::Looks(files, lengths);
                self.create_tasks(ctx, number);
            }
            (Call::Length(number, at), ret) => {
                let length = if let FileRet::Length(length) = ret { length } else { 0 };
                if let JobStage::Looks(_, lengths) = &mut self.jobs[number as usize].stage {
                    lengths[at as usize] = Some(length);
                }
                self.create_tasks(ctx, number);
            }
            (Call::Commit(task, run), ret) => {
                self.on_committed(ctx, task, run, ret == FileRet::Done);
            }
            (Call::Leftovers, FileRet::Listed(files)) => {
                let names = files.into_iter().map(|file| file.name);
                names.for_each(|name| ctx.wants.ask(Call::Remove, FileOp::Remove(name)));
            }
            (Call::Inputs(_) | Call::Leftovers | Call::Remove, _) => {}
            (Call::Read(_) | Call::Write(_), _) => unreachable!("a coordinator runs no tasks"),
        }
    }

    /// Creates a job's tasks once all input lookups have finished.
    fn create_tasks<S: Setup>(&mut self, ctx: &mut Step<'_, '_, S>, number: u32) {
        let job = &mut self.jobs[number as usize];
        let JobStage::Looks(files, lengths) = &mut job.stage else { return };
        if job.spec.split.is_some() && lengths.contains(&None) {
            return;
        }
        let (files, lengths) = (std::mem::take(files), std::mem::take(lengths));
        job.create_tasks(&files, &lengths);
        // Repeat the commits from before the restart, because they may not have finished.
        for (ended, worker) in std::mem::take(&mut job.chosen).into_values() {
            self.commit(ctx.wants, ended, worker);
        }
        let workers: Vec<NodeId> = self.workers.keys().copied().collect();
        workers.into_iter().for_each(|worker| self.assign(ctx, worker));
    }

    pub(super) fn on_message<S: Setup>(
        &mut self,
        ctx: &mut Step<'_, '_, S>,
        from: NodeId,
        message: HostMessage<S>,
    ) {
        match message {
            JobMessage::Beat(beat) => self.on_beat(ctx, from, *beat),
            JobMessage::Ended(ended) => self.on_ended(ctx, from, *ended),
            JobMessage::Gasp(gasp) => self.on_gasp(gasp),
            JobMessage::Lost(task, at) => {
                ctx.note(|| {
                    format!("learns that the output of {task} cannot be fetched from {at}")
                });
                self.on_lost(task, at);
            }
            // For workers, or for the file system.
            JobMessage::Files(_)
            | JobMessage::Run(_)
            | JobMessage::Heard(_)
            | JobMessage::Stop(_)
            | JobMessage::Forget(_)
            | JobMessage::Tell(_)
            | JobMessage::Places(_)
            | JobMessage::Fetch(_)
            | JobMessage::Fetched(_)
            | JobMessage::Kept(_) => {}
        }
    }
}

/// Tasks.
impl Coordinator {
    /// Fills a worker's free slots.
    fn assign<S: Setup>(&mut self, ctx: &mut Step<'_, '_, S>, worker: NodeId) {
        while let Some(task) = self.next_task(ctx.params, worker, ctx.monotonic_clock()) {
            self.runs_made += 1;
            let run = AttemptId(u64::from(self.boot) << 32 | u64::from(self.runs_made));
            let now = ctx.monotonic_clock();
            let job = &mut self.jobs[task.job as usize];
            let tasks = job.tasks(task.kind).expect("only jobs that run have tasks");
            tasks.begin(task.number, run, worker, now);
            let what = match task.kind {
                TaskKind::Map => {
                    let fatal = &job.maps.get(task.number).fatal;
                    let bad = fatal.iter().filter(|(_, times)| **times >= CRASHES_BEFORE_SKIP);
                    let skipped = bad.map(|(line, _)| *line).collect();
                    TaskInput::Map(job.splits[task.number as usize].clone(), skipped)
                }
                TaskKind::Reduce => TaskInput::Reduce(job.splits.len() as u32),
            };
            let assignment = Assignment { run, task, spec: job.spec.clone(), what };
            ctx.send(worker, JobMessage::Run(Box::new(assignment)));
            let known = self.workers.get_mut(&worker).expect("only known workers get tasks");
            known.runs.insert(run, (task, now));
        }
    }

    /// The next task for a worker, if it has a free slot.
    fn next_task<F>(
        &mut self,
        params: &MapReduceParams<F>,
        worker: NodeId,
        now: Duration,
    ) -> Option<Task> {
        let runs = &self.workers.get(&worker)?.runs;
        let busy = |kind| runs.values().filter(|(task, _)| task.kind == kind).count() as u32;
        let may_map = busy(TaskKind::Map) < params.map_slots;
        let may_reduce = busy(TaskKind::Reduce) < params.reduce_slots;
        let counted = self.has(Bug::ReportsCounted);
        let (number, job) = self.current()?;
        let JobStage::Runs = job.stage else { return None };
        let task = |kind, number_in_kind| Task { job: number, kind, number: number_in_kind };
        if may_map
            && !(counted && job.maps.are_done())
            && let Some(next) = job.next_map(worker)
        {
            return Some(task(TaskKind::Map, next));
        }
        let mapped = u64::from(job.maps.done) << 32;
        let enough = job.maps.list.len() as u64 * params.reduce_after.cases();
        let may_reduce = may_reduce && (mapped >= enough || job.maps.are_done());
        if may_reduce && let Some(next) = job.reduces.first_idle() {
            return Some(task(TaskKind::Reduce, next));
        }
        let after = params.backup_after?.duration();
        if may_map && let Some(slow) = job.maps.slowest(now, after, worker) {
            return Some(task(TaskKind::Map, slow));
        }
        let slow = may_reduce.then(|| job.reduces.slowest(now, after, worker)).flatten()?;
        Some(task(TaskKind::Reduce, slow))
    }

    fn on_ended<S: Setup>(&mut self, ctx: &mut Step<'_, '_, S>, from: NodeId, ended: Ended) {
        let (run, task) = (ended.run, ended.task);
        let is_known =
            self.workers.get(&from).is_some_and(|known| known.incarnation == ended.incarnation);
        // Ignore a worker that was presumed dead. It will register again and repeat its report.
        if !is_known && !self.has(Bug::LateReportWins) {
            return;
        }
        let Some(job) = self.jobs.get_mut(task.job as usize) else {
            return ctx.send(from, JobMessage::Forget(task.job));
        };
        if let JobStage::Waits | JobStage::Looks(..) = job.stage {
            return;
        }
        ctx.send(from, JobMessage::Heard(run));
        let bug = self.bug;
        let result = job.tasks(task.kind).map(|tasks| tasks.get(task.number).result.is_some());
        self.drop_run(from, run, task);
        let job = &mut self.jobs[task.job as usize];
        // The job has already finished.
        let Some(is_done) = result else { return self.assign(ctx, from) };
        if is_done {
            ctx.note(|| format!("already has a result for {task}"));
        }
        match task.kind {
            TaskKind::Map => {
                // planted bug late-report-wins
                if is_done && bug == Some(Bug::LateReportWins) {
                    job.maps.reopen(task.number);
                } else if is_done {
                    return self.assign(ctx, from);
                }
                job.maps.choose(
                    task.number,
                    TaskResult { run, worker: from, counters: ended.counters },
                );
                let others = job.maps.complete(task.number);
                job.places.push((task.number, from));
                ctx.note(|| format!("records that {from} has the output of {task}"));
                let all = job.maps.are_done();
                self.cancel(ctx, task, others);
                if all {
                    self.announce_maps_done(ctx, task.job);
                }
            }
            TaskKind::Reduce if bug == Some(Bug::EveryAttemptCommits) => {
                if !is_done {
                    let made = TaskResult { run, worker: from, counters: ended.counters };
                    job.reduces.choose(task.number, made);
                    job.reduces.complete(task.number);
                }
                self.finish_if_done(ctx, task.job);
            }
            TaskKind::Reduce => {
                // planted bug reports-counted
                if is_done && bug == Some(Bug::ReportsCounted) {
                    job.reduces.done += 1;
                    self.finish_if_done(ctx, task.job);
                } else if !is_done {
                    if !journal::write(ctx, &Entry::Chosen(ended.clone(), from)) {
                        return;
                    }
                    ctx.sync();
                    self.commit(ctx.wants, ended, from);
                }
            }
        }
        self.assign(ctx, from);
    }

    /// Renames the chosen attempt's output to its final name. Only the coordinator does this, so at
    /// most one attempt commits.
    fn commit(&mut self, wants: &mut FileRequests, ended: Ended, worker: NodeId) {
        let (run, task) = (ended.run, ended.task);
        let job = &mut self.jobs[task.job as usize];
        let (from, to) = (temporary_name(task, run), final_name(&job.spec, task.number));
        let made = TaskResult { run, worker, counters: ended.counters };
        job.reduces.choose(task.number, made);
        wants.ask(Call::Commit(task, run), FileOp::Rename(from, to));
    }

    /// Finishes a commit, or reschedules the task if its output file was missing.
    fn on_committed<S: Setup>(
        &mut self,
        ctx: &mut Step<'_, '_, S>,
        task: Task,
        run: AttemptId,
        is_there: bool,
    ) {
        let direct = self.has(Bug::DirectOutput);
        let job = &mut self.jobs[task.job as usize];
        if !is_there && !direct {
            return job.reduces.reopen(task.number);
        }
        let others = job.reduces.complete(task.number);
        ctx.deliver(JobEvent::Committed(task, run));
        self.cancel(ctx, task, others);
        self.finish_if_done(ctx, task.job);
    }

    fn cancel<S: Setup>(
        &mut self,
        ctx: &mut Step<'_, '_, S>,
        task: Task,
        runs: Vec<(AttemptId, NodeId)>,
    ) {
        for (run, worker) in runs {
            ctx.send(worker, JobMessage::Stop(run));
            self.drop_run(worker, run, task);
        }
    }

    /// Tells the workers with reduce tasks that all map tasks have finished.
    fn announce_maps_done<S: Setup>(&self, ctx: &mut Step<'_, '_, S>, job: u32) {
        for (worker, known) in &self.workers {
            if known.runs.values().any(|(task, _)| task.kind == TaskKind::Reduce) {
                let seen = if known.seen.0 == job { known.seen.1 } else { 0 };
                self.send_locations(ctx, *worker, job, seen);
            }
        }
    }

    /// Finishes the job once all reduce tasks have committed.
    fn finish_if_done<S: Setup>(&mut self, ctx: &mut Step<'_, '_, S>, number: u32) {
        let job = &mut self.jobs[number as usize];
        if job.is_over() || !job.reduces.are_done() {
            return;
        }
        ctx.note(|| {
            format!("finishes job {number} with {} reduce tasks counted", job.reduces.done)
        });
        let counters = job.counters();
        if !journal::write(ctx, &Entry::Over(number, counters.clone())) {
            return;
        }
        ctx.sync();
        for caller in std::mem::take(&mut job.callers) {
            ctx.reply(caller, JobRet::Over(counters.clone()));
        }
        job.stage = JobStage::Over(counters);
        ctx.wants.ask(Call::Leftovers, FileOp::List(temporary_folder(number)));
        if self.jobs.iter().all(JobState::is_over) {
            let waiting = std::mem::take(&mut self.waiting);
            waiting.into_iter().for_each(|id| ctx.reply(id, JobRet::Idle));
        }
        self.begin_next(ctx.wants);
    }
}
