//! Host and clock faults.

use seedbed_format::{
    ClockDrift, ClockFreeze, ClockStrobe, CrashLoss, CrashMoment, Nanos, SignedNanos, Slow,
    WhichClocks,
};
use seedbed_sim::control::{ClockFault, CrashPoint, CrashTiming, KernelFault};
use seedbed_sim::rng::mix;
use seedbed_sim::{CrashModel, NodeId};

use crate::faults::hold::{FaultTarget, Hold};
use crate::setup::build::{cpu, duration};

/// The kernel's model for a `lose`. For `everything`, the model does not matter.
pub(crate) fn crash_model(loss: CrashLoss) -> Option<CrashModel> {
    match loss {
        CrashLoss::Nothing => Some(CrashModel::Process),
        CrashLoss::Strict => Some(CrashModel::Strict),
        CrashLoss::Ordered => Some(CrashModel::Ordered),
        CrashLoss::Torn => Some(CrashModel::Torn),
        CrashLoss::Reorder => Some(CrashModel::Reorder),
        CrashLoss::Data => Some(CrashModel::Data),
        CrashLoss::Writeback => Some(CrashModel::Writeback),
        CrashLoss::Everything => None,
    }
}

/// The kernel's model for an `only`. Validation has checked that the numbers fit the mask.
pub(crate) fn model_losing(operations: &[u32]) -> CrashModel {
    let skipped = operations.iter().copied().min().unwrap_or(0);
    let mask = operations.iter().fold(0, |mask, number| mask | (1 << (number - skipped)));
    CrashModel::Chosen { skipped, mask }
}

/// The kernel's timing for an `in`, and its description.
pub(crate) fn crash_timing(moment: CrashMoment) -> (CrashTiming, &'static str) {
    match moment {
        CrashMoment::Handler => (CrashTiming::Step, "in a handler"),
        CrashMoment::Disk => (CrashTiming::Disk, "between disk calls"),
        CrashMoment::Write => (CrashTiming::Write, "in a write"),
        CrashMoment::Send => (CrashTiming::Send(None), "after a send"),
    }
}

pub(crate) fn target_drift(hosts: &[NodeId], fault: &ClockDrift) -> FaultTarget {
    target_clocks(ClockFault::Drift(fault.drift.ppm.saturating_mul(1_000)), hosts)
}

pub(crate) fn target_strobe(hosts: &[NodeId], fault: &ClockStrobe) -> FaultTarget {
    target_clocks(ClockFault::Strobe { by_ns: fault.by.0, period: duration(fault.period) }, hosts)
}

pub(crate) fn target_freeze(hosts: &[NodeId], fault: &ClockFreeze) -> FaultTarget {
    match fault.clock {
        WhichClocks::Both => target_clocks(ClockFault::Freeze, hosts),
        WhichClocks::Wall => target_clocks(ClockFault::FreezeWall, hosts),
    }
}

pub(crate) fn target_clocks(clock: ClockFault, hosts: &[NodeId]) -> FaultTarget {
    FaultTarget::of_hosts(&describe_clock(clock), hosts, |host| KernelFault::Clock(host, clock))
}

pub(crate) fn describe_clock(clock: ClockFault) -> String {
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

pub(crate) fn target_crash(hosts: &[NodeId], model: Option<CrashModel>) -> FaultTarget {
    FaultTarget::of_hosts(crash_verb(model), hosts, |host| KernelFault::Crash(host, model))
}

fn crash_verb(model: Option<CrashModel>) -> &'static str {
    if model == Some(CrashModel::Process) { "kill" } else { "crash" }
}

/// A crash at a crash point. `number` gives each host different random choices.
pub(crate) fn target_crash_at(
    host: NodeId,
    number: u64,
    point: CrashPoint,
    what: &str,
) -> FaultTarget {
    let point = CrashPoint { salt: mix(point.salt, number), ..point };
    let hold = Hold::of_host(host, KernelFault::CrashAt(host, point));
    FaultTarget { text: format!("{} {host} {what}", crash_verb(point.model)), holds: vec![hold] }
}

pub(crate) fn target_pause(hosts: &[NodeId]) -> FaultTarget {
    FaultTarget::of_hosts("pause", hosts, KernelFault::Pause)
}

pub(crate) fn target_slow(hosts: &[NodeId], slow: &Slow) -> FaultTarget {
    let cpu = cpu(Some(slow.speed), Some(slow.handler_time));
    let mut target = FaultTarget::of_hosts("slow", hosts, |host| KernelFault::Slow(host, cpu));
    target.text.push_str(&format!(" to {}", slow.speed));
    if slow.handler_time > Nanos::ZERO {
        target.text.push_str(&format!(", {} per handler call", slow.handler_time));
    }
    target
}
