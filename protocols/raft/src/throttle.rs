//! Congestion control: how many bytes a leader may send to one follower. This is our own addition.
//!
//! Heartbeats wait in a link's queue behind entries and snapshot chunks. If that takes an election
//! timeout, the leadership changes, and the follower rejects the data because of its old term. The
//! next leader would do the same, for ever.
//!
//! The leader therefore starts with small messages, and times the replies, much like TCP Vegas
//! (Brakmo and Peterson 1995). The fastest reply so far gives the delay of the link and the disk.
//! Any further delay counts as time in a queue. The limit doubles while that time is short, and
//! halves when it reaches an election timeout.

use std::time::Duration;

/// The first limit, in bytes: about two packets.
const LIMIT_START: u64 = 3_000;
/// The lowest limit, in bytes. Smaller messages would save little, because of their headers.
pub(crate) const LIMIT_MIN: u64 = 256;
/// The bytes in flight may reach this multiple of the limit.
const MESSAGES_IN_FLIGHT: u64 = 4;
/// The leader doubles its patience with a silent follower at most this many times.
const BACKOFFS_MAX: u32 = 8;

/// A host's estimate of its link to another host. It outlasts a term, because a batch that was too
/// large may have cost the host its leadership.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LinkEstimate {
    /// The size of a message, in bytes. Invariant: at least [`LIMIT_MIN`].
    limit: u64,
    /// The number of leadership transfers that a large message on this link may have caused.
    backoffs: u32,
}

impl Default for LinkEstimate {
    fn default() -> Self {
        LinkEstimate { limit: LIMIT_START, backoffs: 0 }
    }
}

/// The limit for one follower in one term. Times are on the leader's monotonic clock.
#[derive(Clone, Debug, Default)]
pub(crate) struct Throttle {
    pub(crate) link: LinkEstimate,
    /// The shortest time until an acknowledgement.
    base_delay: Option<Duration>,
    /// The leader times one message at a time.
    timed: Option<TimedMessage>,
}

/// A message with entries or with a snapshot chunk.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Transmission {
    /// Its last index, or the offset after its chunk.
    pub(crate) end: u64,
    /// The bytes in flight, including its own.
    pub(crate) bytes: u64,
    /// Whether that is enough data for a late reply to be the fault of the link.
    pub(crate) is_large: bool,
}

#[derive(Clone, Copy, Debug)]
struct TimedMessage {
    message: Transmission,
    sent_at: Duration,
    /// How often the limit has been halved because of this message.
    timeouts: u32,
}

impl Throttle {
    pub(crate) fn new(link: LinkEstimate) -> Throttle {
        Throttle { link, ..Throttle::default() }
    }

    /// The size of the next message, in bytes.
    pub(crate) fn limit(&self) -> u64 {
        self.link.limit
    }

    /// Whether another message may follow `bytes` unacknowledged bytes.
    pub(crate) fn has_room(&self, bytes: u64) -> bool {
        bytes < self.link.limit * MESSAGES_IN_FLIGHT
    }

    /// Whether `bytes` may congest the link. A batch of small entries does not, unless the link has
    /// already proved to be thin.
    pub(crate) fn is_large(&self, bytes: u64) -> bool {
        bytes >= self.link.limit.min(LIMIT_START)
    }

    pub(crate) fn record_sent(&mut self, message: Transmission, now: Duration) {
        match &mut self.timed {
            // The timed message stays, unless it is small and the new one is larger.
            Some(timed) if timed.message.is_large || message.bytes <= timed.message.bytes => {
                // A retransmission keeps the start time, because a link with a short queue may drop
                // every large message.
                timed.message.end = timed.message.end.min(message.end);
            }
            _ => self.timed = Some(TimedMessage { message, sent_at: now, timeouts: 0 }),
        }
    }

    /// Records that the follower has all data up to `end`. `timeout` is the shortest election
    /// timeout.
    pub(crate) fn record_ack(&mut self, end: u64, now: Duration, timeout: Duration) {
        let Some(timed) = self.timed.take_if(|timed| timed.message.end <= end) else { return };
        let delay = now.saturating_sub(timed.sent_at);
        let base_delay = *self.base_delay.get_or_insert(delay);
        if delay < base_delay {
            self.base_delay = Some(delay);
        }
        // Only a limit that was reached says anything. Even a full window of messages with twice
        // the size must then pass within the timeout.
        let was_reached = timed.message.bytes >= self.link.limit;
        if was_reached && delay < base_delay + timeout / (2 * MESSAGES_IN_FLIGHT as u32) {
            self.link.limit *= 2;
        }
    }

    /// Stops timing, because the next message starts another sequence of data.
    pub(crate) fn restart(&mut self) {
        self.timed = None;
    }

    /// Halves the limit if a large message has waited for `timeout`, and again whenever that time
    /// has doubled.
    pub(crate) fn on_heartbeat(&mut self, now: Duration, timeout: Duration) {
        let Some(timed) = self.timed.as_mut().filter(|timed| timed.message.is_large) else {
            return;
        };
        let allowed = timeout.saturating_mul(2_u32.saturating_pow(timed.timeouts));
        let delay = now.saturating_sub(timed.sent_at);
        if delay.saturating_sub(self.base_delay.unwrap_or_default()) >= allowed {
            timed.timeouts += 1;
            self.shrink();
        }
    }

    /// The follower campaigns, so it is alive but hears nothing. Even a batch of small entries may
    /// be the cause.
    pub(crate) fn on_campaign(&mut self) {
        if self.may_be_congested() {
            self.shrink();
        }
    }

    fn shrink(&mut self) {
        let timed = self.timed.expect("only an unanswered message lowers the limit");
        self.link.limit = (self.link.limit.min(timed.message.bytes) / 2).max(LIMIT_MIN);
    }

    fn may_be_congested(&self) -> bool {
        self.timed.is_some_and(|timed| timed.message.bytes > LIMIT_MIN)
    }

    /// The number of election timeouts for which the follower must be silent to count as
    /// unreachable. A single entry may need several on a thin link, and cannot be split.
    pub(crate) fn patience(&self) -> u32 {
        if self.may_be_congested() { 1 << self.link.backoffs } else { 1 }
    }

    /// Records that the leader gives up its leadership because the follower is silent.
    pub(crate) fn back_off(&mut self) {
        if self.may_be_congested() {
            self.link.backoffs = (self.link.backoffs + 1).min(BACKOFFS_MAX);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIMEOUT: Duration = Duration::from_millis(160);

    fn at(millis: u64) -> Duration {
        Duration::from_millis(millis)
    }

    fn send(throttle: &mut Throttle, end: u64, bytes: u64, millis: u64) {
        let is_large = throttle.is_large(bytes);
        throttle.record_sent(Transmission { end, bytes, is_large }, at(millis));
    }

    /// A throttle whose follower has answered a small message after 100 ms.
    fn distant() -> Throttle {
        let mut throttle = Throttle::default();
        send(&mut throttle, 1, 10, 0);
        throttle.record_ack(1, at(100), TIMEOUT);
        throttle
    }

    #[test]
    fn the_limit_grows_unless_messages_queue() {
        let mut throttle = distant();
        assert_eq!(throttle.limit(), LIMIT_START);
        send(&mut throttle, 2, 3_000, 1_000);
        throttle.record_ack(2, at(1_110), TIMEOUT);
        assert_eq!(throttle.limit(), 6_000);
        send(&mut throttle, 3, 6_000, 2_000);
        throttle.record_ack(3, at(2_130), TIMEOUT);
        assert_eq!(throttle.limit(), 6_000);
    }

    #[test]
    fn an_unanswered_batch_shrinks_despite_retransmissions() {
        let mut throttle = distant();
        let limits = [1_200, 1_260, 1_300, 1_420, 1_740, 2_380, 9_000].map(|millis| {
            send(&mut throttle, 2, 3_000, 1_000.max(millis - 200));
            throttle.on_heartbeat(at(millis), TIMEOUT);
            throttle.limit()
        });
        assert_eq!(limits, [3_000, 1_500, 1_500, 750, 375, LIMIT_MIN, LIMIT_MIN]);
    }

    #[test]
    fn a_small_message_to_a_silent_follower_changes_nothing() {
        let mut throttle = distant();
        send(&mut throttle, 2, 200, 1_000);
        throttle.on_heartbeat(at(9_000), TIMEOUT);
        throttle.on_campaign();
        throttle.back_off();
        assert_eq!((throttle.limit(), throttle.patience()), (LIMIT_START, 1));
    }
}
