//! Judges each unit of a sweep by the tally of its runs.
//!
//! A *unit* is a scenario with one protocol, at one *point*: one choice of the values that `--vary`
//! tries. It passes only if all that its scenario asks for was tested, and held. Anything else is a
//! *finding*, which is either a violation (exit code 100) or a lack of evidence (exit code 5).
//!
//! A sweep with several points is a *question*. The findings come from three stages, each of which
//! sees more than the one before:
//!
//! | stage | looks at | finds, for example | in |
//! |---|---|---|---|
//! | 1 | single runs | a failure, or a run without a verdict | `run_findings.rs` |
//! | 2 | all runs of a unit | a missed bound, or an assertion that no run reached | `bounds.rs` |
//! | 3 | all points of a scenario | an operation that succeeded nowhere | `point_findings.rs` |
//!
//! Stages 2 and 3 need a *whole* sweep, because a part of the runs proves nothing about all of
//! them. A shard leaves them to `merge`.
//!
//! The order matters. A run that has failed lacks the rest of its figures, so a later stage holds
//! back findings that would only be a consequence of an earlier one.

use super::assertions::AssertionSummary;
use super::bounds::{check_maxima, check_measures, check_sometimes, describe_missing_values};
use super::checks::CheckTally;
use super::circumstances::{Circumstances, SweepEnd};
use super::exit_codes::Exit;
use super::finding::UnmetCriterion;
use super::header::Header;
use super::plan::UnitInfo;
use super::point_findings::check_points;
use super::remarks::remarks_on_runs;
use super::run_findings::{RunFindings, check_runs};
use super::tally::{Tally, UnitTally, UnknownRuns};
use crate::load::point_plants_bug;
use crate::run::{MEASURES, SOMETIMES};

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
    /// The runs that made no progress. In a question, that counts as an answer.
    pub no_progress: UnknownRuns,
    /// The checked and the skipped properties.
    pub checks: CheckTally,
    /// The assertions in hosted code, the worst first.
    pub assertions: Vec<AssertionSummary>,
    /// The reasons why the unit does not pass.
    pub findings: Vec<UnmetCriterion>,
    /// One line for each known bug, and for each kind of warning. They do not affect the result.
    pub warnings: Vec<String>,
    /// The first seed that has shown the violation which the scenario expects, if any.
    pub shown_by: Option<u64>,
    /// Whether enough has run for a unit without findings to pass.
    is_judged: bool,
}

/// The verdict of a unit in one word. Every output takes its colour or its status from this.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// A finding is a violation.
    Violated,
    /// It has findings, but they only say that evidence is lacking.
    Unknown,
    /// It has no finding so far, but too few runs for a pass, as in a shard.
    Open,
    /// All that its scenario asks for was tested, and held.
    Expected,
}

impl UnitVerdict {
    /// The verdict in one word.
    #[must_use]
    pub fn standing(&self) -> Standing {
        if self.findings.iter().any(|finding| finding.is_violation) {
            Standing::Violated
        } else if !self.findings.is_empty() {
            Standing::Unknown
        } else if self.is_judged {
            Standing::Expected
        } else {
            Standing::Open
        }
    }

    /// The exit code of a sweep with only this unit.
    #[must_use]
    pub fn exit(&self) -> Exit {
        match self.standing() {
            Standing::Violated => Exit::Violated,
            Standing::Unknown => Exit::Unknown,
            Standing::Open | Standing::Expected => Exit::Success,
        }
    }
}

/// Judges each unit of a sweep.
pub(super) fn evaluate_all(header: &Header, units: &[UnitInfo], tally: &Tally) -> Vec<UnitVerdict> {
    assert_eq!(units.len(), tally.units.len(), "each unit gets a verdict");
    let is_whole = is_whole(header, tally);

    let mut verdicts = Vec::new();
    for (index, (unit, tally)) in units.iter().zip(&tally.units).enumerate() {
        let mut verdict = evaluate(unit, tally, is_whole);
        // Under a time limit, slow scenarios can use up the time before another one has begun.
        let was_left_out = is_whole && tally.runs == 0 && header.plans_runs_of(index);
        if was_left_out && verdict.findings.is_empty() {
            verdict.findings.push(UnmetCriterion::unknown("none of its seeds has run".to_owned()));
        }
        verdicts.push(verdict);
    }

    // Stage 3 only speaks up for a unit that would otherwise pass.
    if is_whole {
        for (verdict, finding) in verdicts.iter_mut().zip(check_points(units, &tally.units)) {
            if verdict.findings.is_empty() {
                verdict.findings.extend(finding);
            }
        }
    }
    verdicts
}

/// Whether the runs stand for the whole sweep. Those of a shard do not, and neither do those before
/// an early end such as `--fail-fast`, after which the sweep does not pass anyway.
fn is_whole(header: &Header, tally: &Tally) -> bool {
    let Circumstances { shard, ended, .. } = header.circumstances;
    // Unfinished results may still be enough to show a violation.
    shard.is_whole() && (ended.is_planned() || ended == SweepEnd::Unfinished) && tally.runs() > 0
}

/// Takes one unit through stages 1 and 2.
fn evaluate(unit: &UnitInfo, tally: &UnitTally, is_whole: bool) -> UnitVerdict {
    let criteria = &*unit.criteria;
    let RunFindings { findings, tolerated } = check_runs(criteria, tally, is_whole);
    // The violation that a scenario expects may lie in another shard.
    let lacks_other_shards = !is_whole && criteria.expects_violation();
    let mut verdict = UnitVerdict {
        unit: unit.clone(),
        runs: tally.runs,
        passed: tally.pass,
        failed: tally.fail,
        no_progress: tally.no_progress.clone(),
        checks: tally.checks.clone(),
        assertions: tally.assertions.summarize(tally.runs),
        findings,
        warnings: [remarks_on_runs(criteria, tally, is_whole), tolerated].concat(),
        shown_by: tally.shown.map(|(_position, seed)| seed),
        is_judged: tally.runs > 0 && !lacks_other_shards,
    };
    if is_whole && tally.runs > 0 {
        check_together(&mut verdict, unit, tally);
    }
    verdict
}

/// Stage 2: checks the bounds, the shares and the assertions, however few seeds have run.
fn check_together(verdict: &mut UnitVerdict, unit: &UnitInfo, tally: &UnitTally) {
    let criteria = &*unit.criteria;
    if tally.pass > 0 {
        verdict.warnings.extend(describe_missing_values(criteria, tally));
    }

    // The unit does not pass anyway, and a statistic over what is left of its runs could only
    // mislead. A maximum is the exception, because the missing values could not lower it.
    if !verdict.findings.is_empty() && has_partial_runs(tally) {
        verdict.findings.extend(check_maxima(criteria, tally));
        for criterion in [MEASURES, SOMETIMES] {
            verdict.checks.set_reason(criterion, "some runs did not reach their end");
        }
        return;
    }

    verdict.findings.extend(check_measures(criteria, tally));
    verdict.checks.mark_checked(MEASURES);

    if let Some(reason) = why_shares_do_not_apply(unit, tally) {
        verdict.checks.set_reason(SOMETIMES, reason);
    } else {
        verdict.findings.extend(check_sometimes(criteria, tally));
        verdict.checks.mark_checked(SOMETIMES);
    }

    // Runs that are meant to fail need not get as far as their assertions.
    if !criteria.expects_violation() {
        let unmet = verdict.assertions.iter().filter_map(|one| one.describe_unmet(tally.runs));
        verdict.findings.extend(unmet.map(UnmetCriterion::unknown));
    }
}

/// Whether some runs have ended early, and so lack the rest of their figures and milestones.
fn has_partial_runs(tally: &UnitTally) -> bool {
    tally.fail > 0 || tally.cut_short.count > 0 || tally.has_stalled_runs
}

/// The shares of `sometimes` describe a healthy system that gets its work done. Returns the reason
/// why this unit is not meant to be one.
fn why_shares_do_not_apply(unit: &UnitInfo, tally: &UnitTally) -> Option<&'static str> {
    let criteria = &unit.criteria;
    if criteria.planted || point_plants_bug(&unit.point) || criteria.expects_violation() {
        Some("the scenario plants a bug, or expects a violation")
    } else if criteria.is_question && tally.spread.lacks_progress() {
        Some("most runs made no progress")
    } else {
        None
    }
}
