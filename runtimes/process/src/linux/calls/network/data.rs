//! Reads and writes on simulated sockets.

use std::mem::offset_of;

use nix::errno::Errno;
use nix::libc;
use syscalls::Sysno;

use super::addresses::{destination_of, encode_address, read_address, write_sized};
use super::table::SocketRef;
use crate::linux::calls::transfer::{buffers_of, gather, is_nonblocking, message_flags, scatter};
use crate::linux::calls::{Call, CallResult, Outcome};
use crate::linux::queries::SocketQuery;
use crate::linux::supervisor::Supervisor;

/// One query has at most this many bytes, which is more than any datagram.
const SEND_BYTES_MAX: u64 = 64 << 10;

impl Supervisor {
    pub(in crate::linux::calls) fn receive(
        &mut self,
        call: &Call,
        socket: &SocketRef,
    ) -> CallResult {
        let flags = message_flags(call);
        if flags & (libc::MSG_OOB | libc::MSG_ERRQUEUE) != 0 {
            return Err(Errno::EAGAIN);
        }
        let buffers = buffers_of(call)?;
        let room: u64 = buffers.iter().map(|buffer| buffer.length).sum();
        let is_udp = self.sockets.pair(socket).is_udp;
        let peeks = flags & libc::MSG_PEEK != 0;
        let fills_all = flags & libc::MSG_WAITALL != 0
            && !is_udp
            && !peeks
            && !is_nonblocking(call, &socket.near_end)?;
        loop {
            let done = self.thread(call.thread).call.transferred as u64;
            // The length of a whole datagram tells whether it was cut.
            let length = if is_udp { u64::MAX } else { room - done };
            let response = match self.ask_socket(socket, SocketQuery::Receive { length, peeks }) {
                Ok(response) => response,
                Err(error) => return self.pause_transfer(call, socket, error, libc::SO_RCVTIMEO),
            };
            scatter(call, &buffers, done, &response.bytes)?;
            let total = done + response.bytes.len() as u64;
            let thread = self.thread(call.thread);
            thread.count_transfer();
            thread.call.transferred = total as usize;
            if fills_all && total < room && !response.bytes.is_empty() {
                continue;
            }
            let sender = if is_udp { encode_address(response.address) } else { Vec::new() };
            describe_message(call, &sender, total > room)?;
            let reports_whole = flags & libc::MSG_TRUNC != 0;
            return Ok(Outcome::Return(if reports_whole { total } else { total.min(room) } as i64));
        }
    }

    pub(in crate::linux::calls) fn send(&mut self, call: &Call, socket: &SocketRef) -> CallResult {
        let to = match destination_of(call)? {
            0 => None,
            pointer => Some(read_address(call.thread, pointer)?),
        };
        let buffers = buffers_of(call)?;
        let total: u64 = buffers.iter().map(|buffer| buffer.length).sum();
        loop {
            let done = self.thread(call.thread).call.transferred as u64;
            let bytes = gather(call, &buffers, done..done + SEND_BYTES_MAX)?;
            let count =
                match self.ask_socket(socket, SocketQuery::Send { bytes: bytes.clone(), to }) {
                    Ok(response) => response.value,
                    Err(error) => {
                        if error == Errno::EPIPE && message_flags(call) & libc::MSG_NOSIGNAL == 0 {
                            self.send_signal(call.process, Some(call.thread), libc::SIGPIPE);
                        }
                        return self.pause_transfer(call, socket, error, libc::SO_SNDTIMEO);
                    }
                };
            self.record_argument(&bytes[..count as usize]);
            self.has_sent = true;
            self.thread(call.thread).call.transferred += count as usize;
            if done + count == total {
                return Ok(Outcome::Return(total as i64));
            }
        }
    }

    /// Blocks a transfer that cannot go on, or ends it. A call that has moved bytes does not fail.
    fn pause_transfer(
        &mut self,
        call: &Call,
        socket: &SocketRef,
        error: Errno,
        limit: i32,
    ) -> CallResult {
        let result = if error == Errno::EAGAIN {
            self.wait_for_socket(call, socket, limit)
        } else {
            Err(error)
        };
        match self.thread(call.thread).call.transferred {
            0 => result,
            done => result.or(Ok(Outcome::Return(done as i64))),
        }
    }
}

/// Fills the results of `recvfrom` and `recvmsg` apart from the data.
fn describe_message(call: &Call, sender: &[u8], is_cut: bool) -> nix::Result<()> {
    let [_, header, _, _, address, size] = call.arguments;
    let field = |offset: usize| header + offset as u64;
    match call.name {
        Sysno::recvfrom => write_sized(call.thread, address, size, sender),
        Sysno::recvmsg => {
            let [address] = call.thread.read_words(header)?;
            write_sized(
                call.thread,
                address,
                field(offset_of!(libc::msghdr, msg_namelen)),
                sender,
            )?;
            call.thread.write_words(field(offset_of!(libc::msghdr, msg_controllen)), [0])?;
            let flags = if is_cut { libc::MSG_TRUNC } else { 0 };
            call.thread.write(field(offset_of!(libc::msghdr, msg_flags)), &flags.to_le_bytes())
        }
        _ => Ok(()),
    }
}
