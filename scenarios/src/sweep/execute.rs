//! Runs the seeds of a plan, and saves their results.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::circumstances::{Problem, SweepEnd};
use super::failures::remove_displaced;
use super::header::Header;
use super::observer::SweepObserver;
use super::options::SweepOptions;
use super::plan::{Job, SweepPlan, UnitInfo};
use super::program_files::require_unchanged_program;
use super::report::SweepReport;
use super::stopwatch::Stopwatch;
use super::store::{Locator, PartStore, StoreError, holds_results, peek_header, results_of};
use super::summary::HostSummary;
use super::workers::{SweepState, Work};
use crate::failure::Build;
use crate::load::Runner;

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
    let mut units = plan.unit_infos();
    for unit in &mut units {
        unit.reachable = runner.reachable(&unit.protocol).map(Arc::new);
    }
    let mut header = header.with_reachable(&units);
    if let Some(folder) = &options.failures {
        // A failure must not get lost because its folder is refused afterwards.
        folder.check()?;
        folder.remove_abandoned_drafts();
    }

    // Count the runs that an earlier command has finished.
    let mut state = SweepState::new(&units);
    state.tally.is_exact = header.study.is_some();
    state.digests = options.keeps_digests.then(Vec::new);
    let resumed_failures = resume(plan, &units, &mut header, options, &mut state)?;
    let resumed_runs = state.tally.runs();
    let resumed_events = state.tally.events;

    // Make the other runs.
    observer.begins(plan);
    let stopwatch = Stopwatch::start();
    let mut work = Work::new(plan, runner, build, options, observer, state);
    work.has_own_plots =
        header.study.as_ref().is_some_and(|study| !study.plots.measures.is_empty());
    let state = work.run_all()?;
    let new_runs = state.tally.runs() - resumed_runs;
    let new_events = state.tally.events - resumed_events;

    // Judge all of them.
    header.circumstances.ended = ending(plan, &state, options);
    if !state.broken.is_empty() {
        header.circumstances.problems.insert(Problem::NonDeterministic);
    }
    let mut report = SweepReport::new(header, &units, state.tally);
    report.summary.host = HostSummary::new(stopwatch.seconds(), new_runs, new_events, options.jobs);
    report.execution.seconds = state.seconds;
    report.execution.broken = state.broken;
    report.execution.digests = state.digests;
    report.execution.interrupted = state.interrupted.into_values().collect();
    report.execution.fatal_run = state.fatal_run;

    // Save the failures first, because they matter most.
    let mut saved = match state.error {
        Some(error) => Err(StoreError::Stopped(Box::new(error))),
        None => Ok(()),
    };
    if let Some(folder) = &options.failures {
        let (written, error) = state.failures.write(folder, plan, runner, build);
        report.failures = written;
        saved = saved.and_then(|()| match error {
            Some(error) => Err(error.into()),
            None => Ok(remove_displaced(folder, plan, &resumed_failures, &report.failures)?),
        });
    }
    if let Err(error) = saved.and_then(|()| save_results(&mut report, state.store, options)) {
        report.add_write_error(error);
        report.execution.has_lost_files = true;
    }
    Ok(report)
}

/// Executes a plan as a sweep does, but only shows the runs to `watch`, and writes no file.
///
/// # Errors
/// Fails if a thread cannot be started.
pub fn run_seeds(
    plan: &SweepPlan,
    runs: &dyn Runner,
    options: &SweepOptions<'_>,
    watch: &dyn SweepObserver,
) -> std::io::Result<()> {
    let collected = SweepState::new(&plan.unit_infos());
    Work::new(plan, runs, &Build::default(), options, watch, collected).run_all().map(drop)
}

fn save_results(
    report: &mut SweepReport,
    store: Option<PartStore>,
    options: &SweepOptions<'_>,
) -> Result<(), StoreError> {
    match (store, &options.out) {
        (Some(store), Some(out)) => report.save(store, out),
        _ => Ok(()),
    }
}

/// Opens the results folder. Returns the failing runs that it already contains.
fn resume(
    plan: &SweepPlan,
    units: &[UnitInfo],
    header: &mut Header,
    options: &SweepOptions<'_>,
    collected: &mut SweepState,
) -> Result<BTreeSet<Job>, StoreError> {
    let mut resumed = BTreeSet::new();
    let Some(out) = &options.out else { return Ok(resumed) };
    if holds_results(out) && !options.resume {
        let folder = out.display();
        return Err(StoreError::Refused(format!(
            "`{folder}` already contains results: add --overwrite to replace them, or --resume \
             if that sweep has not finished"
        )));
    }
    for path in results_of(out) {
        // Check the header first, because that gives a clearer error than a mismatched row.
        let earlier = peek_header(&path)?;
        header.circumstances.resume(&earlier.circumstances);
        if let Some(what) = header.difference(&earlier) {
            let folder = out.display();
            return Err(StoreError::Refused(format!(
                "`{folder}` cannot be resumed: it was made with {what}"
            )));
        }
    }
    require_unchanged_program(out)?;
    let locator = Locator::new(units, &plan.seeds);
    let store = PartStore::gather(out, header, &locator, results_of(out), |job, row| {
        if row.signature.is_some() {
            resumed.insert(job);
        }
        collected.resume(&units[job.unit].criteria, job, row)
    })?;
    store.publish_part()?;
    collected.store = Some(store);
    Ok(resumed)
}

fn ending(plan: &SweepPlan, collected: &SweepState, options: &SweepOptions<'_>) -> SweepEnd {
    // The count can exceed this shard's total if the resumed results include other shards.
    if plan.total.is_some_and(|total| collected.tally.runs() >= total) {
        SweepEnd::Complete
    } else if options.limit.is_stopped() {
        SweepEnd::Interrupted
    } else if collected.error.is_some() {
        SweepEnd::WriteError
    } else if options.has_failed_enough(collected.failed) {
        SweepEnd::FailFast
    } else if collected.fatal_run.is_some() {
        SweepEnd::FatalRun
    } else {
        SweepEnd::TimeUp
    }
}
