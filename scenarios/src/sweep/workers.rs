//! Makes the runs of a sweep on several threads.
//!
//! Each worker repeats three steps until no job is left, or the sweep must end:
//!
//! ```text
//! 1. take a job          2. run it             3. collect its result
//!    Turns (locked)  -->    JobRunner     -->     SweepState (locked)
//!                           under the Watchdog
//! ```
//!
//! Runs are independent, and only step 2 takes time. A worker holds one lock at most, and none
//! during that step. The observer hears of a result under the lock of the state, so it must be
//! quick.
//!
//! Two others put runs into the state, and mark them as *settled*: `--resume` before the workers
//! begin, and the watchdog when it gives up on a run. A worker neither makes nor counts a settled
//! run.

use std::io;
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError, mpsc};
use std::thread::{self, Scope, ScopedJoinHandle};
use std::time::Duration;

use super::job_runner::{FinishedRun, JobEnd, JobRunner};
use super::observer::{Progress, SweepObserver};
use super::options::SweepOptions;
use super::plan::{Job, SweepPlan};
use super::state::SweepState;
use super::stopwatch::Stopwatch;
use super::store::Row;
use super::turns::Turns;
use super::watchdog::Watchdog;
use crate::util::threads::STACK_BYTES;

/// A worker without a core asks the observer this often.
const CORE_POLL: Duration = Duration::from_millis(50);

/// The threads of a sweep, and all that they share.
pub(super) struct Workers<'a> {
    plan: &'a SweepPlan,
    options: &'a SweepOptions<'a>,
    observer: &'a dyn SweepObserver,
    job_runner: JobRunner<'a>,
    watchdog: Watchdog<'a>,
    /// The jobs that no worker has taken yet. The units take turns, so that none is left out.
    turns: Mutex<Turns>,
    /// The results so far.
    state: Mutex<SweepState>,
    /// Whether a worker has found nothing more to do, and the signal of that for those that wait.
    end: (Mutex<bool>, Condvar),
}

/// Releases the waiting workers when its own ends, even by a panic.
struct EndSignal<'a>(&'a (Mutex<bool>, Condvar));

impl Drop for EndSignal<'_> {
    fn drop(&mut self) {
        let (is_over, signal) = self.0;
        *is_over.lock().unwrap_or_else(PoisonError::into_inner) = true;
        signal.notify_all();
    }
}

impl<'a> Workers<'a> {
    /// Prepares the runs of `plan` that `state` does not have yet.
    pub(super) fn new(
        plan: &'a SweepPlan,
        options: &'a SweepOptions<'a>,
        observer: &'a dyn SweepObserver,
        job_runner: JobRunner<'a>,
        state: SweepState,
    ) -> Workers<'a> {
        Workers {
            plan,
            options,
            observer,
            job_runner,
            watchdog: Watchdog::new(plan, options, observer),
            turns: Mutex::new(Turns::new(plan, options.limit.has_length())),
            state: Mutex::new(state),
            end: Default::default(),
        }
    }

    /// Makes the runs, and returns the results. It fails only if a thread cannot be started.
    pub(super) fn run_all(self) -> io::Result<SweepState> {
        thread::scope(|scope| self.run_threads(scope))?;
        Ok(self.state.into_inner().unwrap_or_else(PoisonError::into_inner))
    }

    fn run_threads<'scope>(&'scope self, scope: &'scope Scope<'scope, '_>) -> io::Result<()> {
        // Nothing is sent on this channel. The watchdog ends when the sender is dropped, which
        // happens however this function is left.
        let (_keeps_watching, shutdown) = mpsc::channel();
        thread::Builder::new()
            .name("watchdog".to_owned())
            .spawn_scoped(scope, move || self.watchdog.watch(&self.state, &shutdown))?;

        let mut workers = Vec::new();
        for number in 1..=self.thread_count() {
            let builder = thread::Builder::new().name(format!("worker {number}"));
            let work = move || self.work(number);
            workers.push(builder.stack_size(STACK_BYTES).spawn_scoped(scope, work)?);
        }

        // A panic is passed on only after all workers have ended, because until then they need
        // the watchdog.
        let results: Vec<_> = workers.into_iter().map(ScopedJoinHandle::join).collect();
        match results.into_iter().find_map(Result::err) {
            Some(panic) => std::panic::resume_unwind(panic),
            None => Ok(()),
        }
    }

    /// As many threads as the user wants, but no more than there are runs.
    fn thread_count(&self) -> u64 {
        let runs = self.plan.total.unwrap_or(u64::MAX);
        runs.min(self.options.jobs as u64).max(1)
    }

    /// The loop of one worker.
    fn work(&self, number: u64) {
        let _announces_end = EndSignal(&self.end);
        while self.await_core(number) && !self.must_end() {
            let Some(job) = self.turns().next(self.plan) else { return };
            // An earlier command may have made this run. It takes no time, so its turn costs none.
            if self.state().settled.contains(&job) {
                continue;
            }

            let stopwatch = Stopwatch::start();
            let end = self.job_runner.run(job, &self.watchdog);
            self.watchdog.forget(job);

            match end {
                JobEnd::Finished(run) => self.collect(job, run),
                JobEnd::Interrupted(record) => {
                    self.state().interrupted.insert(job, record);
                }
                JobEnd::FilterFailed(record) => {
                    self.state().fatal_run.get_or_insert(record);
                }
            }
            // Under a time limit, the next turn goes to the unit that has used the least time.
            self.turns().finish(job, stopwatch.seconds());
        }
    }

    /// Waits until the observer allows this many workers. Returns false if the sweep ends first.
    fn await_core(&self, number: u64) -> bool {
        while number > self.observer.jobs_now() as u64 {
            let (is_over, signal) = &self.end;
            let guard = is_over.lock().unwrap_or_else(PoisonError::into_inner);
            let waited = signal.wait_timeout_while(guard, CORE_POLL, |is_over| !*is_over);
            if *waited.unwrap_or_else(PoisonError::into_inner).0 {
                return false;
            }
        }
        true
    }

    /// Whether no further job may begin.
    fn must_end(&self) -> bool {
        let state = self.state();
        self.options.limit.is_over()
            || self.options.has_failed_enough(state.failed)
            || self.job_runner.is_dismissed()
            || state.fatal_run.is_some()
            || state.write_error.is_some()
    }

    /// Counts a run, writes its row, and then drops it.
    fn collect(&self, job: Job, run: FinishedRun) {
        let unit = &self.plan.units[job.unit];
        let signature = run.failure.as_ref().map(|report| report.failure.signature.clone());
        let row = Row { record: run.record, point: unit.point.clone(), signature };
        // Formatting the line takes long enough to hold up the others, so it precedes the lock.
        let line = self.options.out.is_some().then(|| row.line());

        let mut state = self.state();
        state.seconds[job.unit] += run.seconds;
        // The watchdog may have given up on this run, and counted it as a timeout.
        if state.settled.contains(&job) {
            return;
        }
        state.count(&unit.criteria, job, &row, run.failure);
        state.mismatches.extend(run.mismatch);
        if let Some(line) = line {
            state.write(job, &line);
        }
        if self.options.is_fatal(&row.record) {
            state.fatal_run.get_or_insert(row.record);
        }
        // The lock is still held, so the observer sees the counts in ascending order.
        self.observer.finished(Progress {
            done: state.tally.runs(),
            total: self.plan.total,
            signatures: state.failures.signatures(),
        });
    }

    // Both locks ignore poisoning, because `run_threads` passes on the panic that has caused it.

    fn turns(&self) -> MutexGuard<'_, Turns> {
        self.turns.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn state(&self) -> MutexGuard<'_, SweepState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
