//! Tombstones: the members that have died or left, and that stale gossip must not bring back.

use std::time::Duration;

use seedbed_sim::{NodeId, VecMap, VecSet};
use serde::Serialize;

/// When each former member died or left, on the local monotonic clock.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Tombstones {
    since: VecMap<NodeId, Duration>,
    /// An index of `since`, oldest first.
    #[serde(skip)]
    by_age: VecSet<Tombstone>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Tombstone {
    since: Duration,
    member: NodeId,
}

impl Tombstones {
    /// Adds or refreshes a tombstone.
    pub fn insert(&mut self, member: NodeId, now: Duration) {
        self.remove(member);
        self.since.insert(member, now);
        self.by_age.insert(Tombstone { since: now, member });
        assert_eq!(self.by_age.len(), self.since.len(), "each tombstone is indexed once");
    }

    pub fn remove(&mut self, member: NodeId) {
        if let Some(since) = self.since.remove(&member) {
            self.by_age.remove(&Tombstone { since, member });
        }
    }

    /// Whether the member has a tombstone of at least this age.
    pub fn is_older_than(&self, member: NodeId, age: Duration, now: Duration) -> bool {
        self.since.get(&member).is_some_and(|since| *since + age <= now)
    }

    /// Removes the oldest tombstone if it has at least this age, and returns its member.
    pub fn pop_older_than(&mut self, age: Duration, now: Duration) -> Option<NodeId> {
        let oldest = *self.by_age.first()?;
        if oldest.since + age > now {
            return None;
        }
        self.remove(oldest.member);
        Some(oldest.member)
    }
}
