//! The owners of the files in an image. Its unpacked files all belong to the user of seedbed.

use std::collections::BTreeMap;
use std::path::Path;

use seedbed_sim::disk::FileOwner;
use serde::{Deserialize, Serialize};

/// The properties of a file that decide who may use it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ownership {
    /// The user and the group.
    pub owner: FileOwner,
    /// The kind and the permissions, as in `st_mode`.
    pub mode: u32,
}

/// The files of an image that do not belong to root, or whose unpacked copy has another mode.
///
/// A path is absolute within the image, and leads through no symbolic link.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileOwners(BTreeMap<Vec<u8>, Ownership>);

impl FileOwners {
    /// Records a file whose unpacked copy has `real_mode`.
    pub fn insert(&mut self, path: &Path, real_mode: u32, ownership: Ownership) {
        if ownership != self.of(path, real_mode) {
            self.0.insert(path.as_os_str().as_encoded_bytes().to_vec(), ownership);
        }
    }

    /// The owner and the mode in the image, for a file whose unpacked copy has `real_mode`.
    pub fn of(&self, path: &Path, real_mode: u32) -> Ownership {
        let recorded = self.0.get(path.as_os_str().as_encoded_bytes());
        recorded.copied().unwrap_or(Ownership { owner: FileOwner::ROOT, mode: real_mode })
    }
}
