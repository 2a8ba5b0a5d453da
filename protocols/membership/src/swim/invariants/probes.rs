//! The invariant of the failure detector (sections 3.1 and 4.3).

use seedbed_common::message_classes;
use seedbed_common::parts::monitor::{HostMonitor, Step, monitor_hosts};
use seedbed_services_extra::membership::MemberStatus;
use seedbed_sim::{Invariant, InvariantResult, NodeId, VecMap};

use crate::swim::message::NOT_A_PROBE;
use crate::swim::probe::HEALTH_MULTIPLIER_MAX;
use crate::swim::{Body, Swim, SwimMessage};
use crate::watched_members;

message_classes!(SwimMessage {
    ACK = "an ack": SwimMessage { body: Body::Ack { .. }, .. },
    INDIRECT_PING = "a ping": SwimMessage { body: Body::Ping { requester: Some(_), .. }, .. },
});

/// Completeness and accuracy. Refutations hide false accusations, and restarts hide missed ones.
pub(super) fn probes_decide() -> Box<dyn Invariant<Swim>> {
    let about = "a host probes all members, and accuses exactly those that send no ack";
    monitor_hosts("probes-decide", about, ProbeMonitor::default())
}

#[derive(Clone, Default)]
struct ProbeMonitor {
    probe: Option<SeenProbe>,
    /// The host's count after its previous step.
    failed_probes: u64,
    /// The host's multiplier after its previous step.
    health_multiplier: u32,
    /// For each watched live member, the number of probes since the last one that went to it.
    passed_over: VecMap<NodeId, usize>,
}

/// A probe, as the messages show it.
#[derive(Clone, Copy)]
struct SeenProbe {
    target: NodeId,
    sequence: u32,
    has_ack: bool,
    helpers: u32,
    nacks: u32,
}

impl ProbeMonitor {
    fn probe_with(&mut self, sequence: u32) -> Option<&mut SeenProbe> {
        self.probe.as_mut().filter(|probe| probe.sequence == sequence)
    }

    fn check_outcome(&self, step: &Step<'_, Swim>, probe: SeenProbe) -> InvariantResult {
        let node = step.node;
        let target = probe.target;
        let health = if probe.has_ack {
            step.ensure(node.failed_probes == self.failed_probes, || {
                format!("ignored the ack of {target}")
            })?;
            self.health_multiplier.saturating_sub(1)
        } else {
            let status = node.members.get(target).map(|claim| claim.status);
            step.ensure(status != Some(MemberStatus::Alive), || {
                format!("lists {target} as alive after a probe without an ack")
            })?;
            self.health_multiplier + if probe.nacks < probe.helpers { 2 } else { 1 }
        };
        // Lifeguard, section IV-A.
        let health =
            if node.params.lifeguard.probe { health.min(HEALTH_MULTIPLIER_MAX) } else { 0 };
        step.ensure(node.health_multiplier == health, || {
            format!("has a local health multiplier of {}, not {health}", node.health_multiplier)
        })
    }

    /// Section 4.3: with round-robin, a live member waits for at most two rounds.
    fn check_turn(&mut self, step: &Step<'_, Swim>, target: NodeId) -> InvariantResult {
        for member in watched_members(step) {
            let count = self.passed_over.entry(member).or_default();
            let waits = member != target && step.node.members.is_live(member);
            *count = if waits { *count + 1 } else { 0 };
            let is_in_time = *count <= 2 * step.world.host_count();
            step.ensure(is_in_time, || format!("has not probed {member} for two rounds"))?;
        }
        Ok(())
    }
}

impl HostMonitor<Swim> for ProbeMonitor {
    fn on_received(&mut self, step: &mut Step<'_, Swim>, from: NodeId, message: &SwimMessage) {
        let is_member = !step.node.has_left;
        match message.body {
            Body::Ping { .. } => step.expect_to(from, ACK, is_member),
            Body::PingRequest { target, .. } => step.expect_to(target, INDIRECT_PING, is_member),
            Body::Ack { requester: Some(requester), .. } if requester != step.host => {
                step.expect_to(requester, ACK, is_member);
            }
            Body::Ack { sequence, .. } => {
                if let Some(probe) = self.probe_with(sequence) {
                    probe.has_ack = true;
                }
            }
            Body::Nack { sequence } => {
                if let Some(probe) = self.probe_with(sequence) {
                    probe.nacks = probe.helpers.min(probe.nacks + 1);
                }
            }
            Body::Gossip | Body::Digest(_) | Body::Compare { .. } => {}
        }
    }

    fn on_handled(&mut self, step: &mut Step<'_, Swim>) -> InvariantResult {
        let node = step.node;
        if node.has_left {
            *self = ProbeMonitor::default();
        }
        let running = node.probe.map(|_| node.last_sequence);
        if let Some(probe) = self.probe.take_if(|probe| Some(probe.sequence) != running) {
            self.check_outcome(step, probe)?;
        }
        self.failed_probes = node.failed_probes;
        self.health_multiplier = node.health_multiplier;
        Ok(())
    }

    fn on_sent(
        &mut self,
        step: &Step<'_, Swim>,
        to: NodeId,
        message: &SwimMessage,
    ) -> InvariantResult {
        match message.body {
            Body::Ping { sequence, requester: None } if sequence != NOT_A_PROBE => {
                self.probe =
                    Some(SeenProbe { target: to, sequence, has_ack: false, helpers: 0, nacks: 0 });
                if step.node.params.round_robin {
                    self.check_turn(step, to)?;
                }
            }
            Body::PingRequest { target, sequence } => {
                step.ensure(to != target, || format!("asked {to} to probe itself"))?;
                if let Some(probe) = self.probe_with(sequence) {
                    probe.helpers += 1;
                }
            }
            _ => return Ok(()),
        }
        step.ensure(step.node.members.is_live(to), || format!("probes the former member {to}"))
    }
}
