//! Measures the time and memory of a command.

use std::process::Output;

use anyhow::{Context, Result, bail, ensure};
use xshell::{Shell, cmd};

/// The cost of a command and of the processes that it starts.
#[derive(Clone, Copy)]
pub struct Usage {
    pub cpu_seconds: f64,
    pub wall_seconds: f64,
    /// The peak memory of the largest process.
    pub megabytes: f64,
}

/// Runs a program with its arguments. Prints its output only if it fails.
pub fn measure(shell: &Shell, command: &[&str]) -> Result<Usage> {
    let output = cmd!(shell, "/usr/bin/time -f '%U %S %e %M' {command...}")
        .ignore_status()
        .output()
        .context("install GNU time with `.ci/install time`")?;
    let stdout = String::from_utf8_lossy(&output.stdout);
    let stderr = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "`{}` failed:\n{stdout}{stderr}", command.join(" "));
    let last_line = stderr.lines().last().unwrap_or_default();
    let numbers: Vec<f64> = last_line.split(' ').map(str::parse).collect::<Result<_, _>>()?;
    let [user, system, wall_seconds, kilobytes] = numbers[..] else {
        bail!("unexpected line `{last_line}`")
    };
    Ok(Usage { cpu_seconds: user + system, wall_seconds, megabytes: kilobytes / 1024.0 })
}

/// The CPU seconds of a command, and its output. Unlike GNU time, perf also counts the processes
/// for which the command does not wait, such as those that run the seeds of a tokio test.
pub fn cpu_of_tree(shell: &Shell, command: &[&str]) -> Result<(f64, Output)> {
    let counts = tempfile::NamedTempFile::new()?;
    let path = counts.path();
    let perf = cmd!(shell, "perf stat -x, -e task-clock -o {path} {command...}");
    let output = perf.ignore_status().output()?;
    let text = shell.read_file(path)?;
    let line = text.lines().find(|line| line.contains(",msec,task-clock"));
    let milliseconds = line.and_then(|line| line.split(',').next());
    Ok((milliseconds.context("perf has written no time")?.parse::<f64>()? / 1e3, output))
}
