//! Waits at the end of a run for the hosts whose program is still starting, and for hosted
//! clients that have not returned.

use std::time::Duration;

use seedbed_sim::{CLIENTS_DONE, NodeId, RECOVERS, Startup};

use super::driver::{Driver, FIRST_EXTENSION, RunEnd};

/// A run goes on for this long after its end, if a hosted client has not returned.
const CLIENTS_PATIENCE: Duration = Duration::from_secs(60);

impl Driver<'_> {
    fn is_healthy(&self) -> bool {
        let scenario = self.scenario;
        let is_core_only = scenario.end.as_ref().is_some_and(|end| end.core_only);
        let is_undisturbed = scenario.faults.is_empty()
            && scenario.script.is_empty()
            && !self.injector.manual.has_interfered;
        is_undisturbed || (self.injector.healed && !is_core_only)
    }

    /// Extends the run until all hosted clients have returned. Their assertions are the test.
    pub(super) fn await_hosted_clients(&mut self) -> Result<(), RunEnd> {
        if !self.world.checks_invariant(CLIENTS_DONE) {
            return Ok(());
        }
        let deadline = self.world.now().saturating_add(CLIENTS_PATIENCE);
        let mut step = FIRST_EXTENSION;
        while self
            .world
            .milestones()
            .any(|times| times.name == CLIENTS_DONE && times.first.is_none())
        {
            let now = self.world.now();
            if now >= deadline {
                let message = format!("a client has not returned by {now}");
                if self.is_healthy() {
                    return self.violated(CLIENTS_DONE, message);
                }
                let help = "but a fault may still block it: end the scenario with `heal_at`";
                return Err(RunEnd::ClientsBlocked(format!("{message}, {help}")));
            }
            self.extend(now.saturating_add(step).min(deadline))?;
            step = step.saturating_mul(2);
        }
        Ok(())
    }

    /// Extends the run until all running hosts are ready. A host that has been ready before has
    /// otherwise failed to recover. For any other host, the scenario may be wrong instead.
    pub(super) fn await_startup(&mut self) -> Result<(), RunEnd> {
        if !self.is_healthy() || !self.world.checks_invariant(RECOVERS) {
            return Ok(());
        }

        let (start, mut step) = (self.world.now(), FIRST_EXTENSION);
        while let Some((host, startup)) = self.first_starting_host() {
            let (now, deadline) = (self.world.now(), start.saturating_add(startup.time_max));
            if now < deadline {
                self.extend(now.saturating_add(step).min(deadline))?;
                step = step.saturating_mul(2);
                continue;
            }
            let problem = startup.problem.unwrap_or_default();
            if !startup.has_been_ready {
                return Err(RunEnd::NeverReady(format!("{host} has never been ready: {problem}")));
            }
            let message = format!("{host} has not recovered from its restart by {now}: {problem}");
            return self.violated(RECOVERS, message);
        }
        Ok(())
    }

    /// Prefers a host that has been ready, because a violation counts even in an unknown run.
    fn first_starting_host(&self) -> Option<(NodeId, Startup)> {
        let first = self.world.starting_hosts().min_by_key(|(_, startup)| !startup.has_been_ready);
        first.map(|(host, startup)| (host, startup.clone()))
    }
}
