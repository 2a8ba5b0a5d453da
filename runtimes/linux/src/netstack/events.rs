//! The exchange with the kernel: events come in, and the calls of a step go out.

use std::collections::VecDeque;
use std::net::SocketAddrV4;
use std::time::Duration;

use seedbed_sim::runtime::RunView;
use seedbed_sim::runtime::net::{
    Bookmarks, ConnectionCalls, ConnectionError, ConnectionEvent, ConnectionId, HostNetwork,
    Payload, PortClaim, SocketKind, TcpTimers,
};
use seedbed_sim::{Context, Node, NodeId};

use super::tcp::{ByteStream, StreamPhase};
use super::{Socket, SocketId, SocketSettings, SocketState, Sockets};

/// A call that waits for [`Sockets::flush`].
#[derive(Debug)]
pub(super) enum SocketAction {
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
    bookmarks: Bookmarks,
    waiting: VecDeque<QueuedAction>,
}

#[derive(Debug)]
struct QueuedAction {
    /// The number of the call's bookmark.
    bookmark: u64,
    action: SocketAction,
}

impl ActionQueue {
    pub(super) fn new(bookmarks: Bookmarks) -> ActionQueue {
        ActionQueue { bookmarks, waiting: VecDeque::new() }
    }

    #[inline(always)]
    pub(super) fn push(&mut self, action: SocketAction) {
        self.waiting.push_back(QueuedAction { bookmark: self.bookmarks.add(), action });
    }

    /// Returns true if no other effect follows any of the calls. They then need no bookmarks.
    #[inline]
    fn withdraw_bookmarks(&self) -> bool {
        let count = self.waiting.len() as u64;
        let oldest = self.waiting.front();
        oldest.is_none_or(|oldest| self.bookmarks.withdraw(oldest.bookmark, count))
    }

    /// Takes the oldest call, unless it was made after `bookmark`.
    #[inline]
    fn pop_until(&mut self, bookmark: u64) -> Option<SocketAction> {
        self.waiting.front().filter(|oldest| oldest.bookmark <= bookmark)?;
        self.waiting.pop_front().map(|oldest| oldest.action)
    }

    /// The bytes of the oldest call, if it writes to `socket`.
    fn next_write_to(&mut self, socket: SocketId) -> Option<&mut Vec<u8>> {
        match &mut self.waiting.front_mut()?.action {
            SocketAction::Write { socket: next, payload } if *next == socket => {
                Some(&mut payload.bytes)
            }
            _ => None,
        }
    }
}

impl Sockets {
    /// Reads the clocks, for `TIME_WAIT` and for the arrival times of datagrams.
    #[inline]
    pub fn begin_step<N: Node>(&mut self, ctx: &Context<'_, N>) {
        self.now = RunView::of(ctx).now();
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
        stream.room = ConnectionCalls::of(ctx).room(connection);
        let is_accepted = stream.phase != StreamPhase::Unaccepted;
        match event {
            ConnectionEvent::Accepted { .. } | ConnectionEvent::Writable => {}
            ConnectionEvent::Connected => stream.phase = StreamPhase::Open,
            ConnectionEvent::Message(_) if stream.refuses_input() => {
                stream.fail(ConnectionError::Reset);
                self.actions.push(SocketAction::Abort(id));
            }
            ConnectionEvent::Message(payload) if stream.input.is_empty() => {
                stream.input = payload.bytes.into();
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
        let room = ConnectionCalls::of(ctx).room(connection);
        let Some((local, remote)) = HostNetwork::of(ctx).addresses(connection) else { return };
        let Some(listener) = self.listener_for(remote, local) else { return };
        let mut stream = ByteStream::connecting(remote);
        stream.phase = StreamPhase::Unaccepted;
        stream.room = room;
        let state = SocketState::Stream(stream);
        let settings = self.settings(listener).clone();
        let id = self.insert(Socket { settings, ..Socket::new(local, state) });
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
    /// `wrap` makes a message of each payload. [`Message::size`](seedbed_sim::Message::size) must
    /// count at least the payload's bytes, as it does by default.
    pub fn flush<N: Node>(
        &mut self,
        ctx: &mut Context<'_, N>,
        mut wrap: impl FnMut(SocketKind, Payload) -> N::Message,
    ) {
        self.now = RunView::of(ctx).now();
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
        HostNetwork::of(ctx).insert_at_bookmarks(|ctx, bookmark| {
            while let Some(action) = self.actions.pop_until(bookmark) {
                self.apply(ctx, action, wrap);
            }
        });
    }

    #[inline(always)]
    fn apply<N: Node>(
        &mut self,
        ctx: &mut Context<'_, N>,
        action: SocketAction,
        wrap: &mut impl FnMut(SocketKind, Payload) -> N::Message,
    ) {
        match action {
            SocketAction::Listen(address) => HostNetwork::of(ctx).listen(address),
            SocketAction::StopListening(address) => HostNetwork::of(ctx).stop_listening(address),
            SocketAction::Connect { socket, local, peer } => {
                let connection = HostNetwork::of(ctx).connect(local, peer);
                self.connections.insert(socket, connection);
                self.by_connection.insert(connection, socket);
            }
            SocketAction::Write { socket, payload } => self.send_bytes(ctx, socket, payload, wrap),
            SocketAction::SetTimers { socket, timers, has_keepalive } => {
                if let Some(&connection) = self.connections.get(&socket) {
                    HostNetwork::of(ctx).set_timers(connection, timers);
                    ConnectionCalls::of(ctx).set_keepalive(connection, has_keepalive);
                }
            }
            SocketAction::SetWindow { socket, bytes } => {
                if let Some(&connection) = self.connections.get(&socket) {
                    HostNetwork::of(ctx).set_window(connection, bytes);
                }
            }
            SocketAction::Shutdown(socket) => {
                ConnectionCalls::of(ctx).shutdown(self.connections[&socket])
            }
            SocketAction::Close(socket) | SocketAction::Abort(socket) => {
                let Some(connection) = self.connections.remove(&socket) else { return };
                self.by_connection.remove(&connection);
                if let SocketAction::Close(_) = action {
                    ConnectionCalls::of(ctx).close(connection);
                } else {
                    ConnectionCalls::of(ctx).abort(connection);
                }
            }
            SocketAction::EnterTimeWait(claim) => {
                HostNetwork::of(ctx).time_wait().insert(claim, self.now);
            }
            SocketAction::SendDatagram { to, payload } => {
                ctx.send_datagram(to, wrap(SocketKind::Udp, payload));
            }
            SocketAction::ReceiveAnswer { delay, payload } => {
                let message = wrap(SocketKind::Udp, payload);
                HostNetwork::of(ctx).receive_answer(delay, message);
            }
            SocketAction::Note(text) => ctx.note(|| text),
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
            ConnectionCalls::of(ctx).send_on(connection, wrap(SocketKind::Tcp, first));
        }
        ConnectionCalls::of(ctx).send_on(connection, wrap(SocketKind::Tcp, payload));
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
                    HostNetwork::of(ctx).set_accepting(address, has_room);
                }
            }
            (SocketState::Stream(stream), Some(&connection)) => {
                // A message is larger than its payload, so the window fills a little sooner.
                stream.room = stream.room.min(ConnectionCalls::of(ctx).room(connection));
                let wants_input = stream.wants_input(socket.settings.receive_buffer);
                if stream.is_reading != wants_input {
                    stream.is_reading = wants_input;
                    ConnectionCalls::of(ctx).set_reading(connection, stream.is_reading);
                }
                HostNetwork::of(ctx).set_exit_effects(
                    connection,
                    socket.resets_on_close(),
                    socket.lasting_claim(),
                );
            }
            _ => {}
        }
    }
}
