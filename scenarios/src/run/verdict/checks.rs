//! Measures, history checks and bounds, evaluated at the end of a run.

use std::time::Duration;

use seedbed_interface::{ClientHistory, Verdict};
use seedbed_sim::{CLIENT_REPLY, CLIENT_REQUEST, HistoryEvent, Subject, VecMap};
use serde::Deserialize;
use serde_json::Value;

use crate::format::{Band, Check, Named, PROMISED, Scenario};
use crate::run::measure::latency::{
    AVAILABILITY, Demand, LATENCY_P50, LATENCY_P99, LONGEST_SILENCE, SERVICE_TIME_P50,
    SERVICE_TIME_P99, SUCCESS_SHARE,
};
use crate::run::record::{Messages, Operations};
use crate::run::search::{SEARCH_DELIVERIES, SEARCH_STATES};
use crate::run::world::World;
use crate::util::text::{format_measure, is_time_measure};

/// The measure that counts committed operations. Only runs with a script have it.
pub const OPERATIONS_COMMITTED: &str = "operations_committed";

const OPERATIONS_INFO: &str = "operations_info";
/// The measure of the time from the heal until the clients have finished.
pub(crate) const CLIENTS_FINISHED_TIME: &str = "clients_finished_ns";

/// The name and summary of each measure that all protocols share. A scenario can set bounds on them
/// in `checks`.
pub fn measure_names() -> &'static [(&'static str, &'static str)] {
    &[
        ("messages_per_operation", "messages between hosts per successful operation"),
        (LATENCY_P50, "the median time from when an operation is due until it ends"),
        (
            LATENCY_P99,
            "the 99th percentile of the time from when an operation is due until it ends",
        ),
        (SERVICE_TIME_P50, "the median time from sending until an operation ends; only on request"),
        (SERVICE_TIME_P99, "the 99th percentile of that time; only on request"),
        ("messages_sent", "messages sent, including client traffic"),
        ("bytes_sent", "bytes sent, including client traffic"),
        ("operations_ok", "successful operations"),
        (OPERATIONS_COMMITTED, "committed operations; only with a script"),
        (SEARCH_STATES, "the states that a search has visited"),
        (SEARCH_DELIVERIES, "the messages that the adversary of a search has delivered"),
        (OPERATIONS_INFO, "operations with an unknown outcome; only on request"),
        (AVAILABILITY, "the share of due operations that succeed, from 0 to 1; only on request"),
        (SUCCESS_SHARE, "the share of sent operations that succeed, from 0 to 1; only on request"),
        (LONGEST_SILENCE, "the longest time without a success; only on request"),
        (CLIENTS_FINISHED_TIME, "the time from the heal until clients finish; only on request"),
    ]
}

/// Computes the standard measures and those of the service.
pub(crate) fn measures(
    world: &World,
    scenario: &Scenario,
    messages: &Messages,
    operations: &Operations,
    demand: &Demand,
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
    let on_request =
        [SERVICE_TIME_P50, SERVICE_TIME_P99, AVAILABILITY, SUCCESS_SHARE, LONGEST_SILENCE];
    let requested = on_request.into_iter().filter(|name| scenario.wants_measure(name));
    for name in [LATENCY_P50, LATENCY_P99].into_iter().chain(requested) {
        if let Some(value) = demand.measure(name) {
            set(name, value);
        }
    }
    for measure in &scenario.measures {
        if let Some(part) = &measure.part
            && let Some(value) = Demand::of_part(world, part).measure(&part.of)
        {
            set(&measure.name, value);
        }
    }
    if scenario.wants_measure(OPERATIONS_INFO) {
        set(OPERATIONS_INFO, operations.info as f64);
    }
    for (name, number) in service.read(history, &|name| scenario.wants_measure(name)) {
        set(name, number);
    }
    measures
}

/// The result of one entry of `checks`.
pub(crate) struct CheckResult {
    check: Named,
    /// `None` for an invariant, or for a bound on a measure.
    verdict: Option<Verdict>,
    /// Whether a violation may go away if the final operations run later.
    pub(crate) is_eventual: bool,
}

impl CheckResult {
    pub(crate) fn has_failed(&self) -> bool {
        matches!(self.verdict, Some(Verdict::Fail(..)))
    }

    pub(crate) fn name(&self) -> &str {
        &self.check.name
    }

    /// The property and its verdict. `unfinished_for` is the time since the heal, if a client has
    /// not finished.
    pub(crate) fn conclude(
        &self,
        measures: &VecMap<String, f64>,
        unfinished_for: Option<Duration>,
    ) -> (String, Verdict) {
        let verdict = match &self.verdict {
            Some(verdict) => verdict.clone(),
            // A bound always has options, so this is an invariant. The kernel has checked it.
            None if self.check.options.is_null() => Verdict::Pass,
            None => judge_bound(&self.check, measures, unfinished_for),
        };
        (self.check.name.clone(), verdict)
    }
}

/// Checks the history. Returns one result per property, in the order of `checks`.
pub(crate) fn check_history(world: &World, scenario: &Scenario) -> Vec<CheckResult> {
    let mut results = Vec::new();
    for check in &scenario.checks {
        let Check::Checker(named) = check else { continue };
        let result = |check, verdict| CheckResult { check, verdict, is_eventual: false };
        if named.name != PROMISED {
            results.push(result(named.clone(), None));
        } else if let Some(why) = missing_promise(world) {
            results.push(result(named.clone(), Some(Verdict::Unknown(why.to_owned()))));
        } else {
            let promised = |name: &&str| Named { name: (*name).to_owned(), options: Value::Null };
            results.extend(world.promises.iter().map(|name| result(promised(name), None)));
        }
    }
    if results.is_empty() {
        return results;
    }

    let eventual = world.service.eventual_checks();
    for result in &mut results {
        result.is_eventual = eventual.contains(&result.check.name.as_str());
    }
    let Some(last_round) = world.last_round else {
        judge_on(world, world.records(), results.iter_mut().collect());
        return results;
    };
    // An eventual check must not see the final reads that came too early.
    let (earlier, latest) = world.records().split_at(last_round);
    let kept = earlier.iter().filter(|record| !record.last).chain(latest);
    let (eventual, others) = results.iter_mut().partition(|result| result.is_eventual);
    judge_on(world, &kept.cloned().collect::<Vec<_>>(), eventual);
    judge_on(world, world.records(), others);
    results
}

/// Says why the check `promised` has nothing to check, if that is so.
fn missing_promise(world: &World) -> Option<&'static str> {
    if world.promises.is_empty() {
        Some("with these options, the protocol promises no check: name the checks")
    } else if world.lacks_sticky_clients {
        Some(
            "the protocol promises its checks only to sticky clients: set `sticky` in the workload",
        )
    } else {
        None
    }
}

/// Fills in the verdicts of the history checkers among `results`.
fn judge_on(world: &World, history: &ClientHistory, results: Vec<&mut CheckResult>) {
    let names: Vec<&str> = results.iter().map(|result| result.check.name.as_str()).collect();
    let verdicts = world.service.judge(history, &names);
    for (result, verdict) in results.into_iter().zip(verdicts) {
        if verdict.is_some() {
            result.verdict = verdict;
        }
    }
}

fn judge_bound(
    named: &Named,
    measures: &VecMap<String, f64>,
    unfinished_for: Option<Duration>,
) -> Verdict {
    let band = match Band::deserialize(&named.options) {
        Ok(band) => band,
        // Validation rejects such a scenario.
        Err(error) => return Verdict::Unknown(error.to_string()),
    };
    if let (Some(time), Band::AtMost(most) | Band::Between((_, most))) = (unfinished_for, band)
        && named.name == CLIENTS_FINISHED_TIME
        && time.as_nanos() as f64 > most.0
    {
        let most = format_measure(&named.name, most.0);
        let message = format!("the clients must finish within {most} of the heal, but never did");
        return Verdict::Fail(message, Subject::default());
    }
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
