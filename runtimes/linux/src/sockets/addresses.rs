//! The bytes of socket addresses.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::ops::Deref;

use serde::{Deserialize, Serialize};

use super::fail;
use crate::errno::CallResult;
use crate::memory::{CallerMemory, field_at, length_of};

const FAMILY_BYTES: usize = size_of::<libc::sa_family_t>();

/// A `sockaddr`, as a program has passed it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RawAddress {
    bytes: Vec<u8>,
    /// The file that the path of a Unix socket names. The runtime looks it up.
    pub inode: Option<u64>,
}

impl RawAddress {
    /// Reads the address of a call.
    pub fn read(memory: &dyn CallerMemory, pointer: u64, length: i32) -> CallResult<RawAddress> {
        let length = length_of(length)?;
        if length > size_of::<libc::sockaddr_storage>() {
            return fail(libc::EINVAL);
        }
        Ok(RawAddress { bytes: memory.read_bytes(pointer, length)?, inode: None })
    }

    pub(super) fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    pub(super) fn family(&self) -> CallResult<i32> {
        family_of(&self.bytes)
    }

    /// Reads a `sockaddr_in` or a `sockaddr_in6`.
    pub fn inet(&self) -> CallResult<SocketAddr> {
        parse_inet(&self.bytes)
    }

    /// The address, if it belongs to a machine outside the simulated network.
    pub(super) fn outside(&self) -> Option<SocketAddr> {
        self.inet().ok().filter(|address| match address.ip().to_canonical() {
            ip if ip.is_loopback() || ip.is_unspecified() || ip.is_multicast() => false,
            IpAddr::V4(ip) => ip.octets()[0] != 10 && !ip.is_broadcast() && !ip.is_link_local(),
            // A host has no route for IPv6, like many real ones.
            IpAddr::V6(_) => false,
        })
    }

    /// The name in a `sockaddr_un`: a path, a zero and an abstract name, or nothing.
    pub fn unix_name(&self) -> CallResult<&[u8]> {
        if self.family()? != libc::AF_UNIX || self.bytes.len() > size_of::<libc::sockaddr_un>() {
            return fail(libc::EINVAL);
        }
        let name = &self.bytes[FAMILY_BYTES..];
        Ok(match name.iter().position(|byte| *byte == 0) {
            None | Some(0) => name,
            Some(end) => &name[..end],
        })
    }

    /// The path of a Unix socket.
    pub fn path(&self) -> Option<&[u8]> {
        self.unix_name().ok().filter(|name| is_path(name))
    }
}

#[inline]
fn family_of(address: &[u8]) -> CallResult<i32> {
    Ok(u16::from_ne_bytes(field_at(address, 0)?).into())
}

#[inline(always)]
pub(super) fn parse_inet(address: &[u8]) -> CallResult<SocketAddr> {
    let ip = match family_of(address)? {
        _ if address.len() < size_of::<libc::sockaddr_in>() => return fail(libc::EINVAL),
        // Old programs leave the family of an IPv4 address unset.
        libc::AF_INET | libc::AF_UNSPEC => Ipv4Addr::from(field_at::<4>(address, 4)?).into(),
        libc::AF_INET6 => Ipv6Addr::from(field_at::<16>(address, 8)?).into(),
        _ => return fail(libc::EAFNOSUPPORT),
    };
    Ok(SocketAddr::new(ip, u16::from_be_bytes(field_at(address, FAMILY_BYTES)?)))
}

fn is_path(name: &[u8]) -> bool {
    name.first().is_some_and(|byte| *byte != 0)
}

/// An abstract name for a Unix socket that has not chosen one, without the leading zero (unix(7)).
pub fn automatic_name(number: u32) -> String {
    format!("{number:05x}")
}

pub(super) fn family_bytes(family: i32) -> [u8; FAMILY_BYTES] {
    (family as libc::sa_family_t).to_ne_bytes()
}

pub(super) fn encode_unix(name: &[u8]) -> Vec<u8> {
    let end: &[u8] = if is_path(name) { &[0] } else { &[] };
    [&family_bytes(libc::AF_UNIX), name, end].concat()
}

/// The bytes of a `sockaddr_in` or a `sockaddr_in6`.
#[derive(Clone, Copy, Debug)]
pub struct InetAddress {
    bytes: [u8; size_of::<libc::sockaddr_in6>()],
    len: usize,
}

impl From<SocketAddr> for InetAddress {
    #[inline(always)]
    fn from(address: SocketAddr) -> InetAddress {
        let mut bytes = [0; size_of::<libc::sockaddr_in6>()];
        let (family, len) = match address.ip() {
            IpAddr::V4(ip) => {
                bytes[4..8].copy_from_slice(&ip.octets());
                (libc::AF_INET, size_of::<libc::sockaddr_in>())
            }
            IpAddr::V6(ip) => {
                bytes[8..24].copy_from_slice(&ip.octets());
                (libc::AF_INET6, size_of::<libc::sockaddr_in6>())
            }
        };
        bytes[..FAMILY_BYTES].copy_from_slice(&family_bytes(family));
        bytes[FAMILY_BYTES..4].copy_from_slice(&address.port().to_be_bytes());
        InetAddress { bytes, len }
    }
}

impl Deref for InetAddress {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        &self.bytes[..self.len]
    }
}

/// Fills a buffer whose size is at `size_pointer`, and replaces that size by the address's length.
#[inline]
pub(super) fn store_address(
    memory: &(impl CallerMemory + ?Sized),
    pointer: u64,
    size_pointer: u64,
    address: &[u8],
) -> CallResult {
    let room = length_of(memory.read_int(size_pointer)?)?;
    memory.write_bytes(pointer, &address[..address.len().min(room)])?;
    memory.write_bytes(size_pointer, &(address.len() as u32).to_ne_bytes())
}
