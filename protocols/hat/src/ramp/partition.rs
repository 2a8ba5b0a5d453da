//! A partition: all versions of its keys, and cooperative termination.

use std::collections::BTreeMap;

use seedbed_common::parts::journal;
use seedbed_common::planted;
use seedbed_common::services::kv::Text;
use seedbed_sim::{DiskResult, NodeId, VecMap, VecSet};
use serde::{Deserialize, Serialize};

use super::{Bug, RampCtx, RampMessage, RampParams, RampVariant};
use crate::{Stamp, hash};

const JOURNAL: &str = "versions";
/// A prepared write is stalled after this many periods.
const PATIENCE: u32 = 3;

/// A version's record of the other keys of its transaction.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Metadata {
    Keys(VecSet<Text>),
    Nothing,
    /// 64 bits, with two for each key.
    Bloom(u64),
}

impl Metadata {
    pub(super) fn new<'k>(variant: RampVariant, keys: impl Iterator<Item = &'k Text>) -> Metadata {
        match variant {
            RampVariant::Fast => Metadata::Keys(keys.cloned().collect()),
            RampVariant::Small => Metadata::Nothing,
            RampVariant::Hybrid => Metadata::Bloom(keys.fold(0, |all, key| all | bits(key))),
        }
    }

    /// False only if the transaction has certainly not written the key.
    pub(super) fn may_include(&self, key: &Text) -> bool {
        match self {
            Metadata::Keys(keys) => keys.contains(key),
            Metadata::Nothing => true,
            Metadata::Bloom(filter) => filter & bits(key) == bits(key),
        }
    }
}

fn bits(key: &Text) -> u64 {
    1 << (hash(key, 2) % 64) | 1 << (hash(key, 3) % 64)
}

/// One partition's share of a transaction.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PreparedWrite {
    pub(super) stamp: Stamp,
    pub(super) values: VecMap<Text, u64>,
    pub(super) metadata: Metadata,
    pub(super) partitions: VecSet<NodeId>,
}

/// A version of a key. The first round of RAMP-Small omits the value.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RampVersion {
    pub(super) stamp: Stamp,
    pub(super) value: Option<u64>,
    pub(super) metadata: Metadata,
}

/// The state of a write at one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WriteStatus {
    /// The versions are stored, but not visible.
    Prepared,
    /// The versions are visible.
    Committed,
    /// The partition has no such versions, and will never store them.
    Discarded,
}

#[derive(Serialize, Deserialize)]
enum PartitionRecord {
    Prepared(PreparedWrite),
    Decided(Stamp, WriteStatus),
}

#[derive(Debug, Default, Serialize)]
pub(super) struct Partition {
    /// The highest committed stamp of each key.
    latest: BTreeMap<Text, Stamp>,
    /// For each prepared write: its age in periods, and the partitions not known to have it.
    undecided: BTreeMap<Stamp, (u32, VecSet<NodeId>)>,
    #[serde(skip)]
    writes: BTreeMap<Stamp, PreparedWrite>,
    #[serde(skip)]
    statuses: BTreeMap<Stamp, WriteStatus>,
}

impl Partition {
    pub(super) fn recover(ctx: &mut RampCtx<'_>) -> Partition {
        let mut partition = Partition::default();
        let records = journal::open(&mut ctx.disk(), JOURNAL).inspect_err(|_| ctx.crash());
        records.into_iter().flatten().for_each(|record| partition.apply(record));
        partition
    }

    pub(super) fn is_decided(&self) -> bool {
        self.undecided.is_empty()
    }

    pub(super) fn latest(&self, key: &Text) -> Option<Stamp> {
        self.latest.get(key).copied()
    }

    fn apply(&mut self, record: PartitionRecord) {
        match record {
            PartitionRecord::Prepared(write) => {
                self.statuses.insert(write.stamp, WriteStatus::Prepared);
                self.undecided.insert(write.stamp, (0, write.partitions.clone()));
                self.writes.insert(write.stamp, write);
            }
            PartitionRecord::Decided(stamp, status) => {
                self.statuses.insert(stamp, status);
                self.undecided.remove(&stamp);
                if status == WriteStatus::Discarded {
                    self.writes.remove(&stamp);
                }
                for key in self.writes.get(&stamp).iter().flat_map(|write| write.values.keys()) {
                    let latest = self.latest.entry(key.clone()).or_insert(stamp);
                    *latest = stamp.max(*latest);
                }
            }
        }
    }

    fn log(&mut self, ctx: &mut RampCtx<'_>, record: PartitionRecord) -> DiskResult {
        journal::append(&mut ctx.disk(), JOURNAL, &record).map(|()| self.apply(record))
    }

    pub(super) fn get(
        &self,
        keys: VecMap<Text, Option<VecSet<Stamp>>>,
        params: &RampParams,
    ) -> VecMap<Text, RampVersion> {
        let version = |(key, among): (Text, Option<VecSet<Stamp>>)| {
            let has_value = among.is_some() || params.variant != RampVariant::Small;
            let stamps = among.unwrap_or_else(|| self.latest(&key).into_iter().collect());
            let mut writes = stamps.iter().rev().filter_map(|stamp| self.writes.get(stamp));
            let write = writes.find(|write| write.values.contains_key(&key))?;
            let value = has_value.then(|| write.values[&key]);
            Some((key, RampVersion { stamp: write.stamp, value, metadata: write.metadata.clone() }))
        };
        keys.into_iter().filter_map(version).collect()
    }

    /// Returns false if this partition has promised to refuse the write.
    pub(super) fn prepare(
        &mut self,
        ctx: &mut RampCtx<'_>,
        write: PreparedWrite,
    ) -> DiskResult<bool> {
        let status = self.statuses.get(&write.stamp).copied();
        if status.is_none() {
            self.log(ctx, PartitionRecord::Prepared(write))?;
        }
        Ok(status != Some(WriteStatus::Discarded))
    }

    pub(super) fn decide(
        &mut self,
        ctx: &mut RampCtx<'_>,
        stamp: Stamp,
        status: WriteStatus,
    ) -> DiskResult {
        if self.undecided.contains_key(&stamp) {
            self.log(ctx, PartitionRecord::Decided(stamp, status))?;
        }
        Ok(())
    }

    /// An inquiry about an unknown write discards it.
    pub(super) fn status(
        &mut self,
        ctx: &mut RampCtx<'_>,
        stamp: Stamp,
    ) -> DiskResult<WriteStatus> {
        if !self.statuses.contains_key(&stamp) {
            self.log(ctx, PartitionRecord::Decided(stamp, WriteStatus::Discarded))?;
        }
        Ok(self.statuses[&stamp])
    }

    pub(super) fn terminate_stalled(&mut self, ctx: &mut RampCtx<'_>, params: &RampParams) {
        for (stamp, (age, unknown)) in &mut self.undecided {
            *age = age.saturating_add(1);
            planted!(in params.bug, TerminatesAlone => *unknown = [ctx.me()].into());
            if *age >= PATIENCE {
                unknown.iter().for_each(|host| ctx.send(*host, RampMessage::Inquire(*stamp)));
            }
        }
    }

    pub(super) fn on_status(
        &mut self,
        ctx: &mut RampCtx<'_>,
        from: NodeId,
        stamp: Stamp,
        status: WriteStatus,
    ) -> DiskResult {
        let Some((_, unknown)) = self.undecided.get_mut(&stamp) else { return Ok(()) };
        unknown.remove(&from);
        let decision = match status {
            WriteStatus::Prepared if !unknown.is_empty() => return Ok(()),
            WriteStatus::Prepared | WriteStatus::Committed => WriteStatus::Committed,
            WriteStatus::Discarded => WriteStatus::Discarded,
        };
        ctx.reached("terminated");
        ctx.note(|| format!("ends the stalled write {stamp:?} as {decision:?}"));
        self.decide(ctx, stamp, decision)
    }
}
