//! The rows of METADATA, and a cache of them.
//!
//! A *tablet* is a range of keys that one server serves. *METADATA* is a table with one row for
//! each tablet. It consists of tablets too, so its changes are logged and recovered like any write.
//!
//! A tablet's row is the only durable record of the tablet. It says which keys the tablet has,
//! which server has it, and where its data is in GFS. `key.rs` explains where the row is stored.

use std::rc::Rc;

use seedbed_services::files::INPUT;
use seedbed_services::kv::Text;
use seedbed_sim::{NodeId, OpId, VecMap, VecSet};
use serde::{Deserialize, Serialize};

use crate::bigtable::BigtableParams;
use crate::bigtable::key::{KeyRange, Level, TableKey};

/// The name of a tablet server: its host, and a number that this host never reuses. A host that
/// restarts or loses its Chubby session becomes a new server, with a new lock and a new log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ServerId(pub(crate) OpId);

/// The Chubby directory in which each tablet server holds the lock of a file (section 5.2).
pub(crate) const SERVERS_DIRECTORY: &str = "servers/";

/// The Chubby file that has the row of the root tablet (section 5.1).
pub(crate) const ROOT_FILE: &str = "root";

impl ServerId {
    pub(crate) fn host(self) -> NodeId {
        self.0.client
    }

    /// The server's file in Chubby.
    pub(crate) fn lock_file(self) -> String {
        format!("{SERVERS_DIRECTORY}{}-{}", self.host().index(), self.0.number)
    }

    /// The inverse of [`ServerId::lock_file`].
    pub(crate) fn from_lock_file(name: &str) -> Option<ServerId> {
        let (host, number) = name.strip_prefix(SERVERS_DIRECTORY)?.split_once('-')?;
        let host = NodeId::host(host.parse().ok()?);
        Some(ServerId(OpId { client: host, number: number.parse().ok()? }))
    }

    /// The server's commit log in GFS.
    pub(crate) fn log_file(self) -> String {
        format!("log/{self}")
    }
}

impl std::fmt::Display for ServerId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}", self.0)
    }
}

/// The description of a tablet (sections 5.1 and 5.3). A change creates a new row, so messages and
/// caches can share the old one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TabletRow {
    /// The tablet has the keys after `start`, up to and including `end`.
    pub(crate) start: TableKey,
    /// It identifies the tablet in messages and maps.
    pub(crate) end: TableKey,
    /// Each change of the row raises it, so a compare-and-set needs to compare nothing else. It is
    /// 0 before the first load. Both halves of a split continue the count, so of two overlapping
    /// rows, the one with the higher version is newer.
    pub(crate) version: u64,
    /// The server that has last loaded the tablet. It may be dead. `None` before the first load,
    /// and in the middle of a move.
    pub(crate) server: Option<ServerId>,
    /// The SSTables contain this tablet's mutations up to this sequence number in the log of
    /// `server`. Recovery replays the later ones.
    pub(crate) redo_point: u64,
    /// Oldest first.
    pub(crate) sstables: Vec<SsTableFile>,
}

/// An SSTable in GFS.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SsTableFile {
    pub(crate) name: Text,
    /// The offset of the index, or `None` for a file of the option `blank_data`.
    pub(crate) index_at: Option<u64>,
    /// True after a split, because the other half may use the file too.
    pub(crate) is_shared: bool,
}

impl TabletRow {
    /// The root tablet before its first load.
    pub(crate) fn initial_root() -> TabletRow {
        TabletRow { end: Level::Root.end(), ..TabletRow::default() }
    }

    pub(crate) fn is_root(&self) -> bool {
        self.end.level() == Level::Root
    }

    /// Whether the tablet's cells are rows of other tablets. That includes the root tablet.
    pub(crate) fn is_metadata(&self) -> bool {
        self.end.level() != Level::User
    }

    pub(crate) fn contains(&self, key: &TableKey) -> bool {
        self.start < *key && *key <= self.end
    }

    pub(crate) fn overlaps(&self, other: &TabletRow) -> bool {
        self.start < other.end && other.start < self.end
    }

    pub(crate) fn all_keys(&self) -> KeyRange {
        KeyRange { first: self.start.successor(), last: self.end.clone() }
    }

    /// The rows that the first load of this tablet creates. The root tablet starts with one
    /// METADATA tablet, and that one starts with `params.tablets` tablets of the user.
    pub(crate) fn initial_rows(&self, params: &BigtableParams) -> Vec<TabletRow> {
        if self.version > 0 || !self.is_metadata() {
            return Vec::new();
        }
        if self.is_root() {
            let start = self.end.clone();
            return vec![TabletRow { start, end: Level::Metadata.end(), ..TabletRow::default() }];
        }

        // Each tablet ends at one of the keys `k1`, `k2` and so on. The last one takes the rest.
        let keys = (1..=params.tablets).map(|number| Level::User.key(&format!("k{number}")));
        let mut ends: Vec<_> = keys.collect::<VecSet<_>>().into_iter().collect();
        ends.pop();
        ends.push(Level::User.end());

        let mut rows = Vec::new();
        let mut start = self.end.clone();
        for (number, end) in ends.into_iter().enumerate() {
            let mut row = TabletRow { start, end: end.clone(), ..TabletRow::default() };
            if params.blank_data {
                let name = format!("{INPUT}{number}").into();
                row.sstables.push(SsTableFile { name, index_at: None, is_shared: false });
            }
            rows.push(row);
            start = end;
        }
        rows
    }
}

/// Copies of METADATA rows, by their last key. Any of them may be outdated.
///
/// Invariant: no two rows overlap.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Locations(VecMap<TableKey, Rc<TabletRow>>);

impl Locations {
    /// The rows in the order of their keys.
    pub fn rows(&self) -> impl DoubleEndedIterator<Item = &Rc<TabletRow>> + ExactSizeIterator {
        self.0.values()
    }

    /// The row of the tablet that has this key.
    pub fn find(&self, key: &TableKey) -> Option<&TabletRow> {
        let (_, row) = self.0.range(key..).next()?;
        row.contains(key).then_some(row)
    }

    /// The row of the tablet that ends at this key.
    pub fn ending_at(&self, end: &TableKey) -> Option<&TabletRow> {
        self.0.get(end).map(Rc::as_ref)
    }

    /// Replaces the rows that overlap `row`, unless one of them is newer.
    pub fn learn(&mut self, row: Rc<TabletRow>) {
        // Usually the cache knows a tablet with the same keys, and so no other row overlaps.
        if let Some(known) = self.0.get_mut(&row.end)
            && known.start == row.start
        {
            if known.version <= row.version {
                *known = row;
            }
            return;
        }

        let mut replaced = Vec::new();
        for (end, known) in self.0.range(row.start.successor()..) {
            if !known.overlaps(&row) {
                break;
            }
            if known.version > row.version {
                return;
            }
            replaced.push(end.clone());
        }
        for end in &replaced {
            self.0.remove(end);
        }
        self.0.insert(row.end.clone(), row);
    }

    /// Drops the row of the tablet that has this key.
    pub fn forget_tablet_of(&mut self, key: &TableKey) {
        if let Some(end) = self.find(key).map(|row| row.end.clone()) {
            self.0.remove(&end);
        }
    }

    /// Drops the row of the tablet that ends at this key.
    pub fn remove(&mut self, end: &TableKey) {
        self.0.remove(end);
    }

    pub fn retain(&mut self, keep: impl Fn(&TabletRow) -> bool) {
        self.0.retain(|_, row| keep(row));
    }

    /// The first key that no row covers, or `None` if the rows cover all three levels.
    pub fn first_gap(&self) -> Option<TableKey> {
        let mut covered = &TableKey::default();
        for row in self.rows() {
            if row.start == *covered {
                covered = &row.end;
            }
        }
        let covers_all = covered.level() == Level::User && covered.is_end();
        (!covers_all).then(|| covered.successor())
    }
}
