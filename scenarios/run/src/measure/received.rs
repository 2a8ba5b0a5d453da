//! The message kinds that hosts have handled, by role and status, and the successful operations.

use seedbed_sim::VecMap;
use seedbed_sim::control::Kernel;
use serde::{Deserialize, Serialize};

use crate::world::World;

/// The handled message kinds, keyed by the host's role and then by the node's status. If a node has
/// no status, its role is also the second key.
pub type Received = VecMap<String, VecMap<String, KindSet>>;

/// A set of kinds of messages or operations, stored as one `0` or `1` per kind, in order. Trailing
/// zeros are omitted. Storing names would double the size of a results file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct KindSet(String);

impl KindSet {
    /// Whether the set has the kind with this index.
    #[must_use]
    pub fn contains(&self, kind: usize) -> bool {
        self.0.as_bytes().get(kind) == Some(&b'1')
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn insert(&mut self, kind: usize) {
        self.add(&KindSet("0".repeat(kind) + "1"));
    }

    /// Adds the kinds of another set.
    pub fn add(&mut self, other: &KindSet) {
        let digit = |kind| if self.contains(kind) || other.contains(kind) { '1' } else { '0' };
        self.0 = (0..self.0.len().max(other.0.len())).map(digit).collect();
    }
}

/// The kinds that the hosts of a run have handled.
pub(crate) fn received_in(sim: &Kernel) -> Received {
    let mut received = Received::new();
    for kind in 0..sim.kinds().len() {
        for (role, status) in sim.network().receivers(kind) {
            let status = if status.is_empty() { role } else { status };
            let statuses = received.entry(role.to_owned()).or_default();
            statuses.entry(status.to_owned()).or_default().insert(kind);
        }
    }
    received
}

/// The kinds of operation that have succeeded in a run.
pub(crate) fn succeeded_in(world: &World) -> KindSet {
    let tallies = world.service.tally_operations(&mut world.records().iter());
    let mut succeeded = KindSet::default();
    for (index, kind) in world.service.operation_kinds().into_iter().enumerate() {
        if tallies.iter().any(|tally| tally.kind == kind && tally.ok > 0) {
            succeeded.insert(index);
        }
    }
    succeeded
}

/// Adds `more` to `total`.
pub fn add_received(total: &mut Received, more: &Received) {
    for (role, statuses) in more {
        let total = total.entry(role.clone()).or_default();
        for (status, kinds) in statuses {
            total.entry(status.clone()).or_default().add(kinds);
        }
    }
}
