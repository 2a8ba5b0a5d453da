//! Runs the tests of a lab, each as a sweep.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use indicatif::ProgressBar;
use seedbed_commands::files::failures_folder;
use seedbed_commands::flags::ManyRunsFlags;
use seedbed_commands::pages::{has_page, write_pages};
use seedbed_commands::progress::new_bar;
use seedbed_commands::signals::STOP;
use seedbed_commands::text::replay_command;
use seedbed_commands::{CommandError, Console, Exit, Testbed};
use seedbed_scenarios::OutputFolder;
use seedbed_scenarios::load::Runner;
use seedbed_scenarios::run::{RunOptions, TraceKind, TraceLevel, Warning};
use seedbed_scenarios::sweep::{
    ActiveRun, Progress, Seeds, Shard, SweepEnd, SweepObserver, SweepOptions, SweepOutcome,
    SweepPlan, SweepSettings, WrittenFailure, header_of, run_sweep,
};
use serde_json::{Value, json};

use crate::lab::{Lab, LabName, LabTest};
use crate::marks::{Grade, Marks, TestMarks, TestProblem};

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

impl Grader<'_> {
    /// Runs all tests in order, and prints each result at once.
    pub fn grade(&self, lab: &Lab) -> Result<Marks, CommandError> {
        let mut marks = Marks::new(self.solution.lab, lab);
        for part in &lab.parts {
            self.console.print_aside(&format!("Part {}: {}\n", part.name, part.title));
            // One mistake often fails many tests. Each part explains it once.
            let mut explained = BTreeSet::new();
            for test in &part.tests {
                let result = if let Some(reason) = test.not_judged {
                    TestMarks::not_judged(test, reason)
                } else {
                    let outcome = self.sweep(lab, test, &marks)?;
                    if outcome.ended == SweepEnd::Interrupted {
                        return Ok(marks);
                    }
                    self.mark(lab, test, &outcome, &mut explained)
                };
                self.console.print_aside(&result.describe(self.console));
                marks.record(result);
            }
        }
        Ok(marks)
    }

    /// Prints the score, and writes the files that the command line asks for.
    pub fn publish(&self, marks: &Marks) -> Result<(), CommandError> {
        marks.publish(self.console, self.out.as_ref(), self.many.junit.file.as_deref())
    }

    fn seeds_of(&self, test: &LabTest) -> Result<Seeds, CommandError> {
        if let Some(seeds) = self.many.chosen_seeds()? {
            return Ok(seeds);
        }
        let mut count = test.seeds.saturating_mul(self.times);
        if self.solution.program.is_some() {
            count = count.div_ceil(SEEDS_PER_PROGRAM_SEED);
        }
        Ok(Seeds::Range { from: self.many.first_seed().min(u64::MAX - count), count })
    }

    fn scenario(&self, lab: &Lab, test: &LabTest) -> Value {
        let is_generated = test.scenario.contains_key("generate");
        let mut fields = if is_generated { Default::default() } else { lab.common.clone() };
        fields.extend(test.scenario.clone());
        let mut scenario = Value::Object(fields);
        scenario["format_version"] = json!(1);
        scenario["name"] = json!(format!("{}/{}", self.solution.lab.protocol(), test.name));
        scenario["protocol"] = json!(self.solution.protocol);
        if is_generated {
            // The final operations still need answers, so an idle solution gains nothing.
            scenario["optional_workloads"] = json!("harsh faults can stop a correct solution");
        }
        for (name, value) in self.solution.params.as_object().into_iter().flatten() {
            scenario["params"][name] = value.clone();
        }
        scenario
    }

    fn sweep(
        &self,
        lab: &Lab,
        test: &LabTest,
        earlier: &Marks,
    ) -> Result<SweepOutcome, CommandError> {
        let scenario = self.scenario(lab, test);
        let units = self.testbed.units_of_value(Path::new(&test.name), &scenario, &[])?;
        let is_program = self.solution.program.is_some();
        let plan = SweepPlan::new(units, self.seeds_of(test)?, Shard::WHOLE);
        if plan.total == Some(0) {
            return Err(CommandError::new(Exit::NothingRan, "no seeds to run"));
        }
        let tests: usize = lab.parts.iter().map(|part| part.tests.len()).sum();
        let build = self.testbed.build()?;
        let header = header_of(&plan, &build, &SweepSettings::default());
        let options = SweepOptions {
            jobs: self.many.jobs.get(),
            time_max: self.many.time_limit.get().map(|limit| limit / tests as u32),
            fail_fast: self.many.fail_fast,
            fatal_properties: &[],
            out: None,
            failures: failures_folder(self.out.as_ref()),
            resume: false,
            series: None,
            stop: &STOP,
            patience: Duration::from_secs(if is_program { 600 } else { 30 }),
        };
        let bar = new_bar(self.console, plan.total, "{wide_bar} {pos}/{len} seeds");
        let observer = TestObserver { grader: self, test, earlier, bar };
        let outcome = run_sweep(&plan, &header, &build, self.testbed, &options, &observer, false)?;
        if let Some(error) = &outcome.write_error {
            self.console.print_stderr(&format!("warning: cannot save a failure: {error}\n"));
        }
        Ok(outcome)
    }

    fn mark(
        &self,
        lab: &Lab,
        test: &LabTest,
        outcome: &SweepOutcome,
        explained: &mut BTreeSet<String>,
    ) -> TestMarks {
        let tally = &outcome.tallies[0];
        let mut marks = TestMarks::not_run(test);
        marks.seeds = tally.runs;
        marks.failed_seeds = tally.fail;
        marks.skipped = tally.warnings.get(&Warning::SimulationGap).map(|gap| gap.message.clone());
        let failed = outcome.written.iter().filter(|written| !written.report.failure.is_too_slow());
        let shortest = failed.min_by_key(|written| written.report.failure.event);
        let unknown = tally.cut_short.first.as_ref().or(tally.untested.first.as_ref());
        if let Some(run) = &tally.first_panic {
            // No code of the student runs outside a handler.
            marks.result = Grade::Unknown;
            marks.problem = Some(TestProblem::unknown(run.seed, &run.why));
        } else if let Some(broken) = outcome.broken.first() {
            marks.result = Grade::Fail;
            marks.problem = Some(TestProblem::nondeterministic(broken.seed));
        } else if let Some(written) = shortest {
            // All tests of a student's own folder fail with the same property.
            let is_new =
                explained.insert(written.report.failure.property.clone()) || test.rule.is_empty();
            marks.result = Grade::Fail;
            let has_log = is_new && self.solution.program.is_some();
            let log = has_log.then(|| self.write_log(lab, test, written)).flatten();
            marks.problem = Some(TestProblem { log, ..self.problem_of(test, written, is_new) });
        } else if let Some(run) = unknown.filter(|_| !outcome.verdicts[0].findings.is_empty()) {
            marks.result = Grade::Unknown;
            marks.problem = Some(TestProblem::unknown(run.seed, &run.why));
        } else if outcome.ended == SweepEnd::TimeUp {
            marks.result = Grade::Unknown;
            marks.problem = Some(TestProblem::out_of_time());
        } else {
            marks.result = Grade::Pass;
            marks.points = test.points;
        }
        marks
    }

    fn problem_of(&self, test: &LabTest, written: &WrittenFailure, is_new: bool) -> TestProblem {
        let (path, failure) = (&written.path, &written.report.failure);
        let page = (is_new && has_page(&written.report)).then(|| {
            write_pages(self.testbed, self.console, &[(path, &written.report)], 1);
            path.with_extension("html").to_path_buf()
        });
        TestProblem {
            property: failure.property.clone(),
            rule: self
                .rule_of(&failure.property)
                .filter(|_| !test.rule.is_empty())
                .unwrap_or(&test.rule)
                .to_owned(),
            is_rule_certain: self.rule_of(&failure.property).is_some(),
            message: without_script_path(&failure.message).to_owned(),
            seed: failure.seed.to_string(),
            file: Some(path.to_path_buf()),
            page,
            log: None,
            replay: Some(replay_command(self.console, path)),
            is_repeated: !is_new,
        }
    }

    /// Puts the prints of all servers on one time line.
    fn write_log(&self, lab: &Lab, test: &LabTest, written: &WrittenFailure) -> Option<PathBuf> {
        let scenario = self.scenario(lab, test);
        let units = self.testbed.units_of_value(Path::new(&test.name), &scenario, &[]).ok()?;
        let options = RunOptions { trace: TraceLevel::Full, ..RunOptions::default() };
        let output = self.testbed.run(&units[0], written.report.failure.seed, &options);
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

struct TestObserver<'a> {
    grader: &'a Grader<'a>,
    test: &'a LabTest,
    earlier: &'a Marks,
    bar: ProgressBar,
}

impl SweepObserver for TestObserver<'_> {
    fn finished(&self, progress: Progress) {
        self.bar.set_position(progress.done);
    }

    fn running(&self, _: &SweepPlan, _: &[ActiveRun]) {}

    /// A thread cannot be stopped, so the process ends with the marks up to here.
    fn stuck(&self, _: &SweepPlan, run: &ActiveRun) {
        let console = self.grader.console;
        let problem = Some(TestProblem::stuck(run.job.seed, run.seconds));
        let result = TestMarks { result: Grade::Fail, problem, ..TestMarks::not_run(self.test) };
        self.bar.finish_and_clear();
        console.print_aside(&result.describe(console));
        let mut marks = self.earlier.clone();
        marks.record(result);
        let published = self.grader.publish(&marks);
        let exit = published.map_or_else(|error| console.report(error), |()| Exit::Violated);
        console.print_verdict(exit);
        std::process::exit(exit as i32);
    }
}

/// The place of a step in a script means nothing to a student.
fn without_script_path(message: &str) -> &str {
    match message.split_once(": ") {
        Some((path, rest)) if path.starts_with("script[") => rest,
        _ => message,
    }
}
