//! The split of a large tablet. Its server commits it without the master (section 5.2).
//!
//! 1. A compaction that writes too many keys chooses the middle one (`compaction.rs`).
//! 2. One compare-and-set in METADATA replaces the tablet's row by the rows of its two halves.
//! 3. The server divides the tablet in memory, serves both halves, and tells the master.
//!
//! If the server dies before step 2 commits, the old row stands and the tablet is recovered whole.
//! If it dies later, the halves are recovered separately. Both rows have the old SSTables, server
//! and redo point, so each half replays its own keys from the same log.

use std::rc::Rc;

use seedbed_common::planted;

use super::TabletState;
use crate::bigtable::cell::Cells;
use crate::bigtable::invariants::TabletEvent;
use crate::bigtable::key::TableKey;
use crate::bigtable::metadata::TabletRow;
use crate::bigtable::{Bigtable, BigtableCtx, Bug};

/// The rows of the two tablets that replace one.
struct Halves {
    lower: TabletRow,
    /// It has the old tablet's last key, so it takes the place of the old row in METADATA.
    upper: TabletRow,
}

impl Bigtable {
    /// The last key of the lower half, if a compaction with these cells makes the tablet split.
    pub(super) fn choose_split_key(&self, row: &TabletRow, cells: &Cells) -> Option<TableKey> {
        // Section 5.1: the root tablet never splits, so the hierarchy has at most three levels.
        if row.is_root() || cells.len() <= self.params.split_keys as usize {
            return None;
        }
        // Section 2: all columns of a row stay in one tablet, so that a mutation of it is atomic.
        let middle = cells.keys().nth((cells.len() - 1) / 2)?;
        let split_key = middle.end_of_row();
        (split_key < row.end).then_some(split_key)
    }

    /// Section 5.2: the server commits the split by recording both halves in METADATA.
    pub(super) fn split(&mut self, ctx: &mut BigtableCtx<'_>, end: &TableKey, split_key: TableKey) {
        let tablet = self.busy_tablet(end);
        assert!(!tablet.is_busy, "a split must not overlap the tablet's other procedures");
        tablet.is_busy = true;
        let old = tablet.row.clone();

        // Section 6: SSTables are immutable, so both halves can share them. A split copies no data.
        let mut common = TabletRow { version: old.version + 1, ..TabletRow::clone(&old) };
        for file in &mut common.sstables {
            file.is_shared = true;
        }
        let halves = Halves {
            lower: TabletRow { end: split_key.clone(), ..common.clone() },
            upper: TabletRow { start: split_key, ..common },
        };

        planted!(self, SplitInTwoSteps => self.write_upper_half_first(ctx, &old, &halves.upper));
        // A METADATA tablet ends at the key of one of its rows, so no such boundary lies inside the
        // old tablet. Both rows therefore belong to the same METADATA tablet, and one mutation
        // writes them atomically. A crash can never leave keys without a tablet.
        let rows = vec![halves.lower.clone(), halves.upper.clone()];
        self.replace_row(ctx, &old, rows, |node, ctx, is_committed| {
            node.finish_split(ctx, halves, is_committed);
        });
    }

    /// Divides the tablet in memory. Until now it has served all its keys as one tablet.
    fn finish_split(&mut self, ctx: &mut BigtableCtx<'_>, halves: Halves, is_committed: bool) {
        let Halves { lower, upper } = halves;
        if !is_committed {
            return self.abandon_tablet(ctx, &upper.end);
        }
        ctx.reached("split");
        ctx.note(|| format!("has split the {} after {}", upper.end.tablet_name(), lower.end));

        let whole = self.busy_tablet(&upper.end).clone();
        for row in [lower, upper].map(Rc::new) {
            let mut half = whole.clone();
            half.memtable.retain(|key, _| row.contains(key));
            half.metadata_cells.retain(|key, _| row.contains(key));
            half.row = row.clone();
            half.is_busy = false;
            // This cancels a move of the whole tablet. The master chooses again which one to move.
            half.state = TabletState::Serving;
            self.running_server().tablets.insert(row.end.clone(), half);
            self.events.push(TabletEvent::RowCommitted(row));
        }

        // Section 5.2: the master is told afterwards. If it misses this report and the server dies,
        // it assigns the old tablet. The compare-and-set of that load fails on the old version, and
        // the master then reads both halves from METADATA (`on_load_failed`).
        self.report_to_master(ctx);
    }
}
