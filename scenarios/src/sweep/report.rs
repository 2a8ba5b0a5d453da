//! The one result of a sweep.
//!
//! The exit code, the terminal, the JSON, JUnit, the page and the panic of a test only present a
//! [`SweepReport`], so they cannot disagree. Its verdict follows from the header and the rows of
//! the results, and so it is the same whether the runs were just made, resumed, merged or read.
//!
//! ```text
//! header: the criteria of each scenario --+
//! rows -----------------------> tallies --+--> a verdict for each unit --+
//! header: the circumstances ------------------> problems ----------------+--> exit code
//! ```
//!
//! So two things can keep a sweep from passing. A *finding* belongs to one unit, such as a seed
//! that has failed. A *problem* belongs to the whole sweep, such as a regression that is back.
//!
//! The verdicts are final once the report exists. Only the circumstances can still change, because
//! steps after the runs may fail too: [`SweepReport::add_problem`] notes that, and
//! [`SweepReport::save_changes`] then brings the saved header up to date.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::path::Path;

use serde_json::json;

use super::circumstances::{Problem, SweepEnd};
use super::execution::Execution;
use super::exit_codes::Exit;
use super::failures::WrittenFailure;
use super::finding::Finding;
use super::header::Header;
use super::overview::Overview;
use super::plan::UnitInfo;
use super::regression::Regression;
use super::saved::SavedResults;
use super::store::{Locator, PartStore, StoreError, peek_header, read_rows};
use super::summary::Summary;
use super::tally::{Tally, UnitTally};
use super::verdict::{UnitVerdict, evaluate_all};
use crate::output::OutputFolder;
use crate::run::Verdict;
use crate::util::canonical;

/// The result of a sweep. Its size does not grow with the number of passing runs, unless the
/// scenario bounds a measure or asks a question.
#[derive(Debug)]
pub struct SweepReport {
    /// What was asked for, and the circumstances.
    pub header: Header,
    /// The counters of each unit, in the order of the plan.
    pub tallies: Vec<UnitTally>,
    /// The verdict of each unit, in the same order.
    pub verdicts: Vec<UnitVerdict>,
    /// The sums over all units.
    pub summary: Summary,
    /// The failure files. Within each signature, the shortest run comes first.
    pub failures: Vec<WrittenFailure>,
    /// The details that only the process which made the runs can know.
    pub execution: Execution,
    /// `None` if the sweep has no folder, or if writing to it has failed.
    saved: Option<SavedResults>,
}

impl SweepReport {
    /// Judges the runs that `tally` has counted.
    pub(super) fn new(header: Header, units: &[UnitInfo], tally: Tally) -> SweepReport {
        let verdicts = evaluate_all(&header, units, &tally);
        let summary = Summary::new(&tally, &verdicts);
        SweepReport {
            header,
            tallies: tally.units,
            verdicts,
            summary,
            failures: Vec::new(),
            execution: Execution::default(),
            saved: None,
        }
    }

    /// Rebuilds the report from a results file, without its failure files.
    ///
    /// # Errors
    /// Fails if the file is unreadable or invalid.
    pub fn read(file: &Path) -> Result<SweepReport, StoreError> {
        let header = peek_header(file)?;
        let (units, seeds) = header.plan().ok_or_else(|| StoreError::without_plan(file))?;
        let locator = Locator::new(&units, &seeds);
        let mut tally = Tally::new(&units);
        read_rows(file, |row| {
            let job = locator.find(&row).ok_or("this run is not part of the sweep")?;
            tally.add(&units[job.unit].criteria, job, &row);
            Ok(())
        })?;
        Ok(SweepReport::new(header, &units, tally))
    }

    /// The exit code of the sweep: the worst that any unit or any problem causes.
    #[must_use]
    pub fn exit(&self) -> Exit {
        let of_units = self.verdicts.iter().map(UnitVerdict::exit);
        let of_problems = self.problems().into_iter().map(Problem::exit);
        of_units.chain(of_problems).fold(Exit::Success, Exit::or)
    }

    /// The result of the whole sweep as pass, fail or unknown. It follows from the exit code.
    #[must_use]
    pub fn verdict(&self) -> Verdict {
        match self.exit() {
            Exit::Success => Verdict::Pass,
            Exit::Violated | Exit::Nondeterministic => Verdict::Fail,
            _ => Verdict::Unknown,
        }
    }

    /// All that keeps the sweep from passing, apart from the verdicts of its units. The header
    /// stores the problems that are events, and the others are derived here.
    #[must_use]
    pub fn problems(&self) -> BTreeSet<Problem> {
        let circumstances = &self.header.circumstances;
        let mut problems = circumstances.problems.clone();
        problems.extend(circumstances.regressions.iter().filter_map(Regression::problem));
        if self.header.invalid_files.is_some() {
            problems.insert(Problem::InvalidFiles);
        }
        if circumstances.ended == SweepEnd::Interrupted {
            problems.insert(Problem::Interrupted);
        }
        // Without a fixed number of seeds, only its end shows whether a sweep has all its runs.
        let is_cut_off =
            circumstances.ended == SweepEnd::Unfinished && self.header.planned_runs().is_none();
        if self.missing_runs() > 0 || is_cut_off {
            problems.insert(Problem::RunsMissing);
        }
        if self.summary.seeds == 0 {
            problems.insert(Problem::NothingRan);
        }
        if !self.unreached().is_empty() {
            problems.insert(Problem::Unreached);
        }
        problems
    }

    /// The number of planned runs that are absent, although the sweep had no reason to end early.
    #[must_use]
    pub fn missing_runs(&self) -> u64 {
        let circumstances = &self.header.circumstances;
        let Some(seeds) = &self.header.seeds else { return 0 };
        if !matches!(circumstances.ended, SweepEnd::Complete | SweepEnd::Unfinished) {
            return 0;
        }
        let mut missing = 0_u64;
        for (index, verdict) in self.verdicts.iter().enumerate() {
            // A sweep that runs until its time is up plans no number of seeds.
            let planned = seeds.count(index, verdict.unit.criteria.own_seeds()).unwrap_or(0);
            let own = circumstances.shard.count_of(planned);
            missing = missing.saturating_add(own.saturating_sub(verdict.runs));
        }
        missing
    }

    /// Whether all seeds of all shards have run.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        let circumstances = &self.header.circumstances;
        circumstances.shard.is_whole()
            && circumstances.ended == SweepEnd::Complete
            && self.missing_runs() == 0
    }

    /// The findings of `--require-reached`. A shard leaves them to `merge`.
    #[must_use]
    pub fn unreached(&self) -> Vec<Finding> {
        let circumstances = &self.header.circumstances;
        if circumstances.requires_reached && circumstances.shard.is_whole() {
            self.summary.require_reached()
        } else {
            Vec::new()
        }
    }

    /// The counters and the verdicts of all units.
    #[must_use]
    pub fn overview(&self) -> Overview<'_> {
        Overview { tallies: &self.tallies, verdicts: &self.verdicts }
    }

    /// Whether the scenario neither expects this failure nor lists it as known.
    #[must_use]
    pub fn is_unexpected(&self, written: &WrittenFailure) -> bool {
        let criteria = &self.verdicts[written.job.unit].unit.criteria;
        !criteria.tolerates(&written.report.failure.signature)
    }

    /// The shortest failure with this signature. It prefers unexpected failures to expected ones.
    #[must_use]
    pub fn representative(&self, signature: &str) -> Option<&WrittenFailure> {
        // The failures of a signature are sorted by length, so the first match is the shortest.
        let has_signature = |one: &&WrittenFailure| one.report.failure.signature == signature;
        let shortest = self.failures.iter().find(has_signature);
        let shortest_unexpected =
            self.failures.iter().filter(has_signature).find(|one| self.is_unexpected(one));
        shortest_unexpected.or(shortest)
    }

    /// Adds a problem that has come up after the runs. [`SweepReport::save_changes`] stores it.
    pub fn add_problem(&mut self, problem: Problem) {
        self.header.circumstances.problems.insert(problem);
    }

    /// Replaces the problem `NonDeterministic` with `ChangedInput`. The caller has found that a
    /// file of the programs changed between two runs, which explains why they differ.
    pub fn blame_changed_input(&mut self) {
        if self.header.circumstances.problems.remove(&Problem::NonDeterministic) {
            self.add_problem(Problem::ChangedInput);
        }
    }

    /// Notes that a file could not be written.
    pub fn add_write_error(&mut self, error: impl Display) {
        self.execution.write_errors.push(error.to_string());
        self.add_problem(Problem::Unwritten);
    }

    /// The text of `summary.json` and of `--format json`.
    #[must_use]
    pub fn to_json_text(&self) -> String {
        let mut json = json!(self.summary);
        json["verdict"] = json!(self.verdict());
        json["exit_code"] = json!(self.exit() as u8);
        json["problems"] = json!(self.problems());
        json["regressions"] = json!(self.header.circumstances.regressions);
        json["campaign"] = json!(self.header.circumstances.campaign);
        canonical::pretty(&json)
    }

    /// Writes `results.jsonl` with the rows of `store`, and `summary.json`.
    pub(super) fn save(&mut self, store: PartStore, out: &OutputFolder) -> Result<(), StoreError> {
        self.saved = Some(SavedResults::create(out, store, &self.header, &self.to_json_text())?);
        Ok(())
    }

    /// Brings the saved results up to date, if the circumstances have changed since.
    pub fn save_changes(&mut self) {
        let Some(mut saved) = self.saved.take() else { return };
        if !saved.has_header(&self.header)
            && let Err(error) = saved.update(&self.header, &self.to_json_text())
        {
            // Give up on the folder, so that the error is reported only once.
            self.add_write_error(error);
            return;
        }
        self.saved = Some(saved);
    }
}
