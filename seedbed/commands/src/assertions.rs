//! Lists the programs' own assertions, as text and as JUnit tests.

use seedbed_scenarios::run::RunRecord;
use seedbed_scenarios::sweep::{AssertionStatus, AssertionTally, UnitVerdict, count_statuses};

use crate::junit::{TestResult, TestStatus};

/// A table without `-v` has at most this many assertions.
const ROWS_MAX: usize = 30;

/// Counts the assertions of one run. Empty if it has none.
pub fn count_in_run(record: &RunRecord) -> String {
    let mut tally = AssertionTally::default();
    tally.add(&record.assertions);
    count_statuses(&tally.summarize(1))
}

/// One table for each unit that has assertions. `names` has the name of each unit.
pub fn tables(verdicts: &[UnitVerdict], names: &[String], is_verbose: bool) -> String {
    let mut text = String::new();
    for (UnitVerdict { assertions, .. }, name) in verdicts.iter().zip(names) {
        if assertions.is_empty() {
            continue;
        }
        let shown = if is_verbose { assertions.len() } else { assertions.len().min(ROWS_MAX) };
        let mut rows = vec![["result", "kind", "seeds", "property"].map(str::to_owned)];
        for assertion in &assertions[..shown] {
            rows.push([
                assertion.status.to_string(),
                assertion.kind.to_string(),
                assertion.seeds.to_string(),
                assertion.title().to_owned(),
            ]);
        }
        let [first, second, third] =
            [0, 1, 2].map(|column| rows.iter().map(|row| row[column].len()).max().unwrap_or(0));
        text += &format!("assertions of {name}: {}\n", count_statuses(assertions));
        for [status, kind, seeds, title] in rows {
            text += &format!("  {status:first$}  {kind:second$}  {seeds:third$}  {title}\n");
        }
        if shown < assertions.len() {
            text += &format!("  and {} more; `sweep -v` lists all\n", assertions.len() - shown);
        }
    }
    text
}

/// One test for each assertion of the unit `name`. None fails if the unit is as expected.
pub fn tests(name: &str, verdict: &UnitVerdict) -> Vec<TestResult> {
    let has_failed = verdict.exit() == crate::Exit::Violated;
    let mut tests = Vec::new();
    for assertion in &verdict.assertions {
        let unmet = assertion.describe_unmet(verdict.runs);
        let is_finding =
            verdict.findings.iter().any(|finding| Some(&finding.text) == unmet.as_ref());
        let status = match assertion.status {
            AssertionStatus::Held => TestStatus::AsExpected,
            AssertionStatus::Violated if has_failed => TestStatus::Violated,
            AssertionStatus::NeverReached if is_finding => TestStatus::Unknown,
            AssertionStatus::Violated | AssertionStatus::NeverReached => TestStatus::NotJudged,
        };
        let mut evidence = format!("{} (seeds: {})", assertion.status, assertion.seeds);
        if let Some(location) = &assertion.location {
            evidence += &format!("\nat {location}");
        }
        let title = format!("{}: {}", assertion.kind, assertion.title());
        let test = TestResult::new(&title, status, unmet.unwrap_or_else(|| evidence.clone()));
        tests.push(TestResult { class: name.to_owned(), evidence, ..test });
    }
    tests
}
