//! `--check-determinism`: repeats every run in another process, in reverse order, on other threads.
//!
//! A protocol must not depend on addresses, real clocks, hash map order, statics or thread-locals.
//! An immediate second run usually sees the same values, which hides the dependency. In another
//! process and in another order, the values almost always differ.
//!
//! The parent sends one line of JSON to the child ([`ChildTask`]), and reads one line per run
//! ([`ChildLine`]).

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::process::{Command, Stdio};
use std::sync::Mutex;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::failure::difference::EventLog;
use crate::load::{Runner, ScenarioLoader};
use crate::run::{RunDigest, RunOptions};
use crate::sweep::{DigestMismatch, Job, SweepPlan, TimeLimit};
use crate::util::threads::STACK_BYTES;

/// How often the parent looks at its time limit while the child runs.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The runs that a child process must repeat.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ChildTask {
    /// The scenario and the protocol, by unit index.
    pub units: BTreeMap<usize, (Value, String)>,
    /// The unit index and seed of each run, in execution order.
    pub runs: Vec<(usize, u64)>,
    /// The number of threads. Runs are assigned round-robin.
    pub threads: usize,
    /// An index into `runs`. That run must report all its events.
    pub every_event_of: Option<usize>,
}

/// The result of one run in a child process.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ChildLine {
    /// The index of the run in the task.
    pub run: usize,
    /// The final digest.
    pub digest: RunDigest,
    /// All events, if requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub events: Option<EventLog>,
}

/// An error that prevented the check.
#[derive(Debug, thiserror::Error)]
pub enum CheckError {
    /// Starting the child process or communicating with it failed.
    #[error("the second process: {0}")]
    Io(#[from] io::Error),
    /// The child process failed, or its output was invalid.
    #[error("the second process {0}")]
    Child(String),
}

/// The result of repeating the runs of a sweep.
#[derive(Debug)]
pub struct Repetition {
    /// The first run that differs.
    pub mismatch: Option<DigestMismatch>,
    /// The number of runs for which no time was left.
    pub omitted: usize,
}

/// Repeats every run of a sweep in another process, as far as `limit` allows.
///
/// `command` must start the current executable, so that the child has the same protocols.
///
/// # Errors
/// Fails if the child process cannot start or does not complete its task.
pub fn check(
    plan: &SweepPlan,
    digests: &[(Job, RunDigest)],
    runs: &dyn Runner,
    threads: usize,
    limit: TimeLimit<'_>,
    command: &dyn Fn() -> io::Result<Command>,
) -> Result<Repetition, CheckError> {
    let repeat = |jobs: &[Job], threads: usize, every_event_of: Option<usize>| {
        let units = jobs.iter().map(|job| {
            let unit = &plan.units[job.unit];
            (job.unit, ((*unit.json).clone(), unit.protocol.clone()))
        });
        let runs = jobs.iter().map(|job| (job.unit, job.seed)).collect();
        ask(command()?, &ChildTask { units: units.collect(), runs, threads, every_event_of }, limit)
    };
    let mut digests = digests.to_vec();
    digests.sort();
    let forward: Vec<Job> = digests.iter().map(|(job, _)| *job).collect();
    let reversed: Vec<Job> = forward.iter().rev().copied().collect();
    let lines = repeat(&reversed, threads + 1, None)?;
    if lines.len() != reversed.len() && !limit.is_over() {
        let (made, wanted) = (lines.len(), reversed.len());
        return Err(CheckError::Child(format!("completed only {made} of {wanted} runs")));
    }
    let others: BTreeMap<Job, RunDigest> =
        lines.iter().map(|line| (reversed[line.run], line.digest)).collect();
    let omitted = digests.len() - others.len();
    let differs =
        digests.iter().find(|(job, digest)| others.get(job).is_some_and(|other| other != digest));
    let Some((job, digest)) = differs else { return Ok(Repetition { mismatch: None, omitted }) };
    // To find the first differing event, repeat the run with a trace, here and in two
    // child processes. The children use opposite orders, because earlier runs may leak state.
    let here = runs.run(&plan.units[job.unit], job.seed, &EventLog::options());
    let mut all = vec![EventLog::of(&here)];
    for (order, threads) in [(&forward, 1), (&reversed, threads + 1)] {
        let Some(place) = order.iter().position(|other| other == job) else { continue };
        let lines = repeat(&order[..=place], threads, Some(place))?;
        all.extend(lines.into_iter().find_map(|line| line.events));
    }
    let mut pairs = [(1, 2), (0, 2), (0, 1)].into_iter();
    let mismatch = Some(DigestMismatch {
        unit: job.unit,
        seed: job.seed,
        digests: (*digest, others[job]),
        difference: pairs.find_map(|(one, other)| all.get(one)?.first_difference(all.get(other)?)),
    });
    Ok(Repetition { mismatch, omitted })
}

/// Sends a task to a child process and collects its output. Ends the child when `limit` is over.
fn ask(
    mut command: Command,
    task: &ChildTask,
    limit: TimeLimit<'_>,
) -> Result<Vec<ChildLine>, CheckError> {
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
    // This cannot deadlock: the child reads all its input before it writes.
    let written = child.stdin.take().map(|input| serde_json::to_writer(input, task));
    let stdout = child.stdout.take().expect("stdout is a pipe");
    let text = std::thread::scope(|scope| {
        let reader =
            std::thread::Builder::new().spawn_scoped(scope, || io::read_to_string(stdout))?;
        while !reader.is_finished() {
            if limit.is_over() {
                child.kill()?;
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        reader.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })?;
    let status = child.wait()?;
    // Ctrl-C reaches the child too.
    if !limit.is_over() {
        written.transpose().map_err(io::Error::from)?;
        if !status.success() {
            return Err(CheckError::Child(format!("ended with {status}")));
        }
    }
    let read = |line: &str| {
        serde_json::from_str(line)
            .map_err(|error| CheckError::Child(format!("wrote `{}`: {error}", line.trim_end())))
    };
    text.split_inclusive('\n').filter(|line| line.ends_with('\n')).map(read).collect()
}

/// Executes a task in the child process, and writes one line per run to `output`.
///
/// # Errors
/// Fails if the task is invalid or the output cannot be written.
pub fn serve(
    task: &ChildTask,
    loader: &dyn ScenarioLoader,
    output: &mut (dyn Write + Send),
) -> Result<(), CheckError> {
    let mut units = BTreeMap::new();
    for (place, (scenario, protocol)) in &task.units {
        let unit = loader.prepare(scenario, protocol).ok_or_else(|| {
            CheckError::Child(format!("cannot read a scenario of protocol {protocol}"))
        })?;
        units.insert(*place, unit);
    }
    let output = Mutex::new(output);
    let serve_one = |place: usize| -> Result<(), CheckError> {
        let (unit, seed) = task.runs[place];
        let unit = units
            .get(&unit)
            .ok_or_else(|| CheckError::Child(format!("was given no scenario for run {place}")))?;
        let detailed = task.every_event_of == Some(place);
        let options = if detailed { EventLog::options() } else { RunOptions::default() };
        let made = loader.run(unit, seed, &options);
        let events = detailed.then(|| EventLog::of(&made));
        let line = ChildLine { run: place, digest: made.record.digest, events };
        let text = serde_json::to_string(&line).map_err(io::Error::from)? + "\n";
        let mut output = output.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        Ok(output.write_all(text.as_bytes())?)
    };
    let threads = task.threads.max(1);
    std::thread::scope(|scope| {
        let start = |thread: usize| {
            let mut own = (thread..task.runs.len()).step_by(threads);
            let serve_one = &serve_one;
            let builder = std::thread::Builder::new().stack_size(STACK_BYTES);
            builder.spawn_scoped(scope, move || own.try_for_each(serve_one))
        };
        let workers = (0..threads).map(start).collect::<io::Result<Vec<_>>>()?;
        workers.into_iter().try_for_each(|worker| {
            worker.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })
    })
}
