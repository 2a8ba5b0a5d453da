//! The invariant of dissemination (section 4.1).

use std::time::Duration;

use seedbed_common::message_classes;
use seedbed_common::parts::logarithm;
use seedbed_common::parts::monitor::{HostMonitor, Step, monitor_hosts};
use seedbed_services_extra::membership::{MemberStatus, MemberUpdate, member_digest};
use seedbed_sim::{Invariant, InvariantResult, NodeId, VecMap};

use crate::swim::message::NOT_A_PROBE;
use crate::swim::{Body, Swim, SwimMessage};
use crate::watched_members;

message_classes!(SwimMessage {
    LIST = "its member list": SwimMessage { body: Body::Compare { .. }, .. },
});

/// Piggybacking and the comparison of lists each hide a failure of the other.
pub(super) fn news_spreads() -> Box<dyn Invariant<Swim>> {
    let about = "a host passes on each change of its list, and keeps a death for `forget_after`";
    monitor_hosts("news-spreads", about, NewsMonitor::default())
}

#[derive(Clone, Default)]
struct NewsMonitor {
    /// How often the host has sent each update about a watched member that it must still gossip.
    times_sent: VecMap<NodeId, u64>,
    /// When the host learned that a watched member had died or left.
    gone_since: VecMap<NodeId, Duration>,
    /// The digest in the current message.
    digest: Option<u64>,
    /// Whether the current message is the first member list, which is no news to the group.
    is_joining: bool,
    /// Whether the current step has sent a message that only carries updates.
    has_gossiped: bool,
    handled_at: Duration,
}

impl NewsMonitor {
    fn check_piggyback(&mut self, step: &Step<'_, Swim>, message: &SwimMessage) -> InvariantResult {
        if self.times_sent.is_empty() {
            return Ok(());
        }
        let params = &step.node.params;
        let is_full = message.updates.len() >= params.piggyback as usize;
        for (member, count) in &mut self.times_sent {
            if message.updates.iter().any(|update| update.member == *member) {
                *count += 1;
            } else {
                step.ensure(is_full, || {
                    format!("sent its news about {member} only {count} times")
                })?;
            }
        }
        let rounds = logarithm::rounds(step.node.members.live_count());
        self.times_sent.retain(|_, count| *count < u64::from(params.retransmit.get()) * rounds);
        Ok(())
    }

    fn tombstone_age(&self, member: NodeId) -> Duration {
        let since = self.gone_since.get(&member);
        since.map_or(Duration::ZERO, |since| self.handled_at.saturating_sub(*since))
    }
}

impl HostMonitor<Swim> for NewsMonitor {
    fn on_received(&mut self, step: &mut Step<'_, Swim>, from: NodeId, message: &SwimMessage) {
        self.is_joining = false;
        match message.body {
            _ if step.node.has_left => {}
            Body::Digest(digest) => self.digest = Some(digest),
            Body::Compare { wants_reply, .. } => {
                self.is_joining = step.node.members.live_count() == 1;
                step.expect_to(from, LIST, wants_reply);
            }
            _ => {}
        }
    }

    fn on_handled(&mut self, step: &mut Step<'_, Swim>) -> InvariantResult {
        self.handled_at = step.now();
        self.has_gossiped = false;
        if step.sender.is_none() {
            self.is_joining = false;
        }
        if self.is_joining {
            self.times_sent.clear();
        }
        if step.node.has_left {
            *self = NewsMonitor::default();
        }
        if let Some(digest) = self.digest.take() {
            step.expect(LIST, digest != step.node.members.digest());
        }
        Ok(())
    }

    fn on_delivered(
        &mut self,
        step: &mut Step<'_, Swim>,
        change: &MemberUpdate,
    ) -> InvariantResult {
        let member = change.member;
        if !watched_members(step).any(|watched| watched == member) {
            return Ok(());
        }
        let age = self.tombstone_age(member);
        self.gone_since.remove(&member);
        if change.status == MemberStatus::Forgotten {
            self.times_sent.remove(&member);
            let is_due = age >= step.node.params.forget_after.duration();
            return step.ensure(is_due, || format!("forgot {member} too early"));
        }
        if !change.status.is_live() {
            self.gone_since.insert(member, self.handled_at);
        }
        if !self.is_joining {
            self.times_sent.insert(member, 0);
        }
        Ok(())
    }

    fn on_sent(
        &mut self,
        step: &Step<'_, Swim>,
        _: NodeId,
        message: &SwimMessage,
    ) -> InvariantResult {
        let lifetime = step.node.params.forget_after.duration();
        match &message.body {
            // Tombstones expire at the start of a period, just before its probe.
            Body::Ping { sequence, requester: None } if *sequence != NOT_A_PROBE => {
                for &member in self.gone_since.keys() {
                    let is_fresh = self.tombstone_age(member) <= lifetime;
                    step.ensure(is_fresh, || format!("keeps the expired tombstone of {member}"))?;
                }
            }
            Body::Compare { members, .. } => {
                for member in watched_members(step) {
                    let is_old = self.gone_since.contains_key(&member)
                        && self.tombstone_age(member) >= lifetime / 2;
                    let belongs = step.node.members.get(member).is_some() && !is_old;
                    let is_listed = members.iter().any(|update| update.member == member);
                    step.ensure(is_listed == belongs, || {
                        format!("sent a member list that is wrong about {member}")
                    })?;
                }
            }
            // Lists that differ in a live member or in a leave must have different digests.
            Body::Digest(digest) => {
                let claims = step.node.members.claims();
                let parts = claims.map(|(member, claim)| member_digest(member, claim.status));
                let is_right = *digest == parts.fold(0, |all, part| all ^ part);
                step.ensure(is_right, || "sent a digest that does not match its list".to_owned())?;
            }
            // The first message of a round may use up the updates.
            Body::Gossip if !self.has_gossiped => {
                self.has_gossiped = true;
                let has_news = !message.updates.is_empty() || step.node.params.piggyback == 0;
                step.ensure(has_news, || "began a round of gossip without news".to_owned())?;
            }
            _ => {}
        }
        self.check_piggyback(step, message)
    }
}
