//! Replays a failure file inside the test that has written it.

use std::env;
use std::io::Write;
use std::path::{Path, PathBuf};

use crate::failure::replay::replay_failure;
use crate::failure::{Failure, FailureReport};
use crate::run::Verdict;

use super::REPLAY;
use crate::harness::files::read_failure;
use crate::harness::text::{describe_build, describe_digest, escape};
use crate::harness::{CommandError, Testbed};

/// Replays the file that the environment names, if it `is_own`. Returns the message if it fails.
///
/// Otherwise the caller runs its usual seeds. A change of the code changes the run, so one passing
/// run does not show a fix.
pub(super) fn replay_if_asked(
    testbed: &Testbed,
    is_own: &dyn Fn(&Failure) -> bool,
    describe: &dyn Fn(&Path, &FailureReport) -> String,
) -> Result<Option<String>, CommandError> {
    let Some(path) = env::var_os(REPLAY).map(PathBuf::from) else { return Ok(None) };
    let failure = read_failure(&path, &testbed.runner.catalog)?;
    if !is_own(&failure) {
        print_note(&format!("{REPLAY} names a failure of another scenario, so all seeds run"));
        return Ok(None);
    }
    let (unit, build) = (testbed.unit_of_failure(&path, &failure)?, testbed.build()?);
    let replay = replay_failure(&failure, &unit, testbed, &build, None)
        .map_err(|error| CommandError::bad_file(&path, error))?;
    let mut text = describe_digest(&failure, &replay);
    text += &describe_build(&replay);
    if replay.is_broken {
        text += "non-deterministic: the same executable gave a different run\n";
    }
    if replay.output.record.verdict == Verdict::Fail {
        text += &describe(&path, &FailureReport::of(&unit, failure.seed, &replay.output, &build));
    } else if !replay.is_broken {
        print_note(&format!("seed {} no longer fails, so all seeds run", failure.seed));
        return Ok(None);
    }
    Ok(Some(text))
}

pub(super) fn print_note(text: &str) {
    print_uncaptured(&format!("note: {text}\n"));
}

/// Unlike `eprint!`, this reaches the terminal even if the test passes.
pub(super) fn print_uncaptured(text: &str) {
    // A closed pipe must not fail the test.
    let _ = std::io::stderr().write_all(escape(text).as_bytes());
}
