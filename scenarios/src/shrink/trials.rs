//! Runs shrinking candidates in parallel.
#![expect(clippy::disallowed_types, reason = "shrinking has a real-time limit")]

use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use seedbed_sim::VecSet;
use serde_json::Value;

use super::reductions::with_faults;
use super::{Case, ScenarioLoader, ShrinkOptions};
use crate::canonical;
use crate::failure::Failure;
use crate::run::{CLIENTS_FINISHED, RunOptions, RunOutput, TraceLevel, Verdict};
use crate::threads::parallel_for;

/// Runs candidates and checks whether they fail the same way.
pub(super) struct Trials<'a> {
    loader: &'a dyn ScenarioLoader,
    failure: &'a Failure,
    options: ShrinkOptions,
    begun: Instant,
    runs: AtomicU64,
    /// The hash and seed of each candidate that has passed or was already accepted.
    known: Mutex<VecSet<(u64, u64)>>,
    /// Whether the failure is a liveness violation that disappears without faults.
    needs_faults: bool,
}

/// A scenario and a seed.
type Trial<'a> = (&'a Value, u64);

impl<'a> Trials<'a> {
    pub(super) fn new(
        loader: &'a dyn ScenarioLoader,
        failure: &'a Failure,
        options: ShrinkOptions,
    ) -> Trials<'a> {
        let (begun, runs, known) = (Instant::now(), AtomicU64::new(0), Mutex::default());
        let mut trials =
            Trials { loader, failure, options, begun, runs, known, needs_faults: false };
        let own = (&failure.scenario, failure.seed);
        trials.needs_faults =
            failure.property == CLIENTS_FINISHED && trials.run_without_faults(own).is_none();
        trials
    }

    pub(super) fn runs(&self) -> u64 {
        self.runs.load(Ordering::Relaxed)
    }

    /// Whether the budget is exhausted.
    pub(super) fn is_over(&self) -> bool {
        self.runs() >= self.options.runs
            || self.begun.elapsed().as_secs_f64() >= self.options.seconds
    }

    /// Runs the scenario that shrinking starts from. Ignores the budget, so that saved progress is
    /// never lost.
    pub(super) fn beginning(&self, scenario: &Value, seed: u64) -> Option<Case> {
        let case = self.fails((scenario, seed))?;
        self.mark_tried((canonical::hash_value(scenario), seed));
        Some(case)
    }

    /// Finds the first scenario that still fails. Tries all scenarios with the first seed before it
    /// tries other seeds.
    pub(super) fn first(&self, scenarios: Vec<Value>, seeds: &[u64]) -> Option<Case> {
        let (own, others) = seeds.split_first()?;
        let tasks: Vec<Trial<'_>> = scenarios.iter().map(|scenario| (scenario, *own)).collect();
        let with_others = || {
            let task = |scenario| others.iter().map(move |seed| (scenario, *seed));
            self.first_of(&scenarios.iter().flat_map(task).collect::<Vec<Trial<'_>>>())
        };
        self.first_of(&tasks).or_else(with_others)
    }

    /// The first failing trial in list order, so the result does not depend on the thread count.
    fn first_of(&self, tasks: &[Trial<'_>]) -> Option<Case> {
        let best: Mutex<Option<(usize, Case)>> = Mutex::new(None);
        let is_late = |index: usize| {
            let best = best.lock().expect("the lock is not poisoned");
            best.as_ref().is_some_and(|(found, _)| *found < index)
        };
        parallel_for(self.options.jobs, tasks.len(), &|index| {
            if self.is_over() || is_late(index) {
                return false;
            }
            if let Some(case) = self.fails(tasks[index]) {
                let mut best = best.lock().expect("the lock is not poisoned");
                if best.as_ref().is_none_or(|(found, _)| index < *found) {
                    *best = Some((index, case));
                }
            }
            true
        });
        let found = best.into_inner().expect("the lock is not poisoned").map(|(_, case)| case);
        if let Some(case) = &found {
            self.mark_tried((canonical::hash_value(&case.scenario), case.seed));
        }
        found
    }

    fn mark_tried(&self, run: (u64, u64)) {
        self.known.lock().expect("the lock is not poisoned").insert(run);
    }

    fn fails(&self, task @ (scenario, seed): Trial<'_>) -> Option<Case> {
        let run = (canonical::hash_value(scenario), seed);
        if self.known.lock().expect("the lock is not poisoned").contains(&run) {
            return None;
        }
        let mut case = self.run_trial(task);
        // If clients now hang even without faults, the candidate shows a different failure.
        if self.needs_faults && case.is_some() && self.run_without_faults(task).is_some() {
            case = None;
        }
        if case.is_none() {
            self.mark_tried(run);
        }
        case
    }

    fn run_without_faults(&self, (scenario, seed): Trial<'_>) -> Option<Case> {
        self.run_trial((&with_faults(scenario, Vec::new()), seed))
    }

    fn run_trial(&self, (scenario, seed): Trial<'_>) -> Option<Case> {
        let unit = self.loader.prepare(scenario, &self.failure.protocol)?;
        self.runs.fetch_add(1, Ordering::Relaxed);
        let output = self.loader.run(&unit, seed, &RunOptions::default());
        self.is_the_same(&output).then(|| Case {
            scenario: scenario.clone(),
            seed,
            violated_ns: output.violation.as_ref().map_or(0, |at| at.time_ns),
            record: output.record,
            decisions: output.decisions,
        })
    }

    /// Runs a case with a full trace.
    pub(super) fn traced(&self, case: &Case) -> Option<RunOutput> {
        let options = RunOptions { trace: TraceLevel::Full, ..RunOptions::default() };
        let unit = self.loader.prepare(&case.scenario, &self.failure.protocol)?;
        Some(self.loader.run(&unit, case.seed, &options))
    }

    /// Whether the same property is violated. Panic messages must also match, except for digits.
    fn is_the_same(&self, output: &RunOutput) -> bool {
        let record = &output.record;
        let words = |message: &str| -> String {
            message.chars().filter(|letter| !letter.is_ascii_digit()).collect()
        };
        let is_panic = self.failure.property == seedbed_sim::NODE_PANICKED;
        record.verdict == Verdict::Fail
            && record.property.as_ref() == Some(&self.failure.property)
            && (!is_panic
                || record.message.as_deref().map(words) == Some(words(&self.failure.message)))
    }
}
