//! The calls with which a runtime walks the tree itself, one name at a time.

use std::ops::Range;

use super::contents::{CallResult, Contents};
use super::error::DiskErrorKind::{AlreadyExists, NotFound};
use super::fingerprint::OperationTag;
use super::inode::InodeId;
use super::journal::Change;
use super::names::EntryName;

impl Contents {
    /// Applies the rules of [`super::pages`] to all later operations.
    pub(crate) fn use_pages(&mut self) {
        self.journal.is_paged = true;
    }

    pub(crate) fn lookup(&self, directory: InodeId, name: &str) -> Option<InodeId> {
        self.cache.names.lookup(directory, name)
    }

    pub(crate) fn entries(&self, directory: InodeId) -> impl Iterator<Item = (&str, InodeId)> {
        self.cache.names.entries(directory)
    }

    pub(crate) fn path_of(&self, inode: InodeId) -> Option<&str> {
        self.cache.names.path_of(inode)
    }

    pub(crate) fn name_count(&self, inode: InodeId) -> u32 {
        self.cache.names.count(inode)
    }

    pub(crate) fn holes(&self, file: InodeId) -> Vec<Range<u64>> {
        self.cache.file(file).map_or_else(Vec::new, |file| file.holes.iter().collect())
    }

    pub(crate) fn used_bytes(&self) -> u64 {
        self.cache.allocated_bytes()
    }

    /// Adds a handle to an inode that still has a name.
    pub(crate) fn add_handle(&mut self, inode: InodeId) {
        self.open.entry(inode).or_default().handles += 1;
    }

    /// Checks that a name is free, and that no fault prevents its use. Also returns its path.
    fn new_entry(&mut self, directory: InodeId, name: &str) -> CallResult<(EntryName, String)> {
        if self.lookup(directory, name).is_some() {
            return Err(AlreadyExists);
        }
        let entry = EntryName { directory, name: name.into() };
        let path = self.cache.names.path_of_entry(&entry).ok_or(NotFound)?;
        self.try_change(&path)?;
        Ok((entry, path))
    }

    pub(crate) fn create_in(
        &mut self,
        directory: InodeId,
        name: &str,
        is_directory: bool,
    ) -> CallResult<InodeId> {
        let (entry, path) = self.new_entry(directory, name)?;
        Ok(if is_directory { self.create_directory(entry) } else { self.create_file(entry, &path) })
    }

    pub(crate) fn link_in(&mut self, directory: InodeId, name: &str, file: InodeId) -> CallResult {
        assert!(!file.is_directory(), "a directory has only one name");
        if self.name_count(file) == 0 {
            return Err(NotFound);
        }
        let (entry, path) = self.new_entry(directory, name)?;
        self.fingerprint.entry(OperationTag::Link).word(file.0).bytes(path.as_bytes());
        self.change(file, Change::Link(entry));
        Ok(())
    }
}
