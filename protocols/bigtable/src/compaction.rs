//! The procedures that change a tablet's row: load, compaction, split and unload. A tablet runs one
//! of them at a time, and each ends with a compare-and-set in METADATA.

use std::rc::Rc;

use seedbed_common::planted;
use seedbed_common::services::files::FileOp;
use seedbed_common::services::kv::{Sessions, Text};

use super::metadata::{ServerId, SsTableFile, TabletRow, successor};
use super::node::TabletEvent;
use super::server::{Tablet, TabletState, entry_of};
use super::storage::{Cells, OpenTable, RangeRead, StoredCell};
use super::{Bigtable, BigtableCtx, BigtableMessage, Bug};

/// A compaction in progress.
struct Compaction {
    /// The tablet's next row, without the new SSTable.
    row: TabletRow,
    /// The tablet's state at the start.
    state: TabletState,
    /// The number of old SSTables that stay.
    kept: usize,
    /// The key at which to split afterwards.
    middle: Option<Text>,
}

fn whole(row: &TabletRow, tables: Vec<Rc<OpenTable>>, found: Cells) -> RangeRead {
    RangeRead { tables, keys: (successor(&row.start), row.end.clone()), found }
}

impl Bigtable {
    /// The tablet of a running procedure. It exists, because all procedures end with their server.
    fn busy_tablet(&mut self, end: &Text) -> &mut Tablet {
        let tablet = self.server.as_mut().and_then(|server| server.tablets.get_mut(end));
        tablet.expect("only its own procedure removes a busy tablet")
    }

    /// Drops a tablet whose row has turned out to be outdated.
    fn abandon(&mut self, ctx: &mut BigtableCtx<'_>, end: &Text) {
        let Some(server) = &mut self.server else { return };
        server.tablets.remove(end);
        if let Some(master) = server.master {
            ctx.send(master, BigtableMessage::LoadFailed(end.clone()));
        }
    }

    /// Opens the tablet's SSTables and the sorted log of its previous server.
    pub(super) fn load(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        id: ServerId,
        row: TabletRow,
        log: Option<SsTableFile>,
    ) {
        let Some(server) = self.server.as_mut().filter(|server| server.id == id) else { return };
        if server.tablets.values().any(|tablet| tablet.row.overlaps(&row)) {
            return self.report(ctx, None);
        }
        let files = row.sstables.iter().cloned().chain(log).collect();
        let mut tablet = Tablet::default();
        (tablet.row, tablet.is_busy) = (row.clone(), true);
        server.tablets.insert(row.end.clone(), tablet);
        self.open_tables(
            ctx,
            files,
            Vec::new(),
            Box::new(move |node, ctx, opened| {
                let Some(mut opened) = opened else { return node.abandon(ctx, &row.end) };
                let log = opened.split_off(row.sstables.len()).into_iter().map(|it| it.0).collect();
                let tablet = node.busy_tablet(&row.end);
                for (table, sessions) in opened {
                    tablet.tables.push(table);
                    tablet.sessions = sessions;
                }
                let resident = if row.is_metadata() { tablet.tables.clone() } else { Vec::new() };
                let read = whole(&row, resident, Cells::new());
                node.read_range(
                    ctx,
                    read,
                    Box::new(move |node, ctx, cells| {
                        let Some(cells) = cells else { return node.abandon(ctx, &row.end) };
                        node.busy_tablet(&row.end).resident = cells;
                        node.replay(ctx, row, log);
                    }),
                );
            }),
        );
    }

    /// Rebuilds the memtable, and writes it out so that the old log is no longer needed.
    fn replay(&mut self, ctx: &mut BigtableCtx<'_>, row: TabletRow, log: Vec<Rc<OpenTable>>) {
        planted!(self, MetadataNotReplayed if row.is_metadata() => let log = Vec::new());
        self.read_range(
            ctx,
            whole(&row, log, Cells::new()),
            Box::new(move |node, ctx, cells| {
                let initial = row.initial_rows(&node.params).into_iter().filter_map(entry_of);
                let tablet = node.busy_tablet(&row.end);
                initial.for_each(|(key, entry)| tablet.apply(&key, entry));
                for (key, cell) in cells.expect("sorted logs are never deleted") {
                    let StoredCell::Logged(entries) = cell else { continue };
                    let missing = entries.into_iter().filter(|(sequence, _)| *sequence > row.redo);
                    missing.for_each(|(_, entry)| tablet.apply(&key, entry));
                }
                node.compact(ctx, &row.end);
            }),
        );
    }

    /// Begins to move a tablet: compact, stop serving, and compact again (section 6).
    pub(super) fn unload(&mut self, ctx: &mut BigtableCtx<'_>, end: &Text) {
        let tablet = self.server.as_mut().and_then(|server| server.tablets.get_mut(end));
        if let Some(tablet) = tablet.filter(|tablet| tablet.state == TabletState::Serving) {
            tablet.state = TabletState::Leaving;
            self.maintain(ctx, end);
        }
    }

    /// Starts a compaction if one is due.
    pub(super) fn maintain(&mut self, ctx: &mut BigtableCtx<'_>, end: &Text) {
        let tablet = self.server.as_ref().and_then(|server| server.tablets.get(end));
        let is_due =
            |it: &Tablet| it.state != TabletState::Serving || it.changes >= self.params.memtable;
        if tablet.is_some_and(|tablet| !tablet.is_busy && is_due(tablet)) {
            self.compact(ctx, end);
        }
    }

    fn compact(&mut self, ctx: &mut BigtableCtx<'_>, end: &Text) {
        let (params, Some(server)) = (self.params.clone(), &self.server) else { return };
        let (id, redo) = (server.id, server.sequence);
        let tablet = self.busy_tablet(end);
        planted!(in params.bug, OldRedoPoint => let redo = redo.max(tablet.row.redo));
        let (state, count) = (tablet.state, tablet.tables.len());
        let server = (state != TabletState::Stopped).then_some(id);
        let row = TabletRow { version: tablet.row.version + 1, server, redo, ..tablet.row.clone() };
        let mut job = Compaction { row, state, kept: count, middle: None };
        tablet.is_busy = true;
        if std::mem::take(&mut tablet.changes) == 0 {
            return self.commit(ctx, job, None);
        }
        // Loads and moves must be quick, so they never merge.
        if state == TabletState::Serving && count >= params.sstables as usize {
            let newer: u64 = tablet.tables[1..].iter().map(|table| table.bytes()).sum();
            job.kept = usize::from(count > 1 && newer < tablet.tables[0].bytes());
        }
        tablet.frozen = std::mem::take(&mut tablet.memtable);
        let read = whole(&job.row, tablet.tables[job.kept..].to_vec(), tablet.frozen.clone());
        let sessions = tablet.sessions.clone();
        self.read_range(
            ctx,
            read,
            Box::new(move |node, ctx, cells| match cells {
                Some(cells) => node.write_compacted(ctx, job, cells, &sessions),
                None => node.abandon(ctx, &job.row.end),
            }),
        );
    }

    fn write_compacted(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        mut job: Compaction,
        mut cells: Cells,
        sessions: &Sessions,
    ) {
        let is_major = job.kept == 0;
        planted!(self, DeletionsDropped => let is_major = true);
        cells.retain(|_, cell| !is_major || *cell != StoredCell::Value(Text::default()));
        if cells.len() > self.params.split_keys as usize && !job.row.is_root() {
            let middle = cells.keys().nth((cells.len() - 1) / 2).cloned();
            // A user's row stays in one tablet. METADATA must split exactly at one of its keys.
            let row_end = |key: Text| match key.split_once('/') {
                Some((row, _)) if !job.row.is_metadata() => format!("{row}/{}", char::MAX).into(),
                _ => key,
            };
            job.middle = middle.map(row_end).filter(|middle| *middle < job.row.end);
        }
        self.write_table(ctx, (cells, sessions), |node, ctx, file, table| {
            node.commit(ctx, job, Some((file, table)));
        });
    }

    fn commit(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        Compaction { mut row, state, kept, middle }: Compaction,
        written: Option<(SsTableFile, OpenTable)>,
    ) {
        let (file, table) = written.unzip();
        let replaced = row.sstables.split_off(kept);
        row.sstables.extend(file);
        let old = self.busy_tablet(&row.end).row.clone();
        self.replace_row(ctx, &old.clone(), vec![row.clone()], move |node, ctx, is_done| {
            if !is_done {
                return node.abandon(ctx, &row.end);
            }
            if !replaced.is_empty() {
                ctx.reached(if kept == 0 { "major-compaction" } else { "merged" });
            }
            for file in replaced.into_iter().filter(|file| !file.is_shared) {
                node.file(ctx, FileOp::Remove(file.name.into()), |_, _, _| {});
            }
            if state == TabletState::Loading && old.server.is_some() {
                ctx.reached("tablet-recovered");
            }
            let tablet = node.busy_tablet(&row.end);
            tablet.tables.truncate(kept);
            tablet.tables.extend(table.map(Rc::new));
            (tablet.row, tablet.frozen, tablet.is_busy) = (row.clone(), Cells::new(), false);
            node.events.push(TabletEvent::Committed(row.clone()));
            node.after_commit(ctx, row.end, state, middle);
        });
    }

    fn after_commit(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        end: Text,
        state: TabletState,
        middle: Option<Text>,
    ) {
        match (state, middle) {
            (TabletState::Serving, Some(middle)) => return self.split(ctx, &end, middle),
            (TabletState::Serving, None) => {}
            (TabletState::Loading, _) => {
                ctx.note(|| format!("serves the tablet that ends at {end:?}"));
                self.busy_tablet(&end).state = TabletState::Serving;
                self.report(ctx, None);
            }
            (TabletState::Leaving, _) => {
                self.busy_tablet(&end).state = TabletState::Stopped;
                self.events.push(TabletEvent::Stopped(end.clone()));
            }
            (TabletState::Stopped, _) => {
                ctx.reached("moved");
                self.server.iter_mut().for_each(|server| _ = server.tablets.remove(&end));
                self.report(ctx, None);
            }
        }
        self.maintain(ctx, &end);
    }

    /// Both rows are in the same METADATA tablet, so one log record commits the split.
    fn split(&mut self, ctx: &mut BigtableCtx<'_>, end: &Text, middle: Text) {
        let tablet = self.busy_tablet(end);
        tablet.is_busy = true;
        let old = tablet.row.clone();
        let mut upper =
            TabletRow { start: middle.clone(), version: old.version + 1, ..old.clone() };
        upper.sstables.iter_mut().for_each(|file| file.is_shared = true);
        let lower = TabletRow { start: old.start.clone(), end: middle, ..upper.clone() };
        let rows = vec![lower.clone(), upper.clone()];
        planted!(self, SplitInTwoSteps => {
            self.replace_row(ctx, &old, vec![upper.clone()], |_, _, _| {});
        });
        self.replace_row(ctx, &old, rows, move |node, ctx, is_done| {
            if !is_done {
                return node.abandon(ctx, &upper.end);
            }
            ctx.reached("split");
            let parent = std::mem::take(node.busy_tablet(&upper.end));
            for row in [lower, upper] {
                let mut half = parent.clone();
                half.memtable.retain(|key, _| row.has(key));
                half.resident.retain(|key, _| row.has(key));
                (half.row, half.is_busy) = (row.clone(), false);
                // The master chooses again which tablet to move.
                half.state = TabletState::Serving;
                node.server
                    .iter_mut()
                    .for_each(|it| _ = it.tablets.insert(row.end.clone(), half.clone()));
                node.events.push(TabletEvent::Committed(row));
            }
            node.report(ctx, None);
        });
    }
}
