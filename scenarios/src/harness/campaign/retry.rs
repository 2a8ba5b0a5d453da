//! Tries the recorded scenarios again, with their seeds and some more.

use std::fmt;
use std::path::{Path, PathBuf};

use crate::failure::replay::may_be_fixed;
use crate::failure::{Failure, Sightings, signature};
use crate::format::{Expect, FileKind};
use crate::load::{Runner, Unit};
use crate::run::{RunOptions, RunRecord, Verdict};
use crate::util::text::count_of;

use super::CampaignRecord;
use super::folder::entry_paths;
use crate::harness::files::read_failure;
use crate::harness::{CommandError, Exit};

/// Almost any change of the code gives a seed another run, so an entry gets this many more.
const FURTHER_SEEDS: u64 = 50;
/// The same for external programs, whose runs take seconds.
const FURTHER_SEEDS_OF_PROGRAMS: u64 = 3;

const ALL_UNKNOWN: &str = "the verdict of each run is unknown; `replay` says why";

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
            EntryStatus::Ongoing(record) | EntryStatus::FailsDifferently(record) => {
                let is_same = matches!(self.status, EntryStatus::Ongoing(_));
                let state = if is_same { "ongoing" } else { "fails differently" };
                let message = record.message.as_deref().unwrap_or_default();
                let sentence = message.lines().next().unwrap_or_default();
                write!(f, "{state}: {path}{commits}\n  seed {}: {sentence}", record.seed)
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
        let Failure { protocol, external, .. } = failure;
        if !self.testbed.runner.catalog.protocols.contains_key(protocol) {
            return Ok(EntryStatus::NotTried(format!(
                "this program lacks the protocol `{protocol}`"
            )));
        }
        let unit = match self.testbed.unit_of_failure(path, failure) {
            // Its input files or imports have changed, or this command may not read them.
            Err(error) if !failure.inputs.is_empty() || failure.scenario["imports"].is_object() => {
                return Ok(EntryStatus::NotTried(error.to_text()));
            }
            other => other?,
        };
        let mut other_failure = None;
        let further = if external.is_some() { FURTHER_SEEDS_OF_PROGRAMS } else { FURTHER_SEEDS };
        let (mut has_verdict, mut has_changed) = (false, false);
        for offset in 0..=further {
            let seed = failure.seed.wrapping_add(offset);
            let output = self.testbed.run(&unit, seed, &RunOptions::default());
            if shows(&output.record, failure) {
                return Ok(EntryStatus::Ongoing(Box::new(output.record)));
            }
            has_verdict |= output.record.verdict != Verdict::Unknown;
            has_changed |= may_be_fixed(failure, &output);
            if output.record.verdict == Verdict::Fail {
                other_failure.get_or_insert(Box::new(output.record));
            }
        }
        if let Some(record) = other_failure {
            return Ok(EntryStatus::FailsDifferently(record));
        }
        let doubt = if !has_changed {
            "the run differs, but no change of the program explains it; `replay` names the changes"
        } else if !has_verdict {
            ALL_UNKNOWN
        } else {
            return Ok(EntryStatus::NoLongerSeen(further + 1));
        };
        Ok(EntryStatus::Undecided(doubt.to_owned()))
    }

    /// The `expect` of a shrunk scenario names the failure that must not return.
    fn retry_scenario(&self, path: &Path) -> Result<EntryStatus, CommandError> {
        let (mut runs, mut has_verdict) = (0, false);
        for unit in self.testbed.load_units(path, &[], &|_| ())? {
            for seed in unit.scenario.default_seed.into_iter().chain(0..unit.criteria.own_seeds()) {
                let record = self.testbed.run(&unit, seed, &RunOptions::default()).record;
                if fails_again(&unit, &record) {
                    return Ok(EntryStatus::Ongoing(Box::new(record)));
                }
                runs += 1;
                has_verdict |= record.verdict != Verdict::Unknown;
            }
        }
        if !has_verdict {
            return Ok(EntryStatus::Undecided(ALL_UNKNOWN.to_owned()));
        }
        Ok(EntryStatus::NoLongerSeen(runs))
    }
}

fn signature_of(record: &RunRecord) -> String {
    let RunRecord { property, message, .. } = record;
    signature(property.as_deref().unwrap_or_default(), message.as_deref().unwrap_or_default())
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
