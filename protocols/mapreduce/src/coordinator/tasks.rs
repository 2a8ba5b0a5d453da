//! Tracks which tasks are idle, running or done.

use std::time::Duration;

use seedbed_sim::{NodeId, VecMap, VecSet};
use serde::Serialize;

use crate::message::AttemptId;

/// All map tasks or all reduce tasks of a job.
#[derive(Debug, Default, Serialize)]
pub(super) struct Tasks {
    pub(super) list: Vec<TaskState>,
    /// The tasks that are waiting for a worker.
    idle: VecSet<u32>,
    /// The running tasks, ordered by the start of their latest attempt.
    #[serde(skip)]
    running: VecSet<(Duration, u32)>,
    pub(super) done: u32,
}

#[derive(Debug, Default, Serialize)]
pub(super) struct TaskState {
    /// The running attempts and their workers.
    pub(super) runs: Vec<(AttemptId, NodeId)>,
    /// When the latest attempt started.
    #[serde(skip)]
    since: Duration,
    /// The chosen attempt.
    pub(super) result: Option<TaskResult>,
    /// Whether the chosen attempt has committed.
    is_done: bool,
    /// The number of crashes that each line has caused, by offset.
    pub(super) fatal: VecMap<u64, u32>,
}

#[derive(Clone, Debug, Serialize)]
pub(super) struct TaskResult {
    pub(super) run: AttemptId,
    pub(super) worker: NodeId,
    #[serde(skip)]
    pub(super) counters: VecMap<String, u64>,
}

impl Tasks {
    pub(super) fn new(count: u32) -> Tasks {
        let mut tasks = Tasks { idle: (0..count).collect(), ..Tasks::default() };
        tasks.list.resize_with(count as usize, TaskState::default);
        tasks
    }

    pub(super) fn are_done(&self) -> bool {
        self.done as usize >= self.list.len()
    }

    pub(super) fn get(&mut self, number: u32) -> &mut TaskState {
        &mut self.list[number as usize]
    }

    pub(super) fn is_idle(&self, number: u32) -> bool {
        self.idle.contains(&number)
    }

    pub(super) fn first_idle(&self) -> Option<u32> {
        self.idle.first().copied()
    }

    /// Picks the longest-running task for a backup attempt. Skips tasks that already run on the
    /// given worker. `after` is the minimum running time.
    pub(super) fn slowest(&self, now: Duration, after: Duration, worker: NodeId) -> Option<u32> {
        let late = self.running.iter().take_while(|(since, _)| now.saturating_sub(*since) >= after);
        let runs_there =
            |number: u32| self.list[number as usize].runs.iter().any(|(_, at)| *at == worker);
        late.map(|(_, number)| *number).find(|number| !runs_there(*number))
    }

    /// Records a new attempt.
    pub(super) fn begin(&mut self, number: u32, run: AttemptId, worker: NodeId, now: Duration) {
        self.idle.remove(&number);
        let task = &mut self.list[number as usize];
        self.running.remove(&(task.since, number));
        task.runs.push((run, worker));
        task.since = now;
        self.running.insert((now, number));
    }

    /// Removes an attempt. A task with no attempts and no result becomes idle.
    pub(super) fn drop_run(&mut self, number: u32, run: AttemptId) {
        let task = &mut self.list[number as usize];
        task.runs.retain(|(other, _)| *other != run);
        if task.runs.is_empty() {
            self.running.remove(&(task.since, number));
            if task.result.is_none() {
                self.idle.insert(number);
            }
        }
    }

    /// Selects the attempt whose result is used.
    pub(super) fn choose(&mut self, number: u32, made: TaskResult) {
        self.idle.remove(&number);
        self.list[number as usize].result = Some(made);
    }

    /// Marks a task as done and returns the attempts to cancel.
    pub(super) fn complete(&mut self, number: u32) -> Vec<(AttemptId, NodeId)> {
        let task = &mut self.list[number as usize];
        self.running.remove(&(task.since, number));
        self.done += u32::from(!std::mem::replace(&mut task.is_done, true));
        std::mem::take(&mut task.runs)
    }

    /// Reschedules a task whose result was lost.
    pub(super) fn reopen(&mut self, number: u32) {
        let task = &mut self.list[number as usize];
        task.result = None;
        self.done -= u32::from(std::mem::take(&mut task.is_done));
        if task.runs.is_empty() {
            self.idle.insert(number);
        }
    }
}
