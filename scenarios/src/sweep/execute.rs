//! Runs the seeds of a plan, judges them, and saves the results.
//!
//! ```text
//! open the folders --> make the runs --> judge --> save
//!   reads the rows of     appends to                 writes failures/, results.jsonl
//!   an earlier command    results.part.jsonl         and summary.json
//! ```
//!
//! Each row is on the disk as soon as its run ends, so a sweep that is killed can be resumed. Only
//! the last step sorts the part file into `results.jsonl`, and removes it.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::{io, mem};

use super::circumstances::{Problem, SweepEnd};
use super::execution::Execution;
use super::failures::{ShortestFailures, remove_displaced};
use super::header::Header;
use super::job_runner::JobRunner;
use super::observer::SweepObserver;
use super::options::SweepOptions;
use super::plan::{Job, SweepPlan, UnitInfo};
use super::report::SweepReport;
use super::resume::open_results;
use super::series_sample::count_seeds_with_series;
use super::state::SweepState;
use super::stopwatch::Stopwatch;
use super::store::{PartStore, StoreError};
use super::summary::HostSummary;
use super::workers::Workers;
use crate::failure::Build;
use crate::load::Runner;

/// A plan, and all that it takes to execute it.
pub struct Executor<'a> {
    /// The units and their seeds.
    pub plan: &'a SweepPlan,
    /// Identifies this program. That takes time, so only a failure calls it.
    pub build: &'a (dyn Fn() -> Build + Sync),
    /// Makes a single run.
    pub runner: &'a dyn Runner,
    /// The threads, the limits and the folders.
    pub options: &'a SweepOptions<'a>,
    /// Hears what happens.
    pub observer: &'a dyn SweepObserver,
}

/// The part of a sweep's state that is not judged, and waits to be written.
struct Unsaved {
    failures: ShortestFailures,
    /// The failing runs of an earlier command, whose files may have become redundant.
    resumed_failures: BTreeSet<Job>,
    /// The part file, or `None` without a folder for results.
    store: Option<PartStore>,
    /// The error with which that file has stopped the sweep.
    row_error: Option<StoreError>,
}

impl Executor<'_> {
    /// Executes the plan. `header` becomes the first line of the results.
    ///
    /// # Errors
    /// Fails if the sweep cannot start, as with an unusable folder. A later error becomes a part of
    /// the report, so that it hides no failure.
    pub fn execute(&self, header: &Header) -> Result<SweepReport, StoreError> {
        let units = self.describe_units();
        let mut header = header.with_reachable(&units);

        let state = self.open_folders(&mut header, &units)?;
        let (mut state, speed) = self.make_runs(&header, state)?;

        let unsaved = Unsaved {
            failures: mem::take(&mut state.failures),
            resumed_failures: mem::take(&mut state.resumed_failures),
            row_error: state.write_error.take(),
            store: state.store.take(),
        };
        let mut report = self.judge(header, &units, state, unsaved.row_error.is_some());
        report.summary.host = speed;

        if let Err(error) = self.save(&mut report, unsaved) {
            report.add_write_error(error);
            report.execution.has_lost_files = true;
        }
        Ok(report)
    }

    /// The units with all that their protocols can reach. The header stores that too, so that
    /// `merge` can list what no run has reached without knowing the protocols.
    fn describe_units(&self) -> Vec<UnitInfo> {
        let mut units = self.plan.unit_infos();
        for unit in &mut units {
            unit.reachable = self.runner.reachable(&unit.protocol).map(Arc::new);
        }
        units
    }

    /// Opens the folders before any run, or a failure could be found and have no place to go.
    /// Returns the state with any resumed runs, whose lasting problems are added to `header`.
    fn open_folders(
        &self,
        header: &mut Header,
        units: &[UnitInfo],
    ) -> Result<SweepState, StoreError> {
        if let Some(folder) = &self.options.failures {
            folder.check()?;
            folder.remove_abandoned_drafts();
        }
        let mut state = SweepState::new(units);
        state.digests = self.options.keeps_digests.then(Vec::new);
        if let Some(out) = &self.options.out {
            open_results(out, self.options.resume, self.plan, header, &mut state)?;
        }
        Ok(state)
    }

    /// Makes the runs that `state` lacks. Also returns their speed, in which resumed runs have no
    /// part.
    fn make_runs(
        &self,
        header: &Header,
        state: SweepState,
    ) -> io::Result<(SweepState, HostSummary)> {
        let Executor { plan, build, runner, options, observer } = *self;
        let (resumed_runs, resumed_events) = (state.tally.runs(), state.tally.events);

        observer.begins(plan);
        let stopwatch = Stopwatch::start();
        let seeds_with_series = count_seeds_with_series(plan, header, options);
        let job_runner = JobRunner::new(plan, runner, build, options, observer, seeds_with_series);
        let state = Workers::new(plan, options, observer, job_runner, state).run_all()?;

        let new_runs = state.tally.runs() - resumed_runs;
        let new_events = state.tally.events - resumed_events;
        Ok((state, HostSummary::new(stopwatch.seconds(), new_runs, new_events, options.jobs)))
    }

    /// Judges the resumed and the new runs together.
    fn judge(
        &self,
        mut header: Header,
        units: &[UnitInfo],
        state: SweepState,
        has_row_error: bool,
    ) -> SweepReport {
        header.circumstances.ended = self.why_ended(&state, has_row_error);
        if !state.mismatches.is_empty() {
            header.circumstances.problems.insert(Problem::NonDeterministic);
        }
        let mut report = SweepReport::new(header, units, state.tally);
        report.execution = Execution {
            seconds: state.seconds,
            mismatches: state.mismatches,
            digests: state.digests,
            interrupted: state.interrupted.into_values().collect(),
            fatal_run: state.fatal_run,
            ..Execution::default()
        };
        report
    }

    /// The reason why the workers have stopped. If there are several, the first one here counts.
    fn why_ended(&self, state: &SweepState, has_row_error: bool) -> SweepEnd {
        // The count can exceed this shard's total if the resumed results include other shards.
        if self.plan.total.is_some_and(|total| state.tally.runs() >= total) {
            SweepEnd::Complete
        } else if self.options.limit.is_stopped() {
            SweepEnd::Interrupted
        } else if has_row_error {
            SweepEnd::WriteError
        } else if self.options.has_failed_enough(state.failed) {
            SweepEnd::FailFast
        } else if state.fatal_run.is_some() {
            SweepEnd::FatalRun
        } else {
            SweepEnd::TimeUp
        }
    }

    /// Writes the failure files and the results. Returns the error that happened first. After any
    /// error, the part file stays as it is, so that `--resume` can finish the sweep.
    fn save(&self, report: &mut SweepReport, unsaved: Unsaved) -> Result<(), StoreError> {
        // The failures matter most, so they are tried even if the rows could not be written.
        let failures_saved = self.save_failures(report, unsaved.failures);
        if let Some(error) = unsaved.row_error {
            return Err(StoreError::Stopped(Box::new(error)));
        }
        failures_saved?;

        // Only the shortest failures keep a file, and new runs may have been shorter.
        if let Some(folder) = &self.options.failures {
            remove_displaced(folder, self.plan, &unsaved.resumed_failures, &report.failures)?;
        }
        if let (Some(store), Some(out)) = (unsaved.store, &self.options.out) {
            report.save(store, out)?;
        }
        Ok(())
    }

    /// Writes the failure files. The report gets all failures, even those that lack their file.
    fn save_failures(
        &self,
        report: &mut SweepReport,
        failures: ShortestFailures,
    ) -> io::Result<()> {
        let Some(folder) = &self.options.failures else { return Ok(()) };
        let (written, error) = failures.write(folder, self.plan, self.runner, self.build);
        report.failures = written;
        error.map_or(Ok(()), Err)
    }
}

/// Executes a plan as a sweep does, but only shows the runs to `observer`, and writes no file.
///
/// # Errors
/// Fails if a thread cannot be started.
pub fn run_seeds(
    plan: &SweepPlan,
    runner: &dyn Runner,
    options: &SweepOptions<'_>,
    observer: &dyn SweepObserver,
) -> io::Result<()> {
    let seeds_with_series = 0;
    let job_runner =
        JobRunner::new(plan, runner, &Build::default, options, observer, seeds_with_series);
    let state = SweepState::new(&plan.unit_infos());
    Workers::new(plan, options, observer, job_runner, state).run_all()?;
    Ok(())
}
