//! Tombstones of members that died or left.

use std::time::Duration;

use seedbed_sim::{NodeId, VecMap, VecSet};
use serde::Serialize;

/// When each former member died or left, on the local monotonic clock.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Tombstones {
    since: VecMap<NodeId, Duration>,
    in_order: VecSet<(Duration, NodeId)>,
}

impl Tombstones {
    /// Adds or refreshes a tombstone.
    pub fn insert(&mut self, member: NodeId, now: Duration) {
        self.remove(member);
        self.since.insert(member, now);
        self.in_order.insert((now, member));
    }

    pub fn remove(&mut self, member: NodeId) {
        if let Some(since) = self.since.remove(&member) {
            self.in_order.remove(&(since, member));
        }
    }

    /// Whether the member's tombstone was created at or before the given time.
    pub fn is_older(&self, member: NodeId, then: Option<Duration>) -> bool {
        self.since.get(&member).is_some_and(|since| Some(*since) <= then)
    }

    /// Removes the oldest tombstone if it was created at or before the given time. Returns the
    /// tombstone's member.
    pub fn take_older(&mut self, then: Option<Duration>) -> Option<NodeId> {
        let &(_, member) = self.in_order.first().filter(|(since, _)| Some(*since) <= then)?;
        self.remove(member);
        Some(member)
    }
}
