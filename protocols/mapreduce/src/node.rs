//! The node: a coordinator or worker with an embedded file system.

use std::collections::VecDeque;
use std::marker::PhantomData;
use std::ops::{Deref, DerefMut};

use seedbed_sim::{
    Answer, Context, DiskError, Embedded, EmbeddedOutput, Embeds, Node, NodeId, OpId, VecMap,
};
use serde::Serialize;

use super::JobNames;
use super::coordinator::Coordinator;
use super::jobs::{JobSet, Standard};
use super::message::{AttemptId, FILES, JobMessage};
use super::params::MapReduceParams;
use super::worker::{BytesTransferred, Worker};
use seedbed_common::services::files::{FileOp, FileRet, FileSystem};
use seedbed_common::services::jobs::{JobOp, Jobs, Task};

pub(super) const COORDINATOR: &str = "coordinator";
pub(super) const WORKER: &str = "worker";

/// Bundles the file system and the job set into one type parameter.
pub(super) trait Setup: 'static {
    type Files: FileSystem;
    type Jobs: JobSet;
}

impl<F: FileSystem, J: JobSet> Setup for (F, J) {
    type Files = F;
    type Jobs = J;
}

type JobContext<'c, S> = Context<'c, MapReduce<<S as Setup>::Files, <S as Setup>::Jobs>>;

pub(super) type HostMessage<S> = JobMessage<<<S as Setup>::Files as Node>::Message>;

/// A handler's context, extended with the options and the queue of file requests.
pub(super) struct Step<'a, 'c, S: Setup> {
    ctx: &'a mut JobContext<'c, S>,
    pub(super) wants: &'a mut FileRequests,
    pub(super) params: &'a MapReduceParams<<S::Files as Node>::Params>,
}

impl<'c, S: Setup> Deref for Step<'_, 'c, S> {
    type Target = JobContext<'c, S>;

    fn deref(&self) -> &Self::Target {
        self.ctx
    }
}

impl<S: Setup> DerefMut for Step<'_, '_, S> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        self.ctx
    }
}

fn step<'a, 'c, F: FileSystem, J: JobSet>(
    ctx: &'a mut Context<'c, MapReduce<F, J>>,
    wants: &'a mut FileRequests,
    params: &'a MapReduceParams<F::Params>,
) -> Step<'a, 'c, (F, J)> {
    Step { ctx, wants, params }
}

/// A host that runs jobs of the set `J` on files in `F`.
#[derive(Serialize)]
#[serde(bound = "")]
pub struct MapReduce<F: FileSystem, J: JobSet = Standard> {
    #[serde(skip)]
    params: MapReduceParams<F::Params>,
    files: Embedded<F>,
    /// The pending file system requests.
    #[serde(skip)]
    calls: VecMap<u64, (Call, FileOp)>,
    /// The number of file system requests in this incarnation.
    calls_made: u64,
    part: JobRole,
    #[serde(skip)]
    jobs: PhantomData<J>,
}

#[derive(Debug, Serialize)]
pub(super) enum JobRole {
    Coordinator(Box<Coordinator>),
    Worker(Box<Worker>),
}

/// The purpose of a file system request, which determines how its reply is handled.
#[derive(Clone, Copy, Debug)]
pub(super) enum Call {
    /// List a job's input files.
    Inputs(u32),
    /// Get the length of an input file: (job, file index).
    Length(u32, u32),
    /// Rename an attempt's output to its final name.
    Commit(Task, AttemptId),
    /// List a finished job's temporary files.
    Leftovers,
    /// Delete a temporary file.
    Remove,
    /// Read the input of a map task.
    Read(AttemptId),
    /// Write the output of a reduce task.
    Write(AttemptId),
}

/// The file system requests that a handler has queued.
#[derive(Debug, Default)]
pub(super) struct FileRequests(VecDeque<(Call, FileOp)>);

impl FileRequests {
    pub(super) fn ask(&mut self, call: Call, op: FileOp) {
        self.0.push_back((call, op));
    }
}

/// The node's timers. `T` is the file system's timer type.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum JobTimer<T> {
    /// A timer of the file system.
    Files(T),
    /// Send a heartbeat (worker) or check for failed workers (coordinator).
    Beat,
    /// This attempt has finished computing.
    Computed(AttemptId),
    /// Check this attempt's fetches for timeouts.
    Overdue(AttemptId),
}

impl<F: FileSystem, J: JobSet> Embeds<F> for MapReduce<F, J> {
    fn message(message: F::Message) -> JobMessage<F::Message> {
        JobMessage::Files(message)
    }

    fn timer(timer: F::Timer) -> JobTimer<F::Timer> {
        JobTimer::Files(timer)
    }

    fn inner(message: &JobMessage<F::Message>) -> Option<&F::Message> {
        match message {
            JobMessage::Files(inner) => Some(inner),
            _ => None,
        }
    }
}

impl<F: FileSystem, J: JobSet> Node for MapReduce<F, J> {
    type Service = Jobs<JobNames<J>>;
    type Message = JobMessage<F::Message>;
    type Timer = JobTimer<F::Timer>;
    type Params = MapReduceParams<F::Params>;

    fn boot(ctx: &mut Context<'_, Self>, params: &Self::Params) -> Self {
        let options = F::embedded_params(&params.files, COORDINATOR);
        let (files, upward) = Embedded::boot(ctx, FILES, &options);
        let mut wants = FileRequests::default();
        let part = if ctx.role() == COORDINATOR {
            JobRole::Coordinator(Box::new(Coordinator::boot(&mut step(ctx, &mut wants, params))))
        } else {
            let is_coordinator = |host: &NodeId| ctx.role_of(*host) == COORDINATOR;
            let coordinator = ctx.members().iter().copied().find(is_coordinator);
            let worker = Worker::new(coordinator.unwrap_or(ctx.members()[0]), params.bug);
            worker.beat(&mut step(ctx, &mut wants, params));
            JobRole::Worker(Box::new(worker))
        };
        let (calls, calls_made, jobs) = (VecMap::new(), 0, PhantomData);
        let mut host = MapReduce { params: params.clone(), files, calls, calls_made, part, jobs };
        host.dispatch_replies(ctx, &mut wants, upward);
        host.submit_requests(ctx, wants);
        host
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: Self::Message) {
        let mut wants = FileRequests::default();
        match (message, &mut self.part) {
            (JobMessage::Files(inner), _) => {
                let ((), upward) =
                    self.files.run(ctx, |files, ctx| files.on_message(ctx, from, inner));
                self.dispatch_replies(ctx, &mut wants, upward);
            }
            (message, JobRole::Coordinator(it)) => {
                it.on_message(&mut step(ctx, &mut wants, &self.params), from, message);
            }
            (message, JobRole::Worker(it)) => {
                it.on_message(&mut step(ctx, &mut wants, &self.params), from, message);
            }
        }
        self.submit_requests(ctx, wants);
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, timer: Self::Timer) {
        let mut wants = FileRequests::default();
        if let JobTimer::Files(inner) = timer {
            let ((), upward) = self.files.run(ctx, |files, ctx| files.on_timer(ctx, inner));
            self.dispatch_replies(ctx, &mut wants, upward);
            return self.submit_requests(ctx, wants);
        }
        let step = &mut step(ctx, &mut wants, &self.params);
        match (timer, &mut self.part) {
            (JobTimer::Beat, JobRole::Coordinator(it)) => it.check_workers(step),
            (JobTimer::Beat, JobRole::Worker(it)) => it.beat(step),
            (JobTimer::Computed(run), JobRole::Worker(it)) => it.on_computed(step, run),
            (JobTimer::Overdue(run), JobRole::Worker(it)) => it.on_overdue(step, run),
            (JobTimer::Files(_), _)
            | (JobTimer::Computed(_) | JobTimer::Overdue(_), JobRole::Coordinator(_)) => {
                unreachable!("a coordinator runs no tasks")
            }
        }
        self.submit_requests(ctx, wants);
    }

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: JobOp) {
        let mut wants = FileRequests::default();
        match &mut self.part {
            JobRole::Coordinator(it) => {
                it.on_request(&mut step(ctx, &mut wants, &self.params), id, op);
            }
            JobRole::Worker(it) => ctx.try_elsewhere(id, Some(it.coordinator())),
        }
        self.submit_requests(ctx, wants);
    }

    fn on_disk_error(&mut self, ctx: &mut Context<'_, Self>, error: DiskError) {
        let mut wants = FileRequests::default();
        match self.files.disk_error(ctx, &error) {
            Some(upward) => self.dispatch_replies(ctx, &mut wants, upward),
            None => ctx.crash(),
        }
        self.submit_requests(ctx, wants);
    }
}

impl<F: FileSystem, J: JobSet> MapReduce<F, J> {
    /// The embedded file system.
    pub fn files(&self) -> &F {
        &self.files
    }

    pub(super) fn coordinator(&self) -> Option<&Coordinator> {
        match &self.part {
            JobRole::Coordinator(it) => Some(it),
            JobRole::Worker(_) => None,
        }
    }

    pub(super) fn moved(&self) -> BytesTransferred {
        self.worker().map(Worker::moved).unwrap_or_default()
    }

    pub(super) fn worker(&self) -> Option<&Worker> {
        match &self.part {
            JobRole::Coordinator(_) => None,
            JobRole::Worker(it) => Some(it),
        }
    }

    /// Submits the queued requests. An immediate reply may queue more requests, which this call
    /// also submits.
    fn submit_requests(&mut self, ctx: &mut Context<'_, Self>, mut wants: FileRequests) {
        while let Some((call, op)) = wants.0.pop_front() {
            self.calls_made += 1;
            let number = u64::from(ctx.incarnation()) << 32 | self.calls_made;
            self.calls.insert(number, (call, op.clone()));
            let id = OpId { client: ctx.me(), number };
            let ((), upward) = self.files.run(ctx, |files, ctx| files.on_request(ctx, id, op));
            self.dispatch_replies(ctx, &mut wants, upward);
        }
    }

    /// Dispatches the file system's replies.
    fn dispatch_replies(
        &mut self,
        ctx: &mut Context<'_, Self>,
        wants: &mut FileRequests,
        upward: Vec<EmbeddedOutput<F>>,
    ) {
        for up in upward {
            let EmbeddedOutput::Replied(id, answer) = up else { continue };
            let Some((call, op)) = self.calls.remove(&id.number) else { continue };
            match answer {
                Answer::Done(ret) | Answer::DoneWithoutDedup(ret) => {
                    self.on_file(ctx, wants, call, ret)
                }
                // All of these requests are safe to retry.
                Answer::Unknown | Answer::TryElsewhere { .. } | Answer::Rejected => {
                    wants.ask(call, op)
                }
            }
        }
    }

    fn on_file(
        &mut self,
        ctx: &mut Context<'_, Self>,
        wants: &mut FileRequests,
        call: Call,
        ret: FileRet,
    ) {
        let step = &mut step(ctx, wants, &self.params);
        match &mut self.part {
            JobRole::Coordinator(it) => it.on_file(step, call, ret),
            JobRole::Worker(it) => it.on_file(step, call, ret),
        }
    }
}
