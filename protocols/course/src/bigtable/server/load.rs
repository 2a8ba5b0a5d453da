//! The load of a tablet, which includes its recovery after the death of a server (section 5.3).
//!
//! 1. Open the SSTables that the tablet's row lists.
//! 2. For a METADATA tablet, read all its cells into memory.
//! 3. Read the tablet's part of the dead server's log, which `master/recovery.rs` has sorted.
//! 4. Rebuild the memtable from the entries after the redo point.
//! 5. Compact the tablet (`compaction.rs`). That writes this server's name into the tablet's row.
//!    Only then does the server serve the tablet.
//!
//! If this server dies before the row changes, the next server starts from the same row and log.

use std::rc::Rc;

use seedbed_common::planted;

use super::Tablet;
use crate::bigtable::cell::{Cells, KeyChange, StoredCell};
use crate::bigtable::metadata::{ServerId, SsTableFile, TabletRow};
use crate::bigtable::sstable::{MergedRead, OpenSsTable, OpenedFile};
use crate::bigtable::{Bigtable, BigtableCtx, Bug};

/// A load in progress.
struct TabletLoad {
    /// The row that the master has sent.
    row: Rc<TabletRow>,
    /// `None` if the tablet is new, or if its previous server has given it up in good order.
    sorted_log: Option<Rc<OpenSsTable>>,
}

impl Bigtable {
    /// Step 1: the master has assigned a tablet to the server with the name `assignee`.
    pub(crate) fn on_load(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        assignee: ServerId,
        row: Rc<TabletRow>,
        sorted_log: Option<SsTableFile>,
    ) {
        let Some(server) = self.server.as_mut().filter(|server| server.id == assignee) else {
            return;
        };
        // The master repeats the message until a report lists the tablet.
        if server.tablets.values().any(|tablet| tablet.row.overlaps(&row)) {
            return self.report_to_master(ctx);
        }
        server.tablets.insert(row.end.clone(), Tablet::loading(row.clone()));

        // The sorted log has the format of an SSTable, so it is opened as the last file.
        let files = row.sstables.iter().cloned().chain(sorted_log).collect();
        self.open_sstables(ctx, files, |node, ctx, opened| node.on_files_opened(ctx, row, opened));
    }

    /// Step 2: the indexes are in memory. A METADATA tablet also reads its cells.
    fn on_files_opened(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        row: Rc<TabletRow>,
        opened: Option<Vec<OpenedFile>>,
    ) {
        let Some(mut opened) = opened else { return self.abandon_tablet(ctx, &row.end) };
        let sorted_log = opened.split_off(row.sstables.len()).pop().map(|file| file.sstable);
        let tablet = self.busy_tablet(&row.end);
        for file in opened {
            tablet.sstables.push(file.sstable);
            // Each SSTable has the sessions of the whole tablet, so the newest one suffices.
            tablet.sessions = file.sessions;
        }

        let load = TabletLoad { row, sorted_log };
        if !load.row.is_metadata() {
            return self.read_sorted_log(ctx, load);
        }
        let unread = tablet.sstables.clone();
        let read = MergedRead { keys: load.row.all_keys(), found: Cells::new(), unread };
        self.read_merged(ctx, read, |node, ctx, cells| node.on_metadata_read(ctx, load, cells));
    }

    fn on_metadata_read(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        load: TabletLoad,
        cells: Option<Cells>,
    ) {
        let Some(cells) = cells else { return self.abandon_tablet(ctx, &load.row.end) };
        self.busy_tablet(&load.row.end).metadata_cells = cells;
        planted!(self, MetadataNotReplayed => return self.replay(ctx, &load.row, Cells::new()));
        self.read_sorted_log(ctx, load);
    }

    /// Step 3. Section 6: the log is sorted by key, so the entries of this tablet are contiguous.
    /// The server does not read those of the dead server's other tablets.
    fn read_sorted_log(&mut self, ctx: &mut BigtableCtx<'_>, load: TabletLoad) {
        let TabletLoad { row, sorted_log } = load;
        let Some(sorted_log) = sorted_log else { return self.replay(ctx, &row, Cells::new()) };
        let read =
            MergedRead { keys: row.all_keys(), found: Cells::new(), unread: vec![sorted_log] };
        self.read_merged(ctx, read, move |node, ctx, logged| {
            node.replay(ctx, &row, logged.expect("sorted logs are never deleted"));
        });
    }

    /// Step 4: `logged` has all changes of this tablet's keys that the dead server has logged.
    fn replay(&mut self, ctx: &mut BigtableCtx<'_>, row: &TabletRow, logged: Cells) {
        let bug = self.params.bug;
        let initial_rows = row.initial_rows(&self.params);
        let tablet = self.busy_tablet(&row.end);
        // The very first loads create the table.
        for KeyChange { key, change } in initial_rows.into_iter().filter_map(KeyChange::storing) {
            tablet.apply(&key, change);
        }

        if row.server.is_some() {
            ctx.note(|| describe_replay(row, &logged));
        }
        for (key, cell) in logged {
            let StoredCell::Logged(changes) = cell else { continue };
            for (sequence, change) in changes {
                // Section 5.3: the SSTables already reflect the entries up to the redo point.
                let is_new = sequence > row.redo_point;
                planted!(in bug, RedoPointReplayed => let is_new = sequence >= row.redo_point);
                if is_new {
                    tablet.apply(&key, change);
                }
            }
        }

        // Step 5: a row refers to only one log. The replayed changes are not in this server's log,
        // so they must be in an SSTable before the row names this server.
        self.compact(ctx, &row.end);
    }
}

/// Says which entries of a dead server's log a load has found, for the trace.
fn describe_replay(row: &TabletRow, logged: &Cells) -> String {
    let mut entries = Vec::new();
    for (key, cell) in logged.iter() {
        if let StoredCell::Logged(changes) = cell
            && let Some((sequence, _)) = changes.iter().next_back()
        {
            entries.push(format!("{key} up to entry {sequence}"));
        }
    }
    let (tablet, redo_point) = (row.end.tablet_name(), row.redo_point);
    let entries = entries.join(", ");
    format!("replays the log of the {tablet} after entry {redo_point}, from [{entries}]")
}
