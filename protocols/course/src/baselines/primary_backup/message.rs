//! The messages between replicas, and the epochs that they carry.

use std::cmp::Reverse;
use std::fmt;

use seedbed_common::words;
use seedbed_services::kv::KvOp;
use seedbed_sim::{NodeId, OpId};
use serde::{Deserialize, Serialize};

use super::store::Store;

/// One host's term as primary. Hosts take over without a vote, so two of them can choose the same
/// number. The higher number wins, and the lower host id breaks a tie.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Epoch {
    pub(super) number: u64,
    primary: Reverse<NodeId>,
}

impl Epoch {
    pub(super) fn new(number: u64, primary: NodeId) -> Epoch {
        Epoch { number, primary: Reverse(primary) }
    }

    pub(super) fn primary(self) -> NodeId {
        self.primary.0
    }
}

impl fmt::Display for Epoch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "epoch {} of {}", self.number, self.primary())
    }
}

/// Messages between replicas.
#[derive(Clone, Debug, Serialize, Deserialize, seedbed_sim::Message)]
#[message(display)]
pub enum BackupMessage {
    /// A heartbeat from any host to all others.
    Heartbeat {
        /// The sender's epoch, or `None` if the sender has no store.
        epoch: Option<Epoch>,
    },
    /// The primary replicates a write.
    Change {
        epoch: Epoch,
        /// The position of the write in the primary's order, from 1.
        sequence: u64,
        id: OpId,
        op: KvOp,
    },
    /// A backup acknowledges changes, or asks for a snapshot.
    ChangeAck {
        epoch: Epoch,
        /// The number of changes that the backup has applied, or `None` if it has no store.
        applied: Option<u64>,
    },
    /// A snapshot of the primary's store.
    Snapshot { epoch: Epoch, store: Box<Store> },
    /// A backup asks the primary to confirm a read.
    ReadRequest { epoch: Epoch, id: OpId },
    /// The primary confirms a read: the backup has read only fully replicated changes.
    ReadReply { epoch: Epoch, id: OpId },
}

impl BackupMessage {
    /// The sender's epoch. Only the heartbeat of a host without a store has none.
    pub(super) fn epoch(&self) -> Option<Epoch> {
        match *self {
            BackupMessage::Heartbeat { epoch } => epoch,
            BackupMessage::Change { epoch, .. }
            | BackupMessage::ChangeAck { epoch, .. }
            | BackupMessage::Snapshot { epoch, .. }
            | BackupMessage::ReadRequest { epoch, .. }
            | BackupMessage::ReadReply { epoch, .. } => Some(epoch),
        }
    }

    pub(super) fn sender_has_store(&self) -> bool {
        !matches!(
            self,
            BackupMessage::Heartbeat { epoch: None }
                | BackupMessage::ChangeAck { applied: None, .. }
        )
    }
}

impl fmt::Display for BackupMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let changes = |count: u64| words::count(count, "change", "changes");
        match self {
            BackupMessage::Heartbeat { epoch: Some(epoch) } => write!(f, "{epoch}"),
            BackupMessage::Heartbeat { epoch: None } => f.write_str("no store"),
            BackupMessage::Change { epoch, sequence, id, op } => {
                write!(f, "{epoch}, change {sequence}, {id} {op}")
            }
            BackupMessage::ChangeAck { epoch, applied: Some(applied) } => {
                write!(f, "{epoch}, {}", changes(*applied))
            }
            BackupMessage::ChangeAck { epoch, applied: None } => write!(f, "{epoch}, no store"),
            BackupMessage::Snapshot { epoch, store } => {
                write!(f, "{epoch}, store after {}", changes(store.applied))
            }
            BackupMessage::ReadRequest { epoch, id } | BackupMessage::ReadReply { epoch, id } => {
                write!(f, "{epoch}, {id}")
            }
        }
    }
}
