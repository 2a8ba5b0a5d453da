//! The threads of a sweep.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use super::judge::Standard;
use super::outcome::Broken;
use super::plan::{Job, Plan, Runs, Slot};
use super::shelf::{Shelf, study};
use super::stopwatch::Stopwatch;
use super::store::{PartStore, Row, StoreError};
use super::tally::Tally;
use crate::failure::{Build, Study};
use crate::replay::{digests_of, first_difference, run_with_digests};
use crate::run::{RunOptions, RunOutput, RunRecord, SeriesOptions, Verdict};
use crate::threads::STACK_BYTES;

/// How often somebody looks at what the threads are at, and whether it ends.
const INTERVAL: Duration = Duration::from_millis(100);
/// What makes a run unknown that does not end.
const NEVER_ENDS: &str = "never-ends";

/// How a sweep is made; nothing here changes what a run does.
#[derive(Debug)]
pub struct SweepOptions<'a> {
    /// How many threads.
    pub jobs: usize,
    /// After this long no new run starts.
    pub time_max: Option<Duration>,
    /// After so many unexpected failures no new run starts.
    pub fail_fast: Option<u64>,
    /// Where results go; without, only failure files are written.
    pub out: Option<PathBuf>,
    /// Where failure files go.
    pub failures: PathBuf,
    /// Completes the results that `out` already has.
    pub resume: bool,
    /// Adds series to the rows.
    pub series: Option<SeriesOptions>,
    /// Somebody else's wish that no new run starts.
    pub stop: &'a AtomicBool,
    /// A run that takes longer will perhaps never end.
    pub patience: Duration,
}

impl SweepOptions<'_> {
    pub(super) fn has_failed_enough(&self, failed: u64) -> bool {
        self.fail_fast.is_some_and(|enough| failed >= enough)
    }
}

/// How far a sweep is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// Runs that are finished, resumed ones included.
    pub done: u64,
    /// Of how many; `None` if there is no end.
    pub total: Option<u64>,
    /// Different signatures of those that failed.
    pub signatures: usize,
}

/// Somebody who wants to know how far a sweep is.
pub trait Watch: Sync {
    /// A run is finished.
    fn finished(&self, progress: Progress);

    /// What is running. It is called a few times a second.
    fn running(&self, plan: &Plan, runs: &[Running]) {
        let _ = (plan, runs);
    }

    /// A run has lost the sweep's patience. Its row says so and is written, as is all that has
    /// finished. But no thread can be stopped from outside: if the run never ends, neither does the
    /// sweep, unless this ends the process.
    fn stuck(&self, plan: &Plan, run: &Running);
}

/// A run that has begun.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Running {
    /// Which.
    pub job: Job,
    /// For how long it has been running, on the wall.
    pub seconds: f64,
}

/// What the threads share.
#[derive(Debug, Default)]
pub(super) struct Collected {
    pub(super) tally: Tally,
    /// How many seconds the runs of each unit took.
    pub(super) seconds: Vec<f64>,
    pub(super) shelf: Shelf,
    pub(super) store: Option<PartStore>,
    pub(super) broken: Vec<Broken>,
    /// The runs that have begun and not ended.
    running: BTreeMap<Job, Stopwatch>,
    /// Runs that an earlier sitting made, or that were given up.
    pub(super) known: BTreeSet<Job>,
    /// Digests of the runs, if they are to be compared.
    pub(super) digests: Option<Vec<(Job, String)>>,
    /// Runs that failed and should not have.
    pub(super) failed: u64,
    pub(super) error: Option<StoreError>,
}

/// What one worker needs.
pub(super) struct Work<'a> {
    pub(super) plan: &'a Plan,
    pub(super) runs: &'a dyn Runs,
    pub(super) build: &'a Build,
    pub(super) options: &'a SweepOptions<'a>,
    pub(super) watch: &'a dyn Watch,
    pub(super) jobs: Mutex<Box<dyn Iterator<Item = Job> + Send + 'a>>,
    pub(super) collected: Mutex<Collected>,
    pub(super) begun: Stopwatch,
}

impl Work<'_> {
    /// Makes all runs, on as many threads as there are jobs.
    pub(super) fn run_all(&self) -> std::io::Result<()> {
        std::thread::scope(|scope| {
            let named = |name: String| std::thread::Builder::new().name(name);
            let (work, working) = mpsc::channel();
            named("overseer".to_owned()).spawn_scoped(scope, move || self.oversee(&working))?;
            // A thread without a run would only be started to end.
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
            let next = self.jobs.lock().unwrap_or_else(PoisonError::into_inner).next();
            let Some(job) = next else { return };
            if !self.locked().known.contains(&job) {
                self.run_one(job);
            }
        }
    }

    fn is_over(&self) -> bool {
        let is_late = |time_max: Duration| self.begun.seconds() >= time_max.as_secs_f64();
        let stopped = self.options.stop.load(Ordering::Relaxed);
        stopped || self.options.time_max.is_some_and(is_late) || {
            let collected = self.locked();
            collected.error.is_some() || self.options.has_failed_enough(collected.failed)
        }
    }

    pub(super) fn locked(&self) -> MutexGuard<'_, Collected> {
        // A thread that panicked takes the process down anyway, after the others have finished.
        self.collected.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A run begins, or the same one again.
    fn begins(&self, job: Job) {
        self.locked().running.insert(job, Stopwatch::start());
    }

    fn run_one(&self, job: Job) {
        let unit = &self.plan.units[job.unit];
        let options = RunOptions { series: self.options.series, ..RunOptions::default() };
        self.begins(job);
        let watch = Stopwatch::start();
        let record = self.runs.run(unit, job.seed, &options).record;
        let seconds = watch.seconds();
        let (mut studied, mut broken) = (None, None);
        if record.verdict == Verdict::Fail {
            self.begins(job);
            let (again, study) = study(self.runs, unit, job.seed, self.build);
            if again.record.digest != record.digest {
                broken = Some(self.name_difference(job, &record.digest, again));
            }
            studied = Some(Box::new(study));
        }
        let signature = studied.as_ref().map(|study| study.failure.signature.clone());
        let row = Row { record, point: unit.point.clone(), signature };
        let line = self.options.out.is_some().then(|| row.line());
        let mut collected = self.locked();
        collected.seconds[job.unit] += seconds;
        collected.running.remove(&job);
        if collected.known.contains(&job) {
            return;
        }
        collected.take(&unit.standard, job, &row, studied);
        collected.broken.extend(broken);
        collected.write(job, line);
        self.watch.finished(collected.progress(self.plan));
    }

    /// Names the event at which a failing run went another way, if it does so once more.
    fn name_difference(&self, job: Job, digest: &str, second: RunOutput) -> Broken {
        self.begins(job);
        let third = run_with_digests(self.runs, &self.plan.units[job.unit], job.seed);
        let event = first_difference(digests_of(&third), digests_of(&second));
        let digests = (digest.to_owned(), second.record.digest);
        Broken { unit: job.unit, seed: job.seed, digests, event }
    }

    /// Looks at the workers until they have ended: then the other end of the channel is gone.
    fn oversee(&self, working: &Receiver<()>) {
        let patience = self.options.patience.as_secs_f64();
        while working.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout) {
            // Held until the watch has done what it does: if that is the end of the process, nobody
            // is in the middle of a line. Meanwhile no run ends, either.
            let mut collected = self.locked();
            if let Some(store) = &mut collected.store {
                // A removal may still be under way. The end of the sweep reports a lasting error.
                let _ = store.restore();
            }
            let running =
                |(job, watch): (&Job, &Stopwatch)| Running { job: *job, seconds: watch.seconds() };
            let runs: Vec<Running> = collected.running.iter().map(running).collect();
            self.watch.running(self.plan, &runs);
            for run in runs.iter().filter(|run| run.seconds >= patience) {
                self.give_up(run, &mut collected);
            }
        }
    }

    /// Writes down that a run does not end, so that a sweep that is resumed passes it by.
    fn give_up(&self, run: &Running, collected: &mut Collected) {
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
        // If it ends after all, that comes too late.
        if collected.take_up(&unit.standard, run.job, &row) {
            collected.write(run.job, Some(row.line()));
            self.watch.stuck(self.plan, run);
        }
    }
}

impl Collected {
    /// Nothing yet, of these units.
    pub(super) fn new(slots: &[Slot]) -> Collected {
        let (tally, seconds) = (Tally::new(slots), vec![0.0; slots.len()]);
        Collected { tally, seconds, ..Collected::default() }
    }

    /// Counts a run that an earlier sitting or another shard made; false if it is known already.
    pub(super) fn take_up(&mut self, standard: &Standard, job: Job, row: &Row) -> bool {
        let is_new = self.known.insert(job);
        if is_new {
            self.take(standard, job, row, None);
        }
        is_new
    }

    /// Counts a run.
    fn take(&mut self, standard: &Standard, job: Job, row: &Row, study: Option<Box<Study>>) {
        self.tally.add(standard, job, row);
        if let Some(signature) = &row.signature {
            self.shelf.offer(signature, row.record.events, (job, study));
            // A violation that the scenario is made to show is no reason to stop.
            self.failed += u64::from(!standard.expects_violation());
        }
        // Whoever makes all runs again must not wait for one that never ends.
        let is_lost = row.record.property.as_deref() == Some(NEVER_ENDS);
        if let Some(digests) = self.digests.as_mut().filter(|_| !is_lost) {
            digests.push((job, row.record.digest.clone()));
        }
    }

    /// Writes a row, if there is a place for it.
    fn write(&mut self, job: Job, line: Option<String>) {
        if let (Some(line), Some(store)) = (line, &mut self.store)
            && let Err(error) = store.append(job, &line)
        {
            self.error.get_or_insert(error);
        }
    }

    fn progress(&self, plan: &Plan) -> Progress {
        Progress { done: self.tally.runs(), total: plan.total, signatures: self.shelf.signatures() }
    }
}
