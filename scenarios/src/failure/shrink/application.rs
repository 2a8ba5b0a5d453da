//! Shrinks the failure of external programs that make their own load.
//!
//! Each run takes seconds, and the scenario controls only the faults. So all runs go into those.

use serde_json::Value;

use super::reductions::{OF_APPLICATIONS, POLISH};
use super::{Shrinker, faults};
use crate::failure::Failure;
use crate::failure::edit::{items, top};

/// A removal that passes with the failure's seed is also tried with this many other seeds.
const OTHER_SEEDS: u64 = 2;

pub(super) fn is_application(failure: &Failure) -> bool {
    let lacks = |field| items(&failure.scenario, &top(field)).is_empty();
    failure.external.is_some() && lacks("workloads") && lacks("script")
}

impl Shrinker<'_> {
    pub(super) fn work_on_application(&mut self) {
        self.reduce_by(OF_APPLICATIONS, 0);
        self.unroll_repeats();

        // A fault may only have shifted the timing for another one, and a seed can do that too.
        while self.case.control.meets_expectations {
            let mut candidates = faults::fewer_faults(&self.case);
            candidates.retain(|scenario: &Value| !items(scenario, &top("faults")).is_empty());
            let seeds = self.seeds(OTHER_SEEDS);
            let Some(case) = self.trials.first(&self.case, &candidates, &seeds) else { break };
            self.accept(case);
        }
        self.reduce_by(POLISH, 0);
    }
}
