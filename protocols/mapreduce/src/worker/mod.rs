//! The worker: runs tasks and serves map output to reduce tasks.
//!
//! | module | subject | section 3.1 |
//! |---|---|---|
//! | this one | heartbeats, and the start and end of attempts | |
//! | `map` | reading a split, mapping, and serving the output | steps 3 and 4 |
//! | `fetch`, `shuffle`, `locations` | collecting a reduce task's input | step 5 |
//! | `reduce` | reducing, and writing the output | step 6 |
//! | `timeout` | attempts that make no progress | |
//!
//! The worker simulates the time to write map output to disk, but keeps the data in memory. A
//! restart therefore loses the output, and the coordinator runs the map tasks again.

mod fetch;
mod locations;
mod map;
mod reduce;
mod shuffle;
mod timeout;

use seedbed_common::filter::FILTER_FAILED;
use seedbed_common::{Backlog, Content, Picture, Tile, planted};
use seedbed_services::files::FileRet;
use seedbed_services::jobs::{AttemptId, JobEvent, Task};
use seedbed_sim::runtime::{Obstacle, Runtime};
use seedbed_sim::{NodeId, VecMap, VecSet, codec};
use serde::{Serialize, Serializer};

use self::locations::KnownLocations;
use self::map::{MapKey, StoredOutput};
use self::shuffle::Shuffle;
use crate::bugs::Bug;
use crate::compute::{Partitions, TaskError};
use crate::context::{Ctx, FilePurpose, MessageOf, Setup};
use crate::message::{
    Assignment, Completion, Counters, FailedAttempt, FailureCause, Heartbeat, JobMessage,
    RunningAttempt, TaskInput,
};
use crate::node::{COORDINATOR, JobTimer};

/// A worker. Nothing of it survives a restart.
#[derive(Debug, Serialize)]
pub(crate) struct Worker {
    pub(crate) coordinator: NodeId,
    #[serde(serialize_with = "by_name")]
    pub(crate) attempts: VecMap<AttemptId, Attempt>,
    /// Every attempt that has started since the boot. Invariant: it has the keys of `attempts`.
    #[serde(skip)]
    started: VecSet<AttemptId>,
    /// The completion reports that the coordinator has not acknowledged.
    #[serde(skip)]
    unacknowledged: VecMap<AttemptId, Completion>,
    /// The same for the reports of failed attempts.
    #[serde(skip)]
    unacknowledged_failures: VecMap<AttemptId, FailedAttempt>,
    /// The output of the map tasks that completed here. It is kept until the job has finished.
    #[serde(skip)]
    pub(crate) map_outputs: VecMap<MapKey, StoredOutput>,
    /// All reduce attempts of this worker share one copy of the locations.
    #[serde(skip)]
    locations: KnownLocations,
    #[serde(skip)]
    pub(crate) transferred: BytesTransferred,
}

/// A state shows the attempts under the names that they have in messages.
fn by_name<S: Serializer>(attempts: &VecMap<AttemptId, Attempt>, to: S) -> Result<S::Ok, S::Error> {
    if !to.is_human_readable() {
        return attempts.serialize(to);
    }
    to.collect_map(attempts.iter().map(|(id, attempt)| (id.name(), attempt)))
}

/// The bytes that a worker has transferred since it booted, as in figure 3 of the paper.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct BytesTransferred {
    /// Read by map tasks.
    pub(crate) input: u64,
    /// Fetched by reduce tasks.
    pub(crate) shuffle: u64,
    /// Written by reduce tasks.
    pub(crate) output: u64,
}

/// One execution of a task.
#[derive(Debug, Serialize)]
pub(crate) struct Attempt {
    pub(crate) task: Task,
    #[serde(skip)]
    pub(crate) assignment: Assignment,
    pub(crate) stage: AttemptStage,
}

/// A map attempt goes through the first two stages, and a reduce attempt through the other two.
#[derive(Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum AttemptStage {
    /// Reads its split, and has this text so far.
    Reading(#[serde(skip)] Content),
    /// Computes its output, and then stores it on the local disk.
    Mapping {
        #[serde(skip)]
        output: Partitions,
        #[serde(skip)]
        counters: Counters,
    },
    /// Fetches its partition of every map output.
    Fetching(#[serde(skip)] Box<Shuffle>),
    /// Computes its output, and then writes it to the file system.
    Reducing {
        #[serde(skip)]
        output: Content,
        #[serde(skip)]
        counters: Counters,
        bytes_written: u64,
    },
}

impl Worker {
    pub(crate) fn boot<S: Setup>(ctx: &mut Ctx<'_, '_, S>) -> Worker {
        let members = ctx.members();
        let coordinator = members.iter().find(|host| ctx.role_of(**host) == COORDINATOR);
        let worker = Worker {
            coordinator: *coordinator.unwrap_or(&members[0]),
            attempts: VecMap::new(),
            started: VecSet::new(),
            unacknowledged: VecMap::new(),
            unacknowledged_failures: VecMap::new(),
            map_outputs: VecMap::new(),
            locations: KnownLocations::default(),
            transferred: BytesTransferred::default(),
        };
        worker.on_heartbeat_timer(ctx);
        worker
    }

    pub(crate) fn on_message<S: Setup>(
        &mut self,
        ctx: &mut Ctx<'_, '_, S>,
        from: NodeId,
        message: MessageOf<S>,
    ) {
        match message {
            JobMessage::Assignment(assignment) => self.start_attempt(ctx, *assignment),
            JobMessage::CancelAttempt(id) => self.cancel_attempt(ctx, id),
            JobMessage::CompletionAck(id) => {
                self.unacknowledged.remove(&id);
                self.unacknowledged_failures.remove(&id);
            }
            JobMessage::DiscardJob { job } => self.forget_job(ctx, job),
            JobMessage::ReportRequest { job } => self.report_map_outputs_again(ctx, job),
            JobMessage::OutputSynced(id) => self.on_map_output_stored(ctx, id),
            JobMessage::Fetch(request) => self.serve_fetch(ctx, from, &request),
            JobMessage::MapLocations(locations) => self.on_locations(ctx, *locations),
            JobMessage::FetchReply(reply) => self.on_fetched(ctx, from, *reply),
            // These are meant for the coordinator or the file system.
            JobMessage::Files(_)
            | JobMessage::Heartbeat(_)
            | JobMessage::Completion(_)
            | JobMessage::AttemptFailed(_)
            | JobMessage::LastGasp { .. }
            | JobMessage::FetchFailed { .. } => {}
        }
    }

    pub(crate) fn on_file_reply<S: Setup>(
        &mut self,
        ctx: &mut Ctx<'_, '_, S>,
        purpose: FilePurpose,
        ret: FileRet,
    ) {
        planted!(ctx, EveryAttemptCommits => self.report_own_commit(ctx, purpose));
        match (purpose, ret) {
            (FilePurpose::ReadInput(id), FileRet::Content(text)) => self.on_input(ctx, id, text),
            // A missing input file counts as empty.
            (FilePurpose::ReadInput(id), _) => self.on_input(ctx, id, Content::empty()),
            (FilePurpose::WriteOutput(id), _) => self.on_output_written(ctx, id),
            // These requests are the coordinator's.
            (
                FilePurpose::ListInputs { .. }
                | FilePurpose::MeasureInput { .. }
                | FilePurpose::Commit { .. }
                | FilePurpose::FindOutput { .. }
                | FilePurpose::ListTemporaries
                | FilePurpose::RemoveTemporary,
                _,
            ) => {}
        }
    }

    /// The simulated time of an attempt's computation has passed, so its output can be written.
    pub(crate) fn on_computed<S: Setup>(&mut self, ctx: &mut Ctx<'_, '_, S>, id: AttemptId) {
        let Some(attempt) = self.attempts.get(&id) else { return };
        // A pause that takes the whole computation ends at this moment too.
        timeout::stop(ctx, id);
        match &attempt.stage {
            AttemptStage::Mapping { output, .. } => map::store_output(ctx, id, output),
            AttemptStage::Reducing { output, .. } => {
                reduce::write_piece(ctx, &attempt.assignment, output, 0);
            }
            AttemptStage::Reading(_) | AttemptStage::Fetching(_) => {
                unreachable!("{id} has not started its computation")
            }
        }
    }

    /// What its reduce attempts have left to fetch and to write. In a large job, that takes far
    /// longer than any timeout.
    pub(crate) fn backlogs(&self) -> impl Iterator<Item = Backlog> {
        self.attempts.values().filter_map(|Attempt { task, stage, .. }| match stage {
            AttemptStage::Fetching(shuffle) => Some(Backlog {
                name: format!("the map outputs that {task} lacks"),
                remaining: shuffle.missing_count().into(),
            }),
            AttemptStage::Reducing { output, bytes_written, .. } => Some(Backlog {
                name: format!("the unwritten bytes of {task}"),
                remaining: output.len() - bytes_written,
            }),
            AttemptStage::Reading(_) | AttemptStage::Mapping { .. } => None,
        })
    }

    /// Draws the stage of each attempt.
    pub(crate) fn draw(&self, picture: &mut Picture) {
        let tiles = self.attempts.values().map(|attempt| {
            let stage = match attempt.stage {
                AttemptStage::Reading(_) => "reading",
                AttemptStage::Mapping { .. } => "mapping",
                AttemptStage::Fetching(_) => "fetching",
                AttemptStage::Reducing { .. } => "reducing",
            };
            (attempt.task, Tile::new(stage).pending())
        });
        let is_running = |task: &Task| self.attempts.values().any(|attempt| attempt.task == *task);
        let reported = self.unacknowledged.values().map(|completion| completion.task);
        let completed: VecSet<Task> = reported.filter(|task| !is_running(task)).collect();
        let completed = completed.iter().map(|task| (*task, Tile::new("reporting").done()));
        picture.tasks("attempts at the workers", tiles.chain(completed));
    }
}

/// Reports to the coordinator.
impl Worker {
    pub(crate) fn on_heartbeat_timer<S: Setup>(&self, ctx: &mut Ctx<'_, '_, S>) {
        self.resend_completions(ctx);
        for failure in self.unacknowledged_failures.values() {
            ctx.send(self.coordinator, JobMessage::AttemptFailed(*failure));
        }
        self.send_heartbeat(ctx);
        let interval = ctx.params.heartbeat.duration();
        ctx.set_timer(JobTimer::Heartbeat, interval);
    }

    fn send_heartbeat<S: Setup>(&self, ctx: &mut Ctx<'_, '_, S>) {
        let mut running = Vec::with_capacity(self.attempts.len());
        let mut known_locations = None;
        for (&id, attempt) in &self.attempts {
            running.push(RunningAttempt { attempt: id, task: attempt.task });
            if known_locations.is_none() && matches!(attempt.stage, AttemptStage::Fetching(_)) {
                known_locations = Some(self.locations.cursor_for(attempt.task.job));
            }
        }
        let jobs_with_output = self.jobs_with_output();
        let incarnation = ctx.incarnation();
        let heartbeat = Heartbeat { incarnation, running, known_locations, jobs_with_output };
        ctx.send(self.coordinator, JobMessage::Heartbeat(Box::new(heartbeat)));
    }

    /// Reports an attempt whose output has been stored.
    pub(crate) fn report_completion<S: Setup>(
        &mut self,
        ctx: &mut Ctx<'_, '_, S>,
        attempt: AttemptId,
        task: Task,
        counters: Counters,
    ) -> Completion {
        let completion = Completion { attempt, task, incarnation: ctx.incarnation(), counters };
        self.unacknowledged.insert(attempt, completion.clone());
        ctx.deliver(JobEvent::Ends(task, attempt));
        ctx.send(self.coordinator, JobMessage::Completion(Box::new(completion.clone())));
        completion
    }

    fn resend_completions<S: Setup>(&self, ctx: &mut Ctx<'_, '_, S>) {
        for completion in self.unacknowledged.values() {
            ctx.send(self.coordinator, JobMessage::Completion(Box::new(completion.clone())));
        }
    }

    /// Section 4.6: the user's function has crashed. A signal handler sends a "last gasp" before
    /// the process dies.
    fn fail<S: Setup>(
        &mut self,
        ctx: &mut Ctx<'_, '_, S>,
        attempt: AttemptId,
        task: Task,
        error: TaskError,
    ) {
        match error {
            TaskError::Crash { line } => {
                ctx.send(self.coordinator, JobMessage::LastGasp { task, line });
                if ctx.params.max_attempts.is_some() {
                    let cause = FailureCause::Crash;
                    self.report_failure(ctx, FailedAttempt { attempt, task, cause });
                }
                ctx.crash();
            }
            // A real process has failed, which says nothing about the simulated system.
            TaskError::Command(why) => {
                let message = format!("{task} failed: {why}");
                Runtime::of(ctx).give_up(Obstacle { property: FILTER_FAILED, message })
            }
        }
    }
}

/// Orders from the coordinator.
impl Worker {
    fn start_attempt<S: Setup>(&mut self, ctx: &mut Ctx<'_, '_, S>, assignment: Assignment) {
        let Assignment { attempt: id, task, .. } = assignment;
        // A duplicate assignment must not start a cancelled attempt again. That attempt would
        // take the replies to its earlier reads and writes for those of the new ones.
        let is_duplicate = !self.started.insert(id);
        if is_duplicate {
            return;
        }
        ctx.deliver(JobEvent::Begins(task, id));
        match &assignment.input {
            TaskInput::Map { split, .. } => {
                map::read_input(ctx, id, split, 0);
                let stage = AttemptStage::Reading(Content::empty());
                self.attempts.insert(id, Attempt { task, assignment, stage });
            }
            TaskInput::Reduce { map_count } => {
                let shuffle = Shuffle::new(*map_count, id, ctx.params.bug);
                let stage = AttemptStage::Fetching(Box::new(shuffle));
                self.attempts.insert(id, Attempt { task, assignment, stage });
                self.start_fetching(ctx, id);
                // An early heartbeat asks for the latest map output locations.
                self.send_heartbeat(ctx);
            }
        }
    }

    /// A cancelled attempt reports nothing. Its temporary file may be incomplete, and the
    /// coordinator deletes it at the end of the job.
    fn cancel_attempt<S: Setup>(&mut self, ctx: &mut Ctx<'_, '_, S>, id: AttemptId) {
        if !self.attempts.contains_key(&id) {
            return;
        }
        cancel_timers(ctx, id);
        planted!(ctx, KilledPublishes => self.report_partial_output(ctx, id));
        self.attempts.remove(&id);
    }

    fn forget_job<S: Setup>(&mut self, ctx: &mut Ctx<'_, '_, S>, job: u32) {
        for (id, _) in self.attempts.iter().filter(|(_, attempt)| attempt.task.job == job) {
            cancel_timers(ctx, *id);
        }
        planted!(ctx, OutputsLeaked => return);
        self.map_outputs.retain(|key, _| key.job != job);
        self.attempts.retain(|_, attempt| attempt.task.job != job);
        self.unacknowledged.retain(|_, completion| completion.task.job != job);
    }
}

fn cancel_timers<S: Setup>(ctx: &mut Ctx<'_, '_, S>, id: AttemptId) {
    ctx.cancel_timer(JobTimer::Computed(id));
    ctx.cancel_timer(JobTimer::FetchTimeout(id));
    timeout::stop(ctx, id);
}

/// The seed for the random crashes and delays of one attempt's map or reduce calls.
fn draw_seed<S: Setup>(ctx: &mut Ctx<'_, '_, S>, id: AttemptId) -> u64 {
    codec::digest_of(&(ctx.rng().next(), id))
}
