//! The invariant `attempts-justified`.
//!
//! Running a task again repairs almost any mistake of the scheduler, so the output cannot show
//! them. This invariant demands a reason for each attempt, in the messages that the coordinator
//! has received.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use seedbed_services::files::FileSystem;
use seedbed_services::jobs::{AttemptId, Task, TaskKind};
use seedbed_sim::{InvariantResult, NodeId, Observation, Watch, ensure, invariant};

use super::JobInvariant;
use crate::coordinator::Coordinator;
use crate::jobs::JobSet;
use crate::message::{Assignment, Heartbeat, JobMessage, TaskInput};
use crate::node::MapReduce;
use crate::params::MapReduceParams;

pub(super) fn attempts_justified<F: FileSystem, J: JobSet>() -> JobInvariant<F, J> {
    let mut monitor = SchedulerMonitor::default();
    let mut sent: BTreeSet<AttemptId> = BTreeSet::new();
    let about = "a task starts only in a free slot, and again only after a failure or as a backup";
    let watch = Watch::BOOTED | Watch::RECEIVED | Watch::HANDLED | Watch::SENT;
    invariant::<MapReduce<F, J>>("attempts-justified", about, watch, move |seen, world| {
        match *seen {
            Observation::Booted { node, .. } if node.coordinator().is_some() => {
                monitor = SchedulerMonitor::default();
            }
            Observation::Received { from, to, message } => {
                if let Some(node) = world.node(to)
                    && let Some(coordinator) = node.coordinator()
                {
                    let now = world.monotonic_clock(to);
                    let moment = Moment { coordinator, params: &node.params, now };
                    monitor.on_received(&moment, from, message);
                }
            }
            Observation::Handled { host, node } => {
                if let Some(coordinator) = node.coordinator() {
                    let now = world.monotonic_clock(host);
                    monitor.on_handled(&Moment { coordinator, params: &node.params, now })?;
                }
            }
            Observation::Sent { message: JobMessage::Run(assignment), .. } => {
                let attempt = assignment.attempt;
                ensure(sent.insert(attempt), || format!("{attempt} was assigned twice"))?;
                monitor.check_skipped_lines(assignment)?;
            }
            _ => {}
        }
        Ok(())
    })
}

/// The coordinator, just before or after one of its steps.
struct Moment<'a, F> {
    coordinator: &'a Coordinator,
    /// The options of its own host, which may differ from those of the scenario.
    params: &'a MapReduceParams<F>,
    now: Duration,
}

/// Follows one incarnation of the coordinator.
#[derive(Default)]
struct SchedulerMonitor {
    attempt_count: u32,
    /// The worker whose heartbeat or report the current step handles. Only it can get tasks.
    sender: Option<NodeId>,
    /// When each attempt was assigned, or first reported.
    known_since: BTreeMap<AttemptId, Duration>,
    workers: BTreeMap<NodeId, WorkerHistory>,
    tasks: BTreeMap<Task, TaskHistory>,
    /// The map tasks of each job that a worker has reported as completed.
    reported_maps: BTreeMap<u32, BTreeSet<u32>>,
}

#[derive(Default)]
struct WorkerHistory {
    incarnation: u32,
    last_heartbeat: Duration,
    /// The tasks that it has ever run or reported.
    tasks: BTreeSet<Task>,
}

#[derive(Default)]
struct TaskHistory {
    last_assigned: Option<Duration>,
    /// Whether an attempt or a result may have been lost since then.
    may_be_lost: bool,
    /// The workers that have ever run or reported it.
    workers: BTreeSet<NodeId>,
    /// The offset of the line in each "last gasp".
    crashed_lines: Vec<u64>,
}

/// The reasons to run a task again.
impl SchedulerMonitor {
    fn on_received<F, M>(&mut self, moment: &Moment<'_, F>, from: NodeId, message: &JobMessage<M>) {
        match message {
            JobMessage::Beat(heartbeat) => {
                self.sender = Some(from);
                self.on_heartbeat(moment, from, heartbeat);
            }
            JobMessage::Ended(completion) => {
                self.sender = Some(from);
                let task = completion.task;
                self.link(task, from);
                match task.kind {
                    TaskKind::Map => {
                        self.reported_maps.entry(task.job).or_default().insert(task.number);
                    }
                    // The rename of its output may fail.
                    TaskKind::Reduce => self.history_of(task).may_be_lost = true,
                }
            }
            JobMessage::Lost { task, worker } => {
                let result = moment.coordinator.task(*task).and_then(|state| state.result.as_ref());
                if result.is_some_and(|result| result.worker == *worker) {
                    self.history_of(*task).may_be_lost = true;
                }
            }
            JobMessage::Gasp { task, line } => self.history_of(*task).crashed_lines.extend(line),
            _ => {}
        }
    }

    fn on_heartbeat<F>(&mut self, moment: &Moment<'_, F>, worker: NodeId, heartbeat: &Heartbeat) {
        let history = self.workers.entry(worker).or_default();
        if history.incarnation != heartbeat.incarnation || history.is_silent(moment) {
            for task in &history.tasks {
                self.tasks.entry(*task).or_default().may_be_lost = true;
            }
        }
        history.incarnation = heartbeat.incarnation;
        history.last_heartbeat = moment.now;

        for running in &heartbeat.running {
            self.known_since.entry(running.attempt).or_insert(moment.now);
            self.link(running.task, worker);
        }
        // A heartbeat may cross an assignment, so the worker has two intervals to report it.
        for (attempt, task) in moment.coordinator.attempts_on(worker) {
            let is_reported = heartbeat.running.iter().any(|running| running.attempt == attempt);
            let age = moment.now - self.known_since.get(&attempt).copied().unwrap_or_default();
            if !is_reported && age >= 2 * moment.params.heartbeat.duration() {
                self.history_of(task).may_be_lost = true;
            }
        }
    }

    fn history_of(&mut self, task: Task) -> &mut TaskHistory {
        self.tasks.entry(task).or_default()
    }

    fn link(&mut self, task: Task, worker: NodeId) {
        if self.history_of(task).workers.insert(worker) {
            self.workers.entry(worker).or_default().tasks.insert(task);
        }
    }
}

impl WorkerHistory {
    fn is_silent<F>(&self, moment: &Moment<'_, F>) -> bool {
        moment.now - self.last_heartbeat >= moment.params.worker_timeout.duration()
    }
}

/// The checks of new attempts.
impl SchedulerMonitor {
    fn on_handled<F>(&mut self, moment: &Moment<'_, F>) -> InvariantResult {
        let sender = self.sender.take();
        if self.attempt_count == moment.coordinator.attempt_count {
            return Ok(());
        }
        self.attempt_count = moment.coordinator.attempt_count;
        let workers = match sender {
            Some(worker) => vec![worker],
            None => self.workers.keys().copied().collect(),
        };
        for worker in workers {
            for (attempt, task) in moment.coordinator.attempts_on(worker) {
                if self.known_since.contains_key(&attempt) {
                    continue;
                }
                self.known_since.insert(attempt, moment.now);
                let problem = self.problem_with(moment, task, worker);
                ensure(problem.is_none(), || {
                    format!("{worker} got {task}, although {}", problem.unwrap_or_default())
                })?;
                self.link(task, worker);
                let history = self.history_of(task);
                history.last_assigned = Some(moment.now);
                history.may_be_lost = false;
            }
        }
        Ok(())
    }

    /// The rule that a new attempt breaks, if any.
    fn problem_with<F>(
        &self,
        moment: &Moment<'_, F>,
        task: Task,
        worker: NodeId,
    ) -> Option<&'static str> {
        let Moment { coordinator, params, now } = *moment;
        let tasks_here = || coordinator.attempts_on(worker).map(|(_, other)| other);
        let slots = match task.kind {
            TaskKind::Map => params.map_slots,
            TaskKind::Reduce => params.reduce_slots,
        };
        if tasks_here().filter(|other| other.kind == task.kind).count() > slots as usize {
            return Some("it has no free slot");
        }
        if tasks_here().filter(|other| *other == task).count() > 1 {
            return Some("it already runs that task");
        }
        if task.kind == TaskKind::Reduce {
            let maps = u64::from(coordinator.jobs[task.job as usize].maps.count());
            let reported = self.reported_maps.get(&task.job).map_or(0, BTreeSet::len) as u64;
            // A probability counts cases out of 2^32.
            if reported << 32 < maps * params.reduce_after.cases() {
                return Some("fewer map tasks than `reduce_after` have completed");
            }
        }

        let history = self.tasks.get(&task)?;
        let age = now - history.last_assigned?;
        if coordinator.task(task)?.attempts.len() > 1 {
            let is_due = params.backup_after.is_some_and(|after| age >= after.duration());
            return (!is_due).then_some("no backup is due");
        }
        let has_silent_worker =
            history.workers.iter().any(|earlier| self.workers[earlier].is_silent(moment));
        (!history.may_be_lost && !has_silent_worker).then_some("no earlier attempt has failed")
    }

    /// Section 4.6: a line is skipped only after more than one failure.
    fn check_skipped_lines(&self, assignment: &Assignment) -> InvariantResult {
        let TaskInput::Map { skipped_lines, .. } = &assignment.input else { return Ok(()) };
        let task = assignment.task;
        let crashed = self.tasks.get(&task).map_or(&[][..], |history| &history.crashed_lines);
        for line in skipped_lines {
            let crashes = crashed.iter().filter(|offset| *offset == line).count();
            ensure(crashes >= 2 && assignment.spec.skip_bad_lines, || {
                format!("{task} skips the line at offset {line} too early")
            })?;
        }
        Ok(())
    }
}
