//! The calls that send and receive: their buffers, their flags, and batches.

use std::mem::offset_of;
use std::ops::Range;

use libc::{EAGAIN, EPOLLERR, EPOLLRDHUP, MSG_OOB, MSG_TRUNC, MSG_WAITALL, mmsghdr, msghdr};

use super::addresses::store_address;
use super::{
    Attempt, Incoming, Outgoing, RawAddress, Reply, Request, SocketCall, control, fail,
    not_simulated,
};
use crate::errno::{CallError, CallResult};
use crate::memory::{CallerMemory, int_at, length_of, read_buffers, word_at};

/// One request has at most this many bytes of a stream.
const PART_BYTES: usize = 64 << 10;
/// No socket takes a longer message.
const MESSAGE_BYTES_MAX: usize = 8 << 20;
/// `net.core.optmem_max`
const CONTROL_BYTES_MAX: usize = 128 << 10;

/// The flags of a call such as `recvfrom`, and 0 for a call without flags.
pub fn flags_of_call(number: i64, arguments: [u64; 6]) -> i32 {
    match number {
        libc::SYS_recvmsg | libc::SYS_sendmsg => arguments[2] as i32,
        libc::SYS_recvfrom | libc::SYS_sendto | libc::SYS_recvmmsg | libc::SYS_sendmmsg => {
            arguments[3] as i32
        }
        _ => 0,
    }
}

/// The places of one message in a program's memory. A null pointer stands for a missing part.
#[derive(Debug, Default)]
pub struct MessageLayout {
    buffers: Vec<Range<u64>>,
    address: u64,
    /// The length of a destination.
    address_length: i32,
    /// Points to the room for a sender's address.
    address_size: u64,
    control: u64,
    /// The size of the buffer for control messages.
    pub control_length: usize,
    /// The `msghdr`, if the call has one.
    header: Option<u64>,
}

fn buffer_at(address: u64, length: u64) -> Range<u64> {
    address..address.saturating_add(length.min(i32::MAX as u64))
}

fn read_vector(memory: &dyn CallerMemory, address: u64, count: u64) -> CallResult<Vec<Range<u64>>> {
    let buffers = read_buffers(memory, address, count)?.into_iter();
    Ok(buffers.map(|[address, length]| buffer_at(address, length)).collect())
}

impl MessageLayout {
    /// The message of a call that transfers only one.
    pub fn of_call(
        memory: &dyn CallerMemory,
        number: i64,
        arguments: [u64; 6],
    ) -> CallResult<Self> {
        let [_, second, third, _, fifth, sixth] = arguments;
        let mut layout = MessageLayout::default();
        match number {
            libc::SYS_recvmsg | libc::SYS_sendmsg => return Self::of_header(memory, second),
            libc::SYS_readv | libc::SYS_writev => {
                layout.buffers = read_vector(memory, second, third)?
            }
            _ => layout.buffers.push(buffer_at(second, third)),
        }
        if matches!(number, libc::SYS_recvfrom | libc::SYS_sendto) {
            layout.address = fifth;
            layout.address_length = sixth as i32;
            layout.address_size = sixth;
        }
        Ok(layout)
    }

    /// The message that a `msghdr` describes.
    pub fn of_header(memory: &dyn CallerMemory, header: u64) -> CallResult<Self> {
        let fields = memory.read_bytes(header, size_of::<msghdr>())?;
        let word = |offset| word_at(&fields, offset);
        let count = word(offset_of!(msghdr, msg_iovlen))?;
        if count > libc::UIO_MAXIOV as u64 {
            return fail(libc::EMSGSIZE);
        }
        let address_length = int_at(&fields, offset_of!(msghdr, msg_namelen))?;
        Ok(MessageLayout {
            buffers: read_vector(memory, word(offset_of!(msghdr, msg_iov))?, count)?,
            address: word(offset_of!(msghdr, msg_name))?,
            address_length: address_length.min(size_of::<libc::sockaddr_storage>() as i32),
            address_size: header + offset_of!(msghdr, msg_namelen) as u64,
            control: word(offset_of!(msghdr, msg_control))?,
            control_length: word(offset_of!(msghdr, msg_controllen))? as usize,
            header: Some(header),
        })
    }

    /// The size of all buffers.
    pub fn length(&self) -> usize {
        self.buffers.iter().map(|buffer| (buffer.end - buffer.start) as usize).sum()
    }

    /// The ranges of memory that hold a part of the message. None of them is empty.
    pub fn pieces(&self, part: Range<usize>) -> impl Iterator<Item = Range<u64>> {
        let mut offset = 0;
        self.buffers.iter().filter_map(move |buffer| {
            let length = buffer.end - buffer.start;
            let place =
                |bound: usize| buffer.start + (bound as u64).saturating_sub(offset).min(length);
            let piece = place(part.start)..place(part.end);
            offset += length;
            (!piece.is_empty()).then_some(piece)
        })
    }

    /// Reads a part of the message.
    pub fn gather(&self, memory: &dyn CallerMemory, part: Range<usize>) -> CallResult<Vec<u8>> {
        let mut bytes = Vec::new();
        for piece in self.pieces(part) {
            let own = memory.read_bytes(piece.start, (piece.end - piece.start) as usize)?;
            if bytes.is_empty() {
                bytes = own;
            } else {
                bytes.extend(own);
            }
        }
        Ok(bytes)
    }

    fn scatter(&self, memory: &dyn CallerMemory, offset: usize, mut bytes: &[u8]) -> CallResult {
        for piece in self.pieces(offset..offset + bytes.len()) {
            let (own, rest) = bytes.split_at((piece.end - piece.start) as usize);
            memory.store_input(piece.start, own)?;
            bytes = rest;
        }
        Ok(())
    }

    /// The destination that a sending call names.
    pub fn destination(&self, memory: &dyn CallerMemory) -> CallResult<Option<RawAddress>> {
        if self.address == 0 || length_of(self.address_length)? == 0 {
            return Ok(None);
        }
        RawAddress::read(memory, self.address, self.address_length).map(Some)
    }

    fn control_room(&self) -> usize {
        if self.control == 0 { 0 } else { self.control_length }
    }

    /// Stores the results of a receiving call, apart from the data.
    fn describe(&self, memory: &dyn CallerMemory, reply: &Reply, mut flags: i32) -> CallResult {
        if self.address != 0 {
            store_address(memory, self.address, self.address_size, &reply.address)?;
        }
        let Some(header) = self.header else { return Ok(()) };
        let controls = control::encode(&reply.controls, self.control_room(), &mut flags);
        memory.write_bytes(self.control, &controls)?;
        let store = |offset: usize, bytes: &[u8]| memory.write_bytes(header + offset as u64, bytes);
        store(offset_of!(msghdr, msg_controllen), &controls.len().to_ne_bytes())?;
        store(offset_of!(msghdr, msg_flags), &(flags | reply.flags).to_ne_bytes())
    }
}

impl SocketCall<'_> {
    pub(super) fn transfer(&mut self, number: i64, arguments: [u64; 6]) -> CallResult<Attempt> {
        let flags = flags_of_call(number, arguments);
        if matches!(number, libc::SYS_recvmmsg | libc::SYS_sendmmsg) {
            return self.transfer_batch(number == libc::SYS_sendmmsg, arguments, flags);
        }
        let layout = MessageLayout::of_call(self.memory, number, arguments)?;
        match number {
            libc::SYS_read | libc::SYS_readv | libc::SYS_writev if layout.length() == 0 => {
                Ok(Attempt::Done(0))
            }
            libc::SYS_read | libc::SYS_readv | libc::SYS_recvfrom | libc::SYS_recvmsg => {
                self.receive(&layout, flags)
            }
            _ => self.send(&layout, flags),
        }
    }

    fn has_events(&self, events: i32) -> bool {
        self.socket.status().events & events != 0
    }

    /// Pauses or ends a transfer that cannot go on. A call that has made progress does not fail.
    fn interrupt(&self, error: CallError, timeout_ns: Option<u64>) -> CallResult<Attempt> {
        let result = if self.done > 0 { Ok(self.done) } else { Err(error.clone()) };
        match error {
            CallError::Errno(EAGAIN) => self.wait(timeout_ns, result),
            CallError::Errno(_) => result.map(Attempt::Done),
            CallError::NotSimulated(_) => Err(error),
        }
    }

    fn send(&mut self, layout: &MessageLayout, flags: i32) -> CallResult<Attempt> {
        let (memory, length) = (self.memory, layout.length());
        let socket_type = self.socket.status().socket_type;
        if flags & MSG_OOB != 0 && socket_type.is_stream() {
            return not_simulated("urgent data (`MSG_OOB`)");
        }
        if flags & libc::MSG_MORE != 0 && socket_type.is_udp() {
            return not_simulated("`MSG_MORE` for a datagram");
        }
        // Linux answers the same if `net.ipv4.tcp_fastopen` is 0.
        if flags & MSG_OOB != 0 || (flags & libc::MSG_FASTOPEN != 0 && socket_type.is_tcp()) {
            return fail(libc::EOPNOTSUPP);
        }
        if layout.control_length > CONTROL_BYTES_MAX {
            return fail(libc::ENOBUFS);
        }
        if !socket_type.is_stream() && length > MESSAGE_BYTES_MAX {
            return fail(libc::EMSGSIZE);
        }
        self.send_parts(length, flags, |part| {
            let control_length = if part.start == 0 { layout.control_length } else { 0 };
            let controls = control::parse(&memory.read_bytes(layout.control, control_length)?)?;
            let to = layout.destination(memory)?;
            Ok(Outgoing { bytes: layout.gather(memory, part)?, to, controls })
        })
    }

    /// Sends bytes that the runtime has read, for `sendfile` or `splice`.
    pub fn send_bytes(&mut self, bytes: &[u8]) -> CallResult<Attempt> {
        if !self.socket.status().socket_type.is_stream() {
            return not_simulated("`sendfile` or `splice` to a datagram socket");
        }
        let start = self.done;
        self.send_parts(start + bytes.len(), 0, |part| {
            let bytes = bytes[part.start - start..part.end - start].to_vec();
            Ok(Outgoing { bytes, ..Outgoing::default() })
        })
    }

    /// Receives bytes for `splice`, without a wait.
    pub fn receive_bytes(&mut self, room: usize, peeks: bool) -> CallResult<Vec<u8>> {
        if !self.socket.status().socket_type.is_stream() {
            return not_simulated("`splice` from a datagram socket");
        }
        let incoming = Incoming { room, control_room: 0, peeks, reads_errors: false };
        Ok(self.socket.ask(Request::Receive(incoming))?.bytes)
    }

    fn send_parts(
        &mut self,
        length: usize,
        flags: i32,
        read_part: impl Fn(Range<usize>) -> CallResult<Outgoing>,
    ) -> CallResult<Attempt> {
        let status = self.socket.status();
        let is_stream = status.socket_type.is_stream();
        // After some progress, a pending error stays for the next call.
        while self.done == 0 || !self.has_events(EPOLLERR) {
            let end = if is_stream { length.min(self.done + PART_BYTES) } else { length };
            match read_part(self.done..end).and_then(|part| self.socket.ask(Request::Send(part))) {
                Ok(reply) => self.done += reply.count,
                Err(error) => {
                    let is_broken = error == CallError::Errno(libc::EPIPE) && self.done == 0;
                    if is_broken && is_stream && flags & libc::MSG_NOSIGNAL == 0 {
                        self.socket.signal_broken_pipe();
                    }
                    return self.interrupt(error, status.send_timeout_ns);
                }
            }
            if self.done >= length {
                break;
            }
        }
        Ok(Attempt::Done(self.done))
    }

    fn receive(&mut self, layout: &MessageLayout, flags: i32) -> CallResult<Attempt> {
        let status = self.socket.status();
        let socket_type = status.socket_type;
        if flags & MSG_OOB != 0 && !socket_type.is_udp() {
            return fail(if socket_type.is_stream() { libc::EINVAL } else { libc::EOPNOTSUPP });
        }
        let incoming = Incoming {
            room: layout.length(),
            control_room: layout.control_room(),
            peeks: flags & libc::MSG_PEEK != 0,
            reads_errors: flags & libc::MSG_ERRQUEUE != 0 && socket_type.is_inet(),
        };
        self.is_nonblocking |= incoming.reads_errors;
        if socket_type.is_stream() {
            return self.receive_stream(layout, incoming, flags);
        }
        let reply = match self.socket.ask(Request::Receive(incoming)) {
            Ok(reply) => reply,
            // After `shutdown`, only a call that would block returns the end.
            Err(CallError::Errno(EAGAIN))
                if !self.is_nonblocking && self.has_events(EPOLLRDHUP) =>
            {
                Reply::default()
            }
            Err(error) => return self.interrupt(error, status.receive_timeout_ns),
        };
        let length = reply.bytes.len();
        let cut = if length > incoming.room { MSG_TRUNC } else { 0 };
        layout.scatter(self.memory, 0, &reply.bytes)?;
        layout.describe(self.memory, &reply, cut | flags & libc::MSG_CMSG_CLOEXEC)?;
        Ok(Attempt::Done(if flags & MSG_TRUNC != 0 { length } else { length.min(incoming.room) }))
    }

    fn receive_stream(
        &mut self,
        layout: &MessageLayout,
        incoming: Incoming,
        flags: i32,
    ) -> CallResult<Attempt> {
        let status = self.socket.status();
        let (is_tcp, fills_all) = (status.socket_type.is_tcp(), flags & MSG_WAITALL != 0);
        if fills_all && incoming.control_room > 0 && !is_tcp {
            return not_simulated("`MSG_WAITALL` with control messages");
        }
        loop {
            let may_take_error = self.done > 0 && self.has_events(EPOLLERR);
            if may_take_error && self.socket.ask(Request::CountUnread)?.count == 0 {
                return Ok(Attempt::Done(self.done));
            }
            let rest = Incoming { room: incoming.room - self.done, ..incoming };
            let reply = match self.socket.ask(Request::Receive(rest)) {
                Ok(reply) => reply,
                Err(error) => return self.interrupt(error, status.receive_timeout_ns),
            };
            // With `MSG_TRUNC`, TCP discards the bytes.
            if !is_tcp || flags & MSG_TRUNC == 0 {
                layout.scatter(self.memory, self.done, &reply.bytes)?;
            }
            if self.done == 0 {
                layout.describe(self.memory, &reply, flags & libc::MSG_CMSG_CLOEXEC)?;
            }
            let total = self.done + reply.bytes.len();
            let wants_more = fills_all && total < incoming.room && !reply.bytes.is_empty();
            if wants_more && incoming.peeks && is_tcp && !self.has_events(EPOLLRDHUP) {
                return self.wait(status.receive_timeout_ns, Ok(total));
            }
            if !wants_more || incoming.peeks {
                return Ok(Attempt::Done(total));
            }
            self.done = total;
        }
    }

    /// Handles `sendmmsg` and `recvmmsg`.
    fn transfer_batch(
        &mut self,
        sends: bool,
        arguments: [u64; 6],
        flags: i32,
    ) -> CallResult<Attempt> {
        let [_, headers, count, _, timeout, _] = arguments;
        let (memory, has_timeout) = (self.memory, !sends && timeout != 0);
        let mut count = (count as u32 as usize).min(libc::UIO_MAXIOV as usize);
        // Linux looks at the timeout only after each message.
        if has_timeout && memory.read_bytes(timeout, size_of::<libc::timespec>())? == [0; 16] {
            count = count.min(1);
        }
        while self.done < count && (self.done == 0 || !self.has_events(EPOLLERR)) {
            self.is_nonblocking |= !sends && self.done > 0 && flags & libc::MSG_WAITFORONE != 0;
            let header = headers + (self.done * size_of::<mmsghdr>()) as u64;
            let layout = MessageLayout::of_header(memory, header)?;
            let is_nonblocking = self.is_nonblocking;
            let mut one = SocketCall { memory, socket: &mut *self.socket, is_nonblocking, done: 0 };
            let attempt =
                if sends { one.send(&layout, flags) } else { one.receive(&layout, flags) };
            self.is_nonblocking = one.is_nonblocking;
            let length = match attempt {
                Ok(Attempt::Done(length)) => length,
                Ok(Attempt::Waits { timeout_ns, expired: Err(error) }) if !has_timeout => {
                    return self.interrupt(error, timeout_ns);
                }
                Ok(Attempt::Waits { .. }) => {
                    return not_simulated("a batch that waits with a timeout, or within a message");
                }
                Err(error) => return self.interrupt(error, None),
            };
            let place = header + offset_of!(mmsghdr, msg_len) as u64;
            memory.write_bytes(place, &(length as u32).to_ne_bytes())?;
            self.done += 1;
            if sends && length < layout.length() {
                break;
            }
        }
        Ok(Attempt::Done(self.done))
    }
}
