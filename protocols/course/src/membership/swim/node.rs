//! A member's state, the dispatch of its messages and timers, and joining and leaving.

use std::time::Duration;

use seedbed_services_extra::membership::{MemberList, MemberStatus, Membership, MembershipOp};
use seedbed_sim::{Context, Node, NodeId, OpId};
use serde::Serialize;

use super::claims::report_change;
use super::members::{Claim, MemberTable, ProbeOrder};
use super::message::{Body, NOT_A_PROBE, SwimMessage, Update};
use super::params::SwimParams;
use super::probe::Probe;
use super::suspicion::Suspicions;
use super::tombstones::Tombstones;
use super::updates::UpdateQueue;
use crate::membership::requests::{self, GroupMember};

pub(super) type SwimCtx<'a> = Context<'a, Swim>;

/// A member of a SWIM group. It has no state on disk.
#[derive(Debug, Serialize)]
pub struct Swim {
    #[serde(skip)]
    pub(super) params: SwimParams,
    /// The strongest claim about each known member. Invariant: it lists this member too.
    pub(super) members: MemberTable,
    #[serde(skip)]
    pub(super) probe_order: ProbeOrder,
    /// The members whose latest claim is still being gossiped.
    pub(super) updates: UpdateQueue,
    pub(super) suspicions: Suspicions,
    pub(super) tombstones: Tombstones,
    /// The probe of the current period.
    pub(super) probe: Option<Probe>,
    /// The sequence number of the latest probe.
    #[serde(skip)]
    pub(super) last_sequence: u32,
    /// Lifeguard's local health multiplier. 0 means healthy; higher values extend the timeouts.
    pub(super) health_multiplier: u32,
    pub(super) has_left: bool,
    /// The number of probes that have ended without an ack. A measure reads it.
    pub(super) failed_probes: u64,
    pub(super) last_failed_target: Option<NodeId>,
}

/// The node's timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum SwimTimer {
    /// A protocol period begins.
    Period,
    /// The direct ping timed out.
    PingTimeout,
    /// A ping that this member sent as a helper timed out.
    IndirectPingTimeout {
        /// The member that asked for the ping.
        requester: NodeId,
        /// The sequence number of the requester's probe.
        sequence: u32,
    },
    /// The earliest suspicion expired.
    SuspicionTimeout,
    /// Gossip the pending updates.
    Gossip,
    /// Compare member lists with a random peer.
    Compare,
    /// Contact a host that is not a live member.
    Reconnect,
}

impl Node for Swim {
    type Service = Membership;
    type Message = SwimMessage;
    type Timer = SwimTimer;
    type Params = SwimParams;

    fn boot(ctx: &mut SwimCtx<'_>, params: &SwimParams) -> Self {
        let me = ctx.me();
        let mut member = Swim::alone(params, me);

        // After a restart, the configured list may be out of date. The member then joins instead.
        let is_initial_member = ctx.incarnation() == 1 && ctx.members().contains(&me);
        if params.know_all && is_initial_member {
            member.members = MemberTable::of(ctx.members());
            member.probe_order = ProbeOrder::of(&member.members, me);
            member.updates = UpdateQueue::default();
        }
        member.start(ctx);
        member
    }

    fn on_message(&mut self, ctx: &mut SwimCtx<'_>, from: NodeId, message: SwimMessage) {
        if self.has_left {
            return;
        }
        let SwimMessage { body, incarnation, about_receiver, updates } = message;
        let is_joining = self.is_alone();

        // Section 4.1: every message carries updates. They are handled before the body, so that a
        // reply can already carry a refutation. The message itself shows that its sender is alive.
        let sender_is_alive =
            Update { member: from, claim: Claim::alive(incarnation), origin: from };
        self.on_update(ctx, sender_is_alive);
        if let Some(claim) = about_receiver {
            self.refute(ctx, claim);
        }
        for update in updates {
            self.on_update(ctx, update);
        }

        match body {
            Body::Ping { sequence, requester } => {
                self.send(ctx, from, Body::Ack { sequence, requester });
            }
            Body::PingRequest { target, sequence } => {
                self.on_ping_request(ctx, from, target, sequence);
            }
            Body::Ack { sequence, requester: Some(requester) } if requester != ctx.me() => {
                self.forward_ack(ctx, requester, sequence);
            }
            Body::Ack { sequence, .. } => self.on_ack(ctx, sequence),
            Body::Nack { sequence } => self.on_nack(sequence),
            Body::Gossip => {}
            Body::Digest(digest) => self.on_digest(ctx, from, digest),
            Body::Compare { members, wants_reply } => {
                self.on_member_list(ctx, from, members, is_joining);
                if wants_reply {
                    self.send_member_list(ctx, from, false);
                }
            }
        }
    }

    fn on_timer(&mut self, ctx: &mut SwimCtx<'_>, timer: SwimTimer) {
        if self.has_left {
            return;
        }
        match timer {
            SwimTimer::Period => self.begin_period(ctx),
            SwimTimer::PingTimeout => self.probe_indirectly(ctx),
            SwimTimer::IndirectPingTimeout { requester, sequence } => {
                self.send(ctx, requester, Body::Nack { sequence });
            }
            SwimTimer::SuspicionTimeout => self.expire_suspicions(ctx),
            SwimTimer::Gossip => self.gossip(ctx),
            SwimTimer::Compare => self.start_comparison(ctx),
            SwimTimer::Reconnect => {
                if let Some(every) = self.params.reconnect {
                    self.reconnect(ctx);
                    ctx.set_timer(SwimTimer::Reconnect, every.duration());
                }
            }
        }
    }

    fn on_request(&mut self, ctx: &mut SwimCtx<'_>, id: OpId, op: MembershipOp) {
        requests::serve(self, ctx, id, op);
    }

    fn describe_timer(timer: SwimTimer) -> String {
        let name = match timer {
            SwimTimer::Period => "protocol period",
            SwimTimer::PingTimeout => "ping timeout",
            SwimTimer::IndirectPingTimeout { requester, sequence } => {
                return format!("ping timeout of probe {sequence} for {requester}");
            }
            SwimTimer::SuspicionTimeout => "suspicion timeout",
            SwimTimer::Gossip => "gossip",
            SwimTimer::Compare => "comparison of member lists",
            SwimTimer::Reconnect => "reconnect",
        };
        name.to_owned()
    }
}

impl GroupMember for Swim {
    fn has_left(&self) -> bool {
        self.has_left
    }

    fn live_digest(&self) -> u64 {
        self.members.live_digest()
    }

    fn member_list(&self, me: NodeId) -> MemberList {
        let claims = self.members.claims();
        MemberList::new(me, claims.map(|(member, claim)| (member, claim.status)))
    }

    /// The member will send no more pings that could carry its leave. It therefore sends all copies
    /// of that update at once, to random peers.
    fn leave(&mut self, ctx: &mut SwimCtx<'_>) {
        assert!(!self.has_left, "only a member of the group can leave it");
        let me = ctx.me();
        let claim = self.own_claim(me).with_status(MemberStatus::Left);
        self.members.set(me, claim);
        self.updates.add(me);
        let copies = self.retransmit_limit() as u32;
        for peer in self.probe_order.sample(copies, &self.members, &[me], ctx.rng()) {
            self.send(ctx, peer, Body::Gossip);
        }
        self.has_left = true;
        report_change(ctx, me, claim);
    }

    /// The old member list is stale, so the member starts over. Its higher incarnation overrides
    /// the leave.
    fn rejoin(&mut self, ctx: &mut SwimCtx<'_>) {
        assert!(self.has_left, "only a member that has left can rejoin");
        let me = ctx.me();
        let claim = Claim::alive(self.own_claim(me).incarnation.saturating_add(1));
        *self = Swim::alone(&self.params, me);
        self.members.set(me, claim);
        report_change(ctx, me, claim);
        self.start(ctx);
    }
}

/// Joining.
impl Swim {
    /// A member that knows no peers. Its first messages will announce its join.
    fn alone(params: &SwimParams, me: NodeId) -> Swim {
        let mut updates = UpdateQueue::default();
        updates.add(me);
        Swim {
            params: params.clone(),
            members: MemberTable::of(&[me]),
            probe_order: ProbeOrder::default(),
            updates,
            suspicions: Suspicions::default(),
            tombstones: Tombstones::default(),
            probe: None,
            last_sequence: NOT_A_PROBE,
            health_multiplier: 0,
            has_left: false,
            failed_probes: 0,
            last_failed_target: None,
        }
    }

    /// Starts the timers, and joins if necessary. Section 3.1: members need no common clock, so
    /// each timer starts at a random offset.
    fn start(&mut self, ctx: &mut SwimCtx<'_>) {
        let period = self.params.period.duration();
        if self.params.synchronous {
            ctx.set_timer(SwimTimer::Period, period);
        } else {
            set_timer_within(ctx, SwimTimer::Period, period);
        }
        if let Some(every) = self.params.compare {
            set_timer_within(ctx, SwimTimer::Compare, every.duration());
        }
        if let Some(every) = self.params.reconnect {
            set_timer_within(ctx, SwimTimer::Reconnect, every.duration());
        }
        if let Some(gossip) = self.params.gossip {
            set_timer_within(ctx, SwimTimer::Gossip, gossip.every.duration());
        }
        if self.is_alone() {
            self.reconnect(ctx);
        }
    }

    pub(super) fn is_alone(&self) -> bool {
        self.members.live_count() <= 1
    }

    /// Contacts a configured host that is not a live member. Probes go only to live members, so
    /// without this the two sides of a long partition would never hear of each other again.
    pub(super) fn reconnect(&mut self, ctx: &mut SwimCtx<'_>) {
        if self.members.live_count() >= ctx.members().len() {
            return;
        }
        // A host that has left may have rejoined since, without knowing of this member.
        let missing: Vec<NodeId> =
            ctx.peers().filter(|peer| !self.members.is_live(*peer)).collect();
        let Some(&host) = ctx.rng().pick(&missing) else { return };
        if self.is_alone() {
            // This is a join: the member needs the whole list.
            self.send_member_list(ctx, host, true);
        } else {
            // The ping tells the host that it is listed as dead, and the ack can refute that.
            self.send(ctx, host, Body::Ping { sequence: NOT_A_PROBE, requester: None });
        }
    }
}

fn set_timer_within(ctx: &mut SwimCtx<'_>, timer: SwimTimer, longest: Duration) {
    let delay = ctx.rng().duration(Duration::ZERO, longest);
    ctx.set_timer(timer, delay);
}
