//! Sequences of calls on a few sockets of one kind. No call blocks, and no buffer fills up.

use std::os::fd::BorrowedFd;
use std::path::Path;
use std::time::Duration;
use std::{io, mem, ptr, thread};

use libc::*;
use nix::errno::Errno;
use nix::sys::socket::{
    self as safe, SockaddrIn, SockaddrLike, SockaddrStorage, UnixAddr, sockopt,
};
use proptest::prelude::*;
use proptest::sample::select;
use serde::{Deserialize, Serialize};

use super::{checked, compare, describe_bytes, replace, some_of};
use crate::harness::{Runtime, Transcript};

verdict_subjects![tcp, udp, unix_streams, unix_datagrams];

const SLOTS: usize = 4;
/// The packets of a call have arrived after this time.
const PAUSE: Duration = Duration::from_millis(2);
/// No server listens on the port of the obsolete `tcpmux`.
const CLOSED_PORT: u16 = 1;

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct SocketKind {
    domain: i32,
    style: i32,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
enum SocketCall {
    /// Closes the socket, and creates another.
    Renew,
    Bind,
    Listen,
    Connect {
        to: usize,
    },
    Accept {
        into: usize,
    },
    Send {
        byte: u8,
        length: usize,
        to: Option<usize>,
    },
    Receive {
        length: usize,
        flags: i32,
    },
    Shutdown {
        how: i32,
    },
    /// Sets `SO_LINGER` to 0 seconds.
    ResetOnClose,
    Poll,
    TakeError,
    CountUnread,
    HasPeer,
}

fn tcp(runtime: Runtime) {
    check(runtime, SocketKind { domain: AF_INET, style: SOCK_STREAM });
}

fn udp(runtime: Runtime) {
    check(runtime, SocketKind { domain: AF_INET, style: SOCK_DGRAM });
}

fn unix_streams(runtime: Runtime) {
    check(runtime, SocketKind { domain: AF_UNIX, style: SOCK_STREAM });
}

fn unix_datagrams(runtime: Runtime) {
    check(runtime, SocketKind { domain: AF_UNIX, style: SOCK_DGRAM });
}

fn check(runtime: Runtime, kind: SocketKind) {
    use SocketCall::*;
    let lengths = || select(vec![1, 5, 300, 0]);
    let targets = || prop_oneof![Just(0), 0..SLOTS];
    let calls = prop_oneof![
        6 => select(vec![Poll, Poll, Poll, TakeError, CountUnread, HasPeer]),
        3 => select(vec![Renew, Renew, Bind, Listen, ResetOnClose]),
        2 => targets().prop_map(|to| Connect { to }),
        2 => (1..SLOTS).prop_map(|into| Accept { into }),
        5 => (1..=u8::MAX, lengths(), prop::option::of(targets())).prop_map(
            move |(byte, length, to)| {
                Send { byte, length, to: to.filter(|_| kind.style == SOCK_DGRAM) }
            }
        ),
        5 => (lengths(), some_of(&[MSG_PEEK, MSG_DONTWAIT], 1))
            .prop_map(|(length, flags)| Receive { length, flags }),
        1 => (SHUT_RD..=SHUT_RDWR).prop_map(|how| Shutdown { how }),
    ];
    compare(runtime, (Just(kind), prop::collection::vec((0..SLOTS, calls), 1..60)), interpret);
}

fn interpret(log: &mut Transcript, _: &Path) -> io::Result<()> {
    use SocketCall::*;
    let (kind, calls): (SocketKind, Vec<(usize, SocketCall)>) = serde_json::from_str(&log.input)?;
    let mut sockets =
        SocketSlots { kind, slots: [-1; SLOTS], paths_used: 0, is_write_shut: [false; SLOTS] };
    for slot in 0..SLOTS {
        sockets.execute(slot, Renew)?;
    }
    // Random calls alone would rarely establish a connection.
    let opening = [(0, Bind), (0, Listen), (1, Connect { to: 0 }), (0, Accept { into: 2 })];
    for (slot, call) in opening.into_iter().chain(calls) {
        log.text(format!("{slot}: {call:?} = {:?}", sockets.portable_result(slot, call)));
        thread::sleep(PAUSE);
    }
    Ok(())
}

struct SocketSlots {
    kind: SocketKind,
    slots: [i32; SLOTS],
    paths_used: u32,
    is_write_shut: [bool; SLOTS],
}

impl SocketSlots {
    /// The address of a socket. If it has none, this is an address without a socket.
    fn address_of(&self, slot: usize) -> nix::Result<Box<dyn SockaddrLike>> {
        if self.kind.domain == AF_UNIX {
            let address: UnixAddr = safe::getsockname(self.slots[slot])?;
            return Ok(Box::new(UnixAddr::new(address.path().unwrap_or(Path::new("missing")))?));
        }
        let port = safe::getsockname::<SockaddrIn>(self.slots[slot])?.port();
        Ok(Box::new(SockaddrIn::new(127, 0, 0, 1, port.max(CLOSED_PORT))))
    }

    fn unused_address(&mut self) -> nix::Result<Box<dyn SockaddrLike>> {
        if self.kind.domain == AF_INET {
            return Ok(Box::new(SockaddrIn::new(127, 0, 0, 1, 0)));
        }
        self.paths_used += 1;
        Ok(Box::new(UnixAddr::new(self.paths_used.to_string().as_str())?))
    }

    fn create(&self) -> nix::Result<i32> {
        let SocketKind { domain, style } = self.kind;
        let fd = Errno::result(unsafe { socket(domain, style | SOCK_NONBLOCK, 0) })?;
        if (domain, style) == (AF_INET, SOCK_STREAM) {
            // Nagle's algorithm would make the native results depend on timing.
            safe::setsockopt(&unsafe { BorrowedFd::borrow_raw(fd) }, sockopt::TcpNoDelay, &true)?;
        }
        Ok(fd)
    }

    /// A Unix datagram can fail both for its address and for a shutdown. Linux specifies no order
    /// of these errors.
    fn portable_result(&mut self, slot: usize, call: SocketCall) -> nix::Result<String> {
        let result = self.execute(slot, call);
        match call {
            _ if (self.kind.domain, self.kind.style) != (AF_UNIX, SOCK_DGRAM) => {}
            SocketCall::Renew => self.is_write_shut[slot] = false,
            SocketCall::Shutdown { how } => self.is_write_shut[slot] |= how != SHUT_RD,
            SocketCall::Send { .. } if self.is_write_shut[slot] => {
                return result.or(Err(Errno::EPIPE));
            }
            _ => {}
        }
        result
    }

    fn execute(&mut self, slot: usize, call: SocketCall) -> nix::Result<String> {
        use SocketCall::*;
        let fd = self.slots[slot];
        let borrowed = || unsafe { BorrowedFd::borrow_raw(fd) };
        let no_text = |()| String::new();
        match call {
            Renew => self.create().and_then(|new| replace(&mut self.slots[slot], new)),
            Bind => safe::bind(fd, &*self.unused_address()?).map(no_text),
            // Linux would bind to all interfaces, and the control must use only loopback.
            Listen | Send { to: Some(_), .. }
                if self.kind.domain == AF_INET && !is_on_loopback(fd)? =>
            {
                Ok("skipped".into())
            }
            Listen => checked(unsafe { listen(fd, 64) }),
            Connect { to } => safe::connect(fd, &*self.address_of(to)?).map(no_text),
            Accept { into } => {
                let new = unsafe { accept4(fd, ptr::null_mut(), ptr::null_mut(), SOCK_NONBLOCK) };
                replace(&mut self.slots[into], new)
            }
            Send { byte, length, to } => {
                let (bytes, flags) = (vec![byte; length], safe::MsgFlags::empty());
                let count = match to {
                    Some(to) => safe::sendto(fd, &bytes, &*self.address_of(to)?, flags)?,
                    None => safe::send(fd, &bytes, flags)?,
                };
                Ok(count.to_string())
            }
            Receive { length, flags } => {
                let mut bytes = vec![0; length];
                let count = safe::recv(fd, &mut bytes, safe::MsgFlags::from_bits_retain(flags))?;
                Ok(describe_bytes(&bytes[..count]))
            }
            Shutdown { how } => checked(unsafe { shutdown(fd, how) }),
            ResetOnClose => {
                let at_once = linger { l_onoff: 1, l_linger: 0 };
                safe::setsockopt(&borrowed(), sockopt::Linger, &at_once).map(no_text)
            }
            Poll => {
                let mut entry = pollfd { fd, events: POLLIN | POLLOUT | POLLRDHUP, revents: 0 };
                Errno::result(unsafe { poll(&mut entry, 1, 0) })?;
                Ok(format!("{:#x}", entry.revents))
            }
            TakeError => Ok(safe::getsockopt(&borrowed(), sockopt::SocketError)?.to_string()),
            CountUnread => {
                let mut count = 0;
                Errno::result(unsafe { ioctl(fd, FIONREAD, &mut count) })?;
                Ok(count.to_string())
            }
            HasPeer => safe::getpeername::<SockaddrStorage>(fd).map(mem::drop).map(no_text),
        }
    }
}

fn is_on_loopback(fd: i32) -> nix::Result<bool> {
    Ok(safe::getsockname::<SockaddrIn>(fd)?.ip().is_loopback())
}
