//! `mmap` of a file, and `msync`. [`Mappings`] has the rules for shared mappings.

use std::fs::File;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{FileExt, MetadataExt};

use nix::sys::memfd::{MFdFlags, memfd_create};
use seedbed_linux::files::{FileDescription, Mappings, MappingsHost};

use super::disk::wait_for_syncs;
use super::files::{OpenFile, read_at};
use super::io::{DescriptionId, FIRST_DESCRIPTOR, Object};
use super::locate::Target;
use super::locks::MappedDescription;
use super::status::status_of;
use super::{CallResult, Errno, not_simulated, paths};
use crate::linux::native::memory::{Word, map_mirror, page_bytes};
use crate::linux::process::Process;
use crate::linux::thread::Thread;

pub(super) fn map(process: &Process, all: [Word; 6]) -> CallResult {
    let [_, len, protection, flags, fd, offset] = all;
    let (len, flags, fd, offset) = (len.size(), flags.int(), fd.int(), offset.offset()?);
    let id = process.find(fd)?;
    if len == 0 || !offset.is_multiple_of(page_bytes()) || flags & libc::MAP_TYPE == 0 {
        return Err(Errno(libc::EINVAL));
    }
    let is_shared = flags & libc::MAP_SHARED != 0;
    let file = match process.io.borrow_mut().object(id)? {
        Object::File(file) => Some(file.clone()),
        Object::Zero => None,
        _ => return Err(Errno(libc::ENODEV)),
    };
    if let Some(OpenFile { target, description }) = &file {
        description.require_open()?;
        let stores = is_shared && protection.int() & libc::PROT_WRITE != 0;
        if !description.can_read() || (stores && !description.can_write()) {
            return Err(Errno(libc::EACCES));
        }
        if status_of(process, fd)?.mode & libc::S_IFMT != libc::S_IFREG {
            return Err(Errno(libc::ENODEV));
        }
        if is_shared && matches!(target, Target::Disk(_)) {
            return map_shared(process, id, *description, all);
        }
    }

    // A private mapping is a copy: POSIX leaves open whether it shows later writes to the file.
    let bytes = match file {
        Some(_) => read_at(process, fd, offset, (len as u64).next_multiple_of(page_bytes()))?,
        None => Vec::new(),
    };
    let copy = file_in_memory()?;
    copy.set_len(len as u64).map_err(|_| Errno(libc::ENOMEM))?;
    copy.write_all_at(&bytes, 0)?;
    map_real_file(process, id, all, &copy, 0)
}

fn file_in_memory() -> std::io::Result<File> {
    Ok(memfd_create("mirror", MFdFlags::MFD_CLOEXEC)?.into())
}

fn map_real_file(
    process: &Process,
    id: DescriptionId,
    all: [Word; 6],
    real: &File,
    offset: u64,
) -> CallResult {
    if real.as_raw_fd() >= FIRST_DESCRIPTOR {
        not_simulated("shared mappings of about 250 files at once");
    }
    let (start, status) = (map_mirror(all, real, offset)?, real.metadata()?);
    let addresses = start as u64..start as u64 + all[1].bits().next_multiple_of(page_bytes());
    let mapping = MappedDescription { id, file: [status.dev(), status.ino()], addresses };
    process.io.borrow_mut().note_mapping(mapping);
    Ok(start)
}

fn map_shared(
    process: &Process,
    id: DescriptionId,
    file: FileDescription,
    all: [Word; 6],
) -> CallResult {
    if process.io.borrow().disk.mappings.mirror(file.inode).is_none() {
        close_mirrors_of_earlier_boots(process);
        let path = paths::path_of(process, Target::Disk(file.inode));
        let name = path.map_or("a removed file".into(), |path| path.escape_ascii().to_string());
        let mirror = file_in_memory()?;
        process.with_mappings(|all, host| all.add(file.inode, mirror, name, host))?;
    }
    let mut io = process.io.borrow_mut();
    io.disk.mappings.share(file, true);
    let mirror = io.disk.mappings.mirror(file.inode).expect("the file has a mirror");
    // With a read-only descriptor, the real kernel refuses a later `mprotect`.
    let mirror = if file.can_write() {
        mirror.try_clone()?
    } else {
        File::open(format!("/proc/self/fd/{}", mirror.as_raw_fd()))?
    };
    drop(io);
    map_real_file(process, id, all, &mirror, all[5].bits())
}

/// A crash frees nothing, and each mirror has a real descriptor.
fn close_mirrors_of_earlier_boots(process: &Process) {
    for other in process.run.descriptor_owners.borrow().iter() {
        if other.host == process.host
            && other.number != process.number
            && let Ok(mut io) = other.io.try_borrow_mut()
        {
            io.disk.mappings = Mappings::default();
        }
    }
}

/// Handles `msync`.
pub(super) fn sync(thread: &Thread, arguments: [u64; 6]) -> CallResult {
    let process = thread.process;
    let syncs = process.with_mappings(|all, host| all.sync(arguments, &host.mapped_ranges(), host));
    wait_for_syncs(thread, &syncs?).map(|()| 0)
}
