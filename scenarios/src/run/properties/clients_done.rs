//! `clients-done`: each hosted client returns. Its assertions are the test.

use std::time::Duration;

use seedbed_sim::CLIENTS_DONE;

use super::is_free_of_faults;
use crate::run::Reason;
use crate::run::drive::progress::{Awaited, PATIENCE};
use crate::run::drive::{Claim, Driver, Finding, FinishedRun, Property, RunEnd};
use crate::run::measure::Measurements;
use crate::run::world::World;

/// A hosted client states no estimate. With this one, the first stage takes a minute.
const ESTIMATE: Duration = Duration::from_secs(6);
const DESCRIPTION: &str = "a client has not returned";

pub(super) struct ClientsDone;

impl ClientsDone {
    pub(super) fn of(world: &World) -> Option<ClientsDone> {
        world.checks_invariant(CLIENTS_DONE).then_some(ClientsDone)
    }
}

impl Property for ClientsDone {
    fn conclude(&self, run: &mut Driver<'_>) -> Result<(), RunEnd> {
        let since = run.world.now();
        run.extend_while(since.saturating_add(ESTIMATE * PATIENCE), has_running_client)?;
        while has_running_client(run.world) {
            let now = run.world.now();
            let message = format!("{DESCRIPTION} by {now}");
            if !is_free_of_faults(run) {
                let help = "but a fault may still block it: end the scenario with `heal_at`";
                let why = format!("{message}, {help}");
                return Err(RunEnd::CutOff(Reason::new(CLIENTS_DONE, why)));
            }
            let wait = Awaited {
                property: CLIENTS_DONE,
                description: DESCRIPTION,
                since,
                missing_at: now,
                estimate: ESTIMATE,
            };
            let Some(deadline) = run.deadline_for(&wait)? else {
                return run.miss(Claim::Expectation, CLIENTS_DONE, message);
            };
            run.extend_while(deadline.min(now + ESTIMATE * PATIENCE), has_running_client)?;
        }
        Ok(())
    }

    /// The runtime lists this property among its invariants, so it counts as one of those.
    fn report(&self, _: &FinishedRun<'_>, _: &Measurements) -> Vec<Finding> {
        Vec::new()
    }
}

fn has_running_client(world: &World) -> bool {
    world.milestones().any(|times| times.name == CLIENTS_DONE && times.first.is_none())
}
