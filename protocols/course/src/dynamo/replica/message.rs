//! The messages and timers that both stores use.

use std::fmt::{self, Debug, Display};

use seedbed_common::parts::lsm::ObsoleteFiles;
use seedbed_common::parts::numbering::short_number;
use seedbed_common::words;
use seedbed_services::kv::Text;
use seedbed_sim::{Message, NodeId, OpId, VecMap, VecSet};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::Member;
use super::gossip::Heartbeats;
use super::merkle::TreeLevel;
use super::scan::Page;

/// The messages that both stores use. `R` is the store's type of row.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
#[serde(bound = "R: Serialize + DeserializeOwned")]
#[message(display)]
pub enum RingMessage<R: Clone + Debug + Display + Serialize + DeserializeOwned + 'static> {
    /// A coordinator asks a replica for its row (section 4.5).
    ReplicaRead {
        /// The coordinator's number for this request. The reply repeats it.
        request: u64,
        /// The key to read.
        key: Text,
    },
    /// The reply to `ReplicaRead`.
    ReadReply {
        /// The number of the request.
        request: u64,
        /// The replica's row, which is empty if the replica does not have the key.
        row: R,
    },
    /// A coordinator asks a replica to merge a row into its own (section 4.5).
    ReplicaWrite {
        /// The coordinator's number for this request. The reply repeats it.
        request: u64,
        /// The key to write.
        key: Text,
        /// A new write, or the merged row of a read repair.
        row: R,
        /// If the receiver is a stand-in: the home host for which it keeps the row (section 4.6).
        hint: Option<NodeId>,
    },
    /// The replica has stored the row of a `ReplicaWrite`.
    WriteAck {
        /// The number of the request.
        request: u64,
    },
    /// The coordinator of a `read-all` asks for the next rows.
    Scan {
        /// The client's operation.
        client: OpId,
        /// The rows that it asks for.
        page: Page,
    },
    /// The reply to `Scan`.
    ScanReply {
        /// The client's operation.
        client: OpId,
        /// The key that the page follows, as in the request.
        after: Option<Text>,
        /// The sender's rows, without its hints.
        rows: Vec<(Text, R)>,
        /// Whether another page follows.
        has_more: bool,
    },
    /// The sender's view of the ring (section 4.8.1).
    RingGossip {
        /// All hosts that the sender knows, including those that have left.
        members: VecMap<NodeId, Member>,
        /// The highest heartbeat counter that the sender has seen of each host. Empty in Dynamo.
        heartbeats: Heartbeats,
        /// Whether the receiver should answer with its own view.
        wants_reply: bool,
    },
    /// Rows that belong on the receiver: hints (section 4.6), or rows that have moved (4.9).
    Handoff(Vec<(Text, R)>),
    /// The rows of a `Handoff` are on disk.
    HandoffAck {
        /// The digest of each row, as it was received.
        digests: Vec<(Text, u64)>,
        /// The digest of the ring, as the sender of this message sees it.
        ring: u64,
    },
    /// One level of the sender's Merkle tree (section 4.7).
    Tree(TreeLevel),
    /// Rows in which two replicas may differ (section 4.7).
    RepairRows {
        /// The sender's rows, sorted by key.
        rows: Vec<(Text, R)>,
        /// The leaves of the Merkle tree that differ. The receiver answers with its differing rows
        /// in them. Only the first message of an exchange names leaves.
        leaves: VecSet<u32>,
    },
    /// The rows of a `RepairRows` have arrived.
    RepairAck {
        /// The highest key among them.
        last_key: Text,
    },
    /// A host sends this to itself after a sync, to learn when a new SSTable is durable.
    Flushed(ObsoleteFiles),
}

impl<R> Display for RingMessage<R>
where
    R: Clone + Debug + Display + Serialize + DeserializeOwned + 'static,
{
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ReplicaRead { request, key } => {
                write!(f, "key {key}, request {}", short_number(*request))
            }
            Self::ReadReply { request, row } => {
                write!(f, "{row}, request {}", short_number(*request))
            }
            Self::ReplicaWrite { request, key, row, hint } => {
                write!(f, "key {key}, ")?;
                if let Some(home) = hint {
                    write!(f, "hint for {home}, ")?;
                }
                write!(f, "{row}, request {}", short_number(*request))
            }
            Self::WriteAck { request } => write!(f, "request {}", short_number(*request)),
            Self::Scan { client, .. } => write!(f, "for {client}"),
            Self::ScanReply { client, rows, .. } => {
                write!(f, "for {client}, {}", describe_rows(rows))
            }
            Self::RingGossip { members, heartbeats, .. } => {
                let owners = members.iter().filter(|(_, member)| !member.has_left);
                write!(f, "ring {}", words::bracketed(owners.map(|(host, _)| host)))?;
                for (host, heartbeat) in &heartbeats.0 {
                    write!(f, ", {host} at heartbeat {heartbeat}")?;
                }
                Ok(())
            }
            Self::Handoff(rows) | Self::RepairRows { rows, .. } => {
                f.write_str(&describe_rows(rows))
            }
            Self::HandoffAck { digests, .. } => {
                f.write_str(&words::list(digests.iter().map(|(key, _)| format!("key {key}"))))
            }
            Self::Tree(level) => write!(f, "{level}"),
            Self::RepairAck { last_key } => write!(f, "up to key {last_key}"),
            Self::Flushed(files) => write!(f, "replaces {files}"),
        }
    }
}

fn describe_rows<R: Display>(rows: &[(Text, R)]) -> String {
    if rows.is_empty() {
        return "no rows".to_owned();
    }
    words::list(rows.iter().map(|(key, row)| format!("key {key} [{row}]")))
}

/// The timers of both stores.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum StoreTimer {
    /// Gossip, and retry handoffs.
    Gossip,
    /// Start a comparison of Merkle trees.
    Repair,
    /// Leave the ring.
    Leave,
    /// Sync the commit log.
    Sync,
    /// The request with this number has timed out.
    Request(u64),
}

impl Display for StoreTimer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            StoreTimer::Gossip => f.write_str("gossip and handoff"),
            StoreTimer::Repair => f.write_str("anti-entropy"),
            StoreTimer::Leave => f.write_str("leave"),
            StoreTimer::Sync => f.write_str("commit log sync"),
            StoreTimer::Request(number) => write!(f, "request {}", short_number(*number)),
        }
    }
}
