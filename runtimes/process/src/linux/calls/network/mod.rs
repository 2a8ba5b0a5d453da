//! TCP and UDP over IPv4, on the simulated sockets of the host.

mod addresses;
mod data;
mod local;
mod options;
mod table;

use nix::errno::Errno;
use nix::libc;
use nix::sys::stat::fstat;
use seedbed_sim::sockets::Readiness;
use syscalls::Sysno;

pub(super) use addresses::destination_of;
pub(super) use table::SocketRef;
pub(in crate::linux) use table::SocketTable;

use self::addresses::{encode_address, read_address, write_sized};
use super::transfer::{READS, WRITES, is_nonblocking};
use super::{Call, CallResult, Outcome, SUCCESS};
use crate::linux::queries::{Query, Response, SocketQuery, SocketState};
use crate::linux::supervisor::Supervisor;
use crate::linux::tracee::Registers;

/// The calls whose first argument may be a socket, apart from reads and writes.
const ON_SOCKETS: [Sysno; 11] = [
    Sysno::accept,
    Sysno::accept4,
    Sysno::bind,
    Sysno::connect,
    Sysno::getpeername,
    Sysno::getsockname,
    Sysno::getsockopt,
    Sysno::ioctl,
    Sysno::listen,
    Sysno::setsockopt,
    Sysno::shutdown,
];
/// The flags of a new descriptor.
const DESCRIPTOR_FLAGS: i32 = libc::SOCK_NONBLOCK | libc::SOCK_CLOEXEC;

impl Supervisor {
    pub(super) fn network_call(&mut self, call: &Call) -> Option<CallResult> {
        Some(match call.name {
            Sysno::socket => self.open_socket(call),
            Sysno::socketpair => Ok(Outcome::Pass),
            name if ON_SOCKETS.contains(&name) => self.call_on_socket(call),
            _ => return None,
        })
    }

    fn open_socket(&mut self, call: &Call) -> CallResult {
        let [family, kind, protocol, ..] = call.arguments.map(|argument| argument as i32);
        let is_udp = match (family, kind & !DESCRIPTOR_FLAGS, protocol) {
            (libc::AF_UNIX, ..) => return Ok(Outcome::Pass),
            _ if self.launch.hosts.is_empty() => return Err(Errno::EAFNOSUPPORT),
            // It lists the interfaces of the host's own namespace.
            (libc::AF_NETLINK, _, libc::NETLINK_ROUTE) => return Ok(Outcome::Pass),
            (libc::AF_INET, libc::SOCK_STREAM, 0 | libc::IPPROTO_TCP) => false,
            (libc::AF_INET, libc::SOCK_DGRAM, 0 | libc::IPPROTO_UDP) => true,
            // Most programs try IPv6, and expect a kernel that lacks it.
            (libc::AF_INET6, ..) => {
                return Err(Errno::EAFNOSUPPORT);
            }
            (libc::AF_INET, _, libc::IPPROTO_MPTCP) => return Err(Errno::EPROTONOSUPPORT),
            _ => return self.refuse("socket of another kind than TCP or UDP"),
        };
        let state = self.ask(Query::NewSocket { is_udp }).checked()?.sockets[0];
        self.return_socket(call, state, is_udp, kind)
    }

    /// Makes the call return a descriptor for a new simulated socket.
    fn return_socket(
        &mut self,
        call: &Call,
        state: SocketState,
        is_udp: bool,
        flags: i32,
    ) -> CallResult {
        let local_socket = Registers {
            orig_rax: Sysno::socket.id() as u64,
            rdi: libc::AF_UNIX as u64,
            rsi: (libc::SOCK_STREAM | (flags & DESCRIPTOR_FLAGS)) as u64,
            rdx: 0,
            ..call.registers
        };
        let result = self.execute(call, Some(local_socket));
        if result < 0 {
            self.ask(Query::Socket(state.socket, SocketQuery::Close { resets: true }));
        } else if let Err(error) =
            self.sockets.add(&self.borrow(call, result as u64)?, state, is_udp)
        {
            self.give_up(format!("cannot get another socket: {error}"));
        }
        Ok(Outcome::Executed(result))
    }

    fn call_on_socket(&mut self, call: &Call) -> CallResult {
        let [descriptor, second, third, ..] = call.arguments;
        let descriptor = self.borrow(call, descriptor)?;
        let status = fstat(&descriptor)?;
        if !self.sockets.has(&status) {
            return self.call_on_other(call, &descriptor);
        }
        let socket = &SocketRef::new(descriptor, &status);
        let query = match call.name {
            Sysno::accept | Sysno::accept4 => return self.accept(call, socket),
            Sysno::connect => return self.connect(call, socket),
            Sysno::getsockopt => return self.get_option(call, socket),
            Sysno::setsockopt => return self.set_option(call, socket),
            Sysno::ioctl => return self.control_socket(call, socket),
            Sysno::bind | Sysno::listen => return self.claim_port(call, socket),
            Sysno::shutdown => SocketQuery::Shutdown(second as i32),
            Sysno::getsockname => SocketQuery::LocalAddress,
            _ => SocketQuery::PeerAddress,
        };
        if let address @ Some(_) = self.ask_socket(socket, query)?.address {
            write_sized(call.thread, second, third, &encode_address(address))?;
        }
        SUCCESS
    }

    /// Sends a query, and shows the socket's new readiness.
    fn ask_socket(&mut self, socket: &SocketRef, query: SocketQuery) -> nix::Result<Response> {
        let handle = self.sockets.pair(socket).handle;
        let response = self.ask(Query::Socket(handle, query));
        if let Some(state) = response.sockets.iter().find(|state| state.socket == handle) {
            let readiness = Readiness::from_bits_retain(state.readiness);
            if self.sockets.pair(socket).show(&socket.near_end, readiness) {
                self.epoch += 1;
            }
        }
        response.checked()
    }

    /// Handles `bind` and `listen`.
    fn claim_port(&mut self, call: &Call, socket: &SocketRef) -> CallResult {
        let query = match call.name {
            Sysno::bind => SocketQuery::Bind(read_address(call.thread, call.arguments[1])?),
            _ => SocketQuery::Listen { backlog: call.arguments[1] as u32 },
        };
        let result = self.ask_socket(socket, query).and(SUCCESS);
        let options = &mut self.sockets.pair(socket).options;
        if result.is_ok() && call.name == Sysno::listen {
            options.insert([libc::SOL_SOCKET, libc::SO_ACCEPTCONN], 1_i32.to_le_bytes().into());
        }
        if result == Err(Errno::EADDRINUSE)
            && options.contains_key(&[libc::SOL_SOCKET, libc::SO_REUSEPORT])
        {
            // Linux may allow this, for example if only one of the addresses is a wildcard.
            self.give_up(
                "sets `SO_REUSEPORT` on a port that is in use. The simulator shares a port only \
                 between sockets that all have this option and the same address"
                    .to_owned(),
            );
        }
        result
    }

    fn accept(&mut self, call: &Call, listener: &SocketRef) -> CallResult {
        let [_, address, size, flags, ..] = call.arguments;
        let response = match self.ask_socket(listener, SocketQuery::Accept) {
            Err(Errno::EAGAIN) => return self.wait_for_socket(call, listener, libc::SO_RCVTIMEO),
            result => result?,
        };
        write_sized(call.thread, address, size, &encode_address(response.address))?;
        let flags = if call.name == Sysno::accept4 { flags as i32 } else { 0 };
        self.return_socket(call, response.sockets[0], false, flags)
    }

    fn connect(&mut self, call: &Call, socket: &SocketRef) -> CallResult {
        if !self.thread(call.thread).call.has_blocked {
            let address = read_address(call.thread, call.arguments[1])?;
            self.record_argument(address.to_string().as_bytes());
            match self.ask_socket(socket, SocketQuery::Connect(address)) {
                // A blocking call that a signal has restarted waits for the first attempt.
                Err(Errno::EALREADY) if !is_nonblocking(call, &socket.near_end)? => {}
                Err(Errno::ECONNABORTED) if !is_nonblocking(call, &socket.near_end)? => {
                    self.give_up(
                        "reuses a socket after a failed `connect`, which is not simulated"
                            .to_owned(),
                    );
                }
                result => _ = result?,
            }
        }
        if self.sockets.pair(socket).shown.contains(Readiness::WRITABLE) {
            return self.ask_socket(socket, SocketQuery::TakeError).and(SUCCESS);
        }
        let in_progress = |error| if error == Errno::EAGAIN { Errno::EINPROGRESS } else { error };
        self.wait_for_socket(call, socket, libc::SO_SNDTIMEO).map_err(in_progress)
    }

    /// Blocks the call, for at most the time in the socket's option `limit`.
    fn wait_for_socket(&mut self, call: &Call, socket: &SocketRef, limit: i32) -> CallResult {
        if is_nonblocking(call, &socket.near_end)? {
            return Err(Errno::EAGAIN);
        }
        let timeout = self.sockets.pair(socket).timeout(limit);
        self.block(call, self.any_change(), timeout, Err(Errno::EAGAIN))
    }

    /// Whether the call's first argument is a simulated socket.
    pub(super) fn is_on_socket(&self, call: &Call) -> bool {
        let status = self.borrow(call, call.arguments[0]).and_then(fstat);
        let has_descriptor = [&ON_SOCKETS[..], &READS, &WRITES].concat().contains(&call.name);
        has_descriptor && status.is_ok_and(|status| self.sockets.has(&status))
    }

    pub(in crate::linux) fn on_socket_events(&mut self, states: &[SocketState]) {
        for state in states {
            self.sockets.on_event(*state);
            self.epoch += 1;
        }
    }

    pub(in crate::linux) fn close_unused_sockets(&mut self) {
        let processes = &self.processes;
        let is_open =
            |device, inode| processes.keys().any(|process| process.has_open(device, inode));
        for pair in self.sockets.take_closed(is_open) {
            let resets = pair.resets_on_close();
            self.ask(Query::Socket(pair.handle, SocketQuery::Close { resets }));
        }
    }
}
