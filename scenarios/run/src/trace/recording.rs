//! The trace of a run, and its per-event digests for `replay`.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;

use seedbed_format::FaultKind;
use seedbed_interface::Status;
use seedbed_sim::control::{HostNames, MessageFate, OutcomeKind};
use seedbed_sim::{NodeId, OpId};
use serde::{Deserialize, Serialize};
use serde_with::{As, DisplayFromStr};

use super::milestones::ReachedMilestone;
use super::pictures::{PictureSample, ShapeChange};
use super::spans::{CutLinks, TimerSpan};
use super::tasks::TaskSpan;
use crate::util::text::{count_of, seconds};

/// The recorded digests and trace of a run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Recording {
    /// The digest after each event: `digests[0]` is that of event 1.
    pub digests: Vec<u64>,
    /// Everything that happened, in order; empty unless the run has a full trace.
    pub lines: Vec<TraceLine>,
    /// The changes of the hosts' pictures, in order, for the events whose states are recorded.
    pub pictures: Vec<ShapeChange>,
    /// The other events after which `pictures` is up to date.
    pub picture_samples: Vec<PictureSample>,
    /// The occurrences of milestones, in order.
    pub milestones: Vec<ReachedMilestone>,
    /// The tasks of all hosts, in the order of their start.
    pub tasks: Vec<TaskSpan>,
    /// The times at which the messages of the omitted events were sent, by kind.
    pub omitted_messages: BTreeMap<String, Vec<u64>>,
    /// The operations that ended with `ok`, in order.
    pub successes: Vec<Success>,
    /// The longest stretch of events without progress: no fault starts or ends, no milestone is
    /// reached, no operation succeeds, and no item is delivered.
    pub idle: Range<u64>,
    /// The events that `lines` omits, if any.
    pub omission: Option<Omission>,
    /// The timers, in the order in which they were set.
    pub timers: Vec<TimerSpan>,
    /// The cut links after each change.
    pub cuts: Vec<CutLinks>,
    /// The names of the hosts.
    pub host_names: HostNames,
}

/// A line in the file of a trace.
#[derive(Serialize)]
struct NamedLine<'a> {
    #[serde(flatten)]
    line: &'a TraceLine,
    #[serde(skip_serializing_if = "Option::is_none")]
    host_name: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    peer_name: Option<&'a str>,
}

/// The end of a successful operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Success {
    /// The operation.
    pub operation: OpId,
    /// The event in which it ended.
    pub event: u64,
}

/// A stretch of which a trace has only the crashes, boots, pauses, statuses and operations.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Omission {
    /// The numbers of the events.
    pub events: Range<u64>,
    /// The time of the first event, in nanoseconds.
    pub from_ns: u64,
    /// The time of the last event, in nanoseconds.
    pub until_ns: u64,
    /// Whether the stretch has no progress, as [`Recording::idle`] defines it.
    pub is_idle: bool,
}

impl fmt::Display for Omission {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let reason = if self.is_idle {
            "The run made no progress"
        } else {
            "This page omits the long stretch"
        };
        write!(
            f,
            "{reason} from {} to {}. The messages and states of these {} are left out. \
             'run --trace FILE' writes them.",
            seconds(self.from_ns),
            seconds(self.until_ns),
            count_of(self.events.end - self.events.start, "event")
        )
    }
}

impl Recording {
    /// The trace as JSON Lines.
    #[must_use]
    pub fn to_json_lines(&self) -> String {
        let mut bytes = Vec::new();
        let name = |host: Option<NodeId>| self.host_names.get(host?);
        for line in &self.lines {
            let line = NamedLine { line, host_name: name(line.host), peer_name: name(line.peer) };
            serde_json::to_writer(&mut bytes, &line).expect("a trace line has only text keys");
            bytes.push(b'\n');
        }
        String::from_utf8(bytes).expect("JSON is UTF-8")
    }
}

/// The type of a trace line.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, strum::Display)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum TraceKind {
    /// The host starts or restarts.
    Boot,
    /// The host loses power.
    Crash,
    /// Only the process dies.
    ProcessCrash,
    /// The host has shut down gracefully.
    Stopped,
    /// The process is paused.
    Pause,
    /// The process continues.
    Resume,
    /// A message leaves for the peer.
    Sent,
    /// The network duplicates a message of the host.
    Copied,
    /// The network flips bits of a message of the host.
    Corrupted,
    /// The network redirects a message of the host to the peer.
    Misdirected,
    /// The host handles a message from the peer.
    Handled,
    /// A message from the peer is dropped before the host handles it.
    Dropped,
    /// The node learns that its stream to the peer broke.
    Disconnected,
    /// The node opens, shuts down, closes or aborts a connection.
    ConnectionCall,
    /// The node handles an event of a connection, other than a message.
    Connection,
    /// The node sets a timer.
    TimerSet,
    /// A timer fires.
    TimerFired,
    /// A hosted program is woken without a message, as a test is when its client has finished.
    Woken,
    /// A sync starts.
    Sync,
    /// A sync completes.
    Durable,
    /// A sync fails.
    SyncFailed,
    /// The node learns of a failed sync.
    DiskError,
    /// The disk refuses a write, because it is full or has failed.
    WriteFailed,
    /// The node learns that a sync from `start_sync` has succeeded.
    Synced,
    /// The node called `Context::note`.
    #[default]
    Note,
    /// A thread of a hosted program stalls.
    Stall,
    /// The node wrote a log line.
    Log,
    /// The node delivers an item to its application.
    Delivered,
    /// A handler changed the node's status.
    Status,
    /// A handler changed the node's state.
    State,
    /// A client invokes an operation.
    Invoke,
    /// An operation ends with `ok`, `fail`, or `info` (unknown outcome).
    Ended,
    /// A fault starts, changes or ends.
    Fault,
    /// The run reaches a milestone.
    Milestone,
    /// A property is violated.
    Violation,
}

/// One line of `run --trace FILE`. `docs/reference/trace.md` describes the format.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct TraceLine {
    /// The event number, from 1. It is 0 before the first event.
    pub event: u64,
    /// The virtual time, in nanoseconds.
    pub time_ns: u64,
    /// The host or client, such as `n1` or `c1`. `None` for global events.
    #[serde(skip_serializing_if = "Option::is_none", with = "ByName")]
    pub host: Option<NodeId>,
    /// The type of the line.
    pub what: TraceKind,
    /// The kind of the message or fault, the name of the milestone or property, or the level of the
    /// log line.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    /// The other end of a message.
    #[serde(skip_serializing_if = "Option::is_none", with = "ByName")]
    pub peer: Option<NodeId>,
    /// For a TCP socket: the port of the host, and that of the peer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ports: Option<[u16; 2]>,
    /// The event that caused this one: it sent the message, set the timer or started the sync.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cause: Option<u64>,
    /// The details. For an operation, this is only its request or its result.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub text: String,
    /// For a boot: the incarnation of the host, from 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub incarnation: Option<u32>,
    /// For a power failure: the changes to files that it has lost.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lost: Option<Box<seedbed_sim::disk::LostChanges>>,
    /// The number of the message, from 1. It is unique in the run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub message: Option<u64>,
    /// For a duplicate: the number of the original.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub copy_of: Option<u64>,
    /// For a sent message, what the network did with it. For a dropped message, why it was dropped.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fate: Option<MessageFate>,
    /// For a sent reply: whether it accepts its request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub accepts: Option<bool>,
    /// The client operation, such as `c1#7`.
    #[serde(skip_serializing_if = "Option::is_none", with = "ByName")]
    pub operation: Option<OpId>,
    /// For a `status` line: the new status.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status: Option<Box<Status>>,
    /// For a `state` line: the differences from the host's previous recorded state.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub changed: Vec<Change>,
    /// For a fault: the affected hosts. Empty if it affects the whole network.
    #[serde(skip_serializing_if = "Vec::is_empty", with = "host_names")]
    pub hosts: Vec<NodeId>,
    /// The end and the origin of a fault. Only the fault's first line has this field.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub span: Option<Box<FaultInterval>>,
}

impl TraceLine {
    /// The kind of a [`TraceKind::Fault`].
    #[must_use]
    pub fn fault(&self) -> Option<FaultKind> {
        FaultKind::from_key(self.kind.as_deref().filter(|_| self.what == TraceKind::Fault)?)
    }

    /// The outcome of a [`TraceKind::Ended`].
    #[must_use]
    pub fn outcome(&self) -> Option<OutcomeKind> {
        let name = self.kind.as_deref().filter(|_| self.what == TraceKind::Ended)?;
        let outcomes = [OutcomeKind::Ok, OutcomeKind::Fail, OutcomeKind::Info];
        outcomes.into_iter().find(|outcome| outcome.name() == name)
    }
}

/// Stores an optional id as its name, such as `n1`.
type ByName = As<Option<DisplayFromStr>>;

/// Stores a list of hosts as their names.
mod host_names {
    use seedbed_sim::NodeId;
    use serde::{Deserialize, Deserializer, Serializer, de};

    pub(super) fn serialize<S: Serializer>(hosts: &[NodeId], to: S) -> Result<S::Ok, S::Error> {
        to.collect_seq(hosts.iter().map(NodeId::to_string))
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<NodeId>, D::Error> {
        let names = Vec::<String>::deserialize(from)?;
        names.iter().map(|name| name.parse().map_err(de::Error::custom)).collect()
    }
}

/// A changed field of a node's state. Values are texts for people.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// The field, such as `log.entries.3.term`.
    pub path: String,
    /// The old value. `None` if the field is new.
    pub before: Option<String>,
    /// The new value. `None` if the field is gone.
    pub after: Option<String>,
}

/// The end and the origin of a fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultInterval {
    /// The virtual time of its end. `None` if it was active when the run ended.
    pub until_ns: Option<u64>,
    /// The time at which it was meant to end. A heal may end it earlier.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub planned_until_ns: Option<u64>,
    /// Whether it is a partition that lets the packets of the other direction through.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_one_way: bool,
    /// The fault's position in the scenario. `None` for the final heal.
    pub source: Option<FaultSource>,
}

/// The part of a scenario that caused a fault.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultSource {
    /// The index in `faults`, `script` or `actions`.
    pub entry: usize,
    /// Whether the fault is a step of the script, or is nested in one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub in_script: bool,
    /// Whether the fault is an entry of `actions`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub in_actions: bool,
    /// For a `random` entry: the number of the fault, as used by `only`.
    pub draw: Option<u32>,
}
