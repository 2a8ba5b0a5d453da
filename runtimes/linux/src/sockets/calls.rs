//! The half of a call that reads its arguments, and stores its results.

use libc::{EAGAIN, EALREADY, EINPROGRESS};

use super::addresses::store_address;
use super::{
    DESCRIPTOR_FLAGS, RawAddress, Reply, Request, SocketStatus, fail, flags_of_call, not_simulated,
};
use crate::errno::{CallError, CallResult};
use crate::memory::{CallerMemory, length_of};

/// The calls whose first argument must be a socket. [`SocketCall`] also handles `read`, `readv`,
/// `write`, `writev`, `sendfile` and `ioctl`.
pub const SOCKET_CALLS: [i64; 16] = [
    libc::SYS_recvfrom,
    libc::SYS_sendto,
    libc::SYS_recvmsg,
    libc::SYS_sendmsg,
    libc::SYS_recvmmsg,
    libc::SYS_sendmmsg,
    libc::SYS_accept,
    libc::SYS_accept4,
    libc::SYS_bind,
    libc::SYS_connect,
    libc::SYS_getpeername,
    libc::SYS_getsockname,
    libc::SYS_getsockopt,
    libc::SYS_listen,
    libc::SYS_setsockopt,
    libc::SYS_shutdown,
];

/// The requests of `ioctl` that concern only the descriptor. The runtime handles them.
pub const DESCRIPTOR_REQUESTS: [u64; 3] = [libc::FIONBIO, libc::FIOCLEX, libc::FIONCLEX];

/// No simulated option has a longer value.
const OPTION_BYTES_MAX: usize = 256;

/// The socket of a call, as a runtime provides it.
pub trait Endpoint {
    /// The state after the latest request or event.
    fn status(&self) -> SocketStatus;

    /// Passes a request to the program's [`SocketTable`](super::SocketTable).
    fn ask(&mut self, request: Request) -> CallResult<Reply>;

    /// Returns a new descriptor for an accepted socket.
    fn install(&mut self, accepted: SocketStatus, flags: i32) -> CallResult<usize>;

    /// Sends SIGPIPE to the calling thread.
    fn signal_broken_pipe(&mut self);
}

/// The state of a call after one attempt.
#[derive(Debug, PartialEq, Eq)]
pub enum Attempt {
    /// The call returns this value.
    Done(usize),
    /// The runtime must repeat the attempt when the socket has changed.
    Waits {
        /// The longest wait, from the first attempt.
        timeout_ns: Option<u64>,
        /// The result after that time.
        expired: CallResult<usize>,
    },
}

/// A system call on a socket.
pub struct SocketCall<'a> {
    /// The memory of the caller.
    pub memory: &'a dyn CallerMemory,
    /// The socket that the first argument names.
    pub socket: &'a mut dyn Endpoint,
    /// Whether the descriptor has `O_NONBLOCK`.
    pub is_nonblocking: bool,
    /// The bytes that all attempts have transferred, or the messages of a batch.
    pub done: usize,
}

impl SocketCall<'_> {
    /// Does as much of a call as is possible without a wait.
    pub fn attempt(&mut self, number: i64, arguments: [u64; 6]) -> CallResult<Attempt> {
        let [_, second, third, fourth, fifth, _] = arguments;
        let (memory, option) = (self.memory, [second as i32, third as i32]);
        self.is_nonblocking |= flags_of_call(number, arguments) & libc::MSG_DONTWAIT != 0;
        let request = match number {
            libc::SYS_accept => return self.accept(second, third, 0),
            libc::SYS_accept4 => return self.accept(second, third, fourth as i32),
            libc::SYS_connect => {
                return self.connect(RawAddress::read(memory, second, third as i32)?);
            }
            libc::SYS_getsockopt => return self.get_option(option, fourth, fifth),
            libc::SYS_ioctl => return self.control(u64::from(second as u32), third),
            libc::SYS_bind => Request::Bind(RawAddress::read(memory, second, third as i32)?),
            // Linux replaces a negative or larger backlog by `net.core.somaxconn`.
            libc::SYS_listen => {
                Request::Listen((second as u32).min(libc::SOMAXCONN as u32) as usize)
            }
            libc::SYS_shutdown => Request::Shutdown(second as i32),
            libc::SYS_getsockname => Request::LocalAddress,
            libc::SYS_getpeername => Request::PeerAddress,
            libc::SYS_setsockopt => {
                let length = length_of(fifth as i32)?.min(OPTION_BYTES_MAX);
                Request::SetOption(option, memory.read_bytes(fourth, length)?)
            }
            _ => return self.transfer(number, arguments),
        };
        let reply = self.socket.ask(request)?;
        if !reply.address.is_empty() {
            store_address(memory, second, third, &reply.address)?;
        }
        Ok(Attempt::Done(0))
    }

    pub(super) fn wait(
        &self,
        timeout_ns: Option<u64>,
        expired: CallResult<usize>,
    ) -> CallResult<Attempt> {
        if self.is_nonblocking {
            return expired.map(Attempt::Done);
        }
        Ok(Attempt::Waits { timeout_ns, expired })
    }

    fn accept(&mut self, address: u64, size: u64, flags: i32) -> CallResult<Attempt> {
        if flags & !DESCRIPTOR_FLAGS != 0 {
            return fail(libc::EINVAL);
        }
        // A bad size must not leave a socket without a descriptor.
        if address != 0 {
            length_of(self.memory.read_int(size)?)?;
        }
        let reply = match self.socket.ask(Request::Accept) {
            Err(CallError::Errno(EAGAIN)) => {
                // A Unix listener reports its shutdown only to a call that would block.
                if !self.is_nonblocking && self.socket.status().events & libc::EPOLLRDHUP != 0 {
                    return fail(libc::EINVAL);
                }
                return self.wait(self.socket.status().receive_timeout_ns, fail(EAGAIN));
            }
            reply => reply?,
        };
        if address != 0 {
            store_address(self.memory, address, size, &reply.address)?;
        }
        self.socket.install(reply.accepted.expect("a new socket"), flags).map(Attempt::Done)
    }

    fn connect(&mut self, address: RawAddress) -> CallResult<Attempt> {
        let expired = match self.socket.ask(Request::Connect(address)) {
            Err(CallError::Errno(EINPROGRESS | EALREADY)) if !self.is_nonblocking => EINPROGRESS,
            Err(CallError::Errno(EAGAIN)) => EAGAIN,
            result => return result.and(Ok(Attempt::Done(0))),
        };
        self.wait(self.socket.status().send_timeout_ns, fail(expired))
    }

    fn get_option(&mut self, option: [i32; 2], pointer: u64, size: u64) -> CallResult<Attempt> {
        let room = length_of(self.memory.read_int(size)?)?;
        let mut value = self.socket.ask(Request::GetOption(option))?.bytes;
        value.truncate(room);
        self.memory.write_bytes(pointer, &value)?;
        self.memory.write_bytes(size, &(value.len() as u32).to_ne_bytes())?;
        Ok(Attempt::Done(0))
    }

    /// Handles the requests of `ioctl` that concern neither the descriptor nor an interface.
    fn control(&mut self, request: u64, pointer: u64) -> CallResult<Attempt> {
        const SIOCATMARK: u64 = 0x8905;
        let count = match request {
            libc::FIONREAD => self.socket.ask(Request::CountUnread)?.count,
            // No urgent data exists, and a datagram leaves at once.
            SIOCATMARK => 0,
            libc::TIOCOUTQ if self.socket.status().socket_type.is_udp() => 0,
            libc::TCGETS | libc::TCGETS2 | libc::TIOCGWINSZ | libc::TIOCGPGRP => {
                return fail(libc::ENOTTY);
            }
            _ => return not_simulated(format!("the request {request:#x} of `ioctl` on a socket")),
        };
        self.memory.write_bytes(pointer, &(count as i32).to_ne_bytes())?;
        Ok(Attempt::Done(0))
    }
}
