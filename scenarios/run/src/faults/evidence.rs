//! Counts the faults that take effect only if an operation, a message or a lookup meets them.

use seedbed_sim::NodeId;
use seedbed_sim::control::{HoldId, KernelFault, Shaping};

use super::FaultInjector;
use crate::world::World;

/// The place where the kernel records the effect of a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Evidence {
    Disk(NodeId, HoldId),
    Message(HoldId),
    Lookup(HoldId),
    /// The label of a port filter. All holds of a fault share it.
    Ports(u64),
}

impl Evidence {
    pub(super) fn of(hold: HoldId, fault: &KernelFault) -> Option<Evidence> {
        match fault {
            KernelFault::Disk(host, _) => Some(Evidence::Disk(*host, hold)),
            KernelFault::Message(_) => Some(Evidence::Message(hold)),
            KernelFault::Dns(..) => Some(Evidence::Lookup(hold)),
            KernelFault::CutPorts(_, filter)
            | KernelFault::Shape(_, Shaping { ports: Some(filter), .. }) => {
                Some(Evidence::Ports(filter.label))
            }
            _ => None,
        }
    }

    fn exists(self, world: &World) -> bool {
        match self {
            Evidence::Disk(host, hold) => world.disk_hits(host, hold) > 0,
            Evidence::Message(hold) => world.network().rule_met(hold),
            Evidence::Lookup(hold) => world.network().has_affected_lookup(hold),
            Evidence::Ports(label) => world.network().has_matched_ports(label),
        }
    }
}

impl FaultInjector {
    /// Counts the faults that have taken effect by now. Call this before releasing them.
    pub(crate) fn count_open(&mut self, world: &World) {
        for (evidence, firing) in std::mem::take(&mut self.open) {
            if evidence.exists(world) {
                self.count_effect(&firing);
            } else {
                // The fault may stay active, as a disk fault outside a core does at the heal.
                self.open.push((evidence, firing));
            }
        }
    }
}
