//! A partition: the server's side of the paper's algorithms 1 to 3, and cooperative termination.
//!
//! A partition keeps every version of its keys. A new version thus never hides an older one from a
//! reader that needs it, and no transaction has to wait or take a lock.

use std::collections::BTreeMap;

use seedbed_common::parts::journal;
use seedbed_common::planted;
use seedbed_services::kv::Text;
use seedbed_sim::{DiskResult, NodeId, VecMap, VecSet};
use serde::{Deserialize, Serialize};

use super::message::{PreparedWrite, RampVersion, WantedVersion, WriteStatus};
use super::{Bug, RampCtx, RampMessage, RampParams, RampVariant};
use crate::hat::Stamp;

const JOURNAL: &str = "versions";

/// A write that is still only prepared after this many `retry` periods is *stalled*.
const STALLED_AFTER_PERIODS: u32 = 3;

#[derive(Serialize, Deserialize)]
enum PartitionRecord {
    Prepared(PreparedWrite),
    /// The write is committed or discarded.
    Decided(Stamp, WriteStatus),
}

#[derive(Debug, Default, Serialize)]
pub(super) struct Partition {
    /// The highest committed stamp of each key.
    last_commit: BTreeMap<Text, Stamp>,
    /// The writes whose status is `Prepared`.
    undecided: BTreeMap<Stamp, UndecidedWrite>,
    /// All versions, prepared or committed.
    #[serde(skip)]
    writes: BTreeMap<Stamp, PreparedWrite>,
    #[serde(skip)]
    statuses: BTreeMap<Stamp, WriteStatus>,
}

#[derive(Debug, Serialize)]
struct UndecidedWrite {
    /// The `retry` periods since this partition has prepared the write, or has restarted.
    age: u32,
    /// The partitions that have not answered an inquiry, including this one.
    unanswered: VecSet<NodeId>,
}

impl Partition {
    pub(super) fn recover(&mut self, ctx: &mut RampCtx<'_>) -> DiskResult {
        for record in journal::open(&mut ctx.disk(), JOURNAL)? {
            self.apply(record);
        }
        Ok(())
    }

    pub(super) fn is_decided(&self) -> bool {
        self.undecided.is_empty()
    }

    pub(super) fn last_commit(&self, key: &Text) -> Option<Stamp> {
        self.last_commit.get(key).copied()
    }

    /// Answers a round of a read.
    pub(super) fn get(
        &self,
        keys: VecMap<Text, WantedVersion>,
        variant: RampVariant,
    ) -> VecMap<Text, RampVersion> {
        let mut versions = VecMap::new();
        for (key, wanted) in keys {
            let Some(write) = self.find_write(&key, &wanted) else { continue };
            // Section 4.3: the first round of RAMP-Small only collects stamps.
            let is_first_round = matches!(wanted, WantedVersion::LastCommit);
            let omits_value = is_first_round && variant == RampVariant::Small;
            let value = if omits_value { None } else { Some(write.values[&key]) };
            let metadata = write.metadata.clone();
            versions.insert(key, RampVersion { stamp: write.stamp, value, metadata });
        }
        versions
    }

    fn find_write(&self, key: &Text, wanted: &WantedVersion) -> Option<&PreparedWrite> {
        let write_of_key =
            |stamp: &Stamp| self.writes.get(stamp).filter(|write| write.values.contains_key(key));
        match wanted {
            WantedVersion::LastCommit => self.last_commit.get(key).and_then(write_of_key),
            // Section 4.2: the reader has seen these stamps committed on other partitions. A writer
            // commits only after all partitions have prepared, so any version of the key with one
            // of them is here, and will commit here too. The reader need not wait for that.
            WantedVersion::Among(stamps) => stamps.iter().rev().find_map(write_of_key),
        }
    }

    /// The first round of a write: stores the versions. Returns their status, which is `Discarded`
    /// if this partition has promised to refuse them.
    pub(super) fn prepare(
        &mut self,
        ctx: &mut RampCtx<'_>,
        write: PreparedWrite,
    ) -> DiskResult<WriteStatus> {
        if let Some(status) = self.statuses.get(&write.stamp) {
            return Ok(*status);
        }
        self.log(ctx, PartitionRecord::Prepared(write))?;
        Ok(WriteStatus::Prepared)
    }

    /// Commits or discards a prepared write. A second decision has no effect.
    pub(super) fn decide(
        &mut self,
        ctx: &mut RampCtx<'_>,
        stamp: Stamp,
        decision: WriteStatus,
    ) -> DiskResult {
        if self.undecided.contains_key(&stamp) {
            self.log(ctx, PartitionRecord::Decided(stamp, decision))?;
        }
        Ok(())
    }

    /// Cooperative termination (section 4.6): the coordinator of a stalled write may have crashed.
    /// The partition asks all partitions of the write what they know about it.
    pub(super) fn inquire_about_stalled_writes(
        &mut self,
        ctx: &mut RampCtx<'_>,
        params: &RampParams,
    ) {
        for (&stamp, write) in &mut self.undecided {
            write.age = write.age.saturating_add(1);
            planted!(in params.bug, TerminatesAlone => write.unanswered = VecSet::from([ctx.me()]));
            if write.age >= STALLED_AFTER_PERIODS {
                for &partition in &write.unanswered {
                    ctx.send(partition, RampMessage::Inquire(stamp));
                }
            }
        }
    }

    /// Another partition asks about a write. If this one has not prepared it, the other one will
    /// discard it. This one must then refuse a late `prepare`, or the coordinator could still
    /// commit.
    pub(super) fn on_inquiry(
        &mut self,
        ctx: &mut RampCtx<'_>,
        stamp: Stamp,
    ) -> DiskResult<WriteStatus> {
        if !self.statuses.contains_key(&stamp) {
            self.log(ctx, PartitionRecord::Decided(stamp, WriteStatus::Discarded))?;
        }
        Ok(self.statuses[&stamp])
    }

    /// A partition has answered an inquiry.
    pub(super) fn on_status(
        &mut self,
        ctx: &mut RampCtx<'_>,
        from: NodeId,
        stamp: Stamp,
        status: WriteStatus,
    ) -> DiskResult {
        let Some(write) = self.undecided.get_mut(&stamp) else { return Ok(()) };
        write.unanswered.remove(&from);
        let decision = match status {
            // A decision of any partition holds for all of them.
            WriteStatus::Committed | WriteStatus::Discarded => status,
            // All have prepared. The coordinator has no reason to abort, and would commit too.
            WriteStatus::Prepared if write.unanswered.is_empty() => WriteStatus::Committed,
            WriteStatus::Prepared => return Ok(()),
        };
        ctx.reached("terminated");
        ctx.note(|| format!("ends the stalled write {stamp} as {decision}"));
        self.decide(ctx, stamp, decision)
    }

    fn log(&mut self, ctx: &mut RampCtx<'_>, record: PartitionRecord) -> DiskResult {
        match &record {
            PartitionRecord::Prepared(write) => {
                assert!(!self.statuses.contains_key(&write.stamp), "a write is prepared only once");
            }
            PartitionRecord::Decided(_, decision) => {
                assert_ne!(*decision, WriteStatus::Prepared, "a decision commits or discards");
            }
        }
        journal::append(&mut ctx.disk(), JOURNAL, &record)?;
        self.apply(record);
        Ok(())
    }

    fn apply(&mut self, record: PartitionRecord) {
        match record {
            PartitionRecord::Prepared(write) => {
                let undecided = UndecidedWrite { age: 0, unanswered: write.partitions.clone() };
                self.statuses.insert(write.stamp, WriteStatus::Prepared);
                self.undecided.insert(write.stamp, undecided);
                self.writes.insert(write.stamp, write);
            }
            PartitionRecord::Decided(stamp, decision) => {
                self.statuses.insert(stamp, decision);
                self.undecided.remove(&stamp);
                if decision == WriteStatus::Discarded {
                    self.writes.remove(&stamp);
                } else {
                    self.make_visible(stamp);
                }
            }
        }
    }

    /// Commits may arrive in any order. The highest stamp of each key wins.
    fn make_visible(&mut self, stamp: Stamp) {
        let Some(write) = self.writes.get(&stamp) else { return };
        for key in write.values.keys() {
            let last_commit = self.last_commit.entry(key.clone()).or_insert(stamp);
            *last_commit = stamp.max(*last_commit);
        }
    }
}
