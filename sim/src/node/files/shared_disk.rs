//! A disk that the programs of several hosts use, as containers on one machine do.

use super::FileSystem;
use super::mount::Mount;
use crate::disk::{CrashLoss, CrashModel, Disk, FileSystemKind, InodeId};
use crate::node::effects::RawEffect;

/// Each disk has this many numbers for its files, and as many for its directories.
const INODES_PER_DISK: u64 = 1 << 24;

/// A disk outside all hosts. Its calls take no time, and no disk fault applies to it. Only a power
/// failure loses writes; see [`Runtime::share_disk`](crate::runtime::Runtime::share_disk).
#[derive(Clone, Debug)]
pub struct SharedDisk {
    mount: Mount,
    /// It identifies the disk in its run.
    pub number: u8,
}

impl SharedDisk {
    /// An empty disk with the rules of ext4. Each disk of a run needs its own `number` above 0.
    pub fn new(number: u8) -> SharedDisk {
        let mut disk = Disk::default();
        disk.set_file_system(FileSystemKind::Ext4);
        disk.contents_mut().skip_inodes(u64::from(number) * INODES_PER_DISK);
        let mount = Mount::default();
        mount.receive_disk(disk, false);
        SharedDisk { mount, number }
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

    /// Completes the syncs that have been started. No node hears of them.
    pub fn complete_syncs(&self) {
        let mut effects = Vec::new();
        self.mount.move_effects(&mut effects);
        for effect in effects {
            if let RawEffect::Notify(started) = effect
                && let Some(sync) = started.request.sync()
            {
                self.with_disk(|disk| disk.complete_sync(sync));
            }
        }
    }

    pub(crate) fn fail_power(
        &self,
        model: CrashModel,
        draw: &mut dyn FnMut(u64) -> u64,
    ) -> CrashLoss {
        self.with_disk(|disk| disk.crash(None, model, draw))
    }

    fn with_disk<T>(&self, call: impl FnOnce(&mut Disk) -> T) -> T {
        call(self.mount.lock().disk.as_mut().expect("it never leaves its mount"))
    }
}
