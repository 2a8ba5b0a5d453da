//! Reports results to CI services as a JUnit file, or as GitHub annotations and a summary table.

use std::env;
use std::fs::OpenOptions;
use std::io::{self, Write as _};
use std::time::Duration;

use quick_junit::{NonSuccessKind, Report, TestCase, TestCaseStatus, TestSuite};
use seedbed_scenarios::format::Errors;
use seedbed_scenarios::sweep::{Finding, SweepOutcome, SweepPlan};

use crate::Console;
use crate::commands::unit_name;
use crate::text::replay_command;

/// How a CI service should show a unit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TestStatus {
    AsExpected,
    /// A shard leaves the verdict to `merge`.
    NotJudged,
    Violated,
    /// The runs proved nothing.
    Unproven,
}

/// The result of a unit.
struct TestResult {
    status: TestStatus,
    /// The unexpected findings, one on each line.
    findings: String,
    /// The command that replays a failure. Empty if no run failed.
    replay: String,
}

fn result_of(unit: usize, console: &Console, outcome: &SweepOutcome) -> TestResult {
    let verdict = &outcome.verdicts[unit];
    let broken = outcome.broken.iter().filter(|broken| broken.unit == unit);
    let mut findings: Vec<String> =
        broken.map(|broken| format!("seed {} is non-deterministic", broken.seed)).collect();
    let is_violated =
        !findings.is_empty() || verdict.findings.iter().any(|finding| finding.is_violation);
    findings.extend(verdict.findings.iter().map(|finding| finding.text.clone()));
    let status = if is_violated {
        TestStatus::Violated
    } else if !findings.is_empty() {
        TestStatus::Unproven
    } else if verdict.as_expected.is_none() {
        TestStatus::NotJudged
    } else {
        TestStatus::AsExpected
    };
    let written = outcome.written.iter().find(|written| written.job.unit == unit);
    let replay = written.map(|written| replay_command(console, &written.path)).unwrap_or_default();
    TestResult { status, findings: findings.join("\n"), replay }
}

/// A JUnit file in which each scenario is a test. It has no timestamps.
pub fn junit(
    console: &Console,
    plan: &SweepPlan,
    outcome: &SweepOutcome,
    invalid: &[Errors],
    unreached: &[Finding],
) -> io::Result<String> {
    let mut suite = TestSuite::new("scenarios");
    for report in invalid.iter().map(|errors| errors.list()[0].report()) {
        let name = report.file.as_deref().unwrap_or("unreadable file");
        suite.add_test_case(error_case(name, &report.to_string()));
    }
    for (index, finding) in unreached.iter().enumerate() {
        suite.add_test_case(error_case(&format!("require-reached {}", index + 1), &finding.text));
    }
    for (index, unit) in plan.units.iter().enumerate() {
        let status = junit_status(&result_of(index, console, outcome));
        let mut case = TestCase::new(unit_name(plan, unit), status);
        case.set_classname(&unit.scenario.name);
        case.set_time(Duration::from_secs_f64(outcome.seconds[index]));
        suite.add_test_case(case);
    }
    let mut report = Report::new("seedbed");
    report.add_test_suite(suite);
    report.to_string().map_err(io::Error::other)
}

fn error_case(name: &str, message: &str) -> TestCase {
    let mut status = TestCaseStatus::non_success(NonSuccessKind::Error);
    status.set_message(message);
    let mut case = TestCase::new(name, status);
    case.set_classname(name);
    case
}

fn junit_status(TestResult { status, findings, replay }: &TestResult) -> TestCaseStatus {
    let kind = match status {
        TestStatus::AsExpected => return TestCaseStatus::success(),
        TestStatus::NotJudged => return TestCaseStatus::skipped(),
        TestStatus::Violated => NonSuccessKind::Failure,
        TestStatus::Unproven => NonSuccessKind::Error,
    };
    let mut status = TestCaseStatus::non_success(kind);
    status.set_message(findings.lines().next().unwrap_or_default());
    status.set_description(format!("{findings}\n{replay}"));
    status
}

/// Reports to GitHub Actions, if the sweep runs there. Writes an annotation to stderr for each
/// scenario with an unexpected result, and adds a table to the job summary.
pub fn report_to_github(
    console: &Console,
    plan: &SweepPlan,
    outcome: &SweepOutcome,
) -> io::Result<()> {
    if env::var("GITHUB_ACTIONS").as_deref() != Ok("true") {
        return Ok(());
    }
    let mut page = String::from("| scenario | seeds | |\n|---|---:|---|\n");
    for (index, unit) in plan.units.iter().enumerate() {
        let (name, runs) = (unit_name(plan, unit), outcome.verdicts[index].runs);
        let TestResult { status, findings, replay } = result_of(index, console, outcome);
        let result = match status {
            TestStatus::AsExpected => "as expected".to_owned(),
            TestStatus::NotJudged => "not judged here".to_owned(),
            TestStatus::Violated | TestStatus::Unproven => {
                let level = if status == TestStatus::Violated { "error" } else { "warning" };
                let title = escape_command(&name).replace(':', "%3A").replace(',', "%2C");
                let text = escape_command(&format!("{findings}\n{replay}"));
                let command = console.verbatim("::");
                console.print_stderr(&format!("{command}{level} title={title}::{text}\n"));
                let cell = findings.replace('|', "\\|").replace('\n', "<br>");
                format!("**{cell}** `{replay}`")
            }
        };
        page += &format!("| {name} | {runs} | {result} |\n");
    }
    let Some(path) = env::var_os("GITHUB_STEP_SUMMARY") else { return Ok(()) };
    OpenOptions::new().create(true).append(true).open(path)?.write_all(page.as_bytes())
}

/// Escapes text for a GitHub workflow command, which must be one line.
fn escape_command(text: &str) -> String {
    text.trim_end().replace('%', "%25").replace('\r', "%0D").replace('\n', "%0A")
}
