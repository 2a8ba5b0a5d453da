//! The rules of the master and of the hosts that talk to it. The option `check_rules` enables them.
//!
//! Retries and replicas hide most broken mechanisms from clients. A broken one still costs
//! availability or copies during a fault, so each has a rule of its own.
//!
//! A *round* is one run of the master's background work.

mod clones;
mod duties;
mod leases;
mod locations;
mod shadows;
mod waits;

use std::time::Duration;

use seedbed_common::parts::host_map::HostMap;
use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, NodeId, Observation, View, Watch, ensure, invariant,
};

pub(crate) use self::locations::is_garbage_collected;
use super::Master;
use crate::message::GfsMessage;
use crate::node::Gfs;
use crate::params::GfsParams;

pub(crate) fn all() -> Vec<Box<dyn Invariant<Gfs>>> {
    vec![
        of_hosts::<waits::Waits>(
            "timeouts-kept",
            "a master or a primary ends a wait at its reply or at its timeout, and not earlier",
        ),
        of_hosts::<duties::Duties>(
            "work-started",
            "the master starts each lease, clone and deletion within a round of its being due",
        ),
        of_hosts::<clones::Clones>(
            "clones-limited",
            "each clone has a reason, and clones keep to `clones` and `clone_rate`",
        ),
        of_hosts::<locations::Locations>(
            "replicas-known",
            "heartbeats report each durable replica, and the master lists those of live hosts",
        ),
        of_hosts::<leases::Leases>(
            "lease-rule",
            "the master knows and extends each valid lease; no shared or sealed chunk has one",
        ),
        of_hosts::<shadows::Shadows>(
            "shadow-rule",
            "live shadows have each acknowledged change, and get the reads of a silent master",
        ),
    ]
}

/// Follows one incarnation of one host. Unlike a `HostMonitor`, it allows for syncs: a message may
/// leave after later steps of its sender.
pub(crate) trait HostRule: Default + 'static {
    /// The host is about to handle a message, and still has its old state.
    fn on_received(&mut self, _host: &RuleHost<'_>, _from: NodeId, _message: &GfsMessage) {}

    fn on_handled(&mut self, host: &RuleHost<'_>) -> InvariantResult;

    fn on_sent(&mut self, _host: &RuleHost<'_>, _to: NodeId, _: &GfsMessage) -> InvariantResult {
        Ok(())
    }
}

/// A host at the moment of an observation.
pub(crate) struct RuleHost<'a> {
    id: NodeId,
    pub(crate) node: &'a Gfs,
    /// The host's monotonic clock.
    pub(crate) now: Duration,
    /// Whether the step that has just ended was a complete round.
    has_ended_round: bool,
    /// The host's own options.
    pub(crate) params: &'a GfsParams,
    world: &'a View<'a, Gfs>,
}

impl RuleHost<'_> {
    /// The message of a violation is the host's name, followed by `problem`.
    pub(crate) fn ensure(&self, holds: bool, problem: impl FnOnce() -> String) -> InvariantResult {
        let id = self.id;
        ensure(holds, || InvariantError::new(format!("{id} {}", problem())).hosts(&[id]))
    }
}

#[derive(Default)]
struct RuleState<R> {
    rule: R,
    /// The master's number of rounds at the last observation.
    rounds: u64,
}

pub(crate) fn of_hosts<R: HostRule>(
    name: &'static str,
    about: &'static str,
) -> Box<dyn Invariant<Gfs>> {
    let mut states: HostMap<RuleState<R>> = HostMap::default();
    let watches = Watch::CRASHED | Watch::RECEIVED | Watch::HANDLED | Watch::SENT;
    invariant::<Gfs>(name, about, watches, move |seen, world| {
        let id = match *seen {
            Observation::Received { to: id, .. }
            | Observation::Handled { host: id, .. }
            | Observation::Sent { from: id, .. } => id,
            Observation::Crashed { host } => {
                states.remove(host);
                return Ok(());
            }
            _ => return Ok(()),
        };
        let Some(node) = world.node(id) else { return Ok(()) };
        let rounds = node.master_or_shadow().map_or(0, |master: &Master| master.rounds);
        let state = states.get_or_insert_with(id, || RuleState { rule: R::default(), rounds });
        let has_ended_round = std::mem::replace(&mut state.rounds, rounds) < rounds;
        let now = world.monotonic_clock(id);
        let host = RuleHost { id, node, now, has_ended_round, params: &node.client.params, world };
        match *seen {
            Observation::Received { from, message, .. } => {
                state.rule.on_received(&host, from, message);
                Ok(())
            }
            Observation::Sent { to, message, .. } => state.rule.on_sent(&host, to, message),
            _ => state.rule.on_handled(&host),
        }
    })
}
