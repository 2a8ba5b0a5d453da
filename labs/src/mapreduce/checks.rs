//! The service, rules and measures of the MapReduce lab.

use std::collections::BTreeSet;
use std::fmt;

use seedbed_common::{Measure, RunTotals, TestableService};
use seedbed_sim::{Invariant, Never, Node, NodeId, Observation, Service, View, Watch};
use serde::Serialize;

use super::files::{FileChange, JobFiles, SharedFile, SharedFiles, Suspicion};
use super::output_name;
use crate::findings::{Rule, RuleResult, invariants_of};

/// The milestone of a finished job.
pub(super) const JOB_FINISHED: &str = "job-finished";

const COMPLETE_OUTPUT: Rule = Rule {
    name: "complete-output",
    about: "Section 3.1, step 7: the job ends only when all reduce tasks have written their \
            output.",
};
const ATOMIC_FILES: Rule = Rule {
    name: "atomic-files",
    about: "Section 3.3, Semantics in the Presence of Failures: the output of a task appears \
            atomically, so that no reader sees a partial file.",
};
const REDUCE_AFTER_MAPS: Rule = Rule {
    name: "reduce-after-maps",
    about: "Section 3.1, step 5: a reduce task needs the intermediate data of all map tasks.",
};
const CORRECT_OUTPUT: Rule = Rule {
    name: "correct-output",
    about: "Section 3.3: the output equals that of a sequential execution without faults.",
};
const RULES: [Rule; 4] = [COMPLETE_OUTPUT, ATOMIC_FILES, REDUCE_AFTER_MAPS, CORRECT_OUTPUT];

/// The items that a host delivers to the checks.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum JobEvent {
    MapStarted(String),
    MapEnded(String),
    ReduceStarted(String),
    ReduceEnded(String),
    WriteStarted(String),
    WriteEnded(String),
    Renamed { from: String, to: String },
    JobFinished,
}

impl JobEvent {
    pub(super) fn of_change(change: &FileChange) -> JobEvent {
        match change.clone() {
            FileChange::Write { name, file } if file.is_partial => JobEvent::WriteStarted(name),
            FileChange::Write { name, .. } => JobEvent::WriteEnded(name),
            FileChange::Rename { from, to } => JobEvent::Renamed { from, to },
        }
    }
}

/// The text follows "n2 reports" in an explanation.
impl fmt::Display for JobEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            JobEvent::MapStarted(input) => write!(f, "the map of {input} as started"),
            JobEvent::MapEnded(input) => write!(f, "the map of {input} as ended"),
            JobEvent::ReduceStarted(key) => write!(f, "the reduce of `{key}` as started"),
            JobEvent::ReduceEnded(key) => write!(f, "the reduce of `{key}` as ended"),
            JobEvent::WriteStarted(name) => write!(f, "{name} as half written"),
            JobEvent::WriteEnded(name) => write!(f, "{name} as written"),
            JobEvent::Renamed { from, to } => write!(f, "{from} as renamed to {to}"),
            JobEvent::JobFinished => f.write_str("the job as finished"),
        }
    }
}

/// The service of the MapReduce lab. It has no clients.
#[derive(Debug)]
pub enum BatchJob {}

impl Service for BatchJob {
    const NAME: &'static str = "mapreduce-lab";
    type Op = Never;
    type Ret = Never;
    type Item = JobEvent;

    fn describe_item(event: &JobEvent) -> String {
        event.to_string()
    }
}

impl TestableService for BatchJob {
    const ABOUT: &'static str = "the MapReduce lab: one job, which starts with the run";
}

/// The output must be correct from the end of the job on. `files_of` finds the shared files.
pub(super) fn invariants<N: Node<Service = BatchJob>>(
    files_of: fn(&N) -> &SharedFiles,
) -> Vec<Box<dyn Invariant<N>>> {
    let mut is_finished = false;
    invariants_of::<N>(&RULES, Watch::DELIVERED, move |seen, world| {
        let Observation::Delivered { host, item } = *seen else { return Ok(()) };
        let when = match item {
            JobEvent::JobFinished => "at the end of the job",
            _ if is_finished => "after the end of the job",
            _ => return Ok(()),
        };
        is_finished = true;
        let Some(node) = world.node(host) else { return Ok(()) };
        check_output(&files_of(node).borrow(), host, when)
    })
}

fn check_output(files: &JobFiles, host: NodeId, when: &str) -> RuleResult {
    for (reduce, correct) in files.correct_output.iter().enumerate() {
        let name = output_name(reduce);
        let checked = match files.current.0.get(&name) {
            None => COMPLETE_OUTPUT.broken_by(host, format!("{when}, {name} does not exist")),
            Some(file) => check_file(files, file, correct, host, &format!("{when}, {name}")),
        };
        checked.map_err(|broken| broken.concerning(&name))?;
    }
    Ok(())
}

/// `subject` begins a sentence about the file.
fn check_file(
    files: &JobFiles,
    file: &SharedFile,
    correct: &[String],
    host: NodeId,
    subject: &str,
) -> RuleResult {
    let mut lines = Vec::from_iter(file.content.lines());
    lines.sort_unstable();
    let missing = correct.iter().find(|line| !lines.contains(&line.as_str()));
    let wrong = lines.iter().find(|line| !correct.iter().any(|other| other == *line));
    let difference = match (wrong, missing) {
        _ if lines == correct => return Ok(()),
        _ if file.is_partial => {
            return ATOMIC_FILES.broken_by(host, format!("{subject} is only half written"));
        }
        (Some(wrong), Some(missing)) => format!("has the line `{wrong}`, and lacks `{missing}`"),
        (Some(wrong), None) => format!("has the extra line `{wrong}`"),
        (None, Some(missing)) => format!("lacks the line `{missing}`"),
        (None, None) => "has a line twice".to_owned(),
    };
    let (rule, cause) = match &file.suspicion {
        Some(Suspicion::ReadMissing(name)) if files.current.0.contains_key(name) => {
            (REDUCE_AFTER_MAPS, format!(". Its writer had looked for {name} before that existed"))
        }
        None | Some(Suspicion::ReadMissing(_)) => (CORRECT_OUTPUT, String::new()),
        Some(Suspicion::ReadPartial(name)) => {
            (ATOMIC_FILES, format!(". Its writer had read {name} while that was half written"))
        }
        Some(Suspicion::ReducedEarly(input)) => {
            (REDUCE_AFTER_MAPS, format!(". Its reduce began before the map of {input} had ended"))
        }
    };
    rule.broken_by(host, format!("{subject} {difference}{cause}"))
}

pub(super) fn measures<N: Node<Service = BatchJob>>() -> Vec<Box<dyn Measure<N>>> {
    let counter = |figure| Box::new(CallCounter { figure, running: BTreeSet::new(), value: 0 });
    vec![
        counter(CallFigure::MapCalls),
        counter(CallFigure::MapsAtOnce),
        counter(CallFigure::ReducesAtOnce),
    ]
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum CallFigure {
    MapCalls,
    MapsAtOnce,
    ReducesAtOnce,
}

struct CallCounter {
    figure: CallFigure,
    /// The workers that are inside a call of the counted function.
    running: BTreeSet<NodeId>,
    value: usize,
}

impl<N: Node<Service = BatchJob>> Measure<N> for CallCounter {
    fn name(&self) -> &'static str {
        match self.figure {
            CallFigure::MapCalls => "map_calls",
            CallFigure::MapsAtOnce => "maps_at_once",
            CallFigure::ReducesAtOnce => "reduces_at_once",
        }
    }

    fn about(&self) -> &'static str {
        match self.figure {
            CallFigure::MapCalls => "the number of calls of `map`",
            CallFigure::MapsAtOnce => "the most workers that were inside `map` at once",
            CallFigure::ReducesAtOnce => "the most workers that were inside `reduce` at once",
        }
    }

    fn watches(&self) -> Watch {
        Watch::DELIVERED
    }

    fn observe(&mut self, seen: &Observation<'_, N>, _: &View<'_, N>) {
        let Observation::Delivered { host, item } = *seen else { return };
        match (self.figure, item) {
            (CallFigure::MapCalls, JobEvent::MapStarted(_)) => self.value += 1,
            (CallFigure::MapsAtOnce, JobEvent::MapStarted(_))
            | (CallFigure::ReducesAtOnce, JobEvent::ReduceStarted(_)) => {
                self.running.insert(host);
                self.value = self.value.max(self.running.len());
            }
            _ => {
                self.running.remove(&host);
            }
        }
    }

    fn value(&self, _: &RunTotals<'_>, _: &View<'_, N>) -> Option<f64> {
        Some(self.value as f64)
    }
}
