//! Bugs that `params.bug` plants, one at a time. Each breaks one rule of the protocol. The code
//! without its `planted!` lines is the correct algorithm.

use super::SpannerCtx;
use super::leader::GroupLeader;
use super::message::Vote;
use crate::sharding::transaction::{Timestamp, TxId};

seedbed_common::bugs! {
    OutcomeBeforeLog = "outcome-before-log" breaks "outcomes-agree" {
        about: "A coordinator announces a commit when it appends the decision to its log.",
        source: "horizontal-scaling-convex#101",
    }
    VoteBeforeLog = "vote-before-log" breaks "outcomes-agree" {
        about: "A participant votes when it appends its prepare record, before that commits.",
        source: "horizontal-scaling-convex#101",
    }
    ParticipantTimesOut = "participant-times-out" breaks "outcomes-agree" {
        about: "A prepared participant aborts on its own when the outcome is late.",
        source: "Bernstein, Hadzilacos and Goodman 1987, chapter 7, omitting the \
                 uncertainty period",
    }
    PreparedLocksLost = "prepared-locks-lost" breaks "strict-serializable" {
        about: "A new leader does not restore the locks of prepared transactions.",
        source: "Spanner, section 4.2.1, omitting the locks in the prepare record",
    }
    ReadLocksNotChecked = "read-locks-not-checked" breaks "strict-serializable" {
        about: "A leader prepares a transaction that has lost its read locks.",
        source: "Spanner, section 4.2.1, omitting the check after a leader change",
    }
    NoCommitWait = "no-commit-wait" breaks "external-consistency" {
        about: "A host reveals a commit before its timestamp is in the past.",
        source: "Spanner, section 4.1.2, omitting the commit wait; cockroachdb/cockroach#61110",
    }
    EarliestTimestamp = "earliest-timestamp" breaks "external-consistency" {
        about: "A coordinator takes the commit timestamp from the start of its interval.",
        source: "Spanner, section 4.1.2, omitting the start rule",
    }
    SnapshotAtEarliest = "snapshot-at-earliest" breaks "external-consistency" {
        about: "Read-only transactions ignore the uncertainty of the clock.",
        source: "after cockroachdb/cockroach#97443",
    }
    LeaseIgnored = "lease-ignored" breaks "snapshots-exact" {
        about: "A new leader assigns timestamps within the lease of its predecessor.",
        source: "Spanner, section 4.1.1, omitting disjoint leases",
    }
    LeaseRenewedEarly = "lease-renewed-early" breaks "expect-disk" {
        about: "A leader logs a new lease in every `retry` period.",
        source: "Spanner, section 4.1.1, omitting that a leader renews a lease only near its end",
    }
    SafeTimeIgnoresPrepared = "safe-time-ignores-prepared" breaks "snapshots-exact" {
        about: "A replica serves a snapshot although a prepared transaction may commit below it.",
        source: "Spanner, section 4.1.3, omitting the transaction manager's safe time",
    }
    LaggingReplicaReads = "lagging-replica-reads" breaks "snapshots-exact" {
        about: "A follower serves a snapshot that its log has not reached.",
        source: "Spanner, section 4.1.3, omitting the Paxos safe time",
    }
    PrepareTimestampsIgnored = "prepare-timestamps-ignored" breaks "snapshots-exact" {
        about: "A commit timestamp may be below the prepare timestamp of a participant.",
        source: "Spanner, section 4.2.1, omitting the maximum",
    }
}

impl GroupLeader<'_> {
    /// The planted bug, for the hooks in a leader's code.
    pub(super) fn bug(&self) -> Option<Bug> {
        self.host.params.bug
    }

    /// `vote-before-log`: votes although Raft may still lose the prepare record.
    pub(super) fn vote_before_log(&self, ctx: &mut SpannerCtx<'_>, tx: TxId, timestamp: Timestamp) {
        if let Some(share) = &self.state.open[&tx].share {
            let is_retry = false;
            self.send_vote(ctx, tx, share.coordinator(), Vote::Prepared(timestamp), is_retry);
        }
    }
}
