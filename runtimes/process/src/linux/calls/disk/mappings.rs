//! Files on the simulated disk that a program maps into its memory.
//!
//! A write to a shared mapping makes no system call. The supervisor therefore compares the mirror
//! with a copy, and writes the pages that differ. It does so before each query with an effect and
//! at the end of each step, so no later effect can overtake such a write.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::os::fd::OwnedFd;
use std::os::unix::fs::FileExt;

use nix::errno::Errno;
use nix::libc;
use nix::sys::stat::{FileStat, makedev};
use nix::unistd::{Whence, lseek};
use procfs_core::process::{MMPermissions, MemoryMap};

use super::{DataFiles, own_path};
use crate::linux::calls::{Call, CallResult, Outcome};
use crate::linux::native::clock_page::PAGE_BYTES;
use crate::linux::queries::{FileQuery, Query};
use crate::linux::supervisor::Supervisor;
use crate::linux::tracee::Tracee;

/// The comparison of more data would make a run too slow.
const WATCHED_BYTES_MAX: usize = 16 << 20;
const TOO_LARGE: &str = "to more than 16 MiB of data";
/// With more pages, a look at whether the file is still mapped costs less than the comparison.
const FEW_PAGES: usize = 64;
const LOAD_BYTES: u64 = 1 << 20;
const HAS_ROOM: &str = "the mirror has room";

/// The pages of a file by their offset, without those in holes.
type Pages = BTreeMap<u64, Vec<u8>>;

/// A file whose content is in the mirror.
#[derive(Debug)]
pub(super) struct Mapping {
    mirror: File,
    /// The content on the simulated disk, while the program can write to the mapping.
    copy: Option<Pages>,
}

impl Mapping {
    /// The content of the mirror. `None` if it is too large to watch.
    fn pages(&self) -> Option<Pages> {
        let (mut pages, mut end) = (Pages::new(), 0);
        while let Ok(start) = lseek(&self.mirror, end, Whence::SeekData) {
            end = lseek(&self.mirror, start, Whence::SeekHole).ok()?;
            let length = (end - start) as usize;
            if pages.len() * PAGE_BYTES as usize + length > WATCHED_BYTES_MAX {
                return None;
            }
            let mut data = vec![0; length];
            self.mirror.read_exact_at(&mut data, start as u64).ok()?;
            let offsets = (start as u64..).step_by(PAGE_BYTES as usize);
            pages.extend(offsets.zip(data.chunks(PAGE_BYTES as usize).map(<[u8]>::to_vec)));
        }
        Some(pages)
    }

    /// The pages that the program has changed. `None` if the file is too large.
    fn take_changes(&mut self) -> Option<Pages> {
        let pages = self.pages()?;
        let before = self.copy.take().unwrap_or_default();
        let has_changed = |(offset, page): &(&u64, &Vec<u8>)| match before.get(offset) {
            Some(old) => old != *page,
            None => page.iter().any(|byte| *byte != 0),
        };
        let changes =
            pages.iter().filter(has_changed).map(|(offset, page)| (*offset, page.clone()));
        let changes = changes.collect();
        self.copy = Some(pages);
        Some(changes)
    }
}

impl DataFiles {
    /// The inode of a mapped file, if that is on the simulated disk.
    pub(super) fn inode_of(&self, map: &MemoryMap) -> Option<u64> {
        let device = makedev(map.dev.0 as u64, map.dev.1 as u64);
        (self.device == Some(device)).then_some(map.inode)
    }

    fn can_write_through_mapping(&self, process: Tracee, inode: u64) -> bool {
        let writable = MMPermissions::WRITE | MMPermissions::SHARED;
        let maps = process.memory_maps();
        maps.iter().any(|map| self.inode_of(map) == Some(inode) && map.perms.contains(writable))
    }
}

impl Supervisor {
    pub(super) fn map(&mut self, call: &Call, descriptor: &OwnedFd, file: &FileStat) -> CallResult {
        let [_, _, protection, flags, ..] = call.arguments.map(|argument| argument as i32);
        if !self.data.mappings.contains_key(&file.st_ino) {
            let mapping = self.load(descriptor, file)?;
            self.data.mappings.insert(file.st_ino, mapping);
        }
        if protection & libc::PROT_WRITE != 0 && flags & libc::MAP_SHARED != 0 {
            let mapping = self.data.mappings.get_mut(&file.st_ino).expect("it was just loaded");
            if mapping.copy.is_none() {
                mapping.copy = mapping.pages();
            }
            if mapping.copy.is_none() {
                self.give_up_on_mapping(file.st_ino, TOO_LARGE);
            }
        }
        Ok(Outcome::Pass)
    }

    /// Copies a file from the simulated disk to the mirror.
    fn load(&mut self, descriptor: &OwnedFd, file: &FileStat) -> nix::Result<Mapping> {
        let handle = self.handle_of(descriptor, file)?;
        let mirror = File::options().read(true).write(true).open(own_path(descriptor));
        let mirror = mirror.map_err(|_| Errno::ENODEV)?;
        for offset in (0..file.st_size as u64).step_by(LOAD_BYTES as usize) {
            let query = FileQuery::Read { offset, length: LOAD_BYTES };
            let bytes = self.ask(Query::File(handle, query)).checked()?.bytes;
            if bytes.iter().any(|byte| *byte != 0) {
                mirror.write_all_at(&bytes, offset).expect(HAS_ROOM);
            }
        }
        Ok(Mapping { mirror, copy: None })
    }

    /// Shows a finished write in the mappings of a file.
    pub(super) fn mirror_content(&mut self, inode: u64, offset: u64, bytes: &[u8]) {
        let Some(mapping) = self.data.mappings.get(&inode) else { return };
        mapping.mirror.write_all_at(bytes, offset).expect(HAS_ROOM);
        self.accept_mirror(inode);
    }

    /// Notes that a system call has changed both the simulated disk and the mirror.
    pub(super) fn accept_mirror(&mut self, inode: u64) {
        if let Some(mapping) =
            self.data.mappings.get_mut(&inode).filter(|mapping| mapping.copy.is_some())
        {
            // The next flush handles a file that is too large.
            mapping.take_changes();
        }
    }

    /// Passes the program's writes to its mappings on to the simulated disk.
    pub(in crate::linux) fn flush_mappings(&mut self) {
        let watched = self.data.mappings.iter().filter(|(_, mapping)| mapping.copy.is_some());
        for inode in Vec::from_iter(watched.map(|(inode, _)| *inode)) {
            self.flush_mapping(inode);
        }
    }

    fn flush_mapping(&mut self, inode: u64) {
        let mapping = self.data.mappings.get_mut(&inode).expect("a mapped file");
        let changes = mapping.take_changes();
        let is_too_large = changes.is_none();
        let is_large =
            is_too_large || mapping.copy.as_ref().is_some_and(|pages| pages.len() > FEW_PAGES);
        for (offset, bytes) in changes.unwrap_or_default() {
            let length = bytes.len() as u64;
            let write = Query::File(self.data.handles[&inode], FileQuery::Write { offset, bytes });
            if self.node.ask(write).value != length {
                return self.give_up_on_mapping(inode, "while its disk refuses writes");
            }
        }
        let can_write = |process: &Tracee| self.data.can_write_through_mapping(*process, inode);
        if is_large && !self.processes.keys().any(can_write) {
            self.data.mappings.get_mut(&inode).expect("a mapped file").copy = None;
        } else if is_too_large {
            self.give_up_on_mapping(inode, TOO_LARGE);
        }
    }

    fn give_up_on_mapping(&mut self, inode: u64, circumstance: &str) {
        let mirror = &self.data.mappings[&inode].mirror;
        let path = fs::read_link(own_path(mirror)).unwrap_or_default();
        let name = path.file_name().unwrap_or_default().display();
        self.give_up(format!(
            "writes through a shared `mmap` of `{name}` {circumstance}, which is not simulated"
        ));
    }

    /// Ends the run if the caller may have written to a mapping that is not watched.
    pub(super) fn require_watched(&mut self, call: &Call, inode: u64) {
        let is_unwatched =
            self.data.mappings.get(&inode).is_some_and(|mapping| mapping.copy.is_none());
        if is_unwatched && self.data.can_write_through_mapping(call.process, inode) {
            self.give_up_on_mapping(inode, "that `mprotect` has made writable");
        }
    }

    /// Handles `msync`. It syncs the whole file.
    pub(super) fn sync_mapping(&mut self, call: &Call) -> CallResult {
        let [address, _, flags, ..] = call.arguments;
        let mut maps = call.process.memory_maps().into_iter();
        let map = maps.find(|map| (map.address.0..map.address.1).contains(&address));
        let Some(inode) = map.and_then(|map| self.data.inode_of(&map)) else {
            return Ok(Outcome::Pass);
        };
        self.require_watched(call, inode);
        if flags as i32 & libc::MS_SYNC == 0 {
            return Ok(Outcome::Pass);
        }
        self.sync(call, self.data.handles[&inode])
    }
}
