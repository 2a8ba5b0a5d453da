//! Removes random faults from a test whose own code injects them.
//!
//! The other reductions do not apply: assertions depend on the hosts and the explicit faults.

use seedbed_interface::KEPT_FAULTS_PARAM;
use serde_json::json;

use super::trials::signature_of;
use crate::failure::edit::chunks;
use crate::load::{ScenarioLoader, Unit};
use crate::run::{RunOptions, RunOutput, Verdict};

/// A failing test with fewer random faults.
#[derive(Debug)]
pub struct ShrunkTest {
    /// The unit that injects only the remaining faults.
    pub unit: Unit,
    /// The number of random faults in the original run.
    pub before: usize,
    /// The number that remains.
    pub after: usize,
    /// The number of runs used.
    pub runs: usize,
}

/// Removes the random faults without which the seed still fails the same way.
#[must_use]
pub fn shrink_test(
    loader: &dyn ScenarioLoader,
    unit: &Unit,
    seed: u64,
    runs_max: usize,
) -> ShrunkTest {
    let numbers = |output: &RunOutput| -> Vec<u32> {
        output.decisions.iter().map(|decision| decision.number).collect()
    };
    let original = loader.run(unit, seed, &RunOptions::default());
    let fails_with = |kept: &[u32]| {
        let mut scenario = (*unit.json).clone();
        scenario["params"][KEPT_FAULTS_PARAM] = json!(kept);
        let candidate = loader.prepare(&scenario, &unit.protocol)?;
        let output = loader.run(&candidate, seed, &RunOptions::default());
        let is_same = output.record.verdict == Verdict::Fail
            && signature_of(&output.record) == signature_of(&original.record);
        is_same.then(|| (candidate, numbers(&output)))
    };
    let (mut best, mut kept) = (unit.clone(), numbers(&original));
    let mut tried: Vec<Vec<u32>> = Vec::new();
    while tried.len() < runs_max {
        let mut candidates =
            chunks(kept.len()).map(|gone| [&kept[..gone.start], &kept[gone.end..]].concat());
        let Some(fewer) = candidates.find(|fewer| !tried.contains(fewer)) else { break };
        if let Some(found) = fails_with(&fewer) {
            (best, kept) = found;
        }
        tried.push(fewer);
    }
    ShrunkTest {
        unit: best,
        before: original.decisions.len(),
        after: kept.len(),
        runs: tried.len(),
    }
}
