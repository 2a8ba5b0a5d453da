//! The results of `poll` and `select`. Their events have the values of those of `epoll`.

use std::mem::offset_of;

use libc::{EPOLLERR, EPOLLHUP, EPOLLIN, EPOLLOUT, EPOLLPRI, pollfd};

use crate::errno::{CallError, CallResult};
use crate::memory::{CallerMemory, field_at, int_at, length_of};

/// The events that a caller gets without asking.
pub const ALWAYS_REPORTED: i32 = EPOLLERR | EPOLLHUP;
/// The events of a descriptor on which a read would not block.
pub const READABLE: i32 = EPOLLIN | libc::EPOLLRDNORM;
/// The events of a descriptor on which a write would not block.
pub const WRITABLE: i32 = EPOLLOUT | libc::EPOLLWRNORM;

/// `fs.nr_open`: no process has more descriptors.
const DESCRIPTORS_MAX: usize = 1 << 20;

/// Fills the entries of `poll`, and returns the number of those with events. `events_of` returns
/// `None` for a descriptor that is not open.
pub fn poll(
    memory: &dyn CallerMemory,
    address: u64,
    length: u32,
    events_of: impl Fn(i32) -> Option<i32>,
) -> CallResult<usize> {
    if length as usize > DESCRIPTORS_MAX {
        return Err(CallError::Errno(libc::EINVAL));
    }
    let mut entries = memory.read_bytes(address, length as usize * size_of::<pollfd>())?;
    let mut count = 0;
    for entry in entries.as_chunks_mut::<{ size_of::<pollfd>() }>().0 {
        let asked = u16::from_ne_bytes(field_at(entry, offset_of!(pollfd, events))?);
        let wanted = i32::from(asked) | ALWAYS_REPORTED;
        let found = match int_at(entry, offset_of!(pollfd, fd))? {
            ..0 => 0,
            fd => events_of(fd).map_or(libc::POLLNVAL, |events| (events & wanted) as i16),
        };
        entry[offset_of!(pollfd, revents)..].copy_from_slice(&found.to_ne_bytes());
        if found != 0 {
            count += 1;
        }
    }
    memory.write_bytes(address, &entries)?;
    Ok(count)
}

/// The result of `select`. A call that blocks must not store it, because it reads its sets again.
#[derive(Debug, Default)]
pub struct Selection {
    /// The number of bits in all sets.
    pub count: usize,
    sets: Vec<DescriptorSet>,
}

#[derive(Debug)]
struct DescriptorSet {
    address: u64,
    bits: Vec<u8>,
}

impl Selection {
    /// Examines the descriptors in the sets of a call. `events_of` is as for [`poll`].
    pub fn new(
        memory: &dyn CallerMemory,
        [limit, readers, writers, urgent, ..]: [u64; 6],
        events_of: impl Fn(i32) -> Option<i32>,
    ) -> CallResult<Selection> {
        let mut limit = length_of(limit as i32)?.min(DESCRIPTORS_MAX);
        // Linux reads only as many bits as the table of descriptors has. Programs rely on that
        // when they pass their limit of descriptors with sets of the standard size.
        while limit > libc::FD_SETSIZE && events_of(limit as i32 - 1).is_none() {
            limit -= 1;
        }
        let kinds = [
            (readers, EPOLLIN | ALWAYS_REPORTED),
            (writers, EPOLLOUT | EPOLLERR),
            (urgent, EPOLLPRI),
        ];
        let mut selection = Selection::default();
        for (address, wanted) in kinds.into_iter().filter(|(address, _)| *address != 0) {
            let asked = memory.read_bytes(address, limit.next_multiple_of(64) / 8)?;
            let mut bits = vec![0; asked.len()];
            for fd in (0..limit).filter(|fd| asked[fd / 8] & (1 << (fd % 8)) != 0) {
                if events_of(fd as i32).ok_or(CallError::Errno(libc::EBADF))? & wanted != 0 {
                    bits[fd / 8] |= 1 << (fd % 8);
                    selection.count += 1;
                }
            }
            selection.sets.push(DescriptorSet { address, bits });
        }
        Ok(selection)
    }

    /// Replaces the program's sets.
    pub fn store(&self, memory: &dyn CallerMemory) -> CallResult {
        for set in &self.sets {
            memory.write_bytes(set.address, &set.bits)?;
        }
        Ok(())
    }
}
