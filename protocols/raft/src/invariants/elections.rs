//! Invariants of elections and leases.

use seedbed_common::words;
use seedbed_services::log as service;
use seedbed_sim::Observation::{Handled, Sent};
use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, NodeId, VecMap, VecSet, View, Watch, ensure,
    invariant, state_invariant, violation,
};

use crate::log::Term;
use crate::message::Message::VoteReply;
use crate::node::Raft;

/// The elections that an invariant has seen a host win.
#[derive(Default)]
pub(super) struct Victories {
    all: VecSet<(Term, NodeId)>,
    /// The leader that has stepped last. It saves most steps a search.
    latest: Option<(Term, NodeId)>,
}

impl Victories {
    /// Whether this is the first step that `host` ends as the leader of its term.
    #[inline(always)]
    pub(super) fn is_new(&mut self, host: NodeId, node: &Raft) -> bool {
        let victory = (node.term(), host);
        node.is_leader() && self.latest != Some(victory) && self.record(victory)
    }

    #[cold]
    fn record(&mut self, victory: (Term, NodeId)) -> bool {
        self.latest = Some(victory);
        self.all.insert(victory)
    }
}

/// One vote (section 5.2): each server votes for at most one candidate in a given term, even across
/// crashes.
///
/// Checks granted votes as they leave their host. A candidate's vote for itself is also a message.
pub(super) fn one_vote() -> Box<dyn Invariant<Raft>> {
    // For each voter and term, the candidate.
    let mut granted: VecMap<(NodeId, Term), NodeId> = VecMap::new();
    let about = "a host votes for at most one candidate in a term";
    invariant::<Raft>("one-vote", about, Watch::SENT, move |seen, _| {
        let Sent { from, to, message: &VoteReply { term, granted: true } } = *seen else {
            return Ok(());
        };
        check_vote(&mut granted, from, term, to)
    })
}

#[cold]
fn check_vote(
    granted: &mut VecMap<(NodeId, Term), NodeId>,
    voter: NodeId,
    term: Term,
    candidate: NodeId,
) -> InvariantResult {
    let first = *granted.entry((voter, term)).or_insert(candidate);
    ensure(first == candidate, || {
        let message = format!("{voter} voted in term {term} for {first} and for {candidate}");
        InvariantError::new(message)
            .hosts(&[voter, first, candidate])
            .item(format!("term {term}"))
            .field("voted_for")
    })
}

/// Election Safety (figure 3). Shows each new leader to the invariant of the service `log`.
pub(super) fn election_safety() -> Box<dyn Invariant<Raft>> {
    let mut victories = Victories::default();
    let mut shared = service::election_safety();
    invariant::<Raft>(shared.name(), shared.about(), Watch::HANDLED, move |seen, world| match *seen
    {
        Handled { host, node } if victories.is_new(host, node) => {
            shared.observe(seen, world).or_else(|error| violation(error.field("votes")))
        }
        _ => Ok(()),
    })
}

/// Lease disjoint (thesis, section 6.4.1): no other host is elected while a leader holds a lease.
///
/// Checks the leases of all other hosts at the moment a host becomes leader. The invariant holds
/// while clocks drift by at most `clock_drift_ppm`.
pub(super) fn lease_disjoint() -> Box<dyn Invariant<Raft>> {
    let mut victories = Victories::default();
    let about = "no host is elected while another leader relies on its lease";
    state_invariant::<Raft>("lease-disjoint", about, move |host, node, world| {
        if victories.is_new(host, node) { check_leases(host, node.term(), world) } else { Ok(()) }
    })
}

#[cold]
fn check_leases(host: NodeId, term: Term, world: &View<'_, Raft>) -> InvariantResult {
    // Check only earlier terms. A leader of a later term has already replaced `host`.
    for (other, rival) in world.nodes().filter(|(_, rival)| rival.term() < term) {
        let now = world.monotonic_clock(other);
        if let Some(until) = rival.lease_until()
            && now < until
        {
            let remaining = words::duration(until - now);
            let message = format!(
                "{host} leads term {term}, while the lease of {other} lasts for another {remaining}"
            );
            let error = InvariantError::new(message).hosts(&[host, other]).field("status");
            let error = error.field("rounds.confirmed_at").field("has_sent_timeout_now");
            return violation(error.field("progress.*.round"));
        }
    }
    Ok(())
}
