//! Clock faults and their effect on timers.

use std::time::Duration;

use serde::Serialize;

use crate::clock::{Clocks, Drift, Strobe};
use crate::kernel::Kernel;
use crate::kernel::faults::KernelFault;
use crate::util::id::{HoldId, NodeId};
use crate::util::time::{SimTime, duration_nanos};

/// A fault of a host's clocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum ClockFault {
    /// The wall clock jumps once by this many nanoseconds. There is no hold to release.
    Step(i64),
    /// Adds this drift to both clocks, in parts per billion. Negative values slow them down.
    Drift(i64),
    /// The wall clock jumps back and forth by `by_ns`, with one jump every `period`.
    Strobe {
        /// The size of a jump in nanoseconds. If negative, the first jump goes backwards.
        by_ns: i64,
        /// The time from one jump to the next.
        period: Duration,
    },
    /// Both clocks stop, and no timer fires. On release they resume from where they stopped.
    Freeze,
    /// Only the wall clock stops. On release it resumes from where it stopped.
    FreezeWall,
}

/// The total drift is clamped to this range, so clocks always run forwards.
const DRIFT_PPB_MIN: i64 = -999_999_999;
const DRIFT_PPB_MAX: i64 = 1_000_000_000_000;

impl Kernel {
    /// Whether the fault changes anything.
    pub(super) fn can_change_clock(&self, id: NodeId, fault: ClockFault) -> bool {
        let changes = match fault {
            ClockFault::Step(by) => by != 0,
            ClockFault::Drift(ppb) => ppb != 0,
            ClockFault::Strobe { by_ns, period } => by_ns != 0 && !period.is_zero(),
            ClockFault::Freeze | ClockFault::FreezeWall => true,
        };
        changes && self.core.hosts.get(id.index()).is_some()
    }

    /// Applies a clock fault. Its hold must already be registered.
    pub(super) fn begin_clock_fault(&mut self, id: NodeId, hold: HoldId, fault: ClockFault) {
        let clocks = &mut self.core.hosts[id.index()].machine.clocks;
        match fault {
            ClockFault::Step(by) => clocks.step_wall_ns(self.core.now, by),
            ClockFault::Strobe { by_ns, period } => {
                clocks.begin_strobe(self.core.now, hold.0, Strobe { by_ns, period });
            }
            ClockFault::Drift(_) | ClockFault::Freeze | ClockFault::FreezeWall => {
                self.update_clocks(id);
            }
        }
        self.report_clock_change(id);
    }

    pub(super) fn end_clock_fault(&mut self, id: NodeId, hold: HoldId) {
        self.core.hosts[id.index()].machine.clocks.end_strobe(hold.0);
        self.update_clocks(id);
        self.report_clock_change(id);
    }

    pub(super) fn report_clock_change(&mut self, id: NodeId) {
        if self.is_up(id)
            && let Some((timer, digest)) = self.nodes.arm_wake_timer(id)
        {
            self.raise_timer(id, timer, digest);
        }
    }

    /// Recomputes the clock rate from the host's configuration and its active faults.
    pub(super) fn update_clocks(&mut self, id: NodeId) {
        let mut ppb = self.config.hosts[id.index()].clock_drift_ppm.saturating_mul(1_000);
        let (mut frozen, mut wall_stopped) = (false, false);
        for (_, fault) in self.holds.of_host(id) {
            let KernelFault::Clock(_, fault) = fault else { continue };
            match fault {
                ClockFault::Drift(more) => ppb = ppb.saturating_add(*more),
                ClockFault::Freeze => frozen = true,
                ClockFault::FreezeWall => wall_stopped = true,
                ClockFault::Step(_) | ClockFault::Strobe { .. } => {}
            }
        }
        let drift = Drift::from_ppb(ppb.clamp(DRIFT_PPB_MIN, DRIFT_PPB_MAX));
        let clocks = &mut self.core.hosts[id.index()].machine.clocks;
        clocks.stop_wall(self.core.now, wall_stopped);
        let before = clocks.clone();
        clocks.set_rate(self.core.now, drift, frozen);
        if *clocks != before {
            self.reschedule_timers(id, &before);
        }
    }

    /// Reschedules pending timers after a rate change. Each keeps its deadline on the monotonic
    /// clock.
    fn reschedule_timers(&mut self, id: NodeId, before: &Clocks) {
        let now = self.core.now;
        let host = &mut self.core.hosts[id.index()];
        let frozen = host.machine.clocks.are_frozen();
        let mut frozen_deadlines = host
            .existing_fault_state()
            .map(|fault_state| std::mem::take(&mut fault_state.frozen_deadlines));
        frozen_deadlines = frozen_deadlines.filter(|frozen_deadlines| !frozen_deadlines.is_empty());
        let mut kept = Vec::new();
        for entry in 0..host.timers.len() {
            let timer = &mut host.timers[entry];
            // The timer is disarmed, or already due and waiting in the inbox.
            if !timer.armed || timer.at <= now {
                kept.push(Duration::ZERO);
                continue;
            }
            let due = match &frozen_deadlines {
                Some(frozen_deadlines) => frozen_deadlines.get(entry).copied().unwrap_or_default(),
                None => before.monotonic(timer.at),
            };
            kept.push(due);
            timer.at = host.machine.clocks.when_monotonic(now, due);
            // Replace the queue entry only if it would fire too late. An early entry is harmless,
            // because the kernel requeues it when it fires.
            if timer.ticket.is_some() && timer.queued_at > timer.at {
                timer.ticket = None;
            }
        }
        if frozen {
            host.fault_state().frozen_deadlines = kept;
            return;
        }
        for entry in 0..self.core.hosts[id.index()].timers.len() {
            let timer = &self.core.hosts[id.index()].timers[entry];
            if timer.armed && timer.ticket.is_none() && timer.at != SimTime::MAX {
                self.queue_timer(id, entry);
            }
        }
    }

    /// Records the monotonic deadline of a timer that was set while the clocks are frozen.
    #[cold]
    pub(super) fn note_stopped_timer(&mut self, id: NodeId, entry: usize, after: Duration) {
        let host = &mut self.core.hosts[id.index()];
        let due = host.machine.clocks.monotonic(self.core.now).saturating_add(after);
        let frozen_deadlines = &mut host.fault_state().frozen_deadlines;
        if frozen_deadlines.len() <= entry {
            frozen_deadlines.resize(entry + 1, Duration::ZERO);
        }
        frozen_deadlines[entry] = due;
        self.core.digest.fold(duration_nanos(due));
    }
}
