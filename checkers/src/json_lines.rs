//! Histories as JSON Lines, one record per line.
//!
//! ```text
//! {"time_ns":1000,"process":"c1","kind":"invoke","op":{"append":7}}
//! {"time_ns":2500,"process":"c1","kind":"ok","op":{"append":7},"ret":{"index":1}}
//! ```
//!
//! | key | value |
//! |---|---|
//! | `time_ns` | an integer: nanoseconds on a clock that all processes share |
//! | `process` | `"c1"`, `"c1.2"` (that client after an `info`) or `"operator"` |
//! | `kind` | `"invoke"`, `"ok"`, `"fail"` or `"info"` |
//! | `op` | the operation, on both records of a pair, in the form of the model |
//! | `ret` | the result: required with `ok` (it may be `null`), forbidden otherwise |
//!
//! An operation is a name (`"read"`), or an object that maps the name to its arguments
//! (`{"write":3}`, `{"compare-and-set":[1,2]}`). Results have the same form (`"done"`,
//! `{"value":3}`). A keyed operation is `{"key":"x","op":{"write":3}}`. `docs/reference/models.md`
//! has an example of every operation of every model.
//!
//! A completion belongs to the outstanding operation of its process. Unknown keys are errors. Blank
//! lines are skipped.

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::value::{RawValue, to_raw_value};

use crate::history::{History, HistoryError, Record};

impl<O: Serialize, R: Serialize> History<O, R> {
    /// The history as JSON Lines; ends with a newline unless empty.
    ///
    /// # Errors
    /// If an operation or a result cannot be serialized, such as a map with non-string keys.
    pub fn to_json_lines(&self) -> Result<String, HistoryError> {
        let mut text = String::new();
        for (index, Record { time_ns, process, kind, op, ret }) in self.records().enumerate() {
            let op = to_raw_value(op);
            let ret = ret.map(to_raw_value).transpose();
            op.and_then(|op| write(&mut text, &Record { time_ns, process, kind, op, ret: ret? }))
                .map_err(|error| HistoryError::new(error.to_string()).on_line(index + 1))?;
        }
        Ok(text)
    }
}

fn write(
    text: &mut String,
    record: &Record<Box<RawValue>, Box<RawValue>>,
) -> Result<(), serde_json::Error> {
    text.push_str(&serde_json::to_string(record)?);
    text.push('\n');
    Ok(())
}

impl<O: DeserializeOwned + PartialEq, R: DeserializeOwned> History<O, R> {
    /// Parses the output of [`History::to_json_lines`].
    ///
    /// # Errors
    /// If a line is not a valid record: see [`History::from_records`].
    pub fn from_json_lines(text: &str) -> Result<History<O, R>, HistoryError> {
        let mut history = History::new();
        for (index, line) in text.lines().enumerate().filter(|(_, line)| !line.trim().is_empty()) {
            let record = read(line).and_then(|Record { time_ns, process, kind, op, ret }| {
                let op = serde_json::from_str(op.get())?;
                let ret = ret.map(|ret| serde_json::from_str(ret.get())).transpose()?;
                Ok(Record { time_ns, process, kind, op, ret })
            });
            let record = record.map_err(|error| HistoryError::new(error.to_string()));
            let pushed = record.and_then(|record| history.push(record));
            pushed.map_err(|error| error.on_line(index + 1))?;
        }
        Ok(history)
    }
}

fn read(line: &str) -> Result<Record<&RawValue, &RawValue>, serde_json::Error> {
    serde_json::from_str(line)
}
