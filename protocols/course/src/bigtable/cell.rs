//! The contents of memtables, SSTables and commit logs.

use std::rc::Rc;

use seedbed_services::kv::{KvRet, Text};
use seedbed_sim::{OpId, VecMap};
use serde::{Deserialize, Serialize};

use crate::bigtable::key::TableKey;
use crate::bigtable::metadata::TabletRow;

/// Cells, sorted by key.
pub(crate) type Cells = VecMap<TableKey, StoredCell>;

/// The content of one key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum StoredCell {
    /// In the user's table. The empty string is a *deletion entry*.
    Value(Text),
    /// In the root tablet and in METADATA.
    Tablet(Rc<TabletRow>),
    /// In the sorted log of a dead server: the changes of this key, by sequence number.
    Logged(VecMap<u64, Change>),
}

impl StoredCell {
    /// A delete cannot remove a key from an immutable SSTable. It writes a deletion entry, which
    /// hides the key's older cells (section 5.4).
    pub fn is_deletion_entry(&self) -> bool {
        matches!(self, StoredCell::Value(value) if value.is_empty())
    }
}

/// The effect of a mutation on one key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Change {
    /// The new content, or `None` for a client's compare-and-set that was refused.
    pub cell: Option<StoredCell>,
    /// `None` for a change of METADATA.
    pub result: Option<ClientResult>,
}

/// The log keeps the result of each client's mutation. After a recovery, a retry then gets the same
/// result instead of taking effect twice.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ClientResult {
    pub id: OpId,
    pub ret: KvRet,
}

/// A key and its change. A *mutation* is a list of these, which takes effect atomically.
#[derive(Debug, Serialize)]
pub(crate) struct KeyChange {
    pub key: TableKey,
    pub change: Change,
}

impl KeyChange {
    /// Stores a tablet's row one level up. `None` for the root tablet, whose row is in Chubby.
    pub fn storing(row: TabletRow) -> Option<KeyChange> {
        let key = row.end.parent()?;
        let cell = Some(StoredCell::Tablet(Rc::new(row)));
        Some(KeyChange { key, change: Change { cell, result: None } })
    }
}

/// An entry of a commit log. One record in GFS is a list of these.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct LogEntry {
    pub key: TableKey,
    /// The number of the mutation in its server's log. All its entries have the same number.
    pub sequence: u64,
    pub change: Change,
}
