//! `sendfile` to a socket. The real call would read the mirror, which has no content.

use std::os::fd::{AsRawFd, OwnedFd};

use nix::errno::Errno;
use nix::sys::socket::{MsgFlags, send};
use nix::sys::stat::FileStat;
use seedbed_linux::files::SentPart;

use super::signal_broken_pipe;
use crate::linux::calls::{Call, CallResult, Outcome};
use crate::linux::supervisor::Supervisor;

impl Supervisor {
    pub(super) fn send_file(
        &mut self,
        call: &Call,
        output: &OwnedFd,
        sink: &FileStat,
    ) -> CallResult {
        loop {
            let done = self.thread(call.thread).call.transferred;
            let next = SentPart::read(call.arguments, done, &mut self.copier(call), &call.thread);
            let part = match next {
                Ok(Some(part)) => part,
                Ok(None) => return Ok(Outcome::Return(done as i64)),
                Err(error) => return self.fail_call(error),
            };
            let bytes = &part.bytes;
            let outcome = match self.sockets.status_of(sink) {
                Some(status) => self.attempt(call, output, status, |one| one.send_bytes(bytes))?,
                None => self.send_locally(call, output, bytes)?,
            };
            let sent = self.thread(call.thread).call.transferred - done;
            let advanced = part.finish(sent, &mut self.copier(call), &call.thread);
            if let Err(error) = advanced {
                return self.fail_call(error);
            }
            if sent < bytes.len() {
                return Ok(outcome);
            }
        }
    }

    fn send_locally(&mut self, call: &Call, socket: &OwnedFd, mut bytes: &[u8]) -> CallResult {
        let flags = MsgFlags::MSG_DONTWAIT | MsgFlags::MSG_NOSIGNAL;
        while !bytes.is_empty() {
            let count = match send(socket.as_raw_fd(), bytes, flags) {
                Ok(count) => count,
                Err(Errno::EAGAIN) => return self.wait_for_local_socket(call, socket),
                Err(_) if self.thread(call.thread).call.transferred > 0 => break,
                Err(error) => {
                    if error == Errno::EPIPE {
                        signal_broken_pipe(call);
                    }
                    return Err(error);
                }
            };
            self.record_argument(&bytes[..count]);
            self.epoch += 1;
            self.thread(call.thread).call.transferred += count;
            bytes = &bytes[count..];
        }
        Ok(Outcome::Return(self.thread(call.thread).call.transferred as i64))
    }
}
