//! How the runs of a sweep are made, and where their results go.

use std::time::Duration;

use super::time_limit::TimeLimit;
use crate::output::OutputFolder;
use crate::run::{RunRecord, SeriesOptions};

/// Options of a sweep. They do not affect individual runs.
#[derive(Clone, Debug)]
pub struct SweepOptions<'a> {
    /// The number of threads.
    pub jobs: usize,
    /// No new run starts once it is over. Runs that do not finish soon afterwards are interrupted.
    pub limit: TimeLimit<'a>,
    /// No new run starts after this many unexpected failures.
    pub fail_fast: Option<u64>,
    /// No new run starts after one has ended with one of these properties.
    pub fatal_properties: &'a [&'a str],
    /// The locked folder for results. If `None`, only failure files are written.
    pub out: Option<OutputFolder>,
    /// The folder for failure files. If `None`, failures are only counted.
    pub failures: Option<OutputFolder>,
    /// Completes the results that `out` already has.
    pub resume: bool,
    /// Adds series to all rows. Without it, only a sample of the rows in `out` has them.
    pub series: Option<SeriesOptions>,
    /// This many seeds of each unit run twice, even if they pass, and must give the same digest.
    /// Of very long runs, fewer do.
    pub repeated_seeds: u64,
    /// Keeps the digest of every run for the report.
    pub keeps_digests: bool,
    /// The real time after which a run counts as stuck.
    pub patience: Duration,
}

impl Default for SweepOptions<'_> {
    /// One thread without any limit, which writes no file.
    fn default() -> Self {
        SweepOptions {
            jobs: 1,
            limit: TimeLimit::none(),
            fail_fast: None,
            fatal_properties: &[],
            out: None,
            failures: None,
            resume: false,
            series: None,
            repeated_seeds: 0,
            keeps_digests: false,
            patience: Duration::from_secs(30 * 60),
        }
    }
}

impl SweepOptions<'_> {
    /// Ends the sweep before its first seed, as one that has already failed enough.
    pub(crate) fn run_no_seed(&mut self) {
        self.fail_fast = Some(0);
    }

    pub(super) fn has_failed_enough(&self, failed: u64) -> bool {
        self.fail_fast.is_some_and(|enough| failed >= enough)
    }

    pub(super) fn is_fatal(&self, record: &RunRecord) -> bool {
        record.property.as_deref().is_some_and(|name| self.fatal_properties.contains(&name))
    }
}
