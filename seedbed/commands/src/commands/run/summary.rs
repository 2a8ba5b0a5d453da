//! The result of `run` in the terminal, and the command to try next.

use seedbed_scenarios::run::{RunOutput, Verdict, describe_no_value};
use seedbed_scenarios::sweep::Description;

use super::RunArgs;
use super::failure::ConfirmedFailure;
use crate::commands::run_text;
use crate::flags::NamedRun;
use crate::text::{
    describe_defaults, failure_block, permissions, push_field, push_wrapped, shell_path,
};
use crate::{Console, Exit, Format, Testbed};

impl RunArgs {
    /// The verdict and the facts of a run.
    pub(super) fn describe(
        &self,
        console: &Console,
        run: &NamedRun,
        output: &RunOutput,
        failure: Option<&ConfirmedFailure>,
        has_several: bool,
    ) -> String {
        let record = &output.record;
        let mut text = match failure {
            Some(ConfirmedFailure { path, report }) => {
                failure_block(console, report, &record.scenario, None, path)
            }
            None => run_text::headline(console, record),
        };
        if has_several {
            push_field(&mut text, "protocol", &run.unit.protocol);
        }
        text += &describe_defaults(&Description::of(&[&run.unit], &[]));
        text += &run_text::facts(output, self.verbose.is_set);
        if record.verdict == Verdict::Pass {
            let measures = run.unit.scenario.measures.iter();
            let missing = measures.filter(|measure| record.values(&measure.name).is_empty());
            for message in missing.filter_map(describe_no_value) {
                push_wrapped(&mut text, "warning", &message);
            }
        }
        text
    }

    pub(super) fn next_command(
        &self,
        testbed: &Testbed,
        console: &Console,
        run: &NamedRun,
        failure: Option<&ConfirmedFailure>,
        exit: Exit,
    ) -> String {
        match failure {
            Some(ConfirmedFailure { path, report }) => {
                format!(
                    "{} explain {}{}",
                    console.program,
                    shell_path(path),
                    permissions(&report.failure)
                )
            }
            // One passing run does not prove a fix, and `replay` tries other seeds.
            None if run.stored.is_some() => self.run.suggest(testbed, console, "replay"),
            None if exit == Exit::Success => self.run.suggest(testbed, console, "sweep"),
            // The message of an unknown run says what to change.
            None => String::new(),
        }
    }

    pub(super) fn print_next_steps(
        &self,
        console: &Console,
        run: &NamedRun,
        written: &[String],
        next: &str,
    ) {
        let mut text = String::new();
        push_wrapped(&mut text, "wrote", &written.join(", "));
        push_field(&mut text, "next", next);
        if !self.verbose.is_set {
            push_field(&mut text, "details", run_text::verbose_hint(run.is_generated));
        }
        if console.format == Format::Human {
            console.print(&text);
        }
    }
}
