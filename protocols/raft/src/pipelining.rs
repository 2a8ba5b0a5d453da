//! Follower progress and flow control at the leader (section 5.3; thesis, section 10.2.2).

use std::collections::VecDeque;
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use seedbed_sim::NodeId;
use serde::Serialize;

use crate::log::{EntryId, Index};
use crate::throttle::{LIMIT_MIN, LinkEstimate, Throttle, Transmission};

/// A late or duplicated acknowledgement lets a probing leader send again, which repairs a loss
/// before the next heartbeat. Those messages cause more such acknowledgements, so without this
/// limit a network that duplicates would multiply them without end.
const OLD_ACKS_MAX: u32 = 16;

/// The leader's view of one follower's log.
///
/// Invariant: `matched < next`, and `next` is at most one past the leader's log.
#[derive(Clone, Debug, Serialize)]
pub struct Progress {
    /// The follower.
    pub host: NodeId,
    /// `nextIndex`: the next entry to send. It is a guess, which a rejection corrects.
    pub next: Index,
    /// `matchIndex`: the last index at which the follower's durable log is known to match. Commits
    /// rely on it, so only an acknowledgement raises it.
    pub matched: Index,
    /// The highest round that the follower has acknowledged.
    pub(crate) round: u64,
    /// The number of heartbeats since the follower's last reply.
    pub(crate) missed_heartbeats: u32,
    /// The replication mode.
    pub flow: Flow,
    #[serde(skip)]
    pub(crate) throttle: Throttle,
    /// The round in which the latest message with data was sent, if that message was large.
    #[serde(skip)]
    large_round: Option<u64>,
    /// The old acknowledgements that have arrived during a probe since `matched` last advanced.
    #[serde(skip)]
    old_acks: u32,
}

/// The replication mode for a follower.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Flow {
    /// The leader searches for the last matching index, one message at a time.
    Probe {
        /// Whether a probe has been sent since the last reply or heartbeat.
        is_in_flight: bool,
    },
    /// The leader sends messages without waiting for replies. If a message is lost, the follower
    /// rejects the next one.
    Pipeline {
        /// The unacknowledged messages, oldest first.
        in_flight: VecDeque<Batch>,
        /// The size of their entries, in bytes.
        #[serde(skip)]
        bytes: u64,
    },
    /// The follower needs compacted entries, so it receives a snapshot (section 7).
    Install(Install),
}

/// The entries of one message.
#[derive(Clone, Copy, Debug, Serialize)]
#[serde(transparent)]
pub struct Batch {
    /// The index of the last entry.
    pub last: Index,
    /// The size of the entries, in bytes.
    #[serde(skip)]
    pub bytes: u64,
}

/// A snapshot transfer in progress.
#[derive(Clone, Debug, Serialize)]
pub struct Install {
    /// The last entry that the snapshot covers.
    pub(crate) last: EntryId,
    #[serde(skip)]
    pub(crate) bytes: Rc<[u8]>,
    /// The number of bytes that the follower has acknowledged.
    pub(crate) received: u64,
    /// The number of bytes in the latest reply. Invariant: at most `received`.
    pub(crate) reported: u64,
    /// Whether a chunk has been sent since the last reply or heartbeat.
    pub(crate) is_in_flight: bool,
}

impl Progress {
    /// Starts probing at `next`.
    pub(crate) fn new(host: NodeId, next: Index, link: LinkEstimate) -> Self {
        assert!(next > 0, "a log starts at index 1");
        Progress {
            host,
            next,
            matched: 0,
            round: 0,
            missed_heartbeats: 0,
            flow: Flow::Probe { is_in_flight: false },
            throttle: Throttle::new(link),
            large_round: None,
            old_acks: 0,
        }
    }

    pub(crate) fn is_installing(&self) -> bool {
        matches!(self.flow, Flow::Install(_))
    }

    /// Whether a message with entries may be sent now.
    pub(crate) fn may_send(&self, window: u32) -> bool {
        match &self.flow {
            Flow::Probe { is_in_flight } => !is_in_flight,
            Flow::Pipeline { in_flight, bytes } => {
                in_flight.len() < window as usize && self.throttle.has_room(*bytes)
            }
            Flow::Install(_) => false,
        }
    }

    /// Records that entries were sent in a heartbeat `round`.
    pub(crate) fn record_sent(&mut self, batch: Batch, round: u64, now: Duration) {
        assert!(self.matched < self.next, "the follower lacks the next entry");
        assert!(batch.last >= self.next, "a batch has at least the next entry");
        let bytes = match &mut self.flow {
            // A probe may be rejected, so the next index stays until the reply arrives.
            Flow::Probe { is_in_flight } => {
                assert!(!*is_in_flight, "one probe is in flight at a time");
                *is_in_flight = true;
                batch.bytes
            }
            // Thesis, section 10.2.2: the leader assumes that the follower will accept the entries.
            Flow::Pipeline { in_flight, bytes } => {
                in_flight.push_back(batch);
                self.next = batch.last + 1;
                *bytes += batch.bytes;
                *bytes
            }
            Flow::Install(_) => unreachable!("a follower that needs the snapshot gets no entries"),
        };
        let is_large = self.throttle.is_large(bytes);
        self.record_transmission(Transmission { end: batch.last, bytes, is_large }, round, now);
    }

    /// Records that these bytes of the snapshot were sent in a heartbeat `round`.
    pub(crate) fn record_chunk(&mut self, chunk: Range<u64>, round: u64, now: Duration) {
        // Heartbeats repeat a chunk, so even a modest one must shrink if its reply is late.
        let bytes = chunk.end - chunk.start;
        let is_large = bytes > LIMIT_MIN || self.throttle.is_large(bytes);
        self.record_transmission(Transmission { end: chunk.end, bytes, is_large }, round, now);
    }

    fn record_transmission(&mut self, message: Transmission, round: u64, now: Duration) {
        self.large_round = self.throttle.is_large(message.bytes).then_some(round);
        // A follower that was already silent says nothing about a small message.
        if message.is_large || self.missed_heartbeats <= 1 {
            self.throttle.record_sent(message, now);
        }
    }

    /// Whether the latest probe or chunk may be sent again. Copies of a large one would pile up on
    /// a thin link. It counts as lost only when the follower has answered a later heartbeat.
    fn may_repeat(&self) -> bool {
        self.large_round.is_none_or(|sent_in| self.round > sent_in)
    }

    /// Tells the throttle that the match index has advanced at time `now`.
    pub(crate) fn time_match(&mut self, now: Duration, timeout: Duration) {
        if !self.is_installing() {
            self.throttle.record_ack(self.matched, now, timeout);
        }
    }

    /// Records any reply to AppendEntries. Returns whether it acknowledges a new round.
    pub(crate) fn record_reply(&mut self, round: u64) -> bool {
        self.missed_heartbeats = 0;
        let is_new_round = round > self.round;
        self.round = self.round.max(round);
        is_new_round
    }

    /// Records that the logs match up to `index`, and returns whether `matched` advanced.
    pub(crate) fn record_match(&mut self, index: Index) -> bool {
        // Replies may arrive out of order. A late one must not lower the match index.
        let has_advanced = index > self.matched;
        self.matched = self.matched.max(index);
        if has_advanced {
            self.old_acks = 0;
        } else if let Flow::Probe { is_in_flight: true } = self.flow {
            if self.old_acks == OLD_ACKS_MAX {
                return false;
            }
            self.old_acks += 1;
        }
        let may_repeat = self.may_repeat();
        match &mut self.flow {
            // An acknowledgement covers all earlier messages, even if their replies were lost.
            Flow::Pipeline { in_flight, bytes } => {
                while let Some(oldest) = in_flight.front()
                    && oldest.last <= index
                {
                    *bytes -= oldest.bytes;
                    in_flight.pop_front();
                }
                self.next = self.next.max(index + 1);
                assert!(self.matched < self.next, "the pipeline continues after the match");
                assert_eq!(in_flight.is_empty(), *bytes == 0, "only batches count as in flight");
            }
            // The probe has found the point where the logs match.
            Flow::Probe { .. } if index + 1 >= self.next => self.begin_pipeline(),
            // The reply belongs to an earlier message, so the search continues.
            Flow::Probe { is_in_flight } if may_repeat => *is_in_flight = false,
            // The follower has everything that the snapshot covers.
            Flow::Install(install) if index >= install.last.index => {
                self.throttle.restart();
                self.begin_pipeline();
            }
            Flow::Probe { .. } | Flow::Install(_) => {}
        }
        has_advanced
    }

    /// Records that the follower lacks the leader's entry at `rejected`. The logs may match below
    /// `hint`.
    pub(crate) fn record_conflict(&mut self, rejected: Index, hint: Index) {
        let is_expected = match self.flow {
            // Any other rejection belongs to an earlier probe.
            Flow::Probe { .. } => rejected + 1 == self.next,
            Flow::Pipeline { .. } => true,
            Flow::Install(_) => false,
        };
        // If the follower has since acknowledged that index, the rejection is out of date.
        if !is_expected || rejected <= self.matched {
            return;
        }
        // Section 5.3: back up by at least one entry, but not into the part known to match.
        self.next = hint.min(rejected).max(self.matched + 1);
        assert!(self.matched < self.next && self.next <= rejected, "a rejection backs up");
        self.flow = Flow::Probe { is_in_flight: false };
    }

    /// Starts a snapshot transfer. Replication resumes after the snapshot's last entry.
    pub(crate) fn begin_install(&mut self, last: EntryId, bytes: Rc<[u8]>) {
        assert!(!self.is_installing(), "a follower receives one snapshot at a time");
        self.next = last.index + 1;
        self.throttle.restart();
        self.flow =
            Flow::Install(Install { last, bytes, received: 0, reported: 0, is_in_flight: false });
    }

    fn begin_pipeline(&mut self) {
        self.next = self.matched + 1;
        self.flow = Flow::Pipeline { in_flight: VecDeque::new(), bytes: 0 };
    }

    /// Allows a retransmission, because the last message may have been lost.
    pub(crate) fn on_heartbeat(&mut self) {
        self.missed_heartbeats = self.missed_heartbeats.saturating_add(1);
        if !self.may_repeat() {
            return;
        }
        match &mut self.flow {
            Flow::Probe { is_in_flight } => *is_in_flight = false,
            // The follower may have lost chunks that it had acknowledged. It accepts no later chunk
            // until it has them again.
            Flow::Install(install) => {
                assert!(install.reported <= install.received, "a retry skips no bytes");
                install.received = install.reported;
                install.is_in_flight = false;
            }
            // If entries were lost, the follower rejects the heartbeat.
            Flow::Pipeline { .. } => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn probing(next: Index) -> Progress {
        Progress::new(NodeId::host(1), next, LinkEstimate::default())
    }

    fn send(progress: &mut Progress, last: Index, bytes: u64) {
        progress.record_sent(Batch { last, bytes }, 1, Duration::ZERO);
    }

    fn pipelining(matched: Index) -> Progress {
        let mut progress = probing(matched + 1);
        assert!(progress.record_match(matched));
        progress
    }

    fn in_flight(progress: &Progress) -> Option<usize> {
        match &progress.flow {
            Flow::Pipeline { in_flight, .. } => Some(in_flight.len()),
            Flow::Probe { .. } | Flow::Install(_) => None,
        }
    }

    #[test]
    fn probing_sends_one_message_at_a_time() {
        let mut progress = probing(10);
        assert!(progress.may_send(4));
        send(&mut progress, 12, 1);
        assert!(!progress.may_send(4) && progress.next == 10);
        progress.record_conflict(9, 5);
        assert!(progress.may_send(4) && progress.next == 5);
        // Late replies to the first probe change nothing.
        progress.record_conflict(9, 2);
        assert_eq!(progress.next, 5);
        send(&mut progress, 6, 1);
        assert!(progress.record_match(6));
        assert_eq!((progress.matched, progress.next, in_flight(&progress)), (6, 7, Some(0)));
    }

    #[test]
    fn old_acknowledgements_repeat_a_probe_only_up_to_a_limit() {
        let mut progress = pipelining(6);
        progress.record_conflict(8, 7);
        for _ in 0..=OLD_ACKS_MAX {
            send(&mut progress, 8, 1);
            progress.record_match(5);
        }
        assert!(!progress.record_match(6) && !progress.may_send(4));
        assert!(progress.record_match(8) && progress.may_send(4));
    }

    #[test]
    fn a_pipeline_fills_its_window() {
        let mut progress = pipelining(6);
        for last in [7, 9, 10] {
            assert!(progress.may_send(3));
            send(&mut progress, last, 1);
        }
        assert!(!progress.may_send(3) && progress.next == 11);
        // Acknowledgements are cumulative.
        assert!(progress.record_match(9));
        assert_eq!((progress.next, in_flight(&progress)), (11, Some(1)));
        assert!(!progress.record_match(7));
        assert_eq!(progress.matched, 9);
    }

    #[test]
    fn the_bytes_in_flight_are_limited() {
        let mut progress = pipelining(6);
        send(&mut progress, 7, 1_000_000);
        assert!(!progress.may_send(100));
        assert!(progress.record_match(7) && progress.may_send(100));
    }

    #[test]
    fn a_large_probe_is_repeated_only_after_its_loss() {
        let mut progress = probing(10);
        send(&mut progress, 12, 1_000_000);
        progress.record_reply(1);
        progress.on_heartbeat();
        assert!(!progress.may_send(4));
        progress.record_reply(2);
        progress.on_heartbeat();
        assert!(progress.may_send(4));
    }

    #[test]
    fn a_rejection_resumes_after_the_match_index() {
        let mut progress = pipelining(6);
        send(&mut progress, 8, 1);
        send(&mut progress, 9, 1);
        progress.record_conflict(8, 7);
        assert_eq!((progress.next, in_flight(&progress)), (7, None));
        // A rejection never lowers the match index.
        let mut progress = pipelining(6);
        send(&mut progress, 8, 1);
        progress.record_conflict(6, 1);
        assert_eq!((progress.next, progress.matched), (9, 6));
        progress.record_conflict(8, 2);
        assert_eq!(progress.next, 7);
    }

    #[test]
    fn entries_follow_a_snapshot() {
        let mut progress = probing(3);
        progress.begin_install(EntryId { index: 20, term: 4 }, Rc::from([1, 2, 3]));
        progress.record_conflict(2, 1);
        assert!(!progress.record_match(0) && !progress.may_send(9));
        assert!(progress.record_match(20));
        assert_eq!((progress.next, in_flight(&progress)), (21, Some(0)));
    }
}
