//! Takes the limits of network, disks and processors out of a run.
//!
//! A system that makes no progress may be stuck, or only too slow for its environment. In a fast
//! world, only the first remains.

use std::time::Duration;

use crate::kernel::Kernel;
use crate::kernel::events::{InternalEvent, Slot};
use crate::node::config::{Cpu, DiskConfig};
use crate::util::distribution::Distribution;
use crate::util::id::NodeId;
use crate::util::time::{SimTime, duration_nanos};

/// In a fast world, the work of [`crate::Context::work`] is done this many times faster.
pub(super) const WORK_SPEEDUP: u32 = 1_000;
/// A sync takes the latency of a message, divided by this number.
const SYNCS_PER_LATENCY: u64 = 10;
/// The digest tag of the change.
const FAST_WORLD: u64 = 60 << 56;

/// Base settings under which every correct system makes progress.
///
/// - Each link has a small latency with jitter. It loses nothing, and has no limit of bandwidth.
/// - Disks are fast, and have no limit of space.
/// - Processors run at full speed, and background work takes a thousandth of its time.
/// - Clocks stop drifting. They keep their offsets, so none jumps.
/// - A client that stays stuck pauses for longer and longer between its attempts.
///
/// Active faults stay as they are. Messages in flight and timers keep their times.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FastWorld {
    /// The mean one-way latency. Single messages take between half of it and 1.5 times as long.
    pub latency: Duration,
}

impl FastWorld {
    /// Replaces the base settings of a running simulation.
    pub fn apply(self, kernel: &mut Kernel) {
        let latency_ns = duration_nanos(self.latency);
        kernel.core.fold_fault(FAST_WORLD, latency_ns);
        kernel.core.fast_since = Some(kernel.core.now);
        kernel.router().speed_up_network(latency_ns);
        for index in 0..kernel.core.hosts.len() {
            kernel.speed_up_host(NodeId::host(index as u32), latency_ns / SYNCS_PER_LATENCY);
        }
    }
}

impl Kernel {
    /// The longest time that a sync has taken so far, with its wait for earlier ones.
    pub fn longest_sync(&self) -> Duration {
        self.core.longest_sync
    }
}

/// The times at which the things that a simulation has already scheduled will be over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Outstanding {
    /// The end of the last background work, step, sync or transmission that is in progress.
    pub work: SimTime,
    /// The time of the last boot, or of the last arrival of a message in flight.
    pub arrivals: SimTime,
    /// The time of the last timer.
    pub timers: SimTime,
}

impl Outstanding {
    /// Examines all timers and the whole event queue. Each time is at least the present one.
    /// Timers that are further away than `horizon` do not count.
    pub fn of(kernel: &Kernel, horizon: Duration) -> Outstanding {
        let core = &kernel.core;
        let mut work = vec![core.now];
        let mut arrivals = vec![core.now];
        let mut timers = vec![core.now];
        for host in core.hosts.iter().filter(|host| host.is_up) {
            for timer in host.timers.iter().filter(|timer| timer.armed) {
                if timer.is_work { &mut work } else { &mut timers }.push(timer.at);
            }
            if let Some(cold) = &host.cold {
                work.extend(cold.planned_step.map(|step| step.done));
                work.extend(cold.planned_syncs.first().map(|sync| sync.done));
            }
        }
        work.extend(core.network.transmission_ends());
        for key in core.queue.keys() {
            let is_awaited = match Slot::unpack(key.slot()) {
                Slot::Message(_) => true,
                Slot::InternalEvent(slot) => matches!(
                    core.internals.get(slot),
                    InternalEvent::Boot { .. } | InternalEvent::SegmentArrival { .. }
                ),
            };
            if is_awaited {
                arrivals.push(key.time());
            }
        }

        // A timer never fires while its host's clocks are frozen.
        work.retain(|time| *time != SimTime::MAX);
        timers.retain(|time| *time <= core.now.saturating_add(horizon));
        let latest = |times: Vec<SimTime>| times.into_iter().max().unwrap_or(core.now);
        Outstanding { work: latest(work), arrivals: latest(arrivals), timers: latest(timers) }
    }
}

impl Kernel {
    fn speed_up_host(&mut self, id: NodeId, sync_ns: u64) {
        let config = &mut self.config.hosts[id.index()];
        config.cpu = Cpu::PLAIN;
        config.clock_drift_ppm = 0;
        config.disk = DiskConfig {
            sync: Distribution::Constant(sync_ns),
            file_system: config.disk.file_system,
            ..DiskConfig::default()
        };

        let host = &mut self.core.hosts[id.index()];
        host.machine.disk.set_capacity(None);
        let cold = host.cold();
        cold.disk = config.disk.clone();
        for sync in &mut cold.planned_syncs {
            sync.usual_ns = sync.usual_ns.min(sync_ns);
        }
        if let Some(step) = &mut cold.planned_step {
            step.usual_ns = 0;
        }
        if !host.machine.disk.is_stuck() {
            self.reschedule_syncs(id);
            self.reschedule_reads(id);
        }
        self.update_cpu(id);
        self.update_clocks(id);
        self.report_clock_change(id);
    }
}
