//! The locks of `fcntl` on ranges of a file; see fcntl_locking(2).

use std::ops::Range;

use libc::{EINVAL, EOVERFLOW};
use serde::{Deserialize, Serialize};

use super::file_calls::FileDescription;
use super::{fail, require};
use crate::errno::CallResult;

/// The field `l_type`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LockKind {
    /// `F_RDLCK`.
    Shared,
    /// `F_WRLCK`.
    Exclusive,
    /// `F_UNLCK`.
    Unlocked,
}

/// A lock, or the request for one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RangeLock {
    /// The kind.
    pub kind: LockKind,
    /// The end is `u64::MAX` if the lock has no limit.
    pub bytes: Range<u64>,
}

impl RangeLock {
    /// Checks the argument of one of the six commands, for a file of this length.
    pub fn decode(
        command: i32,
        request: &libc::flock,
        file: &FileDescription,
        length: u64,
    ) -> CallResult<RangeLock> {
        file.require_open()?;
        let base = match request.l_whence.into() {
            libc::SEEK_SET => 0,
            libc::SEEK_CUR => file.position,
            libc::SEEK_END => length,
            _ => return fail(EINVAL),
        };
        let anchor = i128::from(base) + i128::from(request.l_start);
        // A negative length means the bytes before the anchor.
        let other = anchor + i128::from(request.l_len);
        require(anchor.max(other - 1) <= i64::MAX.into(), EOVERFLOW)?;
        require(anchor.min(other) >= 0, EINVAL)?;
        let end = if request.l_len == 0 { u64::MAX } else { anchor.max(other) as u64 };

        let only_tests = matches!(command, libc::F_GETLK | libc::F_OFD_GETLK);
        let (kind, has_mode) = match request.l_type.into() {
            libc::F_RDLCK => (LockKind::Shared, file.can_read()),
            libc::F_WRLCK => (LockKind::Exclusive, file.can_write()),
            libc::F_UNLCK if !only_tests => (LockKind::Unlocked, true),
            _ => return fail(EINVAL),
        };
        require(has_mode || only_tests, libc::EBADF)?;
        require(command < libc::F_OFD_GETLK || request.l_pid == 0, EINVAL)?;
        Ok(RangeLock { kind, bytes: anchor.min(other) as u64..end })
    }

    /// Whether two different owners cannot have both locks.
    pub fn excludes(&self, other: &RangeLock) -> bool {
        let kinds = [self.kind, other.kind];
        let overlaps = self.bytes.start < other.bytes.end && other.bytes.start < self.bytes.end;
        overlaps && kinds.contains(&LockKind::Exclusive) && !kinds.contains(&LockKind::Unlocked)
    }

    /// Grants the request to the owner of `held`. Neighbours of the same kind merge.
    pub fn apply(mut self, held: &mut Vec<RangeLock>) {
        for old in std::mem::take(held) {
            let (own, others) = (self.bytes.clone(), &old.bytes);
            if own.end < others.start || others.end < own.start {
                held.push(old);
            } else if old.kind == self.kind {
                self.bytes = own.start.min(others.start)..own.end.max(others.end);
            } else {
                let rest = [others.start..own.start, own.end..others.end].into_iter();
                let rest = rest.filter(|bytes| !bytes.is_empty());
                held.extend(rest.map(|bytes| RangeLock { kind: old.kind, bytes }));
            }
        }
        if self.kind != LockKind::Unlocked {
            held.push(self);
        }
        held.sort_by_key(|lock| lock.bytes.start);
    }

    /// The answer of `F_GETLK` that names this lock.
    pub fn encode(&self, owner: i32) -> libc::flock {
        let Range { start, end } = self.bytes;
        let kind = if self.kind == LockKind::Exclusive { libc::F_WRLCK } else { libc::F_RDLCK };
        libc::flock {
            l_type: kind as i16,
            l_whence: libc::SEEK_SET as i16,
            l_start: start as i64,
            l_len: if end > i64::MAX as u64 { 0 } else { (end - start) as i64 },
            l_pid: owner,
        }
    }
}
