//! Splits the drain of a queue into single operations.
//!
//! A `:drain` that returns `[1 2]` stands for dequeues of 1 and 2, and one that finds the queue
//! empty. They are concurrent, because their order is not guaranteed.

use seedbed_checkers::history::{HistoryError, Kind};
use seedbed_checkers::process::Process;
use serde_json::Value as Json;

use super::untyped::{Completion, Untyped, UntypedCall};

impl Untyped {
    /// Splits each drain into dequeues.
    ///
    /// # Errors
    /// If the result of a drain is missing or is not a list.
    pub(super) fn split_drains(mut self) -> Result<Untyped, HistoryError> {
        if self.calls.iter().all(|call| call.f != "drain") {
            return Ok(self);
        }
        let mut highest = self.calls.iter().map(|call| call.process.client).max().unwrap_or(0);
        let mut calls = Vec::new();
        let mut places = Vec::new();
        for call in self.calls {
            let first = calls.len();
            if call.f == "drain" {
                calls.extend(dequeues(&call).map_err(|error| error.on_line(call.place.line))?);
            } else {
                calls.push(call);
            }
            // A process does one thing at a time.
            for other in &mut calls[first + 1..] {
                highest = highest.saturating_add(1);
                other.process = Process::client(highest);
            }
            places.push(first..calls.len());
        }
        let order = self.order.into_iter();
        self.order = order
            .flat_map(|(call, is_end)| places[call].clone().map(move |place| (place, is_end)))
            .collect();
        self.calls = calls;
        Ok(self)
    }
}

fn dequeues(call: &UntypedCall) -> Result<Vec<UntypedCall>, HistoryError> {
    let dequeue = |value: Json| UntypedCall {
        f: "dequeue".to_owned(),
        key: None,
        argument: Json::Null,
        end: call.end.as_ref().map(|end| Completion {
            value,
            whole_value: None,
            error: end.error.clone(),
            ..*end
        }),
        marks: call.marks.clone(),
        ..*call
    };
    match call.end.as_ref().map(|end| (end.kind, &end.value)) {
        Some((Kind::Ok, Json::Array(taken))) => {
            Ok(taken.iter().cloned().chain([Json::Null]).map(dequeue).collect())
        }
        Some((Kind::Ok, other)) => Err(HistoryError::new(format!(
            "the result of this `drain` must be a list of values, found {other}"
        ))),
        Some((Kind::Fail, _)) => Ok(vec![dequeue(Json::Null)]),
        Some((Kind::Info | Kind::Invoke, _)) | None => Err(HistoryError::new(
            "this `drain` has no result, so the values that it took are unknown".to_owned(),
        )),
    }
}
