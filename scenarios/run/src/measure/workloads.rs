//! How the clients of each workload have fared.

use seedbed_format::Scenario;
use seedbed_sim::{ClientRecord, VecMap};
use serde::{Deserialize, Serialize};

use super::latency::Demand;
use super::standard::{AVAILABILITY, StandardMeasure};
use crate::outcome::Warning;
use crate::world::World;

/// For each workload, the kinds of operation that its clients have sent, and whether any of them
/// succeeded: `{"workloads[0].kv": {"get": true, "scan": false}}`. Final operations do not count.
///
/// Every safety check holds for an operation that the system always refuses, so a pass must say so.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct WorkloadSuccesses(VecMap<String, VecMap<String, bool>>);

impl WorkloadSuccesses {
    pub(crate) fn of(scenario: &Scenario, world: &World) -> WorkloadSuccesses {
        let mut successes = WorkloadSuccesses::default();
        if !scenario.expects_work() {
            return successes;
        }
        let may_refuse = world.service.refusable_operations();
        let mut clients = 0..0;
        for (index, count) in world.finals.client_counts().enumerate() {
            clients = clients.end..clients.end + count as usize;
            let is_own = |record: &&ClientRecord<_, _>| {
                let client = record.op.client;
                !record.last && !client.is_operator() && clients.contains(&client.index())
            };
            let tallies =
                world.service.tally_operations(&mut world.records().iter().filter(is_own));
            let kinds = tallies.iter().map(|tally| {
                (tally.kind.to_owned(), tally.ok > 0 || may_refuse.contains(&tally.kind))
            });
            let path = format!("workloads[{index}].{}", scenario.workloads[index].name);
            successes.0.insert(path, kinds.collect());
        }
        successes
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Stops demanding a success of these kinds.
    pub fn excuse(&mut self, optional: &[&str]) {
        for kinds in self.0.values_mut() {
            for (kind, has_succeeded) in kinds {
                *has_succeeded |= optional.contains(&kind.as_str());
            }
        }
    }

    /// Adds the successes of another run.
    pub fn add(&mut self, other: &WorkloadSuccesses) {
        for (workload, kinds) in &other.0 {
            let own = self.0.entry(workload.clone()).or_default();
            for (kind, has_succeeded) in kinds {
                *own.entry(kind.clone()).or_default() |= has_succeeded;
            }
        }
    }

    /// The kinds of operation that some workload has sent, and that have succeeded in none.
    #[must_use]
    pub fn kinds_without_success(&self) -> Vec<String> {
        let mut all = VecMap::<&String, bool>::new();
        for (kind, has_succeeded) in self.0.values().flatten() {
            *all.entry(kind).or_default() |= has_succeeded;
        }
        let failed = all.into_iter().filter(|(_, has_succeeded)| !has_succeeded);
        failed.map(|(kind, _)| kind.clone()).collect()
    }

    /// One sentence for each workload that has never succeeded, in all or in part.
    #[must_use]
    pub fn describe_gaps(&self) -> Vec<String> {
        let mut sentences = Vec::new();
        for (workload, kinds) in &self.0 {
            let failed = kinds.iter().filter(|(_, has_succeeded)| !**has_succeeded);
            let failed = Vec::from_iter(failed.map(|(kind, _)| format!("`{kind}`")));
            if failed.len() == kinds.len() {
                sentences.push(format!("no operation of {workload} succeeded"));
            } else if !failed.is_empty() {
                sentences.push(format!("no {} of {workload} succeeded", failed.join(" or ")));
            }
        }
        sentences
    }
}

/// The reasons why a measure that the scenario asks for says less than it seems to.
pub(crate) fn warnings_about_figures(
    scenario: &Scenario,
    world: &World,
    demand: &Demand,
) -> Vec<(Warning, String)> {
    let mut warnings = Vec::new();
    if scenario.measures.iter().any(|measure| measure.name == AVAILABILITY) {
        warnings.extend(demand.describe_slow_start().map(|text| (Warning::SlowStart, text)));
    }
    let named = scenario.measures.iter().filter_map(|one| StandardMeasure::find(&one.name));
    let main = world.vocabulary.main_measures.iter().filter_map(|key| StandardMeasure::find(key));
    let timeouts = named.chain(main).find_map(|measure| measure.describe_timeouts(demand));
    warnings.extend(timeouts.map(|text| (Warning::Timeouts, text)));
    warnings
}
