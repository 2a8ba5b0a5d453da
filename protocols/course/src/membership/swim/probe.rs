//! The failure detector: direct and indirect probes (section 3.1).

use std::time::Duration;

use seedbed_common::planted;
use seedbed_services_extra::membership::MemberStatus;
use seedbed_sim::NodeId;
use serde::Serialize;

use super::bugs::Bug;
use super::message::{Body, NOT_A_PROBE, Update};
use super::node::{Swim, SwimCtx, SwimTimer};

/// The limit of the local health multiplier (S in Lifeguard).
const HEALTH_MULTIPLIER_MAX: u32 = 8;

/// The attempt to reach one member within one period.
#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct Probe {
    target: NodeId,
    /// Pings and acks carry this number, so a late ack does not count for a later probe.
    sequence: u32,
    is_acknowledged: bool,
    /// The number of helpers that have not sent a nack.
    silent_helpers: u32,
}

/// The member that probes.
impl Swim {
    /// Section 3.1: in each period, a member pings one peer. Its load therefore does not depend on
    /// the size of the group.
    pub(super) fn begin_period(&mut self, ctx: &mut SwimCtx<'_>) {
        self.end_probe(ctx);
        self.expire_tombstones(ctx);
        ctx.set_timer(SwimTimer::Period, self.scaled_by_health(self.params.period.duration()));
        if self.is_alone() {
            return self.reconnect(ctx);
        }

        // Section 4.3: a random choice can miss a failed member for any number of periods.
        // Round-robin bounds that time.
        let target = if self.params.round_robin {
            self.probe_order.next_target(&self.members, ctx.rng())
        } else {
            self.probe_order.random(&self.members, &[ctx.me()], ctx.rng())
        };
        if let Some(target) = target {
            self.start_probe(ctx, target);
        }
    }

    fn start_probe(&mut self, ctx: &mut SwimCtx<'_>, target: NodeId) {
        assert!(self.probe.is_none(), "a member runs one probe at a time");
        assert!(self.members.is_live(target), "a member probes only live members");
        assert_ne!(target, ctx.me(), "a member does not probe itself");
        let sequence = self.last_sequence.checked_add(1).unwrap_or(NOT_A_PROBE + 1);
        self.last_sequence = sequence;
        self.probe = Some(Probe { target, sequence, is_acknowledged: false, silent_helpers: 0 });
        self.send(ctx, target, Body::Ping { sequence, requester: None });
        ctx.set_timer(SwimTimer::PingTimeout, self.ping_timeout());
    }

    /// The target has answered, directly or through a helper. Both count equally.
    pub(super) fn on_ack(&mut self, ctx: &mut SwimCtx<'_>, sequence: u32) {
        if let Some(probe) = &mut self.probe
            && probe.sequence == sequence
            && !probe.is_acknowledged
        {
            probe.is_acknowledged = true;
            ctx.cancel_timer(SwimTimer::PingTimeout);
        }
    }

    /// Section 3.1: the ping has timed out, but only the path between the two hosts may be at
    /// fault. The member asks k random helpers to ping the target over their own paths.
    pub(super) fn probe_indirectly(&mut self, ctx: &mut SwimCtx<'_>) {
        let Some(Probe { target, sequence, .. }) = self.probe else { return };
        planted!(self, NoHelpWaitedFor => self.accuse(ctx, target));
        let excluded = [ctx.me(), target];
        let helpers =
            self.probe_order.sample(self.params.helpers, &self.members, &excluded, ctx.rng());
        for &helper in &helpers {
            assert_ne!(helper, target, "a helper offers another path to the target");
            self.send(ctx, helper, Body::PingRequest { target, sequence });
        }
        if let Some(probe) = &mut self.probe {
            probe.silent_helpers = helpers.len() as u32;
        }
    }

    /// A helper has not reached the target either. This shows that the helper itself is reachable.
    pub(super) fn on_nack(&mut self, sequence: u32) {
        if let Some(probe) = &mut self.probe
            && probe.sequence == sequence
        {
            probe.silent_helpers = probe.silent_helpers.saturating_sub(1);
        }
    }

    /// Section 3.1: the probe has failed if no ack has arrived by the end of its period.
    fn end_probe(&mut self, ctx: &mut SwimCtx<'_>) {
        let Some(probe) = self.probe.take() else { return };
        if probe.is_acknowledged {
            self.health_multiplier = self.health_multiplier.saturating_sub(1);
            return;
        }

        // Lifeguard, section IV-A: a failed probe may be this member's own fault. That is more
        // likely if a helper is silent too.
        self.degrade_health();
        if probe.silent_helpers > 0 {
            self.degrade_health();
        }
        self.failed_probes += 1;
        self.last_failed_target = Some(probe.target);
        ctx.note(|| format!("ends its probe of {} without an ack", probe.target));
        if self.params.lifeguard.probe {
            ctx.note(|| format!("has a local health multiplier of {}", self.health_multiplier));
        }
        self.accuse(ctx, probe.target);
    }

    /// Section 4.2: a failed probe makes the target a suspect, which gives it time to object. The
    /// basic protocol of section 3.1 declares it dead at once.
    fn accuse(&mut self, ctx: &mut SwimCtx<'_>, member: NodeId) {
        let Some(claim) = self.members.live_claim(member) else { return };
        let status = match self.params.suspicion {
            Some(_) => MemberStatus::Suspect,
            None => MemberStatus::Dead,
        };
        planted!(self, OneWitness => let status = MemberStatus::Dead);
        self.on_update(ctx, Update { member, claim: claim.with_status(status), origin: ctx.me() });
    }
}

/// The helper.
impl Swim {
    /// Section 3.1: a helper pings the target. The ping and its ack name the requester, so the
    /// helper needs no state.
    pub(super) fn on_ping_request(
        &mut self,
        ctx: &mut SwimCtx<'_>,
        requester: NodeId,
        target: NodeId,
        sequence: u32,
    ) {
        self.send(ctx, target, Body::Ping { sequence, requester: Some(requester) });

        // Lifeguard, section IV-A: without an ack, the helper sends a nack after 80 % of the
        // timeout.
        if self.params.lifeguard.probe {
            let timer = SwimTimer::IndirectPingTimeout { requester, sequence };
            ctx.set_timer(timer, self.ping_timeout() * 4 / 5);
        }
    }

    pub(super) fn forward_ack(&mut self, ctx: &mut SwimCtx<'_>, requester: NodeId, sequence: u32) {
        ctx.cancel_timer(SwimTimer::IndirectPingTimeout { requester, sequence });
        self.send(ctx, requester, Body::Ack { sequence, requester: None });
    }
}

/// Lifeguard, section IV-A: the *local health aware probe*. A member that is slow to process acks
/// would accuse healthy peers. It therefore probes less often, and waits longer.
impl Swim {
    pub(super) fn degrade_health(&mut self) {
        planted!(self, NoSelfDoubt => return);
        if self.params.lifeguard.probe {
            self.health_multiplier = (self.health_multiplier + 1).min(HEALTH_MULTIPLIER_MAX);
        }
    }

    fn scaled_by_health(&self, timeout: Duration) -> Duration {
        assert!(self.health_multiplier <= HEALTH_MULTIPLIER_MAX, "the multiplier is bounded");
        timeout * (1 + self.health_multiplier)
    }

    fn ping_timeout(&self) -> Duration {
        self.scaled_by_health(self.params.ping_timeout.duration())
    }
}
