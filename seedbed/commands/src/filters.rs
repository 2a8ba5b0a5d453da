//! Executes filters: the user's commands that a protocol calls as functions.
//!
//! They are plain processes without a sandbox. Each distinct call runs twice, which shows most
//! non-determinism. All later attempts and seeds get the stored result.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::{env, io};

use seedbed_interface::filter::{FILTER_FAILED, FilterCall, FilterResult};
use seedbed_scenarios::format::Nanos;
use seedbed_scenarios::run::RunRecord;
use seedbed_scenarios::util::text::abridge;
use subprocess::{Exec, Job, Redirection};

use crate::text::indented;
use crate::{CommandError, Exit};

/// The variable that changes the limit on the real time of one call.
const TIMEOUT_VARIABLE: &str = "SEEDBED_COMMAND_TIMEOUT";
const DEFAULT_TIMEOUT: &str = "60s";
/// The limit for the output of one call, and for all stored calls together.
const BYTES_MAX: usize = 1 << 30;
/// An error quotes this much of the command's standard error.
const STDERR_CHARS_MAX: usize = 2000;

struct StoredCalls {
    /// Threads with the same call wait for each other's result.
    results: BTreeMap<Arc<FilterCall>, Arc<OnceLock<FilterResult>>>,
    bytes: usize,
}

impl StoredCalls {
    const EMPTY: StoredCalls = StoredCalls { results: BTreeMap::new(), bytes: 0 };
}

pub(crate) fn execute(call: FilterCall) -> FilterResult {
    static STORED: Mutex<StoredCalls> = Mutex::new(StoredCalls::EMPTY);
    let locked = || STORED.lock().unwrap_or_else(PoisonError::into_inner);
    let call = Arc::new(call);
    let slot = locked().results.entry(call.clone()).or_default().clone();
    let result = slot.get_or_init(|| {
        let output = run_twice(&call).map_err(|why| format!("`{}` {why}", call.command))?;
        let mut stored = locked();
        stored.bytes += call.input.len() + output.len();
        if stored.bytes > BYTES_MAX {
            *stored = StoredCalls::EMPTY;
        }
        Ok(output.into())
    });
    result.clone()
}

/// Turns a run that a filter has ended into an error, because such a run has no verdict.
pub(crate) fn require_working_filters(record: &RunRecord) -> Result<(), CommandError> {
    if record.property.as_deref() != Some(FILTER_FAILED) {
        return Ok(());
    }
    let RunRecord { scenario, seed, message, .. } = record;
    let message = message.as_deref().unwrap_or_default();
    Err(CommandError::new(Exit::BadFile, format!("{scenario} seed {seed}: {message}")))
}

fn run_twice(call: &FilterCall) -> Result<Vec<u8>, String> {
    let (first, second) = (run(call)?, run(call)?);
    if first == second {
        return Ok(first);
    }
    let equal_bytes = first.iter().zip(&second).take_while(|(one, other)| one == other);
    let line = equal_bytes.filter(|(byte, _)| **byte == b'\n').count() + 1;
    Err(format!(
        "gave two different outputs for the same input, from line {line} on\n  \
         help: look for the time, random numbers, or the order of a set or a hash table"
    ))
}

fn run(call: &FilterCall) -> Result<Vec<u8>, String> {
    let timeout = env::var(TIMEOUT_VARIABLE).unwrap_or(DEFAULT_TIMEOUT.to_owned());
    let timeout =
        Nanos::parse(&timeout).map_err(|why| format!("cannot start: {TIMEOUT_VARIABLE}: {why}"))?;
    let words = shlex::split(&call.command).ok_or("has a quote that is not closed")?;
    let (program, arguments) = words.split_first().ok_or("is empty")?;
    let command = Exec::cmd(program)
        .args(arguments)
        .env_extend(call.variables.iter().cloned())
        .stdin(call.input.clone())
        .stdout(Redirection::Pipe)
        .stderr(Redirection::Pipe);
    // A group of its own lets us end the children of the command too.
    #[cfg(unix)]
    let command = subprocess::ExecExt::setpgid(command);
    let mut job = command.start().map_err(|error| {
        format!(
            "cannot start: {error}\n  help: name an executable file from the current folder, as in \
             `./map.py`, or its interpreter, as in `python3 map.py`"
        )
    })?;
    let output = read_output(&mut job, timeout);
    // These fail only if the processes have ended.
    #[cfg(unix)]
    let _ = subprocess::JobExt::send_signal_group(&job, signal_hook::consts::SIGKILL);
    let _ = job.kill();
    output.map_err(|error| match error.kind() {
        ErrorKind::TimedOut => format!(
            "took more than {timeout} of real time\n  help: the variable {TIMEOUT_VARIABLE} sets \
             this limit"
        ),
        _ => error.to_string(),
    })
}

fn read_output(job: &mut Job, timeout: Nanos) -> io::Result<Vec<u8>> {
    let (stdout, stderr) =
        job.communicate()?.limit_time(timeout.duration()).limit_size(BYTES_MAX).read()?;
    if stdout.len() + stderr.len() >= BYTES_MAX {
        return Err(io::Error::other("printed more than 1 GiB"));
    }
    let status = job.wait_timeout(timeout.duration())?.ok_or(ErrorKind::TimedOut)?;
    if status.success() {
        return Ok(stdout);
    }
    let stderr = indented(&abridge(&String::from_utf8_lossy(&stderr), STDERR_CHARS_MAX), 4);
    Err(io::Error::other(format!("ended with {status}\n{stderr}").trim_end()))
}
