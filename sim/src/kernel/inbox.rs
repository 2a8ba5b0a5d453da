//! The events that wait, in order, while their host is busy or paused.

use crate::kernel::Kernel;
use crate::kernel::events::{InternalEvent, Slot};
use crate::kernel::trace::MessageFate;
use crate::util::id::NodeId;

impl Kernel {
    /// Appends an event to the inbox of a host that is not ready. Drops the event if the host is
    /// down or the inbox is full.
    #[cold]
    pub(super) fn postpone(&mut self, id: NodeId, slot: Slot) {
        if !self.core.hosts[id.index()].is_up {
            return self.router().drop_for_down_host(id, slot);
        }
        let limit = self.config.inbox;
        let arrived = self.came_by_network(slot);
        let cold = self.core.hosts[id.index()].cold();
        if arrived && cold.inbox_messages >= limit {
            return self.router().drop_arrival(slot, MessageFate::QueueDropped);
        }
        cold.inbox_messages += usize::from(arrived);
        cold.inbox.push_back(slot.pack());
        self.wake_if_waiting(id);
    }

    /// Whether the event counts towards the inbox limit. Loopback and operator messages bypass the
    /// network and are exempt.
    fn came_by_network(&self, slot: Slot) -> bool {
        match slot {
            Slot::Message(slot) => self.core.messages.get(slot).on_network,
            // The messages of connections wait in their receive queues, which never drop them.
            Slot::InternalEvent(_) => false,
        }
    }

    /// Schedules a wake-up if the inbox is not empty.
    pub(super) fn wake_if_waiting(&mut self, id: NodeId) {
        let now = self.core.now;
        let host = &mut self.core.hosts[id.index()];
        let (ready_at, incarnation) = (host.ready_at, host.machine.incarnation);
        let cold = host.cold();
        // A paused, busy or stopping host is woken when that state ends.
        if cold.inbox.is_empty() || cold.waking || cold.is_held() {
            return;
        }
        cold.waking = true;
        self.core.push_internal(ready_at.max(now), InternalEvent::Wake { host: id, incarnation });
    }

    /// Handles the first event in the inbox and schedules the next.
    pub(super) fn drain_inbox(&mut self, id: NodeId) {
        let now = self.core.now;
        let host = &mut self.core.hosts[id.index()];
        host.cold().waking = false;
        if host.ready_at > now {
            return;
        }
        let cold = host.cold();
        let Some(raw) = cold.inbox.pop_front() else {
            return;
        };
        let slot = Slot::unpack(raw);
        if self.came_by_network(slot) {
            self.core.hosts[id.index()].cold().inbox_messages -= 1;
        }
        match slot {
            Slot::Message(slot) => {
                let message = *self.core.messages.get(slot);
                self.deliver_message(slot, &message);
            }
            Slot::InternalEvent(slot) => self.handle_waiting_internal(slot),
        }
        self.wake_if_waiting(id);
    }

    /// Handles a timer, disk notice or connection from the inbox. A timer may have been cancelled
    /// or reset while it waited.
    fn handle_waiting_internal(&mut self, slot: u32) {
        let (host, entry) = match *self.core.internals.get(slot) {
            InternalEvent::Timer { host, entry, .. } => (host, entry),
            InternalEvent::DiskNotice { host, .. } => {
                self.core.internals.remove(slot);
                return self.deliver_disk_notice(host);
            }
            InternalEvent::Readable { end } => return self.read_next(slot, end),
            InternalEvent::WokenByPeer { host, by, .. } => {
                return self.deliver_peer_wake(slot, host, by);
            }
            other => unreachable!("{other:?} cannot be in an inbox"),
        };
        let timer = &self.core.hosts[host.index()].timers[entry as usize];
        // If the node has set the timer again, `ticket` no longer names this slot.
        if timer.ticket == Some(slot) && timer.armed {
            return self.fire_timer(slot, host, entry);
        }
        self.core.internals.remove(slot);
        let timer = &mut self.core.hosts[host.index()].timers[entry as usize];
        if timer.ticket == Some(slot) {
            timer.ticket = None;
        }
    }
}
