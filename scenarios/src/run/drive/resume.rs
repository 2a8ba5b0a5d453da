//! The check `operations-resume`.
//!
//! Most final operations are reads, so a system that can no longer write would pass them. This
//! check therefore resumes the workloads after the history checks, in rounds. It ends as soon as
//! each kind of operation that the clients have tried again has also succeeded.

use std::time::Duration;

use seedbed_interface::{OPERATIONS_RESUME, OperationTally};

use super::driver::{Driver, RunEnd};
use super::liveness::{PATIENCE, approximate};

/// The operations of the first round, summed over all clients.
const STEPS_PER_ROUND: u32 = 16;
/// Some operations only follow others, so each client takes at least this many steps in a round.
const STEPS_MIN: u32 = 4;
/// Each round is twice as long as the previous one, up to this factor. The clients pause between
/// rounds, and a server may abort a transaction that pauses. So whole ones must fit into a round.
const GROWTH_MAX: u32 = 8;
/// Fewer failures of one kind can be chance.
const FAILURES_MIN: u64 = 10;
const ROUNDS_MAX: u32 = 40;

impl Driver<'_> {
    /// Checks `operations-resume`. Returns the reason if the check gets no verdict.
    pub(super) fn resume_workloads(&mut self) -> Result<Option<&'static str>, RunEnd> {
        if !self.scenario.has_check(OPERATIONS_RESUME) {
            return Ok(None);
        }
        if !self.world.are_all_members_back() || !self.world.clients_finished() {
            return Ok(Some("the run has no final heal that brings back all hosts"));
        }
        if !self.scenario.actions.is_empty() {
            return Ok(Some("the run has actions"));
        }

        let start = self.world.records().len();
        let bound = self.client_bound();
        let mut timeout = bound / 32;
        let mut growth = 1;
        for _ in 0..ROUNDS_MAX {
            self.run_round(growth, timeout)?;
            let service = self.world.service;
            let mut tallies = service.tally_operations(&self.world.records()[start..]);
            tallies.retain(|tally| !service.refusable_operations().contains(&tally.kind));
            if tallies.is_empty() {
                return Ok(Some("the workloads have no further operations"));
            }
            tallies.retain(|tally| tally.ok == 0);
            if tallies.is_empty() {
                return Ok(None);
            }

            self.look_at_backlogs();
            let stuck = tallies.iter().find_map(|tally| self.describe_if_stuck(tally, bound));
            if let Some(message) = stuck {
                return self.violated(OPERATIONS_RESUME, message).map(|()| None);
            }
            // The system may only be slow.
            self.extend(self.world.now().saturating_add(timeout / 2))?;
            timeout = timeout.saturating_mul(2).min(bound);
            growth = (2 * growth).min(GROWTH_MAX);
        }
        Ok(Some("a kind of operation that failed was too rare to judge"))
    }

    fn run_round(&mut self, growth: u32, timeout: Duration) -> Result<(), RunEnd> {
        let clients = self.world.clients_without_cleanup();
        for &client in &clients {
            let steps = (STEPS_PER_ROUND / clients.len() as u32).max(STEPS_MIN);
            self.world.resume_client(client, steps * growth, timeout);
        }
        while self.world.has_resumed_clients() {
            self.extend(self.world.now().saturating_add(timeout.max(Duration::from_millis(1))))?;
        }
        Ok(())
    }

    fn describe_if_stuck(&self, tally: &OperationTally, bound: Duration) -> Option<String> {
        let OperationTally { kind, first, fail, info, .. } = *tally;
        let waited = self.world.now() - self.backlogs.shrank_at.map_or(first, |at| at.max(first));
        if fail + info < FAILURES_MIN || waited < bound.saturating_mul(PATIENCE) {
            return None;
        }
        let waited = approximate(waited);
        Some(format!(
            "after the heal, no `{kind}` succeeded for {waited}: {fail} refused, {info} with \
             unknown outcome"
        ))
    }
}
