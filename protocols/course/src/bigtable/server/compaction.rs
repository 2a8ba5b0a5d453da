//! Compactions (section 5.4), and the move of a tablet, which takes two compactions (section 6).
//!
//! A *compaction* writes the memtable to GFS. Like a Raft snapshot, it makes the log's earlier
//! entries unnecessary for this tablet. It has four steps:
//!
//! 1. Freeze the memtable, and merge it with some of the SSTables.
//! 2. Write the result to GFS as a new SSTable.
//! 3. Commit: replace the tablet's row in METADATA. The new row has the new list of SSTables, the
//!    new redo point, and the name of this server.
//! 4. Switch to the new SSTables, and delete the replaced ones.
//!
//! If the server dies before step 3, the old row and the log still describe the whole tablet.

use std::rc::Rc;

use seedbed_common::planted;
use seedbed_services::files::FileOp;
use seedbed_services::kv::Sessions;

use super::{Tablet, TabletState};
use crate::bigtable::calls::ignore_result;
use crate::bigtable::cell::Cells;
use crate::bigtable::invariants::TabletEvent;
use crate::bigtable::key::TableKey;
use crate::bigtable::metadata::{SsTableFile, TabletRow};
use crate::bigtable::sstable::{MergedRead, OpenSsTable, WrittenSsTable};
use crate::bigtable::{Bigtable, BigtableCtx, Bug};

/// A compaction in progress.
struct Compaction {
    /// The tablet's next row. It lists the SSTables that stay, and after step 2 also the new one.
    row: TabletRow,
    /// The tablet's state at the start. It tells whether the compaction is part of a load or move.
    started_in: TabletState,
    /// The number of old SSTables that stay. They are the oldest ones.
    kept: usize,
    /// The other old SSTables, whose cells go into the new one.
    replaced: Vec<SsTableFile>,
    /// The new SSTable, after step 2.
    written: Option<OpenSsTable>,
    /// The key at which the tablet splits afterwards, if it has become too large.
    split_key: Option<TableKey>,
}

impl Tablet {
    /// Chooses the kind of compaction, and returns how many of the oldest SSTables stay.
    fn sstables_to_keep(&self, sstables_max: usize) -> usize {
        // A *minor* compaction writes only the memtable. That frees memory, and shortens the replay
        // after a crash. Loads and moves must be quick, so they never do more.
        let count = self.sstables.len();
        if self.state != TabletState::Serving || count < sstables_max {
            return count;
        }
        // A read may have to look into every SSTable, so their number must stay small. A *merging*
        // compaction replaces all but the oldest one, as long as that one has most of the data.
        let newer_bytes: u64 = self.sstables[1..].iter().map(|sstable| sstable.bytes()).sum();
        if count > 1 && newer_bytes < self.sstables[0].bytes() {
            return 1;
        }
        // A *major* compaction replaces all SSTables.
        0
    }
}

impl Bigtable {
    /// Begins to move a tablet away, at the master's request.
    ///
    /// Section 6: the server compacts the tablet while it still serves it. It then stops serving,
    /// and compacts the few writes that have arrived meanwhile. The next server needs no log.
    pub(crate) fn on_unload(&mut self, ctx: &mut BigtableCtx<'_>, end: &TableKey) {
        if let Some(server) = &mut self.server
            && let Some(tablet) = server.tablets.get_mut(end)
            && tablet.state == TabletState::Serving
        {
            tablet.enter(TabletState::Leaving);
            self.compact_if_due(ctx, end);
        }
    }

    /// Starts a compaction if the memtable is full, or if a move needs one.
    pub(super) fn compact_if_due(&mut self, ctx: &mut BigtableCtx<'_>, end: &TableKey) {
        let changes_max = self.params.memtable;
        let Some(tablet) = self.running_server().tablets.get_mut(end) else { return };
        let is_moving = matches!(tablet.state, TabletState::Leaving | TabletState::Stopped);
        if !tablet.is_busy && (is_moving || tablet.changes >= changes_max) {
            tablet.is_busy = true;
            self.compact(ctx, end);
        }
    }

    /// Step 1: freezes the memtable, and reads the SSTables that the compaction replaces.
    pub(super) fn compact(&mut self, ctx: &mut BigtableCtx<'_>, end: &TableKey) {
        let sstables_max = self.params.sstables as usize;
        let row = self.next_row(end);
        let tablet = self.busy_tablet(end);
        assert!(tablet.is_busy, "a compaction must exclude the tablet's other procedures");
        let mut job = Compaction {
            row,
            started_in: tablet.state,
            kept: tablet.sstables.len(),
            replaced: Vec::new(),
            written: None,
            split_key: None,
        };
        // A load or move of an unchanged tablet writes no file, but must still change the row.
        if tablet.changes == 0 {
            return self.commit_compaction(ctx, job);
        }

        // Section 5.4: the memtable is frozen, and a new one takes the writes from now on. Reads
        // see both, so the tablet goes on serving.
        assert!(tablet.frozen_memtable.is_empty(), "a tablet has one frozen memtable at a time");
        tablet.frozen_memtable = std::mem::take(&mut tablet.memtable);
        tablet.changes = 0;
        let sessions = tablet.sessions.clone();

        job.kept = tablet.sstables_to_keep(sstables_max);
        job.replaced = job.row.sstables.split_off(job.kept);
        let read = MergedRead {
            keys: job.row.all_keys(),
            found: tablet.frozen_memtable.clone(),
            unread: tablet.sstables[job.kept..].to_vec(),
        };
        self.read_merged(ctx, read, move |node, ctx, cells| {
            node.write_compacted(ctx, job, cells, &sessions);
        });
    }

    /// The row that a compaction will commit if it starts now, with the SSTables still unchanged.
    fn next_row(&mut self, end: &TableKey) -> TabletRow {
        let server = self.running_server();
        let id = server.id;
        // Section 5.3: the new SSTable will reflect every mutation so far, so a recovery can start
        // after the last one. A load must replace the old redo point even by a smaller number: the
        // old one counts the entries of the previous server's log.
        let redo_point = server.log.last_sequence();
        planted!(self, OldRedoPoint
            => let redo_point = redo_point.max(self.busy_tablet(end).row.redo_point));

        let tablet = self.busy_tablet(end);
        // The last compaction of a move leaves the tablet unassigned.
        let server = if tablet.state == TabletState::Stopped { None } else { Some(id) };
        TabletRow {
            version: tablet.row.version + 1,
            server,
            redo_point,
            ..TabletRow::clone(&tablet.row)
        }
    }

    /// Step 2: writes the merged cells as one SSTable.
    fn write_compacted(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        mut job: Compaction,
        cells: Option<Cells>,
        sessions: &Sessions,
    ) {
        let Some(mut cells) = cells else { return self.abandon_tablet(ctx, &job.row.end) };
        // Section 5.4: a deletion entry hides the key's value in older SSTables. Only a major
        // compaction, which leaves no older SSTable, may drop it. Otherwise the value would return.
        let is_major = job.kept == 0;
        planted!(self, DeletionsDropped => let is_major = true);
        if is_major {
            for (key, _) in cells.iter().filter(|(_, cell)| cell.is_deletion_entry()) {
                let older = job.kept;
                ctx.note(|| {
                    format!("drops the deletion entry of {key} (older SSTables that stay: {older})")
                });
            }
            cells.retain(|_, cell| !cell.is_deletion_entry());
        }
        job.split_key = self.choose_split_key(&job.row, &cells);
        self.write_sstable(ctx, cells, sessions, |node, ctx, written| {
            node.on_sstable_written(ctx, job, written);
        });
    }

    fn on_sstable_written(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        mut job: Compaction,
        written: WrittenSsTable,
    ) {
        job.row.sstables.push(written.file);
        job.written = Some(written.sstable);
        self.commit_compaction(ctx, job);
    }

    /// Step 3. The compare-and-set fails if another server has loaded the tablet meanwhile.
    fn commit_compaction(&mut self, ctx: &mut BigtableCtx<'_>, job: Compaction) {
        let old = self.busy_tablet(&job.row.end).row.clone();
        assert!(job.row.version > old.version, "each change of a row must raise its version");
        self.replace_row(ctx, &old, vec![job.row.clone()], |node, ctx, is_committed| {
            node.finish_compaction(ctx, job, is_committed);
        });
    }

    /// Step 4: switches to the new SSTables, and continues a load, split or move.
    fn finish_compaction(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        job: Compaction,
        is_committed: bool,
    ) {
        let Compaction { row, started_in, kept, replaced, written, split_key } = job;
        let row = Rc::new(row);
        let end = row.end.clone();
        if !is_committed {
            return self.abandon_tablet(ctx, &end);
        }

        if !replaced.is_empty() {
            ctx.reached(if kept == 0 { "major-compaction" } else { "merged" });
        }
        // The row no longer names the replaced SSTables. The paper's master collects such garbage
        // (section 6). Here the server deletes them, unless the other half of a split may use them.
        for file in replaced.into_iter().filter(|file| !file.is_shared) {
            self.call_gfs(ctx, FileOp::Remove(file.name.into()), ignore_result);
        }

        let tablet = self.busy_tablet(&end);
        let had_server = tablet.row.server.is_some();
        if started_in == TabletState::Loading && had_server {
            ctx.reached("tablet-recovered");
        }
        tablet.sstables.truncate(kept);
        if let Some(sstable) = written {
            tablet.sstables.push(Rc::new(sstable));
        }
        tablet.frozen_memtable = Cells::new();
        tablet.row = row.clone();
        tablet.is_busy = false;
        assert_eq!(tablet.sstables.len(), row.sstables.len(), "each listed SSTable is open");
        self.events.push(TabletEvent::RowCommitted(row));

        match (started_in, split_key) {
            (TabletState::Loading, _) => self.start_serving(ctx, &end),
            (TabletState::Serving, Some(split_key)) => self.split(ctx, &end, split_key),
            (TabletState::Serving, None) => self.compact_if_due(ctx, &end),
            (TabletState::Leaving, _) => self.stop_serving(ctx, &end),
            (TabletState::Stopped, _) => self.finish_move(ctx, &end),
        }
    }

    /// Ends a load: METADATA names this server.
    fn start_serving(&mut self, ctx: &mut BigtableCtx<'_>, end: &TableKey) {
        ctx.note(|| format!("serves the {}", end.tablet_name()));
        self.busy_tablet(end).enter(TabletState::Serving);
        self.report_to_master(ctx);
        self.compact_if_due(ctx, end);
    }

    /// Follows the first compaction of a move, and starts the second. The tablet is unavailable
    /// from now until another server has loaded it.
    fn stop_serving(&mut self, ctx: &mut BigtableCtx<'_>, end: &TableKey) {
        ctx.note(|| format!("stops serving the {}", end.tablet_name()));
        self.busy_tablet(end).enter(TabletState::Stopped);
        self.events.push(TabletEvent::StoppedForMove { end: end.clone() });
        self.compact_if_due(ctx, end);
    }

    /// Follows the second compaction of a move: METADATA names no server.
    fn finish_move(&mut self, ctx: &mut BigtableCtx<'_>, end: &TableKey) {
        ctx.reached("moved");
        self.running_server().tablets.remove(end);
        self.report_to_master(ctx);
    }
}
