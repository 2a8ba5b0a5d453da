//! The queue of updates to piggyback (section 4.1).

use std::cmp::Reverse;

use seedbed_common::parts::host_map::HostMap;
use seedbed_sim::{NodeId, VecSet};
use serde::Serialize;

/// The members with a pending update. The queue holds no claims: a message carries the claim that
/// the member list has when the message is sent.
#[derive(Clone, Debug, Default, Serialize)]
pub struct UpdateQueue {
    entries: HostMap<QueueEntry>,
    /// The same entries, in the order in which they are sent.
    #[serde(skip)]
    by_priority: VecSet<QueueEntry>,
    /// The number of updates that were ever added.
    #[serde(skip)]
    added: u32,
}

/// Section 4.1: the update that was sent least often comes first. The newest wins a tie.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
struct QueueEntry {
    times_sent: u32,
    #[serde(skip)]
    sequence: Reverse<u32>,
    #[serde(skip)]
    member: NodeId,
}

impl UpdateQueue {
    /// Queues an update about `member`, replacing any earlier one.
    pub fn add(&mut self, member: NodeId) {
        self.added += 1;
        self.put(QueueEntry { times_sent: 0, sequence: Reverse(self.added), member });
    }

    pub fn keep_only(&mut self, member: NodeId) {
        self.by_priority.retain(|entry| entry.member == member);
        self.entries.retain(|other| other == member);
        assert!(self.by_priority.len() <= 1, "a member has at most one update");
    }

    pub fn remove(&mut self, member: NodeId) {
        if let Some(entry) = self.entries.remove(member) {
            self.by_priority.remove(&entry);
        }
    }

    fn put(&mut self, entry: QueueEntry) {
        if let Some(replaced) = self.entries.insert(entry.member, entry) {
            self.by_priority.remove(&replaced);
        }
        self.by_priority.insert(entry);
    }

    pub fn is_empty(&self) -> bool {
        self.by_priority.is_empty()
    }

    /// Picks up to `count` updates for one message. An update leaves the queue when it has been
    /// sent `retransmit_limit` times.
    pub fn take(&mut self, count: u32, retransmit_limit: u64) -> Vec<NodeId> {
        let chosen: Vec<QueueEntry> =
            self.by_priority.iter().take(count as usize).copied().collect();
        for entry in &chosen {
            let times_sent = entry.times_sent + 1;
            if u64::from(times_sent) < retransmit_limit {
                self.put(QueueEntry { times_sent, ..*entry });
            } else {
                self.remove(entry.member);
            }
        }
        chosen.into_iter().map(|entry| entry.member).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_least_sent_update_goes_first_until_its_limit() {
        let [a, b, c] = [0, 1, 2].map(NodeId::host);
        let mut queue = UpdateQueue::default();
        assert!(queue.is_empty());
        queue.add(a);
        queue.add(b);
        assert_eq!(queue.take(1, 3), [b], "the latest first");
        assert_eq!(queue.take(1, 3), [a]);
        queue.add(c);
        assert_eq!(queue.take(2, 3), [c, b]);
        assert_eq!(queue.take(3, 3), [c, a, b]);
        assert_eq!(queue.take(3, 3), [c, a], "b has been sent 3 times");
        assert!(queue.is_empty());
    }

    #[test]
    fn removed_updates_are_not_sent() {
        let [a, b] = [0, 1].map(NodeId::host);
        let mut queue = UpdateQueue::default();
        queue.add(a);
        queue.add(b);
        queue.remove(a);
        assert_eq!(queue.take(3, 3), [b]);
        queue.add(a);
        queue.keep_only(b);
        assert_eq!(queue.take(3, 3), [b]);
        assert_eq!(queue.take(3, 3), [b]);
        assert!(queue.is_empty(), "b has been sent 3 times");
    }
}
