//! Files that count as present since before the run: those of an image, and of a prepared disk.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Disk;
use super::attributes::Attributes;
use super::contents::Contents;
use super::inode::InodeId;
use super::names::EntryName;
use super::store::Store;
use super::tree::Tree;
use crate::util::codec;

/// A file or directory that is durable at once. No fault applies to its creation.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct InstalledInode {
    /// Whether it is a directory.
    pub is_directory: bool,
    /// Its first attributes.
    pub attributes: Attributes,
    /// The data of a file.
    #[serde(with = "codec::bytes")]
    pub content: Vec<u8>,
    /// The runtime's name for the original. The disk keeps it even if the inode is removed.
    pub origin: Option<Vec<u8>>,
}

/// The files of a disk at one instant. The disks that start from it share its blocks.
#[derive(Debug)]
pub struct DiskSnapshot {
    tree: Tree,
    store: Store,
    origins: BTreeMap<u64, Vec<u8>>,
    files_created: u64,
    directories_created: u64,
}

impl Disk {
    /// The files as the node reads them, whether or not they are durable.
    pub fn snapshot(&self) -> DiskSnapshot {
        let Contents { mut cache, store, origins, files_created, directories_created, .. } =
            *self.contents.clone().unwrap_or_default();
        cache.drop_unreachable();
        DiskSnapshot { tree: cache, store, origins, files_created, directories_created }
    }
}

impl Contents {
    /// The name must be free. For a file, no operation in the journal may concern it.
    pub(crate) fn install(&mut self, directory: InodeId, name: &str, new: InstalledInode) -> u64 {
        let entry = EntryName { directory, name: name.into() };
        let inode = if new.is_directory {
            self.install_directory(entry)
        } else {
            self.install_file(&entry, &new.content)
        };
        self.initialize_attributes(inode, new.attributes);
        if let Some(origin) = new.origin {
            self.origins.insert(inode.0, origin);
        }
        inode.0
    }

    fn install_file(&mut self, entry: &EntryName, content: &[u8]) -> InodeId {
        let file = self.next_file();
        for tree in [&mut self.cache, &mut self.durable] {
            tree.write(file, 0, content, &mut self.store);
            tree.names.link(entry, file);
            tree.names_version = self.store.next_stamp();
        }
        file
    }

    pub(crate) fn origins(&self) -> &BTreeMap<u64, Vec<u8>> {
        &self.origins
    }

    /// Replaces all files. The settings and the faults of the disk stay.
    pub(crate) fn restore(&mut self, snapshot: &DiskSnapshot) {
        self.blank();
        self.cache = snapshot.tree.clone();
        self.durable = snapshot.tree.clone();
        self.origins = snapshot.origins.clone();
        self.store.share_blocks(&snapshot.store);
        self.files_created = self.files_created.max(snapshot.files_created);
        self.directories_created = self.directories_created.max(snapshot.directories_created);
    }
}
