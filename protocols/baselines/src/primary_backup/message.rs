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
    Alive {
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
    Have {
        epoch: Epoch,
        /// The number of changes that the backup has applied, or `None` if it has no store.
        applied: Option<u64>,
    },
    /// A snapshot of the primary's store.
    Copy { epoch: Epoch, store: Box<Store> },
    /// A backup asks the primary to confirm a read.
    MayRead { epoch: Epoch, id: OpId },
    /// The primary confirms a read: the backup has read only fully replicated changes.
    Read { epoch: Epoch, id: OpId },
}

impl BackupMessage {
    /// The sender's epoch. Only the heartbeat of a host without a store has none.
    pub(super) fn epoch(&self) -> Option<Epoch> {
        match *self {
            BackupMessage::Alive { epoch } => epoch,
            BackupMessage::Change { epoch, .. }
            | BackupMessage::Have { epoch, .. }
            | BackupMessage::Copy { epoch, .. }
            | BackupMessage::MayRead { epoch, .. }
            | BackupMessage::Read { epoch, .. } => Some(epoch),
        }
    }

    pub(super) fn sender_has_store(&self) -> bool {
        !matches!(
            self,
            BackupMessage::Alive { epoch: None } | BackupMessage::Have { applied: None, .. }
        )
    }
}

impl fmt::Display for BackupMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let changes = |count: u64| words::count(count, "change", "changes");
        match self {
            BackupMessage::Alive { epoch: Some(epoch) } => write!(f, "{epoch}"),
            BackupMessage::Alive { epoch: None } => f.write_str("no store"),
            BackupMessage::Change { epoch, sequence, id, op } => {
                write!(f, "{epoch}, change {sequence}, {id} {op}")
            }
            BackupMessage::Have { epoch, applied: Some(applied) } => {
                write!(f, "{epoch}, {}", changes(*applied))
            }
            BackupMessage::Have { epoch, applied: None } => write!(f, "{epoch}, no store"),
            BackupMessage::Copy { epoch, store } => {
                write!(f, "{epoch}, store after {}", changes(store.applied))
            }
            BackupMessage::MayRead { epoch, id } | BackupMessage::Read { epoch, id } => {
                write!(f, "{epoch}, {id}")
            }
        }
    }
}
