//! The node: a coordinator or worker with an embedded file system.

use std::marker::PhantomData;

use seedbed_services::files::{FileRet, FileSystem};
use seedbed_services::jobs::{AttemptId, JobOp, Jobs};
use seedbed_sim::{
    Answer, Context, DiskError, DiskResult, Embedded, EmbeddedOutput, Embeds, Node, NodeId, OpId,
    VecMap,
};
use serde::Serialize;

use crate::context::{Ctx, FilePurpose, FileQueue, FileRequest};
use crate::coordinator::Coordinator;
use crate::jobs::{JobNames, JobSet, Standard};
use crate::message::{FILES, JobMessage};
use crate::params::MapReduceParams;
use crate::worker::Worker;

pub(crate) const COORDINATOR: &str = "coordinator";
pub(crate) const WORKER: &str = "worker";

/// A host that runs jobs of the set `J` on files in `F`.
#[derive(Serialize)]
#[serde(bound = "")]
pub struct MapReduce<F: FileSystem, J: JobSet = Standard> {
    #[serde(skip)]
    pub(crate) params: MapReduceParams<F::Params>,
    files: Embedded<F>,
    /// The requests that the file system has not answered, by operation number.
    #[serde(skip)]
    pending_file_requests: VecMap<u64, FileRequest>,
    /// The number of file system requests in this incarnation.
    file_request_count: u64,
    role: Role,
    #[serde(skip)]
    jobs: PhantomData<J>,
}

/// A host's role is fixed at boot.
#[derive(Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
enum Role {
    Coordinator(Box<Coordinator>),
    Worker(Box<Worker>),
}

/// The node's timers. `T` is the file system's timer type.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum JobTimer<T> {
    /// A timer of the file system.
    Files(T),
    /// A worker sends a heartbeat. The coordinator checks for failed workers.
    Heartbeat,
    /// This attempt has finished computing.
    Computed(AttemptId),
    /// This attempt checks its fetches for timeouts.
    FetchTimeout(AttemptId),
    /// This attempt has made no progress for `task_timeout`.
    TaskTimeout(AttemptId),
    /// This attempt's function makes progress again after a pause.
    PauseEnded(AttemptId),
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

/// Every handler has the same shape: the role queues file system requests, and the node submits
/// them at the end.
impl<F: FileSystem, J: JobSet> Node for MapReduce<F, J> {
    type Service = Jobs<JobNames<J>>;
    type Message = JobMessage<F::Message>;
    type Timer = JobTimer<F::Timer>;
    type Params = MapReduceParams<F::Params>;

    fn boot(ctx: &mut Context<'_, Self>, params: &Self::Params) -> Self {
        let file_params = F::embedded_params(&params.files, COORDINATOR);
        let (files, outputs) = Embedded::boot(ctx, FILES, &file_params);
        let mut queue = FileQueue::new();
        let role_ctx = &mut Ctx::new(ctx, &mut queue, params);
        let role = if role_ctx.role() == COORDINATOR {
            Role::Coordinator(Box::new(Coordinator::boot(role_ctx)))
        } else {
            Role::Worker(Box::new(Worker::boot(role_ctx)))
        };
        let mut node = MapReduce {
            params: params.clone(),
            files,
            pending_file_requests: VecMap::new(),
            file_request_count: 0,
            role,
            jobs: PhantomData,
        };
        node.dispatch_file_replies(ctx, &mut queue, outputs);
        node.submit_file_requests(ctx, queue);
        node
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: Self::Message) {
        let mut queue = FileQueue::new();
        if let JobMessage::Files(inner) = message {
            self.run_file_system(ctx, &mut queue, |files, ctx| files.on_message(ctx, from, inner));
        } else {
            let ctx = &mut Ctx::new(ctx, &mut queue, &self.params);
            match &mut self.role {
                Role::Coordinator(coordinator) => {
                    let result = coordinator.on_message(ctx, from, message);
                    crash_on_journal_error(ctx, result);
                }
                Role::Worker(worker) => worker.on_message(ctx, from, message),
            }
        }
        self.submit_file_requests(ctx, queue);
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, timer: Self::Timer) {
        let mut queue = FileQueue::new();
        if let JobTimer::Files(inner) = timer {
            self.run_file_system(ctx, &mut queue, |files, ctx| files.on_timer(ctx, inner));
        } else {
            let ctx = &mut Ctx::new(ctx, &mut queue, &self.params);
            match (&mut self.role, timer) {
                (Role::Coordinator(coordinator), JobTimer::Heartbeat) => {
                    coordinator.detect_failed_workers(ctx);
                }
                (Role::Worker(worker), JobTimer::Heartbeat) => worker.on_heartbeat_timer(ctx),
                (Role::Worker(worker), JobTimer::Computed(id)) => worker.on_computed(ctx, id),
                (Role::Worker(worker), JobTimer::FetchTimeout(id)) => {
                    worker.on_fetch_timeout(ctx, id);
                }
                (Role::Worker(worker), JobTimer::TaskTimeout(id)) => {
                    worker.on_task_timeout(ctx, id)
                }
                (Role::Worker(worker), JobTimer::PauseEnded(id)) => worker.on_pause_ended(ctx, id),
                (Role::Coordinator(_), _) | (Role::Worker(_), JobTimer::Files(_)) => {
                    unreachable!("this role does not set this timer")
                }
            }
        }
        self.submit_file_requests(ctx, queue);
    }

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: JobOp) {
        let mut queue = FileQueue::new();
        match &mut self.role {
            Role::Coordinator(coordinator) => {
                let ctx = &mut Ctx::new(ctx, &mut queue, &self.params);
                let result = coordinator.on_request(ctx, id, op);
                crash_on_journal_error(ctx, result);
            }
            Role::Worker(worker) => ctx.try_elsewhere(id, Some(worker.coordinator)),
        }
        self.submit_file_requests(ctx, queue);
    }

    fn on_disk_error(&mut self, ctx: &mut Context<'_, Self>, error: DiskError) {
        let mut queue = FileQueue::new();
        match self.files.disk_error(ctx, &error) {
            Some(outputs) => self.dispatch_file_replies(ctx, &mut queue, outputs),
            // The failed file is not the file system's, so it is the coordinator's journal.
            None => ctx.reboot(),
        }
        self.submit_file_requests(ctx, queue);
    }

    fn describe_timer(timer: Self::Timer) -> String {
        match timer {
            JobTimer::Files(inner) => format!("{} of the file system", F::describe_timer(inner)),
            JobTimer::Heartbeat => "heartbeat".to_owned(),
            JobTimer::Computed(attempt) => format!("computation of {attempt}"),
            JobTimer::FetchTimeout(attempt) => format!("fetch timeout of {attempt}"),
            JobTimer::TaskTimeout(attempt) => format!("task timeout of {attempt}"),
            JobTimer::PauseEnded(attempt) => format!("pause of {attempt}"),
        }
    }
}

impl<F: FileSystem, J: JobSet> MapReduce<F, J> {
    /// The embedded file system.
    pub fn files(&self) -> &F {
        &self.files
    }

    pub(crate) fn coordinator(&self) -> Option<&Coordinator> {
        match &self.role {
            Role::Coordinator(coordinator) => Some(coordinator),
            Role::Worker(_) => None,
        }
    }

    pub(crate) fn worker(&self) -> Option<&Worker> {
        match &self.role {
            Role::Coordinator(_) => None,
            Role::Worker(worker) => Some(worker),
        }
    }

    /// Submits the queued requests. An immediate reply may queue more requests, which this call
    /// also submits.
    fn submit_file_requests(&mut self, ctx: &mut Context<'_, Self>, mut queue: FileQueue) {
        while let Some(request) = queue.pop_front() {
            // The incarnation keeps the ids unique across restarts.
            self.file_request_count += 1;
            let number = u64::from(ctx.incarnation()) << 32 | self.file_request_count;
            let id = OpId { client: ctx.me(), number };
            let op = request.op.clone();
            let replaced = self.pending_file_requests.insert(number, request);
            assert!(replaced.is_none(), "each file request has its own id");
            self.run_file_system(ctx, &mut queue, |files, ctx| files.on_request(ctx, id, op));
        }
    }

    /// Runs a handler of the file system, and passes its replies on to the role.
    fn run_file_system(
        &mut self,
        ctx: &mut Context<'_, Self>,
        queue: &mut FileQueue,
        handler: impl FnOnce(&mut F, &mut Context<'_, F>),
    ) {
        let ((), outputs) = self.files.run(ctx, handler);
        self.dispatch_file_replies(ctx, queue, outputs);
    }

    fn dispatch_file_replies(
        &mut self,
        ctx: &mut Context<'_, Self>,
        queue: &mut FileQueue,
        outputs: Vec<EmbeddedOutput<F>>,
    ) {
        for output in outputs {
            let EmbeddedOutput::Replied(id, answer) = output else { continue };
            let Some(request) = self.pending_file_requests.remove(&id.number) else { continue };
            match answer {
                Answer::Done(ret) | Answer::DoneWithoutDedup(ret) => {
                    self.on_file_reply(ctx, queue, request.purpose, ret);
                }
                // MapReduce never appends, so all of its requests are safe to repeat.
                Answer::Unknown | Answer::TryElsewhere { .. } | Answer::Rejected => {
                    queue.push_back(request);
                }
            }
        }
    }

    fn on_file_reply(
        &mut self,
        ctx: &mut Context<'_, Self>,
        queue: &mut FileQueue,
        purpose: FilePurpose,
        ret: FileRet,
    ) {
        let ctx = &mut Ctx::new(ctx, queue, &self.params);
        match &mut self.role {
            Role::Coordinator(coordinator) => {
                let result = coordinator.on_file_reply(ctx, purpose, ret);
                crash_on_journal_error(ctx, result);
            }
            Role::Worker(worker) => worker.on_file_reply(ctx, purpose, ret),
        }
    }
}

/// The coordinator must not act on a decision that it could not record.
fn crash_on_journal_error<N: Node>(ctx: &mut Context<'_, N>, result: DiskResult) {
    if let Err(error) = result {
        ctx.note(|| format!("cannot write the journal: {error}"));
        ctx.crash();
    }
}
