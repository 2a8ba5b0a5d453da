//! The calls on an open file.

use std::ops::Range;

use libc::{EBADF, EINVAL, EOPNOTSUPP};
use libc::{FALLOC_FL_KEEP_SIZE, FALLOC_FL_PUNCH_HOLE, FALLOC_FL_ZERO_RANGE};
use seedbed_sim::DiskErrorKind;
use seedbed_sim::disk::{PROGRAM_FILE_BYTES_MAX, SECTOR_BYTES, SyncPart};

use super::Volume;
use crate::errno::{CallError, CallResult};
use crate::files::file_calls::pages_of;
use crate::files::{DiskReply, FileDescription, Operation, PAGE_BYTES, TimeChange, Transfer};
use crate::files::{fail, non_negative, require};

const EXT4_FILE_BYTES_MAX: u64 = (1 << 44) - PAGE_BYTES;

/// The value of [`FileDescription::reported_failures`] for a number of failed syncs.
pub(super) fn wrapped(failures: u32) -> u8 {
    (failures % 64) as u8
}

fn require_possible_length(length: u64) -> CallResult {
    require(length <= EXT4_FILE_BYTES_MAX, libc::EFBIG)?;
    if length > PROGRAM_FILE_BYTES_MAX {
        return Err(CallError::NotSimulated("a file of more than 8 GiB".to_owned()));
    }
    Ok(())
}

fn require_alignment(file: &FileDescription, transfer: Transfer, offset: u64) -> CallResult {
    let is_aligned = transfer.is_aligned && offset.is_multiple_of(SECTOR_BYTES);
    require(is_aligned || !file.has(libc::O_DIRECT), EINVAL)
}

impl Volume {
    /// Executes a call on `reply.file`.
    pub(super) fn use_file(&self, operation: Operation, reply: &mut DiskReply) -> CallResult {
        let file = reply.file;
        file.require_open()?;
        match operation {
            Operation::Read(transfer, length) => self.read(transfer, length, reply)?,
            Operation::Write(transfer, bytes) => self.write(transfer, &bytes, reply)?,
            Operation::Seek { offset, whence } => {
                let (length, extents) = (self.length(file.inode), self.extents(file.inode));
                reply.value = reply.file.seek(offset, whence, length, &extents)?;
            }
            Operation::SetLength(length) => {
                require(file.can_write(), EINVAL)?;
                self.set_length(file.inode, non_negative(length)?)?;
                self.touch(file.inode, TimeChange::Content);
            }
            Operation::Allocate { mode, offset, length } => {
                let end = non_negative(offset)? + non_negative(length)?;
                require(length > 0, EINVAL)?;
                self.allocate(&file, mode, offset..end)?;
                self.touch(file.inode, TimeChange::Content);
            }
            Operation::Sync(part) => self.start_sync(part, reply)?,
            // Linux reports the failure once to each open file, which would need a second counter.
            Operation::SyncAll { reports_errors: true } if self.has_failed_sync => {
                return Err(CallError::NotSimulated("`syncfs` after a failed sync".to_owned()));
            }
            Operation::SyncAll { .. } => reply.sync = Some(self.inodes.start_sync_all()?.number()),
            Operation::Hint { is_valid } => require(is_valid, EINVAL)?,
        }
        Ok(())
    }

    pub(super) fn set_length(&self, file: u64, length: u64) -> CallResult {
        require_possible_length(length)?;
        self.drop_privileges(file)?;
        Ok(self.inodes.set_len(file, length)?)
    }

    /// Executes `fallocate`.
    fn allocate(&self, file: &FileDescription, mode: i32, range: Range<u64>) -> CallResult {
        let (inode, keeps_length) = (file.inode, mode & FALLOC_FL_KEEP_SIZE != 0);
        let operation = mode & !FALLOC_FL_KEEP_SIZE;
        match operation {
            0 | FALLOC_FL_ZERO_RANGE => {}
            FALLOC_FL_PUNCH_HOLE if keeps_length => {}
            libc::FALLOC_FL_COLLAPSE_RANGE | libc::FALLOC_FL_INSERT_RANGE => {
                return Err(CallError::NotSimulated("`fallocate` to shift a range".to_owned()));
            }
            _ => return fail(EOPNOTSUPP),
        }
        require(file.can_write(), EBADF)?;
        require(range.end <= EXT4_FILE_BYTES_MAX, libc::EFBIG)?;
        self.drop_privileges(inode)?;
        if operation == FALLOC_FL_PUNCH_HOLE {
            return self.zero(inode, range, true);
        }
        require_possible_length(range.end)?;
        let old_bytes = range.start..range.end.min(self.length(inode));
        if keeps_length {
            self.inodes.reserve(inode, range)?;
        } else {
            self.inodes.allocate(inode, range)?;
        }
        if operation == FALLOC_FL_ZERO_RANGE {
            self.zero(inode, old_bytes, false)?;
        }
        Ok(())
    }

    /// Whole pages change in the journal. The parts of pages at both ends are ordinary writes.
    fn zero(&self, file: u64, range: Range<u64>, frees_space: bool) -> CallResult {
        let length = self.length(file);
        let start = range.start.next_multiple_of(PAGE_BYTES).min(range.end);
        let end = (range.end - range.end % PAGE_BYTES).max(start);
        for edge in [range.start..start.min(length), end..range.end.min(length)] {
            for part in self.inodes.allocated_ranges(file, edge) {
                self.inodes.write(file, part.start, &vec![0; (part.end - part.start) as usize])?;
            }
        }
        if start < end.min(length) {
            self.inodes.zero(file, start..end, frees_space)?;
        }
        Ok(())
    }

    fn read(&self, transfer: Transfer, length: u64, reply: &mut DiskReply) -> CallResult {
        let file = reply.file;
        require(file.can_read(), EBADF)?;
        let offset = transfer.offset.unwrap_or(file.position);
        non_negative(offset.saturating_add(length))?;
        if length > 0 && offset < self.length(file.inode) {
            require(!transfer.starts_at_null, libc::EFAULT)?;
            require_alignment(&file, transfer, offset)?;
        }
        reply.bytes = self.inodes.read(file.inode, offset, length)?;
        reply.value = reply.bytes.len() as u64;
        if transfer.offset.is_none() {
            reply.file.position += reply.value;
        }
        if length > 0 && !file.has(libc::O_NOATIME) {
            self.touch(file.inode, TimeChange::Read);
        }
        Ok(())
    }

    fn write(&self, transfer: Transfer, bytes: &[u8], reply: &mut DiskReply) -> CallResult {
        let file = reply.file;
        let wants = |of_file: i32, of_call: i32| file.has(of_file) || transfer.flags & of_call != 0;
        require(file.can_write(), EBADF)?;
        if bytes.is_empty() {
            return Ok(());
        }
        require(transfer.flags & libc::RWF_NOWAIT == 0 || file.has(libc::O_DIRECT), EOPNOTSUPP)?;
        // Against POSIX, Linux appends even if the call has an offset.
        let offset = if wants(libc::O_APPEND, libc::RWF_APPEND) {
            self.length(file.inode)
        } else {
            transfer.offset.unwrap_or(file.position)
        };
        require_possible_length(non_negative(offset + bytes.len() as u64)?)?;
        require_alignment(&file, transfer, offset)?;
        self.drop_privileges(file.inode)?;
        self.touch(file.inode, TimeChange::Content);

        reply.offset = offset;
        reply.value = self.write_pages(file.inode, offset, bytes)? as u64;
        let end = offset + reply.value;
        if transfer.offset.is_none() {
            reply.file.position = end;
        }
        // These flags cover only their own write. `O_SYNC` includes `O_DSYNC`.
        if wants(libc::O_DSYNC, libc::RWF_DSYNC | libc::RWF_SYNC) {
            self.start_sync(pages_of(offset..end, wants(libc::O_SYNC, libc::RWF_SYNC)), reply)?;
        }
        Ok(())
    }

    /// Writes each page separately, so that a power failure can lose one from the middle. Returns
    /// the number of bytes written. A disk that fills up after the first page shortens the write.
    fn write_pages(&self, file: u64, offset: u64, bytes: &[u8]) -> CallResult<usize> {
        let mut written = 0;
        loop {
            let position = offset + written as u64;
            let rest_of_page = (PAGE_BYTES - position % PAGE_BYTES) as usize;
            let end = bytes.len().min(written + rest_of_page);
            match self.inodes.write(file, position, &bytes[written..end]) {
                Ok(count) => written += count,
                Err(error) if written > 0 && error.kind == DiskErrorKind::NoSpace => {}
                Err(error) => return Err(error.into()),
            }
            if written < end || written == bytes.len() {
                return Ok(written);
            }
        }
    }

    /// Each description reports a failure once, even if another one has started that sync.
    fn start_sync(&self, part: SyncPart, reply: &mut DiskReply) -> CallResult {
        let FileDescription { inode, reported_failures, .. } = &mut reply.file;
        let token = self.inodes.start_sync(*inode, part, |failures| {
            std::mem::replace(reported_failures, wrapped(failures)) != wrapped(failures)
        })?;
        reply.sync = Some(token.number());
        Ok(())
    }
}
