//! Invariants on the output of jobs.
//!
//! They check files and delivered events, not the coordinator's record of progress. `scheduling`
//! and `orders` have the invariants on the work that leads to this output.

mod orders;
mod scheduling;

use std::cell::RefCell;
use std::rc::Rc;

use seedbed_common::Content;
use seedbed_services::files::{FileSystem, INPUT, OUTPUT};
use seedbed_services::jobs::{AttemptId, JobEvent, JobRet, JobSpec, Task};
use seedbed_sim::{
    Answer, Invariant, InvariantError, NodeId, Observation, OpId, VecMap, VecSet, View, Watch,
    ensure, invariant,
};

use crate::compute::Computation;
use crate::jobs::{Job, JobSet};
use crate::message::{Counters, FILES};
use crate::node::MapReduce;
use crate::paths::final_name;

type JobInvariant<F, J> = Box<dyn Invariant<MapReduce<F, J>>>;

/// A sequential run costs as much as the job itself, so the invariants share it.
type SharedRuns = Rc<RefCell<SequentialRuns>>;

pub(crate) fn all<F: FileSystem, J: JobSet>() -> Vec<JobInvariant<F, J>> {
    let reference = SharedRuns::default();
    vec![
        commit_once(),
        outputs_whole(reference.clone()),
        outputs_complete(reference.clone()),
        counters_exact(reference),
        scheduling::attempts_justified(),
        orders::orders_obeyed(),
    ]
}

/// The first commit of a reduce task.
#[derive(Clone, Copy)]
struct Commit {
    attempt: AttemptId,
    host: NodeId,
}

/// A restarted coordinator may commit the same attempt again, but never another one.
fn commit_once<F: FileSystem, J: JobSet>() -> JobInvariant<F, J> {
    let mut commits: VecMap<Task, Commit> = VecMap::new();
    let about = "at most one attempt of each reduce task commits";
    invariant::<MapReduce<F, J>>("commit-once", about, Watch::DELIVERED, move |seen, _| {
        let Observation::Delivered { host, item: &JobEvent::Committed(task, attempt) } = *seen
        else {
            return Ok(());
        };
        let first = *commits.entry(task).or_insert(Commit { attempt, host });
        ensure(first.attempt == attempt, || {
            let message =
                format!("{task} was committed twice: by {} and by {attempt}", first.attempt);
            InvariantError::new(message).hosts(&[host, first.host]).item(task.to_string())
        })
    })
}

/// Section 3.3: with deterministic functions, the output equals that of a sequential run without
/// faults. A file under its final name must be right even before the job has finished.
fn outputs_whole<F: FileSystem, J: JobSet>(reference: SharedRuns) -> JobInvariant<F, J> {
    let about = "every output file matches a sequential run of the job";
    let watch = Watch::REPLIED | Watch::CRASHED;
    invariant::<MapReduce<F, J>>("outputs-whole", about, watch, move |seen, world| {
        let mut reference = reference.borrow_mut();
        let Some(actual) = reference.outputs_to_check(seen, world) else { return Ok(()) };
        for expected in reference.runs.values().flat_map(|run| &run.files) {
            let Some(content) = actual.get(&expected.name) else { continue };
            ensure(expected.matches(content), || {
                expected.error(format!(
                    "`{}` differs from a sequential run (size {} B, expected {} B)",
                    expected.name,
                    content.len(),
                    expected.content.len()
                ))
            })?;
        }
        Ok(())
    })
}

/// Section 3.1: after a job has finished, its output is available in R files.
fn outputs_complete<F: FileSystem, J: JobSet>(reference: SharedRuns) -> JobInvariant<F, J> {
    let mut finished_jobs: VecSet<OpId> = VecSet::new();
    let mut last_started: Option<u32> = None;
    let about = "once a job is reported as finished, all of its output files exist";
    let watch = Watch::REPLIED | Watch::CRASHED | Watch::DELIVERED;
    invariant::<MapReduce<F, J>>("outputs-complete", about, watch, move |seen, world| {
        match *seen {
            Observation::Delivered { item: JobEvent::Begins(task, _), .. } => {
                last_started = last_started.max(Some(task.job));
            }
            Observation::Replied { op, answer: Answer::Done(JobRet::Over(_)), .. } => {
                finished_jobs.insert(op);
            }
            // This reply reports every job that has started as finished.
            Observation::Replied { host, answer: Answer::Done(JobRet::Idle), .. } => {
                let coordinator = world.node(host).and_then(MapReduce::coordinator);
                if let (Some(coordinator), Some(last)) = (coordinator, last_started) {
                    for job in coordinator.jobs.iter().take(last as usize + 1) {
                        finished_jobs.insert(job.id);
                    }
                }
            }
            _ => {}
        }
        let mut reference = reference.borrow_mut();
        let Some(actual) = reference.outputs_to_check(seen, world) else { return Ok(()) };
        let runs = finished_jobs.iter().filter_map(|job| reference.runs.get(job));
        for expected in runs.flat_map(|run| &run.files) {
            ensure(actual.contains_key(&expected.name), || {
                expected.error(format!("the job has finished, but `{}` is missing", expected.name))
            })?;
        }
        Ok(())
    })
}

/// Section 4.9: the counters include each task exactly once, however often it has run.
fn counters_exact<F: FileSystem, J: JobSet>(reference: SharedRuns) -> JobInvariant<F, J> {
    let about = "the counters of a finished job match a sequential run";
    invariant::<MapReduce<F, J>>("counters-exact", about, Watch::REPLIED, move |seen, world| {
        let Observation::Replied { op, answer: Answer::Done(JobRet::Over(actual)), .. } = *seen
        else {
            return Ok(());
        };
        let mut reference = reference.borrow_mut();
        reference.add_new_jobs(world);
        let Some(ExpectedRun { counters, .. }) = reference.runs.get(&op) else { return Ok(()) };
        ensure(actual == counters, || {
            let message = format!("the job's counters are {actual:?}, but should be {counters:?}");
            InvariantError::new(message).item(op)
        })
    })
}

/// The output that each job must produce.
#[derive(Default)]
struct SequentialRuns {
    runs: VecMap<OpId, ExpectedRun>,
}

#[derive(Default)]
struct ExpectedRun {
    files: Vec<ExpectedFile>,
    counters: Counters,
}

struct ExpectedFile {
    reduce: u32,
    name: String,
    content: Content,
}

impl ExpectedFile {
    /// An empty file is the same whether it is blank or not.
    fn matches(&self, content: &Content) -> bool {
        *content == self.content || (content.is_empty() && self.content.is_empty())
    }

    fn error(&self, message: String) -> InvariantError {
        InvariantError::new(message).item(format!("reduce {}", self.reduce))
    }
}

impl SequentialRuns {
    /// Returns the actual output files if a check is due, and computes the expected files of new
    /// jobs. Returns `None` while the file system's content cannot be determined.
    fn outputs_to_check<F: FileSystem, J: JobSet>(
        &mut self,
        seen: &Observation<'_, MapReduce<F, J>>,
        world: &View<'_, MapReduce<F, J>>,
    ) -> Option<VecMap<String, Content>> {
        // A reply lets a client use the output, and a crash can leave partial files.
        let is_due = matches!(
            seen,
            Observation::Replied { answer: Answer::Done(_), .. } | Observation::Crashed { .. }
        );
        if !is_due {
            return None;
        }
        let outputs = files_under(world, OUTPUT)?;
        self.add_new_jobs(world);
        Some(outputs.into_iter().collect())
    }

    /// While the coordinator is down, only the jobs seen earlier are checked.
    fn add_new_jobs<F: FileSystem, J: JobSet>(&mut self, world: &View<'_, MapReduce<F, J>>) {
        let coordinators = world.nodes().filter_map(|(_, node)| node.coordinator());
        for job in coordinators.flat_map(|coordinator| &coordinator.jobs) {
            if !self.runs.contains_key(&job.id)
                // The workers use `JobSet::find`. A search of its own shows a mistake there.
                && let Some(program) = J::jobs().into_iter().find(|own| own.name() == job.spec.run)
                && let Some(inputs) = files_under(world, &[INPUT, &job.spec.input].concat())
            {
                self.runs.insert(job.id, expected_run(&*program, &job.spec, &inputs));
            }
        }
    }
}

fn files_under<F: FileSystem, J: JobSet>(
    world: &View<'_, MapReduce<F, J>>,
    prefix: &str,
) -> Option<Vec<(String, Content)>> {
    world.project(FILES, MapReduce::files, |files| F::collect_files(files, prefix))
}

fn expected_run(job: &dyn Job, spec: &JobSpec, inputs: &[(String, Content)]) -> ExpectedRun {
    let blank_count = inputs.iter().filter(|(_, content)| content.bytes().is_none()).count();
    let (contents, counters) = if blank_count == 0 {
        Computation::new(job, spec).run_sequentially(inputs)
    } else if blank_count == inputs.len() && spec.split.is_none() {
        (blank_outputs(job, spec, inputs), Counters::new())
    } else {
        // The sizes of the outputs depend on how far each map task reads beyond its split.
        return ExpectedRun::default();
    };
    let file = |(reduce, content)| ExpectedFile { reduce, name: final_name(spec, reduce), content };
    ExpectedRun { files: (0..).zip(contents).map(file).collect(), counters }
}

/// Each map task deals its blank bytes to the reduce tasks in turn.
fn blank_outputs(job: &dyn Job, spec: &JobSpec, inputs: &[(String, Content)]) -> Vec<Content> {
    let yields = job.yields();
    let count = u64::from(spec.reduces);
    let output_of = |reduce: u64| {
        let mapped = inputs.iter().map(|(_, input)| input.len().saturating_mul(yields.map) / 1000);
        let fetched: u64 = mapped.map(|len| len.saturating_sub(reduce).div_ceil(count)).sum();
        Content::Blank(fetched.saturating_mul(yields.reduce) / 1000)
    };
    (0..count).map(output_of).collect()
}
