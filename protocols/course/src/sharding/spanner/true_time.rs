//! TrueTime (section 3), and the commit wait that it makes possible (section 4.1.2).
//!
//! Clocks differ, so no host knows the true time. TrueTime gives each host an interval that
//! contains it, from `earliest` to `latest`. The paper calls this interval `TT.now()`. Two rules
//! turn these intervals into timestamps that follow real time:
//!
//! - The *start rule*: a commit timestamp is above `latest` when the request to commit arrives
//!   (`coordinator.rs`). It is thus later than the true start of the transaction.
//! - The *commit wait*: no host reveals the commit until `earliest` is above the timestamp (this
//!   file). The timestamp is thus earlier than the true end of the transaction.
//!
//! If T2 starts after T1 has ended, then timestamp of T1 < end of T1 < start of T2 < timestamp of
//! T2. The paper calls this *external consistency*.
//!
//! Without the commit wait, T1 could end while its timestamp is still in the future. T2 could then
//! get a lower timestamp from a host with another clock. If T2 is a snapshot read, it misses the
//! writes of T1. If T2 writes, a snapshot between the two timestamps shows T2 without T1.

use std::time::Duration;

use seedbed_common::planted;
use seedbed_sim::{NodeId, codec};
use serde::Serialize;

use super::node::SpannerTimer;
use super::{Bug, Spanner, SpannerCtx, SpannerMessage};
use crate::sharding::transaction::Timestamp;

/// The result of `TT.now()`. Unless the clock is faulty, `earliest <= true time <= latest`.
#[derive(Clone, Copy, Debug)]
pub(super) struct TimeInterval {
    pub(super) earliest: Timestamp,
    pub(super) latest: Timestamp,
}

impl TimeInterval {
    /// Whether `timestamp` has certainly passed: `TT.after(timestamp)` in the paper.
    pub(super) fn is_after(self, timestamp: Timestamp) -> bool {
        self.earliest > timestamp
    }
}

/// A message that reveals a commit, and so must wait.
#[derive(Debug, Serialize)]
pub(super) struct HeldMessage {
    /// The timestamp that must pass first. `None` if the message reveals no commit.
    commit_timestamp: Option<Timestamp>,
    to: NodeId,
    message: SpannerMessage,
}

impl HeldMessage {
    fn is_duplicate_of(&self, other: &HeldMessage) -> bool {
        self.commit_timestamp == other.commit_timestamp
            && self.to == other.to
            && codec::encode(&self.message) == codec::encode(&other.message)
    }

    /// The commit wait (section 4.1.2): a message may leave once the commit timestamp has certainly
    /// passed. Every transaction that starts afterwards, on any host, sees a higher `latest`, and
    /// so gets a higher timestamp.
    fn may_leave(&self, now: Option<TimeInterval>) -> bool {
        match (self.commit_timestamp, now) {
            (Some(commit_timestamp), Some(now)) => now.is_after(commit_timestamp),
            // The message reveals no commit, or TrueTime is off.
            (None, _) | (_, None) => true,
        }
    }
}

impl Spanner {
    /// `TT.now()`, or `None` if the option `true_time` is off.
    pub(super) fn true_time(&self, ctx: &SpannerCtx<'_>) -> Option<TimeInterval> {
        if !self.params.true_time {
            return None;
        }
        let (earliest, latest) = ctx.wall_clock_interval();
        Some(TimeInterval { earliest: earliest.nanos(), latest: latest.nanos() })
    }

    /// Sends a message once the commit that it reveals is certainly in the past. All outcomes and
    /// all replies to reads pass through here.
    pub(super) fn send_after_commit_wait(
        &mut self,
        ctx: &mut SpannerCtx<'_>,
        commit_timestamp: Option<Timestamp>,
        to: NodeId,
        message: SpannerMessage,
    ) {
        planted!(self, NoCommitWait => let commit_timestamp = None);
        let new = HeldMessage { commit_timestamp, to, message };
        // A session repeats its request while the reply waits. One reply is enough.
        if !self.commit_wait.iter().any(|held| held.is_duplicate_of(&new)) {
            self.commit_wait.push(new);
        }
        self.end_commit_waits(ctx);
    }

    /// Sends the messages whose wait is over, and sets a timer for the next one.
    pub(super) fn end_commit_waits(&mut self, ctx: &mut SpannerCtx<'_>) {
        let now = self.true_time(ctx);
        for held in self.commit_wait.extract_if(.., |held| held.may_leave(now)) {
            ctx.send(held.to, held.message);
        }
        let next = self.commit_wait.iter().filter_map(|held| held.commit_timestamp).min();
        if let (Some(next), Some(now)) = (next, now) {
            // The interval widens during the wait, so `earliest` advances more slowly than the
            // timer. A margin of 0.1 % and 1 µs saves a second timer.
            let wait_ns = next.abs_diff(now.earliest);
            let margin_ns = wait_ns / 1000 + 1000;
            ctx.set_timer(SpannerTimer::CommitWait, Duration::from_nanos(wait_ns + margin_ns));
        }
    }
}

/// A timestamp in milliseconds. Without TrueTime, timestamps are small counters, which appear as
/// they are.
pub(super) fn describe_timestamp(timestamp: Timestamp) -> String {
    const MILLISECOND: Timestamp = 1_000_000;
    if (0..MILLISECOND).contains(&timestamp) {
        return timestamp.to_string();
    }
    format!("{:.3} ms", timestamp as f64 / MILLISECOND as f64)
}
