//! The messages of Spanner.
//!
//! A read-write transaction over two groups, without the Raft messages behind each log entry:
//!
//! ```text
//! session                  leader of group 0          leader of group 1
//!                          (coordinator)              (participant)
//!    |-- read ---------------------------------------------->|  takes read locks
//!    |<- versions -------------------------------------------|
//!    |-- prepare --------------->|  takes write locks        |
//!    |-- prepare ------------------------------------------->|  takes write locks, logs `Prepare`
//!    |                           |<- vote -------------------|
//!    |                           |  logs `Decide`            |
//!    |                           |  commit wait              |
//!    |<- ended ------------------|-- outcome --------------->|  logs `Decide`
//! ```

use std::fmt;

use seedbed_common::words::bracketed;
use seedbed_raft as raft;
use seedbed_services::kv::Text;
use seedbed_sim::{Message, VecSet};
use serde::{Deserialize, Serialize};

use super::true_time::describe_timestamp;
use crate::multi_raft::{Envelope, GroupId};
use crate::sharding::transaction::{ReadSet, Share, Timestamp, TxAddress, TxId, describe_values};

/// The messages of Spanner.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
#[message(display)]
pub enum SpannerMessage {
    /// A message between two replicas of a group.
    Raft(GroupId, #[message(embedded = "raft")] raft::Message),
    /// A request to a group. A follower forwards it to its leader once.
    ToGroup(#[message(flatten)] Envelope<TxAddress, GroupRequest>),
    /// To a session: the reply to a read.
    Versions {
        /// The group that answers.
        group: GroupId,
        /// The transaction that has asked.
        tx: TxId,
        /// The timestamp of a snapshot read. `None` for a read with locks.
        read_timestamp: Option<Timestamp>,
        /// The version of each key.
        versions: ReadSet,
    },
    /// To a session: a group refuses a read, because it has aborted the transaction.
    Wounded(TxId),
    /// To a session: asks whether it still needs its idle locks. If not, it answers with `release`.
    /// This replaces the keepalive messages of section 4.2.1.
    LockProbe {
        /// The group that holds the locks.
        group: GroupId,
        /// The idle transaction.
        tx: TxId,
    },
    /// To a session: the coordinator's decision.
    TransactionResult {
        /// The coordinator.
        group: GroupId,
        /// The transaction that has ended.
        tx: TxId,
        /// Whether it has committed.
        decision: Decision,
    },
}

/// A request to a group, on behalf of a transaction.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub enum GroupRequest {
    /// From a session: takes read locks, and reads the latest versions.
    Read { keys: VecSet<Text> },
    /// From a session: reads the versions at a timestamp, without locks.
    SnapshotRead { keys: VecSet<Text>, read_timestamp: Timestamp },
    /// From a replica that cannot yet serve a snapshot read: asks the leader to log a timestamp.
    Advance { timestamp: Timestamp },
    /// From a session that has given up the transaction. This has no effect on a prepared one.
    Release,
    /// From a session to every group of the transaction: starts two-phase commit.
    Prepare(Share),
    /// From a participant to the coordinator.
    Vote { voter: GroupId, vote: Vote },
    /// From the coordinator to a participant.
    Outcome(Decision),
}

/// A participant's answer in the first phase of two-phase commit.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub enum Vote {
    /// The participant asks the coordinator to abort.
    Abort,
    /// The participant has logged its share with this prepare timestamp, and can commit.
    Prepared(Timestamp),
}

/// The end of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Decision {
    /// All groups apply their writes with this commit timestamp.
    Commit(Timestamp),
    /// All groups discard their writes.
    Abort,
}

impl Decision {
    pub(super) fn commit_timestamp(self) -> Option<Timestamp> {
        match self {
            Decision::Commit(timestamp) => Some(timestamp),
            Decision::Abort => None,
        }
    }
}

impl GroupRequest {
    /// Addresses this request of `tx` to `group`.
    pub(super) fn into_message(self, group: GroupId, tx: TxId) -> SpannerMessage {
        SpannerMessage::ToGroup(Envelope::new(TxAddress { group, tx }, self))
    }

    /// Writes the content of the request, after its address.
    fn write_content(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            GroupRequest::Read { keys } => write!(f, ", keys {}", bracketed(keys)),
            GroupRequest::SnapshotRead { keys, read_timestamp } => {
                write!(f, ", keys {} at {}", bracketed(keys), describe_timestamp(*read_timestamp))
            }
            GroupRequest::Advance { timestamp } => {
                write!(f, ", timestamp {}", describe_timestamp(*timestamp))
            }
            GroupRequest::Release => Ok(()),
            GroupRequest::Prepare(share) => write!(f, ", {share}"),
            GroupRequest::Vote { voter, vote: Vote::Abort } => {
                write!(f, ", group {voter} asks to abort")
            }
            GroupRequest::Vote { voter, vote: Vote::Prepared(timestamp) } => {
                write!(f, ", group {voter} has prepared at {}", describe_timestamp(*timestamp))
            }
            GroupRequest::Outcome(decision) => write!(f, ", {decision}"),
        }
    }
}

impl fmt::Display for SpannerMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SpannerMessage::Raft(group, message) => {
                write!(f, "group {group}, ")?;
                message.describe(f)
            }
            SpannerMessage::ToGroup(envelope) => {
                write!(f, "{}", envelope.address)?;
                envelope.request.write_content(f)
            }
            SpannerMessage::Versions { group, tx, read_timestamp, versions } => {
                write!(f, "{tx}, from group {group}, {}", describe_values(versions))?;
                if let Some(timestamp) = read_timestamp {
                    write!(f, " at {}", describe_timestamp(*timestamp))?;
                }
                Ok(())
            }
            SpannerMessage::Wounded(tx) => write!(f, "{tx}"),
            SpannerMessage::LockProbe { group, tx } => write!(f, "{tx}, from group {group}"),
            SpannerMessage::TransactionResult { group, tx, decision } => {
                write!(f, "{tx}, from group {group}, {decision}")
            }
        }
    }
}

impl fmt::Display for Decision {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Decision::Commit(timestamp) => {
                write!(f, "commit at {}", describe_timestamp(*timestamp))
            }
            Decision::Abort => f.write_str("abort"),
        }
    }
}
