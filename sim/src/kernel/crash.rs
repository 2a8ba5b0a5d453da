//! Host crashes and the cleanup of their pending work.

use std::collections::BTreeSet;

use crate::disk::{CrashLoss, CrashModel};
use crate::kernel::Kernel;
use crate::kernel::effect_list::drop_effects;
use crate::kernel::erased_nodes::Event;
use crate::kernel::events::{InternalEvent, Slot};
use crate::kernel::faults::{KernelFault, tag};
use crate::kernel::host::ColdState;
use crate::kernel::simulation::{UNSYNCED_DATA_KEPT, UNSYNCED_DATA_LOST};
use crate::kernel::trace::{MessageFate, TraceEvent};
use crate::util::id::NodeId;

impl Kernel {
    /// Handles `ctx.crash()` and `ctx.reboot()`. A supervisor restarts the host.
    ///
    /// A host that was stopping gracefully stays down, unless a restart was requested.
    pub(super) fn crash_by_itself(&mut self, id: NodeId) {
        self.core.running = None;
        let cold = self.core.hosts[id.index()].cold.as_ref();
        let stopping = cold
            .and_then(|cold| cold.fault_state.as_ref())
            .and_then(|fault_state| fault_state.stopping);
        self.crash(id, Some(CrashModel::Process));
        if let Some(restarts) = stopping {
            if restarts {
                self.start(id);
            }
            return;
        }
        let at = self.core.now.saturating_add(self.config.restart_after);
        let after = self.core.hosts[id.index()].machine.incarnation;
        self.core.push_internal(at, InternalEvent::Boot { host: id, after });
    }

    /// Crashes a host. It loses its memory and unsent outputs, and `model` decides which unsynced
    /// writes survive. Returns false if the crash changes nothing, because the host is down.
    pub(super) fn crash(&mut self, id: NodeId, model: Option<CrashModel>) -> bool {
        self.crash_at(id, model, None, false)
    }

    /// Like [`Kernel::crash`]. If `operation` is given, the host crashes mid-step, before that disk
    /// operation. If `blank` is true, the host also loses its whole disk.
    pub(super) fn crash_at(
        &mut self,
        id: NodeId,
        model: Option<CrashModel>,
        operation: Option<u64>,
        blank: bool,
    ) -> bool {
        let Some(host) = self.core.hosts.get(id.index()) else { return false };
        // A crash must not undo the node's reaction to a failed sync.
        let is_reboot = model == Some(CrashModel::Process) && host.machine.is_rebooting;
        let model = match model {
            Some(_) if is_reboot => self.core.crash_model,
            Some(model) => model,
            None => self.core.crash_model,
        };
        let is_power_failure = model != CrashModel::Process;
        if self.awaits_first_boot(id) {
            self.crash_before_first_boot(id, is_power_failure, blank);
            return true;
        }
        let was_up = host.is_up;
        let machine_runs = host.has_power && host.machine.incarnation > 0;
        if !(was_up || (is_power_failure && machine_runs)) {
            return false;
        }
        // A shared disk keeps the whole step, so the own disk must keep it too.
        let operation = operation
            .filter(|_| !self.hosted.disks.has_user(id))
            .into_iter()
            .chain(self.core.hosts[id.index()].first_blocked_operation())
            .min();
        let host = &mut self.core.hosts[id.index()];
        let mut loss = host.machine.crash_disk(model, operation);
        let mut neighbours = BTreeSet::new();
        if is_power_failure {
            host.has_power = false;
            host.cold().disk_notices.clear();
            neighbours = self.hosted.disks.fail_power(&mut self.core, id, model, &mut loss);
        }
        if was_up {
            self.take_down(id);
        }
        self.router().end_connections_of(id);
        if blank {
            self.blank_disk(id);
        }
        self.report_crash(id, &loss, is_reboot);
        for neighbour in neighbours {
            self.crash(neighbour, Some(model));
        }
        true
    }

    /// Tells the digest, the trace and the invariants of a crash.
    fn report_crash(&mut self, id: NodeId, loss: &CrashLoss, is_reboot: bool) {
        let host = &self.core.hosts[id.index()];
        let operations_unsynced = host.machine.disk.unsynced_operations();
        let operations_lost = loss.operations;
        let (tag, what) = if host.has_power {
            (tag::PROCESS_CRASH, TraceEvent::ProcessCrash { operations_unsynced })
        } else {
            (tag::CRASH, TraceEvent::Crash { loss, is_reboot })
        };
        self.core.fold_fault(tag | u64::from(id.number()), operations_lost);
        self.core.trace(Some(id), what, &loss.changes);
        if operations_lost > 0 {
            self.core.reach_by_name(UNSYNCED_DATA_LOST);
        } else if operations_unsynced > 0 {
            self.core.reach_by_name(UNSYNCED_DATA_KEPT);
        }
        self.nodes.observe(Event::Crashed { host: id }, &mut self.core);
    }

    /// Discards the node, its timers, its inbox and its outbox. The caller ends its
    /// connections.
    pub(super) fn take_down(&mut self, id: NodeId) {
        self.hosted.report_down(&mut self.core, id);
        self.core.up -= usize::from(!self.core.hosts[id.index()].is_spare);
        // A pause ends with the process and does not apply to the next incarnation.
        for hold in self.holds.find(id, KernelFault::is_pause) {
            self.holds.remove(hold);
        }
        let host = &mut self.core.hosts[id.index()];
        host.is_up = false;
        host.timers.clear();
        host.machine.end_process();
        self.nodes.remove(id);
        if let Some(fault_state) = host.existing_fault_state() {
            fault_state.stopping = None;
            fault_state.awaits_node = false;
            fault_state.last_sync = None;
            fault_state.last_sync_failed = false;
            fault_state.frozen_deadlines.clear();
            // Pending targeted crashes must choose a new point in the next incarnation.
            for armed in fault_state.armed.iter_mut() {
                armed.is_scheduled = false;
            }
        }
        let ColdState { disk, disk_notices, fault_state, outbox, inbox, step, .. } =
            std::mem::take(host.cold());
        let device_free_at = self.core.now;
        *host.cold() =
            ColdState { disk, disk_notices, fault_state, device_free_at, ..ColdState::default() };
        host.update_ready();
        for (_, output) in outbox {
            self.router().drop_output(output);
        }
        drop_effects(&mut self.core, &mut *self.nodes, step.unwrap_or_default());
        for raw in inbox {
            self.router().drop_arrival(Slot::unpack(raw), MessageFate::HostDown);
        }
    }
}
