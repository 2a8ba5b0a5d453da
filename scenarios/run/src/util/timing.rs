//! How long client operations took. Every percentile of latency is computed from these timings.
//!
//! A percentile over successful operations alone flatters a system: it leaves out the slowest
//! operations, and the time in which a waiting client sent nothing (Tene, "How NOT to Measure
//! Latency", 2013, on *coordinated omission*).

use std::collections::BTreeMap;
use std::time::Duration;

use seedbed_interface::{AnyService, ClientHistory};
use seedbed_sim::{HistoryEvent, NodeId, SimTime};

/// The times of one request of a workload, or of a whole operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Timing {
    /// The client.
    pub(crate) client: NodeId,
    /// When the workload scheduled the operation.
    pub(crate) due: SimTime,
    /// When the client sent it. This is after `due` if the client was still busy.
    pub(crate) sent: SimTime,
    /// When the client got an answer, or stopped waiting.
    pub(crate) ended: SimTime,
    /// How the operation ended.
    pub(crate) ending: OperationEnd,
    /// Whether the operation only reads.
    pub(crate) is_read: bool,
    /// Whether a single request may or may not have taken effect.
    pub(crate) is_unknown: bool,
}

/// How an operation ended, for its client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OperationEnd {
    /// The operation succeeded.
    Succeeded,
    /// A host refused the operation. Such an operation has no latency.
    Refused,
    /// The operation timed out, or its outcome is unknown.
    Unanswered,
    /// The operation was still in flight at the end of the history.
    Pending,
    /// The operation was due, but its busy client never sent it. `sent` equals `ended`.
    Unsent,
}

/// What the workloads have sent, in order of invocation. Final operations do not count.
pub(crate) struct Timings {
    /// Each invocation of the history.
    pub(crate) requests: Vec<Timing>,
    /// The same as a user sees it: an operation includes its retries, and a transaction includes
    /// all its steps.
    pub(crate) operations: Vec<Timing>,
}

impl Timings {
    /// `end` is the time at which the history ends.
    pub(crate) fn of(records: &ClientHistory, end: SimTime, service: &dyn AnyService) -> Timings {
        let mut requests: Vec<Timing> = Vec::with_capacity(records.len() / 2);
        let mut operations: Vec<Timing> = Vec::with_capacity(records.len() / 2);
        let mut latest_of_client: BTreeMap<NodeId, LatestRequest> = BTreeMap::new();
        for record in records.iter().filter(|record| !record.last) {
            let client = record.op.client;
            let ending = match &record.event {
                HistoryEvent::Invoke { op, intended, is_retry } => {
                    let (due, sent, is_read) = (*intended, record.time, service.is_read(op));
                    let timing = Timing {
                        client,
                        due,
                        sent,
                        ended: end,
                        ending: OperationEnd::Pending,
                        is_read,
                        is_unknown: true,
                    };
                    let continued = latest_of_client.get(&client).filter(|previous| {
                        let has_succeeded =
                            requests[previous.request].ending == OperationEnd::Succeeded;
                        *is_retry || (previous.is_partial && has_succeeded)
                    });
                    let operation = continued.map_or(operations.len(), |last| last.operation);
                    match operations.get_mut(operation) {
                        Some(whole) => whole.continue_with(&timing),
                        None => operations.push(timing),
                    }
                    let (request, is_partial) = (requests.len(), service.is_partial(op));
                    latest_of_client
                        .insert(client, LatestRequest { request, operation, is_partial });
                    requests.push(timing);
                    continue;
                }
                HistoryEvent::Ok(ret) if service.is_failure(ret) => OperationEnd::Refused,
                HistoryEvent::Ok(_) => OperationEnd::Succeeded,
                HistoryEvent::Fail if !record.timed_out => OperationEnd::Refused,
                HistoryEvent::Fail | HistoryEvent::Info => OperationEnd::Unanswered,
            };
            // A client has one request in flight, and each request of a script has its own client.
            let Some(latest) = latest_of_client.get(&client) else { continue };
            let (request, whole) =
                (&mut requests[latest.request], &mut operations[latest.operation]);
            (request.ended, request.ending) = (record.time, ending);
            request.is_unknown = matches!(record.event, HistoryEvent::Info);
            // A transaction stays pending if the heal stops its client between two steps.
            let goes_on = latest.is_partial && ending == OperationEnd::Succeeded;
            whole.ended = record.time;
            whole.ending = if goes_on { OperationEnd::Pending } else { ending };
        }
        Timings { requests, operations }
    }
}

/// The positions of a client's latest request in the lists of [`Timings`].
struct LatestRequest {
    request: usize,
    operation: usize,
    is_partial: bool,
}

impl Timing {
    fn continue_with(&mut self, request: &Timing) {
        (self.ended, self.ending) = (request.ended, request.ending);
        self.is_read &= request.is_read;
    }
}

/// The duration of one operation, in two meanings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Latency {
    /// When the operation ended.
    pub(crate) ended: SimTime,
    /// The time from when the operation was due until it ended.
    pub(crate) total: Duration,
    /// The time from when the operation was sent until it ended.
    pub(crate) service_time: Duration,
}

/// The latencies of the operations that were not refused.
///
/// The true latency of an operation without an answer is unknown. It counts with the time that its
/// client waited, and at least with the service time of the slowest success. A pending operation
/// counts only if it is already slower than that.
pub(crate) fn latencies(timings: &[Timing]) -> Vec<Latency> {
    let successes = timings.iter().filter(|timing| timing.ending == OperationEnd::Succeeded);
    let slowest = successes.map(|timing| timing.ended - timing.sent).max().unwrap_or_default();
    let latency_of = |timing: &Timing| {
        let waited = timing.ended - timing.sent;
        let service_time = match timing.ending {
            OperationEnd::Succeeded => waited,
            OperationEnd::Unanswered => waited.max(slowest),
            OperationEnd::Pending if waited > slowest => waited,
            OperationEnd::Unsent => Duration::ZERO,
            OperationEnd::Pending | OperationEnd::Refused => return None,
        };
        let mut total = timing.ended - timing.due;
        if timing.ending != OperationEnd::Succeeded {
            total = total.max(slowest);
        }
        Some(Latency { ended: timing.ended, total, service_time })
    };
    let mut latencies = Vec::with_capacity(timings.len());
    latencies.extend(timings.iter().filter_map(latency_of));
    latencies
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_operation_without_an_answer_counts_as_the_slowest() {
        let timing = |due, sent, ended, ending| Timing {
            client: NodeId::client(0),
            due: SimTime::from_nanos(due),
            sent: SimTime::from_nanos(sent),
            ended: SimTime::from_nanos(ended),
            ending,
            is_read: false,
            is_unknown: false,
        };
        let found = latencies(&[
            timing(0, 0, 10, OperationEnd::Succeeded),
            timing(5, 10, 11, OperationEnd::Unanswered),
            timing(11, 11, 12, OperationEnd::Refused),
            timing(12, 12, 42, OperationEnd::Unanswered),
            timing(50, 50, 70, OperationEnd::Pending),
            timing(65, 65, 70, OperationEnd::Pending),
        ]);
        let nanos = |latency: &Latency| [latency.total.as_nanos(), latency.service_time.as_nanos()];
        assert!(found.iter().map(nanos).eq([[10, 10], [10, 10], [30, 30], [20, 20]]), "{found:?}");
    }
}
