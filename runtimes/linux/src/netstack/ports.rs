//! Addresses and ports.

use std::net::{Ipv4Addr, SocketAddrV4};

use seedbed_sim::NodeId;
use seedbed_sim::runtime::net::{
    EPHEMERAL_PORT_COUNT, IPV6_LOOPBACK, IpVersions, NETWORK_BROADCAST, PortClaim, SocketKind,
    ephemeral_port, is_broadcast, is_for_many,
};

use super::{Socket, SocketError, SocketId, SocketResult, SocketState, Sockets};

/// Whether `address` leads to the host whose address is `own`.
#[inline]
fn is_local(address: Ipv4Addr, own: Ipv4Addr) -> bool {
    address.is_loopback() || address == own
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
        is_local(address, self.own_address())
    }

    #[inline(always)]
    pub(super) fn host_at(&self, address: Ipv4Addr) -> Option<NodeId> {
        self.resolver.host_at(address)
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

    /// The sockets that hold a port.
    #[inline]
    pub(super) fn holders_of(&self, kind: SocketKind, port: u16) -> &[SocketId] {
        self.ports.get(&(kind, port)).map_or(&[], Vec::as_slice)
    }

    /// The listeners or UDP sockets that receive packets to `address`.
    pub(super) fn receivers_at(
        &self,
        kind: SocketKind,
        address: SocketAddrV4,
    ) -> impl Iterator<Item = SocketId> + Clone {
        let holders = self.holders_of(kind, address.port()).iter().copied();
        holders.filter(move |holder| self.socket(*holder).receives_at(address))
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
        let best = candidates.clone().max_by_key(rank)?;
        if !self.settings(best).shares_port {
            return Some(best);
        }
        let mut equals = candidates.filter(|id| rank(id) == rank(&best));
        let index = usize::from(sender.port()) % equals.clone().count();
        equals.nth(index)
    }

    /// The source address of the socket's packets to `destination`. Binds the socket if needed.
    pub(super) fn source_for(
        &mut self,
        id: SocketId,
        destination: SocketAddrV4,
    ) -> SocketResult<SocketAddrV4> {
        let source = self.socket(id).source_for(*destination.ip(), None, self.own_address())?;
        let mut local = self.socket(id).local;
        if local.port() == 0 {
            local.set_port(self.free_port(id, None).map_err(|_| SocketError::AddressNotAvailable)?);
            self.assign(id, local);
        }
        Ok(SocketAddrV4::new(source, local.port()))
    }
}

impl Socket {
    /// Whether this is a listener or a UDP socket whose address covers `address`.
    #[inline]
    pub(super) fn receives_at(&self, address: SocketAddrV4) -> bool {
        matches!(self.state, SocketState::Listening(_) | SocketState::Udp(_))
            && self.claim().covers(address)
    }

    /// Checks a destination. As on Linux, 0.0.0.0 means this host.
    #[inline(always)]
    pub(super) fn route(&self, mut to: SocketAddrV4) -> SocketResult<SocketAddrV4> {
        if to.ip().is_unspecified() {
            to.set_ip(Ipv4Addr::LOCALHOST);
        }
        let ip = *to.ip();
        let has_route = ip.is_loopback() || ip.octets()[0] == NETWORK_BROADCAST.octets()[0];
        match self.kind() {
            SocketKind::Tcp if is_for_many(ip) || !has_route => {
                Err(SocketError::NetworkUnreachable)
            }
            SocketKind::Udp if is_broadcast(ip) && !self.settings.may_broadcast => {
                Err(SocketError::PermissionDenied)
            }
            SocketKind::Tcp | SocketKind::Udp => Ok(to),
        }
    }

    /// The source address of packets from the host `own` to `to`, unless the program has `chosen`
    /// another one.
    #[inline(always)]
    pub(super) fn source_for(
        &self,
        to: Ipv4Addr,
        chosen: Option<Ipv4Addr>,
        own: Ipv4Addr,
    ) -> SocketResult<Ipv4Addr> {
        let bound = *self.local.ip();
        let source = match (chosen, self.settings.multicast_source) {
            (Some(chosen), _) => chosen,
            _ if !bound.is_unspecified() && !is_for_many(bound) => bound,
            (_, Some(for_groups)) if to.is_multicast() => for_groups,
            _ if to == IPV6_LOOPBACK => IPV6_LOOPBACK,
            _ if to.is_loopback() => Ipv4Addr::LOCALHOST,
            _ => own,
        };
        if !is_local(source, own) || (source == IPV6_LOOPBACK) != (to == IPV6_LOOPBACK) {
            return Err(SocketError::NetworkUnreachable);
        }
        let can_use_loopback = || is_local(to, own) || to.is_multicast() || to.is_broadcast();
        if source.is_loopback() && !can_use_loopback() {
            return Err(SocketError::InvalidArgument);
        }
        Ok(source)
    }
}
