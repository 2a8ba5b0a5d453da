//! Watches the runs in progress, from a thread of its own.
//!
//! It interrupts them when the sweep must end, and gives up on one that takes too long. A thread
//! cannot be killed, so giving up only writes a row that says so, and tells the observer.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use super::observer::{ActiveRun, SweepObserver};
use super::options::SweepOptions;
use super::plan::{Job, SweepPlan};
use super::state::SweepState;
use super::stopwatch::Stopwatch;
use super::store::Row;
use super::tally::NEVER_ENDS;
use crate::run::{Interrupt, RunRecord};

/// The interval at which the watchdog looks at the runs.
const INTERVAL: Duration = Duration::from_millis(100);
/// When a sweep must end, its current runs get this long to finish.
const GRACE: Duration = Duration::from_secs(1);

pub(super) struct Watchdog<'a> {
    plan: &'a SweepPlan,
    options: &'a SweepOptions<'a>,
    observer: &'a dyn SweepObserver,
    /// The runs that have begun and not ended.
    running: Mutex<BTreeMap<Job, WatchedRun>>,
    /// Ends the current runs.
    interrupt: Arc<AtomicBool>,
}

struct WatchedRun {
    stopwatch: Stopwatch,
    is_checking: Arc<AtomicBool>,
}

impl<'a> Watchdog<'a> {
    pub(super) fn new(
        plan: &'a SweepPlan,
        options: &'a SweepOptions<'a>,
        observer: &'a dyn SweepObserver,
    ) -> Watchdog<'a> {
        Watchdog { plan, options, observer, running: Mutex::default(), interrupt: Arc::default() }
    }

    /// Starts or restarts the timeout of a job. Returns the flag that its run sets while it checks
    /// its history.
    pub(super) fn restart_timeout(&self, job: Job) -> Arc<AtomicBool> {
        let is_checking = Arc::<AtomicBool>::default();
        let run = WatchedRun { stopwatch: Stopwatch::start(), is_checking: is_checking.clone() };
        self.running().insert(job, run);
        is_checking
    }

    /// Stops watching a job. This must come before the job is counted, or it could count twice.
    pub(super) fn forget(&self, job: Job) {
        self.running().remove(&job);
    }

    /// The signal by which the watchdog ends a run.
    pub(super) fn interrupt(&self) -> Interrupt {
        let flag = self.interrupt.clone();
        Interrupt(Arc::new(move || flag.load(Ordering::Relaxed)))
    }

    /// Watches until the sender of `shutdown` is dropped.
    pub(super) fn watch(&self, state: &Mutex<SweepState>, shutdown: &Receiver<()>) {
        let mut overtime: Option<Stopwatch> = None;
        while shutdown.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout) {
            if self.options.limit.is_over() {
                let seconds = overtime.get_or_insert_with(Stopwatch::start).seconds();
                self.interrupt.store(seconds >= GRACE.as_secs_f64(), Ordering::Relaxed);
            }
            // The observer may exit the process. While this lock is held, no row is half-written.
            self.look(&mut state.lock().unwrap_or_else(PoisonError::into_inner));
        }
    }

    fn look(&self, state: &mut SweepState) {
        if let Some(store) = &mut state.store {
            // Ignore errors, because another process may still be deleting the folder. If the
            // error persists, the sweep reports it at the end.
            let _ = store.restore();
        }
        let active = |(job, run): (&Job, &WatchedRun)| ActiveRun {
            job: *job,
            seconds: run.stopwatch.seconds(),
            is_checking: run.is_checking.load(Ordering::Relaxed),
        };
        let runs: Vec<ActiveRun> = self.running().iter().map(active).collect();
        self.observer.running(self.plan, &runs);
        for run in runs.iter().filter(|run| run.seconds >= self.options.patience.as_secs_f64()) {
            self.give_up(run, state);
        }
    }

    /// Records a timeout, so that a resumed sweep skips the run.
    fn give_up(&self, run: &ActiveRun, state: &mut SweepState) {
        let ActiveRun { job, seconds, .. } = *run;
        let unit = &self.plan.units[job.unit];
        let message = format!("the run had not ended after {seconds:.0} s of real time");
        let record =
            RunRecord::aborted(&unit.scenario.name, &unit.protocol, job.seed, NEVER_ENDS, message);
        let row = Row { record, point: unit.point.clone(), signature: None };
        if state.count_if_new(&unit.criteria, job, &row) {
            state.write(job, &row.line());
            self.observer.stuck(self.plan, run);
        }
    }

    fn running(&self) -> MutexGuard<'_, BTreeMap<Job, WatchedRun>> {
        self.running.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
