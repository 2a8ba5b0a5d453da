//! The files in a program's working directory, which are on the simulated disk.
//!
//! A real folder in memory *mirrors* their names and lengths. The real kernel therefore handles
//! descriptors, positions, listings, `stat` and locks. Each change first goes to the simulated
//! disk, which may refuse it, and then to the mirror. Reads come from the simulated disk. The
//! mirror has the content of a file only if the program maps that file.

mod mappings;
mod names;

use std::collections::BTreeMap;
use std::fs::{self, DirBuilder};
use std::io;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::libc;
use nix::sys::stat::{FileStat, fstat};
use nix::unistd::{Whence, ftruncate, lseek};
use syscalls::Sysno;

use self::mappings::Mapping;
use super::transfer::{WRITES, buffers_of, flags_of, scatter};
use super::{Call, CallResult, Outcome, SUCCESS};
use crate::linux::native::kernel;
use crate::linux::queries::{FileQuery, FinishedSync, Handle, PathQuery, Query, Response};
use crate::linux::supervisor::Supervisor;
use crate::linux::thread::{ThreadState, Wait};
use crate::linux::tracee::Tracee;
use crate::wire::{DATA_FOLDER, DiskEntry};

/// The calls apart from writes that may change a disk.
const OTHER_CHANGES: [Sysno; 12] = [
    Sysno::creat,
    Sysno::ftruncate,
    Sysno::mkdir,
    Sysno::mkdirat,
    Sysno::open,
    Sysno::openat,
    Sysno::rename,
    Sysno::renameat,
    Sysno::renameat2,
    Sysno::sync,
    Sysno::unlink,
    Sysno::unlinkat,
];

#[derive(Debug, Default)]
pub(in crate::linux) struct DataFiles {
    /// The device of the mirror. `None` if the program has no simulated disk.
    device: Option<u64>,
    /// The handles that exist so far, by the inode in the mirror.
    handles: BTreeMap<u64, Handle>,
    /// By the inode in the mirror.
    mappings: BTreeMap<u64, Mapping>,
    /// The inodes without a name. They take space until no process uses them.
    removed: Vec<u64>,
}

impl DataFiles {
    /// Fills the mirror. The disk keeps no permissions, and some servers insist on strict ones.
    pub(in crate::linux) fn new(entries: Option<&[DiskEntry]>) -> io::Result<DataFiles> {
        let Some(entries) = entries else { return Ok(DataFiles::default()) };
        for DiskEntry { path, length } in entries {
            let path = Path::new(DATA_FOLDER).join(path);
            match length {
                None => DirBuilder::new().mode(0o700).create(path)?,
                Some(length) => {
                    let mut options = fs::File::options();
                    options
                        .write(true)
                        .create_new(true)
                        .mode(0o600)
                        .open(path)?
                        .set_len(*length)?;
                }
            }
        }
        Ok(DataFiles { device: Some(fs::metadata(DATA_FOLDER)?.dev()), ..DataFiles::default() })
    }

    pub(super) fn has(&self, file: &FileStat) -> bool {
        self.device == Some(file.st_dev)
    }
}

/// The supervisor's path to a descriptor that it has borrowed.
fn own_path(descriptor: &impl AsRawFd) -> PathBuf {
    format!("/proc/self/fd/{}", descriptor.as_raw_fd()).into()
}

/// The file of the simulated disk that a call writes or syncs, for the trace.
pub(super) fn file_of(call: &Call) -> Option<PathBuf> {
    let others = [Sysno::fsync, Sysno::fdatasync, Sysno::ftruncate, Sysno::sync_file_range];
    if !WRITES.contains(&call.name) && !others.contains(&call.name) {
        return None;
    }
    let link = call.thread.proc_file(&format!("fd/{}", call.arguments[0]));
    let path = fs::read_link(link).ok()?;
    Some(Path::new(".").join(path.strip_prefix(DATA_FOLDER).ok()?))
}

/// The offset that a call names. Other calls use the descriptor's position.
fn explicit_offset(call: &Call) -> nix::Result<Option<u64>> {
    match call.name {
        Sysno::pread64 | Sysno::preadv | Sysno::pwrite64 | Sysno::pwritev => {
            non_negative(call.arguments[3]).map(Some)
        }
        Sysno::read | Sysno::readv | Sysno::write | Sysno::writev => Ok(None),
        _ => Err(Errno::ENOTSOCK),
    }
}

fn non_negative(argument: u64) -> nix::Result<u64> {
    if (argument as i64) < 0 { Err(Errno::EINVAL) } else { Ok(argument) }
}

/// Fails if the descriptor has the access mode `wrong`.
fn forbid_mode(descriptor: &OwnedFd, wrong: OFlag) -> nix::Result<OFlag> {
    let flags = flags_of(descriptor)?;
    if flags & OFlag::O_ACCMODE == wrong || flags.contains(OFlag::O_PATH) {
        return Err(Errno::EBADF);
    }
    Ok(flags)
}

impl Supervisor {
    /// Handles the calls on the simulated disk, apart from `open`, reads and writes.
    pub(super) fn disk_call(&mut self, call: &Call) -> Option<CallResult> {
        self.data.device?;
        let descriptor = match call.name {
            Sysno::sync | Sysno::syncfs => {
                return Some(self.ask(Query::SyncAll).checked().and(SUCCESS));
            }
            Sysno::msync => return Some(self.sync_mapping(call)),
            // The mirror has holes where the file has data. Callers fall back on plain reads.
            Sysno::lseek => return Some(Err(Errno::EINVAL)),
            Sysno::fsync
            | Sysno::fdatasync
            | Sysno::ftruncate
            | Sysno::fallocate
            | Sysno::sendfile => call.arguments[0],
            Sysno::mmap => call.arguments[4],
            _ => return self.name_call(call),
        };
        let descriptor = self.borrow(call, descriptor).ok()?;
        let file = fstat(&descriptor).ok().filter(|file| self.data.has(file))?;
        Some(match call.name {
            Sysno::mmap => self.map(call, &descriptor, &file),
            // Linux answers the same for some files, so callers fall back on `read` and `write`.
            Sysno::sendfile => Err(Errno::EINVAL),
            Sysno::ftruncate | Sysno::fallocate => self.resize(call, &descriptor, &file),
            _ => {
                self.require_watched(call, file.st_ino);
                self.handle_of(&descriptor, &file).and_then(|handle| self.sync(call, handle))
            }
        })
    }

    /// Whether the thread's next turn probably changes the simulated disk.
    pub(in crate::linux) fn is_at_disk_change(&self, id: Tracee) -> bool {
        let thread = &self.threads[&id];
        let name = Sysno::new(thread.registers.orig_rax as usize);
        let Some(name) = name.filter(|_| thread.state == ThreadState::AtCall) else { return false };
        if !WRITES.contains(&name) {
            return OTHER_CHANGES.contains(&name);
        }
        let process = &self.processes[&thread.process].handle;
        let descriptor = kernel::borrow_descriptor(process, thread.registers.rdi as i32);
        descriptor.and_then(fstat).is_ok_and(|file| self.data.has(&file))
    }

    fn handle_of(&mut self, descriptor: &OwnedFd, file: &FileStat) -> nix::Result<Handle> {
        if let Some(handle) = self.data.handles.get(&file.st_ino) {
            return Ok(*handle);
        }
        let path = fs::read_link(own_path(descriptor)).map_err(|_| Errno::EBADF)?;
        self.handle_at(&path, file.st_ino)
    }

    /// The handle of the file that has this canonical path and this inode in the mirror.
    fn handle_at(&mut self, path: &Path, inode: u64) -> nix::Result<Handle> {
        if let Some(handle) = self.data.handles.get(&inode) {
            return Ok(*handle);
        }
        let handle = self.ask_path(path, PathQuery::Open)?.value;
        self.data.handles.insert(inode, handle);
        Ok(handle)
    }

    pub(super) fn read_data(
        &mut self,
        call: &Call,
        descriptor: &OwnedFd,
        file: &FileStat,
    ) -> CallResult {
        forbid_mode(descriptor, OFlag::O_WRONLY)?;
        if file.st_mode & libc::S_IFMT == libc::S_IFDIR {
            return Err(Errno::EISDIR);
        }
        let explicit = explicit_offset(call)?;
        let offset = explicit.unwrap_or(lseek(descriptor, 0, Whence::SeekCur)? as u64);
        let buffers = buffers_of(call)?;
        let length = buffers.iter().map(|buffer| buffer.length).sum();
        let handle = self.handle_of(descriptor, file)?;
        let bytes =
            self.ask(Query::File(handle, FileQuery::Read { offset, length })).checked()?.bytes;
        scatter(call, &buffers, 0, &bytes)?;
        if explicit.is_none() {
            lseek(descriptor, bytes.len() as i64, Whence::SeekCur)?;
        }
        Ok(Outcome::Return(bytes.len() as i64))
    }

    pub(super) fn write_data(
        &mut self,
        call: &Call,
        descriptor: &OwnedFd,
        file: &FileStat,
        bytes: Vec<u8>,
    ) -> CallResult {
        let flags = forbid_mode(descriptor, OFlag::O_RDONLY)?;
        let explicit = explicit_offset(call)?;
        let offset = match explicit {
            _ if flags.contains(OFlag::O_APPEND) => file.st_size as u64,
            Some(offset) => offset,
            None => lseek(descriptor, 0, Whence::SeekCur)? as u64,
        };
        let handle = self.handle_of(descriptor, file)?;
        let for_mapping = self.data.mappings.contains_key(&file.st_ino).then(|| bytes.clone());
        let response = self.ask(Query::File(handle, FileQuery::Write { offset, bytes }));
        let count = self.mirror_length(descriptor, file, response)?.value as usize;
        if let Some(bytes) = for_mapping {
            self.mirror_content(file.st_ino, offset, &bytes[..count]);
        }
        if explicit.is_none() {
            lseek(descriptor, offset as i64 + count as i64, Whence::SeekSet)?;
        }
        // `O_SYNC` includes this flag.
        if flags.contains(OFlag::O_DSYNC) {
            self.thread(call.thread).call.transferred = count;
            return self.sync(call, handle);
        }
        Ok(Outcome::Return(count as i64))
    }

    /// Handles `ftruncate` and `fallocate`.
    fn resize(&mut self, call: &Call, descriptor: &OwnedFd, file: &FileStat) -> CallResult {
        let [_, second, third, fourth, ..] = call.arguments;
        forbid_mode(descriptor, OFlag::O_RDONLY)?;
        let query = match call.name {
            Sysno::ftruncate => FileQuery::SetLength(non_negative(second)?),
            // Some real file systems lack these modes too.
            _ if second as i32 != 0 => return Err(Errno::EOPNOTSUPP),
            _ => FileQuery::Allocate(non_negative(third)? + non_negative(fourth)?),
        };
        let handle = self.handle_of(descriptor, file)?;
        let response = self.ask(Query::File(handle, query));
        self.mirror_length(descriptor, file, response).and(SUCCESS)
    }

    /// Gives the mirror the file's length after a query. Even a failed write may add bytes.
    fn mirror_length(
        &mut self,
        descriptor: &OwnedFd,
        file: &FileStat,
        response: Response,
    ) -> nix::Result<Response> {
        if response.length != file.st_size as u64 {
            ftruncate(descriptor, response.length as i64)?;
            self.accept_mirror(file.st_ino);
        }
        response.checked()
    }

    /// Only the calling thread waits for the disk.
    fn sync(&mut self, call: &Call, handle: Handle) -> CallResult {
        let query = FileQuery::StartSync { thread: call.thread.0.as_raw() };
        self.ask(Query::File(handle, query)).checked()?;
        Ok(Outcome::Block(Wait::Sync))
    }

    pub(in crate::linux) fn on_finished_syncs(&mut self, syncs: &[FinishedSync]) {
        for sync in syncs {
            // Another process may have killed the thread meanwhile.
            if let Some(thread) = self.threads.get_mut(&Tracee::from_argument(sync.thread as u64))
                && thread.state == ThreadState::Blocked(Wait::Sync)
            {
                thread.call.sync_result =
                    Some(if sync.has_failed { Err(Errno::EIO) } else { Ok(()) });
                thread.state = ThreadState::AtCall;
            }
        }
    }
}
