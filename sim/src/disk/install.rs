//! Files that count as present since before the run, such as those of an image.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::attributes::Attributes;
use super::contents::Contents;
use super::inode::InodeId;
use super::names::EntryName;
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
}
