//! Adds the failures of a sweep to the record.
//!
//! Each change reads its entry again under the lock, so sweeps at the same time lose nothing. A
//! failure is saved before it is shrunk, so an interruption loses only the shrinking.

use std::collections::BTreeSet;
use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::failure::shrink::{ShrinkOptions, shrink};
use crate::failure::{Failure, Sightings, SweptRun};
use crate::load::{Runner, ScenarioLoader};
use crate::run::RunOptions;
use crate::sweep::{
    Regression, RegressionStatus, SweepObserver, SweepReport, TimeLimit, trace_failure,
};

use super::CampaignRecord;
use super::folder::{LockedFolder, entry_paths};
use super::retry::shows;
use crate::harness::files::read_failure;
use crate::harness::{CommandError, Exit};

/// The budget for shrinking one entry counts runs and events. A budget of time would make the entry
/// depend on the machine's load. The command `shrink` can go on from there.
const SHRINK_EVENTS: u64 = 100_000_000;
const SHRINK_RUNS_MAX: u64 = 2_000;
/// External programs get only this many runs, because each takes seconds.
const SHRINK_RUNS_MIN: u64 = 30;
/// A CI job may have neither git nor a clone.
const COMMIT_VARIABLES: [&str; 2] = ["GITHUB_SHA", "CI_COMMIT_SHA"];
const COMMIT_DIGITS: usize = 12;

impl CampaignRecord<'_> {
    /// In a campaign, notes that an entry still fails in this commit, and with which seed.
    pub(super) fn confirm(&self, entry: &Regression) -> Result<(), CommandError> {
        match entry.failing_run {
            Some(run) if self.is_campaign && is_ongoing_failure(entry) => {
                CampaignWriter::new(self).confirm(Path::new(&entry.file), run.seed)
            }
            _ => Ok(()),
        }
    }

    /// In a campaign, adds the failures of a sweep that are bugs to fix.
    pub fn add_failures(&self, report: &mut SweepReport, observer: &dyn SweepObserver) {
        let mut failures = Vec::new();
        for written in &report.failures {
            let unit = &report.verdicts[written.job.unit].unit;
            let failure = &written.report.failure;
            if unit.criteria.is_bug_to_fix(&unit.point, &failure.signature) {
                failures.push(failure);
            }
        }
        match self.add(failures, observer) {
            Ok(entries) => report.execution.recorded = entries,
            Err(error) => report.add_write_error(error.to_text()),
        }
    }

    /// In a campaign, adds the shortest failure of each signature. Returns their entries.
    pub fn add(
        &self,
        mut failures: Vec<&Failure>,
        observer: &dyn SweepObserver,
    ) -> Result<Vec<PathBuf>, CommandError> {
        failures.retain(|failure| !failure.is_too_slow());
        if !self.is_campaign || failures.is_empty() {
            return Ok(Vec::new());
        }
        failures.sort_by_key(|run| (&run.protocol, &run.signature, run.event, run.seed));
        failures.dedup_by_key(|run| (&run.protocol, &run.signature));
        let writer = CampaignWriter::new(self);
        failures.into_iter().map(|failure| writer.add(failure, observer)).collect()
    }

    /// In a campaign, shrinks the new entries, and those that an earlier sweep had no time for.
    pub fn shrink_entries(&self, report: &mut SweepReport, limit: TimeLimit<'_>) {
        let regressions = report.header.circumstances.regressions.iter();
        let ongoing = regressions.filter(|entry| is_ongoing_failure(entry));
        let mut entries = BTreeSet::from_iter(ongoing.map(|entry| PathBuf::from(&entry.file)));
        entries.extend(report.execution.recorded.iter().cloned());
        // The results of a merge may come from anywhere, and must not choose a file to rewrite.
        let own = entry_paths().unwrap_or_default();
        entries.retain(|entry| own.contains(entry));
        if !self.is_campaign || entries.is_empty() {
            return;
        }
        let writer = CampaignWriter::new(self);
        for entry in entries.iter().take_while(|_| !limit.is_over()) {
            if let Err(error) = writer.shrink_entry(entry, limit) {
                return report.add_write_error(error.to_text());
            }
        }
    }
}

fn is_ongoing_failure(entry: &Regression) -> bool {
    entry.status == RegressionStatus::Ongoing && !entry.is_scenario
}

/// Changes the record.
struct CampaignWriter<'a> {
    record: &'a CampaignRecord<'a>,
    /// The commit of the tested project.
    commit: String,
}

impl<'a> CampaignWriter<'a> {
    /// Finds the commit of the project in the working directory.
    fn new(record: &'a CampaignRecord<'a>) -> CampaignWriter<'a> {
        let of_git = || {
            let output = Command::new("git").args(["rev-parse", "HEAD"]).output().ok()?;
            String::from_utf8(output.stdout).ok().filter(|_| output.status.success())
        };
        let of_job = COMMIT_VARIABLES.into_iter().find_map(|name| env::var(name).ok());
        let commit = of_job.or_else(of_git).unwrap_or_else(|| "unknown".to_owned());
        let commit = commit.trim().chars().take(COMMIT_DIGITS).collect();
        CampaignWriter { record, commit }
    }

    fn confirm(&self, path: &Path, seed: u64) -> Result<(), CommandError> {
        let testbed = &*self.record.testbed;
        let old = read_failure(path, self.record.catalog())?;
        let unit = testbed.unit_of_failure(path, &old)?;
        let new = trace_failure(testbed, &unit, seed, &testbed.build()?).1.failure;
        self.change(path, |stored, seen| {
            seen.last_commit.clone_from(&self.commit);
            if stored.scenario == old.scenario && stored.signature == new.signature {
                *stored = new;
            }
        })
    }

    fn add(&self, new: &Failure, observer: &dyn SweepObserver) -> Result<PathBuf, CommandError> {
        let folder = LockedFolder::open()?;
        let fresh = self.first_sighting(new);
        let Some((path, mut stored)) = self.find_entry(new)? else {
            let owner = self.record.test.map_or(&new.protocol, |test| &test.scenario.name);
            let path = folder.free_path(&format!("{owner}-{}", new.signature));
            folder.write(&path, Failure { campaign: Some(fresh), ..new.clone() })?;
            observer.recorded(&path);
            return Ok(path);
        };
        let mut seen = stored.campaign.take().unwrap_or_else(|| self.first_sighting(&stored));
        seen.last_commit.clone_from(&self.commit);
        if (new.event, new.seed) < (seen.shortest.events, seen.shortest.seed) {
            seen.shortest = fresh.shortest;
        }
        folder.write(&path, Failure { campaign: Some(seen), ..stored })?;
        Ok(path)
    }

    /// The entry that still fails as `new` does. Signatures are coarse, so an entry that passes may
    /// be the regression test of another bug. It stays as it is, and so does a damaged file.
    fn find_entry(&self, new: &Failure) -> Result<Option<(PathBuf, Failure)>, CommandError> {
        let programs = |run: &Failure| run.external.as_ref().map(|inputs| inputs.programs.clone());
        Ok(entry_paths()?.into_iter().find_map(|path| {
            let old = Failure::read(&path, self.record.catalog())
                .ok()
                .filter(|old| self.record.includes(old))?;
            let is_alike = old.protocol == new.protocol
                && old.signature == new.signature
                && programs(&old) == programs(new)
                && old.inputs == new.inputs;
            (is_alike && self.may_still_fail(&path, &old)).then_some((path, old))
        }))
    }

    fn may_still_fail(&self, path: &Path, entry: &Failure) -> bool {
        let testbed = &*self.record.testbed;
        match testbed.unit_of_failure(path, entry) {
            Ok(unit) => {
                shows(&testbed.run(&unit, entry.seed, &RunOptions::default()).record, entry)
            }
            // `merge` may lack the permission for the entry's programs or input files.
            Err(CommandError::Other(Exit::CommandLine, _)) => true,
            Err(_) => !entry.inputs.is_empty(),
        }
    }

    fn shrink_entry(&self, path: &Path, limit: TimeLimit<'_>) -> Result<(), CommandError> {
        let testbed = &*self.record.testbed;
        let Ok(old) = Failure::read(path, self.record.catalog()) else { return Ok(()) };
        let is_shrunk = old.campaign.as_ref().is_some_and(|seen| seen.is_shrunk);
        // Loading checks that the command line allows the entry's programs and input files.
        if is_shrunk || testbed.unit_of_failure(path, &old).is_err() {
            return Ok(());
        }
        let affordable = if old.external.is_some() { 0 } else { SHRINK_EVENTS / old.event.max(1) };
        let options = ShrinkOptions {
            seconds: limit.remaining().map_or(f64::MAX, |left| left.as_secs_f64()),
            runs: affordable.clamp(SHRINK_RUNS_MIN, SHRINK_RUNS_MAX),
            jobs: 1,
            stop: Some(limit.stop_flag()),
        };
        let shrunk = shrink(&testbed.runner, &old, None, options, &mut |_| ());
        // If the time has run out, the entry stays as it is, and a later sweep begins again.
        let Some(shrunk) = shrunk.filter(|_| !limit.is_over()) else { return Ok(()) };
        let Some(unit) = testbed.prepare(&shrunk.after.scenario, &old.protocol) else {
            return Ok(());
        };
        let small = trace_failure(testbed, &unit, shrunk.after.seed, &testbed.build()?).1.failure;
        self.change(path, |stored, seen| {
            if stored.scenario == old.scenario && stored.signature == small.signature {
                *stored = small;
                seen.is_shrunk = true;
            }
        })
    }

    /// Edits an entry under the lock, unless the user has removed it.
    fn change(
        &self,
        path: &Path,
        edit: impl FnOnce(&mut Failure, &mut Sightings),
    ) -> Result<(), CommandError> {
        let folder = LockedFolder::open()?;
        let Ok(mut stored) = Failure::read(path, self.record.catalog()) else { return Ok(()) };
        let mut seen = stored.campaign.take().unwrap_or_else(|| self.first_sighting(&stored));
        edit(&mut stored, &mut seen);
        folder.write(path, Failure { campaign: Some(seen), ..stored })
    }

    fn first_sighting(&self, failure: &Failure) -> Sightings {
        let shortest = SweptRun {
            scenario: failure.scenario_name().to_owned(),
            seed: failure.seed,
            events: failure.event,
            commit: self.commit.clone(),
        };
        let (first_commit, last_commit) = (self.commit.clone(), self.commit.clone());
        Sightings { first_commit, last_commit, shortest, is_shrunk: false }
    }
}
