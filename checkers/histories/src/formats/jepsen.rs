//! Jepsen's histories: operation maps, in EDN (`history.edn`) or in JSON.
//!
//! ```text
//! {:type :invoke, :f :write, :value 3, :process 0, :time 12, :index 0}
//! {:type :ok,     :f :write, :value 3, :process 0, :time 19, :index 1}
//! ```
//!
//! A file is a sequence of maps, or one vector (JSON array) of maps. Only these keys are read:
//!
//! | key | meaning |
//! |---|---|
//! | `:type` | `:invoke`, `:ok`, `:fail` or `:info` |
//! | `:process`, `:client` | an integer or a name; `:nemesis` records are skipped |
//! | `:f` | the operation name; defaults to `:txn` |
//! | `:value` | the argument or the result; defaults to nil |
//! | `:key` | a separate key, as in porcupine's histories |
//! | `:time`, `:time_ns` | a [timestamp](super::timestamps) |
//! | `:timestamp`, `:@timestamp`, `:ts`, `:time_ms`, `:time_us` | the same, if those are missing |
//! | `:error` | any value but nil marks an error |
//! | `:final?` | `true` marks a final read of a counter |
//! | `:seek-to-beginning?`, `:rebalance-log` | as in the `kafka` workload |
//!
//! Names may be keywords or strings. In values, a keyword keeps its colon, so `:x` and `"x"`
//! differ. Sets become sorted lists, maps become lists of `[key value]`, and a fraction becomes a
//! string such as `"1.5 (number)"`. `1.0` equals `1` in JSON, but not in EDN, just as in Clojure.

use std::collections::BTreeMap;

use seedbed_checkers::history::{HistoryError, Kind};
use serde_json::Value as Json;
use serde_json::value::RawValue;

use super::edn::{Edn, EdnError, EdnReader};
use super::numbers::opaque_number;
use super::timestamps::Timestamp;
use super::untyped::{Actor, Event, Marks, RecordPosition};

/// The records of a file, and the line number of the last record if it is truncated.
pub type Records = (Vec<Event>, Option<usize>);

/// Reads operation maps in EDN.
///
/// # Errors
/// If the EDN is invalid or a value is not an operation.
pub fn events_of_edn(text: &str) -> Result<Records, HistoryError> {
    let mut reader = EdnReader::new(text);
    let mut events = Vec::new();
    let (mut record, mut last_line) = (0, 0);
    // An unclosed bracket in the middle of the file must not hide the records after it.
    let is_last = |after| {
        let lines = text.lines().skip(after);
        lines.filter(|line| line.trim_start().starts_with(['{', '#'])).count() <= 1
    };
    let close = reader.enter_list().map_err(syntax)?;
    loop {
        let next = match close {
            Some(close) => reader.next_element(close),
            None => reader.next_value(),
        };
        let next = match next {
            Err(error) if reader.is_at_end() && !events.is_empty() && is_last(last_line) => {
                return Ok((events, Some(error.line)));
            }
            next => next.map_err(syntax)?,
        };
        let Some((line, value)) = next else { break };
        (record, last_line) = (record + 1, line);
        let place = RecordPosition { line, record };
        events.extend(event_of_edn(value, place).map_err(|error| error.on_line(line))?);
    }
    if close.is_some()
        && let Some((line, _)) = reader.next_value().map_err(syntax)?
    {
        let problem = "unexpected data after the list of operations".to_owned();
        return Err(HistoryError::new(problem).on_line(line));
    }
    Ok((events, None))
}

fn syntax(error: EdnError) -> HistoryError {
    let EdnError { line, column, problem } = error;
    HistoryError::new(format!("column {column}: {problem}")).on_line(line)
}

fn event_of_edn(value: Edn, place: RecordPosition) -> Result<Option<Event>, HistoryError> {
    let mut value = value;
    while let Edn::Tagged(_, inner) = value {
        value = *inner;
    }
    let Edn::Map(pairs) = value else {
        let problem = format!("expected an operation, a map such as {EXAMPLE}");
        return Err(HistoryError::new(problem));
    };
    let mut fields = Fields::default();
    for (key, value) in pairs {
        let (Edn::Keyword(name) | Edn::Text(name) | Edn::Symbol(name)) = &key else { continue };
        if let Some(field) = fields.named(name) {
            *field = Some(plain(value));
        } else if let Some(rank) = fields.time_rank(name) {
            fields.time = Some((rank, timestamp_of_edn(name, value)));
        } else {
            fields.note_unknown(name);
        }
    }
    fields.event(place)
}

fn timestamp_of_edn(key: &str, value: Edn) -> Result<Option<Timestamp>, HistoryError> {
    match value {
        Edn::Nil => Ok(None),
        Edn::Int(number) => Timestamp::parse(key, &number.to_string()).map(Some),
        Edn::Number(text) | Edn::Text(text) => Timestamp::parse(key, &text).map(Some),
        Edn::Tagged(_, value) => timestamp_of_edn(key, *value),
        Edn::Bool(_)
        | Edn::Keyword(_)
        | Edn::Symbol(_)
        | Edn::List(_)
        | Edn::Set(_)
        | Edn::Map(_) => Err(Timestamp::unreadable(key)),
    }
}

/// Reads operation maps in JSON.
///
/// # Errors
/// If the JSON is invalid or a value is not an operation.
pub fn events_of_json(text: &str) -> Result<Records, HistoryError> {
    let mut lines = LineCounter { text, offset: 0, line: 1 };
    let mut cut_off = None;
    let mut records: Vec<&RawValue> = Vec::new();
    if let Some(mut rest) = text.trim_start().strip_prefix('[') {
        match serde_json::from_str(text) {
            Ok(all) => records = all,
            Err(error) => {
                while let Some(Ok(record)) =
                    serde_json::Deserializer::from_str(rest).into_iter::<&RawValue>().next()
                {
                    records.push(record);
                    rest = rest.trim_start()[record.get().len()..]
                        .trim_start()
                        .trim_start_matches(',');
                }
                if !error.is_eof() || records.is_empty() {
                    return Err(json_error(error));
                }
                cut_off = Some(error.line());
            }
        }
    } else {
        for record in serde_json::Deserializer::from_str(text).into_iter() {
            match record {
                Ok(record) => records.push(record),
                Err(error) if error.is_eof() && !records.is_empty() => {
                    cut_off = Some(error.line());
                }
                Err(error) => return Err(json_error(error)),
            }
        }
    }
    let mut events = Vec::new();
    for (index, raw) in records.into_iter().enumerate() {
        let line = lines.line_of(raw.get());
        let place = RecordPosition { line, record: index + 1 };
        events.extend(event_of_json(raw, place).map_err(|error| error.on_line(line))?);
    }
    Ok((events, cut_off))
}

/// A serde error about a whole file, with its line and column.
pub(super) fn json_error(error: serde_json::Error) -> HistoryError {
    let problem = format!("column {}: {}", error.column(), without_position(&error));
    HistoryError::new(problem).on_line(error.line())
}

/// The message of a serde error. Omits the position, because it may be relative to a fragment of
/// the file.
pub(super) fn without_position(error: &serde_json::Error) -> String {
    let text = error.to_string();
    let place = format!(" at line {} column {}", error.line(), error.column());
    text.strip_suffix(&place).unwrap_or(&text).to_owned()
}

/// Computes line numbers in a single pass over a text.
pub(super) struct LineCounter<'a> {
    pub(super) text: &'a str,
    pub(super) offset: usize,
    pub(super) line: usize,
}

impl LineCounter<'_> {
    /// The line on which the slice `part` starts. Slices must be passed in text order.
    pub(super) fn line_of(&mut self, part: &str) -> usize {
        let offset = part.as_ptr().addr().saturating_sub(self.text.as_ptr().addr());
        let between = self.text.get(self.offset..offset).unwrap_or_default();
        self.line += between.bytes().filter(|byte| *byte == b'\n').count();
        self.offset = offset;
        self.line
    }
}

fn event_of_json(raw: &RawValue, place: RecordPosition) -> Result<Option<Event>, HistoryError> {
    if !raw.get().starts_with('{') {
        let problem = format!("expected an operation, an object such as {JSON_EXAMPLE}");
        return Err(HistoryError::new(problem));
    }
    let invalid = |error| HistoryError::new(without_position(&error));
    // The members stay raw, because parsing would round a timestamp.
    let members: BTreeMap<String, &RawValue> = serde_json::from_str(raw.get()).map_err(invalid)?;
    let mut fields = Fields::default();
    for (name, value) in members {
        let name = name.trim_start_matches(':');
        if let Some(field) = fields.named(name) {
            *field = Some(flat(serde_json::from_str(value.get()).map_err(invalid)?));
        } else if let Some(rank) = fields.time_rank(name) {
            fields.time = Some((rank, Timestamp::of_json(name, value)));
        } else {
            fields.note_unknown(name);
        }
    }
    fields.event(place)
}

pub(super) const EXAMPLE: &str = "{:type :ok, :process 0, :f :read, :value 3}";
pub(super) const JSON_EXAMPLE: &str = r#"{"type": "ok", "process": 0, "f": "read", "value": 3}"#;

/// The keys of a timestamp. If a record has several, the first in this list counts.
const TIME_KEYS: [&str; 9] =
    ["time_ns", "time", "time_us", "time_ms", "timestamp", "@timestamp", "ts", "t", "at"];

/// Keys that people write in place of `value`.
const MISTAKEN_FOR_VALUE: [&str; 10] =
    ["value", "values", "val", "arg", "args", "input", "output", "result", "ret", "return"];

/// The recognized keys of an operation map.
#[derive(Default)]
struct Fields {
    kind: Option<Json>,
    process: Option<Json>,
    f: Option<Json>,
    value: Option<Json>,
    key: Option<Json>,
    /// The index of the key in [`TIME_KEYS`], and its value. An error waits until the record is
    /// known to be a client's.
    time: Option<(usize, Result<Option<Timestamp>, HistoryError>)>,
    mistaken_for_value: Option<String>,
    error: Option<Json>,
    is_final: Option<Json>,
    seeks_to_beginning: Option<Json>,
    rebalance_log: Option<Json>,
}

impl Fields {
    fn named(&mut self, name: &str) -> Option<&mut Option<Json>> {
        match name {
            "type" => Some(&mut self.kind),
            "process" => Some(&mut self.process),
            "client" if self.process.is_none() => Some(&mut self.process),
            "f" => Some(&mut self.f),
            "value" => Some(&mut self.value),
            "key" => Some(&mut self.key),
            "error" => Some(&mut self.error),
            "final?" => Some(&mut self.is_final),
            "seek-to-beginning?" => Some(&mut self.seeks_to_beginning),
            "rebalance-log" => Some(&mut self.rebalance_log),
            _ => None,
        }
    }

    /// The index of `name` in [`TIME_KEYS`], unless the record has a better key.
    fn time_rank(&self, name: &str) -> Option<usize> {
        let rank = TIME_KEYS.iter().position(|key| key.eq_ignore_ascii_case(name))?;
        self.time.as_ref().is_none_or(|(best, _)| rank < *best).then_some(rank)
    }

    fn note_unknown(&mut self, name: &str) {
        if MISTAKEN_FOR_VALUE.iter().any(|key| key.eq_ignore_ascii_case(name)) {
            self.mistaken_for_value = Some(name.to_owned());
        }
    }

    /// Builds the record. Returns `None` for the nemesis.
    fn event(self, place: RecordPosition) -> Result<Option<Event>, HistoryError> {
        let Some(actor) = actor_of(self.process.as_ref())? else { return Ok(None) };
        let kind = match self.kind.as_ref().and_then(Json::as_str).map(bare) {
            Some("invoke") => Kind::Invoke,
            Some("ok") => Kind::Ok,
            Some("fail") => Kind::Fail,
            Some("info") => Kind::Info,
            Some(_) | None => {
                let found = shown(self.kind.as_ref());
                let problem = format!("`type` must be invoke, ok, fail or info: found {found}");
                return Err(HistoryError::new(problem));
            }
        };
        let f = match &self.f {
            None | Some(Json::Null) => "txn".to_owned(),
            Some(Json::String(name)) => bare(name).to_owned(),
            Some(other) => {
                let problem = format!("`f` must be the name of an operation: found {other}");
                return Err(HistoryError::new(problem));
            }
        };
        let error = self.error.filter(|error| !error.is_null());
        // A missing value counts as nil, so a wrong key would give a wrong verdict.
        if let (None, Some(key)) = (&self.value, &self.mistaken_for_value)
            && needs_value(kind, &f)
        {
            let problem = format!("this record has no `value`; rename its key `{key}` to `value`");
            return Err(HistoryError::new(problem));
        }
        let value = self.value.unwrap_or(Json::Null);
        let time = self.time.map_or(Ok(None), |(_, time)| time)?;
        let marks = Marks {
            is_final: self.is_final == Some(Json::Bool(true)),
            seeks_to_beginning: self.seeks_to_beginning == Some(Json::Bool(true)),
            rebalanced_keys: self.rebalance_log.map(rebalanced_keys).unwrap_or_default(),
        };
        Ok(Some(Event { place, actor, kind, f, key: self.key, value, time, error, marks }))
    }
}

/// Whether a record has the argument of a write, or the result of a read.
fn needs_value(kind: Kind, f: &str) -> bool {
    match kind {
        Kind::Invoke => ["write", "put", "append", "add", "enqueue", "push", "txn"].contains(&f),
        Kind::Ok => ["read", "get", "dequeue", "pop", "generate", "txn"].contains(&f),
        Kind::Fail | Kind::Info => false,
    }
}

/// Collects the `:keys` of all entries in a `:rebalance-log`.
fn rebalanced_keys(log: Json) -> Box<[Json]> {
    let log = flat(log);
    let entries = log.as_array().into_iter().flatten();
    let fields = entries.filter_map(Json::as_array).flatten();
    let key_fields = fields.filter(|field| field[0].as_str().map(bare) == Some("keys"));
    key_fields.filter_map(|field| field[1].as_array()).flatten().cloned().collect()
}

/// Parses the `process` field. Returns `None` for the nemesis.
fn actor_of(process: Option<&Json>) -> Result<Option<Actor>, HistoryError> {
    if let Some(Json::Number(number)) = process
        && let Some(number) = number.as_u64().and_then(|number| u32::try_from(number).ok())
    {
        return Ok(Some(Actor::Number(number)));
    }
    match process {
        None | Some(Json::Null) => Ok(Some(Actor::Unnamed)),
        Some(Json::String(name)) if bare(name) == "nemesis" => Ok(None),
        Some(Json::String(name)) => Ok(Some(Actor::Name(bare(name).to_owned()))),
        Some(Json::Number(number)) => Ok(Some(Actor::Name(number.to_string()))),
        Some(other @ (Json::Bool(_) | Json::Array(_) | Json::Object(_))) => {
            let problem = format!("`process` must be a number or a name: found {other}");
            Err(HistoryError::new(problem))
        }
    }
}

/// A name without the colon of a keyword.
pub fn bare(name: &str) -> &str {
    name.strip_prefix(':').unwrap_or(name)
}

fn shown(value: Option<&Json>) -> String {
    value.map_or_else(|| "nothing".to_owned(), Json::to_string)
}

/// Reduces an EDN value to nulls, booleans, integers, strings and lists.
pub(super) fn plain(value: Edn) -> Json {
    match value {
        Edn::Nil => Json::Null,
        Edn::Bool(truth) => Json::Bool(truth),
        Edn::Int(number) => Json::from(number),
        Edn::Number(text) => opaque_number(&text),
        Edn::Text(text) | Edn::Symbol(text) => Json::String(text),
        Edn::Keyword(name) => Json::String(format!(":{name}")),
        Edn::List(values) => values.into_iter().map(plain).collect(),
        Edn::Set(values) => sorted(values.into_iter().map(plain).collect()),
        Edn::Map(pairs) => {
            let pairs = pairs.into_iter();
            sorted(pairs.map(|(key, value)| Json::Array(vec![plain(key), plain(value)])).collect())
        }
        Edn::Tagged(_, value) => plain(*value),
    }
}

/// Like [`plain`], for JSON.
pub(super) fn flat(value: Json) -> Json {
    match value {
        Json::Number(number) if number.as_i64().is_none() => opaque_number(&number.to_string()),
        Json::Array(values) => values.into_iter().map(flat).collect(),
        Json::Object(members) => {
            let pairs = members.into_iter();
            pairs.map(|(key, value)| Json::Array(vec![Json::String(key), flat(value)])).collect()
        }
        Json::Null | Json::Bool(_) | Json::Number(_) | Json::String(_) => value,
    }
}

/// Sorts by JSON text, so that equal sets become equal lists.
fn sorted(mut values: Vec<Json>) -> Json {
    values.sort_by_cached_key(Json::to_string);
    Json::Array(values)
}
