//! Invariants of elections and leases.

use seedbed_common::words;
use seedbed_services::log::election_safety;
use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, NodeId, Observation, VecMap, ensure, violation,
};

use super::check::{Check, Outgoing, Step};
use super::history::History;
use crate::log::Term;
use crate::message::Message;
use crate::node::Raft;

/// One vote (section 5.2): each server votes for at most one candidate in a given term, even across
/// crashes.
///
/// Checks granted votes as they leave their host. A candidate's vote for itself is also a message.
#[derive(Default)]
pub(super) struct OneVote {
    /// For each voter and term, the candidate.
    granted: VecMap<(NodeId, Term), NodeId>,
}

impl Check for OneVote {
    const NAME: &'static str = "one-vote";
    const ABOUT: &'static str = "a host votes for at most one candidate in a term";

    #[inline]
    fn on_send(&mut self, outgoing: &Outgoing<'_>, _: &mut History) -> InvariantResult {
        let Outgoing { from, to, message, .. } = *outgoing;
        let Message::VoteReply { term, granted: true } = *message else { return Ok(()) };
        let first = *self.granted.entry((from, term)).or_insert(to);
        ensure(first == to, || {
            InvariantError::new(format!("{from} voted in term {term} for {first} and for {to}"))
                .hosts(&[from, first, to])
                .item(format!("term {term}"))
        })
    }
}

/// Election Safety (figure 3). Shows each new leader to the invariant of the service `log`.
pub(super) struct ElectionSafety(Box<dyn Invariant<Raft>>);

impl Default for ElectionSafety {
    fn default() -> Self {
        ElectionSafety(election_safety())
    }
}

impl Check for ElectionSafety {
    const NAME: &'static str = "election-safety";
    const ABOUT: &'static str = "at most one leader can be elected in a given term";

    #[inline]
    fn after_step(&mut self, step: &Step<'_>, _: &mut History) -> InvariantResult {
        if !step.is_elected() {
            return Ok(());
        }
        self.0.observe(&Observation::Handled { host: step.host, node: step.node }, step.world)
    }
}

/// Lease disjoint (thesis, section 6.4.1): no other host is elected while a leader holds a lease.
///
/// Checks the leases of all other hosts at the moment a host becomes leader. The invariant holds
/// while clocks drift by at most `clock_drift_ppm`.
#[derive(Default)]
pub(super) struct LeaseDisjoint;

impl Check for LeaseDisjoint {
    const NAME: &'static str = "lease-disjoint";
    const ABOUT: &'static str = "no host is elected while another leader relies on its lease";

    #[inline]
    fn after_step(&mut self, step: &Step<'_>, _: &mut History) -> InvariantResult {
        if !step.is_elected() {
            return Ok(());
        }
        let Step { host, node, world, .. } = *step;
        // Check only earlier terms. A leader of a later term has already replaced `host`.
        let term = node.term();
        for (other, rival) in world.nodes().filter(|(_, rival)| rival.term() < term) {
            let now = world.monotonic_clock(other);
            if let Some(until) = rival.lease_until()
                && now < until
            {
                let remaining = words::duration(until - now);
                let message = format!(
                    "{host} leads term {term}, while the lease of {other} lasts for another \
                     {remaining}"
                );
                return violation(InvariantError::new(message).hosts(&[host, other]));
            }
        }
        Ok(())
    }
}
