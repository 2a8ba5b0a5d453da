//! The changes of the cluster since the start of the run.

use std::collections::BTreeSet;

use crate::util::id::NodeId;

/// The hosts that have joined or left.
#[derive(Default)]
pub(crate) struct Membership {
    /// Hosts that have left, including spares.
    away: BTreeSet<NodeId>,
    /// Spare hosts that have joined at some time.
    joined: BTreeSet<NodeId>,
}

impl Membership {
    pub(crate) fn has_left(&self, host: NodeId) -> bool {
        self.away.contains(&host)
    }

    pub(crate) fn has_joined(&self, spare: NodeId) -> bool {
        self.joined.contains(&spare)
    }

    /// Returns false if the spare has joined before.
    pub(crate) fn join(&mut self, spare: NodeId) -> bool {
        self.joined.insert(spare)
    }

    pub(crate) fn leave(&mut self, host: NodeId) {
        self.away.insert(host);
    }

    /// Returns false if the host had not left.
    pub(crate) fn rejoin(&mut self, host: NodeId) -> bool {
        self.away.remove(&host)
    }

    /// The `initial` members and then the joined spares, without the hosts that have left.
    pub(crate) fn current(&self, initial: &[NodeId]) -> Vec<NodeId> {
        initial.iter().chain(&self.joined).copied().filter(|host| !self.has_left(*host)).collect()
    }
}
