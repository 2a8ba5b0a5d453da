//! Tries the recorded scenarios again, with their seeds and some more.

use std::fmt;
use std::path::{Path, PathBuf};

use seedbed_scenarios::failure::replay::may_be_fixed;
use seedbed_scenarios::failure::{Failure, Sightings};
use seedbed_scenarios::format::{Expect, FileKind};
use seedbed_scenarios::load::{Runner, Unit};
use seedbed_scenarios::run::{RunOptions, RunRecord, Verdict};
use seedbed_scenarios::util::text::count_of;

use super::CampaignRecord;
use super::folder::entry_paths;
use crate::files::read_failure;
use crate::{CommandError, Exit};

/// Almost any change of the code gives a seed another run, so an entry gets this many more.
const FURTHER_SEEDS: u64 = 50;
/// The same for external programs, whose runs take seconds.
const FURTHER_SEEDS_OF_PROGRAMS: u64 = 3;

/// The state of a recorded failure in this build.
#[derive(Debug)]
pub enum EntryStatus {
    /// This run of its scenario fails.
    Ongoing(Box<RunRecord>),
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
    /// Its effect on a sweep. `is_known` says whether the sweep lists a signature as known.
    pub fn exit(&self, is_known: &dyn Fn(&str) -> bool) -> Exit {
        match self.status {
            _ if self.failure.as_ref().is_some_and(|failure| is_known(&failure.signature)) => {
                Exit::Success
            }
            EntryStatus::Ongoing(_) => Exit::Violated,
            EntryStatus::Undecided(_) => Exit::Unproven,
            EntryStatus::NoLongerSeen(_) | EntryStatus::NotTried(_) => Exit::Success,
        }
    }
}

impl fmt::Display for RetriedEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let path = self.path.display();
        let seen = self.failure.as_ref().and_then(|failure| failure.campaign.as_ref());
        let commits =
            seen.map_or_else(String::new, |Sightings { first_commit, last_commit, .. }| {
                format!(" (first commit {first_commit}, last {last_commit})")
            });
        match &self.status {
            EntryStatus::Ongoing(record) => {
                let message = record.message.as_deref().unwrap_or_default();
                let sentence = message.lines().next().unwrap_or_default();
                write!(f, "ongoing: {path}{commits}\n  seed {}: {sentence}", record.seed)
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
    /// Tries one entry after another. An invalid entry does not affect the others.
    pub fn retry_entries(
        &self,
    ) -> Result<impl Iterator<Item = Result<RetriedEntry, CommandError>>, CommandError> {
        Ok(entry_paths()?.into_iter().filter_map(|path| self.retry(path).transpose()))
    }

    /// Returns `None` for an entry that belongs to another test.
    fn retry(&self, path: PathBuf) -> Result<Option<RetriedEntry>, CommandError> {
        let is_scenario = FileKind::of_file(&path) == Some(FileKind::Scenario);
        let failure = if is_scenario { None } else { Some(read_failure(&path)?) };
        let status = match &failure {
            Some(failure) if self.includes(failure) => self.retry_failure(&path, failure),
            None if self.test.is_none() => self.retry_scenario(&path),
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
        let Failure { protocol, property, external, .. } = failure;
        if self.testbed.runner.catalog.protocol_name(protocol).is_none() {
            return Ok(EntryStatus::NotTried(format!(
                "this program lacks the protocol `{protocol}`"
            )));
        }
        let unit = self.testbed.unit_of_failure(path, failure)?;
        let further = if external.is_some() { FURTHER_SEEDS_OF_PROGRAMS } else { FURTHER_SEEDS };
        let (mut has_verdict, mut has_changed) = (false, false);
        for offset in 0..=further {
            let seed = failure.seed.wrapping_add(offset);
            let output = self.testbed.run(&unit, seed, &RunOptions::default());
            if output.record.violates(property) {
                return Ok(EntryStatus::Ongoing(Box::new(output.record)));
            }
            has_verdict |= output.record.verdict != Verdict::Unknown;
            has_changed |= may_be_fixed(failure, &output);
        }
        let doubt = if !has_changed {
            "the run differs, but no change of the program explains it; `replay` names the changes"
        } else if !has_verdict {
            "the verdict of each run is unknown; `replay` says why"
        } else {
            return Ok(EntryStatus::NoLongerSeen(further + 1));
        };
        Ok(EntryStatus::Undecided(doubt.to_owned()))
    }

    /// The `expect` of a shrunk scenario names the failure that must not return.
    fn retry_scenario(&self, path: &Path) -> Result<EntryStatus, CommandError> {
        let mut runs = 0;
        for unit in self.testbed.load_units(path, &[], &|_| ())? {
            for seed in unit.scenario.default_seed.into_iter().chain(0..unit.criteria.own_seeds()) {
                let record = self.testbed.run(&unit, seed, &RunOptions::default()).record;
                if fails_again(&unit, &record) {
                    return Ok(EntryStatus::Ongoing(Box::new(record)));
                }
                runs += 1;
            }
        }
        Ok(EntryStatus::NoLongerSeen(runs))
    }
}

fn fails_again(unit: &Unit, record: &RunRecord) -> bool {
    match &unit.scenario.expect {
        // Without a text, it also counts if the run violated another property first.
        Expect::Violation(expected) if expected.message_contains.is_none() => {
            record.violates(&expected.property)
        }
        Expect::Violation(expected) => record.shows(expected),
        Expect::Pass => record.verdict == Verdict::Fail,
    }
}
