//! Addresses and ports.

use std::net::{Ipv4Addr, SocketAddrV4};

use super::{Socket, SocketError, SocketId, SocketKind, SocketResult, SocketState, Sockets};
use crate::network::{EPHEMERAL_PORT_COUNT, IPV6_LOOPBACK, IpVersions, PortClaim, ephemeral_port};
use crate::util::id::NodeId;

/// The broadcast address of 10.0.0.0/8, the network of all hosts.
pub const NETWORK_BROADCAST: Ipv4Addr = Ipv4Addr::new(10, 255, 255, 255);
const LOOPBACK_BROADCAST: Ipv4Addr = Ipv4Addr::new(127, 255, 255, 255);

#[inline]
pub(super) fn is_broadcast(address: Ipv4Addr) -> bool {
    [Ipv4Addr::BROADCAST, NETWORK_BROADCAST, LOOPBACK_BROADCAST].contains(&address)
}

/// Whether this is a broadcast or multicast address.
#[inline]
pub fn is_for_many(address: Ipv4Addr) -> bool {
    address.is_multicast() || is_broadcast(address)
}

impl Sockets {
    /// The address of this host.
    #[inline]
    pub fn own_address(&self) -> Ipv4Addr {
        self.address_of(self.me)
    }

    /// Whether this is the host's address, or a loopback address.
    #[inline]
    pub fn is_own(&self, address: Ipv4Addr) -> bool {
        address.is_loopback() || address == self.own_address()
    }

    pub(super) fn host_at(&self, address: Ipv4Addr) -> Option<NodeId> {
        self.address_book.borrow().addresses.host_at(address, self.me)
    }

    /// Assigns an address of this host to a socket. Port 0 chooses a free port.
    pub fn bind(&mut self, id: SocketId, address: SocketAddrV4) -> SocketResult {
        let ip = *address.ip();
        if !ip.is_unspecified() && !self.is_own(ip) && !is_for_many(ip) {
            return Err(SocketError::AddressNotAvailable);
        }
        let socket = self.socket(id);
        if socket.local.port() != 0 {
            return Err(SocketError::InvalidArgument);
        }
        let mut claim = PortClaim { address, ..socket.claim() };
        if address.port() == 0 {
            claim.address.set_port(self.free_port(id, Some(claim))?);
        } else if self.is_taken(id, claim) {
            return Err(SocketError::AddressInUse);
        }
        self.socket_mut(id).requested = address;
        self.assign(id, claim.address);
        Ok(())
    }

    fn assign(&mut self, id: SocketId, address: SocketAddrV4) {
        let socket = self.socket_mut(id);
        socket.local = address;
        let key = (socket.kind(), address.port());
        self.ports.entry(key).or_default().push(id);
    }

    /// Chooses an ephemeral port. Without a `claim`, it may be in `TIME_WAIT` (`tcp_tw_reuse`).
    fn free_port(&mut self, id: SocketId, claim: Option<PortClaim>) -> SocketResult<u16> {
        let kind = self.socket(id).kind();
        for _ in 0..EPHEMERAL_PORT_COUNT {
            let port = ephemeral_port(self.next_port);
            self.next_port = self.next_port.wrapping_add(1);
            let is_taken = |mut claim: PortClaim| {
                claim.address.set_port(port);
                self.is_taken(id, claim)
            };
            if !self.ports.contains_key(&(kind, port)) && !claim.is_some_and(is_taken) {
                return Ok(port);
            }
        }
        Err(SocketError::AddressInUse)
    }

    /// Gives the socket an ephemeral port, unless it has a port.
    #[inline]
    pub fn bind_if_unbound(&mut self, id: SocketId) -> SocketResult {
        match self.socket(id).local {
            local if local.port() == 0 => self.bind(id, local),
            _ => Ok(()),
        }
    }

    pub(super) fn release_port(&mut self, id: SocketId) {
        let socket = self.socket(id);
        let key = (socket.kind(), socket.local.port());
        if let Some(holders) = self.ports.get_mut(&key) {
            holders.retain(|holder| *holder != id);
            if holders.is_empty() {
                self.ports.remove(&key);
            }
        }
    }

    /// Whether another socket, or a connection in `TIME_WAIT`, prevents a claim of socket `id`.
    pub(super) fn is_taken(&self, id: SocketId, claim: PortClaim) -> bool {
        let kind = self.socket(id).kind();
        let conflicts = |other: &Socket| {
            let has_port = other.local.port() == claim.address.port() && other.holds_port();
            has_port && other.kind() == kind && claim.conflicts_with(other.claim())
        };
        let is_waiting = kind == SocketKind::Tcp && self.time_wait.blocks(claim, self.now);
        is_waiting || self.sockets.iter().any(|(other, socket)| *other != id && conflicts(socket))
    }

    /// The listeners or UDP sockets whose addresses cover `address`.
    pub(super) fn receivers_at(
        &self,
        kind: SocketKind,
        address: SocketAddrV4,
    ) -> impl Iterator<Item = SocketId> + Clone {
        let receives = move |socket: &Socket| {
            matches!(socket.state, SocketState::Listening(_) | SocketState::Udp(_))
                && socket.claim().covers(address)
        };
        let holders = self.ports.get(&(kind, address.port())).map_or(&[][..], Vec::as_slice);
        holders.iter().copied().filter(move |holder| receives(self.socket(*holder)))
    }

    /// The sockets that share the kernel's listener for exactly this address.
    pub(super) fn listeners_on(&self, address: SocketAddrV4) -> impl Iterator<Item = SocketId> {
        self.receivers_at(SocketKind::Tcp, address)
            .filter(move |id| self.socket(*id).claim().addresses().any(|own| own == address))
    }

    /// Selects the most specific of the sockets on a port. Among equals the latest wins, or with
    /// `SO_REUSEPORT` the port of the sender decides.
    pub(super) fn select_receiver(
        &self,
        candidates: impl Iterator<Item = SocketId> + Clone,
        sender: SocketAddrV4,
    ) -> Option<SocketId> {
        let rank = |id: &SocketId| {
            let Socket { local, settings, .. } = self.socket(*id);
            let is_connected = self.remote_of(*id).is_some();
            [is_connected, !local.ip().is_unspecified(), settings.versions == IpVersions::V4]
        };
        let mut others = candidates.clone();
        let first = others.next()?;
        if others.next().is_none() {
            return Some(first);
        }
        let best = candidates.clone().max_by_key(rank)?;
        if !self.settings(best).shares_port {
            return Some(best);
        }
        let mut equals = candidates.filter(|id| rank(id) == rank(&best));
        let index = usize::from(sender.port()) % equals.clone().count();
        equals.nth(index)
    }

    /// Checks a destination. As on Linux, 0.0.0.0 means this host.
    #[inline]
    pub(super) fn route(&self, id: SocketId, mut to: SocketAddrV4) -> SocketResult<SocketAddrV4> {
        if to.ip().is_unspecified() {
            to.set_ip(Ipv4Addr::LOCALHOST);
        }
        let (socket, ip) = (self.socket(id), *to.ip());
        let has_route = ip.is_loopback() || ip.octets()[0] == NETWORK_BROADCAST.octets()[0];
        match socket.kind() {
            SocketKind::Tcp if is_for_many(ip) || !has_route => {
                Err(SocketError::NetworkUnreachable)
            }
            SocketKind::Udp if is_broadcast(ip) && !socket.settings.may_broadcast => {
                Err(SocketError::PermissionDenied)
            }
            SocketKind::Tcp | SocketKind::Udp => Ok(to),
        }
    }

    /// The source address of the socket's packets to `destination`, unless the program has `chosen`
    /// another one. Binds the socket if needed.
    #[inline]
    pub(super) fn source_for(
        &mut self,
        id: SocketId,
        destination: SocketAddrV4,
        chosen: Option<Ipv4Addr>,
    ) -> SocketResult<SocketAddrV4> {
        let (mut local, to) = (self.socket(id).local, *destination.ip());
        let bound = Some(*local.ip()).filter(|ip| !ip.is_unspecified() && !is_for_many(*ip));
        let for_group = self.settings(id).multicast_source.filter(|_| to.is_multicast());
        let source = chosen.or(bound).or(for_group).unwrap_or(match to {
            IPV6_LOOPBACK => IPV6_LOOPBACK,
            _ if to.is_loopback() => Ipv4Addr::LOCALHOST,
            _ => self.own_address(),
        });
        if !self.is_own(source) || (source == IPV6_LOOPBACK) != (to == IPV6_LOOPBACK) {
            return Err(SocketError::NetworkUnreachable);
        }
        let can_use_loopback = || self.is_own(to) || to.is_multicast() || to.is_broadcast();
        if source.is_loopback() && !can_use_loopback() {
            return Err(SocketError::InvalidArgument);
        }
        if local.port() == 0 {
            local.set_port(self.free_port(id, None).map_err(|_| SocketError::AddressNotAvailable)?);
            self.assign(id, local);
        }
        Ok(SocketAddrV4::new(source, local.port()))
    }
}
