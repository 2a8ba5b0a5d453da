//! The properties that the run's plan leaves out.

use crate::checks::plan::Origin;
use crate::drive::{Finding, Judgement, Property, Run};
use crate::measure::Measurements;

pub(super) struct LeftOut;

impl Property for LeftOut {
    /// A run cannot pass without a check that its scenario asks for.
    fn report(&self, run: &Run<'_>, _: &Measurements) -> Vec<Finding> {
        let plan = &run.world.check_plan;
        let mut findings = Vec::new();
        for planned in &plan.checks {
            if let Origin::Impossible(why) = planned.origin {
                let undecided = Judgement::Undecided(why.to_owned());
                findings.push(Finding::of_check(&planned.check.name, undecided));
            }
        }
        for (name, why) in &plan.skipped {
            findings.push(Finding::of_check(name, Judgement::skipped(why)));
        }
        findings
    }
}
