//! A row of columns, in which the latest timestamp wins.

use std::collections::BTreeMap;

use seedbed_common::planted;
use seedbed_common::services::kv::{KvOp, Text};
use seedbed_sim::OpId;
use serde::{Deserialize, Serialize};

use super::Bug;

/// A value with its timestamp. The empty string is a tombstone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Cell {
    time_ns: i64,
    value: Text,
}

impl Cell {
    /// In a tie a tombstone wins, and otherwise the greater value. All replicas share this rule.
    fn rank(&self) -> (i64, bool, &Text) {
        (self.time_ns, self.value.is_empty(), &self.value)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Column {
    /// The latest `put` or `delete`.
    base: Option<Cell>,
    /// The appended elements. Invariant: each is newer than `base`.
    elements: BTreeMap<OpId, Cell>,
}

/// The columns of a row, by their full keys.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Columns(BTreeMap<Text, Column>);

/// The row that a key belongs to: the part before its first `/`.
pub(super) fn row_key(key: &str) -> Text {
    key.split('/').next().unwrap_or_default().into()
}

impl Columns {
    /// The columns that an operation writes.
    pub(super) fn written_by(id: OpId, op: &KvOp, time_ns: i64) -> Columns {
        let cell = |value: &Text| Cell { time_ns, value: value.clone() };
        let set = |key: &Text, value| {
            (key.clone(), Column { base: Some(cell(value)), elements: BTreeMap::new() })
        };
        let tombstone = Text::default();
        Columns(match op {
            KvOp::Put(key, value)
            | KvOp::Write(key, value, _)
            | KvOp::CompareAndSet(key, _, value) => BTreeMap::from([set(key, value)]),
            KvOp::Delete(key) => BTreeMap::from([set(key, &tombstone)]),
            KvOp::PutMany(pairs) => pairs.iter().map(|(key, value)| set(key, value)).collect(),
            KvOp::Append(key, more) => {
                let elements = BTreeMap::from([(id, cell(more))]);
                BTreeMap::from([(key.clone(), Column { base: None, elements })])
            }
            _ => BTreeMap::new(),
        })
    }

    pub(super) fn merge(&mut self, other: &Columns, bug: Option<Bug>) {
        let is_later =
            |new: &Cell, old: Option<&Cell>| old.is_none_or(|it| it.time_ns < new.time_ns);
        let wins = |new: &Cell, old: Option<&Cell>| {
            planted!(in bug, TiesKeepOwnValue => return is_later(new, old));
            old.map(Cell::rank) < Some(new.rank())
        };
        for (key, theirs) in &other.0 {
            let Column { base, elements } = self.0.entry(key.clone()).or_default();
            if theirs.base.as_ref().is_some_and(|cell| wins(cell, base.as_ref())) {
                base.clone_from(&theirs.base);
            }
            for (id, cell) in &theirs.elements {
                if wins(cell, elements.get(id)) {
                    elements.insert(*id, cell.clone());
                }
            }
            if let Some(base) = base {
                elements.retain(|_, cell| cell.time_ns > base.time_ns);
            }
        }
    }

    /// Removes the tombstones from before `limit_ns`.
    pub(super) fn purge(&mut self, limit_ns: i64) {
        self.0.retain(|_, column| {
            column.base.take_if(|cell| cell.value.is_empty() && cell.time_ns < limit_ns);
            *column != Column::default()
        });
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn keys(&self) -> impl Iterator<Item = &Text> {
        self.0.keys()
    }

    /// The value of a column, followed by its elements in the order of their timestamps.
    pub(super) fn value(&self, key: &str) -> Text {
        let mut cells: Vec<&Cell> = self.0.get(key).into_iter().flat_map(Column::cells).collect();
        cells.sort_by_key(|cell| cell.time_ns);
        cells.iter().map(|cell| cell.value.as_str()).collect::<String>().into()
    }

    pub(super) fn latest_ns(&self) -> Option<i64> {
        self.0.values().flat_map(Column::cells).map(|cell| cell.time_ns).max()
    }
}

impl Column {
    fn cells(&self) -> impl Iterator<Item = &Cell> {
        self.base.iter().chain(self.elements.values())
    }
}
