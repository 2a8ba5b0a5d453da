//! Times, listings and free space on the writable mounts.

use std::fs::{self, Metadata};
use std::io;
use std::os::unix::ffi::OsStringExt;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use nix::libc;
use nix::sys::stat::{FileStat, fstat};
use nix::unistd::{Whence, lseek};
use seedbed_linux::files::{DiskRequest, DiskSpace, FileStatus, INSTALLED, ListedName, Listing};
use seedbed_linux::files::{PathArgument, TimeChange, file_time};
use seedbed_sim::disk::FileTimes;
use syscalls::Sysno;

use super::locate::Located;
use super::{as_rule, errno_of, identity_of, kind_of, own_path};
use crate::linux::calls::{Call, CallResult, Outcome, skip_call};
use crate::linux::supervisor::Supervisor;

/// The names in a real folder, sorted, because the order of tmpfs depends on the kernel.
fn real_names(folder: &Path) -> io::Result<Vec<(Vec<u8>, Metadata)>> {
    let mut names = Vec::new();
    for name in [".", ".."] {
        names.push((name.into(), folder.join(name).metadata()?));
    }
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        names.push((entry.file_name().into_vec(), entry.metadata()?));
    }
    names.sort_by(|one, other| one.0.cmp(&other.0));
    Ok(names)
}

impl Supervisor {
    /// Updates the times of a file in memory, which has this real device and inode.
    pub(super) fn touch_inode(&mut self, file: [u64; 2], change: TimeChange) {
        let now = file_time(self.clock.read(libc::CLOCK_REALTIME));
        let times = self.data.times.entry(file).or_insert(INSTALLED);
        *times = change.apply(*times, now);
    }

    /// Lets the real kernel execute a call on a file that is not on the simulated disk.
    pub(in crate::linux::calls) fn execute_and_touch(
        &mut self,
        call: &Call,
        file: &FileStat,
        change: TimeChange,
    ) -> CallResult {
        if !self.data.writable_devices.contains(&file.st_dev) {
            return Ok(Outcome::Pass);
        }
        let result = self.execute(call, None);
        if result >= 0 {
            self.touch_inode([file.st_dev, file.st_ino], change);
        }
        Ok(Outcome::Executed(result))
    }

    pub(in crate::linux::calls) fn times_in_memory(&self, file: [u64; 2]) -> FileTimes {
        self.data.times.get(&file).copied().unwrap_or(INSTALLED)
    }

    fn known_inode(&self, file: [u64; 2]) -> Option<u64> {
        self.data.inodes.get(&file).copied()
    }

    /// `None` unless the file with this real device and inode is on the simulated disk.
    pub(in crate::linux::calls) fn status_on_disk(&mut self, file: [u64; 2]) -> Option<FileStatus> {
        let reply = self.ask_disk(DiskRequest::Status(self.known_inode(file)?));
        let mut status = self.file_result(reply.checked()).ok()?.status?;
        self.data.owners.insert(file, status.owner);
        // The disk lacks some subfolders. As on overlayfs, 1 means that their number is unknown.
        if status.mode & libc::S_IFMT == libc::S_IFDIR && self.origin_of(file).is_some() {
            status.links = status.links.min(1);
        }
        Some(status)
    }

    /// Handles `getdents64`.
    pub(super) fn list_folder(&mut self, call: &Call) -> CallResult {
        let [number, address, room, ..] = call.arguments;
        let descriptor = self.borrow(call, number)?;
        let folder = fstat(&descriptor)?;
        let is_folder = kind_of(&folder) == libc::S_IFDIR && folder.st_nlink > 0;
        if !is_folder || !self.data.writable_devices.contains(&folder.st_dev) {
            return Ok(Outcome::Pass);
        }
        let position = lseek(&descriptor, 0, Whence::SeekCur)? as u64;
        let listing = Listing::read(position, room as u32 as usize, self.launch.seed, || {
            let names = real_names(&own_path(&descriptor)).map_err(errno_of).map_err(as_rule)?;
            let describe = |(name, real): (Vec<u8>, Metadata)| {
                let file = [real.dev(), real.ino()];
                let inode = self
                    .identity_in_layer(file)
                    .map(|[_, inode]| inode)
                    .or_else(|| self.known_inode(file))
                    .unwrap_or_else(|| self.files.visible_inode(real.dev(), real.ino()));
                ListedName { name, inode, mode: real.mode() }
            };
            let mut listed = Vec::from_iter(names.into_iter().map(describe));
            listed.extend(self.names_in_source(&folder).unwrap_or_default());
            listed.sort_by(|one, other| one.name.cmp(&other.name));
            listed.dedup_by(|one, other| one.name == other.name);
            Ok(listed)
        });
        let Listing { records, position } = self.file_result(listing)?;
        call.thread.write(address, &records)?;
        lseek(&descriptor, position as i64, Whence::SeekSet)?;
        if self.origin_of(identity_of(&folder)).is_some() {
            // An unrelated new file in the real folder must not change the digest.
            skip_call(call.thread, call.registers, records.len() as i64);
            return Ok(Outcome::Pass);
        }
        Ok(Outcome::Return(records.len() as i64))
    }

    /// Handles `statfs` and `fstatfs`.
    pub(super) fn describe_file_system(&mut self, call: &Call) -> CallResult {
        let [first, address, ..] = call.arguments;
        let device = if call.name == Sysno::fstatfs {
            fstat(self.borrow(call, first)?)?.st_dev
        } else {
            let path = PathArgument::read(&call.thread, libc::AT_FDCWD as u64, first, 0);
            Located::find(call, &self.file_result(path)?)?.device()
        };
        let result = self.execute(call, None);
        if result == 0 {
            let (mut space, mut kind) = (DiskSpace::default(), libc::EXT4_SUPER_MAGIC);
            if self.data.is_mirror(device) {
                let reply = self.ask_disk(DiskRequest::Space).checked();
                space = self.file_result(reply)?.space.unwrap_or(space);
            } else if self.files.is_private(device) {
                kind = i64::from_le_bytes(call.thread.read_array(address)?);
            }
            call.thread.write_words(address, space.encode(kind))?;
        }
        Ok(Outcome::Executed(result))
    }
}
