//! `mmap` of a file, and `msync`. [`Mappings`] has the rules for shared mappings.

use std::fs::File;
use std::os::fd::AsRawFd;

use rustix::fs::{MemfdFlags, memfd_create};
use seedbed_linux::files::{FileDescription, Mappings, MappingsHost};

use super::disk::wait_for_syncs;
use super::files::{OpenFile, read_at};
use super::io::{FIRST_DESCRIPTOR, Object};
use super::locate::Target;
use super::status::status_of;
use super::{CallResult, Errno, not_simulated, paths};
use crate::linux::native::memory::{Word, map_for_file, map_mirror, page_bytes};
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
            return map_shared(process, *description, all);
        }
    }

    // A private mapping is a copy: POSIX leaves open whether it shows later writes to the file.
    if flags & (libc::MAP_FIXED | libc::MAP_FIXED_NOREPLACE | libc::MAP_DENYWRITE) != 0 {
        not_simulated("a library that it loads at run time");
    }
    let bytes = match file {
        Some(_) => read_at(process, fd, offset, (len as u64).next_multiple_of(page_bytes()))?,
        None => Vec::new(),
    };
    map_for_file(len, &bytes, protection.int())
}

fn map_shared(process: &Process, file: FileDescription, all: [Word; 6]) -> CallResult {
    if process.io.borrow().disk.mappings.mirror(file.inode).is_none() {
        close_mirrors_of_earlier_boots(process);
        let path = paths::path_of(process, Target::Disk(file.inode));
        let name = path.map_or("a removed file".into(), |path| path.escape_ascii().to_string());
        let mirror = memfd_create("mirror", MemfdFlags::CLOEXEC).map_err(std::io::Error::from)?;
        process.with_mappings(|all, host| all.add(file.inode, mirror.into(), name, host))?;
    }
    let mappings = &mut process.io.borrow_mut().disk.mappings;
    mappings.share(file, true);
    let mirror = mappings.mirror(file.inode).expect("the file has a mirror");
    // With a read-only descriptor, the real kernel refuses a later `mprotect`.
    let read_only = File::open(format!("/proc/self/fd/{}", mirror.as_raw_fd()))?;
    let mirror = if file.can_write() { mirror } else { &read_only };
    if mirror.as_raw_fd() >= FIRST_DESCRIPTOR {
        not_simulated("shared mappings of about 250 files at once");
    }
    map_mirror(all, mirror)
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
