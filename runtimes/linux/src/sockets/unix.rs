//! Unix sockets whose ends all belong to one process (unix(7)). The simulator never sees them.
//!
//! Only the tokio runtime needs these. The programs of the process runtime get real ones.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::Shutdown;

use crate::netstack::Readiness;
use libc::{EAGAIN, ECONNREFUSED, EINVAL, ENOTCONN, EOPNOTSUPP, SOL_SOCKET};
use seedbed_sim::VecSet;

use super::addresses::encode_unix;
use super::options::Options;
use super::table::{NO_CREDENTIALS, parse_shutdown};
use super::{
    ControlMessage, Incoming, Outgoing, RawAddress, Reply, Request, SocketHandle, SocketType,
    automatic_name, control, fail, not_simulated,
};
use crate::errno::CallResult;

/// The buffer space that a write takes beyond its bytes.
const WRITE_OVERHEAD: usize = 768;
/// `SCM_MAX_FD`
const RIGHTS_MAX: usize = 253;

/// The key under which other sockets find a bound one.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Binding {
    File { inode: u64 },
    Abstract { name: Vec<u8>, kind: i32 },
}

/// The unread part of one write.
#[derive(Debug)]
struct UnixMessage {
    bytes: Vec<u8>,
    sender_name: Vec<u8>,
    rights: Vec<i32>,
}

#[derive(Debug)]
struct UnixPeer {
    /// The socket may have been closed.
    handle: SocketHandle,
    name: Vec<u8>,
}

#[derive(Debug, Default)]
struct UnixBacklog {
    waiting: VecDeque<SocketHandle>,
    limit: usize,
}

#[derive(Debug)]
struct UnixSocket {
    options: Options,
    /// Empty until the socket is bound.
    name: Vec<u8>,
    peer: Option<UnixPeer>,
    backlog: Option<UnixBacklog>,
    input: VecDeque<UnixMessage>,
    /// The sockets that may wait for room in `input` or in the backlog.
    senders: BTreeSet<SocketHandle>,
    is_read_shut: bool,
    is_write_shut: bool,
    /// Whether `ECONNRESET` is pending.
    is_reset: bool,
}

impl UnixSocket {
    fn kind(&self) -> i32 {
        self.options.socket_type.kind
    }

    fn has_connections(&self) -> bool {
        self.kind() != libc::SOCK_DGRAM
    }

    fn peer_handle(&self) -> Option<SocketHandle> {
        self.peer.as_ref().map(|peer| peer.handle)
    }

    fn buffer_used(&self) -> usize {
        self.input.iter().map(|message| message.bytes.len() + WRITE_OVERHEAD).sum()
    }

    /// Unread messages count against the buffer of their sender.
    fn send_buffer(&self) -> usize {
        self.options.number(SOL_SOCKET, libc::SO_SNDBUF) as usize
    }

    /// Linux wakes a writer only when three quarters of its buffer are free.
    fn wakes(&self, writer: &UnixSocket) -> bool {
        self.buffer_used() <= writer.send_buffer() / 4
    }

    /// Unlike a stream, a datagram socket reports a pending error before it does anything else.
    fn report_datagram_error(&mut self) -> CallResult {
        if !self.has_connections() && std::mem::take(&mut self.is_reset) {
            return fail(libc::ECONNRESET);
        }
        Ok(())
    }

    fn unread_bytes(&self) -> CallResult<usize> {
        let messages = if self.has_connections() { self.input.len() } else { 1 };
        match self.backlog {
            Some(_) => fail(EINVAL),
            None => Ok(self.input.iter().take(messages).map(|message| message.bytes.len()).sum()),
        }
    }

    /// Takes one message, or a part of the stream. A write with rights ends the part.
    fn take_input(&mut self, incoming: Incoming) -> CallResult<UnixMessage> {
        let is_stream = self.options.socket_type.is_stream();
        let sender_name = self.input[0].sender_name.clone();
        let mut taken = UnixMessage { bytes: Vec::new(), sender_name, rights: Vec::new() };
        let mut finished = 0;
        for message in &mut self.input {
            let room = if is_stream { incoming.room - taken.bytes.len() } else { usize::MAX };
            let count = message.bytes.len().min(room);
            taken.bytes.extend(&message.bytes[..count]);
            if !incoming.peeks {
                message.bytes.drain(..count);
                taken.rights.append(&mut message.rights);
                if message.bytes.is_empty() {
                    finished += 1;
                }
            } else if !message.rights.is_empty() {
                return not_simulated("`MSG_PEEK` for a message with descriptors");
            }
            if !is_stream || count == room || !taken.rights.is_empty() {
                break;
            }
        }
        self.input.drain(..finished);
        Ok(taken)
    }
}

#[derive(Debug, Default)]
pub(super) struct UnixSockets {
    sockets: BTreeMap<SocketHandle, UnixSocket>,
    bindings: BTreeMap<Binding, SocketHandle>,
    pub(super) changed: VecSet<SocketHandle>,
    pub(super) lost_descriptors: Vec<i32>,
    pub(super) credentials: [u32; 3],
}

impl UnixSockets {
    pub(super) fn open(&mut self, handle: SocketHandle, socket_type: SocketType) {
        let socket = UnixSocket {
            options: Options::new(socket_type),
            name: Vec::new(),
            peer: None,
            backlog: None,
            input: VecDeque::new(),
            senders: BTreeSet::new(),
            is_read_shut: false,
            is_write_shut: false,
            is_reset: false,
        };
        self.sockets.insert(handle, socket);
    }

    fn get(&mut self, handle: SocketHandle) -> &mut UnixSocket {
        self.sockets.get_mut(&handle).expect("the socket is closed")
    }

    pub(super) fn options(&self, handle: SocketHandle) -> &Options {
        &self.sockets[&handle].options
    }

    fn set_peer(&mut self, own: SocketHandle, handle: SocketHandle) {
        let name = self.get(handle).name.clone();
        self.get(own).peer = Some(UnixPeer { handle, name });
        self.get(handle).senders.insert(own);
    }

    pub(super) fn join(&mut self, [one, other]: [SocketHandle; 2]) {
        self.set_peer(one, other);
        self.set_peer(other, one);
    }

    fn wake_senders(&mut self, handle: SocketHandle) {
        let senders = std::mem::take(&mut self.get(handle).senders);
        self.changed.extend(senders);
    }

    pub(super) fn answer(&mut self, handle: SocketHandle, request: Request) -> CallResult<Reply> {
        let (socket, mut reply) = (self.get(handle), Reply::default());
        match request {
            Request::Accept | Request::Connect(_) => unreachable!("the table creates sockets"),
            Request::Bind(address) => self.bind(handle, &address)?,
            Request::Listen(_) if !socket.has_connections() => return fail(EOPNOTSUPP),
            Request::Listen(_) if socket.name.is_empty() || socket.peer.is_some() => {
                return fail(EINVAL);
            }
            Request::Listen(limit) => {
                socket.backlog.get_or_insert_default().limit = limit;
                self.wake_senders(handle);
            }
            Request::Shutdown(how) => self.shut_down(handle, parse_shutdown(how)?),
            Request::LocalAddress => reply.address = encode_unix(&socket.name),
            Request::PeerAddress => reply.address = self.peer_address(handle)?,
            Request::SetOption(key, value) => socket.options.set(key, &value)?,
            Request::GetOption(key) => reply.bytes = self.get_option(handle, key)?,
            Request::Send(message) => reply.count = self.send(handle, message)?,
            Request::Receive(incoming) => return self.receive(handle, incoming),
            Request::CountUnread => reply.count = socket.unread_bytes()?,
        }
        Ok(reply)
    }

    fn peer_address(&self, handle: SocketHandle) -> CallResult<Vec<u8>> {
        let peer = self.sockets[&handle].peer.as_ref();
        peer.map_or(fail(ENOTCONN), |peer| Ok(encode_unix(&peer.name)))
    }

    fn get_option(&mut self, handle: SocketHandle, key: [i32; 2]) -> CallResult<Vec<u8>> {
        let socket = self.get(handle);
        let number = match key {
            [SOL_SOCKET, libc::SO_ERROR] if std::mem::take(&mut socket.is_reset) => {
                libc::ECONNRESET
            }
            [SOL_SOCKET, libc::SO_ACCEPTCONN] => socket.backlog.is_some().into(),
            [SOL_SOCKET, libc::SO_PEERCRED] => {
                let is_known = socket.peer.is_some() || socket.backlog.is_some();
                let credentials = if is_known { self.credentials } else { NO_CREDENTIALS };
                return Ok(credentials.map(u32::to_ne_bytes).concat());
            }
            _ => return socket.options.get(key),
        };
        Ok(number.to_ne_bytes().to_vec())
    }

    fn binding(&self, handle: SocketHandle, name: &[u8], inode: Option<u64>) -> Binding {
        match inode {
            Some(inode) => Binding::File { inode },
            None => Binding::Abstract { name: name.to_vec(), kind: self.sockets[&handle].kind() },
        }
    }

    fn bind(&mut self, handle: SocketHandle, address: &RawAddress) -> CallResult {
        let name = match (address.unix_name()?, self.get(handle).name.is_empty()) {
            ([], false) => return Ok(()),
            (_, false) => return fail(EINVAL),
            ([], true) => format!("\0{}", automatic_name(handle.0 as u32)).into_bytes(),
            (name, true) => name.to_vec(),
        };
        let binding = self.binding(handle, &name, address.inode);
        if address.inode.is_none() && self.bindings.contains_key(&binding) {
            return fail(libc::EADDRINUSE);
        }
        self.bindings.insert(binding, handle);
        self.get(handle).name = name;
        Ok(())
    }

    /// The socket with this address, which must have the kind of socket `handle`.
    fn find(&self, handle: SocketHandle, address: &RawAddress) -> CallResult<SocketHandle> {
        let name = address.unix_name()?;
        match self.bindings.get(&self.binding(handle, name, address.inode)) {
            None if name.is_empty() => fail(EINVAL),
            None => fail(ECONNREFUSED),
            Some(found) if self.sockets[found].kind() == self.sockets[&handle].kind() => Ok(*found),
            Some(_) => fail(libc::EPROTOTYPE),
        }
    }

    /// A connected datagram socket receives only from its peer.
    fn check_sender(&self, sender: SocketHandle, receiver: SocketHandle) -> CallResult {
        let is_welcome = self.sockets[&receiver].peer_handle().is_none_or(|peer| peer == sender);
        if is_welcome { Ok(()) } else { fail(libc::EPERM) }
    }

    /// A datagram socket that leaves its peer discards its input. A peer that is connected to it
    /// learns of the loss.
    fn leave_peer(&mut self, handle: SocketHandle) {
        let socket = self.get(handle);
        let Some(peer) = socket.peer.take() else { return };
        let input = std::mem::take(&mut socket.input);
        if let Some(other) = self.sockets.get_mut(&peer.handle)
            && other.peer_handle() == Some(handle)
            && !input.is_empty()
        {
            other.is_reset = true;
            self.changed.insert(peer.handle);
        }
        self.lost_descriptors.extend(input.into_iter().flat_map(|message| message.rights));
        self.wake_senders(handle);
    }

    /// `server_end` is an unused handle, for the socket that `accept` will return.
    pub(super) fn connect(
        &mut self,
        handle: SocketHandle,
        address: &RawAddress,
        server_end: SocketHandle,
    ) -> CallResult {
        let socket = self.get(handle);
        if !socket.has_connections() && address.family()? == libc::AF_UNSPEC {
            self.leave_peer(handle);
            return Ok(());
        }
        let (is_connected, listens) = (socket.peer.is_some(), socket.backlog.is_some());
        let target = self.find(handle, address)?;
        let listener = self.get(target);
        if !listener.has_connections() {
            self.check_sender(handle, target)?;
            if self.get(handle).peer_handle() != Some(target) {
                self.leave_peer(handle);
            }
            self.set_peer(handle, target);
            return Ok(());
        }
        match listener.backlog.as_mut().filter(|_| !listener.is_read_shut) {
            None => return fail(ECONNREFUSED),
            Some(backlog) if backlog.waiting.len() > backlog.limit => {
                listener.senders.insert(handle);
                return fail(EAGAIN);
            }
            Some(_) if is_connected => return fail(libc::EISCONN),
            Some(_) if listens => return fail(EINVAL),
            Some(backlog) => backlog.waiting.push_back(server_end),
        }
        let (socket_type, name) = (listener.options.socket_type, listener.name.clone());
        self.open(server_end, socket_type);
        self.get(server_end).name = name;
        self.join([handle, server_end]);
        self.changed.insert(target);
        Ok(())
    }

    /// Returns the new socket, and the address of its peer.
    pub(super) fn accept(&mut self, handle: SocketHandle) -> CallResult<(SocketHandle, Vec<u8>)> {
        let socket = self.get(handle);
        let accepted = match socket.backlog.as_mut().map(|backlog| backlog.waiting.pop_front()) {
            Some(Some(accepted)) => accepted,
            Some(None) => return fail(EAGAIN),
            _ => return fail(if socket.has_connections() { EINVAL } else { EOPNOTSUPP }),
        };
        self.wake_senders(handle);
        Ok((accepted, self.peer_address(accepted)?))
    }

    fn receiver_of(
        &mut self,
        handle: SocketHandle,
        to: Option<&RawAddress>,
    ) -> CallResult<SocketHandle> {
        let socket = &self.sockets[&handle];
        let receiver = match (socket.kind(), to, socket.peer_handle()) {
            (libc::SOCK_STREAM, Some(_), Some(_)) => return fail(libc::EISCONN),
            (libc::SOCK_STREAM, Some(_), None) => return fail(EOPNOTSUPP),
            (libc::SOCK_DGRAM, Some(address), _) => self.find(handle, address)?,
            (_, _, Some(peer)) => peer,
            (_, _, None) => return fail(ENOTCONN),
        };
        match self.sockets.get(&receiver) {
            _ if socket.is_write_shut => fail(libc::EPIPE),
            Some(other) if other.is_read_shut => {
                self.check_sender(handle, receiver).and(fail(libc::EPIPE))
            }
            Some(_) => self.check_sender(handle, receiver).and(Ok(receiver)),
            None => {
                self.leave_peer(handle);
                fail(ECONNREFUSED)
            }
        }
    }

    fn send(&mut self, handle: SocketHandle, mut message: Outgoing) -> CallResult<usize> {
        let rights = rights_of(&message.controls)?;
        self.get(handle).report_datagram_error()?;
        let target = self.receiver_of(handle, message.to.as_ref())?;
        let (socket, length) = (self.get(handle), message.bytes.len());
        let is_stream = socket.options.socket_type.is_stream();
        let buffer = socket.send_buffer();
        if !is_stream && length > buffer - 32 {
            return fail(libc::EMSGSIZE);
        }
        if is_stream && length == 0 {
            self.lost_descriptors.extend(rights);
            return Ok(0);
        }
        let sender_name = socket.name.clone();
        let receiver = self.get(target);
        receiver.senders.insert(handle);
        if receiver.buffer_used() >= buffer {
            return fail(EAGAIN);
        }
        // Linux splits a stream so that two parts fit into the buffer.
        let length = if is_stream { length.min(buffer / 2 - 64) } else { length };
        message.bytes.truncate(length);
        receiver.input.push_back(UnixMessage { bytes: message.bytes, sender_name, rights });
        self.changed.insert(target);
        Ok(length)
    }

    fn receive(&mut self, handle: SocketHandle, incoming: Incoming) -> CallResult<Reply> {
        let (socket, mut reply) = (self.get(handle), Reply::default());
        if socket.has_connections() && socket.peer.is_none() {
            return fail(if socket.options.socket_type.is_stream() { EINVAL } else { ENOTCONN });
        }
        socket.report_datagram_error()?;
        if socket.input.is_empty() {
            if std::mem::take(&mut socket.is_reset) {
                return fail(libc::ECONNRESET);
            }
            return if socket.is_read_shut && socket.has_connections() {
                Ok(reply)
            } else {
                fail(EAGAIN)
            };
        }
        let UnixMessage { bytes, sender_name, mut rights } = socket.take_input(incoming)?;
        let socket = &self.sockets[&handle];
        let mut writers = socket.senders.iter().filter_map(|writer| self.sockets.get(writer));
        if writers.all(|writer| socket.wakes(writer)) {
            self.wake_senders(handle);
        }
        let capacity =
            incoming.control_room.saturating_sub(control::HEADER_BYTES) / size_of::<i32>();
        if rights.len() > capacity {
            self.lost_descriptors.extend(rights.drain(capacity..));
            reply.flags = libc::MSG_CTRUNC;
        }
        if !rights.is_empty() {
            reply.controls.push(ControlMessage::with_rights(&rights));
        }
        if !sender_name.is_empty() {
            reply.address = encode_unix(&sender_name);
        }
        Ok(Reply { bytes, ..reply })
    }

    /// The other end of a connection, if it is still open. It is about to change.
    fn notify_peer(&mut self, handle: SocketHandle) -> Option<&mut UnixSocket> {
        let socket = &self.sockets[&handle];
        let peer = socket.peer_handle().filter(|_| socket.has_connections())?;
        self.changed.insert(peer);
        self.sockets.get_mut(&peer)
    }

    fn shut_down(&mut self, handle: SocketHandle, how: Shutdown) {
        let socket = self.get(handle);
        socket.is_read_shut |= how != Shutdown::Write;
        socket.is_write_shut |= how != Shutdown::Read;
        self.changed.insert(handle);
        if let Some(peer) = self.notify_peer(handle) {
            peer.is_write_shut |= how != Shutdown::Write;
            peer.is_read_shut |= how != Shutdown::Read;
        }
    }

    pub(super) fn close(&mut self, handle: SocketHandle) {
        let has_unread = !self.get(handle).input.is_empty();
        self.remove(handle, has_unread);
    }

    fn remove(&mut self, handle: SocketHandle, resets: bool) {
        self.shut_down(handle, Shutdown::Both);
        self.wake_senders(handle);
        if let Some(peer) = self.notify_peer(handle) {
            peer.is_reset = resets;
        }
        self.bindings.retain(|_, bound| *bound != handle);
        let socket = self.sockets.remove(&handle).expect("the socket is closed");
        self.lost_descriptors.extend(socket.input.into_iter().flat_map(|message| message.rights));
        for waiting in socket.backlog.unwrap_or_default().waiting {
            self.remove(waiting, true);
        }
    }

    pub(super) fn readiness(&self, handle: SocketHandle) -> Readiness {
        let socket = &self.sockets[&handle];
        let peer = socket.peer_handle().and_then(|peer| self.sockets.get(&peer));
        let listens = socket.backlog.is_some();
        let has_client = socket.backlog.as_ref().is_some_and(|backlog| !backlog.waiting.is_empty());
        let is_fresh = socket.has_connections() && socket.peer.is_none() && !listens;
        let mut ready = Readiness::empty();
        ready.set(
            Readiness::READABLE,
            has_client || socket.is_read_shut || !socket.input.is_empty(),
        );
        ready.set(Readiness::WRITABLE, !listens && peer.is_none_or(|peer| peer.wakes(socket)));
        ready.set(Readiness::READ_CLOSED, socket.is_read_shut);
        ready.set(Readiness::HUNG_UP, is_fresh || (socket.is_read_shut && socket.is_write_shut));
        ready.set(Readiness::ERROR, socket.is_reset);
        ready
    }
}

fn rights_of(controls: &[ControlMessage]) -> CallResult<Vec<i32>> {
    let mut rights = Vec::new();
    for control in controls {
        match (control.rights(), control.key) {
            (Some(descriptors), _) => rights.extend(descriptors),
            (None, [SOL_SOCKET, libc::SCM_CREDENTIALS]) => {
                return not_simulated("`SCM_CREDENTIALS`");
            }
            (None, [SOL_SOCKET, _]) => return fail(EINVAL),
            (None, _) => {}
        }
    }
    if rights.len() > RIGHTS_MAX { fail(EINVAL) } else { Ok(rights) }
}
