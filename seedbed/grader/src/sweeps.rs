//! Turns tests into scenarios, and runs several of them as one sweep.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Mutex;
use std::time::Duration;

use indicatif::ProgressBar;
use seedbed_commands::files::failures_folder;
use seedbed_commands::progress::new_bar;
use seedbed_commands::signals::STOP;
use seedbed_commands::{CommandError, Exit};
use seedbed_labs::raft::StateField;
use seedbed_scenarios::harness::Sweep;
use seedbed_scenarios::load::Unit;
use seedbed_scenarios::run::{RunOutput, Warning};
use seedbed_scenarios::sweep::{
    ActiveRun, Job, Progress, Seeds, Shard, SweepObserver, SweepOptions, SweepPlan, SweepReport,
    TimeLimit,
};
use serde_json::{Value, json};

use crate::lab::{Lab, LabName, LabTest};
use crate::marks::{Grade, Marks};
use crate::problem::TestProblem;
use crate::runner::Grader;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Round {
    /// One seed of each test, to find mistakes quickly.
    First,
    /// All other seeds.
    Second,
}

/// Tests that run with the same seeds. Each is one unit of their sweep.
pub struct Batch<'a> {
    pub round: Round,
    pub seeds: Seeds,
    pub tests: Vec<&'a LabTest>,
}

pub struct BatchOutcome {
    pub round: Round,
    pub sweep: SweepReport,
    /// For each test, the fields that a server has hidden in any of its runs.
    pub hidden: Vec<BTreeSet<StateField>>,
}

impl Grader<'_> {
    /// `earlier` has the marks so far, which are all that a grading with an endless loop gets.
    pub fn sweep(
        &self,
        lab: &Lab,
        batch: &Batch<'_>,
        earlier: &Marks,
    ) -> Result<BatchOutcome, CommandError> {
        let units = batch.tests.iter().map(|test| self.unit_of(lab, test));
        let plan =
            SweepPlan::new(units.collect::<Result<_, _>>()?, batch.seeds.clone(), Shard::WHOLE);
        let is_second = batch.round == Round::Second;
        let time_limit = self.many.time_limit.get().filter(|_| is_second);
        let options = SweepOptions {
            jobs: self.many.jobs.get(),
            limit: TimeLimit::new(time_limit.map(|all| all / lab.tests().count() as u32), &STOP),
            fail_fast: self.many.fail_fast.filter(|_| is_second),
            failures: Some(failures_folder(self.out.as_ref())),
            patience: Duration::from_secs(if self.solution.program.is_some() { 600 } else { 30 }),
            ..SweepOptions::default()
        };
        let bar = new_bar(self.console, plan.total, "{wide_bar} {pos}/{len} seeds");
        let hidden = Mutex::new(vec![BTreeSet::new(); batch.tests.len()]);
        let has_first_test =
            lab.tests().next().is_some_and(|first| first.name == batch.tests[0].name);
        let observer = BatchObserver { grader: self, batch, earlier, has_first_test, bar, hidden };
        let sweep = Sweep::new(self.testbed, plan, options).run(&observer)?;
        for error in &sweep.execution.write_errors {
            self.console.print_stderr(&format!("warning: cannot save a failure: {error}\n"));
        }
        Ok(BatchOutcome {
            round: batch.round,
            sweep,
            hidden: observer.hidden.into_inner().expect("no run has panicked"),
        })
    }

    pub fn unit_of(&self, lab: &Lab, test: &LabTest) -> Result<Unit, CommandError> {
        let scenario = self.scenario(lab, test);
        Ok(self.testbed.units_of_value(Path::new(&test.name), &scenario, &[])?.remove(0))
    }

    fn scenario(&self, lab: &Lab, test: &LabTest) -> Value {
        let is_generated = test.is_generated();
        let mut fields = if is_generated { Default::default() } else { lab.common.clone() };
        fields.extend(test.scenario.clone());
        let mut scenario = Value::Object(fields);
        scenario["format_version"] = json!(2);
        scenario["name"] = json!(format!("{}/{}", self.solution.lab.protocol(), test.name));
        scenario["protocol"] = json!(self.solution.protocol);
        if is_generated {
            // The final operations still need answers, so an idle solution gains nothing.
            scenario["optional_workloads"] = json!("harsh faults can stop a correct solution");
        }
        // The tests of a student's own folder have no rules, and run another protocol.
        if self.solution.lab != LabName::Mapreduce && !test.rule.is_empty() && !test.is_about_votes
        {
            scenario["params"]["allows_dropped_votes"] = json!(true);
        }
        for (name, value) in self.solution.params.as_object().into_iter().flatten() {
            scenario["params"][name] = value.clone();
        }
        scenario
    }
}

struct BatchObserver<'a> {
    grader: &'a Grader<'a>,
    batch: &'a Batch<'a>,
    earlier: &'a Marks,
    /// Whether the batch includes the first of the chosen tests.
    has_first_test: bool,
    bar: ProgressBar,
    hidden: Mutex<Vec<BTreeSet<StateField>>>,
}

impl SweepObserver for BatchObserver<'_> {
    fn finished(&self, progress: Progress) {
        self.bar.set_position(progress.done);
    }

    /// A sweep repeats one run of each program, to see that it is deterministic. The second
    /// round does so for each test, but the first only for a few, so that it does not take twice as
    /// long.
    fn wants_repeated_runs(&self) -> bool {
        self.batch.round == Round::Second || self.has_first_test
    }

    fn examine(&self, job: Job, output: &RunOutput) -> ControlFlow<()> {
        if let Some(gaps) = output.record.warnings.get(&Warning::SimulationGap) {
            let is_hidden = |field: &StateField| gaps.lines().any(|gap| gap == field.warning());
            let mut hidden = self.hidden.lock().expect("no run has panicked");
            hidden[job.unit].extend(StateField::ALL.into_iter().filter(is_hidden));
        }
        ControlFlow::Continue(())
    }

    /// A thread cannot be stopped, so the process ends with the marks up to here.
    fn stuck(&self, _: &SweepPlan, run: &ActiveRun) {
        let console = self.grader.console;
        self.bar.finish_and_clear();
        let mut marks = self.earlier.clone();
        let of_test = marks.of(self.batch.tests[run.job.unit]);
        of_test.result = Grade::Fail;
        of_test.problem = Some(TestProblem::stuck(run.job.seed, run.seconds));
        self.grader.print_finding(of_test);
        let published = self.grader.publish(&marks);
        let exit = published.map_or_else(|error| console.report(error), |()| Exit::Violated);
        console.print_verdict(exit);
        std::process::exit(exit as i32);
    }
}
