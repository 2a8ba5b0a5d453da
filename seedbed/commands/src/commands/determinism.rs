//! `sweep --check-determinism`: starts a second process, which repeats the runs.

use std::io;
use std::path::Path;
use std::process::Command;

use seedbed_scenarios::sweep::determinism;

use super::DETERMINISM;
use crate::{CommandError, Exit, Testbed};

/// The command that starts this program again, with the same permissions.
pub fn second_process(testbed: &Testbed) -> io::Result<Command> {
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
