//! Faults of hosts and of their clocks.

use std::collections::VecDeque;

use seedbed_sim::rng::{Rng, mix};
use seedbed_sim::{ClockFault, CrashModel, CrashPoint, Fault, NodeId, SharpPoint};

use super::fire::repaired;
use super::holds::{Grip, Hold, list};
use super::select::Resolver;
use super::{Action, Director, Fired, Firing};
use crate::format::{
    self, Crash, CrashLoss, CrashMoment, Nanos, Restart, RestartDisk, SignedNanos, Slow,
    WhichClocks,
};
use crate::run::build::{cpu, duration};
use crate::run::world::World;

impl Director {
    pub(super) fn fire_crash(
        &mut self,
        crash: &Crash,
        firing: &Firing,
        rng: &mut Rng,
        world: &mut World,
    ) -> Option<Fired> {
        let hosts = self.resolver(world, rng).hosts(&crash.select)?;
        let (model, blank) = match crash.lose {
            CrashLoss::Strict => (Some(CrashModel::Strict), false),
            CrashLoss::Ordered => (Some(CrashModel::Ordered), false),
            CrashLoss::Torn => (Some(CrashModel::Torn), false),
            CrashLoss::Reorder => (Some(CrashModel::Reorder), false),
            CrashLoss::Everything => (None, true),
        };
        let (at, what) = match crash.moment {
            None => {
                let wipe = || Grip::of_hosts("crash and wipe", &hosts, Fault::Wipe);
                let grip = if blank { wipe() } else { grip_crash(&hosts, model) };
                return Some(self.take(firing, grip, world));
            }
            Some(CrashMoment::Step) => (SharpPoint::Step, "in a step".to_owned()),
            Some(CrashMoment::Write) => (SharpPoint::Write, "in a write".to_owned()),
            Some(CrashMoment::Send) => match &crash.kind {
                Some(kind) => (SharpPoint::Send(world.kind_index(kind)), format!("after a {kind}")),
                None => (SharpPoint::Send(None), "after a send".to_owned()),
            },
        };
        let point = CrashPoint { at, model, blank, salt: rng.next() };
        let mut fired = Fired::Idle;
        for (number, host) in (0..).zip(hosts) {
            let grip = grip_crash_at(host, number, point, &what);
            if self.take(firing, grip, world) == Fired::Waits {
                fired = Fired::Waits;
            }
        }
        Some(fired)
    }

    pub(super) fn fire_restart(
        &mut self,
        restart: &Restart,
        rng: &mut Rng,
        world: &mut World,
    ) -> Option<Fired> {
        let mut hosts = self.resolver(world, rng).targets(&restart.select)?;
        let text = list(&hosts);
        hosts.retain(|host| !host.is_client());
        for host in &hosts {
            if let Some(params) = &restart.params {
                world.set_params(*host, params);
            }
            if restart.disk == RestartDisk::Blank {
                world.blank_disk(*host);
            }
        }
        Some(repaired("restart", &text, self.restart_hosts(&hosts, world), world))
    }

    /// Restarts the next of these hosts, and the others later. One that is down gets its params and
    /// is passed over.
    pub(super) fn roll(
        &mut self,
        firing: Firing,
        mut hosts: VecDeque<NodeId>,
        world: &mut World,
    ) -> Fired {
        let format::Fault::RollingRestart(restart) = &self.leaves[firing.leaf].fault else {
            return Fired::Idle;
        };
        let (down, gap, params) = (restart.down, restart.gap, restart.params.clone());
        let firing = Firing { lasts: Some(down), ..firing };
        let mut fired = Fired::Idle;
        while fired == Fired::Idle
            && let Some(host) = hosts.pop_front()
        {
            if let Some(params) = &params {
                world.set_params(host, params);
            }
            let grip = Grip::of_hosts("rolling restart", &[host], Fault::Stop);
            fired = self.take(&firing, grip, world);
        }
        if !hosts.is_empty() {
            let at = world.now() + duration(down) + duration(gap);
            self.schedule(world, at, Action::Roll { firing, hosts });
        }
        fired
    }
}

impl Resolver<'_> {
    /// What happens to clocks for a while.
    pub(super) fn grip_clock(&mut self, fault: &format::Fault) -> Option<Grip> {
        let (select, clock) = match fault {
            format::Fault::ClockDrift(f) => {
                (&f.select, ClockFault::Drift(f.drift.ppm.saturating_mul(1_000)))
            }
            format::Fault::ClockStrobe(f) => {
                (&f.select, ClockFault::Strobe { by_ns: f.by.0, period: duration(f.period) })
            }
            format::Fault::ClockFreeze(f) => match f.clock {
                WhichClocks::Both => (&f.select, ClockFault::Freeze),
                WhichClocks::Wall => (&f.select, ClockFault::FreezeWall),
            },
            _ => return None,
        };
        Some(grip_clocks(clock, &self.hosts(select)?))
    }
}

/// Something that happens to hosts once, and holds nothing.
pub(super) fn once(
    (kind, what): (&str, &str),
    hosts: &[NodeId],
    fault: impl Fn(NodeId) -> Fault,
    world: &mut World,
) -> Fired {
    let mut struck = hosts.to_vec();
    struck.retain(|host| world.inject(fault(*host)).is_some());
    if struck.is_empty() {
        return Fired::Idle;
    }
    world.trace_fault(kind, &format!("{what} {}", list(&struck)));
    Fired::Took
}

/// Sets clocks forward, or back, by so many nanoseconds.
pub(super) fn step_clocks(by: i64, hosts: &[NodeId], world: &mut World) -> Fired {
    let step = ClockFault::Step(by);
    let what = ("clock_step", &*describe_clock(step));
    once(what, hosts, |host| Fault::Clock(host, step), world)
}

pub(super) fn grip_clocks(clock: ClockFault, hosts: &[NodeId]) -> Grip {
    Grip::of_hosts(&describe_clock(clock), hosts, |host| Fault::Clock(host, clock))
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

pub(super) fn grip_crash(hosts: &[NodeId], model: Option<CrashModel>) -> Grip {
    Grip::of_hosts("crash", hosts, |host| Fault::Crash(host, model))
}

/// A crash of the host of this number at a sharp point. Each host draws for itself.
pub(super) fn grip_crash_at(host: NodeId, number: u64, point: CrashPoint, what: &str) -> Grip {
    let point = CrashPoint { salt: mix(point.salt, number), ..point };
    let hold = Hold::of_host(host, Fault::CrashAt(host, point));
    Grip { text: format!("crash {host} {what}"), holds: vec![hold] }
}

pub(super) fn grip_pause(hosts: &[NodeId]) -> Grip {
    Grip::of_hosts("pause", hosts, Fault::Pause)
}

pub(super) fn grip_slow(hosts: &[NodeId], slow: &Slow) -> Grip {
    let cpu = cpu(Some(slow.factor), Some(slow.step));
    let mut grip = Grip::of_hosts("slow", hosts, |host| Fault::Slow(host, cpu));
    grip.text.push_str(&format!(" to {}", slow.factor));
    if slow.step > Nanos::ZERO {
        grip.text.push_str(&format!(", {} a step", slow.step));
    }
    grip
}
