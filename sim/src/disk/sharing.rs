//! The operations that only a [`SharedDisk`](crate::runtime::SharedDisk) needs.
//!
//! A user that outlives a power failure of the disk must lose none of its own changes, and must
//! still be able to use the files that it has open.

use std::collections::BTreeSet;

use super::contents::{Contents, OpenInode};
use super::inode::InodeId;

impl Contents {
    /// The inodes that have an unsynced operation with this number or a higher one.
    pub(crate) fn changed_since(&self, number: u64) -> BTreeSet<InodeId> {
        let recent = self.journal.live().rev().take_while(|operation| operation.number >= number);
        recent.map(|operation| operation.file).collect()
    }

    /// Makes these inodes durable at once, with the names that lead to them.
    pub(crate) fn store_alone(&mut self, inodes: BTreeSet<InodeId>) {
        for &inode in &inodes {
            self.durable.adopt_times(&self.cache, Some(inode));
        }
        if let Some(sync) = self.journal.cover_with_paths(inodes).sync() {
            self.complete_syncs(sync);
        }
    }

    /// Keeps each file that a power failure has taken from `before` as an open file without a name.
    pub(crate) fn keep_lost_files_open(&mut self, before: &Contents) {
        for file in &before.cache.files {
            if self.cache.file(file.id).is_none() {
                let copy = file.copied(self.store.next_stamp());
                *self.cache.file_mut(file.id, &mut self.store) = copy;
                self.open.insert(file.id, OpenInode { handles: 1, is_unlinked: true });
            }
        }
        for (inode, attributes) in &before.cache.attributes {
            self.cache.attributes.entry(*inode).or_insert_with(|| attributes.clone());
        }
    }
}
