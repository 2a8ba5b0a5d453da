//! The parts of a transaction that Spanner and the outbox share.

use std::fmt;

use seedbed_common::words::bracketed;
use seedbed_services::kv::Text;
use seedbed_services_extra::transactions::{Access, ReadValues};
use seedbed_sim::{Context, Node, NodeId, OpId, VecMap, VecSet};
use serde::{Deserialize, Serialize, Serializer};

use crate::multi_raft::{GroupId, place_of};

/// Orders the versions of a key. With TrueTime it is a time in nanoseconds, and otherwise a
/// counter of the key's group.
pub(crate) type Timestamp = i64;

/// A value that a transaction has committed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Version {
    /// The timestamp of the commit.
    pub(crate) timestamp: Timestamp,
    pub(crate) value: u64,
}

/// The version that a read has found for each key. It is `None` if the key has no value.
pub(crate) type ReadSet = VecMap<Text, Option<Version>>;

/// Identifies a transaction. Older transactions sort first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub struct TxId {
    /// The wall clock of the session's host when the transaction began.
    pub(crate) begun: Timestamp,
    /// The first request of the transaction.
    pub(crate) op: OpId,
    /// The host of its session, which receives all replies.
    pub(crate) host: NodeId,
}

impl TxId {
    /// The id of a transaction that begins now, on this host, with the request `op`.
    pub(crate) fn begin<N: Node>(ctx: &Context<'_, N>, op: OpId) -> TxId {
        TxId { begun: ctx.wall_clock().nanos(), op, host: ctx.me() }
    }

    /// The client that runs the transaction.
    pub(crate) fn client(self) -> NodeId {
        self.op.client
    }
}

/// A transaction is named after its first request, such as `c1#3`.
impl fmt::Display for TxId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.op)
    }
}

impl fmt::Debug for TxId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// A host's state shows the name of the transaction. Messages and disks carry all fields.
impl Serialize for TxId {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            return self.op.serialize(serializer);
        }
        (self.begun, self.op, self.host).serialize(serializer)
    }
}

/// The address of a request that a transaction sends to a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TxAddress {
    pub(crate) group: GroupId,
    pub(crate) tx: TxId,
}

impl fmt::Display for TxAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, to group {}", self.tx, self.group)
    }
}

/// One group's part of a transaction: its reads and writes of the keys of that group.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Share {
    /// All groups whose keys the transaction reads or writes.
    pub(crate) groups: VecSet<GroupId>,
    /// The versions that the transaction has read. It can commit only if they are still current.
    pub(crate) reads: ReadSet,
    pub(crate) writes: VecMap<Text, u64>,
}

impl Share {
    /// The group that decides whether the transaction commits: the one with the lowest number.
    pub(crate) fn coordinator(&self) -> GroupId {
        self.groups[0]
    }

    /// All groups of the transaction except the coordinator.
    pub(crate) fn participants(&self) -> impl Iterator<Item = GroupId> {
        self.groups.iter().copied().skip(1)
    }
}

impl fmt::Display for Share {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.reads.is_empty() {
            write!(f, "reads {}, ", bracketed(self.reads.keys()))?;
        }
        if !self.writes.is_empty() {
            let writes = self.writes.iter().map(|(key, value)| format!("{key} = {value}"));
            write!(f, "writes {}, ", bracketed(writes))?;
        }
        write!(f, "groups {}", bracketed(&self.groups))
    }
}

/// The values of a read set, such as `[k1 = 5, k2 = none]`.
pub(crate) fn describe_values(versions: &ReadSet) -> String {
    bracketed(versions.iter().map(|(key, version)| match version {
        Some(version) => format!("{key} = {}", version.value),
        None => format!("{key} = none"),
    }))
}

/// The versions that a session has read, and the writes that it keeps until the commit.
#[derive(Debug, Default, Serialize)]
pub(crate) struct TxBuffer {
    pub(crate) reads: ReadSet,
    pub(crate) writes: VecMap<Text, u64>,
}

impl TxBuffer {
    /// The keys that the session must fetch from each group before [`TxBuffer::evaluate`].
    pub(crate) fn missing_reads(
        &self,
        accesses: &[Access],
        group_count: u32,
    ) -> VecMap<GroupId, VecSet<Text>> {
        let mut written = VecSet::new();
        let mut missing: VecMap<GroupId, VecSet<Text>> = VecMap::new();
        for access in accesses {
            match access {
                Access::Write(key, _) => {
                    written.insert(key);
                }
                Access::Read(key) => {
                    // A transaction sees its own writes, and fetches each key at most once.
                    let is_own_write = written.contains(key) || self.writes.contains_key(key);
                    if !is_own_write && !self.reads.contains_key(key) {
                        missing.entry(place_of(key, group_count)).or_default().insert(key.clone());
                    }
                }
            }
        }
        missing
    }

    /// Executes the accesses in order, and returns the results of the reads. No read may be
    /// [missing](TxBuffer::missing_reads).
    pub(crate) fn evaluate(&mut self, accesses: Vec<Access>) -> ReadValues {
        let mut results = Vec::new();
        for access in accesses {
            match access {
                Access::Write(key, value) => {
                    self.writes.insert(key, value);
                }
                Access::Read(key) => results.push(match self.writes.get(&key) {
                    Some(own_value) => Some(*own_value),
                    None => self.reads[&key].map(|version| version.value),
                }),
            }
        }
        results
    }

    /// Splits the transaction among the groups that store its keys.
    pub(crate) fn shares(&self, group_count: u32) -> VecMap<GroupId, Share> {
        let mut shares: VecMap<GroupId, Share> = VecMap::new();
        for (key, version) in &self.reads {
            let share = shares.entry(place_of(key, group_count)).or_default();
            share.reads.insert(key.clone(), *version);
        }
        for (key, value) in &self.writes {
            let share = shares.entry(place_of(key, group_count)).or_default();
            share.writes.insert(key.clone(), *value);
        }
        let groups: VecSet<GroupId> = shares.keys().copied().collect();
        for share in shares.values_mut() {
            share.groups = groups.clone();
        }
        shares
    }
}
