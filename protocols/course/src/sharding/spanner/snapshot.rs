//! Snapshot reads: reads at a timestamp, without locks (section 4.1.3).
//!
//! Any replica may answer such a read, once the answer can no longer change. No write of the keys
//! may still appear at or below the read timestamp. The highest timestamp for which this holds is
//! the replica's *safe time*. It is the lower of two bounds:
//!
//! | a write could still come from | bound in the paper | checked by |
//! |---|---|---|
//! | a log entry that the replica lacks | Paxos safe time | [`Spanner::is_log_complete_up_to`] |
//! | a prepared transaction | transaction manager's safe time | [`Spanner::awaits_outcome`] |
//!
//! The paper replicates with Paxos where this code uses Raft, hence the name of the first bound.
//! A read above the safe time waits. It never blocks or aborts a writer.

use std::time::Duration;

use seedbed_common::planted;
use seedbed_services::kv::Text;
use seedbed_sim::VecSet;
use serde::Serialize;

use super::leader::{Leadership, TxStage};
use super::message::GroupRequest;
use super::tablet::Tablet;
use super::{Bug, ReadReplica, Spanner, SpannerCtx, SpannerMessage};
use crate::multi_raft::GroupId;
use crate::sharding::transaction::{ReadSet, Share, Timestamp, TxAddress};

/// A snapshot read that waits for the safe time.
#[derive(Debug, Serialize)]
pub(super) struct SnapshotRead {
    keys: VecSet<Text>,
    read_timestamp: Timestamp,
    /// When the session last asked, on the monotonic clock.
    asked_at: Duration,
}

impl SnapshotRead {
    /// Whether this read would have to see an undecided transaction that commits at `timestamp`.
    /// Section 4.2.4: a transaction that writes other keys does not matter.
    fn may_see(&self, share: &Share, timestamp: Timestamp) -> bool {
        timestamp <= self.read_timestamp
            && self.keys.iter().any(|key| share.writes.contains_key(key))
    }
}

impl Leadership {
    /// Whether the leader has appended a write that `read` may have to see, and Raft has not yet
    /// committed it. The tablet does not know such a write.
    fn has_unapplied_write_for(&self, read: &SnapshotRead) -> bool {
        self.open.values().any(|open| match (open.stage, &open.share) {
            (TxStage::Preparing(timestamp) | TxStage::Committing(timestamp), Some(share)) => {
                read.may_see(share, timestamp)
            }
            _ => false,
        })
    }
}

impl Spanner {
    /// Whether this replica answers snapshot reads itself, or forwards them to its leader.
    pub(super) fn accepts_snapshot_reads(&self, group: GroupId) -> bool {
        self.params.snapshot_reads == ReadReplica::Nearest || self.leaders.contains_key(&group)
    }

    pub(super) fn on_snapshot_read(
        &mut self,
        ctx: &mut SpannerCtx<'_>,
        address: TxAddress,
        keys: VecSet<Text>,
        read_timestamp: Timestamp,
    ) {
        let TxAddress { group, tx } = address;
        let read = SnapshotRead { keys, read_timestamp, asked_at: ctx.monotonic_clock() };
        self.waiting_snapshot_reads.insert(address, read);
        self.serve_snapshot_reads(ctx, group);

        // Section 4.2.4: the log of an idle group may not reach the timestamp for seconds, so the
        // replica asks the leader to log it.
        let is_waiting = self.waiting_snapshot_reads.contains_key(&address);
        if is_waiting && !self.is_log_complete_up_to(group, read_timestamp) {
            let advance = GroupRequest::Advance { timestamp: read_timestamp };
            let is_retry = false;
            self.groups.send(ctx, group, advance.into_message(group, tx), is_retry);
        }
    }

    /// Answers the waiting reads of a group that are at or below the safe time.
    pub(super) fn serve_snapshot_reads(&mut self, ctx: &mut SpannerCtx<'_>, group: GroupId) {
        let mut candidates = Vec::new();
        for (address, read) in &self.waiting_snapshot_reads {
            if address.group == group && self.is_log_complete_up_to(group, read.read_timestamp) {
                candidates.push(*address);
            }
        }
        for address in candidates {
            let read = &self.waiting_snapshot_reads[&address];
            // A leader promises to give later transactions higher timestamps. It does so even if
            // the read must wait. Otherwise new transactions could delay the read forever.
            let Tablet { lease, max_applied_timestamp, .. } = *self.tablet(group);
            if let Some(leadership) = self.leaders.get_mut(&group) {
                let is_in_lease =
                    lease.term == leadership.term && read.read_timestamp <= lease.until;
                assert!(
                    is_in_lease || read.read_timestamp <= max_applied_timestamp,
                    "a leader promises only timestamps that its successor will know"
                );
                leadership.promise(read.read_timestamp);
            }
            if self.awaits_outcome(group, read) {
                ctx.reached("read-held-back");
                continue;
            }
            if !self.leaders.contains_key(&group) {
                ctx.reached("follower-read");
            }
            if let Some(read) = self.waiting_snapshot_reads.remove(&address) {
                self.send_versions(ctx, address, &read.keys, Some(read.read_timestamp));
            }
        }
    }

    /// The Paxos safe time (section 4.1.3): whether this replica knows every transaction that the
    /// group will ever give a timestamp at or below `timestamp`. At a leader, this holds only if
    /// the caller then promises `timestamp`.
    fn is_log_complete_up_to(&self, group: GroupId, timestamp: Timestamp) -> bool {
        let tablet = self.tablet(group);
        // Leaders assign increasing timestamps, and replicas apply the log in order. Only the
        // outcome of a prepared transaction can follow with a lower one: see `awaits_outcome`.
        if timestamp <= tablet.max_applied_timestamp {
            return true;
        }
        match self.leaders.get(&group) {
            // The leader assigns the timestamps itself, so it needs no log entry. Within its lease,
            // no other leader can assign any. `awaits_outcome` checks its unapplied entries.
            Some(leadership) => leadership.is_covered(tablet.lease, timestamp),
            None => {
                planted!(self, LaggingReplicaReads => return true);
                false
            }
        }
    }

    /// The transaction manager's safe time (section 4.1.3): whether an undecided transaction may
    /// still commit a write that `read` must see. Its commit timestamp is unknown, but is at least
    /// its prepare timestamp. So only the reads at or above the prepare timestamp must wait.
    fn awaits_outcome(&self, group: GroupId, read: &SnapshotRead) -> bool {
        if let Some(leadership) = self.leaders.get(&group)
            && leadership.has_unapplied_write_for(read)
        {
            return true;
        }
        planted!(self, SafeTimeIgnoresPrepared => return false);
        let mut prepared = self.tablet(group).prepared.values();
        prepared.any(|prepared| read.may_see(&prepared.share, prepared.timestamp))
    }

    /// Forgets the reads that their sessions no longer repeat.
    pub(super) fn expire_snapshot_reads(&mut self, ctx: &SpannerCtx<'_>) {
        let timeout = self.params.lock_timeout.duration();
        self.waiting_snapshot_reads
            .retain(|_, read| ctx.monotonic_clock() - read.asked_at < timeout);
    }

    /// Answers a snapshot read, or a read with locks if `read_timestamp` is `None`.
    pub(super) fn send_versions(
        &mut self,
        ctx: &mut SpannerCtx<'_>,
        address: TxAddress,
        keys: &VecSet<Text>,
        read_timestamp: Option<Timestamp>,
    ) {
        let TxAddress { group, tx } = address;
        let tablet = self.tablet(group);
        let version_of = |key| match read_timestamp {
            Some(timestamp) => tablet.version_at(key, timestamp),
            None => tablet.latest_version(key),
        };
        let versions: ReadSet = keys.iter().map(|key| (key.clone(), version_of(key))).collect();

        // Section 4.1.2: no client may see a write before its commit wait has ended. The tablet
        // applies a commit without waiting, so the reply must wait for its newest version.
        let newest = versions.values().flatten().map(|version| version.timestamp).max();
        let reply = SpannerMessage::Versions { group, tx, read_timestamp, versions };
        self.send_after_commit_wait(ctx, newest, tx.host, reply);
    }
}
