//! The contents of messages in words, for traces and explanations.

use std::fmt::{self, Display, Formatter};

use seedbed_common::words;
use seedbed_sim::{Message, VecMap};

use super::{
    BrokerHeartbeat, ErrorCode, FetchRequest, FetchResult, KafkaMessage, Marker, ReadFrom, Reply,
    Request, Response,
};
use crate::kafka::controller::{CurrentLeader, Metadata};
use crate::kafka::messages::{Offset, describe_values};
use crate::kafka::record::{Partition, commit_or_abort};

/// A metadata message names at most this many partitions, and counts the others.
const PARTITIONS_SHOWN: usize = 4;

impl Display for KafkaMessage {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            KafkaMessage::Raft(_, message) => message.describe(f),
            KafkaMessage::BrokerHeartbeat(heartbeat) => write!(f, "{heartbeat}"),
            KafkaMessage::Metadata { changes, .. } => write_changes(f, changes),
            KafkaMessage::AlterPartition(change) => {
                write!(f, "{}, ISR {}", change.partition, words::bracketed(change.isr.keys()))
            }
            KafkaMessage::Fetch { partition, request } => write!(f, "{partition}, {request}"),
            KafkaMessage::FetchResponse { partition, result, .. } => {
                write!(f, "{partition}, {result}")
            }
            // The kind of a request to a coordinator already tells its partition.
            KafkaMessage::Request { partition, request, .. } if partition.is_internal() => {
                write!(f, "{request}")
            }
            KafkaMessage::Request { partition, request, .. } => write!(f, "{partition}, {request}"),
            KafkaMessage::Response(response) => write!(f, "{response}"),
            KafkaMessage::MetadataRequest | KafkaMessage::LogsClosed => Ok(()),
            KafkaMessage::MetadataResponse(leaders) => write_leaders(f, leaders),
            KafkaMessage::LogCleaned { partition, file_number } => {
                write!(f, "{partition}, file {file_number}")
            }
        }
    }
}

fn write_changes(f: &mut Formatter<'_>, changes: &Metadata) -> fmt::Result {
    for (partition, state) in changes.partitions.iter().take(PARTITIONS_SHOWN) {
        write!(f, "{partition} has {state}, ")?;
    }
    let hidden = changes.partitions.len().saturating_sub(PARTITIONS_SHOWN);
    if hidden > 0 {
        write!(f, "{}, ", words::count(hidden, "more partition", "more partitions"))?;
    }
    write!(f, "metadata offset {}", changes.offset)
}

fn write_leaders(f: &mut Formatter<'_>, leaders: &VecMap<Partition, CurrentLeader>) -> fmt::Result {
    let mut parts = Vec::new();
    for (partition, leader) in leaders.iter().take(PARTITIONS_SHOWN) {
        parts.push(format!("{} leads {partition}", leader.host));
    }
    let hidden = leaders.len().saturating_sub(PARTITIONS_SHOWN);
    if hidden > 0 {
        parts.push(words::count(hidden, "more partition", "more partitions").to_string());
    }
    f.write_str(&parts.join(", "))
}

impl Display for BrokerHeartbeat {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "broker epoch {}, metadata offset {}", self.broker_epoch, self.metadata_offset)?;
        if self.wants_shutdown {
            f.write_str(", wants to shut down")?;
        }
        for log in &self.logs {
            write!(f, ", {} ends at offset {}", log.partition, log.end)?;
        }
        Ok(())
    }
}

impl Display for FetchRequest {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "offset {}, leader epoch {}", self.offset, self.leader_epoch)?;
        if self.offset > 0 && self.last_fetched_epoch != self.leader_epoch {
            write!(f, ", last batch from epoch {}", self.last_fetched_epoch)?;
        }
        Ok(())
    }
}

impl Display for FetchResult {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            FetchResult::Batches { batches, high_watermark, .. } => {
                match &batches[..] {
                    [] => f.write_str("no records")?,
                    [only] => write!(f, "{only}")?,
                    [first, .., last] => {
                        write!(f, "offsets {} to {}", first.offset, last.end.saturating_sub(1))?;
                    }
                }
                write!(f, ", high watermark {high_watermark}")
            }
            FetchResult::DivergingEpoch { epoch: 0, .. } => f.write_str("logs diverge at offset 0"),
            FetchResult::DivergingEpoch { epoch, end, .. } => {
                write!(f, "logs diverge, epoch {epoch} ends at offset {end}")
            }
            FetchResult::Error(error) => write!(f, "{error}"),
        }
    }
}

impl Display for Request {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Request::Produce { producer, records, .. } => {
                f.write_str(&describe_values(records.iter().map(|record| record.value)))?;
                if let Some(stamp) = producer {
                    write!(f, ", producer epoch {}, sequence {}", stamp.epoch, stamp.sequence)?;
                }
                Ok(())
            }
            Request::ConsumerFetch(ReadFrom::Offset(offset) | ReadFrom::Position(Some(offset))) => {
                write!(f, "offset {offset}")
            }
            Request::ConsumerFetch(ReadFrom::Position(None)) => f.write_str("no committed offset"),
            Request::ConsumerFetch(ReadFrom::WholeLog) => f.write_str("whole log"),
            Request::InitProducerId => Ok(()),
            Request::AddPartitionsToTxn { epoch, partitions } => {
                let names = words::list(partitions.iter().copied().map(Partition::Topic));
                write!(f, "producer epoch {epoch}, {names}")
            }
            Request::EndTxn { epoch, commits } => {
                write!(f, "{}, producer epoch {epoch}", commit_or_abort(*commits))
            }
            Request::WriteTxnMarkers(Marker { producer, epoch, commits }) => {
                write!(f, "{} for {producer}, producer epoch {epoch}", commit_or_abort(*commits))
            }
            Request::JoinGroup { previous } => write!(f, "after generation {previous}"),
            Request::Heartbeat { generation } => write!(f, "generation {generation}"),
            Request::OffsetCommit { generation, offsets } => {
                match generation {
                    Some(generation) => write!(f, "generation {generation}")?,
                    None => f.write_str("outside the group")?,
                }
                write_offsets(f, offsets)
            }
            Request::OffsetFetch { partition } => write!(f, "{}", Partition::Topic(*partition)),
        }
    }
}

fn write_offsets(f: &mut Formatter<'_>, offsets: &VecMap<u32, Offset>) -> fmt::Result {
    for (partition, offset) in offsets {
        write!(f, ", {} at offset {offset}", Partition::Topic(*partition))?;
    }
    Ok(())
}

impl Display for Response {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let partition = self.partition;
        match &self.result {
            Ok(Reply::Done) => write!(f, "{partition}, done"),
            Ok(Reply::Produced { offset, .. }) => {
                write!(f, "{partition}, stored at offset {offset}")
            }
            Ok(Reply::Fetched(fetched)) => write!(f, "{fetched}"),
            Ok(Reply::Epoch(epoch)) => write!(f, "producer epoch {epoch}"),
            Ok(Reply::Joined { generation, offsets }) => {
                write!(f, "{generation}")?;
                write_offsets(f, offsets)
            }
            Ok(Reply::Offset(offset)) => write!(f, "committed offset {}", words::or_none(*offset)),
            Err(error @ (ErrorCode::NotLeaderOrFollower | ErrorCode::NotCoordinator)) => {
                let leader = self.current_leader.map(|leader| leader.host);
                write!(f, "{partition}, {error}, leader {}", words::or_none(leader))
            }
            Err(error) => write!(f, "{partition}, {error}"),
        }
    }
}

impl Display for ErrorCode {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            ErrorCode::NotLeaderOrFollower => "not the leader",
            ErrorCode::FencedLeaderEpoch => "fenced leader epoch",
            ErrorCode::UnknownLeaderEpoch => "unknown leader epoch",
            ErrorCode::NotEnoughReplicas => "not enough replicas",
            ErrorCode::NotEnoughReplicasAfterAppend => "not enough replicas after append",
            ErrorCode::OffsetNotAvailable => "offset not available",
            ErrorCode::OffsetOutOfRange => "offset out of range",
            ErrorCode::RequestTimedOut => "request timed out",
            ErrorCode::OutOfOrderSequenceNumber => "out-of-order sequence number",
            ErrorCode::DuplicateSequenceNumber => "duplicate sequence number",
            ErrorCode::InvalidProducerEpoch => "invalid producer epoch",
            ErrorCode::ProducerFenced => "producer fenced",
            ErrorCode::ConcurrentTransactions => "concurrent transactions",
            ErrorCode::InvalidTxnState => "invalid transaction state",
            ErrorCode::NotCoordinator => "not the coordinator",
            ErrorCode::RebalanceInProgress => "rebalance in progress",
            ErrorCode::IllegalGeneration => "illegal generation",
            ErrorCode::UnknownMemberId => "unknown member",
        })
    }
}
