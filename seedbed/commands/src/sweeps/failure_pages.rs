//! Chooses the failures of a sweep that get a page, and the time at which each is drawn.
//!
//! Drawing a page repeats its run, and also gives the failure an *excerpt*: the part of its
//! explanation that the terminal quotes. So the pages that the terminal needs are drawn early, and
//! all others when nothing else is left to do.

use seedbed_scenarios::OutputFile;
use seedbed_scenarios::failure::FailureReport;
use seedbed_scenarios::harness::Sweep;
use seedbed_scenarios::sweep::{SweepEnd, SweepReport, WrittenFailure};

use super::text;
use crate::Console;
use crate::pages::{DrawnPage, draw_pages, write_pages};
use crate::text::shell_path;

/// Draws the pages of the failures that the terminal shows, and those of external programs.
pub(super) fn draw_early(
    console: &Console,
    sweep: &Sweep<'_>,
    report: &SweepReport,
) -> Vec<DrawnPage> {
    let failures = failures_with_pages(report, Time::Early);
    // An external program takes seconds to repeat, so the user hears of its failure first.
    let slow = failures.iter().find(|(_, one)| one.failure.external.is_some());
    if let Some((path, FailureReport { failure, .. })) = slow {
        console.print_stderr(&format!(
            "seed {}: {}\n  saved in {}; repeating it for the details\n",
            failure.seed,
            failure.message.lines().next().unwrap_or_default(),
            shell_path(path)
        ));
    }
    draw_pages(sweep.testbed, console, &failures, sweep.options.jobs)
}

/// Draws and writes the pages of the other failures.
pub(super) fn write_late(console: &Console, sweep: &Sweep<'_>, report: &SweepReport) {
    let failures = failures_with_pages(report, Time::Late);
    write_pages(sweep.testbed, console, &failures, sweep.options.jobs);
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Time {
    Early,
    Late,
}

/// The shortest failure of each signature, if its page is drawn at this `time`.
fn failures_with_pages(report: &SweepReport, time: Time) -> Vec<(&OutputFile, &FailureReport)> {
    let shown = text::shown_failures(report).take(text::FAILURES_MAX);
    let shown_jobs = Vec::from_iter(shown.map(|(_, written)| written.job));
    let time_of = |written: &WrittenFailure| {
        let is_external = written.report.failure.external.is_some();
        if is_external || shown_jobs.contains(&written.job) { Time::Early } else { Time::Late }
    };
    let is_time_up = report.header.circumstances.ended == SweepEnd::TimeUp;

    let mut failures = Vec::new();
    for group in &report.summary.signatures {
        let Some(written) = report.representative(&group.signature) else { continue };
        // Without time, expected failures such as planted bugs get no page.
        if time_of(written) == time && (!is_time_up || report.is_unexpected(written)) {
            failures.push((&written.path, &written.report));
        }
    }
    failures
}
