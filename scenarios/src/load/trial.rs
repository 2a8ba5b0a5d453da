//! Short trial runs that find mistakes which no single value of a scenario shows.
//!
//! Whether options work together depends on the protocol, the network and the workload. A trial
//! needs no rule for that, so it also works for a user's protocol.

use std::sync::Arc;

use seedbed_interface::OptionsError;

use super::RunPlan;
use crate::format::{Check, PROMISED, Scenario, Size};
use crate::load::Criteria;
use crate::run::{CLIENTS_FINISHED, RunOptions, RunRecord, Verdict};

/// A longer trial gives no warning.
const EVENTS_MAX: u64 = 300_000;
/// One event may visit every host, so events times hosts have a limit too.
const WORK_MAX: u64 = 5_000_000;
/// A trial that needs more memory gives no warning.
const MEMORY_MAX: Size = Size(256 << 20);
/// A warning needs the same result in this many seeds.
const SEEDS: u64 = 3;

/// Warnings about a valid scenario, each at the path of the field that it concerns.
#[must_use]
pub fn warnings(plan: &RunPlan) -> Vec<OptionsError> {
    let criteria = Criteria::of(&plan.scenario);
    let is_meant_to_fail = criteria.planted || criteria.expects_violation();
    // Checking a file never starts a program, whatever the command line allows.
    let can_run = plan.programs.is_empty() && plan.scenario.search.is_empty();
    if is_meant_to_fail || criteria.is_generated || !can_run {
        return Vec::new();
    }
    let contract = plan.params().contract(plan.scenario.nodes.count() as usize);
    let unusual = contract.suitable_options.err().map(|error| error.inside("params"));
    let found = stuck_without_faults(plan).or_else(|| undecided_check(plan));
    unusual.into_iter().chain(found).collect()
}

/// Runs [`SEEDS`] seeds of a changed scenario. Returns the first record if all are `wanted`.
fn try_seeds(
    plan: &RunPlan,
    mut scenario: Scenario,
    wanted: &dyn Fn(&RunRecord) -> bool,
) -> Option<RunRecord> {
    let hosts = scenario.nodes.count() + u64::from(scenario.spare);
    let events = EVENTS_MAX.min(WORK_MAX / hosts);
    // The hosts could not even boot.
    if events < hosts {
        return None;
    }
    scenario.limits.events = scenario.limits.events.min(events);
    scenario.limits.memory = scenario.limits.memory.min(MEMORY_MAX);
    let mut plan = plan.clone();
    plan.scenario = Arc::new(scenario);
    let run = |seed| Some(plan.run(seed, &RunOptions::default()).record).filter(wanted);
    let records: Option<Vec<RunRecord>> = (0..SEEDS).map(run).collect();
    records?.into_iter().next()
}

fn stuck_without_faults(plan: &RunPlan) -> Option<OptionsError> {
    let mut scenario = Scenario::clone(&plan.scenario);
    if scenario.workloads.is_empty() || !scenario.script.is_empty() {
        return None;
    }
    scenario.faults.clear();
    scenario.checks = Some(Vec::new());
    let is_stuck = |record: &RunRecord| record.violates(CLIENTS_FINISHED) || record.is_too_slow();
    let record = try_seeds(plan, scenario, &is_stuck)?;
    let message = format!(
        "clients get stuck even without faults; compare the protocol's timeouts with each other, \
         and with the latency of network and disks. In seed 0, {}",
        record.message?
    );
    Some(OptionsError::new("protocol", message))
}

fn undecided_check(plan: &RunPlan) -> Option<OptionsError> {
    let checks = plan.scenario.named_checks();
    let position = |name: &str| {
        checks.iter().position(|check| matches!(check, Check::Checker(named) if named.name == name))
    };
    if !checks.iter().any(|check| matches!(check, Check::Checker(_))) {
        return None;
    }
    // A check that `promised` stands for reports under its own name.
    let index_of = |record: &RunRecord| {
        let name = record.property.as_deref().filter(|_| record.verdict == Verdict::Unknown)?;
        let is_checker = plan.service_checks().contains(&name);
        position(name).or(position(PROMISED).filter(|_| is_checker))
    };
    let scenario = Scenario::clone(&plan.scenario);
    let record = try_seeds(plan, scenario, &|record| index_of(record).is_some())?;
    let index = index_of(&record)?;
    let message = format!("this check is unknown in the first {SEEDS} seeds: {}", record.message?);
    Some(OptionsError::new(format!("checks[{index}]"), message))
}
