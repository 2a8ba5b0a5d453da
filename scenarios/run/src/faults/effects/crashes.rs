//! Crashes and rolling restarts.

use std::collections::VecDeque;

use seedbed_format::{Crash, CrashLoss, RestartAddress, RollingRestart};
use seedbed_sim::NodeId;
use seedbed_sim::control::{CrashPoint, CrashTiming, KernelFault};
use seedbed_sim::rng::Rng;

use super::Injection;
use crate::faults::agenda::Action;
use crate::faults::firing::{FireResult, Firing};
use crate::faults::hold::FaultTarget;
use crate::faults::targets::hosts::{
    crash_model, crash_timing, model_losing, target_crash, target_crash_at,
};
use crate::faults::text::NEW_ADDRESS;
use crate::setup::build::duration;

impl Injection<'_> {
    pub(super) fn fire_crash(
        &mut self,
        crash: &Crash,
        firing: &Firing,
        rng: &mut Rng,
    ) -> Option<FireResult> {
        let hosts = self.resolver(rng).hosts(&crash.select)?;
        let model = crash.only.as_deref().map(model_losing).or(crash_model(crash.lose));
        let blank = crash.lose == CrashLoss::Everything;
        let (at, what) = match (crash.point, crash.moment, &crash.kind) {
            (Some(number), _, _) => {
                (CrashTiming::Point(number), format!("at crash point {number}"))
            }
            (None, Some(_), Some(kind)) => {
                (CrashTiming::Send(self.world.kind_index(kind)), format!("after it sends {kind}"))
            }
            (None, Some(moment), None) => {
                let (at, what) = crash_timing(moment);
                (at, what.to_owned())
            }
            (None, None, _) => {
                let wipe = || FaultTarget::of_hosts("crash and wipe", &hosts, KernelFault::Wipe);
                let target = if blank { wipe() } else { target_crash(&hosts, model) };
                return Some(self.take_down(firing, target, crash.address));
            }
        };
        let point = CrashPoint { at, model, blank, salt: rng.next() };
        let mut fired = FireResult::NoEffect;
        for (number, host) in (0..).zip(hosts) {
            let target = target_crash_at(host, number, point, &what);
            if self.hold_target(firing, target) == FireResult::Pending {
                fired = FireResult::Pending;
            }
        }
        Some(fired)
    }

    /// Restarts the next host and schedules the rest. A host that is down only gets its new params.
    pub(crate) fn restart_in_turn(
        &mut self,
        restart: &RollingRestart,
        firing: Firing,
        mut hosts: VecDeque<NodeId>,
    ) -> FireResult {
        let RollingRestart { down, gap, address, .. } = *restart;
        let firing = Firing { lasts: Some(down), ..firing };
        let mut fired = FireResult::NoEffect;
        while fired == FireResult::NoEffect
            && let Some(host) = hosts.pop_front()
        {
            if let Some(params) = &restart.params {
                self.world.set_params(host, params);
            }
            let target = FaultTarget::of_hosts("rolling restart", &[host], KernelFault::Stop);
            fired = self.take_down(&firing, target, address);
        }
        if !hosts.is_empty() {
            let at = self.world.now() + duration(down) + duration(gap);
            self.schedule(at, Action::Roll { firing, hosts });
        }
        fired
    }

    /// Injects a fault that takes hosts down. They return with this `address`.
    pub(super) fn take_down(
        &mut self,
        firing: &Firing,
        mut target: FaultTarget,
        address: RestartAddress,
    ) -> FireResult {
        if address == RestartAddress::Kept {
            return self.hold_target(firing, target);
        }
        target.text.push_str(NEW_ADDRESS);
        let hosts = Vec::from_iter(target.holds.iter().filter_map(|hold| hold.host));
        let fired = self.hold_target(firing, target);
        if fired != FireResult::NoEffect {
            for host in hosts {
                self.world.renew_address(host);
            }
        }
        fired
    }
}
