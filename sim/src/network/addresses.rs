//! The IP addresses of hosts: `n1` is 10.0.0.1, `n2` is 10.0.0.2, and `n256` is 10.0.1.0.

use std::net::Ipv4Addr;
use std::ops::RangeInclusive;

use crate::util::id::NodeId;

const FIRST_ADDRESS: u32 = Ipv4Addr::new(10, 0, 0, 1).to_bits();

/// The ports that Linux assigns to sockets that have not chosen one.
const EPHEMERAL_PORTS: RangeInclusive<u16> = 32_768..=60_999;

/// The number of ephemeral ports.
pub(crate) const EPHEMERAL_PORT_COUNT: u32 =
    (*EPHEMERAL_PORTS.end() - *EPHEMERAL_PORTS.start()) as u32 + 1;

/// The IP address of a host.
pub fn address_of(host: NodeId) -> Ipv4Addr {
    Ipv4Addr::from_bits(FIRST_ADDRESS + host.index() as u32)
}

/// The host with this address, in a run of `hosts` hosts. Loopback addresses belong to `me`.
pub(crate) fn host_at(address: Ipv4Addr, me: NodeId, hosts: usize) -> Option<NodeId> {
    if address.is_loopback() {
        return Some(me);
    }
    let index = address.to_bits().checked_sub(FIRST_ADDRESS)?;
    ((index as usize) < hosts).then(|| NodeId::host(index))
}

/// The ephemeral port with this sequence number. The sequence wraps around.
pub(crate) fn ephemeral_port(number: u32) -> u16 {
    EPHEMERAL_PORTS.start() + (number % EPHEMERAL_PORT_COUNT) as u16
}
