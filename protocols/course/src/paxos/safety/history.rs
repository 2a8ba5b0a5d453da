//! The promises, proposals and votes that the invariants have seen so far.

use seedbed_sim::{NodeId, VecMap};

use super::{Claim, Fact, Value};
use crate::paxos::Ballot;

/// The highest ballot in which each acceptor has promised or voted.
pub(super) struct Promises {
    has_slots: bool,
    /// By instance and acceptor. With slots, an acceptor has one entry, without an instance.
    highest: VecMap<(Option<u64>, NodeId), Ballot>,
}

impl Promises {
    pub(super) fn new(has_slots: bool) -> Self {
        Promises { has_slots, highest: VecMap::new() }
    }

    /// A vote counts as a promise of its ballot.
    pub(super) fn record(&mut self, fact: &Fact<'_>) {
        if let Claim::Promised { ballot, .. } | Claim::Voted { ballot, .. } = fact.claim {
            let key = self.key(fact.claim.instance(), fact.host);
            let highest = self.highest.entry(key).or_insert(ballot);
            *highest = ballot.max(*highest);
        }
    }

    pub(super) fn highest(&self, instance: Option<u64>, acceptor: NodeId) -> Ballot {
        self.highest.get(&self.key(instance, acceptor)).copied().unwrap_or(Ballot::ZERO)
    }

    fn key(&self, instance: Option<u64>, acceptor: NodeId) -> (Option<u64>, NodeId) {
        if self.has_slots { (None, acceptor) } else { (instance, acceptor) }
    }
}

/// All proposals with their votes, by instance and ballot.
#[derive(Default)]
pub(super) struct Proposals(VecMap<(u64, Ballot), Proposal>);

/// The value that a ballot has proposed in one instance.
pub(super) struct Proposal {
    pub(super) ballot: Ballot,
    pub(super) value: Value,
    /// All acceptors of the instance.
    voters: Vec<Voter>,
}

struct Voter {
    host: NodeId,
    has_voted: bool,
}

impl Proposal {
    fn new(ballot: Ballot, value: Value, acceptors: &[NodeId]) -> Self {
        let voters = acceptors.iter().map(|&host| Voter { host, has_voted: false }).collect();
        Proposal { ballot, value, voters }
    }

    pub(super) fn has_vote_of(&self, host: NodeId) -> bool {
        self.voters.iter().any(|voter| voter.host == host && voter.has_voted)
    }

    /// A value is chosen as soon as a majority has voted, even if no host knows that yet.
    pub(super) fn is_chosen(&self) -> bool {
        let votes = self.voters.iter().filter(|voter| voter.has_voted).count();
        votes > self.voters.len() / 2
    }
}

impl Proposals {
    pub(super) fn record(&mut self, fact: &Fact<'_>) {
        match fact.claim {
            Claim::Proposed { instance, ballot, value, acceptors } => {
                let entry = self.0.entry((instance, ballot));
                entry.or_insert_with(|| Proposal::new(ballot, value, acceptors));
            }
            Claim::Voted { instance, ballot } => {
                // The vote of a host that is not an acceptor of this instance does not count.
                if let Some(proposal) = self.0.get_mut(&(instance, ballot))
                    && let Some(voter) =
                        proposal.voters.iter_mut().find(|voter| voter.host == fact.host)
                {
                    voter.has_voted = true;
                }
            }
            Claim::Promised { .. } | Claim::Learned { .. } => {}
        }
    }

    /// The proposals of an instance, lowest ballot first.
    pub(super) fn of(&self, instance: u64) -> impl DoubleEndedIterator<Item = &Proposal> {
        let ballots = (instance, Ballot::ZERO)..=(instance, Ballot::MAX);
        self.0.range(ballots).map(|(_, proposal)| proposal)
    }

    /// The chosen proposals of an instance, lowest ballot first.
    pub(super) fn chosen(&self, instance: u64) -> impl Iterator<Item = &Proposal> {
        self.of(instance).filter(|proposal| proposal.is_chosen())
    }
}
