//! Lowers the load, and heals earlier.

use serde_json::{Value, json};

use super::Case;
use super::faults::is_setup;
use crate::failure::edit::{entries, items, shorter_lists, time_of, top, with};
use crate::format::{FaultKind, Nanos};

/// Round counts and rates.
const COUNTS: [u64; 14] = [1, 2, 3, 4, 5, 7, 10, 15, 20, 30, 50, 100, 200, 500];
/// Round times, in milliseconds.
const TIMES: [u64; 19] = [
    1, 10, 100, 200, 500, 1_000, 2_000, 3_000, 4_000, 5_000, 7_000, 10_000, 15_000, 20_000, 30_000,
    45_000, 60_000, 90_000, 120_000,
];

/// The round numbers below `limit`, smallest first.
pub(super) fn counts_below(limit: f64) -> impl Iterator<Item = u64> {
    COUNTS.into_iter().filter(move |count| (*count as f64) < limit)
}

pub(super) fn fewer_workloads(case: &Case) -> Vec<Value> {
    ["silences", "workloads"].map(|field| shorter_lists(&case.scenario, &top(field), 0)).concat()
}

/// Lowers `clients` or `rate` of one workload. Any other option may decide a guarantee, as
/// `"by": "compare-and-set"` does. Fewer `keys` would add contention.
pub(super) fn less_load(case: &Case) -> Vec<Value> {
    let mut proposed = Vec::new();
    for (index, workload) in items(&case.scenario, &top("workloads")).iter().enumerate() {
        for (name, options) in workload.as_object().into_iter().flatten() {
            for field in ["clients", "rate"] {
                let place = top("workloads").index(index).key(name).key(field);
                let values = lower(&options[field]).into_iter();
                proposed.extend(values.map(|value| with(&case.scenario, &place, value)));
            }
        }
    }
    proposed
}

/// The round values below a count or a rate, smallest first.
fn lower(value: &Value) -> Vec<Value> {
    if let Some(count) = value.as_f64() {
        return counts_below(count).map(Value::from).collect();
    }
    let Some((count, unit)) = value.as_str().and_then(|rate| rate.split_once('/')) else {
        return Vec::new();
    };
    let counts = counts_below(count.parse().unwrap_or_default());
    counts.map(|count| json!(format!("{count}/{unit}"))).collect()
}

/// Ends the faults and the load earlier. `settle` stays, because it is the time to recover.
pub(super) fn earlier_heal(case: &Case) -> Vec<Value> {
    let scenario = &case.scenario;
    // An earlier heal could cut off a script, a change of configuration, or the `join` of a host
    // that has left.
    let has_plan = entries(scenario).iter().any(|entry| {
        entry.is_in_script() || entry.is(FaultKind::Leave) || is_setup(entry, scenario)
    });
    let can_move = !has_plan && !case.has_lasting_faults();
    let Some(heal_at) = time_of(&scenario["end"]["heal_at"]).filter(|_| can_move) else {
        return Vec::new();
    };
    let earlier = TIMES.into_iter().map(Nanos::from_millis).filter(|time| *time < heal_at);
    earlier.map(|time| with(scenario, &top("end").key("heal_at"), json!(time))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_least_comes_first_and_only_less_is_proposed() {
        assert_eq!(lower(&json!(3)), [json!(1), json!(2)]);
        assert_eq!(lower(&json!("3/s")), [json!("1/s"), json!("2/s")]);
        assert!(lower(&Value::Null).is_empty());
    }
}
