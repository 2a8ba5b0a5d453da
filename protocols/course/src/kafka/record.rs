//! Partitions, and the batches and records in their logs.
//!
//! The code uses these terms throughout:
//!
//! | term | meaning |
//! |---|---|
//! | partition | One replicated log. The *topic* is the set of partitions that clients write to. |
//! | broker | A server that stores replicas of partitions. |
//! | controller | The Raft group that decides the leader and the ISR of each partition. |
//! | offset | The index of a record in its partition, from 0. |
//! | ISR | The *in-sync replicas*. A record is committed when all of them have it. |
//! | high watermark | The offset below which a partition's records are committed. |
//! | coordinator | A broker that keeps the state of transactions or of the consumer group. |
//! | marker | A record that ends a transaction in one partition, with a commit or an abort. |
//!
//! *Commit* has three meanings. A record commits when the high watermark passes it. A transaction
//! commits when its coordinator decides so. A consumer commits an offset by storing its position.

use std::fmt;

use seedbed_common::words;
use seedbed_sim::{NodeId, VecSet};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::kafka::messages::{Offset, ProducerRecord};

/// A number that rises whenever its owner is replaced, like a term of Raft. Leaders, brokers and
/// producers each have one. A receiver *fences* a sender by rejecting its older epoch.
pub type Epoch = u32;

/// A partition of the topic, or the only partition of an internal topic.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(remote = "Self")]
pub enum Partition {
    /// It holds the clients' messages.
    Topic(u32),
    /// Its leader is the group coordinator.
    #[default]
    ConsumerOffsets,
    /// Its leader is the transaction coordinator.
    TransactionState,
}

impl Partition {
    /// Whether a coordinator keeps its state in this partition.
    pub fn is_internal(self) -> bool {
        !matches!(self, Partition::Topic(_))
    }
}

impl fmt::Display for Partition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Partition::Topic(number) => write!(f, "topic-{number}"),
            Partition::ConsumerOffsets => f.write_str("__consumer_offsets-0"),
            Partition::TransactionState => f.write_str("__transaction_state-0"),
        }
    }
}

/// States show a partition by its name. The wire and the disk use the derived encoding, which
/// `remote = "Self"` turns into plain functions.
impl Serialize for Partition {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            return serializer.collect_str(self);
        }
        Partition::serialize(self, serializer)
    }
}

impl<'de> Deserialize<'de> for Partition {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Partition::deserialize(deserializer)
    }
}

/// The identity of a producer whose batches have sequence numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ProducerId {
    /// It gets a new id with each restart, so it can start its sequence numbers at 0 again.
    Idempotent { host: NodeId, incarnation: u32 },
    /// It keeps its id across restarts, so that a new instance can fence the old one. The host
    /// stands for the name that Kafka's users configure as `transactional.id`.
    Transactional(NodeId),
}

impl fmt::Display for ProducerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ProducerId::Idempotent { host, incarnation } => {
                write!(f, "producer {host}.{incarnation}")
            }
            ProducerId::Transactional(host) => write!(f, "transactional producer {host}"),
        }
    }
}

/// The position of a batch among those that its producer sends to one partition (KIP-98).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProducerStamp {
    pub id: ProducerId,
    pub epoch: Epoch,
    /// Counts the batches of the epoch, from 0.
    pub sequence: u32,
}

/// The unit of appending and replication, like an entry of Raft's log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Batch {
    /// The offset of the first record. It stays when the cleaner removes records.
    pub offset: Offset,
    /// The offset after the last record. It stays when the cleaner removes records.
    pub end: Offset,
    /// The epoch of the leader that appended the batch (KIP-101).
    pub leader_epoch: Epoch,
    /// The leader's wall clock at the append, in nanoseconds.
    pub timestamp: i64,
    /// Only idempotent and transactional producers stamp their batches. A marker has the stamp of
    /// the producer whose transaction it ends.
    pub producer: Option<ProducerStamp>,
    pub records: Vec<Record>,
}

impl Batch {
    /// The bytes that the [`ProducerRecord::size`] of its messages stands for.
    pub fn value_bytes(&self) -> u64 {
        let mut bytes = 0;
        for record in &self.records {
            if let Payload::Message(message) = record.payload {
                bytes += u64::from(message.size);
            }
        }
        bytes
    }

    /// Whether the batch ends a transaction.
    pub fn is_marker(&self) -> bool {
        matches!(self.records[..], [Record { payload: Payload::Marker { .. }, .. }])
    }

    /// Whether the batch ends a transaction with a commit.
    pub fn is_commit_marker(&self) -> bool {
        matches!(self.records[..], [Record { payload: Payload::Marker { commits: true }, .. }])
    }
}

impl fmt::Display for Batch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "offset {} of epoch {}: ", self.offset, self.leader_epoch)?;
        match &self.records[..] {
            [only] => write!(f, "{}", only.payload),
            records => f.write_str(&words::count(records.len(), "record", "records")),
        }
    }
}

/// A payload at its place in the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    pub offset: Offset,
    pub payload: Payload,
}

/// The content of a record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Payload {
    /// In the topic: a client's message.
    Message(ProducerRecord),
    /// In the topic: the end of the producer's open transaction in this partition.
    Marker { commits: bool },
    /// In `__consumer_offsets`: the members of the consumer group after a change.
    Generation(Generation),
    /// In `__consumer_offsets`: the offset at which a consumer of the partition continues.
    /// Consumers outside the group have no generation.
    ConsumerOffset { generation: Option<u32>, partition: u32, offset: Offset },
    /// In `__transaction_state`: a step of a producer's transaction.
    Transaction { producer: NodeId, state: TransactionState },
}

impl fmt::Display for Payload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Payload::Message(message) => write!(f, "value {}", message.value),
            Payload::Marker { commits } => write!(f, "{} marker", commit_or_abort(*commits)),
            Payload::Generation(generation) => write!(f, "{generation}"),
            Payload::ConsumerOffset { partition, offset, .. } => {
                write!(f, "consumers of {} are at offset {offset}", Partition::Topic(*partition))
            }
            Payload::Transaction { producer, state } => {
                write!(f, "transaction of {producer} in epoch {} is {}", state.epoch, state.phase)
            }
        }
    }
}

/// The members of the consumer group between two *rebalances*. A rebalance divides the partitions
/// among the members again, after one has joined or left.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Generation {
    pub number: u32,
    pub members: Vec<NodeId>,
}

impl fmt::Display for Generation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "generation {} with {}", self.number, words::bracketed(&self.members))
    }
}

/// The coordinator's knowledge of one transactional producer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TransactionState {
    /// The only epoch in which the producer may act.
    pub epoch: Epoch,
    pub phase: TransactionPhase,
    /// The partitions that need a marker.
    pub partitions: VecSet<u32>,
}

/// A transaction goes from `Ongoing` through `Prepare` to `Complete`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum TransactionPhase {
    /// The producer has not begun a transaction since its InitProducerId.
    #[default]
    Empty,
    /// The producer may write to its partitions.
    Ongoing,
    /// The outcome is decided, but markers may be missing.
    Prepare { commits: bool },
    /// All partitions have their marker.
    Complete { commits: bool },
}

impl fmt::Display for TransactionPhase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            TransactionPhase::Empty => f.write_str("empty"),
            TransactionPhase::Ongoing => f.write_str("ongoing"),
            TransactionPhase::Prepare { commits } => {
                write!(f, "prepared to {}", commit_or_abort(commits))
            }
            TransactionPhase::Complete { commits: true } => f.write_str("committed"),
            TransactionPhase::Complete { commits: false } => f.write_str("aborted"),
        }
    }
}

/// The outcome of a transaction as a word.
pub fn commit_or_abort(commits: bool) -> &'static str {
    if commits { "commit" } else { "abort" }
}
