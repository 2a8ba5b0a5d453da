//! The layer below TCP and UDP sockets: addresses, names, packets and the options of connections.
//!
//! The sockets themselves are in `seedbed-linux`. Hosted code calls them without a [`Context`], so
//! they keep a [`Resolver`] and [`Bookmarks`], and pass their calls to [`HostNetwork`] later in the
//! same step.

use std::cell::RefCell;
use std::fmt::Debug;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::rc::Rc;
use std::time::Duration;

use crate::node::Node;
use crate::node::address_book::AddressBook;
use crate::node::connections::NetworkCall;
use crate::node::context::Context;
use crate::node::effects::RawEffect;
use crate::node::files::mount::Mount;
use crate::util::id::NodeId;

pub use crate::network::addresses::{
    EPHEMERAL_PORT_COUNT, NAME_SERVER, NETWORK_BROADCAST, address_of, ephemeral_port, is_broadcast,
    is_for_many,
};
pub use crate::network::payload::{DatagramHeader, DatagramRole, Payload, SocketKind};
pub use crate::network::port_claims::{IPV6_LOOPBACK, IpVersions, PortClaim, TimeWait};
pub use crate::network::{CONNECTION_WINDOW, ConnectionError, ConnectionId, TcpTimers};
pub use crate::node::address_book::LookupFate;
pub use crate::node::connections::{ConnectionCalls, ConnectionEvent};

/// The calls that sockets need in addition to [`ConnectionCalls`].
pub struct HostNetwork<'a, 'step, N: Node> {
    ctx: &'a mut Context<'step, N>,
}

impl<'a, 'step, N: Node> HostNetwork<'a, 'step, N> {
    /// The handle for one call in the step of `ctx`.
    #[inline]
    pub fn of(ctx: &'a mut Context<'step, N>) -> Self {
        HostNetwork { ctx }
    }

    /// Gives the connections that this host opens from now on the timers of Linux.
    pub fn use_tcp_timers(self) {
        self.ctx.machine.connections_mut().has_sockets = true;
    }

    /// The ports of closed connections. They survive the end of the process.
    pub fn time_wait(self) -> &'a mut TimeWait {
        &mut self.ctx.machine.connections_mut().time_wait
    }

    /// Opens a connection between two addresses.
    pub fn connect(self, local: SocketAddrV4, peer: SocketAddrV4) -> ConnectionId {
        ConnectionCalls::of(self.ctx).connect_from(local, peer)
    }

    /// Accepts connections to an address. Panics if the host already listens on it.
    pub fn listen(self, address: SocketAddrV4) {
        ConnectionCalls::of(self.ctx).listen_on(address);
    }

    /// Refuses further connections to an address.
    pub fn stop_listening(self, address: SocketAddrV4) {
        ConnectionCalls::of(self.ctx).stop_listening_on(address);
    }

    /// A listener that does not accept ignores requests, so that their senders retransmit them.
    pub fn set_accepting(self, address: SocketAddrV4, is_on: bool) {
        if let Some(listener) = self.ctx.machine.connections_mut().listeners.get_mut(&address) {
            listener.is_accepting = is_on;
        }
    }

    /// The local and the remote address of a connection, unless it is closed.
    pub fn addresses(self, connection: ConnectionId) -> Option<(SocketAddrV4, SocketAddrV4)> {
        let handle = self.ctx.machine.connections_mut().handle_mut(connection)?;
        Some((handle.local, handle.remote))
    }

    /// Changes the timeouts of a connection.
    pub fn set_timers(self, connection: ConnectionId, timers: TcpTimers) {
        self.ctx.push_call(NetworkCall::SetTimers { connection, timers });
    }

    /// Changes the number of sent bytes that may be in flight or unread.
    pub fn set_window(self, connection: ConnectionId, bytes: u64) {
        if let Some(handle) = self.ctx.machine.connections_mut().handle_mut(connection) {
            handle.window = bytes;
            self.ctx.push_call(NetworkCall::SetWindow { connection, bytes });
        }
    }

    /// Declares whether the end of the process resets the peer, and which port then enters
    /// `TIME_WAIT`.
    #[inline]
    pub fn set_exit_effects(
        self,
        connection: ConnectionId,
        resets_peer: bool,
        lasting_claim: Option<PortClaim>,
    ) {
        if let Some(handle) = self.ctx.machine.connections_mut().handle_mut(connection) {
            handle.has_unread = resets_peer;
            handle.lasting_claim = lasting_claim;
        }
    }

    /// Delivers a datagram of the name server to this host after `delay`. It crosses no link.
    pub fn receive_answer(self, delay: Duration, message: N::Message) {
        self.ctx.push_call(NetworkCall::ReceiveAnswer { delay, message });
    }

    /// Calls `insert` for the [`Bookmarks`] of this step, in order. The effects of that call take
    /// the place of the bookmark. Adjacent bookmarks get one call, with the greatest number.
    #[inline]
    pub fn insert_at_bookmarks(self, mut insert: impl FnMut(&mut Context<'step, N>, u64)) {
        let ctx = self.ctx;
        let spare = std::mem::take(&mut ctx.machine.connections_mut().spare_effects);
        let mut effects = std::mem::replace(&mut ctx.effects().list, spare);
        for effect in effects.drain(..) {
            if let RawEffect::Bookmark(bookmark) = effect {
                insert(ctx, bookmark);
            }
            ctx.effects().list.push(effect);
        }
        ctx.machine.connections_mut().spare_effects = effects;
    }
}

/// Records the place of a call among the disk calls and the effects of its step.
#[derive(Debug)]
pub struct Bookmarks(Mount);

impl Bookmarks {
    /// The bookmarks of the current process.
    pub fn new<N: Node>(ctx: &mut Context<'_, N>) -> Bookmarks {
        Bookmarks(ctx.machine.mount(ctx.shared))
    }

    /// Marks the current place, and returns the number of that mark.
    #[inline(always)]
    pub fn add(&self) -> u64 {
        self.0.bookmark()
    }

    /// Deletes `count` bookmarks, of which `first` is the oldest, if nothing else has happened
    /// since that one. Returns true if it did. Their calls then belong at the end of the step.
    #[inline]
    pub fn withdraw(&self, first: u64, count: u64) -> bool {
        self.0.withdraw_bookmarks(first, count)
    }
}

/// The current addresses and names of all hosts, as one host sees them.
#[derive(Debug)]
pub struct Resolver {
    me: NodeId,
    hosts: usize,
    book: Rc<RefCell<AddressBook>>,
}

impl Resolver {
    /// The resolver of the current host.
    pub fn new<N: Node>(ctx: &Context<'_, N>) -> Resolver {
        Resolver {
            me: ctx.me,
            hosts: ctx.shared.roles.len(),
            book: ctx.shared.address_book().clone(),
        }
    }

    /// The number of hosts in the run.
    #[inline]
    pub fn host_count(&self) -> usize {
        self.hosts
    }

    /// The address of a host.
    #[inline]
    pub fn address_of(&self, host: NodeId) -> Ipv4Addr {
        self.book.borrow().addresses.address_of(host)
    }

    /// The host with this address. Loopback addresses belong to the current host.
    #[inline]
    pub fn host_at(&self, address: Ipv4Addr) -> Option<NodeId> {
        self.book.borrow().addresses.host_at(address, self.me)
    }

    /// The name of a host, or else its id.
    pub fn name_of(&self, host: NodeId) -> String {
        self.book.borrow().names.of(host)
    }

    /// The hosts with this name, alias, id or role, which must be in lower case.
    /// A name or alias hides an id, and an id hides a role.
    pub fn hosts_named(&self, name: &str) -> Vec<NodeId> {
        let book = self.book.borrow();
        let named = book.names.lookup(name);
        if !named.is_empty() {
            return named;
        }
        // Reject other spellings of the number, such as `n02`.
        let is_host = |id: &NodeId| (id.number() as usize) < self.hosts && id.to_string() == name;
        match name.parse().ok().filter(is_host) {
            Some(host) => vec![host],
            None => book.roles.get(name).cloned().unwrap_or_default(),
        }
    }

    /// Applies the active DNS faults to one lookup.
    pub fn apply_faults(&self) -> LookupFate {
        self.book.borrow_mut().apply_faults(self.me)
    }
}
