//! Passes the receive queue of an end to its node, one entry per step.

use crate::kernel::Kernel;
use crate::kernel::events::{InternalEvent, Slot};
use crate::kernel::router::Router;
use crate::kernel::trace::TraceEvent;
use crate::network::{ConnectionError, ConnectionId, EndId, Inbound, Phase};
use crate::node::connections::ConnectionEvent;
use crate::util::codec;

/// The digest tag for events without a message.
const TAG: u64 = 49 << 56;

impl Kernel {
    /// Handles the `Readable` event in `slot` as soon as the host is ready.
    pub(in crate::kernel) fn on_readable(&mut self, slot: u32, id: EndId) {
        if self.connections.is_attached(id) {
            let host_id = self.connections[id].host;
            let host = &self.core.hosts[host_id.index()];
            if !host.is_ready(self.core.now) {
                return self.postpone(host_id, Slot::InternalEvent(slot));
            }
        }
        self.read_next(slot, id);
    }

    /// Handles the `Readable` event in `slot`. The host must be ready.
    pub(in crate::kernel) fn read_next(&mut self, slot: u32, id: EndId) {
        self.core.internals.remove(slot);
        if !self.connections.is_attached(id) {
            return;
        }
        self.connections[id].receiver.wake_ups -= 1;
        if !self.connections.is_readable(id) {
            return;
        }
        let end = &mut self.connections[id];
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
        if self.connections.contains(id) {
            self.router().wake_reader(id);
            self.router().free_if_unused(id);
        }
    }

    fn report_room(&mut self, id: EndId) {
        let end = &mut self.connections[id];
        let bytes = std::mem::take(&mut end.receiver.credit);
        let handle = end.handle.expect("only an accepted end can have sent messages");
        let table = self.core.hosts[end.host.index()].machine.connections_mut();
        table.refund(handle, bytes);
        if end.phase != Phase::Closed && table.room(handle) > 0 {
            self.report(id, handle, ConnectionEvent::Writable);
        }
    }

    fn read_from_connection(&mut self, id: EndId, inbound: Inbound) {
        let Some(handle) = self.connections[id].handle.or_else(|| self.router().accept(id)) else {
            // The listener was closed while this connection waited in its backlog.
            self.router().detach(id);
            return self.router().abort(id, ConnectionError::Reset);
        };
        let end = &self.connections[id];
        let event = match inbound {
            Inbound::Message(slot) => return self.read_message(id, handle, slot),
            Inbound::Accepted => {
                ConnectionEvent::Accepted { from: end.peer, port: end.address.port() }
            }
            Inbound::Connected => ConnectionEvent::Connected,
            Inbound::EndOfStream => ConnectionEvent::EndOfStream,
            Inbound::Failed(error) => {
                self.router().detach(id);
                ConnectionEvent::Failed(error)
            }
        };
        self.report(id, handle, event);
    }

    fn read_message(&mut self, id: EndId, handle: ConnectionId, slot: u32) {
        let message = *self.core.messages.get(slot);
        self.connections[id].receiver.unreported += message.size;
        self.router().report_reads(id);
        self.record_delivery(slot, &message);
        let event = ConnectionEvent::Message(message.payload);
        self.step(message.to, |nodes, core| nodes.connection(message.to, handle, event, core));
    }

    /// Runs the handler for an event without a message.
    fn report(&mut self, id: EndId, handle: ConnectionId, event: ConnectionEvent<u32>) {
        let (host, peer) = self.connections.link(id);
        self.core.event(TAG | u64::from(host.number()), codec::digest_of(&(handle, event)));
        if self.core.tracer.is_some() {
            let port = self.connections[id.peer()].address.port();
            let ports = self.connections.socket_ports(id);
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
        self.step(host, |nodes, core| {
            nodes.connection(host, handle, event, core);
            // The handle lasts through this step, so that the node can still look it up.
            if let ConnectionEvent::Failed(_) = event {
                core.hosts[host.index()].machine.connections_mut().remove(handle);
            }
        });
    }
}

impl Router<'_> {
    /// Gives the end a handle, if the process still listens on its address.
    fn accept(&mut self, id: EndId) -> Option<ConnectionId> {
        let connections = &mut self.connections;
        let (host, peer) = connections.link(id);
        let table = self.core.hosts[host.index()].machine.connections_mut();
        let handle = table.accept(peer, connections[id].address, connections[id.peer()].address)?;
        connections[id].handle = Some(handle);
        connections.handles.insert((host, handle), id);
        Some(handle)
    }

    /// Creates a `Readable` event and returns its slot.
    pub(super) fn prepare_wake_up(&mut self, id: EndId) -> u32 {
        self.connections[id].receiver.wake_ups += 1;
        self.core.internals.insert(InternalEvent::Readable { end: id })
    }

    /// Makes sure that the node reads the end's next event, if there is one.
    pub(super) fn wake_reader(&mut self, id: EndId) {
        if self.connections[id].receiver.wake_ups == 0 && self.connections.is_readable(id) {
            let slot = self.prepare_wake_up(id);
            self.core.push(self.core.now, Slot::InternalEvent(slot));
        }
    }
}
