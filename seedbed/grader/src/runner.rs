//! Runs the tests of a lab in two rounds.
//!
//! Nearly every mistake shows in the first seed of some test. The first round therefore runs one
//! seed of every test, and prints each finding as soon as its part is through. The second round
//! runs the remaining seeds of the tests that have not failed, and gives the points.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use seedbed_commands::flags::ManyRunsFlags;
use seedbed_commands::pages::{has_page, write_pages};
use seedbed_commands::pasteable::failure_command;
use seedbed_commands::{CommandError, Console, Exit, Testbed};
use seedbed_scenarios::OutputFolder;
use seedbed_scenarios::load::Runner;
use seedbed_scenarios::run::{RunOptions, TraceKind, TraceLevel};
use seedbed_scenarios::sweep::{Seeds, SweepEnd, WrittenFailure};
use serde_json::Value;

use crate::lab::{Lab, LabName, LabTest};
use crate::marks::{Grade, Marks, TestMarks};
use crate::problem::TestProblem;
use crate::sweeps::{Batch, BatchOutcome, Round};

/// A program runs much slower than Rust, and gets this many times fewer seeds.
pub const SEEDS_PER_PROGRAM_SEED: u64 = 20;

/// The code to grade.
pub struct Solution {
    pub lab: LabName,
    pub protocol: String,
    /// The program that its scenarios start. `None` for a solution in Rust.
    pub program: Option<String>,
    /// The options that it adds to each scenario, or null.
    pub params: Value,
    /// The advice for a student whose servers do not show all of their state.
    pub how_to_show_state: String,
}

pub struct Grader<'a> {
    pub testbed: &'a Testbed,
    pub console: &'a Console,
    pub solution: &'a Solution,
    pub many: &'a ManyRunsFlags,
    pub out: Option<OutputFolder>,
    /// The factor on the number of seeds.
    pub times: u64,
}

/// The seeds of one test: `count` numbers from `first`.
#[derive(Clone, Copy)]
struct TestSeeds {
    first: u64,
    count: u64,
}

/// The state of one grading.
struct Grading<'a> {
    lab: &'a Lab,
    marks: Marks,
    /// The findings that have been printed. One mistake often fails many tests.
    reported: BTreeSet<String>,
    is_interrupted: bool,
}

impl Grader<'_> {
    pub fn grade(&self, lab: &Lab) -> Result<Marks, CommandError> {
        let chosen = match self.many.chosen_seeds()? {
            Some(Seeds::Range { from, count }) => Some(TestSeeds { first: from, count }),
            Some(Seeds::Random { base, count }) => {
                Some(TestSeeds { first: base.min(u64::MAX - count), count })
            }
            _ => None,
        };
        if chosen.is_some_and(|seeds| seeds.count == 0) {
            return Err(CommandError::new(Exit::NothingRan, "no seeds to run"));
        }
        let seeds_of =
            |test: &LabTest| chosen.unwrap_or_else(|| self.usual_seeds(test, self.times));
        let has_all_seeds =
            lab.tests().all(|test| seeds_of(test).count >= self.usual_seeds(test, 1).count);
        let marks =
            Marks::new(self.solution.lab, lab, has_all_seeds, &self.solution.how_to_show_state);
        let mut grading = Grading { lab, marks, reported: BTreeSet::new(), is_interrupted: false };
        for test in lab.tests() {
            if let Some(reason) = test.unsuitable {
                *grading.marks.of(test) = TestMarks::skipped(test, reason);
            }
        }

        self.console.print_aside("Looking for mistakes, with one seed of each test\n");
        // The edge tests are the shortest, and each finds its mistake in any seed.
        for is_edge in [true, false] {
            for part in &lab.parts {
                let tests = part.tests.iter().filter(|test| test.is_edge == is_edge);
                let first_seed = |test: &LabTest| TestSeeds { count: 1, ..seeds_of(test) };
                self.run_round(&mut grading, Round::First, tests, first_seed)?;
            }
        }
        for part in &lab.parts {
            if grading.is_interrupted {
                break;
            }
            self.console.print_aside(&format!("\nPart {}: {}\n", part.name, part.title));
            let other_seeds = |test: &LabTest| {
                let TestSeeds { first, count } = seeds_of(test);
                TestSeeds { first: first.saturating_add(1), count: count - 1 }
            };
            self.run_round(&mut grading, Round::Second, &part.tests, other_seeds)?;
            for test in &part.tests {
                let marks = grading.marks.of(test);
                if marks.result == Grade::NotRun && marks.seeds == seeds_of(test).count {
                    marks.conclude(test);
                }
                self.console.print_aside(&marks.describe(self.console));
            }
        }
        Ok(grading.marks)
    }

    /// Prints the score, and writes the files that the command line asks for.
    pub fn publish(&self, marks: &Marks) -> Result<(), CommandError> {
        marks.publish(self.console, self.out.as_ref(), self.many.junit.file.as_deref())
    }

    fn usual_seeds(&self, test: &LabTest, times: u64) -> TestSeeds {
        let mut count = test.seeds.saturating_mul(times);
        if self.solution.program.is_some() {
            count = count.div_ceil(SEEDS_PER_PROGRAM_SEED);
        }
        TestSeeds { first: self.many.first_seed().min(u64::MAX - count), count }
    }

    /// Runs some seeds of each of the tests that is still open.
    fn run_round<'a>(
        &self,
        grading: &mut Grading<'_>,
        round: Round,
        tests: impl IntoIterator<Item = &'a LabTest>,
        seeds_of: impl Fn(&LabTest) -> TestSeeds,
    ) -> Result<(), CommandError> {
        // Tests with the same seeds share a sweep, which keeps all cores busy. But a sweep has only
        // one limit on its time and its failures, so with such a limit each test needs its own.
        let has_limits = self.many.fail_fast.is_some() || self.many.time_limit.get().is_some();
        let mut batches = BTreeMap::new();
        for (index, test) in tests.into_iter().enumerate() {
            let TestSeeds { first, count } = seeds_of(test);
            // A later seed may still fail a test whose first seed had no verdict.
            let is_open = matches!(grading.marks.of(test).result, Grade::NotRun | Grade::Unknown);
            if is_open && count > 0 {
                let alone = (has_limits && round == Round::Second).then_some(index);
                let seeds = Seeds::Range { from: first, count };
                let batch = Batch { round, seeds, tests: Vec::new() };
                batches.entry((alone, first, count)).or_insert(batch).tests.push(test);
            }
        }
        for batch in batches.values() {
            if grading.is_interrupted {
                break;
            }
            let outcome = self.sweep(grading.lab, batch, &grading.marks)?;
            grading.is_interrupted =
                outcome.sweep.header.circumstances.ended == SweepEnd::Interrupted;
            for (unit, test) in batch.tests.iter().enumerate() {
                self.mark(grading, test, unit, &outcome);
            }
        }
        Ok(())
    }

    /// Adds the runs of one test to its marks, and prints the problem if that is a new finding.
    fn mark(&self, grading: &mut Grading<'_>, test: &LabTest, unit: usize, outcome: &BatchOutcome) {
        let (sweep, marks) = (&outcome.sweep, grading.marks.of(test));
        let tally = &sweep.tallies[unit];
        marks.seeds += tally.runs;
        marks.failed_seeds += tally.fail;
        marks.hidden.extend(&outcome.hidden[unit]);

        let own_failures = sweep.failures.iter().filter(|written| written.job.unit == unit);
        let shortest = own_failures
            .filter(|written| !written.report.failure.is_too_slow())
            .min_by_key(|written| written.report.failure.event);
        let unknown = tally.cut_short.first.as_ref().or(tally.untested.first.as_ref());
        let (grade, problem) = if let Some(run) = &tally.first_panic {
            // No code of the student runs outside a handler.
            (Grade::Unknown, TestProblem::internal_error(run.seed, &run.why))
        } else if let Some(broken) =
            sweep.execution.mismatches.iter().find(|broken| broken.unit == unit)
        {
            (Grade::Fail, TestProblem::nondeterministic(broken.seed))
        } else if let Some(written) = shortest {
            (Grade::Fail, self.problem_of(test, written))
        } else if let Some(run) = unknown.filter(|_| !sweep.verdicts[unit].findings.is_empty()) {
            (Grade::Unknown, TestProblem::unknown(run.seed, &run.why))
        } else if sweep.header.circumstances.ended == SweepEnd::TimeUp {
            (Grade::Unknown, TestProblem::out_of_time())
        } else if let Some(finding) = sweep.verdicts[unit].findings.first()
            && outcome.round == Round::Second
        {
            // Such a finding is about all runs together, which the first round does not have.
            (Grade::Unknown, TestProblem::without_verdict(&finding.text))
        } else {
            // A sweep of generated scenarios tolerates rare runs without a verdict, but only beside
            // others that pass. The first seed was alone.
            if test.is_generated() && marks.problem.take_if(|first| first.is_unknown()).is_some() {
                marks.result = Grade::NotRun;
            }
            return;
        };
        marks.result = grade;
        marks.problem = Some(problem);

        let key = marks.finding_key().expect("the test has a problem").to_owned();
        if grading.reported.insert(key) {
            let problem = marks.problem.as_mut().expect("the test has a problem");
            if let Some(written) = shortest {
                problem.page = self.write_page(written);
                problem.log = self.write_log(grading.lab, test, written);
            }
            self.print_finding(marks);
        }
    }

    pub fn print_finding(&self, marks: &TestMarks) {
        let Some(problem) = &marks.problem else { return };
        let word = if marks.result == Grade::Fail {
            self.console.red("FAIL")
        } else {
            self.console.yellow("????")
        };
        let heading = format!("  {word}  {}: {}\n", marks.name, problem.property);
        self.console.print_aside(&(heading + &problem.describe()));
    }

    fn problem_of(&self, test: &LabTest, written: &WrittenFailure) -> TestProblem {
        let failure = &written.report.failure;
        let rule = self.rule_of(&failure.property);
        TestProblem {
            property: failure.property.clone(),
            // The tests of a student's own folder have no rules.
            rule: rule.filter(|_| !test.rule.is_empty()).unwrap_or(&test.rule).to_owned(),
            is_rule_certain: rule.is_some(),
            message: without_script_path(&failure.message).to_owned(),
            seed: failure.seed.to_string(),
            file: Some(written.path.to_path_buf()),
            page: None,
            log: None,
            replay: Some(failure_command(self.console, "replay", &written.path, failure)),
            stricter: test.stricter.clone().filter(|_| rule.is_none()),
        }
    }

    fn write_page(&self, written: &WrittenFailure) -> Option<PathBuf> {
        has_page(&written.report).then(|| {
            write_pages(self.testbed, self.console, &[(&written.path, &written.report)], 1);
            written.path.with_extension("html").to_path_buf()
        })
    }

    /// Puts the prints of all servers on one time line.
    fn write_log(&self, lab: &Lab, test: &LabTest, written: &WrittenFailure) -> Option<PathBuf> {
        self.solution.program.as_ref()?;
        let unit = self.unit_of(lab, test).ok()?;
        let options = RunOptions { trace: TraceLevel::Full, ..RunOptions::default() };
        let output = self.testbed.run(&unit, written.report.failure.seed, &options);
        let mut text = String::new();
        for line in output.recording?.lines.iter().filter(|line| line.what == TraceKind::Log) {
            text += &format!("{:10.6}s {} {}\n", line.time_ns as f64 / 1e9, line.host?, line.text);
        }
        let file = written.path.with_extension("log");
        (!text.is_empty() && file.write(text).is_ok()).then(|| file.to_path_buf())
    }

    /// The description of an invariant or a history check of the lab is its rule.
    fn rule_of(&self, property: &str) -> Option<&str> {
        if property == "node-panicked" {
            return Some("The handout: a handler must not panic.");
        }
        let catalog = &self.testbed.runner.catalog;
        let protocol = catalog.protocols.get(&self.solution.protocol)?;
        let service = catalog.services.get(protocol.service.as_ref()?)?;
        let mut rules = protocol.invariants.iter().chain(&service.checks);
        rules.find(|rule| rule.name == property).map(|rule| rule.about.as_str())
    }
}

/// The place of a step in a script means nothing to a student.
fn without_script_path(message: &str) -> &str {
    match message.split_once(": ") {
        Some((path, rest)) if path.starts_with("script[") => rest,
        _ => message,
    }
}
