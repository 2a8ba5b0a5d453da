//! A test's `crash` or `stop` of a host that an earlier fault already holds down. The kernel
//! rejects such a fault, so the host would boot at the end of the earlier one.

use std::collections::BTreeSet;

use seedbed_sim::{HoldId, NodeId};

use super::holds::{Hold, list};
use super::hosts::{crash_model, target_crash};
use super::{Action, FaultInjector, Firing};
use crate::format::{Crash, CrashLoss, Fault, FaultKind};
use crate::run::world::World;

#[derive(Default)]
pub(super) struct KeptDown {
    /// The holds that belong to several crashes. The last crash to end releases them.
    shared: BTreeSet<HoldId>,
    /// The hosts that count as having left, although the kernel does not know it.
    pub(super) stopped: BTreeSet<NodeId>,
}

impl Hold {
    pub(super) fn host_kept_down(&self) -> Option<NodeId> {
        use seedbed_sim::Fault::{Crash, Stop, Wipe};
        self.host.filter(|_| matches!(self.fault, Crash(..) | Wipe(_) | Stop(_)))
    }
}

impl FaultInjector {
    /// Completes a fault that has just fired. `earlier` is the latest key of `active` before that.
    pub(super) fn keep_down(&mut self, fault_id: usize, earlier: u64, world: &mut World) {
        let (mut own, spans) = (self.faults[fault_id].clone(), self.spans.len());
        let mut resolver = self.resolver(world, &mut own.rng);
        let (kind, lasts) = (own.fault.kind(), own.fault.duration());
        let firing = Firing { fault_id, number: own.reached, kind, lasts, is_random: false };
        match &own.fault {
            Fault::Crash(crash) if crash.point.is_none() && crash.moment.is_none() => {
                for host in resolver.hosts(&crash.select).unwrap_or_default() {
                    if let Some(hold) = self.expiring_hold(host, earlier) {
                        self.share_hold(host, hold, crash, &firing, world);
                    }
                }
            }
            Fault::Leave(leave) => {
                let hosts = resolver.hosts(&leave.select).unwrap_or_default();
                self.keep_stopped(hosts, world);
            }
            _ => {}
        }
        if self.spans.len() > spans && own.took == 0 {
            self.count(&firing);
        }
        self.attribute(spans, fault_id, None);
    }

    /// The latest hold that keeps the host down, if it belongs to an earlier fault with a duration.
    fn expiring_hold(&self, host: NodeId, earlier: u64) -> Option<(HoldId, Hold)> {
        let is_on_host = |(_, hold): &&(HoldId, Box<Hold>)| hold.host_kept_down() == Some(host);
        let mut latest = self.active.iter().rev();
        let (number, (id, hold)) = latest
            .find_map(|(number, fault)| Some((*number, fault.holds.values().find(is_on_host)?)))?;
        let ends_it =
            |action: &_| matches!(action, Action::Release { active } if *active == number);
        (number <= earlier && self.agenda.values().any(ends_it)).then(|| (*id, Hold::clone(hold)))
    }

    fn share_hold(
        &mut self,
        host: NodeId,
        hold: (HoldId, Hold),
        crash: &Crash,
        firing: &Firing,
        world: &mut World,
    ) {
        if crash.lose == CrashLoss::Everything {
            world.blank_disk(host);
        }
        self.kept_down.shared.insert(hold.0);
        let text = target_crash(&[host], crash_model(crash.lose)).text;
        self.activate(firing.kind, text, &[host], vec![hold], firing.lasts, world);
    }

    fn keep_stopped(&mut self, mut hosts: Vec<NodeId>, world: &mut World) {
        hosts.retain(|host| !world.has_left(*host) && self.kept_down.stopped.insert(*host));
        if !hosts.is_empty() {
            // The kernel keeps these holds until a restart.
            self.forget_crashes(&hosts, world.now());
            world.trace_fault(FaultKind::Leave, &hosts, &format!("leave {}", list(&hosts)));
            self.mark(FaultKind::Leave, world);
        }
    }

    /// Whether an active crash still needs this hold of a fault that has ended.
    pub(super) fn is_still_shared(&self, hold: HoldId) -> bool {
        self.kept_down.shared.contains(&hold)
            && self.active.values().any(|active| active.holds.contains_key(&hold))
    }
}
