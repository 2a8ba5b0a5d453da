//! Invariants that follow each host of a protocol that syncs.
//!
//! Timeouts and retries hide most broken mechanisms from clients. A broken one still costs time,
//! memory or availability, so each gets a rule of its own.
//!
//! Unlike a [monitor](super::monitor), a rule cannot expect the messages of a step. A message may
//! wait for a sync, and leave after later steps of its sender.

use std::fmt;
use std::time::Duration;

use seedbed_sim::Observation::{Booted, Handled, Received, Sent};
use seedbed_sim::{Invariant, InvariantResult, Node, NodeId, View, Watch, invariant};

use super::host_map::HostMap;
use super::monitor::blame;

/// Checks one incarnation of one host.
pub trait HostRule<N: Node>: Default + 'static {
    /// The host is about to handle a message, and still has its old state.
    fn on_received(&mut self, _host: &RuleHost<'_, N>, _from: NodeId, _message: &N::Message) {}

    /// The host has booted, or one of its handlers has returned.
    fn on_handled(&mut self, host: &RuleHost<'_, N>) -> InvariantResult;

    /// A message leaves the host.
    fn on_sent(&mut self, _host: &RuleHost<'_, N>, _to: NodeId, _: &N::Message) -> InvariantResult {
        Ok(())
    }
}

/// A host at the moment of an observation.
pub struct RuleHost<'a, N: Node> {
    /// Its id.
    pub id: NodeId,
    /// Its state.
    pub node: &'a N,
    /// Its monotonic clock.
    pub now: Duration,
    /// All hosts.
    pub world: &'a View<'a, N>,
}

impl<N: Node> fmt::Debug for RuleHost<'_, N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RuleHost").field("id", &self.id).finish_non_exhaustive()
    }
}

impl<'a, N: Node> RuleHost<'a, N> {
    /// The host `id`, whose state is `node`.
    pub fn new(id: NodeId, node: &'a N, world: &'a View<'a, N>) -> Self {
        RuleHost { id, node, now: world.monotonic_clock(id), world }
    }

    /// Reports a violation unless `holds`. The message is the host's name, followed by `problem`.
    pub fn ensure(&self, holds: bool, problem: impl FnOnce() -> String) -> InvariantResult {
        if holds { Ok(()) } else { Err(blame(self.id, &problem())) }
    }
}

/// An invariant that gives each host a new rule at each boot.
pub fn of_each_host<N: Node, R: HostRule<N>>(
    name: &'static str,
    about: &'static str,
) -> Box<dyn Invariant<N>> {
    let mut rules = HostMap::<R>::default();
    let watches = Watch::BOOTED | Watch::RECEIVED | Watch::HANDLED | Watch::SENT;
    invariant::<N>(name, about, watches, move |seen, world| {
        let id = match *seen {
            Booted { host, .. } => {
                rules.insert(host, R::default());
                return Ok(());
            }
            Received { to: id, .. } | Handled { host: id, .. } | Sent { from: id, .. } => id,
            _ => return Ok(()),
        };
        let (Some(rule), Some(node)) = (rules.get_mut(id), world.node(id)) else { return Ok(()) };
        let host = RuleHost::new(id, node, world);
        match *seen {
            Received { from, message, .. } => {
                rule.on_received(&host, from, message);
                Ok(())
            }
            Sent { to, message, .. } => rule.on_sent(&host, to, message),
            _ => rule.on_handled(&host),
        }
    })
}
