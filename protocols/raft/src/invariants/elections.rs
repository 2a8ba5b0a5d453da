//! Invariants of elections and leases.

use seedbed_common::words;
use seedbed_sim::{
    Invariant, InvariantError, NodeId, Observation, VecMap, Watch, ensure, invariant,
    state_invariant, violation,
};

use super::{Leadership, LeadingTerms};
use crate::log::Term;
use crate::message::Message;
use crate::node::Raft;

/// One vote (section 5.2): each server votes for at most one candidate in a given term, even across
/// crashes.
///
/// Checks granted votes as they leave their host. A candidate's vote for itself is also a message.
pub(super) fn one_vote() -> Box<dyn Invariant<Raft>> {
    let mut granted: VecMap<(NodeId, Term), NodeId> = VecMap::new();
    let about = "a host votes for at most one candidate in a term";
    invariant::<Raft>("one-vote", about, Watch::SENT, move |seen, _| {
        let Observation::Sent { from, to, message: &Message::VoteReply { term, granted: true } } =
            *seen
        else {
            return Ok(());
        };
        let first = *granted.entry((from, term)).or_insert(to);
        ensure(first == to, || {
            InvariantError::new(format!("{from} voted in term {term} for {first} and for {to}"))
                .hosts(&[from, first, to])
                .item(format!("term {term}"))
        })
    })
}

/// Lease disjoint (thesis, section 6.4.1): no other host is elected while a leader holds a lease.
///
/// Checks the leases of all other hosts at the moment a host becomes leader. The invariant holds
/// while clocks drift by at most `clock_drift_ppm`.
pub(super) fn lease_disjoint() -> Box<dyn Invariant<Raft>> {
    let mut leaders = LeadingTerms::default();
    let about = "no host is elected while another leader relies on its lease";
    state_invariant::<Raft>("lease-disjoint", about, move |host, node, world| {
        if leaders.observe(host, node) != Leadership::New {
            return Ok(());
        }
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
    })
}
