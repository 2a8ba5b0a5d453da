//! Takes large steps on a failure with many clients, many operations or a long run.
//!
//! Each run of such a failure is expensive, and the other reductions need hundreds of runs. A tenth
//! of the load costs about a tenth, so it can be tried with many seeds for the price of one run.

use seedbed_sim::VecSet;
use serde_json::{Value, json};

use super::faults::can_remove;
use super::{Case, values};
use crate::failure::edit::{Section, entries, value_at, without};
use crate::format::{Nanos, Path};

/// A failure that exceeds one of these is large.
const SMALL_CLIENTS: u64 = 16;
const SMALL_OPERATIONS: u64 = 1_000;
const SMALL_HEAL_AT: Nanos = Nanos::from_secs(60);
/// A step divides by one of these.
const FACTORS: [u64; 4] = [30, 10, 3, 2];
/// A step leaves at least this many clients, keys, and operations in a second, because few bugs
/// show with less. The fine reductions may go lower.
const FLOORS: [(&str, u64); 3] = [("clients", 4), ("keys", 3), ("rate", 20)];
/// The further seeds of a step that does not make the run much cheaper.
const FEW_SEEDS: u64 = 2;
/// While a failure is large, the further seeds of a fine reduction have about this many events.
const SEED_EVENTS: u64 = 200_000;

/// A much smaller scenario, and the number of further seeds that it is worth.
pub(super) struct LargeStep {
    pub(super) scenario: Value,
    pub(super) more_seeds: u64,
}

pub(super) fn is_large(case: &Case) -> bool {
    let workloads = case.parsed.workloads.iter();
    let clients: u64 = workloads.filter_map(|workload| workload.options["clients"].as_u64()).sum();
    let counts = case.record.operations;
    let heal_at = case.parsed.end.as_ref().and_then(|end| end.heal_at);
    clients > SMALL_CLIENTS
        || counts.ok + counts.fail + counts.info > SMALL_OPERATIONS
        || heal_at.is_some_and(|time| time > SMALL_HEAL_AT)
}

/// How many of `wanted` seeds a candidate for this case may get.
pub(super) fn affordable_seeds(case: &Case, wanted: u64) -> u64 {
    if is_large(case) { wanted.min(SEED_EVENTS / case.record.events.max(1)) } else { wanted }
}

/// The steps, largest first.
pub(super) fn steps(case: &Case) -> Vec<LargeStep> {
    // With its clients, a workload also loses keys, so that each key stays as busy as it was. That
    // could slow a protocol down, but must not break a promise.
    let together: &[&str] =
        if case.is_safety_failure() { &["clients", "rate", "keys"] } else { &["clients", "rate"] };
    let mut steps = Vec::new();
    for factor in FACTORS {
        let cheap = [Some(divided(case, together, factor)), shortened(case, factor)];
        let more_seeds = 2 * factor;
        steps
            .extend(cheap.into_iter().flatten().map(|scenario| LargeStep { scenario, more_seeds }));
    }
    // Some bugs need many clients but few operations, or the reverse.
    for factor in FACTORS {
        for option in values::LOAD_OPTIONS {
            let scenario = divided(case, &[option], factor);
            steps.push(LargeStep { scenario, more_seeds: FEW_SEEDS });
        }
    }
    let mut seen = VecSet::from([case.scenario.to_string()]);
    steps.retain(|step| seen.insert(step.scenario.to_string()));
    steps
}

/// Divides these options of all workloads.
fn divided(case: &Case, options: &[&str], factor: u64) -> Value {
    let mut scenario = case.scenario.clone();
    for (index, workload) in case.parsed.workloads.iter().enumerate() {
        for (option, floor) in FLOORS.into_iter().filter(|(option, _)| options.contains(option)) {
            if let Some(value) = divide(&workload.options[option], factor, floor) {
                let place = Section::Workloads.item(index).key(&workload.name).key(option);
                *value_at(&mut scenario, &place) = value;
            }
        }
    }
    scenario
}

/// A fraction of a count or a rate, but at least `floor`. `None` if that is no less.
fn divide(value: &Value, factor: u64, floor: u64) -> Option<Value> {
    let lower = |count: u64, floor| Some((count / factor).max(floor)).filter(|less| *less < count);
    if let Some(count) = value.as_u64() {
        return lower(count, floor).map(Value::from);
    }
    let (count, unit) = value.as_str()?.split_once('/')?;
    let count = lower(count.parse().ok()?, if unit == "s" { floor } else { 1 })?;
    Some(json!(format!("{count}/{unit}")))
}

/// Heals after a fraction of the time, and removes what would begin later.
fn shortened(case: &Case, factor: u64) -> Option<Value> {
    let millis = values::movable_heal(case)?.0 / factor / Nanos::from_millis(1).0;
    let heal_at = Nanos::from_millis(millis);
    if heal_at < Nanos::from_secs(1) {
        return None;
    }
    let all = entries(&case.parsed);
    let late = all.iter().filter(|entry| {
        entry.index_in(Section::Faults).is_some() && entry.start().is_some_and(|at| at >= heal_at)
    });
    let late: Vec<Path> = late.map(|entry| entry.place.clone()).collect();
    let earlier = case.edited(&|scenario| {
        scenario.quiet_periods.retain(|period| period.at.0 + period.duration.0 <= heal_at.0);
        scenario.silences.retain(|silence| silence.at < heal_at);
        if let Some(end) = &mut scenario.end {
            end.heal_at = Some(heal_at);
        }
    });
    can_remove(&all, &late).then(|| without(&earlier, &late))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_division_stops_at_its_floor_and_never_raises_a_value() {
        assert_eq!(divide(&json!(300), 10, 4), Some(json!(30)));
        assert_eq!(divide(&json!("400/s"), 30, 20), Some(json!("20/s")));
        assert_eq!(divide(&json!("4/ms"), 2, 20), Some(json!("2/ms")));
        assert_eq!(divide(&json!(3), 2, 4), None);
    }
}
