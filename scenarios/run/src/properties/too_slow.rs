//! `too-slow`: a system that made progress only in the fast world has neither passed nor failed.

use crate::drive::progress::TOO_SLOW;
use crate::drive::{Finding, Judgement, Property, Run};
use crate::measure::Measurements;

pub(super) struct TooSlow;

impl Property for TooSlow {
    fn report(&self, run: &Run<'_>, _: &Measurements) -> Vec<Finding> {
        let Some(stall) = &run.progress.stall else { return Vec::new() };
        let skipped =
            run.if_complete(Judgement::skipped("it held only with a faster network and hosts"));
        vec![
            Finding::of_run(TOO_SLOW, Judgement::Undecided(stall.describe())),
            Finding::of_check(&stall.property, skipped),
        ]
    }
}
