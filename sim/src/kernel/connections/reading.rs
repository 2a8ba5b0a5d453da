//! Passes the receive queue of an end to its node, one entry per step.

use crate::kernel::Kernel;
use crate::kernel::core::{Core, InternalEvent, Slot};
use crate::kernel::trace::TraceEvent;
use crate::network::{ConnectionError, ConnectionId, EndId, Inbound, Phase};
use crate::node::connections::ConnectionEvent;
use crate::util::codec;

/// The digest tag for events without a message.
const TAG: u64 = 49 << 56;

impl Kernel {
    /// Handles the `Readable` event in `slot` as soon as the host is ready.
    pub(in crate::kernel) fn on_readable(&mut self, slot: u32, id: EndId) {
        if self.core.is_attached(id) {
            let host_id = self.core.connections[id].host;
            let host = &self.core.hosts[host_id.index()];
            if host.ready_at > self.core.now || host.has_inbox() {
                return self.postpone(host_id, Slot::InternalEvent(slot));
            }
        }
        self.read_next(slot, id);
    }

    /// Handles the `Readable` event in `slot`. The host must be ready.
    pub(in crate::kernel) fn read_next(&mut self, slot: u32, id: EndId) {
        self.core.internals.remove(slot);
        if !self.core.is_attached(id) {
            return;
        }
        self.core.connections[id].receiver.wake_ups -= 1;
        if !self.core.is_readable(id) {
            return;
        }
        let end = &mut self.core.connections[id];
        if end.receiver.credit > 0 {
            self.report_room(id);
        } else if let Some(inbound) = end.receiver.queue.pop_front() {
            if end.is_stream {
                self.read_from_stream(id, inbound);
            } else {
                self.read_from_connection(id, inbound);
            }
        }
        // The handler may have closed the connection, or crashed the host.
        if self.core.connections.contains(id) {
            self.core.wake_reader(id);
            self.free_if_unused(id);
        }
    }

    fn report_room(&mut self, id: EndId) {
        let end = &mut self.core.connections[id];
        let bytes = std::mem::take(&mut end.receiver.credit);
        let handle = end.handle.expect("only an accepted end can have sent messages");
        let table = self.core.hosts[end.host.index()].machine.connections_mut();
        table.refund(handle, bytes);
        if end.phase != Phase::Closed && table.room(handle) > 0 {
            self.report(id, handle, ConnectionEvent::Writable);
        }
    }

    fn read_from_connection(&mut self, id: EndId, inbound: Inbound) {
        let Some(handle) = self.core.connections[id].handle.or_else(|| self.accept(id)) else {
            // The listener was closed while this connection waited in its backlog.
            self.detach(id);
            return self.abort(id, ConnectionError::Reset);
        };
        let end = &self.core.connections[id];
        let event = match inbound {
            Inbound::Message(slot) => return self.read_message(id, handle, slot),
            Inbound::Accepted => {
                ConnectionEvent::Accepted { from: end.peer, port: end.address.port() }
            }
            Inbound::Connected => ConnectionEvent::Connected,
            Inbound::EndOfStream => ConnectionEvent::EndOfStream,
            Inbound::Failed(error) => {
                self.detach(id);
                ConnectionEvent::Failed(error)
            }
        };
        self.report(id, handle, event);
    }

    /// Gives the end a handle, if the process still listens on its address.
    fn accept(&mut self, id: EndId) -> Option<ConnectionId> {
        let connections = &mut self.core.connections;
        let (host, peer) = connections.link(id);
        let table = self.core.hosts[host.index()].machine.connections_mut();
        let handle = table.accept(peer, connections[id].address, connections[id.peer()].address)?;
        connections[id].handle = Some(handle);
        connections.handles.insert((host, handle), id);
        Some(handle)
    }

    fn read_message(&mut self, id: EndId, handle: ConnectionId, slot: u32) {
        let message = *self.core.messages.get(slot);
        self.core.connections[id].receiver.unreported += message.size;
        self.core.report_reads(id);
        self.record_delivery(slot, &message);
        let event = ConnectionEvent::Message(message.payload);
        self.handle(message.to, |nodes, core| nodes.connection(message.to, handle, event, core));
    }

    /// Runs the handler for an event without a message.
    fn report(&mut self, id: EndId, handle: ConnectionId, event: ConnectionEvent<u32>) {
        let (host, peer) = self.core.connections.link(id);
        self.core.event(TAG | u64::from(host.number()), codec::digest_of(&(handle, event)));
        if self.core.tracer.is_some() {
            let port = self.core.connections[id.peer()].address.port();
            let ports = self.core.socket_ports(id);
            let text = match event {
                ConnectionEvent::Accepted { port: own, .. } => {
                    format!("accepts a connection from {peer}:{port} on port {own}")
                }
                ConnectionEvent::Connected => format!("is connected to {peer}:{port}"),
                ConnectionEvent::Writable => format!("can send more to {peer}:{port}"),
                ConnectionEvent::EndOfStream => {
                    format!("reads the end of the stream from {peer}:{port}")
                }
                ConnectionEvent::Failed(error) => {
                    format!("gets an error on its connection to {peer}:{port} ({error})")
                }
                ConnectionEvent::Message(_) => unreachable!("messages have their own entries"),
            };
            self.core.trace(Some(host), TraceEvent::Connection { peer, ports }, &text);
        }
        self.handle(host, |nodes, core| {
            nodes.connection(host, handle, event, core);
            // The handle lasts through this step, so that the node can still look it up.
            if let ConnectionEvent::Failed(_) = event {
                core.hosts[host.index()].machine.connections_mut().remove(handle);
            }
        });
    }
}

impl Core {
    /// Whether the connection exists, and a process owns this end.
    pub(super) fn is_attached(&self, id: EndId) -> bool {
        self.connections.contains(id) && self.connections[id].is_attached
    }

    pub(super) fn push_inbound(&mut self, id: EndId, inbound: Inbound) {
        let end = &mut self.connections[id];
        if end.is_attached {
            end.receiver.queue.push_back(inbound);
        }
    }

    /// Whether the end has an event that its node wants now.
    pub(super) fn is_readable(&self, id: EndId) -> bool {
        let end = &self.connections[id];
        if !end.is_attached || end.is_released {
            return false;
        }
        let has_event = match end.receiver.queue.front() {
            // A failure ends the pause. Otherwise a node that only writes would never learn of it.
            Some(Inbound::Message(_)) => !end.receiver.is_paused || end.phase == Phase::Closed,
            Some(_) => true,
            None => false,
        };
        if end.is_stream {
            return has_event && self.current_stream(end.host, end.peer) == Some(id);
        }
        has_event || end.receiver.credit > 0
    }

    /// Creates a `Readable` event and returns its slot.
    pub(super) fn prepare_wake_up(&mut self, id: EndId) -> u32 {
        self.connections[id].receiver.wake_ups += 1;
        self.internals.insert(InternalEvent::Readable { end: id })
    }

    /// Makes sure that the node reads the end's next event, if there is one.
    pub(super) fn wake_reader(&mut self, id: EndId) {
        if self.connections[id].receiver.wake_ups == 0 && self.is_readable(id) {
            let slot = self.prepare_wake_up(id);
            self.push(self.now, Slot::InternalEvent(slot));
        }
    }
}
