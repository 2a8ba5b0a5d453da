//! Reports results to CI services as a JUnit file, or as GitHub annotations and a summary table.

use std::env;
use std::fs::OpenOptions;
use std::io::{self, Write as _};
use std::time::Duration;

use seedbed_scenarios::format::Errors;
use seedbed_scenarios::format::Expect;
use seedbed_scenarios::sweep::{
    SweepOutcome, SweepPlan, UnitVerdict, UnmetCriterion, describe_result,
};

use crate::Console;
use crate::commands::unit_name;
use crate::junit::{TestResult, TestStatus};
use crate::text::describe_checks;
use crate::text::replay_command;

/// The result of a unit, as far as its verdict shows it.
pub fn test_of(name: &str, verdict: &UnitVerdict) -> TestResult {
    let status = if verdict.findings.iter().any(|finding| finding.is_violation) {
        TestStatus::Violated
    } else if !verdict.findings.is_empty() {
        TestStatus::Unproven
    } else if verdict.as_expected.is_none() {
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
    evidence += &describe_checks(verdict.checks.to_report().as_ref());
    evidence += &verdict.warnings.join("\n");
    TestResult { class, evidence, ..TestResult::new(name, status, findings.join("\n")) }
}

/// One result for each unit of a sweep.
pub fn tests_of_sweep(
    console: &Console,
    plan: &SweepPlan,
    outcome: &SweepOutcome,
) -> Vec<TestResult> {
    let mut tests = Vec::new();
    for (index, unit) in plan.units.iter().enumerate() {
        let mut verdict = outcome.verdicts[index].clone();
        let broken = outcome.broken.iter().filter(|broken| broken.unit == index);
        let texts = broken.map(|broken| format!("seed {} is non-deterministic", broken.seed));
        verdict.findings.splice(..0, texts.map(|text| UnmetCriterion { text, is_violation: true }));
        let mut test = test_of(&unit_name(plan, unit), &verdict);
        let kept = outcome.written.iter().filter(|written| written.job.unit == index);
        if let Some(written) = kept.min_by_key(|written| written.report.failure.is_too_slow()) {
            test.replay = replay_command(console, &written.path);
        }
        test.time = Some(Duration::from_secs_f64(outcome.seconds[index]));
        tests.push(test);
    }
    tests
}

/// The result of an invalid file.
pub fn test_of_invalid(errors: &Errors) -> TestResult {
    let report = errors.list()[0].report();
    let name = report.file.as_deref().unwrap_or("unreadable file");
    TestResult::new(name, TestStatus::Unproven, report.to_string())
}

/// One result for each finding of `--require-reached`.
pub fn tests_of_unreached(findings: &[UnmetCriterion]) -> impl Iterator<Item = TestResult> {
    (1..).zip(findings).map(|(number, finding)| {
        let name = format!("require-reached {number}");
        TestResult::new(&name, TestStatus::Unproven, finding.text.clone())
    })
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
    for (test, verdict) in tests_of_sweep(console, plan, outcome).into_iter().zip(&outcome.verdicts)
    {
        let TestResult { name, status, findings, replay, .. } = test;
        let runs = verdict.runs;
        let result = match status {
            TestStatus::AsExpected => describe_result(std::slice::from_ref(verdict)),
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
