//! The calls on open files and directories.

use std::collections::VecDeque;
use std::os::unix::fs::FileExt;

use seedbed_sim::{DirEntry, DiskError, DiskErrorKind, File, Metadata};

use super::descriptors::{gather, scatter};
use super::io::{DescriptionId, Io, Object};
use super::locks::{self, Lock};
use super::{CallResult, Errno, not_simulated, paths};
use crate::linux::native::memory::{Plain, Word, map_for_file};
use crate::linux::process::Process;
use crate::linux::thread::{Thread, Wait};

pub(super) const BLOCK_BYTES: u64 = 4096;
const DEVICE_MAJOR: u32 = 8;
/// The user and the group of the process, and of all files.
pub(super) const USER: u32 = 1000;

pub(super) fn dispatch(
    thread: &'static Thread,
    number: i64,
    all: &[Word; 6],
) -> Option<CallResult> {
    let [first, mut second, third, fourth, ..] = *all;
    let (process, fd) = (thread.process, first.int());
    let read_at =
        |buffer: &mut [u8]| with_file(process, fd, |file| file.read_at(buffer, fourth.offset()?));
    let write_at = |bytes: &[u8]| write(thread, fd, bytes, Some(fourth.offset()?));
    Some(match number {
        libc::SYS_pread64 => second.bytes_mut(third.size()).and_then(read_at),
        libc::SYS_pwrite64 => second.bytes(third.size()).and_then(write_at),
        libc::SYS_preadv => scatter(second, third.size(), read_at),
        libc::SYS_pwritev => gather(second, third.size()).and_then(|bytes| write_at(&bytes)),
        libc::SYS_fsync | libc::SYS_fdatasync => sync(thread, fd),
        libc::SYS_lseek => with_file(process, fd, |file| file.seek(second, third.int())),
        libc::SYS_ftruncate => with_file(process, fd, |file| {
            Ok(file.on_disk()?.set_len(second.offset()?).map(|()| 0)?)
        }),
        libc::SYS_fallocate if second.int() != 0 => Err(Errno(libc::EOPNOTSUPP)),
        libc::SYS_fallocate => with_file(process, fd, |file| {
            Ok(file.on_disk()?.allocate(third.offset()? + fourth.offset()?).map(|()| 0)?)
        }),
        libc::SYS_fstat => status_of(process, fd).and_then(|status| status.write_stat(second)),
        libc::SYS_getdents64 => list(process, fd, second, third.int() as usize),
        libc::SYS_flock => locks::flock(thread, fd, second.int()),
        libc::SYS_mmap => map(process, *all),
        // The disk keeps no owners, permissions or times, and hints change nothing on it.
        libc::SYS_fchmod | libc::SYS_fchown | libc::SYS_fadvise64 | libc::SYS_sync_file_range => {
            process.find(fd).map(|_| 0)
        }
        // Callers fall back on `read` and `write`.
        libc::SYS_copy_file_range | libc::SYS_sendfile | libc::SYS_splice => {
            Err(Errno(libc::ENOSYS))
        }
        _ => return None,
    })
}

impl From<DiskError> for Errno {
    fn from(error: DiskError) -> Errno {
        Errno(match error.kind {
            DiskErrorKind::NotFound => libc::ENOENT,
            DiskErrorKind::TooLarge => libc::EFBIG,
            DiskErrorKind::Io | DiskErrorKind::OutsideStep => libc::EIO,
            DiskErrorKind::NoSpace => libc::ENOSPC,
            DiskErrorKind::AlreadyExists => libc::EEXIST,
            DiskErrorKind::NotADirectory => libc::ENOTDIR,
            DiskErrorKind::IsADirectory => libc::EISDIR,
            DiskErrorKind::DirectoryNotEmpty => libc::ENOTEMPTY,
            DiskErrorKind::InvalidInput => libc::EINVAL,
            DiskErrorKind::WrongMode => libc::EBADF,
        })
    }
}

impl From<std::io::Error> for Errno {
    fn from(error: std::io::Error) -> Errno {
        Errno(error.raw_os_error().unwrap_or(libc::EIO))
    }
}

pub(super) enum Backing {
    Disk(File),
    /// A real file of the operating system, open for reading.
    System(std::fs::File),
}

pub(super) struct OpenFile {
    backing: Backing,
    /// The absolute path under which it was opened.
    pub(super) path: String,
    /// The flags of `open`.
    pub(super) flags: i32,
    position: u64,
    /// The entries that `getdents64` has yet to return. `None` before its first call.
    listing: Option<VecDeque<DirEntry>>,
    pub(super) locks: Vec<Lock>,
}

impl OpenFile {
    pub(super) fn new(backing: Backing, path: String, flags: i32) -> OpenFile {
        OpenFile { backing, path, flags, position: 0, listing: None, locks: Vec::new() }
    }

    fn on_disk(&self) -> CallResult<&File> {
        match &self.backing {
            Backing::Disk(file) => Ok(file),
            Backing::System(_) => Err(Errno(libc::EBADF)),
        }
    }

    pub(super) fn metadata(&self) -> CallResult<Metadata> {
        match &self.backing {
            Backing::Disk(file) => Ok(file.metadata()?),
            Backing::System(file) => Ok(paths::system_metadata(&file.metadata()?)),
        }
    }

    fn read_at(&self, buffer: &mut [u8], offset: u64) -> CallResult {
        match &self.backing {
            Backing::Disk(file) => Ok(file.read_at(buffer, offset)?),
            Backing::System(file) => Ok(file.read_at(buffer, offset)?),
        }
    }

    pub(super) fn read(&mut self, buffer: &mut [u8]) -> CallResult {
        let count = self.read_at(buffer, self.position)?;
        self.position += count as u64;
        Ok(count)
    }

    fn write(&mut self, bytes: &[u8]) -> CallResult {
        let count = self.on_disk()?.write_at(bytes, self.position)?;
        if self.flags & libc::O_APPEND != 0 && count > 0 {
            self.position = self.metadata()?.len;
        } else {
            self.position += count as u64;
        }
        Ok(count)
    }

    fn seek(&mut self, offset: Word, whence: i32) -> CallResult {
        let base = match whence {
            libc::SEEK_SET => 0,
            libc::SEEK_CUR => self.position,
            libc::SEEK_END => self.metadata()?.len,
            _ => return Err(Errno(libc::EINVAL)),
        };
        self.position = base.checked_add_signed(offset.size() as i64).ok_or(Errno(libc::EINVAL))?;
        if whence == libc::SEEK_SET {
            self.listing = None;
        }
        Ok(self.position as usize)
    }
}

impl Io {
    pub(super) fn file(&mut self, id: DescriptionId) -> CallResult<&mut OpenFile> {
        match self.object(id)? {
            Object::File(file) => Ok(file),
            _ => Err(Errno(libc::ESPIPE)),
        }
    }
}

fn with_file<T>(
    process: &Process,
    fd: i32,
    call: impl FnOnce(&mut OpenFile) -> CallResult<T>,
) -> CallResult<T> {
    let id = process.find(fd)?;
    call(process.io.borrow_mut().file(id)?)
}

/// Writes at the offset, or else at the file's position.
pub(super) fn write(thread: &Thread, fd: i32, bytes: &[u8], offset: Option<u64>) -> CallResult {
    let count = with_file(thread.process, fd, |file| match offset {
        Some(offset) => Ok(file.on_disk()?.write_at(bytes, offset)?),
        None => file.write(bytes),
    })?;
    // `O_SYNC` includes this flag.
    if with_file(thread.process, fd, |file| Ok(file.flags & libc::O_DSYNC != 0))? {
        sync(thread, fd)?;
    }
    Ok(count)
}

/// Only the calling thread waits, so `tokio::fs` overlaps with the network as it does in reality.
fn sync(thread: &Thread, fd: i32) -> CallResult {
    let id = thread.process.find(fd)?;
    let token = match thread.process.io.borrow_mut().object(id)? {
        Object::File(OpenFile { backing: Backing::Disk(file), .. }) => file.start_sync()?,
        _ => return Err(Errno(libc::EINVAL)),
    };
    thread.wait_for(Wait::Sync(token), None);
    let result = thread.process.io.borrow_mut().finished_syncs.remove(&token);
    result.expect("only the end of the sync wakes the thread")?;
    Ok(0)
}

/// A private mapping is a copy: POSIX leaves open whether it shows later writes to the file.
fn map(process: &Process, [_, len, _, flags, fd, offset]: [Word; 6]) -> CallResult {
    if flags.int() & libc::MAP_SHARED != 0 {
        not_simulated("a shared `mmap` of a file");
    }
    if flags.int() & (libc::MAP_FIXED | libc::MAP_DENYWRITE) != 0 {
        not_simulated("a library that it loads at run time");
    }
    with_file(process, fd.int(), |file| {
        let mut memory = map_for_file(len.size())?;
        file.read_at(memory.bytes_mut(len.size())?, offset.offset()?)?;
        Ok(memory.size())
    })
}

fn list(process: &Process, fd: i32, mut out: Word, room: usize) -> CallResult {
    let id = process.find(fd)?;
    let mut io = process.io.borrow_mut();
    let disk = io.disk.clone();
    let file = io.file(id)?;
    let listing = match &mut file.listing {
        Some(listing) => listing,
        unread => {
            // A real file system lists in no useful order, so a program must not rely on one.
            let mut entries = paths::entries_of(&disk, &file.path)?;
            process.shuffle(&mut entries);
            unread.insert(entries.into())
        }
    };
    let mut records = Vec::new();
    while let Some(record) = listing.front().map(encode_entry)
        && records.len() + record.len() <= room
    {
        records.extend(record);
        listing.pop_front();
    }
    out.bytes_mut(records.len())?.copy_from_slice(&records);
    Ok(records.len())
}

/// Encodes a `struct linux_dirent64`.
fn encode_entry(entry: &DirEntry) -> Vec<u8> {
    const NAME_OFFSET: usize = 19;
    let len = (NAME_OFFSET + entry.name.len() + 1).next_multiple_of(8);
    let mut record = Vec::with_capacity(len);
    record.extend(inode_number(&entry.metadata).to_ne_bytes());
    // Only `seekdir` uses the position of an entry.
    record.extend(0_i64.to_ne_bytes());
    record.extend((len as u16).to_ne_bytes());
    record.push(if entry.metadata.is_dir { libc::DT_DIR } else { libc::DT_REG });
    record.extend(entry.name.as_bytes());
    record.resize(len, 0);
    record
}

/// The C library skips an entry with the number 0.
fn inode_number(metadata: &Metadata) -> u64 {
    metadata.inode.saturating_add(1)
}

/// The properties that `stat` reports.
pub(super) struct FileStatus {
    mode: u32,
    len: u64,
    inode: u64,
    /// Each process has its own. Libraries such as SQLite keep a static table of their open files
    /// by device and inode, and must not find the files of another process in it.
    device: u32,
}

impl FileStatus {
    pub(super) fn of(process: &Process, metadata: Metadata) -> FileStatus {
        let mode = if metadata.is_dir { libc::S_IFDIR | 0o755 } else { libc::S_IFREG | 0o644 };
        FileStatus {
            mode,
            len: metadata.len,
            inode: inode_number(&metadata),
            device: process.number,
        }
    }

    /// `kind` is a constant such as `S_IFSOCK`.
    pub(super) fn special(kind: u32) -> FileStatus {
        FileStatus { mode: kind | 0o666, len: 0, inode: 0, device: 0 }
    }

    pub(super) fn write_stat(&self, out: Word) -> CallResult {
        let mut stat = libc::stat::zeroed();
        stat.st_mode = self.mode;
        stat.st_size = self.len as i64;
        stat.st_ino = self.inode;
        stat.st_dev = libc::makedev(DEVICE_MAJOR, self.device);
        stat.st_nlink = 1;
        stat.st_uid = USER;
        stat.st_gid = USER;
        stat.st_blksize = BLOCK_BYTES as _;
        stat.st_blocks = self.len.div_ceil(512) as i64;
        out.write(stat).map(|()| 0)
    }

    pub(super) fn write_statx(&self, out: Word) -> CallResult {
        let mut statx = libc::statx::zeroed();
        statx.stx_mask = libc::STATX_BASIC_STATS;
        statx.stx_mode = self.mode as u16;
        statx.stx_size = self.len;
        statx.stx_ino = self.inode;
        statx.stx_dev_major = DEVICE_MAJOR;
        statx.stx_dev_minor = self.device;
        statx.stx_nlink = 1;
        statx.stx_uid = USER;
        statx.stx_gid = USER;
        statx.stx_blksize = BLOCK_BYTES as u32;
        statx.stx_blocks = self.len.div_ceil(512);
        out.write(statx).map(|()| 0)
    }
}

pub(super) fn status_of(process: &Process, fd: i32) -> CallResult<FileStatus> {
    let id = process.find(fd)?;
    Ok(match process.io.borrow_mut().object(id)? {
        Object::File(file) => FileStatus::of(process, file.metadata()?),
        Object::Socket(..) => FileStatus::special(libc::S_IFSOCK),
        Object::Pipe(_) | Object::Console(_) => FileStatus::special(libc::S_IFIFO),
        _ => FileStatus::special(libc::S_IFCHR),
    })
}
