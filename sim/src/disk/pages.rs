//! The page cache of Linux, for the disks of hosted programs.
//!
//! A protocol's operations survive a power failure independently of each other. On a *paged* disk:
//! - A sector is stored as a whole, so a write needs the earlier writes to its sectors.
//! - The length of a file has its own fate. It can survive without the data below it.

use std::collections::BTreeSet;
use std::ops::Range;

use super::crash::SECTOR_BYTES;
use super::inode::InodeId;
use super::journal::{Change, Operation};
use super::store::Store;
use super::tree::Tree;
use crate::util::vec_map::VecMap;

/// The new length survives for one of this many lost appends.
const APPENDS_PER_KEPT_LENGTH: u64 = 3;

/// The needs of the data changes that were included so far. A change that stays in the journal is
/// applied later, so it must commute with all of those.
#[derive(Debug, Default)]
pub(super) struct PageDependencies {
    sectors: BTreeSet<(InodeId, u64)>,
    /// The lowest length to which each resized file is cut.
    cuts: VecMap<InodeId, u64>,
    /// The ranges of each file that become zeros.
    zeroed: VecMap<InodeId, Vec<Range<u64>>>,
}

impl PageDependencies {
    pub(super) fn needs(&self, operation: &Operation) -> bool {
        let cut = self.cuts.get(&operation.file);
        let Some(bytes) = operation.change.written_range() else { return cut.is_some() };
        let mut zeroed = self.zeroed.get(&operation.file).into_iter().flatten();
        cut.is_some_and(|len| bytes.end > *len)
            || zeroed.any(|range| range.start < bytes.end && bytes.start < range.end)
            || sectors(&bytes).any(|sector| self.sectors.contains(&(operation.file, sector)))
    }

    pub(super) fn add_needs_of(&mut self, operation: &Operation) {
        if let Some(bytes) = operation.change.written_range() {
            return self.sectors.extend(sectors(&bytes).map(|sector| (operation.file, sector)));
        }
        let cut = self.cuts.entry(operation.file).or_insert(u64::MAX);
        if let Change::Truncate { len } = operation.change {
            *cut = len.min(*cut);
        } else if let Change::Zero { start, end, .. } = operation.change {
            self.zeroed.entry(operation.file).or_default().push(start..end);
        }
    }
}

fn sectors(bytes: &Range<u64>) -> Range<u64> {
    bytes.start / SECTOR_BYTES..bytes.end.div_ceil(SECTOR_BYTES)
}

impl Tree {
    /// Decides whether a lost append leaves zeros at the end of its file. Returns true if it does.
    pub(super) fn keep_length_of(
        &mut self,
        lost: &Operation,
        store: &mut Store,
        draw: &mut dyn FnMut(u64) -> u64,
    ) -> bool {
        let Some(bytes) = lost.change.written_range() else { return false };
        let extends = self.file(lost.file).is_some_and(|file| file.len() < bytes.end);
        let is_kept = extends && draw(APPENDS_PER_KEPT_LENGTH) == 0;
        if is_kept {
            self.apply(lost.file, &Change::Truncate { len: bytes.end }, &[], store);
        }
        is_kept
    }
}
