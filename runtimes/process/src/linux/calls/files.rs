//! Paths, folders and the status of files.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::mem::offset_of;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::libc;
use nix::sys::stat::FileStat;
use seedbed_sim::disk::{FileTime, FileTimes};
use syscalls::Sysno;

use super::disk::Located;
use super::real_files::ResolvedFile;
use super::{Call, CallResult, Outcome, SUCCESS};
use crate::linux::sandbox::PRIVATE_MOUNTS;
use crate::linux::supervisor::Supervisor;

/// The memory of a `stat`.
type StatWords = [u64; size_of::<libc::stat>() / 8];

/// The supervisor's knowledge about the files that a program has seen.
#[derive(Debug)]
pub(in crate::linux) struct FileTable {
    /// The devices of the mounts that do not show the real machine.
    private_devices: BTreeSet<u64>,
    /// The inode number that the program sees, by the real device and inode.
    inodes: BTreeMap<[u64; 2], u64>,
    /// The device number that the program sees, by the real one.
    devices: BTreeMap<u64, u64>,
    /// The paths that are already in the footprint.
    recorded: BTreeSet<PathBuf>,
}

impl FileTable {
    pub(in crate::linux) fn new() -> io::Result<FileTable> {
        let devices = PRIVATE_MOUNTS.iter().map(|path| Ok(fs::metadata(path)?.dev()));
        let private_devices = devices.collect::<io::Result<_>>()?;
        Ok(FileTable {
            private_devices,
            inodes: BTreeMap::new(),
            devices: BTreeMap::new(),
            recorded: BTreeSet::new(),
        })
    }

    /// The inode number that the program sees for a file outside the simulated disk.
    pub(super) fn visible_inode(&mut self, device: u64, inode: u64) -> u64 {
        let unused = self.inodes.len() as u64 + 1;
        *self.inodes.entry([device, inode]).or_insert(unused)
    }

    /// The device number that the program sees.
    pub(super) fn visible_device(&mut self, device: u64) -> u64 {
        let unused = self.devices.len() as u64 + 1;
        *self.devices.entry(device).or_insert(unused)
    }

    pub(in crate::linux) fn add_private(&mut self, device: u64) {
        self.private_devices.insert(device);
    }

    /// Whether a device is one of the host's own mounts.
    pub(super) fn is_private(&self, device: u64) -> bool {
        self.private_devices.contains(&device)
    }
}

/// The name of a file in the footprint. It keeps its links, so that a changed link shows too.
fn absolute(call: &Call, folder: i32, path: PathBuf) -> nix::Result<PathBuf> {
    if path.is_absolute() {
        return Ok(path);
    }
    let link = if folder == libc::AT_FDCWD { "cwd".into() } else { format!("fd/{folder}") };
    Ok(fs::read_link(call.thread.proc_file(&link)).map_err(|_| Errno::EBADF)?.join(path))
}

/// The absolute path of the regular file that a call names.
fn named_file(call: &Call, folder: i32, path: u64) -> Option<PathBuf> {
    // An empty or null path stands for the descriptor itself.
    let path = call.thread.read_path(path).ok().filter(|path| !path.as_os_str().is_empty())?;
    absolute(call, folder, path).ok().filter(|path| path.is_file())
}

fn words_of(file: &FileStat) -> StatWords {
    let mode_and_owner = u64::from(file.st_mode) | u64::from(file.st_uid) << 32;
    let group = file.st_gid.into();
    let identity = [file.st_dev, file.st_ino, file.st_nlink, mode_and_owner, group, file.st_rdev];
    let sizes = [file.st_size, file.st_blksize, file.st_blocks].map(i64::cast_unsigned);
    // The program never sees the real nanoseconds.
    let times = [file.st_atime, 0, file.st_mtime, 0, file.st_ctime, 0].map(i64::cast_unsigned);
    [&identity[..], &sizes, &times, &[0; 3]].concat().try_into().expect("all fields")
}

impl Supervisor {
    pub(super) fn file_call(&mut self, call: &Call) -> Option<CallResult> {
        let [first, second, third, ..] = call.arguments;
        Some(match call.name {
            Sysno::open | Sysno::creat => self.open(call, libc::AT_FDCWD, first),
            Sysno::openat => self.open(call, first as i32, second),
            Sysno::fstat => self.stat(call, second),
            Sysno::stat | Sysno::lstat => self.stat_path(call, libc::AT_FDCWD, first, second),
            Sysno::newfstatat => self.stat_path(call, first as i32, second, third),
            Sysno::access | Sysno::faccessat | Sysno::faccessat2 => Ok(Outcome::Pass),
            Sysno::readlink | Sysno::readlinkat => Ok(Outcome::Pass),
            Sysno::chdir | Sysno::fchdir | Sysno::memfd_create => Ok(Outcome::Pass),
            _ => return None,
        })
    }

    /// Handles the usual forms of `open` and `stat` without another lookup. Interpreters make
    /// thousands of these calls when they start. `None` leaves the call to the general handlers.
    pub(super) fn reuse_lookup(&mut self, call: &Call, file: ResolvedFile) -> Option<CallResult> {
        let [_, second, third, fourth, ..] = call.arguments;
        match call.name {
            Sysno::open => self.open_resolved(call, file, second as i32),
            Sysno::openat => self.open_resolved(call, file, third as i32),
            Sysno::stat | Sysno::lstat => self.stat_resolved(call, file, second, 0),
            Sysno::fstat => self.stat_resolved(call, file, second, libc::AT_EMPTY_PATH),
            Sysno::newfstatat if second != 0 => {
                self.stat_resolved(call, file, third, fourth as i32)
            }
            _ => None,
        }
    }

    fn open_resolved(&mut self, call: &Call, file: ResolvedFile, flags: i32) -> Option<CallResult> {
        // An exclusive creation does not follow a link.
        let target =
            file.found.filter(Located::is_plain_entry).filter(|_| flags & libc::O_EXCL == 0)?;
        self.path_call(call, Some(target)).transpose().or_else(|| self.file_call(call))
    }

    fn stat_resolved(
        &mut self,
        call: &Call,
        file: ResolvedFile,
        address: u64,
        flags: i32,
    ) -> Option<CallResult> {
        let (found, is_descriptor) = (file.found?, file.written.as_os_str().is_empty());
        let is_usual = if is_descriptor {
            flags == libc::AT_EMPTY_PATH && file.folder >= 0
        } else {
            flags & !libc::AT_SYMLINK_NOFOLLOW == 0 && found.is_plain_entry()
        };
        if !is_usual || address == 0 {
            return None;
        }
        let Some(status) = found.file else { return Some(Err(Errno::ENOENT)) };
        match status.st_mode & libc::S_IFMT {
            // The footprint depends on the target of the link.
            libc::S_IFLNK => return None,
            libc::S_IFREG if !is_descriptor => {
                self.record_file(&absolute(call, file.folder, file.written).ok()?);
            }
            _ => {}
        }
        Some(self.store_status(call, words_of(&status), address).and(SUCCESS))
    }

    /// Handles an `open` outside the writable mounts.
    fn open(&mut self, call: &Call, folder: i32, path: u64) -> CallResult {
        let path = call.thread.read_path(path)?;
        self.record_argument(path.as_os_str().as_bytes());
        let path = absolute(call, folder, path)?;
        self.record_file(&path);
        Ok(Outcome::Pass)
    }

    /// Adds a file or folder to the run's footprint, if it belongs to the real machine.
    pub(in crate::linux) fn record_file(&mut self, path: &Path) {
        // The links in `/dev` and `/proc` would lead to the supervisor's own descriptors.
        if path.starts_with("/dev")
            || path.starts_with("/proc")
            || !self.files.recorded.insert(path.to_owned())
        {
            return;
        }
        let Ok(metadata) = fs::metadata(path) else { return };
        let is_real = !self.files.is_private(metadata.dev());
        if is_real && (metadata.is_file() || metadata.is_dir()) {
            let file = match self.launch.container {
                Some(_) if !path.starts_with("/seedbed") => self.data.container.real_file(path),
                _ => Some(self.layout.real_file(path)),
            };
            self.output.files_read.extend(file);
        }
    }

    /// The size and the time of a file are inputs too: Python checks its cache with them.
    fn stat_path(&mut self, call: &Call, folder: i32, path: u64, address: u64) -> CallResult {
        if let Some(file) = named_file(call, folder, path) {
            self.record_file(&file);
        }
        self.stat(call, address)
    }

    /// Executes a call that fills a `stat` at `address`.
    fn stat(&mut self, call: &Call, address: u64) -> CallResult {
        let result = self.execute(call, None);
        if result == 0 {
            self.store_status(call, call.thread.read_words(address)?, address)?;
        }
        Ok(Outcome::Executed(result))
    }

    /// Replaces the fields of a real `stat` that vary, and stores it at `address`.
    fn store_status(&mut self, call: &Call, mut words: StatWords, address: u64) -> nix::Result<()> {
        const DEVICE: usize = offset_of!(libc::stat, st_dev) / 8;
        const INODE: usize = offset_of!(libc::stat, st_ino) / 8;
        const LINKS: usize = offset_of!(libc::stat, st_nlink) / 8;
        const MODE: usize = offset_of!(libc::stat, st_mode) / 8;
        const SIZE: usize = offset_of!(libc::stat, st_size) / 8;
        const BLOCKS: usize = offset_of!(libc::stat, st_blocks) / 8;
        const ACCESSED: usize = offset_of!(libc::stat, st_atime) / 8;
        const MODIFIED: usize = offset_of!(libc::stat, st_mtime) / 8;
        const CHANGED: usize = offset_of!(libc::stat, st_ctime) / 8;

        let kind = words[MODE] as u32 & libc::S_IFMT;
        let real = [words[DEVICE], words[INODE]];
        let mut times = self.times_in_memory(real);
        if let Some(status) = self.status_on_disk(real) {
            times = status.times;
            // The other half of this word is the owner.
            words[MODE] = words[MODE] >> 32 << 32 | u64::from(status.mode);
            words[INODE] = status.inode;
            words[LINKS] = status.links.into();
            words[SIZE] = status.length;
            words[BLOCKS] = status.blocks;
        } else {
            // Python compares the time of a real file with that in its cache of compiled modules.
            if kind == libc::S_IFREG && words[LINKS] > 0 && !self.files.is_private(words[DEVICE]) {
                let time = FileTime { seconds: words[MODIFIED] as i64, nanos: 0 };
                times = FileTimes::at(time);
            }
            // The cache links a file into each image that has its layer.
            if self.identity_in_layer(real).is_some() {
                words[LINKS] = 1;
            }
            if kind == libc::S_IFDIR {
                words[LINKS] = 1;
                words[SIZE] = 4096;
            }
            words[BLOCKS] = words[SIZE].div_ceil(512);
            words[INODE] = self.files.visible_inode(words[DEVICE], words[INODE]);
        }
        if let Some([device, inode]) = self.identity_in_layer(real) {
            words[DEVICE] = device;
            words[INODE] = inode;
        }
        let FileTimes { accessed, modified, changed, .. } = times;
        for (field, time) in [(ACCESSED, accessed), (MODIFIED, modified), (CHANGED, changed)] {
            words[field] = time.seconds as u64;
            words[field + 1] = time.nanos.into();
        }
        // MariaDB takes a file on the device of `/dev/shm` for persistent memory, and skips syncs.
        words[DEVICE] = self.files.visible_device(words[DEVICE]);
        call.thread.write_words(address, words)?;
        self.show_owner(call, real, address)
    }
}
