//! The messages of Spanner, and the values that they carry.

use seedbed_common::services::kv::Text;
use seedbed_raft as raft;
use seedbed_raft::multi::{Envelope, GroupId};
use seedbed_sim::{Message, VecMap, VecSet};
use serde::{Deserialize, Serialize};

pub(super) use crate::transaction::{KeyVersion, Share, Timestamp, TxAddress, TxId};

/// The commit timestamp of a transaction, or its abort.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Decision {
    Commit(Timestamp),
    Abort,
}

/// The messages of Spanner.
#[expect(missing_docs)]
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub enum SpannerMessage {
    Raft(GroupId, #[message(embedded = "raft")] raft::Message),
    /// A request to a group. A follower forwards it to its leader once.
    ToGroup(#[message(flatten)] Envelope<TxAddress, GroupRequest>),
    /// The reply to a read. `at` is the timestamp of a snapshot.
    Versions {
        group: GroupId,
        tx: TxId,
        at: Option<Timestamp>,
        versions: VecMap<Text, KeyVersion>,
    },
    /// The reply to a read of a transaction that has lost its locks.
    Wounded(TxId),
    /// Asks a session whether it still needs its idle locks. If not, it answers with `release`.
    LockProbe(GroupId, TxId),
    /// The coordinator's decision, for the session.
    Ended {
        group: GroupId,
        tx: TxId,
        decision: Decision,
    },
}

/// A request to a group, on behalf of a transaction.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub enum GroupRequest {
    /// Takes shared locks, and reads the latest versions.
    Read(VecSet<Text>),
    /// Reads the versions at a timestamp, without locks.
    SnapshotRead(VecSet<Text>, Timestamp),
    /// A follower needs a log entry with at least this timestamp.
    Advance(Timestamp),
    /// The session has given up the transaction. This has no effect on a prepared one.
    Release,
    Prepare(Share),
    /// A group's prepare timestamp, or `None` to abort.
    Vote(GroupId, Option<Timestamp>),
    Outcome(Decision),
}
