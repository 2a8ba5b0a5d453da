//! The coordinator, which the paper calls the *master*: assigns tasks, detects failed workers and
//! commits output.
//!
//! | module | subject | section |
//! |---|---|---|
//! | this one | the start and end of jobs | 3.1 |
//! | `scheduling` | which task a worker gets; locality and backup tasks | 3.1, 3.4, 3.6 |
//! | `completion` | completed attempts, and the commit of output | 3.3 |
//! | `workers` | heartbeats, failed workers and bad lines | 3.3, 4.6 |
//! | `failures` | failed attempts and failed jobs, as in Hadoop | |
//! | `job`, `tasks` | the state of jobs and tasks | 3.2 |
//! | `journal` | the state that survives a restart | |

mod completion;
mod failures;
mod job;
mod journal;
mod scheduling;
mod tasks;
mod workers;

use std::collections::BTreeMap;

use seedbed_common::{Backlog, Picture, planted, words};
use seedbed_services::files::{FileOp, FileRet, INPUT, ListedFile};
use seedbed_services::jobs::{JobOp, JobRet, JobSpec};
use seedbed_sim::{DiskResult, NodeId, OpId, VecMap};
use serde::Serialize;

pub(crate) use self::job::JobState;
use self::job::{JobInput, JobStage};
use self::journal::JournalEntry;
use self::workers::WorkerState;
use crate::bugs::Bug;
use crate::context::{Ctx, FilePurpose, MessageOf, Setup};
use crate::message::JobMessage;
use crate::node::JobTimer;
use crate::paths::temporary_folder;
use crate::program::Program;

#[derive(Debug, Serialize)]
pub(crate) struct Coordinator {
    incarnation: u32,
    /// The number of attempts started in this incarnation.
    attempt_count: u32,
    /// The live workers.
    workers: VecMap<NodeId, WorkerState>,
    /// Indexed by job number. Invariant: jobs start and end in order, one at a time.
    pub(crate) jobs: Vec<JobState>,
    /// The number of the job that each client operation has submitted.
    #[serde(skip)]
    job_by_operation: BTreeMap<OpId, u32>,
    /// The number of a job that writes to each folder. All such jobs are equal.
    #[serde(skip)]
    job_by_folder: BTreeMap<String, u32>,
    /// The client operations that wait for all jobs to finish. Invariant: it is empty if they have.
    waiting_for_idle: Vec<OpId>,
}

impl Coordinator {
    pub(crate) fn boot<S: Setup>(ctx: &mut Ctx<'_, '_, S>) -> Coordinator {
        let jobs = journal::recover_jobs(ctx).unwrap_or_else(|error| {
            ctx.note(|| format!("cannot read the journal: {error}"));
            ctx.crash();
            Vec::new()
        });
        // The coordinator knows no workers or attempts yet. Heartbeats will report them.
        let mut coordinator = Coordinator {
            incarnation: ctx.incarnation(),
            attempt_count: 0,
            workers: VecMap::new(),
            job_by_operation: jobs.iter().map(|job| (job.id, job.number)).collect(),
            job_by_folder: jobs.iter().map(|job| (job.spec.folder(), job.number)).collect(),
            jobs,
            waiting_for_idle: Vec::new(),
        };
        if let Some(job) = coordinator.current_job() {
            ctx.note(|| {
                let chosen = words::count(
                    job.recovered_choices.len(),
                    "finished reduce task",
                    "finished reduce tasks",
                );
                format!("resumes job {} with {chosen}", job.number)
            });
            ctx.reached("job-resumed");
        }
        coordinator.start_next_job(ctx);
        let interval = ctx.params.heartbeat.duration();
        ctx.set_timer(JobTimer::Heartbeat, interval);
        coordinator
    }

    /// The unfinished tasks of the running job, and the failures that they have left. A failure is
    /// progress too, because it brings the end of the job nearer.
    pub(crate) fn backlogs(&self, max_attempts: Option<u32>) -> Vec<Backlog> {
        let Some(job) = self.jobs.get(self.ended_count()) else { return Vec::new() };
        let tasks = job.maps.count() + job.reduces.count();
        let completed = job.maps.completed_count + job.reduces.completed_count;
        let mut backlogs = vec![Backlog {
            name: format!("the unfinished tasks of job {}", job.number),
            remaining: u64::from(tasks.saturating_sub(completed)),
        }];
        if let Some(limit) = max_attempts {
            let failures = job.maps.failure_count() + job.reduces.failure_count();
            backlogs.push(Backlog {
                name: format!("the attempts that may still fail in job {}", job.number),
                remaining: u64::from(tasks) * u64::from(limit) - failures,
            });
        }
        backlogs
    }

    pub(crate) fn on_message<S: Setup>(
        &mut self,
        ctx: &mut Ctx<'_, '_, S>,
        from: NodeId,
        message: MessageOf<S>,
    ) -> DiskResult {
        match message {
            JobMessage::Heartbeat(heartbeat) => self.on_heartbeat(ctx, from, *heartbeat),
            JobMessage::Completion(completion) => self.on_completion(ctx, from, *completion)?,
            JobMessage::AttemptFailed(failure) => self.on_attempt_failed(ctx, from, failure)?,
            JobMessage::LastGasp { task, line } => self.on_last_gasp(task, line),
            JobMessage::FetchFailed { task, worker } => self.on_output_lost(ctx, task, worker),
            // These are meant for workers or the file system.
            JobMessage::Files(_)
            | JobMessage::Assignment(_)
            | JobMessage::CompletionAck(_)
            | JobMessage::CancelAttempt(_)
            | JobMessage::DiscardJob { .. }
            | JobMessage::ReportRequest { .. }
            | JobMessage::MapLocations(_)
            | JobMessage::Fetch(_)
            | JobMessage::FetchReply(_)
            | JobMessage::OutputSynced(_) => {}
        }
        Ok(())
    }

    pub(crate) fn on_file_reply<S: Setup>(
        &mut self,
        ctx: &mut Ctx<'_, '_, S>,
        purpose: FilePurpose,
        ret: FileRet,
    ) -> DiskResult {
        match (purpose, ret) {
            (FilePurpose::ListInputs { job }, FileRet::Listed(files)) => {
                self.on_inputs_listed(ctx, job, files);
            }
            (FilePurpose::MeasureInput { job, index }, FileRet::Length(len)) => {
                self.on_input_measured(ctx, job, index, len);
            }
            // The file has disappeared, and counts as empty.
            (FilePurpose::MeasureInput { job, index }, _) => {
                self.on_input_measured(ctx, job, index, 0);
            }
            (FilePurpose::FindOutput { task, attempt }, FileRet::Length(_)) => {
                self.on_renamed(ctx, task, attempt, FileRet::Done)?;
            }
            (FilePurpose::FindOutput { task, attempt }, _) => {
                self.rename_output(ctx, task, attempt)
            }
            (FilePurpose::Commit { task, attempt }, ret) => {
                self.on_renamed(ctx, task, attempt, ret)?;
            }
            (FilePurpose::ListTemporaries, FileRet::Listed(files)) => {
                for file in files {
                    ctx.request_file_op(FilePurpose::RemoveTemporary, FileOp::Remove(file.name));
                }
            }
            (
                FilePurpose::ListInputs { .. }
                | FilePurpose::ListTemporaries
                | FilePurpose::RemoveTemporary,
                _,
            ) => {}
            (FilePurpose::ReadInput(_) | FilePurpose::WriteOutput(_), _) => {
                unreachable!("a coordinator runs no tasks")
            }
        }
        Ok(())
    }

    pub(crate) fn on_request<S: Setup>(
        &mut self,
        ctx: &mut Ctx<'_, '_, S>,
        id: OpId,
        op: JobOp,
    ) -> DiskResult {
        match op {
            JobOp::Run(spec) => self.submit_job(ctx, id, *spec)?,
            JobOp::Wait if self.current_job().is_none() => ctx.reply(id, JobRet::Idle),
            JobOp::Wait => self.waiting_for_idle.push(id),
        }
        Ok(())
    }

    /// The first job that has not ended. Jobs run one at a time.
    pub(crate) fn current_job(&mut self) -> Option<&mut JobState> {
        let number = self.ended_count();
        self.jobs.get_mut(number)
    }

    fn ended_count(&self) -> usize {
        self.jobs.partition_point(JobState::has_ended)
    }

    /// The job that a client operation has submitted.
    pub(crate) fn job_of(&self, id: OpId) -> Option<&JobState> {
        self.job_by_operation.get(&id).map(|number| &self.jobs[*number as usize])
    }

    /// Draws the tasks of the latest job that has started.
    pub(crate) fn draw(&self, picture: &mut Picture) {
        if let Some(job) = self.jobs.iter().rfind(|job| job.has_started()) {
            job.maps.draw("map tasks", picture);
            job.reduces.draw("reduce tasks", picture);
        }
    }
}

/// The life of a job.
impl Coordinator {
    fn submit_job<S: Setup>(
        &mut self,
        ctx: &mut Ctx<'_, '_, S>,
        id: OpId,
        spec: JobSpec,
    ) -> DiskResult {
        // A client repeats its request with the same id, which must not run the job again.
        if let Some(number) = self.job_by_operation.get(&id) {
            let job = &mut self.jobs[*number as usize];
            match job.reply() {
                Some(ret) => ctx.reply(id, ret),
                None => job.client_is_waiting = true,
            }
            return Ok(());
        }
        // Two different jobs in one folder would mix their parts.
        let owner = self.job_by_folder.get(&spec.folder());
        let is_folder_taken = owner.is_some_and(|owner| self.jobs[*owner as usize].spec != spec);
        let is_known = Program::find::<S::Jobs, _>(&spec, ctx.params).is_some();
        if !is_known || spec.reduces == 0 || is_folder_taken {
            ctx.reject(id);
            return Ok(());
        }
        journal::persist(ctx, &JournalEntry::Submitted { id, spec: spec.clone() })?;
        let mut job = JobState::new(self.jobs.len() as u32, id, spec);
        job.client_is_waiting = true;
        self.job_by_operation.insert(id, job.number);
        self.job_by_folder.insert(job.spec.folder(), job.number);
        self.jobs.push(job);
        self.start_next_job(ctx);
        Ok(())
    }

    /// Starts the first job in the queue, unless another job is running.
    fn start_next_job<S: Setup>(&mut self, ctx: &mut Ctx<'_, '_, S>) {
        if let Some(job) = self.current_job()
            && let JobStage::Queued = job.stage
        {
            job.stage = JobStage::FindingInputs { inputs: Vec::new() };
            let list = FileOp::List([INPUT, &job.spec.input].concat());
            ctx.request_file_op(FilePurpose::ListInputs { job: job.number }, list);
        }
    }

    fn on_inputs_listed<S: Setup>(
        &mut self,
        ctx: &mut Ctx<'_, '_, S>,
        number: u32,
        files: Vec<ListedFile>,
    ) {
        let job = &mut self.jobs[number as usize];
        assert!(!job.has_started(), "job {number} lists its input before it starts");
        // A file's length matters only if the file is to be split.
        if job.spec.split.is_some() {
            for (index, file) in files.iter().enumerate() {
                let purpose = FilePurpose::MeasureInput { job: number, index };
                ctx.request_file_op(purpose, FileOp::Length(file.name.clone()));
            }
        }
        let inputs = files.into_iter().map(|file| JobInput { file, len: None }).collect();
        job.stage = JobStage::FindingInputs { inputs };
        self.run_job_if_ready(ctx, number);
    }

    fn on_input_measured<S: Setup>(
        &mut self,
        ctx: &mut Ctx<'_, '_, S>,
        number: u32,
        index: usize,
        len: u64,
    ) {
        if let JobStage::FindingInputs { inputs } = &mut self.jobs[number as usize].stage {
            inputs[index].len = Some(len);
        }
        self.run_job_if_ready(ctx, number);
    }

    /// Creates and assigns a job's tasks, once its input is known.
    fn run_job_if_ready<S: Setup>(&mut self, ctx: &mut Ctx<'_, '_, S>, number: u32) {
        let job = &mut self.jobs[number as usize];
        let JobStage::FindingInputs { inputs } = &mut job.stage else { return };
        // The lengths arrive roughly in order, so a search from the end is short.
        if job.spec.split.is_some() && inputs.iter().rev().any(|input| input.len.is_none()) {
            return;
        }
        let inputs = std::mem::take(inputs);
        job.create_tasks(&inputs);
        assert!(job.is_running(), "job {number} runs once its tasks exist");

        // The coordinator may have crashed between choosing an attempt and renaming its output.
        for choice in std::mem::take(&mut job.recovered_choices).into_values() {
            self.resume_commit(ctx, choice);
        }
        let workers: Vec<NodeId> = self.workers.keys().copied().collect();
        for worker in workers {
            self.assign_tasks(ctx, worker);
        }
    }

    /// Section 3.1, step 7: the client gets its reply when all reduce tasks have completed.
    pub(crate) fn finish_job_if_complete<S: Setup>(
        &mut self,
        ctx: &mut Ctx<'_, '_, S>,
        number: u32,
    ) -> DiskResult {
        let job = &mut self.jobs[number as usize];
        if job.has_ended() || !job.reduces.are_all_completed() {
            return Ok(());
        }
        assert!(job.is_running(), "job {number} must have run before it finishes");
        // Section 4.9: the counters include every map task. After a restart, some must first be
        // reported or run again.
        let has_counters = job.maps.are_all_counted();
        planted!(ctx, CountersLost => let has_counters = true);
        if !has_counters {
            return Ok(());
        }
        ctx.note(|| {
            let tasks = words::count(job.reduces.completed_count, "reduce task", "reduce tasks");
            format!("finishes job {number} with {tasks} counted")
        });

        // The client may use the output from now on, so a restart must not run the job again.
        let counters = job.sum_counters();
        journal::persist(ctx, &JournalEntry::Finished { job: number, counters: counters.clone() })?;
        self.end_job(ctx, number, JobStage::Finished { counters });
        Ok(())
    }

    /// Tells the clients how a job has ended, and starts the next one. The journal must have the
    /// outcome already.
    fn end_job<S: Setup>(&mut self, ctx: &mut Ctx<'_, '_, S>, number: u32, outcome: JobStage) {
        let job = &mut self.jobs[number as usize];
        job.stage = outcome;
        if job.client_is_waiting {
            job.client_is_waiting = false;
            ctx.reply(job.id, job.reply().expect("the job has ended"));
        }
        self.remove_temporaries(ctx, number);
        if self.current_job().is_none() {
            for id in std::mem::take(&mut self.waiting_for_idle) {
                ctx.reply(id, JobRet::Idle);
            }
        }
        self.start_next_job(ctx);
        assert!(
            self.waiting_for_idle.is_empty() || self.current_job().is_some(),
            "clients wait only while a job is unfinished"
        );
    }

    /// The attempts that did not commit have left temporary files. A failed job may still be
    /// renaming one. If that file were removed, a late copy of a write could create a part of it
    /// again, and the rename would publish that part.
    fn remove_temporaries<S: Setup>(&self, ctx: &mut Ctx<'_, '_, S>, number: u32) {
        let job = &self.jobs[number as usize];
        if job.is_finished() || !job.reduces.is_committing() {
            let list = FileOp::List(temporary_folder(number));
            ctx.request_file_op(FilePurpose::ListTemporaries, list);
        }
    }
}
