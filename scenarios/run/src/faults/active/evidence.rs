//! Tells whether a fault has had an effect, if it has one only if an operation, a message or a
//! lookup meets them.

use seedbed_sim::NodeId;
use seedbed_sim::control::{HoldId, KernelFault, Shaping};

use crate::world::World;

/// The place where the kernel records the effect of a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Evidence {
    Disk(NodeId, HoldId),
    Message(HoldId),
    Lookup(HoldId),
    /// The label of a port filter. All holds of a fault share it.
    Ports(u64),
}

impl Evidence {
    pub(crate) fn of(hold: HoldId, fault: &KernelFault) -> Option<Evidence> {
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

    pub(crate) fn exists(self, world: &World) -> bool {
        match self {
            Evidence::Disk(host, hold) => world.disk_hits(host, hold) > 0,
            Evidence::Message(hold) => world.network().rule_met(hold),
            Evidence::Lookup(hold) => world.network().has_affected_lookup(hold),
            Evidence::Ports(label) => world.network().has_matched_ports(label),
        }
    }
}
