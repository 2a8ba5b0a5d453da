//! Computes the measures of a run.

pub(crate) mod convergence;
pub(crate) mod counters;
pub(crate) mod latency;
pub(crate) mod main_measures;
pub(crate) mod received;
pub(crate) mod standard;
pub(crate) mod workloads;

use std::time::Duration;

use seedbed_format::Scenario;
use seedbed_sim::VecMap;

use self::convergence::{convergence_time, costs, idle_messages, last_activity};
use self::counters::{Messages, Operations};
use self::latency::Demand;
use self::standard::{CLIENTS_FINISHED_TIME, measures, messages_of};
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
    pub(super) demand: Demand,
    /// Invariant: no value is infinite. `unfinished` names such measures instead.
    pub(super) measures: VecMap<String, f64>,
    pub(super) unfinished: Vec<String>,
    pub(super) occurrences: VecMap<String, Vec<Option<f64>>>,
}

impl Measurements {
    pub(super) fn of(run: &MeasuredRun<'_>) -> Measurements {
        let (world, scenario) = (run.world, run.scenario);
        let demand = Demand::of(world);
        let mut messages = messages_of(world.kinds(), world.messages());
        if let Some(last) = last_activity(run) {
            messages.idle_by_kind = idle_messages(world, last);
        }
        let ended = world.operations();
        // The outcome of operations in flight at the end of the run is unknown.
        let info = ended.info + open_operations(world.records());
        let operations = Operations { ok: ended.ok, fail: ended.fail, info };

        let mut measures = measures(world, scenario, &messages, &operations, &demand);
        let mut set = |name: &str, number: f64| measures.insert(name.to_owned(), number);
        for (name, count) in run.counted {
            set(name, *count as f64);
        }
        if let Some(time) = run.clients_finished_after
            && world.takes_measure(scenario, CLIENTS_FINISHED_TIME)
        {
            set(CLIENTS_FINISHED_TIME, time.as_nanos() as f64);
        }
        for (name, number) in costs(run).into_iter().chain(convergence_time(run)) {
            set(name, number);
        }
        let mut occurrences = VecMap::new();
        for own in world.simulation.measures() {
            set(own.key, own.value);
            if own.occurrences.len() > 1 {
                let finished =
                    own.occurrences.iter().map(|value| value.is_finite().then_some(*value));
                occurrences.insert(own.key.to_owned(), finished.collect());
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
        Measurements { messages, operations, demand, measures, unfinished, occurrences }
    }
}
