//! Carries out one *job* of a sweep, which is one seed of one unit.
//!
//! Most jobs are a single run. Two kinds take a second one:
//!
//! - A run that fails is repeated with a trace, from which its failure file is made. Tracing every
//!   run would slow down the many that pass.
//! - A few runs that pass are repeated as a sample, because a protocol that is not deterministic
//!   would otherwise go unnoticed until its first failure could not be replayed.
//!
//! Either repeat must give the digest of the first run. If it does not, the job has a *mismatch*,
//! and two more runs then look for the first event that differs.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

use seedbed_interface::filter::FILTER_FAILED;

use super::execution::DigestMismatch;
use super::failures::trace_failure;
use super::observer::SweepObserver;
use super::options::SweepOptions;
use super::plan::{Job, SweepPlan};
use super::stopwatch::Stopwatch;
use super::watchdog::Watchdog;
use crate::failure::difference::EventLog;
use crate::failure::{Build, FailureReport, signature_of};
use crate::load::{Runner, Unit};
use crate::run::{RunDigest, RunOptions, RunOutput, RunRecord, SeriesOptions, Verdict};

/// How a job has ended.
pub(super) enum JobEnd {
    /// The run has a verdict, and counts.
    Finished(FinishedRun),
    /// The sweep ended before the run did.
    Interrupted(RunRecord),
    /// A filter, which is a command of the user, could not judge the run. The run does not count,
    /// so `--resume` makes it again after the user has repaired that command.
    FilterFailed(RunRecord),
}

/// A run with a verdict, and what its repeat has shown.
pub(super) struct FinishedRun {
    pub(super) record: RunRecord,
    /// The real time of the first run alone.
    pub(super) seconds: f64,
    /// The content of the failure file, if the run gets one.
    pub(super) failure: Option<Box<FailureReport>>,
    pub(super) mismatch: Option<DigestMismatch>,
}

/// All workers share one of these. It calls the observer without holding any lock.
pub(super) struct JobRunner<'a> {
    plan: &'a SweepPlan,
    runner: &'a dyn Runner,
    build: &'a (dyn Fn() -> Build + Sync),
    options: &'a SweepOptions<'a>,
    observer: &'a dyn SweepObserver,
    /// The first seeds of each unit record time series, for the plots. This is their number.
    seeds_with_series: u64,
    /// The signatures of the failures that the observer has been told of.
    announced: Mutex<BTreeSet<String>>,
    /// Whether the observer has asked for no further run.
    is_dismissed: AtomicBool,
}

impl<'a> JobRunner<'a> {
    pub(super) fn new(
        plan: &'a SweepPlan,
        runner: &'a dyn Runner,
        build: &'a (dyn Fn() -> Build + Sync),
        options: &'a SweepOptions<'a>,
        observer: &'a dyn SweepObserver,
        seeds_with_series: u64,
    ) -> JobRunner<'a> {
        let (announced, is_dismissed) = (Mutex::default(), AtomicBool::new(false));
        JobRunner {
            plan,
            runner,
            build,
            options,
            observer,
            seeds_with_series,
            announced,
            is_dismissed,
        }
    }

    /// Whether the observer has seen enough.
    pub(super) fn is_dismissed(&self) -> bool {
        self.is_dismissed.load(Ordering::Relaxed)
    }

    /// Makes the run of a job, and repeats it if need be. A repeat gets a new timeout.
    pub(super) fn run(&self, job: Job, watchdog: &Watchdog<'_>) -> JobEnd {
        let unit = &self.plan.units[job.unit];
        // The run sets this flag while it checks its history, so that the watchdog can name the
        // cause if it takes too long.
        let is_checking = watchdog.restart_timeout(job);
        let run_options = RunOptions {
            series: self.series_of(job),
            interrupt: Some(watchdog.interrupt()),
            is_checking,
            ..RunOptions::default()
        };
        let stopwatch = Stopwatch::start();
        let output = self.runner.run(unit, job.seed, &run_options);
        let seconds = stopwatch.seconds();

        if output.record.is_interrupted() {
            return JobEnd::Interrupted(output.record);
        }
        if self.observer.examine(job, &output).is_break() {
            self.is_dismissed.store(true, Ordering::Relaxed);
        }
        let RunOutput { record, programs, .. } = output;
        if record.property.as_deref() == Some(FILTER_FAILED) {
            return JobEnd::FilterFailed(record);
        }

        let mut run = FinishedRun { record, seconds, failure: None, mismatch: None };
        if needs_failure_file(unit, &run.record) {
            self.announce(unit, &run.record);
            self.repeat_failure(job, &mut run, watchdog);
        } else if self.is_in_sample(job, run.record.events, !programs.is_empty()) {
            self.repeat_sample(job, &mut run, &run_options, watchdog);
        }
        JobEnd::Finished(run)
    }

    /// The time series that a run records, if any. That depends only on a seed's position, so
    /// threads and shards agree on it.
    fn series_of(&self, job: Job) -> Option<SeriesOptions> {
        let is_plotted = job.position < self.seeds_with_series;
        self.options.series.or(is_plotted.then(SeriesOptions::default))
    }

    /// Reports a new kind of failure at once, because its repeat may take as long as the run.
    fn announce(&self, unit: &Unit, record: &RunRecord) {
        let signature = signature_of(record);
        if record.verdict != Verdict::Fail || unit.criteria.tolerates(&signature) {
            return;
        }
        let is_new =
            self.announced.lock().unwrap_or_else(PoisonError::into_inner).insert(signature);
        if is_new {
            self.observer.found(unit, record);
        }
    }

    /// Repeats a failing run with a trace, and gives it the content of its failure file.
    fn repeat_failure(&self, job: Job, run: &mut FinishedRun, watchdog: &Watchdog<'_>) {
        watchdog.restart_timeout(job);
        let unit = &self.plan.units[job.unit];
        let (second, report) = trace_failure(self.runner, unit, job.seed, &(self.build)());
        run.failure = Some(Box::new(report));
        if second.record.digest != run.record.digest {
            run.mismatch = Some(self.locate_mismatch(job, run.record.digest, &second, watchdog));
        }
    }

    /// Whether a run is repeated although it has not failed.
    fn is_in_sample(&self, job: Job, events: u64, has_programs: bool) -> bool {
        /// Any event may reveal a difference, so one long run is as good as several short ones.
        const REPEATED_EVENTS: u64 = 50_000;
        let is_needed = job.position.saturating_mul(events) < REPEATED_EVENTS;
        if job.position < self.options.repeated_seeds && is_needed {
            return true;
        }
        // External programs may use randomness that seedbed cannot intercept, so each unit with one
        // repeats a run. It is the second, because a repeat of the first would delay that seed.
        let first = self.plan.job(job.unit, 0);
        let sampled = self.plan.job(job.unit, 1).or(first);
        has_programs && sampled == Some(job) && self.observer.wants_repeated_runs()
    }

    /// Repeats a run of the sample. A run that was cut short proves nothing, because a signal or a
    /// limit on CPU time can end it at any point.
    fn repeat_sample(
        &self,
        job: Job,
        run: &mut FinishedRun,
        run_options: &RunOptions,
        watchdog: &Watchdog<'_>,
    ) {
        if run.record.is_cut_short() {
            return;
        }
        watchdog.restart_timeout(job);
        let second = self.runner.run(&self.plan.units[job.unit], job.seed, run_options);
        if second.record.digest != run.record.digest && !second.record.is_cut_short() {
            run.mismatch = Some(self.locate_mismatch(job, run.record.digest, &second, watchdog));
        }
    }

    /// Makes two more runs that log their events, to find the first event that differs.
    fn locate_mismatch(
        &self,
        job: Job,
        first_digest: RunDigest,
        second: &RunOutput,
        watchdog: &Watchdog<'_>,
    ) -> DigestMismatch {
        watchdog.restart_timeout(job);
        let unit = &self.plan.units[job.unit];
        let logged_run = || EventLog::of(&self.runner.run(unit, job.seed, &EventLog::options()));
        let (third, fourth) = (logged_run(), logged_run());
        // A rare difference may not recur between those two.
        let difference = third
            .first_difference(&fourth)
            .or_else(|| third.first_difference(&EventLog::of(second)));
        let digests = (first_digest, second.record.digest);
        DigestMismatch { unit: job.unit, seed: job.seed, digests, difference }
    }
}

/// A run gets a failure file if it has failed or was too slow. In a sweep that varies a field, a
/// run that makes no progress is a part of the answer, and gets none.
fn needs_failure_file(unit: &Unit, record: &RunRecord) -> bool {
    record.is_kept() && !unit.criteria.accepts_no_progress(record)
}
