//! Names, addresses and ports.

use std::net::{Ipv4Addr, SocketAddrV4};

use super::{Socket, SocketError, SocketId, SocketKind, SocketResult, SocketState, Sockets};
use crate::network::{EPHEMERAL_PORT_COUNT, address_of, ephemeral_port, host_at};
use crate::util::id::NodeId;

const LOCALHOST: &str = "localhost";

impl Sockets {
    /// The address of `localhost`, of a host name such as `n2`, or of a text such as `10.0.0.2`.
    pub fn resolve(&self, name: &str) -> Option<Ipv4Addr> {
        let name = name.to_ascii_lowercase();
        if name == LOCALHOST {
            return Some(Ipv4Addr::LOCALHOST);
        }
        let Some(number) = name.strip_prefix('n') else { return name.parse().ok() };
        let index = number.parse::<u32>().ok()?.checked_sub(1)?;
        let host = ((index as usize) < self.hosts).then(|| NodeId::host(index))?;
        // Reject other spellings of the number, such as `n02`.
        (host.to_string() == name).then(|| address_of(host))
    }

    /// The name that belongs to an address.
    pub fn name_of(&self, address: Ipv4Addr) -> Option<String> {
        if address.is_loopback() {
            return Some(LOCALHOST.to_owned());
        }
        self.host_at(address).map(|host| host.to_string())
    }

    pub(super) fn host_at(&self, address: Ipv4Addr) -> Option<NodeId> {
        host_at(address, self.me, self.hosts)
    }

    /// Assigns an address of this host to a socket. Port 0 chooses a free port.
    ///
    /// TCP sockets behave as if `SO_REUSEADDR` were set: only a listener blocks its address.
    pub fn bind(&mut self, id: SocketId, mut address: SocketAddrV4) -> SocketResult {
        if !address.ip().is_unspecified() && self.host_at(*address.ip()) != Some(self.me) {
            return Err(SocketError::AddressNotAvailable);
        }
        let socket = self.socket(id);
        let kind = socket.kind();
        if socket.local.port() != 0 {
            return Err(SocketError::InvalidArgument);
        }
        if address.port() == 0 {
            address.set_port(self.free_port(kind)?);
        } else if self.is_taken(id, address) {
            return Err(SocketError::AddressInUse);
        }
        self.socket_mut(id).local = address;
        self.ports.entry((kind, address.port())).or_default().push(id);
        Ok(())
    }

    fn free_port(&mut self, kind: SocketKind) -> SocketResult<u16> {
        for _ in 0..EPHEMERAL_PORT_COUNT {
            let port = ephemeral_port(self.next_port);
            self.next_port = self.next_port.wrapping_add(1);
            if !self.ports.contains_key(&(kind, port)) {
                return Ok(port);
            }
        }
        Err(SocketError::AddressInUse)
    }

    pub(super) fn bind_if_unbound(&mut self, id: SocketId) -> SocketResult {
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

    /// Whether another socket prevents socket `id` from receiving at `address`.
    pub(super) fn is_taken(&self, id: SocketId, address: SocketAddrV4) -> bool {
        let socket = self.socket(id);
        self.receivers_at(socket.kind(), address).any(|other| {
            let other = self.socket(other);
            !(socket.shares_port && other.shares_port && other.local == address)
        })
    }

    /// The listeners or UDP sockets whose addresses overlap with `address`.
    pub(super) fn receivers_at(
        &self,
        kind: SocketKind,
        address: SocketAddrV4,
    ) -> impl Iterator<Item = SocketId> + Clone {
        let receives = move |Socket { local, state, .. }: &Socket| {
            let has_wildcard = local.ip().is_unspecified() || address.ip().is_unspecified();
            let overlaps = has_wildcard || local.ip() == address.ip();
            overlaps && matches!(state, SocketState::Listening(_) | SocketState::Udp(_))
        };
        let holders = self.ports.get(&(kind, address.port())).into_iter().flatten();
        holders.copied().filter(move |holder| receives(self.socket(*holder)))
    }

    /// Checks a destination. As on Linux, 0.0.0.0 means this host.
    pub(super) fn route(&self, mut destination: SocketAddrV4) -> SocketResult<SocketAddrV4> {
        if destination.ip().is_unspecified() {
            destination.set_ip(Ipv4Addr::LOCALHOST);
        }
        self.host_at(*destination.ip()).ok_or(SocketError::NetworkUnreachable)?;
        Ok(destination)
    }

    /// The source address of the socket's packets to `destination`. Binds the socket if needed.
    pub(super) fn source_for(
        &mut self,
        id: SocketId,
        destination: SocketAddrV4,
    ) -> SocketResult<SocketAddrV4> {
        self.bind_if_unbound(id).map_err(|_| SocketError::AddressNotAvailable)?;
        let mut source = self.socket(id).local;
        if source.ip().is_unspecified() {
            let is_loopback = destination.ip().is_loopback();
            source.set_ip(if is_loopback { Ipv4Addr::LOCALHOST } else { address_of(self.me) });
        }
        if source.ip().is_loopback() && self.host_at(*destination.ip()) != Some(self.me) {
            return Err(SocketError::InvalidArgument);
        }
        Ok(source)
    }
}

/// Selects one of the sockets that share a port, by the port of the sender.
pub(super) fn select_by_sender(
    mut sockets: impl Iterator<Item = SocketId> + Clone,
    sender: SocketAddrV4,
) -> Option<SocketId> {
    let index = usize::from(sender.port()).checked_rem(sockets.clone().count())?;
    sockets.nth(index)
}
