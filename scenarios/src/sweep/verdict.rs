//! Judges each unit of a sweep by its runs.
//!
//! A unit passes only if all that its scenario asks for was tested, and held. Whatever is violated
//! or lacks evidence becomes a *finding*.

use std::cmp::Reverse;
use std::sync::Arc;

use serde_json::json;

use super::assertions::AssertionSummary;
use super::bounds::{check_maxima, check_measures, check_sometimes, describe_missing_values};
use super::checks::CheckTally;
use super::circumstances::SweepEnd;
use super::exit_codes::Exit;
use super::header::Header;
use super::plan::UnitInfo;
use super::remarks::remarks_on_runs;
use super::significance::is_clearly_above;
use super::spread::Spread;
use super::tally::{FailureGroup, Tally, UnitTally, UnknownRun, UnknownRuns, first_sentence};
use crate::format::{Expect, ExpectedViolation};
use crate::load::{Criteria, point_plants_bug};
use crate::run::{MEASURES, RUN_PANICKED, SOMETIMES, WorkloadSuccesses};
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

impl UnitVerdict {
    /// The exit code of a sweep with only this unit.
    #[must_use]
    pub fn exit(&self) -> Exit {
        if self.findings.iter().any(|finding| finding.is_violation) {
            Exit::Violated
        } else if self.findings.is_empty() {
            Exit::Success
        } else {
            Exit::Unknown
        }
    }

    fn add(&mut self, finding: UnmetCriterion) {
        self.findings.push(finding);
        self.as_expected = Some(false);
    }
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

/// Judges each unit of a sweep.
pub(super) fn evaluate_all(header: &Header, units: &[UnitInfo], tally: &Tally) -> Vec<UnitVerdict> {
    assert_eq!(units.len(), tally.units.len(), "each unit gets a verdict");
    // Bounds, shares and expected violations are about all runs together. A shard leaves them to
    // `merge`, and a sweep that something has cut off does not pass anyway.
    let circumstances = &header.circumstances;
    let is_whole = circumstances.shard.is_whole()
        && matches!(circumstances.ended, SweepEnd::Complete | SweepEnd::TimeUp)
        && tally.runs() > 0;

    let mut verdicts = Vec::new();
    for (unit, tally) in units.iter().zip(&tally.units) {
        let mut verdict = evaluate(unit, tally, is_whole);
        if is_whole
            && tally.runs == 0
            && verdict.findings.is_empty()
            && header.plans_runs_of(verdicts.len())
        {
            verdict.add(UnmetCriterion::unknown("none of its seeds has run".to_owned()));
        }
        verdicts.push(verdict);
    }
    if is_whole {
        require_progress(&mut verdicts, &tally.units);
        require_successes(&mut verdicts, &tally.units);
    }
    verdicts
}

/// Judges one unit. Only if the sweep `is_whole` does it judge the runs together.
fn evaluate(unit: &UnitInfo, tally: &UnitTally, is_whole: bool) -> UnitVerdict {
    let criteria = &*unit.criteria;
    let mut verdict = UnitVerdict {
        unit: unit.clone(),
        runs: tally.runs,
        passed: tally.pass,
        failed: tally.fail,
        no_progress: tally.no_progress.clone(),
        checks: tally.checks.clone(),
        assertions: tally.assertions.summarize(tally.runs),
        findings: Vec::new(),
        warnings: remarks_on_runs(criteria, tally, is_whole),
        as_expected: None,
        shown: None,
    };
    match &criteria.expect {
        Expect::Pass => {
            check_failures(criteria, tally, &mut verdict.findings);
            check_unknown_runs(criteria, tally, &mut verdict.findings, &mut verdict.warnings);
        }
        Expect::Violation(expected) => check_violation(expected, tally, is_whole, &mut verdict),
    }
    // The measures of a run without progress say nothing about a bound, because it has either gone
    // on in a fast world, or only shows how long its clients waited.
    if criteria.bounds_each_run || criteria.bounds_statistics() {
        let unchecked = describe_no_progress("the bounds could not be checked", &tally.no_progress);
        verdict.findings.extend(unchecked);
    }
    if is_whole && tally.runs > 0 {
        check_together(tally, &mut verdict);
    }
    // A unit without runs and without findings stays undecided.
    let has_enough_runs = tally.runs > 0 && (is_whole || !criteria.expects_violation());
    if has_enough_runs || !verdict.findings.is_empty() {
        verdict.as_expected = Some(verdict.findings.is_empty());
    }
    verdict
}

/// Checks the bounds, the shares and the assertions, however few seeds have run.
fn check_together(tally: &UnitTally, verdict: &mut UnitVerdict) {
    let criteria = Arc::clone(&verdict.unit.criteria);
    if tally.pass > 0 {
        verdict.warnings.extend(describe_missing_values(&criteria, tally));
    }
    // A run that has failed or was cut short lacks the rest of its figures and milestones. The unit
    // does not pass anyway, so a statistic over what is left could only mislead.
    let is_decided = !verdict.findings.is_empty();
    let has_partial_runs = tally.fail > 0 || tally.cut_short.count > 0 || tally.has_stalled_runs;
    if is_decided && has_partial_runs {
        verdict.findings.extend(check_maxima(&criteria, tally));
        for criterion in [MEASURES, SOMETIMES] {
            verdict.checks.set_reason(criterion, "some runs did not reach their end");
        }
        return;
    }

    verdict.findings.extend(check_measures(&criteria, tally));
    verdict.checks.mark_checked(MEASURES);

    // A planted bug changes what happens, and ends its runs early.
    if criteria.planted || point_plants_bug(&verdict.unit.point) || criteria.expects_violation() {
        verdict.checks.set_reason(SOMETIMES, "the scenario plants a bug, or expects a violation");
    } else if criteria.is_question && tally.spread.lacks_progress() {
        verdict.checks.set_reason(SOMETIMES, "most runs made no progress");
    } else {
        verdict.findings.extend(check_sometimes(&criteria, tally));
        verdict.checks.mark_checked(SOMETIMES);
    }

    if !criteria.expects_violation() {
        let unmet = verdict.assertions.iter().filter_map(|one| one.describe_unmet(tally.runs));
        verdict.findings.extend(unmet.map(UnmetCriterion::unknown));
    }
}

/// A question has no answer if none of its points made progress.
fn require_progress(verdicts: &mut [UnitVerdict], tallies: &[UnitTally]) {
    let of_verdicts = verdicts.chunk_by_mut(|one, next| one.unit.scenario == next.unit.scenario);
    let of_tallies = tallies.chunk_by(|one, next| one.spread.scenario == next.spread.scenario);
    for (verdicts, tallies) in of_verdicts.zip(of_tallies) {
        if tallies.iter().any(|tally| tally.runs > 0 && !tally.spread.lacks_progress()) {
            continue;
        }
        for verdict in verdicts.iter_mut().filter(|verdict| verdict.findings.is_empty()) {
            if let Some(finding) =
                describe_no_progress("no point has figures", &verdict.no_progress)
            {
                verdict.add(finding);
            }
        }
    }
}

/// Every safety check holds for an operation that is always refused, so each kind that the clients
/// try must succeed somewhere. In a question, it is enough that it does so at one point.
fn require_successes(verdicts: &mut [UnitVerdict], tallies: &[UnitTally]) {
    let is_same = |one: &Spread, next: &Spread| {
        one.scenario == next.scenario && one.protocol == next.protocol
    };
    let mut verdicts = verdicts.iter_mut();
    for points in tallies.chunk_by(|one, next| is_same(&one.spread, &next.spread)) {
        let mut successes = WorkloadSuccesses::default();
        for tally in points {
            successes.add(&tally.workloads);
        }
        let never_succeeded = successes.kinds_without_success();
        for (tally, verdict) in points.iter().zip(&mut verdicts) {
            let criteria = &verdict.unit.criteria;
            let mut kinds = tally.workloads.kinds_without_success();
            kinds.retain(|kind| {
                never_succeeded.contains(kind) && !criteria.unreachable.contains(kind)
            });
            let would_pass = tally.pass > 0 && verdict.findings.is_empty();
            if would_pass && !kinds.is_empty() && !criteria.expects_violation() {
                verdict.add(UnmetCriterion::unknown(format!(
                    "no `{}` has succeeded in any seed; if that is expected, add \"unreachable\": {}",
                    kinds.join("` or `"),
                    json!(kinds)
                )));
            }
        }
    }
}

fn describe_no_progress(consequence: &str, runs: &UnknownRuns) -> Option<UnmetCriterion> {
    let UnknownRun { seed, why, .. } = runs.first.as_ref()?;
    let runs = count_of(runs.count, "run");
    let text = format!("{consequence}: {runs} made no progress; seed {seed}: {why}");
    Some(UnmetCriterion::unknown(text).of_seed(*seed))
}

/// Checks a scenario that must fail. A panic of the runner is never what it means.
fn check_violation(
    expected: &ExpectedViolation,
    tally: &UnitTally,
    is_whole: bool,
    verdict: &mut UnitVerdict,
) {
    verdict.shown = tally.shown.map(|(_, seed)| (tally.shown_count, seed));
    if let Some(UnknownRun { seed, why, .. }) = &tally.first_panic
        && expected.property != RUN_PANICKED
    {
        let finding = UnmetCriterion::violated(format!("seed {seed}: {why}"));
        verdict.findings.push(finding.of_seed(*seed));
    }
    if is_whole && verdict.shown.is_none() {
        verdict.findings.push(check_missing_violation(expected, tally));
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
