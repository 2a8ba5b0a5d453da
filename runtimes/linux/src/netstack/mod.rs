//! Non-blocking TCP and UDP sockets, for runtimes that host code which was not written for seedbed.
//!
//! [`Sockets`] turns the kernel's connections into byte streams, and owns the ports and names of
//! one process. Its calls need no [`Context`], so a runtime can make them from a system call. Each
//! step of the runtime's node has three parts:
//!
//! 1. Call [`Sockets::begin_step`]. Pass the event to [`Sockets::on_connection`] or
//!    [`Sockets::on_datagram`].
//! 2. Wake the threads that wait for [`Sockets::take_changed`], and run the program.
//! 3. Call [`Sockets::flush`]. Each call then takes its place among the step's other effects. A
//!    write that precedes a blocking sync therefore leaves before the data is durable.
//!
//! With buggify, the layer splits some writes and merges others, because TCP keeps no message
//! boundaries. A node that uses sockets must not also use `ConnectionCalls::of(ctx)`.
//!
//! ```
//! # use seedbed_linux::netstack::*;
//! # use seedbed_sim::{runtime::net::*, *};
//! # use serde::{Deserialize, Serialize};
//! #[derive(Clone, Debug, Serialize, Deserialize, Message)]
//! struct Bytes(Payload);
//!
//! /// Greets each client on port 7, and closes its connection.
//! #[derive(Serialize)]
//! struct Greeter {
//!     #[serde(skip)]
//!     sockets: Sockets,
//!     #[serde(skip)]
//!     listener: SocketId,
//! }
//!
//! impl Node for Greeter {
//!     type Service = ();
//!     type Message = Bytes;
//!     type Timer = Never;
//!     type Params = ();
//!     const TRANSPORT: TransportNeeds = Sockets::TRANSPORT;
//!
//!     fn boot(ctx: &mut Context<'_, Self>, _: &()) -> Self {
//!         let mut sockets = Sockets::new(ctx);
//!         let listener = sockets.open(SocketKind::Tcp);
//!         sockets.bind(listener, "0.0.0.0:7".parse().unwrap()).unwrap();
//!         sockets.listen(listener, 128).unwrap();
//!         sockets.flush(ctx, |_, payload| Bytes(payload));
//!         Greeter { sockets, listener }
//!     }
//!
//!     fn on_connection(
//!         &mut self,
//!         ctx: &mut Context<'_, Self>,
//!         connection: ConnectionId,
//!         event: ConnectionEvent<Bytes>,
//!     ) {
//!         self.sockets.on_connection(ctx, connection, event.map(|message| message.0));
//!         while let Ok(client) = self.sockets.accept(self.listener) {
//!             assert_eq!(self.sockets.write(client, b"hello"), Ok(5));
//!             self.sockets.close(client);
//!         }
//!         self.sockets.flush(ctx, |_, payload| Bytes(payload));
//!     }
//!
//!     fn on_message(&mut self, _: &mut Context<'_, Self>, _: NodeId, message: Bytes) {
//!         self.sockets.on_datagram(message.0);
//!     }
//! }
//!
//! let mut harness = testing::NodeHarness::<Greeter>::new(NodeId::host(0), 2, (), 0);
//! harness.boot();
//! let (_, effects) = harness.accept(NodeId::host(1), 7).unwrap();
//! assert_eq!(effects.len(), 2, "one message, and the close");
//! ```

mod events;
mod names;
mod ports;
mod settings;
mod tcp;
mod types;
mod udp;

use std::net::{Ipv4Addr, SocketAddrV4};

use seedbed_sim::runtime::RunView;
use seedbed_sim::runtime::net::{
    Bookmarks, ConnectionId, HostNetwork, PortClaim, Resolver, SocketKind, TimeWait,
};
use seedbed_sim::{Context, LocalTime, Node, NodeId, SimTime, TransportNeeds, VecMap, VecSet};

use self::events::{ActionQueue, SocketAction};
pub use self::names::{DnsAnswer, NameServer};
pub use self::settings::{GroupMembership, SocketSettings};
use self::tcp::{Backlog, ByteStream};
pub use self::types::{Readiness, SocketError, SocketId, SocketResult};
pub use self::udp::{DATAGRAM_BUFFER, ReceivedDatagram};
use self::udp::{Mailbox, SpareBuffers};

/// The address of a socket that is not bound.
const UNBOUND: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0);

/// The sockets of one process. The calls follow those of Linux; see the [module](self).
///
/// A call panics if its socket has been closed.
#[derive(Debug)]
pub struct Sockets {
    me: NodeId,
    resolver: Resolver,
    name_server: Option<NameServer>,
    now: SimTime,
    wall_clock: LocalTime,
    /// A copy of the machine's list, because `bind` has no context.
    time_wait: TimeWait,
    /// The boxes keep a removal cheap.
    sockets: VecMap<SocketId, Box<Socket>>,
    opened: u64,
    /// The sockets that hold each port. An accepted socket shares its listener's port instead.
    ports: VecMap<(SocketKind, u16), Vec<SocketId>>,
    /// The sequence number of the next ephemeral port.
    next_port: u32,
    /// The connection of each stream. An entry lasts until the socket's close has been flushed.
    connections: VecMap<SocketId, ConnectionId>,
    /// The inverse of `connections`.
    by_connection: VecMap<ConnectionId, SocketId>,
    /// The calls since the last flush, in order.
    actions: ActionQueue,
    spare_buffers: SpareBuffers,
    /// The sockets whose buffers have changed since the last flush.
    touched: VecSet<SocketId>,
    /// The sockets that have had an event since [`Sockets::take_changed`] returned them.
    changed: VecSet<SocketId>,
}

#[derive(Debug)]
struct Socket {
    local: SocketAddrV4,
    /// The argument of `bind`. A disconnect releases the parts of `local` that it left open.
    requested: SocketAddrV4,
    settings: SocketSettings,
    state: SocketState,
}

#[derive(Debug)]
enum SocketState {
    /// A TCP socket that neither listens nor connects.
    Fresh,
    Listening(Backlog),
    Stream(ByteStream),
    Udp(Mailbox),
}

impl Socket {
    fn new(local: SocketAddrV4, state: SocketState) -> Socket {
        Socket { local, requested: UNBOUND, settings: SocketSettings::default(), state }
    }

    #[inline]
    fn claim(&self) -> PortClaim {
        let SocketSettings { versions, reuses_address, shares_port, .. } = self.settings;
        let reuses_address = reuses_address && !matches!(self.state, SocketState::Listening(_));
        PortClaim { address: self.local, versions, reuses_address, shares_port }
    }

    /// A connection that has ended releases its port, unless the program has chosen that port.
    fn holds_port(&self) -> bool {
        let SocketState::Stream(stream) = &self.state else { return true };
        stream.is_connected() || stream.closes_first() || self.requested.port() != 0
    }

    /// Whether a close, or the end of the process, resets the peer.
    fn resets_on_close(&self) -> bool {
        let SocketState::Stream(stream) = &self.state else { return false };
        stream.has_unread() || self.settings.resets_on_close
    }

    /// The claim that enters `TIME_WAIT` if the socket closes now.
    fn lasting_claim(&self) -> Option<PortClaim> {
        let SocketState::Stream(stream) = &self.state else { return None };
        (stream.closes_first() && !self.resets_on_close()).then(|| self.claim())
    }

    #[inline]
    fn kind(&self) -> SocketKind {
        match self.state {
            SocketState::Udp(_) => SocketKind::Udp,
            _ => SocketKind::Tcp,
        }
    }
}

impl Sockets {
    /// The [`Node::TRANSPORT`] of a node that uses sockets.
    pub const TRANSPORT: TransportNeeds =
        TransportNeeds::CONNECTIONS.union(TransportNeeds::DATAGRAMS).union(TransportNeeds::SOCKETS);

    /// Creates the sockets of a process that boots.
    pub fn new<N: Node>(ctx: &mut Context<'_, N>) -> Sockets {
        /// A restarted process starts at another port, so that it gets no replies to the old one.
        const PORTS_PER_INCARNATION: u32 = 1_009;
        HostNetwork::of(ctx).use_tcp_timers();
        Sockets {
            me: ctx.me(),
            now: RunView::of(ctx).now(),
            wall_clock: LocalTime::from_nanos(0),
            time_wait: HostNetwork::of(ctx).time_wait().clone(),
            resolver: Resolver::new(ctx),
            name_server: None,
            sockets: VecMap::new(),
            opened: 0,
            ports: VecMap::new(),
            next_port: (ctx.incarnation() - 1).wrapping_mul(PORTS_PER_INCARNATION),
            connections: VecMap::new(),
            by_connection: VecMap::new(),
            actions: ActionQueue::new(Bookmarks::new(ctx)),
            spare_buffers: SpareBuffers::default(),
            touched: VecSet::new(),
            changed: VecSet::new(),
        }
    }

    /// Creates a socket.
    pub fn open(&mut self, kind: SocketKind) -> SocketId {
        let state = match kind {
            SocketKind::Tcp => SocketState::Fresh,
            SocketKind::Udp => SocketState::Udp(Mailbox::default()),
        };
        self.insert(Socket::new(UNBOUND, state))
    }

    fn insert(&mut self, socket: Socket) -> SocketId {
        self.opened += 1;
        let id = SocketId(self.opened);
        self.sockets.insert(id, Box::new(socket));
        id
    }

    #[inline(always)]
    fn socket(&self, id: SocketId) -> &Socket {
        self.sockets.get(&id).expect("the socket is closed")
    }

    #[inline(always)]
    fn socket_mut(&mut self, id: SocketId) -> &mut Socket {
        self.sockets.get_mut(&id).expect("the socket is closed")
    }

    /// Starts a TCP connection. The socket becomes writable when the attempt ends, and
    /// [`Sockets::take_error`] then has its result. For UDP, the call sets the only peer.
    pub fn connect(&mut self, id: SocketId, address: SocketAddrV4) -> SocketResult {
        match &mut self.socket_mut(id).state {
            SocketState::Fresh | SocketState::Udp(_) => {}
            SocketState::Listening(_) => return Err(SocketError::AlreadyConnected),
            SocketState::Stream(stream) => return Err(stream.second_connect_error()),
        }
        let peer = self.socket(id).route(address)?;
        let local = self.source_for(id, peer)?;
        let has_chosen_port = self.socket(id).requested.port() != 0;
        let is_tcp = self.socket(id).kind() == SocketKind::Tcp;
        if is_tcp && has_chosen_port && self.stream_between(local, peer).is_some() {
            return Err(SocketError::AddressNotAvailable);
        }
        let socket = self.socket_mut(id);
        socket.local = local;
        if let SocketState::Udp(mailbox) = &mut socket.state {
            mailbox.peer = Some(peer);
            return Ok(());
        }
        socket.state = SocketState::Stream(ByteStream::connecting(peer));
        self.actions.push(SocketAction::Connect { socket: id, local, peer });
        self.report_settings(id, &SocketSettings::default());
        Ok(())
    }

    /// Reads from a stream, or reads one datagram. For a stream, 0 means its end.
    pub fn read(&mut self, id: SocketId, buffer: &mut [u8]) -> SocketResult<usize> {
        self.receive_from(id, buffer).map(|(count, _)| count)
    }

    /// Like [`Sockets::read`], and returns the sender. A datagram loses the bytes that do not fit.
    pub fn receive_from(
        &mut self,
        id: SocketId,
        buffer: &mut [u8],
    ) -> SocketResult<(usize, SocketAddrV4)> {
        match &mut self.socket_mut(id).state {
            SocketState::Stream(stream) => {
                let (count, peer) = (stream.peek(buffer)?, stream.peer);
                stream.consume(count);
                self.touched.insert(id);
                Ok((count, peer))
            }
            SocketState::Udp(_) => self.read_datagram(id, buffer),
            SocketState::Fresh | SocketState::Listening(_) => Err(SocketError::NotConnected),
        }
    }

    /// Like [`Sockets::receive_from`], but leaves the data in the socket.
    pub fn peek_from(
        &mut self,
        id: SocketId,
        buffer: &mut [u8],
    ) -> SocketResult<(usize, SocketAddrV4)> {
        match &mut self.socket_mut(id).state {
            SocketState::Stream(stream) => Ok((stream.peek(buffer)?, stream.peer)),
            SocketState::Udp(mailbox) => mailbox.peek(buffer),
            SocketState::Fresh | SocketState::Listening(_) => Err(SocketError::NotConnected),
        }
    }

    /// Sends to the connected peer. A stream takes only the bytes that fit into its window.
    pub fn write(&mut self, id: SocketId, bytes: &[u8]) -> SocketResult<usize> {
        match &self.socket(id).state {
            SocketState::Stream(_) => self.write_stream(id, bytes),
            SocketState::Udp(mailbox) => {
                let peer = mailbox.peer.ok_or(SocketError::DestinationRequired)?;
                self.send_to(id, bytes, peer)
            }
            SocketState::Fresh | SocketState::Listening(_) => Err(SocketError::BrokenPipe),
        }
    }

    /// Closes a socket. A stream with unread data resets its peer, and so does each connection in
    /// the backlog of a listener.
    pub fn close(&mut self, id: SocketId) {
        if self.socket(id).resets_on_close() {
            return self.abort(id);
        }
        if let Some(claim) = self.socket(id).lasting_claim() {
            self.time_wait.insert(claim, self.now);
            self.actions.push(SocketAction::EnterTimeWait(claim));
        }
        self.remove(id, SocketAction::Close(id));
    }

    /// Closes all sockets, as the end of their process does.
    pub fn close_all(&mut self) {
        while let Some((&id, _)) = self.sockets.first_key_value() {
            self.close(id);
        }
    }

    /// Whether a TCP socket listens for connections from other hosts.
    pub fn accepts_remote_connections(&self) -> bool {
        self.sockets.values().any(|socket| {
            matches!(socket.state, SocketState::Listening(_)) && !socket.local.ip().is_loopback()
        })
    }

    /// Closes a socket and resets its peer, like `close` with a zero `SO_LINGER`.
    pub fn abort(&mut self, id: SocketId) {
        self.remove(id, SocketAction::Abort(id));
    }

    fn remove(&mut self, id: SocketId, end_of_stream: SocketAction) {
        self.release_port(id);
        self.end_activity(id, end_of_stream);
        self.changed.remove(&id);
        self.sockets.remove(&id);
    }

    /// Undoes `connect` or `listen`, like `connect` with `AF_UNSPEC`. A stream resets its peer.
    pub fn disconnect(&mut self, id: SocketId) {
        self.end_activity(id, SocketAction::Abort(id));
        let requested = self.socket(id).requested;
        if requested.port() == 0 {
            self.release_port(id);
        }
        self.socket_mut(id).local = requested;
        self.changed.insert(id);
    }

    fn end_activity(&mut self, id: SocketId, end_of_stream: SocketAction) {
        self.announce_close(id);
        let socket = self.socket_mut(id);
        if let SocketState::Udp(mailbox) = &mut socket.state {
            mailbox.peer = None;
            return;
        }
        match std::mem::replace(&mut socket.state, SocketState::Fresh) {
            SocketState::Stream(_) => self.actions.push(end_of_stream),
            SocketState::Listening(backlog) => {
                for address in socket.claim().addresses() {
                    let sharer = self.listeners_on(address).next();
                    match sharer {
                        Some(sharer) => _ = self.touched.insert(sharer),
                        None => self.actions.push(SocketAction::StopListening(address)),
                    }
                }
                for waiting in backlog.waiting {
                    self.abort(waiting);
                }
            }
            SocketState::Fresh | SocketState::Udp(_) => {}
        }
    }

    /// The unread bytes of a stream, or the length of the next datagram.
    pub fn unread_bytes(&self, id: SocketId) -> usize {
        match &self.socket(id).state {
            SocketState::Stream(stream) => stream.input.len(),
            SocketState::Udp(mailbox) => mailbox.next_length(),
            SocketState::Fresh | SocketState::Listening(_) => 0,
        }
    }

    /// Returns and clears the pending error (`SO_ERROR`).
    pub fn take_error(&mut self, id: SocketId) -> Option<SocketError> {
        match &mut self.socket_mut(id).state {
            SocketState::Stream(stream) => stream.error.take(),
            SocketState::Udp(mailbox) => mailbox.error.take(),
            SocketState::Fresh | SocketState::Listening(_) => None,
        }
    }

    /// The socket's own address. Its port is 0 until the socket is bound.
    pub fn local_address(&self, id: SocketId) -> SocketAddrV4 {
        self.socket(id).local
    }

    /// The address of the connected peer.
    pub fn peer_address(&self, id: SocketId) -> SocketResult<SocketAddrV4> {
        match &self.socket(id).state {
            SocketState::Stream(stream) if !stream.is_connected() => Err(SocketError::NotConnected),
            _ => self.remote_of(id).ok_or(SocketError::NotConnected),
        }
    }

    /// The address of the peer, even before and after the connection.
    #[inline]
    pub fn remote_of(&self, id: SocketId) -> Option<SocketAddrV4> {
        match &self.socket(id).state {
            SocketState::Stream(stream) => Some(stream.peer),
            SocketState::Udp(mailbox) => mailbox.peer,
            SocketState::Fresh | SocketState::Listening(_) => None,
        }
    }

    /// The calls that would not block now.
    #[inline]
    pub fn readiness(&self, id: SocketId) -> Readiness {
        match &self.socket(id).state {
            SocketState::Fresh => Readiness::WRITABLE | Readiness::HUNG_UP,
            SocketState::Listening(backlog) if backlog.waiting.is_empty() => Readiness::empty(),
            SocketState::Listening(_) => Readiness::READABLE,
            SocketState::Stream(stream) => stream.readiness(),
            SocketState::Udp(mailbox) => mailbox.readiness(),
        }
    }

    /// Takes a socket that has had an event since it was last taken. An edge-triggered `epoll`
    /// reports its readiness again.
    #[inline]
    pub fn take_changed(&mut self) -> Option<SocketId> {
        self.changed.pop_first()
    }
}
