//! How a member changes its list: it adopts, refutes and expires claims (section 4.2).

use seedbed_common::{planted, words};
use seedbed_services_extra::membership::{MemberStatus, MemberUpdate};
use seedbed_sim::NodeId;

use super::bugs::{self, Bug};
use super::members::Claim;
use super::message::Update;
use super::node::{Swim, SwimCtx, SwimTimer};
use super::suspicion::TimeoutBounds;

/// Tells the application about a change of the member list.
pub(super) fn report_change(ctx: &mut SwimCtx<'_>, member: NodeId, claim: Claim) {
    let version = u64::from(claim.incarnation);
    ctx.deliver(MemberUpdate { member, status: claim.status, version });
    if claim.status == MemberStatus::Dead {
        ctx.reached("declared-dead");
    }
}

/// Claims.
impl Swim {
    pub(super) fn own_claim(&self, me: NodeId) -> Claim {
        self.members.get(me).expect("a member lists itself")
    }

    /// A claim has arrived, or this member has made one itself. Section 4.2: it counts only if it
    /// overrides the known claim, in the order of [`Claim`].
    pub(super) fn on_update(&mut self, ctx: &mut SwimCtx<'_>, update: Update) {
        let claim = update.claim;
        if update.member == ctx.me() {
            return self.refute(ctx, claim);
        }
        let Some(known) = self.members.get(update.member) else {
            return self.adopt(ctx, update);
        };
        planted!(self, DeathHeardOnce if bugs::is_second_death(known, claim) => return);
        planted!(self, LeaveAfterDeathIgnored if bugs::is_leave_of_dead(known, claim) => return);
        planted!(self, AliveWinsTies if bugs::is_tie(known, claim) =>
            return self.adopt(ctx, update));
        planted!(self, LeaveRebroadcast if bugs::is_same_leave(known, claim) =>
            self.queue_update(update.member));

        if claim > known {
            self.adopt(ctx, update);
        } else if claim == known && claim.status == MemberStatus::Suspect {
            self.confirm_suspicion(ctx, update.member, update.origin);
        }
    }

    /// Takes over a claim about another member.
    fn adopt(&mut self, ctx: &mut SwimCtx<'_>, update: Update) {
        let Update { member, claim, origin } = update;
        assert_ne!(member, ctx.me(), "a member refutes claims about itself");
        self.store_claim(ctx, member, claim);

        // Section 4.2: each member that hears of a suspicion starts its own timeout.
        if claim.status == MemberStatus::Suspect {
            let bounds = self.suspicion_timeout_bounds();
            self.suspicions.add_accuser(member, origin, ctx.monotonic_clock(), bounds);
            self.set_suspicion_timer(ctx);
        }
    }

    fn store_claim(&mut self, ctx: &mut SwimCtx<'_>, member: NodeId, claim: Claim) {
        let previous = self.members.get(member);
        planted!(self, JoinKeepsLeft => let claim = bugs::still_left(previous, claim));
        self.members.set(member, claim);
        self.queue_update(member);
        report_change(ctx, member, claim);
        self.end_suspicion(member);

        // Without a tombstone, a late `alive` would look like a new member.
        if matches!(claim.status, MemberStatus::Dead | MemberStatus::Left) {
            self.tombstones.insert(member, ctx.monotonic_clock());
        }
        planted!(self, NoTombstones if claim.status == MemberStatus::Dead =>
            self.forget(ctx, member));

        // Section 4.3: a new member enters the probe order at a random position.
        let was_live = previous.is_some_and(|previous| previous.status.is_live());
        if claim.status.is_live() && !was_live {
            self.tombstones.remove(member);
            self.probe_order.insert(member, ctx.rng());
        }
    }

    /// A claim about this member has arrived. Section 4.2: the member refutes it by announcing that
    /// it is alive in a higher incarnation. No other member may raise that number.
    pub(super) fn refute(&mut self, ctx: &mut SwimCtx<'_>, claim: Claim) {
        let me = ctx.me();
        let own_claim = self.own_claim(me);
        if claim <= own_claim {
            return;
        }
        ctx.note(|| format!("learns that others list it as {claim}"));
        planted!(self, NoRefutation => return);

        // The claim can also be an `alive` from before a restart. This member may then have left in
        // that incarnation, so only the next one is certain to be unused.
        let refutation = Claim::alive(claim.incarnation.saturating_add(1));
        assert!(refutation.incarnation >= own_claim.incarnation, "incarnations never decrease");
        self.members.set(me, refutation);

        // Lifeguard, section IV-A: a member that others suspect is probably slow.
        self.degrade_health();
        self.queue_update(me);
        report_change(ctx, me, refutation);
    }
}

/// Suspicions.
impl Swim {
    /// A known suspicion has arrived again. Its timeout keeps running.
    ///
    /// Lifeguard, section IV-B: if it comes from a new accuser, it is an independent confirmation.
    /// It shortens the timeout, and is gossiped again so that it shortens that of the others too.
    fn confirm_suspicion(&mut self, ctx: &mut SwimCtx<'_>, member: NodeId, accuser: NodeId) {
        let now = ctx.monotonic_clock();
        let bounds = self.suspicion_timeout_bounds();
        let old_deadline = self.suspicions.deadline(member);
        let since = self.suspicions.since(member);
        planted!(self, SuspicionRestarts =>
            bugs::restart(&mut self.suspicions, member, now, bounds));
        let is_confirmation = self.suspicions.add_accuser(member, accuser, now, bounds);
        // Gossip repeats each report many times. A suspicion that restarted would not expire.
        assert!(self.suspicions.since(member) == since, "a suspicion keeps its start");
        if is_confirmation && self.params.lifeguard.suspicion.is_some() {
            self.queue_update(member);
        }
        self.set_suspicion_timer(ctx);

        if let (Some(old), Some(new)) = (old_deadline, self.suspicions.deadline(member))
            && old != new
        {
            ctx.note(|| {
                let [old, new] = [old, new].map(words::duration);
                format!("moves {member}'s suspicion timeout {old} → {new}")
            });
        }
    }

    /// A suspicion concerns one claim. It ends when a stronger claim replaces that one.
    fn end_suspicion(&mut self, member: NodeId) {
        planted!(self, SuspicionOutlives if self.members.is_live(member) => return);
        self.suspicions.remove(member);
    }

    /// A refutation needs O(log n) periods to spread, so the timeout grows with the group.
    fn suspicion_timeout_bounds(&self) -> TimeoutBounds {
        let shortest = self.params.shortest_suspicion(self.members.live_count());
        let confirmations = self.params.lifeguard.confirmations.get() as usize;
        // Neither the suspect nor its first accuser can confirm.
        let can_be_confirmed = self.members.live_count() >= confirmations + 2;
        let factor = if can_be_confirmed { self.params.suspicion_factor() } else { 1 };
        TimeoutBounds { shortest, longest: shortest * factor, confirmations }
    }

    /// One timer serves all suspicions. It is set for the earliest deadline.
    fn set_suspicion_timer(&mut self, ctx: &mut SwimCtx<'_>) {
        if let Some(deadline) = self.suspicions.next_deadline() {
            let remaining = deadline.saturating_sub(ctx.monotonic_clock());
            ctx.set_timer(SwimTimer::SuspicionTimeout, remaining);
        }
    }

    /// Section 4.2: a suspect that has not refuted in time is declared dead. The paper calls this
    /// update `Confirm`.
    pub(super) fn expire_suspicions(&mut self, ctx: &mut SwimCtx<'_>) {
        while let Some(member) = self.suspicions.pop_expired(ctx.monotonic_clock()) {
            if let Some(claim) = self.members.live_claim(member) {
                let claim = claim.with_status(MemberStatus::Dead);
                self.on_update(ctx, Update { member, claim, origin: ctx.me() });
            }
        }
        self.set_suspicion_timer(ctx);
    }
}

/// Tombstones.
impl Swim {
    pub(super) fn expire_tombstones(&mut self, ctx: &mut SwimCtx<'_>) {
        let now = ctx.monotonic_clock();
        let lifetime = self.params.forget_after.duration();
        while let Some(member) = self.tombstones.pop_older_than(lifetime, now) {
            self.forget(ctx, member);
        }
    }

    fn forget(&mut self, ctx: &mut SwimCtx<'_>, member: NodeId) {
        assert!(!self.members.is_live(member), "only a former member is forgotten");
        let Some(claim) = self.members.remove(member) else { return };
        self.tombstones.remove(member);
        self.updates.remove(member);
        report_change(ctx, member, claim.with_status(MemberStatus::Forgotten));
    }
}
