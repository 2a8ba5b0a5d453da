//! TCP and UDP sockets, and host names. The kernel's [`Sockets`] has all their logic.
//!
//! [`Sockets`]: seedbed_sim::sockets::Sockets

use std::net::{IpAddr, Ipv4Addr, Shutdown, SocketAddrV4};

use libc::{MSG_DONTWAIT, MSG_PEEK, sockaddr_in};
use seedbed_sim::sockets::{Readiness, SocketError, SocketId, SocketKind, address_of};

use super::descriptors::{Direction, blocking, gather, scatter, write_fully};
use super::io::{DescriptionId, Io, Object};
use super::socket_options::{self, SocketOptions};
use super::{CallResult, Errno, not_simulated};
use crate::linux::native::memory::{MessageHeader, Word};
use crate::linux::process::Process;
use crate::linux::thread::Thread;

pub(super) fn dispatch(
    thread: &'static Thread,
    number: i64,
    all: &[Word; 6],
) -> Option<CallResult> {
    let [first, mut second, third, fourth, fifth, sixth] = *all;
    let (process, fd) = (thread.process, first.int());
    Some(match number {
        libc::SYS_recvfrom => second.bytes_mut(third.size()).and_then(|buffer| {
            let (count, from) = receive(thread, fd, buffer, fourth.int())?;
            write_address(from, fifth, sixth)?;
            Ok(count)
        }),
        libc::SYS_sendto => second
            .bytes(third.size())
            .and_then(|bytes| send(thread, fd, bytes, fourth.int(), fifth)),
        libc::SYS_recvmsg => receive_message(thread, fd, second, third.int()),
        libc::SYS_sendmsg => send_message(thread, fd, second, third.int()),
        libc::SYS_socket => open(process, first.int(), second.int()),
        libc::SYS_connect => connect(thread, fd, second),
        libc::SYS_accept => accept(thread, fd, second, third, 0),
        libc::SYS_accept4 => accept(thread, fd, second, third, fourth.int()),
        libc::SYS_bind => claim_port(process, fd, |io, socket| {
            Ok(io.sockets.bind(socket, read_address(second)?)?)
        }),
        libc::SYS_listen => claim_port(process, fd, |io, socket| {
            // Linux replaces a negative or larger backlog by `net.core.somaxconn`.
            let backlog = (second.int() as u32).min(libc::SOMAXCONN as u32);
            Ok(io.sockets.listen(socket, backlog as usize)?)
        }),
        libc::SYS_getsockname => with_socket(process, fd, |io, socket| {
            write_address(Some(io.sockets.local_address(socket)), second, third)
        }),
        libc::SYS_getpeername => with_socket(process, fd, |io, socket| {
            write_address(Some(io.sockets.peer_address(socket)?), second, third)
        }),
        libc::SYS_shutdown => shut_down(process, fd, second.int()),
        libc::SYS_setsockopt => socket_options::set(process, *all),
        libc::SYS_getsockopt => socket_options::get(process, *all),
        _ => return None,
    })
}

impl From<SocketError> for Errno {
    fn from(error: SocketError) -> Errno {
        Errno(errno_of(error))
    }
}

pub(super) fn errno_of(error: SocketError) -> i32 {
    match error {
        SocketError::WouldBlock => libc::EAGAIN,
        SocketError::AddressInUse => libc::EADDRINUSE,
        SocketError::AddressNotAvailable => libc::EADDRNOTAVAIL,
        SocketError::NetworkUnreachable => libc::ENETUNREACH,
        SocketError::AlreadyConnecting => libc::EALREADY,
        SocketError::AlreadyConnected => libc::EISCONN,
        SocketError::NotConnected => libc::ENOTCONN,
        SocketError::ConnectionRefused => libc::ECONNREFUSED,
        SocketError::ConnectionReset => libc::ECONNRESET,
        SocketError::ConnectionAborted => libc::ECONNABORTED,
        SocketError::TimedOut => libc::ETIMEDOUT,
        SocketError::BrokenPipe => libc::EPIPE,
        SocketError::InvalidArgument => libc::EINVAL,
        SocketError::MessageTooLong => libc::EMSGSIZE,
        SocketError::DestinationRequired => libc::EDESTADDRREQ,
        SocketError::Unsupported => libc::EOPNOTSUPP,
    }
}

impl Io {
    pub(super) fn socket(
        &mut self,
        id: DescriptionId,
    ) -> CallResult<(SocketId, &mut SocketOptions)> {
        match self.object(id)? {
            Object::Socket(socket, options) => Ok((*socket, options)),
            Object::Pipe(_) => not_simulated("an address or an option of a socket pair"),
            _ => Err(Errno(libc::ENOTSOCK)),
        }
    }
}

/// Runs a call that returns 0 and never blocks.
fn with_socket(
    process: &Process,
    fd: i32,
    call: impl FnOnce(&mut Io, SocketId) -> CallResult<()>,
) -> CallResult {
    let id = process.find(fd)?;
    let mut io = process.io.borrow_mut();
    let (socket, _) = io.socket(id)?;
    call(&mut io, socket).map(|()| 0)
}

/// Runs `bind` or `listen`.
fn claim_port(
    process: &Process,
    fd: i32,
    call: impl FnOnce(&mut Io, SocketId) -> CallResult<()>,
) -> CallResult {
    let result = with_socket(process, fd, call);
    if result == Err(Errno(libc::EADDRINUSE)) {
        let id = process.find(fd)?;
        let shares_port = process.io.borrow_mut().socket(id)?.1.shares_port();
        // Linux may allow this, for example if only one of the addresses is a wildcard.
        if shares_port {
            not_simulated("`SO_REUSEPORT` on a port whose owner has another address or lacks it");
        }
    }
    result
}

fn read_address(argument: Word) -> CallResult<SocketAddrV4> {
    if i32::from(argument.read::<u16>()?) != libc::AF_INET {
        return Err(Errno(libc::EAFNOSUPPORT));
    }
    let address: sockaddr_in = argument.read()?;
    let ip = Ipv4Addr::from_bits(u32::from_be(address.sin_addr.s_addr));
    Ok(SocketAddrV4::new(ip, u16::from_be(address.sin_port)))
}

/// A program that needs a real machine would fail here for a reason that is not its own.
fn read_destination(argument: Word) -> CallResult<SocketAddrV4> {
    let address = read_address(argument)?;
    let ip = address.ip();
    let is_simulated = ip.is_loopback() || ip.is_unspecified() || ip.octets()[0] == 10;
    if is_simulated { Ok(address) } else { not_simulated(&format!("the address {address}")) }
}

pub(crate) fn encode_address(address: SocketAddrV4) -> sockaddr_in {
    sockaddr_in {
        sin_family: libc::AF_INET as u16,
        sin_port: address.port().to_be(),
        sin_addr: libc::in_addr { s_addr: address.ip().to_bits().to_be() },
        sin_zero: [0; 8],
    }
}

/// Writes an address if its buffer has room, and returns the length of the address.
fn store_address(address: Option<SocketAddrV4>, out: Word, room: u32) -> u32 {
    let len = size_of::<sockaddr_in>() as u32;
    let Some(address) = address else { return 0 };
    if room >= len {
        out.write_optional(encode_address(address));
    }
    len
}

fn write_address(address: Option<SocketAddrV4>, out: Word, len: Word) -> CallResult<()> {
    if out.is_null() { Ok(()) } else { len.write(store_address(address, out, len.read()?)) }
}

fn open(process: &'static Process, family: i32, kind: i32) -> CallResult {
    match family {
        libc::AF_INET => {}
        libc::AF_INET6 => not_simulated("an IPv6 socket"),
        libc::AF_UNIX => not_simulated("a Unix socket"),
        libc::AF_NETLINK => not_simulated("a netlink socket"),
        _ => not_simulated(&format!("a socket of family {family}")),
    }
    let protocol = match kind & !(libc::SOCK_NONBLOCK | libc::SOCK_CLOEXEC) {
        libc::SOCK_STREAM => SocketKind::Tcp,
        libc::SOCK_DGRAM => SocketKind::Udp,
        _ => not_simulated("a raw socket"),
    };
    let socket = process.io.borrow_mut().sockets.open(protocol);
    let object = Object::Socket(socket, SocketOptions::new(protocol));
    Ok(process.open(object, kind & libc::SOCK_NONBLOCK != 0).descriptor())
}

fn connect(thread: &Thread, fd: i32, address: Word) -> CallResult {
    let (id, address) = (thread.process.find(fd)?, read_destination(address)?);
    with_socket(thread.process, fd, |io, socket| Ok(io.sockets.connect(socket, address)?))?;
    let result = blocking(thread, id, Some(Direction::Send), |io| {
        let (socket, _) = io.socket(id)?;
        if !io.sockets.readiness(socket).contains(Readiness::WRITABLE) {
            return Err(Errno(libc::EAGAIN));
        }
        io.sockets.take_error(socket).map_or(Ok(0), |error| Err(error.into()))
    });
    if result == Err(Errno(libc::EAGAIN)) { Err(Errno(libc::EINPROGRESS)) } else { result }
}

fn accept(thread: &Thread, fd: i32, out: Word, len: Word, flags: i32) -> CallResult {
    let (process, id) = (thread.process, thread.process.find(fd)?);
    let (socket, options) = blocking(thread, id, Some(Direction::Receive), |io| {
        let (listener, _) = io.socket(id)?;
        Ok((io.sockets.accept(listener)?, io.socket(id)?.1.clone()))
    })?;
    // A connection that was reset in the backlog has no peer, but the caller needs an address.
    let peer = process.io.borrow().sockets.peer_address(socket);
    write_address(Some(peer.unwrap_or(SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0))), out, len)?;
    Ok(process.open(Object::Socket(socket, options), flags & libc::SOCK_NONBLOCK != 0).descriptor())
}

fn shut_down(process: &Process, fd: i32, how: i32) -> CallResult {
    let how = match how {
        libc::SHUT_RD => Shutdown::Read,
        libc::SHUT_WR => Shutdown::Write,
        libc::SHUT_RDWR => Shutdown::Both,
        _ => return Err(Errno(libc::EINVAL)),
    };
    let id = process.find(fd)?;
    let mut io = process.io.borrow_mut();
    match *io.object(id)? {
        Object::Socket(socket, _) => Ok(io.sockets.shutdown(socket, how).map(|()| 0)?),
        _ => io.shut_down_pipe(id, how),
    }
}

fn check_flags(flags: i32, supported: i32) -> CallResult<()> {
    match flags & !(supported | MSG_DONTWAIT | libc::MSG_NOSIGNAL) {
        0 => Ok(()),
        other => not_simulated(&format!("the flags {other:#x} of `send` or `recv`")),
    }
}

/// Returns the number of bytes, and the sender of a datagram.
fn receive(
    thread: &Thread,
    fd: i32,
    buffer: &mut [u8],
    flags: i32,
) -> CallResult<(usize, Option<SocketAddrV4>)> {
    check_flags(flags, MSG_PEEK | libc::MSG_CMSG_CLOEXEC)?;
    let id = thread.process.find(fd)?;
    let direction = (flags & MSG_DONTWAIT == 0).then_some(Direction::Receive);
    blocking(thread, id, direction, |io| {
        if flags & MSG_PEEK == 0 && matches!(io.object(id)?, Object::Pipe(_)) {
            return Ok((io.read_pipe(id, buffer)?, None));
        }
        let (socket, options) = io.socket(id)?;
        let is_datagram = options.protocol == SocketKind::Udp;
        let (count, from) = match flags & MSG_PEEK {
            0 => io.sockets.receive_from(socket, buffer)?,
            _ => io.sockets.peek_from(socket, buffer)?,
        };
        Ok((count, is_datagram.then_some(from)))
    })
}

fn send(thread: &Thread, fd: i32, bytes: &[u8], flags: i32, to: Word) -> CallResult {
    check_flags(flags, libc::MSG_MORE)?;
    let id = thread.process.find(fd)?;
    let to = if to.is_null() { None } else { Some(read_destination(to)?) };
    let direction = (flags & MSG_DONTWAIT == 0).then_some(Direction::Send);
    write_fully(thread, id, direction, bytes, |io, bytes| match (&*io.object(id)?, to) {
        (&Object::Socket(socket, _), Some(to)) => Ok(io.sockets.send_to(socket, bytes, to)?),
        (&Object::Socket(socket, _), None) => Ok(io.sockets.write(socket, bytes)?),
        _ => io.write_pipe(id, bytes),
    })
}

fn receive_message(thread: &Thread, fd: i32, header: Word, flags: i32) -> CallResult {
    let mut message: MessageHeader = header.read()?;
    let count = scatter(message.parts, message.part_count, |buffer| {
        let (count, from) = receive(thread, fd, buffer, flags)?;
        message.address_len = store_address(from, message.address, message.address_len);
        Ok(count)
    })?;
    message.control_len = 0;
    message.flags = 0;
    header.write(message)?;
    Ok(count)
}

fn send_message(thread: &Thread, fd: i32, header: Word, flags: i32) -> CallResult {
    let message: MessageHeader = header.read()?;
    if message.control_len > 0 {
        not_simulated("control messages of `sendmsg`");
    }
    let to = if message.address_len == 0 { Word::NULL } else { message.address };
    send(thread, fd, &gather(message.parts, message.part_count)?, flags, to)
}

/// The addresses of a host such as `n2`, or of all members that have a role. Empty for any other
/// name without a dot.
pub(crate) fn resolve(thread: &Thread, name: &str) -> Vec<Ipv4Addr> {
    let process = thread.process;
    if let Some(address) = process.io.borrow().sockets.resolve(name) {
        return vec![address];
    }
    if name.contains('.') || name.parse::<IpAddr>().is_ok() {
        not_simulated(&format!("the host name `{name}`"));
    }
    let members = process.roles.iter().filter(|(_, role)| role.eq_ignore_ascii_case(name));
    members.map(|(host, _)| address_of(*host)).collect()
}
