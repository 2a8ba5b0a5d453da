//! Keeps the shortest failing runs of each signature, and writes their failure files.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;

use super::plan::{Job, SweepPlan};
use crate::failure::{Build, Failure, FailureReport};
use crate::format::Catalog;
use crate::load::{Runner, Unit};
use crate::output::{OutputFile, OutputFolder};
use crate::run::{RunOptions, RunOutput, RunRecord, TraceLevel};

/// The number of failure files per signature. A unit without one of them gets one more.
pub const FAILURES_PER_SIGNATURE: usize = 10;

/// The shortest failures of each signature so far.
#[derive(Debug, Default)]
pub(super) struct ShortestFailures {
    by_signature: BTreeMap<String, BTreeMap<Priority, Contender>>,
    /// The shortest unexpected failure of each signature and unit. Each failing test of a report
    /// needs a file for its replay command.
    of_units: BTreeMap<String, BTreeMap<usize, Priority>>,
}

/// `(is_expected, events, seed, unit)`. Unexpected failures come first, so that planted bugs cannot
/// displace them.
type Priority = (bool, u64, u64, usize);

/// A failing run. Resumed runs have no report yet.
type Contender = (Job, Option<Box<FailureReport>>);

/// A failure file that was written.
#[derive(Clone, Debug)]
pub struct WrittenFailure {
    /// The path of the file.
    pub path: OutputFile,
    /// The run.
    pub job: Job,
    /// The failure and its details.
    pub report: FailureReport,
}

/// Runs a failing seed again, and records the digest after each event.
#[must_use]
pub fn trace_failure(
    runs: &dyn Runner,
    unit: &Unit,
    seed: u64,
    build: &Build,
) -> (RunOutput, FailureReport) {
    let options = RunOptions { trace: TraceLevel::Digests, ..RunOptions::default() };
    let output = runs.run(unit, seed, &options);
    let report = FailureReport::of(unit, seed, &output, build);
    (output, report)
}

impl ShortestFailures {
    /// Keeps a failure if it is among the shortest of its signature.
    pub(super) fn offer(
        &mut self,
        signature: &str,
        is_expected: bool,
        record: &RunRecord,
        new: Contender,
    ) {
        let best = self.by_signature.entry(signature.to_owned()).or_default();
        let of_units = self.of_units.entry(signature.to_owned()).or_default();
        let priority = (is_expected, record.events, new.0.seed, new.0.unit);
        if !is_expected {
            let shortest = of_units.entry(new.0.unit).or_insert(priority);
            *shortest = priority.min(*shortest);
        }
        best.insert(priority, new);
        if let Some(&limit) = best.keys().nth(FAILURES_PER_SIGNATURE) {
            best.retain(|key, (job, _)| *key < limit || of_units.get(&job.unit) == Some(key));
        }
    }

    /// The kept failures by signature, shortest first.
    pub(super) fn best(self) -> impl Iterator<Item = Contender> {
        self.by_signature.into_values().flat_map(BTreeMap::into_values)
    }

    /// The position in [`Self::best`] of each signature's first failure.
    pub(super) fn firsts(&self) -> Vec<usize> {
        let groups = self.by_signature.values();
        groups.scan(0, |next, group| Some(std::mem::replace(next, *next + group.len()))).collect()
    }

    pub(super) fn signatures(&self) -> usize {
        self.by_signature.len()
    }

    /// Writes a file for each kept failure. Returns all of them, and the first error if any.
    pub(super) fn write(
        self,
        folder: &OutputFolder,
        plan: &SweepPlan,
        runs: &dyn Runner,
        build: &dyn Fn() -> Build,
    ) -> (Vec<WrittenFailure>, Option<io::Error>) {
        let mut all = Vec::new();
        let mut first_error = None;
        for (job, report) in self.best() {
            let unit = &plan.units[job.unit];
            let report = report.map_or_else(
                || self::trace_failure(runs, unit, job.seed, &build()).1,
                |known| *known,
            );
            let path = unclaimed_path(folder, &unit.file_stem, &report.failure);
            first_error = first_error.or(write_failure(&path, &report.failure).err());
            all.push(WrittenFailure { path, job, report });
        }
        (all, first_error)
    }
}

/// The name of a run's failure file.
pub(super) fn failure_name(file_stem: &str, seed: u64) -> String {
    format!("{file_stem}-{seed}.json")
}

/// Whether [`failure_name`] could have named this file. Others, such as a shrunk scenario, may lie
/// beside those.
pub(super) fn has_failure_name(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let seed = name.strip_suffix(".json").and_then(|stem| stem.rsplit('-').next());
    seed.is_some_and(|seed| seed.parse::<u64>().is_ok())
}

/// Writes a failure file atomically.
///
/// # Errors
/// Fails on an I/O error.
pub fn write_failure(file: &OutputFile, failure: &Failure) -> io::Result<()> {
    remove_page(file);
    file.write(failure.to_text())
}

/// A path for `failure` that does not hold the failure of another scenario, or of other settings.
/// The scenarios `a/b` and `a-b` have the same file stem, so the later one gets the stem `a-b@2`.
#[must_use]
pub fn unclaimed_path(folder: &OutputFolder, file_stem: &str, failure: &Failure) -> OutputFile {
    let is_claimed = |path: &Path| {
        Failure::read(path, &Catalog::default()).is_ok_and(|other| {
            other.scenario_name() != failure.scenario_name() || other.point != failure.point
        })
    };
    let mut path = folder.file(failure_name(file_stem, failure.seed));
    let mut number = 1;
    while is_claimed(&path) {
        number += 1;
        path = folder.file(failure_name(&format!("{file_stem}@{number}"), failure.seed));
    }
    path
}

/// Removes a failure's page before the failure file is replaced. Most failures have no page.
pub(super) fn remove_page(failure: &OutputFile) {
    let _ = failure.with_extension("html").remove();
}

/// Removes the failure files from before a resume if shorter failures have replaced them.
pub(super) fn remove_displaced(
    folder: &OutputFolder,
    plan: &SweepPlan,
    resumed: &BTreeSet<Job>,
    written: &[WrittenFailure],
) -> io::Result<()> {
    let kept: BTreeSet<Job> = written.iter().map(|written| written.job).collect();
    for job in resumed.difference(&kept) {
        let path = folder.file(failure_name(&plan.units[job.unit].file_stem, job.seed));
        remove_page(&path);
        path.remove()?;
    }
    Ok(())
}

#[test]
fn shorter_failures_of_another_unit_do_not_displace_the_only_one() {
    let mut failures = ShortestFailures::default();
    for seed in (0..30).rev() {
        let job = Job { unit: usize::from(seed == 29), position: seed, seed };
        let record = RunRecord { events: seed, ..RunRecord::default() };
        failures.offer("one-leader", false, &record, (job, None));
    }
    let seeds: Vec<u64> = failures.best().map(|(job, _)| job.seed).collect();
    assert_eq!(seeds, [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 29]);
}
