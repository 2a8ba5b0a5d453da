//! Runs a unit in a process group of its own, so that a time limit can end all of its programs.

use std::fs::{self, File};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Result, bail};
use subprocess::{Exec, Job, Redirection};

use super::record::CheckResult;
use crate::clock::Stopwatch;

const POLL: Duration = Duration::from_millis(100);
const SHOWN_LINES: usize = 30;

/// Runs a command with its output in `log`, and prints the end of that if it fails. Returns an
/// error if `interrupt` is set first.
pub fn run(
    command: Exec,
    log: &Path,
    limit: Duration,
    interrupt: &AtomicBool,
) -> Result<CheckResult> {
    let command =
        command.stdin(Redirection::Null).stdout(File::create(log)?).stderr(Redirection::Merge);
    #[cfg(unix)]
    let command = subprocess::ExecExt::setpgid(command);
    let (job, stopwatch) = (command.start()?, Stopwatch::start());
    let problem = loop {
        if interrupt.load(Ordering::Relaxed) {
            kill(&job)?;
            bail!("interrupted: the record has all finished units");
        }
        match job.wait_timeout(POLL)? {
            Some(status) if status.success() => return Ok(CheckResult::Passed),
            Some(_) => break "the check has failed".to_owned(),
            None if stopwatch.seconds() >= limit.as_secs() => {
                kill(&job)?;
                break format!("the check took over {limit:?}: find its hang, or slice it");
            }
            None => {}
        }
    };
    let output = String::from_utf8_lossy(&fs::read(log)?).into_owned();
    for line in output.lines().skip(output.lines().count().saturating_sub(SHOWN_LINES)) {
        println!("  | {line}");
    }
    println!("  {problem}; see {}", log.display());
    Ok(CheckResult::Failed)
}

fn kill(job: &Job) -> Result<()> {
    #[cfg(unix)]
    subprocess::unix::JobExt::send_signal_group(job, signal_hook::consts::SIGKILL)?;
    #[cfg(not(unix))]
    job.kill()?;
    Ok(())
}
