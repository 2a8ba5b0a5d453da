//! The `messages` service: partitioned logs, as in Maelstrom's `kafka`.
//!
//! Each message gets an offset in its partition. Offsets may have gaps. A poll returns only
//! committed messages, and may end early. After heal, every client reads all partitions.

mod checks;
mod display;
mod history;
mod load;
mod measures;

use std::time::Duration;

use seedbed_common::{CheckKind, HistoryMeasure, TestableService, WorkloadKind, service};
use seedbed_sim::{NodeId, Target};
use serde::{Deserialize, Serialize};

pub(crate) use display::describe_values;

service! {
    /// The `messages` service.
    pub Messages = "messages": MessagesOp => MessagesRet, display
}

/// A position in a partition, from 0.
pub type Offset = u64;

/// A message, such as `{"partition": 1, "value": 7}`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ProducerRecord {
    /// The partition, from 0.
    pub partition: u32,
    /// Compaction keeps only the last message with each key, and all messages without a key.
    pub key: Option<u32>,
    /// The checks assume that it is unique.
    pub value: u64,
    /// The number of further bytes that the message takes on its way to the replicas.
    pub size: u32,
}

/// A client operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MessagesOp {
    /// Send the messages in this order, without waiting in between.
    Send(Vec<ProducerRecord>),
    /// Send the messages in a transaction, and commit it.
    Transact(Vec<ProducerRecord>),
    /// Send the messages in a transaction, and abort it.
    Abort(Vec<ProducerRecord>),
    /// Read a partition from an offset.
    Poll(u32, Offset),
    /// Read the next messages as a member of the consumer group. Each host is one member.
    Consume,
    /// Store an offset for a partition, outside the consumer group.
    CommitOffset(u32, Offset),
    /// Return the offset that was last stored for a partition.
    CommittedOffset(u32),
    /// Read all partitions to their ends. Waits for open transactions.
    ReadAll,
}

/// A contiguous part of a partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Fetched {
    /// The partition.
    pub partition: u32,
    /// The requested offset, or the start of the log if retention has passed it. For `Consume`, it
    /// may also be the offset to which the consumer was reset.
    pub from: Offset,
    /// The offset for the next poll.
    pub next: Offset,
    /// The offsets and values.
    pub records: Vec<(Offset, u64)>,
    /// How long the log promises to keep a message. Only the checks read it, in the result of
    /// `ReadAll`. Without it, they accept the loss of any message below `from`.
    #[serde(skip)]
    pub retention: Option<Duration>,
}

/// The result of an operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MessagesRet {
    /// The offset of each message. Empty if the producer does not wait for acknowledgements.
    Offsets(Vec<Offset>),
    /// The result of `Poll` or `ReadAll`, by partition.
    Records(Vec<Fetched>),
    /// The result of `Consume`. A member without partitions reads nothing.
    Consumed(Option<Fetched>),
    /// The result of `CommittedOffset`.
    Committed(Option<Offset>),
    /// The result of `Abort` and `CommitOffset`.
    Done,
}

impl MessagesOp {
    /// The messages that the operation sends.
    pub fn records(&self) -> &[ProducerRecord] {
        match self {
            Self::Send(records) | Self::Transact(records) | Self::Abort(records) => records,
            _ => &[],
        }
    }

    /// The highest partition that the operation names, or 0.
    pub fn highest_partition(&self) -> u32 {
        match *self {
            Self::Poll(partition, _)
            | Self::CommitOffset(partition, _)
            | Self::CommittedOffset(partition) => partition,
            _ => self.records().iter().map(|record| record.partition).max().unwrap_or(0),
        }
    }
}

impl MessagesRet {
    /// The parts of partitions that the operation has read.
    pub fn fetched(&self) -> &[Fetched] {
        match self {
            MessagesRet::Records(parts) => parts,
            MessagesRet::Consumed(part) => part.as_slice(),
            _ => &[],
        }
    }
}

impl TestableService for Messages {
    const ABOUT: &'static str = "partitioned logs of messages";
    const IS_READ: Option<fn(&Self::Op) -> bool> = Some(|op| {
        matches!(op, MessagesOp::Poll(..) | MessagesOp::Consume | MessagesOp::CommittedOffset(_))
    });
    const EXAMPLES: &'static [&'static str] = &[r#"send [{"value": #}]"#, "poll 0 0"];

    fn workloads() -> Vec<WorkloadKind<Self>> {
        load::workloads()
    }

    fn final_operations(_: &[NodeId]) -> Vec<(MessagesOp, Target)> {
        vec![(MessagesOp::ReadAll, Target::Any)]
    }

    fn is_observation(_: &MessagesOp, ret: &MessagesRet) -> bool {
        !ret.fetched().is_empty()
    }

    fn checks() -> Vec<CheckKind<Self>> {
        checks::all()
    }

    fn history_measures() -> Vec<HistoryMeasure<Self>> {
        measures::all()
    }
}
