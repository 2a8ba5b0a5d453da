//! Messages between the coordinator and workers.

mod display;

use seedbed_common::Content;
use seedbed_services::jobs::{AttemptId, JobSpec, Task};
use seedbed_sim::{Message, NodeId, VecMap, codec};
use serde::{Deserialize, Serialize};

use crate::compute::Split;

/// The prefix of the embedded file system's paths and message kinds.
pub(crate) const FILES: &str = "files";

/// Counts of events by name, which map and reduce functions increment (section 4.9).
pub(crate) type Counters = VecMap<String, u64>;

/// A MapReduce message. `M` is the file system's message type.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
#[message(display, size = JobMessage::wire_size)]
pub enum JobMessage<M> {
    /// A message of the file system.
    Files(#[message(embedded = FILES)] M),
    /// Worker to coordinator: a heartbeat, which also asks for work.
    Heartbeat(Box<Heartbeat>),
    /// Worker to coordinator: an attempt has completed. It is resent until `CompletionAck` arrives.
    Completion(Box<Completion>),
    /// Worker to coordinator: the "last gasp" just before a task crashes the worker (section 4.6).
    LastGasp {
        /// The task that crashes.
        task: Task,
        /// The offset of the input line, if the map function crashes.
        line: Option<u64>,
    },
    /// Reduce worker to coordinator: a map output cannot be fetched.
    FetchFailed {
        /// The map task.
        task: Task,
        /// The worker that should have its output.
        worker: NodeId,
    },
    /// Coordinator to worker: run an attempt of a task.
    Assignment(Box<Assignment>),
    /// Coordinator to worker: acknowledges `Completion` or `AttemptFailed`.
    CompletionAck(AttemptId),
    /// Coordinator to worker: cancel an attempt.
    CancelAttempt(AttemptId),
    /// Coordinator to worker: discard all data of a job.
    DiscardJob {
        /// The job's number.
        job: u32,
    },
    /// Coordinator to worker: report the completed map tasks again.
    ReportRequest {
        /// The job's number.
        job: u32,
    },
    /// Coordinator to reduce worker: the locations of map outputs.
    MapLocations(Box<OutputLocations>),
    /// Reduce worker to map worker: send one partition of some map outputs.
    Fetch(FetchRequest),
    /// The reply to `Fetch`.
    #[message(accepts = _0.missing.is_empty())]
    FetchReply(Box<FetchReply>),
    /// A worker sends this to itself after a sync, to learn when a map output is on its disk.
    OutputSynced(AttemptId),
    /// Worker to coordinator: an attempt has failed. It is resent until `CompletionAck` arrives.
    AttemptFailed(FailedAttempt),
}

impl<M: Message> JobMessage<M> {
    /// The encoded size, plus the size of any blank content.
    fn wire_size(&self) -> u64 {
        match self {
            JobMessage::Files(inner) => 1 + inner.size(),
            JobMessage::FetchReply(reply) => {
                codec::size_of(self) + reply.partitions.iter().map(Content::weight).sum::<u64>()
            }
            _ => codec::size_of(self),
        }
    }
}

/// A worker's heartbeat.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Heartbeat {
    /// Increases with each restart of the worker.
    pub(crate) incarnation: u32,
    pub(crate) running: Vec<RunningAttempt>,
    /// While a reduce task is fetching: asks for the locations after this cursor.
    pub(crate) known_locations: Option<LocationCursor>,
    /// The jobs for which the worker stores map output.
    pub(crate) jobs_with_output: Vec<u32>,
}

/// One attempt in a heartbeat.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct RunningAttempt {
    pub(crate) attempt: AttemptId,
    pub(crate) task: Task,
}

/// The report of a completed attempt.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Completion {
    pub(crate) attempt: AttemptId,
    pub(crate) task: Task,
    /// The worker's incarnation. Map output does not survive a restart.
    pub(crate) incarnation: u32,
    pub(crate) counters: Counters,
}

/// The report of a failed attempt.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct FailedAttempt {
    pub(crate) attempt: AttemptId,
    pub(crate) task: Task,
    pub(crate) cause: FailureCause,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum FailureCause {
    /// The attempt has made no progress for `task_timeout`.
    Timeout,
    /// The user's function has crashed.
    Crash,
}

/// An attempt for a worker to run.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Assignment {
    pub(crate) attempt: AttemptId,
    pub(crate) task: Task,
    pub(crate) spec: JobSpec,
    pub(crate) input: TaskInput,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum TaskInput {
    /// `skipped_lines` has the offsets of the lines that crash the map function.
    Map { split: Split, skipped_lines: Vec<u64> },
    /// A reduce task needs its partition of the output of every map task.
    Reduce { map_count: u32 },
}

/// A position in the coordinator's list of map output locations. The list only grows, so a worker
/// can ask for just the entries that it lacks.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct LocationCursor {
    pub(crate) job: u32,
    /// A restarted coordinator starts a new list. Incarnation 0 matches no list.
    pub(crate) coordinator_incarnation: u32,
    /// The number of entries before this position.
    pub(crate) index: u32,
}

impl LocationCursor {
    pub(crate) fn is_in_same_list(&self, other: LocationCursor) -> bool {
        self.job == other.job && self.coordinator_incarnation == other.coordinator_incarnation
    }
}

/// The end of the list of map output locations, which is in order of completion.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct OutputLocations {
    /// The position of the first entry.
    pub(crate) start: LocationCursor,
    pub(crate) entries: Vec<OutputLocation>,
    pub(crate) all_maps_completed: bool,
}

/// The worker on whose disk a map task has left its output.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct OutputLocation {
    pub(crate) map: u32,
    pub(crate) worker: NodeId,
}

/// A reduce task's request for map outputs.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct FetchRequest {
    /// The requesting attempt.
    pub(crate) attempt: AttemptId,
    /// The reduce task. Its number selects the partition.
    pub(crate) task: Task,
    pub(crate) maps: Vec<u32>,
}

/// The reply to a fetch.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct FetchReply {
    pub(crate) attempt: AttemptId,
    /// The map tasks whose output is in `partitions`, in the same order.
    pub(crate) maps: Vec<u32>,
    pub(crate) partitions: Vec<Content>,
    /// The requested map tasks whose output the sender does not have.
    pub(crate) missing: Vec<u32>,
}
