//! Presents the report of a sweep as tests, for a JUnit file and for GitHub.

use std::path::Path;
use std::slice;

use seedbed_scenarios::format::{Errors, Expect};
use seedbed_scenarios::sweep::{
    DigestMismatch, Finding, Problem, Standing, SweepReport, describe_result,
};

use super::github::{self, SummaryRow};
use super::regressions;
use super::unit_report::UnitReport;
use crate::junit::{self, TestResult, TestStatus};
use crate::text::describe_checks;
use crate::{CommandError, Console, assertions};

/// Writes the JUnit file if there is one, and reports to GitHub if the command runs there.
/// `invalid` has the errors of the scenario files that did not run, as far as they are known.
pub(super) fn report_to_ci(
    console: &Console,
    report: &SweepReport,
    invalid: &[Errors],
    junit_file: Option<&Path>,
) -> Result<(), CommandError> {
    let mut units = UnitReport::all_of(console, report);
    if report.problems().contains(&Problem::NonDeterministic) {
        for DigestMismatch { unit, seed, .. } in &report.execution.mismatches {
            let finding = Finding::violated(format!("seed {seed} is non-deterministic"));
            units[*unit].verdict.findings.insert(0, finding);
            units[*unit].commands.insert(0, None);
        }
    }
    let mut tests = tests_of_problems(console, report, invalid);
    let of_units = Vec::from_iter(units.iter().map(test_of));

    let unmet = tests.iter().filter(|test| test.is_unmet());
    let mut rows =
        Vec::from_iter(unmet.map(|test| SummaryRow { test, runs: None, result: String::new() }));
    for (test, UnitReport { verdict, .. }) in of_units.iter().zip(&units) {
        let result = match verdict.standing() {
            Standing::Open => "not judged here".to_owned(),
            _ => describe_result(slice::from_ref(verdict)),
        };
        rows.push(SummaryRow { test, runs: Some(verdict.runs), result });
    }
    github::report(console, &rows);

    let Some(file) = junit_file else { return Ok(()) };
    tests.extend(of_units);
    for unit in &units {
        tests.extend(assertions::tests(&unit.name, &unit.verdict));
    }
    junit::write(file, "scenarios", &tests)
}

/// The result of a unit.
fn test_of(report: &UnitReport) -> TestResult {
    let verdict = &report.verdict;
    let status = match verdict.standing() {
        Standing::Violated => TestStatus::Violated,
        Standing::Unknown => TestStatus::Unknown,
        Standing::Open => TestStatus::NotJudged,
        // That is an answer to a question, but no test has passed there.
        Standing::Expected if verdict.no_progress.count > verdict.passed => TestStatus::NotJudged,
        Standing::Expected => TestStatus::AsExpected,
    };
    let findings: Vec<&str> =
        verdict.findings.iter().map(|finding| finding.text.as_str()).collect();
    let class = verdict.unit.scenario.clone();
    let mut evidence = String::new();
    if let (Expect::Violation(expected), Some(seed)) =
        (&verdict.unit.criteria.expect, verdict.expected_violation_seed)
    {
        evidence = format!("seed {seed} violates `{}`, as expected\n", expected.property);
    }
    if verdict.no_progress.count > 0 {
        evidence += &(describe_result(slice::from_ref(verdict)) + "\n");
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

/// The result of an invalid file.
fn test_of_invalid(errors: &Errors) -> TestResult {
    let report = errors.list()[0].report();
    let name = report.file.as_deref().unwrap_or("unreadable file");
    TestResult::new(name, TestStatus::Unknown, report.to_string())
}

/// At least one result for each problem, so that a CI service never shows a pass for a sweep that
/// has not passed. Where the report has details, they take the place of the problem's name.
fn tests_of_problems(
    console: &Console,
    report: &SweepReport,
    invalid: &[Errors],
) -> Vec<TestResult> {
    let regressions = report.header.circumstances.regressions.iter();
    let mut tests = Vec::from_iter(regressions.map(|entry| regressions::test_of(console, entry)));
    for problem in report.problems() {
        match problem {
            Problem::RegressionFails
            | Problem::RegressionInvalid
            | Problem::RegressionUndecided => {}
            Problem::NonDeterministic if !report.execution.mismatches.is_empty() => {}
            Problem::InvalidFiles if !invalid.is_empty() => {
                tests.extend(invalid.iter().map(test_of_invalid));
            }
            Problem::Unreached => {
                for (number, finding) in (1..).zip(report.unreached()) {
                    let name = format!("require-reached {number}");
                    tests.push(TestResult::new(&name, TestStatus::Unknown, finding.text));
                }
            }
            _ => {
                let has_failed = problem == Problem::NonDeterministic;
                let status = if has_failed { TestStatus::Violated } else { TestStatus::Unknown };
                tests.push(TestResult::new(&problem.to_string(), status, problem.to_string()));
            }
        }
    }
    tests
}
