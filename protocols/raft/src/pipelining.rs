//! Follower progress and flow control at the leader (thesis, section 10.2.2).

use std::collections::VecDeque;
use std::rc::Rc;

use seedbed_sim::NodeId;
use serde::Serialize;

use super::log::{Index, Term};

/// The leader's view of one follower's log.
///
/// Invariant: `matched < next`, and `next` is at most one past the leader's log.
#[derive(Clone, Debug, Serialize)]
pub struct Progress {
    /// The follower.
    pub host: NodeId,
    /// The next entry to send.
    pub next: Index,
    /// The last index at which the follower's durable log is known to match.
    pub matched: Index,
    /// The highest round that the follower has acknowledged.
    pub(super) round: u64,
    /// The number of heartbeats since the follower's last reply.
    pub(super) silent: u32,
    /// The replication mode.
    pub flow: Flow,
}

/// The replication mode for a follower.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Flow {
    /// The leader searches for the last matching index, one message at a time.
    Probe {
        /// Whether a probe has been sent since the last reply or heartbeat.
        waits: bool,
    },
    /// The leader pipelines messages without waiting for replies. If a message is lost, the
    /// follower rejects the next one.
    Stream {
        /// The last index of each unacknowledged message.
        in_flight: VecDeque<Index>,
    },
    /// The follower needs compacted entries, so it receives a snapshot (section 7).
    Install(Install),
}

/// A snapshot transfer in progress.
#[derive(Clone, Debug, Serialize)]
pub struct Install {
    /// The snapshot's last index and term.
    pub(super) last: (Index, Term),
    #[serde(skip)]
    pub(super) bytes: Rc<[u8]>,
    /// The number of bytes that the follower has acknowledged.
    pub(super) received: u64,
    /// Whether a chunk has been sent since the last reply or heartbeat.
    pub(super) waits: bool,
}

impl Progress {
    /// Starts probing at `next`.
    pub(super) fn new(host: NodeId, next: Index) -> Self {
        Progress { host, next, matched: 0, round: 0, silent: 0, flow: Flow::Probe { waits: false } }
    }

    /// Whether a message with entries may be sent now.
    pub(super) fn is_ready(&self, window: u32) -> bool {
        match &self.flow {
            Flow::Probe { waits } => !waits,
            Flow::Stream { in_flight } => in_flight.len() < window as usize,
            Flow::Install(_) => false,
        }
    }

    /// Records that entries up to `last` were sent.
    pub(super) fn sent(&mut self, last: Index) {
        match &mut self.flow {
            Flow::Probe { waits } => *waits = true,
            Flow::Stream { in_flight } => {
                in_flight.push_back(last);
                self.next = last + 1;
            }
            Flow::Install(_) => {}
        }
    }

    /// Records that the logs match up to `index`, and returns whether `matched` advanced. A late
    /// reply never lowers `matched`.
    pub(super) fn record_match(&mut self, index: Index) -> bool {
        let is_new = index > self.matched;
        self.matched = self.matched.max(index);
        match &mut self.flow {
            Flow::Stream { in_flight } => {
                while in_flight.front().is_some_and(|last| *last <= index) {
                    in_flight.pop_front();
                }
                self.next = self.next.max(index + 1);
            }
            Flow::Probe { .. } if index + 1 >= self.next => self.stream_from(index + 1),
            Flow::Probe { waits } => *waits = false,
            Flow::Install(install) if index >= install.last.0 => self.stream_from(index + 1),
            Flow::Install(_) => {}
        }
        is_new
    }

    /// Records that the follower lacks the leader's entry at `rejected`. The logs may match below
    /// `hint`.
    pub(super) fn record_conflict(&mut self, rejected: Index, hint: Index) {
        let is_late = match self.flow {
            // The reply belongs to an earlier probe.
            Flow::Probe { .. } => rejected + 1 != self.next,
            Flow::Stream { .. } => false,
            Flow::Install(_) => true,
        };
        if !is_late && rejected > self.matched {
            self.next = hint.min(rejected).max(self.matched + 1);
            self.flow = Flow::Probe { waits: false };
        }
    }

    /// Starts a snapshot transfer. Replication resumes after the snapshot's last index.
    pub(super) fn install(&mut self, last: (Index, Term), bytes: Rc<[u8]>) {
        self.next = last.0 + 1;
        self.flow = Flow::Install(Install { last, bytes, received: 0, waits: false });
    }

    /// Allows a retransmission, because the last message may have been lost.
    pub(super) fn on_heartbeat(&mut self) {
        self.silent = self.silent.saturating_add(1);
        match &mut self.flow {
            Flow::Probe { waits } | Flow::Install(Install { waits, .. }) => *waits = false,
            // If entries were lost, the follower rejects the heartbeat.
            Flow::Stream { .. } => {}
        }
    }

    fn stream_from(&mut self, next: Index) {
        self.next = next;
        self.flow = Flow::Stream { in_flight: VecDeque::new() };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn streaming(matched: Index) -> Progress {
        let mut progress = Progress::new(NodeId::host(1), matched + 1);
        assert!(progress.record_match(matched));
        progress
    }

    fn in_flight(progress: &Progress) -> Option<usize> {
        match &progress.flow {
            Flow::Stream { in_flight } => Some(in_flight.len()),
            Flow::Probe { .. } | Flow::Install(_) => None,
        }
    }

    #[test]
    fn probing_sends_one_message_at_a_time() {
        let mut progress = Progress::new(NodeId::host(1), 10);
        assert!(progress.is_ready(4));
        progress.sent(12);
        assert!(!progress.is_ready(4) && progress.next == 10);
        progress.record_conflict(9, 5);
        assert!(progress.is_ready(4) && progress.next == 5);
        // Late replies to the first probe change nothing.
        progress.record_conflict(9, 2);
        assert_eq!(progress.next, 5);
        progress.sent(6);
        assert!(progress.record_match(6));
        assert_eq!((progress.matched, progress.next, in_flight(&progress)), (6, 7, Some(0)));
    }

    #[test]
    fn a_stream_fills_its_window() {
        let mut progress = streaming(6);
        for last in [7, 9, 10] {
            assert!(progress.is_ready(3));
            progress.sent(last);
        }
        assert!(!progress.is_ready(3) && progress.next == 11);
        // Acknowledgements are cumulative.
        assert!(progress.record_match(9));
        assert_eq!((progress.next, in_flight(&progress)), (11, Some(1)));
        assert!(!progress.record_match(7));
        assert_eq!(progress.matched, 9);
    }

    #[test]
    fn a_rejection_resumes_after_the_match_index() {
        let mut progress = streaming(6);
        progress.sent(8);
        progress.sent(9);
        progress.record_conflict(8, 7);
        assert_eq!((progress.next, in_flight(&progress)), (7, None));
        // A rejection never lowers the match index.
        let mut progress = streaming(6);
        progress.sent(8);
        progress.record_conflict(6, 1);
        assert_eq!((progress.next, progress.matched), (9, 6));
        progress.record_conflict(8, 2);
        assert_eq!(progress.next, 7);
    }

    #[test]
    fn entries_follow_a_snapshot() {
        let mut progress = Progress::new(NodeId::host(1), 3);
        progress.install((20, 4), Rc::from([1, 2, 3]));
        progress.record_conflict(2, 1);
        assert!(!progress.record_match(0) && !progress.is_ready(9));
        assert!(progress.record_match(20));
        assert_eq!((progress.next, in_flight(&progress)), (21, Some(0)));
    }
}
