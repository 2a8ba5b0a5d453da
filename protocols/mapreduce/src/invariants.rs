//! Invariants on the output of jobs.
//!
//! They check files and delivered events, not the coordinator's record of progress. Any schedule is
//! correct that leads to this output, however often it runs a task. Measures such as `map_runs`
//! show wasted work.

use std::cell::RefCell;
use std::rc::Rc;

use seedbed_common::Content;
use seedbed_services::files::{FileSystem, INPUT, OUTPUT};
use seedbed_services::jobs::{AttemptId, JobEvent, JobRet, JobSpec, Task};
use seedbed_sim::{
    Answer, Invariant, InvariantError, Milestone, NodeId, Observation, OpId, Premise, VecMap,
    VecSet, View, Watch, ensure, invariant,
};

use crate::compute::Computation;
use crate::coordinator::JobState;
use crate::jobs::JobSet;
use crate::message::{Counters, FILES};
use crate::node::MapReduce;
use crate::paths::final_name;
use crate::streaming::{STREAMING, StreamingJob};

type JobInvariant<F, J> = Box<dyn Invariant<MapReduce<F, J>>>;

/// A sequential run costs as much as the job itself, so the invariants share it.
type SharedRuns = Rc<RefCell<SequentialRuns>>;

pub(crate) const OUTPUT_COMPARED: &str = "output-compared";

pub(crate) fn all<F: FileSystem, J: JobSet>() -> Vec<JobInvariant<F, J>> {
    let reference = SharedRuns::default();
    vec![
        commit_once().given(Premise::Message("completion")),
        outputs_whole(reference.clone()).given(Premise::Result(OUTPUT_COMPARED)),
        outputs_complete(reference.clone()).given(Premise::Milestone(OUTPUT_COMPARED)),
        counters_exact(reference).given(Premise::Milestone(OUTPUT_COMPARED)),
    ]
}

/// The premise of `outputs-whole`. That invariant compares a job's output in the first step in
/// which this condition holds for the job. A job without input files has no map task, so its empty
/// output proves nothing.
pub(crate) fn output_compared<F: FileSystem, J: JobSet>() -> Milestone<MapReduce<F, J>> {
    let about = "the output of a finished job with input files was compared with a sequential run";
    Milestone::anywhere(OUTPUT_COMPARED, about, |world, _, node: &MapReduce<F, J>| {
        let Some(coordinator) = node.coordinator() else { return false };
        let has_input = |spec| input_files(world, spec).is_some_and(|files| !files.is_empty());
        coordinator.jobs.iter().any(|job| job.is_finished() && has_input(&job.spec))
            && files_under(world, OUTPUT).is_some()
    })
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
            let error = InvariantError::new(message).hosts(&[host, first.host]);
            error
                .item(task)
                .field(format!("jobs.{}.reduces.tasks.{}.is_completed", task.job, task.number))
        })
    })
}

/// Section 3.3: with deterministic functions, the output equals that of a sequential run without
/// faults. A file under its final name must be right even before the job has finished.
fn outputs_whole<F: FileSystem, J: JobSet>(reference: SharedRuns) -> JobInvariant<F, J> {
    let about = "every output file matches a sequential run of the job";
    // Jobs finish in order. This many have been compared since they finished.
    let mut compared_count = 0;
    let watch = Watch::REPLIED | Watch::CRASHED | Watch::HANDLED;
    invariant::<MapReduce<F, J>>("outputs-whole", about, watch, move |seen, world| {
        // The files may be unreadable at the reply, for example until GFS has replaced a corrupt
        // chunk. Each step of the coordinator therefore tries again.
        let jobs = match *seen {
            Observation::Handled { node, .. } => node.coordinator().map(|own| &own.jobs[..]),
            _ => None,
        };
        let jobs = jobs.unwrap_or_default();
        let has_uncompared_job = jobs.get(compared_count).is_some_and(JobState::is_finished);
        if !has_uncompared_job && !exposes_output(seen) {
            return Ok(());
        }
        let mut reference = reference.borrow_mut();
        let Some(actual) = reference.read_outputs(world) else { return Ok(()) };
        let is_compared =
            |job: &JobState| job.is_finished() && reference.runs.contains_key(&job.id);
        while jobs.get(compared_count).is_some_and(is_compared) {
            compared_count += 1;
        }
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
        if finished_jobs.is_empty() || !exposes_output(seen) {
            return Ok(());
        }
        let mut reference = reference.borrow_mut();
        let Some(actual) = reference.read_outputs(world) else { return Ok(()) };
        let runs = finished_jobs.iter().filter_map(|job| reference.runs.get(job));
        for expected in runs.flat_map(|run| &run.files) {
            ensure(actual.contains_key(&expected.name), || {
                let message = format!("the job has finished, but `{}` is missing", expected.name);
                expected.error(message).field("reduces.completed_count")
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
            let [actual, counters] = [actual, counters].map(|all| {
                seedbed_common::words::bracketed(
                    all.iter().map(|(name, count)| format!("{name} {count}")),
                )
            });
            let message = format!("the job's counters are {actual}, but should be {counters}");
            InvariantError::new(message).item(op).field("jobs.*.stage")
        })
    })
}

/// A reply lets a client use the output, and a crash can leave partial files.
fn exposes_output<F: FileSystem, J: JobSet>(seen: &Observation<'_, MapReduce<F, J>>) -> bool {
    matches!(
        seen,
        Observation::Replied { answer: Answer::Done(_), .. } | Observation::Crashed { .. }
    )
}

/// The output that each job must produce.
#[derive(Default)]
struct SequentialRuns {
    runs: VecMap<OpId, ExpectedRun>,
}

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
        InvariantError::new(message)
            .item(format!("reduce {}", self.reduce))
            .item(&self.name)
            .field(format!("files.{}", self.name))
            .field(format!("reduces.tasks.{}.is_completed", self.reduce))
    }
}

impl SequentialRuns {
    /// Returns the actual output files, and computes the expected files of new jobs. Returns `None`
    /// while the file system's content cannot be determined.
    fn read_outputs<F: FileSystem, J: JobSet>(
        &mut self,
        world: &View<'_, MapReduce<F, J>>,
    ) -> Option<VecMap<String, Content>> {
        let outputs = files_under(world, OUTPUT)?;
        self.add_new_jobs(world);
        Some(outputs.into_iter().collect())
    }

    /// While the coordinator is down, only the jobs seen earlier are checked. A job counts once it
    /// has started. Before that, a power failure may erase it and leave its folder to another job.
    fn add_new_jobs<F: FileSystem, J: JobSet>(&mut self, world: &View<'_, MapReduce<F, J>>) {
        for (_, node) in world.nodes() {
            let Some(coordinator) = node.coordinator() else { continue };
            for job in coordinator.jobs.iter().filter(|job| job.has_started()) {
                if !self.runs.contains_key(&job.id)
                    && let Some(inputs) = input_files(world, &job.spec)
                    && let Some(run) = expected_run(node, &job.spec, &inputs)
                {
                    self.runs.insert(job.id, run);
                }
            }
        }
    }
}

fn input_files<F: FileSystem, J: JobSet>(
    world: &View<'_, MapReduce<F, J>>,
    spec: &JobSpec,
) -> Option<Vec<(String, Content)>> {
    files_under(world, &[INPUT, &spec.input].concat())
}

fn files_under<F: FileSystem, J: JobSet>(
    world: &View<'_, MapReduce<F, J>>,
    prefix: &str,
) -> Option<Vec<(String, Content)>> {
    world.project(FILES, MapReduce::files, |files| F::collect_files(files, prefix))
}

/// Returns `None` if a command fails. A worker then makes the same call, which ends the run.
fn expected_run<F: FileSystem, J: JobSet>(
    coordinator: &MapReduce<F, J>,
    spec: &JobSpec,
    inputs: &[(String, Content)],
) -> Option<ExpectedRun> {
    let (contents, counters) = if spec.run == STREAMING {
        let job = StreamingJob::new(spec, &coordinator.params);
        (job.run_sequentially(inputs).ok()?, Counters::new())
    } else {
        // The workers use `JobSet::find`. A search of its own shows a mistake there.
        let job = J::jobs().into_iter().find(|own| own.name() == spec.run)?;
        Computation::new(&*job, spec).run_sequentially(inputs)
    };
    let file = |(reduce, content)| ExpectedFile { reduce, name: final_name(spec, reduce), content };
    Some(ExpectedRun { files: (0..).zip(contents).map(file).collect(), counters })
}
