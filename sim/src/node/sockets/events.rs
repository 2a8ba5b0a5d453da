//! The exchange with the kernel: events come in, and the calls of a step go out.

use std::net::SocketAddrV4;

use super::tcp::{ByteStream, StreamPhase};
use super::{Payload, Socket, SocketId, SocketKind, SocketState, Sockets};
use crate::network::{ConnectionError, ConnectionId};
use crate::node::Node;
use crate::node::connections::ConnectionEvent;
use crate::node::context::Context;

/// A call that waits for [`Sockets::flush`].
#[derive(Debug)]
pub(super) enum Action {
    Listen(SocketAddrV4),
    StopListening(SocketAddrV4),
    Connect { socket: SocketId, local: SocketAddrV4, peer: SocketAddrV4 },
    Write { socket: SocketId, payload: Payload },
    SetKeepalive { socket: SocketId, is_on: bool },
    Shutdown(SocketId),
    Close(SocketId),
    Abort(SocketId),
    SendDatagram(Payload),
}

impl Sockets {
    /// Handles an event from [`Node::on_connection`]. Ignores connections that the node opened or
    /// accepted without this layer.
    pub fn on_connection<N: Node>(
        &mut self,
        ctx: &mut Context<'_, N>,
        connection: ConnectionId,
        event: ConnectionEvent<Payload>,
    ) {
        if let ConnectionEvent::Accepted { .. } = event {
            return self.on_accepted(ctx, connection);
        }
        let known = self.streams.get(&connection).filter(|id| self.sockets.contains_key(id));
        let Some(&id) = known else { return };
        let Ok(stream) = self.stream_mut(id) else { return };
        stream.room = ctx.room(connection);
        match event {
            ConnectionEvent::Accepted { .. } | ConnectionEvent::Writable => {}
            ConnectionEvent::Connected => stream.phase = StreamPhase::Open,
            ConnectionEvent::Message(_) if stream.refuses_input() => {
                stream.fail(ConnectionError::Reset);
                self.actions.push(Action::Abort(id));
            }
            ConnectionEvent::Message(payload) => stream.input.extend(&payload.bytes),
            ConnectionEvent::EndOfStream => stream.has_end = true,
            ConnectionEvent::Failed(error) => stream.fail(error),
        }
        self.touched.insert(id);
        self.changed.insert(id);
    }

    fn on_accepted<N: Node>(&mut self, ctx: &mut Context<'_, N>, connection: ConnectionId) {
        let room = ctx.room(connection);
        let Some(handle) = ctx.machine.connections_mut().handle_mut(connection) else { return };
        let Some(listener) = self.receiver_at(SocketKind::Tcp, handle.local) else { return };
        let mut stream = ByteStream::connecting(handle.remote);
        stream.phase = StreamPhase::Unaccepted;
        stream.room = room;
        let state = SocketState::Stream(stream);
        let id = self.insert(Socket { local: handle.local, has_keepalive: false, state });
        self.connections.insert(id, connection);
        self.streams.insert(connection, id);
        if self.socket(listener).has_keepalive {
            self.set_keepalive(id, true);
        }
        if let SocketState::Listening(backlog) = &mut self.socket_mut(listener).state {
            backlog.waiting.push_back(id);
        }
        self.touched.extend([listener, id]);
        self.changed.insert(listener);
    }

    /// Passes the calls since the last flush to the kernel. Call it before each step ends.
    ///
    /// `wrap` makes a message of each payload. [`Message::size`](crate::Message::size) must count
    /// at least the payload's bytes, as it does by default.
    pub fn flush<N: Node>(
        &mut self,
        ctx: &mut Context<'_, N>,
        mut wrap: impl FnMut(SocketKind, Payload) -> N::Message,
    ) {
        for action in std::mem::take(&mut self.actions) {
            self.apply(ctx, action, &mut wrap);
        }
        for id in std::mem::take(&mut self.touched) {
            self.report_buffers(ctx, id);
        }
    }

    fn apply<N: Node>(
        &mut self,
        ctx: &mut Context<'_, N>,
        action: Action,
        wrap: &mut impl FnMut(SocketKind, Payload) -> N::Message,
    ) {
        match action {
            Action::Listen(address) => ctx.listen_on(address),
            Action::StopListening(address) => ctx.stop_listening_on(address),
            Action::Connect { socket, local, peer } => {
                let connection = ctx.connect_from(local, peer);
                self.connections.insert(socket, connection);
                self.streams.insert(connection, socket);
            }
            Action::Write { socket, payload } => {
                ctx.send_on(self.connections[&socket], wrap(SocketKind::Tcp, payload));
            }
            Action::SetKeepalive { socket, is_on } => {
                if let Some(&connection) = self.connections.get(&socket) {
                    ctx.set_keepalive(connection, is_on);
                }
            }
            Action::Shutdown(socket) => ctx.shutdown(self.connections[&socket]),
            Action::Close(socket) | Action::Abort(socket) => {
                let Some(connection) = self.connections.remove(&socket) else { return };
                self.streams.remove(&connection);
                if let Action::Close(_) = action {
                    ctx.close(connection);
                } else {
                    ctx.abort(connection);
                }
            }
            Action::SendDatagram(payload) => {
                let to = self.host_at(*payload.destination.ip()).expect("a checked address");
                ctx.send_datagram(to, wrap(SocketKind::Udp, payload));
            }
        }
    }

    /// Tells the kernel whether a socket can take more, which causes back pressure on its peers.
    fn report_buffers<N: Node>(&mut self, ctx: &mut Context<'_, N>, id: SocketId) {
        let Some(socket) = self.sockets.get_mut(&id) else { return };
        match (&mut socket.state, self.connections.get(&id)) {
            (SocketState::Listening(backlog), _) => {
                ctx.set_accepting(socket.local, backlog.has_room());
            }
            (SocketState::Stream(stream), Some(&connection)) => {
                // A message is larger than its payload, so the window fills a little sooner.
                stream.room = stream.room.min(ctx.room(connection));
                if stream.is_reading != stream.wants_input() {
                    stream.is_reading = stream.wants_input();
                    ctx.set_reading(connection, stream.is_reading);
                }
                if let Some(handle) = ctx.machine.connections_mut().handle_mut(connection) {
                    handle.has_unread = stream.resets_on_close();
                }
            }
            _ => {}
        }
    }
}
