//! File locks. A host runs one process, so only locks that belong to an open file can conflict:
//! those of `flock`, and the `F_OFD_` commands of `fcntl`.

use std::ops::Range;

use super::descriptors::{Direction, blocking};
use super::io::{DescriptionId, Io, Object};
use super::{CallResult, Errno, not_simulated};
use crate::linux::native::memory::Word;
use crate::linux::thread::Thread;

/// The locks of the two calls are independent of each other.
#[derive(Clone, Copy, PartialEq, Eq)]
enum LockFamily {
    Flock,
    Fcntl,
}

#[derive(Clone)]
pub(super) struct Lock {
    family: LockFamily,
    bytes: Range<u64>,
    is_exclusive: bool,
}

impl Lock {
    fn overlaps(&self, other: &Lock) -> bool {
        let (own, others) = (&self.bytes, &other.bytes);
        self.family == other.family && own.start < others.end && others.start < own.end
    }
}

impl Io {
    /// A lock that another description holds on the same file, and that excludes `wanted`.
    fn conflict(&mut self, id: DescriptionId, wanted: &Lock) -> CallResult<Option<Lock>> {
        let inode = self.file(id)?.metadata()?.inode;
        let excludes =
            |held: &&Lock| held.overlaps(wanted) && (held.is_exclusive || wanted.is_exclusive);
        for (_, other) in self.descriptions.iter().filter(|(other, _)| **other != id) {
            if let Object::File(other) = &other.object
                && let Some(held) = other.locks.iter().find(excludes)
                && other.metadata()?.inode == inode
            {
                return Ok(Some(held.clone()));
            }
        }
        Ok(None)
    }

    /// Removes the bytes of `released` from the description's locks.
    fn release(&mut self, id: DescriptionId, released: &Lock) -> CallResult {
        let locks = &mut self.file(id)?.locks;
        for held in std::mem::take(locks) {
            if !held.overlaps(released) {
                locks.push(held);
                continue;
            }
            let rest = [held.bytes.start..released.bytes.start, released.bytes.end..held.bytes.end];
            for bytes in rest.into_iter().filter(|bytes| !bytes.is_empty()) {
                locks.push(Lock { bytes, ..held });
            }
        }
        self.signal(id);
        Ok(0)
    }
}

fn acquire(thread: &Thread, id: DescriptionId, wanted: &Lock, may_wait: bool) -> CallResult {
    blocking(thread, id, may_wait.then_some(Direction::Receive), |io| {
        if io.conflict(id, wanted)?.is_some() {
            return Err(Errno(libc::EAGAIN));
        }
        io.release(id, wanted)?;
        io.file(id)?.locks.push(wanted.clone());
        Ok(0)
    })
}

pub(super) fn flock(thread: &Thread, fd: i32, operation: i32) -> CallResult {
    let id = thread.process.find(fd)?;
    let is_exclusive = operation & libc::LOCK_EX != 0;
    let lock = Lock { family: LockFamily::Flock, bytes: 0..u64::MAX, is_exclusive };
    if operation & libc::LOCK_UN != 0 {
        return thread.process.io.borrow_mut().release(id, &lock);
    }
    acquire(thread, id, &lock, operation & libc::LOCK_NB == 0)
}

/// Executes `F_OFD_GETLK`, `F_OFD_SETLK` or `F_OFD_SETLKW`.
pub(super) fn lock_range(thread: &Thread, fd: i32, command: i32, argument: Word) -> CallResult {
    let (id, request) = (thread.process.find(fd)?, argument.read::<libc::flock>()?);
    if i32::from(request.l_whence) != libc::SEEK_SET || request.l_start < 0 || request.l_len < 0 {
        not_simulated("a lock on a relative range of a file");
    }
    let (start, len) = (request.l_start as u64, request.l_len as u64);
    let lock = Lock {
        family: LockFamily::Fcntl,
        bytes: start..if len == 0 { u64::MAX } else { start + len },
        is_exclusive: i32::from(request.l_type) == libc::F_WRLCK,
    };
    if command == libc::F_OFD_GETLK {
        let conflict = thread.process.io.borrow_mut().conflict(id, &lock)?;
        return argument.write(describe_conflict(conflict, request)).map(|()| 0);
    }
    if i32::from(request.l_type) == libc::F_UNLCK {
        return thread.process.io.borrow_mut().release(id, &lock);
    }
    acquire(thread, id, &lock, command == libc::F_OFD_SETLKW)
}

fn describe_conflict(conflict: Option<Lock>, request: libc::flock) -> libc::flock {
    let Some(Lock { bytes, is_exclusive, .. }) = conflict else {
        return libc::flock { l_type: libc::F_UNLCK as i16, ..request };
    };
    libc::flock {
        l_type: if is_exclusive { libc::F_WRLCK } else { libc::F_RDLCK } as i16,
        l_start: bytes.start as i64,
        l_len: if bytes.end == u64::MAX { 0 } else { (bytes.end - bytes.start) as i64 },
        l_pid: -1,
        ..request
    }
}
