//! Runs the seeds of a plan, judges them, and saves the results.
//!
//! Rows are appended to `results.part.jsonl` as runs end, so a sweep that is killed loses none. Only
//! when all have ended is that file sorted into `results.jsonl`.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

use super::circumstances::{Problem, SweepEnd};
use super::failures::remove_displaced;
use super::header::Header;
use super::job_runner::JobRunner;
use super::observer::SweepObserver;
use super::options::SweepOptions;
use super::plan::{Job, SweepPlan};
use super::report::{Execution, SweepReport};
use super::resume::open_results;
use super::state::SweepState;
use super::stopwatch::Stopwatch;
use super::store::{PartStore, StoreError};
use super::summary::HostSummary;
use super::workers::Workers;
use crate::failure::Build;
use crate::load::Runner;

/// Without `--series`, at most this many seeds of each unit record time series.
const SERIES_SEEDS_MAX: u64 = 20;
/// Many units share this number of runs with series, although each gets at least one. Writing and
/// reading the series of a short run adds about a sixth to its time.
const SERIES_RUNS_MAX: u64 = 60;

/// Executes a plan, judges the runs, and writes the results.
///
/// # Errors
/// Fails if the sweep cannot start, as with an unusable folder. A later error becomes a part of the
/// report, so that it hides no failure.
pub fn run_plan(
    plan: &SweepPlan,
    header: &Header,
    build: &Build,
    runner: &dyn Runner,
    options: &SweepOptions<'_>,
    observer: &dyn SweepObserver,
) -> Result<SweepReport, StoreError> {
    // The header lists all that each protocol can reach, so that `merge` needs no protocol.
    let mut units = plan.unit_infos();
    for unit in &mut units {
        unit.reachable = runner.reachable(&unit.protocol).map(Arc::new);
    }
    let mut header = header.with_reachable(&units);

    // 1. Open the folders now, or a failure could be found and then have no place to go.
    if let Some(folder) = &options.failures {
        folder.check()?;
        folder.remove_abandoned_drafts();
    }
    let mut state = SweepState::new(&header, &units);
    state.digests = options.keeps_digests.then(Vec::new);
    let earlier_failures = match &options.out {
        Some(out) => open_results(out, options.resume, plan, &mut header, &mut state)?,
        None => BTreeSet::new(),
    };
    let (earlier_runs, earlier_events) = (state.tally.runs(), state.tally.events);

    // 2. Make the runs that the folder did not have.
    observer.begins(plan);
    let stopwatch = Stopwatch::start();
    let seeds_with_series = count_seeds_with_series(plan, &header, options);
    let job_runner = JobRunner::new(plan, runner, build, options, observer, seeds_with_series);
    let state = Workers::new(plan, options, observer, job_runner, state).run_all()?;
    let new_runs = state.tally.runs() - earlier_runs;
    let new_events = state.tally.events - earlier_events;

    // 3. Judge the earlier and the new runs together.
    header.circumstances.ended = why_ended(plan, &state, options);
    if !state.mismatches.is_empty() {
        header.circumstances.problems.insert(Problem::NonDeterministic);
    }
    let mut report = SweepReport::new(header, &units, state.tally);
    report.summary.host = HostSummary::new(stopwatch.seconds(), new_runs, new_events, options.jobs);
    report.execution = Execution {
        seconds: state.seconds,
        mismatches: state.mismatches,
        digests: state.digests,
        interrupted: state.interrupted.into_values().collect(),
        fatal_run: state.fatal_run,
        ..Execution::default()
    };

    // 4. Save. The failures matter most, so they are written even after an error in the rows.
    let mut error = state.write_error.map(|error| StoreError::Stopped(Box::new(error)));
    if let Some(folder) = &options.failures {
        let (failures, failure_error) = state.failures.write(folder, plan, runner, build);
        report.failures = failures;
        error = error.or(failure_error.map(StoreError::from));
    }
    let saved = match error {
        // The part file stays as it is, so that `--resume` can finish the sweep.
        Some(error) => Err(error),
        None => finish_folders(&mut report, plan, options, state.store, &earlier_failures),
    };
    if let Err(error) = saved {
        report.add_write_error(error);
        report.execution.has_lost_files = true;
    }
    Ok(report)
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
    let build = Build::default();
    let job_runner = JobRunner::new(plan, runner, &build, options, observer, 0);
    let state = SweepState::of_units(&plan.unit_infos());
    Workers::new(plan, options, observer, job_runner, state).run_all()?;
    Ok(())
}

/// How many seeds of each unit record time series for the page. A sweep without a folder has no
/// page, and a study that chooses its own plots shows none of them.
fn count_seeds_with_series(plan: &SweepPlan, header: &Header, options: &SweepOptions<'_>) -> u64 {
    let has_own_plots = header.study.as_ref().is_some_and(|study| !study.plots.measures.is_empty());
    if options.out.is_none() || has_own_plots {
        return 0;
    }
    (SERIES_RUNS_MAX / plan.units.len() as u64).clamp(1, SERIES_SEEDS_MAX)
}

/// The reason why the workers have stopped. If there are several, the first one here counts.
fn why_ended(plan: &SweepPlan, state: &SweepState, options: &SweepOptions<'_>) -> SweepEnd {
    // The count can exceed this shard's total if the resumed results include other shards.
    if plan.total.is_some_and(|total| state.tally.runs() >= total) {
        SweepEnd::Complete
    } else if options.limit.is_stopped() {
        SweepEnd::Interrupted
    } else if state.write_error.is_some() {
        SweepEnd::WriteError
    } else if options.has_failed_enough(state.failed) {
        SweepEnd::FailFast
    } else if state.fatal_run.is_some() {
        SweepEnd::FatalRun
    } else {
        SweepEnd::TimeUp
    }
}

/// Removes the earlier failure files that shorter failures have replaced, and writes the results.
fn finish_folders(
    report: &mut SweepReport,
    plan: &SweepPlan,
    options: &SweepOptions<'_>,
    store: Option<PartStore>,
    earlier_failures: &BTreeSet<Job>,
) -> Result<(), StoreError> {
    if let Some(folder) = &options.failures {
        remove_displaced(folder, plan, earlier_failures, &report.failures)?;
    }
    if let (Some(store), Some(out)) = (store, &options.out) {
        report.save(store, out)?;
    }
    Ok(())
}
