//! Host lifecycle: slowdowns, graceful stops, leaves, joins, new params and disk replacement.

use std::time::Duration;

use crate::disk::{CrashModel, SyncRequest, SyncScope};
use crate::kernel::Kernel;
use crate::kernel::erased_nodes::Event;
use crate::kernel::events::InternalEvent;
use crate::kernel::fast_world::WORK_SPEEDUP;
use crate::kernel::faults::{KernelFault, tag};
use crate::kernel::trace::TraceEvent;
use crate::node::config::Cpu;
use crate::node::effects::RawEffect;
use crate::util::id::{HoldId, NodeId};

impl Kernel {
    /// Whether `host` is in the cluster now, even if it is down. Initial members and joined spares
    /// count until they leave.
    pub fn takes_part(&self, host: NodeId) -> bool {
        let known = self.core.shared.members.binary_search(&host).is_ok()
            || self.membership.has_joined(host);
        known && !self.has_left(host)
    }

    /// Whether `host` has left, and not joined again.
    pub fn has_left(&self, host: NodeId) -> bool {
        self.membership.has_left(host)
    }

    /// The number of times that `host` has booted.
    pub fn incarnation(&self, host: NodeId) -> u32 {
        self.core.hosts[host.index()].machine.incarnation
    }

    /// Folds `text`, which describes the new params of `host`, into the digest.
    pub(crate) fn fold_params(&mut self, host: NodeId, text: &str) {
        self.core.fold_fault(tag::PARAMS | u64::from(host.number()), text.len() as u64);
        self.core.digest.fold_bytes(text.as_bytes());
    }

    /// Erases the disk of a host that is down. Returns true if any data was lost.
    pub fn blank_disk(&mut self, host: NodeId) -> bool {
        let Some(it) = self.core.hosts.get_mut(host.index()).filter(|state| !state.is_up) else {
            return false;
        };
        it.cold().disk_notices.clear();
        let any = it.machine.disk.blank();
        if any {
            self.core.fold_fault(tag::BLANK, u64::from(host.number()));
        }
        any
    }

    /// How often [`crate::Context::buggify`] returned true, for each call site that ran.
    pub fn buggified(&self) -> std::collections::BTreeMap<&'static str, u64> {
        let mut fired = std::collections::BTreeMap::new();
        for host in &self.core.hosts {
            for (name, times) in host.machine.buggified() {
                *fired.entry(name).or_default() += times;
            }
        }
        fired
    }
}

/// Slow processors.
impl Kernel {
    /// Slows the host down. The fault counts as effective once it lengthens a step.
    pub(super) fn begin_slow(&mut self, id: NodeId, hold: HoldId, cpu: Cpu) {
        self.core.hosts[id.index()].fault_state().pending_slowdowns.push((hold, cpu));
        self.update_cpu(id);
    }

    pub(super) fn end_slow(&mut self, id: NodeId, hold: HoldId) {
        self.core.hosts[id.index()]
            .fault_state()
            .pending_slowdowns
            .retain(|(other, _)| *other != hold);
        self.update_cpu(id);
    }

    pub(super) fn update_cpu(&mut self, id: NodeId) {
        let own = self.config.hosts[id.index()].cpu;
        let cpu = self.holds.of_host(id).fold(own, |cpu, (_, fault)| match fault {
            KernelFault::Slow(_, slow) => cpu.slowed_by(*slow),
            _ => cpu,
        });
        self.core.hosts[id.index()].fault_state().cpu = cpu;
        self.watch_for_faults();
    }

    /// Sets the timer that fires when background work is done.
    #[inline(never)]
    pub(super) fn start_work(&mut self, id: NodeId, timer: u32, digest: u64, time: Duration) {
        let time = if self.core.fast_since.is_some() { time / WORK_SPEEDUP } else { time };
        let takes = self.time_for_work(id, time);
        self.set_timer(id, timer, digest, takes);
        self.core.hosts[id.index()].timers[timer as usize].is_work = true;
    }

    /// The duration of background work on this host's processor.
    fn time_for_work(&mut self, id: NodeId, time: Duration) -> Duration {
        match self.core.hosts[id.index()].existing_fault_state() {
            Some(fault_state) => {
                let takes = Cpu { step: Duration::ZERO, ..fault_state.cpu }.takes(time);
                fault_state.report_slowdowns(&mut self.core.pending_stops, !time.is_zero(), false);
                takes
            }
            None => time,
        }
    }
}

/// Graceful stops.
impl Kernel {
    /// Begins a graceful stop; see [`KernelFault::Stop`]. Returns false if the host is down or
    /// already stopping.
    pub(super) fn stop(&mut self, id: NodeId) -> bool {
        if self.awaits_first_boot(id) {
            self.delay_first_boot(id);
            return true;
        }
        let Some(host) = self.core.hosts.get_mut(id.index()) else {
            return false;
        };
        if !host.is_up || host.fault_state().stopping.is_some() {
            return false;
        }
        host.fault_state().stopping = Some(false);
        let Some((timer, digest)) = self.nodes.arm_stop_timer(id) else {
            host.update_ready();
            return true;
        };
        host.fault_state().awaits_node = true;
        self.raise_timer(id, timer, digest);
        true
    }

    /// Lets a timer that the kernel has armed fire as soon as the host is ready.
    pub(super) fn raise_timer(&mut self, id: NodeId, timer: u32, digest: u64) {
        match &mut self.core.hosts[id.index()].cold().step {
            // The running step may set or cancel a timer with the same index, and must do so first.
            Some(effects) => {
                let after = Duration::ZERO;
                effects.push(RawEffect::SetTimer { timer, digest, after, is_added: false });
            }
            None => self.set_timer(id, timer, digest, Duration::ZERO),
        }
    }

    /// Handles `ctx.ready_to_stop()`.
    #[cold]
    pub(super) fn on_ready_to_stop(&mut self, id: NodeId) {
        let host = &mut self.core.hosts[id.index()];
        if std::mem::take(&mut host.fault_state().awaits_node) {
            host.update_ready();
            self.core.running = None;
            self.continue_stopping(id);
        }
    }

    /// Advances a graceful stop, if one is in progress.
    #[inline]
    pub(super) fn continue_stopping(&mut self, id: NodeId) {
        let cold = &self.core.hosts[id.index()].cold;
        if cold.as_ref().is_some_and(|cold| cold.is_stopping()) {
            self.stop_when_done(id);
        }
    }

    #[cold]
    fn stop_when_done(&mut self, id: NodeId) {
        let host = &mut self.core.hosts[id.index()];
        let Some(cold) = &host.cold else { return };
        // Wait for the pause, the running step and the pending outputs.
        if !host.is_up || cold.pauses > 0 || cold.step.is_some() || !cold.outbox.is_empty() {
            return;
        }
        if host.machine.skips_final_sync {
            host.machine.crash_disk(CrashModel::Process, None);
            return self.finish_stopping(id);
        }
        // The final sync failed, and a retry could fail too. Treat unsynced writes as in a
        // power failure.
        if cold.fault_state.as_ref().is_some_and(|fault_state| fault_state.last_sync_failed) {
            host.machine.crash_disk(self.core.crash_model, None);
            host.cold().disk_notices.clear();
            return self.finish_stopping(id);
        }
        match host.machine.disk.request_sync(SyncScope::All) {
            SyncRequest::Nothing => self.finish_stopping(id),
            request @ SyncRequest::Starts(sync) => {
                host.fault_state().last_sync.get_or_insert(sync);
                self.start_device(id, request);
            }
            SyncRequest::Joins(sync) => {
                host.fault_state().last_sync.get_or_insert(sync);
            }
        }
    }

    fn finish_stopping(&mut self, id: NodeId) {
        let restarts = self.core.hosts[id.index()].fault_state().stopping.take() == Some(true);
        self.core.fold_fault(tag::STOPPED, u64::from(id.number()));
        self.core.trace(Some(id), TraceEvent::Stopped, &"");
        self.take_down(id);
        self.router().close_connections_of(id);
        self.nodes.observe(Event::Crashed { host: id }, &mut self.core);
        if restarts {
            self.start(id);
        }
    }

    pub(super) fn leave_cluster(&mut self, id: NodeId) -> bool {
        let leaves = !self.has_left(id) && self.stop(id);
        if leaves {
            self.membership.leave(id);
        }
        leaves
    }

    /// A spare host boots for the first time, or one that has left comes back.
    pub(super) fn join(&mut self, id: NodeId) -> bool {
        if self.membership.rejoin(id) {
            return self.core.hosts[id.index()].restart_when_stopped() || self.start(id);
        }
        let is_spare = self.core.hosts.get(id.index()).is_some_and(|host| host.is_spare);
        let joins = is_spare && self.membership.join(id);
        if joins {
            self.core.push_internal(self.core.now, InternalEvent::Boot { host: id, after: 0 });
        }
        joins
    }
}
