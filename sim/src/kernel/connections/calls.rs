//! Applies a node's calls on connections. Outputs wait for a preceding sync, and keep their order.

use std::net::SocketAddrV4;
use std::time::Duration;

use crate::disk::SyncId;
use crate::kernel::Kernel;
use crate::kernel::events::Slot;
use crate::kernel::messages::InFlight;
use crate::kernel::router::Router;
use crate::kernel::trace::{MessageFate, TraceEvent};
use crate::network::{ConnectionError, ConnectionId, Content, EndId, GatedOutputs, Phase};
use crate::node::connections::NetworkCall;
use crate::node::effects::MessageInfo;
use crate::util::id::NodeId;

/// The digest tag for outputs without a message.
const TAG: u64 = 48 << 56;

/// An output that waits in a host's outbox.
#[derive(Clone, Copy, Debug)]
pub(crate) enum HeldOutput {
    /// The slot of a reply, or of a message that uses the run's transport.
    Message(u32),
    /// The slot of a message that bypasses the run's streams.
    Datagram(u32),
    Connection(EndId, ConnectionOutput),
}

/// An output on a connection.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ConnectionOutput {
    Connect,
    /// A message slot.
    Message(u32),
    Shutdown,
    Close,
    Abort,
}

impl Kernel {
    /// Applies one call of the node on `host`. An output waits for the sync `gate`.
    #[inline(never)]
    pub(in crate::kernel) fn apply_network_call(
        &mut self,
        host: NodeId,
        call: NetworkCall<MessageInfo>,
        gate: Option<SyncId>,
    ) {
        let connection = match call {
            NetworkCall::SendDatagram { to, message } => {
                return self.send_datagram(host, to, message, gate);
            }
            NetworkCall::ReceiveAnswer { delay, message } => {
                return self.schedule_answer(host, message, delay);
            }
            NetworkCall::Connect { connection, local, peer } => {
                self.router().create_connection(host, connection, local, peer);
                connection
            }
            NetworkCall::Send { connection, .. }
            | NetworkCall::Shutdown(connection)
            | NetworkCall::Close(connection)
            | NetworkCall::Abort(connection)
            | NetworkCall::SetReading { connection, .. }
            | NetworkCall::SetTimers { connection, .. }
            | NetworkCall::SetWindow { connection, .. }
            | NetworkCall::SetKeepalive { connection, .. } => connection,
        };
        // The node may use a connection in the step that reports its failure.
        let Some(&id) = self.connections.handles.get(&(host, connection)) else {
            return self.router().drop_network_call(call);
        };
        let end = &mut self.connections[id];
        end.is_released |= matches!(call, NetworkCall::Close(_) | NetworkCall::Abort(_));
        let output = match call {
            NetworkCall::SendDatagram { .. } | NetworkCall::ReceiveAnswer { .. } => {
                unreachable!("a datagram has no connection")
            }
            NetworkCall::Connect { .. } => ConnectionOutput::Connect,
            NetworkCall::Send { message, .. } => {
                let peer = end.peer;
                ConnectionOutput::Message(self.router().store_message(host, peer, message))
            }
            NetworkCall::Shutdown(_) => ConnectionOutput::Shutdown,
            NetworkCall::Close(_) => ConnectionOutput::Close,
            NetworkCall::Abort(_) => ConnectionOutput::Abort,
            NetworkCall::SetReading { is_on, .. } => {
                end.receiver.is_paused = !is_on;
                return self.router().wake_reader(id);
            }
            NetworkCall::SetTimers { timers, .. } => {
                return self.router().set_socket_timers(id, timers);
            }
            NetworkCall::SetWindow { bytes, .. } => return self.router().set_window(id, bytes),
            NetworkCall::SetKeepalive { is_on, .. } => {
                end.has_keepalive = is_on;
                return self.router().update_timeouts(id);
            }
        };
        self.output_after(gate, id, output);
    }

    fn send_datagram(&mut self, from: NodeId, to: NodeId, info: MessageInfo, gate: Option<SyncId>) {
        if from == to || !self.core.network.has_streams() {
            return self.send(from, to, info, gate);
        }
        let slot = self.router().store_message(from, to, info);
        match gate {
            None => self.release_output(HeldOutput::Datagram(slot)),
            Some(sync) => self.router().hold_output(from, HeldOutput::Datagram(slot), sync),
        }
    }

    fn schedule_answer(&mut self, host: NodeId, info: MessageInfo, delay: Duration) {
        let slot = self.router().store_message(host, host, info);
        self.record_departure(slot);
        self.core.push(self.core.now.saturating_add(delay), Slot::Message(slot));
    }

    /// Sends an output, unless it must wait for `gate` or for an earlier output of the same end.
    fn output_after(&mut self, gate: Option<SyncId>, id: EndId, output: ConnectionOutput) {
        let end = &mut self.connections[id];
        let Some(gate) = gate.max(end.gated.map(|earlier| earlier.gate)) else {
            return self.send_output(id, output);
        };
        let count = end.gated.map_or(0, |earlier| earlier.count) + 1;
        end.gated = Some(GatedOutputs { count, gate });
        let host = end.host;
        self.router().hold_output(host, HeldOutput::Connection(id, output), gate);
    }

    /// Sends an output whose sync has completed.
    pub(in crate::kernel) fn release_output(&mut self, output: HeldOutput) {
        match output {
            HeldOutput::Message(slot) => self.leave(slot),
            HeldOutput::Datagram(slot) => {
                self.record_departure(slot);
                self.router().route_datagram(slot);
            }
            HeldOutput::Connection(id, output) if self.connections.is_attached(id) => {
                let gated = &mut self.connections[id].gated;
                *gated = gated
                    .filter(|gated| gated.count > 1)
                    .map(|gated| GatedOutputs { count: gated.count - 1, ..gated });
                self.send_output(id, output);
            }
            HeldOutput::Connection(..) => self.router().drop_output(output),
        }
    }

    fn send_output(&mut self, id: EndId, output: ConnectionOutput) {
        match output {
            ConnectionOutput::Message(slot) => {
                self.record_departure(slot);
                self.router().queue_message(id, slot);
            }
            // A later output may have aborted the connection while this one waited.
            ConnectionOutput::Connect if self.connections[id].phase != Phase::Idle => {}
            ConnectionOutput::Connect => {
                self.router().record_call(id, 0, "opens a connection to");
                self.connections[id].phase = Phase::Connecting;
                self.router().queue_control(id, Content::Syn);
            }
            ConnectionOutput::Shutdown => {
                self.router().record_call(id, 1, "ends its stream to");
                self.router().shut_down(id);
            }
            ConnectionOutput::Close => {
                self.router().record_call(id, 2, "closes its connection to");
                self.router().close(id);
            }
            ConnectionOutput::Abort => {
                self.router().record_call(id, 3, "aborts its connection to");
                self.router().detach(id);
                self.router().abort(id, ConnectionError::Aborted);
            }
        }
        self.router().free_if_unused(id);
    }
}

impl Router<'_> {
    /// Frees the message of a call that will not be applied.
    pub(in crate::kernel) fn drop_network_call(&mut self, mut call: NetworkCall<MessageInfo>) {
        if let Some(message) = call.message_mut() {
            self.nodes.discard(message.payload);
        }
    }

    fn create_connection(
        &mut self,
        host: NodeId,
        handle: ConnectionId,
        local: SocketAddrV4,
        peer: SocketAddrV4,
    ) {
        // A request for an unused address stays on its host, which ignores it.
        let to = self.core.shared.host_at(*peer.ip(), host).unwrap_or(host);
        let word = self.draw_word(host, to);
        self.core.network.contacts.add(host, to);
        let connections = &mut self.connections;
        let id = connections.insert((host, to), word, false);
        connections.handles.insert((host, handle), id);
        connections[id.peer()].address = peer;
        if self.core.hosts[host.index()].machine.connections_mut().has_sockets {
            connections[id].socket_timer = Some(Box::default());
            connections[id.peer()].socket_timer = Some(Box::default());
        }
        let end = &mut connections[id];
        end.address = local;
        end.handle = Some(handle);
        end.is_attached = true;
    }

    fn draw_word(&mut self, from: NodeId, to: NodeId) -> u64 {
        if from == to {
            return 0;
        }
        self.core.hosts[from.index()].machine.streams.network.next()
    }

    /// Stores a message that has not left its host, and returns its slot.
    fn store_message(&mut self, from: NodeId, to: NodeId, info: MessageInfo) -> u32 {
        let MessageInfo { payload, kind, size, digest } = info;
        let (word, on_network) = (self.draw_word(from, to), false);
        let message = InFlight { from, to, word, digest, size, payload, kind, on_network };
        self.core.messages.insert(message)
    }

    /// Drops an event for a host that is down. A machine with power still refuses a datagram.
    pub(in crate::kernel) fn drop_for_down_host(&mut self, host: NodeId, event: Slot) {
        let mut answer = None;
        if let Slot::Message(slot) = event
            && self.core.hosts[host.index()].has_power
        {
            let message = *self.core.messages.get(slot);
            if message.on_network && !message.is_of_client() {
                let refusal = self.nodes.refusal(message.payload);
                answer = refusal.map(|refusal| self.store_message(host, message.from, refusal));
            }
        }
        self.drop_arrival(event, MessageFate::HostDown);
        // No node sends the answer, so invariants and crash points do not see it leave.
        if let Some(slot) = answer {
            let message = self.core.messages.get_mut(slot);
            message.on_network = true;
            let InFlight { kind, size, .. } = *message;
            self.core.count_sent(kind, size);
            self.route_datagram(slot);
        }
    }

    fn hold_output(&mut self, host: NodeId, output: HeldOutput, gate: SyncId) {
        self.core.hosts[host.index()].cold().outbox.push_back((gate, output));
        if let Some(slot) = output.message_slot() {
            self.core.trace_queued(host, slot);
        }
    }

    /// Drops an output after a crash or a failed sync.
    pub(in crate::kernel) fn drop_output(&mut self, output: HeldOutput) {
        if let HeldOutput::Message(slot) = output {
            self.break_stream_of(slot);
        }
        if let Some(slot) = output.message_slot() {
            self.drop_message(slot);
        }
        let HeldOutput::Connection(id, _) = output else { return };
        // A crashed process has written nothing after this output, so its stream has no gap.
        if !self.connections.is_attached(id)
            || !self.core.hosts[self.connections[id].host.index()].is_up
        {
            return;
        }
        // Later messages would follow a gap, so the connection must end here.
        self.abort(id, ConnectionError::Aborted);
        let end = &mut self.connections[id];
        end.gated = None;
        if end.is_released {
            self.detach(id);
        }
        self.free_if_unused(id);
    }

    /// Adds an output without a message to the digest and the trace.
    fn record_call(&mut self, id: EndId, code: u64, verb: &str) {
        let (host, peer) = self.connections.link(id);
        let port = self.connections[id.peer()].address.port();
        let detail = code << 48 | u64::from(port) << 32 | u64::from(peer.number());
        self.core.digest.fold2(TAG | u64::from(host.number()), detail);
        let what = TraceEvent::ConnectionCall { peer, ports: self.connections.socket_ports(id) };
        self.core.trace(Some(host), what, &format_args!("{verb} {peer}:{port}"));
    }
}

impl HeldOutput {
    fn message_slot(self) -> Option<u32> {
        match self {
            HeldOutput::Message(slot)
            | HeldOutput::Datagram(slot)
            | HeldOutput::Connection(_, ConnectionOutput::Message(slot)) => Some(slot),
            HeldOutput::Connection(..) => None,
        }
    }
}
