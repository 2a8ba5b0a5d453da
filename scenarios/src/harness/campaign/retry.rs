//! Tries the recorded scenarios again, with their seeds and some more.

use std::fmt;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use super::CampaignRecord;
use super::folder::{entry_paths, remove_abandoned_drafts};
use crate::failure::replay::may_be_fixed;
use crate::failure::{Failure, Sightings, signature_of};
use crate::format::{Expect, FileKind};
use crate::harness::files::read_failure;
use crate::harness::outcome::describe_violation;
use crate::harness::{CommandError, Exit};
use crate::load::Unit;
use crate::output::OutputFolder;
use crate::run::{RunOutput, RunRecord, Verdict};
use crate::sweep::{
    ActiveRun, Job, Progress, Seeds, Shard, SweepObserver, SweepOptions, SweepPlan, TimeLimit,
    run_seeds,
};
use crate::util::text::count_of;

/// Almost any change of the code gives a seed another run, so an entry gets this many more.
const FURTHER_SEEDS: u64 = 50;
/// The same for external programs, whose runs take seconds.
const FURTHER_SEEDS_OF_PROGRAMS: u64 = 3;

const ALL_UNKNOWN: &str = "the verdict of each run is unknown; `replay` says why";
const UNEXPLAINED: &str =
    "the run differs, but no change of the program explains it; `replay` names the changes";

/// The state of a recorded failure in this build.
#[derive(Debug)]
pub enum EntryStatus {
    /// This run of its scenario fails.
    Ongoing(Box<RunRecord>),
    /// No run fails as recorded, but this one fails in another way.
    FailsDifferently(Box<RunRecord>),
    /// This many seeds do not show it.
    NoLongerSeen(u64),
    /// No seed shows it, but for this reason that proves nothing.
    Undecided(String),
    /// For this reason, it is left to another command or test.
    NotTried(String),
}

/// An entry of the record, after a sweep has tried it.
#[derive(Debug)]
pub struct RetriedEntry {
    /// Its file.
    pub path: PathBuf,
    /// The content, unless the file is a scenario.
    pub failure: Option<Failure>,
    /// The result.
    pub status: EntryStatus,
}

impl RetriedEntry {
    /// Its effect on a sweep. `is_known` gets the protocol and the signature of a failing run.
    pub fn exit(&self, is_known: &dyn Fn(&str, &str) -> bool) -> Exit {
        match &self.status {
            EntryStatus::Ongoing(run) | EntryStatus::FailsDifferently(run) => {
                if is_known(&run.protocol, &signature_of(run)) {
                    Exit::Success
                } else {
                    Exit::Violated
                }
            }
            EntryStatus::Undecided(_) => Exit::Unknown,
            EntryStatus::NoLongerSeen(_) | EntryStatus::NotTried(_) => Exit::Success,
        }
    }
}

impl fmt::Display for RetriedEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seen = self.failure.as_ref().and_then(|failure| failure.campaign.as_ref());
        let commits =
            seen.map_or_else(String::new, |Sightings { first_commit, last_commit, .. }| {
                format!(" (first commit {first_commit}, last {last_commit})")
            });
        self.write_status(f, &commits)?;
        for note in self.failure.iter().flat_map(|failure| &failure.migration_notes) {
            write!(f, "\n  note: {note}")?;
        }
        Ok(())
    }
}

impl RetriedEntry {
    fn write_status(&self, f: &mut fmt::Formatter<'_>, commits: &str) -> fmt::Result {
        let path = self.path.display();
        match &self.status {
            EntryStatus::Ongoing(record) | EntryStatus::FailsDifferently(record) => {
                let is_same = matches!(self.status, EntryStatus::Ongoing(_));
                let state = if is_same { "ongoing" } else { "fails differently" };
                write!(f, "{state}: {path}{commits}\n  {}", describe_violation(record))
            }
            EntryStatus::NoLongerSeen(seeds) => {
                write!(f, "no longer seen in {}: {path}{commits}", count_of(*seeds, "seed"))
            }
            EntryStatus::Undecided(why) => write!(f, "undecided: {path}\n  {why}"),
            EntryStatus::NotTried(why) => write!(f, "not tried: {path}\n  {why}"),
        }
    }
}

impl CampaignRecord<'_> {
    /// Tries one entry after another. Each gets an equal share of the time that is left, and an
    /// invalid one does not affect the others. `watch` learns of runs that are stuck.
    pub fn retry_entries(
        &self,
        limit: TimeLimit<'_>,
        watch: &dyn SweepObserver,
    ) -> Result<impl Iterator<Item = Result<RetriedEntry, CommandError>>, CommandError> {
        remove_abandoned_drafts();
        let paths = entry_paths()?;
        let waiting = (1..=paths.len()).rev();
        Ok(paths.into_iter().zip(waiting).filter_map(move |(path, waiting)| {
            let trial = Retry { record: self, limit: limit.share(1.0 / waiting as f64), watch };
            trial.retry(path).transpose()
        }))
    }
}

/// The runs of one entry.
struct Retry<'a> {
    record: &'a CampaignRecord<'a>,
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

impl RetryEvidence {
    fn into_status(self) -> EntryStatus {
        let RetryEvidence { planned, runs, .. } = self;
        if let Some((_, record)) = self.same {
            EntryStatus::Ongoing(record)
        } else if let Some((_, record)) = self.other {
            EntryStatus::FailsDifferently(record)
        } else if runs < planned {
            EntryStatus::NotTried(format!("the time ran out after {runs} of {planned} seeds"))
        } else if !self.may_be_fixed {
            EntryStatus::Undecided(UNEXPLAINED.to_owned())
        } else if !self.has_verdict {
            EntryStatus::Undecided(ALL_UNKNOWN.to_owned())
        } else {
            EntryStatus::NoLongerSeen(runs)
        }
    }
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

    fn running(&self, plan: &SweepPlan, runs: &[ActiveRun]) {
        self.watch.running(plan, runs);
    }

    fn stuck(&self, plan: &SweepPlan, run: &ActiveRun) {
        self.watch.stuck(plan, run);
    }
}

impl Retry<'_> {
    /// Returns `None` for an entry that belongs to another test.
    fn retry(&self, path: PathBuf) -> Result<Option<RetriedEntry>, CommandError> {
        let is_scenario = FileKind::of_file(&path) == Some(FileKind::Scenario);
        let failure =
            if is_scenario { None } else { Some(read_failure(&path, self.record.catalog())?) };
        let status = match &failure {
            Some(failure) if self.record.includes(failure) => self.retry_failure(&path, failure),
            None if self.record.test.is_none() => self.retry_scenario(&path),
            _ => return Ok(None),
        };
        let status = match status {
            // The command line does not allow the entry's program.
            Err(CommandError::Other(Exit::CommandLine, why)) => EntryStatus::NotTried(why),
            other => other?,
        };
        Ok(Some(RetriedEntry { path, failure, status }))
    }

    fn retry_failure(&self, path: &Path, failure: &Failure) -> Result<EntryStatus, CommandError> {
        let Failure { protocol, external, .. } = failure;
        if !self.record.catalog().protocols.contains_key(protocol) {
            return Ok(EntryStatus::NotTried(format!(
                "this program lacks the protocol `{protocol}`"
            )));
        }
        let unit = match self.record.testbed.unit_of_failure(path, failure) {
            // Its input files or imports have changed, or this command may not read them.
            Err(error) if !failure.inputs.is_empty() || failure.scenario["imports"].is_object() => {
                return Ok(EntryStatus::NotTried(error.to_text()));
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
        Ok(evidence.into_status())
    }

    /// The `expect` of a shrunk scenario names the failure that must not return.
    fn retry_scenario(&self, path: &Path) -> Result<EntryStatus, CommandError> {
        let mut evidence = RetryEvidence::default();
        for unit in self.record.testbed.load_units(path, &[], &|_| ())? {
            let own = Seeds::Range { from: 0, count: unit.criteria.own_seeds() };
            let shrunk = unit.scenario.default_seed.map(|from| Seeds::Range { from, count: 1 });
            for seeds in shrunk.into_iter().chain([own]) {
                if evidence.same.is_none() {
                    self.sweep(&unit, None, seeds, &mut evidence)?;
                }
            }
        }
        Ok(evidence.into_status())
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
            time_max: self.limit.remaining(),
            fail_fast: None,
            fatal_properties: &[],
            out: None,
            failures: OutputFolder::default(),
            resume: false,
            series: None,
            stop: self.limit.stop_flag(),
            patience: self.record.patience,
        };
        let witness = Witness { unit, failure, evidence: Mutex::new(evidence), watch: self.watch };
        run_seeds(&plan, self.record.testbed, &options, &witness)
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
