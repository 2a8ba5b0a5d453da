//! The result of grading, as text, JSON and JUnit.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;

use quick_junit::{NonSuccessKind, Report, TestCase, TestCaseStatus, TestSuite};
use seedbed_commands::files::write_file;
use seedbed_commands::{CommandError, Console, Exit};
use seedbed_labs::raft::StateField;
use seedbed_scenarios::OutputFolder;
use seedbed_scenarios::format::{FORMAT_VERSION, StoredKind};
use seedbed_scenarios::util::text::count_of;
use serde::Serialize;
use serde_json::{Value, json};

use crate::lab::{Lab, LabName, LabPart, LabTest};
use crate::problem::{TestProblem, wrapped};

#[derive(Clone, Debug)]
pub struct Marks {
    pub lab: &'static str,
    pub parts: Vec<PartMarks>,
    /// Whether each test gets at least its usual number of seeds.
    has_all_seeds: bool,
    /// What the student can do about a test that could not read the state.
    how_to_show_state: String,
}

#[derive(Clone, Debug)]
pub struct PartMarks {
    pub name: String,
    pub title: String,
    pub tests: Vec<TestMarks>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Grade {
    Pass,
    Fail,
    /// The runs are unknown. The test gives no points.
    Unknown,
    /// The grading has stopped before this test was over.
    NotRun,
    /// No run has failed, but the solution hides a field that the test needs. It gives no points.
    NotJudged,
    /// The test does not suit this solution, and counts for nothing.
    Skipped,
}

#[derive(Clone, Debug, Serialize)]
pub struct TestMarks {
    pub name: String,
    pub result: Grade,
    pub points: u64,
    pub points_max: u64,
    pub seeds: u64,
    pub failed_seeds: u64,
    pub problem: Option<TestProblem>,
    /// The fields that a server has not shown in some run, so that rules were skipped.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub hidden: BTreeSet<StateField>,
    /// The reason for [`Grade::NotJudged`] or [`Grade::Skipped`].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
}

impl TestMarks {
    pub fn not_run(test: &LabTest) -> TestMarks {
        TestMarks {
            name: test.name.clone(),
            result: Grade::NotRun,
            points: 0,
            points_max: test.points,
            seeds: 0,
            failed_seeds: 0,
            problem: None,
            hidden: BTreeSet::new(),
            reason: None,
        }
    }

    pub fn skipped(test: &LabTest, reason: &str) -> TestMarks {
        let reason = Some(reason.to_owned());
        TestMarks { result: Grade::Skipped, points_max: 0, reason, ..TestMarks::not_run(test) }
    }

    /// Concludes a test none of whose seeds has failed.
    pub fn conclude(&mut self, test: &LabTest) {
        if let Some(field) = test.reads.iter().find(|field| self.hidden.contains(field)) {
            self.result = Grade::NotJudged;
            self.reason = Some(format!("a server does not show {field}"));
        } else {
            self.result = Grade::Pass;
            self.points = test.points;
        }
    }

    /// The line of this test in the table of its part.
    pub fn describe(&self, console: &Console) -> String {
        let seeds = count_of(self.seeds, "seed");
        let property = self.problem.as_ref().map_or("", |problem| &problem.property);
        let reason = self.reason.as_deref().unwrap_or_default();
        let (word, remark) = match self.result {
            Grade::Pass if self.hidden.is_empty() => (console.green("pass"), seeds),
            Grade::Pass => (console.green("pass"), seeds + ", with fewer rules"),
            Grade::Fail => (console.red("FAIL"), property.to_owned()),
            Grade::Unknown => (console.yellow("????"), property.to_owned()),
            Grade::NotJudged => (console.yellow("????"), format!("not judged: {reason}")),
            Grade::Skipped => (console.yellow("----"), format!("skipped: {reason}")),
            Grade::NotRun => (console.yellow("----"), "not run".to_owned()),
        };
        let score = format!("{}/{}", self.points, self.points_max);
        format!("  {word}  {:<28} {score:>5}  {remark}\n", self.name)
    }

    /// Tests with the same key show the same mistake, as far as the grader can tell.
    pub fn finding_key(&self) -> Option<&str> {
        let problem = self.problem.as_ref()?;
        // All tests of a student's own folder fail with one property, and have no rule.
        let is_own_test = problem.rule.is_empty() && self.result == Grade::Fail;
        Some(if is_own_test { &self.name } else { &problem.property })
    }

    fn to_junit(&self, class: &str) -> TestCase {
        let mut status = match self.result {
            Grade::Pass => TestCaseStatus::success(),
            Grade::Fail => TestCaseStatus::non_success(NonSuccessKind::Failure),
            Grade::Unknown | Grade::NotJudged => TestCaseStatus::non_success(NonSuccessKind::Error),
            Grade::NotRun | Grade::Skipped => TestCaseStatus::skipped(),
        };
        if let Some(reason) = &self.reason {
            status.set_message(reason);
        }
        if let Some(problem) = &self.problem {
            status.set_message(&problem.property);
            status.set_description(textwrap::dedent(&problem.describe()));
        }
        let mut case = TestCase::new(&self.name, status);
        case.set_classname(class);
        case.add_property(("points".to_owned(), self.points.to_string()));
        case.add_property(("points_max".to_owned(), self.points_max.to_string()));
        case
    }
}

/// One mistake, and the tests that it fails.
#[derive(Debug, Serialize)]
struct Finding<'a> {
    name: &'a str,
    tests: Vec<&'a str>,
    problem: &'a TestProblem,
}

/// The points of some tests.
#[derive(Clone, Copy, Debug, Default)]
struct Score {
    points: u64,
    points_max: u64,
}

impl Score {
    fn of<'a>(tests: impl IntoIterator<Item = &'a TestMarks>) -> Score {
        let mut score = Score::default();
        for test in tests {
            score.points += test.points;
            score.points_max += test.points_max;
        }
        score
    }
}

impl Marks {
    /// The marks before the first test has run.
    pub fn new(name: LabName, lab: &Lab, has_all_seeds: bool, how_to_show_state: &str) -> Marks {
        let part_of = |part: &LabPart| PartMarks {
            name: part.name.clone(),
            title: part.title.clone(),
            tests: part.tests.iter().map(TestMarks::not_run).collect(),
        };
        Marks {
            lab: name.as_str(),
            parts: lab.parts.iter().map(part_of).collect(),
            has_all_seeds,
            how_to_show_state: how_to_show_state.to_owned(),
        }
    }

    /// The marks of the test with this name.
    pub fn of(&mut self, test: &LabTest) -> &mut TestMarks {
        let mut tests = self.parts.iter_mut().flat_map(|part| &mut part.tests);
        tests.find(|marks| marks.name == test.name).expect("a test of the lab")
    }

    fn tests(&self) -> impl Iterator<Item = &TestMarks> {
        self.parts.iter().flat_map(|part| &part.tests)
    }

    pub fn exit(&self) -> Exit {
        if self.tests().all(|test| test.result == Grade::Skipped) {
            return Exit::NothingRan;
        }
        let exit_of = |test: &TestMarks| match test.result {
            Grade::Pass | Grade::Skipped => Exit::Success,
            Grade::Fail => Exit::Violated,
            Grade::Unknown | Grade::NotJudged => Exit::Unknown,
            Grade::NotRun => Exit::Interrupted,
        };
        self.tests().map(exit_of).fold(Exit::Success, Exit::or)
    }

    /// Prints the score, and writes the JUnit file and `marks.json` in the folder `out`.
    pub fn publish(
        &self,
        console: &Console,
        out: Option<&OutputFolder>,
        junit: Option<&Path>,
    ) -> Result<(), CommandError> {
        console.print_aside(&self.describe_findings());
        console.print_aside(&self.describe_hidden_fields());
        console.print_result(|| self.to_json(), || self.describe_parts());
        let Score { points, points_max } = Score::of(self.tests());
        console.conclude(match self.why_incomplete() {
            None => format!("score {points} of {points_max}"),
            Some(why) => format!("incomplete score {points} of {points_max}: {why}"),
        });
        if let Some(out) = out {
            out.file("marks.json").write(format!("{:#}\n", self.to_json()))?;
        }
        let Some(path) = junit else { return Ok(()) };
        let text = self.to_junit().map_err(CommandError::disk(path))?;
        write_file(path, text.as_bytes())
    }

    /// Why the points are not those of a whole grading, if they are not.
    fn why_incomplete(&self) -> Option<String> {
        let count = |grade| self.tests().filter(|test| test.result == grade).count() as u64;
        let reasons = [
            (Grade::NotRun, "not finished"),
            (Grade::NotJudged, "not judged"),
            (Grade::Unknown, "without a verdict"),
        ];
        match reasons.into_iter().find(|(grade, _)| count(*grade) > 0) {
            Some((grade, words)) => Some(format!("{} {words}", count_of(count(grade), "test"))),
            None => (!self.has_all_seeds).then(|| "fewer seeds than usual".to_owned()),
        }
    }

    /// The distinct mistakes, each with the tests that show it.
    fn findings(&self) -> Vec<Finding<'_>> {
        let mut findings: Vec<Finding<'_>> = Vec::new();
        for test in self.tests() {
            let (Some(name), Some(problem)) = (test.finding_key(), &test.problem) else { continue };
            match findings.iter_mut().find(|known| known.name == name) {
                Some(known) => {
                    known.tests.push(&test.name);
                    // Only the test that has shown it first has a page.
                    if problem.page.is_some() {
                        known.problem = problem;
                    }
                }
                None => findings.push(Finding { name, problem, tests: vec![&test.name] }),
            }
        }
        // A broken rule is a cause, whereas a missed deadline is often only a consequence.
        findings.sort_by_key(|finding| !finding.problem.is_rule_certain);
        findings
    }

    fn describe_findings(&self) -> String {
        let findings = self.findings();
        if findings.is_empty() {
            return String::new();
        }
        let mut text = format!("\n{}:\n", count_of(findings.len() as u64, "finding"));
        for Finding { name, problem, tests } in findings {
            text += &format!("  {name}, in {}\n", count_of(tests.len() as u64, "test"));
            text += &(problem.describe_rule() + &problem.describe_replay());
        }
        text
    }

    fn describe_hidden_fields(&self) -> String {
        let hidden = BTreeSet::from_iter(self.tests().flat_map(|test| &test.hidden));
        if hidden.is_empty() {
            return String::new();
        }
        let mut text = "\n".to_owned();
        for field in hidden {
            let tests = self.tests().filter(|test| test.hidden.contains(field)).count() as u64;
            let warning = format!("in {}, {}", count_of(tests, "test"), field.warning());
            text += &wrapped("warning: ", &warning);
        }
        text + &wrapped("   help: ", &self.how_to_show_state)
    }

    /// The score of each part, on one line.
    fn describe_parts(&self) -> String {
        let scores = self.parts.iter().map(|part| {
            let Score { points, points_max } = Score::of(&part.tests);
            format!("{} {points}/{points_max}", part.name)
        });
        format!("\nparts: {}\n", Vec::from_iter(scores).join(", "))
    }

    fn to_json(&self) -> Value {
        let parts = self.parts.iter().map(|PartMarks { name, title, tests }| {
            let Score { points, points_max } = Score::of(tests);
            json!({
                "name": name, "title": title,
                "points": points, "points_max": points_max, "tests": tests,
            })
        });
        let Score { points, points_max } = Score::of(self.tests());
        let parts = Vec::from_iter(parts);
        json!({
            "kind": StoredKind::Marks, "format_version": FORMAT_VERSION,
            "lab": self.lab, "points": points, "points_max": points_max, "parts": parts,
            "is_complete": self.why_incomplete().is_none(), "findings": self.findings(),
        })
    }

    fn to_junit(&self) -> io::Result<String> {
        let mut report = Report::new(format!("{}-lab", self.lab));
        for part in &self.parts {
            let mut suite = TestSuite::new(format!("Part {}: {}", part.name, part.title));
            let class = format!("{}-lab.{}", self.lab, part.name);
            suite.add_test_cases(part.tests.iter().map(|test| test.to_junit(&class)));
            report.add_test_suite(suite);
        }
        seedbed_commands::junit::to_xml(&report).map_err(io::Error::other)
    }
}
