//! Invariants on the output of jobs.
//!
//! They check files and delivered events, not the coordinator's record of progress.

use seedbed_sim::{
    Answer, Invariant, InvariantError, NodeId, Observation, OpId, VecMap, View, Watch, ensure,
    invariant,
};

use super::compute::{self, Computation};
use super::final_name;
use super::jobs::JobSet;
use super::message::{AttemptId, FILES};
use super::node::MapReduce;
use seedbed_common::Content;
use seedbed_common::services::files::{FileSystem, INPUT, OUTPUT};
use seedbed_common::services::jobs::{JobEvent, JobRet, JobSpec, Task};

type Boxed<F, J> = Box<dyn Invariant<MapReduce<F, J>>>;

pub(super) fn all<F: FileSystem, J: JobSet>() -> Vec<Boxed<F, J>> {
    vec![commit_once(), outputs(OutputCheck::Each), outputs(OutputCheck::All)]
}

/// Checks that at most one attempt of each reduce task commits.
fn commit_once<F: FileSystem, J: JobSet>() -> Boxed<F, J> {
    let mut committed: VecMap<Task, (AttemptId, NodeId)> = VecMap::new();
    let about = "at most one attempt of each reduce task commits";
    invariant::<MapReduce<F, J>>("commit-once", about, Watch::DELIVERED, move |seen, _| {
        let Observation::Delivered { host, item: &JobEvent::Committed(task, run) } = *seen else {
            return Ok(());
        };
        let (first, other) = *committed.entry(task).or_insert((run, host));
        ensure(first == run, || {
            let message = format!("{task} was committed twice: by {first:?} and by {run:?}");
            InvariantError::new(message).hosts(&[host, other]).item(task.to_string())
        })
    })
}

/// Which files [`outputs`] checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum OutputCheck {
    /// Every existing output file must be correct.
    Each,
    /// Every output file of a finished job must exist.
    All,
}

/// Checks that the output equals that of a sequential run (section 3.3, deterministic functions).
/// Runs when a job is acknowledged, and after each crash, which can leave partial files.
fn outputs<F: FileSystem, J: JobSet>(whole: OutputCheck) -> Boxed<F, J> {
    // The expected content of each output file, by job.
    let mut expected: VecMap<OpId, VecMap<String, Content>> = VecMap::new();
    // The jobs that have been reported as finished.
    let mut over: Vec<OpId> = Vec::new();
    let (name, about) = match whole {
        OutputCheck::Each => {
            ("outputs-whole", "every output file matches a sequential run of the job")
        }
        OutputCheck::All => (
            "outputs-complete",
            "once a job is reported as finished, all of its output files exist",
        ),
    };
    invariant::<MapReduce<F, J>>(
        name,
        about,
        Watch::REPLIED | Watch::CRASHED,
        move |seen, world| {
            match seen {
                Observation::Replied { op, answer: Answer::Done(JobRet::Over(_)), .. } => {
                    over.push(*op);
                }
                Observation::Replied { answer: Answer::Done(JobRet::Idle), .. }
                | Observation::Crashed { .. } => {}
                _ => return Ok(()),
            }
            let see = |prefix: &str| {
                world.project(FILES, MapReduce::files, |files| F::collect_files(files, prefix))
            };
            let Some(files) = see(OUTPUT) else { return Ok(()) };
            let files: VecMap<String, Content> = files.into_iter().collect();
            for (id, spec) in MapReduce::known_jobs(world) {
                if !expected.contains_key(&id) {
                    let Some(inputs) = see(&[INPUT, &spec.input].concat()) else { return Ok(()) };
                    expected.insert(id, expected_of::<J>(&spec, &inputs));
                }
            }
            for (id, expected) in &expected {
                for (part, (name, content)) in expected.iter().enumerate() {
                    match files.get(name) {
                        Some(found) if whole == OutputCheck::Each => {
                            ensure(found == content, || {
                                let (found, wanted) = (found.len(), content.len());
                                let message = format!(
                                    "`{name}` differs from a sequential run (size \
                                 {found} B, expected {wanted} B)"
                                );
                                InvariantError::new(message).item(format!("reduce {part}"))
                            })?
                        }
                        None if whole == OutputCheck::All => ensure(!over.contains(id), || {
                            let message = format!("the job has finished, but `{name}` is missing");
                            InvariantError::new(message).item(format!("reduce {part}"))
                        })?,
                        Some(_) | None => {}
                    }
                }
            }
            Ok(())
        },
    )
}

/// The expected output files of a job. Empty for blank input, where sizes depend on the splits.
fn expected_of<J: JobSet>(spec: &JobSpec, inputs: &[(String, Content)]) -> VecMap<String, Content> {
    let Some(job) = J::find(&spec.run) else { return VecMap::new() };
    if inputs.iter().any(|(_, content)| content.bytes().is_none()) {
        return VecMap::new();
    }
    let work = Computation { job: &*job, argument: &spec.argument, reduces: spec.reduces };
    let outputs = (0..).zip(compute::sequentially(work, inputs));
    outputs.map(|(part, output)| (final_name(spec, part), output)).collect()
}

impl<F: FileSystem, J: JobSet> MapReduce<F, J> {
    /// The jobs that the coordinator knows. Empty while the coordinator is down.
    fn known_jobs(world: &View<'_, Self>) -> Vec<(OpId, JobSpec)> {
        let coordinator = world.nodes().find_map(|(_, node)| node.coordinator());
        coordinator.map(|it| it.known_jobs()).unwrap_or_default()
    }
}
