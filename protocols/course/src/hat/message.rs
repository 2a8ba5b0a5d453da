//! The messages of highly available transactions.

use std::fmt;

use seedbed_common::words::list;
use seedbed_services::kv::Text;
use seedbed_sim::{Message, OpId, VecMap};
use serde::{Deserialize, Serialize};

use crate::hat::Stamp;
use crate::hat::keys::describe_writes;

/// The messages of highly available transactions.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
#[message(display)]
pub enum HatMessage {
    /// From a coordinator to a replica: asks for the latest visible write of a key.
    Get {
        /// The step that reads.
        step: StepId,
        /// The key to read.
        key: Text,
        /// In a monotonic atomic view: a write of this key whose sibling the transaction has read.
        /// The replica must not return an older one.
        at_least: Option<WriteId>,
    },
    /// The reply to `get`.
    GetReply {
        /// The step that reads.
        step: StepId,
        /// The write with its siblings, or `None` if the key has no value.
        found: Option<WriteSet>,
    },
    /// From a coordinator to a replica: asks it to store writes.
    Put {
        /// The step that writes or commits.
        step: StepId,
        /// All writes of the step, including those of other hosts' keys.
        writes: WriteSet,
    },
    /// The reply to `put`: the writes are on disk.
    PutAck {
        /// The step that writes or commits.
        step: StepId,
    },
    /// Between replicas: the sender has these writes on disk, and the receiver must store them too.
    Replicate(Vec<WriteSet>),
    /// The reply to `replicate`: the sender has these writes on disk.
    ReplicateAck(Vec<WriteId>),
}

/// Identifies a read, write or commit, so that a coordinator can ignore late replies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepId {
    pub(crate) request: OpId,
    /// The number of steps of the request that are not complete, including this one.
    pub(crate) steps_left: u32,
}

/// Identifies a write set. Among the writes of a key, the one with the highest id wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct WriteId {
    pub(crate) stamp: Stamp,
    /// Under read uncommitted, each write is a set of its own, and they count from 1. The writes of
    /// a buffered transaction form one set, with the number 0.
    pub(crate) number: u32,
}

/// Writes that become visible together. They are each other's *siblings*.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct WriteSet {
    pub(crate) id: WriteId,
    pub(crate) values: VecMap<Text, u64>,
}

impl fmt::Display for HatMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            HatMessage::Get { step, key, at_least: None } => {
                write!(f, "{}, key {key}", step.request)
            }
            HatMessage::Get { step, key, at_least: Some(id) } => {
                write!(f, "{}, key {key}, at least {id}", step.request)
            }
            HatMessage::GetReply { step, found: None } => write!(f, "{}, no value", step.request),
            HatMessage::GetReply { step, found: Some(writes) }
            | HatMessage::Put { step, writes } => {
                write!(f, "{}, {writes}", step.request)
            }
            HatMessage::PutAck { step } => write!(f, "{}", step.request),
            HatMessage::Replicate(sets) => f.write_str(&list(sets)),
            HatMessage::ReplicateAck(ids) => f.write_str(&list(ids)),
        }
    }
}

impl fmt::Display for WriteId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "stamp {}", self.stamp)?;
        if self.number > 0 {
            write!(f, " write {}", self.number)?;
        }
        Ok(())
    }
}

impl fmt::Display for WriteSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} with {}", describe_writes(&self.values), self.id)
    }
}
