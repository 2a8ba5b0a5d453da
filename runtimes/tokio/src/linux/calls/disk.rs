//! The state of a process that concerns its disk.

use std::collections::BTreeMap;

use seedbed_linux::errno::{CallError, CallResult as RuleResult};
use seedbed_linux::exits::DiskTrouble;
use seedbed_linux::files::{DiskReply, DiskRequest, MappedRange, Mappings, MappingsHost};
use seedbed_linux::files::{Volume, file_time};
use seedbed_sim::disk::FileTime;
use seedbed_sim::{FileSystem, VecSet};

use super::io::{DescriptionId, Io, Object};
use super::locate::Target;
use super::locks::LockTable;
use super::{CallResult, Errno, not_simulated};
use crate::linux::ending::Ending;
use crate::linux::process::Process;
use crate::linux::thread::{Thread, Wait};

/// The folders that exist at the first boot, with their permissions.
pub(super) const FOLDERS: [(&str, u32); 4] =
    [("data", 0o755), ("tmp", 0o1777), ("var", 0o755), ("var/tmp", 0o1777)];

pub(super) struct DiskState {
    pub(super) volume: Volume,
    pub(super) mappings: Mappings,
    pub(super) working_directory: Target,
    pub(super) umask: u32,
    pub(super) locks: BTreeMap<Target, LockTable>,
    /// The descriptions through which a thread waits for a lock.
    pub(super) lock_waiters: VecSet<DescriptionId>,
    /// Decides the order of listings. The first listing generates it.
    pub(super) listing_salt: Option<u64>,
    /// The inodes without a name. They take space until the process no longer uses them.
    orphans: Vec<u64>,
}

impl DiskState {
    pub(super) fn new(files: FileSystem) -> DiskState {
        let volume = Volume::new(files);
        for (path, permissions) in FOLDERS {
            volume.install_folder(path, permissions);
        }
        DiskState {
            working_directory: Target::Disk(volume.root()),
            volume,
            mappings: Mappings::default(),
            umask: 0o022,
            locks: BTreeMap::new(),
            lock_waiters: VecSet::new(),
            listing_salt: None,
            orphans: Vec::new(),
        }
    }

    pub(super) fn with_mappings<T>(
        &mut self,
        wall_ns: u64,
        action: impl FnOnce(&mut Mappings, &mut DiskAccess<'_>) -> T,
    ) -> T {
        let mut access = DiskAccess { volume: &mut self.volume, now: file_time(wall_ns) };
        action(&mut self.mappings, &mut access)
    }
}

/// The parts of a process that [`Mappings`] needs.
pub(super) struct DiskAccess<'a> {
    volume: &'a mut Volume,
    now: FileTime,
}

impl MappingsHost for DiskAccess<'_> {
    fn ask(&mut self, request: DiskRequest) -> DiskReply {
        self.volume.answer(request, self.now)
    }

    fn mapped_ranges(&self) -> Vec<MappedRange> {
        let mut ranges = mapped_ranges();
        // The filter passes `mprotect`, so each mapping can become writable at any time.
        for range in &mut ranges {
            range.is_writable = true;
        }
        ranges
    }
}

pub(super) fn mapped_ranges() -> Vec<MappedRange> {
    MappedRange::parse_all(&std::fs::read("/proc/self/maps").expect("the machine has `/proc`"))
}

impl From<CallError> for Errno {
    fn from(error: CallError) -> Errno {
        match error {
            CallError::Errno(code) => Errno(code),
            CallError::NotSimulated(feature) => not_simulated(&feature),
        }
    }
}

impl From<Errno> for CallError {
    fn from(Errno(code): Errno) -> CallError {
        CallError::Errno(code)
    }
}

impl From<std::io::Error> for Errno {
    fn from(error: std::io::Error) -> Errno {
        Errno(error.raw_os_error().unwrap_or(libc::EIO))
    }
}

impl Io {
    /// Frees the space of the removed files that have neither a descriptor nor a mapping.
    fn free_orphans(&mut self, wall_ns: u64) {
        for inode in std::mem::take(&mut self.disk.orphans) {
            let target = Target::Disk(inode);
            let mut objects = self.descriptions.values().map(|description| &description.object);
            let is_open =
                objects.any(|object| matches!(object, Object::File(file) if file.target == target));
            if is_open || !self.disk.with_mappings(wall_ns, |all, host| all.release(inode, host)) {
                self.disk.orphans.push(inode);
            }
        }
    }

    /// Runs for each closed descriptor, before its description goes away.
    pub(super) fn release_locks(&mut self, id: DescriptionId, is_last_descriptor: bool) {
        if let Some(Object::File(file)) = self.descriptions.get(&id).map(|found| &found.object)
            && !file.description.has(libc::O_PATH)
            && let Some(locks) = self.disk.locks.get_mut(&file.target)
        {
            locks.on_close(id, is_last_descriptor);
            self.signal(id);
        }
    }
}

impl Process {
    /// Even a failed request may have changed the open file, so the caller checks the reply.
    pub(super) fn ask_disk(&self, request: DiskRequest) -> DiskReply {
        let (mut io, wall_ns) = (self.io.borrow_mut(), self.wall_clock());
        // A file from `O_TMPFILE` has no descriptor yet.
        let is_new =
            matches!(&request, DiskRequest::Path(path) if path.action.opens_unnamed_file());
        let reply = io.disk.with_mappings(wall_ns, |mappings, host| mappings.ask(request, host));
        io.disk.orphans.retain(|orphan| Some(*orphan) != reply.adopted);
        io.disk.orphans.extend(reply.orphan);
        if reply.orphan.is_some() && !is_new {
            io.free_orphans(wall_ns);
        }
        reply
    }

    pub(super) fn free_orphans(&self) {
        self.io.borrow_mut().free_orphans(self.wall_clock());
    }

    pub(super) fn with_mappings<T>(
        &self,
        action: impl FnOnce(&mut Mappings, &mut DiskAccess<'_>) -> RuleResult<T>,
    ) -> RuleResult<T> {
        self.io.borrow_mut().disk.with_mappings(self.wall_clock(), action)
    }

    #[inline]
    pub(crate) fn take_disk_trouble(&self) -> Option<DiskTrouble> {
        self.io.try_borrow_mut().ok()?.disk.volume.take_trouble()
    }

    /// Passes a thread's stores on to the disk, before the outputs of its turn take effect.
    #[inline]
    pub(crate) fn flush_mappings(&self) {
        let has_work =
            |disk: &DiskState| !disk.mappings.is_empty() || !disk.lock_waiters.is_empty();
        // A thread that has ended the whole run may still borrow the descriptors.
        if self.io.try_borrow_mut().is_ok_and(|io| has_work(&io.disk)) {
            self.store_mappings();
        }
    }

    fn store_mappings(&self) {
        self.io.borrow_mut().wake_lock_waiters();
        if let Err(CallError::NotSimulated(feature)) =
            self.with_mappings(|mappings, host| mappings.flush(host))
        {
            self.end(Ending::not_simulated(&feature));
        }
    }
}

/// Only the calling thread waits, so `tokio::fs` overlaps with the network as it does in reality.
pub(super) fn wait_for_syncs(thread: &Thread, syncs: &[u64]) -> CallResult<()> {
    let mut result = Ok(());
    for sync in syncs {
        while !thread.process.io.borrow().finished_syncs.contains_key(sync) {
            thread.wait_for(Wait::Sync(*sync), None);
        }
        let mut io = thread.process.io.borrow_mut();
        if let Some(Err(_)) = io.finished_syncs.remove(sync) {
            io.disk.volume.note_failed_sync();
            result = Err(Errno(libc::EIO));
        }
    }
    result
}
