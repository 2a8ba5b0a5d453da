//! The parts of a transaction that Spanner and the outbox share.

use std::fmt;

use seedbed_common::services::kv::Text;
use seedbed_common::services::transactions::{Access, ReadValues};
use seedbed_raft::multi::{GroupId, place_of};
use seedbed_sim::{NodeId, OpId, VecMap, VecSet};
use serde::{Deserialize, Serialize};

/// Orders the versions of a key. In Spanner, nanoseconds of TrueTime.
pub(crate) type Timestamp = i64;

/// A value with the timestamp of its commit.
pub(crate) type KeyVersion = Option<(Timestamp, u64)>;

/// Identifies a transaction. Older transactions sort first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TxId {
    pub(crate) begun: Timestamp,
    /// The first request of the transaction.
    pub(crate) op: OpId,
    /// The host of its session.
    pub(crate) host: NodeId,
}

impl fmt::Debug for TxId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.op)
    }
}

/// The address of a request that a transaction sends to a group.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct TxAddress {
    pub(crate) group: GroupId,
    pub(crate) tx: TxId,
}

/// One group's part of a transaction.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Share {
    /// All groups of the transaction. The first is the coordinator.
    pub(crate) groups: VecSet<GroupId>,
    pub(crate) reads: VecMap<Text, KeyVersion>,
    pub(crate) writes: VecMap<Text, u64>,
}

impl Share {
    pub(crate) fn coordinator(&self) -> GroupId {
        self.groups[0]
    }
}

/// The versions that a session has read, and the writes that it has not yet sent.
#[derive(Debug, Default, Serialize)]
pub(crate) struct TxBuffer {
    pub(crate) reads: VecMap<Text, KeyVersion>,
    pub(crate) writes: VecMap<Text, u64>,
}

impl TxBuffer {
    /// The keys that must be read from each of `count` groups before [`TxBuffer::evaluate`].
    pub(crate) fn missing(&self, accesses: &[Access], count: u32) -> VecMap<GroupId, VecSet<Text>> {
        let (mut written, mut missing) = (VecSet::new(), VecMap::<_, VecSet<_>>::new());
        for access in accesses {
            match access {
                Access::Write(key, _) => _ = written.insert(key),
                Access::Read(key) if written.contains(key) || self.writes.contains_key(key) => {}
                Access::Read(key) if self.reads.contains_key(key) => {}
                Access::Read(key) => {
                    _ = missing.entry(place_of(key, count)).or_default().insert(key.clone())
                }
            }
        }
        missing
    }

    /// Executes the accesses in order, and returns the results of the reads.
    pub(crate) fn evaluate(&mut self, accesses: Vec<Access>) -> ReadValues {
        let mut results = Vec::new();
        for access in accesses {
            match access {
                Access::Write(key, value) => _ = self.writes.insert(key, value),
                Access::Read(key) => {
                    let stored = || self.reads[&key].map(|(_, value)| value);
                    results.push(self.writes.get(&key).copied().or_else(stored));
                }
            }
        }
        results
    }

    /// Splits the transaction among `count` groups.
    pub(crate) fn shares(&self, count: u32) -> VecMap<GroupId, Share> {
        let mut shares: VecMap<GroupId, Share> = VecMap::new();
        for (key, version) in &self.reads {
            shares.entry(place_of(key, count)).or_default().reads.insert(key.clone(), *version);
        }
        for (key, value) in &self.writes {
            shares.entry(place_of(key, count)).or_default().writes.insert(key.clone(), *value);
        }
        let groups: VecSet<GroupId> = shares.keys().copied().collect();
        shares.values_mut().for_each(|share| share.groups = groups.clone());
        shares
    }
}
