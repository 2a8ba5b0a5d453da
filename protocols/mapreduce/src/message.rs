//! Messages between the coordinator and workers.

use seedbed_sim::{NodeId, VecMap, codec};
use serde::{Deserialize, Serialize};

use super::compute::Split;
use seedbed_common::Content;
pub(super) use seedbed_common::services::jobs::AttemptId;
use seedbed_common::services::jobs::{JobSpec, Task};

/// The prefix of the embedded file system's paths and message kinds.
pub(super) const FILES: &str = "files";

/// A MapReduce message. `M` is the file system's message type.
#[derive(Clone, Debug, Serialize, Deserialize, seedbed_sim::Message)]
#[message(size = JobMessage::wire_size)]
pub enum JobMessage<M> {
    /// A message of the file system.
    Files(#[message(embedded = FILES)] M),
    /// A worker's heartbeat.
    Beat(Box<WorkerHeartbeat>),
    /// Reports a completed attempt.
    Ended(Box<Ended>),
    /// A worker sends this "last gasp" just before a task crashes the worker (section 4.6).
    Gasp(CrashReport),
    /// Reports that this map task's output cannot be fetched from this worker.
    Lost(Task, NodeId),
    /// Assigns a task to a worker.
    Run(Box<Assignment>),
    /// Acknowledges `Ended`.
    Heard(AttemptId),
    /// Cancels an attempt.
    Stop(AttemptId),
    /// Tells a worker to discard its data for this job.
    Forget(u32),
    /// Asks a worker to report its map outputs for this job again.
    Tell(u32),
    /// Tells a worker where map outputs are.
    Places(Box<OutputLocations>),
    /// Requests map outputs for a reduce task.
    Fetch(Fetch),
    /// The reply to `Fetch`.
    Fetched(Box<Fetched>),
    /// A worker sends this to itself to learn when the attempt's output is on disk.
    Kept(AttemptId),
}

impl<M: seedbed_sim::Message> JobMessage<M> {
    /// The encoded size, plus the size of any blank content.
    fn wire_size(&self) -> u64 {
        match self {
            JobMessage::Files(inner) => 1 + inner.size(),
            JobMessage::Fetched(fetched) => {
                codec::size_of(self) + fetched.parts.iter().map(Content::weight).sum::<u64>()
            }
            _ => codec::size_of(self),
        }
    }
}

/// A worker's heartbeat.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct WorkerHeartbeat {
    pub(super) incarnation: u32,
    /// The running attempts.
    pub(super) runs: Vec<(AttemptId, Task)>,
    /// A request for map output locations: (job, coordinator incarnation, entries already known).
    pub(super) wants: Option<(u32, u32, u32)>,
    /// The jobs for which the worker stores map output.
    pub(super) keeps: Vec<u32>,
}

/// The report of a completed attempt.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Ended {
    pub(super) run: AttemptId,
    pub(super) task: Task,
    /// The worker's incarnation.
    pub(super) incarnation: u32,
    pub(super) counters: VecMap<String, u64>,
}

/// The report of a task that crashed its worker.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct CrashReport {
    pub(super) task: Task,
    /// The offset of the line being processed.
    pub(super) line: Option<u64>,
}

/// A task attempt for a worker to run.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Assignment {
    pub(super) run: AttemptId,
    pub(super) task: Task,
    pub(super) spec: JobSpec,
    pub(super) what: TaskInput,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum TaskInput {
    /// The split to read, and the offsets of the lines to skip.
    Map(Split, Vec<u64>),
    /// The number of map outputs to fetch.
    Reduce(u32),
}

/// A part of the list of map output locations, which is in order of completion. `first` is the
/// index at which this part starts.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct OutputLocations {
    pub(super) job: u32,
    /// The coordinator's incarnation. A restarted coordinator starts a new list at index 0.
    pub(super) boot: u32,
    pub(super) first: u32,
    pub(super) entries: Vec<(u32, NodeId)>,
    /// Whether all map tasks have ended.
    pub(super) all: bool,
}

/// A reduce task's request for map outputs.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Fetch {
    /// The requesting attempt.
    pub(super) run: AttemptId,
    pub(super) task: Task,
    pub(super) maps: Vec<u32>,
}

/// The reply to a fetch.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Fetched {
    pub(super) run: AttemptId,
    /// The map tasks whose output is in `parts`, in the same order.
    pub(super) maps: Vec<u32>,
    pub(super) parts: Vec<Content>,
    /// The requested map tasks whose output the sender does not have.
    pub(super) missing: Vec<u32>,
}
