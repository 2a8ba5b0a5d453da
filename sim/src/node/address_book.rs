//! The addresses and names of all hosts, and the faults of their lookups.

use std::time::Duration;

use serde::Serialize;

use crate::network::AddressTable;
use crate::node::shared::Shared;
use crate::util::host_names::HostNames;
use crate::util::id::{HoldId, NodeId};
use crate::util::vec_map::{VecMap, VecSet};

/// A failure takes this long, so that time passes while a program retries without a pause.
const FAILURE_LATENCY: Duration = Duration::from_millis(1);

/// A fault of the lookups that one host makes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum DnsFault {
    /// Each lookup ends with a temporary failure.
    Errors,
    /// Each answer arrives this much later. The delays of overlapping faults add up.
    Slow(Duration),
}

/// The combined effect of all faults on one lookup.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LookupFate {
    /// The time until the answer arrives.
    pub delay: Duration,
    /// Whether the answer is a temporary failure.
    pub fails: bool,
}

/// The kernel shares this with the sockets of all hosts, whose calls have no context.
#[derive(Debug)]
pub(crate) struct AddressBook {
    pub(crate) addresses: AddressTable,
    pub(crate) names: HostNames,
    /// The initial members by their role, in lower case.
    pub(crate) roles: VecMap<String, Vec<NodeId>>,
    /// The active faults, by the host that asks.
    pub(crate) faults: VecMap<(NodeId, HoldId), DnsFault>,
    /// The faults that have affected a lookup.
    pub(crate) effective_faults: VecSet<HoldId>,
}

impl AddressBook {
    pub(crate) fn new(shared: &Shared) -> AddressBook {
        let mut roles: VecMap<String, Vec<NodeId>> = VecMap::new();
        for host in &shared.members {
            let role = &shared.role_names[usize::from(shared.roles[host.index()])];
            roles.entry(role.to_ascii_lowercase()).or_default().push(*host);
        }
        AddressBook {
            addresses: AddressTable::new(shared.roles.len()),
            names: shared.host_names.clone(),
            roles,
            faults: VecMap::new(),
            effective_faults: VecSet::new(),
        }
    }

    /// Applies the active faults to one lookup of `host`.
    pub(crate) fn apply_faults(&mut self, host: NodeId) -> LookupFate {
        let mut fate = LookupFate::default();
        for ((_, hold), fault) in self.faults.range((host, HoldId(0))..=(host, HoldId(u32::MAX))) {
            self.effective_faults.insert(*hold);
            match fault {
                DnsFault::Errors => fate.fails = true,
                DnsFault::Slow(by) => fate.delay = fate.delay.saturating_add(*by),
            }
        }
        if fate.fails {
            fate.delay = fate.delay.max(FAILURE_LATENCY);
        }
        fate
    }
}
