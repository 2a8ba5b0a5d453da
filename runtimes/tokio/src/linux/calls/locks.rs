//! File locks. A host runs one process, so each conflict involves a lock of an open file.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use libc::{F_GETLK, F_OFD_GETLK, F_OFD_SETLK, F_OFD_SETLKW, F_SETLK, F_SETLKW};
use seedbed_linux::files::{FileDescription, LockKind, RangeLock};

use super::disk::mapped_ranges;
use super::files::description_of;
use super::io::{DescriptionId, Io};
use super::status::status_of;
use super::{CallResult, Errno, not_simulated, signals};
use crate::linux::native::memory::Word;
use crate::linux::thread::{Thread, Wait};

/// The commands of `fcntl` that concern locks.
pub(super) const COMMANDS: [i32; 6] =
    [F_GETLK, F_SETLK, F_SETLKW, F_OFD_GETLK, F_OFD_SETLK, F_OFD_SETLKW];

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum LockOwner {
    /// `F_SETLK`.
    Process,
    /// `F_OFD_SETLK`.
    OpenFile(DescriptionId),
    /// The locks of `flock` are independent of the others.
    Flock(DescriptionId),
}

impl LockOwner {
    fn of(id: DescriptionId) -> [LockOwner; 2] {
        [LockOwner::OpenFile(id), LockOwner::Flock(id)]
    }
}

/// A mapping keeps its open file, and so the locks of that file, after the last `close`.
pub(super) struct MappedDescription {
    pub(super) id: DescriptionId,
    /// The device and the inode of the real file behind the mapping.
    pub(super) file: [u64; 2],
    pub(super) addresses: Range<u64>,
}

/// The locks of one file.
#[derive(Default)]
pub(super) struct LockTable {
    held: BTreeMap<LockOwner, Vec<RangeLock>>,
    /// The filter passes `munmap`, so some of these may be gone.
    mappings: Vec<MappedDescription>,
    /// The closed descriptions that still have locks.
    lingering: BTreeSet<DescriptionId>,
}

impl LockTable {
    fn conflict(&self, owner: LockOwner, wanted: &RangeLock) -> Option<(LockOwner, RangeLock)> {
        let is_flock = |owner| matches!(owner, LockOwner::Flock(_));
        let is_rival = |other| other != owner && is_flock(other) == is_flock(owner);
        self.held.iter().filter(|(other, _)| is_rival(**other)).find_map(|(other, locks)| {
            Some((*other, locks.iter().find(|held| held.excludes(wanted))?.clone()))
        })
    }

    /// A process loses its locks when it closes any descriptor of the file.
    pub(super) fn on_close(&mut self, id: DescriptionId, is_last_descriptor: bool) {
        self.held.remove(&LockOwner::Process);
        if !is_last_descriptor {
            return;
        }
        let has_locks = LockOwner::of(id).iter().any(|owner| self.held.contains_key(owner));
        if has_locks && self.mappings.iter().any(|mapping| mapping.id == id) {
            self.lingering.insert(id);
        } else {
            self.forget(id);
        }
    }

    fn forget(&mut self, id: DescriptionId) {
        self.held.retain(|owner, _| !LockOwner::of(id).contains(owner));
        self.mappings.retain(|mapping| mapping.id != id);
        self.lingering.remove(&id);
    }

    /// Releases the locks whose last mapping is gone. Returns whether there were any.
    fn release_unmapped(&mut self) -> bool {
        if self.lingering.is_empty() {
            return false;
        }
        let ranges = mapped_ranges();
        self.mappings
            .retain(|own| ranges.iter().any(|range| range.shows(own.file, &own.addresses)));
        let mut gone = self.lingering.clone();
        gone.retain(|id| self.mappings.iter().all(|mapping| mapping.id != *id));
        for id in &gone {
            self.forget(*id);
        }
        !gone.is_empty()
    }
}

impl Io {
    pub(super) fn note_mapping(&mut self, new: MappedDescription) {
        let Ok(table) = self.locks_of(new.id) else { return };
        // The new mapping must not pass for an earlier one at its addresses.
        for old in std::mem::take(&mut table.mappings) {
            let Range { start, end } = old.addresses;
            let rest = [start..end.min(new.addresses.start), start.max(new.addresses.end)..end];
            let rest = rest.into_iter().filter(|addresses| !addresses.is_empty());
            table.mappings.extend(rest.map(|addresses| MappedDescription { addresses, ..old }));
        }
        table.mappings.push(new);
    }

    /// Runs after each turn, because the thread may have called `munmap`.
    pub(super) fn wake_lock_waiters(&mut self) {
        for id in self.disk.lock_waiters.clone() {
            self.release_unmapped_locks(id);
        }
    }

    fn release_unmapped_locks(&mut self, id: DescriptionId) {
        if self.locks_of(id).is_ok_and(LockTable::release_unmapped) {
            self.signal(id);
        }
    }

    fn locks_of(&mut self, id: DescriptionId) -> CallResult<&mut LockTable> {
        let target = self.file(id)?.target.clone();
        Ok(self.disk.locks.entry(target).or_default())
    }
}

fn lockable(thread: &Thread, fd: i32) -> CallResult<FileDescription> {
    let file = description_of(thread.process, fd)?;
    let file = file.unwrap_or_else(|| not_simulated("a lock on a pipe, a socket or a device"));
    let id = thread.process.find(fd)?;
    thread.process.io.borrow_mut().release_unmapped_locks(id);
    Ok(file.require_open().map(|()| file)?)
}

/// `O_NONBLOCK` does not affect the wait.
fn acquire(
    thread: &Thread,
    id: DescriptionId,
    owner: LockOwner,
    wanted: RangeLock,
    may_wait: bool,
) -> CallResult {
    let io = &thread.process.io;
    while io.borrow_mut().locks_of(id)?.conflict(owner, &wanted).is_some() {
        if !may_wait {
            thread.count_poll();
            return Err(Errno(libc::EAGAIN));
        }
        signals::check_restartable(thread)?;
        io.borrow_mut().disk.lock_waiters.insert(id);
        thread.wait_for(Wait::Io, None);
        io.borrow_mut().disk.lock_waiters.remove(&id);
    }
    let mut io = io.borrow_mut();
    wanted.apply(io.locks_of(id)?.held.entry(owner).or_default());
    io.signal(id);
    Ok(0)
}

pub(super) fn flock(thread: &Thread, fd: i32, operation: i32) -> CallResult {
    let kind = match operation & !libc::LOCK_NB {
        libc::LOCK_SH => LockKind::Shared,
        libc::LOCK_EX => LockKind::Exclusive,
        libc::LOCK_UN => LockKind::Unlocked,
        _ => return Err(Errno(libc::EINVAL)),
    };
    lockable(thread, fd)?;
    let id = thread.process.find(fd)?;
    let (owner, whole) = (LockOwner::Flock(id), |kind| RangeLock { kind, bytes: 0..u64::MAX });
    // A conversion first gives up the old lock, even if it then fails; see flock(2).
    acquire(thread, id, owner, whole(LockKind::Unlocked), false)?;
    acquire(thread, id, owner, whole(kind), operation & libc::LOCK_NB == 0)
}

/// Executes one of the [`COMMANDS`].
pub(super) fn lock_range(thread: &Thread, fd: i32, command: i32, argument: Word) -> CallResult {
    let (process, file) = (thread.process, lockable(thread, fd)?);
    let (id, request) = (process.find(fd)?, argument.read::<libc::flock>()?);
    let wanted = RangeLock::decode(command, &request, &file, status_of(process, fd)?.length)?;
    let owner = if command < F_OFD_GETLK { LockOwner::Process } else { LockOwner::OpenFile(id) };
    if !matches!(command, F_GETLK | F_OFD_GETLK) {
        return acquire(thread, id, owner, wanted, matches!(command, F_SETLKW | F_OFD_SETLKW));
    }
    let answer = match process.io.borrow_mut().locks_of(id)?.conflict(owner, &wanted) {
        Some((LockOwner::Process, held)) => held.encode(process.id()),
        Some((_, held)) => held.encode(-1),
        None => libc::flock { l_type: libc::F_UNLCK as i16, ..request },
    };
    argument.write(answer).map(|()| 0)
}
