//! The messages of RAMP, and the versions that they carry.

use std::fmt;

use seedbed_common::words::{bracketed, list};
use seedbed_services::kv::Text;
use seedbed_sim::{Message, NodeId, OpId, VecMap, VecSet};
use serde::{Deserialize, Serialize};

use super::RampVariant;
use crate::hat::Stamp;
use crate::hat::keys::{HashPurpose, describe_writes, hash_to};

/// The messages of RAMP.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
#[message(display)]
pub enum RampMessage {
    /// To a partition: asks for one version of each key.
    Get {
        /// The first or second round of a read.
        round: RoundId,
        /// The keys, and the version to return for each.
        keys: VecMap<Text, WantedVersion>,
    },
    /// The reply to `get`.
    GetReply {
        /// The round of the request.
        round: RoundId,
        /// A key is missing if the partition has no such version of it.
        versions: VecMap<Text, RampVersion>,
    },
    /// To a partition: asks it to store new versions, without making them visible.
    Prepare {
        /// The first round of a write.
        round: RoundId,
        /// The partition's share of the writes.
        write: PreparedWrite,
    },
    /// The reply to `prepare`.
    #[message(accepts = !is_refused)]
    Prepared {
        /// The round of the request.
        round: RoundId,
        /// True if the partitions have already discarded the write.
        is_refused: bool,
    },
    /// To a partition: all partitions have prepared, so the versions may become visible.
    Commit {
        /// The second round of a write.
        round: RoundId,
        /// The stamp of the versions.
        stamp: Stamp,
    },
    /// The reply to `commit`.
    Committed {
        /// The round of the request.
        round: RoundId,
    },
    /// Between partitions, for cooperative termination: asks for the status of a write.
    Inquire(Stamp),
    /// The reply to `inquire`.
    Status(Stamp, WriteStatus),
}

/// Identifies one round of a transaction, so that its coordinator can ignore late replies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RoundId {
    pub(super) request: OpId,
    /// 1 and 2 are the reads, and 3 and 4 the writes.
    pub(super) number: u8,
}

/// The version of a key that a reader asks for.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum WantedVersion {
    /// In the first round: the latest committed version.
    LastCommit,
    /// In the second round: the latest version with one of these stamps, even if it is only
    /// prepared.
    Among(VecSet<Stamp>),
}

/// A version of a key.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RampVersion {
    pub(super) stamp: Stamp,
    /// The first round of RAMP-Small omits the value.
    pub(super) value: Option<u64>,
    pub(super) metadata: Metadata,
}

/// One partition's share of a transaction's writes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PreparedWrite {
    pub(super) stamp: Stamp,
    pub(super) values: VecMap<Text, u64>,
    pub(super) metadata: Metadata,
    /// All partitions of the transaction, for cooperative termination.
    pub(super) partitions: VecSet<NodeId>,
}

/// The state of a write at one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WriteStatus {
    /// The versions are stored. Only a reader that names their stamp gets them.
    Prepared,
    /// The versions are visible to all readers.
    Committed,
    /// The partition has no such versions, and will never store them.
    Discarded,
}

/// A version's record of all keys that its transaction has written. From it, a reader learns which
/// other versions it must see.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Metadata {
    /// RAMP-Fast: the keys themselves.
    Keys(VecSet<Text>),
    /// RAMP-Small: nothing, so the transaction may have written any key.
    Nothing,
    /// RAMP-Hybrid: a Bloom filter of 64 bits, in which each key sets two.
    Bloom(u64),
}

impl Metadata {
    pub(super) fn new<'k>(variant: RampVariant, keys: impl Iterator<Item = &'k Text>) -> Metadata {
        match variant {
            RampVariant::Fast => Metadata::Keys(keys.cloned().collect()),
            RampVariant::Small => Metadata::Nothing,
            RampVariant::Hybrid => {
                Metadata::Bloom(keys.fold(0, |filter, key| filter | bloom_bits(key)))
            }
        }
    }

    /// False only if the transaction has certainly not written the key. A wrong `true` costs the
    /// reader a second round, but does not change its result.
    pub(super) fn may_include(&self, key: &Text) -> bool {
        match self {
            Metadata::Keys(keys) => keys.contains(key),
            Metadata::Nothing => true,
            Metadata::Bloom(filter) => {
                let bits = bloom_bits(key);
                filter & bits == bits
            }
        }
    }
}

fn bloom_bits(key: &Text) -> u64 {
    let first = hash_to(key, HashPurpose::FirstBloomBit, 64);
    let second = hash_to(key, HashPurpose::SecondBloomBit, 64);
    (1 << first) | (1 << second)
}

impl fmt::Display for RampMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RampMessage::Get { round, keys } => {
                let keys = keys.iter().map(|(key, wanted)| match wanted {
                    WantedVersion::LastCommit => format!("latest {key}"),
                    WantedVersion::Among(stamps) => format!("{key} among {}", bracketed(stamps)),
                });
                write!(f, "{}, {}", round.request, list(keys))
            }
            RampMessage::GetReply { round, versions } if versions.is_empty() => {
                write!(f, "{}, no versions", round.request)
            }
            RampMessage::GetReply { round, versions } => {
                let versions = versions.iter().map(|(key, version)| version.describe(key));
                write!(f, "{}, {}", round.request, list(versions))
            }
            RampMessage::Prepare { round, write } => {
                let values = describe_writes(&write.values);
                write!(f, "{}, {values} with stamp {}", round.request, write.stamp)
            }
            RampMessage::Prepared { round, is_refused: true } => {
                write!(f, "{}, refused", round.request)
            }
            RampMessage::Prepared { round, is_refused: false }
            | RampMessage::Committed { round } => write!(f, "{}", round.request),
            RampMessage::Commit { round, stamp } => write!(f, "{}, stamp {stamp}", round.request),
            RampMessage::Inquire(stamp) => write!(f, "stamp {stamp}"),
            RampMessage::Status(stamp, status) => write!(f, "stamp {stamp}, {status}"),
        }
    }
}

impl RampVersion {
    fn describe(&self, key: &Text) -> String {
        let stamp = self.stamp;
        let Some(value) = self.value else { return format!("{key} has stamp {stamp}") };
        match &self.metadata {
            Metadata::Keys(keys) => {
                format!("{key} = {value} with stamp {stamp} of keys {}", bracketed(keys))
            }
            Metadata::Nothing | Metadata::Bloom(_) => format!("{key} = {value} with stamp {stamp}"),
        }
    }
}

impl fmt::Display for WriteStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            WriteStatus::Prepared => "prepared",
            WriteStatus::Committed => "committed",
            WriteStatus::Discarded => "discarded",
        })
    }
}
