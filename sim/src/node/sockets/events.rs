//! The exchange with the kernel: events come in, and the calls of a step go out.

use std::collections::VecDeque;
use std::net::SocketAddrV4;
use std::time::Duration;

use super::tcp::{ByteStream, StreamPhase};
use super::{Payload, Socket, SocketId, SocketKind, SocketSettings, SocketState, Sockets};
use crate::network::{ConnectionError, ConnectionId, PortClaim, TcpTimers};
use crate::node::Node;
use crate::node::connections::{ConnectionEvent, NetworkCall};
use crate::node::context::Context;
use crate::node::effects::RawEffect;
use crate::node::files::mount::Mount;
use crate::util::id::NodeId;

/// A call that waits for [`Sockets::flush`].
#[derive(Debug)]
pub(super) enum Action {
    Listen(SocketAddrV4),
    StopListening(SocketAddrV4),
    Connect { socket: SocketId, local: SocketAddrV4, peer: SocketAddrV4 },
    Write { socket: SocketId, payload: Payload },
    SetTimers { socket: SocketId, timers: TcpTimers, has_keepalive: bool },
    SetWindow { socket: SocketId, bytes: u64 },
    Shutdown(SocketId),
    Close(SocketId),
    Abort(SocketId),
    EnterTimeWait(PortClaim),
    SendDatagram { to: NodeId, payload: Payload },
    ReceiveAnswer { delay: Duration, payload: Payload },
    Note(String),
}

/// The calls since the last flush, in order.
#[derive(Debug)]
pub(super) struct ActionQueue {
    /// Records the place of each call among the disk calls and the effects of its step.
    mount: Mount,
    waiting: VecDeque<QueuedAction>,
}

#[derive(Debug)]
struct QueuedAction {
    /// The number of the call's [`RawEffect::Bookmark`].
    bookmark: u64,
    action: Action,
}

impl ActionQueue {
    pub(super) fn new(mount: Mount) -> ActionQueue {
        ActionQueue { mount, waiting: VecDeque::new() }
    }

    #[inline(always)]
    pub(super) fn push(&mut self, action: Action) {
        self.waiting.push_back(QueuedAction { bookmark: self.mount.bookmark(), action });
    }

    /// Returns true if no other effect follows any of the calls. They then need no bookmarks.
    #[inline]
    fn withdraw_bookmarks(&self) -> bool {
        let count = self.waiting.len() as u64;
        let oldest = self.waiting.front();
        oldest.is_none_or(|oldest| self.mount.withdraw_bookmarks(oldest.bookmark, count))
    }

    /// Takes the oldest call, unless it was made after `bookmark`.
    #[inline]
    fn pop_until(&mut self, bookmark: u64) -> Option<Action> {
        self.waiting.front().filter(|oldest| oldest.bookmark <= bookmark)?;
        self.waiting.pop_front().map(|oldest| oldest.action)
    }

    /// The bytes of the oldest call, if it writes to `socket`.
    fn next_write_to(&mut self, socket: SocketId) -> Option<&mut Vec<u8>> {
        match &mut self.waiting.front_mut()?.action {
            Action::Write { socket: next, payload } if *next == socket => Some(&mut payload.bytes),
            _ => None,
        }
    }
}

impl Sockets {
    /// Reads the clocks, for `TIME_WAIT` and for the arrival times of datagrams.
    #[inline]
    pub fn begin_step<N: Node>(&mut self, ctx: &Context<'_, N>) {
        self.now = ctx.time;
        self.wall_clock = ctx.wall_clock();
    }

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
        let known = self.by_connection.get(&connection).filter(|id| self.sockets.contains_key(id));
        let Some(&id) = known else { return };
        let Ok(stream) = self.stream_mut(id) else { return };
        stream.room = ctx.room(connection);
        let is_accepted = stream.phase != StreamPhase::Unaccepted;
        match event {
            ConnectionEvent::Accepted { .. } | ConnectionEvent::Writable => {}
            ConnectionEvent::Connected => stream.phase = StreamPhase::Open,
            ConnectionEvent::Message(_) if stream.refuses_input() => {
                stream.fail(ConnectionError::Reset);
                self.actions.push(Action::Abort(id));
            }
            ConnectionEvent::Message(payload) => stream.input.extend(&payload.bytes),
            ConnectionEvent::EndOfStream => {
                stream.has_end = true;
                stream.note_peer_closing();
            }
            ConnectionEvent::Failed(error) => stream.fail(error),
        }
        self.touched.insert(id);
        // The program does not know a socket that waits in a backlog.
        if is_accepted {
            self.changed.insert(id);
        }
    }

    fn on_accepted<N: Node>(&mut self, ctx: &mut Context<'_, N>, connection: ConnectionId) {
        let room = ctx.room(connection);
        let Some(handle) = ctx.machine.connections_mut().handle_mut(connection) else { return };
        let Some(listener) = self.listener_for(handle.remote, handle.local) else { return };
        let mut stream = ByteStream::connecting(handle.remote);
        stream.phase = StreamPhase::Unaccepted;
        stream.room = room;
        let state = SocketState::Stream(stream);
        let settings = self.settings(listener).clone();
        let id = self.insert(Socket { settings, ..Socket::new(handle.local, state) });
        self.connections.insert(id, connection);
        self.by_connection.insert(connection, id);
        self.report_settings(id, &SocketSettings::default());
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
        self.now = ctx.time;
        if !self.actions.withdraw_bookmarks() {
            self.apply_at_bookmarks(ctx, &mut wrap);
        }
        // This also covers a call from outside a step, which has no place among the effects.
        while let Some(action) = self.actions.pop_until(u64::MAX) {
            self.apply(ctx, action, &mut wrap);
        }
        while let Some(id) = self.touched.pop_first() {
            self.report_buffers(ctx, id);
        }
    }

    #[inline(never)]
    fn apply_at_bookmarks<N: Node>(
        &mut self,
        ctx: &mut Context<'_, N>,
        wrap: &mut impl FnMut(SocketKind, Payload) -> N::Message,
    ) {
        let spare = std::mem::take(&mut self.spare_effects);
        let mut effects = std::mem::replace(&mut ctx.effects().list, spare);
        for effect in effects.drain(..) {
            if let RawEffect::Bookmark(bookmark) = effect {
                while let Some(action) = self.actions.pop_until(bookmark) {
                    self.apply(ctx, action, wrap);
                }
            }
            ctx.effects().list.push(effect);
        }
        self.spare_effects = effects;
    }

    #[inline(always)]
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
                self.by_connection.insert(connection, socket);
            }
            Action::Write { socket, payload } => self.send_bytes(ctx, socket, payload, wrap),
            Action::SetTimers { socket, timers, has_keepalive } => {
                if let Some(&connection) = self.connections.get(&socket) {
                    ctx.push_call(NetworkCall::SetTimers { connection, timers });
                    ctx.set_keepalive(connection, has_keepalive);
                }
            }
            Action::SetWindow { socket, bytes } => {
                if let Some(&connection) = self.connections.get(&socket)
                    && let Some(handle) = ctx.machine.connections_mut().handle_mut(connection)
                {
                    handle.window = bytes;
                    ctx.push_call(NetworkCall::SetWindow { connection, bytes });
                }
            }
            Action::Shutdown(socket) => ctx.shutdown(self.connections[&socket]),
            Action::Close(socket) | Action::Abort(socket) => {
                let Some(connection) = self.connections.remove(&socket) else { return };
                self.by_connection.remove(&connection);
                if let Action::Close(_) = action {
                    ctx.close(connection);
                } else {
                    ctx.abort(connection);
                }
            }
            Action::EnterTimeWait(claim) => {
                ctx.machine.connections_mut().time_wait.insert(claim, ctx.time);
            }
            Action::SendDatagram { to, payload } => {
                ctx.send_datagram(to, wrap(SocketKind::Udp, payload));
            }
            Action::ReceiveAnswer { delay, payload } => {
                let message = wrap(SocketKind::Udp, payload);
                ctx.push_call(NetworkCall::ReceiveAnswer { delay, message });
            }
            Action::Note(text) => ctx.note(|| text),
        }
    }

    /// Sends the bytes of one write. With buggify, they may travel with the next write, or in two
    /// parts.
    #[inline(never)]
    fn send_bytes<N: Node>(
        &mut self,
        ctx: &mut Context<'_, N>,
        socket: SocketId,
        mut payload: Payload,
        wrap: &mut impl FnMut(SocketKind, Payload) -> N::Message,
    ) {
        if let Some(next) = self.actions.next_write_to(socket)
            && ctx.buggify("merge-tcp-writes")
        {
            next.splice(..0, payload.bytes);
            return;
        }
        let connection = self.connections[&socket];
        let len = payload.bytes.len() as u64;
        if len > 1 && ctx.buggify("split-tcp-write") {
            let at = ctx.rng().range(1..len) as usize;
            let first = Payload { bytes: payload.bytes.drain(..at).collect(), ..payload };
            ctx.send_on(connection, wrap(SocketKind::Tcp, first));
        }
        ctx.send_on(connection, wrap(SocketKind::Tcp, payload));
    }

    /// The listener that gets a new connection. It has a full backlog only if all of them have.
    fn listener_for(&self, remote: SocketAddrV4, local: SocketAddrV4) -> Option<SocketId> {
        let listeners = self.receivers_at(SocketKind::Tcp, local);
        let with_room = listeners.clone().filter(|id| self.has_backlog_room(*id));
        self.select_receiver(with_room, remote).or_else(|| self.select_receiver(listeners, remote))
    }

    fn has_backlog_room(&self, listener: SocketId) -> bool {
        let state = &self.socket(listener).state;
        matches!(state, SocketState::Listening(backlog) if backlog.has_room())
    }

    /// Tells the kernel whether a socket can take more, which causes back pressure on its peers.
    #[inline(never)]
    fn report_buffers<N: Node>(&mut self, ctx: &mut Context<'_, N>, id: SocketId) {
        let Some(socket) = self.sockets.get_mut(&id) else { return };
        match (&mut socket.state, self.connections.get(&id)) {
            (SocketState::Listening(_), _) => {
                for address in socket.claim().addresses() {
                    let has_room = self.listeners_on(address).any(|id| self.has_backlog_room(id));
                    ctx.set_accepting(address, has_room);
                }
            }
            (SocketState::Stream(stream), Some(&connection)) => {
                // A message is larger than its payload, so the window fills a little sooner.
                stream.room = stream.room.min(ctx.room(connection));
                let wants_input = stream.wants_input(socket.settings.receive_buffer);
                if stream.is_reading != wants_input {
                    stream.is_reading = wants_input;
                    ctx.set_reading(connection, stream.is_reading);
                }
                if let Some(handle) = ctx.machine.connections_mut().handle_mut(connection) {
                    handle.has_unread = socket.resets_on_close();
                    handle.lasting_claim = socket.lasting_claim();
                }
            }
            _ => {}
        }
    }
}
