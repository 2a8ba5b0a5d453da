//! Checks that `shrink` keeps the cause of a failure.
//!
//! ```console
//! $ cargo xtask shrinking
//! $ cargo xtask shrinking --runs 10000 gfs kv/bugs
//! ```
//!
//! The task shrinks one failure of each planted bug, and then removes the bug from the result. The
//! correct protocol must pass that scenario. `shrink` itself never runs the correct protocol.

use std::path::Path;

use anyhow::{Result, ensure};
use clap::Args;
use seedbed_scenarios::failure::shrink::{Case, ShrinkOptions, ShrinkOutcome, shrink, text_of};
use seedbed_scenarios::load::{RegistryRunner, Runner, ScenarioLoader};
use seedbed_scenarios::run::{RunOptions, RunRecord, Verdict};
use serde_json::Value;

use super::scenarios::{bug_scenarios, first_failure};
use crate::parallel::on_all_cores;

#[derive(Args)]
pub struct ShrinkingArgs {
    /// Checks only the scenarios whose name begins so, such as `kv/bugs`.
    prefixes: Vec<String>,
    /// The most runs for shrinking one failure.
    #[arg(long, default_value_t = 2000)]
    runs: u64,
    /// The correct protocol must pass this many seeds, beside the seed of the shrunk failure.
    #[arg(long, default_value_t = 10)]
    seeds: u64,
    /// Prints every shrunk scenario.
    #[arg(long)]
    show: bool,
}

/// A shrunk failure, and the result of the correct protocol.
struct Checked {
    outcome: ShrinkOutcome,
    /// The first run of the correct protocol that did not pass.
    problem: Option<RunRecord>,
}

impl ShrinkingArgs {
    pub fn run(&self) -> Result<()> {
        let bugs = bug_scenarios(&self.prefixes)?;
        let runner = RegistryRunner::new(crate::registry());
        let mut wrong = Vec::new();
        on_all_cores(
            &bugs,
            |bug| self.check(&runner, &bug.file),
            |index, checked| {
                let name = &bugs[index].name;
                match &checked {
                    Some(checked) => print!("{name}: {}", self.describe(checked)),
                    None => println!("{name}: no longer fails"),
                }
                if checked.is_none_or(|checked| checked.problem.is_some()) {
                    wrong.push(name.as_str());
                }
            },
        );
        println!(
            "{} of {} shrunk scenarios pass without their bug",
            bugs.len() - wrong.len(),
            bugs.len()
        );
        ensure!(wrong.is_empty(), "these scenarios need a look: {}", wrong.join(" "));
        Ok(())
    }

    /// Returns `None` if the scenario does not fail.
    fn check(&self, runner: &RegistryRunner, file: &Path) -> Option<Checked> {
        let failure = first_failure(runner, file)?;
        let options = ShrinkOptions { seconds: f64::MAX, runs: self.runs, jobs: 1, stop: None };
        let outcome = shrink(runner, &failure, None, options, &mut |_| ())?;
        let correct = without_bug(runner, &outcome.after);
        let own = correct(outcome.after.seed);
        // A check may be undecided in the original scenario too. A run that tests nothing is fine,
        // because a fault may wait for an event that only the bug causes.
        let is_unknown_now = own.is_cut_short()
            && !without_bug(runner, &outcome.before)(failure.seed).is_cut_short();
        let problem = if own.verdict == Verdict::Fail || is_unknown_now {
            Some(own)
        } else {
            (0..self.seeds).map(correct).find(|record| record.verdict == Verdict::Fail)
        };
        Some(Checked { outcome, problem })
    }

    fn describe(&self, Checked { outcome, problem }: &Checked) -> String {
        let (before, after) = (outcome.before.extent(), outcome.after.extent());
        let mut text = format!(
            "events {} -> {}, faults {} -> {}, hosts {} -> {}, lines {} -> {}, {} runs\n",
            before.events,
            after.events,
            before.faults,
            after.faults,
            before.hosts,
            after.hosts,
            before.lines,
            after.lines,
            outcome.runs
        );
        if let Some(RunRecord { seed, verdict, property, message, .. }) = problem {
            let property = property.as_deref().unwrap_or_default();
            let message = message.as_deref().unwrap_or_default();
            text += &format!("  without the bug, seed {seed}: {verdict:?} {property}: {message}\n");
        }
        if problem.is_some() || self.show {
            text += &text_of(&outcome.after.scenario);
        }
        text
    }
}

/// Returns a function that runs the correct protocol with a seed.
fn without_bug<'a>(runner: &'a RegistryRunner, case: &Case) -> impl Fn(u64) -> RunRecord + use<'a> {
    let mut scenario = case.scenario.clone();
    remove_bugs(&mut scenario);
    let unit = runner.prepare(&scenario, &case.record.protocol).expect("a bug is optional");
    move |seed| runner.run(&unit, seed, &RunOptions::default()).record
}

fn remove_bugs(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.remove("bug");
            for field in fields.values_mut() {
                remove_bugs(field);
            }
        }
        Value::Array(items) => {
            for item in items {
                remove_bugs(item);
            }
        }
        _ => {}
    }
}
