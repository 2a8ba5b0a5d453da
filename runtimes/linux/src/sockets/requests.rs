//! The messages between the two halves of a call.

use libc::{IPPROTO_TCP, IPPROTO_UDP, SOCK_DGRAM, SOCK_RAW, SOCK_SEQPACKET, SOCK_STREAM};
use seedbed_sim::codec;
use serde::{Deserialize, Serialize};

use super::{ControlMessage, RawAddress, fail, not_simulated};
use crate::errno::CallResult;
use crate::polling::WRITABLE;

/// The flags of a new descriptor.
pub const DESCRIPTOR_FLAGS: i32 = libc::SOCK_NONBLOCK | libc::SOCK_CLOEXEC;

/// Names a socket of one program. Older sockets sort first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SocketHandle(pub u64);

/// The address families of the simulated kernel.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[repr(i32)]
pub enum Domain {
    /// `AF_UNIX`
    Unix = libc::AF_UNIX,
    /// `AF_INET`
    Ipv4 = libc::AF_INET,
    /// `AF_INET6`
    Ipv6 = libc::AF_INET6,
    /// `AF_NETLINK`, with `NETLINK_ROUTE`.
    Netlink = libc::AF_NETLINK,
}

/// The arguments of `socket`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SocketType {
    /// The address family.
    pub domain: Domain,
    /// A value such as `SOCK_STREAM`.
    pub kind: i32,
}

impl SocketType {
    /// Checks the arguments, as a kernel without optional protocols does for an ordinary user.
    pub fn parse(family: i32, kind: i32, protocol: i32) -> CallResult<SocketType> {
        /// `SOCK_MAX`
        const KINDS: i32 = 11;
        let mut kind = kind & !DESCRIPTOR_FLAGS;
        let domain = match family {
            _ if !(0..KINDS).contains(&kind) => return fail(libc::EINVAL),
            libc::AF_UNIX => Domain::Unix,
            libc::AF_INET => Domain::Ipv4,
            libc::AF_INET6 => Domain::Ipv6,
            libc::AF_NETLINK => Domain::Netlink,
            libc::AF_PACKET => return fail(libc::EPERM),
            _ => return fail(libc::EAFNOSUPPORT),
        };
        match (domain, kind, protocol) {
            (Domain::Unix, SOCK_RAW, 0 | libc::PF_UNIX) => kind = SOCK_DGRAM,
            (Domain::Unix, SOCK_STREAM | SOCK_DGRAM | SOCK_SEQPACKET, 0 | libc::PF_UNIX)
            | (Domain::Netlink, SOCK_RAW | SOCK_DGRAM, libc::NETLINK_ROUTE)
            | (Domain::Ipv4 | Domain::Ipv6, SOCK_STREAM, 0 | IPPROTO_TCP)
            | (Domain::Ipv4 | Domain::Ipv6, SOCK_DGRAM, 0 | IPPROTO_UDP) => {}
            (Domain::Netlink, _, libc::NETLINK_GENERIC | libc::NETLINK_KOBJECT_UEVENT) => {
                return not_simulated(format!("the netlink protocol {protocol}"));
            }
            (Domain::Ipv4 | Domain::Ipv6, SOCK_RAW, 1..) => return fail(libc::EPERM),
            (Domain::Ipv4, SOCK_DGRAM, libc::IPPROTO_ICMP)
            | (Domain::Ipv6, SOCK_DGRAM, libc::IPPROTO_ICMPV6) => return fail(libc::EACCES),
            (_, SOCK_STREAM | SOCK_DGRAM | SOCK_RAW, _) => return fail(libc::EPROTONOSUPPORT),
            _ => return fail(libc::ESOCKTNOSUPPORT),
        }
        Ok(SocketType { domain, kind })
    }

    #[inline]
    pub(super) fn is_stream(self) -> bool {
        self.kind == SOCK_STREAM
    }

    #[inline]
    pub(super) fn is_inet(self) -> bool {
        matches!(self.domain, Domain::Ipv4 | Domain::Ipv6)
    }

    #[inline]
    pub(super) fn is_tcp(self) -> bool {
        self.is_inet() && self.is_stream()
    }

    #[inline]
    pub(super) fn is_udp(self) -> bool {
        self.is_inet() && !self.is_stream()
    }
}

/// The state of a socket on which waits depend.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct SocketStatus {
    /// The socket.
    pub handle: SocketHandle,
    /// Its domain and its kind.
    pub socket_type: SocketType,
    /// The events of `poll`.
    pub events: i32,
    /// `SO_RCVTIMEO`
    pub receive_timeout_ns: Option<u64>,
    /// `SO_SNDTIMEO`
    pub send_timeout_ns: Option<u64>,
}

impl SocketStatus {
    /// Whether the events alone show that a request fails with `EAGAIN`. `is_retry` says that it
    /// has failed in this way before.
    pub fn must_wait(&self, request: &Request, is_retry: bool) -> bool {
        // Without any event, the socket may be a listener or a connection.
        let is_unchanged = is_retry && self.events == 0;
        match request {
            _ if !self.socket_type.is_tcp() => false,
            Request::Receive(_) => is_unchanged || self.events == WRITABLE,
            Request::Accept => is_unchanged,
            _ => false,
        }
    }
}

/// One operation on a socket. It fails with `EAGAIN` where a call would block.
#[derive(Debug, Serialize, Deserialize)]
pub enum Request {
    /// `bind`
    Bind(RawAddress),
    /// `connect`. TCP gives `EINPROGRESS`, then `EALREADY`, and then the result.
    Connect(RawAddress),
    /// `listen`, with the backlog.
    Listen(usize),
    /// Returns the new socket, and the address of its peer.
    Accept,
    /// `shutdown`, with its argument.
    Shutdown(i32),
    /// `getsockname`
    LocalAddress,
    /// `getpeername`
    PeerAddress,
    /// `setsockopt`, with the level and the name, and the value.
    SetOption([i32; 2], Vec<u8>),
    /// `getsockopt`, with the level and the name.
    GetOption([i32; 2]),
    /// Returns the number of bytes that the socket has taken.
    Send(Outgoing),
    /// Returns a part of a stream, or one whole message.
    Receive(Incoming),
    /// `FIONREAD`
    CountUnread,
}

/// A message, or a part of a stream.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Outgoing {
    /// The data.
    #[serde(with = "codec::bytes")]
    pub bytes: Vec<u8>,
    /// The destination, if the call names one.
    pub to: Option<RawAddress>,
    /// The control messages.
    pub controls: Vec<ControlMessage>,
}

/// The room and the flags of a call that receives.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Incoming {
    pub(super) room: usize,
    pub(super) control_room: usize,
    pub(super) peeks: bool,
    pub(super) reads_errors: bool,
}

/// The result of a [`Request`]. The fields that do not apply are empty.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Reply {
    /// A number of bytes.
    pub count: usize,
    #[serde(with = "codec::bytes")]
    pub(super) bytes: Vec<u8>,
    #[serde(with = "codec::bytes")]
    pub(super) address: Vec<u8>,
    pub(super) controls: Vec<ControlMessage>,
    /// The flags of a received message.
    pub(super) flags: i32,
    pub(super) accepted: Option<SocketStatus>,
}
