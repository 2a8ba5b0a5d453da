//! The messages between hosts, and the records in logs.

use std::fmt;

use seedbed_raft as raft;
use seedbed_raft::multi::GroupId;
use seedbed_sim::{Message, NodeId, VecMap, VecSet, codec};
use serde::{Deserialize, Serialize};

use crate::controller::{IsrChange, LogReport, Metadata};
use crate::messages::{Fetched, Offset, ProducerRecord};

/// The epoch of a leader, a broker or a producer.
pub type Epoch = u32;

/// A partition of the topic, or the only partition of an internal topic.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Partition {
    Topic(u32),
    #[default]
    ConsumerOffsets,
    TransactionState,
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

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ProducerId {
    /// A host and its incarnation.
    Idempotent(NodeId, u32),
    /// The host is the `transactional.id`, so the producer keeps its id across restarts.
    Transactional(NodeId),
}

/// The position of a batch among those of its producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProducerStamp {
    pub id: ProducerId,
    pub epoch: Epoch,
    pub sequence: u32,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Batch {
    pub offset: Offset,
    /// The offset after the batch. It stays when the cleaner removes records.
    pub end: Offset,
    pub leader_epoch: Epoch,
    /// The leader's wall clock at the append, in nanoseconds.
    pub timestamp: i64,
    pub producer: Option<ProducerStamp>,
    pub records: Vec<(Offset, Payload)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Payload {
    Message(ProducerRecord),
    /// Ends the producer's open transaction in this partition.
    Marker {
        commits: bool,
    },
    Generation(Generation),
    /// A committed offset. Consumers outside the group have no generation.
    Commit {
        generation: Option<u32>,
        partition: u32,
        offset: Offset,
    },
    Transaction(NodeId, TransactionState),
}

/// The members of the consumer group between two rebalances.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Generation {
    pub number: u32,
    pub members: Vec<NodeId>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TransactionState {
    pub epoch: Epoch,
    pub phase: TransactionPhase,
    pub partitions: VecSet<u32>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum TransactionPhase {
    #[default]
    Empty,
    Ongoing,
    /// The outcome is decided, but markers may be missing.
    Prepare {
        commits: bool,
    },
    Complete {
        commits: bool,
    },
}

/// Kafka's error codes. `NotEnoughReplicas` is `NOT_ENOUGH_REPLICAS`, and so on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ErrorCode {
    NotLeaderOrFollower,
    FencedLeaderEpoch,
    UnknownLeaderEpoch,
    NotEnoughReplicas,
    NotEnoughReplicasAfterAppend,
    OffsetNotAvailable,
    RequestTimedOut,
    OutOfOrderSequenceNumber,
    DuplicateSequenceNumber,
    InvalidProducerEpoch,
    ProducerFenced,
    ConcurrentTransactions,
    InvalidTxnState,
    NotCoordinator,
    RebalanceInProgress,
    IllegalGeneration,
    UnknownMemberId,
}

/// The messages of Kafka.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
#[message(size = size_with_values)]
pub enum KafkaMessage {
    Raft(GroupId, #[message(embedded = "raft")] raft::Message),
    /// The first heartbeat of a broker epoch is its registration.
    BrokerHeartbeat {
        broker_epoch: Epoch,
        is_clean: bool,
        metadata_offset: u64,
        logs: Vec<LogReport>,
    },
    /// All brokers, and the partitions that have changed since the given metadata offset.
    Metadata(u64, Metadata),
    AlterPartition(IsrChange),
    Fetch(Partition, FetchRequest),
    FetchResponse(Partition, u64, FetchResult),
    Request {
        id: u64,
        partition: Partition,
        #[message(flatten)]
        request: Request,
    },
    Response {
        id: u64,
        partition: Partition,
        current_leader: Option<NodeId>,
        result: Result<Reply, ErrorCode>,
    },
    /// From a broker to itself: the cleaned log with this number is durable.
    LogCleaned(Partition, u32),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FetchRequest {
    /// Grows with every fetch of the follower, even across restarts.
    pub id: u64,
    pub broker_epoch: Epoch,
    pub leader_epoch: Epoch,
    pub offset: Offset,
    pub last_fetched_epoch: Epoch,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum FetchResult {
    Batches { batches: Vec<Batch>, high_watermark: Offset, log_start: Offset },
    DivergingEpoch { epoch: Epoch, end: Offset, high_watermark: Offset },
    Error(ErrorCode),
}

/// A request to the leader of a partition.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub enum Request {
    Produce {
        waits_for_isr: bool,
        producer: Option<ProducerStamp>,
        records: Vec<ProducerRecord>,
    },
    /// Without an offset, reads the whole log once all of it is stable.
    ConsumerFetch(Option<Offset>),
    InitProducerId,
    AddPartitionsToTxn(Epoch, VecSet<u32>),
    EndTxn {
        epoch: Epoch,
        commits: bool,
    },
    WriteTxnMarkers {
        producer: NodeId,
        epoch: Epoch,
        commits: bool,
    },
    JoinGroup {
        previous: u32,
    },
    Heartbeat {
        generation: u32,
    },
    OffsetCommit {
        generation: Option<u32>,
        offsets: VecMap<u32, Offset>,
    },
    OffsetFetch(u32),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Reply {
    Done,
    Produced {
        offset: Offset,
        count: u32,
    },
    Fetched(Fetched),
    /// The producer's epoch from now on.
    Epoch(Epoch),
    /// The generation, and the group's committed offsets.
    Joined(Generation, VecMap<u32, Offset>),
    Offset(Option<Offset>),
}

/// Adds the bytes that [`ProducerRecord::size`] stands for.
fn size_with_values(message: &KafkaMessage) -> u64 {
    let mut size = codec::size_of(message);
    match message {
        KafkaMessage::Request { request: Request::Produce { records, .. }, .. } => {
            records.iter().for_each(|record| size += u64::from(record.size));
        }
        KafkaMessage::FetchResponse(_, _, FetchResult::Batches { batches, .. }) => {
            for (_, payload) in batches.iter().flat_map(|batch| &batch.records) {
                size += if let Payload::Message(record) = payload { record.size.into() } else { 0 };
            }
        }
        _ => {}
    }
    size
}
