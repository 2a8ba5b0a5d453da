//! Tells a stuck system from a slow one.
//!
//! A protocol's bounds are estimates: they know neither the network nor the clients. A run that
//! exceeds one therefore goes on, and gets a warning. It fails only after [`PATIENCE`] times the
//! bound, counted from the last time that one of the protocol's backlogs shrank. Bounds that a
//! scenario states are not extended.

use std::time::Duration;

use seedbed_sim::{NodeId, SimTime};

use super::driver::{Driver, RunEnd};
use crate::format::Nanos;
use crate::run::checks::{CheckResult, check_history};
use crate::run::faults::Reminder;
use crate::run::world::World;
use crate::run::{CLIENTS_FINISHED, Warning};

/// A system is stuck if it needs this many times its bound.
pub(super) const PATIENCE: u32 = 10;
/// A bound is at least this many round trips, each with one sync.
const ROUND_TRIPS_MIN: u32 = 10;
/// How often the driver looks at unfinished clients within one bound.
const LOOKS_PER_BOUND: u32 = 4;

/// The longest mean round trip from the first host or the first client. Comparing all pairs would
/// take quadratic time.
pub(crate) fn slowest_round_trip(world: &World) -> Duration {
    let round_trip = |one: NodeId, other: NodeId| {
        world.mean_latency_ns(one, other).saturating_add(world.mean_latency_ns(other, one))
    };
    let clients: Vec<NodeId> =
        (0..).map(NodeId::client).take(world.client_configs().count()).collect();
    let hosts = world.members();
    let mut slowest = 0;
    for &from in hosts.first().into_iter().chain(clients.first()) {
        let others = hosts.iter().chain(if from.is_client() { &[][..] } else { &clients });
        for &to in others.filter(|to| **to != from) {
            slowest = slowest.max(round_trip(from, to));
        }
    }
    Duration::from_nanos(slowest)
}

/// The least bound that the network and the disks allow.
fn hardware_bound(world: &World) -> Duration {
    let sync = world.slowest_disk.map_or(Duration::ZERO, |(_, time)| time);
    slowest_round_trip(world).saturating_add(sync).saturating_mul(ROUND_TRIPS_MIN)
}

pub(super) fn approximate(time: Duration) -> String {
    Nanos(u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)).approximate()
}

impl Driver<'_> {
    /// Looks at the clients after their deadline. Reports one that is stuck, or extends the run for
    /// another look.
    pub(crate) fn look_at_clients(&mut self) -> Result<(), RunEnd> {
        if self.world.last_round.is_none() {
            self.suspicion = None;
        }
        let Some(client) = self.world.unfinished_client() else { return Ok(()) };
        self.were_clients_late = true;

        let bound = self.client_bound();
        let now = self.world.now();
        let progress = self.look_at_backlogs();
        let idle_since = self.backlogs.shrank_at.map_or(client.since, |at| at.max(client.since));
        let stuck_at = idle_since.saturating_add(bound.saturating_mul(PATIENCE));
        // The clients get at least all of `settle`.
        let stuck_at = stuck_at.max(self.end_at);
        if now >= stuck_at || (self.world.is_disturbed && now >= self.end_at) {
            let after = approximate(now - self.heal_time());
            let message = format!("{after} after the heal, {}", client.description);
            return self.violated(CLIENTS_FINISHED, message);
        }
        self.suspicion.get_or_insert(progress.unwrap_or(client.description));
        let next = now.saturating_add(bound / LOOKS_PER_BOUND).min(stuck_at);
        self.end_at = self.end_at.max(next);
        self.remind(next, Reminder::Clients);
        Ok(())
    }

    /// The time that a client may need for an operation after the heal.
    pub(super) fn client_bound(&self) -> Duration {
        // One lost message costs a client its attempt timeout.
        let timeouts = self.world.client_configs().map(|config| config.attempt_timeout);
        timeouts.fold(self.liveness_bound.max(hardware_bound(self.world)), Duration::max)
    }

    /// Describes a backlog that has shrunk since the last look, if there is one.
    pub(super) fn look_at_backlogs(&mut self) -> Option<String> {
        self.backlogs.observe(self.world.run.backlogs(), self.world.now())
    }

    fn heal_time(&self) -> SimTime {
        self.injector.heal_at.unwrap_or(SimTime::ZERO)
    }

    /// Warns if the clients have finished, but only after their deadline.
    pub(crate) fn warn_of_slow_recovery(&mut self) {
        if let Some(took) = self.clients_finished_after().filter(|_| self.were_clients_late) {
            let (took, bound) = (approximate(took), approximate(self.liveness_bound));
            let message =
                format!("the clients finished {took} after the heal; the protocol expects {bound}");
            self.warnings.insert(Warning::SlowRecovery, message);
        }
    }

    /// The time from the heal until the last client completed its final operations.
    pub(crate) fn clients_finished_after(&self) -> Option<Duration> {
        let has_finished = self.injector.healed && self.world.clients_finished();
        let last = self.world.records().iter().rfind(|record| !record.op.client.is_operator())?;
        has_finished.then(|| last.time.max(self.heal_time()) - self.heal_time())
    }

    /// Checks the history. While only eventual checks fail, lets the hosts converge further and
    /// repeats the final operations.
    pub(crate) fn check_until_converged(&mut self) -> Result<Vec<CheckResult>, RunEnd> {
        let mut results = check_history(self.world);
        let is_slow = |results: &[CheckResult]| {
            let mut failed = results.iter().filter(|result| result.has_failed()).peekable();
            failed.peek().is_some() && failed.all(|result| result.is_eventual)
        };
        // A linearizable store has nothing to converge: each of its reads must be current.
        let is_linearizable = self.world.promises.contains(&"linearizable");
        if is_linearizable || !is_slow(&results) || self.clients_finished_after().is_none() {
            return Ok(results);
        }

        // Many protocols state no time to converge, although they need some.
        let expected = self.world.convergence;
        let bound = if expected.is_zero() { self.liveness_bound } else { expected };
        let patience = bound.max(hardware_bound(self.world)).saturating_mul(PATIENCE);
        let mut longest = patience;
        self.look_at_backlogs();
        let mut waited = expected;
        while waited < longest && is_slow(&results) {
            let failed = results.iter().find(|result| result.has_failed());
            self.suspicion = failed.map(|result| {
                let waited = approximate(waited);
                format!("the final reads violated `{}` {waited} after the heal", result.name())
            });
            let elapsed = self.world.now() - self.heal_time();
            waited = waited.saturating_mul(2).min(longest).max(elapsed);
            self.repeat_final_operations(waited - elapsed)?;
            // An incomplete round cannot clear the hosts, so the previous one decides.
            if !self.world.clients_finished() {
                return Ok(results);
            }
            results = check_history(self.world);
            self.look_at_backlogs();
            if let Some(shrank_at) = self.backlogs.shrank_at {
                longest = patience.saturating_add(shrank_at - self.heal_time());
            }
        }
        if !results.iter().any(CheckResult::has_failed) {
            let (waited, expected) = (approximate(waited), approximate(expected));
            let message = format!(
                "the final reads were correct only {waited} after the heal; the protocol expects \
                 {expected}"
            );
            self.warnings.insert(Warning::SlowConvergence, message);
        }
        Ok(results)
    }

    fn repeat_final_operations(&mut self, wait: Duration) -> Result<(), RunEnd> {
        self.world.repeat_final_operations(wait);
        let usual = self.liveness_bound.saturating_sub(self.world.convergence);
        let deadline = self.world.now().saturating_add(wait).saturating_add(usual);
        if self.checks_liveness {
            self.remind(deadline, Reminder::Clients);
        }
        self.extend(deadline)
    }
}
