//! Checks `expect`, `sometimes` and `measures` over all runs of a scenario.

use std::cmp::Reverse;

use super::assertions::AssertionSummary;
use super::bounds::{check_maxima, check_measures, describe_missing_values};
use super::checks::CheckTally;
use super::plan::UnitInfo;
use super::shares::is_clearly_above;
use super::tally::{
    FailureGroup, UnitTally, UnknownRun, UnknownRuns, WarningTally, first_sentence,
};
use crate::format::{Expect, ExpectedViolation};
use crate::load::{Criteria, point_plants_bug};
use crate::run::{MEASURES, RUN_PANICKED, SOMETIMES, Warning};
use crate::util::text::count_of;

/// A few generated scenarios are too large for their limits, or too slow. A sweep accepts that
/// unless their share is clearly above this.
const CUT_SHORT_SHARE: f64 = 0.02;
/// The same for generated runs that test nothing, because harsh faults have stopped all clients.
const UNTESTED_SHARE: f64 = 0.25;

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
    /// The runs of a question that made no progress.
    pub no_progress: UnknownRuns,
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
    /// The seed that shows it best, if a single run can.
    pub seed: Option<u64>,
    /// The signature of the failures that it is about, if it is about any.
    pub signature: Option<String>,
}

impl UnmetCriterion {
    /// A criterion that the runs have violated.
    #[must_use]
    pub fn violated(text: String) -> UnmetCriterion {
        UnmetCriterion { text, is_violation: true, seed: None, signature: None }
    }

    /// A criterion for which the runs lack the evidence.
    #[must_use]
    pub fn unknown(text: String) -> UnmetCriterion {
        UnmetCriterion { text, is_violation: false, seed: None, signature: None }
    }

    pub(super) fn of_seed(self, seed: u64) -> UnmetCriterion {
        UnmetCriterion { seed: Some(seed), ..self }
    }
}

/// The result of one or more units, such as `100 of 100 seeds passed` or `1 of 100 seeds failed`.
#[must_use]
pub fn describe_result(verdicts: &[UnitVerdict]) -> String {
    let sum = |count: fn(&UnitVerdict) -> u64| verdicts.iter().map(count).sum::<u64>();
    let seeds = count_of(sum(|unit| unit.runs), "seed");
    let failed = sum(|unit| unit.failed);
    let (passed, no_progress) = (sum(|unit| unit.passed), sum(|unit| unit.no_progress.count));
    let counted = match (failed, no_progress) {
        (0, 0) => format!("{passed} of {seeds} passed"),
        (0, _) => format!("{passed} of {seeds} passed, {no_progress} made no progress"),
        _ => format!("{failed} of {seeds} failed"),
    };
    let unexpected = sum(|unit| {
        let is_violated = unit.findings.iter().any(|finding| finding.is_violation);
        if is_violated && !unit.unit.criteria.expects_violation() { unit.failed } else { 0 }
    });
    let undecided =
        sum(|unit| unit.runs.saturating_sub(unit.passed + unit.failed + unit.no_progress.count));
    let unmet = sum(|unit| unit.findings.len() as u64);
    if unexpected > 0 {
        let others = failed - unexpected;
        if others == 0 { counted } else { format!("{counted}, {others} of them as expected") }
    } else if unmet > 0 && undecided > 0 {
        format!("{counted}, {undecided} unknown")
    } else if unmet > 0 {
        format!("{counted}, with {}", count_of(unmet, "unmet requirement"))
    } else if verdicts.iter().any(|unit| unit.as_expected.is_none()) {
        let remark = if failed > 0 { ", in scenarios that expect failures" } else { "" };
        format!("{counted}{remark}; not judged yet")
    } else if verdicts.iter().all(|unit| unit.shown.is_some()) && failed > 0 {
        format!("expected to fail, and {failed} of {seeds} did")
    } else if failed > 0 {
        format!("{counted}, as expected")
    } else {
        counted
    }
}

/// Checks one unit. Criteria that need all seeds are skipped unless `whole` is set.
#[must_use]
pub fn evaluate(unit: &UnitInfo, tally: &UnitTally, whole: bool) -> UnitVerdict {
    let criteria = &*unit.criteria;
    let mut findings = Vec::new();
    let mut warnings = remarks_on_runs(criteria, tally, whole);
    let mut shown = None;
    match &criteria.expect {
        Expect::Pass => {
            check_failures(criteria, tally, &mut findings);
            check_unknown_runs(criteria, tally, &mut findings, &mut warnings);
        }
        Expect::Violation(expected) => {
            shown = tally.shown.map(|(_, seed)| (tally.shown_count, seed));
            let panic = tally.first_panic.as_ref().filter(|_| expected.property != RUN_PANICKED);
            if let Some(UnknownRun { seed, why, .. }) = panic {
                findings
                    .push(UnmetCriterion::violated(format!("seed {seed}: {why}")).of_seed(*seed));
            }
            if whole && shown.is_none() {
                findings.push(check_missing_violation(expected, tally));
            }
        }
    }
    let mut checks = tally.checks.clone();
    let has_all_seeds = whole && tally.runs >= criteria.seeds;
    // A run that was cut short might have changed any statistic. But if a generated sweep tolerates
    // such runs, the others must carry its bounds and assertions too.
    let are_runs_whole = !tally.has_stalled_runs
        && (tally.cut_short.count == 0 || (criteria.is_generated && findings.is_empty()));
    findings.extend(check_unchecked_bounds(criteria, tally));
    if has_all_seeds && are_runs_whole {
        check_measures(criteria, tally, &mut findings);
        checks.mark_checked(MEASURES);
    } else if whole && tally.runs > 0 {
        check_maxima(criteria, tally, &mut findings);
        warnings.extend(describe_skipped_bounds(criteria));
    }
    if whole && tally.pass > 0 {
        warnings.extend(describe_missing_values(criteria, tally));
    }
    if let Some(reason) = why_without_sometimes(unit, tally) {
        checks.set_reason(SOMETIMES, reason);
    } else if has_all_seeds {
        check_sometimes(criteria, tally, &mut findings);
        checks.mark_checked(SOMETIMES);
    } else if whole && tally.runs > 0 {
        let seeds = count_of(criteria.seeds, "seed");
        warnings.push(format!(
            "warning: the milestones under `sometimes` were not checked, as that takes {seeds}"
        ));
    }
    let assertions = tally.assertions.summarize(tally.runs);
    check_assertions(
        &assertions,
        tally,
        has_all_seeds && are_runs_whole,
        &mut findings,
        &mut warnings,
    );
    // A unit without runs and without findings stays undecided.
    let decided =
        !findings.is_empty() || (tally.runs > 0 && (whole || !criteria.expects_violation()));
    UnitVerdict {
        unit: unit.clone(),
        passed: tally.pass,
        failed: tally.fail,
        no_progress: tally.no_progress.clone(),
        runs: tally.runs,
        checks,
        assertions,
        as_expected: decided.then_some(findings.is_empty()),
        findings,
        warnings,
        shown,
    }
}

/// The known bugs and the warnings of a unit's runs.
fn remarks_on_runs(criteria: &Criteria, tally: &UnitTally, whole: bool) -> Vec<String> {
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

/// The reason why a unit need not reach the milestones of `sometimes`, if there is one.
fn why_without_sometimes(unit: &UnitInfo, tally: &UnitTally) -> Option<&'static str> {
    let criteria = &unit.criteria;
    let planted = criteria.planted || point_plants_bug(&unit.point);
    if criteria.sometimes.is_empty() || planted || criteria.expects_violation() {
        Some("the scenario plants a bug, or expects a violation")
    } else if criteria.is_question && tally.spread.lacks_progress() {
        Some("most runs made no progress")
    } else {
        None
    }
}

/// The measures of a run without progress say nothing about a bound, because it has either gone on
/// in a fast world, or only shows how long its clients waited.
fn check_unchecked_bounds(criteria: &Criteria, tally: &UnitTally) -> Option<UnmetCriterion> {
    let has_bounds = criteria.bounds_each_run || criteria.bounds_statistics();
    if !has_bounds {
        return None;
    }
    describe_no_progress("the bounds could not be checked", &tally.no_progress)
}

/// A question has no answer if none of its points made progress. `verdicts` and `tallies` are those
/// of one scenario.
pub(super) fn require_some_progress(verdicts: &mut [UnitVerdict], tallies: &[UnitTally]) {
    if tallies.iter().any(|tally| tally.runs > 0 && !tally.spread.lacks_progress()) {
        return;
    }
    for verdict in verdicts.iter_mut().filter(|verdict| verdict.findings.is_empty()) {
        if let Some(finding) = describe_no_progress("no point has figures", &verdict.no_progress) {
            verdict.findings.push(finding);
            verdict.as_expected = Some(false);
        }
    }
}

fn describe_no_progress(consequence: &str, runs: &UnknownRuns) -> Option<UnmetCriterion> {
    let UnknownRun { seed, why, .. } = runs.first.as_ref()?;
    let runs = count_of(runs.count, "run");
    let text = format!("{consequence}: {runs} made no progress; seed {seed}: {why}");
    Some(UnmetCriterion::unknown(text).of_seed(*seed))
}

fn check_assertions(
    assertions: &[AssertionSummary],
    tally: &UnitTally,
    is_complete: bool,
    findings: &mut Vec<UnmetCriterion>,
    warnings: &mut Vec<String>,
) {
    let unmet = assertions.iter().filter_map(|assertion| assertion.describe_unmet(tally.runs));
    // A run that has ended early could still have reached an assertion.
    if is_complete && tally.fail == 0 {
        findings.extend(unmet.map(UnmetCriterion::unknown));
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
    let stalled = tally.no_progress.first.as_ref().filter(|_| tally.has_stalled_runs);
    if let Some(UnknownRun { seed, why, .. }) = tally.cut_short.first.as_ref().or(stalled) {
        UnmetCriterion::unknown(format!(
            "{property} was not violated; seed {seed} is unknown: {why}"
        ))
    } else if ran >= expected.within_seeds {
        UnmetCriterion::violated(format!(
            "expected-violation-missing: {property} was not violated within {seeds}"
        ))
    } else {
        UnmetCriterion::unknown(format!(
            "{property} should be violated within {seeds}, but only {ran} ran"
        ))
    }
}

fn describe_skipped_bounds(criteria: &Criteria) -> Option<String> {
    let seeds = count_of(criteria.seeds, "seed");
    criteria.bounds_statistics().then(|| {
        format!("warning: `measures` was not checked; it needs {seeds}, each run to its end")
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

/// Each kind of failure that is not known is a finding, the most frequent first.
fn check_failures(criteria: &Criteria, tally: &UnitTally, findings: &mut Vec<UnmetCriterion>) {
    let mut groups = Vec::from_iter(tally.failures.values());
    groups.retain(|group| !group.is_too_slow() && !criteria.is_known(&group.signature));
    groups.sort_by_key(|group| Reverse(group.runs));
    for FailureGroup { property, runs, seed, message, signature, .. } in groups {
        let verb = if *runs == 1 { "violates" } else { "violate" };
        let (runs, sentence) = (count_of(*runs, "run"), first_sentence(property, message));
        let text = format!("{runs} {verb} `{property}`; seed {seed}: {sentence}");
        let finding = UnmetCriterion::violated(text).of_seed(*seed);
        findings.push(UnmetCriterion { signature: Some(signature.clone()), ..finding });
    }
    if findings.is_empty() && tally.fail > 0 && tally.fail == tally.runs {
        findings.push(UnmetCriterion::unknown("every run ended at a known failure".to_owned()));
    }
}

/// Every run of a written scenario needs a verdict. Among generated ones, the others can carry it.
fn check_unknown_runs(
    criteria: &Criteria,
    tally: &UnitTally,
    findings: &mut Vec<UnmetCriterion>,
    warnings: &mut Vec<String>,
) {
    // A run that has ended at a failure could still have become unknown.
    let finished = tally.runs - tally.fail;
    let defect = tally.first_defect.as_ref().filter(|_| criteria.is_generated);
    let has_bounds = criteria.bounds_each_run || criteria.bounds_statistics();
    let is_plain_question = criteria.is_question && !has_bounds;
    let kinds = [
        (&tally.cut_short, "cut short", CUT_SHORT_SHARE, defect, false),
        // A question is not a test, and these runs still have true figures.
        (&tally.untested, "tested nothing", UNTESTED_SHARE, None, is_plain_question),
    ];
    for (runs, what, share, defect, is_accepted) in kinds {
        let Some(UnknownRun { seed, why, .. }) = defect.or(runs.first.as_ref()) else { continue };
        let is_frequent = criteria.is_generated && is_clearly_above(runs.count, finished, share);
        let verb = if runs.count == 1 { "is" } else { "are" };
        let mut text = format!("{} {verb} unknown ({what})", count_of(runs.count, "run"));
        if is_frequent {
            text += &format!(", which is clearly more than {} %", share * 100.0);
        }
        text += &format!("; seed {seed}: {why}");
        let is_rare = criteria.is_generated && !is_frequent && tally.pass > 0 && defect.is_none();
        if is_accepted || is_rare {
            warnings.push(format!("warning: {}", text.lines().next().unwrap_or_default()));
        } else {
            findings.push(UnmetCriterion::unknown(text).of_seed(*seed));
        }
    }
}

fn check_sometimes(criteria: &Criteria, tally: &UnitTally, findings: &mut Vec<UnmetCriterion>) {
    for (name, wanted) in &criteria.sometimes {
        let reached = tally.reached(name);
        // Probabilities are rounded to multiples of 2^-32. Without the tolerance, 30 % of 10 seeds
        // would round up to 4.
        let needed = (wanted.ratio() * tally.runs as f64 - 1e-6).ceil();
        if (reached as f64) < needed {
            findings.push(UnmetCriterion::unknown(format!(
                "`{name}` was reached in {reached} of {} ({:.1} %), expected at least {:.1} %",
                count_of(tally.runs, "seed"),
                reached as f64 * 100.0 / tally.runs.max(1) as f64,
                wanted.ratio() * 100.0
            )));
        }
    }
}
