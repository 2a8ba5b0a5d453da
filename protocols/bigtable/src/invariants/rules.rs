//! The rules of single mechanisms. The option `check_rules` enables them.
//!
//! Timeouts and retries hide most broken mechanisms from clients. A broken one still costs time,
//! memory or availability, so each has a rule of its own.

use std::time::Duration;

use seedbed_common::parts::host_map::HostMap;
use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, Node, NodeId, Observation, Watch, ensure, invariant,
};

use crate::Bigtable;

/// Follows one incarnation of one host. A message may wait for a sync, and leave after later steps.
/// A rule therefore learns of sent messages from the events of a step.
pub(crate) trait StepRule<N: Node>: Default + 'static {
    /// The host is about to handle a message, and still has its old state.
    fn on_received(&mut self, node: &N, from: NodeId, message: &N::Message);

    fn on_handled(&mut self, step: &EndedStep<'_, N>) -> InvariantResult;
}

/// A host at the end of a step.
pub(crate) struct EndedStep<'a, N = Bigtable> {
    pub host: NodeId,
    pub node: &'a N,
    /// The host's monotonic clock.
    pub now: Duration,
}

impl<N> EndedStep<'_, N> {
    /// The message of a violation is the host's name, followed by `problem`.
    pub fn ensure(&self, holds: bool, problem: impl FnOnce() -> String) -> InvariantResult {
        let host = self.host;
        ensure(holds, || InvariantError::new(format!("{host} {}", problem())).hosts(&[host]))
    }
}

/// An invariant that gives each host a new rule at each boot.
pub(crate) fn of_each_host<N: Node, R: StepRule<N>>(
    name: &'static str,
    about: &'static str,
) -> Box<dyn Invariant<N>> {
    let mut rules = HostMap::<R>::default();
    let watches = Watch::BOOTED | Watch::RECEIVED | Watch::HANDLED;
    invariant::<N>(name, about, watches, move |seen, world| {
        match *seen {
            Observation::Booted { host, .. } => {
                rules.insert(host, R::default());
            }
            Observation::Received { from, to, message } => {
                if let (Some(rule), Some(node)) = (rules.get_mut(to), world.node(to)) {
                    rule.on_received(node, from, message);
                }
            }
            Observation::Handled { host, node } => {
                if let Some(rule) = rules.get_mut(host) {
                    rule.on_handled(&EndedStep { host, node, now: world.monotonic_clock(host) })?;
                }
            }
            _ => {}
        }
        Ok(())
    })
}
