//! The messages between web hosts, cache servers and databases.

use std::fmt;

use seedbed_common::words::{bracketed, bytes};
use seedbed_services::kv::{KvOp, KvRet, Text};
use seedbed_sim::{Message, NodeId, OpId};
use serde::{Deserialize, Serialize};

/// A position in the master's log. A database with version 3 has applied the first three writes.
pub type Version = u64;

/// The token of a lease: the permission to set one key once (section 3.2.1).
pub type LeaseToken = u64;

/// Identifies a request of a web host. The reply repeats it.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct RequestTag {
    /// The client for which the web host works.
    pub client: NodeId,
    /// The web host never reuses a number.
    pub number: u64,
}

/// The result of a query.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Row {
    pub value: Text,
    /// The version of the whole database at the time of the query.
    pub version: Version,
}

/// A key that a write has changed.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Invalidation {
    pub key: Text,
    /// The first version of the database that has the write.
    pub version: Version,
    /// The client's operation. It identifies the remote marker of this write.
    pub writer: OpId,
}

/// An entry of a database's log.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LoggedWrite {
    pub id: OpId,
    pub op: KvOp,
}

/// The messages of memcache and its database.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
#[message(display)]
pub enum MemcacheMessage {
    /// Web host to cache server: looks up a key. The reply is `Hit`, `Miss` or `Wait`.
    Get { tag: RequestTag, key: Text, wants_lease: bool },
    /// The cache server has the key.
    #[message(accepts = true)]
    Hit { tag: RequestTag, key: Text, row: Row },
    /// The cache server lacks the key. `is_marked` is true if the key has a remote marker.
    #[message(accepts = false)]
    Miss { tag: RequestTag, key: Text, lease: Option<LeaseToken>, is_marked: bool },
    /// A miss, while the key's last lease is too recent for another. `stale` is the deleted value.
    Wait { tag: RequestTag, stale: Option<Text> },
    /// Web host to cache server: stores the result of a query. It has no reply.
    Set { key: Text, row: Row, lease: Option<LeaseToken> },
    /// Like `Set`, with a value from the warm cluster. The reply is `Done` or `NotStored`.
    Add { tag: RequestTag, key: Text, row: Row, lease: Option<LeaseToken> },
    /// The cache server refuses an `Add`, because the key was deleted a moment ago.
    #[message(accepts = false)]
    NotStored { tag: RequestTag },
    /// Web host to cache server: announces a write that the region's database will lack at first.
    SetMarker { tag: RequestTag, key: Text, writer: OpId },
    /// Web host to cache server: a write has changed this key.
    Delete { tag: RequestTag, change: Invalidation },
    /// Answers `Add`, `SetMarker` and `Delete`.
    Done { tag: RequestTag },
    /// Web host to database: reads a key after a miss.
    Query { tag: RequestTag, key: Text },
    /// Answers `Query`.
    QueryReply { tag: RequestTag, row: Row },
    /// Web host to master database: any operation other than `get`.
    Execute { tag: RequestTag, id: OpId, op: KvOp },
    /// Answers `Execute`. `version` includes the operation.
    ExecuteReply { tag: RequestTag, result: KvRet, version: Version },
    /// Master database to replica: the writes that follow the version `after`.
    Replicate { after: Version, writes: Vec<LoggedWrite> },
    /// Database to cache server: the deletes from the database's log, up to the version `until`.
    Invalidate { until: Version, changes: Vec<Invalidation> },
    /// Answers `Replicate` and `Invalidate`.
    Applied { version: Version },
}

impl fmt::Display for Row {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "value {}, version {}", bytes(self.value.as_bytes()), self.version)
    }
}

/// The high 32 bits of a token count the restarts of its cache server.
fn describe_lease(lease: Option<LeaseToken>) -> String {
    match lease {
        Some(token) => format!("lease {}.{}", token >> 32, token & u64::from(u32::MAX)),
        None => "no lease".to_owned(),
    }
}

impl fmt::Display for MemcacheMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Get { key, wants_lease: true, .. } | Self::Query { key, .. } => {
                write!(f, "key {key}")
            }
            Self::Get { key, wants_lease: false, .. } => write!(f, "key {key}, no lease wanted"),
            Self::Hit { key, row, .. } => write!(f, "key {key}, {row}"),
            Self::Miss { key, lease, is_marked, .. } => {
                let marker = if *is_marked { ", remote marker" } else { "" };
                write!(f, "key {key}, {}{marker}", describe_lease(*lease))
            }
            Self::Wait { stale: Some(value), .. } => {
                write!(f, "stale value {}", bytes(value.as_bytes()))
            }
            Self::Wait { stale: None, .. } => f.write_str("no stale value"),
            Self::Set { key, row, lease } | Self::Add { key, row, lease, .. } => {
                write!(f, "key {key}, {row}, {}", describe_lease(*lease))
            }
            Self::NotStored { .. } | Self::Done { .. } => Ok(()),
            Self::SetMarker { key, writer, .. } => write!(f, "key {key}, write {writer}"),
            Self::Delete { change, .. } => {
                write!(f, "key {}, version {}", change.key, change.version)
            }
            Self::QueryReply { row, .. } => row.fmt(f),
            Self::Execute { id, op, .. } => write!(f, "{id}, {op}"),
            Self::ExecuteReply { result, version, .. } => {
                write!(f, "{result}, version {version}")
            }
            Self::Replicate { after, writes } => {
                let writes = bracketed(writes.iter().map(|write| &write.op));
                write!(f, "after version {after}, writes {writes}")
            }
            Self::Invalidate { until, changes } => {
                let keys = bracketed(changes.iter().map(|change| &change.key));
                write!(f, "up to version {until}, keys {keys}")
            }
            Self::Applied { version } => write!(f, "version {version}"),
        }
    }
}
