//! The pipes and sockets of `splice`. The supervisor moves the bytes itself, and never waits.

use std::os::fd::{AsRawFd, OwnedFd};

use nix::errno::Errno;
use nix::poll::PollFlags;
use nix::sys::socket::{MsgFlags, recv, send};
use nix::sys::stat::FileStat;
use nix::unistd::{pipe, read, write};
use seedbed_linux::errno;
use seedbed_linux::sockets::{SocketCall, SocketStatus};

use super::{MirroredSocket, is_socket, local, signal_broken_pipe};
use crate::linux::calls::Call;
use crate::linux::calls::polling::readiness;
use crate::linux::calls::transfer::without_blocking;
use crate::linux::native::kernel;
use crate::linux::supervisor::Supervisor;

fn peek_at_pipe(source: &OwnedFd, buffer: &mut [u8]) -> nix::Result<usize> {
    let (reader, writer) = pipe()?;
    let count = kernel::tee(source, &writer, buffer.len())?;
    read(reader, &mut buffer[..count])
}

impl Supervisor {
    fn with_simulated_socket<T>(
        &mut self,
        call: &Call,
        near_end: &OwnedFd,
        status: SocketStatus,
        action: impl FnOnce(&mut SocketCall<'_>) -> errno::CallResult<T>,
    ) -> nix::Result<T> {
        let socket =
            &mut MirroredSocket { supervisor: self, call, near_end, status, executed: None };
        let result =
            action(&mut SocketCall { memory: &call.thread, socket, is_nonblocking: true, done: 0 });
        self.file_result(result)
    }

    pub(in crate::linux::calls) fn receive_spliced(
        &mut self,
        call: &Call,
        stream: &OwnedFd,
        file: &FileStat,
        length: usize,
        peeks: bool,
    ) -> nix::Result<Vec<u8>> {
        if let Some(status) = self.sockets.status_of(file) {
            return self.with_simulated_socket(call, stream, status, |socket| {
                socket.receive_bytes(length, peeks)
            });
        }
        let mut bytes = vec![0; length];
        let count = if !peeks {
            // The read may make room for a blocked writer.
            self.epoch += 1;
            without_blocking(stream, || read(stream, &mut bytes))?
        } else if !is_socket(file) {
            peek_at_pipe(stream, &mut bytes)?
        } else if local::is_stream(stream) {
            recv(stream.as_raw_fd(), &mut bytes, MsgFlags::MSG_PEEK | MsgFlags::MSG_DONTWAIT)?
        } else {
            return Err(self.lack("`splice` from a datagram socket"));
        };
        bytes.truncate(count);
        Ok(bytes)
    }

    pub(in crate::linux::calls) fn send_spliced(
        &mut self,
        call: &Call,
        stream: &OwnedFd,
        file: &FileStat,
        bytes: &[u8],
    ) -> nix::Result<usize> {
        if let Some(status) = self.sockets.status_of(file) {
            return self.with_simulated_socket(call, stream, status, |socket| {
                socket.send_bytes(bytes).map(|_| socket.done)
            });
        }
        // SIGPIPE must go to the caller, and not to the supervisor.
        let result = if self.capture_output(file, bytes) {
            Ok(bytes.len())
        } else if is_socket(file) {
            send(stream.as_raw_fd(), bytes, MsgFlags::MSG_DONTWAIT | MsgFlags::MSG_NOSIGNAL)
        } else if readiness(stream, PollFlags::empty()).contains(PollFlags::POLLERR) {
            Err(Errno::EPIPE)
        } else {
            without_blocking(stream, || write(stream, bytes))
        };
        if result == Err(Errno::EPIPE) {
            signal_broken_pipe(call);
        }
        self.record_argument(&bytes[..result?]);
        self.thread(call.thread).count_transfer();
        self.epoch += 1;
        result
    }

    pub(in crate::linux::calls) fn timeout_of_socket(
        &self,
        socket: &OwnedFd,
        file: &FileStat,
        sends: bool,
    ) -> nix::Result<Option<u64>> {
        match self.sockets.status_of(file) {
            Some(status) if sends => Ok(status.send_timeout_ns),
            Some(status) => Ok(status.receive_timeout_ns),
            None => local::timeout_ns(socket, sends),
        }
    }
}
