//! Leader leases (section 4.1.1).
//!
//! Raft lets an old leader believe that it still leads. That is harmless for writes, which need a
//! majority. But a leader answers a snapshot read alone, and thereby *promises* that no later write
//! gets a timestamp at or below that of the read. Its successor never hears of this promise.
//!
//! A lease makes the promise safe. It is a log entry, so every later leader knows it:
//!
//! - A leader promises only timestamps within its lease.
//! - Its successor assigns only timestamps above the end of that lease (`leader.rs`).
//! - The successor takes its own lease only once the old one has certainly ended. The leases of a
//!   group are thus *disjoint*.

use seedbed_common::planted;
use seedbed_raft::Term;
use serde::{Deserialize, Serialize};

use super::leader::{GroupLeader, Leadership};
use super::tablet::TabletCommand;
use super::true_time::{TimeInterval, describe_timestamp};
use super::{Bug, SpannerCtx};
use crate::sharding::transaction::Timestamp;

/// A leader renews its lease this long before the end, or two `retry` periods if that is longer.
const RENEWAL_MARGIN_NS: u64 = 500_000_000;

/// The leader of `term` may promise timestamps up to `until` without logging them.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct Lease {
    /// A group starts with term 0, in which Raft has no leader.
    pub(super) term: Term,
    pub(super) until: Timestamp,
}

impl Lease {
    /// False until the first leader of the group has logged a lease.
    pub(super) fn was_granted(self) -> bool {
        self.term > 0
    }
}

impl Leadership {
    /// Whether `lease` belongs to this leader, and not to an earlier one.
    pub(super) fn owns(&self, lease: Lease) -> bool {
        lease.term == self.term
    }

    /// Whether `lease` belongs to this leader, and lasts at least until `timestamp`.
    pub(super) fn is_covered(&self, lease: Lease, timestamp: Timestamp) -> bool {
        self.owns(lease) && timestamp <= lease.until
    }
}

impl GroupLeader<'_> {
    /// Whether this leader's lease certainly has not ended. Without TrueTime it needs none.
    pub(super) fn has_lease(&self, ctx: &SpannerCtx<'_>) -> bool {
        match self.host.true_time(ctx) {
            Some(now) => self.state.is_covered(self.tablet().lease, now.latest),
            None => true,
        }
    }

    /// Takes or renews the lease, and keeps the safe time of the followers recent.
    pub(super) fn maintain_lease(&mut self, ctx: &mut SpannerCtx<'_>, now: TimeInterval) {
        // Section 4.1.1: leases are disjoint. The previous leader may be cut off and still serve
        // reads, so this leader takes no lease, and grants no locks, until the old lease has ended.
        // A commit could not end sooner anyway: its timestamp is above the old lease, and the
        // commit wait lasts until that timestamp has passed.
        if self.may_predecessor_have_lease(now) {
            ctx.reached("lease-awaited");
            return;
        }
        self.renew_lease_if_due(ctx, now);
        self.advance_if_idle(ctx, now);
    }

    fn may_predecessor_have_lease(&self, now: TimeInterval) -> bool {
        planted!(in self.bug(), LeaseIgnored => return false);
        let lease = self.tablet().lease;
        lease.was_granted() && !self.state.owns(lease) && !now.is_after(lease.until)
    }

    fn renew_lease_if_due(&mut self, ctx: &mut SpannerCtx<'_>, now: TimeInterval) {
        let params = &self.host.params;
        let mut length_ns = params.lease.0;
        let margin_ns = RENEWAL_MARGIN_NS.max(2 * params.retry.0).min(length_ns / 2);
        let ends_soon =
            now.latest.saturating_add_unsigned(margin_ns) > self.state.lease_requested_until;
        planted!(in self.bug(), LeaseRenewedEarly => let ends_soon = true);
        if !ends_soon {
            return;
        }
        // The first lease of a group is shorter by a random time. Otherwise all groups would renew
        // their leases at the same moments.
        if !self.tablet().lease.was_granted() {
            length_ns -= ctx.rng().below(length_ns - margin_ns);
        }
        // The lease must cover all earlier promises, even if the clock has jumped back.
        let until = now.latest.saturating_add_unsigned(length_ns).max(self.state.max_timestamp);
        assert!(until >= self.state.lease_requested_until, "a renewal never shortens the lease");

        // The lease counts only once Raft has committed it, and the tablet has applied it.
        let lease = Lease { term: self.state.term, until };
        if self.append(ctx, TabletCommand::Lease(lease)) {
            self.state.lease_requested_until = until;
            ctx.note(|| {
                format!("logs a lease of group {} until {}", self.group, describe_timestamp(until))
            });
        }
    }

    /// Section 4.2.4: a follower serves reads only up to the highest timestamp in its log. Without
    /// writes that timestamp would stand still, so an idle leader logs the current time.
    fn advance_if_idle(&mut self, ctx: &mut SpannerCtx<'_>, now: TimeInterval) {
        let oldest_allowed = now.latest.saturating_sub_unsigned(self.host.params.advance.0);
        if self.state.max_appended_timestamp < oldest_allowed {
            self.append(ctx, TabletCommand::Advance(now.latest));
        }
    }
}
