//! `splice`, and `sendfile` to a pipe or a device.
//!
//! An attempt looks at the source, offers those bytes to the target, and removes from the source
//! only what the target has taken. A call that waits therefore has no state.

use libc::{EAGAIN, EBADF, EINVAL, O_NONBLOCK, S_IFCHR, S_IFIFO, S_IFREG, S_IFSOCK};
use syscalls::Sysno;

use super::copy::{CopyCaller, CopyEnd};
use super::{CallerMemory, fail, non_negative, require};
use crate::errno::{CallError, CallResult};
use crate::sockets::Attempt;

/// The capacity of a pipe. A longer transfer is short, which both calls allow.
const PART_BYTES: u64 = 64 << 10;
const FLAGS: u32 =
    libc::SPLICE_F_MOVE | libc::SPLICE_F_NONBLOCK | libc::SPLICE_F_MORE | libc::SPLICE_F_GIFT;

/// The pipes, sockets and devices of the caller. A method fails with `EAGAIN` instead of waiting.
pub trait SpliceCaller: CopyCaller {
    /// Acts like `read`. With `peeks`, the bytes stay in their source.
    fn receive(&mut self, descriptor: i32, length: usize, peeks: bool) -> CallResult<Vec<u8>>;
    /// Acts like `write`.
    fn send(&mut self, descriptor: i32, bytes: &[u8]) -> CallResult<usize>;
    /// `SO_SNDTIMEO` of a socket if the call `sends`, or else `SO_RCVTIMEO`.
    fn timeout_ns(&mut self, socket: i32, sends: bool) -> CallResult<Option<u64>>;
}

/// A call with checked arguments.
pub struct Splice {
    source: CopyEnd,
    target: CopyEnd,
    length: u64,
    /// A socket has its own flag.
    waits_for_pipes: bool,
}

impl Splice {
    /// Returns `None` for a call that [`copy`](super::copy) executes.
    pub fn decode(
        name: Sysno,
        [first, second, third, fourth, fifth, sixth]: [u64; 6],
        caller: &mut impl SpliceCaller,
        memory: &impl CallerMemory,
    ) -> CallResult<Option<Splice>> {
        let mut end = |descriptor, pointer| CopyEnd::find(descriptor, pointer, caller, memory);
        let (source, target, length, flags) = match name {
            Sysno::splice => (end(first, second)?, end(third, fourth)?, fifth, sixth as u32),
            Sysno::sendfile => (end(second, third)?, end(first, 0)?, fourth, 0),
            _ => return Ok(None),
        };
        if name == Sysno::sendfile && target.file.kind == S_IFREG {
            return Ok(None);
        }
        let [input, output] = [source.file.description, target.file.description];
        require(flags & !FLAGS == 0, EINVAL)?;
        require(input.can_read() && output.can_write(), EBADF)?;
        let is_possible = match (name, source.file.kind, target.file.kind) {
            (_, S_IFREG, S_IFIFO) | (Sysno::sendfile, S_IFREG, S_IFCHR) => true,
            (Sysno::splice, S_IFIFO, S_IFIFO) => input.inode != output.inode,
            (Sysno::splice, S_IFIFO, S_IFREG | S_IFCHR) => !output.has(libc::O_APPEND),
            // A socket has no offset.
            (Sysno::splice, S_IFIFO, S_IFSOCK) => fourth == 0,
            (Sysno::splice, S_IFSOCK, S_IFIFO) => second == 0,
            (_, S_IFSOCK, S_IFIFO) => third == 0,
            _ => false,
        };
        require(is_possible, EINVAL)?;
        let mut pipes = [source.file, target.file].into_iter().filter(|file| file.kind == S_IFIFO);
        let waits_for_pipes = flags & libc::SPLICE_F_NONBLOCK == 0
            && !pipes.any(|pipe| pipe.description.has(O_NONBLOCK));
        let length = non_negative(length)?.min(PART_BYTES);
        Ok(Some(Splice { source, target, length, waits_for_pipes }))
    }

    /// Moves as many bytes as is possible without a wait.
    pub fn attempt(
        &self,
        caller: &mut impl SpliceCaller,
        memory: &impl CallerMemory,
    ) -> CallResult<Attempt> {
        let Splice { source, target, length, .. } = self;
        let available = match source.file.kind {
            _ if *length == 0 => Ok(Vec::new()),
            S_IFREG => caller.read_at(source.descriptor, source.offset, *length),
            _ => caller.receive(source.descriptor, *length as usize, true),
        };
        let bytes = match available {
            Err(CallError::Errno(EAGAIN)) => return self.wait(false, caller),
            Ok(bytes) if bytes.is_empty() => return Ok(Attempt::Done(0)),
            bytes => bytes?,
        };
        let count = if target.file.kind == S_IFREG {
            let count = caller.write_at(target.descriptor, target.offset, bytes)?;
            target.advance(count, caller, memory)?;
            count as usize
        } else {
            match caller.send(target.descriptor, &bytes) {
                Err(CallError::Errno(EAGAIN)) => return self.wait(true, caller),
                count => count?,
            }
        };
        if source.file.kind == S_IFREG {
            source.advance(count as u64, caller, memory)?;
        } else {
            caller.receive(source.descriptor, count, false)?;
        }
        Ok(Attempt::Done(count))
    }

    fn wait(&self, sends: bool, caller: &mut impl SpliceCaller) -> CallResult<Attempt> {
        let end = if sends { &self.target } else { &self.source };
        let mut timeout_ns = None;
        if end.file.kind == S_IFSOCK {
            require(!end.file.description.has(O_NONBLOCK), EAGAIN)?;
            timeout_ns = caller.timeout_ns(end.descriptor, sends)?;
        } else {
            require(self.waits_for_pipes, EAGAIN)?;
        }
        Ok(Attempt::Waits { timeout_ns, expired: fail(EAGAIN) })
    }
}
