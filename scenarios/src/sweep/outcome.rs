//! A whole sweep: from a plan to files and a verdict.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::sync::{Mutex, PoisonError};

use seedbed_sim::VecMap;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::judge::{Judgement, judge};
use super::plan::{Job, Plan, Runs, Slot};
use super::shelf::{Written, remove_displaced};
use super::spread::Spread;
use super::stopwatch::Stopwatch;
use super::store::{
    Header, Locator, PartStore, StoreError, claim, holds_results, peek_header, results_of,
};
use super::tally::{FaultTally, Tally, Totals, UnitTally};
use super::workers::{Collected, SweepOptions, Watch, Work};
use crate::canonical;
use crate::failure::Build;

/// What came of a sweep.
#[derive(Debug)]
pub struct SweepOutcome {
    /// The counts.
    pub summary: Summary,
    /// What is said about each unit.
    pub judgements: Vec<Judgement>,
    /// What the runs of each unit did.
    pub totals: Vec<Totals>,
    /// How many seconds the runs of each unit took now, on the thread that made them.
    pub seconds: Vec<f64>,
    /// The failure files.
    pub written: Vec<Written>,
    /// Runs that were not the same twice.
    pub broken: Vec<Broken>,
    /// Why it is over.
    pub ended: Ended,
    /// The digest of every run, if they are to be compared.
    pub digests: Option<Vec<(Job, String)>>,
}

/// A run that was not the same twice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Broken {
    /// The place of the unit in the plan.
    pub unit: usize,
    /// The seed.
    pub seed: u64,
    /// The two digests.
    pub digests: (String, String),
    /// The first event that differed, if it could be found.
    pub event: Option<u64>,
}

/// Why a sweep is over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ended {
    /// Everything ran.
    Complete,
    /// The time was up.
    TimeUp,
    /// A run failed, and that was enough.
    FailFast,
    /// Somebody pressed Ctrl-C.
    Interrupted,
}

/// Makes the runs of a plan, writes what comes of them, and judges it.
///
/// # Errors
/// What kept it from being written. Nothing has run if the folder was refused.
pub fn run_sweep(
    plan: &Plan,
    header: &Header,
    build: &Build,
    runs: &dyn Runs,
    options: &SweepOptions<'_>,
    watch: &dyn Watch,
    keep_digests: bool,
) -> Result<SweepOutcome, StoreError> {
    let slots = plan.slots();
    let mut collected = Collected::new(&slots);
    collected.digests = keep_digests.then(Vec::new);
    // Until the last file is written.
    let _claim = options.out.as_deref().map(claim).transpose()?;
    let resumed = take_up(plan, &slots, header, options, &mut collected)?;
    let (events_before, runs_before) = (collected.tally.events, collected.tally.runs());
    let begun = Stopwatch::start();
    let collected = Mutex::new(collected);
    let work = Work {
        plan,
        runs,
        build,
        options,
        watch,
        jobs: Mutex::new(Box::new(plan.jobs())),
        collected,
        begun,
    };
    work.run_all()?;
    let took = begun.seconds();
    let collected = work.collected.into_inner().unwrap_or_else(PoisonError::into_inner);
    if let Some(error) = collected.error {
        return Err(StoreError::Stopped(Box::new(error)));
    }
    let ended = ending(plan, &collected, options);
    let Collected { tally, shelf, store, seconds, broken, digests, .. } = collected;
    let (runs_now, events_now) = (tally.runs() - runs_before, tally.events - events_before);
    let host = HostSummary::new(took, runs_now, events_now, options.jobs);
    let written = shelf.write(&options.failures, plan, runs, build)?;
    remove_displaced(&options.failures, plan, &resumed, &written)?;
    if let Some(store) = store {
        store.finish(header)?;
    }
    let judgements = judge_all(&slots, &tally, plan.shard.is_whole(), ended != Ended::Complete);
    let summary = Summary::new(&tally, &judgements, host);
    if let Some(out) = &options.out {
        write_summary(out, &summary)?;
    }
    let totals = tally.units.iter().map(|unit| unit.totals).collect();
    Ok(SweepOutcome { summary, judgements, totals, seconds, written, broken, ended, digests })
}

/// Opens the folder of results; returns the failing runs that it already held.
fn take_up(
    plan: &Plan,
    slots: &[Slot],
    header: &Header,
    options: &SweepOptions<'_>,
    collected: &mut Collected,
) -> Result<BTreeSet<Job>, StoreError> {
    let mut resumed = BTreeSet::new();
    let Some(out) = &options.out else { return Ok(resumed) };
    if holds_results(out) && !options.resume {
        let folder = out.display();
        return Err(StoreError::Refused(format!(
            "`{folder}` has results: take another folder, or add --resume to complete them"
        )));
    }
    for path in results_of(out) {
        // A header of another sweep explains rows of another sweep.
        if let Some(what) = peek_header(&path).and_then(|other| header.difference(&other)) {
            let folder = out.display();
            return Err(StoreError::Refused(format!(
                "`{folder}` cannot be resumed: it was made with {what}"
            )));
        }
    }
    let locator = Locator::new(slots, &plan.seeds);
    let store = PartStore::gather(out, header, &locator, results_of(out), |job, row| {
        if row.signature.is_some() {
            resumed.insert(job);
        }
        collected.take_up(&slots[job.unit].standard, job, row)
    })?;
    store.publish_part()?;
    collected.store = Some(store);
    Ok(resumed)
}

fn ending(plan: &Plan, collected: &Collected, options: &SweepOptions<'_>) -> Ended {
    // Resumed runs of other shards may make it more than this shard's total.
    if plan.total.is_some_and(|total| collected.tally.runs() >= total) {
        Ended::Complete
    } else if options.stop.load(Ordering::Relaxed) {
        Ended::Interrupted
    } else if options.has_failed_enough(collected.failed) {
        Ended::FailFast
    } else {
        Ended::TimeUp
    }
}

/// Judges every unit. If the sweep has stopped early, an expected violation stays open until it
/// is found or all of its seeds have run.
pub(super) fn judge_all(
    slots: &[Slot],
    tally: &Tally,
    whole: bool,
    stopped_early: bool,
) -> Vec<Judgement> {
    let judge = |(slot, tally): (&Slot, &UnitTally)| {
        let is_open = tally.shown.is_none() && tally.runs < slot.standard.own_seeds();
        judge(slot, tally, whole && !(stopped_early && is_open))
    };
    slots.iter().zip(&tally.units).map(judge).collect()
}

/// Writes `summary.json`.
pub(super) fn write_summary(folder: &Path, summary: &Summary) -> Result<(), StoreError> {
    let path = folder.join("summary.json");
    let new = folder.join("summary.json.new");
    fs::write(&new, summary.to_text()).map_err(StoreError::io(&new))?;
    fs::rename(&new, &path).map_err(StoreError::io(&path))
}

/// What a sweep found.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Summary {
    /// How many runs were made.
    pub seeds: u64,
    /// Of which passed.
    pub pass: u64,
    /// Of which failed.
    pub fail: u64,
    /// Of which came to no verdict.
    pub unknown: u64,
    /// Of which proved nothing.
    pub vacuous: u64,
    /// Whether each scenario turned out as expected; what a shard cannot say is left out.
    pub as_expected: VecMap<String, bool>,
    /// Events of all runs.
    pub events: u64,
    /// Failures by signature, the most frequent first.
    pub signatures: Vec<SignatureSummary>,
    /// In how many runs each milestone of `sometimes` was reached.
    pub sometimes: VecMap<String, u64>,
    /// In how many runs each kind of fault took effect, and how often.
    pub faults: VecMap<String, FaultTally>,
    /// How widely what was measured is spread: by scenario, protocol and point, in the order of
    /// results.
    pub histograms: Vec<Spread>,
    /// What depends on the machine.
    pub host: HostSummary,
}

/// Failures that most likely have one cause.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SignatureSummary {
    /// The property that they violate.
    pub property: String,
    /// The signature.
    pub signature: String,
    /// How many runs.
    pub seeds: u64,
    /// The lowest seed.
    #[serde(with = "crate::run::seed")]
    pub first_seed: u64,
}

/// What depends on the machine, and on nothing that a scenario says.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HostSummary {
    /// Seconds that the sweep took.
    pub wall_s: f64,
    /// Runs a second.
    pub seeds_per_s: f64,
    /// Events a second.
    pub events_per_s: f64,
    /// Threads.
    pub jobs: u64,
}

impl HostSummary {
    /// Rates from what was done in this sitting: resumed runs do not count.
    #[must_use]
    pub fn new(wall_s: f64, runs: u64, events: u64, jobs: usize) -> HostSummary {
        // Rounded to milliseconds: a file for people.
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

    /// Puts counts and judgements together.
    #[must_use]
    pub fn new(tally: &Tally, judgements: &[Judgement], host: HostSummary) -> Summary {
        let mut as_expected = VecMap::new();
        for judgement in judgements {
            if let Some(expected) = judgement.as_expected {
                *as_expected.entry(judgement.slot.scenario.clone()).or_insert(true) &= expected;
            }
        }
        let mut sometimes = VecMap::new();
        for (unit, judgement) in tally.units.iter().zip(judgements).filter(|(it, _)| it.runs > 0) {
            for name in judgement.slot.standard.sometimes.keys() {
                *sometimes.entry(name.clone()).or_default() += unit.reached(name);
            }
        }
        let mut signatures: Vec<SignatureSummary> = tally.signatures.values().cloned().collect();
        // Those of the same frequency stay in the order of their names.
        signatures.sort_by_key(|signature| Reverse(signature.seeds));
        let sum = |count: fn(&UnitTally) -> u64| tally.units.iter().map(count).sum();
        Summary {
            seeds: tally.runs(),
            pass: sum(|unit| unit.pass),
            fail: sum(|unit| unit.fail),
            unknown: sum(|unit| unit.unknown),
            vacuous: sum(|unit| unit.vacuous),
            as_expected,
            events: tally.events,
            signatures,
            sometimes,
            faults: tally.faults.clone(),
            histograms: tally.units.iter().map(|unit| unit.spread.clone()).collect(),
            host,
        }
    }
}
