//! The files that a program can change: those on the simulated disk, and those in memory.
//!
//! The working directory is the simulated disk. A real folder in memory *mirrors* its names, modes
//! and lengths. The real kernel therefore handles descriptors, positions, the walk along a path,
//! and locks. Each change first goes to the simulated disk, which may refuse it, and then to the
//! mirror. Reads and `stat` come from the simulated disk. The mirror has the content of a file only
//! if the program maps or executes that file.
//!
//! The real kernel handles all calls in folders such as `/tmp`. The supervisor adds virtual times,
//! and the seed's order of listings.

mod container;
mod copy;
mod data;
mod locate;
mod locks;
mod lookups;
mod mappings;
mod mirror;
mod named_pipes;
mod names;
mod outside;
mod owners;
mod random_device;
mod sharing;
mod status;
mod watches;
mod xattrs;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::ffi::OsStringExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::libc;
use nix::sys::stat::FileStat;
use nix::sys::statvfs::{FsFlags, statvfs};
use seedbed_linux::errno::{CallError, CallResult as RuleResult};
use seedbed_linux::files::{CallerMemory, Mappings, Operation, PathCall, XattrCall};
use seedbed_sim::disk::{FileOwner, FileTimes};
use syscalls::Sysno;

use self::container::ContainerFiles;
pub(in crate::linux) use self::container::OpenSources;
pub(super) use self::locate::{Located, canonical_path, resolve_path};
use self::sharing::SharedFiles;
pub(super) use self::watches::Watcher;
use super::transfer::WRITES;
use super::{Call, CallResult};
use crate::linux::sandbox::PRIVATE_MOUNTS;
use crate::linux::supervisor::Supervisor;
use crate::linux::thread::ThreadState;
use crate::linux::tracee::{Registers, Tracee};
use crate::wire::{DATA_FOLDER, Launch};

/// The calls apart from [`WRITES`] that change the file in their first argument.
const OTHER_CHANGES: [Sysno; 4] =
    [Sysno::fallocate, Sysno::ftruncate, Sysno::pwritev2, Sysno::sendfile];

#[derive(Debug, Default)]
pub(in crate::linux) struct DataFiles {
    /// The device of each mirror. Only a container has several, and a program without a disk none.
    mirror_devices: BTreeSet<u64>,
    pub(super) container: ContainerFiles,
    shared: SharedFiles,
    /// The devices of all writable mounts, including the mirror.
    writable_devices: BTreeSet<u64>,
    /// The inodes on the simulated disk, by the real device and inode in a mirror.
    inodes: BTreeMap<[u64; 2], u64>,
    mappings: Mappings,
    /// The files of the mirror that have no name. They take space until no process uses them.
    removed: Vec<FileStat>,
    /// The thread that waits for each sync.
    syncs: BTreeMap<u64, Tracee>,
    /// The times on the other writable mounts, by the real device and inode.
    times: BTreeMap<[u64; 2], FileTimes>,
    /// The owners by the real device and inode. For the simulated disk, this is only a cache.
    owners: BTreeMap<[u64; 2], Option<FileOwner>>,
}

impl DataFiles {
    pub(in crate::linux) fn new(launch: &Launch) -> io::Result<DataFiles> {
        let mut data = DataFiles::default();
        for mount in PRIVATE_MOUNTS {
            if !statvfs(mount)?.flags().contains(FsFlags::ST_RDONLY) {
                data.writable_devices.insert(fs::metadata(mount)?.dev());
            }
        }
        if launch.has_disk && launch.container.is_none() {
            data.mirror_devices.insert(fs::metadata(DATA_FOLDER)?.dev());
        }
        Ok(data)
    }

    /// Whether the simulated disk has the content of this file. It has only the name of a pipe.
    pub(super) fn has(&self, file: &FileStat) -> bool {
        self.is_mirror(file.st_dev) && kind_of(file) != libc::S_IFIFO
    }

    fn is_mirror(&self, device: u64) -> bool {
        self.mirror_devices.contains(&device)
    }

    /// The file of the simulated disk that a call writes or syncs, for the trace.
    pub(super) fn file_of(&self, call: &Call) -> Option<PathBuf> {
        let syncs = [Sysno::fsync, Sysno::fdatasync, Sysno::sync_file_range];
        if !WRITES.iter().chain(&OTHER_CHANGES).chain(&syncs).any(|name| *name == call.name) {
            return None;
        }
        let link = call.thread.proc_file(&format!("fd/{}", call.arguments[0]));
        let path = fs::read_link(&link).ok()?;
        match path.strip_prefix(DATA_FOLDER) {
            Ok(rest) => Some(Path::new(".").join(rest)),
            Err(_) => self.is_mirror(link.metadata().ok()?.dev()).then_some(path),
        }
    }
}

fn identity_of(file: &FileStat) -> [u64; 2] {
    [file.st_dev, file.st_ino]
}

fn kind_of(file: &FileStat) -> u32 {
    file.st_mode & libc::S_IFMT
}

/// The supervisor's path to one of its descriptors. A mount may hide `/proc/self/fd`.
pub(super) fn own_path(descriptor: &impl AsRawFd) -> PathBuf {
    format!("/proc/thread-self/fd/{}", descriptor.as_raw_fd()).into()
}

fn as_rule(error: Errno) -> CallError {
    CallError::Errno(error as i32)
}

fn errno_of(error: io::Error) -> Errno {
    error.raw_os_error().map_or(Errno::EIO, Errno::from_raw)
}

impl CallerMemory for Tracee {
    fn path_at(&self, address: u64) -> RuleResult<Vec<u8>> {
        Ok(self.read_path(address).map_err(as_rule)?.into_os_string().into_vec())
    }

    fn read_bytes(&self, address: u64, length: usize) -> RuleResult<Vec<u8>> {
        self.read(address, length).map_err(as_rule)
    }

    fn write_bytes(&self, address: u64, bytes: &[u8]) -> RuleResult {
        if address == 0 && !bytes.is_empty() {
            return Err(as_rule(Errno::EFAULT));
        }
        self.write(address, bytes).map_err(as_rule)
    }
}

impl Supervisor {
    /// Handles the calls on files, apart from `stat` and the plain reads and writes.
    pub(super) fn disk_call(&mut self, call: &Call) -> Option<CallResult> {
        if let Some(operation) = Operation::decode(call.name, call.arguments) {
            return Some(self.use_descriptor(call, operation));
        }
        if let Some(decoded) =
            XattrCall::decode(call.name, call.arguments, &call.thread).transpose()
        {
            return Some(
                self.file_result(decoded).and_then(|decoded| self.use_xattrs(call, &decoded)),
            );
        }
        Some(match call.name {
            Sysno::preadv2 | Sysno::pwritev2 => self.transfer_with_flags(call),
            Sysno::copy_file_range | Sysno::sendfile | Sysno::splice => {
                self.copy_between_files(call)
            }
            Sysno::sync => self.sync_all(call),
            Sysno::fcntl => self.control_file(call),
            Sysno::ioctl => self.control_device(call),
            Sysno::flock => self.lock_whole_file(call),
            Sysno::getdents64 => self.unwatched(|supervisor| supervisor.list_folder(call)),
            Sysno::statfs | Sysno::fstatfs => self.describe_file_system(call),
            Sysno::mmap => self.unwatched(|supervisor| supervisor.map_file_or_code(call)),
            Sysno::mprotect => self.make_writable(call),
            Sysno::msync => self.sync_mappings(call),
            Sysno::execve | Sysno::execveat => {
                Err(self.unwatched(|supervisor| supervisor.load_program(call)).err()?)
            }
            _ => return self.path_call(call, None).transpose(),
        })
    }

    fn map_file_or_code(&mut self, call: &Call) -> CallResult {
        let usual = self.map(call)?;
        Ok(self.map_random_device(call).unwrap_or(usual))
    }

    /// Whether the thread's next turn probably changes the simulated disk.
    pub(in crate::linux) fn is_at_disk_change(&self, id: Tracee) -> bool {
        let thread = &self.threads[&id];
        let Registers { rdi, rsi, rdx, r10, r8, r9, orig_rax, .. } = thread.registers;
        let name = Sysno::new(orig_rax as usize);
        let Some(name) = name.filter(|_| thread.state == ThreadState::AtCall) else { return false };
        if !WRITES.contains(&name) && !OTHER_CHANGES.contains(&name) {
            let arguments = [rdi, rsi, rdx, r10, r8, r9];
            let on_xattrs = XattrCall::decode(name, arguments, &id);
            return matches!(PathCall::decode(name, arguments, &id), Ok(Some(_)))
                || matches!(on_xattrs, Ok(Some(call)) if call.request.is_change())
                || matches!(name, Sysno::sync | Sysno::copy_file_range | Sysno::splice);
        }
        self.current_file(thread.process, rdi as i32).is_ok_and(|file| self.data.has(&file.status))
    }

    /// Takes the result of a shared rule. The run ends if the rule needs a missing feature.
    pub(super) fn file_result<T>(&mut self, result: RuleResult<T>) -> nix::Result<T> {
        result.map_err(|error| self.fail_call(error).expect_err("the call fails"))
    }

    /// Ends the run as unknown. The program never sees the returned error.
    pub(super) fn lack(&mut self, feature: &str) -> Errno {
        self.refuse(feature).expect_err("the call fails")
    }
}
