//! The file calls of POSIX: paths, directories and open files.
//!
//! If several errors apply, a call returns the one that Linux returns.
//! `tests/disk/real_folder.rs` checks that against a real directory.

use std::borrow::Cow;
use std::ops::Range;

use bitflags::bitflags;

use super::contents::{CallResult, Contents};
use super::error::DiskErrorKind::{
    AlreadyExists, DirectoryNotEmpty, InvalidInput, IsADirectory, NoSpace, NotADirectory, NotFound,
};
use super::inode::InodeId;
use super::names::EntryName;

bitflags! {
    /// How to open a file. The flags are those of `open(2)`.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub struct OpenFlags: u8 {
        /// Allows reads.
        const READ = 1;
        /// Allows writes.
        const WRITE = 1 << 1;
        /// Allows writes, and puts each one at the end of the file.
        const APPEND = 1 << 2;
        /// Creates the file if it is missing.
        const CREATE = 1 << 3;
        /// Creates the file, and fails if it exists.
        const CREATE_NEW = 1 << 4;
        /// Empties the file.
        const TRUNCATE = 1 << 5;
    }
}

impl OpenFlags {
    pub(crate) fn allow_writes(self) -> bool {
        self.intersects(OpenFlags::WRITE | OpenFlags::APPEND)
    }
}

/// The properties of a file or directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Metadata {
    /// The length in bytes, including holes. It is 0 for a directory.
    pub len: u64,
    /// Whether this is a directory.
    pub is_dir: bool,
    /// Identifies the file or directory on its disk. A rename does not change it.
    pub inode: u64,
}

/// A name in a directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DirEntry {
    /// The name, without the path of the directory.
    pub name: String,
    /// The properties of the file or directory with this name.
    pub metadata: Metadata,
}

/// The place to which a path leads.
#[derive(Debug)]
struct Resolved {
    /// The last name of the path. `None` for the root, and if the path ends with `.` or `..`.
    entry: Option<EntryName>,
    /// `None` if the last name does not exist.
    inode: Option<InodeId>,
    /// The directories above, from the root downwards.
    ancestors: Vec<InodeId>,
    has_trailing_slash: bool,
}

impl Resolved {
    fn existing(&self) -> CallResult<InodeId> {
        let inode = self.inode.ok_or(NotFound)?;
        if self.has_trailing_slash && !inode.is_directory() {
            return Err(NotADirectory);
        }
        Ok(inode)
    }
}

/// Calls that take a path. Both absolute and relative paths start at the directory `root`.
impl Contents {
    fn resolve(&self, root: InodeId, path: &str) -> CallResult<Resolved> {
        if path.is_empty() {
            return Err(NotFound);
        }
        if path.contains('\0') {
            return Err(InvalidInput);
        }
        let mut resolved = Resolved {
            entry: None,
            inode: Some(root),
            ancestors: Vec::new(),
            has_trailing_slash: path.ends_with(std::path::is_separator),
        };
        for name in path.split(std::path::is_separator).filter(|name| !name.is_empty()) {
            let directory = resolved.inode.ok_or(NotFound)?;
            if !directory.is_directory() {
                return Err(NotADirectory);
            }
            resolved.entry = None;
            if name == ".." {
                resolved.inode = Some(resolved.ancestors.pop().unwrap_or(root));
            } else if name != "." {
                resolved.ancestors.push(directory);
                resolved.inode = self.cache.names.lookup(directory, name);
                resolved.entry = Some(EntryName { directory, name: name.into() });
            }
        }
        Ok(resolved)
    }

    pub(crate) fn find(&self, root: InodeId, path: &str) -> CallResult<InodeId> {
        self.resolve(root, path)?.existing()
    }

    /// Opens a file, or a directory for reading. The caller must close the inode later.
    pub(crate) fn open(
        &mut self,
        root: InodeId,
        path: &str,
        flags: OpenFlags,
    ) -> CallResult<InodeId> {
        let resolved = self.resolve(root, path)?;
        let creates = flags.intersects(OpenFlags::CREATE | OpenFlags::CREATE_NEW);
        if creates && resolved.has_trailing_slash {
            return Err(IsADirectory);
        }
        let inode = match (resolved.inode, &resolved.entry) {
            (None, Some(entry)) if creates => {
                let path = self.path_of_entry(entry);
                self.try_change(&path)?;
                self.create_file(entry.clone(), &path)
            }
            (Some(_), _) if flags.contains(OpenFlags::CREATE_NEW) => return Err(AlreadyExists),
            _ => resolved.existing()?,
        };
        let truncates = flags.contains(OpenFlags::TRUNCATE);
        if inode.is_directory() && (creates || truncates || flags.allow_writes()) {
            return Err(IsADirectory);
        }
        if truncates {
            self.set_len(inode, 0)?;
        }
        self.add_handle(inode);
        Ok(inode)
    }

    pub(crate) fn make_directory(&mut self, root: InodeId, path: &str) -> CallResult {
        let Resolved { entry: Some(entry), inode: None, .. } = self.resolve(root, path)? else {
            return Err(AlreadyExists);
        };
        self.try_change(&self.path_of_entry(&entry))?;
        self.create_directory(entry);
        Ok(())
    }

    pub(crate) fn list(&self, root: InodeId, path: &str) -> CallResult<Vec<DirEntry>> {
        let directory = self.find(root, path)?;
        if !directory.is_directory() {
            return Err(NotADirectory);
        }
        let entry = |(name, inode): (&str, InodeId)| DirEntry {
            name: name.to_owned(),
            metadata: self.metadata(inode),
        };
        Ok(self.cache.names.entries(directory).map(entry).collect())
    }

    pub(crate) fn remove_file(&mut self, root: InodeId, path: &str) -> CallResult {
        let resolved = self.resolve(root, path)?;
        let file = resolved.existing()?;
        let entry = resolved.entry.filter(|_| !file.is_directory()).ok_or(IsADirectory)?;
        let path = self.path_of_entry(&entry);
        self.remove(file, entry, &path)
    }

    pub(crate) fn remove_directory(&mut self, root: InodeId, path: &str) -> CallResult {
        let resolved = self.resolve(root, path)?;
        let directory = resolved.existing()?;
        let entry = resolved.entry.ok_or(InvalidInput)?;
        self.require_empty_directory(directory)?;
        let path = self.path_of_entry(&entry);
        self.remove(directory, entry, &path)
    }

    pub(crate) fn rename_path(&mut self, root: InodeId, from: &str, to: &str) -> CallResult {
        let (source, target) = (self.resolve(root, from)?, self.resolve(root, to)?);
        let inode = source.existing()?;
        let (Some(from), Some(to)) = (source.entry, target.entry) else {
            return Err(InvalidInput);
        };
        if target.has_trailing_slash && !inode.is_directory() {
            return Err(NotADirectory);
        }
        if target.ancestors.contains(&inode) {
            return Err(InvalidInput);
        }
        if let Some(replaced) = target.inode.filter(|replaced| *replaced != inode) {
            if source.ancestors.contains(&replaced) {
                return Err(DirectoryNotEmpty);
            } else if inode.is_directory() {
                self.require_empty_directory(replaced)?;
            } else if replaced.is_directory() {
                return Err(IsADirectory);
            }
        }
        let (from_path, to_path) = (self.path_of_entry(&from), self.path_of_entry(&to));
        self.rename(inode, [from, to], [&from_path, &to_path])
    }

    fn require_empty_directory(&self, inode: InodeId) -> CallResult {
        if !inode.is_directory() {
            return Err(NotADirectory);
        }
        match self.cache.names.entries(inode).next() {
            Some(_) => Err(DirectoryNotEmpty),
            None => Ok(()),
        }
    }

    fn path_of_entry(&self, entry: &EntryName) -> String {
        self.cache.names.path_of_entry(entry).unwrap_or_default()
    }
}

/// Calls on an open file.
impl Contents {
    pub(crate) fn metadata(&self, inode: InodeId) -> Metadata {
        Metadata { len: self.len_of(inode), is_dir: inode.is_directory(), inode: inode.0 }
    }

    /// Reads up to `len` bytes at `offset`, stopping at the end of the file.
    pub(crate) fn read_open(
        &mut self,
        file: InodeId,
        offset: u64,
        len: u64,
    ) -> CallResult<Cow<'_, [u8]>> {
        if file.is_directory() {
            return Err(IsADirectory);
        }
        self.try_read(file, &self.path_for_faults(file), offset, len)?;
        let inode = self.cache.file(file).expect("an open file stays in the cache");
        let bytes = inode.slice(offset, offset.saturating_add(len));
        Ok(match &self.fault_state {
            Some(fault_state) => fault_state.rot.apply(file, offset, bytes),
            None => bytes,
        })
    }

    /// Returns the number of bytes written. As in POSIX, a write that fills the disk is short, and
    /// only the next one fails.
    pub(crate) fn write_open(
        &mut self,
        file: InodeId,
        offset: u64,
        bytes: &[u8],
    ) -> CallResult<usize> {
        if bytes.is_empty() {
            return Ok(0);
        }
        let path = self.path_for_faults(file);
        let failure = self.write_failure(&path, Some(file), offset, bytes.len());
        let count = failure.map_or(bytes.len(), |failure| failure.admitted);
        self.fingerprint.word(file.0);
        self.write_file(file, &path, offset, &bytes[..count]);
        match failure {
            Some(failure) if failure.kind != NoSpace || count == 0 => Err(failure.kind),
            _ => Ok(count),
        }
    }

    pub(crate) fn set_len(&mut self, file: InodeId, len: u64) -> CallResult {
        self.fingerprint.word(file.0);
        self.truncate(file, &self.path_for_faults(file), len)
    }

    pub(crate) fn allocate_open(&mut self, file: InodeId, range: Range<u64>) -> CallResult {
        self.fingerprint.word(file.0);
        self.allocate(file, &self.path_for_faults(file), range, false)
    }

    /// Whether `directory` is the one at `prefix`, or lies below it.
    pub(crate) fn is_under(&self, directory: InodeId, prefix: &str) -> bool {
        self.cache.names.path_of(directory).is_some_and(|path| path.starts_with(prefix))
    }

    /// The current path of an open file. It is empty if the file has no name, or if no fault needs
    /// it: the search takes time.
    pub(super) fn path_for_faults(&self, file: InodeId) -> String {
        let path = self.fault_state.as_ref().and_then(|_| self.cache.names.path_of(file));
        path.unwrap_or_default().to_owned()
    }

    /// Drops one handle. The last handle of a removed file frees its space.
    pub(crate) fn close(&mut self, inode: InodeId) {
        let open = self.open.get_mut(&inode).expect("the inode is open");
        open.handles -= 1;
        if open.handles > 0 {
            return;
        }
        if self.open.remove(&inode).is_some_and(|open| open.is_unlinked) {
            self.free(inode);
        }
    }

    pub(super) fn close_all(&mut self) {
        for (inode, open) in std::mem::take(&mut self.open) {
            if open.is_unlinked {
                self.free(inode);
            }
        }
    }

    /// Drops an inode that has neither a name nor a handle.
    fn free(&mut self, inode: InodeId) {
        self.cache.drop_inode(inode);
        // Until the removal is durable, a power failure can bring the file back.
        if !self.journal.live().any(|operation| operation.unlinked() == Some(inode)) {
            self.durable.drop_inode(inode);
            self.journal.forget_data(inode);
        }
    }
}
