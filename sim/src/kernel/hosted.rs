//! Takes the reports of runtimes about their hosted programs.

use crate::check::invariant::InvariantError;
use crate::kernel::core::{InternalEvent, Slot};
use crate::kernel::step::tag;
use crate::kernel::trace::TraceEvent;
use crate::kernel::{Kernel, Stop};
use crate::node::hosted::{HostedEvent, Startup};
use crate::util::id::NodeId;

impl Kernel {
    #[cold]
    pub(super) fn on_hosted_event(&mut self, host: NodeId, event: HostedEvent) {
        match event {
            HostedEvent::Command(command) => {
                self.core.commands.push_back(command);
                self.core.pending_stops.push(Stop::Command);
            }
            HostedEvent::WatchHosts => self.core.host_watcher = Some(host),
            HostedEvent::Stall(text) => self.core.trace(Some(host), TraceEvent::Stall, &text),
            HostedEvent::Wake { .. } => self.schedule_peer_wake(&event),
            HostedEvent::Violation { property, message } => {
                let is_new = self.core.violations.iter().all(|known| known.property != property);
                if is_new && self.checks_invariant(property) {
                    let error = InvariantError::new(message).hosts(&[host]);
                    self.core.violated(vec![(property, error)]);
                }
            }
        }
    }

    /// Ignores every other kind of event.
    pub(super) fn schedule_peer_wake(&mut self, event: &HostedEvent) {
        if let HostedEvent::Wake { host, incarnation } = *event {
            self.core
                .push_internal(self.core.now, InternalEvent::WokenByPeer { host, incarnation });
        }
    }

    pub(super) fn announce_heal(&mut self) {
        self.core.shared.has_healed = true;
        if self.core.shared.orchestrator.get().is_some() {
            for host in self.current_members() {
                let incarnation = self.incarnation(host);
                self.schedule_peer_wake(&HostedEvent::Wake { host, incarnation });
            }
        }
    }

    pub(super) fn on_peer_wake(&mut self, slot: u32, id: NodeId, incarnation: u32) {
        let host = &self.core.hosts[id.index()];
        if !self.is_current_incarnation(id, incarnation) {
            self.core.internals.remove(slot);
        } else if host.ready_at > self.core.now || host.has_inbox() {
            self.postpone(id, Slot::InternalEvent(slot));
        } else {
            self.deliver_peer_wake(slot, id);
        }
    }

    pub(super) fn deliver_peer_wake(&mut self, slot: u32, id: NodeId) {
        /// The host has not set this timer, so it has no entry.
        const FIRED: TraceEvent<'_> = TraceEvent::TimerFired { timer: u32::MAX };
        self.core.internals.remove(slot);
        self.core.event(tag::PEER_WAKE | u64::from(id.number()), 0);
        self.core.trace(Some(id), FIRED, &"wake-up by another host");
        self.handle(id, |nodes, core| nodes.woken_by_peer(id, core));
    }

    /// Whether the run checks the invariant with this name.
    pub fn checks_invariant(&self, name: &str) -> bool {
        self.core.invariants.contains(&name)
    }

    /// The running hosts whose program is not ready.
    pub fn starting_hosts(&self) -> impl Iterator<Item = (NodeId, &Startup)> {
        (0..).zip(&self.core.hosts).filter_map(|(index, host)| {
            let startup = host.machine.startup()?;
            (host.is_up && startup.problem.is_some()).then_some((NodeId::host(index), startup))
        })
    }
}
