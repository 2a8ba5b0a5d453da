//! The order in which changes of names become durable.
//!
//! A sync and a crash both make only some of the journal's operations durable. Both use
//! [`Dependencies`] to add the earlier operations that those need. The durable tree therefore never
//! has a cycle, and a rename never loses its file or leaves both names.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::inode::InodeId;
use super::journal::{Change, Operation};
use super::names::EntryName;
use super::pages::PageDependencies;

/// The rules that say when a change of a name becomes durable.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum FileSystemKind {
    /// Only the promises that portable code may rely on. A name is durable after a sync of its
    /// directory. Names in different places may become durable in any order.
    #[default]
    Posix,
    /// ext4 with its default options. Names become durable in program order, and a sync of a file
    /// includes its name. A truncation is durable before any later change of a name. A rename that
    /// replaces a file first stores the data of the renamed file (`auto_da_alloc`). See Pillai et
    /// al., OSDI 2014, sections 2 and 4.
    Ext4,
}

/// The needs of the operations that were included so far.
#[derive(Debug, Default)]
pub(super) struct Dependencies {
    kind: FileSystemKind,
    /// Changes of one name are durable in order.
    entries: BTreeSet<EntryName>,
    /// A directory disappears only after its entries.
    removed_directories: BTreeSet<InodeId>,
    /// A move between two directories needs the directories to be where they were at that time.
    needs_directories: bool,
    needs_all_names: bool,
    needs_data_of: BTreeSet<InodeId>,
    pages: PageDependencies,
}

impl Dependencies {
    pub(super) fn new(kind: FileSystemKind) -> Self {
        Dependencies { kind, ..Dependencies::default() }
    }

    /// Whether the operation becomes durable, because it is chosen or a later one needs it. Call
    /// this for each operation, from the last one to the first.
    pub(super) fn include(&mut self, operation: &Operation, is_chosen: bool) -> bool {
        if operation.is_paged && !operation.change.is_of_names() {
            return self.include_paged(operation, is_chosen);
        }
        // ext4 has truncations in the same journal as names. The file's earlier writes must come
        // first, or a later sync would apply them after the truncation.
        if self.needs_all_names && matches!(operation.change, Change::Truncate { .. }) {
            self.needs_data_of.insert(operation.file);
        }
        let is_included = is_chosen || self.needs(operation);
        if is_included && operation.change.is_of_names() {
            self.add_needs_of(operation);
        }
        is_included
    }

    fn include_paged(&mut self, operation: &Operation, is_chosen: bool) -> bool {
        let is_resize = operation.change.written_range().is_none();
        let is_included = is_chosen
            || (is_resize && self.needs_all_names)
            || self.needs(operation)
            || self.pages.needs(operation);
        if is_included {
            self.pages.add_needs_of(operation);
        }
        is_included
    }

    fn needs(&self, operation: &Operation) -> bool {
        if !operation.change.is_of_names() {
            return self.needs_data_of.contains(&operation.file);
        }
        let is_needed = |entry: &EntryName| {
            self.entries.contains(entry) || self.removed_directories.contains(&entry.directory)
        };
        self.needs_all_names
            || (self.needs_directories && operation.file.is_directory())
            || operation.change.entries().any(is_needed)
    }

    fn add_needs_of(&mut self, operation: &Operation) {
        let is_ext4 = self.kind == FileSystemKind::Ext4;
        self.needs_all_names |= is_ext4;
        self.entries.extend(operation.change.entries().cloned());
        if let Some(directory) = operation.unlinked().filter(|inode| inode.is_directory()) {
            self.removed_directories.insert(directory);
        }
        if let Change::Rename(rename) = &operation.change {
            self.needs_directories |= rename.from.directory != rename.to.directory;
            if is_ext4 && rename.replaced.is_some() {
                self.needs_data_of.insert(operation.file);
            }
        }
    }
}
