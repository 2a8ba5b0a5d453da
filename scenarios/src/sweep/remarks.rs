//! The lines about a unit that only inform. Anything that was not tested belongs in its verdict.

use super::tally::{UnitTally, WarningTally};
use crate::load::Criteria;
use crate::run::Warning;
use crate::util::text::count_of;

/// The known bugs and the warnings of a unit's runs.
pub(super) fn remarks_on_runs(criteria: &Criteria, tally: &UnitTally, whole: bool) -> Vec<String> {
    let mut warnings = describe_known(criteria, tally);
    warnings.extend(describe_warnings(criteria, tally));
    if whole {
        warnings.extend(describe_idle_faults(tally));
        warnings.extend(workload_gaps(tally).iter().map(|gap| format!("warning: {gap}")));
    }
    if !tally.refused_calls.is_empty() {
        let calls: Vec<&str> = tally.refused_calls.iter().map(String::as_str).collect();
        warnings.push(format!("system calls refused: {}", calls.join(", ")));
    }
    warnings
}

fn describe_warnings(criteria: &Criteria, tally: &UnitTally) -> Vec<String> {
    let describe = |(warning, WarningTally { runs, seed, message }): (&Warning, &WarningTally)| {
        format!("warning: {warning} in {}; seed {seed}: {message}", count_of(*runs, "run"))
    };
    notable_warnings(criteria, tally).map(describe).collect()
}

/// The warnings that count even if only some runs have them.
pub(super) fn notable_warnings<'a>(
    criteria: &Criteria,
    tally: &'a UnitTally,
) -> impl Iterator<Item = (&'a Warning, &'a WarningTally)> {
    tally.warnings.iter().filter(|(warning, _)| match warning {
        Warning::IdleFault => false,
        // Seeds generate heavy loads on purpose.
        Warning::OverloadedClients => !criteria.is_generated,
        _ => true,
    })
}

/// One seed in which a fault meets work is enough to test it.
pub(super) fn always_idle_faults(tally: &UnitTally) -> impl Iterator<Item = &WarningTally> {
    tally.idle_faults.values().filter(|idle| idle.runs == tally.runs)
}

/// The workloads, and the kinds of operation in them, that have not succeeded in any run. If no run
/// has passed, the user has heard of a worse problem.
#[must_use]
pub fn workload_gaps(tally: &UnitTally) -> Vec<String> {
    if tally.pass == 0 {
        return Vec::new();
    }
    let gaps = tally.workloads.describe_gaps();
    // Two workloads may be in each other's way, with another winner in each seed.
    let WarningTally { runs, seed, message } = &tally.workload_gaps;
    if gaps.is_empty() && *runs == tally.pass {
        return vec![format!(
            "in every run, some operations never succeeded; seed {seed}: {message}"
        )];
    }
    gaps.iter().map(|gap| format!("{gap} in any seed")).collect()
}

fn describe_idle_faults(tally: &UnitTally) -> Vec<String> {
    let describe = |WarningTally { seed, message, .. }: &WarningTally| {
        format!("warning: {} in every run; seed {seed}: {message}", Warning::IdleFault)
    };
    always_idle_faults(tally).map(describe).collect()
}

/// The number of failing runs whose signature `is_wanted`.
fn count_failures(tally: &UnitTally, is_wanted: &dyn Fn(&str) -> bool) -> u64 {
    let groups = tally.failures.values().filter(|group| !group.is_too_slow());
    groups.filter(|group| is_wanted(&group.signature)).map(|group| group.runs).sum()
}

fn describe_known(criteria: &Criteria, tally: &UnitTally) -> Vec<String> {
    let mut lines = Vec::new();
    for known in &criteria.known {
        let reason = &known.reason;
        if let Some(failure) = &known.failure {
            let runs =
                count_of(count_failures(tally, &|signature| known.matches(signature)), "run");
            lines.push(format!("known: {failure} in {runs} ({reason})"));
        }
        for (path, value) in known.pin.iter().flatten() {
            lines.push(format!("pinned: {path}={value} ({reason})"));
        }
    }
    lines
}
