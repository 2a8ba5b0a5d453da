//! Readers for the history files of seedbed and other tools.
//!
//! | format | content | module |
//! |---|---|---|
//! | `json-lines` | seedbed's format, a typed record a line | [`seedbed_checkers::json_lines`] |
//! | `jepsen-edn` | Jepsen's `history.edn`: operation maps | [`jepsen`] |
//! | `jepsen-json` | the same maps in JSON | [`jepsen`] |
//! | `jepsen-log` | the lines of Jepsen's log, and of its `history.txt` | [`log_lines`] |
//! | `cases` | one JSON object with operations and their intervals | [`cases`] |
//! | `plume` | the text format of Plume, PolySI and AWDIT | `sessions` |
//! | `awdit-test` | AWDIT's format `test` | `sessions` |
//! | `dbcop-json`, `dbcop-text`, `dbcop-bincode` | the three formats of dbcop | `sessions` |
//! | `cobra` | Cobra's binary logs, one file per session | `sessions` |
//! | `etcd` | the `operations.json` files of etcd's robustness tests | `etcd` |
//!
//! Porcupine's test histories (`{:process 0, :type :ok, :f :get, :key "0", ...}`) are also
//! operation maps, with a separate key.
//!
//! Reading has three stages:
//! 1. A reader parses the text into records with line numbers.
//! 2. Invocations are matched with completions, which gives an [`untyped::Untyped`] history.
//! 3. [`typed`] converts the calls to the operations of a model.
//!
//! `json-lines` is already typed and skips the first two stages.
//!
//! Errors give the line, the value found and the expected form. They quote nothing from a file that
//! is not clearly a history, because it may contain secrets. No input causes a panic.
//!
//! **Ordering.** [Timestamps](timestamps) order the records, and equal times count as concurrent.
//! In Jepsen's formats the lines give an order too. If the two differ, a [`Source`] has the order
//! of the lines, and that of the timestamps in [`Source::time_order`].

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use seedbed_checkers::history::HistoryError;
use seedbed_checkers::value::Value;
use seedbed_text::{Cause, TextError, decode};
use serde_json::Value as Json;

pub mod cases;
mod detect;
mod drains;
pub mod edn;
mod etcd;
mod folder;
pub mod jepsen;
pub mod log_lines;
mod numbers;
mod order;
mod sessions;
pub mod timestamps;
pub mod typed;
pub mod untyped;

pub use folder::{FolderFile, Locations, is_part_of_history, read_folder};
use numbers::with_plain_integers;
pub use order::Discrepancy;
use order::Readings;
use untyped::Untyped;

/// The file format of a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Format {
    /// Seedbed's format: see [`seedbed_checkers::json_lines`].
    JsonLines,
    /// Operation maps in EDN.
    JepsenEdn,
    /// Operation maps in JSON.
    JepsenJson,
    /// Lines of Jepsen's log.
    JepsenLog,
    /// Operations with intervals in one JSON object.
    Cases,
    /// One read or write per line, with its session and transaction.
    Plume,
    /// One read or write per line, with separators between transactions and sessions.
    AwditTest,
    /// dbcop's sessions in JSON.
    DbcopJson,
    /// dbcop's sessions as text.
    DbcopText,
    /// dbcop's original binary format.
    DbcopBincode,
    /// The binary log of one of Cobra's sessions.
    Cobra,
    /// The operations of a client in etcd's robustness tests.
    Etcd,
}

impl Format {
    /// All formats, the most common first.
    pub const ALL: [Format; 12] = [
        Format::JsonLines,
        Format::JepsenEdn,
        Format::JepsenJson,
        Format::JepsenLog,
        Format::Cases,
        Format::Plume,
        Format::AwditTest,
        Format::DbcopJson,
        Format::DbcopText,
        Format::DbcopBincode,
        Format::Cobra,
        Format::Etcd,
    ];

    /// Its name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Format::JsonLines => "json-lines",
            Format::JepsenEdn => "jepsen-edn",
            Format::JepsenJson => "jepsen-json",
            Format::JepsenLog => "jepsen-log",
            Format::Cases => "cases",
            Format::Plume => "plume",
            Format::AwditTest => "awdit-test",
            Format::DbcopJson => "dbcop-json",
            Format::DbcopText => "dbcop-text",
            Format::DbcopBincode => "dbcop-bincode",
            Format::Cobra => "cobra",
            Format::Etcd => "etcd",
        }
    }

    /// A one-line description.
    pub fn about(self) -> &'static str {
        match self {
            Format::JsonLines => "one record per line, as written by `seedbed run --history`",
            Format::JepsenEdn => {
                "operation maps in EDN, as in Jepsen's history.edn and in porcupine's test data"
            }
            Format::JepsenJson => "Jepsen's operation maps in JSON: one per line, or an array",
            Format::JepsenLog => "lines of Jepsen's log or history.txt: 0 :invoke :read nil",
            Format::Cases => {
                "a JSON object that lists operations with intervals, or an array of these"
            }
            Format::Plume => {
                "the text of Plume, PolySI and AWDIT: r(key,value,session,transaction)"
            }
            Format::AwditTest => {
                "AWDIT's format `test`: r KEY VALUE, with --- and === as separators"
            }
            Format::DbcopJson => "dbcop's JSON: sessions of transactions with `events`",
            Format::DbcopText => "dbcop's .hist files: [x:=1 y==2], with --- between sessions",
            Format::DbcopBincode => "dbcop's history.bincode, as in the benchmarks of PolySI",
            Format::Cobra => "a folder of Cobra's binary logs, one .log file per session",
            Format::Etcd => "a report of etcd's robustness tests, with client-N/operations.json",
        }
    }
}

impl fmt::Display for Format {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.name())
    }
}

impl FromStr for Format {
    type Err = String;

    fn from_str(name: &str) -> Result<Format, String> {
        let found = Format::ALL.into_iter().find(|format| format.name() == name);
        found.ok_or_else(|| {
            format!("unknown format `{name}`: use one of {}", detect::known_formats())
        })
    }
}

/// One history of a file.
#[derive(Clone, Debug, PartialEq)]
pub struct Source {
    /// The name of the history, in files that hold several.
    pub name: Option<String>,
    /// The file format.
    pub format: Format,
    /// The workload, if the file names one.
    pub workload: Option<String>,
    /// The initial value of each key, if the format defines one.
    pub initial: Option<Value>,
    /// Translates the line numbers of operations for people.
    pub locations: Locations,
    /// Notes for the user about assumptions that the reader made.
    pub notes: Vec<String>,
    /// The operations.
    pub content: Content,
    /// The history by its timestamps, if they do not confirm the order of the lines.
    pub time_order: Option<Arc<TimeOrder>>,
}

/// A second reading of a history, in the order of its timestamps.
#[derive(Clone, Debug, PartialEq)]
pub struct TimeOrder {
    /// The first place where the timestamps do not confirm the order of the lines.
    pub discrepancy: Discrepancy,
    /// The history in this order.
    pub source: Source,
}

/// The operations of a history before they are converted to a model's types.
#[derive(Clone, Debug, PartialEq)]
pub enum Content {
    /// Unparsed text in seedbed's format.
    JsonLines(String),
    /// Paired but untyped calls.
    Calls(Untyped),
}

impl Source {
    fn new(format: Format, content: Content) -> Source {
        let (initial, locations, notes) = (None, Locations::Lines, Vec::new());
        let (name, workload, time_order) = (None, None, None);
        Source { name, format, workload, initial, locations, notes, content, time_order }
    }

    fn of_calls(format: Format, mut untyped: Untyped) -> Source {
        let notes = std::mem::take(&mut untyped.notes);
        Source { notes, ..Source::new(format, Content::Calls(untyped)) }
    }

    /// The distinct operation names, in order of first appearance. Transactions are always `txn`.
    pub fn operation_names(&self) -> Vec<String> {
        let mut names: Vec<String> = Vec::new();
        let mut add = |name: &str| {
            if names.iter().all(|known| known != name) {
                names.push(name.to_owned());
            }
        };
        match &self.content {
            Content::Calls(untyped) => {
                for call in &untyped.calls {
                    add(if typed::is_transaction(call) { "txn" } else { &call.f });
                }
            }
            Content::JsonLines(text) => {
                for line in text.lines() {
                    let record: Json = serde_json::from_str(line).unwrap_or_default();
                    match record.get("op") {
                        Some(Json::String(name)) => add(name),
                        Some(Json::Object(members)) => members.keys().for_each(|name| add(name)),
                        Some(Json::Null | Json::Bool(_) | Json::Number(_) | Json::Array(_))
                        | None => {}
                    }
                }
            }
        }
        names
    }
}

/// Reads all histories in the bytes of a file. Detects the format unless `format` is given.
///
/// # Errors
/// If the format is unknown or unsupported, or the file is malformed.
pub fn read_bytes(bytes: &[u8], format: Option<Format>) -> Result<Vec<Source>, HistoryError> {
    let format = match format {
        Some(format) => Some(format),
        None => detect::binary_format(bytes)?,
    };
    match format {
        Some(Format::DbcopBincode) => Ok(vec![sessions::read_dbcop_bincode(bytes)?]),
        Some(Format::Cobra) => {
            let log = FolderFile { name: "the log".to_owned(), bytes: bytes.to_vec() };
            Ok(vec![sessions::read_cobra(&[&log])?])
        }
        _ => match decode(bytes) {
            Ok(text) => read_text(&text, detect::text_format(&text, format)?),
            Err(error) => read_cut_off(&error, format),
        },
    }
}

/// Reads a text that ends in the middle of a character, if its reader skips a last record that is
/// cut off. Any other invalid text is an error.
fn read_cut_off(error: &TextError, format: Option<Format>) -> Result<Vec<Source>, HistoryError> {
    let (valid, rest) = error.text.split_at(error.offset);
    if error.cause == Cause::ZeroByte || rest.chars().nth(1).is_some() {
        return Err(text_error(error));
    }
    match detect::text_format(valid, format) {
        // Nothing else shows that the last value of a log is incomplete.
        Ok(Format::JepsenLog) => read_text(&error.text, Format::JepsenLog),
        Ok(format @ (Format::JsonLines | Format::JepsenEdn | Format::JepsenJson)) => {
            read_text(valid, format)
        }
        Ok(_) | Err(_) => Err(text_error(error)),
    }
}

fn text_error(error: &TextError) -> HistoryError {
    HistoryError::new(format!("column {}: {}", error.column(), error.cause)).on_line(error.line())
}

/// Reads all histories in a text. Detects the format unless `format` is given.
///
/// # Errors
/// If the format is unknown or unsupported, or the text is malformed.
pub fn read(text: &str, format: Option<Format>) -> Result<Vec<Source>, HistoryError> {
    read_bytes(text.as_bytes(), format)
}

/// Reads one value in JSON, as the readers of histories do. Returns `None` if it is not JSON.
pub fn read_value(json: &str) -> Option<Value> {
    let json = serde_json::from_str(&with_plain_integers(json)).ok()?;
    serde_json::from_value(jepsen::flat(json)).ok()
}

fn read_text(text: &str, format: Format) -> Result<Vec<Source>, HistoryError> {
    let json = || with_plain_integers(text);
    let source = match format {
        Format::JsonLines => read_json_lines(&json())?,
        Format::JepsenEdn => read_jepsen(format, jepsen::events_of_edn(text)?)?,
        Format::JepsenJson => read_jepsen(format, jepsen::events_of_json(&json())?)?,
        Format::JepsenLog => read_jepsen_log(text)?,
        Format::Cases => return read_cases(&json()),
        Format::Plume => sessions::read_plume(text)?,
        Format::AwditTest => sessions::read_awdit_test(text)?,
        Format::DbcopJson => sessions::read_dbcop_json(&json())?,
        Format::DbcopText => sessions::read_dbcop_text(text)?,
        Format::DbcopBincode | Format::Cobra => return read_bytes(text.as_bytes(), Some(format)),
        Format::Etcd => etcd::source(etcd::events(text)?)?,
    };
    Ok(vec![source])
}

fn read_json_lines(text: &str) -> Result<Source, HistoryError> {
    let first = text.trim_start().lines().next().unwrap_or_default();
    if first.starts_with('[') || first.trim_end() == "{" {
        let problem = "`json-lines` needs each record on one line, without an array around them";
        return Err(HistoryError::new(problem.to_owned()));
    }
    let is_cut_off = |last: &str| {
        last.starts_with('{')
            && serde_json::from_str::<Json>(last).is_err_and(|error| error.is_eof())
    };
    let (text, notes) = match text.rsplit_once('\n') {
        Some((rest, last)) if is_cut_off(last) => (rest, vec![cut_off_note(text.lines().count())]),
        Some(_) | None => (text, Vec::new()),
    };
    Ok(Source { notes, ..Source::new(Format::JsonLines, Content::JsonLines(text.to_owned())) })
}

fn read_jepsen(format: Format, (events, cut_off): jepsen::Records) -> Result<Source, HistoryError> {
    let source_of = |untyped: Untyped| -> Result<Source, HistoryError> {
        Ok(Source::of_calls(format, untyped.without_versions().split_drains()?))
    };
    let Readings { by_lines, by_times } = Readings::of(events)?;
    let mut source = source_of(by_lines)?;
    source.notes.extend(cut_off.map(cut_off_note));
    if let Some((by_times, discrepancy)) = by_times {
        source.time_order = Some(Arc::new(TimeOrder { discrepancy, source: source_of(by_times)? }));
    }
    Ok(source)
}

fn read_jepsen_log(text: &str) -> Result<Source, HistoryError> {
    let (events, cut_off) = log_lines::events_of(text)?;
    let mut source = read_jepsen(Format::JepsenLog, (events, cut_off))?;
    if let (None, Some(line)) = (cut_off, log_lines::unterminated_line(text)) {
        source.notes.push(format!(
            "line {line} has no final newline; if its value is cut off, delete the line"
        ));
    }
    Ok(source)
}

fn read_cases(text: &str) -> Result<Vec<Source>, HistoryError> {
    let source = |cases::Case { name, workload, history }| Source {
        name,
        workload,
        ..Source::of_calls(Format::Cases, history)
    };
    Ok(cases::cases_of(text)?.into_iter().map(source).collect())
}

fn cut_off_note(line: usize) -> String {
    format!("the last record, on line {line}, is cut off and was ignored")
}

/// The error for an `ok` record whose operation is not the one that was invoked on `line`.
fn contradiction(invoked: &str, line: usize, completed: &str) -> HistoryError {
    HistoryError::new(format!(
        "the completion {completed} contradicts its invocation {invoked} on line {line}; a \
         completion must repeat the arguments, and may only add results"
    ))
}
