//! Datagram sockets: unicast, broadcast, multicast, and the error from a closed port.

use std::collections::VecDeque;
use std::net::{Ipv4Addr, Shutdown, SocketAddrV4};

use seedbed_sim::runtime::net::{
    DatagramHeader, DatagramRole, IPV6_LOOPBACK, NAME_SERVER, Payload, SocketKind, is_broadcast,
    is_for_many,
};
use seedbed_sim::{LocalTime, NodeId};

use super::events::SocketAction;
use super::{
    GroupMembership, Readiness, Socket, SocketError, SocketId, SocketResult, SocketState, Sockets,
};

/// The largest UDP payloads.
const IPV4_BYTES_MAX: usize = 65_507;
const IPV6_BYTES_MAX: usize = 65_527;

/// The default receive buffer of Linux. A full buffer drops datagrams.
pub const DATAGRAM_BUFFER: usize = 208 << 10;

/// The buffer space that a datagram takes beyond its bytes.
const DATAGRAM_OVERHEAD: usize = 768;

/// Each host is a member of this multicast group.
const ALL_HOSTS: Ipv4Addr = Ipv4Addr::new(224, 0, 0, 1);

/// A datagram in the buffer of a socket.
#[derive(Clone, Debug)]
pub struct ReceivedDatagram {
    /// The bytes, their addresses and their header.
    pub payload: Payload,
    /// The host's wall clock at the arrival.
    pub arrival: LocalTime,
}

/// The unread datagrams of a UDP socket.
#[derive(Debug, Default)]
pub(super) struct Mailbox {
    /// A connected socket receives only from this address.
    pub(super) peer: Option<SocketAddrV4>,
    pub(super) error: Option<SocketError>,
    datagrams: VecDeque<ReceivedDatagram>,
    /// The error queue of `IP_RECVERR`.
    refusals: VecDeque<ReceivedDatagram>,
    buffer_used: usize,
    is_read_shut: bool,
    is_write_shut: bool,
}

/// The memory of datagrams that the program has read. Its next datagrams reuse it.
#[derive(Debug, Default)]
pub(super) struct SpareBuffers(Vec<Vec<u8>>);

impl SpareBuffers {
    const COUNT_MAX: usize = 16;
    /// A small datagram must not keep a large buffer alive.
    const BYTES_MAX: usize = 2 << 10;

    #[inline(always)]
    fn keep(&mut self, buffer: Vec<u8>) {
        if self.0.len() < Self::COUNT_MAX && buffer.capacity() <= Self::BYTES_MAX {
            self.0.push(buffer);
        }
    }

    #[inline(always)]
    fn copy(&mut self, bytes: &[u8]) -> Vec<u8> {
        let mut buffer = self.0.pop().unwrap_or_default();
        buffer.clear();
        buffer.extend_from_slice(bytes);
        buffer
    }
}

impl Mailbox {
    /// Linux returns an error before the buffered datagrams.
    #[inline]
    fn next(&mut self) -> SocketResult<&ReceivedDatagram> {
        self.error.take().map_or(self.datagrams.front().ok_or(SocketError::WouldBlock), Err)
    }

    #[inline(always)]
    pub(super) fn peek(&mut self, buffer: &mut [u8]) -> SocketResult<(usize, SocketAddrV4)> {
        let datagram = &self.next()?.payload;
        let count = datagram.bytes.len().min(buffer.len());
        buffer[..count].copy_from_slice(&datagram.bytes[..count]);
        Ok((count, datagram.source))
    }

    #[inline(always)]
    fn consume(&mut self) -> Option<ReceivedDatagram> {
        let datagram = self.datagrams.pop_front()?;
        self.buffer_used -= space_of(&datagram.payload);
        Some(datagram)
    }

    pub(super) fn next_length(&self) -> usize {
        self.datagrams.front().map_or(0, |datagram| datagram.payload.bytes.len())
    }

    /// Without a peer the call fails, but still takes effect.
    pub(super) fn shut_down(&mut self, how: Shutdown) -> SocketResult {
        self.is_read_shut |= how != Shutdown::Write;
        self.is_write_shut |= how != Shutdown::Read;
        self.peer.map(drop).ok_or(SocketError::NotConnected)
    }

    #[inline]
    pub(super) fn readiness(&self) -> Readiness {
        let mut ready = Readiness::WRITABLE;
        ready.set(Readiness::READABLE, self.is_read_shut || !self.datagrams.is_empty());
        ready.set(Readiness::READ_CLOSED, self.is_read_shut);
        ready.set(Readiness::HUNG_UP, self.is_read_shut && self.is_write_shut);
        ready.set(Readiness::ERROR, self.error.is_some() || !self.refusals.is_empty());
        ready
    }
}

#[inline]
fn space_of(datagram: &Payload) -> usize {
    datagram.bytes.len() + DATAGRAM_OVERHEAD
}

impl Socket {
    /// Whether a datagram with these addresses may be for this socket.
    #[inline]
    fn takes_datagram(&self, source: SocketAddrV4, destination: SocketAddrV4) -> bool {
        let SocketState::Udp(mailbox) = &self.state else { return false };
        mailbox.peer.is_none_or(|peer| peer == source) && self.claim().covers(destination)
    }
}

impl Sockets {
    #[inline(always)]
    fn mailbox_mut(&mut self, id: SocketId) -> SocketResult<&mut Mailbox> {
        match &mut self.socket_mut(id).state {
            SocketState::Udp(mailbox) => Ok(mailbox),
            _ => Err(SocketError::Unsupported),
        }
    }

    /// Sends one datagram. A stream ignores the address.
    pub fn send_to(&mut self, id: SocketId, bytes: &[u8], to: SocketAddrV4) -> SocketResult<usize> {
        if self.socket(id).kind() == SocketKind::Tcp {
            return self.write(id, bytes);
        }
        self.send_datagram(id, bytes, to, None, DatagramHeader::default())?;
        Ok(bytes.len())
    }

    /// Like [`Sockets::send_to`], with a header, and optionally from another address of this host.
    /// The socket chooses the header's role.
    #[inline]
    pub fn send_datagram(
        &mut self,
        id: SocketId,
        bytes: &[u8],
        to: SocketAddrV4,
        from: Option<Ipv4Addr>,
        mut header: DatagramHeader,
    ) -> SocketResult {
        self.bind_if_unbound(id)?;
        if to.port() == 0 {
            return Err(SocketError::InvalidArgument);
        }
        let own = self.own_address();
        let socket = self.socket_mut(id);
        let destination = socket.route(to)?;
        let source = socket.source_for(*destination.ip(), from, own)?;
        let source = SocketAddrV4::new(source, socket.local.port());
        if bytes.len() > if *to.ip() == IPV6_LOOPBACK { IPV6_BYTES_MAX } else { IPV4_BYTES_MAX } {
            return Err(SocketError::MessageTooLong);
        }
        let SocketState::Udp(mailbox) = &mut socket.state else {
            return Err(SocketError::Unsupported);
        };
        if let Some(error) = mailbox.error.take() {
            return Err(error);
        }
        if mailbox.is_write_shut {
            return Err(SocketError::BrokenPipe);
        }
        let wants_errors = mailbox.peer == Some(destination) || socket.settings.queues_errors;
        header.role = if wants_errors { DatagramRole::Refusable } else { DatagramRole::Plain };
        let payload =
            Payload { source, destination, header, bytes: self.spare_buffers.copy(bytes) };
        if is_for_many(*destination.ip()) {
            self.send_to_many(id, payload);
        } else {
            self.send_to_one(payload);
        }
        Ok(())
    }

    /// A datagram to an address without a host takes the default route, and is lost.
    #[inline(always)]
    fn send_to_one(&mut self, payload: Payload) {
        if let Some(to) = self.host_at(*payload.destination.ip()) {
            self.actions.push(SocketAction::SendDatagram { to, payload });
        }
    }

    /// Each host gets a message of its own, so that the faults of each link apply.
    fn send_to_many(&mut self, id: SocketId, payload: Payload) {
        let Payload { source, destination, header, .. } = payload;
        let is_on_loopback = source.ip().is_loopback() || destination.ip().is_loopback();
        let skips_own = destination.ip().is_multicast() && self.settings(id).skips_own_host;
        let reaches_own = is_on_loopback || !skips_own;
        let reaches_others = !is_on_loopback && header.hop_limit > 0;
        for to in (0..self.resolver.host_count() as u32).map(NodeId::host) {
            let is_reached = if to == self.me { reaches_own } else { reaches_others };
            if is_reached {
                self.actions.push(SocketAction::SendDatagram { to, payload: payload.clone() });
            }
        }
    }

    /// Like [`Sockets::receive_from`], for a UDP socket.
    #[inline(always)]
    pub fn read_datagram(
        &mut self,
        id: SocketId,
        buffer: &mut [u8],
    ) -> SocketResult<(usize, SocketAddrV4)> {
        let mailbox = self.mailbox_mut(id)?;
        let received = mailbox.peek(buffer)?;
        if let Some(datagram) = mailbox.consume() {
            self.spare_buffers.keep(datagram.payload.bytes);
        }
        Ok(received)
    }

    /// Returns the next datagram with its header. With `peeks`, it stays in the socket.
    pub fn receive_datagram(
        &mut self,
        id: SocketId,
        peeks: bool,
    ) -> SocketResult<ReceivedDatagram> {
        let mailbox = self.mailbox_mut(id)?;
        let next = mailbox.next()?;
        if peeks { Ok(next.clone()) } else { mailbox.consume().ok_or(SocketError::WouldBlock) }
    }

    /// Takes the oldest entry of the error queue (`MSG_ERRQUEUE`).
    pub fn take_refusal(&mut self, id: SocketId) -> Option<ReceivedDatagram> {
        let mailbox = self.mailbox_mut(id).ok()?;
        let refusal = mailbox.refusals.pop_front()?;
        mailbox.buffer_used -= space_of(&refusal.payload);
        mailbox.error = mailbox.refusals.front().map(|_| SocketError::ConnectionRefused);
        Some(refusal)
    }

    /// Handles a message from [`Node::on_message`](seedbed_sim::Node::on_message). The datagram is
    /// dropped if no socket wants it, or if the socket's buffer is full.
    pub fn on_datagram(&mut self, datagram: Payload) {
        let Payload { source, destination, .. } = datagram;
        if let Some(server) = self.name_server
            && destination == NAME_SERVER
        {
            return self.answer_query(server, &datagram);
        }
        // Most ports have one socket, and most datagrams are for it.
        if let [only] = *self.holders_of(SocketKind::Udp, destination.port())
            && *destination.ip() == self.own_address()
            && self.socket(only).takes_datagram(source, destination)
        {
            return self.deliver(only, datagram);
        }
        self.distribute(datagram);
    }

    /// Finds the receivers of any datagram among any sockets.
    #[inline(never)]
    fn distribute(&mut self, datagram: Payload) {
        let Payload { source, destination, .. } = datagram;
        let holders = self.holders_of(SocketKind::Udp, destination.port()).iter().copied();
        let receivers = holders.filter(|id| self.socket(*id).takes_datagram(source, destination));
        if is_for_many(*destination.ip()) {
            for id in Vec::from_iter(receivers.filter(|id| self.is_member(*id, &datagram))) {
                self.deliver(id, datagram.clone());
            }
            return;
        }
        let receiver = self.select_receiver(receivers, source);
        // The network may have misdirected the datagram.
        if !self.is_own(*destination.ip()) {
            return;
        }
        if let Some(id) = receiver {
            self.deliver(id, datagram);
        } else if let Some(refusal) = datagram.refusal() {
            self.send_to_one(refusal);
        }
    }

    /// Whether a socket gets a broadcast or multicast datagram to its port.
    fn is_member(&self, id: SocketId, datagram: &Payload) -> bool {
        let group = *datagram.destination.ip();
        if is_broadcast(group) {
            return true;
        }
        let wanted = GroupMembership { group, is_on_loopback: datagram.source.ip().is_loopback() };
        let has_joined = |id: &SocketId| self.settings(*id).groups.contains(&wanted);
        if self.settings(id).wants_only_own_groups {
            return has_joined(&id);
        }
        group == ALL_HOSTS || self.sockets.keys().any(has_joined)
    }

    #[inline(always)]
    fn deliver(&mut self, id: SocketId, payload: Payload) {
        let arrival = self.wall_clock;
        let socket = self.socket_mut(id);
        let SocketState::Udp(mailbox) = &mut socket.state else { return };
        let capacity = socket.settings.receive_buffer.unwrap_or(DATAGRAM_BUFFER);
        let has_room = mailbox.buffer_used < capacity;
        let queues_errors = socket.settings.queues_errors;
        let queue = match payload.header.role {
            DatagramRole::Refusal if queues_errors || mailbox.peer.is_some() => {
                mailbox.error = Some(SocketError::ConnectionRefused);
                (queues_errors && has_room).then_some(&mut mailbox.refusals)
            }
            DatagramRole::Plain | DatagramRole::Refusable if has_room => {
                Some(&mut mailbox.datagrams)
            }
            _ => return,
        };
        if let Some(queue) = queue {
            mailbox.buffer_used += space_of(&payload);
            queue.push_back(ReceivedDatagram { payload, arrival });
        }
        self.changed.insert(id);
    }
}
