//! Tries the recorded scenarios again, with their seeds and some more.

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use super::CampaignRecord;
use super::folder::{entry_paths, remove_abandoned_drafts};
use crate::failure::replay::may_be_fixed;
use crate::failure::{Failure, signature_of};
use crate::format::{Expect, FileKind, read_regular};
use crate::harness::files::read_failure;
use crate::harness::outcome::describe_violation;
use crate::harness::{CommandError, Exit};
use crate::load::Unit;
use crate::run::{RunOutput, RunRecord, Verdict};
use crate::sweep::{
    ActiveRun, FailingRun, Job, Progress, Regression, RegressionStatus, Seeds, Shard,
    SweepObserver, SweepOptions, SweepPlan, TimeLimit, UnitInfo, run_seeds,
};

/// Almost any change of the code gives a seed another run, so an entry gets this many more.
const FURTHER_SEEDS: u64 = 50;
/// The same for external programs, whose runs take seconds.
const FURTHER_SEEDS_OF_PROGRAMS: u64 = 3;

const ALL_UNKNOWN: &str = "the verdict of each run is unknown; `replay` says why";
const UNEXPLAINED: &str =
    "the run differs, but no change of the program explains it; `replay` names the changes";

/// The state of the record before a sweep.
#[derive(Debug, Default)]
pub struct RetriedEntries {
    /// The state of each entry.
    pub regressions: Vec<Regression>,
    /// The errors with which a campaign has failed to note that an entry is ongoing.
    pub write_errors: Vec<String>,
}

impl CampaignRecord<'_> {
    /// Tries one entry after another. Each gets an equal share of the time that is left, and an
    /// invalid one does not affect the others. The `units` of the sweep may list a failure as
    /// known.
    pub fn retry_entries(
        &self,
        units: &[UnitInfo],
        limit: TimeLimit<'_>,
        watch: &dyn SweepObserver,
    ) -> Result<RetriedEntries, CommandError> {
        remove_abandoned_drafts();
        let paths = entry_paths()?;
        let mut retried = RetriedEntries::default();
        for (index, path) in paths.iter().enumerate() {
            let waiting = paths.len() - index;
            let limit = limit.share(1.0 / waiting as f64);
            let regression = match (Retry { record: self, units, limit, watch }).retry(path) {
                Ok(Some(regression)) => regression,
                Ok(None) => continue,
                Err(error) => without_runs(path, RegressionStatus::Invalid, error.to_text()),
            };
            watch.retried(&regression);
            if let Err(error) = self.confirm(&regression) {
                retried.write_errors.push(error.to_text());
            }
            retried.regressions.push(regression);
        }
        Ok(retried)
    }
}

fn without_runs(path: &Path, status: RegressionStatus, reason: String) -> Regression {
    Regression::new(path.display().to_string(), status, reason)
}

/// The runs of one entry.
struct Retry<'a> {
    record: &'a CampaignRecord<'a>,
    units: &'a [UnitInfo],
    limit: TimeLimit<'a>,
    watch: &'a dyn SweepObserver,
}

/// What the runs of an entry have shown.
#[derive(Default)]
struct RetryEvidence {
    /// The number of runs that were wanted, and of those that have finished.
    planned: u64,
    runs: u64,
    /// The first run that fails as recorded, and the first that fails in another way. Each has its
    /// position, because threads finish in any order.
    same: Option<(u64, Box<RunRecord>)>,
    other: Option<(u64, Box<RunRecord>)>,
    has_verdict: bool,
    /// Whether a change of the program can explain why a run differs from the recorded one.
    may_be_fixed: bool,
}

/// Collects the evidence of one unit's runs, and ends them at the first that fails as recorded.
struct Witness<'a> {
    unit: &'a Unit,
    /// `None` if the entry is a scenario.
    failure: Option<&'a Failure>,
    evidence: Mutex<&'a mut RetryEvidence>,
    watch: &'a dyn SweepObserver,
}

impl SweepObserver for Witness<'_> {
    fn examine(&self, job: Job, output: &RunOutput) -> ControlFlow<()> {
        let record = &output.record;
        let mut evidence = self.evidence.lock().unwrap_or_else(PoisonError::into_inner);
        evidence.runs += 1;
        evidence.has_verdict |= !record.is_cut_short();
        evidence.may_be_fixed |= self.failure.is_none_or(|failure| may_be_fixed(failure, output));
        let first = match self.failure {
            Some(failure) if shows(record, failure) => &mut evidence.same,
            Some(_) if record.verdict == Verdict::Fail => &mut evidence.other,
            None if fails_again(self.unit, record) => &mut evidence.same,
            _ => return ControlFlow::Continue(()),
        };
        if first.as_ref().is_none_or(|(position, _)| job.position < *position) {
            *first = Some((job.position, Box::new(record.clone())));
        }
        if evidence.same.is_some() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    }

    fn finished(&self, _: Progress) {}

    fn jobs_now(&self) -> usize {
        self.watch.jobs_now()
    }

    fn running(&self, plan: &SweepPlan, runs: &[ActiveRun]) {
        self.watch.running(plan, runs);
    }

    fn stuck(&self, plan: &SweepPlan, run: &ActiveRun) {
        self.watch.stuck(plan, run);
    }
}

impl Retry<'_> {
    /// Returns `None` for an entry that belongs to another test.
    fn retry(&self, path: &Path) -> Result<Option<Regression>, CommandError> {
        // If the entry is unreadable or invalid, a second attempt gives the error.
        let bytes = read_regular(path).unwrap_or_default();
        let is_scenario = FileKind::of_content(path, &bytes) == Some(FileKind::Scenario);
        let catalog = self.record.catalog();
        let failure = if is_scenario {
            None
        } else {
            Some(Failure::decode(&bytes, catalog).or_else(|_| read_failure(path, catalog))?)
        };
        let result = match &failure {
            Some(failure) if self.record.includes(failure) => self.retry_failure(path, failure),
            None if self.record.test.is_none() => self.retry_scenario(path),
            _ => return Ok(None),
        };
        let mut regression = match result {
            // The command line does not allow the entry's program.
            Err(CommandError::Other(Exit::CommandLine, why)) => {
                without_runs(path, RegressionStatus::NotTried, why)
            }
            other => other?,
        };
        regression.is_scenario = is_scenario;
        if let Some(failure) = failure {
            regression.permissions = failure.permissions();
            regression.notes = failure.migration_notes;
            regression.commits = failure.campaign.map(|seen| (seen.first_commit, seen.last_commit));
        }
        Ok(Some(regression))
    }

    fn conclude(&self, path: &Path, evidence: &RetryEvidence) -> Regression {
        let RetryEvidence { planned, runs, .. } = *evidence;
        let failing = evidence.same.as_ref().or(evidence.other.as_ref());
        let (status, message) = if let Some((_, run)) = &evidence.same {
            (RegressionStatus::Ongoing, describe_violation(run))
        } else if let Some((_, run)) = &evidence.other {
            (RegressionStatus::FailsDifferently, describe_violation(run))
        } else if runs == 0 {
            (RegressionStatus::Undecided, format!("the time ran out before any of {planned} seeds"))
        } else if !evidence.may_be_fixed {
            (RegressionStatus::Undecided, UNEXPLAINED.to_owned())
        } else if !evidence.has_verdict {
            (RegressionStatus::Undecided, ALL_UNKNOWN.to_owned())
        } else {
            (RegressionStatus::NoLongerSeen, String::new())
        };
        let failing_run =
            failing.map(|(_, run)| FailingRun { seed: run.seed, is_known: self.is_known(run) });
        // Other threads may have finished later seeds than the failing one.
        let seeds = failing.map_or(runs, |(position, _)| position + 1);
        Regression { seeds, failing_run, ..without_runs(path, status, message) }
    }

    fn is_known(&self, run: &RunRecord) -> bool {
        let signature = signature_of(run);
        let mut alike = self.units.iter().filter(|unit| unit.protocol == run.protocol);
        alike.any(|unit| unit.criteria.is_known(&signature))
    }

    fn retry_failure(&self, path: &Path, failure: &Failure) -> Result<Regression, CommandError> {
        let Failure { protocol, external, .. } = failure;
        if !self.record.catalog().protocols.contains_key(protocol) {
            let reason = format!("this program lacks the protocol `{protocol}`");
            return Ok(without_runs(path, RegressionStatus::NotTried, reason));
        }
        let unit = match self.record.testbed.unit_of_failure(path, failure) {
            // Its input files or imports have changed, or this command may not read them.
            Err(error) if !failure.inputs.is_empty() || failure.scenario["imports"].is_object() => {
                return Ok(without_runs(path, RegressionStatus::NotTried, error.to_text()));
            }
            other => other?,
        };
        let further = if external.is_some() { FURTHER_SEEDS_OF_PROGRAMS } else { FURTHER_SEEDS };
        let mut evidence = RetryEvidence::default();
        let count = 1 + further.min(u64::MAX - failure.seed);
        self.sweep(
            &unit,
            Some(failure),
            Seeds::Range { from: failure.seed, count },
            &mut evidence,
        )?;
        Ok(self.conclude(path, &evidence))
    }

    /// The `expect` of a shrunk scenario names the failure that must not return.
    fn retry_scenario(&self, path: &Path) -> Result<Regression, CommandError> {
        let mut evidence = RetryEvidence::default();
        let testbed = &self.record.testbed;
        let units = testbed.load_units(path, &[], &|_| ())?;
        for unit in &units {
            let own = Seeds::Range { from: 0, count: unit.criteria.own_seeds() };
            let shrunk = unit.scenario.default_seed.map(|from| Seeds::Range { from, count: 1 });
            for seeds in shrunk.into_iter().chain([own]) {
                if evidence.same.is_none() {
                    self.sweep(unit, None, seeds, &mut evidence)?;
                }
            }
        }
        let permissions = testbed.source_of(path, &units).permissions;
        Ok(Regression { permissions, ..self.conclude(path, &evidence) })
    }

    /// Hands the seeds to the workers of a sweep, which obey the time limit and signals.
    fn sweep(
        &self,
        unit: &Unit,
        failure: Option<&Failure>,
        seeds: Seeds,
        evidence: &mut RetryEvidence,
    ) -> Result<(), CommandError> {
        let plan = SweepPlan::new(vec![unit.clone()], seeds, Shard::WHOLE);
        evidence.planned = evidence.planned.saturating_add(plan.counts[0]);
        let options = SweepOptions {
            jobs: self.record.jobs,
            limit: self.limit,
            patience: self.record.patience,
            ..SweepOptions::default()
        };
        let witness = Witness { unit, failure, evidence: Mutex::new(evidence), watch: self.watch };
        run_seeds(&plan, &*self.record.testbed, &options, &witness)
            .map_err(|error| CommandError::new(Exit::Internal, error))
    }
}

/// Whether a run fails as the entry says.
pub(super) fn shows(record: &RunRecord, entry: &Failure) -> bool {
    record.verdict == Verdict::Fail && signature_of(record) == entry.signature
}

fn fails_again(unit: &Unit, record: &RunRecord) -> bool {
    match &unit.scenario.expect {
        Expect::Violation(expected) if expected.message_contains.is_some() => {
            record.shows(expected)
        }
        _ => record.verdict == Verdict::Fail,
    }
}
