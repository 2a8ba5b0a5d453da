//! The threads of a sweep.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use seedbed_interface::filter::FILTER_FAILED;

use super::failures::{ShortestFailures, trace_failure};
use super::observer::{ActiveRun, Progress, SweepObserver};
use super::options::SweepOptions;
use super::plan::{Job, SweepPlan, UnitInfo};
use super::report::DigestMismatch;
use super::stopwatch::Stopwatch;
use super::store::{PartStore, Row, StoreError};
use super::tally::Tally;
use super::turns::Turns;
use crate::failure::difference::EventLog;
use crate::failure::{Build, FailureReport, signature_of};
use crate::load::{Criteria, Runner, Unit};
use crate::run::{Interrupt, RunDigest, RunOptions, RunOutput, RunRecord, SeriesOptions, Verdict};
use crate::util::threads::STACK_BYTES;

/// The interval at which the watchdog checks the workers.
const INTERVAL: Duration = Duration::from_millis(100);
/// When a sweep must end, its current runs get this long to finish.
const GRACE: Duration = Duration::from_secs(1);
/// Without `--series`, this many seeds of each unit record time series.
const SAMPLED_SEEDS: u64 = 20;
/// Many units share this number of seeds, although each gets at least one. Writing and reading the
/// series of a short run adds about a sixth to its time.
const SAMPLED_RUNS_MAX: u64 = 60;
/// The property reported for a run that times out.
pub(super) const NEVER_ENDS: &str = "never-ends";

/// The watchdog's view of a run that has begun.
#[derive(Debug)]
struct WatchedRun {
    watch: Stopwatch,
    is_checking: Arc<AtomicBool>,
}

/// The state that the threads share.
#[derive(Debug, Default)]
pub(super) struct SweepState {
    pub(super) tally: Tally,
    /// How many seconds the runs of each unit took.
    pub(super) seconds: Vec<f64>,
    pub(super) failures: ShortestFailures,
    pub(super) store: Option<PartStore>,
    pub(super) broken: Vec<DigestMismatch>,
    /// The runs that were interrupted. They count as not run.
    pub(super) interrupted: BTreeMap<Job, RunRecord>,
    /// The runs that have begun and not ended.
    running: BTreeMap<Job, WatchedRun>,
    /// Runs that were resumed or have timed out.
    pub(super) known: BTreeSet<Job>,
    /// The digests of the runs, if requested.
    pub(super) digests: Option<Vec<(Job, RunDigest)>>,
    /// The number of unexpected failures.
    pub(super) failed: u64,
    /// The signatures of the unexpected failures.
    announced: BTreeSet<String>,
    /// Whether the observer has seen enough.
    is_dismissed: bool,
    /// The first new run that has ended with one of the fatal properties.
    pub(super) fatal_run: Option<RunRecord>,
    pub(super) error: Option<StoreError>,
}

pub(super) struct Work<'a> {
    plan: &'a SweepPlan,
    runs: &'a dyn Runner,
    build: &'a Build,
    options: &'a SweepOptions<'a>,
    watch: &'a dyn SweepObserver,
    pub(super) has_own_plots: bool,
    turns: Mutex<Turns>,
    collected: Mutex<SweepState>,
    /// The watchdog sets this flag to end the current runs.
    interrupt: Arc<AtomicBool>,
}

impl<'a> Work<'a> {
    /// Prepares the runs of `plan` that `collected` does not have yet.
    pub(super) fn new(
        plan: &'a SweepPlan,
        runs: &'a dyn Runner,
        build: &'a Build,
        options: &'a SweepOptions<'a>,
        watch: &'a dyn SweepObserver,
        collected: SweepState,
    ) -> Work<'a> {
        Work {
            plan,
            runs,
            build,
            options,
            watch,
            has_own_plots: false,
            turns: Mutex::new(Turns::new(plan, options.limit.has_length())),
            collected: Mutex::new(collected),
            interrupt: Arc::default(),
        }
    }

    /// Executes all runs on `options.jobs` threads, and returns what they have collected.
    pub(super) fn run_all(self) -> std::io::Result<SweepState> {
        self.run_threads()?;
        Ok(self.collected.into_inner().unwrap_or_else(PoisonError::into_inner))
    }

    fn run_threads(&self) -> std::io::Result<()> {
        std::thread::scope(|scope| {
            let named = |name: String| std::thread::Builder::new().name(name);
            let (work, working) = mpsc::channel();
            named("watchdog".to_owned()).spawn_scoped(scope, move || self.watchdog(&working))?;
            // Do not start more threads than there are runs.
            let runs = self.plan.total.and_then(|total| usize::try_from(total).ok());
            let count = self.options.jobs.min(runs.unwrap_or(usize::MAX)).max(1);
            let start = |number: usize| {
                let builder = named(format!("worker {number}")).stack_size(STACK_BYTES);
                builder.spawn_scoped(scope, || self.run_some())
            };
            let workers = (1..=count).map(start).collect::<std::io::Result<Vec<_>>>()?;
            let panics = workers.into_iter().filter_map(|worker| worker.join().err());
            let panic = panics.collect::<Vec<_>>().pop();
            drop(work);
            panic.map_or(Ok(()), |panic| std::panic::resume_unwind(panic))
        })
    }

    fn run_some(&self) {
        while !self.is_over() {
            let turns = || self.turns.lock().unwrap_or_else(PoisonError::into_inner);
            let Some(job) = turns().next(self.plan) else { return };
            if !self.locked().known.contains(&job) {
                let watch = Stopwatch::start();
                self.run_one(job);
                turns().finish(job, watch.seconds());
            }
        }
    }

    fn is_over(&self) -> bool {
        let collected = self.locked();
        self.options.limit.is_over()
            || collected.error.is_some()
            || collected.is_dismissed
            || collected.fatal_run.is_some()
            || self.options.has_failed_enough(collected.failed)
    }

    fn locked(&self) -> MutexGuard<'_, SweepState> {
        // Ignore poisoning. A thread's panic ends the process once the other threads have finished.
        self.collected.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Starts or restarts the timeout of a run. Returns its [`RunOptions::is_checking`].
    fn begins(&self, job: Job) -> Arc<AtomicBool> {
        let is_checking = Arc::<AtomicBool>::default();
        let run = WatchedRun { watch: Stopwatch::start(), is_checking: is_checking.clone() };
        self.locked().running.insert(job, run);
        is_checking
    }

    /// The sample depends only on a seed's position, so threads and shards agree on it. A study
    /// that chooses its own plots needs no sample.
    fn series_of(&self, job: Job) -> Option<SeriesOptions> {
        let seeds = (SAMPLED_RUNS_MAX / self.plan.units.len() as u64).clamp(1, SAMPLED_SEEDS);
        let is_sampled = self.options.out.is_some() && !self.has_own_plots && job.position < seeds;
        self.options.series.or(is_sampled.then(SeriesOptions::default))
    }

    fn run_one(&self, job: Job) {
        let unit = &self.plan.units[job.unit];
        let flag = self.interrupt.clone();
        let interrupt = Some(Interrupt(Arc::new(move || flag.load(Ordering::Relaxed))));
        let series = self.series_of(job);
        let is_checking = self.begins(job);
        let options = RunOptions { series, interrupt, is_checking, ..RunOptions::default() };
        let watch = Stopwatch::start();
        let output = self.runs.run(unit, job.seed, &options);
        let seconds = watch.seconds();
        if !output.record.is_interrupted() && self.watch.examine(job, &output).is_break() {
            self.locked().is_dismissed = true;
        }
        let RunOutput { record, programs, .. } = output;
        if record.is_interrupted() {
            let mut collected = self.locked();
            collected.running.remove(&job);
            collected.interrupted.insert(job, record);
            return;
        }
        // This run has no verdict. `--resume` repeats it after the user has repaired the command.
        if record.property.as_deref() == Some(FILTER_FAILED) {
            let mut collected = self.locked();
            collected.running.remove(&job);
            collected.fatal_run.get_or_insert(record);
            return;
        }
        let mut failure_report = None;
        let mut broken = None;
        if record.is_kept() && !unit.criteria.accepts_no_progress(&record) {
            self.announce(unit, &record);
            self.begins(job);
            let (again, report) = trace_failure(self.runs, unit, job.seed, self.build);
            if again.record.digest != record.digest {
                broken = Some(self.locate_mismatch(job, record.digest, again));
            }
            failure_report = Some(Box::new(report));
        } else if self.is_repeated(job, !programs.is_empty()) {
            broken = self.repeat_run(job, &record, &options);
        }
        self.collect(job, record, seconds, failure_report, broken);
    }

    /// Reports a new kind of failure at once, because its repeat may take as long as the run.
    fn announce(&self, unit: &Unit, record: &RunRecord) {
        let signature = signature_of(record);
        if record.verdict == Verdict::Fail
            && !unit.criteria.tolerates(&signature)
            && self.locked().announced.insert(signature)
        {
            self.watch.found(unit, record);
        }
    }

    /// Whether a run is made twice although it has not failed.
    fn is_repeated(&self, job: Job, has_programs: bool) -> bool {
        // External programs may use randomness that seedbed cannot intercept. Their second run is
        // repeated, so that the repeat does not delay a failure of the first two.
        let sample = self.plan.job(job.unit, 1).or(self.plan.job(job.unit, 0));
        let is_sample = has_programs && sample == Some(job) && self.watch.wants_repeated_runs();
        is_sample || job.position < self.options.repeated_seeds
    }

    /// Counts a run that has taken `seconds`, and writes its row.
    fn collect(
        &self,
        job: Job,
        record: RunRecord,
        seconds: f64,
        failure_report: Option<Box<FailureReport>>,
        broken: Option<DigestMismatch>,
    ) {
        let unit = &self.plan.units[job.unit];
        let signature = failure_report.as_ref().map(|report| report.failure.signature.clone());
        let row = Row { record, point: unit.point.clone(), signature };
        let line = self.options.out.is_some().then(|| row.line());
        let mut collected = self.locked();
        collected.seconds[job.unit] += seconds;
        collected.running.remove(&job);
        if collected.known.contains(&job) {
            return;
        }
        collected.take(&unit.criteria, job, &row, failure_report);
        collected.broken.extend(broken);

        if let Some(property) = row.record.property.as_deref()
            && self.options.fatal_properties.contains(&property)
        {
            collected.fatal_run.get_or_insert(row.record);
        }
        collected.write(job, line);
        self.watch.finished(collected.progress(self.plan));
    }

    /// Makes a run again, and compares the digests.
    fn repeat_run(
        &self,
        job: Job,
        first: &RunRecord,
        options: &RunOptions,
    ) -> Option<DigestMismatch> {
        // A signal, or the limit on a thread's CPU time, can end either run at any point.
        if first.is_cut_short() {
            return None;
        }
        self.begins(job);
        let again = self.runs.run(&self.plan.units[job.unit], job.seed, options);
        let differs = again.record.digest != first.digest && !again.record.is_cut_short();
        differs.then(|| self.locate_mismatch(job, first.digest, again))
    }

    /// Runs a non-deterministic seed again to find the first differing event.
    fn locate_mismatch(&self, job: Job, digest: RunDigest, second: RunOutput) -> DigestMismatch {
        self.begins(job);
        let unit = &self.plan.units[job.unit];
        let trace = || EventLog::of(&self.runs.run(unit, job.seed, &EventLog::options()));
        let third = trace();
        // A rare difference may not recur in two new runs.
        let difference = third
            .first_difference(&trace())
            .or_else(|| third.first_difference(&EventLog::of(&second)));
        let digests = (digest, second.record.digest);
        DigestMismatch { unit: job.unit, seed: job.seed, digests, difference }
    }

    /// The watchdog loop. It ends when the workers have finished and the channel is closed.
    fn watchdog(&self, working: &Receiver<()>) {
        let patience = self.options.patience.as_secs_f64();
        let mut stopping: Option<Stopwatch> = None;
        while working.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout) {
            if self.options.limit.is_over()
                && stopping.get_or_insert_with(Stopwatch::start).seconds() >= GRACE.as_secs_f64()
            {
                self.interrupt.store(true, Ordering::Relaxed);
            }
            // Hold the lock during the callbacks. If one exits the process, no row is half-written.
            let mut collected = self.locked();
            if let Some(store) = &mut collected.store {
                // Ignore errors, because another process may still be deleting the folder. If the
                // error persists, the sweep reports it at the end.
                let _ = store.restore();
            }
            let running = |(job, run): (&Job, &WatchedRun)| ActiveRun {
                job: *job,
                seconds: run.watch.seconds(),
                is_checking: run.is_checking.load(Ordering::Relaxed),
            };
            let runs: Vec<ActiveRun> = collected.running.iter().map(running).collect();
            self.watch.running(self.plan, &runs);
            for run in runs.iter().filter(|run| run.seconds >= patience) {
                self.give_up(run, &mut collected);
            }
        }
    }

    /// Records a timeout, so that a resumed sweep skips the run.
    fn give_up(&self, run: &ActiveRun, collected: &mut SweepState) {
        let unit = &self.plan.units[run.job.unit];
        let seconds = run.seconds;
        let message = format!("the run had not ended after {seconds:.0} s of real time");
        let record = RunRecord::aborted(
            &unit.scenario.name,
            &unit.protocol,
            run.job.seed,
            NEVER_ENDS,
            message,
        );
        let row = Row { record, point: unit.point.clone(), signature: None };
        // If the run finishes later, its result is ignored.
        if collected.resume(&unit.criteria, run.job, &row) {
            collected.write(run.job, Some(row.line()));
            self.watch.stuck(self.plan, run);
        }
    }
}

impl SweepState {
    pub(super) fn new(units: &[UnitInfo]) -> SweepState {
        let (tally, seconds) = (Tally::new(units), vec![0.0; units.len()]);
        SweepState { tally, seconds, ..SweepState::default() }
    }

    /// Counts a resumed, merged or timed-out run. Returns false for a duplicate.
    pub(super) fn resume(&mut self, criteria: &Criteria, job: Job, row: &Row) -> bool {
        let is_new = self.known.insert(job);
        if is_new {
            self.take(criteria, job, row, None);
        }
        is_new
    }

    /// Counts a run.
    fn take(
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
            // Only unexpected violations count towards `--fail-fast`.
            if !is_expected && row.record.verdict == Verdict::Fail {
                self.failed += 1;
            }
        }
        // The determinism check must not repeat a run that never ends.
        let is_lost = row.record.property.as_deref() == Some(NEVER_ENDS);
        if let Some(digests) = self.digests.as_mut().filter(|_| !is_lost) {
            digests.push((job, row.record.digest));
        }
    }

    /// Writes a row, if there is a results folder.
    fn write(&mut self, job: Job, line: Option<String>) {
        if let (Some(line), Some(store)) = (line, &mut self.store)
            && let Err(error) = store.append(job, &line)
        {
            self.error.get_or_insert(error);
        }
    }

    fn progress(&self, plan: &SweepPlan) -> Progress {
        Progress {
            done: self.tally.runs(),
            total: plan.total,
            signatures: self.failures.signatures(),
        }
    }
}
