//! The sockets of one program.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Shutdown;

use nix::errno::Errno;
use nix::libc;
use seedbed_sim::sockets::{SocketError, SocketId, SocketKind, SocketResult, Sockets};

use crate::linux::queries::{Handle, Response, SocketQuery, SocketState};

/// One read returns at most this much, which is more than any datagram.
const READ_BYTES_MAX: u64 = 256 << 10;

#[derive(Debug, Default)]
pub(in crate::linux) struct NetworkDevice {
    ids: BTreeMap<Handle, SocketId>,
    /// The inverse of `ids`.
    handles: BTreeMap<SocketId, Handle>,
    handles_used: u64,
    /// The sockets with an event that the supervisor has not heard of.
    changed: BTreeSet<Handle>,
}

impl NetworkDevice {
    /// Remembers an event for the next step. Returns `false` for a socket of another owner.
    pub(in crate::linux) fn note_change(&mut self, id: SocketId) -> bool {
        let Some(handle) = self.handles.get(&id) else { return false };
        self.changed.insert(*handle);
        true
    }

    pub(in crate::linux) fn take_changes(&mut self, sockets: &Sockets) -> Vec<SocketState> {
        let changed = std::mem::take(&mut self.changed);
        changed.into_iter().filter_map(|handle| self.state_of(sockets, handle)).collect()
    }

    fn state_of(&self, sockets: &Sockets, socket: Handle) -> Option<SocketState> {
        Some(SocketState { socket, readiness: sockets.readiness(*self.ids.get(&socket)?).bits() })
    }

    pub(in crate::linux) fn open(&mut self, sockets: &mut Sockets, is_udp: bool) -> Response {
        let mut response = Response::default();
        let id = sockets.open(if is_udp { SocketKind::Udp } else { SocketKind::Tcp });
        self.adopt(sockets, id, &mut response);
        response
    }

    fn adopt(&mut self, sockets: &Sockets, id: SocketId, response: &mut Response) {
        self.handles_used += 1;
        let handle = self.handles_used;
        self.ids.insert(handle, id);
        self.handles.insert(id, handle);
        response.value = handle;
        response.sockets.extend(self.state_of(sockets, handle));
    }

    pub(in crate::linux) fn answer(
        &mut self,
        sockets: &mut Sockets,
        handle: Handle,
        query: SocketQuery,
    ) -> Response {
        let mut response = Response::default();
        if let Err(error) = self.execute(sockets, handle, query, &mut response) {
            response.bytes.clear();
            response.error = errno_of(error) as i32;
        }
        response.sockets.extend(self.state_of(sockets, handle));
        response
    }

    fn execute(
        &mut self,
        sockets: &mut Sockets,
        handle: Handle,
        query: SocketQuery,
        response: &mut Response,
    ) -> SocketResult {
        let id = self.ids[&handle];
        match query {
            SocketQuery::Bind(address) => sockets.bind(id, address)?,
            SocketQuery::Listen { backlog } => sockets.listen(id, backlog as usize)?,
            SocketQuery::Accept => {
                let accepted = sockets.accept(id)?;
                // The peer may have reset the connection already.
                response.address = sockets.peer_address(accepted).ok();
                self.adopt(sockets, accepted, response);
            }
            SocketQuery::Connect(address) => sockets.connect(id, address)?,
            SocketQuery::Send { bytes, to } => {
                let count = match to {
                    Some(to) => sockets.send_to(id, &bytes, to)?,
                    None => sockets.write(id, &bytes)?,
                };
                response.value = count as u64;
            }
            SocketQuery::Receive { length, peeks } => {
                response.bytes.resize(length.min(READ_BYTES_MAX) as usize, 0);
                let receive = if peeks { Sockets::peek_from } else { Sockets::receive_from };
                let (count, sender) = receive(sockets, id, &mut response.bytes)?;
                response.bytes.truncate(count);
                response.address = Some(sender);
            }
            SocketQuery::Shutdown(libc::SHUT_RD) => sockets.shutdown(id, Shutdown::Read)?,
            SocketQuery::Shutdown(libc::SHUT_WR) => sockets.shutdown(id, Shutdown::Write)?,
            SocketQuery::Shutdown(libc::SHUT_RDWR) => sockets.shutdown(id, Shutdown::Both)?,
            SocketQuery::Shutdown(_) => return Err(SocketError::InvalidArgument),
            SocketQuery::SetKeepalive(is_on) => sockets.set_keepalive(id, is_on),
            SocketQuery::SetPortSharing(is_on) => sockets.set_port_sharing(id, is_on),
            SocketQuery::TakeError => return sockets.take_error(id).map_or(Ok(()), Err),
            SocketQuery::LocalAddress => response.address = Some(sockets.local_address(id)),
            SocketQuery::PeerAddress => response.address = Some(sockets.peer_address(id)?),
            SocketQuery::Close { resets } => {
                self.ids.remove(&handle);
                self.handles.remove(&id);
                if resets { sockets.abort(id) } else { sockets.close(id) }
            }
        }
        Ok(())
    }
}

fn errno_of(error: SocketError) -> Errno {
    match error {
        SocketError::WouldBlock => Errno::EAGAIN,
        SocketError::AddressInUse => Errno::EADDRINUSE,
        SocketError::AddressNotAvailable => Errno::EADDRNOTAVAIL,
        SocketError::NetworkUnreachable => Errno::ENETUNREACH,
        SocketError::AlreadyConnecting => Errno::EALREADY,
        SocketError::AlreadyConnected => Errno::EISCONN,
        SocketError::NotConnected => Errno::ENOTCONN,
        SocketError::ConnectionRefused => Errno::ECONNREFUSED,
        SocketError::ConnectionReset => Errno::ECONNRESET,
        SocketError::ConnectionAborted => Errno::ECONNABORTED,
        SocketError::TimedOut => Errno::ETIMEDOUT,
        SocketError::BrokenPipe => Errno::EPIPE,
        SocketError::InvalidArgument => Errno::EINVAL,
        SocketError::MessageTooLong => Errno::EMSGSIZE,
        SocketError::DestinationRequired => Errno::EDESTADDRREQ,
        SocketError::Unsupported => Errno::EOPNOTSUPP,
    }
}
