//! The worker: runs tasks and serves map output to reduce tasks.
//!
//! The worker simulates the time to write map output to disk, but keeps the data in memory. A
//! restart therefore loses the output, and the coordinator runs the map tasks again.

mod locations;
mod map;
mod reduce;
mod shuffle;

use seedbed_sim::{NodeId, VecMap, codec};
use serde::Serialize;

use self::locations::KnownLocations;
use self::shuffle::Shuffle;
use super::bugs::Bug;
use super::compute::{Computation, MapResult, Partitions};
use super::jobs::{Job, SideEffects};
use super::message::{
    Assignment, AttemptId, CrashReport, Ended, Fetch, Fetched, JobMessage, TaskInput,
    WorkerHeartbeat,
};
use super::node::{Call, HostMessage, JobTimer, Setup, Step};
use seedbed_common::Content;
use seedbed_common::services::files::FileRet;
use seedbed_common::services::jobs::{JobEvent, Task, TaskKind};

#[derive(Debug, Serialize)]
pub(super) struct Worker {
    coordinator: NodeId,
    runs: VecMap<AttemptId, Attempt>,
    /// The completion reports that the coordinator has not acknowledged.
    #[serde(skip)]
    unheard: VecMap<AttemptId, Ended>,
    /// The local map outputs, by job and task.
    #[serde(skip)]
    results: VecMap<(u32, u32), StoredOutput>,
    #[serde(skip)]
    moved: BytesTransferred,
    #[serde(skip)]
    places: KnownLocations,
    #[serde(skip)]
    bug: Option<Bug>,
}

/// The bytes that a worker has transferred since it booted.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct BytesTransferred {
    /// Read by map tasks.
    pub(super) input: u64,
    /// Fetched by reduce tasks.
    pub(super) shuffle: u64,
    /// Written by reduce tasks.
    pub(super) output: u64,
}

/// The result of a map task.
#[derive(Debug)]
struct StoredOutput {
    /// Boxed to keep the table of map outputs compact, because every fetch searches that table.
    ended: Box<Ended>,
    parts: Partitions,
}

#[derive(Debug, Serialize)]
struct Attempt {
    task: Task,
    #[serde(skip)]
    assignment: Assignment,
    stage: AttemptStage,
}

#[derive(Debug, Serialize)]
enum AttemptStage {
    /// A map task is reading its split. Holds the data read so far.
    Reads(#[serde(skip)] Vec<Content>),
    /// A map task is computing or storing this result.
    Maps(#[serde(skip)] MapResult),
    /// A reduce task is fetching map outputs.
    Fetches(#[serde(skip)] Box<Shuffle>),
    /// A reduce task is computing or writing this output. The last field counts the bytes written.
    Reduces(#[serde(skip)] Content, #[serde(skip)] SideEffects, u64),
}

fn work<'a>(job: &'a dyn Job, assignment: &'a Assignment) -> Computation<'a> {
    Computation { job, argument: &assignment.spec.argument, reduces: assignment.spec.reduces }
}

impl Worker {
    pub(super) fn new(coordinator: NodeId, bug: Option<Bug>) -> Worker {
        Worker {
            coordinator,
            runs: VecMap::new(),
            unheard: VecMap::new(),
            results: VecMap::new(),
            moved: BytesTransferred::default(),
            places: KnownLocations::default(),
            bug,
        }
    }

    pub(super) fn coordinator(&self) -> NodeId {
        self.coordinator
    }

    pub(super) fn has_attempts(&self) -> bool {
        !self.runs.is_empty()
    }

    pub(super) fn moved(&self) -> BytesTransferred {
        self.moved
    }

    /// The numbers of running attempts, unacknowledged reports and stored map outputs.
    pub(super) fn counts(&self) -> Vec<u64> {
        [self.runs.len(), self.unheard.len(), self.results.len()].map(|it| it as u64).to_vec()
    }

    fn has(&self, bug: Bug) -> bool {
        self.bug == Some(bug)
    }

    /// Resends unacknowledged reports and sends a heartbeat.
    pub(super) fn beat<S: Setup>(&self, ctx: &mut Step<'_, '_, S>) {
        for ended in self.unheard.values() {
            ctx.send(self.coordinator, JobMessage::Ended(Box::new(ended.clone())));
        }
        self.send_heartbeat(ctx);
        let heartbeat = ctx.params.heartbeat.duration();
        ctx.set_timer(JobTimer::Beat, heartbeat);
    }

    fn send_heartbeat<S: Setup>(&self, ctx: &mut Step<'_, '_, S>) {
        let fetches = self.runs.values().find(|run| matches!(run.stage, AttemptStage::Fetches(_)));
        let wants = fetches.map(|run| match run.task.job == self.places.job {
            true => (run.task.job, self.places.boot, self.places.seen),
            false => (run.task.job, 0, 0),
        });
        let mut keeps: Vec<u32> = self.results.keys().map(|(job, _)| *job).collect();
        keeps.dedup();
        let runs = self.runs.iter().map(|(run, it)| (*run, it.task)).collect();
        let beat = WorkerHeartbeat { incarnation: ctx.incarnation(), runs, wants, keeps };
        ctx.send(self.coordinator, JobMessage::Beat(Box::new(beat)));
    }

    pub(super) fn on_message<S: Setup>(
        &mut self,
        ctx: &mut Step<'_, '_, S>,
        from: NodeId,
        message: HostMessage<S>,
    ) {
        match message {
            JobMessage::Run(assignment) => self.begin(ctx, *assignment),
            JobMessage::Heard(run) => {
                self.unheard.remove(&run);
            }
            JobMessage::Stop(run) => self.stop(ctx, run),
            JobMessage::Forget(job) => {
                self.results.retain(|(other, _), _| *other != job);
                self.runs.retain(|_, run| run.task.job != job);
                self.unheard.retain(|_, ended| ended.task.job != job);
            }
            JobMessage::Tell(job) => {
                let kept = self.results.iter().filter(|((other, _), _)| *other == job);
                self.unheard
                    .extend(kept.map(|(_, kept)| (kept.ended.run, Ended::clone(&kept.ended))));
                for ended in self.unheard.values() {
                    ctx.send(self.coordinator, JobMessage::Ended(Box::new(ended.clone())));
                }
            }
            JobMessage::Places(places) => self.learn(ctx, *places),
            JobMessage::Fetch(fetch) => self.serve_fetch(ctx, from, &fetch),
            JobMessage::Fetched(fetched) => self.on_fetched(ctx, from, *fetched),
            JobMessage::Kept(run) => self.on_kept(ctx, run),
            // For the coordinator, or for the file system.
            JobMessage::Files(_)
            | JobMessage::Beat(_)
            | JobMessage::Ended(_)
            | JobMessage::Gasp(_)
            | JobMessage::Lost(..) => {}
        }
    }

    fn begin<S: Setup>(&mut self, ctx: &mut Step<'_, '_, S>, assignment: Assignment) {
        let (run, task) = (assignment.run, assignment.task);
        if self.runs.contains_key(&run) || self.unheard.contains_key(&run) {
            return;
        }
        ctx.deliver(JobEvent::Begins(task, run));
        let stage = match &assignment.what {
            TaskInput::Map(split, _) => {
                map::read_next(ctx.wants, run, split, 0);
                AttemptStage::Reads(Vec::new())
            }
            TaskInput::Reduce(maps) => AttemptStage::Fetches(Box::new(Shuffle::new(*maps, run))),
        };
        self.runs.insert(run, Attempt { task, assignment, stage });
        if task.kind == TaskKind::Reduce {
            self.start_fetches(ctx, run);
            // Ask for the latest map output locations now.
            self.send_heartbeat(ctx);
        }
    }

    fn stop<S: Setup>(&mut self, ctx: &mut Step<'_, '_, S>, run: AttemptId) {
        let Some(stopped) = self.runs.remove(&run) else { return };
        ctx.cancel_timer(JobTimer::Computed(run));
        ctx.cancel_timer(JobTimer::Overdue(run));
        // planted bug killed-publishes
        if let AttemptStage::Reduces(_, _, written) = stopped.stage
            && written > 0
            && self.has(Bug::KilledPublishes)
        {
            self.report(ctx, run, stopped.task, SideEffects::default());
        }
    }

    /// Reports the failing task to the coordinator and crashes.
    fn crash<S: Setup>(&self, ctx: &mut Step<'_, '_, S>, task: Task, line: Option<u64>) {
        ctx.send(self.coordinator, JobMessage::Gasp(CrashReport { task, line }));
        ctx.crash();
    }

    /// Reports a completed attempt whose output has been stored.
    fn report<S: Setup>(
        &mut self,
        ctx: &mut Step<'_, '_, S>,
        run: AttemptId,
        task: Task,
        effects: SideEffects,
    ) -> Ended {
        let incarnation = ctx.incarnation();
        let ended = Ended { run, task, incarnation, counters: effects.counters };
        self.unheard.insert(run, ended.clone());
        ctx.deliver(JobEvent::Ends(task, run));
        ctx.send(self.coordinator, JobMessage::Ended(Box::new(ended.clone())));
        ended
    }

    pub(super) fn on_computed<S: Setup>(&mut self, ctx: &mut Step<'_, '_, S>, run: AttemptId) {
        let Some(it) = self.runs.get(&run) else { return };
        match &it.stage {
            AttemptStage::Maps(result) => map::store(ctx, run, result),
            AttemptStage::Reduces(output, _, _) => {
                let name = reduce::output_name(self.bug, &it.assignment);
                reduce::write_next(ctx.wants, ctx.params, run, name, output, 0);
            }
            AttemptStage::Reads(_) | AttemptStage::Fetches(_) => {
                unreachable!("no computation was started")
            }
        }
    }

    pub(super) fn on_file<S: Setup>(
        &mut self,
        ctx: &mut Step<'_, '_, S>,
        call: Call,
        ret: FileRet,
    ) {
        match (call, ret) {
            (Call::Read(run), FileRet::Content(text)) => {
                self.moved.input += text.len();
                self.on_read(ctx, run, text);
            }
            // Treat a missing input file as empty.
            (Call::Read(run), _) => self.on_read(ctx, run, Content::empty()),
            (Call::Write(run), _) => self.on_written(ctx, run),
            (Call::Commit(task, run), _) => {
                // planted bug every-attempt-commits
                ctx.deliver(JobEvent::Committed(task, run));
                self.report(ctx, run, task, SideEffects::default());
            }
            (Call::Inputs(_) | Call::Length(..) | Call::Leftovers | Call::Remove, _) => {}
        }
    }

    fn serve_fetch<S: Setup>(&self, ctx: &mut Step<'_, '_, S>, to: NodeId, fetch: &Fetch) {
        let mut fetched = Fetched {
            run: fetch.run,
            maps: Vec::with_capacity(fetch.maps.len()),
            parts: Vec::with_capacity(fetch.maps.len()),
            missing: Vec::new(),
        };
        for map in &fetch.maps {
            match self.results.get(&(fetch.task.job, *map)) {
                Some(kept) => {
                    fetched.maps.push(*map);
                    fetched.parts.push(kept.parts.of(fetch.task.number));
                }
                None => fetched.missing.push(*map),
            }
        }
        ctx.send(to, JobMessage::Fetched(Box::new(fetched)));
    }
}

/// A random seed for one attempt.
fn chance<S: Setup>(ctx: &mut Step<'_, '_, S>, run: AttemptId) -> u64 {
    codec::digest_of(&(ctx.rng().next(), run))
}
