//! The result of grading, as text, JSON and JUnit.

use std::io;
use std::path::{Path, PathBuf};

use quick_junit::{NonSuccessKind, Report, TestCase, TestCaseStatus, TestSuite};
use seedbed_commands::files::write_file;
use seedbed_commands::text::shell_path;
use seedbed_commands::{CommandError, Console, Exit};
use seedbed_scenarios::OutputFolder;
use seedbed_scenarios::util::text::count_of;
use serde::Serialize;
use serde_json::{Value, json};
use textwrap::WordSplitter;

use crate::lab::{Lab, LabName, LabPart, LabTest};

/// The width to which the text of a rule is wrapped.
const COLUMNS: usize = 100;

fn wrapping<'a>() -> textwrap::Options<'a> {
    textwrap::Options::new(COLUMNS).break_words(false).word_splitter(WordSplitter::NoHyphenation)
}

#[derive(Clone, Debug)]
pub struct Marks {
    pub lab: &'static str,
    pub parts: Vec<PartMarks>,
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
    /// The grading has stopped before this test.
    NotRun,
    /// The test does not suit this solution, and counts for nothing.
    NotJudged,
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
    /// The rules that it has skipped, or the reason for [`Grade::NotJudged`].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub skipped: Option<String>,
}

/// The reason why a test gives no points. It describes the shortest failing run.
#[derive(Clone, Debug, Default, Serialize)]
pub struct TestProblem {
    pub property: String,
    pub rule: String,
    /// Whether the run has broken that rule. Otherwise it is only the subject of the test.
    pub is_rule_certain: bool,
    pub message: String,
    /// A string, because JSON readers may round large numbers. Empty if no seed is the cause.
    pub seed: String,
    pub file: Option<PathBuf>,
    pub page: Option<PathBuf>,
    /// The file with all prints of a program, if it has any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub log: Option<PathBuf>,
    pub replay: Option<String>,
    /// Whether an earlier test of the part has failed with the same property.
    #[serde(skip)]
    pub is_repeated: bool,
}

impl TestProblem {
    pub fn nondeterministic(seed: u64) -> TestProblem {
        TestProblem {
            property: "deterministic".to_owned(),
            rule: "The handout: a solution uses no HashMap, thread, real clock or static variable."
                .to_owned(),
            is_rule_certain: true,
            message: "two runs of the same seed differ".to_owned(),
            seed: seed.to_string(),
            ..TestProblem::default()
        }
    }

    pub fn stuck(seed: u64, seconds: f64) -> TestProblem {
        TestProblem {
            property: "handler-returns".to_owned(),
            rule: "The handout: each method returns at once. Look for an endless loop.".to_owned(),
            is_rule_certain: true,
            message: format!("the run has not ended after {seconds:.0} s, so the grading stops"),
            seed: seed.to_string(),
            ..TestProblem::default()
        }
    }

    pub fn out_of_time() -> TestProblem {
        let message = "some seeds did not run: raise --for".to_owned();
        TestProblem { property: "time limit".to_owned(), message, ..TestProblem::default() }
    }

    pub fn unknown(seed: u64, why: &str) -> TestProblem {
        let (property, message) = ("no verdict".to_owned(), why.to_owned());
        TestProblem { property, message, seed: seed.to_string(), ..TestProblem::default() }
    }

    fn describe(&self) -> String {
        let mut text = String::new();
        let mut push = |name: &str, content: &str| {
            let first = format!("        {name:<8}");
            let rest = " ".repeat(first.len());
            for (number, line) in content.lines().enumerate() {
                let indent = if number == 0 { &first } else { &rest };
                text += &textwrap::fill(
                    line,
                    wrapping().initial_indent(indent).subsequent_indent(&rest),
                );
                text.push('\n');
            }
        };
        match self.seed.as_str() {
            "" => push("seen", &self.message),
            seed => push("seen", &format!("seed {seed}: {}", self.message)),
        }
        push(if self.is_rule_certain { "rule" } else { "topic" }, &self.rule);
        // A path or a command stays on one line, so that it can be copied.
        if let Some(page) = &self.page {
            text += &format!("        page    {}\n", shell_path(page));
        }
        if let Some(log) = &self.log {
            text += &format!("        log     {}\n", shell_path(log));
        }
        if let Some(replay) = &self.replay {
            text += &format!("        replay  {replay}\n");
        }
        text
    }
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
            skipped: None,
        }
    }

    pub fn not_judged(test: &LabTest, reason: &str) -> TestMarks {
        TestMarks {
            result: Grade::NotJudged,
            points_max: 0,
            skipped: Some(reason.to_owned()),
            ..TestMarks::not_run(test)
        }
    }

    /// One line, and the details of a new problem.
    pub fn describe(&self, console: &Console) -> String {
        let seeds = count_of(self.seeds, "seed");
        let property = self.problem.as_ref().map_or("", |problem| &problem.property);
        let (word, remark) = match self.result {
            Grade::Pass if self.skipped.is_some() => {
                (console.green("pass"), seeds + ", with fewer rules")
            }
            Grade::NotJudged => (
                console.yellow("----"),
                format!("not judged: {}", self.skipped.as_deref().unwrap_or_default()),
            ),
            Grade::Pass => (console.green("pass"), seeds),
            Grade::Fail if self.failed_seeds == 0 => (console.red("FAIL"), property.to_owned()),
            Grade::Fail => {
                (console.red("FAIL"), format!("{} of {seeds} fail: {property}", self.failed_seeds))
            }
            Grade::Unknown => (console.yellow("????"), property.to_owned()),
            Grade::NotRun => (console.yellow("----"), "not run".to_owned()),
        };
        let score = format!("{}/{}", self.points, self.points_max);
        let line = format!("  {word}  {:<28} {score:>5}  {remark}\n", self.name);
        let new_problem = self.problem.as_ref().filter(|problem| !problem.is_repeated);
        line + &new_problem.map(TestProblem::describe).unwrap_or_default()
    }

    fn to_junit(&self, class: &str) -> TestCase {
        let mut status = match self.result {
            Grade::Pass => TestCaseStatus::success(),
            Grade::Fail => TestCaseStatus::non_success(NonSuccessKind::Failure),
            Grade::Unknown => TestCaseStatus::non_success(NonSuccessKind::Error),
            Grade::NotRun | Grade::NotJudged => TestCaseStatus::skipped(),
        };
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
    pub fn new(name: LabName, lab: &Lab) -> Marks {
        let part_of = |part: &LabPart| PartMarks {
            name: part.name.clone(),
            title: part.title.clone(),
            tests: part.tests.iter().map(TestMarks::not_run).collect(),
        };
        Marks { lab: name.as_str(), parts: lab.parts.iter().map(part_of).collect() }
    }

    /// Replaces the marks of the test with the same name.
    pub fn record(&mut self, marks: TestMarks) {
        let mut tests = self.parts.iter_mut().flat_map(|part| &mut part.tests);
        let test = tests.find(|test| test.name == marks.name).expect("a test of the lab");
        *test = marks;
    }

    fn tests(&self) -> impl Iterator<Item = &TestMarks> {
        self.parts.iter().flat_map(|part| &part.tests)
    }

    pub fn exit(&self) -> Exit {
        if self.tests().all(|test| test.result == Grade::NotJudged) {
            return Exit::NothingRan;
        }
        let exit_of = |test: &TestMarks| match test.result {
            Grade::Pass | Grade::NotJudged => Exit::Success,
            Grade::Fail => Exit::Violated,
            Grade::Unknown => Exit::Unknown,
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
        let judged = self.tests().filter(|test| test.result != Grade::NotJudged);
        let gaps = Vec::from_iter(judged.filter_map(|test| test.skipped.as_ref()));
        if let Some(first) = gaps.first() {
            let warning = format!("warning: in {}, {first}", count_of(gaps.len() as u64, "test"));
            console.print_aside(&format!(
                "\n{}\n",
                textwrap::fill(&warning, wrapping().subsequent_indent("  "))
            ));
        }
        console.print_result(|| self.to_json(), || self.describe_parts());
        let Score { points, points_max } = Score::of(self.tests());
        console.conclude(format!("score {points} of {points_max}"));
        if let Some(out) = out {
            out.file("marks.json").write(format!("{:#}\n", self.to_json()))?;
        }
        let Some(path) = junit else { return Ok(()) };
        let text = self.to_junit().map_err(CommandError::disk(path))?;
        write_file(path, text.as_bytes())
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
        json!({ "lab": self.lab, "points": points, "points_max": points_max, "parts": parts })
    }

    fn to_junit(&self) -> io::Result<String> {
        let mut report = Report::new(format!("{}-lab", self.lab));
        for part in &self.parts {
            let mut suite = TestSuite::new(format!("Part {}: {}", part.name, part.title));
            let class = format!("{}-lab.{}", self.lab, part.name);
            suite.add_test_cases(part.tests.iter().map(|test| test.to_junit(&class)));
            report.add_test_suite(suite);
        }
        report.to_string().map_err(io::Error::other)
    }
}
