//! Checks `expect`, `sometimes` and `measures` over all runs of a scenario.

use super::assertions::AssertionSummary;
use super::checks::CheckTally;
use super::plan::UnitInfo;
use super::tally::{InconclusiveRun, UnitTally, WarningTally};
use crate::format::{Band, Expect, ExpectedViolation, Statistic, measure_name};
use crate::load::{Criteria, point_plants_bug};
use crate::run::{MEASURES, RUN_PANICKED, SOMETIMES, Warning, describe_miss};
use crate::util::quantile::percentile;
use crate::util::text::count_of;

/// Some generated scenarios are too harsh for any operation to succeed, or too large for their
/// limits. A sweep only warns of them while they stay below this share of its runs.
const GENERATED_UNPROVEN_PERCENT: u64 = 2;
/// The same for generated runs whose workloads complete nothing.
const GENERATED_IDLE_PERCENT: u64 = 25;

/// The result of one unit of a sweep.
#[derive(Clone, Debug, PartialEq)]
pub struct UnitVerdict {
    /// The unit.
    pub unit: UnitInfo,
    /// The number of runs.
    pub runs: u64,
    /// The number of runs that passed.
    pub passed: u64,
    /// The number of runs that violated a property.
    pub failed: u64,
    /// The checked and the skipped properties.
    pub checks: CheckTally,
    /// The assertions in hosted code, the worst first.
    pub assertions: Vec<AssertionSummary>,
    /// The unmet criteria.
    pub findings: Vec<UnmetCriterion>,
    /// One line for each known bug, and for each kind of warning. They do not affect the result.
    pub warnings: Vec<String>,
    /// Whether all criteria are met. `None` if too few runs are available, as in a shard.
    pub as_expected: Option<bool>,
    /// For an expected violation: the number of seeds that found it, and the first such seed.
    pub shown: Option<(u64, u64)>,
}

/// An unmet criterion.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnmetCriterion {
    /// A one-line description.
    pub text: String,
    /// True for a violation, false for missing evidence.
    pub is_violation: bool,
}

/// The result of one or more units, such as `100 of 100 seeds passed` or `1 of 100 seeds failed`.
#[must_use]
pub fn describe_result(verdicts: &[UnitVerdict]) -> String {
    let sum = |count: fn(&UnitVerdict) -> u64| verdicts.iter().map(count).sum::<u64>();
    let seeds = count_of(sum(|unit| unit.runs), "seed");
    let failed = sum(|unit| unit.failed);
    let counted = match failed {
        0 => format!("{} of {seeds} passed", sum(|unit| unit.passed)),
        _ => format!("{failed} of {seeds} failed"),
    };
    let unexpected = sum(|unit| {
        let is_violated = unit.findings.iter().any(|finding| finding.is_violation);
        if is_violated && !unit.unit.criteria.expects_violation() { unit.failed } else { 0 }
    });
    let undecided = sum(|unit| unit.runs.saturating_sub(unit.passed + unit.failed));
    let unmet = sum(|unit| unit.findings.len() as u64);
    if unexpected > 0 {
        let others = failed - unexpected;
        if others == 0 { counted } else { format!("{counted}, {others} of them as expected") }
    } else if unmet > 0 && undecided > 0 {
        format!("{counted}, and {undecided} proved nothing")
    } else if unmet > 0 {
        format!("{counted}, with {}", count_of(unmet, "unmet requirement"))
    } else if verdicts.iter().any(|unit| unit.as_expected.is_none()) {
        format!("{counted}; not judged yet")
    } else if failed > 0 {
        format!("{counted}, as expected")
    } else {
        counted
    }
}

fn violated(text: String) -> UnmetCriterion {
    UnmetCriterion { text, is_violation: true }
}

fn not_shown(text: String) -> UnmetCriterion {
    UnmetCriterion { text, is_violation: false }
}

/// Checks one unit. Criteria that need all seeds are skipped unless `whole` is set.
#[must_use]
pub fn evaluate(unit: &UnitInfo, tally: &UnitTally, whole: bool) -> UnitVerdict {
    let criteria = &*unit.criteria;
    let mut findings = Vec::new();
    let mut warnings = describe_known(criteria, tally);
    warnings.extend(describe_warnings(criteria, tally));
    if whole {
        warnings.extend(describe_idle_faults(tally));
    }
    if !tally.refused_calls.is_empty() {
        let calls: Vec<&str> = tally.refused_calls.iter().map(String::as_str).collect();
        warnings.push(format!("system calls refused: {}", calls.join(", ")));
    }
    let mut shown = None;
    match &criteria.expect {
        Expect::Pass => check_runs(criteria, tally, &mut findings, &mut warnings),
        Expect::Violation(expected) => {
            shown = tally.shown.map(|(_, seed)| (tally.shown_count, seed));
            let panic = tally.first_panic.as_ref().filter(|_| expected.property != RUN_PANICKED);
            findings.extend(
                panic.map(|record| violated(format!("seed {}: {}", record.seed, record.why))),
            );
            if whole && shown.is_none() {
                findings.push(check_missing_violation(expected, tally));
            }
        }
    }
    let mut checks = tally.checks.clone();
    let has_all_seeds = whole && tally.runs >= criteria.seeds;
    // Skip the bounds if a run reached a limit, because its measures are incomplete.
    if has_all_seeds && tally.unknown == 0 {
        check_measures(criteria, tally, &mut findings);
        checks.mark_checked(MEASURES);
    } else if whole && tally.runs > 0 {
        check_maxima(criteria, tally, &mut findings);
        warnings.extend(describe_skipped_bounds(criteria));
    }
    let planted = criteria.planted || point_plants_bug(&unit.point);
    let has_sometimes = !criteria.sometimes.is_empty() && !planted && !criteria.expects_violation();
    if !has_sometimes {
        checks.set_reason(SOMETIMES, "the scenario plants a bug, or expects a violation");
    } else if has_all_seeds {
        check_sometimes(criteria, tally, &mut findings);
        checks.mark_checked(SOMETIMES);
    } else if whole && tally.runs > 0 {
        let seeds = count_of(criteria.seeds, "seed");
        warnings.push(format!(
            "warning: the milestones under `sometimes` need {seeds}, and were not checked"
        ));
    }
    let assertions = tally.assertions.summarize(tally.runs);
    check_assertions(&assertions, tally, has_all_seeds, &mut findings, &mut warnings);
    // A unit without runs and without findings stays undecided.
    let decided =
        !findings.is_empty() || (tally.runs > 0 && (whole || !criteria.expects_violation()));
    UnitVerdict {
        unit: unit.clone(),
        passed: tally.pass,
        failed: tally.fail,
        runs: tally.runs,
        checks,
        assertions,
        as_expected: decided.then_some(findings.is_empty()),
        findings,
        warnings,
        shown,
    }
}

fn check_assertions(
    assertions: &[AssertionSummary],
    tally: &UnitTally,
    has_all_seeds: bool,
    findings: &mut Vec<UnmetCriterion>,
    warnings: &mut Vec<String>,
) {
    let unmet = assertions.iter().filter_map(|assertion| assertion.describe_unmet(tally.runs));
    // A run that has ended early could still have reached an assertion.
    if has_all_seeds && tally.fail + tally.unknown == 0 {
        findings.extend(unmet.map(not_shown));
    } else if findings.is_empty() {
        warnings.extend(unmet.map(|text| format!("warning: {text}")));
    }
}

fn check_missing_violation(expected: &ExpectedViolation, tally: &UnitTally) -> UnmetCriterion {
    let property = match &expected.message_contains {
        Some(text) => format!("`{}` with the message `{text}`", expected.property),
        None => format!("`{}`", expected.property),
    };
    let seeds = count_of(expected.within_seeds, "seed");
    let ran = tally.early;
    if let Some(InconclusiveRun { seed, why, .. }) = &tally.first_unknown {
        not_shown(format!("{property} was not violated; seed {seed} is unknown: {why}"))
    } else if ran >= expected.within_seeds {
        violated(format!("expected-violation-missing: {property} was not violated within {seeds}"))
    } else {
        not_shown(format!("{property} should be violated within {seeds}, but only {ran} ran"))
    }
}

fn describe_skipped_bounds(criteria: &Criteria) -> Option<String> {
    let has_bounds = criteria.measures.iter().any(|measure| measure.bounds().next().is_some());
    let seeds = count_of(criteria.seeds, "seed");
    has_bounds.then(|| {
        format!("warning: `measures` was not checked; it needs {seeds}, and no unknown run")
    })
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

fn check_runs(
    criteria: &Criteria,
    tally: &UnitTally,
    findings: &mut Vec<UnmetCriterion>,
    warnings: &mut Vec<String>,
) {
    let known = count_failures(tally, &|signature| criteria.is_known(signature));
    if tally.fail > known {
        findings.push(violated(format!("{} failed", count_of(tally.fail - known, "run"))));
    } else if known > 0 && known == tally.runs {
        findings.push(not_shown("every run ended at a known failure".to_owned()));
    }
    let defect = tally.first_defect.as_ref().filter(|_| criteria.is_generated);
    let unproven = [
        ("reached no verdict (unknown)", tally.unknown, defect.or(tally.first_unknown.as_ref())),
        ("proved nothing (vacuous)", tally.vacuous, tally.first_vacuous.as_ref()),
    ];
    let allowance = (tally.runs - known) * GENERATED_UNPROVEN_PERCENT;
    // Harsh faults stop all clients in some seeds. The other seeds then carry the verdict.
    let idle_allowance = (tally.runs - known) * GENERATED_IDLE_PERCENT;
    let is_rare = (tally.unknown + tally.vacuous - tally.idle) * 100 < allowance
        && tally.idle * 100 <= idle_allowance
        && defect.is_none();
    for (what, runs, first) in unproven.into_iter().filter(|(_, runs, _)| *runs > 0) {
        let first = first.map(|first| format!("; seed {}: {}", first.seed, first.why));
        let text = format!("{} {what}{}", count_of(runs, "run"), first.unwrap_or_default());
        if criteria.is_generated && is_rare {
            warnings.push(format!("warning: {text}"));
        } else {
            findings.push(not_shown(text));
        }
    }
}

fn check_measures(criteria: &Criteria, tally: &UnitTally, findings: &mut Vec<UnmetCriterion>) {
    for measure in &criteria.measures {
        let name = &measure.name;
        let Some(values) = tally.values.get(name).filter(|values| !values.is_empty()) else {
            // Without a bound, "did not happen" is a result like any other.
            if measure.bounds().next().is_some() {
                findings.push(not_shown(format!("no run measured `{}`", measure_name(name))));
            }
            continue;
        };
        for (statistic, band) in measure.bounds() {
            findings.extend(check_bound(name, values, statistic, band));
        }
    }
}

/// More seeds cannot lower a maximum, so a few are enough to exceed its bound.
fn check_maxima(criteria: &Criteria, tally: &UnitTally, findings: &mut Vec<UnmetCriterion>) {
    for measure in criteria.measures.iter().filter(|_| tally.unknown == 0) {
        if let Some(Band::AtMost(most) | Band::Between((_, most))) = measure.max
            && let Some(values) = tally.values.get(&measure.name)
        {
            findings.extend(check_bound(&measure.name, values, Statistic::Max, Band::AtMost(most)));
        }
    }
}

/// An unfinished run could have had any value. The bound must hold whatever that value is.
fn check_bound(
    name: &str,
    values: &[f64],
    statistic: Statistic,
    band: Band,
) -> Option<UnmetCriterion> {
    let assuming = |unfinished: f64| {
        let or_assumed = |value: &f64| if value.is_finite() { *value } else { unfinished };
        let mut sorted: Vec<f64> = values.iter().map(or_assumed).collect();
        // The mean also needs sorted values. Otherwise the float sum would depend on the order in
        // which runs finish.
        sorted.sort_by(f64::total_cmp);
        statistic_of(statistic, &sorted)
    };
    let (title, lowest) = assuming(0.0);
    let (_, highest) = assuming(f64::INFINITY);
    if band.contains(lowest) && band.contains(highest) {
        return None;
    }
    let is_too_high =
        matches!(band, Band::AtMost(most) | Band::Between((_, most)) if lowest > most.0);
    if is_too_high || lowest == highest {
        return Some(violated(format!("the {title} of {}", describe_miss(name, lowest, band))));
    }
    let unfinished = values.iter().filter(|value| value.is_infinite()).count();
    let (name, cases) = (measure_name(name), count_of(unfinished as u64, "case"));
    Some(not_shown(format!("the {title} of `{name}` is unknown, because {cases} never finished")))
}

/// A statistic's title, and its value.
fn statistic_of(statistic: Statistic, sorted: &[f64]) -> (&'static str, f64) {
    let rank = |percent: u64| percentile(sorted, percent).expect("a judged measure has values");
    match statistic {
        Statistic::Mean => ("mean", sorted.iter().sum::<f64>() / sorted.len() as f64),
        Statistic::P50 => ("median", rank(50)),
        Statistic::P99 => ("99th percentile", rank(99)),
        Statistic::Max => ("maximum", rank(100)),
    }
}

fn check_sometimes(criteria: &Criteria, tally: &UnitTally, findings: &mut Vec<UnmetCriterion>) {
    for (name, wanted) in &criteria.sometimes {
        let reached = tally.reached(name);
        // Probabilities are rounded to multiples of 2^-32. Without the tolerance, 30 % of 10 seeds
        // would round up to 4.
        let needed = (wanted.ratio() * tally.runs as f64 - 1e-6).ceil();
        if (reached as f64) < needed {
            findings.push(not_shown(format!(
                "`{name}` was reached in {reached} of {} ({:.1} %), expected at least {:.1} %",
                count_of(tally.runs, "seed"),
                reached as f64 * 100.0 / tally.runs.max(1) as f64,
                wanted.ratio() * 100.0
            )));
        }
    }
}
