//! A node's calls on connections, and its datagrams.

use std::net::{Ipv4Addr, SocketAddrV4};

use crate::network::{ConnectionId, TransportNeeds, ephemeral_port};
use crate::node::connections::{Listener, NetworkCall};
use crate::node::context::Context;
use crate::node::effects::RawEffect;
use crate::node::{Message, Node};
use crate::util::id::NodeId;

impl<N: Node> Context<'_, N> {
    /// Like [`Context::send`], but always sends a datagram, even if the run uses streams.
    ///
    /// Panics if [`Node::TRANSPORT`] lacks `DATAGRAMS`.
    #[inline]
    #[track_caller]
    pub fn send_datagram(&mut self, to: NodeId, message: N::Message) {
        assert_declared::<N>(TransportNeeds::DATAGRAMS, "DATAGRAMS");
        if self.shared.has_plain_datagrams || to.number() as usize >= self.shared.roles.len() {
            return self.send(to, message);
        }
        self.push_call(NetworkCall::SendDatagram { to, message });
    }

    #[inline(always)]
    pub(crate) fn push_call(&mut self, call: NetworkCall<N::Message>) {
        let call = call.map(|message| self.effects.keep(message));
        self.effects().list.push(RawEffect::Network(Box::new(call)));
    }

    /// Appends a call of an embedded protocol. `wrap` changes the size of its message.
    pub(crate) fn push_embedded_call<M: Message>(
        &mut self,
        call: NetworkCall<M>,
        wrap: impl FnOnce(M) -> N::Message,
    ) {
        if let NetworkCall::Send { connection, message } = &call {
            self.machine.connections_mut().refund(*connection, message.size());
        }
        let call = call.map(wrap);
        if let NetworkCall::Send { connection, message } = &call {
            self.machine.connections_mut().charge(*connection, message.size());
        }
        self.push_call(call);
    }
}

/// The calls with which a runtime opens, accepts and uses the connections of its host. Calls on a
/// connection that is closed or has failed do nothing.
///
/// ```
/// # use seedbed_sim::{control::*, runtime::net::*, *};
/// # use serde::{Deserialize, Serialize};
/// # use std::time::Duration;
/// #[derive(Clone, Debug, Serialize, Deserialize, Message)]
/// struct Number(u64);
///
/// /// n1 doubles numbers for n2.
/// #[derive(Serialize)]
/// struct Doubler {
///     answer: Option<u64>,
/// }
///
/// const SERVER: NodeId = NodeId::host(0);
///
/// impl Node for Doubler {
///     type Service = ();
///     type Message = Number;
///     type Timer = ();
///     type Params = ();
///     const TRANSPORT: TransportNeeds = TransportNeeds::CONNECTIONS;
///
///     fn boot(ctx: &mut Context<'_, Self>, _: &()) -> Self {
///         if ctx.me() == SERVER {
///             ConnectionCalls::of(ctx).listen(80);
///         } else {
///             ctx.set_timer((), Duration::from_millis(100));
///         }
///         Doubler { answer: None }
///     }
///
///     fn on_timer(&mut self, ctx: &mut Context<'_, Self>, _: ()) {
///         let connection = ConnectionCalls::of(ctx).connect(SERVER, 80);
///         ConnectionCalls::of(ctx).send_on(connection, Number(21));
///         ConnectionCalls::of(ctx).shutdown(connection);
///     }
///
///     fn on_connection(
///         &mut self,
///         ctx: &mut Context<'_, Self>,
///         connection: ConnectionId,
///         event: ConnectionEvent<Number>,
///     ) {
///         match event {
///             ConnectionEvent::Message(Number(number)) if ctx.me() == SERVER => {
///                 ConnectionCalls::of(ctx).send_on(connection, Number(2 * number));
///             }
///             ConnectionEvent::Message(Number(number)) => self.answer = Some(number),
///             ConnectionEvent::EndOfStream => ConnectionCalls::of(ctx).close(connection),
///             _ => {}
///         }
///     }
///
///     fn on_message(&mut self, _: &mut Context<'_, Self>, _: NodeId, _: Number) {}
/// }
///
/// let mut sim = Simulation::<Doubler>::new(Config::new(1, 2), ());
/// sim.run(SimTime::MAX);
/// assert_eq!(sim.view().node(NodeId::host(1)).unwrap().answer, Some(42));
/// assert_eq!(sim.network().connection_count(), 0);
/// ```
pub struct ConnectionCalls<'a, 'step, N: Node> {
    ctx: &'a mut Context<'step, N>,
}

impl<'a, 'step, N: Node> ConnectionCalls<'a, 'step, N> {
    /// The handle for one call in the step of `ctx`.
    #[inline]
    pub fn of(ctx: &'a mut Context<'step, N>) -> Self {
        ConnectionCalls { ctx }
    }

    /// Opens a connection to a port of a host, which may be this host. The node may send at once;
    /// its messages wait for the handshake.
    ///
    /// Panics if [`Node::TRANSPORT`] lacks `CONNECTIONS`, or if `to` is not a host of the run. If
    /// `to` could have come from a corrupted message, the connection is refused instead.
    #[track_caller]
    pub fn connect(&mut self, to: NodeId, port: u16) -> ConnectionId {
        if to.number() as usize >= self.ctx.shared.roles.len() {
            assert!(
                self.ctx.shared.may_have_invalid_ids,
                "{} connects to {to}, which is not a host of this run",
                self.ctx.me
            );
            // No listener has port 0.
            return self.connect(self.ctx.me, 0);
        }
        let local_port = ephemeral_port(self.ctx.machine.connections_mut().issued);
        let book = self.ctx.shared.address_book();
        let local = SocketAddrV4::new(book.borrow().addresses.address_of(self.ctx.me), local_port);
        let peer = SocketAddrV4::new(book.borrow().addresses.address_of(to), port);
        self.connect_from(local, peer)
    }

    /// Accepts connections on a port, until the process ends or calls [`Self::stop_listening`].
    ///
    /// Panics if the host already listens on it, or if [`Node::TRANSPORT`] lacks `CONNECTIONS`.
    #[track_caller]
    pub fn listen(&mut self, port: u16) {
        self.listen_on(SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, port));
    }

    /// Refuses further connections on a port. Accepted connections stay open.
    pub fn stop_listening(&mut self, port: u16) {
        self.stop_listening_on(SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, port));
    }

    /// Sends a message on a connection. The peer receives a prefix of the sent messages, in order.
    ///
    /// Messages beyond [`Self::room`] wait on this host until the peer has read earlier ones.
    /// The call does nothing after [`Self::shutdown`].
    #[track_caller]
    pub fn send_on(&mut self, connection: ConnectionId, message: N::Message) {
        let table = self.ctx.machine.connections_mut();
        if table.handles.get(&connection).is_some_and(|handle| !handle.is_shut_down) {
            table.charge(connection, message.size());
            self.ctx.push_call(NetworkCall::Send { connection, message });
        }
    }

    /// The bytes that the node can send before it fills the connection's window. When the room has
    /// grown, the node gets [`Writable`](super::ConnectionEvent::Writable).
    ///
    /// ```
    /// # use seedbed_sim::{runtime::net::*, *};
    /// /// Call this after `Connected` and after each `Writable`.
    /// fn upload<N: Node>(ctx: &mut Context<'_, N>, to: ConnectionId, rest: &mut Vec<N::Message>) {
    ///     while ConnectionCalls::of(ctx).room(to) > 0 {
    ///         let Some(chunk) = rest.pop() else {
    ///             return ConnectionCalls::of(ctx).close(to);
    ///         };
    ///         ConnectionCalls::of(ctx).send_on(to, chunk);
    ///     }
    /// }
    /// ```
    pub fn room(&self, connection: ConnectionId) -> u64 {
        self.ctx.machine.connections().map_or(0, |table| table.room(connection))
    }

    /// The host at the other end, or `None` if the connection is closed.
    pub fn peer_of(&self, connection: ConnectionId) -> Option<NodeId> {
        Some(self.ctx.machine.connections()?.handles.get(&connection)?.peer)
    }

    /// Pauses or resumes the messages of a connection. Unread messages fill the sender's window.
    /// If the connection fails, the node gets them in spite of the pause.
    pub fn set_reading(&mut self, connection: ConnectionId, is_on: bool) {
        self.ctx.push_call(NetworkCall::SetReading { connection, is_on });
    }

    /// With keepalive, an idle connection fails when its peer has been unreachable or gone for
    /// `dead_link`. Without it, which is the default, the connection stays open until it sends.
    pub fn set_keepalive(&mut self, connection: ConnectionId, is_on: bool) {
        self.ctx.push_call(NetworkCall::SetKeepalive { connection, is_on });
    }

    /// Ends the outgoing direction after the sent messages. The node can still receive.
    pub fn shutdown(&mut self, connection: ConnectionId) {
        if let Some(handle) = self.ctx.machine.connections_mut().handle_mut(connection) {
            handle.is_shut_down = true;
            self.ctx.push_call(NetworkCall::Shutdown(connection));
        }
    }

    /// Closes a connection, and gets no further events for it. The peer receives the sent messages
    /// and then the end of the stream. If a message is unread or arrives later, the connection is
    /// aborted instead.
    pub fn close(&mut self, connection: ConnectionId) {
        if self.ctx.machine.connections_mut().remove(connection) {
            self.ctx.push_call(NetworkCall::Close(connection));
        }
    }

    /// Closes a connection and resets its peer. Messages that have not left this host are lost.
    pub fn abort(&mut self, connection: ConnectionId) {
        if self.ctx.machine.connections_mut().remove(connection) {
            self.ctx.push_call(NetworkCall::Abort(connection));
        }
    }

    pub(crate) fn connect_from(&mut self, local: SocketAddrV4, peer: SocketAddrV4) -> ConnectionId {
        assert_declared::<N>(TransportNeeds::CONNECTIONS, "CONNECTIONS");
        let to = self.ctx.shared.host_at(*peer.ip(), self.ctx.me).unwrap_or(self.ctx.me);
        let owner = self.ctx.directory.to_owned();
        let connection = self.ctx.machine.connections_mut().insert(owner, to, local, peer);
        self.ctx.push_call(NetworkCall::Connect { connection, local, peer });
        connection
    }

    pub(crate) fn listen_on(&mut self, address: SocketAddrV4) {
        assert_declared::<N>(TransportNeeds::CONNECTIONS, "CONNECTIONS");
        assert_ne!(address.port(), 0, "the port must be greater than 0");
        let listener = Listener { is_accepting: true, owner: self.ctx.directory.to_owned() };
        let earlier = self.ctx.machine.connections_mut().listeners.insert(address, listener);
        assert!(earlier.is_none(), "{} already listens on port {}", self.ctx.me, address.port());
    }

    pub(crate) fn stop_listening_on(&mut self, address: SocketAddrV4) {
        self.ctx.machine.connections_mut().listeners.remove(&address);
    }
}

/// Scenarios are validated against the declaration, so it must be complete.
#[track_caller]
fn assert_declared<N: Node>(need: TransportNeeds, name: &str) {
    assert!(
        N::TRANSPORT.contains(need),
        "add `const TRANSPORT: TransportNeeds = TransportNeeds::{name};` to your `impl Node`"
    );
}
