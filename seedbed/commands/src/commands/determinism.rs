//! `sweep --check-determinism`: starts a second process, which repeats the runs.

use std::io;
use std::path::Path;
use std::process::Command;
use std::sync::atomic::Ordering;

use seedbed_scenarios::sweep::determinism;
use seedbed_scenarios::sweep::{SweepOutcome, SweepPlan};

use crate::signals::STOP;
use crate::{CommandError, Exit, Testbed};

use super::DETERMINISM;

/// Starts the second process, and records each digest mismatch in the outcome.
pub fn check(
    testbed: &Testbed,
    plan: &SweepPlan,
    outcome: &mut SweepOutcome,
    jobs: usize,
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
    match determinism::check(plan, &digests, testbed, jobs, &command) {
        Ok(broken) => {
            outcome.broken.extend(broken);
            Ok(Exit::Success)
        }
        // Ctrl-C reaches both processes.
        Err(_) if STOP.load(Ordering::Relaxed) => Ok(Exit::Interrupted),
        Err(error) => Err(CommandError::new(Exit::Internal, error)),
    }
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
