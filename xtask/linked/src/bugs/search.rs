//! Searches a seed range for a failing run.

use seedbed_scenarios::RunPlan;
use seedbed_scenarios::run::{RunOptions, RunOutput, Verdict};

/// The outcome of a search, which stops at the first failure or at the end of the range.
pub struct Search {
    /// The number of seeds tried.
    pub tried: u64,
    pub last: RunOutput,
}

impl Search {
    /// The number of seeds until a run failed, or `None` if no run failed.
    pub fn found(&self) -> Option<u64> {
        (self.last.record.verdict == Verdict::Fail).then_some(self.tried)
    }
}

/// Tries up to `budget` seeds until a run fails. Ranges with the same budget are disjoint.
pub fn search(plan: &RunPlan, range: u64, budget: u64) -> Search {
    let mut tried = 0;
    loop {
        let last = plan.run(range * budget + tried, &RunOptions::default());
        tried += 1;
        let search = Search { tried, last };
        if tried >= budget || search.found().is_some() {
            return search;
        }
    }
}
