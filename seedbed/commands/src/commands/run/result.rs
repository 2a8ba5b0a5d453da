//! Prints the result of a run, and writes its files and its page.

use seedbed_scenarios::run::{RunOptions, RunOutput};
use serde_json::json;

use super::RunArgs;
use super::failure::{ConfirmedFailure, keeps_events};
use super::files::RunFiles;
use crate::commands::run_text;
use crate::flags::NamedRun;
use crate::pages::{draw_pages, save_pages, write_outline};
use crate::text::{push_field, shell_path};
use crate::{CommandError, Console, Exit, Testbed};

/// One run has at most one failure to draw.
const PAGE_THREADS: usize = 1;

/// A run that has ended.
pub(super) struct RunResult<'a> {
    pub(super) run: &'a NamedRun,
    pub(super) options: RunOptions,
    pub(super) output: RunOutput,
    pub(super) failure: Option<ConfirmedFailure>,
    pub(super) exit: Exit,
    /// Whether the scenario lists other protocols too.
    pub(super) has_several: bool,
}

impl RunArgs {
    /// The files follow the verdict, so that an error in writing them cannot hide it.
    pub(super) fn present(
        &self,
        testbed: &Testbed,
        console: &Console,
        result: RunResult<'_>,
        files: &RunFiles,
    ) -> Result<(), CommandError> {
        let (run, failure) = (result.run, result.failure.as_ref());

        // A page takes more runs, so it comes last. But the failure of an external program quotes
        // its log, which those runs collect.
        let to_draw = failure.map(|failure| (&failure.path, &failure.report));
        let draw = || draw_pages(testbed, console, to_draw.as_slice(), PAGE_THREADS);
        let early_pages = if result.output.programs.is_empty() { None } else { Some(draw()) };

        self.print_verdict(console, &result);

        if let Some(failure) = failure {
            failure.save(run, files)?;
        }
        let mut written = files.write(&result.output)?;
        let outline_path = files.prepare_page(&result.output);
        if let Some(path) = &outline_path {
            written.extend([shell_path(path), shell_path(&path.with_file_name("timeline.svg"))]);
        }
        let next = self.next_command(testbed, console, run, failure, result.exit);
        self.print_next_steps(console, run, &written, &next);
        console.print_aside(&run_text::shown_states(&result.output));

        save_pages(console, early_pages.unwrap_or_else(draw));
        if let Some(path) = outline_path {
            write_outline(testbed, &path, &run.unit, result.output, result.options.until_ns)?;
        }
        Ok(())
    }

    fn print_verdict(&self, console: &Console, result: &RunResult<'_>) {
        let RunResult { run, options, output, failure, has_several, .. } = result;
        let record = &output.record;
        let mut text = self.describe(console, run, output, failure.as_ref(), *has_several);
        if let Some(stored) = &run.stored
            && keeps_events(options)
            && stored.failure.digest != record.digest
        {
            push_field(&mut text, "warning", "this run differs from the one in the failure file");
        }
        console.print_result(|| json!(record), || text);
        console.conclude(run_text::conclusion(record, *has_several));
    }
}
