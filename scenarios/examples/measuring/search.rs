//! How many seeds a planted bug takes.

use seedbed_scenarios::RunPlan;
use seedbed_scenarios::run::{RunOptions, RunOutput, Verdict};

/// How far the seeds of a range were tried: until a run failed, or all of them.
pub struct Search {
    /// How many seeds were tried.
    pub tried: u64,
    /// The last run.
    pub last: RunOutput,
}

impl Search {
    /// How many seeds it took until a run failed; none if no run did.
    pub fn found(&self) -> Option<u64> {
        (self.last.record.verdict == Verdict::Fail).then_some(self.tried)
    }
}

/// Tries up to `budget` seeds until a run fails. Ranges of one budget share no seed.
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
