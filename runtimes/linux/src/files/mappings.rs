//! Files on the simulated disk that a program maps into its memory.
//!
//! The program really maps a *mirror*, which is a file in memory with the same content. A store
//! makes no system call. The runtime therefore compares the mirror with a copy, and writes the
//! pages that differ. It does so before each other effect, so that none can overtake a store.

use std::collections::BTreeMap;
use std::fs::File;
use std::ops::Range;
use std::os::unix::fs::{FileExt, MetadataExt};

use nix::fcntl::{FallocateFlags, fallocate};
use nix::unistd::{Whence, lseek};

use super::file_calls::{FileDescription, Operation, Transfer, pages_of, round_to_pages};
use super::requests::{DiskReply, DiskRequest};
use super::{PAGE_BYTES, require};
use crate::errno::{CallError, CallResult};

const PAGE: usize = PAGE_BYTES as usize;
/// The repeated comparison of more pages would make a run too slow.
const WATCHED_PAGES_MAX: usize = (16 << 20) / PAGE;
/// With more pages, a look at whether the file is still mapped costs less than the comparison.
const FEW_PAGES: usize = 64;
/// Each mirror needs a descriptor. With more of them, a new one closes those that are not mapped.
const FEW_MIRRORS: usize = 16;
/// The size of one read.
const CHUNK_BYTES: u64 = 1 << 20;
const IN_MEMORY: &str = "the mirror is a file in memory";

/// One line of `/proc/PID/maps`.
#[derive(Clone, Debug)]
pub struct MappedRange {
    addresses: Range<u64>,
    offset: u64,
    /// The real device and inode.
    file: [u64; 2],
    is_shared: bool,
    /// Whether the program can store to it without a call that its runtime sees.
    pub is_writable: bool,
}

impl MappedRange {
    /// Parses the whole file.
    pub fn parse_all(maps: &[u8]) -> Vec<MappedRange> {
        String::from_utf8_lossy(maps).lines().filter_map(MappedRange::parse).collect()
    }

    fn parse(line: &str) -> Option<MappedRange> {
        let fields = Vec::from_iter(line.splitn(6, ' '));
        let [addresses, access, offset, device, inode, ..] = fields[..] else { return None };
        let hex = |digits| u64::from_str_radix(digits, 16).ok();
        let ((start, end), (major, minor)) = (addresses.split_once('-')?, device.split_once(':')?);
        Some(MappedRange {
            addresses: hex(start)?..hex(end)?,
            offset: hex(offset)?,
            file: [libc::makedev(hex(major)? as u32, hex(minor)? as u32), inode.parse().ok()?],
            is_shared: access.ends_with('s'),
            is_writable: access.contains('w'),
        })
    }

    /// Whether any of these addresses shows the file with this real device and inode.
    pub fn shows(&self, file: [u64; 2], addresses: &Range<u64>) -> bool {
        self.file == file && !self.offsets_of(addresses).is_empty()
    }

    /// The offsets in the file that some of these addresses show.
    fn offsets_of(&self, addresses: &Range<u64>) -> Range<u64> {
        let Range { start, end } = self.addresses;
        let offset = |address: u64| self.offset + (address.clamp(start, end) - start);
        offset(addresses.start)..offset(addresses.end)
    }
}

/// The services of a runtime for [`Mappings`].
pub trait MappingsHost {
    /// Passes a request to the [`Volume`](super::Volume).
    fn ask(&mut self, request: DiskRequest) -> DiskReply;
    /// The mappings of all processes of the host.
    fn mapped_ranges(&self) -> Vec<MappedRange>;
}

#[derive(Debug)]
struct Mirror {
    file: File,
    /// The real device and inode.
    identity: [u64; 2],
    /// The file's name, for messages.
    name: String,
    /// The description of the latest shared mapping that may become writable.
    writer: Option<FileDescription>,
    /// While the program can store: the content on the simulated disk, as whole pages by offset.
    copy: Option<BTreeMap<u64, Vec<u8>>>,
}

impl Mirror {
    /// Updates the copy of a range. Returns the pages that differed, by offset.
    fn take_changes(&mut self, range: Range<u64>) -> Vec<(u64, Vec<u8>)> {
        let mut changes = Vec::new();
        let Some(copy) = &mut self.copy else { return changes };
        let range = round_to_pages(range);
        let (mut next, mut holes) = (range.start, Vec::new());
        while let Ok(start) = seek(&self.file, next, Whence::SeekData)
            && start < range.end
        {
            holes.push(next..start);
            let hole = seek(&self.file, start, Whence::SeekHole).expect(IN_MEMORY);
            next = hole.min(range.end).min(start + CHUNK_BYTES);
            let mut data = vec![0; (next - start) as usize];
            self.file.read_exact_at(&mut data, start).expect(IN_MEMORY);
            for (offset, page) in (start..).step_by(PAGE).zip(data.chunks(PAGE)) {
                let old = &mut copy.entry(offset).or_insert_with(|| vec![0; PAGE])[..page.len()];
                if old != page {
                    old.copy_from_slice(page);
                    changes.push((offset, page.to_vec()));
                }
            }
        }
        // `MADV_REMOVE` turns a page into a hole.
        holes.push(next..range.end);
        for hole in holes {
            for (offset, old) in copy.range_mut(hole).filter(|(_, old)| **old != [0; PAGE]) {
                old.fill(0);
                let rest = self.file.metadata().expect(IN_MEMORY).len().saturating_sub(*offset);
                changes.push((*offset, vec![0; rest.min(PAGE_BYTES) as usize]));
            }
        }
        changes
    }

    fn take_all_changes(&mut self) -> Vec<(u64, Vec<u8>)> {
        self.take_changes(0..i64::MAX as u64)
    }

    fn watch(&mut self) {
        if self.copy.is_none() && self.writer.is_some() {
            self.copy = Some(BTreeMap::new());
            self.take_all_changes();
        }
    }

    fn set_length(&mut self, length: u64) {
        if self.file.metadata().expect(IN_MEMORY).len() != length {
            self.file.set_len(length).expect(IN_MEMORY);
        }
        let Some(copy) = &mut self.copy else { return };
        copy.split_off(&length);
        if let Some(last) = copy.get_mut(&(length - length % PAGE_BYTES)) {
            last[length as usize % PAGE..].fill(0);
        }
    }

    fn is_shared_by(&self, range: &MappedRange) -> bool {
        range.is_shared && range.file == self.identity
    }

    fn flush(&mut self, inode: u64, host: &mut impl MappingsHost) -> CallResult {
        for (offset, bytes) in self.take_all_changes() {
            let length = bytes.len() as u64;
            let write = Operation::Write(Transfer::at(offset), bytes);
            if host.ask(DiskRequest::File(plain_description(inode), write)).value != length {
                return self.give_up("while its disk refuses writes");
            }
        }
        let pages = self.copy.as_ref().map_or(0, BTreeMap::len);
        let can_store = |range: &MappedRange| self.is_shared_by(range) && range.is_writable;
        if pages > FEW_PAGES && !host.mapped_ranges().iter().any(can_store) {
            self.copy = None;
        } else if pages > WATCHED_PAGES_MAX {
            return self.give_up("with more than 16 MiB of data");
        }
        Ok(())
    }

    fn give_up(&self, circumstance: &str) -> CallResult {
        let name = &self.name;
        Err(CallError::NotSimulated(format!("a writable shared `mmap` of `{name}` {circumstance}")))
    }
}

/// The offset of the next data or hole at or after `from`.
fn seek(mirror: &File, from: u64, what: Whence) -> nix::Result<u64> {
    lseek(mirror, from as i64, what).map(|offset| offset as u64)
}

fn punch_hole(mirror: &File, range: Range<u64>) {
    if !range.is_empty() {
        let mode = FallocateFlags::FALLOC_FL_PUNCH_HOLE | FallocateFlags::FALLOC_FL_KEEP_SIZE;
        fallocate(mirror, mode, range.start as i64, (range.end - range.start) as i64)
            .expect(IN_MEMORY);
    }
}

/// Flags such as `O_APPEND` and `O_SYNC` do not apply to a mapping.
fn plain_description(inode: u64) -> FileDescription {
    FileDescription { inode, flags: libc::O_RDWR, ..FileDescription::default() }
}

/// The mirrors of one host, by the inode on the simulated disk.
#[derive(Debug, Default)]
pub struct Mappings(BTreeMap<u64, Mirror>);

impl Mappings {
    /// Whether no file has a shared mapping.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Copies the content of a file into `mirror`. Zeros take no memory there.
    pub fn load(inode: u64, mirror: &File, host: &mut impl MappingsHost) -> CallResult {
        let mut ask = |operation| host.ask(DiskRequest::File(plain_description(inode), operation));
        let mut next = 0;
        loop {
            let data = ask(Operation::Seek { offset: next, whence: libc::SEEK_DATA });
            mirror.set_len(data.length).expect(IN_MEMORY);
            // The mirror may still have data from an earlier mapping.
            let hole_end = if data.error.is_some() { data.length } else { data.value };
            punch_hole(mirror, next as u64..hole_end);
            let Ok(DiskReply { value: offset, .. }) = data.checked() else { return Ok(()) };
            let reply = ask(Operation::Read(Transfer::at(offset), CHUNK_BYTES)).checked()?;
            let mut present = vec![0; reply.bytes.len()];
            mirror.read_exact_at(&mut present, offset).expect(IN_MEMORY);
            let pages = reply.bytes.chunks(PAGE).zip(present.chunks(PAGE));
            for (offset, (page, present)) in (offset..).step_by(PAGE).zip(pages) {
                if page != present {
                    mirror.write_all_at(page, offset).expect(IN_MEMORY);
                }
            }
            next = (offset + CHUNK_BYTES) as i64;
        }
    }

    /// The mirror of a file, if it has one.
    pub fn mirror(&self, inode: u64) -> Option<&File> {
        self.0.get(&inode).map(|mirror| &mirror.file)
    }

    /// Makes `file` the mirror of an inode that has none.
    pub fn add(
        &mut self,
        inode: u64,
        file: File,
        name: String,
        host: &mut impl MappingsHost,
    ) -> CallResult {
        if self.0.len() >= FEW_MIRRORS {
            self.close_unmapped(host)?;
        }
        Mappings::load(inode, &file, host)?;
        let real = file.metadata().expect(IN_MEMORY);
        let identity = [real.dev(), real.ino()];
        self.0.insert(inode, Mirror { file, identity, name, writer: None, copy: None });
        Ok(())
    }

    /// Closes the mirrors that no process maps any longer.
    pub fn close_unmapped(&mut self, host: &mut impl MappingsHost) -> CallResult {
        self.flush(host)?;
        let ranges = host.mapped_ranges();
        self.0.retain(|_, mirror| ranges.iter().any(|range| range.file == mirror.identity));
        Ok(())
    }

    /// Notes a new shared mapping of a mirror. See [`MappedRange::is_writable`] for the flag.
    pub fn share(&mut self, file: FileDescription, is_writable: bool) {
        if let Some(mirror) = self.0.get_mut(&file.inode).filter(|_| file.can_write()) {
            mirror.writer = Some(file);
            if is_writable {
                mirror.watch();
            }
        }
    }

    /// Prepares for an `mprotect` that makes these addresses writable.
    pub fn allow_stores(&mut self, addresses: Range<u64>, maps: impl Fn() -> Vec<MappedRange>) {
        if self.0.values().all(|mirror| mirror.writer.is_none() || mirror.copy.is_some()) {
            return;
        }
        for range in maps().iter().filter(|range| !range.offsets_of(&addresses).is_empty()) {
            if let Some(mirror) = self.0.values_mut().find(|mirror| mirror.is_shared_by(range)) {
                mirror.watch();
            }
        }
    }

    /// Passes the program's stores on to the simulated disk.
    pub fn flush(&mut self, host: &mut impl MappingsHost) -> CallResult {
        self.0.iter_mut().try_for_each(|(inode, mirror)| mirror.flush(*inode, host))
    }

    /// Executes a request after all earlier stores, and shows its effect in the mappings.
    pub fn ask(&mut self, request: DiskRequest, host: &mut impl MappingsHost) -> DiskReply {
        // No other process can observe the order of a store and a look at another file.
        let flushed = match &request {
            DiskRequest::File(FileDescription { inode, .. }, Operation::Read(..))
            | DiskRequest::Status(inode) => {
                self.0.get_mut(inode).map_or(Ok(()), |mirror| mirror.flush(*inode, host))
            }
            _ => self.flush(host),
        };
        let written = match &request {
            DiskRequest::File(file, Operation::Write(_, bytes)) => {
                self.0.contains_key(&file.inode).then(|| bytes.clone())
            }
            _ => None,
        };
        let zeroed = match &request {
            DiskRequest::File(_, operation) => operation.zeroed_range(),
            _ => None,
        };
        let reply = host.ask(request);
        if let Some(mirror) = self.0.get_mut(&reply.file.inode) {
            mirror.set_length(reply.length);
            if let Some(range) = zeroed.filter(|_| reply.error.is_none()) {
                punch_hole(&mirror.file, range.clone());
                mirror.take_changes(range);
            }
            if let Some(bytes) = written {
                let (offset, count) = (reply.offset, reply.value);
                mirror.file.write_all_at(&bytes[..count as usize], offset).expect(IN_MEMORY);
                mirror.take_changes(offset..offset + count);
            }
        }
        DiskReply { error: flushed.err().or(reply.error), ..reply }
    }

    /// Frees a file that has neither a name nor a descriptor. Returns false if it is still mapped.
    pub fn release(&mut self, inode: u64, host: &mut impl MappingsHost) -> bool {
        if let Some(mirror) = self.0.get(&inode)
            && host.mapped_ranges().iter().any(|range| range.file == mirror.identity)
        {
            return false;
        }
        self.0.remove(&inode);
        host.ask(DiskRequest::Release(inode));
        true
    }

    /// Executes `msync` for a process with these `maps`. Returns the syncs that it must wait for.
    pub fn sync(
        &mut self,
        [address, length, flags, ..]: [u64; 6],
        maps: &[MappedRange],
        host: &mut impl MappingsHost,
    ) -> CallResult<Vec<u64>> {
        let mode = flags as i32 & !libc::MS_INVALIDATE;
        require(matches!(mode, 0 | libc::MS_ASYNC | libc::MS_SYNC), libc::EINVAL)?;
        require(address.is_multiple_of(PAGE_BYTES), libc::EINVAL)?;
        let addresses = address..address.saturating_add(length);
        let parts = maps.iter().map(|range| (range, range.offsets_of(&addresses)));
        let parts = Vec::from_iter(parts.filter(|(_, offsets)| !offsets.is_empty()));
        let mapped: u64 = parts.iter().map(|(_, offsets)| offsets.end - offsets.start).sum();
        require(mapped == length, libc::ENOMEM)?;

        let mut syncs = Vec::new();
        if mode != libc::MS_SYNC {
            return Ok(syncs);
        }
        self.flush(host)?;
        for (range, offsets) in parts {
            // Linux skips a private mapping, and one of a file that is not open for writing.
            let mirror = self.0.values_mut().find(|mirror| mirror.is_shared_by(range));
            if let Some(writer) = mirror.and_then(|mirror| mirror.writer.as_mut()) {
                let sync = Operation::Sync(pages_of(offsets, false));
                let reply = host.ask(DiskRequest::File(*writer, sync)).checked()?;
                *writer = reply.file;
                syncs.extend(reply.sync);
            }
        }
        Ok(syncs)
    }
}
