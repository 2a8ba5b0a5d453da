//! Reports results to CI services as a JUnit file, or as GitHub annotations and a summary table.

use std::env;
use std::fs::OpenOptions;
use std::io::Write as _;

use seedbed_scenarios::format::Errors;
use seedbed_scenarios::format::Expect;
use seedbed_scenarios::sweep::{DigestMismatch, UnmetCriterion, describe_result};

use crate::junit::{TestResult, TestStatus};
use crate::text::{describe_checks, plain};
use crate::unit_report::UnitReport;
use crate::{Console, assertions};

/// The result of a unit.
fn test_of(report: &UnitReport) -> TestResult {
    let verdict = &report.verdict;
    let status = if verdict.findings.iter().any(|finding| finding.is_violation) {
        TestStatus::Violated
    } else if !verdict.findings.is_empty() {
        TestStatus::Unknown
    } else if verdict.as_expected.is_none() || verdict.no_progress.count > verdict.passed {
        TestStatus::NotJudged
    } else {
        TestStatus::AsExpected
    };
    let findings: Vec<&str> =
        verdict.findings.iter().map(|finding| finding.text.as_str()).collect();
    let class = verdict.unit.scenario.clone();
    let mut evidence = String::new();
    if let (Expect::Violation(expected), Some((_, seed))) =
        (&verdict.unit.criteria.expect, verdict.shown)
    {
        evidence = format!("seed {seed} violates `{}`, as expected\n", expected.property);
    }
    if verdict.no_progress.count > 0 {
        evidence += &(describe_result(std::slice::from_ref(verdict)) + "\n");
    }
    evidence += &describe_checks(verdict.checks.to_report().as_ref());
    evidence += &verdict.warnings.join("\n");
    let commands = Vec::from_iter(report.findings().filter_map(|(_, command)| command));
    TestResult {
        class,
        evidence,
        replay: commands.join("\n"),
        time: report.time,
        ..TestResult::new(&report.name, status, findings.join("\n"))
    }
}

/// One result for each unit, and one for each of its assertions.
pub fn tests_of_units(reports: &[UnitReport]) -> Vec<TestResult> {
    let mut tests = Vec::from_iter(reports.iter().map(test_of));
    for report in reports {
        tests.extend(assertions::tests(&report.name, &report.verdict));
    }
    tests
}

/// Adds each run that was not deterministic to the findings of its unit.
pub fn add_mismatches(reports: &mut [UnitReport], broken: &[DigestMismatch]) {
    for DigestMismatch { unit, seed, .. } in broken {
        let finding = UnmetCriterion::violated(format!("seed {seed} is non-deterministic"));
        reports[*unit].verdict.findings.insert(0, finding);
        reports[*unit].commands.insert(0, None);
    }
}

/// The result of an invalid file.
pub fn test_of_invalid(errors: &Errors) -> TestResult {
    let report = errors.list()[0].report();
    let name = report.file.as_deref().unwrap_or("unreadable file");
    TestResult::new(name, TestStatus::Unknown, report.to_string())
}

/// One result for each finding of `--require-reached`.
pub fn tests_of_unreached(findings: &[UnmetCriterion]) -> impl Iterator<Item = TestResult> {
    (1..).zip(findings).map(|(number, finding)| {
        let name = format!("require-reached {number}");
        TestResult::new(&name, TestStatus::Unknown, finding.text.clone())
    })
}

/// Reports to GitHub Actions, if the command runs there. Writes an annotation to stderr for each
/// unexpected result, and adds a table to the job summary. `others` are the remaining tests.
pub fn report_to_github(console: &Console, reports: &[UnitReport], others: &[TestResult]) {
    if env::var("GITHUB_ACTIONS").as_deref() != Ok("true") {
        return;
    }
    let mut table = String::from("| scenario | seeds | |\n|---|---:|---|\n");
    for test in others {
        if let Some(cell) = annotate(console, test) {
            table += &format!("| {} | | {cell} |\n", test.name);
        }
    }
    for report in reports {
        let (test, verdict) = (test_of(report), &report.verdict);
        let cell = annotate(console, &test).unwrap_or_else(|| match verdict.as_expected {
            None => "not judged here".to_owned(),
            Some(_) => describe_result(std::slice::from_ref(verdict)),
        });
        table += &format!("| {} | {} | {cell} |\n", test.name, verdict.runs);
    }
    let Some(path) = env::var_os("GITHUB_STEP_SUMMARY") else { return };
    let file = OpenOptions::new().create(true).append(true).open(path);
    if let Err(error) = file.and_then(|mut file| file.write_all(table.as_bytes())) {
        console.print_stderr(&format!("GITHUB_STEP_SUMMARY: {error}\n"));
    }
}

/// Prints the annotation of an unexpected result, and returns its cell for the table.
fn annotate(console: &Console, test: &TestResult) -> Option<String> {
    let level = match test.status {
        TestStatus::AsExpected | TestStatus::NotJudged => return None,
        TestStatus::Violated => "error",
        TestStatus::Unknown => "warning",
    };
    let findings = plain(test.findings.trim_end());
    let title = escape_command(&test.name).replace(':', "%3A").replace(',', "%2C");
    let text = escape_command(&format!("{findings}\n{}", test.replay));
    console.print_stderr(&format!("{}{level} title={title}::{text}\n", console.verbatim("::")));

    let mut cell = format!("**{findings}**");
    cell.extend(test.replay.lines().map(|command| format!("\n`{command}`")));
    Some(cell.replace('|', "\\|").replace('\n', "<br>"))
}

/// Escapes text for a GitHub workflow command, which must be one line.
fn escape_command(text: &str) -> String {
    text.trim_end().replace('%', "%25").replace('\r', "%0D").replace('\n', "%0A")
}
