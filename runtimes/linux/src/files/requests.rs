//! The requests to a [`Volume`](super::Volume). The process runtime sends them through a socket.

use std::collections::BTreeMap;

use seedbed_sim::codec;
use seedbed_sim::disk::{FileOwner, FileTimes, InstalledInode};
use serde::{Deserialize, Serialize};

use super::file_calls::{FileDescription, Operation};
use super::path_calls::{Action, Place};
use super::{NAME_BYTES_MAX, PAGE_BYTES, XattrRequest};
use crate::errno::{CallError, CallResult};

/// A question or an order for the disk.
#[derive(Debug, Serialize, Deserialize)]
pub enum DiskRequest {
    /// Executes a call with paths.
    Path(PathRequest),
    /// Executes a call on an open file.
    File(FileDescription, Operation),
    /// Uses the extended attributes of an inode. The answer is in [`DiskReply::bytes`].
    Xattr(u64, XattrRequest),
    /// Asks for [`DiskReply::status`] of an inode.
    Status(u64),
    /// Asks for [`DiskReply::space`].
    Space,
    /// Asks for [`DiskReply::tree`] and [`DiskReply::origins`].
    Tree,
    /// Creates an inode that counts as older than the run. The answer is [`DiskReply::status`].
    Install {
        /// The inode of its folder.
        folder: u64,
        /// A name that is free there.
        name: Vec<u8>,
        /// Its attributes and data.
        inode: Box<InstalledInode>,
    },
    /// Frees an inode of [`DiskReply::orphan`], because the program no longer uses it.
    Release(u64),
}

impl DiskRequest {
    /// An inode that the request concerns. `None` if it is about the whole disk.
    pub fn subject(&self) -> Option<u64> {
        match self {
            DiskRequest::Path(PathRequest { place, .. }) => place.inode.or(Some(place.folder)),
            DiskRequest::File(FileDescription { inode, .. }, _)
            | DiskRequest::Xattr(inode, _)
            | DiskRequest::Status(inode)
            | DiskRequest::Install { folder: inode, .. }
            | DiskRequest::Release(inode) => Some(*inode),
            DiskRequest::Space | DiskRequest::Tree => None,
        }
    }
}

/// A [`PathCall`](super::PathCall) with resolved paths.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PathRequest {
    /// The effect.
    pub action: Action,
    /// The file, or the new name.
    pub place: Place,
    /// The old name.
    pub source: Option<Place>,
    /// The permissions that a new file does not get.
    pub umask: u32,
    /// The owner of a new file, or the result of `chown`, if the host has simulated users.
    pub owner: Option<FileOwner>,
}

impl PathRequest {
    /// Whether the call creates an inode with a name if it succeeds.
    pub fn creates(&self) -> bool {
        self.action.may_create() && self.place.inode.is_none()
    }
}

/// The answer to a [`DiskRequest`]. Even a failed call may change the file and its description.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct DiskReply {
    /// Set if the call has failed.
    pub error: Option<CallError>,
    /// The result of the call otherwise.
    pub value: u64,
    /// The data of a read.
    #[serde(with = "codec::bytes")]
    pub bytes: Vec<u8>,
    /// The new state of the open file. After other calls than `open` on a path, only the inode.
    pub file: FileDescription,
    /// The new length of that inode.
    pub length: u64,
    /// The offset at which a write has started.
    pub offset: u64,
    /// The number of a sync. The call returns only when that has ended, and fails if it fails.
    pub sync: Option<u64>,
    /// An inode that now has no name. It takes space until [`DiskRequest::Release`].
    pub orphan: Option<u64>,
    /// An orphan from `O_TMPFILE` that has got a name. It must not be released.
    pub adopted: Option<u64>,
    /// The answer to [`DiskRequest::Status`].
    pub status: Option<FileStatus>,
    /// The answer to [`DiskRequest::Space`].
    pub space: Option<DiskSpace>,
    /// All names on the disk, parents first. The root has an empty path.
    pub tree: Vec<TreeEntry>,
    /// Each [`InstalledInode::origin`] by its inode, which may no longer exist.
    pub origins: BTreeMap<u64, Vec<u8>>,
}

impl DiskReply {
    /// Fails if the call has failed.
    pub fn checked(mut self) -> CallResult<DiskReply> {
        self.error.take().map_or(Ok(self), Err)
    }
}

/// The properties that `stat` reports.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct FileStatus {
    /// It stays the same across restarts.
    pub inode: u64,
    /// The kind and the permissions.
    pub mode: u32,
    /// `None` if the file belongs to each user of the host.
    pub owner: Option<FileOwner>,
    /// The number of hard links.
    pub links: u32,
    /// The length in bytes.
    pub length: u64,
    /// The space that the file takes, in units of 512 bytes.
    pub blocks: u64,
    /// The times.
    pub times: FileTimes,
}

/// A name on the disk.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TreeEntry {
    /// The path from the root, without a leading slash.
    pub path: Vec<u8>,
    /// The properties of its inode.
    pub status: FileStatus,
    /// The target of a symbolic link.
    pub target: Vec<u8>,
}

/// The size of a file system.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct DiskSpace {
    /// The capacity.
    pub total_bytes: u64,
    /// The space that all files take.
    pub used_bytes: u64,
}

impl Default for DiskSpace {
    /// A disk without a configured capacity. The file system itself takes some space.
    fn default() -> DiskSpace {
        DiskSpace { total_bytes: 1 << 40, used_bytes: 1 << 30 }
    }
}

impl DiskSpace {
    /// The fields of a `struct statfs`. `kind` is a constant such as `EXT4_SUPER_MAGIC`.
    pub fn encode(self, kind: i64) -> [u64; 15] {
        const INODES: u64 = 1 << 26;
        const ST_VALID: u64 = 0x20;
        let total = self.total_bytes / PAGE_BYTES;
        let free = self.total_bytes.saturating_sub(self.used_bytes) / PAGE_BYTES;
        let flags = ST_VALID | libc::ST_RELATIME | libc::ST_NODIRATIME;
        let (kind, block, name) = (kind as u64, PAGE_BYTES, NAME_BYTES_MAX as u64);
        [kind, block, total, free, free, INODES, INODES, 0, name, block, flags, 0, 0, 0, 0]
    }
}
