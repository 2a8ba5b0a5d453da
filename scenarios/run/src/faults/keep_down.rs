//! A test's `crash` or `stop` of a host that is already down. The kernel rejects such a fault, so
//! the host would boot at the end of an earlier one, or when its supervisor restarts it.

use std::collections::BTreeSet;

use seedbed_format::{Crash, CrashLoss, FaultKind, FaultSpec, RestartAddress};
use seedbed_sim::NodeId;

use super::holds::{Hold, list};
use super::hosts::{crash_model, target_crash};
use super::{Action, FaultInjector, Firing};
use crate::world::World;

#[derive(Default)]
pub(super) struct KeptDown {
    /// The hosts that count as having left, although the kernel does not know it.
    pub(super) stopped: BTreeSet<NodeId>,
}

impl Hold {
    pub(super) fn host_kept_down(&self) -> Option<NodeId> {
        use seedbed_sim::control::KernelFault::{Crash, Stop, Wipe};
        self.host.filter(|_| matches!(self.fault, Crash(..) | Wipe(_) | Stop(_)))
    }
}

impl FaultInjector {
    /// Completes a fault that has just fired. `earlier` is the latest key of `active` before that.
    pub(super) fn keep_down(&mut self, fault_id: usize, earlier: u64, world: &mut World) {
        let (mut own, spans) = (self.faults[fault_id].clone(), self.spans.len());
        let mut resolver = self.resolver(world, &mut own.rng);
        let (kind, lasts) = (own.fault.kind(), own.fault.duration());
        let firing = Firing { fault_id, number: own.attempts, kind, lasts, is_random: false };
        match &own.fault {
            FaultSpec::Crash(crash) if crash.point.is_none() && crash.moment.is_none() => {
                for host in resolver.hosts(&crash.select).unwrap_or_default() {
                    if !world.has_left(host) && !self.stays_down(host, earlier) {
                        self.hold_down(host, crash, &firing, world);
                    }
                }
            }
            FaultSpec::Leave(leave) => {
                let hosts = resolver.hosts(&leave.select).unwrap_or_default();
                self.keep_stopped(hosts, world);
            }
            _ => {}
        }
        if self.spans.len() > spans && own.took == 0 {
            self.count_effect(&firing);
        }
        self.attribute_spans(spans, fault_id, None);
    }

    /// Whether a stop, the new fault, or an earlier one without a duration keeps the host down.
    fn stays_down(&self, host: NodeId, earlier: u64) -> bool {
        let expires = |number: u64| {
            let mut actions = self.agenda.values().map(|entry| &entry.action);
            actions.any(|action| matches!(action, Action::Release { active } if *active == number))
        };
        let is_held = self.active.iter().any(|(number, fault)| {
            let has_host =
                fault.holds.values().any(|(_, hold)| hold.host_kept_down() == Some(host));
            has_host && (*number > earlier || !expires(*number))
        });
        is_held || self.kept_down.stopped.contains(&host)
    }

    fn hold_down(&mut self, host: NodeId, crash: &Crash, firing: &Firing, world: &mut World) {
        let Some(id) = world.hold_down(host) else { return };
        if crash.lose == CrashLoss::Everything {
            world.blank_disk(host);
        }
        if crash.address == RestartAddress::New {
            world.renew_address(host);
        }
        let target = target_crash(&[host], crash_model(crash.lose));
        let holds = target.holds.into_iter().map(|hold| (id, hold)).collect();
        self.activate(firing.kind, target.text, &[host], holds, firing.lasts, world);
    }

    fn keep_stopped(&mut self, mut hosts: Vec<NodeId>, world: &mut World) {
        hosts.retain(|host| !world.has_left(*host) && self.kept_down.stopped.insert(*host));
        if !hosts.is_empty() {
            // The kernel keeps these holds until a restart.
            for host in &hosts {
                world.hold_down(*host);
            }
            self.forget_crashes(&hosts, world.now());
            world.trace_fault(FaultKind::Leave, &hosts, &format!("leave {}", list(&hosts)));
            self.add_instant_span(FaultKind::Leave, world);
        }
    }
}
