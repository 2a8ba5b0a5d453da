//! Jepsen's old and new log formats, and `history.txt`, which omits the logger prefix.
//!
//! ```text
//! INFO  jepsen.util - 0 :invoke :cas  [4 1]
//! 2025-06-23 13:08:57,010{GMT} INFO [jepsen worker 0] jepsen.util: 0 :fail :cas [4 1]
//! 1 :info :read :timed-out
//! ```
//!
//! The fields are process, type, operation and value, separated by whitespace. A fifth field or the
//! value `:timed-out` gives the operation's error. Nemesis records and other log lines, such as
//! `INFO  jepsen.core - ...`, are skipped. The order of the lines counts, because the time in a
//! prefix belongs to the logger, and not to the operation.

use seedbed_checkers::history::{HistoryError, Kind};
use serde_json::Value as Json;

use super::edn::EdnReader;
use super::jepsen::{Records, plain};
use super::untyped::{Actor, Event, Marks, RecordPosition};

const LOGGERS: [&str; 2] = ["jepsen.util", "jepsen.print"];

const KINDS: [(&str, Kind); 4] =
    [(":invoke", Kind::Invoke), (":ok", Kind::Ok), (":fail", Kind::Fail), (":info", Kind::Info)];

/// An error that Jepsen logs in place of the value.
const TIMED_OUT: &str = ":timed-out";

/// Reads a log.
///
/// # Errors
/// If an operation line is malformed.
pub fn events_of(text: &str) -> Result<Records, HistoryError> {
    let mut events: Vec<Event> = Vec::new();
    for (number, line) in (1..).zip(text.split_inclusive('\n')) {
        let Some(record) = record_of(line) else { continue };
        let event = event_of(record, RecordPosition { line: number, record: number });
        let is_incomplete = event.is_err()
            || record.split_whitespace().nth(3).is_none()
            || record.ends_with(char::REPLACEMENT_CHARACTER);
        if is_incomplete && !line.ends_with('\n') && !events.is_empty() {
            return Ok((events, Some(number)));
        }
        events.extend(event.map_err(|error| error.on_line(number))?);
    }
    Ok((events, None))
}

/// Returns the last line's number if the file may have been cut off in the middle of a value.
pub(super) fn unterminated_line(text: &str) -> Option<usize> {
    let record = record_of(text.rsplit('\n').next()?)?;
    (!record.ends_with([']', '}', ')', '"', ' ', '\t', '\r'])).then(|| text.lines().count())
}

/// The record in a line, without the prefix that the logger added.
pub(super) fn record_of(line: &str) -> Option<&str> {
    let kind = line.split_whitespace().nth(1);
    if KINDS.iter().any(|(name, _)| kind == Some(name)) {
        return Some(line);
    }
    let (_, logged) = LOGGERS.iter().find_map(|logger| line.split_once(logger))?;
    let record = [" - ", ": ", " "].iter().find_map(|separator| logged.strip_prefix(separator))?;
    record.split_whitespace().take(3).any(|word| word.starts_with(':')).then_some(record)
}

fn event_of(record: &str, place: RecordPosition) -> Result<Option<Event>, HistoryError> {
    let wrong = |expected: &str, found: &str| {
        HistoryError::new(format!("expected {expected}, found `{found}` in `{}`", record.trim()))
    };
    let mut rest = record;
    let process = word(&mut rest);
    if process == ":nemesis" {
        return Ok(None);
    }
    let number = process.parse().map_err(|_| wrong("the number of a process", process))?;
    let kind = word(&mut rest);
    let Some((_, kind)) = KINDS.into_iter().find(|(name, _)| *name == kind) else {
        return Err(wrong(":invoke, :ok, :fail or :info", kind));
    };
    let f = word(&mut rest);
    let Some(f) = f.strip_prefix(':') else {
        return Err(wrong("the name of an operation such as :read", f));
    };
    let mut reader = EdnReader::new(rest);
    let mut next = || reader.next_value().map(|value| value.map(|(_, value)| plain(value)));
    let value = next().map_err(|error| HistoryError::new(error.problem))?.unwrap_or_default();
    // Jepsen prints the message of an exception as free text.
    let error = next().unwrap_or_else(|_| Some(Json::from(rest)));
    let error = error.or_else(|| (value == TIMED_OUT).then(|| value.clone()));
    let actor = Actor::Number(number);
    let f = f.to_owned();
    Ok(Some(Event {
        place,
        actor,
        kind,
        f,
        key: None,
        value,
        time: None,
        error,
        marks: Marks::default(),
    }))
}

/// Takes the next word off the text.
fn word<'a>(text: &mut &'a str) -> &'a str {
    let trimmed = text.trim_start();
    let end = trimmed.find(char::is_whitespace).unwrap_or(trimmed.len());
    let (word, rest) = trimmed.split_at(end);
    *text = rest;
    word
}
