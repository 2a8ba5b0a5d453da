//! The result of `run` in the terminal, and the command to try next.

use seedbed_scenarios::run::{Verdict, describe_no_value};
use seedbed_scenarios::sweep::Description;

use super::RunArgs;
use super::failure::ConfirmedFailure;
use super::result::RunResult;
use crate::commands::run_text;
use crate::text::{FailureBlock, describe_defaults, push_field, push_wrapped};
use crate::{Console, Exit, Format, Testbed};

impl RunArgs {
    fn block<'a>(&self, result: &'a RunResult<'_>) -> Option<FailureBlock<'a>> {
        let ConfirmedFailure { path, report } = result.failure.as_ref()?;
        let block = FailureBlock::new(report, &result.output.record.scenario, path);
        Some(FailureBlock { is_verbose: self.verbose.is_set, ..block })
    }

    /// The verdict of a run, and its message.
    pub(super) fn describe_verdict(&self, console: &Console, result: &RunResult<'_>) -> String {
        match self.block(result) {
            Some(block) => block.opening(console),
            None => run_text::headline(console, &result.output.record),
        }
    }

    /// How a failure came about, or the facts of another run. `-v` gives both.
    pub(super) fn describe_rest(&self, console: &Console, result: &RunResult<'_>) -> String {
        let RunResult { run, output, has_several, .. } = result;
        let (record, block) = (&output.record, self.block(result));
        let mut text = String::new();
        if output.violation.is_some() {
            // The shortest schedule of a search is the whole story already.
            text = run_text::describe_search(output);
        }
        if let Some(block) = &block {
            if text.is_empty() {
                text = block.story();
            }
            text += &block.closing(console);
        }
        if *has_several {
            push_field(&mut text, "protocol", &run.unit.protocol);
        }
        if block.is_some() && !self.verbose.is_set {
            push_wrapped(&mut text, "also fails", &record.also.join(", "));
            return text;
        }
        text += &describe_defaults(&Description::of(&[&run.unit], &[]));
        text += &run_text::facts(output, self.verbose.is_set);
        if record.verdict == Verdict::Pass {
            for (key, reason) in &record.absent {
                push_wrapped(&mut text, "warning", &describe_no_value(key, reason));
            }
        }
        text
    }

    /// Lists the files that were written, and what to try next. A failure has said that already.
    pub(super) fn print_next_steps(
        &self,
        testbed: &Testbed,
        console: &Console,
        RunResult { run, failure, exit, .. }: &RunResult<'_>,
        written: &[String],
    ) {
        let mut text = String::new();
        push_wrapped(&mut text, "wrote", &written.join(", "));
        if failure.is_none() {
            if run.stored.is_some() {
                // One passing run does not prove a fix, and `replay` tries other seeds.
                push_field(&mut text, "next", &self.run.suggest(testbed, console, "replay"));
            } else if *exit == Exit::Success {
                push_field(&mut text, "next", &self.run.suggest(testbed, console, "sweep"));
            }
            if !self.verbose.is_set {
                push_field(&mut text, "details", run_text::verbose_hint(run.is_generated));
            }
        }
        if console.format == Format::Human {
            console.print(&text);
        }
    }
}
