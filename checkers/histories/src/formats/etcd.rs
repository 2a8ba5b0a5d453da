//! The reports of etcd's robustness tests (`tests/robustness` in etcd's repository).
//!
//! Each client writes `client-N/operations.json`: a sequence of JSON objects, each with a request,
//! its response and both times. The model `etcd` checks them. Watches are not read.

use seedbed_checkers::history::{HistoryError, Kind};
use serde::Deserialize;
use serde_json::Value as Json;
use serde_json::value::RawValue;

use super::jepsen::{LineCounter, json_error, without_position};
use super::numbers::with_plain_integers;
use super::timestamps::Timestamp;
use super::untyped::{Actor, Event, Marks, RecordPosition, Untyped};
use super::{Format, Source};
use crate::etcd::EtcdRequest;

/// An operation as porcupine stores it.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ReportedOperation {
    client_id: u32,
    input: Json,
    call: u64,
    output: Json,
    #[serde(rename = "Return")]
    return_time: i64,
}

/// The invocations and completions of one client's file.
pub(super) fn events(text: &str) -> Result<Vec<Event>, HistoryError> {
    let text = &*with_plain_integers(text);
    let mut lines = LineCounter { text, offset: 0, line: 1 };
    let mut events = Vec::new();
    for raw in serde_json::Deserializer::from_str(text).into_iter::<&RawValue>() {
        let raw = raw.map_err(json_error)?.get();
        let place = RecordPosition { line: lines.line_of(raw), record: events.len() / 2 + 1 };
        let both = serde_json::from_str(raw).and_then(|operation| both_ends(operation, place));
        let located = |error| HistoryError::new(without_position(&error)).on_line(place.line);
        events.extend(both.map_err(located)?);
    }
    Ok(events)
}

fn both_ends(
    operation: ReportedOperation,
    place: RecordPosition,
) -> serde_json::Result<[Event; 2]> {
    let ReportedOperation { client_id, input, call, output, return_time } = operation;
    let request = EtcdRequest::deserialize(&input)?;
    // The last two keys mark a response that the test has reconstructed from a server's log.
    let has_error = output["Error"].as_str().is_some_and(|error| !error.is_empty());
    let is_unanswered =
        has_error || output["PartialResponse"] == true || output["Persisted"] == true;
    let (kind, end_ns) = match u64::try_from(return_time) {
        Ok(end_ns) if !is_unanswered => (Kind::Ok, end_ns),
        _ if request.is_read() => (Kind::Fail, call),
        _ => (Kind::Info, call),
    };
    let invocation = Event {
        place,
        actor: Actor::Number(client_id),
        kind: Kind::Invoke,
        f: input["Type"].as_str().unwrap_or_default().to_owned(),
        key: None,
        value: input,
        time: Some(Timestamp::from_ns(call)),
        error: None,
        marks: Marks::default(),
    };
    let time = Some(Timestamp::from_ns(end_ns));
    let completion = Event { kind, value: output, time, ..invocation.clone() };
    Ok([invocation, completion])
}

/// Merges the events of all clients, which share one clock.
pub(super) fn source(mut events: Vec<Event>) -> Result<Source, HistoryError> {
    events.sort_by_key(|event| event.time);
    Ok(Source::of_calls(Format::Etcd, Untyped::pair_as_timed(events)?))
}
