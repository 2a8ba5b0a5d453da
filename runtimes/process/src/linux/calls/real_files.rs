//! The files of the real machine.
//!
//! A read-only mount does not protect named pipes and devices, so a program may not open them.
//! Two clones of a project differ in times, inode numbers, the order of listings and Python's
//! caches, so a program sees none of these.

use std::ffi::OsString;
use std::fs::{self, Metadata};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::libc;
use nix::unistd::{Whence, lseek};
use seedbed_sim::rng::{hash_name, mix};
use syscalls::Sysno;

use super::files::absolute;
use super::{Call, CallResult, Outcome, skip_call};
use crate::linux::clock::WALL_CLOCK_AT_START_S;
use crate::linux::layout::{PARENT_MOUNT, PARENTS_FOLDER, is_compiled_python};
use crate::linux::supervisor::Supervisor;

/// The device number of the project's files. Other devices count from 1.
const PROJECT_DEVICE: u64 = 0x800;

/// The file that the arguments of a call name.
struct FileArgument {
    folder: i32,
    /// The address of the path. A null or empty path stands for `folder` itself.
    path: u64,
    follows_link: bool,
}

impl FileArgument {
    fn of(call: &Call) -> Option<FileArgument> {
        let [first, second, third, fourth, ..] = call.arguments;
        let (folder, path) = match call.name {
            Sysno::open
            | Sysno::creat
            | Sysno::stat
            | Sysno::lstat
            | Sysno::access
            | Sysno::mkdir => (libc::AT_FDCWD, first),
            Sysno::openat
            | Sysno::newfstatat
            | Sysno::faccessat
            | Sysno::faccessat2
            | Sysno::mkdirat => (first as i32, second),
            Sysno::fstat | Sysno::getdents64 => (first as i32, 0),
            _ => return None,
        };
        let follows_link = match call.name {
            Sysno::open => second as i32 & libc::O_NOFOLLOW == 0,
            Sysno::openat => third as i32 & libc::O_NOFOLLOW == 0,
            Sysno::newfstatat => fourth as i32 & libc::AT_SYMLINK_NOFOLLOW == 0,
            name => name != Sysno::lstat,
        };
        Some(FileArgument { folder, path, follows_link })
    }

    /// The path without links, as the caller's lookup finds it. The file need not exist.
    fn resolve(&self, call: &Call) -> Option<PathBuf> {
        let path =
            if self.path == 0 { PathBuf::new() } else { call.thread.read_path(self.path).ok()? };
        if path.as_os_str().is_empty() {
            return Some(absolute(call, self.folder, path).ok()?.components().collect());
        }
        let follows_link = self.follows_link || path.as_os_str().as_bytes().ends_with(b"/");
        resolve_links(call, &absolute(call, self.folder, path).ok()?, follows_link)
    }
}

/// Like `canonicalize`, but `/proc/self` is the caller, and not the supervisor.
pub(super) fn resolve_links(call: &Call, path: &Path, follows_last: bool) -> Option<PathBuf> {
    const LINKS_MAX: u32 = 40;

    let mut rest = Vec::from_iter(path.iter().rev().map(OsString::from));
    let mut resolved = PathBuf::new();
    let mut links_left = LINKS_MAX;
    while let Some(part) = rest.pop() {
        if part == ".." {
            resolved.pop();
            continue;
        }
        resolved.push(part);
        if resolved == Path::new("/proc/self") {
            resolved.set_file_name(call.process.0.to_string());
        } else if resolved == Path::new("/proc/thread-self") {
            resolved = call.thread.proc_file("");
        } else if (follows_last || !rest.is_empty())
            && let Ok(target) = resolved.read_link()
        {
            links_left = links_left.checked_sub(1)?;
            resolved.pop();
            rest.extend(target.iter().rev().filter(|part| *part != ".").map(OsString::from));
        }
    }
    Some(resolved)
}

/// Whether a resolved path belongs to the project or its parents. Installed Python packages keep
/// their times and caches, because each boot would otherwise compile them.
fn is_in_project(path: &Path) -> bool {
    let outermost = Path::new(PARENTS_FOLDER);
    (path.starts_with(outermost) || path.starts_with(outermost.with_file_name(PARENT_MOUNT)))
        && !path.iter().any(|part| part == "site-packages")
}

/// The number fits a JavaScript number, and no unrelated file changes it.
fn inode_of(path: &Path) -> u64 {
    mix(hash_name(&path.to_string_lossy()), 0) >> 11 | 1
}

/// A `linux_dirent64`. `next` is the position of the entry after it.
fn encode_entry(folder: &Path, name: &OsString, next: u64) -> Vec<u8> {
    const HEADER_BYTES: usize = 19;
    const MODE_TO_TYPE_SHIFT: u32 = 12;

    let path = match name.as_bytes() {
        b"." => folder.to_owned(),
        b".." => folder.parent().unwrap_or(folder).to_owned(),
        _ => folder.join(name),
    };
    let mode = path.symlink_metadata().map_or(0, |metadata| metadata.mode());
    let length = (HEADER_BYTES + name.len() + 1).next_multiple_of(8);
    let mut bytes = [inode_of(&path), next].map(u64::to_le_bytes).concat();
    bytes.extend((length as u16).to_le_bytes());
    bytes.push((mode >> MODE_TO_TYPE_SHIFT) as u8);
    bytes.extend(name.as_bytes());
    bytes.resize(length, 0);
    bytes
}

impl Supervisor {
    pub(super) fn real_file_call(&mut self, call: &Call) -> Option<CallResult> {
        let path = FileArgument::of(call)?.resolve(call)?;
        let opens = matches!(call.name, Sysno::open | Sysno::openat | Sysno::creat);
        if opens && self.leads_outside(&path) {
            let path = path.display();
            self.give_up(format!("opens {path}, which is a pipe or device of the real machine"));
            return Some(Err(Errno::EACCES));
        }
        if path.starts_with("/proc") {
            return self.use_proc_file(call, &path);
        }
        if !is_in_project(&path) {
            return None;
        }
        if is_compiled_python(&path) {
            return Some(Err(Errno::ENOENT));
        }
        let [_, second, third, ..] = call.arguments;
        match call.name {
            Sysno::stat | Sysno::lstat | Sysno::fstat => {
                Some(self.stat_in_project(call, &path, second))
            }
            Sysno::newfstatat => Some(self.stat_in_project(call, &path, third)),
            Sysno::getdents64 => Some(self.list_in_project(call, &path)),
            _ => None,
        }
    }

    fn leads_outside(&self, path: &Path) -> bool {
        let is_real_and_special = |file: Metadata| {
            let kind = file.file_type();
            (kind.is_fifo() || kind.is_char_device() || kind.is_block_device())
                && !self.files.is_private(file.dev())
        };
        // The sandbox has only harmless devices there.
        !path.starts_with("/dev") && path.symlink_metadata().is_ok_and(is_real_and_special)
    }

    /// Executes a call that fills a `stat` at `address`, and keeps what a clone keeps.
    fn stat_in_project(&mut self, call: &Call, path: &Path, address: u64) -> CallResult {
        const BLOCK_BYTES: u64 = 4096;

        let result = self.execute(call, None);
        if result != 0 {
            return Ok(Outcome::Executed(result));
        }
        let [_, _, _, mode_and_owner, group, _, size] = call.thread.read_words(address)?;
        let kind = mode_and_owner as u32 & libc::S_IFMT;
        if kind == libc::S_IFREG {
            self.record_file(path);
        }
        // The usual values of `umask` differ in these bits.
        let mode_and_owner = mode_and_owner & !u64::from(libc::S_IWGRP | libc::S_IWOTH);
        let size = if kind == libc::S_IFDIR { BLOCK_BYTES } else { size };
        let (links, blocks, time) = (1, size.div_ceil(512), WALL_CLOCK_AT_START_S);
        let identity = [PROJECT_DEVICE, inode_of(path), links, mode_and_owner, group, 0];
        let rest = [size, BLOCK_BYTES, blocks, time, 0, time, 0, time, 0];
        call.thread.write_words(address, identity)?;
        call.thread.write_words(address + size_of_val(&identity) as u64, rest)?;
        Ok(Outcome::Executed(0))
    }

    /// Handles `getdents64`. The descriptor's offset counts the entries, in the seed's order.
    fn list_in_project(&mut self, call: &Call, folder: &Path) -> CallResult {
        let [number, address, room, ..] = call.arguments;
        let descriptor = self.borrow(call, number)?;
        let position = lseek(&descriptor, 0, Whence::SeekCur)? as usize;
        let entries = fs::read_dir(folder).map_err(|_| Errno::ENOTDIR)?.flatten();
        let mut names = Vec::from_iter(entries.map(|entry| entry.file_name()));
        names.retain(|name| !is_compiled_python(Path::new(name)));
        names.sort_by_cached_key(|name| mix(self.launch.seed, hash_name(&name.to_string_lossy())));
        names.splice(..0, [".".into(), "..".into()]);

        let mut bytes = Vec::new();
        let mut next = position;
        for name in names.iter().skip(position) {
            let entry = encode_entry(folder, name, next as u64 + 1);
            if bytes.len() + entry.len() > room as u32 as usize {
                break;
            }
            bytes.extend(entry);
            next += 1;
        }
        if bytes.is_empty() && position < names.len() {
            return Err(Errno::EINVAL);
        }
        call.thread.write(address, &bytes)?;
        lseek(&descriptor, next as i64, Whence::SeekSet)?;
        // The result stays out of the digest. Python lists the folder of its script, and an
        // unrelated new file there must not change the run.
        skip_call(call.thread, call.registers, bytes.len() as i64);
        Ok(Outcome::Pass)
    }
}
