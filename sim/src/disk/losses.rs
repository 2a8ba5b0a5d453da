//! The changes to files that a power failure has lost.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::contents::Contents;
use super::crash::{self, Fate};
use super::inode::InodeId;
use super::journal::{Change, Operation};
use super::names::EntryName;
use crate::util::vec_map::VecMap;

/// A list has this many different losses. It never omits the first lost rename.
const LOSSES_MAX: usize = 24;

/// The changes that a power failure has lost, in the order in which they were made.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LostChanges {
    /// The first different changes.
    pub changes: Vec<LostChange>,
    /// Whether further changes were lost.
    pub is_abridged: bool,
    /// Whether a file has kept the length of a lost write, and now has zeros there.
    pub has_zeros: bool,
}

/// A change to one file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LostChange {
    /// What the program did.
    pub kind: LostChangeKind,
    /// The path that the file had afterwards, or that it lost.
    pub path: String,
    /// For a rename or an exchange: the path that the file had before.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
}

/// The kind of a [`LostChange`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LostChangeKind {
    /// A whole write.
    Write,
    /// A write of which the first bytes survive.
    PartOfWrite,
    /// A truncation or an allocation.
    Resize,
    /// The creation of a file or folder.
    Creation,
    /// A further name.
    Link,
    /// A change of the mode, the owner or the like.
    Attributes,
    /// A hole.
    Zeroing,
    /// A swap of two names.
    Exchange,
    /// A rename.
    Rename,
    /// The removal of a name.
    Removal,
}

impl LostChange {
    /// The change without its path, such as `rename of a.tmp`, and the word that precedes the path.
    fn words(&self) -> (String, &'static str) {
        use LostChangeKind as K;
        let (noun, preposition) = match self.kind {
            K::Write => ("write", "to"),
            K::PartOfWrite => ("part of a write", "to"),
            K::Resize => ("resize", "of"),
            K::Creation => ("creation", "of"),
            K::Link => ("link", "to"),
            K::Attributes => ("attributes", "of"),
            K::Zeroing => ("zeroing of a range", "of"),
            K::Exchange => ("exchange", "and"),
            K::Rename => ("rename", "to"),
            K::Removal => ("removal", "of"),
        };
        match &self.from {
            Some(from) => (format!("{noun} of {from}"), preposition),
            None => (noun.to_owned(), preposition),
        }
    }

    /// The change without its path, for a list that is grouped by files.
    #[must_use]
    pub fn action(&self) -> String {
        self.words().0
    }
}

/// Such as `write to log`.
impl fmt::Display for LostChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (action, preposition) = self.words();
        write!(f, "{action} {preposition} {}", self.path)
    }
}

impl LostChanges {
    /// Adds the losses of another disk.
    pub(crate) fn extend(&mut self, other: LostChanges) {
        self.changes.extend(other.changes);
        self.is_abridged |= other.is_abridged;
        self.has_zeros |= other.has_zeros;
    }
}

/// Such as `write to a.tmp, rename of a.tmp to a`.
impl fmt::Display for LostChanges {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut parts = Vec::from_iter(self.changes.iter().map(LostChange::to_string));
        parts.extend(self.is_abridged.then(|| "…".to_owned()));
        let remark = if self.has_zeros { "; a new length survives with zeros" } else { "" };
        write!(f, "{}{remark}", parts.join(", "))
    }
}

impl Contents {
    /// Lists the lost operations. Call it before the survivors reach the durable tree.
    pub(super) fn list_losses(&self, operations: &[&Operation], fates: &[Fate]) -> LostChanges {
        use LostChangeKind as K;
        // The path that each file had at the time of the operation, unless it is the durable one.
        let mut new_paths: VecMap<InodeId, String> = VecMap::new();
        let mut lost = LostChanges::default();
        let is_lost_rename = |(operation, fate): (&&Operation, &Fate)| {
            matches!(operation.change, Change::Rename(_)) && *fate != crash::KEPT
        };
        let first_rename = operations.iter().zip(fates).find(|pair| is_lost_rename(*pair));
        let first_rename = first_rename.map(|(operation, _)| operation.number);
        for (Operation { number, file, change, .. }, &fate) in operations.iter().copied().zip(fates)
        {
            let durable_path = || self.durable.names.path_of(*file).map(str::to_owned);
            let old_path = new_paths.get(file).cloned().or_else(durable_path);
            let old_path = old_path.unwrap_or_else(|| "a removed file".to_owned());
            if let Some(entry) = change.entries().last() {
                new_paths.insert(*file, self.last_known_path(entry));
            }
            if fate == crash::KEPT {
                continue;
            }
            let kind = match change {
                Change::Write { .. } if fate == crash::LOST => K::Write,
                Change::Write { .. } => K::PartOfWrite,
                Change::Truncate { .. } | Change::Allocate { .. } => K::Resize,
                Change::Create(_) => K::Creation,
                Change::Link(_) => K::Link,
                Change::Attributes(_) => K::Attributes,
                Change::Zero { .. } => K::Zeroing,
                Change::Rename(rename) if rename.exchanged.is_some() => K::Exchange,
                Change::Rename(_) => K::Rename,
                Change::Remove(_) => K::Removal,
            };
            let (path, from) = match kind {
                K::Creation | K::Link => (new_paths[file].clone(), None),
                K::Exchange | K::Rename => (new_paths[file].clone(), Some(old_path)),
                _ => (old_path, None),
            };
            let loss = LostChange { kind, path, from };
            if lost.changes.contains(&loss) {
                continue;
            }
            if lost.changes.len() < LOSSES_MAX || Some(*number) == first_rename {
                lost.changes.push(loss);
                continue;
            }
            lost.is_abridged = true;
            if Some(*number) > first_rename {
                break;
            }
        }
        lost
    }

    /// Names the operations that no sync has made durable yet.
    pub(super) fn describe_unsynced(&self) -> String {
        let operations = Vec::from_iter(self.journal.live());
        self.list_losses(&operations, &vec![crash::LOST; operations.len()]).to_string()
    }

    fn last_known_path(&self, entry: &EntryName) -> String {
        let cached = self.cache.names.path_of_entry(entry);
        let path = cached.or_else(|| self.durable.names.path_of_entry(entry));
        path.unwrap_or_else(|| entry.name.to_string())
    }
}
