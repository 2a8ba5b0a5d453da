//! The rules by which sockets share a port, and the ports in `TIME_WAIT`.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Duration;

use crate::util::time::SimTime;
use crate::util::vec_map::VecMap;

/// Stands for `::1`, the only IPv6 address of a host. 0.0.0.0 does not cover it.
pub const IPV6_LOOPBACK: Ipv4Addr = Ipv4Addr::new(127, 6, 6, 1);

/// `TCP_TIMEWAIT_LEN`
const TIME_WAIT: Duration = Duration::from_secs(60);

/// The addresses at which a socket receives while it is bound to the wildcard address.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum IpVersions {
    /// All but [`IPV6_LOOPBACK`].
    #[default]
    V4,
    /// Only [`IPV6_LOOPBACK`].
    V6,
    /// All addresses.
    DualStack,
}

/// A socket's use of a port.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PortClaim {
    /// The address to which the socket is bound.
    pub address: SocketAddrV4,
    /// The meaning of the wildcard address.
    pub versions: IpVersions,
    /// `SO_REUSEADDR`, unless the socket listens.
    pub reuses_address: bool,
    /// `SO_REUSEPORT`
    pub shares_port: bool,
}

impl PortClaim {
    /// The claimed address in each version of IP.
    #[inline]
    pub fn addresses(self) -> impl Iterator<Item = SocketAddrV4> {
        let ipv6 = SocketAddrV4::new(IPV6_LOOPBACK, self.address.port());
        let both = match (self.address.ip().is_unspecified(), self.versions) {
            (false, _) | (true, IpVersions::V4) => [Some(self.address), None],
            (true, IpVersions::V6) => [None, Some(ipv6)],
            (true, IpVersions::DualStack) => [Some(self.address), Some(ipv6)],
        };
        both.into_iter().flatten()
    }

    /// Whether one of the claimed addresses is `address`, or its wildcard.
    #[inline]
    pub fn covers(self, address: SocketAddrV4) -> bool {
        let has_ip = match (self.address.ip().is_unspecified(), self.versions) {
            (false, _) => self.address.ip() == address.ip(),
            (true, IpVersions::V4) => *address.ip() != IPV6_LOOPBACK,
            (true, IpVersions::V6) => *address.ip() == IPV6_LOOPBACK,
            (true, IpVersions::DualStack) => true,
        };
        has_ip && self.address.port() == address.port()
    }

    /// Whether Linux refuses one of the claims while the other exists (socket(7)).
    pub fn conflicts_with(self, other: PortClaim) -> bool {
        let overlaps = other.addresses().any(|address| self.covers(address))
            || self.addresses().any(|address| other.covers(address));
        let both_reuse = self.reuses_address && other.reuses_address;
        let both_share = self.shares_port && other.shares_port;
        overlaps && !both_reuse && !both_share
    }
}

/// The most general address that covers `address`.
pub(crate) fn wildcard_for(address: SocketAddrV4) -> SocketAddrV4 {
    match *address.ip() {
        IPV6_LOOPBACK => address,
        _ => SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, address.port()),
    }
}

/// The claims of closed connections by port, each with its end. They outlast their process.
#[derive(Clone, Debug, Default)]
pub struct TimeWait(BTreeMap<u16, VecMap<PortClaim, SimTime>>);

impl TimeWait {
    /// Adds the claim of a connection that closes at `now`.
    pub fn insert(&mut self, claim: PortClaim, now: SimTime) {
        let claims = self.0.entry(claim.address.port()).or_default();
        claims.insert(claim, now.saturating_add(TIME_WAIT));
    }

    /// Whether `claim` conflicts with a claim that has not ended.
    pub fn blocks(&self, claim: PortClaim, now: SimTime) -> bool {
        let Some(claims) = self.0.get(&claim.address.port()) else { return false };
        claims.iter().any(|(other, end)| now < *end && claim.conflicts_with(*other))
    }
}
