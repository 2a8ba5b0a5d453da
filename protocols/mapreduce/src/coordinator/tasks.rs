//! Section 3.2: each task is *idle*, *in progress* or *completed*.
//!
//! ```text
//! idle -> in progress -> result chosen -> completed
//! ```
//!
//! A map task completes as soon as its result is chosen. A reduce task completes when the chosen
//! output has been renamed. A task that loses its attempts or its result is idle again.

use std::collections::BTreeSet;
use std::time::Duration;

use seedbed_common::{Picture, Tile, words};
use seedbed_services::jobs::AttemptId;
use seedbed_sim::{NodeId, VecMap, VecSet};
use serde::Serialize;

use crate::message::{Completion, Counters};

/// All map tasks or all reduce tasks of a job.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Tasks {
    /// Indexed by task number.
    tasks: Vec<TaskState>,
    /// Invariant: the tasks with neither an attempt nor a result.
    idle: BTreeSet<u32>,
    /// Invariant: the tasks with an attempt. The one whose latest attempt is oldest comes first.
    #[serde(skip)]
    in_progress: VecSet<StartedTask>,
    /// Invariant: the number of tasks with `is_completed`.
    pub(crate) completed_count: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct StartedTask {
    last_start: Duration,
    number: u32,
}

#[derive(Debug, Default, Serialize)]
struct TaskState {
    /// More than one attempt runs if the task has a backup.
    attempts: Vec<PlacedAttempt>,
    /// When the latest attempt started.
    #[serde(skip)]
    last_start: Duration,
    result: Option<TaskResult>,
    /// The counters of the latest result. They outlast it, because the job may finish without
    /// running a map task again whose output is lost.
    #[serde(skip)]
    counters: Option<Counters>,
    is_completed: bool,
    /// The attempts whose output a reduce task could not fetch.
    #[serde(skip)]
    unreachable: VecSet<AttemptId>,
    /// How often each input line has crashed a worker, by the line's offset.
    crashes_by_line: VecMap<u64, u32>,
    /// The attempts that have timed out or crashed.
    #[serde(skip)]
    failed: VecSet<AttemptId>,
    /// The workers on which the task has timed out, and until when they do not get it again.
    #[serde(skip)]
    avoided: VecMap<NodeId, Duration>,
}

/// An attempt, and the worker that runs it.
#[derive(Clone, Copy, Debug, Serialize)]
pub(crate) struct PlacedAttempt {
    pub(super) attempt: AttemptId,
    pub(super) worker: NodeId,
}

/// The attempt whose output counts.
#[derive(Clone, Debug, Serialize)]
struct TaskResult {
    attempt: AttemptId,
    worker: NodeId,
}

/// Queries.
impl Tasks {
    pub(super) fn new(count: u32) -> Tasks {
        Tasks {
            tasks: (0..count).map(|_| TaskState::default()).collect(),
            idle: (0..count).collect(),
            in_progress: VecSet::new(),
            completed_count: 0,
        }
    }

    pub(crate) fn count(&self) -> u32 {
        self.tasks.len() as u32
    }

    pub(super) fn are_all_completed(&self) -> bool {
        self.completed_count >= self.count()
    }

    pub(super) fn is_idle(&self, number: u32) -> bool {
        self.idle.contains(&number)
    }

    /// The first idle task that does not avoid `worker`.
    pub(super) fn first_idle(&self, worker: NodeId, now: Duration) -> Option<u32> {
        self.idle.iter().copied().find(|number| !self.avoids(*number, worker, now))
    }

    pub(super) fn avoids(&self, number: u32, worker: NodeId, now: Duration) -> bool {
        self.tasks[number as usize].avoided.get(&worker).is_some_and(|until| now < *until)
    }

    /// The number of failed attempts of all tasks.
    pub(super) fn failure_count(&self) -> u64 {
        self.tasks.iter().map(|task| task.failed.len() as u64).sum()
    }

    /// Whether a task has a result whose output is still being renamed.
    pub(super) fn is_committing(&self) -> bool {
        self.tasks.iter().any(|task| task.result.is_some() && !task.is_completed)
    }

    pub(crate) fn has_result(&self, number: u32) -> bool {
        self.tasks[number as usize].result.is_some()
    }

    pub(super) fn has_result_from(&self, number: u32, worker: NodeId) -> bool {
        self.tasks[number as usize].result.as_ref().is_some_and(|result| result.worker == worker)
    }

    pub(super) fn is_unreachable(&self, number: u32, attempt: AttemptId) -> bool {
        self.tasks[number as usize].unreachable.contains(&attempt)
    }

    /// The counters of each task that has ever had a result.
    pub(super) fn counters(&self) -> impl Iterator<Item = &Counters> {
        self.tasks.iter().filter_map(|task| task.counters.as_ref())
    }

    pub(super) fn are_all_counted(&self) -> bool {
        self.tasks.iter().all(|task| task.counters.is_some())
    }

    /// The task whose latest attempt has run longest, and for at least `min_age`. Skips the tasks
    /// that `worker` already runs, because it may itself be the straggler.
    pub(super) fn slowest(&self, now: Duration, min_age: Duration, worker: NodeId) -> Option<u32> {
        let runs_on_worker = |number: u32| {
            self.tasks[number as usize].attempts.iter().any(|placed| placed.worker == worker)
        };
        self.in_progress
            .iter()
            .take_while(|task| now.saturating_sub(task.last_start) >= min_age)
            .map(|task| task.number)
            .find(|number| !runs_on_worker(*number) && !self.avoids(*number, worker, now))
    }

    /// The offsets of the input lines that have crashed a worker at least `min_crashes` times.
    pub(super) fn bad_lines(&self, number: u32, min_crashes: u32) -> Vec<u64> {
        let crashes = self.tasks[number as usize].crashes_by_line.iter();
        crashes.filter(|(_, count)| **count >= min_crashes).map(|(line, _)| *line).collect()
    }

    /// Draws the state of each task, with its workers.
    pub(super) fn draw(&self, name: &str, picture: &mut Picture) {
        let tiles = self.tasks.iter().map(|task| match &task.result {
            Some(result) if task.is_completed => Tile::new("done").note(result.worker).done(),
            Some(result) => Tile::new("committing").note(result.worker).pending(),
            None if task.attempts.is_empty() => Tile::new("idle"),
            None => {
                let workers = task.attempts.iter().map(|attempt| attempt.worker);
                Tile::new("running").note(words::list(workers)).pending()
            }
        });
        picture.table(name, tiles.enumerate());
    }
}

/// Transitions.
impl Tasks {
    pub(super) fn add_attempt(&mut self, number: u32, attempt: PlacedAttempt, now: Duration) {
        let task = &mut self.tasks[number as usize];
        assert!(task.last_start <= now, "the attempts of a task start in order");
        self.idle.remove(&number);
        self.in_progress.remove(&StartedTask { last_start: task.last_start, number });
        task.attempts.push(attempt);
        task.last_start = now;
        self.in_progress.insert(StartedTask { last_start: now, number });
        self.assert_indexed(number);
    }

    /// Removes an attempt that has ended for any reason.
    pub(super) fn remove_attempt(&mut self, number: u32, attempt: AttemptId) {
        let task = &mut self.tasks[number as usize];
        task.attempts.retain(|placed| placed.attempt != attempt);
        if task.attempts.is_empty() {
            self.in_progress.remove(&StartedTask { last_start: task.last_start, number });
            if task.result.is_none() {
                self.idle.insert(number);
            }
        }
        self.assert_indexed(number);
    }

    pub(crate) fn choose_result(&mut self, completion: Completion, worker: NodeId) {
        let Completion { attempt, task, counters, .. } = completion;
        let state = &mut self.tasks[task.number as usize];
        assert!(state.result.is_none(), "{task} already has a result");
        state.result = Some(TaskResult { attempt, worker });
        state.counters = Some(counters);
        self.idle.remove(&task.number);
        self.assert_indexed(task.number);
    }

    /// Discards a result whose output cannot be fetched, and remembers its attempt.
    pub(super) fn reset_unreachable(&mut self, number: u32) {
        let task = &mut self.tasks[number as usize];
        if let Some(result) = &task.result {
            task.unreachable.insert(result.attempt);
        }
        self.reset(number);
    }

    /// Marks a task as completed, and returns its other attempts for the caller to cancel.
    pub(crate) fn complete(&mut self, number: u32) -> Vec<PlacedAttempt> {
        let task = &mut self.tasks[number as usize];
        self.in_progress.remove(&StartedTask { last_start: task.last_start, number });
        assert!(task.counters.is_some(), "a task completes only after a report");
        if !task.is_completed {
            task.is_completed = true;
            self.completed_count += 1;
        }
        std::mem::take(&mut task.attempts)
    }

    /// Forgets a result whose output is lost, so that the task runs again.
    pub(super) fn reset(&mut self, number: u32) {
        let task = &mut self.tasks[number as usize];
        task.result = None;
        if task.is_completed {
            task.is_completed = false;
            self.completed_count -= 1;
        }
        if task.attempts.is_empty() {
            self.idle.insert(number);
        }
        self.assert_indexed(number);
    }

    /// Resets every task whose result comes from `worker`.
    pub(super) fn reset_results_from(&mut self, worker: NodeId) {
        for number in 0..self.count() {
            if self.has_result_from(number, worker) {
                self.reset(number);
            }
        }
        let completed = self.tasks.iter().filter(|task| task.is_completed).count();
        assert_eq!(self.completed_count as usize, completed, "a reset task is not completed");
    }

    pub(super) fn record_crash(&mut self, number: u32, line: u64) {
        *self.tasks[number as usize].crashes_by_line.entry(line).or_default() += 1;
    }

    /// Returns the number of the task's failed attempts. A repeated report counts once.
    pub(super) fn record_failure(&mut self, number: u32, attempt: AttemptId) -> u32 {
        let failed = &mut self.tasks[number as usize].failed;
        failed.insert(attempt);
        failed.len() as u32
    }

    /// Keeps a task from `worker` for a while, unless it has timed out on all `live_workers`.
    pub(super) fn avoid_worker(
        &mut self,
        number: u32,
        worker: NodeId,
        until: Duration,
        mut live_workers: impl Iterator<Item = NodeId>,
    ) {
        let avoided = &mut self.tasks[number as usize].avoided;
        avoided.insert(worker, until);
        if live_workers.all(|live| avoided.contains_key(&live)) {
            avoided.clear();
        }
    }

    /// The scheduler finds tasks only through `idle` and `in_progress`. If both miss an unfinished
    /// task, the job never ends.
    fn assert_indexed(&self, number: u32) {
        let task = &self.tasks[number as usize];
        let has_attempt = !task.attempts.is_empty();
        assert_eq!(
            self.is_idle(number),
            !has_attempt && task.result.is_none(),
            "a task is idle exactly if it has neither an attempt nor a result"
        );
        assert_eq!(
            self.in_progress.contains(&StartedTask { last_start: task.last_start, number }),
            has_attempt,
            "a task is in progress exactly if it has an attempt"
        );
    }
}
