//! Injects and releases faults.
//!
//! Each active fault *holds* its links or its host. A link or host recovers when the last hold is
//! released. The caller resolves selectors and schedules first.

use serde::Serialize;

use crate::disk::{CrashModel, DiskFault};
use crate::kernel::Kernel;
use crate::kernel::clocks::ClockFault;
use crate::kernel::core::Core;
use crate::kernel::crash_points::{CrashPoint, CrashTiming};
use crate::kernel::events::InternalEvent;
use crate::kernel::trace::TraceEvent;
use crate::network::{
    Capacity, LinkEffect, LinkFilter, Links, MessageRule, NodeSet, PortFilter, Shaping,
};
use crate::node::address_book::DnsFault;
use crate::node::config::Cpu;
use crate::node::shared::Halt;
use crate::util::codec;
use crate::util::id::{HoldId, NodeId};

/// A fault with the hosts or links that it affects. Selectors and random choices are resolved.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub enum KernelFault {
    /// Directed links drop all messages.
    Cut(Links),
    /// Directed links queue all messages until the fault is released.
    Clog(Links),
    /// Directed links lose, delay, duplicate or reorder more than usual.
    Shape(Links, Shaping),
    /// Drops, duplicates or delays one chosen message.
    Message(MessageRule),
    /// A host loses power, or only its process dies ([`CrashModel::Process`]). `None` is a power
    /// failure with the configured model. A power failure also affects a host whose process is
    /// already down.
    Crash(NodeId, Option<CrashModel>),
    /// A host runs no handlers. Its disk and clocks keep running.
    Pause(NodeId),
    /// Directed links drop messages of these kinds. A kind is an index into the protocol's kinds,
    /// [`crate::control::CLIENT_REQUEST_KIND`] or [`crate::control::CLIENT_REPLY_KIND`].
    CutKinds(Links, Vec<u16>),
    /// A fault of a host's disk.
    Disk(NodeId, DiskFault),
    /// Directed links have less capacity. If throttles overlap, the lowest rate, the shortest queue
    /// and the highest cost apply.
    Throttle(Links, Capacity),
    /// The processor of a host is slower.
    Slow(NodeId, Cpu),
    /// A fault of a host's clocks.
    Clock(NodeId, ClockFault),
    /// A host crashes, and its disk is lost with everything on it.
    Wipe(NodeId),
    /// A host crashes at a chosen point of its execution. The fault has no effect until then, and
    /// acts like [`KernelFault::Crash`] afterwards.
    CrashAt(NodeId, CrashPoint),
    /// A host stops gracefully. It runs no further handlers, sends its pending outputs, syncs its
    /// writes and goes down. A node with a [`crate::Node::STOP_TIMER`] first finishes its work.
    Stop(NodeId),
    /// A host stops gracefully and leaves the cluster. There is no hold: only a join or a restart
    /// brings it back.
    Leave(NodeId),
    /// A spare host boots, or a host that left comes back. There is no hold.
    Join(NodeId),
    /// Directed links drop the packets of some ports.
    CutPorts(Links, PortFilter),
    /// A fault of the lookups that a host makes.
    Dns(NodeId, DnsFault),
}

/// The hosts or links that a fault holds.
#[derive(Clone, Copy, Debug)]
pub(super) enum FaultTarget<'a> {
    Links(&'a Links, LinkEffect<'a>),
    Host(NodeId),
    /// A message that has not been sent yet.
    Message,
}

impl KernelFault {
    pub(super) fn target(&self) -> FaultTarget<'_> {
        match self {
            KernelFault::Cut(links) => FaultTarget::Links(links, LinkEffect::Cut),
            KernelFault::Clog(links) => FaultTarget::Links(links, LinkEffect::Clog),
            KernelFault::Shape(links, shaping) => {
                FaultTarget::Links(links, LinkEffect::Shape(shaping))
            }
            KernelFault::CutKinds(links, kinds) => {
                FaultTarget::Links(links, LinkEffect::CutKinds(kinds))
            }
            KernelFault::CutPorts(links, filter) => {
                FaultTarget::Links(links, LinkEffect::CutPorts(filter))
            }
            KernelFault::Throttle(links, limit) => {
                FaultTarget::Links(links, LinkEffect::Throttle(*limit))
            }
            KernelFault::Crash(host, _)
            | KernelFault::Pause(host)
            | KernelFault::Disk(host, _)
            | KernelFault::Slow(host, _)
            | KernelFault::Clock(host, _)
            | KernelFault::Dns(host, _)
            | KernelFault::Wipe(host)
            | KernelFault::CrashAt(host, _)
            | KernelFault::Stop(host)
            | KernelFault::Leave(host)
            | KernelFault::Join(host) => FaultTarget::Host(*host),
            KernelFault::Message(_) => FaultTarget::Message,
        }
    }

    /// The affected links, if this is a link fault.
    pub fn links_mut(&mut self) -> Option<&mut Links> {
        match self {
            KernelFault::Cut(links)
            | KernelFault::Clog(links)
            | KernelFault::Shape(links, _)
            | KernelFault::CutKinds(links, _)
            | KernelFault::CutPorts(links, _)
            | KernelFault::Throttle(links, _) => Some(links),
            _ => None,
        }
    }

    /// Whether the fault keeps its host down.
    pub(super) fn keeps_down(&self) -> bool {
        matches!(self, KernelFault::Crash(..) | KernelFault::Wipe(_) | KernelFault::Stop(_))
    }

    pub(super) fn is_pause(&self) -> bool {
        matches!(self, KernelFault::Pause(_))
    }

    /// Whether this is permanent disk damage, which a heal does not repair.
    pub(super) fn is_damage(&self) -> bool {
        matches!(self, KernelFault::Disk(_, wrong) if wrong.is_damage())
    }
}

/// Digest tags for fault changes.
pub(super) mod tag {
    pub(in crate::kernel) const TAKE: u64 = 32 << 56;
    pub(in crate::kernel) const CRASH: u64 = 33 << 56;
    pub(in crate::kernel) const RELEASE: u64 = 34 << 56;
    pub(in crate::kernel) const PROCESS_CRASH: u64 = 35 << 56;
    pub(in crate::kernel) const STOPPED: u64 = 40 << 56;
    pub(in crate::kernel) const PARAMS: u64 = 41 << 56;
    pub(in crate::kernel) const BLANK: u64 = 42 << 56;
    pub(in crate::kernel) const RESET: u64 = 43 << 56;
    pub(in crate::kernel) const ADDRESS: u64 = 44 << 56;
}

impl Core {
    /// Marks the hosts that a fault affects. A link fault affects a host if it covers at least half
    /// of the host's links.
    fn note_disturbed(&mut self, fault: &KernelFault) {
        let shared = &mut self.shared;
        shared.disturbed.resize(self.hosts.len(), false);
        match fault.target() {
            FaultTarget::Links(links, _) => {
                let half = shared.members.len().saturating_sub(1).max(1);
                for host in links.hosts_with_degree(half, self.hosts.len()) {
                    shared.disturbed[host] = true;
                }
            }
            FaultTarget::Host(host) => shared.disturbed[host.index()] = true,
            FaultTarget::Message => {}
        }
    }
}

impl Kernel {
    /// Injects a fault. Returns `None` if it has no effect, for example if the host to crash is
    /// already down or the link set is empty.
    pub fn inject(&mut self, mut fault: KernelFault) -> Option<HoldId> {
        if let Some(links) = fault.links_mut() {
            self.core.network.list_if_small(links);
        }
        let takes_effect = match &fault {
            KernelFault::Cut(links)
            | KernelFault::Clog(links)
            | KernelFault::CutPorts(links, _) => !links.is_empty(),
            KernelFault::CutKinds(links, kinds) => !links.is_empty() && !kinds.is_empty(),
            KernelFault::Shape(links, shaping) => self.core.would_shape(links, shaping),
            KernelFault::Throttle(links, capacity) => {
                self.core.network.would_throttle(links, *capacity)
            }
            KernelFault::Message(_) => true,
            KernelFault::Crash(host, model) => self.crash(*host, *model),
            KernelFault::Wipe(host) => self.crash_at(*host, None, None, true),
            KernelFault::Pause(host) => self.pause(*host),
            KernelFault::Disk(host, wrong) => self.hold_disk(*host, self.holds.made + 1, wrong),
            KernelFault::Stop(host) => self.stop(*host),
            KernelFault::Leave(host) => self.leave_cluster(*host),
            KernelFault::Join(host) => self.join(*host),
            KernelFault::Slow(host, cpu) => {
                *cpu != Cpu::PLAIN && self.core.hosts.get(host.index()).is_some()
            }
            KernelFault::Clock(host, fault) => self.can_change_clock(*host, *fault),
            KernelFault::Dns(host, _) => self.core.hosts.get(host.index()).is_some(),
            // A numbered point may lie in a boot that is still to come.
            KernelFault::CrashAt(host, CrashPoint { at: CrashTiming::Point(_), .. }) => {
                self.core.hosts.get(host.index()).is_some()
            }
            KernelFault::CrashAt(host, _) => self.is_up(*host) || self.awaits_first_boot(*host),
        };
        if !takes_effect {
            return None;
        }
        self.core.fold_fault(tag::TAKE, codec::digest_of(&fault));
        self.core.note_disturbed(&fault);
        self.holds.made += 1;
        let hold = HoldId(self.holds.made);
        // One-time faults have nothing to release.
        if !matches!(
            fault,
            KernelFault::Leave(_)
                | KernelFault::Join(_)
                | KernelFault::Clock(_, ClockFault::Step(_))
        ) {
            self.holds.insert(hold, fault.clone());
        }
        self.begin(hold, fault);
        Some(hold)
    }

    /// Starts the effect of a fault after its hold is registered.
    fn begin(&mut self, hold: HoldId, fault: KernelFault) {
        match fault {
            KernelFault::Cut(_)
            | KernelFault::Clog(_)
            | KernelFault::Shape(..)
            | KernelFault::CutKinds(..)
            | KernelFault::CutPorts(..)
            | KernelFault::Throttle(..) => self.router().hold_links(hold, &fault),
            KernelFault::Message(rule) => self.core.network.add_rule(hold.0, rule),
            KernelFault::Slow(host, cpu) => self.begin_slow(host, hold, cpu),
            KernelFault::Clock(host, fault) => self.begin_clock_fault(host, hold, fault),
            KernelFault::Dns(host, fault) => {
                self.core.shared.address_book().borrow_mut().faults.insert((host, hold), fault);
            }
            KernelFault::CrashAt(host, point) => self.arm(host, hold, point),
            KernelFault::Stop(host) | KernelFault::Leave(host) => self.continue_stopping(host),
            // These faults took effect when they were injected.
            KernelFault::Disk(..)
            | KernelFault::Crash(..)
            | KernelFault::Wipe(_)
            | KernelFault::Pause(_)
            | KernelFault::Join(_) => {}
        }
    }

    /// Releases a hold. Its links or host recover unless another fault holds them. A crashed host
    /// restarts.
    pub fn release(&mut self, hold: HoldId) {
        // If the running step was already truncated, the crash must still happen.
        if let Some(&KernelFault::CrashAt(host, _)) = self.holds.fault(hold)
            && let Some(operation) = self.core.hosts[host.index()].pending_cut(hold)
        {
            self.trigger_crash(host, hold, Some(operation));
        }
        let Some(fault) = self.holds.remove(hold) else {
            return;
        };
        self.core.fold_fault(tag::RELEASE, u64::from(hold.0));
        match fault {
            KernelFault::Cut(_)
            | KernelFault::Clog(_)
            | KernelFault::Shape(..)
            | KernelFault::CutKinds(..)
            | KernelFault::CutPorts(..)
            | KernelFault::Throttle(..) => self.router().free_links(hold, &fault, None),
            KernelFault::Message(_) => self.core.network.release(hold.0),
            KernelFault::Crash(host, _) | KernelFault::Wipe(host) | KernelFault::Stop(host) => {
                if !self.is_held_down(host)
                    && !self.has_left(host)
                    && !self.core.hosts[host.index()].restart_when_stopped()
                {
                    self.start(host);
                }
            }
            KernelFault::Pause(host) => self.resume(host),
            KernelFault::Disk(host, _) => self.release_disk(host, hold.0),
            KernelFault::Slow(host, _) => self.end_slow(host, hold),
            KernelFault::Clock(host, _) => self.end_clock_fault(host, hold),
            KernelFault::Dns(host, _) => {
                self.core.shared.address_book().borrow_mut().faults.remove(&(host, hold));
            }
            KernelFault::CrashAt(host, _) => self.disarm(host, hold),
            KernelFault::Leave(_) | KernelFault::Join(_) => {
                unreachable!("these faults have no hold")
            }
        }
    }

    /// Keeps a host that is already down from booting, until the hold is released. Returns `None`
    /// if the host is up, or has never gone down.
    pub fn hold_down(&mut self, host: NodeId) -> Option<HoldId> {
        let state = self.core.hosts.get(host.index())?;
        if state.is_up || !self.has_gone_down(host) {
            return None;
        }
        self.holds.made += 1;
        let hold = HoldId(self.holds.made);
        self.holds.insert(hold, KernelFault::Crash(host, None));
        Some(hold)
    }

    /// Whether a fault keeps the host from booting.
    pub(super) fn is_held_down(&self, host: NodeId) -> bool {
        self.holds.of_host(host).any(|(_, fault)| fault.keeps_down())
    }

    /// Releases the `chosen` links from a hold that cuts, clogs or throttles. Returns true if any
    /// link was released.
    pub fn free_links_of(&mut self, hold: HoldId, chosen: &mut LinkFilter) -> bool {
        let is_shaped = matches!(self.holds.fault(hold), Some(KernelFault::Shape(..)));
        !is_shaped && self.narrow(hold, chosen)
    }

    /// Like [`Kernel::free_links_of`], but also accepts a [`KernelFault::Shape`].
    fn narrow(&mut self, hold: HoldId, chosen: &mut LinkFilter) -> bool {
        let Some(before) = self.holds.fault(hold).cloned() else { return false };
        let mut after = before.clone();
        let Some(kept) = after.links_mut() else { return false };
        let freed = kept.extract(chosen);
        if freed.is_empty() {
            return false;
        }
        for word in freed.words() {
            self.core.fold_fault(tag::RELEASE, word);
        }
        self.router().free_links(hold, &before, Some((&freed, kept)));
        self.holds.insert(hold, after);
        true
    }

    /// Releases all holds except permanent disk damage, and restarts the hosts that are down. From
    /// now on, milestones count as reached after the heal.
    pub fn heal(&mut self) {
        for hold in self.holds.ids() {
            if !self.holds.fault(hold).is_some_and(KernelFault::is_damage) {
                self.release(hold);
            }
        }
        let mut has_restarts = false;
        for host in self.membership.current(&self.core.shared.members) {
            has_restarts |= self.start(host);
        }
        self.begin_healed_phase(has_restarts);
    }

    /// Heals only the hosts in `core`, the links between them, and their links with clients. Core
    /// hosts that are down restart. Faults on all other hosts and links stay active until they are
    /// released. Healthy hosts outside the core keep running.
    ///
    /// From now on, clients choose among core hosts unless an operation or a hint names another
    /// host. Pending [`KernelFault::Message`] rules are removed.
    pub fn heal_core(&mut self, core: &[NodeId]) {
        let clients: Vec<NodeId> = (0..self.config.clients).map(NodeId::client).collect();
        let inside = NodeSet::new(&[core, &clients].concat());
        let mut links_inside = LinkFilter::new(Links::between(&inside, &inside));
        for host in core {
            self.core.fold_fault(tag::RELEASE, u64::from(host.number()));
        }
        for hold in self.holds.ids() {
            self.narrow(hold, &mut links_inside);
            let ends = self.holds.fault(hold).is_some_and(|fault| match fault.target() {
                FaultTarget::Links(links, _) => {
                    links.is_empty() && matches!(fault, KernelFault::Shape(..))
                }
                FaultTarget::Host(host) => inside.contains(&host) && !fault.is_damage(),
                FaultTarget::Message => true,
            });
            if ends {
                self.release(hold);
            }
        }
        let mut has_restarts = false;
        for host in core {
            if !self.has_left(*host) {
                has_restarts |= self.start(*host);
            }
        }
        self.clients.set_targets(core);
        self.begin_healed_phase(has_restarts);
    }

    /// Restarts a host that is down or has left, or resumes a paused host. Also releases the holds
    /// that kept the host from running. Returns false if the host was running normally.
    pub fn restart(&mut self, host: NodeId) -> bool {
        self.core.fold_fault(tag::RELEASE, u64::from(host.number()));
        let paused = self.is_paused(host);
        for hold in self.holds.find(host, KernelFault::is_pause) {
            self.release(hold);
        }
        for hold in self.holds.find(host, KernelFault::keeps_down) {
            self.holds.remove(hold);
        }
        self.membership.rejoin(host);
        self.core.hosts[host.index()].restart_when_stopped() || self.start(host) || paused
    }

    /// Whether `host` is up, paused or not.
    pub fn is_up(&self, host: NodeId) -> bool {
        self.core.hosts.get(host.index()).is_some_and(|host| host.is_up)
    }

    /// Whether `host` is paused.
    pub fn is_paused(&self, host: NodeId) -> bool {
        self.core.hosts.get(host.index()).is_some_and(|host| host.is_paused())
    }

    /// Tells the tracer that a fault began, changed or ended.
    pub fn trace_fault(&mut self, kind: &str, text: &str) {
        self.core.trace(None, TraceEvent::Fault { kind }, &text);
    }

    /// Traces a violation that was found outside the kernel.
    pub fn trace_violation(&mut self, property: &str, message: &str) {
        self.core.trace(None, TraceEvent::Violation { property }, &message);
    }

    /// Schedules a restart if the host is down. Returns whether it did.
    pub(super) fn start(&mut self, host: NodeId) -> bool {
        // An undisturbed first boot is scheduled elsewhere.
        if self.is_up(host) || !self.has_gone_down(host) {
            return false;
        }
        let after = self.incarnation(host);
        self.core.push_internal(self.core.now, InternalEvent::Boot { host, after });
        true
    }

    fn pause(&mut self, id: NodeId) -> bool {
        if !self.is_up(id) && !self.awaits_first_boot(id) {
            return false;
        }
        let host = &mut self.core.hosts[id.index()];
        host.cold().pauses += 1;
        host.update_ready();
        if host.is_up {
            self.core.trace(Some(id), TraceEvent::Pause, &"");
            self.hosted.report_halt(&mut self.core, Halt::Paused(id));
        }
        true
    }

    fn resume(&mut self, id: NodeId) {
        let host = &mut self.core.hosts[id.index()];
        let cold = host.cold();
        cold.pauses -= 1;
        if cold.pauses > 0 || !host.is_up {
            return;
        }
        host.update_ready();
        self.core.trace(Some(id), TraceEvent::Resume, &"");
        self.begin_gated_syncs(id);
        if self.core.hosts[id.index()].cold().step_over {
            self.finish_step(id);
        }
        self.wake_if_waiting(id);
        self.continue_stopping(id);
    }
}
