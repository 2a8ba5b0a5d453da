//! The details of a sweep that are not stored, because only its own process can know them.

use std::path::PathBuf;

use super::plan::Job;
use crate::failure::difference::EventDifference;
use crate::run::{RunDigest, RunRecord};

/// Details for the user who watches a sweep. Where one affects the verdict, the header has a
/// `Problem` for it.
#[derive(Debug, Default)]
pub struct Execution {
    /// The thread time of each unit, in seconds. Resumed runs do not count.
    pub seconds: Vec<f64>,
    /// The runs behind `Problem::NonDeterministic`.
    pub mismatches: Vec<DigestMismatch>,
    /// The digest of every run, if requested.
    pub digests: Option<Vec<(Job, RunDigest)>>,
    /// The number of runs that the check of determinism had no time to repeat.
    pub unrepeated: u64,
    /// The runs that the end of the sweep has interrupted. They count as not run.
    pub interrupted: Vec<RunRecord>,
    /// The run behind `SweepEnd::FatalRun`.
    pub fatal_run: Option<RunRecord>,
    /// The files of `seedbed-regressions` that the new failures went into.
    pub recorded: Vec<PathBuf>,
    /// The errors behind `Problem::Unwritten`.
    pub write_errors: Vec<String>,
    /// Whether the results or a failure file could not be written.
    pub has_lost_files: bool,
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
