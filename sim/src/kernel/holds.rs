//! The holds of all active faults.

use std::collections::{BTreeMap, BTreeSet};

use crate::kernel::crash_points::CrashTiming;
use crate::kernel::faults::{FaultTarget, KernelFault};
use crate::util::id::{HoldId, NodeId};
use crate::util::vec_map::VecMap;

/// The active faults, indexed by hold.
#[derive(Default)]
pub(crate) struct Holds {
    pub(super) made: u32,
    held: BTreeMap<HoldId, KernelFault>,
    /// Indexes the host faults in `held` by their host.
    by_host: BTreeSet<(NodeId, HoldId)>,
    /// The number of faults in `held` that need to see each step.
    pub(super) watching_steps: i64,
    /// The number of faults in `held` that wait for a message to be sent.
    pub(super) watching_sends: i64,
    /// The number of faults in `held` that need the order of disk operations in a step.
    pub(super) watching_disks: i64,
    /// How many operations each released disk fault has affected.
    pub(super) disk_hits: VecMap<HoldId, u32>,
}

impl Holds {
    pub(super) fn ids(&self) -> Vec<HoldId> {
        self.held.keys().copied().collect()
    }

    pub(super) fn fault(&self, hold: HoldId) -> Option<&KernelFault> {
        self.held.get(&hold)
    }

    /// The faults of one host, oldest first.
    pub(super) fn of_host(&self, host: NodeId) -> impl Iterator<Item = (HoldId, &KernelFault)> {
        let holds = self.by_host.range((host, HoldId(0))..=(host, HoldId(u32::MAX)));
        holds.map(|(_, hold)| (*hold, &self.held[hold]))
    }

    /// Returns the host's holds whose fault satisfies `chosen`, oldest first.
    pub(super) fn find(&self, host: NodeId, chosen: fn(&KernelFault) -> bool) -> Vec<HoldId> {
        self.of_host(host).filter(|(_, fault)| chosen(fault)).map(|(hold, _)| hold).collect()
    }

    /// Adds a hold, or replaces its fault.
    pub(super) fn insert(&mut self, hold: HoldId, fault: KernelFault) {
        self.remove(hold);
        if let FaultTarget::Host(host) = fault.target() {
            self.by_host.insert((host, hold));
        }
        self.count(&fault, 1);
        self.held.insert(hold, fault);
    }

    pub(super) fn remove(&mut self, hold: HoldId) -> Option<KernelFault> {
        let fault = self.held.remove(&hold)?;
        if let FaultTarget::Host(host) = fault.target() {
            self.by_host.remove(&(host, hold));
        }
        self.count(&fault, -1);
        Some(fault)
    }

    fn count(&mut self, fault: &KernelFault, change: i64) {
        if let KernelFault::Slow(..) | KernelFault::CrashAt(..) = fault {
            self.watching_steps += change;
        }
        if let KernelFault::CrashAt(_, point) = fault {
            self.watching_sends += change * i64::from(matches!(point.at, CrashTiming::Send(_)));
            self.watching_disks += change * i64::from(point.at != CrashTiming::Write);
        }
    }
}
