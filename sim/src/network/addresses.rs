//! The IP addresses of hosts: `n1` is 10.0.0.1, `n2` is 10.0.0.2, and `n256` is 10.0.1.0.
//! A host that gets a new address takes the first one that no host has ever had.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::ops::RangeInclusive;

use crate::util::id::NodeId;
use crate::util::vec_map::VecMap;

const FIRST_ADDRESS: u32 = Ipv4Addr::new(10, 0, 0, 1).to_bits();

/// The ports that Linux assigns to sockets that have not chosen one.
const EPHEMERAL_PORTS: RangeInclusive<u16> = 32_768..=60_999;

/// The number of ephemeral ports.
pub const EPHEMERAL_PORT_COUNT: u32 =
    (*EPHEMERAL_PORTS.end() - *EPHEMERAL_PORTS.start()) as u32 + 1;

/// The address of the name server on each host. Docker has the same, and many configurations of
/// nginx name it.
pub const NAME_SERVER: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(127, 0, 0, 11), 53);

/// The broadcast address of 10.0.0.0/8, the network of all hosts.
pub const NETWORK_BROADCAST: Ipv4Addr = Ipv4Addr::new(10, 255, 255, 255);

const LOOPBACK_BROADCAST: Ipv4Addr = Ipv4Addr::new(127, 255, 255, 255);

/// Whether this is one of the three broadcast addresses.
#[inline]
pub fn is_broadcast(address: Ipv4Addr) -> bool {
    [Ipv4Addr::BROADCAST, NETWORK_BROADCAST, LOOPBACK_BROADCAST].contains(&address)
}

/// Whether this is a broadcast or multicast address.
#[inline]
pub fn is_for_many(address: Ipv4Addr) -> bool {
    address.is_multicast() || is_broadcast(address)
}

/// The IP address with which a host begins.
#[inline]
pub fn address_of(host: NodeId) -> Ipv4Addr {
    Ipv4Addr::from_bits(FIRST_ADDRESS + host.index() as u32)
}

/// The current address of each host.
#[derive(Debug)]
pub(crate) struct AddressTable {
    hosts: usize,
    /// The hosts that no longer have their first address.
    changed: VecMap<NodeId, Ipv4Addr>,
    /// The host that got each further address, in order.
    recipients: Vec<NodeId>,
}

impl AddressTable {
    pub(crate) fn new(hosts: usize) -> AddressTable {
        AddressTable { hosts, changed: VecMap::new(), recipients: Vec::new() }
    }

    #[inline]
    pub(crate) fn address_of(&self, host: NodeId) -> Ipv4Addr {
        self.changed.get(&host).copied().unwrap_or_else(|| address_of(host))
    }

    /// The host with this address. Loopback addresses belong to `me`.
    #[inline]
    pub(crate) fn host_at(&self, address: Ipv4Addr, me: NodeId) -> Option<NodeId> {
        if address.is_loopback() {
            return Some(me);
        }
        let index = address.to_bits().checked_sub(FIRST_ADDRESS)?;
        let host = match (index as usize).checked_sub(self.hosts) {
            None => NodeId::host(index),
            Some(further) => *self.recipients.get(further)?,
        };
        (self.address_of(host) == address).then_some(host)
    }

    /// Gives a host a new address, and returns it.
    pub(crate) fn renew(&mut self, host: NodeId) -> Ipv4Addr {
        let used = self.hosts + self.recipients.len();
        let address = Ipv4Addr::from_bits(FIRST_ADDRESS + used as u32);
        self.recipients.push(host);
        self.changed.insert(host, address);
        address
    }
}

/// The ephemeral port with this sequence number. The sequence wraps around.
#[inline]
pub fn ephemeral_port(number: u32) -> u16 {
    EPHEMERAL_PORTS.start() + (number % EPHEMERAL_PORT_COUNT) as u16
}
