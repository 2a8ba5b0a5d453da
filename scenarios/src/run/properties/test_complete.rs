//! `test-complete`: a hosted application decides by itself when its test is over.

use seedbed_sim::TEST_COMPLETE;

use crate::run::drive::{Driver, Finding, FinishedRun, Judgement, Property};
use crate::run::measure::Measurements;
use crate::run::outcome::RunEnd;
use crate::run::world::World;

pub(super) struct TestComplete;

impl TestComplete {
    pub(super) fn of(world: &World) -> Option<TestComplete> {
        world.milestone_index(TEST_COMPLETE).map(|_| TestComplete)
    }
}

impl Property for TestComplete {
    fn conclude(&self, run: &mut Driver<'_>) -> Result<(), RunEnd> {
        if run.injector.healed {
            run.extend_to_milestone(TEST_COMPLETE)?;
            if !run.awaits_milestone() {
                return Ok(());
            }
        }
        Err(RunEnd::before_milestone(TEST_COMPLETE, run.world.now()))
    }

    fn report(&self, run: &FinishedRun<'_>, _: &Measurements) -> Vec<Finding> {
        vec![Finding::of_check(TEST_COMPLETE, run.if_complete(Judgement::Held))]
    }
}
