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
use crate::{CommandError, Console, Exit, Format, Testbed};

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

        // The explanation takes more runs, so it follows the verdict. But the failure of an
        // application begins with the services that are down, which those runs find.
        let to_draw = failure.map(|failure| (&failure.path, &failure.report));
        let draw = || draw_pages(testbed, console, to_draw.as_slice(), PAGE_THREADS);
        let early_pages = if result.output.programs.is_empty() { None } else { Some(draw()) };
        let record = &result.output.record;
        console.print_result(|| json!(record), || self.describe_verdict(console, &result));
        console.conclude(run_text::conclusion(record, result.has_several));
        let saved = failure.map_or(Ok(()), |failure| failure.save(run, files));
        let pages = early_pages.unwrap_or_else(draw);
        self.print_rest(console, &result);
        saved?;

        let mut written = files.write(&result.output)?;
        let outline_path = files.prepare_page(&result.output);
        if let Some(path) = &outline_path {
            written.extend([shell_path(path), shell_path(&path.with_file_name("timeline.svg"))]);
        }
        self.print_next_steps(testbed, console, &result, &written);
        console.print_aside(&run_text::shown_states(&result.output));

        save_pages(console, pages);
        if let Some(path) = outline_path {
            write_outline(testbed, &path, &run.unit, result.output, result.options.until_ns)?;
        }
        Ok(())
    }

    fn print_rest(&self, console: &Console, result: &RunResult<'_>) {
        let RunResult { run, options, output, .. } = result;
        let record = &output.record;
        let mut text = self.describe_rest(console, result);
        if let Some(stored) = &run.stored
            && keeps_events(options)
            && stored.failure.digest != record.digest
        {
            push_field(&mut text, "warning", "this run differs from the one in the failure file");
        }
        if console.format == Format::Human {
            console.print(&text);
        }
    }
}
