//! Presents the report of a sweep in every form that the command line asks for.
//!
//! A CI job can be killed at any time, so the outputs come in the order of their worth: the results
//! on the disk, the terminal, the files for CI, the shrunk regressions, and the pages last. Only
//! the pages of the failures that the terminal shows come earlier.
//!
//! No output judges anything. But writing one can fail, and that adds a problem to the report. The
//! report is therefore saved again after each such step, which costs nothing if it is unchanged.

use std::mem;
use std::path::Path;

use seedbed_reports::results::Results;
use seedbed_scenarios::format::Errors;
use seedbed_scenarios::harness::Sweep;
use seedbed_scenarios::harness::outcome::describe_mismatches;
use seedbed_scenarios::sweep::{Problem, SweepReport, describe_result};
use seedbed_scenarios::util::text::count_of;

use super::page::{describe_study, write_index};
use super::seed_pages::SeedPages;
use super::{ci, failure_pages, text};
use crate::filters::require_working_filters;
use crate::pages::save_pages;
use crate::progress::Reporter;
use crate::text::{WITH_DEFAULT_WORKLOAD, describe_defaults};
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

    /// Produces all outputs of a sweep that has just run, and returns its exit code.
    pub fn finish(
        &self,
        sweep: &Sweep<'_>,
        report: &mut SweepReport,
    ) -> Result<Exit, CommandError> {
        // A scenario may use commands of the user as filters. If one is broken, there is no
        // verdict.
        if let Some(run) = &report.execution.fatal_run
            && let Err(error) = require_working_filters(run)
        {
            self.finish_without_verdict(sweep, report);
            return Err(error);
        }

        self.show_on_terminal(sweep, report);
        self.report_to_ci(report, &sweep.invalid_files);

        sweep.shrink_regressions(report);
        self.save_and_print_errors(report);

        // These errors stand near the end, so that the user sees them.
        if !sweep.invalid_files.is_empty() {
            self.console.report(CommandError::Scenarios(sweep.invalid_files.clone()));
        }
        self.write_remaining_pages(sweep, report);
        Ok(self.conclude(report))
    }

    /// Ends a sweep with a broken filter. It still shows the failures that it found before, and
    /// leaves its files for CI.
    fn finish_without_verdict(&self, sweep: &Sweep<'_>, report: &mut SweepReport) {
        report.add_problem(Problem::FilterFailed);
        if report.summary.fail > 0 {
            self.show_on_terminal(sweep, report);
        }
        self.report_to_ci(report, &sweep.invalid_files);
    }

    /// Saves the report, and prints it. The text of a failure quotes the explanation on its page,
    /// so the pages of the failures that are shown must be drawn first.
    fn show_on_terminal(&self, sweep: &Sweep<'_>, report: &mut SweepReport) {
        report.save_changes();
        let pages = failure_pages::draw_early(self.console, sweep, report);
        self.print_results(sweep, report);
        if can_write_pages(report) {
            save_pages(self.console, pages);
        }
    }

    /// Prints what `--require-reached` has found, writes JUnit and the summary for GitHub, and then
    /// saves and prints any error in doing so.
    pub(crate) fn report_to_ci(&self, report: &mut SweepReport, invalid: &[Errors]) {
        text::print_unreached(self.console, report);
        if let Err(error) = ci::report_to_ci(self.console, report, invalid, self.junit) {
            report.add_write_error(error.to_text());
        }
        self.save_and_print_errors(report);
    }

    /// Stores any new problem, and prints the errors that have come up in writing files. It removes
    /// those from the report, so that each is printed once.
    pub(crate) fn save_and_print_errors(&self, report: &mut SweepReport) {
        report.save_changes();
        for error in mem::take(&mut report.execution.write_errors) {
            self.console.report(CommandError::new(Exit::Internal, error));
        }
    }

    /// Adds the facts for the last line of the output, one by one, and returns the exit code.
    pub(crate) fn conclude(&self, report: &SweepReport) -> Exit {
        for problem in report.problems() {
            self.console.conclude(problem.to_string());
        }
        self.console.conclude(describe_result(&report.verdicts));
        if uses_default_workload(report) {
            self.console.conclude(WITH_DEFAULT_WORKLOAD.to_owned());
        }
        report.exit()
    }

    /// Prints the table of a study, the results, and the notes on how the sweep went.
    fn print_results(&self, sweep: &Sweep<'_>, report: &SweepReport) {
        let console = self.console;
        let results = Results::of_sweep(report);
        // The table of a partial study would look like that of a complete one.
        let has_all_runs = report.is_complete() || sweep.plan.total.is_none();
        if sweep.study.is_some() && has_all_runs {
            console.print_aside(&describe_study(&results, &[]));
        }

        console.print(&match console.format {
            Format::Json => report.to_json_text(),
            Format::Human => self.describe(sweep, report, &results),
        });

        // The defaults of a single scenario are worth a line, unless they would bury a failure.
        if let [only] = &report.header.scenarios[..]
            && (self.is_verbose || !text::is_about_failures(&report.verdicts))
        {
            console.print_aside(&describe_defaults(&only.description));
        }
        console.print_stderr(&text::ending(sweep.options.out.as_deref(), report));
        self.print_determinism(sweep, report);
    }

    /// The results for a human. A table or a failure must stay on the screen, so beside those the
    /// text is brief.
    fn describe(&self, sweep: &Sweep<'_>, report: &SweepReport, results: &Results) -> String {
        let Presenter { console, is_verbose, .. } = *self;
        let is_study = sweep.study.is_some();
        let is_brief = !is_verbose && (is_study || text::is_about_failures(&report.verdicts));
        if is_brief {
            text::describe_briefly(console, &sweep.plan, report, is_study)
        } else if self.hides_protocol {
            text::describe_without_protocol(console, &sweep.plan, report, is_verbose)
        } else {
            text::describe(console, &sweep.plan, report, results, is_verbose)
        }
    }

    /// Prints the details behind the problems that repeating the runs has found.
    fn print_determinism(&self, sweep: &Sweep<'_>, report: &SweepReport) {
        let unrepeated = report.execution.unrepeated;
        if unrepeated > 0 {
            let runs = count_of(report.summary.seeds, "run");
            self.console
                .print_stderr(&format!("{unrepeated} of {runs} were not repeated in time\n"));
        }
        // The mismatches are no error if a changed input has explained them.
        let mismatches = &report.execution.mismatches;
        if !mismatches.is_empty() && report.problems().contains(&Problem::NonDeterministic) {
            let text = describe_mismatches(&sweep.plan, mismatches);
            self.console.print_stderr(&format!("error: {text}"));
        }
    }

    /// Writes the pages of the failures that the terminal has not shown, and that of the sweep.
    fn write_remaining_pages(&self, sweep: &Sweep<'_>, report: &SweepReport) {
        if !can_write_pages(report) {
            return;
        }
        failure_pages::write_late(self.console, sweep, report);

        let Sweep { testbed, plan, options, .. } = sweep;
        let Some(out) = &options.out else { return };
        // Each page of a seed repeats its run, which takes seconds for a sandboxed program.
        let draws_seed_pages = report.is_complete()
            && !options.limit.has_length()
            && !plan.units.iter().any(|unit| testbed.needs_sandbox(unit));
        let seed_pages = SeedPages {
            testbed,
            units: &plan.units,
            jobs: options.jobs,
            sweep_events: report.summary.events,
        };
        write_index(self.console, out, report, draws_seed_pages.then_some(seed_pages));
    }
}

/// If the results could not be written, the pages would only repeat that error.
fn can_write_pages(report: &SweepReport) -> bool {
    !report.execution.has_lost_files
}

/// Whether a scenario names no clients, so that seedbed has chosen some.
fn uses_default_workload(report: &SweepReport) -> bool {
    let scenarios = report.header.scenarios.iter();
    scenarios.flat_map(|one| &one.description.defaults).any(|(field, _)| field == "workloads")
}
