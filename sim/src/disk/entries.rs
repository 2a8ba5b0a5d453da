//! The calls with which a runtime walks the tree itself, one name at a time.

use std::ops::Range;

use super::contents::{CallResult, Contents, OpenInode};
use super::error::DiskErrorKind::{AlreadyExists, NotFound};
use super::fingerprint::OperationTag;
use super::inode::InodeId;
use super::journal::{Change, Rename};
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

    pub(crate) fn allocated_ranges(&self, file: InodeId, within: Range<u64>) -> Vec<Range<u64>> {
        let Some(file) = self.cache.file(file) else { return Vec::new() };
        file.holes.data_in(within.start..within.end.min(file.space_end()))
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
        let (entry, path) = self.new_entry(directory, name)?;
        self.fingerprint.entry(OperationTag::Link).word(file.0).bytes(path.as_bytes());
        self.change(file, Change::Link(entry));
        if let Some(open) = self.open.get_mut(&file) {
            open.is_unlinked = false;
        }
        Ok(())
    }

    /// Creates a file with one handle and no name. It needs no operation in the journal, because no
    /// crash leaves such a file.
    pub(crate) fn create_unnamed(&mut self, directory: InodeId) -> CallResult<InodeId> {
        self.try_change(&self.path_for_faults(directory))?;
        let file = self.next_file();
        self.fingerprint.entry(OperationTag::Create).word(file.0);
        self.cache.file_mut(file, &mut self.store);
        self.open.insert(file, OpenInode { handles: 1, is_unlinked: true });
        Ok(file)
    }

    pub(crate) fn exchange(&mut self, names: [(InodeId, &str); 2]) -> CallResult {
        let mut entries = names.map(|(directory, name)| EntryName { directory, name: name.into() });
        let inode_at = |entry: &EntryName| self.lookup(entry.directory, &entry.name);
        // This keeps the invariant of `Rename::exchanged`.
        if inode_at(&entries[1]).is_some_and(InodeId::is_directory) {
            entries.reverse();
        }
        let [from, to] = entries;
        let (inode, other) = inode_at(&from).zip(inode_at(&to)).ok_or(NotFound)?;
        self.try_change(&self.path_for_faults(inode))?;
        self.fingerprint.entry(OperationTag::Exchange).word(inode.0).word(other.0);
        let rename = Rename { from, to, replaced: None, exchanged: Some(other) };
        self.change(inode, Change::Rename(Box::new(rename)));
        Ok(())
    }

    pub(crate) fn reserve(&mut self, file: InodeId, range: Range<u64>) -> CallResult {
        self.fingerprint.word(file.0).word(range.start);
        self.allocate(file, &self.path_for_faults(file), range, true)
    }

    pub(crate) fn zero(
        &mut self,
        file: InodeId,
        range: Range<u64>,
        frees_space: bool,
    ) -> CallResult {
        let Range { start, end } = range;
        self.try_change(&self.path_for_faults(file))?;
        self.fingerprint.entry(OperationTag::Zero).word(file.0).word(start).word(end);
        self.change(file, Change::Zero { start, end, frees_space });
        if let Some(fault_state) = &mut self.fault_state {
            fault_state.overwritten(file, range);
        }
        Ok(())
    }
}
