//! Writes large tables as JSON that is small and compresses well.
//!
//! Each column is `[table, column, differences, texts]`. Numbers are delta-encoded. A text column
//! stores each distinct text once, and refers to it by index. A missing index is -1.
//!
//! Each click in the playground encodes a whole run. So the methods for columns are not generic:
//! they would be compiled in the caller's package, which the development profile does not optimise.

use std::borrow::Cow;

use rustc_hash::FxBuildHasher;
use serde::Serialize;

/// A JSON array of a head and columns. Each `cell` function maps a row number to its value.
#[derive(Debug)]
pub struct ColumnWriter {
    json: Vec<u8>,
    table: &'static str,
    rows: usize,
}

impl ColumnWriter {
    /// Begins the array with `head`.
    #[must_use]
    pub fn new(head: &impl Serialize) -> ColumnWriter {
        let mut writer = ColumnWriter { json: Vec::new(), table: "", rows: 0 };
        writer.append(b'[', head);
        writer
    }

    /// Sets the table of the next columns.
    pub fn table(&mut self, name: &'static str, rows: usize) {
        self.table = name;
        self.rows = rows;
    }

    /// Adds a column of numbers.
    pub fn numbers(&mut self, name: &str, cell: &dyn Fn(usize) -> u64) {
        self.begin_column(name, &mut |row| cell(row) as i64);
        self.json.push(b']');
    }

    /// Adds a column of optional row numbers.
    pub fn indices(&mut self, name: &str, cell: &dyn Fn(usize) -> Option<usize>) {
        self.begin_column(name, &mut |row| cell(row).map_or(-1, |index| index as i64));
        self.json.push(b']');
    }

    /// Adds a column of texts.
    pub fn texts<'a>(&mut self, name: &str, cell: &dyn Fn(usize) -> Cow<'a, str>) {
        #[expect(clippy::disallowed_types, reason = "the texts are ordered by their first row")]
        let mut known = std::collections::HashMap::with_hasher(FxBuildHasher);
        self.begin_column(name, &mut |row| {
            let next = known.len();
            *known.entry(cell(row)).or_insert(next) as i64
        });
        let mut texts = vec![""; known.len()];
        for (text, index) in &known {
            texts[*index] = text;
        }
        self.append(b',', &texts);
        self.json.push(b']');
    }

    /// Ends the array.
    #[must_use]
    pub fn finish(mut self) -> String {
        self.json.push(b']');
        String::from_utf8(self.json).expect("JSON is UTF-8")
    }

    /// Writes a column up to its differences.
    fn begin_column(&mut self, name: &str, cell: &mut dyn FnMut(usize) -> i64) {
        let table = self.table;
        self.json.push(b',');
        self.append(b'[', &table);
        self.append(b',', &name);
        self.json.extend(b",[");
        let mut previous = 0;
        for row in 0..self.rows {
            if row > 0 {
                self.json.push(b',');
            }
            let value = cell(row);
            match value - previous {
                // Most differences have one digit.
                digit @ 0..=9 => self.json.push(b'0' + digit as u8),
                difference => self.write(&difference),
            }
            previous = value;
        }
        self.json.push(b']');
    }

    fn append(&mut self, separator: u8, value: &impl Serialize) {
        self.json.push(separator);
        self.write(value);
    }

    fn write(&mut self, value: &impl Serialize) {
        serde_json::to_writer(&mut self.json, value).expect("numbers and texts are JSON");
    }
}
