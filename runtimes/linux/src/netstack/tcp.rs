//! Listeners and byte streams.

use std::collections::VecDeque;
use std::net::{Shutdown, SocketAddrV4};

use seedbed_sim::runtime::net::{ConnectionError, DatagramHeader, Payload};

use super::events::SocketAction;
use super::{Readiness, SocketError, SocketId, SocketResult, SocketState, Sockets};

/// By default, a stream stops taking messages from the kernel while it has this many unread bytes.
const RECEIVE_BUFFER: usize = 64 << 10;

/// The most bytes in one message. A longer write arrives in parts.
const SEGMENT_BYTES_MAX: usize = 64 << 10;

/// The connections that a listener has not passed to its program.
#[derive(Debug)]
pub(super) struct Backlog {
    pub(super) waiting: VecDeque<SocketId>,
    limit: usize,
}

impl Backlog {
    /// Linux admits one connection more than the limit.
    pub(super) fn has_room(&self) -> bool {
        self.waiting.len() <= self.limit
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StreamPhase {
    Connecting,
    /// The connection waits in a listener's backlog.
    Unaccepted,
    Open,
}

/// A TCP socket with a connection.
#[derive(Debug)]
pub(super) struct ByteStream {
    pub(super) peer: SocketAddrV4,
    pub(super) phase: StreamPhase,
    pub(super) input: VecDeque<u8>,
    /// The bytes that the program may write before the next window update.
    pub(super) room: u64,
    pub(super) error: Option<SocketError>,
    /// Whether the kernel has been told to deliver messages.
    pub(super) is_reading: bool,
    /// Whether the peer has ended its stream in order.
    pub(super) has_end: bool,
    has_failed: bool,
    /// Whether the peer has ended its stream before this end.
    closes_second: bool,
    is_read_shut: bool,
    is_write_shut: bool,
}

impl ByteStream {
    pub(super) fn connecting(peer: SocketAddrV4) -> ByteStream {
        ByteStream {
            peer,
            phase: StreamPhase::Connecting,
            input: VecDeque::new(),
            room: 0,
            error: None,
            is_reading: true,
            has_end: false,
            has_failed: false,
            closes_second: false,
            is_read_shut: false,
            is_write_shut: false,
        }
    }

    fn is_connecting(&self) -> bool {
        self.phase == StreamPhase::Connecting && !self.has_failed
    }

    pub(super) fn is_connected(&self) -> bool {
        let is_finished = self.has_end && self.is_write_shut;
        !self.is_connecting() && !self.has_failed && !is_finished
    }

    pub(super) fn second_connect_error(&mut self) -> SocketError {
        match self.phase {
            _ if self.is_connecting() => SocketError::AlreadyConnecting,
            StreamPhase::Connecting => self.error.take().unwrap_or(SocketError::ConnectionAborted),
            StreamPhase::Unaccepted | StreamPhase::Open => SocketError::AlreadyConnected,
        }
    }

    pub(super) fn note_peer_closing(&mut self) {
        self.closes_second |= !self.is_write_shut;
    }

    /// Only the end that closes first enters `TIME_WAIT`.
    pub(super) fn closes_first(&self) -> bool {
        !self.closes_second && !self.has_failed
    }

    /// Whether the program has not yet taken some bytes, or the connection itself.
    pub(super) fn has_unread(&self) -> bool {
        self.phase != StreamPhase::Open || !self.input.is_empty()
    }

    pub(super) fn wants_input(&self, buffer: Option<usize>) -> bool {
        self.input.len() < buffer.unwrap_or(RECEIVE_BUFFER)
    }

    /// Linux resets a connection that receives data after both directions were shut down.
    pub(super) fn refuses_input(&self) -> bool {
        self.is_read_shut && self.is_write_shut
    }

    pub(super) fn fail(&mut self, error: ConnectionError) {
        let is_half_closed = self.has_end && !self.is_write_shut;
        self.error = Some(match error {
            ConnectionError::Reset if is_half_closed => SocketError::BrokenPipe,
            error => error.into(),
        });
        self.has_failed = true;
        self.is_read_shut = true;
        self.is_write_shut = true;
    }

    /// Linux returns buffered data first, then the end of the stream, and only then an error.
    pub(super) fn peek(&mut self, buffer: &mut [u8]) -> SocketResult<usize> {
        if self.input.is_empty() && !self.has_end {
            if let Some(error) = self.error.take() {
                return Err(error);
            }
            if !self.is_read_shut {
                return Err(SocketError::WouldBlock);
            }
        }
        let count = self.input.len().min(buffer.len());
        let (first, second) = self.input.as_slices();
        let split = first.len().min(count);
        buffer[..split].copy_from_slice(&first[..split]);
        buffer[split..count].copy_from_slice(&second[..count - split]);
        Ok(count)
    }

    pub(super) fn consume(&mut self, count: usize) {
        self.input.drain(..count);
    }

    pub(super) fn readiness(&self) -> Readiness {
        let mut ready = Readiness::empty();
        if self.is_connecting() {
            return ready;
        }
        let is_read_closed = self.has_end || self.is_read_shut;
        ready.set(Readiness::READABLE, is_read_closed || !self.input.is_empty());
        ready.set(Readiness::WRITABLE, self.is_write_shut || self.room > 0);
        ready.set(Readiness::READ_CLOSED, is_read_closed);
        ready.set(Readiness::HUNG_UP, is_read_closed && self.is_write_shut);
        ready.set(Readiness::ERROR, self.error.is_some());
        ready
    }
}

impl Sockets {
    /// Accepts connections on the socket's address. While more than `backlog` connections wait for
    /// [`Sockets::accept`], the host ignores new ones.
    pub fn listen(&mut self, id: SocketId, backlog: usize) -> SocketResult {
        match &mut self.socket_mut(id).state {
            SocketState::Fresh => {}
            SocketState::Listening(known) => {
                known.limit = backlog;
                self.touched.insert(id);
                return Ok(());
            }
            SocketState::Stream(_) => return Err(SocketError::InvalidArgument),
            SocketState::Udp(_) => return Err(SocketError::Unsupported),
        }
        self.bind_if_unbound(id)?;
        let claim = self.socket(id).claim();
        if self.is_taken(id, claim) {
            return Err(SocketError::AddressInUse);
        }
        // The kernel has one listener for all sockets that share an address.
        for address in claim.addresses() {
            if self.listeners_on(address).next().is_none() {
                self.actions.push(SocketAction::Listen(address));
            }
        }
        self.touched.insert(id);
        let backlog = Backlog { waiting: VecDeque::new(), limit: backlog };
        self.socket_mut(id).state = SocketState::Listening(backlog);
        Ok(())
    }

    /// The number of connections that wait for [`Sockets::accept`], if the socket listens.
    pub fn backlog_length(&self, id: SocketId) -> Option<usize> {
        let SocketState::Listening(backlog) = &self.socket(id).state else { return None };
        Some(backlog.waiting.len())
    }

    /// Takes the oldest connection from a listener's backlog.
    pub fn accept(&mut self, listener: SocketId) -> SocketResult<SocketId> {
        let id = match &mut self.socket_mut(listener).state {
            SocketState::Listening(backlog) => backlog.waiting.pop_front(),
            SocketState::Udp(_) => return Err(SocketError::Unsupported),
            SocketState::Fresh | SocketState::Stream(_) => {
                return Err(SocketError::InvalidArgument);
            }
        };
        let id = id.ok_or(SocketError::WouldBlock)?;
        self.stream_mut(id)?.phase = StreamPhase::Open;
        self.touched.extend([listener, id]);
        self.changed.insert(id);
        Ok(id)
    }

    /// Ends one or both directions. A listener has only the incoming one.
    pub fn shutdown(&mut self, id: SocketId, how: Shutdown) -> SocketResult {
        match &mut self.socket_mut(id).state {
            SocketState::Udp(mailbox) => {
                let result = mailbox.shut_down(how);
                self.changed.insert(id);
                result
            }
            SocketState::Listening(_) => {
                if how != Shutdown::Write {
                    self.disconnect(id);
                }
                Ok(())
            }
            SocketState::Fresh | SocketState::Stream(_) => self.shut_down_stream(id, how),
        }
    }

    fn shut_down_stream(&mut self, id: SocketId, how: Shutdown) -> SocketResult {
        let stream = self.stream_mut(id)?;
        if stream.is_connecting() {
            stream.fail(ConnectionError::Reset);
            self.actions.push(SocketAction::Abort(id));
            self.changed.insert(id);
            return Ok(());
        }
        if !stream.is_connected() {
            return Err(SocketError::NotConnected);
        }
        stream.is_read_shut |= how != Shutdown::Write;
        if how != Shutdown::Read && !std::mem::replace(&mut stream.is_write_shut, true) {
            self.actions.push(SocketAction::Shutdown(id));
            self.announce_close(id);
        }
        self.changed.insert(id);
        Ok(())
    }

    /// Tells a peer on this host at once that it closes second. Its segment arrives only after the
    /// step, so both ends could otherwise enter `TIME_WAIT`.
    pub(super) fn announce_close(&mut self, id: SocketId) {
        let socket = self.socket(id);
        if let SocketState::Stream(own) = &socket.state
            && own.closes_first()
            && self.is_own(*own.peer.ip())
            && let Some(peer) = self.stream_between(own.peer, socket.local)
            && let Ok(stream) = self.stream_mut(peer)
        {
            stream.note_peer_closing();
            self.touched.insert(peer);
        }
    }

    pub(super) fn stream_between(
        &self,
        local: SocketAddrV4,
        peer: SocketAddrV4,
    ) -> Option<SocketId> {
        self.sockets.iter().find_map(|(id, socket)| match &socket.state {
            SocketState::Stream(stream) if !stream.has_failed => {
                (socket.local == local && stream.peer == peer).then_some(*id)
            }
            _ => None,
        })
    }

    pub(super) fn stream_mut(&mut self, id: SocketId) -> SocketResult<&mut ByteStream> {
        match &mut self.socket_mut(id).state {
            SocketState::Stream(stream) => Ok(stream),
            _ => Err(SocketError::NotConnected),
        }
    }

    pub(super) fn write_stream(&mut self, id: SocketId, bytes: &[u8]) -> SocketResult<usize> {
        let source = self.socket(id).local;
        let stream = self.stream_mut(id)?;
        if stream.is_write_shut {
            return Err(stream.error.take().unwrap_or(SocketError::BrokenPipe));
        }
        if stream.is_connecting() || (stream.room == 0 && !bytes.is_empty()) {
            return Err(SocketError::WouldBlock);
        }
        let count = bytes.len().min(stream.room as usize);
        stream.room -= count as u64;
        let (destination, header) = (stream.peer, DatagramHeader::default());
        for part in bytes[..count].chunks(SEGMENT_BYTES_MAX) {
            let payload = Payload { source, destination, header, bytes: part.to_vec() };
            self.actions.push(SocketAction::Write { socket: id, payload });
        }
        self.touched.insert(id);
        Ok(count)
    }
}
