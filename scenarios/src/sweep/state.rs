//! What a sweep has collected so far. New, resumed and merged runs are all counted here.

use std::collections::{BTreeMap, BTreeSet};

use super::execution::DigestMismatch;
use super::failures::ShortestFailures;
use super::plan::{Job, UnitInfo};
use super::store::{PartStore, Row, StoreError};
use super::tally::{NEVER_ENDS, Tally};
use crate::failure::FailureReport;
use crate::load::Criteria;
use crate::run::{RunDigest, RunRecord, Verdict};

/// The results of the runs that have ended. It keeps no row, so passing runs take no memory.
#[derive(Debug, Default)]
pub(super) struct SweepState {
    pub(super) tally: Tally,
    /// How many seconds the runs of each unit took.
    pub(super) seconds: Vec<f64>,
    pub(super) failures: ShortestFailures,
    /// The failing runs of an earlier command.
    pub(super) resumed_failures: BTreeSet<Job>,
    /// The number of unexpected failures, for `--fail-fast`.
    pub(super) failed: u64,
    /// The runs that were resumed, merged or given up. No worker may count them again.
    pub(super) settled: BTreeSet<Job>,
    /// The digests of the runs, if requested.
    pub(super) digests: Option<Vec<(Job, RunDigest)>>,
    /// The runs that gave another digest when they were repeated.
    pub(super) mismatches: Vec<DigestMismatch>,
    /// The runs that were interrupted. They count as not run.
    pub(super) interrupted: BTreeMap<Job, RunRecord>,
    /// The first new run after which the sweep cannot go on.
    pub(super) fatal_run: Option<RunRecord>,
    /// The file that receives the rows, if there is a results folder.
    pub(super) store: Option<PartStore>,
    /// The first error in writing that file.
    pub(super) write_error: Option<StoreError>,
}

impl SweepState {
    /// The state before any run.
    pub(super) fn new(units: &[UnitInfo]) -> SweepState {
        let (tally, seconds) = (Tally::new(units), vec![0.0; units.len()]);
        SweepState { tally, seconds, ..SweepState::default() }
    }

    /// Counts a run that no worker has finished. Returns false, and counts nothing, for a
    /// duplicate.
    pub(super) fn count_if_new(&mut self, criteria: &Criteria, job: Job, row: &Row) -> bool {
        let is_new = self.settled.insert(job);
        if is_new {
            self.count(criteria, job, row, None);
        }
        is_new
    }

    /// Counts a run. A failure that has just happened brings its `report`.
    pub(super) fn count(
        &mut self,
        criteria: &Criteria,
        job: Job,
        row: &Row,
        report: Option<Box<FailureReport>>,
    ) {
        self.tally.add(criteria, job, row);
        if let Some(signature) = &row.signature {
            let is_expected = criteria.expects_violation() || criteria.is_known(signature);
            self.failures.offer(signature, is_expected, &row.record, (job, report));
            if !is_expected && row.record.verdict == Verdict::Fail {
                self.failed += 1;
            }
        }
        // The determinism check must not repeat a run that never ends.
        let never_ends = row.record.property.as_deref() == Some(NEVER_ENDS);
        if let Some(digests) = self.digests.as_mut().filter(|_| !never_ends) {
            digests.push((job, row.record.digest));
        }
    }

    /// Appends a line to the results, if there is a folder for them.
    pub(super) fn write(&mut self, job: Job, line: &str) {
        if let Some(store) = &mut self.store
            && let Err(error) = store.append(job, line)
        {
            self.write_error.get_or_insert(error);
        }
    }
}
