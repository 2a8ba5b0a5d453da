//! The messages about shared volumes.
//!
//! Such a volume is on one simulated disk, but each supervisor has its own mirror. At the start of
//! a step, it repeats there all that the other hosts have done. Steps never overlap, so a program
//! sees each change at once. A path begins at the disk's root, and so with the name of the layer.

use seedbed_linux::files::{FileStatus, RangeLock, TreeEntry};
use seedbed_sim::NodeId;
use seedbed_sim::disk::InstalledInode;
use serde::{Deserialize, Serialize};

/// A supervisor's message. The node answers with a `DiskReply`.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum SharingQuery {
    /// Asks for the tree and the origins of a volume. `top` is its folder, if the volume is new.
    /// With `can_fill`, it also replaces that of an unused volume, and the reply's value is then 1.
    Mount {
        layer: String,
        top: Box<InstalledInode>,
        can_fill: bool,
        shares_power: bool,
    },
    Use(u64, InodeUse),
}

/// A use of an inode that the disk does not see.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum InodeUse {
    /// The host has mounted this folder.
    Mounted,
    /// The program has closed it after an `open` for writing.
    Closed,
    /// These are now all of the program's locks on it.
    Locked(Vec<FileLock>),
    /// A use that works only within one host. The text names it.
    Exclusive(String),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct FileLock {
    /// Locks from `flock` do not conflict with those from `fcntl`.
    pub(super) is_flock: bool,
    pub(super) range: RangeLock,
}

/// An action of another host.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum SharedChange {
    Created(TreeEntry),
    /// The file counts as older than the run. It may have an origin.
    Installed(TreeEntry, Option<Vec<u8>>),
    Linked {
        from: Vec<u8>,
        to: Vec<u8>,
    },
    Renamed {
        from: Vec<u8>,
        to: Vec<u8>,
        flags: u32,
    },
    Removed(Vec<u8>),
    /// A host has released all its locks on an inode.
    Unlocked(NodeId, u64),
    /// The path is `None` for a removed file.
    OfInode {
        path: Option<Vec<u8>>,
        status: FileStatus,
        change: InodeChange,
    },
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum InodeChange {
    Content,
    Attributes,
    Closed,
    Locks(NodeId, Vec<FileLock>),
}
