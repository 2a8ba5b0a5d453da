//! `sweep --check-determinism`: starts a second process, which repeats the runs.

use std::io;
use std::path::Path;
use std::process::Command;

use seedbed_scenarios::sweep::determinism::{self, Repetition};
use seedbed_scenarios::sweep::{SweepOutcome, SweepPlan, TimeLimit};
use seedbed_scenarios::util::text::count_of;

use crate::{CommandError, Console, Exit, Testbed};

use super::DETERMINISM;

/// Starts the second process, and records each digest mismatch in the outcome.
pub fn check(
    testbed: &Testbed,
    console: &Console,
    plan: &SweepPlan,
    outcome: &mut SweepOutcome,
    jobs: usize,
    limit: TimeLimit<'_>,
) -> Result<Exit, CommandError> {
    let digests = outcome.digests.take().unwrap_or_default();
    let command = || {
        let mut command = Command::new(std::env::current_exe()?);
        command.arg(DETERMINISM);
        let allowed = testbed.runner.registry.allowed_programs();
        if allowed.is_unlimited {
            command.arg("--trust");
        }
        for program in &allowed.names {
            command.arg(format!("--allow-run={program}"));
        }
        Ok(command)
    };
    let Repetition { mismatch, omitted } =
        determinism::check(plan, &digests, testbed, jobs, limit, &command)
            .map_err(|error| CommandError::new(Exit::Internal, error))?;
    outcome.broken.extend(mismatch);
    if omitted == 0 {
        return Ok(Exit::Success);
    }
    let runs = count_of(digests.len() as u64, "run");
    console.print_stderr(&format!("warning: {omitted} of {runs} were not repeated in time\n"));
    Ok(if limit.is_stopped() {
        Exit::Interrupted
    } else if omitted == digests.len() {
        Exit::Unknown
    } else {
        Exit::Success
    })
}

/// Runs in the second process. Repeats each run listed on stdin, and writes one line per run to
/// stdout.
pub fn serve(testbed: &Testbed) -> Result<Exit, CommandError> {
    let text = io::read_to_string(io::stdin()).map_err(CommandError::disk(Path::new("stdin")))?;
    let task = serde_json::from_str(&text)
        .map_err(|error| CommandError::usage(format!("only `sweep` uses this command: {error}")))?;
    determinism::serve(&task, testbed, &mut io::stdout())
        .map_err(|error| CommandError::new(Exit::Internal, error))?;
    Ok(Exit::Success)
}
