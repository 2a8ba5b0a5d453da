//! Datagram sockets.

use std::collections::VecDeque;
use std::net::SocketAddrV4;

use super::events::Action;
use super::ports::select_by_sender;
use super::{
    Payload, Readiness, SocketError, SocketId, SocketKind, SocketResult, SocketState, Sockets,
};

/// The largest UDP payload over IPv4.
const DATAGRAM_BYTES_MAX: usize = 65_507;

/// The default receive buffer of Linux. A full buffer drops datagrams.
const RECEIVE_BUFFER: usize = 208 << 10;

/// The buffer space that a datagram takes beyond its bytes.
const DATAGRAM_OVERHEAD: usize = 768;

/// The unread datagrams of a UDP socket.
#[derive(Debug, Default)]
pub(super) struct Mailbox {
    /// A connected socket receives only from this address.
    pub(super) peer: Option<SocketAddrV4>,
    datagrams: VecDeque<Payload>,
    buffer_used: usize,
}

impl Mailbox {
    pub(super) fn peek(&self, buffer: &mut [u8]) -> SocketResult<(usize, SocketAddrV4)> {
        let datagram = self.datagrams.front().ok_or(SocketError::WouldBlock)?;
        let count = datagram.bytes.len().min(buffer.len());
        buffer[..count].copy_from_slice(&datagram.bytes[..count]);
        Ok((count, datagram.source))
    }

    pub(super) fn consume(&mut self) {
        if let Some(datagram) = self.datagrams.pop_front() {
            self.buffer_used -= datagram.bytes.len() + DATAGRAM_OVERHEAD;
        }
    }

    pub(super) fn readiness(&self) -> Readiness {
        let mut ready = Readiness::WRITABLE;
        ready.set(Readiness::READABLE, !self.datagrams.is_empty());
        ready
    }
}

impl Sockets {
    /// Sends one datagram. A stream ignores the address.
    pub fn send_to(&mut self, id: SocketId, bytes: &[u8], to: SocketAddrV4) -> SocketResult<usize> {
        if self.socket(id).kind() == SocketKind::Tcp {
            return self.write(id, bytes);
        }
        if bytes.len() > DATAGRAM_BYTES_MAX {
            return Err(SocketError::MessageTooLong);
        }
        if to.port() == 0 {
            return Err(SocketError::InvalidArgument);
        }
        let destination = self.route(to)?;
        let source = self.source_for(id, destination)?;
        let payload = Payload { source, destination, bytes: bytes.to_vec() };
        self.actions.push(Action::SendDatagram(payload));
        Ok(bytes.len())
    }

    /// Handles a message from [`Node::on_message`](crate::Node::on_message). The datagram is
    /// dropped if no socket wants it, or if the socket's buffer is full.
    pub fn on_datagram(&mut self, datagram: Payload) {
        // The network may have misdirected the datagram.
        if self.host_at(*datagram.destination.ip()) != Some(self.me) {
            return;
        }
        let Some(id) = self.receiver_of(&datagram) else { return };
        let SocketState::Udp(mailbox) = &mut self.socket_mut(id).state else { return };
        if mailbox.buffer_used < RECEIVE_BUFFER {
            mailbox.buffer_used += datagram.bytes.len() + DATAGRAM_OVERHEAD;
            mailbox.datagrams.push_back(datagram);
            self.changed.insert(id);
        }
    }

    /// As on Linux, a socket that is connected to the sender comes before unconnected ones.
    fn receiver_of(&self, datagram: &Payload) -> Option<SocketId> {
        let select_with_peer = |peer: Option<SocketAddrV4>| {
            let has_peer = |id: &SocketId| match &self.socket(*id).state {
                SocketState::Udp(mailbox) => mailbox.peer == peer,
                _ => false,
            };
            let receivers = self.receivers_at(SocketKind::Udp, datagram.destination);
            select_by_sender(receivers.filter(has_peer), datagram.source)
        };
        select_with_peer(Some(datagram.source)).or_else(|| select_with_peer(None))
    }
}
