//! Steps that use the disk, take time or may trigger a fault.
//!
//! The handler of such a step still runs at once. Its effects wait until the step's time is over.

use std::time::Duration;

use crate::kernel::Kernel;
use crate::kernel::events::{InternalEvent, tag};
use crate::kernel::host::PlannedStep;
use crate::util::id::NodeId;

impl Kernel {
    /// The slow path, for steps that access the disk, take time or may trigger a fault.
    #[inline(never)]
    pub(super) fn slow_step_over(&mut self, id: NodeId) {
        let machine = &mut self.core.hosts[id.index()].machine;
        machine.is_slow = false;
        if machine.disk.fingerprint() != machine.disk_folded {
            machine.disk_folded = machine.disk.fingerprint();
            self.core.digest.fold2(tag::DISK | u64::from(id.number()), machine.disk_folded);
        }
        if machine.assertion_reports().is_some_and(|reports| !reports.new.is_empty()) {
            self.hosted.take_assertions(&mut self.core, id);
        }
        if self.inspects_steps {
            self.apply_step_faults(id);
        }
        let must_wait = self.show_step(id);
        let machine = &mut self.core.hosts[id.index()].machine;
        if self.schedule.is_some() {
            (machine.busy, machine.reads) = Default::default();
        }
        if must_wait || machine.busy != Duration::ZERO || machine.reads.count != 0 {
            self.prolong_step(id, must_wait);
        } else {
            self.apply_until_blocked(id);
        }
    }

    /// Applies slowdowns and pending crashes to the step that just ran.
    #[cold]
    fn apply_step_faults(&mut self, id: NodeId) {
        let host = &mut self.core.hosts[id.index()];
        let said = host.machine.busy;
        if let Some(fault_state) = host.cold.as_mut().and_then(|cold| cold.fault_state.as_mut()) {
            host.machine.busy = fault_state.cpu.takes(said);
            let busy = !said.is_zero() || !fault_state.cpu.step.is_zero();
            fault_state.report_slowdowns(&mut self.core.pending_stops, busy, true);
        }
        self.crash_points.cut_step_if_due(&mut self.core, &mut *self.nodes, id);
    }

    /// Defers the effects of a step until its busy time and its reads are over.
    /// With `must_wait`, even a step that takes no time ends in an event of its own.
    #[inline(never)]
    fn prolong_step(&mut self, id: NodeId, must_wait: bool) {
        let machine = &mut self.core.hosts[id.index()].machine;
        let stuck = machine.reads.count > 0 && machine.disk.blocks_operation();
        let (busy, reads) = (std::mem::take(&mut machine.busy), machine.reads.count);
        let (usual_ns, reading) = self.core.hosts[id.index()].reading_time();
        let takes = busy.saturating_add(reading);
        if takes == Duration::ZERO && !stuck && !must_wait {
            return self.apply_until_blocked(id);
        }
        let now = self.core.now;
        let host = &mut self.core.hosts[id.index()];
        let incarnation = host.machine.incarnation;
        let cold = host.cold();
        cold.step = Some(std::mem::take(&mut self.core.effects));
        let end = InternalEvent::StepEnd { host: id, incarnation };
        if stuck {
            // The read blocks until the device recovers.
            cold.stalled.push(end);
        } else {
            let done = now.saturating_add(takes);
            let slot = self.core.push_internal(done, end);
            self.core.hosts[id.index()].cold().planned_step =
                Some(PlannedStep { slot, done, busy, reads, usual_ns });
        }
        self.core.hosts[id.index()].update_ready();
    }

    pub(super) fn on_step_end(&mut self, id: NodeId) {
        let cold = self.core.hosts[id.index()].cold();
        if cold.pauses > 0 {
            cold.step_over = true;
            return;
        }
        self.finish_step(id);
    }

    /// Applies the deferred effects of a step that took time, then resumes the inbox.
    pub(super) fn finish_step(&mut self, id: NodeId) {
        let cold = self.core.hosts[id.index()].cold();
        cold.step_over = false;
        let Some(list) = cold.step.take() else {
            return;
        };
        self.core.effects = list;
        self.core.hosts[id.index()].update_ready();
        self.core.running = Some(id);
        self.apply_until_blocked(id);
        self.core.running = None;
        let cold = self.core.hosts[id.index()].cold();
        // A blocking sync may keep the step running.
        cold.sync_failed_in_step &= cold.step.is_some();
        self.wake_if_waiting(id);
        self.continue_stopping(id);
    }
}
