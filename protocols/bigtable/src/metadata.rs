//! The rows of METADATA, and the cache of them.
//!
//! All three levels share one key space. A *table key* has the prefix `0:` in the root tablet, `1:`
//! in METADATA, and `2:` in the user's table. The row of a tablet is stored one level up, under the
//! tablet's last key. The tablet of any key is therefore in the first row at or after that key.

use seedbed_common::services::files::INPUT;
use seedbed_common::services::kv::Text;
use seedbed_sim::{OpId, VecMap, VecSet};
use serde::{Deserialize, Serialize};

use super::BigtableParams;

/// A tablet server's host, and a number that this host never reuses.
pub type ServerId = OpId;

/// The Chubby file that has the row of the root tablet.
pub(super) const ROOT_FILE: &str = "root";
/// The prefix of the user's keys.
pub(super) const USER: &str = "2:";
const ROOT_END: &str = "0:\u{10FFFF}";
const METADATA_END: &str = "1:\u{10FFFF}";
pub(super) const USER_END: &str = "2:\u{10FFFF}";

/// The description of a tablet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TabletRow {
    /// The tablet has the keys after `start`, up to and including `end`.
    pub(super) start: Text,
    pub(super) end: Text,
    /// Each change raises it. Both halves of a split continue the count.
    pub(super) version: u64,
    pub(super) server: Option<ServerId>,
    /// The sequence number in the server's log up to which the SSTables are complete.
    pub(super) redo: u64,
    /// Oldest first.
    pub(super) sstables: Vec<SsTableFile>,
}

/// An SSTable in GFS.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SsTableFile {
    pub(super) name: Text,
    /// The offset of the index, or `None` for the file of `blank_data`.
    pub(super) index_at: Option<u64>,
    /// Whether another tablet may use it too.
    pub(super) is_shared: bool,
}

impl TabletRow {
    /// The root tablet before its first load.
    pub(super) fn initial_root() -> TabletRow {
        TabletRow { end: ROOT_END.into(), ..TabletRow::default() }
    }

    /// The rows with which this tablet starts.
    pub(super) fn initial_rows(&self, params: &BigtableParams) -> Vec<TabletRow> {
        if self.version > 0 || !self.is_metadata() {
            return Vec::new();
        }
        let mut ends = VecSet::from([Text::from(METADATA_END)]);
        if !self.is_root() {
            ends = (1..=params.tablets).map(|number| user_key(&format!("k{number}"))).collect();
            let last = ends.iter().next_back().cloned();
            ends.retain(|end| Some(end) != last.as_ref());
            ends.insert(USER_END.into());
        }
        let mut start = self.end.clone();
        let row = |(number, end): (usize, Text)| {
            let name = format!("{INPUT}{number}").into();
            let blank = SsTableFile { name, index_at: None, is_shared: false };
            let sstables = Vec::from_iter((params.blank_data && !self.is_root()).then_some(blank));
            let start = std::mem::replace(&mut start, end.clone());
            TabletRow { start, end, sstables, ..TabletRow::default() }
        };
        ends.into_iter().enumerate().map(row).collect()
    }

    pub(super) fn is_root(&self) -> bool {
        self.end == ROOT_END
    }

    pub(super) fn is_metadata(&self) -> bool {
        !self.end.starts_with(USER)
    }

    pub(super) fn has(&self, key: &Text) -> bool {
        self.start < *key && *key <= self.end
    }

    pub(super) fn overlaps(&self, other: &TabletRow) -> bool {
        self.start < other.end && other.start < self.end
    }
}

pub(super) fn user_key(key: &str) -> Text {
    [USER, key].concat().into()
}

/// The key at which to search for the row of this key's tablet. `None` within the root tablet.
pub(super) fn parent_key(key: &str) -> Option<Text> {
    let (level, rest) = key.split_at(1);
    (level != "0").then(|| [if level == "2" { "1" } else { "0" }, rest].concat().into())
}

/// The first key after the end of a tablet.
pub(super) fn successor(end: &str) -> Text {
    match end {
        "" => "0:".into(),
        ROOT_END => "1:".into(),
        METADATA_END => USER.into(),
        _ => [end, "\0"].concat().into(),
    }
}

/// Rows that do not overlap, by their last key. Any of them may be outdated.
#[derive(Debug, Default, Serialize)]
pub(super) struct Locations(pub(super) VecMap<Text, TabletRow>);

impl Locations {
    pub(super) fn find(&self, key: &Text) -> Option<&TabletRow> {
        self.0.range(key.clone()..).next().map(|(_, row)| row).filter(|row| row.has(key))
    }

    /// Replaces the rows that overlap `row`, unless one of them is newer.
    pub(super) fn learn(&mut self, row: TabletRow) {
        let later = self.0.range(successor(&row.start)..).map(|(_, other)| other);
        let overlapping = later.take_while(|other| other.overlaps(&row));
        let known: Vec<_> = overlapping.map(|other| (other.end.clone(), other.version)).collect();
        if known.iter().all(|(_, version)| *version <= row.version) {
            known.iter().for_each(|(end, _)| _ = self.0.remove(end));
            self.0.insert(row.end.clone(), row);
        }
    }
}
