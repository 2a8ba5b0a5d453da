//! Reads and writes, and the calls that create and close descriptors.

use std::ops::Range;
use std::os::fd::OwnedFd;

use nix::errno::Errno;
use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::libc;
use nix::poll::PollFlags;
use nix::sys::stat::{FileStat, fstat, makedev};
use nix::unistd::{read, write};
use seedbed_linux::files::{CallerMemory, TimeChange};
use seedbed_linux::sockets::flags_of_call;
use syscalls::Sysno;

use super::network::{is_socket, signal_broken_pipe};
use super::polling::readiness;
use super::streams::OutputStream;
use super::{Call, CallResult, Outcome};
use crate::linux::supervisor::Supervisor;

/// The supervisor copies at most this much for one call. A longer transfer is short.
pub(super) const TRANSFER_BYTES_MAX: u64 = 64 << 20;
pub(super) const READS: [Sysno; 4] = [Sysno::read, Sysno::readv, Sysno::pread64, Sysno::preadv];
pub(super) const WRITES: [Sysno; 4] =
    [Sysno::write, Sysno::writev, Sysno::pwrite64, Sysno::pwritev];
/// `/dev/random` and `/dev/urandom`.
const RANDOM_DEVICES: [u64; 2] = [makedev(1, 8), makedev(1, 9)];

/// A range of a program's memory.
#[derive(Clone, Copy, Debug)]
pub(super) struct Buffer {
    address: u64,
    pub(super) length: u64,
}

/// The buffers of a read or a write, in order.
pub(super) fn buffers_of(call: &Call) -> nix::Result<Vec<Buffer>> {
    let [_, address, length, ..] = call.arguments;
    let [vector, count] = match call.name {
        Sysno::readv
        | Sysno::writev
        | Sysno::preadv
        | Sysno::pwritev
        | Sysno::preadv2
        | Sysno::pwritev2 => [address, length],
        _ => return Ok(vec![Buffer { address, length: length.min(TRANSFER_BYTES_MAX) }]),
    };
    if count > libc::UIO_MAXIOV as u64 {
        return Err(Errno::EINVAL);
    }
    let mut room = TRANSFER_BYTES_MAX;
    let mut buffers = Vec::new();
    for index in 0..count {
        let [address, length] = call.thread.read_words(vector + 16 * index)?;
        buffers.push(Buffer { address, length: length.min(room) });
        room -= length.min(room);
    }
    Ok(buffers)
}

/// Whether a call on this file can block at all.
fn is_stream(file: &FileStat) -> bool {
    ![libc::S_IFREG, libc::S_IFDIR, libc::S_IFCHR].contains(&(file.st_mode & libc::S_IFMT))
}

pub(super) fn flags_of(descriptor: &OwnedFd) -> nix::Result<OFlag> {
    fcntl(descriptor, FcntlArg::F_GETFL).map(OFlag::from_bits_retain)
}

/// Whether the call fails with `EAGAIN` where another would block.
pub(super) fn is_nonblocking(call: &Call, descriptor: &OwnedFd) -> nix::Result<bool> {
    let is_nonblocking_call =
        flags_of_call(call.name.id().into(), call.arguments) & libc::MSG_DONTWAIT != 0;
    Ok(is_nonblocking_call || flags_of(descriptor)?.contains(OFlag::O_NONBLOCK))
}

/// Runs a call of the supervisor itself on a program's stream.
pub(super) fn without_blocking<T>(
    stream: &OwnedFd,
    call: impl FnOnce() -> nix::Result<T>,
) -> nix::Result<T> {
    let flags = flags_of(stream)?;
    fcntl(stream, FcntlArg::F_SETFL(flags | OFlag::O_NONBLOCK))?;
    let result = call();
    fcntl(stream, FcntlArg::F_SETFL(flags))?;
    result
}

/// Fails a call with an offset on a file that cannot seek. Linux checks for `O_PATH` first.
pub(super) fn reject_offset(descriptor: &OwnedFd) -> CallResult {
    let is_path_only = flags_of(descriptor)?.contains(OFlag::O_PATH);
    Err(if is_path_only { Errno::EBADF } else { Errno::ESPIPE })
}

fn has_offset(call: &Call) -> bool {
    matches!(call.name, Sysno::pread64 | Sysno::preadv | Sysno::pwrite64 | Sysno::pwritev)
}

/// Reads a part of the bytes in the buffers.
pub(super) fn gather(call: &Call, buffers: &[Buffer], part: Range<u64>) -> nix::Result<Vec<u8>> {
    let (mut bytes, mut offset) = (Vec::new(), 0);
    for Buffer { address, length } in buffers {
        let [start, end] =
            [part.start, part.end].map(|bound| bound.saturating_sub(offset).min(*length));
        bytes.extend(call.thread.read(address + start, (end - start) as usize)?);
        offset += length;
    }
    Ok(bytes)
}

impl Supervisor {
    /// Copies the bytes of a read into its buffers.
    pub(super) fn scatter(
        &mut self,
        call: &Call,
        buffers: &[Buffer],
        mut bytes: &[u8],
    ) -> nix::Result<()> {
        for Buffer { address, length } in buffers {
            let (piece, rest) = bytes.split_at(bytes.len().min(*length as usize));
            self.file_result(call.thread.store_input(*address, piece))?;
            bytes = rest;
        }
        Ok(())
    }

    pub(super) fn transfer_call(&mut self, call: &Call) -> Option<CallResult> {
        Some(match call.name {
            name if READS.contains(&name) => self.read(call),
            name if WRITES.contains(&name) => self.write(call),
            Sysno::close | Sysno::dup2 | Sysno::dup3 | Sysno::close_range => {
                match call.name {
                    Sysno::close => self.descriptors.forget(call.arguments[0] as i32),
                    _ => self.descriptors.forget_all(),
                }
                self.may_close = true;
                self.pass_with_change()
            }
            Sysno::dup | Sysno::pipe | Sysno::pipe2 | Sysno::eventfd | Sysno::eventfd2 => {
                Ok(Outcome::Pass)
            }
            _ => return None,
        })
    }

    pub(super) fn read(&mut self, call: &Call) -> CallResult {
        let open = self.open_file(call, call.arguments[0])?;
        let (descriptor, file) = (&open.descriptor, open.status);
        if is_socket(&file) {
            return self.call_on_socket(call, open);
        }
        if self.data.has(&file) {
            return self.read_data(call, descriptor, &fstat(descriptor)?);
        }
        if RANDOM_DEVICES.contains(&file.st_rdev) {
            let mut total = 0;
            for Buffer { address, length } in buffers_of(call)? {
                let bytes = self.random_bytes(length as usize);
                self.file_result(call.thread.write_bytes(address, &bytes))?;
                total += length;
            }
            return Ok(Outcome::Return(total as i64));
        }
        if !is_stream(&file) && !self.is_terminal(&file) {
            return self.execute_and_touch(call, &file, TimeChange::Read);
        }
        if has_offset(call) {
            return reject_offset(descriptor);
        }
        self.read_from_stream(call, descriptor)
    }

    fn read_from_stream(&mut self, call: &Call, descriptor: &OwnedFd) -> CallResult {
        let is_ready = !readiness(descriptor, PollFlags::POLLIN).is_empty();
        if is_ready {
            self.thread(call.thread).count_transfer();
            // The read may make room for a blocked writer.
            self.epoch += 1;
            if !self.has_lost_descriptor(call) {
                return Ok(Outcome::Pass);
            }
        }
        // Even without data, a read may return at once: it is empty or invalid, or its named pipe
        // has never had a writer. The size of an eventfd's counter is enough to find that out.
        let buffers = buffers_of(call)?;
        let room: u64 = buffers.iter().map(|buffer| buffer.length).sum();
        let mut bytes = vec![0; if is_ready { room } else { room.min(8) } as usize];
        let count = match without_blocking(descriptor, || read(descriptor, &mut bytes)) {
            Err(Errno::EAGAIN) => return self.wait_for_descriptor(call),
            count => count?,
        };
        self.scatter(call, &buffers, &bytes[..count])?;
        Ok(Outcome::Return(count as i64))
    }

    /// Waits for the descriptor in the first argument.
    pub(super) fn wait_for_descriptor(&mut self, call: &Call) -> CallResult {
        let file = self.open_file(call, call.arguments[0])?;
        if is_nonblocking(call, &file.descriptor)? {
            return Err(Errno::EAGAIN);
        }
        self.thread(call.thread).awaited_file = Some(file);
        Ok(Outcome::Block(self.any_change()))
    }

    pub(super) fn write(&mut self, call: &Call) -> CallResult {
        let open = self.open_file(call, call.arguments[0])?;
        let (descriptor, file) = (&open.descriptor, open.status);
        self.thread(call.thread).count_transfer();
        if is_socket(&file) {
            return self.call_on_socket(call, open);
        }
        if is_stream(&file) && has_offset(call) {
            return reject_offset(descriptor);
        }
        let bytes = gather(call, &buffers_of(call)?, 0..TRANSFER_BYTES_MAX)?;
        if !self.thread(call.thread).call.has_blocked {
            self.record_argument(&bytes);
            self.capture_sdk_output(call, &file, &bytes);
            if let Some(length) = self.skip_sdk_notice(call, &bytes) {
                return Ok(Outcome::Return(length as i64));
            }
        }

        if self.data.has(&file) {
            return self.write_data(call, descriptor, &fstat(descriptor)?, bytes);
        }
        if self.capture_output(&file, &bytes) {
            Ok(Outcome::Return(bytes.len() as i64))
        } else if is_stream(&file) {
            self.write_to_stream(call, descriptor, &bytes)
        } else {
            self.execute_and_touch(call, &file, TimeChange::Content)
        }
    }

    /// Takes the bytes, unless the file is neither the standard output nor the standard error.
    pub(super) fn capture_output(&mut self, file: &FileStat, bytes: &[u8]) -> bool {
        match self.streams.output_of(file) {
            Some(OutputStream::Stdout) if !self.launch.logs_stdout => {
                self.output.stdout.extend(bytes);
                self.has_sent = true;
            }
            Some(_) => self.output.stderr.extend(bytes),
            None => return self.capture_command_output(file, bytes),
        }
        true
    }

    fn write_to_stream(&mut self, call: &Call, descriptor: &OwnedFd, bytes: &[u8]) -> CallResult {
        let written_before = self.thread(call.thread).call.transferred;
        let can_pass = written_before == 0 && !self.has_lost_descriptor(call);
        let flags = flags_of(descriptor)?;
        let never_waits = bytes.is_empty()
            || flags.contains(OFlag::O_NONBLOCK)
            || flags & OFlag::O_ACCMODE == OFlag::O_RDONLY;
        if can_pass && never_waits {
            return self.pass_with_change();
        }
        let readiness = readiness(descriptor, PollFlags::POLLOUT);
        let is_broken = readiness.contains(PollFlags::POLLERR);
        if can_pass && !readiness.is_empty() && (bytes.len() <= libc::PIPE_BUF || is_broken) {
            return self.pass_with_change();
        }
        if is_broken {
            signal_broken_pipe(call);
            return match written_before {
                0 => Err(Errno::EPIPE),
                count => Ok(Outcome::Return(count as i64)),
            };
        }

        // A long write could block half way, so the supervisor writes the pieces that fit. Even a
        // pipe that `poll` calls full may have room in its last page.
        let piece = without_blocking(descriptor, || write(descriptor, &bytes[written_before..]));
        let written = match piece {
            Err(Errno::EAGAIN) => return self.wait_for_descriptor(call),
            piece => written_before + piece?,
        };
        self.epoch += 1;
        self.thread(call.thread).call.transferred = written;
        if written < bytes.len() {
            return self.wait_for_descriptor(call);
        }
        Ok(Outcome::Return(written as i64))
    }
}
