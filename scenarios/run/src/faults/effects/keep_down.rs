//! A test's `crash` or `stop` of a host that is already down. The kernel rejects such a fault, so
//! the host would boot at the end of an earlier one, or when its supervisor restarts it.

use seedbed_format::{Crash, CrashLoss, FaultKind, FaultSpec, RestartAddress};
use seedbed_sim::NodeId;
use seedbed_sim::rng::Rng;

use super::{Injected, Injection};
use crate::faults::firing::Firing;
use crate::faults::targets::hosts::{crash_model, target_crash};
use crate::faults::text::list;

impl Injection<'_> {
    /// Completes a fault that has just fired. `earlier` is the number of the latest active fault
    /// before that.
    pub(crate) fn keep_down(
        &mut self,
        fault: &FaultSpec,
        firing: &Firing,
        earlier: u64,
        rng: &mut Rng,
    ) {
        let mut has_effect = false;
        match fault {
            FaultSpec::Crash(crash) if crash.point.is_none() && crash.moment.is_none() => {
                for host in self.resolver(rng).hosts(&crash.select).unwrap_or_default() {
                    if !self.world.has_left(host) && !self.stays_down(host, earlier) {
                        has_effect |= self.hold_down(host, crash, firing);
                    }
                }
            }
            FaultSpec::Leave(leave) => {
                let hosts = self.resolver(rng).hosts(&leave.select).unwrap_or_default();
                has_effect = self.keep_stopped(hosts, firing);
            }
            _ => {}
        }
        if has_effect && !self.active.log.has_taken_effect(firing.fault_id) {
            self.active.log.count_effect(firing);
        }
    }

    /// Whether a stop, the new fault, or an earlier one without a duration keeps the host down.
    fn stays_down(&self, host: NodeId, earlier: u64) -> bool {
        let is_held = self.active.faults.iter().any(|(number, fault)| {
            let has_host =
                fault.holds.values().any(|(_, hold)| hold.host_kept_down() == Some(host));
            has_host && (*number > earlier || !self.agenda.will_release(*number))
        });
        is_held || self.active.stopped.contains(&host)
    }

    /// Returns whether the kernel has accepted the hold.
    fn hold_down(&mut self, host: NodeId, crash: &Crash, firing: &Firing) -> bool {
        let Some(id) = self.world.hold_down(host) else { return false };
        if crash.lose == CrashLoss::Everything {
            self.world.blank_disk(host);
        }
        if crash.address == RestartAddress::New {
            self.world.renew_address(host);
        }
        let target = target_crash(&[host], crash_model(crash.lose));
        self.activate(Injected {
            kind: firing.kind,
            cause: Some(firing),
            text: target.text,
            hosts: &[host],
            holds: target.holds.into_iter().map(|hold| (id, hold)).collect(),
            lasts: firing.lasts,
        });
        true
    }

    /// Returns whether any of the hosts had not left yet.
    fn keep_stopped(&mut self, mut hosts: Vec<NodeId>, firing: &Firing) -> bool {
        hosts.retain(|host| !self.world.has_left(*host) && self.active.stopped.insert(*host));
        if hosts.is_empty() {
            return false;
        }
        // The kernel keeps these holds until a restart.
        for host in &hosts {
            self.world.hold_down(*host);
        }
        self.active.forget_crashes(&hosts, self.world.now());
        self.world.trace_fault(FaultKind::Leave, &hosts, &format!("leave {}", list(&hosts)));
        self.active.log.add_instant(FaultKind::Leave, Some(firing), self.world);
        true
    }
}
