//! All that decides the verdict of a sweep apart from its runs. The results store it in their
//! header, so that `merge` and `report` reach the same verdict without any flag.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::exit_codes::Exit;
use super::regression::Regression;
use super::shard::Shard;

/// What a sweep was asked for, and what happened around its runs.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Circumstances {
    /// The name of `--campaign`.
    pub campaign: Option<String>,
    /// Whether the sweep had `--require-reached`.
    pub requires_reached: bool,
    /// The part of the seeds that it had to run.
    pub shard: Shard,
    /// The state of each entry of `seedbed-regressions`.
    pub regressions: Vec<Regression>,
    /// Why it ended.
    pub ended: SweepEnd,
    /// The shards that an unfinished merge has so far. A later merge may bring the others.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub merged: Vec<ShardEnd>,
    /// The problems that neither the runs nor the fields above show.
    pub problems: BTreeSet<Problem>,
}

impl Circumstances {
    /// Takes over what an earlier part of the sweep has found out about its runs.
    pub(super) fn resume(&mut self, earlier: &Circumstances) {
        let lasting = [Problem::NonDeterministic, Problem::ChangedInput];
        self.problems.extend(earlier.problems.iter().filter(|one| lasting.contains(one)));
    }

    /// Adds what another shard has found. Of two states of one entry, the worse one counts.
    pub(super) fn merge(&mut self, other: &Circumstances) {
        self.campaign = self.campaign.take().or(other.campaign.clone());
        self.requires_reached |= other.requires_reached;
        // The merge has read the results, so the file that a shard could not write is another one.
        self.problems.extend(other.problems.iter().filter(|one| **one != Problem::Unwritten));
        self.add_regressions(&other.regressions);
        if other.merged.is_empty() {
            self.merged.push(ShardEnd { shard: other.shard, ended: other.ended });
        }
        self.merged.extend(&other.merged);
    }

    /// The shards that a merge lacks, or that were cut off. Empty if one complete set has ended as
    /// planned.
    #[must_use]
    pub fn unfinished_shards(&self) -> Vec<Shard> {
        let is_finished = |shard: &Shard| {
            self.merged.iter().any(|one| one.shard == *shard && one.ended.is_planned())
        };
        let lacking = |one: &ShardEnd| {
            Vec::from_iter(
                one.shard.siblings().filter(|shard| !is_finished(shard)).take(SHARDS_MAX),
            )
        };
        self.merged.iter().map(lacking).min_by_key(Vec::len).unwrap_or_default()
    }

    /// Gives a merge the end that a single sweep would have had. `lacks_runs` is `None` if the
    /// sweep had no fixed number of seeds.
    pub(super) fn conclude_merge(&mut self, lacks_runs: Option<bool>) {
        let ran_out_of_time = self.merged.iter().any(|one| one.ended == SweepEnd::TimeUp);
        let has_all_shards = self.unfinished_shards().is_empty();
        self.ended = match lacks_runs {
            Some(false) => SweepEnd::Complete,
            Some(true) if has_all_shards && ran_out_of_time => SweepEnd::TimeUp,
            None if has_all_shards => SweepEnd::TimeUp,
            Some(true) | None => SweepEnd::Unfinished,
        };
        if self.ended != SweepEnd::Unfinished {
            self.merged.clear();
        }
    }

    /// Adds the states of entries, unless a worse one is known.
    pub fn add_regressions(&mut self, regressions: &[Regression]) {
        for new in regressions {
            match self.regressions.iter_mut().find(|known| known.file == new.file) {
                Some(known) if new.status < known.status => known.clone_from(new),
                Some(_) => {}
                None => self.regressions.push(new.clone()),
            }
        }
        self.regressions.sort_by(|one, other| one.file.cmp(&other.file));
    }
}

/// A message names at most this many missing shards.
const SHARDS_MAX: usize = 20;

/// One of the shards in a merge.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShardEnd {
    shard: Shard,
    ended: SweepEnd,
}

/// The reason why a sweep ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SweepEnd {
    /// Everything ran.
    #[default]
    Complete,
    /// The time limit was reached.
    TimeUp,
    /// The limit of `--fail-fast` was reached.
    FailFast,
    /// A run ended with a failed filter, or one of the fatal properties.
    FatalRun,
    /// The results could not be written.
    WriteError,
    /// The user pressed Ctrl-C.
    Interrupted,
    /// It is still running or was killed, or it is a merge that lacks a part.
    Unfinished,
}

impl SweepEnd {
    /// Whether the sweep has run all that it was asked to.
    #[must_use]
    pub fn is_planned(self) -> bool {
        matches!(self, SweepEnd::Complete | SweepEnd::TimeUp)
    }
}

/// A reason why a sweep does not pass, even if each scenario behaves as expected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Problem {
    /// An entry of the record still fails.
    RegressionFails,
    /// An entry of the record cannot be read.
    RegressionInvalid,
    /// A seed gave two different runs.
    NonDeterministic,
    /// A file that the sweep should have run is invalid.
    InvalidFiles,
    /// A command for map or reduce does not work.
    FilterFailed,
    /// A result, a report or an entry is not on the disk.
    Unwritten,
    /// The runs of an entry prove nothing.
    RegressionUndecided,
    /// A signal has ended the sweep.
    Interrupted,
    /// The results lack runs of the plan.
    RunsMissing,
    /// The results have no run at all.
    NothingRan,
    /// `--require-reached` is not met.
    Unreached,
    /// `--check-determinism` has not repeated every run.
    NotRepeated,
    /// A seed gave two different runs, but a file of its programs changed in between.
    ChangedInput,
    /// An application did not get as far as its faults.
    NoFaults,
    /// No driver of an application worked until its upgrade had ended.
    UpgradeUntested,
}

impl Problem {
    /// The exit code that it causes.
    #[must_use]
    pub fn exit(self) -> Exit {
        match self {
            Problem::RegressionFails => Exit::Violated,
            Problem::NonDeterministic => Exit::Nondeterministic,
            Problem::RegressionInvalid | Problem::InvalidFiles | Problem::FilterFailed => {
                Exit::BadFile
            }
            Problem::Unwritten => Exit::Internal,
            Problem::Interrupted => Exit::Interrupted,
            Problem::NothingRan => Exit::NothingRan,
            Problem::RegressionUndecided
            | Problem::RunsMissing
            | Problem::Unreached
            | Problem::NotRepeated
            | Problem::ChangedInput
            | Problem::NoFaults
            | Problem::UpgradeUntested => Exit::Unknown,
        }
    }

    /// Whether something is wrong, rather than only unknown.
    #[must_use]
    pub fn is_error(self) -> bool {
        !matches!(self.exit(), Exit::Unknown | Exit::Interrupted | Exit::NothingRan)
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Problem::RegressionFails => "a recorded scenario still fails",
            Problem::RegressionInvalid => "a recorded failure is invalid",
            Problem::NonDeterministic => "some runs are not deterministic",
            Problem::InvalidFiles => "some scenario files are invalid",
            Problem::FilterFailed => "a command of the scenario does not work",
            Problem::Unwritten => "a file could not be written",
            Problem::RegressionUndecided => "a recorded failure is undecided",
            Problem::Interrupted => "the sweep was stopped early",
            Problem::RunsMissing => "some runs are missing",
            Problem::NothingRan => "no seed has run",
            Problem::Unreached => "some milestones, messages or operations were not reached",
            Problem::NotRepeated => "the check of determinism did not finish",
            Problem::ChangedInput => "a changed file has changed a run",
            Problem::NoFaults => "no run had faults, because the first did not pass",
            Problem::UpgradeUntested => "no run has tested the whole upgrade",
        })
    }
}
