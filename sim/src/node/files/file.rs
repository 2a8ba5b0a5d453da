//! An open file.

use std::fmt;
use std::io::{self, SeekFrom};
use std::sync::atomic::AtomicU32;

use serde::{Serialize, Serializer};

use crate::disk::{
    CallResult, Contents, DiskErrorKind, DiskOperation, DiskResult, InodeId, Metadata, OpenFlags,
};
use crate::node::files::mount::Mount;
use crate::node::files::{FileSystem, SyncToken};

/// An open file of a [`FileSystem`], which has an example.
///
/// It implements [`io::Read`], [`io::Write`] and [`io::Seek`]. The handle refers to the file, not
/// to its name, so it outlives a rename and a removal. Dropping it closes the file without a sync.
pub struct File {
    mount: Mount,
    /// The root of the file system that opened the file.
    root: InodeId,
    pub(super) inode: InodeId,
    /// The path under which the file was opened. Errors name it.
    pub(super) path: Box<str>,
    flags: OpenFlags,
    position: u64,
    /// The number of the file's failed syncs that this handle has reported, or need not report.
    pub(super) reported_failures: AtomicU32,
}

impl File {
    pub(super) fn open(
        files: &FileSystem,
        contents: &mut Contents,
        path: &str,
        flags: OpenFlags,
    ) -> CallResult<File> {
        let inode = contents.open(files.root, path, flags)?;
        Ok(File {
            mount: files.mount.clone(),
            root: files.root,
            inode,
            path: path.into(),
            flags,
            position: 0,
            reported_failures: AtomicU32::new(contents.reported_sync_failures(inode)),
        })
    }

    /// Returns the file's properties.
    pub fn metadata(&self) -> DiskResult<Metadata> {
        self.mount
            .call(DiskOperation::Stat, &self.path, |contents| Ok(contents.metadata(self.inode)))
    }

    /// Reads at `offset`, and returns the number of bytes read. The number is below the length of
    /// `buffer` only at the end of the file. The read latency adds to the duration of the handler
    /// call.
    pub fn read_at(&self, buffer: &mut [u8], offset: u64) -> DiskResult<usize> {
        let result = self.mount.call(DiskOperation::Read, &self.path, |contents| {
            if !self.flags.contains(OpenFlags::READ) {
                return Err(DiskErrorKind::WrongMode);
            }
            let bytes = contents.read_open(self.inode, offset, buffer.len() as u64)?;
            buffer[..bytes.len()].copy_from_slice(&bytes);
            Ok(bytes.len())
        });
        let mut state = self.mount.lock();
        if state.disk.is_some() {
            state.reads.add(result.as_ref().map_or(0, |count| *count));
        }
        result
    }

    /// Writes at `offset`, and returns the number of bytes written. The number is below the length
    /// of `bytes` only if the disk becomes full. A gap before `offset` takes no space.
    ///
    /// With [`OpenFlags::APPEND`], the bytes go to the end of the file, as on Linux. After an I/O
    /// error, the file may contain a prefix of the bytes.
    pub fn write_at(&self, bytes: &[u8], offset: u64) -> DiskResult<usize> {
        self.mount.call(DiskOperation::Write, &self.path, |contents| {
            if !self.flags.allow_writes() {
                return Err(DiskErrorKind::WrongMode);
            }
            let appends = self.flags.contains(OpenFlags::APPEND);
            let offset = if appends { contents.metadata(self.inode).len } else { offset };
            contents.write_open(self.inode, offset, bytes)
        })
    }

    /// Like [`File::write_at`], but a full disk is an error even if some bytes fit.
    pub fn write_all_at(&self, bytes: &[u8], offset: u64) -> DiskResult {
        let mut written = 0;
        while written < bytes.len() {
            written += self.write_at(&bytes[written..], offset + written as u64)?;
        }
        Ok(())
    }

    /// Sets the length. New bytes read as zeros, and take no space until they are written.
    pub fn set_len(&self, len: u64) -> DiskResult {
        self.mount.call(DiskOperation::Truncate, &self.path, |contents| {
            if !self.flags.allow_writes() {
                return Err(DiskErrorKind::InvalidInput);
            }
            contents.set_len(self.inode, len)
        })
    }

    /// Reserves space for the first `len` bytes, like `fallocate`. A shorter file grows.
    pub fn allocate(&self, len: u64) -> DiskResult {
        self.mount.call(DiskOperation::Allocate, &self.path, |contents| {
            if !self.flags.allow_writes() {
                return Err(DiskErrorKind::WrongMode);
            }
            contents.allocate_open(self.inode, 0..len)
        })
    }

    /// Makes the data and the length durable, like `fsync`, and blocks the host meanwhile. The
    /// file's name needs a sync of its directory.
    ///
    /// The call returns at once, but the rest of the handler call happens only when the disk has
    /// finished. Later outputs wait, and the host handles no other event. A crash during the wait
    /// discards the later disk calls. Clocks show the start of the handler call throughout.
    ///
    /// # Errors
    /// After an I/O error, the data stays readable but never becomes durable, even if a later sync
    /// succeeds. Write it again, or call [`Context::reboot`](crate::Context::reboot). Each open
    /// handle of the file reports the error once.
    pub fn sync(&self) -> DiskResult {
        self.mount.sync(Some(self))
    }

    /// Like [`File::sync`], but nothing waits. The node gets the result in
    /// [`Node::on_synced`](crate::Node::on_synced).
    pub fn start_sync(&self) -> DiskResult<SyncToken> {
        self.mount.start_sync(Some(self), self.root)
    }
}

impl Drop for File {
    fn drop(&mut self) {
        // Outside a step the process has ended, and the kernel has closed its files.
        if let Some(disk) = &mut self.mount.lock().disk {
            disk.contents_mut().close(self.inode);
        }
    }
}

impl io::Read for File {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.read_at(buffer, self.position)?;
        self.position += count as u64;
        Ok(count)
    }
}

impl io::Write for File {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let count = self.write_at(bytes, self.position)?;
        if count > 0 && self.flags.contains(OpenFlags::APPEND) {
            self.position = self.metadata()?.len;
        } else {
            self.position += count as u64;
        }
        Ok(count)
    }

    /// Does nothing, as for a real file. Only a sync makes data durable.
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl io::Seek for File {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        let position = match to {
            SeekFrom::Start(offset) => Some(offset),
            SeekFrom::Current(by) => self.position.checked_add_signed(by),
            SeekFrom::End(by) => self.metadata()?.len.checked_add_signed(by),
        };
        self.position = position.ok_or(io::ErrorKind::InvalidInput)?;
        Ok(self.position)
    }
}

/// Shows the path and the position.
impl fmt::Debug for File {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("File").field("path", &self.path).field("position", &self.position).finish()
    }
}

/// Shows the path and the position.
impl Serialize for File {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (&self.path, self.position).serialize(serializer)
    }
}
