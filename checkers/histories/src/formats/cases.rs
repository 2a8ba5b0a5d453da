//! The `cases` format: a short history as one JSON object, with an interval for each operation.
//!
//! Collections of anomalies use this format, and it is easy to write by hand:
//!
//! ```text
//! {"name": "lost-update", "workload": "list-append", "txns": [
//!   {"process": 0, "type": "ok", "start": 0, "end": 10, "ops": [["r","x",[]], ["append","x",1]]},
//!   {"process": 1, "type": "ok", "start": 0, "end": 10, "ops": [["r","x",[]], ["append","x",2]]}
//! ]}
//! ```
//!
//! - For single operations, use `ops` instead of `txns`: `{"process": 0, "f": "write", "key": "x",
//!   "value": 1, "start": 0, "end": 5}`.
//! - `type` defaults to `ok`. A null `end` means that the outcome is unknown.
//! - `start` and `end` are [timestamps](super::timestamps), and the order of the list does not
//!   count. Either every operation has a `start`, or none has a time. In that case, only the
//!   operations within one process are ordered.
//! - An array of cases holds several histories.
//! - Other keys, such as `initial` and `note`, are ignored.

use seedbed_checkers::history::{HistoryError, Kind};
use serde::Deserialize;
use serde_json::Value as Json;
use serde_json::value::RawValue;

use super::jepsen::{LineCounter, json_error, without_position};
use super::timestamps::{Times, Timestamp};
use super::untyped::{Actor, Event, Marks, RecordPosition, Untyped};

/// One case of a file.
#[derive(Clone, Debug, PartialEq)]
pub struct Case {
    /// The name given in the file.
    pub name: Option<String>,
    /// The workload named in the file.
    pub workload: Option<String>,
    /// The operations.
    pub history: Untyped,
}

#[derive(Deserialize)]
struct RawCase<'a> {
    name: Option<String>,
    workload: Option<String>,
    /// Raw JSON. Each transaction is parsed later, so that an error can name its line.
    #[serde(default, borrow)]
    txns: Vec<&'a RawValue>,
    #[serde(default, borrow)]
    ops: Vec<&'a RawValue>,
}

#[derive(Deserialize)]
struct RawOperation<'a> {
    process: Json,
    #[serde(rename = "type", default = "ok")]
    kind: Kind,
    f: Option<String>,
    key: Option<Json>,
    #[serde(default)]
    value: Json,
    ops: Option<Json>,
    #[serde(borrow)]
    start: Option<&'a RawValue>,
    #[serde(borrow)]
    end: Option<&'a RawValue>,
}

fn ok() -> Kind {
    Kind::Ok
}

/// Reads one case, or an array of them.
///
/// # Errors
/// If the JSON is invalid, a required field is missing, or the operations of a process overlap.
pub fn cases_of(text: &str) -> Result<Vec<Case>, HistoryError> {
    let cases: Vec<RawCase<'_>> = if text.trim_start().starts_with('[') {
        serde_json::from_str(text).map_err(json_error)?
    } else {
        vec![serde_json::from_str(text).map_err(json_error)?]
    };
    let mut lines = LineCounter { text, offset: 0, line: 1 };
    cases.into_iter().map(|raw| case(raw, &mut lines)).collect()
}

fn case(raw: RawCase<'_>, lines: &mut LineCounter<'_>) -> Result<Case, HistoryError> {
    let RawCase { name, workload, txns, ops } = raw;
    let mut operations = Vec::new();
    let mut stamps = Vec::new();
    for (index, text) in txns.into_iter().chain(ops).enumerate() {
        let place = RecordPosition { line: lines.line_of(text.get()), record: index + 1 };
        let operation: RawOperation<'_> = serde_json::from_str(text.get())
            .map_err(|error| HistoryError::new(without_position(&error)).on_line(place.line))?;
        for (key, json) in [("start", operation.start), ("end", operation.end)] {
            let stamp = json.map_or(Ok(None), |json| Timestamp::of_json(key, json));
            let stamp = stamp.map_err(|error| error.on_line(place.line))?;
            stamps.extend(stamp.map(|stamp| (stamp, place.line)));
        }
        operations.push((operation, place));
    }
    let Times { nanoseconds, note, .. } = Times::of(&stamps)?;
    let mut times = nanoseconds.into_iter();
    let mut events = Vec::new();
    for (operation, place) in operations {
        let interval = match (operation.start.and_then(|_| times.next()), stamps.first()) {
            (Some(start_ns), _) => {
                Some(Interval { start_ns, end_ns: operation.end.and_then(|_| times.next()) })
            }
            (None, None) => None,
            (None, Some((_, line))) => {
                let problem = format!(
                    "this operation has no `start`, although line {line} has a time; give every \
                     operation a `start`, or remove all times"
                );
                return Err(HistoryError::new(problem).on_line(place.line));
            }
        };
        let ends = ends_of(operation, place, interval);
        let ends = ends.map_err(|error| error.on_line(place.line))?;
        events.extend(ends.into_iter().enumerate());
    }
    // File order breaks ties between equal times.
    events.sort_by_key(|(end, event)| (event.time, event.place.record, *end));
    let mut history = Untyped::pair_as_timed(events.into_iter().map(|(_, event)| event).collect())?;
    history.notes.extend(note);
    Ok(Case { name, workload, history })
}

#[derive(Clone, Copy)]
struct Interval {
    start_ns: u64,
    end_ns: Option<u64>,
}

/// Expands an operation into its invocation and its completion.
fn ends_of(
    operation: RawOperation<'_>,
    place: RecordPosition,
    interval: Option<Interval>,
) -> Result<[Event; 2], HistoryError> {
    let RawOperation { process, kind, f, key, value, ops, start, end } = operation;
    let actor = match &process {
        Json::Number(number) => number.as_u64().and_then(|number| u32::try_from(number).ok()),
        Json::Null | Json::Bool(_) | Json::String(_) | Json::Array(_) | Json::Object(_) => None,
    };
    let actor = actor.map_or_else(|| Actor::Name(process.to_string()), Actor::Number);
    let begin = interval.map_or(0, |interval| interval.start_ns);
    // Checkers ignore the end time of an `info` operation, so any value will do.
    let (kind, until) = match (kind, interval.and_then(|interval| interval.end_ns)) {
        (Kind::Invoke, _) => {
            let problem = "`type` must be ok, fail or info: found invoke".to_owned();
            return Err(HistoryError::new(problem));
        }
        (kind, _) if interval.is_none() => (kind, begin),
        (Kind::Info, _) | (_, None) => (Kind::Info, begin),
        (kind, Some(end)) if end >= begin => (kind, end),
        (_, Some(_)) => {
            let [start, end] = [start, end].map(|json| json.map_or("", |json| json.get()));
            let problem = format!("an operation ends at {end}, before its start at {start}");
            return Err(HistoryError::new(problem));
        }
    };
    let f = f.unwrap_or_else(|| "txn".to_owned());
    let value = ops.unwrap_or(value);
    let invoke = Event {
        place,
        actor,
        kind: Kind::Invoke,
        f,
        key,
        value,
        time: Some(Timestamp::from_ns(begin)),
        error: None,
        marks: Marks::default(),
    };
    let completion = Event { kind, time: Some(Timestamp::from_ns(until)), ..invoke.clone() };
    Ok([invoke, completion])
}
