//! How claims spread: piggybacked on other messages (section 4.1), and in full member lists.

use seedbed_common::parts::logarithm;
use seedbed_common::planted;
use seedbed_services_extra::membership::MemberStatus;
use seedbed_sim::NodeId;

use super::bugs::{self, Bug};
use super::members::Claim;
use super::message::{Body, SwimMessage, Update};
use super::node::{Swim, SwimCtx, SwimTimer};

/// Piggybacking.
impl Swim {
    /// Section 4.1: a member passes on each change of its list, whoever it came from.
    pub(super) fn queue_update(&mut self, member: NodeId) {
        planted!(self, WordNotSpread if bugs::is_listed_alive(self, member) => return);
        self.updates.add(member);
    }

    /// Section 4.1: each update is sent λ log n times. It then has reached all members with high
    /// probability.
    pub(super) fn retransmit_limit(&self) -> u64 {
        planted!(self, GossipsOnce => return 1);
        u64::from(self.params.retransmit.get()) * logarithm::rounds(self.members.live_count())
    }

    /// Sends a message. Section 4.1: it carries the updates that were sent least often.
    pub(super) fn send(&mut self, ctx: &mut SwimCtx<'_>, to: NodeId, body: Body) {
        let me = ctx.me();
        let updates = self.take_updates(me);
        planted!(self, AccusationsNotTold => let updates = bugs::without_member(updates, to));
        let about_receiver = self.claim_to_refute(to, &body);
        let incarnation = self.own_claim(me).incarnation;
        ctx.send(to, SwimMessage { body, incarnation, about_receiver, updates });
    }

    fn take_updates(&mut self, me: NodeId) -> Vec<Update> {
        if self.updates.is_empty() {
            return Vec::new();
        }
        let members = self.updates.take(self.params.piggyback, self.retransmit_limit());
        members.into_iter().filter_map(|member| self.update_about(member, me)).collect()
    }

    /// The present claim about a member. A suspicion names its latest accuser as its origin.
    fn update_about(&self, member: NodeId, me: NodeId) -> Option<Update> {
        let claim = self.members.get(member)?;
        let origin = self.suspicions.latest_accuser(member).unwrap_or(me);
        Some(Update { member, claim, origin })
    }

    /// This member's claim about the receiver of a message, if the receiver must hear it.
    fn claim_to_refute(&self, receiver: NodeId, body: &Body) -> Option<Claim> {
        let claim = self.members.get(receiver)?;
        planted!(self, AccusationsNotTold if !claim.status.is_live() => return None);
        let must_hear = match claim.status {
            // The gossip about this may have ended long ago. Unless the receiver learns of it, it
            // never raises its incarnation, and all its messages count as stale.
            MemberStatus::Dead | MemberStatus::Left => true,
            // Lifeguard, section IV-C, the *buddy system*: a probe of a suspect tells it so.
            MemberStatus::Suspect => {
                self.params.lifeguard.buddy && matches!(body, Body::Ping { requester: None, .. })
            }
            MemberStatus::Alive | MemberStatus::Forgotten => false,
        };
        must_hear.then_some(claim)
    }

    /// As in memberlist, pending updates also go out in messages of their own, between the probes.
    pub(super) fn gossip(&mut self, ctx: &mut SwimCtx<'_>) {
        let Some(gossip) = self.params.gossip else { return };
        if !self.updates.is_empty() {
            let fanout = gossip.fanout.get();
            for peer in self.probe_order.sample(fanout, &self.members, &[ctx.me()], ctx.rng()) {
                self.send(ctx, peer, Body::Gossip);
            }
        }
        ctx.set_timer(SwimTimer::Gossip, gossip.every.duration());
    }
}

/// Full member lists. The gossip of an update ends, so a member can miss it. As in memberlist,
/// pairs of members therefore compare their whole lists from time to time.
impl Swim {
    pub(super) fn start_comparison(&mut self, ctx: &mut SwimCtx<'_>) {
        let Some(every) = self.params.compare else { return };
        if let Some(peer) = self.probe_order.random(&self.members, &[ctx.me()], ctx.rng()) {
            self.send(ctx, peer, Body::Digest(self.members.digest()));
        }
        ctx.set_timer(SwimTimer::Compare, every.duration());
    }

    pub(super) fn on_digest(&mut self, ctx: &mut SwimCtx<'_>, from: NodeId, digest: u64) {
        if digest != self.members.digest() {
            self.send_member_list(ctx, from, true);
        }
    }

    pub(super) fn send_member_list(
        &mut self,
        ctx: &mut SwimCtx<'_>,
        to: NodeId,
        wants_reply: bool,
    ) {
        // Omit the tombstones in the second half of their lifetime. Otherwise peers would keep
        // restoring each other's expired tombstones.
        let now = ctx.monotonic_clock();
        let half_lifetime = self.params.forget_after.duration() / 2;
        let members: Vec<Update> = self
            .members
            .claims()
            .filter(|(member, _)| !self.tombstones.is_older_than(*member, half_lifetime, now))
            .filter_map(|(member, _)| self.update_about(member, ctx.me()))
            .collect();
        planted!(self, AccusationsNotTold => let members = bugs::without_member(members, to));
        self.send(ctx, to, Body::Compare { members, wants_reply });
    }

    pub(super) fn on_member_list(
        &mut self,
        ctx: &mut SwimCtx<'_>,
        from: NodeId,
        members: Vec<Update>,
        is_joining: bool,
    ) {
        for mut update in members {
            // After a partition, the peer lists this whole side as dead. A member that this host
            // considers live therefore becomes only a suspect, and can refute.
            if update.claim.status == MemberStatus::Dead && self.members.is_live(update.member) {
                update.claim.status = MemberStatus::Suspect;
                update.origin = from;
            }
            self.on_update(ctx, update);
        }

        // The group already knows all that a joining member has just learned.
        if is_joining {
            self.updates.keep_only(ctx.me());
        }
    }
}
