//! A coordinator and its workers (Dean and Ghemawat 2004, section 3).

use seedbed::prelude::{BTreeMap, Deserialize, Duration, Message, NodeId, Serialize};
use seedbed_labs::mapreduce::{JobContext, Participant, output_name, partition};

use crate::mistake;

const TASK_TIMEOUT: Duration = Duration::from_secs(10);
const ASK_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Task {
    Map(usize),
    Reduce(usize),
}

#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub enum JobMessage {
    /// The worker is idle, and has last finished this task.
    Ask {
        finished: Option<Task>,
    },
    Assign(Task),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum JobTimer {
    Ask,
    Overdue(Task),
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
enum TaskState {
    Idle,
    Running,
    Completed,
}

#[derive(Serialize)]
pub struct Coordinator {
    /// The map tasks come first.
    tasks: BTreeMap<Task, TaskState>,
    is_finished: bool,
}

impl Coordinator {
    fn next_task(&self) -> Option<Task> {
        let is_open_map = |(task, state): (&Task, &TaskState)| {
            matches!(task, Task::Map(_)) && *state != TaskState::Completed
        };
        let (&task, _) = self.tasks.iter().find(|(_, state)| **state == TaskState::Idle)?;
        let is_too_early = matches!(task, Task::Reduce(_)) && self.tasks.iter().any(is_open_map);
        let is_busy = self.tasks.values().any(|state| *state == TaskState::Running);
        if (is_too_early && !mistake("reduces-early")) || (is_busy && mistake("one-task-at-a-time"))
        {
            return None;
        }
        Some(task)
    }
}

impl Participant for Coordinator {
    type Message = JobMessage;
    type Timer = JobTimer;

    fn boot(ctx: &mut JobContext<'_, Self>) -> Coordinator {
        let maps = (0..ctx.inputs().len()).map(Task::Map);
        let tasks = maps.chain((0..ctx.reduces()).map(Task::Reduce));
        let tasks = tasks.map(|task| (task, TaskState::Idle)).collect();
        Coordinator { tasks, is_finished: false }
    }

    fn on_message(&mut self, ctx: &mut JobContext<'_, Self>, worker: NodeId, message: JobMessage) {
        let JobMessage::Ask { finished } = message else { return };
        if let Some(task) = finished {
            self.tasks.insert(task, TaskState::Completed);
            ctx.cancel_timer(JobTimer::Overdue(task));
        }
        if let Some(task) = self.next_task() {
            self.tasks.insert(task, TaskState::Running);
            ctx.send(worker, JobMessage::Assign(task));
            let timeout = if mistake("short-timeout") { TASK_TIMEOUT / 10 } else { TASK_TIMEOUT };
            ctx.set_timer(JobTimer::Overdue(task), timeout);
        }
        let is_over = |state: &TaskState| match state {
            TaskState::Idle => false,
            TaskState::Running => mistake("finishes-when-assigned"),
            TaskState::Completed => true,
        };
        if !self.is_finished && self.tasks.values().all(is_over) {
            self.is_finished = true;
            ctx.finish_job();
        }
    }

    fn on_timer(&mut self, _: &mut JobContext<'_, Self>, timer: JobTimer) {
        // Section 3.3: the worker may have failed, so another one gets its task.
        if let JobTimer::Overdue(task) = timer
            && !mistake("no-timeout")
        {
            self.tasks.insert(task, TaskState::Idle);
        }
    }
}

#[derive(Serialize)]
pub struct Worker {
    finished: Option<Task>,
}

impl Worker {
    fn ask(&self, ctx: &mut JobContext<'_, Self>) {
        ctx.send(ctx.coordinator(), JobMessage::Ask { finished: self.finished });
        ctx.set_timer(JobTimer::Ask, ASK_INTERVAL);
    }
}

/// Section 3.3: a private file, and then an atomic rename.
fn publish(ctx: &mut JobContext<'_, Worker>, name: &str, content: &str) {
    let skips_rename = match name.starts_with("out") {
        true => mistake("output-written-in-place"),
        false => mistake("intermediate-written-in-place"),
    };
    if skips_rename {
        return ctx.write(name, content);
    }
    let owner =
        if mistake("shared-temporary-name") { name.to_owned() } else { ctx.me().to_string() };
    let temporary = format!("temporary-{owner}");
    ctx.write(&temporary, content);
    ctx.rename(&temporary, name);
}

fn run_map(ctx: &mut JobContext<'_, Worker>, map: usize) {
    let name = ctx.inputs().swap_remove(map);
    let content = ctx.read(&name).expect("an input file");
    let mut parts = vec![String::new(); ctx.reduces()];
    for (key, value) in ctx.map(&name, &content) {
        let reduce = if mistake("partition-by-task") { map } else { partition(&key, parts.len()) };
        parts[reduce % ctx.reduces()] += &format!("{key} {value}\n");
    }
    for (reduce, part) in parts.iter().enumerate() {
        publish(ctx, &format!("part-{map}-{reduce}"), part);
    }
}

fn run_reduce(ctx: &mut JobContext<'_, Worker>, reduce: usize) {
    let mut values: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for map in 0..ctx.inputs().len() {
        let part = ctx.read(&format!("part-{map}-{reduce}")).unwrap_or_default();
        for (key, value) in part.lines().filter_map(|line| line.split_once(' ')) {
            values.entry(key.to_owned()).or_default().push(value.to_owned());
        }
    }
    let mut output = String::new();
    for (key, values) in values {
        output += &format!("{key} {}\n", ctx.reduce(&key, &values));
    }
    publish(ctx, &output_name(reduce), &output);
}

impl Participant for Worker {
    type Message = JobMessage;
    type Timer = JobTimer;

    fn boot(ctx: &mut JobContext<'_, Self>) -> Worker {
        let worker = Worker { finished: None };
        worker.ask(ctx);
        worker
    }

    fn on_message(&mut self, ctx: &mut JobContext<'_, Self>, _: NodeId, message: JobMessage) {
        let JobMessage::Assign(task) = message else { return };
        match task {
            Task::Map(map) => run_map(ctx, map),
            Task::Reduce(reduce) => run_reduce(ctx, reduce),
        }
        self.finished = Some(task);
        self.ask(ctx);
    }

    fn on_timer(&mut self, ctx: &mut JobContext<'_, Self>, _: JobTimer) {
        self.ask(ctx);
    }
}
