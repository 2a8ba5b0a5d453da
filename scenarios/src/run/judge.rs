//! Measures, history checks and bounds, evaluated at the end of a run.

use std::collections::BTreeSet;

use seedbed_interface::{ClientHistory, Verdict};
use seedbed_sim::{
    CLIENT_REPLY, CLIENT_REQUEST, HistoryEvent, NodeId, OpId, SimTime, Subject, VecMap,
};
use serde::Deserialize;
use serde_json::Value;

use super::record::{Messages, Operations};
use super::search::{SEARCH_DELIVERIES, SEARCH_STATES};
use super::world::World;
use crate::format::{Band, Check, MeasurePart, Named, Nanos, Scenario};
use crate::quantile::percentile;
use crate::text::{format_measure, is_time_measure};

/// The measure that counts committed operations. Only runs with a script have it.
pub const OPERATIONS_COMMITTED: &str = "operations_committed";

/// The check that stands for those in `Protocol::guarantees`.
pub const PROMISED: &str = "promised";

const OPERATIONS_INFO: &str = "operations_info";
const AVAILABILITY: &str = "availability";
const LONGEST_SILENCE: &str = "longest_silence_ns";

/// The name and summary of each measure that all protocols share. A scenario can set bounds on them
/// in `checks`.
pub fn measure_names() -> &'static [(&'static str, &'static str)] {
    &[
        ("messages_per_operation", "messages between hosts per successful operation"),
        ("latency_p50_ns", "the median latency of successful operations"),
        ("latency_p99_ns", "the 99th percentile latency of successful operations"),
        ("messages_sent", "messages sent, including client traffic"),
        ("bytes_sent", "bytes sent, including client traffic"),
        ("operations_ok", "successful operations"),
        (OPERATIONS_COMMITTED, "committed operations; only with a script"),
        (SEARCH_STATES, "the states that a search has visited"),
        (SEARCH_DELIVERIES, "the messages that the adversary of a search has delivered"),
        (OPERATIONS_INFO, "operations with an unknown outcome; only on request"),
        (AVAILABILITY, "the share of successful operations, from 0 to 1; only on request"),
        (LONGEST_SILENCE, "the longest time without a reply; only on request"),
    ]
}

/// Computes the standard measures and those of the service.
pub(crate) fn measures(
    world: &World,
    scenario: &Scenario,
    messages: &Messages,
    operations: &Operations,
) -> VecMap<String, f64> {
    let (service, history) = (world.service, world.records());
    let mut measures = VecMap::new();
    let mut set = |name: &str, number: f64| measures.insert(name.to_owned(), number);
    set("messages_sent", messages.sent as f64);
    set("bytes_sent", messages.bytes as f64);
    set("operations_ok", operations.ok as f64);
    if operations.ok > 0 {
        let by_clients = [CLIENT_REQUEST, CLIENT_REPLY].map(|kind| messages.by_kind.get(kind));
        let by_clients: u64 = by_clients.into_iter().flatten().sum();
        set("messages_per_operation", (messages.sent - by_clients) as f64 / operations.ok as f64);
    }
    for (name, latency) in latency_measures(history) {
        set(name, latency);
    }
    for measure in &scenario.measures {
        let value = measure.part.as_ref().and_then(|part| measure_part(world, part));
        value.map(|value| set(&measure.name, value));
    }
    if scenario.wants_measure(OPERATIONS_INFO) {
        set(OPERATIONS_INFO, operations.info as f64);
    }
    if [AVAILABILITY, LONGEST_SILENCE].iter().any(|name| scenario.wants_measure(name))
        && let Some(availability) = service.availability(history)
    {
        set(AVAILABILITY, availability.share);
        set(LONGEST_SILENCE, availability.longest_silence_ns as f64);
    }
    for (name, number) in service.read(history, &|name| scenario.wants_measure(name)) {
        set(name, number);
    }
    measures
}

fn latency_measures(history: &ClientHistory) -> impl Iterator<Item = (&'static str, f64)> {
    let mut latencies: Vec<u64> = latencies(history).iter().map(|(_, latency)| *latency).collect();
    latencies.sort_unstable();
    let percentiles = [("latency_p50_ns", 50), ("latency_p99_ns", 99)].into_iter();
    percentiles.filter_map(move |(name, at)| Some((name, percentile(&latencies, at)? as f64)))
}

fn measure_part(world: &World, part: &MeasurePart) -> Option<f64> {
    let (mut chosen, mut history) = (BTreeSet::new(), Vec::new());
    for record in world.records() {
        let is_start = matches!(record.event, HistoryEvent::Invoke { .. });
        if is_start && part.includes(record.op.client, Nanos(record.time.nanos())) {
            chosen.insert(record.op);
        }
        let mut record = record.clone();
        // Other operations may have delayed the start, and they need not belong to the part.
        if let HistoryEvent::Invoke { intended, .. } = &mut record.event {
            *intended = record.time;
        }
        history.extend(chosen.contains(&record.op).then_some(record));
    }
    match part.of.as_str() {
        AVAILABILITY => world.service.availability(&history).map(|availability| availability.share),
        of => latency_measures(&history).find(|(name, _)| *name == of).map(|(_, value)| value),
    }
}

/// Checks the history and the bounds. Returns a verdict per property, in the order of `checks`.
pub(crate) fn judge(
    world: &World,
    scenario: &Scenario,
    measures: &VecMap<String, f64>,
) -> Vec<(String, Verdict)> {
    let named = scenario.checks.iter().filter_map(|check| match check {
        Check::Checker(named) => Some(named),
        Check::Milestone(_) | Check::Without(_) => None,
    });
    let promised = |name: &&str| Named { name: (*name).to_owned(), options: Value::Null };
    let named =
        named.flat_map(|named| match named.name == PROMISED && !world.promises.is_empty() {
            true => world.promises.iter().map(promised).collect(),
            false => vec![named.clone()],
        });
    let named: Vec<Named> = named.collect();
    let names: Vec<&str> = named.iter().map(|named| &*named.name).collect();
    let verdicts = match names.is_empty() {
        true => Vec::new(),
        false => world.service.judge(world.records(), &names),
    };
    let judged = named.iter().zip(verdicts).filter_map(|(named, verdict)| {
        // A bound always has options. The kernel has already checked the invariants.
        let is_invariant = verdict.is_none() && named.options.is_null() && named.name != PROMISED;
        if is_invariant {
            return None;
        }
        Some((named.name.clone(), verdict.unwrap_or_else(|| judge_bound(named, measures))))
    });
    judged.collect()
}

fn judge_bound(named: &Named, measures: &VecMap<String, f64>) -> Verdict {
    if named.name == PROMISED {
        return Verdict::Unknown(
            "with these options, the protocol promises no check: name the checks".to_owned(),
        );
    }
    let band = match Band::deserialize(&named.options) {
        Ok(band) => band,
        // Validation rejects such a scenario.
        Err(error) => return Verdict::Unknown(error.to_string()),
    };
    let Some(number) = measures.get(&named.name) else {
        return Verdict::Unknown(format!("this run did not measure `{}`", named.name));
    };
    if band.contains(*number) {
        return Verdict::Pass;
    }
    Verdict::Fail(describe_miss(&named.name, *number, band), Subject::default())
}

/// Describes a value of the measure `name` that lies outside its bounds.
pub(crate) fn describe_miss(name: &str, value: f64, band: Band) -> String {
    let rounded = |number: f64| format_measure(name, number);
    let (relation, bounds) = match band {
        Band::Between((low, high)) => ("between", vec![low.0, high.0]),
        Band::AtMost(high) => ("at most", vec![high.0]),
        Band::AtLeast(low) => ("at least", vec![low.0]),
    };
    // Rounding must not make the value look equal to a bound.
    let is_close = bounds.iter().any(|bound| rounded(*bound) == rounded(value));
    let unit = if is_time_measure(name) { "ns" } else { "" };
    let show = |number: f64| if is_close { format!("{number}{unit}") } else { rounded(number) };
    let bounds: Vec<String> = bounds.into_iter().map(show).collect();
    format!("`{name}` is {}, but must be {relation} {}", show(value), bounds.join(" and "))
}

/// The completion time and latency of each successful operation, except final operations. Latency
/// counts from the intended start, in nanoseconds.
pub(crate) fn latencies(records: &ClientHistory) -> Vec<(SimTime, u64)> {
    // Search each client's list from the back, where its few operations in flight are. Unsuccessful
    // operations accumulate at the front.
    let mut begun: VecMap<NodeId, Vec<(OpId, u64)>> = VecMap::new();
    let mut latencies = Vec::new();
    for record in records.iter().filter(|record| !record.last) {
        match &record.event {
            HistoryEvent::Invoke { intended, .. } => {
                begun.entry(record.op.client).or_default().push((record.op, intended.nanos()));
            }
            HistoryEvent::Ok(_) => {
                let of_client = begun.entry(record.op.client).or_default();
                if let Some(place) = of_client.iter().rposition(|(op, _)| *op == record.op) {
                    let (_, intended) = of_client.remove(place);
                    latencies.push((record.time, record.time.nanos() - intended));
                }
            }
            HistoryEvent::Fail | HistoryEvent::Info => {}
        }
    }
    latencies
}

/// The number of operations that never completed.
pub(crate) fn open_operations(records: &ClientHistory) -> u64 {
    let begun =
        records.iter().filter(|record| matches!(record.event, HistoryEvent::Invoke { .. })).count();
    (2 * begun - records.len()) as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missed_bound_is_rounded_unless_that_hides_the_difference() {
        let band = Band::deserialize(serde_json::json!({ "at_most": 2e9 })).unwrap();
        let text = |value| describe_miss("a_ns", value, band);
        assert_eq!(text(2_852_980_745.0), "`a_ns` is 2.852s, but must be at most 2s");
        assert_eq!(text(2e9 + 1.0), "`a_ns` is 2000000001ns, but must be at most 2000000000ns");
    }
}
