//! How long client operations took. Every percentile of latency is computed from these timings.
//!
//! A percentile over successful operations alone flatters a system: it leaves out the slowest
//! operations, and the time in which a waiting client sent nothing (Tene, "How NOT to Measure
//! Latency", 2013, on *coordinated omission*).

use std::collections::BTreeMap;
use std::time::Duration;

use seedbed_sim::{ClientRecord, HistoryEvent, NodeId, SimTime};

/// The times of one operation of a workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timing {
    /// The client.
    pub client: NodeId,
    /// When the workload scheduled the operation.
    pub due: SimTime,
    /// When the client sent it. This is after `due` if the client was still busy.
    pub sent: SimTime,
    /// When the client got an answer, or stopped waiting.
    pub ended: SimTime,
    /// How the operation ended.
    pub ending: Ending,
}

/// How an operation ended, for its client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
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

/// The timings of the operations that `select` picks, in order of invocation. Final operations do
/// not count. `end` is the time at which the history ends.
pub fn timings<O, R>(
    records: &[ClientRecord<O, R>],
    end: SimTime,
    select: &dyn Fn(&O) -> bool,
) -> Vec<Timing> {
    let mut timings: Vec<Timing> = Vec::with_capacity(records.len() / 2);
    let mut pending = BTreeMap::new();
    for record in records.iter().filter(|record| !record.last) {
        let ending = match &record.event {
            HistoryEvent::Invoke { op, .. } if !select(op) => continue,
            HistoryEvent::Invoke { intended, .. } => {
                pending.insert(record.op, timings.len());
                timings.push(Timing {
                    client: record.op.client,
                    due: *intended,
                    sent: record.time,
                    ended: end,
                    ending: Ending::Pending,
                });
                continue;
            }
            HistoryEvent::Ok(_) => Ending::Succeeded,
            HistoryEvent::Fail if !record.timed_out => Ending::Refused,
            HistoryEvent::Fail | HistoryEvent::Info => Ending::Unanswered,
        };
        if let Some(index) = pending.remove(&record.op) {
            timings[index].ended = record.time;
            timings[index].ending = ending;
        }
    }
    timings
}

/// The duration of one operation, in two meanings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Latency {
    /// When the operation ended.
    pub ended: SimTime,
    /// The time from when the operation was due until it ended.
    pub total: Duration,
    /// The time from when the operation was sent until it ended.
    pub service_time: Duration,
}

/// The latencies of the operations that were not refused.
///
/// The true latency of an operation without an answer is unknown. It counts with the time that its
/// client waited, and at least with the service time of the slowest success. A pending operation
/// counts only if it is already slower than that.
#[must_use]
pub fn latencies(timings: &[Timing]) -> Vec<Latency> {
    let successes = timings.iter().filter(|timing| timing.ending == Ending::Succeeded);
    let slowest = successes.map(|timing| timing.ended - timing.sent).max().unwrap_or_default();
    let latency_of = |timing: &Timing| {
        let waited = timing.ended - timing.sent;
        let service_time = match timing.ending {
            Ending::Succeeded => waited,
            Ending::Unanswered => waited.max(slowest),
            Ending::Pending if waited > slowest => waited,
            Ending::Unsent => Duration::ZERO,
            Ending::Pending | Ending::Refused => return None,
        };
        let mut total = timing.ended - timing.due;
        if timing.ending != Ending::Succeeded {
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
        };
        let found = latencies(&[
            timing(0, 0, 10, Ending::Succeeded),
            timing(5, 10, 11, Ending::Unanswered),
            timing(11, 11, 12, Ending::Refused),
            timing(12, 12, 42, Ending::Unanswered),
            timing(50, 50, 70, Ending::Pending),
            timing(65, 65, 70, Ending::Pending),
        ]);
        let nanos = |latency: &Latency| [latency.total.as_nanos(), latency.service_time.as_nanos()];
        assert!(found.iter().map(nanos).eq([[10, 10], [10, 10], [30, 30], [20, 20]]), "{found:?}");
    }
}
