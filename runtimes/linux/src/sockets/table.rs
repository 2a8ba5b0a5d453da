//! The sockets of one program.

use std::net::Shutdown;

use crate::netstack::{Readiness, SocketId, Sockets};
use seedbed_sim::VecMap;

use super::inet::InetSocket;
use super::netlink::NetlinkSocket;
use super::unix::UnixSockets;
use super::{Domain, PlainSocket, Reply, Request, SocketHandle, SocketStatus, SocketType, fail};
use crate::errno::CallResult;
use crate::polling::{READABLE, WRITABLE};

/// The sockets of one program. A method panics if its socket has been closed.
#[derive(Debug, Default)]
pub struct SocketTable {
    pub(super) inet: VecMap<SocketHandle, InetSocket>,
    /// The inverse of `inet`.
    handles: VecMap<SocketId, SocketHandle>,
    netlink: VecMap<SocketHandle, NetlinkSocket>,
    unix: UnixSockets,
    handles_used: u64,
    changed_netlink: Option<SocketHandle>,
    has_local_output: bool,
}

impl SocketTable {
    fn new_handle(&mut self) -> SocketHandle {
        self.handles_used += 1;
        SocketHandle(self.handles_used)
    }

    /// Creates a socket.
    pub fn open(&mut self, sockets: &mut Sockets, socket_type: SocketType) -> SocketHandle {
        if socket_type.is_inet() {
            return self.adopt(InetSocket::open(sockets, socket_type));
        }
        let handle = self.new_handle();
        if socket_type.domain == Domain::Unix {
            self.unix.open(handle, socket_type);
        } else {
            self.netlink.insert(handle, NetlinkSocket::new(handle, socket_type));
        }
        handle
    }

    /// Handles `socketpair`.
    pub fn open_pair(&mut self, socket_type: SocketType) -> CallResult<[SocketHandle; 2]> {
        if socket_type.domain != Domain::Unix {
            return fail(libc::EOPNOTSUPP);
        }
        let pair = [self.new_handle(), self.new_handle()];
        for handle in pair {
            self.unix.open(handle, socket_type);
        }
        self.unix.join(pair);
        Ok(pair)
    }

    fn adopt(&mut self, socket: InetSocket) -> SocketHandle {
        let handle = self.new_handle();
        self.handles.insert(socket.id, handle);
        self.inet.insert(handle, socket);
        handle
    }

    /// Closes a socket whose last descriptor is gone.
    pub fn close(&mut self, sockets: &mut Sockets, handle: SocketHandle) {
        if let Some(socket) = self.inet.remove(&handle) {
            self.has_local_output |= socket.has_local_peer(sockets);
            self.handles.remove(&socket.id);
            sockets.close(socket.id);
        } else if self.netlink.remove(&handle).is_none() {
            self.unix.close(handle);
        }
    }

    /// Executes a request.
    pub fn answer(
        &mut self,
        sockets: &mut Sockets,
        handle: SocketHandle,
        request: Request,
    ) -> CallResult<Reply> {
        if let Some(socket) = self.inet.get_mut(&handle) {
            if let Request::Accept = request {
                let (accepted, address) = socket.accept(sockets)?;
                let accepted = self.adopt(accepted);
                return Ok(self.accepted(sockets, accepted, address));
            }
            let reply = socket.answer(sockets, request);
            self.has_local_output |= std::mem::take(&mut socket.has_local_output);
            return reply;
        }
        if let Some(socket) = self.netlink.get_mut(&handle) {
            if let Request::Send(_) = request {
                self.changed_netlink = Some(handle);
            }
            return socket.answer(sockets.own_address(), request);
        }
        match request {
            Request::Accept => {
                let (accepted, address) = self.unix.accept(handle)?;
                Ok(self.accepted(sockets, accepted, address))
            }
            Request::Connect(address) => {
                let server_end = self.new_handle();
                self.unix.connect(handle, &address, server_end).map(|()| Reply::default())
            }
            request => self.unix.answer(handle, request),
        }
    }

    /// Returns `None` unless the socket is for TCP or UDP.
    #[inline(always)]
    pub fn plain_socket<'a>(
        &'a mut self,
        sockets: &'a mut Sockets,
        handle: SocketHandle,
    ) -> Option<PlainSocket<'a>> {
        let socket = self.inet.get_mut(&handle)?;
        Some(PlainSocket { socket, sockets, has_local_output: &mut self.has_local_output })
    }

    fn accepted(&self, sockets: &Sockets, handle: SocketHandle, address: Vec<u8>) -> Reply {
        Reply { accepted: Some(self.status(sockets, handle)), address, ..Reply::default() }
    }

    /// The readiness and the timeouts of a socket.
    pub fn status(&self, sockets: &Sockets, handle: SocketHandle) -> SocketStatus {
        let (options, readiness) = if let Some(socket) = self.inet.get(&handle) {
            (&socket.options, socket.readiness(sockets))
        } else if let Some(socket) = self.netlink.get(&handle) {
            (&socket.options, socket.readiness())
        } else {
            (self.unix.options(handle), self.unix.readiness(handle))
        };
        SocketStatus {
            handle,
            socket_type: options.socket_type,
            events: events_of(readiness, options.socket_type),
            receive_timeout_ns: options.timeout_ns(libc::SO_RCVTIMEO),
            send_timeout_ns: options.timeout_ns(libc::SO_SNDTIMEO),
        }
    }

    /// The `events` of [`SocketTable::status`].
    #[inline(always)]
    pub fn events(&self, sockets: &Sockets, handle: SocketHandle) -> i32 {
        match self.inet.get(&handle) {
            Some(socket) => events_of(socket.readiness(sockets), socket.options.socket_type),
            None => self.status(sockets, handle).events,
        }
    }

    /// The program's name for a result of [`Sockets::take_changed`], if it owns that socket.
    #[inline]
    pub fn handle_of(&self, id: SocketId) -> Option<SocketHandle> {
        self.handles.get(&id).copied()
    }

    /// Like [`Sockets::take_changed`], for Unix and netlink sockets.
    #[inline]
    pub fn take_changed(&mut self) -> Option<SocketHandle> {
        self.changed_netlink.take().or_else(|| self.unix.changed.pop_first())
    }

    /// Whether a request has sent a packet to its own host. On Linux it has arrived when the call
    /// returns, so the program must pause until the simulator has delivered it.
    pub fn take_local_output(&mut self) -> bool {
        std::mem::take(&mut self.has_local_output)
    }

    /// Like [`SocketTable::take_local_output`], but it leaves the flag set.
    pub fn has_local_output(&self) -> bool {
        self.has_local_output
    }

    /// Takes a descriptor that was sent with `SCM_RIGHTS`, and can no longer arrive.
    pub fn take_lost_descriptor(&mut self) -> Option<i32> {
        self.unix.lost_descriptors.pop()
    }

    /// Sets the process, the user and the group that `SO_PEERCRED` reports.
    pub fn set_credentials(&mut self, credentials: [u32; 3]) {
        self.unix.credentials = credentials;
    }
}

#[inline]
fn events_of(readiness: Readiness, socket_type: SocketType) -> i32 {
    let band = if socket_type.is_tcp() { 0 } else { libc::EPOLLWRBAND };
    let meanings = [
        (Readiness::READABLE, READABLE),
        (Readiness::WRITABLE, WRITABLE | band),
        (Readiness::READ_CLOSED, libc::EPOLLRDHUP),
        (Readiness::HUNG_UP, libc::EPOLLHUP),
        (Readiness::ERROR, libc::EPOLLERR),
    ];
    let present = meanings.into_iter().filter(|(flag, _)| readiness.contains(*flag));
    present.fold(0, |all, (_, events)| all | events)
}

/// `SO_PEERCRED` of a socket without a local peer.
pub(super) const NO_CREDENTIALS: [u32; 3] = [0, u32::MAX, u32::MAX];

pub(super) fn parse_shutdown(how: i32) -> CallResult<Shutdown> {
    match how {
        libc::SHUT_RD => Ok(Shutdown::Read),
        libc::SHUT_WR => Ok(Shutdown::Write),
        libc::SHUT_RDWR => Ok(Shutdown::Both),
        _ => fail(libc::EINVAL),
    }
}
