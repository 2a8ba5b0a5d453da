//! The overall verdict of `sweep` and `merge`. The exit code, the last line and the headline of the
//! page all come from here, so they agree.

use seedbed_reports::results::SweepProblem;
use seedbed_scenarios::sweep::{Summary, UnitVerdict, describe_result};

use crate::commands::sweep_text::exit_of;
use crate::junit::{TestResult, TestStatus};
use crate::{Console, Exit};

/// The reasons for a non-zero exit code, other than the verdicts of scenarios.
#[derive(Debug, Default)]
pub struct SweepProblems {
    problems: Vec<Problem>,
}

#[derive(Debug)]
struct Problem {
    exit: Exit,
    text: &'static str,
}

impl SweepProblems {
    pub const INVALID_FILES: &str = "some scenario files are invalid";
    pub const NONDETERMINISTIC: &str = "some runs are not deterministic";
    pub const UNWRITTEN: &str = "a file could not be written";
    pub const UNREACHED: &str = "some milestones, messages or operations were not reached";

    /// Records the result of one step. `text` describes the problem if `exit` is not a success.
    pub fn add(&mut self, exit: Exit, text: &'static str) {
        if exit != Exit::Success && self.problems.iter().all(|known| known.text != text) {
            self.problems.push(Problem { exit, text });
        }
    }

    /// The problems for the page of the sweep, errors first.
    pub fn for_page(&self) -> Vec<SweepProblem> {
        let convert = |problem: &Problem| SweepProblem {
            text: problem.text.to_owned(),
            is_error: !matches!(problem.exit, Exit::Unknown | Exit::Interrupted),
        };
        let mut problems: Vec<SweepProblem> = self.problems.iter().map(convert).collect();
        problems.sort_by_key(|problem| !problem.is_error);
        problems
    }

    /// One result for each problem, so that a JUnit file never passes while the command fails.
    pub fn for_junit(&self) -> Vec<TestResult> {
        let texts = self.problems.iter().map(|problem| problem.text);
        texts.map(|text| TestResult::new(text, TestStatus::Unknown, text.to_owned())).collect()
    }

    /// Prepares the last line of the output, and returns the exit code.
    pub fn conclude(&self, console: &Console, verdicts: &[UnitVerdict], summary: &Summary) -> Exit {
        let mut exit = exit_of(verdicts, summary);
        for problem in &self.problems {
            console.conclude(problem.text.to_owned());
            exit = exit.or(problem.exit);
        }
        console.conclude(describe_result(verdicts));
        exit
    }
}
