//! Numbers the points at which a host could crash, so that a caller can try each of them.

use serde::{Deserialize, Serialize};

use crate::kernel::core::Core;
use crate::kernel::crash_points::{
    CrashTiming, StepCut, disk_operations, is_output, truncation_point,
};
use crate::node::effects::RawEffect;
use crate::util::id::NodeId;
use crate::util::time::SimTime;
use crate::util::vec_map::VecMap;

/// A point of a run at which a host could have crashed. A step with `n` outputs, blocking syncs
/// and disk operations has `n + 1` points: one before each of them, and one at its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PassedPoint {
    /// The host.
    pub host: NodeId,
    /// The number for [`CrashTiming::Point`]. Each host counts from 0.
    pub number: u64,
    /// The time of the step.
    pub time: SimTime,
    /// False if a crash here leaves the same disk and the same sent messages as a crash at the
    /// host's previous point.
    pub is_distinct: bool,
    /// An upper bound on the disk's unsynced operations. With 0, the crash model does not matter.
    pub unsynced_operations: u64,
    /// Whether the step is a boot, or one of the steps right after it that change the disk.
    /// A runtime can declare a longer recovery.
    pub is_recovery: bool,
}

/// The points that a run has passed.
#[derive(Debug, Default)]
pub(super) struct PointLog {
    pub(super) points: Vec<PassedPoint>,
    hosts: VecMap<NodeId, PointCounter>,
}

/// The state of a host after its latest step.
#[derive(Debug, Default)]
struct PointCounter {
    /// The number of the next point.
    next: u64,
    incarnation: Option<u32>,
    is_recovering: bool,
    unsynced_operations: u64,
}

/// The lasting effects of the part of a step that precedes a crash.
#[derive(Clone, Copy, PartialEq, Eq)]
struct StepPrefix {
    /// The number of the first disk operation that does not happen.
    operation: u64,
    /// The outputs that have left, and the blocking syncs that have ended.
    completed: usize,
}

impl StepPrefix {
    fn of(effects: &[RawEffect], kept: u64) -> StepPrefix {
        let (end, operation) = truncation_point(effects, kept);
        let mut completed = 0;
        let mut is_gated = false;
        for effect in &effects[..end] {
            // An output that waits for a sync is lost with the process.
            is_gated |= effect.gate().is_some();
            if effect.is_block() || (is_output(effect) && !is_gated) {
                completed += 1;
            }
        }
        StepPrefix { operation, completed }
    }
}

impl PointLog {
    /// Records the points of the step that just ran. Returns the earliest cut of the step: `other`,
    /// or that of a crash which waits for one of these points.
    #[cold]
    pub(super) fn record_step(
        &mut self,
        core: &Core,
        id: NodeId,
        actions: u64,
        other: Option<StepCut>,
    ) -> Option<StepCut> {
        let counter = self.hosts.entry(id).or_default();
        let machine = &core.hosts[id.index()].machine;
        let effects = &core.effects;

        let operations = disk_operations(effects);
        let is_boot = counter.incarnation != Some(machine.incarnation);
        counter.incarnation = Some(machine.incarnation);
        counter.is_recovering =
            is_boot || machine.is_recovering || (counter.is_recovering && operations > 0);

        let mut cut = other;
        if actions > 0 {
            let unsynced = machine.disk.unsynced_operations();
            let unsynced_before = unsynced.saturating_sub(operations);
            let has_synced = unsynced_before != counter.unsynced_operations;
            counter.unsynced_operations = unsynced;

            let start = StepPrefix::of(effects, 0);
            let mut previous = start;
            for kept in 0..=other.map_or(actions, |other| other.kept) {
                let prefix = StepPrefix::of(effects, kept);
                let number = counter.next;
                counter.next += 1;
                self.points.push(PassedPoint {
                    host: id,
                    number,
                    time: core.now,
                    is_distinct: if kept == 0 { has_synced || is_boot } else { prefix != previous },
                    unsynced_operations: unsynced_before + (prefix.operation - start.operation),
                    is_recovery: counter.is_recovering,
                });
                previous = prefix;
                if let Some(armed) =
                    core.hosts[id.index()].armed(|at| at == CrashTiming::Point(number))
                {
                    cut = Some(StepCut { hold: armed.hold, kept });
                    break;
                }
            }
        }
        cut
    }
}
