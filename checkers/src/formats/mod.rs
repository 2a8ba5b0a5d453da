//! Readers for the history files of seedbed and other tools.
//!
//! | format | content | module |
//! |---|---|---|
//! | `json-lines` | seedbed's format, one typed record per line | [`crate::json_lines`] |
//! | `jepsen-edn` | Jepsen's `history.edn`: operation maps | [`jepsen`] |
//! | `jepsen-json` | the same maps in JSON | [`jepsen`] |
//! | `jepsen-log` | the lines of Jepsen's log, and of its `history.txt` | [`log_lines`] |
//! | `cases` | one JSON object with operations and their intervals | [`cases`] |
//!
//! Porcupine's test histories (`{:process 0, :type :ok, :f :get, :key "0", ...}`) are also
//! operation maps, with a separate key.
//!
//! Reading has three stages:
//! 1. A reader parses the text into records with line numbers.
//! 2. [`untyped::Untyped::pair`] matches invocations with completions.
//! 3. [`typed`] converts the calls to the operations of a model.
//!
//! `json-lines` is already typed and skips the first two stages.
//!
//! Errors give the line, the value found and the expected form. No input causes a panic.
//!
//! **Ordering.** Records are assumed to be in chronological order. Their timestamps are used if
//! they never decrease, and equal times count as concurrent. If timestamps are missing, all equal
//! or decreasing, record order is used instead, as in Jepsen's checkers.

use std::fmt;
use std::str::FromStr;

use serde_json::Value as Json;

use crate::history::HistoryError;

pub mod cases;
mod compound;
pub mod edn;
pub mod jepsen;
pub mod log_lines;
pub mod typed;
pub mod untyped;

use untyped::Untyped;

/// The file format of a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Format {
    /// Seedbed's format: see [`crate::json_lines`].
    JsonLines,
    /// Operation maps in EDN.
    JepsenEdn,
    /// Operation maps in JSON.
    JepsenJson,
    /// Lines of Jepsen's log.
    JepsenLog,
    /// Operations with intervals in one JSON object.
    Cases,
}

impl Format {
    /// All formats, the most common first.
    pub const ALL: [Format; 5] = [
        Format::JsonLines,
        Format::JepsenEdn,
        Format::JepsenJson,
        Format::JepsenLog,
        Format::Cases,
    ];

    /// Its name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Format::JsonLines => "json-lines",
            Format::JepsenEdn => "jepsen-edn",
            Format::JepsenJson => "jepsen-json",
            Format::JepsenLog => "jepsen-log",
            Format::Cases => "cases",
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
        }
    }

    /// Guesses the format from the start of a text. Returns `None` if none matches.
    pub fn detect(text: &str) -> Option<Format> {
        let text = text.trim_start_matches('\u{feff}').trim_start();
        let first = text.chars().next()?;
        // A line of a log may begin with `[main]` or `[12:00]`.
        let is_log =
            text.strip_prefix('[').is_some_and(|rest| rest.starts_with(char::is_alphanumeric));
        let has_records = || text.lines().any(|line| log_lines::record_of(line).is_some());
        match first {
            _ if is_log && has_records() => Some(Format::JepsenLog),
            ';' | '#' | '(' => Some(Format::JepsenEdn),
            '{' | '[' => {
                let inside = text.trim_start_matches(['[', '{']).trim_start();
                let inside = inside.trim_start_matches(['[', '{']).trim_start();
                if inside.starts_with('"') {
                    Some(detect_json(text))
                } else {
                    Some(Format::JepsenEdn)
                }
            }
            // Unrelated log lines may come first.
            _ => has_records().then_some(Format::JepsenLog),
        }
    }
}

/// Distinguishes the three JSON formats by the keys near the start of the text.
fn detect_json(text: &str) -> Format {
    let mut head = text;
    if let Some((end, _)) = text.char_indices().nth(4096) {
        head = &text[..end];
    }
    let has = |key: &str| {
        head.match_indices(key).any(|(at, _)| head[at + key.len()..].trim_start().starts_with(':'))
    };
    if has("\"time_ns\"") && !has("\"type\"") {
        Format::JsonLines
    } else if has("\"txns\"") || has("\"ops\"") {
        Format::Cases
    } else {
        Format::JepsenJson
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
            let names: Vec<&str> = Format::ALL.into_iter().map(Format::name).collect();
            format!("unknown format `{name}`: use one of {}", names.join(", "))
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
    /// Notes for the user about assumptions that the reader made.
    pub notes: Vec<String>,
    /// The operations.
    pub content: Content,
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
    /// The distinct operation names, in order of first appearance. Transactions are always `txn`.
    pub fn operation_names(&self) -> Vec<String> {
        let mut names: Vec<String> = Vec::new();
        let mut add = |name: &str| {
            if names.iter().all(|known| known != name) {
                names.push(name.to_owned());
            }
        };
        match &self.content {
            Content::Calls(untyped) => untyped.calls.iter().for_each(|call| {
                add(if typed::is_transaction(call) { "txn" } else { &call.f });
            }),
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

/// Reads all histories in a text. Detects the format unless `format` is given.
///
/// # Errors
/// If the format cannot be detected or the text is malformed.
pub fn read(text: &str, format: Option<Format>) -> Result<Vec<Source>, HistoryError> {
    let text = text.trim_start_matches('\u{feff}');
    let format = match format.or_else(|| Format::detect(text)) {
        Some(format) => format,
        None if text.trim().is_empty() => Format::JsonLines,
        None => {
            let names: Vec<&str> = Format::ALL.into_iter().map(Format::name).collect();
            let first = text.trim_start().lines().next().unwrap_or_default();
            let first: String = first.chars().take(40).collect();
            return Err(HistoryError::new(format!(
                "unknown history format: the file begins with `{first}`; known formats are {}",
                names.join(", ")
            )));
        }
    };
    let (events, cut_off) = match format {
        Format::JsonLines => {
            let is_cut_off = |last: &str| {
                last.starts_with('{')
                    && serde_json::from_str::<Json>(last).is_err_and(|error| error.is_eof())
            };
            let (text, notes) = match text.rsplit_once('\n') {
                Some((rest, last)) if is_cut_off(last) => {
                    (rest, vec![cut_off_note(text.lines().count())])
                }
                Some(_) | None => (text, Vec::new()),
            };
            let content = Content::JsonLines(text.to_owned());
            return Ok(vec![Source { name: None, format, workload: None, notes, content }]);
        }
        Format::Cases => {
            let cases = cases::cases_of(text)?.into_iter();
            let sources = cases.map(|case| source(case.name, format, case.workload, case.history));
            return Ok(sources.collect());
        }
        Format::JepsenEdn => jepsen::events_of_edn(text)?,
        Format::JepsenJson => jepsen::events_of_json(text)?,
        Format::JepsenLog => log_lines::events_of(text)?,
    };
    let mut untyped = Untyped::pair(events)?.without_versions().split_compound_calls()?;
    if let Some(line) = cut_off {
        untyped.notes.push(cut_off_note(line));
    } else if format == Format::JepsenLog
        && let Some(line) = log_lines::unterminated_line(text)
    {
        untyped.notes.push(format!(
            "line {line} has no final newline; if its value is cut off, delete the line"
        ));
    }
    Ok(vec![source(None, format, None, untyped)])
}

fn cut_off_note(line: usize) -> String {
    format!("the last record, on line {line}, is cut off and was ignored")
}

fn source(
    name: Option<String>,
    format: Format,
    workload: Option<String>,
    mut untyped: Untyped,
) -> Source {
    let notes = std::mem::take(&mut untyped.notes);
    Source { name, format, workload, notes, content: Content::Calls(untyped) }
}
