//! The node: probes, suspicions and dissemination.

use std::time::Duration;

use seedbed_sim::{Context, Node, NodeId, OpId};
use serde::Serialize;

use super::bugs::Bug;
use super::members::{Claim, MemberTable, ProbeOrder};
use super::message::{Body, SwimMessage, Update};
use super::params::SwimParams;
use super::suspicion::{Suspicions, TimeoutBounds};
use super::tombstones::Tombstones;
use super::updates::UpdateQueue;
use crate::requests::{self, GroupMember};
use seedbed_common::parts::logarithm;
use seedbed_common::services::membership::{
    MemberList, MemberStatus, MemberUpdate, Membership, MembershipOp,
};

/// The limit of the local health multiplier (S in Lifeguard).
const HEALTH_MULTIPLIER_MAX: u32 = 8;

/// A member of a SWIM group.
#[derive(Debug, Serialize)]
pub struct Swim {
    #[serde(skip)]
    pub(super) params: SwimParams,
    pub(super) table: MemberTable,
    #[serde(skip)]
    probe_order: ProbeOrder,
    news: UpdateQueue,
    pub(super) suspicions: Suspicions,
    tombstones: Tombstones,
    probe: Option<Probe>,
    #[serde(skip)]
    probes: u32,
    /// Lifeguard's local health multiplier. 0 means healthy; higher values extend the timeouts.
    health_multiplier: u32,
    /// Whether this member has left the group.
    pub(super) is_gone: bool,
    /// How many probes have failed, and the last one's target.
    pub(super) failed: (u64, Option<NodeId>),
}

#[derive(Clone, Copy, Debug, Serialize)]
struct Probe {
    target: NodeId,
    sequence: u32,
    is_answered: bool,
    /// The number of helpers that have not sent a nack.
    silent_helpers: u32,
}

/// The node's timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum SwimTimer {
    /// A period begins.
    Period,
    /// The direct ping timed out.
    PingTimeout,
    /// The indirect ping for this requester and sequence number timed out.
    Help(NodeId, u32),
    /// A suspicion expired.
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

    fn boot(ctx: &mut Context<'_, Self>, params: &SwimParams) -> Self {
        let me = ctx.me();
        // After a restart, the configured list may be out of date.
        let is_first = ctx.incarnation() == 1 && ctx.members().contains(&me);
        let mut member = Swim::new(params, me);
        if params.know_all && is_first {
            member.table = MemberTable::of(ctx.members());
            member.probe_order = ProbeOrder::of(&member.table, me);
            member.news = UpdateQueue::default();
        }
        member.start(ctx);
        member
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: SwimMessage) {
        if self.is_gone {
            return;
        }
        let SwimMessage { body, incarnation, about_you, news } = message;
        let was_alone = self.is_alone();
        self.on_update(ctx, Update { member: from, claim: Claim::alive(incarnation), by: from });
        if let Some(claim) = about_you {
            self.refute(ctx, claim);
        }
        for update in news {
            self.on_update(ctx, update);
        }
        match body {
            Body::Ping { sequence, relay } => {
                self.send(ctx, from, Body::Ack { sequence, relay });
            }
            Body::PingRequest { target, sequence } => {
                self.send(ctx, target, Body::Ping { sequence, relay: Some(from) });
                if self.params.lifeguard.probe {
                    ctx.set_timer(SwimTimer::Help(from, sequence), self.ping_timeout() * 4 / 5);
                }
            }
            Body::Ack { sequence, relay: Some(asker) } if asker != ctx.me() => {
                ctx.cancel_timer(SwimTimer::Help(asker, sequence));
                self.send(ctx, asker, Body::Ack { sequence, relay: None });
            }
            Body::Ack { sequence, .. } => self.on_ack(ctx, sequence),
            Body::Nack { sequence } => {
                if let Some(probe) = &mut self.probe
                    && probe.sequence == sequence
                {
                    probe.silent_helpers = probe.silent_helpers.saturating_sub(1);
                }
            }
            Body::Gossip => {}
            Body::Digest(digest) if digest == self.table.digest() => {}
            Body::Digest(_) => self.send_members(ctx, from, true),
            Body::Compare { table, wants } => {
                self.on_compare(ctx, from, table, was_alone);
                if wants {
                    self.send_members(ctx, from, false);
                }
            }
        }
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, timer: SwimTimer) {
        if self.is_gone {
            return;
        }
        match timer {
            SwimTimer::Period => self.begin_period(ctx),
            SwimTimer::PingTimeout => self.probe_indirectly(ctx),
            SwimTimer::Help(asker, sequence) => self.send(ctx, asker, Body::Nack { sequence }),
            SwimTimer::SuspicionTimeout => self.expire_suspicions(ctx),
            SwimTimer::Gossip => self.gossip(ctx),
            SwimTimer::Compare => {
                if let Some(every) = self.params.compare {
                    let me = ctx.me();
                    if let Some(other) = self.probe_order.random(&self.table, &[me], ctx.rng()) {
                        self.send(ctx, other, Body::Digest(self.table.digest()));
                    }
                    ctx.set_timer(SwimTimer::Compare, every.duration());
                }
            }
            SwimTimer::Reconnect => {
                if let Some(every) = self.params.reconnect {
                    self.reconnect(ctx);
                    ctx.set_timer(SwimTimer::Reconnect, every.duration());
                }
            }
        }
    }

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: MembershipOp) {
        requests::serve(self, ctx, id, op);
    }
}

impl GroupMember for Swim {
    fn has_left(&self) -> bool {
        self.is_gone
    }

    fn member_list(&self, me: NodeId) -> MemberList {
        let claims = self.table.claims();
        MemberList::new(me, claims.map(|(member, claim)| (member, claim.status)))
    }

    /// Announces the leave to a few random peers, then stops sending.
    fn leave(&mut self, ctx: &mut Context<'_, Self>) {
        let me = ctx.me();
        let claim = self.own_claim(me).with_status(MemberStatus::Left);
        self.table.set(me, Some(claim));
        self.news.add(me);
        let count = self.retransmit_limit() as u32;
        for other in self.probe_order.sample(count, &self.table, me, ctx.rng()) {
            self.send(ctx, other, Body::Gossip);
        }
        self.is_gone = true;
        let version = u64::from(claim.incarnation);
        ctx.deliver(MemberUpdate { member: me, status: MemberStatus::Left, version });
    }

    /// Resets the state and rejoins with a higher incarnation, which overrides the leave.
    fn rejoin(&mut self, ctx: &mut Context<'_, Self>) {
        let me = ctx.me();
        let claim = Claim::alive(self.own_claim(me).incarnation.saturating_add(1));
        *self = Swim::new(&self.params, me);
        self.table.set(me, Some(claim));
        let version = u64::from(claim.incarnation);
        ctx.deliver(MemberUpdate { member: me, status: MemberStatus::Alive, version });
        self.start(ctx);
    }
}

/// Joining.
impl Swim {
    /// Creates a member with no known peers and queues an update about its join.
    fn new(params: &SwimParams, me: NodeId) -> Swim {
        let mut news = UpdateQueue::default();
        news.add(me);
        Swim {
            params: params.clone(),
            table: MemberTable::of(&[me]),
            probe_order: ProbeOrder::default(),
            news,
            suspicions: Suspicions::default(),
            tombstones: Tombstones::default(),
            probe: None,
            probes: 0,
            health_multiplier: 0,
            is_gone: false,
            failed: (0, None),
        }
    }

    fn start(&mut self, ctx: &mut Context<'_, Self>) {
        let period = self.params.period.duration();
        let first = if self.params.synchronous {
            period
        } else {
            ctx.rng().duration(Duration::ZERO, period)
        };
        ctx.set_timer(SwimTimer::Period, first);
        let others = [
            (SwimTimer::Compare, self.params.compare),
            (SwimTimer::Reconnect, self.params.reconnect),
            (SwimTimer::Gossip, self.params.gossip.map(|gossip| gossip.every)),
        ];
        for (timer, every) in others {
            if let Some(every) = every {
                let first = ctx.rng().duration(Duration::ZERO, every.duration());
                ctx.set_timer(timer, first);
            }
        }
        if self.is_alone() {
            self.reconnect(ctx);
        }
    }

    fn is_alone(&self) -> bool {
        self.table.present() <= 1
    }

    /// Contacts a configured host that is not a live member. A member without peers joins by
    /// requesting the full member list.
    fn reconnect(&mut self, ctx: &mut Context<'_, Self>) {
        if self.table.present() >= ctx.members().len() {
            return;
        }
        let has_left = |member: NodeId| {
            self.table.get(member).is_some_and(|claim| claim.status == MemberStatus::Left)
        };
        let absent: Vec<NodeId> =
            ctx.peers().filter(|peer| !self.table.has(*peer) && !has_left(*peer)).collect();
        let Some(&host) = ctx.rng().pick(&absent) else { return };
        if self.is_alone() {
            self.send_members(ctx, host, true);
        } else {
            self.send(ctx, host, Body::Ping { sequence: 0, relay: None });
        }
    }
}

/// Probes (section 3.1).
impl Swim {
    /// The ping timeout, scaled by local health.
    fn ping_timeout(&self) -> Duration {
        self.params.ping_timeout.duration() * (1 + self.health_multiplier)
    }

    fn begin_period(&mut self, ctx: &mut Context<'_, Self>) {
        self.end_probe(ctx);
        self.expire_tombstones(ctx);
        ctx.set_timer(
            SwimTimer::Period,
            self.params.period.duration() * (1 + self.health_multiplier),
        );
        if self.is_alone() {
            return self.reconnect(ctx);
        }
        let me = ctx.me();
        let target = if self.params.round_robin {
            self.probe_order.take(&self.table, ctx.rng())
        } else {
            self.probe_order.random(&self.table, &[me], ctx.rng())
        };
        if let Some(target) = target {
            self.probes = self.probes.wrapping_add(1).max(1);
            let sequence = self.probes;
            self.probe = Some(Probe { target, sequence, is_answered: false, silent_helpers: 0 });
            self.send(ctx, target, Body::Ping { sequence, relay: None });
            ctx.set_timer(SwimTimer::PingTimeout, self.ping_timeout());
        }
    }

    fn on_ack(&mut self, ctx: &mut Context<'_, Self>, sequence: u32) {
        if let Some(probe) = &mut self.probe
            && probe.sequence == sequence
            && !probe.is_answered
        {
            probe.is_answered = true;
            ctx.cancel_timer(SwimTimer::PingTimeout);
        }
    }

    fn probe_indirectly(&mut self, ctx: &mut Context<'_, Self>) {
        let Some(Probe { target, sequence, .. }) = self.probe else { return };
        if self.params.bug == Some(Bug::NoHelpWaitedFor) {
            self.accuse(ctx, target);
        }
        let (me, helpers) = (ctx.me(), self.params.helpers);
        let mut chosen = vec![me, target];
        self.probe_order.add(helpers, &self.table, &mut chosen, ctx.rng());
        for helper in &chosen[2..] {
            self.send(ctx, *helper, Body::PingRequest { target, sequence });
        }
        if let Some(probe) = &mut self.probe {
            probe.silent_helpers = chosen.len() as u32 - 2;
        }
    }

    /// Suspects the target if the period ended without an ack.
    fn end_probe(&mut self, ctx: &mut Context<'_, Self>) {
        let Some(probe) = self.probe.take() else { return };
        if probe.is_answered {
            self.health_multiplier = self.health_multiplier.saturating_sub(1);
            return;
        }
        // If a helper is silent too, this member may be at fault (Lifeguard, section IV-A).
        self.degrade_health(1 + u32::from(probe.silent_helpers > 0));
        self.failed = (self.failed.0 + 1, Some(probe.target));
        ctx.note(|| format!("ends its probe of {} without an ack", probe.target));
        if self.params.lifeguard.probe {
            ctx.note(|| format!("has a local health multiplier of {}", self.health_multiplier));
        }
        self.accuse(ctx, probe.target);
    }

    fn degrade_health(&mut self, more: u32) {
        if self.params.lifeguard.probe && self.params.bug != Some(Bug::NoSelfDoubt) {
            self.health_multiplier = (self.health_multiplier + more).min(HEALTH_MULTIPLIER_MAX);
        }
    }

    fn accuse(&mut self, ctx: &mut Context<'_, Self>, member: NodeId) {
        let Some(claim) = self.table.get(member).filter(|claim| claim.status.is_live()) else {
            return;
        };
        let is_sure = self.params.suspicion.is_none() || self.params.bug == Some(Bug::OneWitness);
        let status = if is_sure { MemberStatus::Dead } else { MemberStatus::Suspect };
        self.on_update(ctx, Update { member, claim: claim.with_status(status), by: ctx.me() });
    }
}

/// Membership updates (sections 4.1 and 4.2).
impl Swim {
    fn own_claim(&self, me: NodeId) -> Claim {
        self.table.get(me).expect("a member lists itself")
    }

    /// How many times each update is sent.
    fn retransmit_limit(&self) -> u64 {
        u64::from(self.params.retransmit.get()) * logarithm::rounds(self.table.present())
    }

    fn update(&self, to: NodeId, member: NodeId, me: NodeId) -> Option<Update> {
        if member == to && self.params.bug == Some(Bug::AccusationsNotTold) {
            return None;
        }
        let claim = self.table.get(member)?;
        Some(Update { member, claim, by: self.suspicions.witness(member).unwrap_or(me) })
    }

    fn send(&mut self, ctx: &mut Context<'_, Self>, to: NodeId, body: Body) {
        let me = ctx.me();
        let news = if self.news.is_empty() {
            Vec::new()
        } else {
            let members =
                self.news.take(self.params.piggyback, self.retransmit_limit()).into_iter();
            members.filter_map(|member| self.update(to, member, me)).collect()
        };
        let is_told = |claim: &Claim| match claim.status {
            MemberStatus::Dead | MemberStatus::Left => {
                self.params.bug != Some(Bug::AccusationsNotTold)
            }
            MemberStatus::Suspect => {
                self.params.lifeguard.buddy && matches!(body, Body::Ping { relay: None, .. })
            }
            MemberStatus::Alive | MemberStatus::Forgotten => false,
        };
        let about_you = self.table.get(to).filter(is_told);
        let incarnation = self.own_claim(me).incarnation;
        ctx.send(to, SwimMessage { body, incarnation, about_you, news });
    }

    fn on_update(&mut self, ctx: &mut Context<'_, Self>, update: Update) {
        let Update { member, claim, by } = update;
        if member == ctx.me() {
            return self.refute(ctx, claim);
        }
        let known = self.table.get(member);
        match known {
            Some(known) if self.ignores(known, claim) => {}
            Some(known) if known == claim => self.on_duplicate(ctx, update),
            Some(known) if known > claim && !self.accepts_weaker(known, claim) => {}
            Some(_) | None => {
                self.accept(ctx, member, claim);
                if claim.status == MemberStatus::Suspect {
                    self.suspicions.confirm(
                        member,
                        by,
                        ctx.monotonic_clock(),
                        self.timeout_bounds(),
                    );
                    self.set_suspicion_timer(ctx);
                }
            }
        }
    }

    /// Whether a planted bug drops this claim.
    fn ignores(&self, known: Claim, claim: Claim) -> bool {
        match self.params.bug {
            Some(Bug::DeathHeardOnce) => {
                known.status == MemberStatus::Dead && claim.status == MemberStatus::Dead
            }
            Some(Bug::LeaveAfterDeathIgnored) => {
                known.status == MemberStatus::Dead && claim.status == MemberStatus::Left
            }
            _ => false,
        }
    }

    /// Whether a planted bug accepts this weaker claim.
    fn accepts_weaker(&self, known: Claim, claim: Claim) -> bool {
        self.params.bug == Some(Bug::AliveWinsTies)
            && claim.incarnation == known.incarnation
            && (known.status, claim.status) == (MemberStatus::Suspect, MemberStatus::Alive)
    }

    /// Handles a claim that this member already knows. Gossips it again only if it is a suspicion
    /// from a new accuser.
    fn on_duplicate(&mut self, ctx: &mut Context<'_, Self>, update: Update) {
        let Update { member, claim, by } = update;
        match claim.status {
            MemberStatus::Suspect => {
                let (span, before) = (self.timeout_bounds(), self.suspicions.deadline(member));
                if self.params.bug == Some(Bug::SuspicionRestarts) {
                    self.suspicions.restart(member, ctx.monotonic_clock(), span);
                }
                if self.suspicions.confirm(member, by, ctx.monotonic_clock(), span)
                    && self.params.lifeguard.suspicion.is_some()
                {
                    self.news.add(member);
                }
                self.set_suspicion_timer(ctx);
                if let Some((old, new)) = before.zip(self.suspicions.deadline(member))
                    && old != new
                {
                    ctx.note(|| {
                        format!("moves {member}'s suspicion timeout {old:.1?} → {new:.1?}")
                    });
                }
            }
            MemberStatus::Left if self.params.bug == Some(Bug::LeaveRebroadcast) => {
                self.news.add(member)
            }
            MemberStatus::Alive
            | MemberStatus::Dead
            | MemberStatus::Left
            | MemberStatus::Forgotten => {}
        }
    }

    /// Stores a claim and queues it for gossip.
    fn accept(&mut self, ctx: &mut Context<'_, Self>, member: NodeId, mut claim: Claim) {
        let before = self.table.get(member);
        let was_there = before.is_some_and(|before| before.status.is_live());
        if self.params.bug == Some(Bug::JoinKeepsLeft)
            && before.is_some_and(|before| before.status == MemberStatus::Left)
        {
            claim.status = MemberStatus::Left;
        }
        self.table.set(member, Some(claim));
        if self.params.bug != Some(Bug::WordNotSpread) || claim.status != MemberStatus::Alive {
            self.news.add(member);
        }
        let version = u64::from(claim.incarnation);
        ctx.deliver(MemberUpdate { member, status: claim.status, version });
        match claim.status {
            MemberStatus::Alive | MemberStatus::Suspect
                if self.params.bug == Some(Bug::SuspicionOutlives) => {}
            // A suspicion of an earlier incarnation no longer applies.
            MemberStatus::Alive | MemberStatus::Suspect | MemberStatus::Forgotten => {
                self.suspicions.end(member);
            }
            MemberStatus::Dead | MemberStatus::Left => {
                self.suspicions.end(member);
                self.tombstones.insert(member, ctx.monotonic_clock());
            }
        }
        if claim.status.is_live() && !was_there {
            self.tombstones.remove(member);
            self.probe_order.admit(member, ctx.rng());
        }
        if self.params.bug == Some(Bug::NoTombstones) && claim.status == MemberStatus::Dead {
            self.forget(ctx, member);
        }
    }

    /// Refutes a claim about this member by moving to a higher incarnation.
    fn refute(&mut self, ctx: &mut Context<'_, Self>, claim: Claim) {
        let me = ctx.me();
        if claim <= self.own_claim(me) {
            return;
        }
        ctx.note(|| format!("learns that others list it as {claim}"));
        if self.params.bug == Some(Bug::NoRefutation) {
            return;
        }
        // Before a restart, this member may have left the group in the claimed incarnation. Only
        // the next incarnation is certain to be unused.
        let claim = Claim::alive(claim.incarnation.saturating_add(1));
        self.table.set(me, Some(claim));
        self.degrade_health(1);
        if self.params.bug != Some(Bug::WordNotSpread) {
            self.news.add(me);
        }
        let version = u64::from(claim.incarnation);
        ctx.deliver(MemberUpdate { member: me, status: MemberStatus::Alive, version });
    }
}

/// Suspicions and tombstones.
impl Swim {
    fn timeout_bounds(&self) -> TimeoutBounds {
        let period = self.params.period.duration();
        let patience = self.params.suspicion.map(|it| it.time(period, self.table.present()));
        let shortest = patience.unwrap_or_default();
        let times = self.params.lifeguard.suspicion.map_or(1, |beta| beta.get());
        TimeoutBounds { shortest, longest: shortest * times }
    }

    fn set_suspicion_timer(&mut self, ctx: &mut Context<'_, Self>) {
        if let Some(end) = self.suspicions.next_end() {
            ctx.set_timer(SwimTimer::SuspicionTimeout, end.saturating_sub(ctx.monotonic_clock()));
        }
    }

    fn expire_suspicions(&mut self, ctx: &mut Context<'_, Self>) {
        while let Some(member) = self.suspicions.take_due(ctx.monotonic_clock()) {
            let claim = self.table.get(member).filter(|claim| claim.status.is_live());
            if let Some(claim) = claim {
                let (claim, by) = (claim.with_status(MemberStatus::Dead), ctx.me());
                self.on_update(ctx, Update { member, claim, by });
            }
        }
        self.set_suspicion_timer(ctx);
    }

    fn expire_tombstones(&mut self, ctx: &mut Context<'_, Self>) {
        let then = ctx.monotonic_clock().checked_sub(self.params.forget_after.duration());
        while let Some(member) = self.tombstones.take_older(then) {
            self.forget(ctx, member);
        }
    }

    fn forget(&mut self, ctx: &mut Context<'_, Self>, member: NodeId) {
        if let Some(claim) = self.table.get(member) {
            self.table.set(member, None);
            self.tombstones.remove(member);
            self.news.drop(member);
            let version = u64::from(claim.incarnation);
            ctx.deliver(MemberUpdate { member, status: MemberStatus::Forgotten, version });
        }
    }

    fn gossip(&mut self, ctx: &mut Context<'_, Self>) {
        let Some(gossip) = self.params.gossip else { return };
        if !self.news.is_empty() {
            let (me, fanout) = (ctx.me(), gossip.fanout.get());
            for other in self.probe_order.sample(fanout, &self.table, me, ctx.rng()) {
                self.send(ctx, other, Body::Gossip);
            }
        }
        ctx.set_timer(SwimTimer::Gossip, gossip.every.duration());
    }
}

/// Full state exchange.
impl Swim {
    fn send_members(&mut self, ctx: &mut Context<'_, Self>, to: NodeId, wants: bool) {
        // Omit old tombstones. Otherwise peers would keep restoring each other's expired
        // tombstones.
        let then = ctx.monotonic_clock().checked_sub(self.params.forget_after.duration() / 2);
        let me = ctx.me();
        let told = self.table.claims().map(|(member, _)| member);
        let told = told.filter(|member| !self.tombstones.is_older(*member, then));
        let table = told.filter_map(|member| self.update(to, member, me)).collect();
        self.send(ctx, to, Body::Compare { table, wants });
    }

    /// Merges a peer's list. If that list reports a live member as dead, this node only suspects
    /// the member.
    fn on_compare(
        &mut self,
        ctx: &mut Context<'_, Self>,
        from: NodeId,
        table: Vec<Update>,
        joins: bool,
    ) {
        for mut update in table {
            if update.claim.status == MemberStatus::Dead && self.table.has(update.member) {
                update = Update {
                    claim: update.claim.with_status(MemberStatus::Suspect),
                    by: from,
                    ..update
                };
            }
            self.on_update(ctx, update);
        }
        if joins {
            // The group already knows these updates, so gossip only the join.
            self.news.keep_only(ctx.me());
        }
    }
}
