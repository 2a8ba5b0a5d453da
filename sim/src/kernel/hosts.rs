//! Hosts that are slow, stop in good order, leave and join, and get other params or a blank disk.

use std::time::Duration;

use crate::config::Cpu;
use crate::disk::{SyncRequest, SyncScope};
use crate::id::{HoldId, NodeId};
use crate::kernel::Kernel;
use crate::kernel::core::Internal;
use crate::kernel::faults::{Fault, tag};
use crate::nodes::Event;
use crate::trace::What;

impl Kernel {
    /// Whether `host` is among those that take part now: those that the run began with and spare
    /// ones that have joined, but for those that have left. It may be down.
    pub fn takes_part(&self, host: NodeId) -> bool {
        let known =
            self.core.shared.members.binary_search(&host).is_ok() || self.joined.contains(&host);
        known && !self.has_left(host)
    }

    /// Whether `host` has left, and not joined again.
    pub fn has_left(&self, host: NodeId) -> bool {
        self.away.contains(&host)
    }

    /// Those that take part now, in order.
    pub(super) fn who_takes_part(&self) -> Vec<NodeId> {
        let known = self.core.shared.members.iter().chain(&self.joined);
        known.filter(|host| !self.has_left(**host)).copied().collect()
    }

    /// Takes new params of `host` into the digest; `text` says which they are.
    pub(crate) fn fold_params(&mut self, host: NodeId, text: &str) {
        self.core.fold_fault(tag::PARAMS | u64::from(host.number()), text.len() as u64);
        self.core.digest.fold_bytes(text.as_bytes());
    }

    /// Replaces the disk of a host that is down; true if there was anything on it.
    pub fn blank_disk(&mut self, host: NodeId) -> bool {
        let Some(it) = self.core.hosts.get_mut(host.index()).filter(|it| !it.is_up) else {
            return false;
        };
        let any = it.machine.disk.blank();
        if any {
            self.core.fold_fault(tag::BLANK, u64::from(host.number()));
        }
        any
    }

    /// How often each place of [`crate::Context::buggify`] that was asked has said yes, by name.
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
    /// A fault slows the host down. It has an effect as soon as a step takes longer for it.
    pub(super) fn begin_slow(&mut self, id: NodeId, hold: HoldId, cpu: Cpu) {
        self.core.hosts[id.index()].rare().slow_in_vain.push((hold, cpu));
        self.settle_cpu(id);
    }

    pub(super) fn end_slow(&mut self, id: NodeId, hold: HoldId) {
        self.core.hosts[id.index()].rare().slow_in_vain.retain(|(other, _)| *other != hold);
        self.settle_cpu(id);
    }

    fn settle_cpu(&mut self, id: NodeId) {
        let own = self.config.hosts[id.index()].cpu;
        let cpu = self.holds.of_host(id).fold(own, |cpu, (_, fault)| match fault {
            Fault::Slow(_, slow) => cpu.slowed_by(*slow),
            _ => cpu,
        });
        self.core.hosts[id.index()].rare().cpu = cpu;
        self.watch_for_faults();
    }

    /// How long a processor of the host takes for work beside its steps.
    #[inline(never)]
    pub(super) fn time_for_work(&mut self, id: NodeId, time: Duration) -> Duration {
        match self.core.hosts[id.index()].rare_if_any() {
            Some(rare) => {
                let takes = Cpu { step: Duration::ZERO, ..rare.cpu }.takes(time);
                rare.strike_slow(&mut self.core.attention, !time.is_zero(), false);
                takes
            }
            None => time,
        }
    }

    /// A step is over in a simulation where that may matter to a fault.
    #[cold]
    pub(super) fn special_step_over(&mut self, id: NodeId) {
        let host = &mut self.core.hosts[id.index()];
        let said = host.machine.busy;
        if let Some(rare) = host.cold.as_mut().and_then(|cold| cold.rare.as_mut()) {
            host.machine.busy = rare.cpu.takes(said);
            let busy = !said.is_zero() || !rare.cpu.step.is_zero();
            rare.strike_slow(&mut self.core.attention, busy, true);
        }
        self.arm_step(id);
    }
}

/// Stopping in good order.
impl Kernel {
    /// The process is told to stop: it handles nothing more, but what it has to say leaves first,
    /// and what it wrote becomes durable. False if it is down, or stopping already.
    pub(super) fn stop(&mut self, id: NodeId) -> bool {
        let Some(host) = self.core.hosts.get_mut(id.index()) else {
            return false;
        };
        if !host.is_up || host.cold().is_stopping() {
            return false;
        }
        host.rare().stopping = Some(false);
        host.settle_ready();
        true
    }

    /// Goes on with stopping, if the host does: from here it is down as soon as nothing is left to
    /// be done.
    #[inline]
    pub(super) fn go_on_stopping(&mut self, id: NodeId) {
        let cold = &self.core.hosts[id.index()].cold;
        if cold.as_ref().is_some_and(|cold| cold.is_stopping()) {
            self.stop_when_done(id);
        }
    }

    #[cold]
    fn stop_when_done(&mut self, id: NodeId) {
        let host = &mut self.core.hosts[id.index()];
        let Some(cold) = &host.cold else { return };
        // A paused process goes on when it resumes; gated outputs wait for their sync.
        if !host.is_up || cold.pauses > 0 || cold.step.is_some() || !cold.outbox.is_empty() {
            return;
        }
        // The last sync has failed. The process is not told any more, and another sync may fail as
        // well: what is not durable is lost, as in a crash.
        if cold.rare.as_ref().is_some_and(|rare| rare.last_sync_failed) {
            let (streams, model) = (&self.core.shared.streams, self.core.crash_model);
            host.machine.crash_disk(streams, id, model, None);
            return self.has_stopped(id);
        }
        match host.machine.disk.request_sync(SyncScope::All) {
            SyncRequest::Nothing => self.has_stopped(id),
            request @ SyncRequest::Starts(sync) => {
                host.rare().last_sync.get_or_insert(sync);
                self.gate(id, request);
            }
            SyncRequest::Joins(sync) => {
                host.rare().last_sync.get_or_insert(sync);
            }
        }
    }

    fn has_stopped(&mut self, id: NodeId) {
        let restarts = self.core.hosts[id.index()].rare().stopping.take() == Some(true);
        self.core.fold_fault(tag::STOPPED, u64::from(id.number()));
        self.core.trace(Some(id), What::Stopped, &"");
        self.take_down(id);
        self.close_streams_of(id);
        self.nodes.observe(Event::Crashed { host: id }, &mut self.core);
        if restarts {
            self.start(id);
        }
    }

    /// Boots the host when it has stopped; false if it is not about to.
    pub(super) fn restart_when_stopped(&mut self, id: NodeId) -> bool {
        let rare = self.core.hosts[id.index()].rare_if_any();
        let Some(restarts) = rare.and_then(|rare| rare.stopping.as_mut()) else { return false };
        *restarts = true;
        true
    }

    /// The host leaves for good.
    pub(super) fn leave_for_good(&mut self, id: NodeId) -> bool {
        let leaves = !self.has_left(id) && self.stop(id);
        if leaves {
            self.away.insert(id);
        }
        leaves
    }

    /// A spare host boots for the first time, or one that has left comes back.
    pub(super) fn join(&mut self, id: NodeId) -> bool {
        if self.away.remove(&id) {
            return self.restart_when_stopped(id) || self.start(id);
        }
        let is_spare = self.core.hosts.get(id.index()).is_some_and(|host| host.is_spare);
        let joins = is_spare && self.joined.insert(id);
        if joins {
            self.core.push_internal(self.core.now, Internal::Boot { host: id, after: 0 });
        }
        joins
    }
}
