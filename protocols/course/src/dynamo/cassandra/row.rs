//! A row of columns. In each column, the latest timestamp wins.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use seedbed_common::{planted, words};
use seedbed_services::kv::{KvOp, KvRet, Text};
use seedbed_sim::OpId;
use serde::{Deserialize, Serialize};

use super::Bug;
use crate::dynamo::replica::ClientRequest;

/// A value with its timestamp.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Cell {
    /// The wall clock of the write's coordinator.
    time_ns: i64,
    /// The empty string is a *tombstone*: the cell that a delete writes.
    value: Text,
}

impl Cell {
    fn is_tombstone(&self) -> bool {
        self.value.is_empty()
    }

    /// *Last write wins*: whether this cell replaces the stored one. The loser is dropped, even if
    /// the two writes were concurrent and both were acknowledged.
    fn wins_over(&self, stored: Option<&Cell>, bug: Option<Bug>) -> bool {
        let Some(stored) = stored else { return true };
        if self.time_ns != stored.time_ns {
            return self.time_ns > stored.time_ns;
        }
        planted!(in bug, TiesKeepOwnValue => return false);

        // All replicas must break a tie in the same way, or they never converge. A tombstone wins,
        // and otherwise the greater value.
        if self.is_tombstone() != stored.is_tombstone() {
            return self.is_tombstone();
        }
        self.value > stored.value
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Column {
    /// The latest `put` or `delete`.
    base: Option<Cell>,
    /// One cell for each `append`, so that concurrent appends do not conflict.
    /// Invariant: each is newer than `base`.
    elements: BTreeMap<OpId, Cell>,
}

impl Column {
    fn merge(&mut self, other: &Column, bug: Option<Bug>) {
        let latest_ns = self.cells().chain(other.cells()).map(|cell| cell.time_ns).max();
        if let Some(cell) = &other.base
            && cell.wins_over(self.base.as_ref(), bug)
        {
            self.base = Some(cell.clone());
        }
        for (id, cell) in &other.elements {
            if cell.wins_over(self.elements.get(id), bug) {
                self.elements.insert(*id, cell.clone());
            }
        }

        // A `put` or `delete` also replaces all earlier appends.
        if let Some(base) = &self.base {
            self.elements.retain(|_, cell| cell.time_ns > base.time_ns);
        }
        let kept_ns = self.cells().map(|cell| cell.time_ns).max();
        assert_eq!(kept_ns, latest_ns, "a merge keeps the latest timestamp");
    }

    fn cells(&self) -> impl Iterator<Item = &Cell> {
        self.base.iter().chain(self.elements.values())
    }
}

/// The columns of a row, by their full keys.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Columns(BTreeMap<Text, Column>);

/// The row that a key belongs to: the part before its first `/`.
pub(super) fn row_key(key: &str) -> Text {
    key.split('/').next().unwrap_or_default().into()
}

impl Columns {
    /// The columns that a client's operation writes. They all get the same timestamp.
    pub(super) fn written_by(client: &ClientRequest, time_ns: i64) -> Columns {
        let cell = |value: &Text| Cell { time_ns, value: value.clone() };
        let column = |value: &Text| Column { base: Some(cell(value)), elements: BTreeMap::new() };
        let mut columns = BTreeMap::new();
        match &client.op {
            KvOp::Put(key, value)
            | KvOp::Write(key, value, _)
            | KvOp::CompareAndSet(key, _, value) => {
                columns.insert(key.clone(), column(value));
            }
            KvOp::Delete(key) => {
                columns.insert(key.clone(), column(&Text::default()));
            }
            KvOp::PutMany(pairs) => {
                for (key, value) in pairs {
                    columns.insert(key.clone(), column(value));
                }
            }
            KvOp::Append(key, suffix) => {
                let elements = BTreeMap::from([(client.id, cell(suffix))]);
                columns.insert(key.clone(), Column { base: None, elements });
            }
            _ => {}
        }
        Columns(columns)
    }

    /// Each column is merged on its own. Two writes with equal timestamps can therefore leave a row
    /// that has some columns of each.
    pub(super) fn merge(&mut self, other: &Columns, bug: Option<Bug>) {
        for (key, theirs) in &other.0 {
            self.0.entry(key.clone()).or_default().merge(theirs, bug);
        }
    }

    pub(super) fn purge_tombstones_before(&mut self, limit_ns: i64) {
        for column in self.0.values_mut() {
            let is_expired = |cell: &Cell| cell.is_tombstone() && cell.time_ns < limit_ns;
            if column.base.as_ref().is_some_and(is_expired) {
                column.base = None;
            }
        }
        self.0.retain(|_, column| *column != Column::default());
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn keys(&self) -> impl Iterator<Item = &Text> {
        self.0.keys()
    }

    /// The value of a column, followed by its elements in the order of their timestamps.
    pub(super) fn value(&self, key: &str) -> Text {
        let Some(column) = self.0.get(key) else { return Text::default() };
        let mut cells: Vec<&Cell> = column.cells().collect();
        cells.sort_by_key(|cell| cell.time_ns);
        let value: String = cells.iter().map(|cell| cell.value.as_str()).collect();
        value.into()
    }

    /// The reply to a read-only operation on this row.
    pub(super) fn result_of_read(&self, op: &KvOp) -> KvRet {
        let value = op.read_key().map(|key| self.value(key)).unwrap_or_default();
        match op {
            // Dynamo's `read`. Cassandra always has one sibling, and no context.
            KvOp::Read(_) => KvRet::Siblings(vec![value], Box::default()),
            _ => KvRet::Value(value),
        }
    }

    pub(super) fn latest_timestamp_ns(&self) -> Option<i64> {
        self.0.values().flat_map(Column::cells).map(|cell| cell.time_ns).max()
    }
}

/// For example `"Paris" at 1.5s`.
impl fmt::Display for Cell {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_tombstone() {
            f.write_str("tombstone")?;
        } else {
            write!(f, "{:?}", self.value.as_str())?;
        }
        let sign = if self.time_ns < 0 { "-" } else { "" };
        let time = words::duration(Duration::from_nanos(self.time_ns.unsigned_abs()));
        write!(f, " at {sign}{time}")
    }
}

/// For example `user/city = "Paris" at 1.5s, user/tags += "new " at 2s`.
impl fmt::Display for Columns {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_empty() {
            return f.write_str("no columns");
        }
        let mut cells = Vec::new();
        for (key, column) in &self.0 {
            if let Some(cell) = &column.base {
                cells.push(format!("{key} = {cell}"));
            }
            for cell in column.elements.values() {
                cells.push(format!("{key} += {cell}"));
            }
        }
        f.write_str(&words::list(cells))
    }
}
