//! Writes the file of `--junit`.

use std::path::Path;
use std::time::Duration;

use quick_junit::{NonSuccessKind, Report, SerializeError, TestCase, TestCaseStatus, TestSuite};
use seedbed_scenarios::format::read_regular;

use crate::files::write_file;
use crate::text::plain;
use crate::{CommandError, Exit};

/// How a CI service should show a test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TestStatus {
    /// The test passed, or found the violation that it expects.
    AsExpected,
    /// A shard leaves the verdict to `merge`, or a point of a question made no progress.
    NotJudged,
    /// The test found a violation.
    Violated,
    /// The test has neither passed nor failed.
    Unknown,
}

/// The result of a scenario or a history.
#[derive(Debug)]
pub struct TestResult {
    /// The name of the test.
    pub name: String,
    /// CI services group their tests by this name.
    pub class: String,
    /// The verdict.
    pub status: TestStatus,
    /// The unexpected findings, one on each line.
    pub findings: String,
    /// The commands that repeat the findings, one on each line.
    pub replay: String,
    /// The checked and the skipped properties, and the warnings.
    pub evidence: String,
    /// The real time that the test took, if it is known.
    pub time: Option<Duration>,
}

impl TestResult {
    /// A test that is its own class.
    pub fn new(name: &str, status: TestStatus, findings: String) -> TestResult {
        let name = name.to_owned();
        TestResult {
            class: name.clone(),
            name,
            status,
            findings,
            replay: String::new(),
            evidence: String::new(),
            time: None,
        }
    }

    /// Whether it keeps the command from passing.
    pub fn is_unmet(&self) -> bool {
        matches!(self.status, TestStatus::Violated | TestStatus::Unknown)
    }

    fn to_case(&self) -> TestCase {
        let findings = plain(&self.findings);
        let problem = |kind| {
            let mut status = TestCaseStatus::non_success(kind);
            status.set_message(findings.lines().next().unwrap_or_default());
            status.set_description(format!("{findings}\n{}", self.replay));
            status
        };
        let status = match self.status {
            TestStatus::AsExpected => TestCaseStatus::success(),
            TestStatus::NotJudged => TestCaseStatus::skipped(),
            TestStatus::Violated => problem(NonSuccessKind::Failure),
            TestStatus::Unknown => problem(NonSuccessKind::Error),
        };
        let mut case = TestCase::new(&self.name, status);
        case.set_classname(&self.class);
        if !self.evidence.is_empty() {
            case.set_system_out(plain(&self.evidence));
        }
        case.time = self.time;
        case
    }
}

/// Writes one suite without timestamps.
pub fn write(file: &Path, suite: &str, tests: &[TestResult]) -> Result<(), CommandError> {
    let mut suite = TestSuite::new(suite);
    suite.add_test_cases(tests.iter().map(TestResult::to_case));
    let mut report = Report::new("seedbed");
    report.add_test_suite(suite);
    let text = to_xml(&report).map_err(|error| CommandError::new(Exit::Internal, error))?;
    write_file(file, text.as_bytes())
}

/// The text of a report.
pub fn to_xml(report: &Report) -> Result<String, SerializeError> {
    // The library removes the control characters, but XML forbids these two as well.
    Ok(report.to_string()?.replace('\u{fffe}', "\\ufffe").replace('\u{ffff}', "\\uffff"))
}

/// Whether a file has a JUnit report.
pub(crate) fn is_report(path: &Path) -> bool {
    read_regular(path).is_ok_and(|bytes| String::from_utf8_lossy(&bytes).contains("<testsuites"))
}
