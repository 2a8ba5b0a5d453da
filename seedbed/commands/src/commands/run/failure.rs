//! Repeats a failing run, and saves it.

use seedbed_scenarios::OutputFile;
use seedbed_scenarios::failure::FailureReport;
use seedbed_scenarios::run::{RUN_PANICKED, RunOptions, RunRecord, TraceLevel};
use seedbed_scenarios::sweep::{trace_failure, write_failure};
use seedbed_sim::control::NODE_PANICKED;

use super::files::RunFiles;
use crate::flags::NamedRun;
use crate::{CommandError, Console, Exit, Testbed};

/// A failure that a second run has reproduced.
pub(super) struct ConfirmedFailure {
    /// The place for its file.
    pub(super) path: OutputFile,
    pub(super) report: FailureReport,
}

/// Runs a failing seed again, without the command's options. That gives the digests for its file,
/// and tests determinism. The exit code says whether both runs agree.
pub(super) fn confirm_failure(
    testbed: &Testbed,
    console: &Console,
    run: &NamedRun,
    files: &RunFiles,
    options: &RunOptions,
    record: &RunRecord,
) -> Result<(Option<ConfirmedFailure>, Exit), CommandError> {
    if !record.is_kept() {
        return Ok((None, Exit::Success));
    }
    let (again, report) = trace_failure(testbed, &run.unit, run.seed, &testbed.build()?);
    let exit = compare_runs(console, options, record, &again.record);
    // A failure that occurs only with the options of this command gets no file.
    if !again.record.is_kept() {
        return Ok((None, exit));
    }
    let path = files.failure_path(run, &report.failure);
    Ok((Some(ConfirmedFailure { path, report }), exit))
}

impl ConfirmedFailure {
    /// Writes the file, unless the command has read its run from that file.
    pub(super) fn save(&self, run: &NamedRun, files: &RunFiles) -> Result<(), CommandError> {
        let is_input = run.stored.as_ref().is_some_and(|stored| stored.path == *self.path);
        if is_input && files.folder.is_none() {
            return Ok(());
        }
        write_failure(&self.path, &self.report.failure)
            .map_err(|error| CommandError::new(Exit::Internal, error))
    }
}

/// Whether these options leave the events of a run as they are.
pub(super) fn keeps_events(options: &RunOptions) -> bool {
    options.until_ns.is_none() && !options.keep_going
}

/// Reports a difference between a failing run with `options`, and a second run without them.
fn compare_runs(
    console: &Console,
    options: &RunOptions,
    first: &RunRecord,
    second: &RunRecord,
) -> Exit {
    if !keeps_events(options) || first.digest == second.digest {
        return Exit::Success;
    }
    // Only the first run formats messages, states and histories, and that code can panic.
    let has_panicked = first.violates(RUN_PANICKED) || first.violates(NODE_PANICKED);
    let has_output =
        options.trace != TraceLevel::Off || options.history || !options.show.is_empty();
    if has_panicked && has_output {
        console.print_stderr(&format!(
            "error: the run panics only with --trace, --history, --out or --show; check the \
             protocol's `Display`, `Debug` and `Serialize` code: {}\n",
            first.message.as_deref().unwrap_or_default()
        ));
        return Exit::Violated;
    }
    console.print_stderr("error: non-deterministic: a second run gave a different digest\n");
    Exit::Nondeterministic
}
