//! The `jobs` service: clients submit batch jobs and wait for them to finish.
//!
//! A protocol offers [`Jobs<P>`], where `P` lists its [`Programs`]. A job reads files under
//! [`INPUT`](super::files::INPUT) and writes files under [`JobSpec::folder`].
//!
//! # Operations
//!
//! | [`JobOp`] | [`JobRet`] | in scripts |
//! |---|---|---|
//! | `Run` | `Over`, once all output exists, or `Failed` | a [`JobSpec`]: `{"run": "grep"}` |
//! | `Wait` | `Idle`, once all submitted jobs have ended | `"wait"` |
//!
//! Clients ask the presumed leader. Other hosts name it with `ctx.try_elsewhere`.
//!
//! # Delivered items
//!
//! A host delivers a [`JobEvent`] when one of its task attempts starts, finishes, fails or becomes
//! part of the output. The history checks do not need these items. The invariants and measures of
//! MapReduce read them.
//!
//! # Retries
//!
//! A client repeats an unanswered operation with the same id, also while its job is running. The
//! id identifies the job, which must run only once.
//!
//! # Workloads
//!
//! | name | operations |
//! |---|---|
//! | `job` | one `Run`; the options are those of [`JobSpec`] |
//! | `jobs` | a series of `Run`, each with its own output folder, and optionally `Wait` |
//!
//! # Final operations
//!
//! Every client sends `Wait` to the presumed leader.
//!
//! # Checks
//!
//! | name | demands |
//! |---|---|
//! | `jobs-over` | Every job is reported as finished, unless another job has its folder. |
//! | `jobs-ended` | The same, but a job may also be reported as failed. |
//!
//! A protocol guarantees `jobs-over`, unless its options let it give up a job. The checks look
//! neither at the output nor at the reason for a failure. A protocol does that with invariants.
//!
//! # Offered by
//!
//! `mapreduce` and `mapreduce-gfs`.

use std::fmt;
use std::marker::PhantomData;
use std::time::Duration;

use seedbed_checkers::{Explanation, Outcome, Verdict};
use seedbed_common::units::{Nanos, Probability, Size};
use seedbed_common::{
    CheckKind, HistoryMeasure, HistoryRecord, OptionsError, TestableService, WorkloadKind,
    WorkloadPlan, checker_history, options, parse_options, words,
};
use seedbed_interface::ranges::invalid;
use seedbed_sim::{
    ClientConfig, ClientView, HistoryEvent, Next, NodeId, Retry, Rng, Service, Target, VecMap,
    Workload,
};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The programs that jobs can run.
pub trait Programs: 'static {
    /// The name and one-line description of each program.
    fn known() -> Vec<(&'static str, &'static str)>;
}

/// The `jobs` service for the programs `P`.
#[derive(Debug)]
pub struct Jobs<P>(PhantomData<P>);

/// A client operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum JobOp {
    /// Run this job and reply when it has finished or failed.
    Run(Box<JobSpec>),
    /// Reply when all submitted jobs have finished or failed.
    Wait,
}

options! {
    /// A job.
    pub struct JobSpec {
        /// The program, such as `wc`, `grep`, `sort` or `indexer`. MapReduce's `streaming` runs the
        /// commands `params.map` and `params.reduce`.
        pub run: String = String::new(),
        /// The name prefix of the input files. If omitted, the job reads all input files.
        pub input: String = String::new(),
        /// An argument for the program, such as the pattern for `grep`.
        pub argument: String = String::new(),
        /// The number of reduce tasks. Each writes one part of the output.
        #[range("1..65535", usual = "1..5000")]
        pub reduces: u32 = 10,
        /// The maximum size of an input split. If omitted, files are not split.
        #[range("1B..1024GiB", usual = "256B..1GiB")]
        pub split: Option<Size> = None,
        /// The output folder under `out/`. Defaults to the name of the program.
        pub output: String = String::new(),
        /// Whether to skip an input line after it has crashed two workers.
        pub skip_bad_lines: bool = false,
    }
}

/// The result of a completed operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum JobRet {
    /// The job finished with these counters.
    Over(VecMap<String, u64>),
    /// No job is left.
    Idle,
    /// The job was given up. Some parts of its output may exist.
    Failed(JobFailure),
}

/// The reason why a job was given up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobFailure {
    /// The task that has failed too often.
    pub task: Task,
    /// The number of its failed attempts.
    pub attempts: u32,
}

impl fmt::Display for JobFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let attempts = words::count(self.attempts, "failed attempt", "failed attempts");
        write!(f, "{attempts} of {}", self.task)
    }
}

/// The check that every job is reported as finished.
pub const JOBS_OVER: &str = "jobs-over";

/// The check that every job is reported as finished or as failed.
pub const JOBS_ENDED: &str = "jobs-ended";

/// An event in the progress of a job. The host where the event happens delivers it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum JobEvent {
    /// A task attempt starts. Each attempt has a unique number.
    Begins(Task, AttemptId),
    /// A task attempt has finished and its result is stored.
    Ends(Task, AttemptId),
    /// The result of this reduce attempt is now part of the output.
    Committed(Task, AttemptId),
    /// A task attempt has timed out or crashed. One that is cancelled, or lost with its host, has
    /// not failed.
    Fails(Task, AttemptId),
}

/// The format in traces: `map 2 of job 0 as started (attempt 9)`.
impl fmt::Display for JobEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (task, attempt, stage) = match self {
            JobEvent::Begins(task, attempt) => (task, attempt, "started"),
            JobEvent::Ends(task, attempt) => (task, attempt, "finished"),
            JobEvent::Committed(task, attempt) => (task, attempt, "committed"),
            JobEvent::Fails(task, attempt) => (task, attempt, "failed"),
        };
        write!(f, "{task} as {stage} ({attempt})")
    }
}

/// Identifies a task attempt: the coordinator's incarnation in the high 32 bits, then a counter.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct AttemptId(pub u64);

impl AttemptId {
    /// The counter, such as `9`. After a restart of the coordinator: `2/9`.
    pub fn name(self) -> String {
        match (self.0 >> 32, self.0 as u32) {
            (1, count) => count.to_string(),
            (incarnation, count) => format!("{incarnation}/{count}"),
        }
    }
}

impl fmt::Debug for AttemptId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl fmt::Display for AttemptId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "attempt {}", self.name())
    }
}

/// A part of a job.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Task {
    /// The job's number.
    pub job: u32,
    /// Whether it maps or reduces.
    pub kind: TaskKind,
    /// The index among the job's tasks of this kind, from 0.
    pub number: u32,
}

/// The phase that a task belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TaskKind {
    /// Reads input.
    Map,
    /// Writes one part of the output.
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
    /// The name prefix of the output files.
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
            JobRet::Over(counters) => {
                f.write_str("finished")?;
                for (name, count) in counters {
                    write!(f, ", {name} = {count}")?;
                }
                Ok(())
            }
            JobRet::Idle => f.write_str("no job is left"),
            JobRet::Failed(failure) => write!(f, "failed after {failure}"),
        }
    }
}

impl<P: Programs> Service for Jobs<P> {
    const NAME: &'static str = "jobs";
    type Op = JobOp;
    type Ret = JobRet;
    type Item = JobEvent;
    /// The operation id identifies the job, so retries are safe.
    const RETRY: Retry = Retry::SameOperation;

    fn describe_op(op: &JobOp) -> String {
        op.to_string()
    }

    fn describe_ret(ret: &JobRet) -> String {
        ret.to_string()
    }

    fn describe_item(item: &JobEvent) -> String {
        item.to_string()
    }
}

impl<P: Programs> TestableService for Jobs<P> {
    const ABOUT: &'static str = "batch jobs over sets of files";
    const EXAMPLES: &'static [&'static str] =
        &[r#"{"run": "wc", "output": "job-#-words"}"#, "wait"];
    const MAIN_MEASURES: &'static [&'static str] = &["job_time_ns"];
    const FINAL_OPERATIONS_READ_DATA: bool = false;

    fn is_failure(ret: &JobRet) -> bool {
        matches!(ret, JobRet::Failed { .. })
    }

    fn workloads() -> Vec<WorkloadKind<Self>> {
        vec![
            WorkloadKind::new(
                "job",
                "a client submits a job and waits for it to finish",
                plan::<P>,
            ),
            WorkloadKind::new("jobs", "a client submits one job after another", plan_series::<P>),
        ]
    }

    fn final_operations(_: &[NodeId]) -> Vec<(JobOp, Target)> {
        vec![(JobOp::Wait, Target::Leader)]
    }

    fn checks() -> Vec<CheckKind<Self>> {
        vec![
            CheckKind::new(
                JOBS_OVER,
                "every job is reported to its client as finished",
                jobs_over::<P>,
            ),
            CheckKind::new(
                JOBS_ENDED,
                "every job is reported to its client as finished or as failed",
                |records| every_job_answered::<P>(JOBS_ENDED, records),
            ),
        ]
    }

    /// `jobs-over` implies the other check.
    fn guarantees() -> Vec<&'static str> {
        vec![JOBS_OVER]
    }

    fn history_measures() -> Vec<HistoryMeasure<Self>> {
        let about = "the time from the submission of the slowest job until its client saw it end";
        vec![
            HistoryMeasure::<Self>::new("job_time_ns", about, slowest::<P>)
                .absent_because("no job was submitted"),
        ]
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

/// A job may take any time, so its client in effect never gives up. The runner notices a stuck one.
const JOB_TIMEOUT: Duration = Duration::from_secs(100 * 365 * 24 * 60 * 60);

fn client_config() -> ClientConfig {
    ClientConfig {
        timeout: JOB_TIMEOUT,
        attempt_timeout: Duration::from_secs(5),
        ..ClientConfig::default()
    }
}

fn plan<P: Programs>(spec: JobSpec) -> Result<WorkloadPlan<Jobs<P>>, OptionsError> {
    let spec = spec.check::<P>()?;
    let config = client_config();
    Ok(WorkloadPlan::new(1, config, move |_| Box::new(Submitter(Some(Box::new(spec.clone()))))))
}

/// Submits one job.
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

options! {
    /// The options of the workload `jobs`.
    struct JobSeries {
        /// The job to repeat. The workload chooses its `output`.
        #[nested(JobSpec::schema)]
        job: JobSpec = JobSpec::default(),
        /// The number of operations.
        #[range("1..1000000", usual = "1..10")]
        times: u32 = 3,
        /// The longest pause before an operation.
        #[range("0s..1000h", usual = "0s..1min")]
        pause: Nanos = Nanos::from_secs(1),
        /// The share of operations after the first that wait for the jobs of all clients.
        #[range("0%..100%", usual = "0%..100%")]
        waits: Probability = Probability::NEVER,
        /// The share of jobs that write to the folder `shared`. It admits only equal jobs.
        #[range("0%..100%", usual = "0%..100%")]
        shared: Probability = Probability::NEVER,
    }
}

fn plan_series<P: Programs>(options: JobSeries) -> Result<WorkloadPlan<Jobs<P>>, OptionsError> {
    options.job.clone().check::<P>().map_err(|error| error.inside("job"))?;
    Ok(WorkloadPlan::new(1, client_config(), move |_| {
        Box::new(SeriesSubmitter { options: options.clone(), invoked: 0, has_paused: false })
    }))
}

/// Alternates between a pause and an operation.
struct SeriesSubmitter {
    options: JobSeries,
    invoked: u32,
    has_paused: bool,
}

impl<P: Programs> Workload<Jobs<P>> for SeriesSubmitter {
    fn next(
        &mut self,
        client: &ClientView<'_>,
        _: Option<(&JobOp, &seedbed_sim::Outcome<JobRet>)>,
        rng: &mut Rng,
    ) -> Next<JobOp> {
        if self.invoked == self.options.times {
            return Next::Done;
        }
        self.has_paused = !self.has_paused;
        if self.has_paused {
            return Next::Wait(rng.duration(Duration::ZERO, self.options.pause.duration()));
        }
        self.invoked += 1;
        if self.invoked > 1 && rng.chance(self.options.waits) {
            return Next::Invoke(JobOp::Wait, Target::Leader);
        }
        let output = if rng.chance(self.options.shared) {
            "shared".to_owned()
        } else {
            format!("c{}.{}", client.number + 1, self.invoked)
        };
        let spec = JobSpec { output, ..self.options.job.clone() };
        Next::Invoke(JobOp::Run(Box::new(spec)), Target::Leader)
    }
}

fn jobs_over<P: Programs>(records: &[HistoryRecord<Jobs<P>>]) -> Verdict {
    let history = checker_history::<Jobs<P>>(records);
    for (id, operation) in history.iter() {
        if let (JobOp::Run(spec), Outcome::Ok(JobRet::Failed(failure))) =
            (&operation.op, &operation.outcome)
        {
            let summary = format!("job `{}` was given up after {failure}", spec.run);
            return Verdict::Fail(Explanation::new(JOBS_OVER, summary, &history, [id]));
        }
    }
    every_job_answered::<P>(JOBS_OVER, records)
}

fn every_job_answered<P: Programs>(
    check: &'static str,
    records: &[HistoryRecord<Jobs<P>>],
) -> Verdict {
    let history = checker_history::<Jobs<P>>(records);
    let has_rival = |spec: &JobSpec| {
        history.iter().any(|(_, other)| match (&other.op, &other.outcome) {
            (JobOp::Run(rival), Outcome::Ok(_)) => {
                **rival != *spec && rival.folder() == spec.folder()
            }
            _ => false,
        })
    };
    let mut has_job = false;
    for (id, operation) in history.iter() {
        if let JobOp::Run(spec) = &operation.op {
            has_job = true;
            if !matches!(operation.outcome, Outcome::Ok(_)) && !has_rival(spec) {
                let summary = format!("job `{}` was never reported as finished", spec.run);
                return Verdict::Fail(Explanation::new(check, summary, &history, [id]));
            }
        }
    }
    if has_job {
        Verdict::Pass
    } else {
        Verdict::nothing_to_check(format!("{check}: no job was submitted"))
    }
}

/// The duration of the slowest job. It is infinite if a job never succeeded.
fn slowest<P: Programs>(records: &[HistoryRecord<Jobs<P>>]) -> Option<f64> {
    let mut since = VecMap::new();
    let mut slowest = None;
    for record in records {
        match &record.event {
            HistoryEvent::Invoke { op: JobOp::Run(_), .. } => {
                since.insert(record.op, record.time);
            }
            // A job that fails early must not look fast.
            HistoryEvent::Ok(JobRet::Failed(_)) => return Some(f64::INFINITY),
            HistoryEvent::Ok(_) => {
                if let Some(since) = since.remove(&record.op) {
                    slowest = slowest.max(Some((record.time - since).as_nanos() as u64));
                }
            }
            HistoryEvent::Invoke { .. } | HistoryEvent::Fail | HistoryEvent::Info => {}
        }
    }
    if !since.is_empty() {
        return Some(f64::INFINITY);
    }
    slowest.map(|time| time as f64)
}
