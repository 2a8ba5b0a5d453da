//! The attributes of an inode. The disk only stores them; a runtime gives them a meaning.
//!
//! An explicit change, such as `chmod`, is an operation in the journal. The new times after a write
//! are not. They become durable with a sync of their inode, or with an operation on it that
//! survives a power failure.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::contents::{CallResult, Contents};
use super::fingerprint::OperationTag;
use super::inode::InodeId;
use super::journal::Change;
use super::tree::Tree;

/// A time on the wall clock, since 1970.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct FileTime {
    /// Whole seconds.
    pub seconds: i64,
    /// Invariant: below one second.
    pub nanos: u32,
}

/// The four times of inode(7).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileTimes {
    /// The last read.
    pub accessed: FileTime,
    /// The last change of the content.
    pub modified: FileTime,
    /// The last change of the content or the attributes.
    pub changed: FileTime,
    /// The time of birth.
    pub created: FileTime,
}

impl FileTimes {
    /// The times of an inode that was created at `time`, and has not been used since.
    pub const fn at(time: FileTime) -> FileTimes {
        FileTimes { accessed: time, modified: time, changed: time, created: time }
    }
}

/// The user and the group of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileOwner {
    /// The user id.
    pub user: u32,
    /// The group id.
    pub group: u32,
}

impl FileOwner {
    /// The user and the group 0.
    pub const ROOT: FileOwner = FileOwner { user: 0, group: 0 };
}

/// The properties of an inode that only hosted programs use.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attributes {
    /// The kind and the permissions, as in `st_mode`.
    pub mode: u32,
    /// It is as durable as the mode. `None` if the file belongs to each user of the host.
    pub owner: Option<FileOwner>,
    /// The times.
    pub times: FileTimes,
    /// The target of a symbolic link. It never changes, and is durable with the link's name.
    pub target: Vec<u8>,
    /// The extended attributes by name. They are as durable as the mode.
    pub extended: BTreeMap<Vec<u8>, Vec<u8>>,
}

/// The attributes of an inode in one tree, or in the journal.
#[derive(Clone, Debug)]
pub(super) struct StoredAttributes {
    values: Attributes,
    /// The disk's change counter when the times were set. Times can overtake the journal.
    stamp: u64,
}

impl StoredAttributes {
    fn adopt_times(&mut self, other: &StoredAttributes) {
        if other.stamp > self.stamp {
            self.values.times = other.values.times;
            self.stamp = other.stamp;
        }
    }
}

impl Tree {
    pub(super) fn set_attributes(&mut self, inode: InodeId, new: &StoredAttributes) {
        if let Some(stored) = self.attributes.get_mut(&inode) {
            stored.values.mode = new.values.mode;
            stored.values.owner = new.values.owner;
            stored.values.extended.clone_from(&new.values.extended);
            stored.adopt_times(new);
        }
    }

    /// Copies the times of one inode from another tree, or those of all if `inode` is `None`.
    pub(super) fn adopt_times(&mut self, other: &Tree, inode: Option<InodeId>) {
        let inodes = inode.map_or(InodeId(0)..=InodeId(u64::MAX), |only| only..=only);
        for (inode, stored) in self.attributes.range_mut(inodes) {
            if let Some(theirs) = other.attributes.get(inode) {
                stored.adopt_times(theirs);
            }
        }
    }
}

impl Contents {
    pub(crate) fn attributes(&self, inode: InodeId) -> Option<&Attributes> {
        self.cache.attributes.get(&inode).map(|stored| &stored.values)
    }

    /// Sets the first attributes. They are durable as soon as the inode has a durable name.
    pub(crate) fn initialize_attributes(&mut self, inode: InodeId, values: Attributes) {
        let stored = StoredAttributes { values, stamp: self.store.next_stamp() };
        self.durable.attributes.insert(inode, stored.clone());
        self.cache.attributes.insert(inode, stored);
    }

    pub(crate) fn touch(&mut self, inode: InodeId, times: FileTimes) {
        if let Some(stored) = self.cache.attributes.get_mut(&inode) {
            stored.values.times = times;
            stored.stamp = self.store.next_stamp();
        }
    }

    pub(crate) fn change_attributes(&mut self, inode: InodeId, values: Attributes) -> CallResult {
        self.try_change(&self.path_for_faults(inode))?;
        self.fingerprint.entry(OperationTag::Attributes).word(inode.0).word(values.mode.into());
        if let Some(FileOwner { user, group }) = values.owner {
            self.fingerprint.word(user.into()).word(group.into());
        }
        for (name, value) in &values.extended {
            self.fingerprint.bytes(name).bytes(value);
        }
        let stored = StoredAttributes { values, stamp: self.store.next_stamp() };
        self.change(inode, Change::Attributes(Box::new(stored)));
        Ok(())
    }
}
