//! Host and clock faults.

use std::collections::VecDeque;

use seedbed_format::{
    self as format, ClockDrift, ClockFreeze, ClockStrobe, Crash, CrashLoss, CrashMoment, FaultKind,
    Nanos, Restart, RestartAddress, RestartDisk, SignedNanos, Slow, WhichClocks,
};
use seedbed_sim::control::{ClockFault, CrashPoint, CrashTiming, KernelFault};
use seedbed_sim::rng::{Rng, mix};
use seedbed_sim::{CrashModel, NodeId};

use super::holds::{FaultTarget, Hold, list};
use super::repairs::trace_repair;
use super::sockets::NEW_ADDRESS;
use super::{Action, FaultInjector, FireResult, Firing};
use crate::setup::build::{cpu, duration};
use crate::world::World;

/// The kernel's model for a `lose`. For `everything`, the model does not matter.
pub(super) fn crash_model(loss: CrashLoss) -> Option<CrashModel> {
    match loss {
        CrashLoss::Nothing => Some(CrashModel::Process),
        CrashLoss::Strict => Some(CrashModel::Strict),
        CrashLoss::Ordered => Some(CrashModel::Ordered),
        CrashLoss::Torn => Some(CrashModel::Torn),
        CrashLoss::Reorder => Some(CrashModel::Reorder),
        CrashLoss::Everything => None,
    }
}

/// The kernel's model for an `only`. Validation has checked that the numbers fit the mask.
fn model_losing(operations: &[u32]) -> CrashModel {
    let skipped = operations.iter().copied().min().unwrap_or(0);
    let mask = operations.iter().fold(0, |mask, number| mask | (1 << (number - skipped)));
    CrashModel::Chosen { skipped, mask }
}

/// The kernel's timing for an `in`, and its description.
pub(super) fn crash_timing(moment: CrashMoment) -> (CrashTiming, &'static str) {
    match moment {
        CrashMoment::Handler => (CrashTiming::Step, "in a handler"),
        CrashMoment::Disk => (CrashTiming::Disk, "between disk calls"),
        CrashMoment::Write => (CrashTiming::Write, "in a write"),
        CrashMoment::Send => (CrashTiming::Send(None), "after a send"),
    }
}

impl FaultInjector {
    pub(super) fn fire_crash(
        &mut self,
        crash: &Crash,
        firing: &Firing,
        rng: &mut Rng,
        world: &mut World,
    ) -> Option<FireResult> {
        let hosts = self.resolver(world, rng).hosts(&crash.select)?;
        let model = crash.only.as_deref().map(model_losing).or(crash_model(crash.lose));
        let blank = crash.lose == CrashLoss::Everything;
        let (at, what) = match (crash.point, crash.moment, &crash.kind) {
            (Some(number), _, _) => {
                (CrashTiming::Point(number), format!("at crash point {number}"))
            }
            (None, Some(_), Some(kind)) => {
                (CrashTiming::Send(world.kind_index(kind)), format!("after it sends {kind}"))
            }
            (None, Some(moment), None) => {
                let (at, what) = crash_timing(moment);
                (at, what.to_owned())
            }
            (None, None, _) => {
                let wipe = || FaultTarget::of_hosts("crash and wipe", &hosts, KernelFault::Wipe);
                let target = if blank { wipe() } else { target_crash(&hosts, model) };
                return Some(self.take_down(firing, target, crash.address, world));
            }
        };
        let point = CrashPoint { at, model, blank, salt: rng.next() };
        let mut fired = FireResult::NoEffect;
        for (number, host) in (0..).zip(hosts) {
            let target = target_crash_at(host, number, point, &what);
            if self.hold_target(firing, target, world) == FireResult::Pending {
                fired = FireResult::Pending;
            }
        }
        Some(fired)
    }

    pub(super) fn fire_restart(
        &mut self,
        restart: &Restart,
        rng: &mut Rng,
        world: &mut World,
    ) -> Option<FireResult> {
        let mut hosts = self.resolver(world, rng).targets(&restart.select)?;
        let mut text = list(&hosts);
        hosts.retain(|host| !host.is_client());
        if restart.address == RestartAddress::New {
            hosts.retain(|host| world.renew_address(*host));
            text = list(&hosts) + NEW_ADDRESS;
        }
        for host in &hosts {
            if let Some(params) = &restart.params {
                world.set_params(*host, params);
            }
            if restart.disk == RestartDisk::Blank {
                world.blank_disk(*host);
            }
        }
        Some(trace_repair(
            FaultKind::Restart,
            &hosts,
            &text,
            self.restart_hosts(&hosts, world),
            world,
        ))
    }

    /// Restarts the next host and schedules the rest. A host that is down only gets its new params.
    pub(super) fn restart_in_turn(
        &mut self,
        firing: Firing,
        mut hosts: VecDeque<NodeId>,
        world: &mut World,
    ) -> FireResult {
        let format::FaultSpec::RollingRestart(restart) = &self.faults[firing.fault_id].fault else {
            unreachable!("only a rolling restart rolls")
        };
        let (down, gap, params) = (restart.down, restart.gap, restart.params.clone());
        let address = restart.address;
        let firing = Firing { lasts: Some(down), ..firing };
        let mut fired = FireResult::NoEffect;
        while fired == FireResult::NoEffect
            && let Some(host) = hosts.pop_front()
        {
            if let Some(params) = &params {
                world.set_params(host, params);
            }
            let target = FaultTarget::of_hosts("rolling restart", &[host], KernelFault::Stop);
            fired = self.take_down(&firing, target, address, world);
        }
        if !hosts.is_empty() {
            let at = world.now() + duration(down) + duration(gap);
            self.schedule(world, at, Action::Roll { firing, hosts });
        }
        fired
    }
}

pub(super) fn target_drift(hosts: &[NodeId], fault: &ClockDrift) -> FaultTarget {
    target_clocks(ClockFault::Drift(fault.drift.ppm.saturating_mul(1_000)), hosts)
}

pub(super) fn target_strobe(hosts: &[NodeId], fault: &ClockStrobe) -> FaultTarget {
    target_clocks(ClockFault::Strobe { by_ns: fault.by.0, period: duration(fault.period) }, hosts)
}

pub(super) fn target_freeze(hosts: &[NodeId], fault: &ClockFreeze) -> FaultTarget {
    match fault.clock {
        WhichClocks::Both => target_clocks(ClockFault::Freeze, hosts),
        WhichClocks::Wall => target_clocks(ClockFault::FreezeWall, hosts),
    }
}

/// Injects an instantaneous fault on each host.
pub(super) fn fire_once(
    kind: FaultKind,
    what: &str,
    hosts: &[NodeId],
    fault: impl Fn(NodeId) -> KernelFault,
    world: &mut World,
) -> FireResult {
    let mut struck = hosts.to_vec();
    struck.retain(|host| world.inject(fault(*host)).is_some());
    if struck.is_empty() {
        return FireResult::NoEffect;
    }
    world.trace_fault(kind, &struck, &format!("{what} {}", list(&struck)));
    FireResult::Effective
}

/// Steps clocks by `by` nanoseconds, which may be negative.
pub(super) fn step_clocks(by: i64, hosts: &[NodeId], world: &mut World) -> FireResult {
    let step = ClockFault::Step(by);
    fire_once(
        FaultKind::ClockStep,
        &describe_clock(step),
        hosts,
        |host| KernelFault::Clock(host, step),
        world,
    )
}

pub(super) fn target_clocks(clock: ClockFault, hosts: &[NodeId]) -> FaultTarget {
    FaultTarget::of_hosts(&describe_clock(clock), hosts, |host| KernelFault::Clock(host, clock))
}

pub(super) fn describe_clock(clock: ClockFault) -> String {
    match clock {
        ClockFault::Step(by) => format!("clock step by {}", SignedNanos(by)),
        ClockFault::Drift(ppb) => format!("clock drift of {}ppm", ppb / 1_000),
        ClockFault::Strobe { by_ns, period } => {
            let period = Nanos(period.as_nanos() as u64);
            format!("clock strobe by {} every {period}", SignedNanos(by_ns))
        }
        ClockFault::Freeze => "clock freeze".to_owned(),
        ClockFault::FreezeWall => "clock freeze (wall)".to_owned(),
    }
}

pub(super) fn target_crash(hosts: &[NodeId], model: Option<CrashModel>) -> FaultTarget {
    FaultTarget::of_hosts(crash_verb(model), hosts, |host| KernelFault::Crash(host, model))
}

fn crash_verb(model: Option<CrashModel>) -> &'static str {
    if model == Some(CrashModel::Process) { "kill" } else { "crash" }
}

/// A crash at a crash point. `number` gives each host different random choices.
pub(super) fn target_crash_at(
    host: NodeId,
    number: u64,
    point: CrashPoint,
    what: &str,
) -> FaultTarget {
    let point = CrashPoint { salt: mix(point.salt, number), ..point };
    let hold = Hold::of_host(host, KernelFault::CrashAt(host, point));
    FaultTarget { text: format!("{} {host} {what}", crash_verb(point.model)), holds: vec![hold] }
}

pub(super) fn target_pause(hosts: &[NodeId]) -> FaultTarget {
    FaultTarget::of_hosts("pause", hosts, KernelFault::Pause)
}

pub(super) fn target_slow(hosts: &[NodeId], slow: &Slow) -> FaultTarget {
    let cpu = cpu(Some(slow.factor), Some(slow.handler_time));
    let mut target = FaultTarget::of_hosts("slow", hosts, |host| KernelFault::Slow(host, cpu));
    target.text.push_str(&format!(" to {}", slow.factor));
    if slow.handler_time > Nanos::ZERO {
        target.text.push_str(&format!(", {} per handler call", slow.handler_time));
    }
    target
}
