//! Computes the measures of a run.

pub(crate) mod convergence;
pub(crate) mod costs;
pub(crate) mod counters;
pub(crate) mod latency;
pub(crate) mod main_measures;
mod outages;
pub(crate) mod received;
pub(crate) mod standard;
mod start_up;
pub(crate) mod workloads;

use std::time::Duration;

use seedbed_format::{Scenario, measure_name};
use seedbed_sim::VecMap;

use self::costs::idle_messages;
use self::counters::{Messages, Operations, final_operations, messages_of};
use self::latency::Demand;
use self::standard::{STANDARD_MEASURES, StandardMeasure};
use crate::faults::FaultInjector;
use crate::outcome::RunEnd;
use crate::series::meter::open_operations;
use crate::world::World;

/// The parts of a finished run that its measures depend on.
pub(super) struct MeasuredRun<'a> {
    pub(super) scenario: &'a Scenario,
    pub(super) world: &'a World,
    pub(super) injector: &'a FaultInjector,
    pub(super) end: &'a RunEnd,
    /// Whether the run went on in the fast world.
    pub(super) has_stalled: bool,
    /// The time from the heal until the clients had finished for the first time.
    pub(super) clients_finished_after: Option<Duration>,
    /// The measures that a script or a search has counted.
    pub(super) counted: &'a [(&'static str, u64)],
}

/// The numbers of a finished run.
pub(super) struct Measurements {
    pub(super) messages: Messages,
    pub(super) operations: Operations,
    /// The part of `operations` that belongs to the final ones.
    pub(super) final_operations: Operations,
    pub(super) demand: Demand,
    /// Invariant: no value is infinite. `unfinished` names such measures instead.
    pub(super) measures: VecMap<String, f64>,
    pub(super) unfinished: Vec<String>,
    /// Why each measure that the scenario names has had nothing to measure.
    pub(super) absent: VecMap<String, String>,
    /// The measures that only show how long the clients were willing to wait.
    pub(super) timed_out: Vec<String>,
    pub(super) occurrences: VecMap<String, Vec<Option<f64>>>,
}

impl Measurements {
    pub(super) fn of(run: &MeasuredRun<'_>) -> Measurements {
        let world = run.world;
        let demand = Demand::of(world, run.injector);
        let mut messages = messages_of(world.kinds(), world.messages());
        messages.idle_by_kind = idle_messages(run);
        let ended = world.operations();
        // The outcome of operations in flight at the end of the run is unknown.
        let info = ended.info + open_operations(world.records());
        let operations = Operations { ok: ended.ok, fail: ended.fail, info };

        let mut values = shared_measures(run, &demand);
        let mut occurrences = VecMap::new();
        for own in world.simulation.measures() {
            values.insert(own.key.to_owned(), own.value);
            if own.occurrences.len() > 1 {
                let finished =
                    own.occurrences.iter().map(|value| value.is_finite().then_some(*value));
                occurrences.insert(own.key.to_owned(), finished.collect());
            }
        }
        let (mut measures, mut absent) = (VecMap::new(), VecMap::new());
        for (key, value) in values {
            match value {
                Ok(value) => {
                    measures.insert(key, value);
                }
                Err(reason) if run.scenario.wants_measure(&key) => {
                    absent.insert(key, reason.to_owned());
                }
                Err(_) => {}
            }
        }
        let infinite = measures.iter().filter(|(_, number)| number.is_infinite());
        let mut unfinished: Vec<String> = infinite.map(|(name, _)| name.clone()).collect();
        // A violated invariant stops the run at once. That says nothing about convergence.
        if *run.end == RunEnd::Violation && !world.violations().is_empty() {
            occurrences.retain(|name, _| !unfinished.contains(name));
            unfinished.clear();
        }
        measures.retain(|_, number| !number.is_infinite());
        let taken = measures.keys().chain(absent.keys());
        let timed_out = taken.filter(|key| is_timed_out(key, run.scenario, &demand));
        let timed_out = timed_out.cloned().collect();
        Measurements {
            messages,
            operations,
            final_operations: final_operations(world.records()),
            demand,
            measures,
            unfinished,
            absent,
            timed_out,
            occurrences,
        }
    }
}

fn is_timed_out(key: &str, scenario: &Scenario, demand: &Demand) -> bool {
    let is_open_ended = |name: &str, demand: &Demand| {
        StandardMeasure::find(name).is_some_and(|measure| measure.is_open_ended(demand))
    };
    let named = scenario.measures.iter().find(|measure| measure.name == key);
    match named.and_then(|measure| measure.part.as_ref()) {
        Some(part) => is_open_ended(&part.of, &demand.part(part)),
        None => is_open_ended(key, demand),
    }
}

/// The standard measures, the scenario's parts of them, and the measures of the service.
fn shared_measures(
    run: &MeasuredRun<'_>,
    demand: &Demand,
) -> VecMap<String, Result<f64, &'static str>> {
    let (world, scenario) = (run.world, run.scenario);
    let mut measures = VecMap::new();
    for standard in STANDARD_MEASURES.iter().filter(|one| one.is_taken(world, scenario)) {
        measures.insert(standard.key.to_owned(), standard.value(run, demand));
    }
    for measure in &scenario.measures {
        if let Some(part) = &measure.part
            && let Some(standard) = StandardMeasure::find(&part.of)
        {
            measures.insert(measure.name.clone(), standard.value(run, &demand.part(part)));
        }
    }
    let is_wanted = |key: &str| world.takes_measure(scenario, key);
    for of_service in world.service.read(world.records(), &is_wanted) {
        measures.insert(of_service.key.to_owned(), of_service.value);
    }
    measures
}

/// Says that a measure which the scenario names has no value, and why.
#[must_use]
pub fn describe_no_value(key: &str, reason: &str) -> String {
    format!("`{}` has no value, because {reason}", measure_name(key))
}
