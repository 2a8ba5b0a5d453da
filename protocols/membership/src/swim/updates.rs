//! The queue of updates to gossip.

use seedbed_sim::{NodeId, VecSet};
use serde::Serialize;

use seedbed_common::parts::host_map::HostMap;

/// The members with a pending update. The update sent least often comes first (section 4.1), and
/// the newest wins a tie.
#[derive(Clone, Debug, Default, Serialize)]
pub struct UpdateQueue {
    #[serde(skip)]
    queue: VecSet<QueueEntry>,
    entries: HostMap<QueueEntry>,
    #[serde(skip)]
    added: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
struct QueueEntry {
    times_sent: u32,
    /// Decreases with each update, so newer updates sort first.
    #[serde(skip)]
    age: u32,
    #[serde(skip)]
    member: NodeId,
}

impl UpdateQueue {
    /// Queues an update about `member`, replacing any earlier one.
    pub fn add(&mut self, member: NodeId) {
        self.added += 1;
        self.put(QueueEntry { times_sent: 0, age: u32::MAX - self.added, member });
    }

    pub fn keep_only(&mut self, member: NodeId) {
        self.queue.retain(|place| place.member == member);
        self.entries.retain(|other| other == member);
    }

    pub fn drop(&mut self, member: NodeId) {
        if let Some(place) = self.entries.remove(member) {
            self.queue.remove(&place);
        }
    }

    fn put(&mut self, place: QueueEntry) {
        if let Some(before) = self.entries.insert(place.member, place) {
            self.queue.remove(&before);
        }
        self.queue.insert(place);
    }

    pub fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    /// Picks the updates for one message. `most` limits the updates per message, and `times` limits
    /// the transmissions per update.
    pub fn take(&mut self, most: u32, times: u64) -> Vec<NodeId> {
        if self.queue.is_empty() {
            return Vec::new();
        }
        let entries: Vec<QueueEntry> = self.queue.iter().take(most as usize).copied().collect();
        for place in &entries {
            if u64::from(place.times_sent) + 1 < times {
                self.put(QueueEntry { times_sent: place.times_sent + 1, ..*place });
            } else {
                self.drop(place.member);
            }
        }
        entries.into_iter().map(|place| place.member).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_least_sent_update_goes_first_until_its_limit() {
        let [a, b, c] = [0, 1, 2].map(NodeId::host);
        let mut news = UpdateQueue::default();
        assert!(news.is_empty());
        news.add(a);
        news.add(b);
        assert_eq!(news.take(1, 3), [b], "the latest first");
        assert_eq!(news.take(1, 3), [a]);
        news.add(c);
        assert_eq!(news.take(2, 3), [c, b]);
        assert_eq!(news.take(3, 3), [c, a, b]);
        assert_eq!(news.take(3, 3), [c, a], "b has been sent 3 times");
        assert!(news.is_empty());
        news.add(a);
        news.add(b);
        news.drop(a);
        assert_eq!(news.take(3, 3), [b]);
        news.add(a);
        news.keep_only(b);
        assert_eq!(
            (news.take(3, 3), news.take(3, 3)),
            (vec![b], vec![b]),
            "b was sent once before"
        );
        assert!(news.is_empty());
    }
}
