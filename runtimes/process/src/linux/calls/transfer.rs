//! Reads and writes, and the calls that create and close pipes and local sockets.

use std::os::fd::OwnedFd;

use nix::errno::Errno;
use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::libc;
use nix::poll::PollFlags;
use nix::sys::stat::{FileStat, fstat, makedev};
use nix::unistd::write;
use syscalls::Sysno;

use super::polling::readiness;
use super::streams::OutputStream;
use super::{Call, CallResult, Outcome};
use crate::linux::supervisor::Supervisor;

/// The supervisor copies at most this much for one call. A longer transfer is short.
pub(super) const TRANSFER_BYTES_MAX: u64 = 64 << 20;
/// `/dev/random` and `/dev/urandom`.
const RANDOM_DEVICES: [u64; 2] = [makedev(1, 8), makedev(1, 9)];

/// A range of a program's memory.
#[derive(Clone, Copy, Debug)]
struct Buffer {
    address: u64,
    length: u64,
}

/// The buffers of a read or a write, in order.
fn buffers_of(call: &Call) -> nix::Result<Vec<Buffer>> {
    let [_, address, length, ..] = call.arguments;
    let [vector, count] = match call.name {
        Sysno::readv | Sysno::writev | Sysno::preadv | Sysno::pwritev => [address, length],
        // The third and fourth field of a `msghdr` describe its vector.
        Sysno::sendmsg | Sysno::recvmsg => call.thread.read_words(address + 16)?,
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

fn flags_of(descriptor: &OwnedFd) -> nix::Result<OFlag> {
    fcntl(descriptor, FcntlArg::F_GETFL).map(OFlag::from_bits_retain)
}

/// Whether the call fails with `EAGAIN` where another would block.
fn is_nonblocking(call: &Call, descriptor: &OwnedFd) -> nix::Result<bool> {
    let call_flags = match call.name {
        Sysno::recvfrom | Sysno::sendto => call.arguments[3],
        Sysno::recvmsg | Sysno::sendmsg => call.arguments[2],
        _ => 0,
    };
    let is_nonblocking_call = call_flags as i32 & libc::MSG_DONTWAIT != 0;
    Ok(is_nonblocking_call || flags_of(descriptor)?.contains(OFlag::O_NONBLOCK))
}

impl Supervisor {
    pub(super) fn transfer_call(&mut self, call: &Call) -> Option<CallResult> {
        let [first, second, _, _, fifth, _] = call.arguments;
        Some(match call.name {
            Sysno::read | Sysno::readv | Sysno::pread64 | Sysno::preadv => self.read(call),
            Sysno::recvfrom | Sysno::recvmsg => self.read(call),
            // An address could name a socket of the real machine.
            Sysno::sendto if fifth != 0 => self.refuse("sendto with an address"),
            Sysno::sendmsg if call.thread.read_words(second) != Ok([0]) => {
                self.refuse("sendmsg with an address")
            }
            Sysno::write | Sysno::writev | Sysno::pwrite64 | Sysno::pwritev => self.write(call),
            Sysno::sendto | Sysno::sendmsg => self.write(call),
            Sysno::close => {
                self.timers.forget_descriptor(call.process, first);
                self.pass_with_change()
            }
            Sysno::dup2 | Sysno::dup3 | Sysno::close_range | Sysno::shutdown => {
                self.pass_with_change()
            }
            Sysno::dup | Sysno::pipe | Sysno::pipe2 | Sysno::eventfd | Sysno::eventfd2 => {
                Ok(Outcome::Pass)
            }
            Sysno::socketpair | Sysno::getsockname | Sysno::getpeername => Ok(Outcome::Pass),
            Sysno::getsockopt | Sysno::setsockopt | Sysno::ioctl => Ok(Outcome::Pass),
            // The C library looks for local daemons, such as `nscd`. A host has none.
            Sysno::socket if first as i32 == libc::AF_UNIX => Ok(Outcome::Pass),
            Sysno::connect => Err(Errno::ENOENT),
            _ => return None,
        })
    }

    fn read(&mut self, call: &Call) -> CallResult {
        let descriptor = self.borrow(call, call.arguments[0])?;
        let file = fstat(&descriptor)?;
        if RANDOM_DEVICES.contains(&file.st_rdev) {
            let mut total = 0;
            for Buffer { address, length } in buffers_of(call)? {
                call.thread.write(address, &self.random_bytes(length as usize))?;
                total += length;
            }
            return Ok(Outcome::Return(total as i64));
        }
        if !is_stream(&file) {
            return Ok(Outcome::Pass);
        }
        if !readiness(&descriptor, PollFlags::POLLIN).is_empty() {
            self.thread(call.thread).count_transfer();
            // The read may make room for a blocked writer.
            return self.pass_with_change();
        }
        if flags_of(&descriptor)? & OFlag::O_ACCMODE == OFlag::O_WRONLY {
            return Err(Errno::EBADF);
        }
        self.wait_for_descriptor(call, &descriptor)
    }

    fn wait_for_descriptor(&mut self, call: &Call, descriptor: &OwnedFd) -> CallResult {
        if is_nonblocking(call, descriptor)? {
            return Err(Errno::EAGAIN);
        }
        Ok(Outcome::Block(self.any_change()))
    }

    fn write(&mut self, call: &Call) -> CallResult {
        let descriptor = self.borrow(call, call.arguments[0])?;
        let file = fstat(&descriptor)?;
        let mut bytes = Vec::new();
        for Buffer { address, length } in buffers_of(call)? {
            bytes.extend(call.thread.read(address, length as usize)?);
        }
        let thread = self.thread(call.thread);
        thread.count_transfer();
        if !thread.call.has_blocked {
            self.record_argument(&bytes);
        }

        match self.streams.output_of(&file) {
            Some(OutputStream::Stdout) => self.output.stdout.extend(&bytes),
            Some(OutputStream::Stderr) => self.output.stderr.extend(&bytes),
            None if !is_stream(&file) => return Ok(Outcome::Pass),
            None => return self.write_to_stream(call, &descriptor, &bytes),
        }
        Ok(Outcome::Return(bytes.len() as i64))
    }

    fn write_to_stream(&mut self, call: &Call, descriptor: &OwnedFd, bytes: &[u8]) -> CallResult {
        let flags = flags_of(descriptor)?;
        if is_nonblocking(call, descriptor)? || flags & OFlag::O_ACCMODE == OFlag::O_RDONLY {
            return self.pass_with_change();
        }
        let readiness = readiness(descriptor, PollFlags::POLLOUT);
        if readiness.is_empty() {
            return self.wait_for_descriptor(call, descriptor);
        }
        let is_broken = readiness != PollFlags::POLLOUT;
        if bytes.len() <= libc::PIPE_BUF || is_broken {
            return self.pass_with_change();
        }

        // A long write could block half way, so the supervisor writes the pieces that fit.
        let written_before = self.thread(call.thread).call.written;
        fcntl(descriptor, FcntlArg::F_SETFL(flags | OFlag::O_NONBLOCK))?;
        let piece = write(descriptor, &bytes[written_before..]);
        fcntl(descriptor, FcntlArg::F_SETFL(flags))?;
        let written = match piece {
            Err(Errno::EAGAIN) => return self.wait_for_descriptor(call, descriptor),
            piece => written_before + piece?,
        };
        self.epoch += 1;
        self.thread(call.thread).call.written = written;
        if written < bytes.len() {
            return self.wait_for_descriptor(call, descriptor);
        }
        Ok(Outcome::Return(written as i64))
    }
}
