//! `stat`, `statfs` and listings.

use std::os::unix::ffi::OsStringExt;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use seedbed_linux::files::{DiskRequest, FileStatus, INSTALLED, ListedName, Listing, PAGE_BYTES};
use seedbed_linux::machine::USER_ID;
use seedbed_sim::rng::hash_name;

use super::io::Object;
use super::locate::{Location, Target, locate};
use super::{CallResult, Errno, fixtures, paths};
use crate::linux::native::memory::{Plain, Word};
use crate::linux::process::Process;

/// The minor number is that of the process. Libraries such as SQLite keep a static table of their
/// open files by device and inode, and must not find the files of another process in it.
const DEVICE_MAJOR: u32 = 8;

/// `kind` is a constant such as `S_IFSOCK`.
pub(super) fn special(kind: u32) -> FileStatus {
    let mode = kind | 0o666;
    FileStatus { inode: 0, mode, owner: None, links: 1, length: 0, blocks: 0, times: INSTALLED }
}

/// Omits the properties that differ between machines.
fn system_status(path: &Path) -> CallResult<FileStatus> {
    let real = path.metadata()?;
    let length = if real.is_dir() { PAGE_BYTES } else { real.len() };
    let (inode, mode) = (hash_name(&path.to_string_lossy()), real.mode() & !0o222);
    Ok(FileStatus { inode, mode, length, blocks: length.div_ceil(512), ..special(0) })
}

fn status_of_location(process: &Process, location: Location) -> CallResult<FileStatus> {
    match location {
        Location::Disk(place) => {
            let inode = process.io.borrow().disk.volume.existing(&place)?;
            let reply = process.ask_disk(DiskRequest::Status(inode)).checked()?;
            Ok(reply.status.expect("the disk answers the request"))
        }
        Location::System(path) => system_status(&path),
        Location::Proc(file) => Ok(FileStatus {
            inode: hash_name(&file.path),
            mode: libc::S_IFREG | 0o444,
            ..special(0)
        }),
        Location::Device(_) => Ok(special(libc::S_IFCHR)),
    }
}

pub(super) fn status_of(process: &Process, fd: i32) -> CallResult<FileStatus> {
    let id = process.find(fd)?;
    let target = match process.io.borrow_mut().object(id)? {
        Object::File(file) => file.target.clone(),
        Object::Socket(..) => return Ok(special(libc::S_IFSOCK)),
        Object::Pipe(end) => return Ok(FileStatus { inode: end.inode, ..special(libc::S_IFIFO) }),
        Object::Console(_) => return Ok(special(libc::S_IFIFO)),
        _ => return Ok(special(libc::S_IFCHR)),
    };
    status_of_location(process, target.into())
}

pub(super) fn status_at(
    process: &Process,
    base: i32,
    path: Word,
    flags: i32,
) -> CallResult<FileStatus> {
    let flags = flags & !(libc::AT_NO_AUTOMOUNT | libc::AT_STATX_SYNC_TYPE);
    let path = paths::argument(base, path, flags)?;
    if path.path.is_empty() && base != libc::AT_FDCWD {
        return status_of(process, base);
    }
    status_of_location(process, locate(process, &path)?)
}

pub(super) fn stat(process: &Process, base: i32, path: Word, flags: i32, out: Word) -> CallResult {
    write_stat(process, status_at(process, base, path, flags)?, out)
}

pub(super) fn write_stat(process: &Process, status: FileStatus, out: Word) -> CallResult {
    let mut stat = libc::stat::zeroed();
    stat.st_mode = status.mode;
    stat.st_size = status.length as i64;
    stat.st_ino = status.inode;
    stat.st_dev = libc::makedev(DEVICE_MAJOR, process.number);
    stat.st_nlink = status.links as _;
    stat.st_uid = USER_ID;
    stat.st_gid = USER_ID;
    stat.st_blksize = PAGE_BYTES as _;
    stat.st_blocks = status.blocks as i64;
    for (seconds, nanos, time) in [
        (&mut stat.st_atime, &mut stat.st_atime_nsec, status.times.accessed),
        (&mut stat.st_mtime, &mut stat.st_mtime_nsec, status.times.modified),
        (&mut stat.st_ctime, &mut stat.st_ctime_nsec, status.times.changed),
    ] {
        *seconds = time.seconds;
        *nanos = time.nanos.into();
    }
    out.write(stat).map(|()| 0)
}

pub(super) fn statx(process: &Process, base: i32, path: Word, flags: i32, out: Word) -> CallResult {
    let status = status_at(process, base, path, flags)?;
    let mut statx = libc::statx::zeroed();
    statx.stx_mask = libc::STATX_BASIC_STATS | libc::STATX_BTIME;
    statx.stx_mode = status.mode as u16;
    statx.stx_size = status.length;
    statx.stx_ino = status.inode;
    statx.stx_dev_major = DEVICE_MAJOR;
    statx.stx_dev_minor = process.number;
    statx.stx_nlink = status.links;
    statx.stx_uid = USER_ID;
    statx.stx_gid = USER_ID;
    statx.stx_blksize = PAGE_BYTES as u32;
    statx.stx_blocks = status.blocks;
    for (field, time) in [
        (&mut statx.stx_atime, status.times.accessed),
        (&mut statx.stx_mtime, status.times.modified),
        (&mut statx.stx_ctime, status.times.changed),
        (&mut statx.stx_btime, status.times.created),
    ] {
        field.tv_sec = time.seconds;
        field.tv_nsec = time.nanos;
    }
    out.write(statx).map(|()| 0)
}

pub(super) fn describe_disk(process: &Process, out: Word) -> CallResult {
    process.free_orphans();
    let space = process.io.borrow().disk.volume.space();
    out.write(space.encode(libc::EXT4_SUPER_MAGIC)).map(|()| 0)
}

fn system_names(folder: &Path) -> CallResult<Vec<ListedName>> {
    let mut names = Vec::new();
    for entry in std::fs::read_dir(folder)? {
        let entry = entry?;
        // This skips broken links.
        if let Ok(FileStatus { inode, mode, .. }) = system_status(&entry.path()) {
            names.push(ListedName { name: entry.file_name().into_vec(), inode, mode });
        }
    }
    Ok(names)
}

/// Handles `getdents64`.
pub(super) fn list(process: &Process, fd: i32, mut out: Word, room: usize) -> CallResult {
    let id = process.find(fd)?;
    let mut io = process.io.borrow_mut();
    let file = io.file(id).map_err(|_| Errno(libc::ENOTDIR))?.clone();
    file.description.require_open()?;
    let salt = *io.disk.listing_salt.get_or_insert_with(|| process.random_below(u64::MAX));
    let listing = Listing::read(file.description.position, room, salt, || match &file.target {
        Target::Disk(inode) => {
            fixtures::import_all(process, &mut io.disk.volume, *inode);
            io.disk.volume.list(*inode)
        }
        Target::Proc(_) => Err(Errno(libc::ENOTDIR).into()),
        Target::System(path) => Ok(system_names(path)?),
    })?;
    out.bytes_mut(listing.records.len())?.copy_from_slice(&listing.records);
    io.file(id)?.description.position = listing.position;
    Ok(listing.records.len())
}
