//! The calls that name a file by its path.
//!
//! Every path lies on the host's simulated disk, with these exceptions:
//!
//! | path | content |
//! |---|---|
//! | [`SYSTEM_FOLDERS`] | the real files, read-only |
//! | `/dev/null`, `/dev/random`, `/dev/urandom` | simulated devices |
//!
//! `/proc` and `/sys` do not exist, because they describe the real machine.

use std::path::Path;

use libc::{AT_FDCWD, EEXIST, EINVAL, ENOTDIR};
use seedbed_sim::{DirEntry, FileSystem, Metadata, OpenFlags};

use super::files::{BLOCK_BYTES, Backing, FileStatus, OpenFile, status_of};
use super::io::Object;
use super::{CallResult, Errno, not_simulated};
use crate::linux::native::memory::{Plain, Word};
use crate::linux::process::Process;
use crate::linux::thread::Thread;

/// Programs read certificates, time zones and settings from these.
const SYSTEM_FOLDERS: [&str; 4] = ["/etc", "/lib", "/lib64", "/usr"];

/// The size that `statfs` reports, all of it free. A full disk shows only in the writes.
const REPORTED_DISK_BYTES: u64 = 1 << 40;

pub(super) fn dispatch(
    thread: &'static Thread,
    number: i64,
    all: &[Word; 6],
) -> Option<CallResult> {
    let [first, second, third, fourth, fifth, _] = *all;
    let process = thread.process;
    let path = || locate(process, first.int(), second);
    let status = |flags: Word| status_at(process, first.int(), second, flags.int());
    Some(match number {
        libc::SYS_openat => path().and_then(|path| open(process, path, third.int())),
        libc::SYS_newfstatat => status(fourth).and_then(|status| status.write_stat(third)),
        libc::SYS_statx => status(third).and_then(|status| status.write_statx(fifth)),
        libc::SYS_mkdirat => path().and_then(|path| create_directory(process, &path)),
        libc::SYS_unlinkat => path().and_then(|path| remove(process, &path, third.int())),
        RENAMEAT | libc::SYS_renameat2 => path().and_then(|from| {
            let flags = if number == RENAMEAT { 0 } else { fifth.int() as u32 };
            rename(process, &from, &locate(process, third.int(), fourth)?, flags)
        }),
        libc::SYS_readlinkat => path().and_then(|path| read_link(process, &path)),
        // The disk keeps no owners, permissions or times.
        libc::SYS_utimensat if second.is_null() => Ok(0),
        libc::SYS_faccessat
        | libc::SYS_faccessat2
        | libc::SYS_fchmodat
        | libc::SYS_fchownat
        | libc::SYS_utimensat => path().and_then(|path| require_existing(process, &path)),
        libc::SYS_statfs | libc::SYS_fstatfs => describe_disk(second),
        libc::SYS_getcwd => working_directory(process, first, second.size()),
        libc::SYS_chdir => locate(process, AT_FDCWD, first).and_then(|to| enter(process, &to)),
        _ => return None,
    })
}

/// The crate `libc` lacks this number on aarch64.
const RENAMEAT: i64 = syscalls::Sysno::renameat as i64;

/// The absolute form of a path that starts at the open directory `base`.
pub(super) fn locate(process: &Process, base: i32, path: Word) -> CallResult<String> {
    let path = path.text()?;
    if path.is_empty() {
        return Err(Errno(libc::ENOENT));
    }
    if path.starts_with('/') {
        return Ok(path.to_owned());
    }
    if base == AT_FDCWD {
        return Ok(format!("{}/{path}", process.io.borrow().working_directory));
    }
    let id = process.find(base)?;
    let mut io = process.io.borrow_mut();
    Ok(format!("{}/{path}", io.file(id).map_err(|_| Errno(ENOTDIR))?.path))
}

fn is_system(path: &str) -> bool {
    let path = path_clean::clean(path);
    SYSTEM_FOLDERS.iter().any(|folder| path.starts_with(folder))
}

fn device(path: &str) -> Option<Object> {
    match path {
        "/dev/null" => Some(Object::Null),
        "/dev/random" | "/dev/urandom" => Some(Object::Random),
        _ => None,
    }
}

/// The disk, for a call that changes `path`.
fn writable_disk(process: &Process, path: &str) -> FileSystem {
    if is_system(path) {
        not_simulated(&format!("the system's path `{path}` for writing"));
    }
    process.io.borrow().disk.clone()
}

/// Omits the inode, which differs between machines.
pub(super) fn system_metadata(real: &std::fs::Metadata) -> Metadata {
    Metadata { len: if real.is_dir() { 0 } else { real.len() }, is_dir: real.is_dir(), inode: 0 }
}

fn metadata(process: &Process, path: &str) -> CallResult<Metadata> {
    if is_system(path) {
        return Ok(system_metadata(&std::fs::metadata(path)?));
    }
    Ok(process.io.borrow().disk.metadata(path)?)
}

/// The entries of a directory, sorted by name.
pub(super) fn entries_of(disk: &FileSystem, path: &str) -> CallResult<Vec<DirEntry>> {
    if !is_system(path) {
        return Ok(disk.read_dir(path)?);
    }
    let mut entries = Vec::new();
    for entry in std::fs::read_dir(path)? {
        let entry = entry?;
        // This skips broken links, and names that are not UTF-8.
        if let (Ok(name), Ok(real)) = (entry.file_name().into_string(), entry.path().metadata()) {
            entries.push(DirEntry { name, metadata: system_metadata(&real) });
        }
    }
    entries.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(entries)
}

pub(super) fn open(process: &'static Process, path: String, flags: i32) -> CallResult {
    if let Some(device) = device(&path) {
        return Ok(process.open(device, false).descriptor());
    }
    // Some file systems lack this too, so callers create a named file instead.
    if flags & libc::O_TMPFILE == libc::O_TMPFILE {
        return Err(Errno(libc::EOPNOTSUPP));
    }
    let mode = open_flags(flags);
    let backing = if mode == OpenFlags::READ && is_system(&path) {
        Backing::System(std::fs::File::open(&path)?)
    } else {
        Backing::Disk(writable_disk(process, &path).open(&path, mode)?)
    };
    let file = OpenFile::new(backing, path, flags);
    if flags & libc::O_DIRECTORY != 0 && !file.metadata()?.is_dir {
        return Err(Errno(ENOTDIR));
    }
    Ok(process.open(Object::File(file), false).descriptor())
}

fn open_flags(flags: i32) -> OpenFlags {
    let has = |flag: i32| flags & flag == flag;
    let mut mode = match flags & libc::O_ACCMODE {
        libc::O_RDONLY => OpenFlags::READ,
        libc::O_WRONLY => OpenFlags::WRITE,
        _ => OpenFlags::READ | OpenFlags::WRITE,
    };
    mode.set(OpenFlags::APPEND, has(libc::O_APPEND) && mode.contains(OpenFlags::WRITE));
    mode.set(OpenFlags::CREATE, has(libc::O_CREAT));
    mode.set(OpenFlags::CREATE_NEW, has(libc::O_CREAT | libc::O_EXCL));
    mode.set(OpenFlags::TRUNCATE, has(libc::O_TRUNC));
    mode
}

pub(super) fn status_at(
    process: &Process,
    base: i32,
    path: Word,
    flags: i32,
) -> CallResult<FileStatus> {
    if flags & libc::AT_EMPTY_PATH != 0 && path.text()?.is_empty() {
        return status_of(process, base);
    }
    let path = locate(process, base, path)?;
    match device(&path) {
        Some(_) => Ok(FileStatus::special(libc::S_IFCHR)),
        None => Ok(FileStatus::of(process, metadata(process, &path)?)),
    }
}

pub(super) fn require_existing(process: &Process, path: &str) -> CallResult {
    if device(path).is_some() { Ok(0) } else { metadata(process, path).map(|_| 0) }
}

/// No file is a symbolic link. `realpath` asks about each part of a path.
pub(super) fn read_link(process: &Process, path: &str) -> CallResult {
    require_existing(process, path)?;
    Err(Errno(EINVAL))
}

pub(super) fn create_directory(process: &Process, path: &str) -> CallResult {
    writable_disk(process, path).create_dir(path)?;
    Ok(0)
}

pub(super) fn remove(process: &Process, path: &str, flags: i32) -> CallResult {
    let disk = writable_disk(process, path);
    match flags & libc::AT_REMOVEDIR {
        0 => disk.remove_file(path)?,
        _ => disk.remove_dir(path)?,
    }
    Ok(0)
}

pub(super) fn rename(process: &Process, from: &str, to: &str, flags: u32) -> CallResult {
    let disk = writable_disk(process, if is_system(from) { from } else { to });
    match flags {
        libc::RENAME_NOREPLACE if disk.exists(to)? => return Err(Errno(EEXIST)),
        0 | libc::RENAME_NOREPLACE => disk.rename(from, to)?,
        _ => return Err(Errno(EINVAL)),
    }
    Ok(0)
}

fn describe_disk(out: Word) -> CallResult {
    let mut disk = libc::statfs::zeroed();
    disk.f_type = libc::EXT4_SUPER_MAGIC;
    disk.f_bsize = BLOCK_BYTES as i64;
    disk.f_frsize = BLOCK_BYTES as i64;
    disk.f_blocks = REPORTED_DISK_BYTES / BLOCK_BYTES;
    disk.f_bfree = disk.f_blocks;
    disk.f_bavail = disk.f_blocks;
    disk.f_namelen = 255;
    out.write(disk).map(|()| 0)
}

fn working_directory(process: &Process, mut out: Word, room: usize) -> CallResult {
    let path = format!("{}\0", process.io.borrow().working_directory);
    if path.len() > room {
        return Err(Errno(libc::ERANGE));
    }
    out.bytes_mut(path.len())?.copy_from_slice(path.as_bytes());
    Ok(path.len())
}

fn enter(process: &Process, path: &str) -> CallResult {
    if !metadata(process, path)?.is_dir {
        return Err(Errno(ENOTDIR));
    }
    let path = path_clean::clean(Path::new(path));
    process.io.borrow_mut().working_directory = path.to_string_lossy().into_owned();
    Ok(0)
}
