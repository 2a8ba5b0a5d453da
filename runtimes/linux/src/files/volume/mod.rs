//! A host's disk, as a Linux program sees it.

mod data;
mod names;
mod xattrs;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use libc::{S_IFDIR, S_IFLNK, S_IFMT, S_IFREG};
use seedbed_sim::FileSystem;
use seedbed_sim::disk::{Attributes, FileOwner, FileTime, SECTOR_BYTES};
use seedbed_sim::runtime::Inodes;

use super::file_calls::{Operation, round_to_pages};
use super::listing::ListedName;
use super::path_calls::Place;
use super::requests::{DiskReply, DiskRequest, DiskSpace, FileStatus, TreeEntry};
use super::times::{INSTALLED, TimeChange};
use super::{NAME_BYTES_MAX, PAGE_BYTES, fail, require};
use crate::errno::{CallError, CallResult};
use crate::exits::DiskTrouble;
use crate::spelling::{from_disk, to_disk};

/// The disk of a host. Its methods work only while a handler of that host runs.
#[derive(Debug)]
pub struct Volume {
    inodes: Inodes,
    /// The time of the current request.
    now: FileTime,
    /// The owner of a file that the current request creates.
    creator: Option<FileOwner>,
    checks_permissions: bool,
    trouble: Option<DiskTrouble>,
    has_failed_sync: bool,
    /// The files from `O_TMPFILE` that may get their first name.
    linkable: BTreeSet<u64>,
}

impl Volume {
    /// Mounts the disk.
    pub fn new(files: FileSystem) -> Volume {
        Volume {
            inodes: Inodes::new(files),
            now: INSTALLED.changed,
            creator: None,
            checks_permissions: true,
            trouble: None,
            has_failed_sync: false,
            linkable: BTreeSet::new(),
        }
    }

    /// Allows every request, for a runtime that checks the permissions of several users itself.
    pub fn skip_permissions(&mut self) {
        self.checks_permissions = false;
    }

    /// Executes a request at the time `now`.
    pub fn answer(&mut self, request: DiskRequest, now: FileTime) -> DiskReply {
        self.now = now;
        let mut reply = DiskReply::default();
        let offered = match &request {
            DiskRequest::File(_, Operation::Write(_, bytes)) => bytes.len() as u64,
            _ => 0,
        };
        match request {
            DiskRequest::Path(request) => reply.error = self.use_path(&request, &mut reply).err(),
            DiskRequest::File(file, operation) => {
                reply.file = file;
                reply.error = self.use_file(operation, &mut reply).err();
            }
            DiskRequest::Status(inode) => reply.status = Some(self.status(inode)),
            DiskRequest::Space => reply.space = Some(self.space()),
            DiskRequest::Tree => {
                self.list_tree(self.root(), Vec::new(), &mut reply.tree);
                reply.origins = self.inodes.origins();
            }
            DiskRequest::Install { folder, name, inode } => {
                let inode = self.inodes.install(folder, &to_disk(&name), *inode);
                reply.status = Some(self.status(inode));
            }
            DiskRequest::Xattr(inode, request) => match self.use_xattrs(inode, request) {
                Ok(bytes) => reply.bytes = bytes,
                Err(error) => reply.error = Some(error),
            },
            DiskRequest::Release(inode) => {
                self.linkable.remove(&inode);
                self.inodes.release(inode);
            }
        }
        reply.length = self.length(reply.file.inode);
        let shows_fault = match &reply.error {
            Some(error) => matches!(error, CallError::Errno(libc::EIO | libc::ENOSPC)),
            None => reply.value < offered,
        };
        if shows_fault {
            self.trouble.get_or_insert(DiskTrouble::FailedCall);
        }
        reply
    }

    /// Starts a sync that only takes time, and returns its number for [`DiskReply::sync`].
    pub fn start_empty_sync(&self) -> u64 {
        self.inodes.start_empty_sync().number()
    }

    /// Notes that the sync of a [`DiskReply`] has failed.
    pub fn note_failed_sync(&mut self) {
        self.has_failed_sync = true;
        self.trouble = Some(DiskTrouble::FailedSync);
    }

    /// The worst fault that has reached the program since the last call.
    pub fn take_trouble(&mut self) -> Option<DiskTrouble> {
        self.trouble.take()
    }

    /// Creates a durable folder, unless it exists. The path has no leading slash.
    pub fn install_folder(&self, path: &str, permissions: u32) {
        let files = self.inodes.files();
        // This fails only if the program has put a file in the folder's place.
        if let Ok(folder) = files.install_dir(path).and_then(|()| files.metadata(path))
            && self.inodes.attributes(folder.inode).is_none()
        {
            self.install(folder.inode, S_IFDIR | permissions);
        }
    }

    fn install(&self, inode: u64, mode: u32) -> Attributes {
        let attributes = Attributes { mode, times: INSTALLED, ..Attributes::default() };
        self.inodes.initialize_attributes(inode, attributes.clone());
        attributes
    }

    /// The mode, the times, and the target of a link.
    pub fn attributes(&self, inode: u64) -> Attributes {
        // A scenario's files have no mode, and some servers insist on a strict one.
        self.inodes.attributes(inode).unwrap_or_else(|| match self.inodes.metadata(inode).is_dir {
            true if inode == self.root() => self.install(inode, S_IFDIR | 0o755),
            true => self.install(inode, S_IFDIR | 0o700),
            false => self.install(inode, S_IFREG | 0o600),
        })
    }

    /// The original of each inode from [`DiskRequest::Install`], even if that no longer exists.
    pub fn origins(&self) -> BTreeMap<u64, Vec<u8>> {
        self.inodes.origins()
    }

    /// The inode of the root folder.
    pub fn root(&self) -> u64 {
        self.inodes.root()
    }

    /// A constant such as `S_IFREG`.
    pub fn kind(&self, inode: u64) -> u32 {
        self.attributes(inode).mode & S_IFMT
    }

    fn length(&self, inode: u64) -> u64 {
        self.inodes.metadata(inode).len
    }

    /// One absolute path of an inode, unless it has no name. That of a folder ends with a slash.
    pub fn path_of(&self, inode: u64) -> Option<Vec<u8>> {
        self.inodes.path_of(inode).as_deref().map(from_disk)
    }

    /// Takes one step along a path. Returns `None` if the name does not exist.
    pub fn lookup(&self, folder: u64, name: &[u8]) -> CallResult<Option<u64>> {
        require(self.kind(folder) == S_IFDIR, libc::ENOTDIR)?;
        self.require_access(folder, libc::X_OK)?;
        require(name.len() <= NAME_BYTES_MAX, libc::ENAMETOOLONG)?;
        Ok(match name {
            b"" | b"." => Some(folder),
            b".." => self.parent(folder),
            _ => self.inodes.lookup(folder, &to_disk(name)),
        })
    }

    fn parent(&self, folder: u64) -> Option<u64> {
        Some(self.inodes.files().metadata(self.inodes.path_of(folder)? + "..").ok()?.inode)
    }

    /// The inode at a place, for a call that needs one.
    pub fn existing(&self, place: &Place) -> CallResult<u64> {
        let Some(inode) = place.inode else { return fail(libc::ENOENT) };
        require(!place.has_trailing_slash || self.kind(inode) == S_IFDIR, libc::ENOTDIR)?;
        Ok(inode)
    }

    /// Checks the owner's permissions. `wanted` combines `R_OK`, `W_OK` and `X_OK`.
    pub fn require_access(&self, inode: u64, wanted: i32) -> CallResult {
        let granted = (self.attributes(inode).mode >> 6) as i32;
        require(granted & wanted == wanted || !self.checks_permissions, libc::EACCES)
    }

    /// The answer to `stat`.
    pub fn status(&self, inode: u64) -> FileStatus {
        let Attributes { mode, owner, times, target, .. } = self.attributes(inode);
        let (length, space) = match mode & S_IFMT {
            S_IFDIR => (PAGE_BYTES, PAGE_BYTES),
            S_IFLNK => (target.len() as u64, 0),
            _ => {
                let extents = self.extents(inode).into_iter();
                (self.length(inode), extents.map(|extent| extent.end - extent.start).sum())
            }
        };
        let links = self.inodes.links(inode);
        FileStatus { inode, mode, owner, links, length, blocks: space / SECTOR_BYTES, times }
    }

    /// The runs of pages that take space, in order.
    fn extents(&self, file: u64) -> Vec<Range<u64>> {
        let mut extents: Vec<Range<u64>> = Vec::new();
        for bytes in self.inodes.allocated_ranges(file, 0..u64::MAX) {
            let pages = round_to_pages(bytes);
            match extents.last_mut() {
                Some(last) if last.end >= pages.start => last.end = pages.end,
                _ => extents.push(pages),
            }
        }
        extents
    }

    /// The answer to `statfs`. A fault that fills the disk lowers its capacity.
    pub fn space(&self) -> DiskSpace {
        let limited = |total_bytes| DiskSpace { total_bytes, used_bytes: 0 };
        let empty = self.inodes.capacity().map_or_else(DiskSpace::default, limited);
        DiskSpace { used_bytes: empty.used_bytes + self.inodes.used_bytes(), ..empty }
    }

    /// The names in a folder, including `.` and `..`.
    pub fn list(&self, folder: u64) -> CallResult<Vec<ListedName>> {
        require(self.kind(folder) == S_IFDIR, libc::ENOTDIR)?;
        let Some(parent) = self.parent(folder) else { return fail(libc::ENOENT) };
        let mut entries = self.inodes.entries(folder);
        entries.extend([(".".to_owned(), folder), ("..".to_owned(), parent)]);
        let describe = |(name, inode): (String, u64)| ListedName {
            name: from_disk(&name),
            inode,
            mode: self.kind(inode),
        };
        Ok(entries.into_iter().map(describe).collect())
    }

    fn list_tree(&self, inode: u64, path: Vec<u8>, tree: &mut Vec<TreeEntry>) {
        let prefix = if path.is_empty() { Vec::new() } else { [&path[..], b"/"].concat() };
        let (status, target) = (self.status(inode), self.attributes(inode).target);
        tree.push(TreeEntry { path, status, target });
        for (name, child) in self.inodes.entries(inode) {
            self.list_tree(child, [&prefix[..], &from_disk(&name)].concat(), tree);
        }
    }

    fn touch(&self, inode: u64, change: TimeChange) {
        self.inodes.touch(inode, change.apply(self.attributes(inode).times, self.now));
    }

    fn change_attributes(&self, inode: u64, permissions: u32, change: TimeChange) -> CallResult {
        let mut attributes = self.attributes(inode);
        attributes.mode = attributes.mode & S_IFMT | permissions & !S_IFMT;
        attributes.times = change.apply(attributes.times, self.now);
        Ok(self.inodes.change_attributes(inode, attributes)?)
    }

    /// A change of a file's data or owner clears its set-user-ID and set-group-ID bits.
    fn drop_privileges(&self, inode: u64) -> CallResult {
        let mode = self.attributes(inode).mode;
        let cleared = libc::S_ISUID | if mode & libc::S_IXGRP == 0 { 0 } else { libc::S_ISGID };
        if mode & cleared == 0 || mode & S_IFMT == S_IFDIR {
            return Ok(());
        }
        self.change_attributes(inode, mode & !cleared, TimeChange::Status)
    }
}
