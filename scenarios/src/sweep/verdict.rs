//! Judges each unit of a sweep by the tally of its runs.
//!
//! A *unit* is a scenario with one protocol, at one *point*: one choice of the values that `--vary`
//! tries. It passes only if all that its scenario asks for was tested, and held. Anything else is a
//! *finding*, which is either a violation (exit code 100) or a lack of evidence (exit code 5).
//!
//! A sweep with several points, as with `--vary nodes=3,5`, is a *question*. There, a point at
//! which the system makes no progress is a part of the answer, and not a finding.
//!
//! The findings come from three stages, each of which sees more than the one before:
//!
//! | stage | looks at | finds, for example | in |
//! |---|---|---|---|
//! | 1 | single runs | a failure, or a run without a verdict | `check_runs` |
//! | 2 | all runs of a unit | a missed bound | `check_all_runs` |
//! | 3 | all points of a scenario | an operation that succeeded nowhere | `check_across_units` |
//!
//! Stages 2 and 3 need a *whole* sweep, because a part of the runs proves nothing about all of
//! them. A shard leaves them to `merge`.
//!
//! A unit that does not pass gets no further findings that would only be consequences of its first:
//!
//! | if stage 1 or 2 has found | it holds back |
//! |---|---|
//! | anything, and some runs ended early | all of stage 2, except for upper bounds on a maximum |
//! | anything | stage 3 |

use super::assertions::AssertionSummary;
use super::bounds::{check_maxima, check_measures, check_sometimes, describe_missing_values};
use super::checks::CheckTally;
use super::circumstances::SweepEnd;
use super::exit_codes::Exit;
use super::finding::Finding;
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
    pub findings: Vec<Finding>,
    /// One line for each known bug, and for each kind of warning. They do not affect the result.
    pub warnings: Vec<String>,
    /// The first seed that has shown the violation which the scenario expects, if any.
    pub expected_violation_seed: Option<u64>,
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

    /// The exit code of a sweep with only this unit. An open unit does not fail its shard, because
    /// `merge` will judge it.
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
    for (unit, tally) in units.iter().zip(&tally.units) {
        verdicts.push(evaluate(unit, tally, is_whole));
    }
    if is_whole {
        check_across_units(&mut verdicts, header, units, &tally.units);
    }
    verdicts
}

/// Whether the runs stand for the whole sweep, so that stages 2 and 3 can judge them.
fn is_whole(header: &Header, tally: &Tally) -> bool {
    let is_fair_sample = match header.circumstances.ended {
        // Unfinished results cannot pass, but the runs that they have may show a violation.
        SweepEnd::Complete | SweepEnd::TimeUp | SweepEnd::Unfinished => true,
        // These sweeps do not pass anyway, and their end may have depended on the results.
        SweepEnd::FailFast | SweepEnd::FatalRun | SweepEnd::WriteError | SweepEnd::Interrupted => {
            false
        }
    };
    is_fair_sample && header.circumstances.shard.is_whole() && tally.runs() > 0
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
        expected_violation_seed: tally.shown.map(|(_position, seed)| seed),
        is_judged: tally.runs > 0 && !lacks_other_shards,
    };
    if is_whole && tally.runs > 0 {
        check_all_runs(&mut verdict, unit, tally);
    }
    verdict
}

/// Stage 2: checks three kinds of demand, however few seeds have run.
///
/// - A *bound* of `measures`, such as a median failover of at most 300 ms.
/// - A *share* of `sometimes`, such as a new leader in 90 % of the seeds.
/// - An *assertion* in hosted code that some run must reach, such as a `sometimes!`.
fn check_all_runs(verdict: &mut UnitVerdict, unit: &UnitInfo, tally: &UnitTally) {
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
        verdict.findings.extend(unmet.map(Finding::unknown));
    }
}

/// Stage 3: gives a finding to the units that would otherwise pass without having shown anything.
fn check_across_units(
    verdicts: &mut [UnitVerdict],
    header: &Header,
    units: &[UnitInfo],
    tallies: &[UnitTally],
) {
    let of_points = check_points(units, tallies);
    for (index, (verdict, of_point)) in verdicts.iter_mut().zip(of_points).enumerate() {
        if !verdict.findings.is_empty() {
            continue;
        }
        // Under a time limit, slow scenarios can use up the time before another one has begun.
        if verdict.runs == 0 && header.plans_runs_of(index) {
            verdict.findings.push(Finding::unknown("none of its seeds has run".to_owned()));
        } else {
            verdict.findings.extend(of_point);
        }
    }
}

/// Whether some runs have ended early, and so lack the rest of their figures and milestones.
fn has_partial_runs(tally: &UnitTally) -> bool {
    tally.fail > 0 || tally.cut_short.count > 0 || tally.has_stalled_runs
}

/// The reason why the shares of `sometimes` are not judged, if there is one. They describe a
/// healthy system that gets its work done.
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
