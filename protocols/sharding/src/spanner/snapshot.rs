//! Reads at a timestamp, without locks (section 4.1.3).
//!
//! A replica may answer once no write of the keys can appear at or below the timestamp. For a
//! follower, the log must have reached the timestamp. A leader only has to promise it, which its
//! lease allows. Both must wait for prepared transactions with a lower timestamp.

use std::time::Duration;

use seedbed_common::planted;
use seedbed_common::services::kv::Text;
use seedbed_raft::multi::GroupId;
use seedbed_sim::{VecMap, VecSet};
use serde::Serialize;

use super::message::{GroupRequest, Share, Timestamp, TxId};
use super::{Bug, ReadReplica, Spanner, SpannerCtx, SpannerMessage};

#[derive(Debug, Serialize)]
pub(super) struct PendingSnapshot {
    keys: VecSet<Text>,
    at: Timestamp,
    /// When the session last asked, on the monotonic clock.
    asked: Duration,
}

impl Spanner {
    pub(super) fn serves_snapshots(&self, group: GroupId) -> bool {
        self.params.snapshot_reads == ReadReplica::Nearest || self.leaders.contains_key(&group)
    }

    pub(super) fn on_snapshot_read(
        &mut self,
        ctx: &mut SpannerCtx<'_>,
        (group, tx): (GroupId, TxId),
        keys: VecSet<Text>,
        at: Timestamp,
    ) {
        self.snapshots
            .insert((group, tx), PendingSnapshot { keys, at, asked: ctx.monotonic_clock() });
        self.serve_snapshots(ctx, group);
        if self.snapshots.contains_key(&(group, tx)) && !self.has_reached(group, at) {
            self.groups.send(ctx, group, GroupRequest::Advance(at).to(group, tx), false);
        }
    }

    pub(super) fn expire_snapshots(&mut self, ctx: &SpannerCtx<'_>) {
        let timeout = self.params.lock_timeout.duration();
        self.snapshots.retain(|_, read| ctx.monotonic_clock() - read.asked < timeout);
    }

    fn has_reached(&self, group: GroupId, at: Timestamp) -> bool {
        let is_follower = !self.leaders.contains_key(&group);
        planted!(self, LaggingReplicaReads if is_follower => return true);
        let (tablet, leader) = (self.tablet(group), self.leaders.get(&group));
        at <= tablet.logged || leader.is_some_and(|it| it.can_promise(tablet.lease, at))
    }

    pub(super) fn serve_snapshots(&mut self, ctx: &mut SpannerCtx<'_>, group: GroupId) {
        let own = self.snapshots.iter().filter(|((of, _), _)| *of == group);
        let reached = own.filter(|(_, read)| self.has_reached(group, read.at));
        for (id, at) in reached.map(|(id, read)| (*id, read.at)).collect::<Vec<_>>() {
            // The promise comes first. Otherwise new transactions could delay the read forever.
            self.leaders.get_mut(&group).into_iter().for_each(|leader| leader.promise(at));
            if self.is_held_back(group, &self.snapshots[&id]) {
                ctx.reached("read-held-back");
            } else if let Some(read) = self.snapshots.remove(&id) {
                if !self.leaders.contains_key(&group) {
                    ctx.reached("follower-read");
                }
                self.send_versions(ctx, id, &read.keys, Some(at));
            }
        }
    }

    fn is_held_back(&self, group: GroupId, read: &PendingSnapshot) -> bool {
        let blocks = |(at, share): (Timestamp, &Share)| {
            at <= read.at && read.keys.iter().any(|key| share.writes.contains_key(key))
        };
        let is_prepared = self.tablet(group).prepared.values().any(|(at, it)| blocks((*at, it)));
        planted!(self, SafeTimeIgnoresPrepared => let is_prepared = false);
        is_prepared || self.leaders.get(&group).is_some_and(|it| it.unapplied().any(blocks))
    }

    /// Replies to a read, after the commit wait of the newest version.
    pub(super) fn send_versions(
        &mut self,
        ctx: &mut SpannerCtx<'_>,
        (group, tx): (GroupId, TxId),
        keys: &VecSet<Text>,
        at: Option<Timestamp>,
    ) {
        let version = |key| self.tablet(group).version(key, at.unwrap_or(Timestamp::MAX));
        let versions: VecMap<_, _> = keys.iter().map(|key| (key.clone(), version(key))).collect();
        let newest = versions.values().flatten().map(|(at, _)| *at).max();
        let reply = SpannerMessage::Versions { group, tx, at, versions };
        self.send_after(ctx, newest.unwrap_or(Timestamp::MIN), tx.host, reply);
    }
}
