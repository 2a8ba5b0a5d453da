//! The messages between hosts.

mod display;

use seedbed_raft as raft;
use seedbed_sim::{Message, NodeId, VecMap, VecSet, codec};
use serde::{Deserialize, Serialize};

use crate::kafka::controller::{CurrentLeader, IsrChange, LogReport, Metadata};
use crate::kafka::messages::{Fetched, Offset, ProducerRecord};
use crate::kafka::record::{Batch, Epoch, Generation, Partition, ProducerStamp};
use crate::multi_raft::GroupId;

/// The messages of Kafka.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
#[message(size = size_with_values, display)]
pub enum KafkaMessage {
    /// Between controllers.
    Raft(GroupId, #[message(embedded = "raft")] raft::Message),
    /// From a broker to the controllers.
    BrokerHeartbeat(BrokerHeartbeat),
    /// From the active controller to a broker. `changes` has all brokers, but only the partitions
    /// that have changed after the metadata offset `since`.
    Metadata { since: u64, changes: Metadata },
    /// From a leader to the controllers: proposes a new set of in-sync replicas (ISR).
    AlterPartition(IsrChange),
    /// From a follower to its leader. Followers pull; a leader never sends records unasked.
    Fetch { partition: Partition, request: FetchRequest },
    /// The answer to the fetch with this `id`.
    FetchResponse { partition: Partition, id: u64, result: FetchResult },
    /// From a client or a transaction coordinator to the leader of a partition.
    Request {
        /// The correlation id. Each attempt has its own.
        id: u64,
        partition: Partition,
        /// The epoch of the leader that the sender expects.
        leader_epoch: Epoch,
        #[message(flatten)]
        request: Request,
    },
    /// The answer to a request.
    Response(Response),
    /// From a client to any broker: asks for the leaders.
    MetadataRequest,
    /// The leaders that a broker knows.
    MetadataResponse(VecMap<Partition, CurrentLeader>),
    /// From a broker to itself, after a sync: the cleaned file with this number is durable.
    LogCleaned { partition: Partition, file_number: u32 },
    /// From a stopping broker to itself, after a sync: all its logs are durable.
    LogsClosed,
}

/// It keeps a broker's session alive. The first one of a broker epoch is the registration.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct BrokerHeartbeat {
    /// Rises with each restart of the broker.
    pub broker_epoch: Epoch,
    /// Whether the broker's logs have lost nothing in the last shutdown.
    pub is_clean: bool,
    /// Whether the broker asks the controller to move its leaderships, so that it can stop.
    pub wants_shutdown: bool,
    /// The version of the metadata that the broker has.
    pub metadata_offset: u64,
    /// The broker's logs of the partitions that have no safe candidate for leader.
    pub logs: Vec<LogReport>,
}

/// A follower's request for records. It also acknowledges all records below `offset`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FetchRequest {
    /// Grows with every fetch of the follower, even across restarts.
    pub id: u64,
    pub broker_epoch: Epoch,
    /// The epoch of the leader that the follower expects.
    pub leader_epoch: Epoch,
    /// The end of the follower's log.
    pub offset: Offset,
    /// The leader epoch of the follower's last batch, like Raft's `prevLogTerm`.
    pub last_fetched_epoch: Epoch,
}

/// The leader's answer to a fetch.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum FetchResult {
    /// The batches that follow the follower's log.
    Batches { batches: Vec<Batch>, high_watermark: Offset, log_start: Offset },
    /// The follower has records that the leader lacks. `epoch` is the leader's last epoch up to
    /// `last_fetched_epoch`, and `end` is the offset at which it ends in the leader's log.
    /// Kafka sends the high watermark here too, but the follower must ignore it.
    DivergingEpoch { epoch: Epoch, end: Offset, high_watermark: Offset },
    /// The two brokers disagree on the leader or its epoch.
    Error(ErrorCode),
}

/// A request to the leader of a partition.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
#[message(display)]
pub enum Request {
    /// Appends a batch. `waits_for_isr` stands for `acks: all`.
    Produce { waits_for_isr: bool, producer: Option<ProducerStamp>, records: Vec<ProducerRecord> },
    /// Reads committed records.
    ConsumerFetch(ReadFrom),
    /// To the transaction coordinator: asks for a new epoch, which fences all earlier ones.
    InitProducerId,
    /// To the transaction coordinator: begins a transaction that writes to these partitions.
    AddPartitionsToTxn { epoch: Epoch, partitions: VecSet<u32> },
    /// To the transaction coordinator: commits or aborts the ongoing transaction.
    EndTxn { epoch: Epoch, commits: bool },
    /// From the transaction coordinator to each partition of a decided transaction.
    WriteTxnMarkers(Marker),
    /// To the group coordinator: asks for a place in a generation after `previous`.
    JoinGroup { previous: u32 },
    /// To the group coordinator: keeps a member's session alive.
    Heartbeat { generation: u32 },
    /// To the group coordinator: stores the next offset to read, by partition. Consumers outside
    /// the group have no generation.
    OffsetCommit { generation: Option<u32>, offsets: VecMap<u32, Offset> },
    /// To the group coordinator: asks for an offset that was stored outside the group.
    OffsetFetch { partition: u32 },
}

/// The place at which a consumer's fetch begins.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub enum ReadFrom {
    /// This offset, or the start of the log if retention has passed it.
    Offset(Offset),
    /// The position of a member of the group. `auto_offset_reset` replaces one that is missing or
    /// outside the log.
    Position(Option<Offset>),
    /// Reads the whole log, once all records are committed and no transaction is open.
    WholeLog,
}

/// The outcome of a producer's transaction.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Marker {
    pub producer: NodeId,
    pub epoch: Epoch,
    pub commits: bool,
}

/// The answer to a [`Request`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Response {
    /// The correlation id of the request.
    pub id: u64,
    pub partition: Partition,
    /// The leader that the responding broker knows (KIP-951).
    pub current_leader: Option<CurrentLeader>,
    pub result: Result<Reply, ErrorCode>,
}

/// The result of a successful [`Request`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Reply {
    Done,
    /// The batch's records have consecutive offsets, starting at `offset`.
    Produced {
        offset: Offset,
        count: u32,
    },
    Fetched(Fetched),
    /// The transactional producer's epoch from now on.
    Epoch(Epoch),
    /// The new generation, and the group's committed offsets by partition.
    Joined {
        generation: Generation,
        offsets: VecMap<u32, Offset>,
    },
    Offset(Option<Offset>),
}

/// Kafka's error codes. `NotEnoughReplicas` is `NOT_ENOUGH_REPLICAS`, and so on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ErrorCode {
    /// The broker does not lead the partition, or has stepped down while the request waited.
    NotLeaderOrFollower,
    /// The sender's leader epoch is older than the leader's.
    FencedLeaderEpoch,
    /// The sender's leader epoch is newer than the leader's.
    UnknownLeaderEpoch,
    /// The ISR is below its minimum, and the leader has not appended the batch.
    NotEnoughReplicas,
    /// The ISR is below its minimum, but the batch may be in the log.
    NotEnoughReplicasAfterAppend,
    /// The leader does not yet know where the readable log ends.
    OffsetNotAvailable,
    /// The member has no position within the log, and `auto_offset_reset` is `none`.
    OffsetOutOfRange,
    /// The client has given up.
    RequestTimedOut,
    /// An earlier batch of the producer is missing.
    OutOfOrderSequenceNumber,
    /// The log has the batch, but the leader no longer remembers its offset.
    DuplicateSequenceNumber,
    /// The partition has seen a later epoch of the producer.
    InvalidProducerEpoch,
    /// The transaction coordinator has another epoch for the producer.
    ProducerFenced,
    /// The producer's previous transaction still lacks markers.
    ConcurrentTransactions,
    /// The producer has no transaction that can end in this way.
    InvalidTxnState,
    /// The broker does not lead the internal partition.
    NotCoordinator,
    /// The group waits for its members to join again.
    RebalanceInProgress,
    /// The member's generation is not the current one.
    IllegalGeneration,
    /// The member's session has expired.
    UnknownMemberId,
}

/// The encoded size, plus the bytes that [`ProducerRecord::size`] stands for.
fn size_with_values(message: &KafkaMessage) -> u64 {
    let mut size = codec::size_of(message);
    match message {
        KafkaMessage::Request { request: Request::Produce { records, .. }, .. } => {
            for record in records {
                size += u64::from(record.size);
            }
        }
        KafkaMessage::FetchResponse { result: FetchResult::Batches { batches, .. }, .. } => {
            size += batches.iter().map(Batch::value_bytes).sum::<u64>();
        }
        _ => {}
    }
    size
}
