//! Decodes the calls on an open file.

use std::ops::Range;

use libc::{EBADF, EINVAL, EOPNOTSUPP};
use seedbed_sim::codec;
use seedbed_sim::disk::{SECTOR_BYTES, SyncPart};
use serde::{Deserialize, Serialize};
use syscalls::Sysno;

use super::{CallerMemory, PAGE_BYTES, fail, non_negative, require};
use crate::errno::CallResult;
use crate::memory::read_buffers;

/// No memory of a program lies beyond this address.
const ADDRESS_MAX: u64 = 1 << 56;

/// The state that `open` creates, and that a descriptor shares with its duplicates.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileDescription {
    /// The file on the simulated disk.
    pub inode: u64,
    /// The access mode and the status flags.
    pub flags: i32,
    /// The offset of the next `read` or `write`.
    pub position: u64,
    /// The failed syncs of the file that this description has reported, or need not report. Like
    /// `errseq_t` in Linux, the counter wraps. Invariant: it is below 64.
    pub reported_failures: u8,
}

impl FileDescription {
    /// Whether all of these flags are set.
    pub fn has(&self, flags: i32) -> bool {
        self.flags & flags == flags
    }

    /// Whether the file was opened for reading.
    pub fn can_read(&self) -> bool {
        matches!(self.flags & (libc::O_ACCMODE | libc::O_PATH), libc::O_RDONLY | libc::O_RDWR)
    }

    /// Whether the file was opened for writing.
    pub fn can_write(&self) -> bool {
        matches!(self.flags & libc::O_ACCMODE, libc::O_WRONLY | libc::O_RDWR)
    }

    /// Fails for `O_PATH`, which only marks a place in the tree.
    pub fn require_open(&self) -> CallResult {
        require(!self.has(libc::O_PATH), EBADF)
    }

    /// Executes `lseek` in a file of this length, whose data lies in the sorted `extents`.
    pub fn seek(
        &mut self,
        offset: i64,
        whence: i32,
        length: u64,
        extents: &[Range<u64>],
    ) -> CallResult<u64> {
        let start = offset as u64;
        let next = extents.iter().find(|extent| start < extent.end);
        self.position = match (whence, next) {
            (libc::SEEK_SET, _) => non_negative(start)?,
            (libc::SEEK_CUR, _) => non_negative(self.position.wrapping_add(start))?,
            (libc::SEEK_END, _) => non_negative(length.wrapping_add(start))?,
            (libc::SEEK_DATA | libc::SEEK_HOLE, _) if start >= length => return fail(libc::ENXIO),
            (libc::SEEK_DATA, Some(extent)) if extent.start < length => extent.start.max(start),
            (libc::SEEK_DATA, _) => return fail(libc::ENXIO),
            (libc::SEEK_HOLE, Some(extent)) if extent.start <= start => extent.end.min(length),
            (libc::SEEK_HOLE, _) => start,
            _ => return fail(EINVAL),
        };
        Ok(self.position)
    }
}

/// The arguments of a read or a write, apart from the data.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Transfer {
    /// `None` for a call that uses the position.
    pub offset: Option<u64>,
    /// The `RWF_` flags.
    pub flags: i32,
    /// Whether the buffers suit `O_DIRECT`.
    pub is_aligned: bool,
    /// Whether the first buffer that is not empty is a null pointer.
    pub starts_at_null: bool,
}

impl Transfer {
    /// A transfer through the kernel's own buffer.
    pub fn at(offset: u64) -> Transfer {
        Transfer { offset: Some(offset), flags: 0, is_aligned: true, starts_at_null: false }
    }

    /// Decodes one of the calls from `read` to `pwritev2`.
    pub fn decode(
        name: Sysno,
        [_, address, count, offset, _, flags]: [u64; 6],
        memory: &impl CallerMemory,
    ) -> CallResult<Transfer> {
        use Sysno::{pread64, preadv, preadv2, pwrite64, pwritev, pwritev2};
        const KNOWN: i32 = libc::RWF_HIPRI
            | libc::RWF_DSYNC
            | libc::RWF_SYNC
            | libc::RWF_NOWAIT
            | libc::RWF_APPEND;
        let offset = match name {
            Sysno::read | Sysno::readv | Sysno::write | Sysno::writev => None,
            preadv2 | pwritev2 if offset as i64 == -1 => None,
            pread64 | preadv | preadv2 | pwrite64 | pwritev | pwritev2 => {
                Some(non_negative(offset)?)
            }
            _ => return fail(libc::ENOTSOCK),
        };
        let flags = if matches!(name, preadv2 | pwritev2) { flags as i32 } else { 0 };
        require(flags & !KNOWN == 0, EOPNOTSUPP)?;

        let is_vectored = !matches!(name, Sysno::read | Sysno::write | pread64 | pwrite64);
        let buffers = if is_vectored {
            read_buffers(memory, address, count)?
        } else {
            vec![[address, count]]
        };
        for [address, length] in &buffers {
            require(address.saturating_add(*length) <= ADDRESS_MAX, libc::EFAULT)?;
        }
        let is_aligned =
            buffers.as_flattened().iter().all(|field| field.is_multiple_of(SECTOR_BYTES));
        let starts_at_null = matches!(buffers.iter().find(|[_, length]| *length > 0), Some([0, _]));
        Ok(Transfer { offset, flags, is_aligned, starts_at_null })
    }
}

/// A call on an open file.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[allow(missing_docs, reason = "the fields are the arguments of the calls")]
pub enum Operation {
    /// Reads up to this many bytes.
    Read(Transfer, u64),
    /// Writes the bytes.
    Write(Transfer, #[serde(with = "codec::bytes")] Vec<u8>),
    /// `lseek`.
    Seek { offset: i64, whence: i32 },
    /// `ftruncate`.
    SetLength(u64),
    /// `fallocate`.
    Allocate { mode: i32, offset: u64, length: u64 },
    /// `fsync`, `fdatasync`, or a part of `msync`.
    Sync(SyncPart),
    /// `syncfs`, or `sync`, which reports no errors.
    SyncAll { reports_errors: bool },
    /// A hint for the cache. It makes nothing durable, on Linux as here.
    Hint { is_valid: bool },
}

impl Operation {
    /// Whether it changes the data or the length, if it succeeds.
    pub fn changes_content(&self) -> bool {
        matches!(self, Operation::Write(..) | Operation::SetLength(_) | Operation::Allocate { .. })
    }

    /// The bytes that become zeros if the call succeeds.
    pub(super) fn zeroed_range(&self) -> Option<Range<u64>> {
        let Operation::Allocate { mode, offset, length } = *self else { return None };
        let zeroes = mode & (libc::FALLOC_FL_PUNCH_HOLE | libc::FALLOC_FL_ZERO_RANGE) != 0;
        zeroes.then(|| offset..offset.saturating_add(length))
    }

    /// Decodes a call whose first argument is a file, apart from reads and writes.
    pub fn decode(name: Sysno, [_, second, third, fourth, ..]: [u64; 6]) -> Option<Operation> {
        const RANGE_FLAGS: u32 = libc::SYNC_FILE_RANGE_WAIT_BEFORE
            | libc::SYNC_FILE_RANGE_WRITE
            | libc::SYNC_FILE_RANGE_WAIT_AFTER;
        Some(match name {
            Sysno::lseek => Operation::Seek { offset: second as i64, whence: third as i32 },
            Sysno::ftruncate => Operation::SetLength(second),
            Sysno::fallocate => {
                Operation::Allocate { mode: second as i32, offset: third, length: fourth }
            }
            Sysno::fsync => Operation::Sync(SyncPart::Everything),
            Sysno::fdatasync => Operation::Sync(pages_of(0..i64::MAX as u64, false)),
            Sysno::syncfs => Operation::SyncAll { reports_errors: true },
            Sysno::readahead => Operation::Hint { is_valid: true },
            Sysno::fadvise64 => Operation::Hint {
                is_valid: third as i64 >= 0 && fourth as u32 <= libc::POSIX_FADV_NOREUSE as u32,
            },
            Sysno::sync_file_range => Operation::Hint {
                is_valid: (second | third) as i64 >= 0 && fourth as u32 & !RANGE_FLAGS == 0,
            },
            _ => return None,
        })
    }
}

/// Linux fails such a call with `EINVAL` before it looks at the descriptor or the path.
pub fn has_negative_offset(number: i64, arguments: [u64; 6]) -> bool {
    let offset = match number {
        libc::SYS_truncate | libc::SYS_ftruncate => arguments[1],
        libc::SYS_pread64 | libc::SYS_pwrite64 | libc::SYS_preadv | libc::SYS_pwritev => {
            arguments[3]
        }
        _ => return false,
    };
    non_negative(offset).is_err()
}

/// A sync of a range stores whole pages.
pub(super) fn pages_of(bytes: Range<u64>, has_attributes: bool) -> SyncPart {
    let Range { start, end } = round_to_pages(bytes);
    SyncPart::Range { start, end, has_attributes }
}

pub(super) fn round_to_pages(bytes: Range<u64>) -> Range<u64> {
    bytes.start - bytes.start % PAGE_BYTES..bytes.end.next_multiple_of(PAGE_BYTES)
}
