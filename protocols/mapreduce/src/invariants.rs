//! Invariants on the output of jobs.
//!
//! They check files and delivered events, not the coordinator's record of progress.

use seedbed_common::Content;
use seedbed_services::files::{FileSystem, INPUT, OUTPUT};
use seedbed_services::jobs::{AttemptId, JobEvent, JobRet, JobSpec, Task};
use seedbed_sim::{
    Answer, Invariant, InvariantError, NodeId, Observation, OpId, VecMap, VecSet, View, Watch,
    ensure, invariant,
};

use crate::compute::Computation;
use crate::jobs::JobSet;
use crate::message::FILES;
use crate::node::MapReduce;
use crate::paths::final_name;

type JobInvariant<F, J> = Box<dyn Invariant<MapReduce<F, J>>>;

pub(crate) fn all<F: FileSystem, J: JobSet>() -> Vec<JobInvariant<F, J>> {
    vec![commit_once(), outputs_whole(), outputs_complete()]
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
fn outputs_whole<F: FileSystem, J: JobSet>() -> JobInvariant<F, J> {
    let mut reference = SequentialRuns::default();
    let about = "every output file matches a sequential run of the job";
    let watch = Watch::REPLIED | Watch::CRASHED;
    invariant::<MapReduce<F, J>>("outputs-whole", about, watch, move |seen, world| {
        let Some(actual) = reference.outputs_to_check(seen, world) else { return Ok(()) };
        for expected in reference.files_by_job.values().flatten() {
            let Some(content) = actual.get(&expected.name) else { continue };
            ensure(*content == expected.content, || {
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
fn outputs_complete<F: FileSystem, J: JobSet>() -> JobInvariant<F, J> {
    let mut reference = SequentialRuns::default();
    let mut finished_jobs: VecSet<OpId> = VecSet::new();
    let about = "once a job is reported as finished, all of its output files exist";
    let watch = Watch::REPLIED | Watch::CRASHED;
    invariant::<MapReduce<F, J>>("outputs-complete", about, watch, move |seen, world| {
        if let Observation::Replied { op, answer: Answer::Done(JobRet::Over(_)), .. } = seen {
            finished_jobs.insert(*op);
        }
        let Some(actual) = reference.outputs_to_check(seen, world) else { return Ok(()) };
        for expected in
            finished_jobs.iter().filter_map(|job| reference.files_by_job.get(job)).flatten()
        {
            ensure(actual.contains_key(&expected.name), || {
                expected.error(format!("the job has finished, but `{}` is missing", expected.name))
            })?;
        }
        Ok(())
    })
}

/// The output that each job must produce.
#[derive(Default)]
struct SequentialRuns {
    files_by_job: VecMap<OpId, Vec<ExpectedFile>>,
}

struct ExpectedFile {
    reduce: u32,
    name: String,
    content: Content,
}

impl ExpectedFile {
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
        let files_under = |prefix: &str| {
            world.project(FILES, MapReduce::files, |files| F::collect_files(files, prefix))
        };
        let outputs = files_under(OUTPUT)?;
        // While the coordinator is down, only the jobs seen earlier are checked.
        if let Some(coordinator) = world.nodes().find_map(|(_, node)| node.coordinator()) {
            for job in &coordinator.jobs {
                if !self.files_by_job.contains_key(&job.id) {
                    let inputs = files_under(&[INPUT, &job.spec.input].concat())?;
                    self.files_by_job.insert(job.id, expected_files::<J>(&job.spec, &inputs));
                }
            }
        }
        Some(outputs.into_iter().collect())
    }
}

/// Expects nothing for blank input, where the sizes of the outputs depend on the splits.
fn expected_files<J: JobSet>(spec: &JobSpec, inputs: &[(String, Content)]) -> Vec<ExpectedFile> {
    let Some(job) = J::find(&spec.run) else { return Vec::new() };
    if inputs.iter().any(|(_, content)| content.bytes().is_none()) {
        return Vec::new();
    }
    (0..)
        .zip(Computation::new(&*job, spec).run_sequentially(inputs))
        .map(|(reduce, content)| ExpectedFile { reduce, name: final_name(spec, reduce), content })
        .collect()
}
