//! Pipes. Both ends belong to one process, so the simulator never sees them.

use std::collections::VecDeque;
use std::io::Read;

use libc::{EPOLLERR, EPOLLHUP};
use seedbed_linux::polling::{READABLE, WRITABLE};

use super::io::{DescriptionId, Io, Object};
use super::{CallResult, Errno, not_simulated};
use crate::linux::native::memory::Word;
use crate::linux::process::Process;

/// The capacity of a pipe on Linux.
const PIPE_BYTES: usize = 64 << 10;
/// No inode on the disk has such a number.
const FIRST_INODE: u64 = 1 << 40;

#[derive(Default)]
pub(super) struct PipeEnd {
    /// The number that `stat` reports for both ends.
    pub(super) inode: u64,
    /// `None` once the other end is closed.
    peer: Option<DescriptionId>,
    input: VecDeque<u8>,
    /// Whether the other end has finished writing.
    is_at_eof: bool,
    pub(super) can_read: bool,
    can_write: bool,
}

pub(super) fn open_pipe(process: &'static Process, out: Word, flags: i32) -> CallResult {
    match flags & !(libc::O_NONBLOCK | libc::O_CLOEXEC) {
        0 => {}
        libc::O_DIRECT => not_simulated("a pipe with `O_DIRECT`"),
        _ => return Err(Errno(libc::EINVAL)),
    }
    let reader = PipeEnd { can_read: true, ..PipeEnd::default() };
    let writer = PipeEnd { can_write: true, ..PipeEnd::default() };
    let is_nonblocking = flags & libc::O_NONBLOCK != 0;
    let [first, second] =
        [reader, writer].map(|end| process.open(Object::Pipe(end), is_nonblocking));
    let mut io = process.io.borrow_mut();
    for (own, peer) in [(first, second), (second, first)] {
        let end = io.pipe_end(own)?;
        end.peer = Some(peer);
        end.inode = FIRST_INODE + first.descriptor() as u64;
    }
    out.write([first, second].map(|id| id.descriptor() as i32))?;
    Ok(0)
}

impl Io {
    fn pipe_end(&mut self, id: DescriptionId) -> CallResult<&mut PipeEnd> {
        match self.object(id)? {
            Object::Pipe(end) => Ok(end),
            _ => Err(Errno(libc::EBADF)),
        }
    }

    /// The bytes in a pipe, for either of its ends.
    pub(super) fn unread_in_pipe(&mut self, id: DescriptionId) -> CallResult {
        let Ok(end) = self.pipe_end(id) else { return Ok(0) };
        let reader = end.peer.filter(|_| end.can_write).unwrap_or(id);
        Ok(self.pipe_end(reader)?.input.len())
    }

    /// With `peeks`, the bytes stay in the pipe.
    pub(super) fn read_pipe(
        &mut self,
        id: DescriptionId,
        buffer: &mut [u8],
        peeks: bool,
    ) -> CallResult {
        let end = self.pipe_end(id)?;
        if !end.can_read {
            return Err(Errno(libc::EBADF));
        }
        if end.input.is_empty() && !end.is_at_eof && !buffer.is_empty() {
            return Err(Errno(libc::EAGAIN));
        }
        // A short read tells tokio that the pipe is empty, so it must not stop at the ring's seam.
        let mut input: &[u8] = end.input.make_contiguous();
        let count = input.read(buffer).expect("reading from memory cannot fail");
        if peeks {
            return Ok(count);
        }
        end.input.drain(..count);
        if let Some(peer) = end.peer {
            self.signal(peer);
        }
        Ok(count)
    }

    pub(super) fn write_pipe(&mut self, id: DescriptionId, bytes: &[u8]) -> CallResult {
        let end = self.pipe_end(id)?;
        if !end.can_write {
            return Err(Errno(libc::EBADF));
        }
        let peer_id = end.peer.ok_or(Errno(libc::EPIPE))?;
        let peer = self.pipe_end(peer_id)?;
        let count = bytes.len().min(PIPE_BYTES - peer.input.len());
        // A short write is atomic (pipe(7)).
        if count < bytes.len() && (count == 0 || bytes.len() <= libc::PIPE_BUF) {
            return Err(Errno(libc::EAGAIN));
        }
        peer.input.extend(&bytes[..count]);
        self.signal(peer_id);
        Ok(count)
    }

    pub(super) fn close_pipe(&mut self, closed: &PipeEnd) {
        if let Some(id) = closed.peer
            && let Ok(peer) = self.pipe_end(id)
        {
            peer.peer = None;
            peer.is_at_eof = true;
            self.signal(id);
        }
    }

    pub(super) fn pipe_readiness(&self, end: &PipeEnd) -> i32 {
        let peer = end.peer.and_then(|id| self.descriptions.get(&id)).map(|peer| &peer.object);
        let is_full = match peer {
            Some(Object::Pipe(peer)) => peer.input.len() + libc::PIPE_BUF > PIPE_BYTES,
            _ => false,
        };
        let mut events = 0;
        if !end.input.is_empty() {
            events |= READABLE;
        }
        if end.can_write && !is_full {
            events |= WRITABLE;
        }
        if end.is_at_eof && peer.is_none() {
            events |= if end.can_read { EPOLLHUP } else { EPOLLERR };
        }
        events
    }
}
