//! A tablet in the memory of its server (section 5.3, figure 5).
//!
//! A *cell* is the content of one key. A write puts it into the first place of this list, and
//! compactions move it down. If several places have a cell for a key, the first has the newest one.
//!
//! 1. the *memtable*, a sorted map in memory
//! 2. the frozen memtable
//! 3. the *SSTables*, immutable files in GFS, from the newest to the oldest

use std::rc::Rc;

use seedbed_services::kv::Sessions;
use serde::Serialize;

use crate::bigtable::cell::{Cells, Change, ClientResult, StoredCell};
use crate::bigtable::key::{KeyRange, TableKey};
use crate::bigtable::metadata::TabletRow;
use crate::bigtable::sstable::OpenSsTable;

/// The stages of a tablet on one server, in their order. Only a *move* reaches the last two: the
/// master asks a live server to give the tablet up, to balance the load.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(crate) enum TabletState {
    /// METADATA does not name this server yet.
    Loading,
    Serving,
    /// Still serving, before or during the first compaction of a move.
    Leaving,
    /// No longer serving, during the second compaction of a move.
    Stopped,
}

#[derive(Clone, Debug, Serialize)]
pub(crate) struct Tablet {
    /// The row that this server has last read from METADATA or written there.
    pub row: Rc<TabletRow>,
    pub state: TabletState,
    /// Whether a load, compaction or split is in progress.
    pub is_busy: bool,
    /// The cells that no SSTable has yet. If the server dies, only its commit log has them.
    pub memtable: Cells,
    /// The previous memtable, while a compaction writes it to GFS.
    pub frozen_memtable: Cells,
    /// The number of changes since the last compaction began.
    pub changes: u32,
    /// The open files of `row.sstables`, oldest first.
    #[serde(skip)]
    pub sstables: Vec<Rc<OpenSsTable>>,
    /// The last mutation of each client and its result, to detect retries. These are client
    /// sessions as in Raft, and are unrelated to the host's Chubby session.
    pub sessions: Sessions,
    /// A copy of all cells, if this is a METADATA tablet. Section 5.1: lookups never read GFS.
    pub metadata_cells: Cells,
    /// The sequence number of this tablet's last mutation in this server's log, if it had one.
    pub last_mutation: Option<u64>,
}

impl Tablet {
    /// A tablet whose load begins.
    pub fn loading(row: Rc<TabletRow>) -> Tablet {
        Tablet {
            row,
            state: TabletState::Loading,
            is_busy: true,
            memtable: Cells::new(),
            frozen_memtable: Cells::new(),
            changes: 0,
            sstables: Vec::new(),
            sessions: Sessions::default(),
            metadata_cells: Cells::new(),
            last_mutation: None,
        }
    }

    pub fn accepts_requests(&self) -> bool {
        matches!(self.state, TabletState::Serving | TabletState::Leaving)
    }

    /// Moves on to the next stage.
    pub fn enter(&mut self, next: TabletState) {
        use TabletState::{Leaving, Loading, Serving, Stopped};
        assert!(
            matches!(
                (self.state, next),
                (Loading, Serving) | (Serving, Leaving) | (Leaving, Stopped)
            ),
            "a tablet passes through its stages in order"
        );
        self.state = next;
    }

    /// Puts a change into the memtable, for a new mutation or during the replay of a log.
    pub fn apply(&mut self, key: &TableKey, change: Change) {
        self.changes += 1;
        if let Some(cell) = change.cell {
            if self.row.is_metadata() {
                self.metadata_cells.insert(key.clone(), cell.clone());
            }
            self.memtable.insert(key.clone(), cell);
        }
        // A replay goes through the keys in order, so a client's older result can come later.
        if let Some(ClientResult { id, ret }) = change.result
            && self.sessions.latest(id.client).is_none_or(|latest| latest < id.number)
        {
            self.sessions.record(id, 0, ret);
        }
    }

    /// Adds the cells of both memtables within a range to `cells`, where they replace older ones.
    pub fn add_cells_in_memory(&self, keys: &KeyRange, cells: &mut Cells) {
        for memtable in [&self.frozen_memtable, &self.memtable] {
            for (key, cell) in memtable.range(&keys.first..=&keys.last) {
                cells.insert(key.clone(), cell.clone());
            }
        }
    }

    /// The rows that this METADATA tablet stores at and after a key.
    pub fn rows_from(&self, key: &TableKey) -> impl Iterator<Item = &Rc<TabletRow>> {
        self.metadata_cells.range(key..).filter_map(|(_, cell)| match cell {
            StoredCell::Tablet(row) => Some(row),
            StoredCell::Value(_) | StoredCell::Logged(_) => None,
        })
    }
}
