//! Shows the report of a sweep in every form that the command line asks for.
//!
//! A CI job can be killed at any time, so the outputs come in the order of their worth: the results
//! on the disk, the terminal, JUnit, the shrinking of new entries, and the pages last.

use std::mem;
use std::path::Path;

use seedbed_reports::results::Results;
use seedbed_scenarios::OutputFile;
use seedbed_scenarios::failure::FailureReport;
use seedbed_scenarios::format::Errors;
use seedbed_scenarios::harness::Sweep;
use seedbed_scenarios::harness::outcome::describe_mismatches;
use seedbed_scenarios::sweep::{Problem, SweepEnd, SweepReport, describe_result};
use seedbed_scenarios::util::text::count_of;

use super::page::{describe_study, write_index};
use super::seed_pages::SeedPages;
use super::{ci, text};
use crate::filters::require_working_filters;
use crate::pages::{DrawnPage, draw_pages, save_pages, write_pages};
use crate::progress::Reporter;
use crate::text::{WITH_DEFAULT_WORKLOAD, describe_defaults, shell_path};
use crate::{CommandError, Console, Exit, Format};

/// The outputs of a command that sweeps.
#[derive(Clone, Copy, Debug)]
pub struct Presenter<'a> {
    /// The terminal.
    pub console: &'a Console,
    /// `--junit`.
    pub junit: Option<&'a Path>,
    /// `--verbose`.
    pub is_verbose: bool,
    /// Omits the measures, invariants and milestones, which concern the author of a protocol.
    pub hides_protocol: bool,
}

impl Presenter<'_> {
    /// Runs a sweep, and shows its progress.
    pub fn run(&self, sweep: &Sweep<'_>) -> Result<SweepReport, CommandError> {
        if !sweep.invalid_files.is_empty() {
            self.console.print_stderr(
                "some files are invalid; their errors follow after the valid files have run\n",
            );
        }
        sweep.run(&Reporter::new(self.console, sweep.plan.total))
    }

    /// Shows the report of a sweep that has just run, and returns its exit code.
    pub fn show(&self, sweep: &Sweep<'_>, report: &mut SweepReport) -> Result<Exit, CommandError> {
        let filters = report.execution.fatal_run.as_ref().map_or(Ok(()), require_working_filters);
        if filters.is_err() {
            report.add_problem(Problem::FilterFailed);
        }
        report.save_changes();

        // The text of a failure quotes its explanation, which comes with its page.
        let pages = self.draw_shown_failures(sweep, report);
        if filters.is_ok() || report.summary.fail > 0 {
            self.print_results(sweep, report);
        }
        if !report.execution.has_lost_files {
            save_pages(self.console, pages);
        }
        self.report_to_ci(report, &sweep.invalid_files);
        filters?;

        sweep.shrink_entries(report);
        self.save_and_print_errors(report);
        if !sweep.invalid_files.is_empty() {
            self.console.report(CommandError::Scenarios(sweep.invalid_files.clone()));
        }
        if !report.execution.has_lost_files {
            self.write_other_pages(sweep, report);
        }
        Ok(self.conclude(report))
    }

    /// Prints what `--require-reached` has found, and writes JUnit and the summary for GitHub.
    pub(crate) fn report_to_ci(&self, report: &mut SweepReport, invalid: &[Errors]) {
        text::print_unreached(self.console, report);
        if let Err(error) = ci::report_to_ci(self.console, report, invalid, self.junit) {
            report.add_write_error(error.to_text());
        }
        self.save_and_print_errors(report);
    }

    /// Stores any new problem, and prints the errors that have come up in writing files.
    pub(crate) fn save_and_print_errors(&self, report: &mut SweepReport) {
        report.save_changes();
        for error in mem::take(&mut report.execution.write_errors) {
            self.console.report(CommandError::new(Exit::Internal, error));
        }
    }

    /// Prepares the last line of the output, and returns the exit code.
    pub(crate) fn conclude(&self, report: &SweepReport) -> Exit {
        for problem in report.problems() {
            self.console.conclude(problem.to_string());
        }
        self.console.conclude(describe_result(&report.verdicts));
        let scenarios = report.header.scenarios.iter();
        let mut defaults = scenarios.flat_map(|scenario| &scenario.description.defaults);
        if defaults.any(|(key, _)| key == "workloads") {
            self.console.conclude(WITH_DEFAULT_WORKLOAD.to_owned());
        }
        report.exit()
    }

    /// Draws the pages of the failures that the terminal shows, and those of external programs.
    fn draw_shown_failures(&self, sweep: &Sweep<'_>, report: &SweepReport) -> Vec<DrawnPage> {
        let shown = Vec::from_iter(text::shown_failures(report).take(text::FAILURES_MAX));
        let mut failures = failures_with_pages(report);
        failures.retain(|(path, failure)| {
            let is_shown = shown.iter().any(|(_, written)| *written.path == ***path);
            is_shown || failure.failure.external.is_some()
        });
        // An external program takes seconds to repeat, so the user hears of its failure first.
        let slow = failures.iter().find(|(_, one)| one.failure.external.is_some());
        if let Some((path, FailureReport { failure, .. })) = slow {
            self.console.print_stderr(&format!(
                "seed {}: {}\n  saved in {}; repeating it for the details\n",
                failure.seed,
                failure.message.lines().next().unwrap_or_default(),
                shell_path(path)
            ));
        }
        draw_pages(sweep.testbed, self.console, &failures, sweep.options.jobs)
    }

    fn print_results(&self, sweep: &Sweep<'_>, report: &SweepReport) {
        let Presenter { console, is_verbose, .. } = *self;
        let plan = &sweep.plan;
        let results = Results::of_sweep(report);
        let is_study = sweep.study.is_some();
        // The table of a partial study would look like that of a complete one.
        if is_study && (report.is_complete() || plan.total.is_none()) {
            console.print_aside(&describe_study(&results, &[]));
        }

        let has_failures = text::is_about_failures(&report.verdicts);
        console.print(&match console.format {
            Format::Json => report.to_json_text(),
            Format::Human if !is_verbose && (is_study || has_failures) => {
                text::describe_briefly(console, plan, report, is_study)
            }
            Format::Human if self.hides_protocol => {
                text::describe_without_protocol(console, plan, report, is_verbose)
            }
            Format::Human => text::describe(console, plan, report, &results, is_verbose),
        });
        if let [only] = &report.header.scenarios[..]
            && (is_verbose || !has_failures)
        {
            console.print_aside(&describe_defaults(&only.description));
        }

        console.print_stderr(&text::ending(sweep.options.out.as_deref(), report));
        if report.execution.unrepeated > 0 {
            let runs = count_of(report.summary.seeds, "run");
            let omitted = report.execution.unrepeated;
            console
                .print_stderr(&format!("warning: {omitted} of {runs} were not repeated in time\n"));
        }
        if report.problems().contains(&Problem::NonDeterministic) {
            console.print_stderr(&describe_mismatches(plan, &report.execution.broken));
        }
    }

    /// Writes the page of the sweep, and the pages of failures that the terminal has not needed.
    fn write_other_pages(&self, sweep: &Sweep<'_>, report: &SweepReport) {
        let Sweep { testbed, plan, options, .. } = sweep;
        let mut failures = failures_with_pages(report);
        failures.retain(|(_, one)| one.failure.external.is_none() && one.excerpt.get().is_none());
        write_pages(testbed, self.console, &failures, options.jobs);

        let Some(out) = &options.out else { return };
        // Each page of a seed repeats its run, which takes seconds for a sandboxed program.
        let has_time = report.is_complete()
            && !options.limit.has_length()
            && !plan.units.iter().any(|unit| testbed.needs_sandbox(unit));
        let seed_pages = SeedPages {
            testbed,
            units: &plan.units,
            jobs: options.jobs,
            sweep_events: report.summary.events,
        };
        write_index(self.console, out, report, has_time.then_some(seed_pages));
    }
}

/// The shortest failure of each signature.
fn failures_with_pages(report: &SweepReport) -> Vec<(&OutputFile, &FailureReport)> {
    let is_time_up = report.header.circumstances.ended == SweepEnd::TimeUp;
    let mut failures = Vec::new();
    for group in &report.summary.signatures {
        let Some(written) = report.representative(&group.signature) else { continue };
        // Without time, expected failures such as planted bugs get no page.
        if !is_time_up || report.is_unexpected(written) {
            failures.push((&written.path, &written.report));
        }
    }
    failures
}
