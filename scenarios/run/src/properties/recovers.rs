//! `recovers`: after the faults, each hosted server becomes ready again.

use std::cell::Cell;

use seedbed_sim::NodeId;
use seedbed_sim::runtime::{RECOVERS, Startup};

use super::is_free_of_faults;
use crate::drive::{Claim, Finding, Judgement, Property, Run};
use crate::measure::Measurements;
use crate::outcome::{Reason, RunEnd};
use crate::world::World;

pub(super) struct Recovers {
    is_blocked_by_faults: Cell<bool>,
}

impl Recovers {
    pub(super) fn of(world: &World) -> Option<Recovers> {
        let is_checked = world.checks_invariant(RECOVERS);
        is_checked.then(|| Recovers { is_blocked_by_faults: Cell::new(false) })
    }
}

impl Property for Recovers {
    /// Extends the run until all running hosts are ready. A host that has been ready before gets
    /// both stages of progress. For any other host, the scenario may be wrong instead.
    fn conclude(&self, run: &mut Run<'_>) -> Result<(), RunEnd> {
        if !is_free_of_faults(run) {
            self.is_blocked_by_faults.set(true);
            return Ok(());
        }

        let start = run.world.now();
        while let Some((host, startup)) = first_starting_host(&run.world) {
            let (now, deadline) = (run.world.now(), start.saturating_add(startup.time_max));
            if now < deadline {
                run.extend_while(deadline, |world| first_starting_host(world).is_some())?;
                continue;
            }
            if !startup.has_been_ready {
                let problem = startup.problem.unwrap_or_default();
                let why = format!("{host} has never been ready: {problem}");
                return Err(RunEnd::CutOff(Reason::new("never-ready", why)));
            }
            let description = format!("{host} has not recovered from its restart");
            let is_starting = |world: &World| problem_of(host, world).is_some();
            if !run.await_progress(RECOVERS, &description, is_starting)? {
                let problem = problem_of(host, &run.world).unwrap_or_default();
                let mut message = format!("{description} by {}: {problem}", run.world.now());
                message.extend(run.describe_fast_world());
                return run.miss(Claim::Recovery, RECOVERS, message);
            }
        }
        Ok(())
    }

    /// The runtime lists this property among its invariants, so it counts as one of those.
    fn report(&self, run: &Run<'_>, _: &Measurements) -> Vec<Finding> {
        if !self.is_blocked_by_faults.get() {
            return Vec::new();
        }
        let why = "the run has no final heal that brings back all hosts";
        let judgement = if run.scenario.has_check(RECOVERS) {
            Judgement::Untested(why.to_owned())
        } else {
            Judgement::skipped(why)
        };
        vec![Finding::of_check(RECOVERS, judgement)]
    }
}

/// Prefers a host that has been ready, because a violation counts even in an unknown run.
fn first_starting_host(world: &World) -> Option<(NodeId, Startup)> {
    let first =
        world.programs().starting_hosts().min_by_key(|(_, startup)| !startup.has_been_ready);
    first.map(|(host, startup)| (host, startup.clone()))
}

/// The reason why a running host is not ready. `None` if it is.
fn problem_of(host: NodeId, world: &World) -> Option<String> {
    let (_, startup) = world.programs().starting_hosts().find(|(starting, _)| *starting == host)?;
    startup.problem.clone()
}
