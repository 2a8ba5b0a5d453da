//! A disk that the programs of several hosts use, as containers on one machine do.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::FileSystem;
use super::mount::Mount;
use crate::disk::{CrashLoss, CrashModel, Disk, FileSystemKind, InodeId, SyncId};
use crate::node::effects::RawEffect;

/// Each disk has this many numbers for its files, and as many for its directories.
const INODES_PER_DISK: u64 = 1 << 24;

/// A disk outside all hosts. Its calls take no time, and no disk fault applies to it. Only a power
/// failure loses writes; see [`Runtime::share_disk`](crate::runtime::Runtime::share_disk).
#[derive(Clone, Debug)]
pub struct SharedDisk {
    mount: Mount,
    /// See [`SharedDisk::take_files_before_outage`].
    before_outage: Arc<Mutex<Option<Disk>>>,
    /// It identifies the disk in its run.
    pub number: u8,
}

impl SharedDisk {
    /// An empty disk with the rules of ext4. Each disk of a run needs its own `number` above 0.
    pub fn new(number: u8) -> SharedDisk {
        let mut disk = Disk::default();
        disk.set_file_system(FileSystemKind::Ext4);
        disk.contents_mut().skip_inodes(u64::from(number) * INODES_PER_DISK);
        SharedDisk { mount: mount_of(disk), before_outage: Arc::default(), number }
    }

    /// Whether an inode other than the root is on this disk.
    pub fn has(&self, inode: u64) -> bool {
        inode % InodeId::ROOT.0 / INODES_PER_DISK == u64::from(self.number)
    }

    /// Its files. They work in the handler of any host.
    pub fn files(&self) -> FileSystem {
        FileSystem { mount: self.mount.clone(), root: InodeId::ROOT }
    }

    /// A copy of the disk as it is now.
    pub fn copy(&self) -> Disk {
        self.with_disk(|disk| disk.clone())
    }

    /// The latest sync that has been requested since the last call, unless it has nothing to store.
    pub fn take_requested_sync(&self) -> Option<SyncId> {
        let mut effects = Vec::new();
        self.mount.move_effects(&mut effects);
        let sync_of = |effect| match effect {
            RawEffect::Notify(started) => started.request.sync(),
            _ => None,
        };
        effects.into_iter().filter_map(sync_of).max()
    }

    /// Completes a sync and all earlier ones. No node hears of them.
    pub fn complete_sync(&self, sync: SyncId) {
        self.with_disk(|disk| disk.complete_sync(sync));
    }

    /// Runs `change`, and also returns the inodes that it has changed without a sync.
    pub fn track_changes<T>(&self, change: impl FnOnce() -> T) -> (T, Vec<u64>) {
        let first = self.with_disk(|disk| disk.operation_next());
        let result = change();
        let changed = self.with_disk(|disk| disk.contents_mut().changed_since(first));
        (result, changed.into_iter().map(|inode| inode.0).collect())
    }

    /// Makes these inodes durable at once, with the names that lead to them. Unlike a sync, this
    /// stores no name of another file.
    pub fn store(&self, inodes: impl IntoIterator<Item = u64>) {
        let inodes = BTreeSet::from_iter(inodes.into_iter().map(InodeId));
        if !inodes.is_empty() {
            self.with_disk(|disk| disk.contents_mut().store_alone(inodes));
        }
    }

    /// The inodes that have any unsynced change.
    pub fn unsynced_inodes(&self) -> Vec<u64> {
        let changed = self.with_disk(|disk| disk.contents_mut().changed_since(0));
        changed.into_iter().map(|inode| inode.0).collect()
    }

    /// The files as they were before a power failure, if one has occurred since the last call, and
    /// a user has outlived it.
    pub fn take_files_before_outage(&self) -> Option<FileSystem> {
        let disk = self.before_outage().take()?;
        Some(FileSystem { mount: mount_of(disk), root: InodeId::ROOT })
    }

    pub(crate) fn take_change_kinds(&self) -> u64 {
        self.with_disk(Disk::take_change_kinds)
    }

    pub(crate) fn take_refused_write(&self) -> Option<crate::disk::DiskError> {
        self.with_disk(Disk::take_refused_write)
    }

    /// With `has_survivor`, a user keeps running, and may have lost files open.
    pub(crate) fn fail_power(
        &self,
        model: CrashModel,
        has_survivor: bool,
        draw: &mut dyn FnMut(u64) -> u64,
    ) -> CrashLoss {
        let before = has_survivor.then(|| self.copy());
        let loss = self.with_disk(|disk| disk.crash(None, model, draw));
        if let Some(mut before) = before {
            self.with_disk(|disk| disk.contents_mut().keep_lost_files_open(before.contents_mut()));
            self.before_outage().get_or_insert(before);
        }
        loss
    }

    fn before_outage(&self) -> MutexGuard<'_, Option<Disk>> {
        self.before_outage.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn with_disk<T>(&self, call: impl FnOnce(&mut Disk) -> T) -> T {
        call(self.mount.lock().disk.as_mut().expect("it never leaves its mount"))
    }
}

fn mount_of(disk: Disk) -> Mount {
    let mount = Mount::default();
    mount.receive_disk(disk, false);
    mount
}
