//! The `jobs` service: clients hand in work on a whole set of files, and are told when it is done.
//!
//! A job reads files that are there and leaves others ([`super::files::INPUT`] and
//! [`super::files::OUTPUT`]). It runs once, however often its client asks, and is over when all of
//! its output is there. In the end every client waits until no job is left.

use std::fmt;
use std::marker::PhantomData;
use std::time::Duration;

use seedbed_checkers::{Explanation, Outcome, Verdict};
use seedbed_sim::{
    ClientConfig, ClientView, HistoryEvent, Next, NodeId, Retry, Rng, Service, Target, VecMap,
    Workload,
};
use seedbed_terms::ranges::invalid;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::history::checkable;
use crate::options::options;
use crate::service::{
    CheckKind, HistoryRecord, OptionsError, Reading, Tested, WorkloadKind, WorkloadPlan,
    parse_options,
};
use crate::units::Size;

/// The programs that jobs can run, by name, with a line about each.
pub trait Programs: 'static {
    /// Each of them.
    fn known() -> Vec<(&'static str, &'static str)>;
}

/// The service, for some programs.
#[derive(Debug)]
pub struct Jobs<P>(PhantomData<P>);

/// What clients may ask.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum JobOp {
    /// Run this, and say when it is over.
    Run(Box<JobSpec>),
    /// Say when every job is over that was handed in.
    Wait,
}

options! {
    /// A job.
    pub struct JobSpec {
        /// The program.
        pub run: String = String::new(),
        /// The input files whose names begin like this; all of them if absent.
        pub input: String = String::new(),
        /// A word for the program: what `grep` looks for.
        pub argument: String = String::new(),
        /// Into how many parts the output is divided.
        #[range("1..65535", usual = "1..5000")]
        pub reduces: u32 = 10,
        /// Files that are longer are cut into pieces of this size; none are if absent.
        #[range("1B..1024GiB", usual = "256B..1GiB")]
        pub split: Option<Size> = None,
        /// The folder of the output under `out/`; named after the program if absent.
        pub output: String = String::new(),
        /// Whether a line is passed over that has crashed two workers.
        pub skip_bad_lines: bool = false,
    }
}

/// What a completed operation returns.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum JobRet {
    /// The job is over; these are its counters.
    Over(VecMap<String, u64>),
    /// No job is left.
    Idle,
}

/// What a protocol does for a job: delivered by the host that does it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum JobEvent {
    /// A task begins here. Each time that one runs has a number of its own.
    Begins(Task, u64),
    /// A task has ended here, and its result is kept.
    Ends(Task, u64),
    /// The result of this run of a reduce task is part of the output from now on.
    Committed(Task, u64),
}

/// A part of a job.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Task {
    /// The job's number.
    pub job: u32,
    /// Whether it maps or reduces.
    pub kind: TaskKind,
    /// Its number among those of its kind, from 0.
    pub number: u32,
}

/// What a task does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TaskKind {
    /// Reads input.
    Map,
    /// Makes a part of the output.
    Reduce,
}

impl fmt::Display for Task {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = match self.kind {
            TaskKind::Map => "map",
            TaskKind::Reduce => "reduce",
        };
        write!(f, "{kind} {} of job {}", self.number, self.job)
    }
}

impl fmt::Debug for Task {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl JobSpec {
    /// Where the output goes: names that begin like this.
    pub fn folder(&self) -> String {
        let name = if self.output.is_empty() { &self.run } else { &self.output };
        format!("{}{name}/", super::files::OUTPUT)
    }

    fn check<P: Programs>(self) -> Result<JobSpec, OptionsError> {
        let known = P::known();
        if !known.iter().any(|(name, _)| *name == self.run) {
            let names: Vec<&str> = known.iter().map(|(name, _)| *name).collect();
            let message =
                format!("unknown program `{}`: use one of {}", self.run, names.join(", "));
            return Err(OptionsError::new("run", message));
        }
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
        if !self.output.chars().all(is_plain) || self.output.starts_with('.') {
            return Err(OptionsError::new("output", "expected a plain name, such as `counts`"));
        }
        Ok(self)
    }
}

impl fmt::Display for JobOp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            JobOp::Run(spec) => write!(f, "run {}", spec.run),
            JobOp::Wait => f.write_str("wait"),
        }
    }
}

impl fmt::Display for JobRet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            JobRet::Over(counters) => write!(f, "over: {counters:?}"),
            JobRet::Idle => f.write_str("no job is left"),
        }
    }
}

impl<P: Programs> Service for Jobs<P> {
    const NAME: &'static str = "jobs";
    type Op = JobOp;
    type Ret = JobRet;
    type Item = JobEvent;
    /// A job is known by the operation that has handed it in.
    const RETRY: Retry = Retry::SameOperation;
}

impl<P: Programs> Tested for Jobs<P> {
    const ABOUT: &'static str = "programs that run over whole sets of files";

    fn workloads() -> Vec<WorkloadKind<Self>> {
        vec![WorkloadKind {
            name: "job",
            about: "a client hands in a job, and waits until it is over",
            options: JobSpec::schema,
            build: |options| plan::<P>(parse_options(options)?),
        }]
    }

    fn finals(_: &[NodeId]) -> Vec<(JobOp, Target)> {
        vec![(JobOp::Wait, Target::Leader)]
    }

    fn checks() -> Vec<CheckKind<Self>> {
        vec![CheckKind {
            name: "jobs-over",
            about: "every client has been told that its job is over",
            judge: jobs_over::<P>,
        }]
    }

    fn readings() -> Vec<Reading<Self>> {
        vec![Reading {
            name: "job_time_ns",
            about: "how long clients have waited for the slowest job",
            of: Box::new(|records: &[HistoryRecord<Self>]| slowest::<P>(records)),
        }]
    }

    fn parse_op(value: &Value) -> Result<JobOp, OptionsError> {
        if value == "wait" {
            return Ok(JobOp::Wait);
        }
        let spec: JobSpec = parse_options(value)?;
        if let Some((path, message)) = invalid(value, &JobSpec::schema()).pop() {
            return Err(OptionsError::new(path.to_string(), message));
        }
        Ok(JobOp::Run(Box::new(spec.check::<P>()?)))
    }
}

/// A client gives a job up after an hour.
const PATIENCE: Duration = Duration::from_secs(3_600);

fn plan<P: Programs>(spec: JobSpec) -> Result<WorkloadPlan<Jobs<P>>, OptionsError> {
    let spec = spec.check::<P>()?;
    let config = ClientConfig {
        timeout: PATIENCE,
        attempt_timeout: Duration::from_secs(5),
        ..ClientConfig::default()
    };
    Ok(WorkloadPlan::new(1, config, move |_| Box::new(Submitter(Some(Box::new(spec.clone()))))))
}

/// Hands in one job.
struct Submitter(Option<Box<JobSpec>>);

impl<P: Programs> Workload<Jobs<P>> for Submitter {
    fn next(
        &mut self,
        _: &ClientView<'_>,
        _: Option<(&JobOp, &seedbed_sim::Outcome<JobRet>)>,
        _: &mut Rng,
    ) -> Next<JobOp> {
        match self.0.take() {
            Some(spec) => Next::Invoke(JobOp::Run(spec), Target::Leader),
            None => Next::Done,
        }
    }
}

fn jobs_over<P: Programs>(records: &[HistoryRecord<Jobs<P>>]) -> Verdict {
    let history = checkable::<Jobs<P>>(records);
    let mut any = false;
    for (id, operation) in history.iter() {
        if let JobOp::Run(spec) = &operation.op {
            any = true;
            if !matches!(operation.outcome, Outcome::Ok(_)) {
                let summary = format!("nobody has heard that `{}` is over", spec.run);
                return Verdict::Fail(Explanation::new("jobs-over", summary, &history, [id]));
            }
        }
    }
    if any { Verdict::Pass } else { Verdict::Unknown("jobs-over: there was no job".to_owned()) }
}

fn slowest<P: Programs>(records: &[HistoryRecord<Jobs<P>>]) -> Option<f64> {
    let mut since = VecMap::new();
    let mut slowest = None;
    for record in records {
        match &record.event {
            HistoryEvent::Invoke { op: JobOp::Run(_), .. } => {
                since.insert(record.op, record.time);
            }
            HistoryEvent::Ok(_) => {
                if let Some(since) = since.get(&record.op) {
                    slowest = slowest.max(Some((record.time - *since).as_nanos() as u64));
                }
            }
            HistoryEvent::Invoke { .. } | HistoryEvent::Fail | HistoryEvent::Info => {}
        }
    }
    slowest.map(|time| time as f64)
}
