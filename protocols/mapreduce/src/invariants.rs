//! Invariants on the output of jobs.
//!
//! They check files and delivered events, not the coordinator's record of progress. Any schedule is
//! correct that leads to this output, however often it runs a task. Measures such as `map_runs`
//! show wasted work.

use std::any::TypeId;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use seedbed_common::Content;
use seedbed_services::files::{FileSystem, INPUT, OUTPUT};
use seedbed_services::jobs::{AttemptId, JobEvent, JobFailure, JobRet, JobSpec, Task};
use seedbed_sim::{
    Answer, Invariant, InvariantError, Milestone, NodeId, Observation, OpId, Premise, VecMap, View,
    Watch, ensure, invariant,
};

use crate::compute::Computation;
use crate::jobs::JobSet;
use crate::memo::{Memo, MemoKey};
use crate::message::{Counters, FILES};
use crate::node::MapReduce;
use crate::paths::final_name;
use crate::streaming::{STREAMING, StreamingJob};

type JobInvariant<F, J> = Box<dyn Invariant<MapReduce<F, J>>>;

/// A sequential run costs as much as the job itself, so the invariants share it.
type SharedRuns = Rc<RefCell<SequentialRuns>>;

pub(crate) const OUTPUT_COMPARED: &str = "output-compared";

pub(crate) fn all<F: FileSystem, J: JobSet>(may_jobs_fail: bool) -> Vec<JobInvariant<F, J>> {
    let reference = SharedRuns::default();
    // A failed job is a result too, although it has no output to compare.
    let has_output = if may_jobs_fail { Premise::Milestone } else { Premise::Result };
    vec![
        commit_once().given(Premise::Message("completion")),
        outputs_whole(reference.clone()).given(has_output(OUTPUT_COMPARED)),
        outputs_complete(reference.clone()).given(Premise::Milestone(OUTPUT_COMPARED)),
        counters_exact(reference).given(Premise::Milestone(OUTPUT_COMPARED)),
        failures_justified(),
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
    let mut commits: BTreeMap<Task, Commit> = BTreeMap::new();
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
    // Jobs end in order. This many have been compared since they ended.
    let mut compared_count = 0;
    let watch = Watch::REPLIED | Watch::CRASHED | Watch::HANDLED;
    invariant::<MapReduce<F, J>>("outputs-whole", about, watch, move |seen, world| {
        // The files may be unreadable at the reply, for example until GFS has replaced a corrupt
        // chunk. Each step of the coordinator therefore tries again.
        if let Observation::Handled { node, .. } = *seen
            && let Some(coordinator) = node.coordinator()
        {
            let uncompared = coordinator.jobs.iter().enumerate().skip(compared_count);
            for (number, job) in uncompared.take_while(|(_, job)| job.has_ended()) {
                let mut reference = reference.borrow_mut();
                let Some(outputs) = reference.read_outputs(world, Scope::Job(job.id)) else {
                    continue;
                };
                outputs.ensure_whole()?;
                if number == compared_count {
                    compared_count += 1;
                }
            }
        }
        let Some(scope) = exposed_output(seen) else { return Ok(()) };
        let mut reference = reference.borrow_mut();
        reference.read_outputs(world, scope).map_or(Ok(()), |outputs| outputs.ensure_whole())
    })
}

/// Section 3.1: after a job has finished, its output is available in R files.
fn outputs_complete<F: FileSystem, J: JobSet>(reference: SharedRuns) -> JobInvariant<F, J> {
    let mut finished_jobs: BTreeSet<OpId> = BTreeSet::new();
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
            // This reply reports every job that has started as finished, unless it has failed.
            Observation::Replied { host, answer: Answer::Done(JobRet::Idle), .. } => {
                let coordinator = world.node(host).and_then(MapReduce::coordinator);
                if let (Some(coordinator), Some(last)) = (coordinator, last_started) {
                    let started = coordinator.jobs.iter().take(last as usize + 1);
                    for job in started.filter(|job| !job.has_failed()) {
                        finished_jobs.insert(job.id);
                    }
                }
            }
            _ => {}
        }
        let Some(scope) = exposed_output(seen).filter(|_| !finished_jobs.is_empty()) else {
            return Ok(());
        };
        let mut reference = reference.borrow_mut();
        let Some(Outputs { actual, runs }) = reference.read_outputs(world, scope) else {
            return Ok(());
        };
        let finished = runs.iter().filter(|(job, _)| finished_jobs.contains(job));
        for expected in finished.flat_map(|(_, run)| &run.files) {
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
        reference.add_new_jobs(world, Scope::Job(op));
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

/// A job may fail only if `max_attempts` allows it, and its workers have seen that many attempts of
/// one task fail. A job that is reported as failed is never reported as finished, or the reverse.
fn failures_justified<F: FileSystem, J: JobSet>() -> JobInvariant<F, J> {
    let mut failed_attempts: BTreeMap<Task, u32> = BTreeMap::new();
    let mut has_failed: BTreeMap<OpId, bool> = BTreeMap::new();
    // A restart may change the options, and the coordinator then repeats its earlier decision.
    let mut lowest_limit: Option<u32> = None;
    let about = "a job fails only after `max_attempts` failed attempts of one task";
    let watch = Watch::BOOTED | Watch::DELIVERED | Watch::REPLIED;
    invariant::<MapReduce<F, J>>("failures-justified", about, watch, move |seen, _| {
        let (op, failure) = match *seen {
            Observation::Booted { node, .. } if node.coordinator().is_some() => {
                lowest_limit = lowest_limit.into_iter().chain(node.params.max_attempts).min();
                return Ok(());
            }
            Observation::Delivered { item: JobEvent::Fails(task, _), .. } => {
                *failed_attempts.entry(*task).or_default() += 1;
                return Ok(());
            }
            Observation::Replied { op, answer: Answer::Done(JobRet::Over(_)), .. } => (op, None),
            Observation::Replied { op, answer: Answer::Done(JobRet::Failed(failure)), .. } => {
                (op, Some(*failure))
            }
            _ => return Ok(()),
        };
        let error = |message: String| InvariantError::new(message).item(op).field("jobs.*.stage");
        ensure(*has_failed.entry(op).or_insert(failure.is_some()) == failure.is_some(), || {
            error("the job was reported both as finished and as failed".to_owned())
        })?;
        let Some(JobFailure { task, .. }) = failure else { return Ok(()) };
        let Some(limit) = lowest_limit else {
            let message = "the job has failed, although `max_attempts` is not set";
            return Err(error(message.to_owned()).into());
        };
        let count = failed_attempts.get(&task).copied().unwrap_or_default();
        ensure(count >= limit, || {
            let seen = JobFailure { task, attempts: count };
            error(format!("the job was given up after {seen}, but `max_attempts` is {limit}"))
        })
    })
}

/// The jobs whose output an invariant reads. Reading all of it after each job would make a series
/// of jobs quadratic.
#[derive(Clone, Copy)]
enum Scope {
    Job(OpId),
    AllJobs,
}

/// A reply lets a client use the output, and a crash can leave partial files. Every client ends
/// with a `Wait`, so the output of all jobs is checked again at the end.
fn exposed_output<F: FileSystem, J: JobSet>(
    seen: &Observation<'_, MapReduce<F, J>>,
) -> Option<Scope> {
    match *seen {
        Observation::Replied { answer: Answer::Done(JobRet::Idle), .. }
        | Observation::Crashed { .. } => Some(Scope::AllJobs),
        Observation::Replied { op, answer: Answer::Done(_), .. } => Some(Scope::Job(op)),
        _ => None,
    }
}

/// The output that each job must produce.
#[derive(Default)]
struct SequentialRuns {
    runs: BTreeMap<OpId, ExpectedRun>,
}

/// The actual output files of some jobs, and what those jobs must produce.
struct Outputs<'r> {
    actual: VecMap<String, Content>,
    runs: Vec<(OpId, &'r ExpectedRun)>,
}

impl Outputs<'_> {
    fn ensure_whole(&self) -> Result<(), Box<InvariantError>> {
        for expected in self.runs.iter().flat_map(|(_, run)| &run.files) {
            let Some(content) = self.actual.get(&expected.name) else { continue };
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
    }
}

struct ExpectedRun {
    folder: String,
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
        scope: Scope,
    ) -> Option<Outputs<'_>> {
        self.add_new_jobs(world, scope);
        let (folder, runs) = match scope {
            Scope::Job(job) => {
                let run = self.runs.get(&job)?;
                (&run.folder[..], vec![(job, run)])
            }
            Scope::AllJobs => (OUTPUT, self.runs.iter().map(|(job, run)| (*job, run)).collect()),
        };
        Some(Outputs { actual: files_under(world, folder)?.into_iter().collect(), runs })
    }

    /// While the coordinator is down, only the jobs seen earlier are checked. A job counts once it
    /// has started. Before that, a power failure may erase it and leave its folder to another job.
    fn add_new_jobs<F: FileSystem, J: JobSet>(
        &mut self,
        world: &View<'_, MapReduce<F, J>>,
        scope: Scope,
    ) {
        for (_, node) in world.nodes() {
            let Some(coordinator) = node.coordinator() else { continue };
            let jobs = match scope {
                Scope::Job(job) => coordinator.job_of(job).map_or(&[][..], std::slice::from_ref),
                Scope::AllJobs => &coordinator.jobs,
            };
            for job in jobs.iter().filter(|job| job.has_started()) {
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

/// No task writes to this memo, so the comparison stays independent.
static SEQUENTIAL_RESULTS: Memo<Vec<Content>> = Memo::new();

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
        let key = MemoKey::new(TypeId::of::<J>(), spec, &inputs);
        let compute = || Ok(Computation::new(&*job, spec).run_sequentially(inputs));
        let (contents, effects) = SEQUENTIAL_RESULTS.recall(key, compute).ok()?;
        (contents, effects.counters)
    };
    let file = |(reduce, content)| ExpectedFile { reduce, name: final_name(spec, reduce), content };
    Some(ExpectedRun {
        folder: spec.folder(),
        files: (0..).zip(contents).map(file).collect(),
        counters,
    })
}
