//! Executes a sweep and writes its summary.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};

use seedbed_sim::VecMap;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::assertions::AssertionSummary;
use super::checks::CheckTally;
use super::failures::{WrittenFailure, remove_displaced};
use super::header::Header;
use super::overview::Overview;
use super::plan::{Job, SweepPlan, UnitInfo};
use super::program_files::require_unchanged_program;
use super::spread::Spread;
use super::store::{Locator, PartStore, StoreError, holds_results, peek_header, results_of};
use super::tally::{FaultTally, Tally, UnitTally};
use super::unreached::{Unreached, unreached};
use super::verdict::{UnitVerdict, evaluate, require_some_progress};
use super::workers::{SweepObserver, SweepOptions, SweepState, Work};
use crate::failure::Build;
use crate::failure::difference::EventDifference;
use crate::format::{FORMAT_VERSION, StoredKind};
use crate::load::{Convergence, Point, Runner};
use crate::output::OutputFolder;
use crate::run::{RunDigest, RunRecord, Warning};
use crate::util::canonical;

/// The result of a sweep.
#[derive(Debug)]
pub struct SweepOutcome {
    /// The counts.
    pub summary: Summary,
    /// The result of each unit.
    pub verdicts: Vec<UnitVerdict>,
    /// The counters of each unit.
    pub tallies: Vec<UnitTally>,
    /// The thread time of each unit, in seconds. Resumed runs do not count.
    pub seconds: Vec<f64>,
    /// The failure files.
    pub written: Vec<WrittenFailure>,
    /// The first error in writing the results or a failure file. Report the failures before it.
    pub write_error: Option<StoreError>,
    /// Non-deterministic runs.
    pub broken: Vec<DigestMismatch>,
    /// The runs that the end of the sweep has interrupted. They count as not run.
    pub interrupted: Vec<RunRecord>,
    /// A run that ended with a failed filter, or one of [`SweepOptions::fatal_properties`].
    pub fatal_run: Option<RunRecord>,
    /// The reason why the sweep ended.
    pub ended: SweepEnd,
    /// The digest of every run, if requested.
    pub digests: Option<Vec<(Job, RunDigest)>>,
}

/// A run that gave a different digest when it was repeated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DigestMismatch {
    /// The index of the unit in the plan.
    pub unit: usize,
    /// The seed.
    pub seed: u64,
    /// The two digests.
    pub digests: (RunDigest, RunDigest),
    /// The first event that differed, if it could be found.
    pub difference: Option<EventDifference>,
}

/// The reason why a sweep ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SweepEnd {
    /// Everything ran.
    Complete,
    /// The time limit was reached.
    TimeUp,
    /// The limit of `--fail-fast` was reached.
    FailFast,
    /// A run ended with a failed filter, or one of [`SweepOptions::fatal_properties`].
    FatalRun,
    /// The results could not be written.
    WriteError,
    /// The user pressed Ctrl-C.
    Interrupted,
}

/// Executes a plan, writes the results, and checks them.
///
/// # Errors
/// Fails if the sweep cannot start, as with an unusable folder. For later errors, see
/// [`SweepOutcome::write_error`].
pub fn run_sweep(
    plan: &SweepPlan,
    header: &Header,
    build: &Build,
    runs: &dyn Runner,
    options: &SweepOptions<'_>,
    watch: &dyn SweepObserver,
    keep_digests: bool,
) -> Result<SweepOutcome, StoreError> {
    let mut units = plan.unit_infos();
    for unit in &mut units {
        unit.reachable = runs.reachable(&unit.protocol).map(Arc::new);
    }
    let header = &header.with_reachable(&units);
    let mut collected = SweepState::new(&units);
    collected.tally.is_exact = header.study.is_some();
    collected.digests = keep_digests.then(Vec::new);
    // A failure must not get lost because its folder is refused afterwards.
    options.failures.check()?;
    options.failures.remove_abandoned_drafts();
    let resumed = resume(plan, &units, header, options, &mut collected)?;
    let (events_before, runs_before) = (collected.tally.events, collected.tally.runs());
    let mut work = Work::new(plan, runs, build, options, watch, collected);
    work.has_own_plots =
        header.study.as_ref().is_some_and(|study| !study.plots.measures.is_empty());
    work.run_all()?;
    let took = work.begun.seconds();
    let collected = work.collected.into_inner().unwrap_or_else(PoisonError::into_inner);
    let ended = ending(plan, &collected, options);
    let SweepState { tally, failures, store, seconds, broken, digests, error, .. } = collected;
    let (runs_now, events_now) = (tally.runs() - runs_before, tally.events - events_before);
    let host = HostSummary::new(took, runs_now, events_now, options.jobs);
    let (written, unwritten) = failures.write(&options.failures, plan, runs, build);
    let verdicts = evaluate_all(&units, &tally, plan.shard.is_whole(), ended != SweepEnd::Complete);
    let summary = Summary::new(&tally, &verdicts, host);
    let write_error = match (error, unwritten) {
        (Some(error), _) => Some(StoreError::Stopped(Box::new(error))),
        (None, Some(error)) => Some(error.into()),
        (None, None) => remove_displaced(&options.failures, plan, &resumed, &written)
            .map_err(StoreError::from)
            .and_then(|()| finish_results(store, header, options, &summary))
            .err(),
    };
    let tallies = tally.units;
    Ok(SweepOutcome {
        summary,
        verdicts,
        tallies,
        seconds,
        written,
        write_error,
        broken,
        ended,
        digests,
        interrupted: collected.interrupted.into_values().collect(),
        fatal_run: collected.fatal_run,
    })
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
    Work::new(plan, runs, &Build::default(), options, watch, collected).run_all()
}

fn finish_results(
    store: Option<PartStore>,
    header: &Header,
    options: &SweepOptions<'_>,
    summary: &Summary,
) -> Result<(), StoreError> {
    let (Some(store), Some(out)) = (store, &options.out) else { return Ok(()) };
    store.finish(header)?;
    write_summary(out, summary)
}

/// Opens the results folder. Returns the failing runs that it already contains.
fn resume(
    plan: &SweepPlan,
    units: &[UnitInfo],
    header: &Header,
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
        if let Some(what) = header.difference(&peek_header(&path)?) {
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
    } else if options.stop.load(Ordering::Relaxed) {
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

/// Evaluates every unit. If the sweep stopped early, a unit that expects a violation may stay
/// undecided. It is decided once the violation is found or all its seeds have run.
pub(super) fn evaluate_all(
    units: &[UnitInfo],
    tally: &Tally,
    whole: bool,
    stopped_early: bool,
) -> Vec<UnitVerdict> {
    let evaluate = |(unit, tally): (&UnitInfo, &UnitTally)| {
        let is_open = tally.shown.is_none() && tally.runs < unit.criteria.own_seeds();
        evaluate(unit, tally, whole && !(stopped_early && is_open))
    };
    assert_eq!(units.len(), tally.units.len(), "each unit gets a verdict");
    let mut verdicts: Vec<UnitVerdict> = units.iter().zip(&tally.units).map(evaluate).collect();
    // Another shard may have made progress, so a single one leaves this to `merge`.
    if whole {
        let of_verdicts =
            verdicts.chunk_by_mut(|one, next| one.unit.scenario == next.unit.scenario);
        let of_tallies =
            tally.units.chunk_by(|one, next| one.spread.scenario == next.spread.scenario);
        for (verdicts, tallies) in of_verdicts.zip(of_tallies) {
            require_some_progress(verdicts, tallies);
        }
    }
    verdicts
}

fn convergence_by_protocol(verdicts: &[UnitVerdict]) -> VecMap<String, Convergence> {
    let entry = |verdict: &UnitVerdict| {
        let UnitInfo { protocol, reachable, .. } = &verdict.unit;
        Some((protocol.clone(), reachable.as_ref()?.convergence.clone()))
    };
    verdicts.iter().filter_map(entry).collect()
}

/// Writes `summary.json`.
pub(super) fn write_summary(folder: &OutputFolder, summary: &Summary) -> Result<(), StoreError> {
    Ok(folder.file("summary.json").write(summary.to_text())?)
}

/// The content of `summary.json`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Summary {
    /// [`StoredKind::Summary`].
    pub kind: StoredKind,
    /// [`FORMAT_VERSION`].
    pub format_version: u32,
    /// The number of runs.
    pub seeds: u64,
    /// Runs that passed.
    pub pass: u64,
    /// Runs that failed.
    pub fail: u64,
    /// Runs with an unknown verdict.
    pub unknown: u64,
    /// How many of the unknown runs were complete, but have tested nothing.
    pub tested_nothing: u64,
    /// The number of runs with each warning.
    #[serde(default, skip_serializing_if = "VecMap::is_empty")]
    pub warnings: VecMap<Warning, u64>,
    /// One sentence for each workload that has never succeeded, in all or in part.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub never_succeeded: Vec<String>,
    /// The checked and the skipped properties of all runs.
    pub checks: CheckTally,
    /// The assertions in hosted code, for each unit that has any.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub assertions: Vec<UnitAssertions>,
    /// Whether each scenario met its criteria. Undecided scenarios are omitted.
    pub as_expected: VecMap<String, bool>,
    /// Events of all runs.
    pub events: u64,
    /// Failures by signature, the most frequent first.
    pub signatures: Vec<SignatureSummary>,
    /// The number of runs that reached each milestone of `sometimes`.
    pub sometimes: VecMap<String, u64>,
    /// For each protocol, the milestones and message kinds that no run reached. `None` if the
    /// protocol had no runs.
    pub unreached: VecMap<String, Option<Unreached>>,
    /// For each protocol, the milestones that convergence plots draw.
    pub convergence: VecMap<String, Convergence>,
    /// The counters of each fault kind.
    pub faults: VecMap<String, FaultTally>,
    /// The histograms of each unit, in the order of the results.
    pub histograms: Vec<Spread>,
    /// Timings, which depend on the machine.
    pub host: HostSummary,
}

/// The assertions of one unit.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct UnitAssertions {
    /// The scenario's name.
    pub scenario: String,
    /// The protocol that ran.
    pub protocol: String,
    /// The values of `--set` and `--vary`.
    pub point: Point,
    /// The result of each assertion, the worst first.
    pub properties: Vec<AssertionSummary>,
}

impl UnitAssertions {
    fn of(verdict: &UnitVerdict) -> Option<UnitAssertions> {
        if verdict.assertions.is_empty() {
            return None;
        }
        let UnitInfo { scenario, protocol, point, .. } = verdict.unit.clone();
        Some(UnitAssertions { scenario, protocol, point, properties: verdict.assertions.clone() })
    }
}

/// Failures that most likely have one cause.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SignatureSummary {
    /// The property that they violate.
    pub property: String,
    /// The signature.
    pub signature: String,
    /// The number of runs.
    pub seeds: u64,
    /// The lowest seed.
    #[serde(with = "crate::run::seed")]
    pub first_seed: u64,
}

/// The performance of a sweep on this machine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HostSummary {
    /// Seconds that the sweep took.
    pub wall_s: f64,
    /// Runs per second.
    pub seeds_per_s: f64,
    /// Events per second.
    pub events_per_s: f64,
    /// Threads.
    pub jobs: u64,
}

impl HostSummary {
    /// Computes the rates. `runs` and `events` must exclude resumed runs.
    #[must_use]
    pub fn new(wall_s: f64, runs: u64, events: u64, jobs: usize) -> HostSummary {
        // Three decimals keep the file readable.
        let round = |number: f64| (number * 1000.0).round() / 1000.0;
        let seconds = wall_s.max(1e-9);
        HostSummary {
            wall_s: round(wall_s),
            seeds_per_s: round(runs as f64 / seconds),
            events_per_s: round(events as f64 / seconds),
            jobs: jobs as u64,
        }
    }
}

impl Summary {
    /// The text of `summary.json`.
    #[must_use]
    pub fn to_text(&self) -> String {
        format!("{:#}\n", canonical::sorted(&json!(self)))
    }

    /// Puts counts and verdicts together.
    #[must_use]
    pub fn new(tally: &Tally, verdicts: &[UnitVerdict], host: HostSummary) -> Summary {
        let mut as_expected = VecMap::new();
        for verdict in verdicts {
            if let Some(expected) = verdict.as_expected {
                *as_expected.entry(verdict.unit.scenario.clone()).or_insert(true) &= expected;
            }
        }
        let mut sometimes = VecMap::new();
        for (unit, verdict) in tally.units.iter().zip(verdicts).filter(|(unit, _)| unit.runs > 0) {
            for name in verdict.unit.criteria.sometimes.keys() {
                *sometimes.entry(name.clone()).or_default() += unit.reached(name);
            }
        }
        let mut signatures: Vec<SignatureSummary> = tally.signatures.values().cloned().collect();
        // The sort is stable, so ties stay ordered by name.
        signatures.sort_by_key(|signature| Reverse(signature.seeds));
        let mut warnings = VecMap::new();
        for (warning, tally) in tally.units.iter().flat_map(|unit| &unit.warnings) {
            *warnings.entry(*warning).or_default() += tally.runs;
        }
        let sum = |count: fn(&UnitTally) -> u64| tally.units.iter().map(count).sum();
        Summary {
            kind: StoredKind::Summary,
            format_version: FORMAT_VERSION,
            seeds: tally.runs(),
            pass: sum(|unit| unit.pass),
            fail: sum(|unit| unit.fail),
            unknown: sum(UnitTally::unknown),
            tested_nothing: sum(|unit| unit.untested.count),
            warnings,
            never_succeeded: Overview { tallies: &tally.units, verdicts }.describe_workload_gaps(),
            checks: CheckTally::sum(verdicts.iter().map(|verdict| &verdict.checks)),
            assertions: verdicts.iter().filter_map(UnitAssertions::of).collect(),
            as_expected,
            events: tally.events,
            signatures,
            sometimes,
            unreached: unreached(&tally.units, verdicts),
            convergence: convergence_by_protocol(verdicts),
            faults: tally.faults.clone(),
            histograms: tally.units.iter().map(|unit| unit.spread.clone()).collect(),
            host,
        }
    }
}
