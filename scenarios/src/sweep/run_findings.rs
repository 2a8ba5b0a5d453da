//! Stage 1 of a verdict: the findings that single runs give.
//!
//! Apart from passing and failing, a run can be unknown in three ways:
//!
//! | the run | because | a written scenario | generated scenarios |
//! |---|---|---|---|
//! | was *cut short* | a limit kept it from a verdict | is unknown | tolerate 2 % |
//! | *tested nothing* | a fault or a check met nothing | is unknown | tolerate 25 % |
//! | made *no progress* | the system stalled at a point of a question | has an answer | |

use std::cmp::Reverse;

use super::finding::Finding;
use super::significance::is_clearly_above;
use super::tally::{FailureGroup, UnitTally, UnknownRun, UnknownRuns, first_sentence};
use crate::format::{Expect, ExpectedViolation};
use crate::load::Criteria;
use crate::run::RUN_PANICKED;
use crate::util::text::count_of;

/// A way in which a run can be unknown.
struct UnknownKind {
    name: &'static str,
    /// A sweep of generated scenarios accepts such runs unless their share is clearly above this.
    tolerated_share: f64,
}

/// A few generated scenarios are too large for their limits, or too slow.
const CUT_SHORT: UnknownKind = UnknownKind { name: "cut short", tolerated_share: 0.02 };
/// In others, harsh faults stop all clients.
const UNTESTED: UnknownKind = UnknownKind { name: "tested nothing", tolerated_share: 0.25 };

/// What the single runs of a unit have shown.
#[derive(Default)]
pub(super) struct RunFindings {
    pub(super) findings: Vec<Finding>,
    /// A warning for each kind of unknown run that does not keep the unit from passing.
    pub(super) tolerated: Vec<String>,
}

pub(super) fn check_runs(criteria: &Criteria, tally: &UnitTally, is_whole: bool) -> RunFindings {
    let mut result = RunFindings::default();
    match &criteria.expect {
        Expect::Pass => {
            result.findings = check_failures(criteria, tally);
            result.check_cut_short(criteria, tally);
            result.check_untested(criteria, tally);
        }
        Expect::Violation(expected) => result.findings = check_violation(expected, tally, is_whole),
    }
    // The measures of a run without progress say nothing about a bound, because it has either gone
    // on in a fast world, or only shows how long its clients waited.
    if criteria.bounds_each_run || criteria.bounds_statistics() {
        let unchecked = describe_no_progress("the bounds could not be checked", &tally.no_progress);
        result.findings.extend(unchecked);
    }
    result
}

impl RunFindings {
    fn check_cut_short(&mut self, criteria: &Criteria, tally: &UnitTally) {
        // An invalid scenario or a run that never ends is a defect, however rare it is.
        let defect = tally.first_defect.as_ref().filter(|_| criteria.is_generated);
        let Some(example) = defect.or(tally.cut_short.first.as_ref()) else { return };
        let share = Share::of(&CUT_SHORT, &tally.cut_short, criteria, tally);
        self.add(share.describe(example), share.is_rare && defect.is_none());
    }

    fn check_untested(&mut self, criteria: &Criteria, tally: &UnitTally) {
        let Some(example) = &tally.untested.first else { return };
        let share = Share::of(&UNTESTED, &tally.untested, criteria, tally);
        self.add(share.describe(example), share.is_rare);
    }

    fn add(&mut self, finding: Finding, is_tolerated: bool) {
        if is_tolerated {
            let first_line = finding.text.lines().next().unwrap_or_default();
            self.tolerated.push(format!("warning: {first_line}"));
        } else {
            self.findings.push(finding);
        }
    }
}

/// How common one kind of unknown run is. Only among generated scenarios can it be rare or
/// frequent, because every run of a written one needs a verdict.
struct Share {
    kind: &'static UnknownKind,
    count: u64,
    is_frequent: bool,
    /// Whether the other runs can carry the verdict.
    is_rare: bool,
}

impl Share {
    fn of(
        kind: &'static UnknownKind,
        runs: &UnknownRuns,
        criteria: &Criteria,
        tally: &UnitTally,
    ) -> Share {
        // A run that has ended at a failure could still have become unknown.
        let finished = tally.runs - tally.fail;
        let is_frequent =
            criteria.is_generated && is_clearly_above(runs.count, finished, kind.tolerated_share);
        let is_rare = criteria.is_generated && !is_frequent && tally.pass > 0;
        Share { kind, count: runs.count, is_frequent, is_rare }
    }

    fn describe(&self, UnknownRun { seed, why, .. }: &UnknownRun) -> Finding {
        let UnknownKind { name, tolerated_share } = self.kind;
        let verb = if self.count == 1 { "is" } else { "are" };
        let mut text = format!("{} {verb} unknown ({name})", count_of(self.count, "run"));
        if self.is_frequent {
            text += &format!(", which is clearly more than {} %", tolerated_share * 100.0);
        }
        Finding::unknown(format!("{text}; seed {seed}: {why}")).of_seed(*seed)
    }
}

/// Each kind of failure that is not known is a finding, the most frequent first.
fn check_failures(criteria: &Criteria, tally: &UnitTally) -> Vec<Finding> {
    let mut findings = Vec::new();
    let mut groups = Vec::from_iter(tally.failures.values());
    groups.retain(|group| !group.is_too_slow() && !criteria.is_known(&group.signature));
    groups.sort_by_key(|group| Reverse(group.runs));
    for FailureGroup { property, runs, seed, message, signature, .. } in groups {
        let verb = if *runs == 1 { "violates" } else { "violate" };
        let (runs, sentence) = (count_of(*runs, "run"), first_sentence(property, message));
        let text = format!("{runs} {verb} `{property}`; seed {seed}: {sentence}");
        let finding = Finding::violated(text).of_seed(*seed);
        findings.push(Finding { signature: Some(signature.clone()), ..finding });
    }
    if findings.is_empty() && tally.fail > 0 && tally.fail == tally.runs {
        findings.push(Finding::unknown("every run ended at a known failure".to_owned()));
    }
    findings
}

/// Checks a scenario that must fail. A panic of the runner is never what it means.
fn check_violation(
    expected: &ExpectedViolation,
    tally: &UnitTally,
    is_whole: bool,
) -> Vec<Finding> {
    let mut findings = Vec::new();
    if let Some(UnknownRun { seed, why, .. }) = &tally.first_panic
        && expected.property != RUN_PANICKED
    {
        findings.push(Finding::violated(format!("seed {seed}: {why}")).of_seed(*seed));
    }
    if is_whole && tally.shown.is_none() {
        findings.push(check_missing_violation(expected, tally));
    }
    findings
}

fn check_missing_violation(expected: &ExpectedViolation, tally: &UnitTally) -> Finding {
    let property = match &expected.message_contains {
        Some(text) => format!("`{}` with the message `{text}`", expected.property),
        None => format!("`{}`", expected.property),
    };
    let seeds = count_of(expected.within_seeds, "seed");
    let ran = tally.early;
    let stalled = tally.no_progress.first.as_ref().filter(|_| tally.has_stalled_runs);
    if let Some(UnknownRun { seed, why, .. }) = tally.cut_short.first.as_ref().or(stalled) {
        Finding::unknown(format!("{property} was not violated; seed {seed} is unknown: {why}"))
    } else if ran >= expected.within_seeds {
        Finding::violated(format!(
            "expected-violation-missing: {property} was not violated within {seeds}"
        ))
    } else {
        Finding::unknown(format!(
            "{property} should be violated within {seeds}, but only {ran} ran"
        ))
    }
}

/// A finding about the runs without progress, if there are any.
pub(super) fn describe_no_progress(consequence: &str, runs: &UnknownRuns) -> Option<Finding> {
    let UnknownRun { seed, why, .. } = runs.first.as_ref()?;
    let runs = count_of(runs.count, "run");
    let text = format!("{consequence}: {runs} made no progress; seed {seed}: {why}");
    Some(Finding::unknown(text).of_seed(*seed))
}
