//! The text that tells a user which operations a power failure has lost.

use super::contents::Contents;
use super::crash::{self, Fate};
use super::inode::InodeId;
use super::journal::{Change, Operation};
use super::names::EntryName;
use crate::util::vec_map::VecMap;

/// The text names this many different losses. It never omits the first lost rename.
const LOSSES_MAX: usize = 24;

impl Contents {
    /// Names the lost operations, as in `write to a.tmp, rename of a.tmp to a`. Call it before the
    /// survivors reach the durable tree.
    pub(super) fn describe_losses(&self, operations: &[&Operation], fates: &[Fate]) -> String {
        // The path that each file had at the time of the operation, unless it is the durable one.
        let mut new_paths: VecMap<InodeId, String> = VecMap::new();
        let mut losses: Vec<String> = Vec::new();
        let is_lost_rename = |(operation, fate): (&&Operation, &Fate)| {
            matches!(operation.change, Change::Rename(_)) && *fate != crash::KEPT
        };
        let first_rename = operations.iter().zip(fates).find(|pair| is_lost_rename(*pair));
        let first_rename = first_rename.map(|(operation, _)| operation.number);
        let mut is_abridged = false;
        for (Operation { number, file, change, .. }, &fate) in operations.iter().copied().zip(fates)
        {
            let durable_path = || self.durable.names.path_of(*file).map(str::to_owned);
            let path = new_paths.get(file).cloned().or_else(durable_path);
            let path = path.unwrap_or_else(|| "a removed file".to_owned());
            if let Some(entry) = change.entries().last() {
                new_paths.insert(*file, self.last_known_path(entry));
            }
            if fate == crash::KEPT {
                continue;
            }
            let loss = match change {
                Change::Write { .. } if fate == crash::LOST => format!("write to {path}"),
                Change::Write { .. } => format!("part of a write to {path}"),
                Change::Truncate { .. } | Change::Allocate { .. } => format!("resize of {path}"),
                Change::Create(_) => format!("creation of {}", new_paths[file]),
                Change::Link(_) => format!("link {}", new_paths[file]),
                Change::Attributes(_) => format!("attributes of {path}"),
                Change::Zero { .. } => format!("zeroing of a range of {path}"),
                Change::Rename(rename) if rename.exchanged.is_some() => {
                    format!("exchange of {path} and {}", new_paths[file])
                }
                Change::Rename(_) => format!("rename of {path} to {}", new_paths[file]),
                Change::Remove(_) => format!("removal of {path}"),
            };
            if losses.contains(&loss) {
                continue;
            }
            if losses.len() < LOSSES_MAX || Some(*number) == first_rename {
                losses.push(loss);
                continue;
            }
            is_abridged = true;
            if Some(*number) > first_rename {
                break;
            }
        }
        losses.extend(is_abridged.then(|| "…".to_owned()));
        losses.join(", ")
    }

    /// Names the operations that no sync has made durable yet.
    pub(super) fn describe_unsynced(&self) -> String {
        let operations = Vec::from_iter(self.journal.live());
        self.describe_losses(&operations, &vec![crash::LOST; operations.len()])
    }

    fn last_known_path(&self, entry: &EntryName) -> String {
        let cached = self.cache.names.path_of_entry(entry);
        let path = cached.or_else(|| self.durable.names.path_of_entry(entry));
        path.unwrap_or_else(|| entry.name.to_string())
    }
}
