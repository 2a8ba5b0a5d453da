//! Runs shrinking candidates in parallel.
#![expect(clippy::disallowed_types, reason = "shrinking has a real-time limit")]

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Instant;

use seedbed_sim::control::NODE_PANICKED;
use seedbed_sim::{VecMap, VecSet};
use serde_json::Value;

use super::control::{Control, expectations, without_faults};
use super::strategy::Strategy;
use super::{Case, ShrinkOptions, hosts};
use crate::failure::{Failure, signature};
use crate::format::Scenario;
use crate::load::{RegistryRunner, Runner, ScenarioLoader, Unit};
use crate::run::{
    CLIENTS_FINISHED, LIMITS, RUN_PANICKED, RunOptions, RunOutput, RunRecord, TraceLevel,
    ViolationPoint,
};
use crate::util::canonical;
use crate::util::threads::parallel_for;

/// The number of further seeds with which a control run may meet the expectations.
const CONTROL_SEEDS: u64 = 8;
/// A control run goes on after violations, so it needs a limit. It may have this many events more
/// than the original failure.
const CONTROL_EVENTS: u64 = 1_000_000;
/// The event limit also counts the steps of a script, so a trial gets this many events more.
const SCRIPT_STEPS: u64 = 1_000;

/// While screening, a run counts as stuck after this time in the fast world.
const SCREENING_NS: u64 = 10_000_000_000;

/// Runs candidates and checks whether they fail the same way.
///
/// A run without progress spends most of its events on proving that it stays stuck. Such candidates
/// are only *screened* with a shorter wait, and [`Trials::confirm`] then checks the best one.
pub(super) struct Trials<'a> {
    loader: &'a RegistryRunner,
    failure: &'a Failure,
    pub(super) strategy: &'static Strategy,
    options: ShrinkOptions<'a>,
    begun: Instant,
    runs: AtomicU64,
    /// The hash and seed of each candidate that has passed or was already accepted.
    known: Mutex<VecSet<(u64, u64)>>,
    /// The results of control runs, by hash and seed.
    controls: Mutex<VecMap<(u64, u64), Control>>,
    /// The [`signature`] of the original failure.
    signature: String,
    /// The most events that a candidate may have.
    pub(super) events_max: u64,
    /// While screening: the same for a run with the full wait.
    confirmed_events_max: Option<u64>,
}

/// A scenario that is loaded at most once, for all of its seeds.
struct Candidate<'a> {
    scenario: &'a Value,
    hash: u64,
    unit: OnceLock<Option<Unit>>,
}

impl Candidate<'_> {
    fn new(scenario: &Value) -> Candidate<'_> {
        Candidate { scenario, hash: canonical::hash_value(scenario), unit: OnceLock::new() }
    }
}

/// A scenario and a seed.
type Trial<'a> = (&'a Candidate<'a>, u64);

impl<'a> Trials<'a> {
    /// Repeats the original failure. Returns `None` if it no longer violates its property.
    pub(super) fn start(
        loader: &'a RegistryRunner,
        failure: &'a Failure,
        scenario: &Value,
        strategy: &'static Strategy,
        options: ShrinkOptions<'a>,
    ) -> Option<(Trials<'a>, Case)> {
        let begun = Instant::now();
        let unit = loader.prepare(scenario, &failure.protocol)?;
        let output = loader.run(&unit, failure.seed, &RunOptions::default());
        let record = &output.record;
        if !record.is_kept() || record.property.as_ref() != Some(&failure.property) {
            return None;
        }
        let mut trials = Trials {
            loader,
            failure,
            strategy,
            options,
            begun,
            runs: AtomicU64::new(1),
            known: Mutex::default(),
            controls: Mutex::default(),
            signature: signature_of(record),
            events_max: record.events.saturating_mul(strategy.growth_max),
            confirmed_events_max: None,
        };
        trials.screen_if_cheaper(&unit, &output);
        let case = trials.case((scenario, failure.seed), &unit, output, Control::SKIPPED);
        trials.mark_tried((canonical::hash_value(scenario), failure.seed));
        Some((trials, case))
    }

    /// Begins to screen if that saves at least half of the original failure's events.
    fn screen_if_cheaper(&mut self, unit: &Unit, original: &RunOutput) {
        let is_late = |at: &ViolationPoint| !at.is_invariant && at.time_ns > 2 * SCREENING_NS;
        if self.failure.external.is_some() || !original.violation.as_ref().is_some_and(is_late) {
            return;
        }
        self.confirmed_events_max = Some(self.events_max);
        let record = self.run(unit, self.failure.seed, RunOptions::default()).record;
        if self.is_same(&record) && 2 * record.events <= original.record.events {
            self.events_max = record.events.saturating_mul(self.strategy.growth_max);
        } else {
            self.confirmed_events_max = None;
        }
    }

    pub(super) fn is_screening(&self) -> bool {
        self.confirmed_events_max.is_some()
    }

    /// Repeats a screened case with the full wait, even if the budget is exhausted. If the failure
    /// disappears, then the shorter wait has misled, and later trials get the full one.
    pub(super) fn confirm(&mut self, case: &Case) -> Option<Case> {
        let Some(events_max) = self.confirmed_events_max.take() else { return Some(case.clone()) };
        let screened_events_max = std::mem::replace(&mut self.events_max, events_max);
        let confirmed = self.run_trial((&Candidate::new(&case.scenario), case.seed));
        if confirmed.is_some() {
            (self.events_max, self.confirmed_events_max) = (screened_events_max, Some(events_max));
        } else {
            self.known.get_mut().expect("the lock is not poisoned").clear();
        }
        confirmed
    }

    pub(super) fn runs(&self) -> u64 {
        self.runs.load(Ordering::Relaxed)
    }

    /// Whether the budget is exhausted.
    pub(super) fn is_over(&self) -> bool {
        self.runs() >= self.options.runs
            || self.begun.elapsed().as_secs_f64() >= self.options.seconds
            || self.options.stop.is_some_and(|stop| stop.load(Ordering::Relaxed))
    }

    /// Runs the scenario that shrinking starts from. Ignores the budget, so that saved progress is
    /// never lost.
    pub(super) fn beginning(&self, scenario: &Value, seed: u64) -> Option<Case> {
        let case = self.fails((&Candidate::new(scenario), seed))?;
        self.mark_tried((canonical::hash_value(scenario), seed));
        Some(case)
    }

    /// Finds the first scenario that still fails like `current`. Tries all scenarios with the first
    /// seed before it tries other seeds.
    pub(super) fn first(&self, current: &Case, scenarios: &[Value], seeds: &[u64]) -> Option<Case> {
        let (own, others) = seeds.split_first()?;
        let scenarios = Vec::from_iter(scenarios.iter().map(Candidate::new));
        let tasks: Vec<Trial<'_>> = scenarios.iter().map(|scenario| (scenario, *own)).collect();
        let with_others = || {
            let task = |scenario| others.iter().map(move |seed| (scenario, *seed));
            self.first_of(current, &scenarios.iter().flat_map(task).collect::<Vec<Trial<'_>>>())
        };
        self.first_of(current, &tasks).or_else(with_others)
    }

    /// Returns the case for `scenario` if its run has exactly the events of `current`.
    pub(super) fn same_run(&self, current: &Case, scenario: &Value) -> Option<Case> {
        let case = self.run_trial((&Candidate::new(scenario), current.seed))?;
        (case.record.digest == current.record.digest).then_some(case)
    }

    /// The first failing trial in list order, so the result does not depend on the thread count.
    fn first_of(&self, current: &Case, tasks: &[Trial<'_>]) -> Option<Case> {
        let best: Mutex<Option<(usize, Case)>> = Mutex::new(None);
        let is_late = |index: usize| {
            let best = best.lock().expect("the lock is not poisoned");
            best.as_ref().is_some_and(|(found, _)| *found < index)
        };
        parallel_for(self.options.jobs, tasks.len(), &|index| {
            if self.is_over() || is_late(index) {
                return false;
            }
            if let Some(case) =
                self.fails(tasks[index]).filter(|case| self.keeps_cause(case, current))
            {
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

    fn fails(&self, trial @ (candidate, seed): Trial<'_>) -> Option<Case> {
        let run = (candidate.hash, seed);
        if self.known.lock().expect("the lock is not poisoned").contains(&run) {
            return None;
        }
        let case = self.run_trial(trial);
        if case.is_none() {
            self.mark_tried(run);
        }
        case
    }

    fn run_trial(&self, (candidate, seed): Trial<'_>) -> Option<Case> {
        let load = || self.loader.prepare_reduced(candidate.scenario, &self.failure.protocol);
        let unit = candidate.unit.get_or_init(load).as_ref()?;
        // A longer run would be discarded, so stop it early.
        let limited = with_event_limit(unit, self.events_max.saturating_add(SCRIPT_STEPS));
        let output = self.run(&limited, seed, RunOptions::default());
        let is_wanted = self.is_same(&output.record) && output.record.events <= self.events_max;
        is_wanted.then(|| {
            let trial = (candidate.scenario, seed);
            self.case(trial, unit, output, self.control(trial, &unit.scenario))
        })
    }

    fn is_same(&self, record: &RunRecord) -> bool {
        record.is_kept() && signature_of(record) == self.signature
    }

    fn run(&self, unit: &Unit, seed: u64, options: RunOptions) -> RunOutput {
        self.runs.fetch_add(1, Ordering::Relaxed);
        let fast_world_ns = self.is_screening().then_some(SCREENING_NS);
        self.loader.run(unit, seed, &RunOptions { fast_world_ns, ..options })
    }

    fn case(
        &self,
        (scenario, seed): (&Value, u64),
        unit: &Unit,
        output: RunOutput,
        control: Control,
    ) -> Case {
        Case {
            scenario: scenario.clone(),
            seed,
            violated_ns: output.violation.as_ref().map_or(0, |at| at.time_ns),
            is_invariant: output.violation.is_some_and(|at| at.is_invariant),
            record: output.record,
            decisions: output.decisions,
            parsed: Arc::clone(&unit.scenario),
            crashes_tolerated: self.loader.crashes_tolerated(unit),
            control,
        }
    }

    /// The control run of a case. That of the original failure is made only on demand, because it
    /// can cost more than all the runs that follow a large step.
    pub(super) fn control_of(&self, case: &Case) -> Control {
        self.control((&case.scenario, case.seed), &case.parsed)
    }

    /// Whether nothing suggests that `candidate` fails for another reason than `current`.
    fn keeps_cause(&self, candidate: &Case, current: &Case) -> bool {
        let hosts = candidate.parsed.nodes.hosts();
        let is_smaller = (hosts.len() as u64) < current.parsed.nodes.count();
        let crashed = || hosts::crashed(candidate, &Vec::from_iter(&hosts));
        let is_too_small = is_smaller
            && candidate.crashes_tolerated.is_some_and(|tolerated| tolerated < crashed());
        let is_worse =
            |earlier| candidate.control.is_worse_than(earlier, current.is_safety_failure());
        // A control run that shows no problem needs no comparison.
        let has_new_problem = || is_worse(Control::SKIPPED) && is_worse(self.control_of(current));
        !is_too_small && !has_new_problem()
    }

    /// The result of a trial without its faults. Candidates that differ only in faults share it.
    fn control(&self, (scenario, seed): (&Value, u64), parsed: &Scenario) -> Control {
        if !self.strategy.has_control_run {
            return Control::SKIPPED;
        }
        let calm = without_faults(scenario, parsed);
        let hash = canonical::hash_value(&calm);
        let controls = || self.controls.lock().expect("the lock is not poisoned");
        if let Some(control) = controls().get(&(hash, seed)) {
            return *control;
        }
        let unit = self.loader.prepare_reduced(&calm, &self.failure.protocol);
        let unit = unit
            .map(|unit| with_event_limit(&unit, self.events_max.saturating_add(CONTROL_EVENTS)));
        let options = RunOptions { keep_going: true, ..RunOptions::default() };
        let run = |seed| Some(self.run(unit.as_ref()?, seed, options.clone()).record);
        // A run that is invalid, too slow or reaches a limit shows nothing.
        let holds = |record: &Option<RunRecord>, property: &str| {
            record.as_ref().is_some_and(|record| {
                let has_reached_limit = record.property.as_deref() == Some(LIMITS);
                !record.violates(property) && !has_reached_limit && !record.is_too_slow()
            })
        };
        let expectations = expectations(parsed);
        let meets = |record: &_| expectations.iter().all(|property| holds(record, property));
        let record = run(seed);
        let control = Control {
            hash,
            violates: !holds(&record, &self.failure.property),
            is_live: holds(&record, CLIENTS_FINISHED),
            meets_expectations: meets(&record) || (0..CONTROL_SEEDS).any(|seed| meets(&run(seed))),
        };
        // The removal of all faults would repeat this run.
        if !control.violates {
            self.mark_tried((hash, seed));
        }
        controls().insert((hash, seed), control);
        control
    }

    /// Runs a case with a full trace.
    pub(super) fn traced(&self, case: &Case) -> Option<RunOutput> {
        let options = RunOptions { trace: TraceLevel::Full, ..RunOptions::default() };
        let unit = self.loader.prepare(&case.scenario, &self.failure.protocol)?;
        Some(self.run(&unit, case.seed, options))
    }
}

/// Two failures are the same if a sweep would put them in one group. Panics must also have the same
/// location, because all `unwrap`s share one message.
pub(super) fn signature_of(record: &RunRecord) -> String {
    let property = record.property.as_deref().unwrap_or_default();
    let message = record.message.as_deref().unwrap_or_default();
    let mut signature = signature(property, message);
    if [NODE_PANICKED, RUN_PANICKED].contains(&property) {
        signature.extend(message.lines().skip(1).last());
    }
    signature
}

/// A copy of `unit` that stops after at most `events` events.
fn with_event_limit(unit: &Unit, events: u64) -> Unit {
    let mut unit = unit.clone();
    // A search plans its schedule in longer simulations, which have the same limits.
    if unit.scenario.search.is_empty() {
        let limits = &mut Arc::make_mut(&mut unit.scenario).limits;
        limits.events = limits.events.min(events);
    }
    unit
}
