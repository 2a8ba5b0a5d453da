//! The safety invariants of Paxos, for single-decree Paxos and for Multi-Paxos.
//!
//! They read the messages that hosts send, as a list of [`Fact`]s. Their names follow Lamport's
//! specification `Voting.tla`.

use std::fmt;

use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, Node, NodeId, Observation, OpId, VecMap, View,
    Watch, ensure, invariant,
};

use crate::Ballot;

/// Identifies a proposed value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Value {
    /// A number.
    Number(u64),
    /// The command of a client request, or a no-op.
    Command(Option<OpId>),
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Value::Number(number) => write!(f, "{number}"),
            Value::Command(Some(id)) => write!(f, "{id}"),
            Value::Command(None) => f.write_str("a no-op"),
        }
    }
}

/// A statement that a host makes about an instance.
#[derive(Clone, Copy, Debug)]
pub struct Fact<'a> {
    /// The host.
    pub host: NodeId,
    /// The instance or slot. It is ignored in a promise that covers all of them.
    pub instance: u64,
    /// The statement.
    pub claim: Claim<'a>,
}

/// The kinds of [`Fact`].
#[derive(Clone, Copy, Debug)]
pub enum Claim<'a> {
    /// Phase 1b.
    Promised(Ballot),
    /// Phase 2a, with the acceptors of the instance.
    Proposed(Ballot, Value, &'a [NodeId]),
    /// Phase 2b.
    Voted(Ballot),
    /// The host has learned that this value is chosen.
    Learned(Value),
}

/// A protocol whose messages the invariants can read.
pub trait Synod: Node {
    /// Whether one promise covers all instances. They are then called slots.
    const HAS_SLOTS: bool;

    /// Translates a sent message or a delivered item.
    fn fact<'a>(seen: &Observation<'_, Self>, world: &View<'a, Self>) -> Option<Fact<'a>>;
}

/// Returns the invariants, early warnings first.
pub fn invariants<N: Synod>() -> Vec<Box<dyn Invariant<N>>> {
    let watches = Watch::SENT | Watch::DELIVERED;
    let wrap = |(name, about, mut check): Rule| {
        invariant(name, about, watches, move |seen, world| {
            let Some(fact) = N::fact(seen, world) else { return Ok(()) };
            check(&fact).map_err(|error| locate(*error, &fact, N::HAS_SLOTS))
        })
    };
    rules(N::HAS_SLOTS).into_iter().map(wrap).collect()
}

fn locate(error: InvariantError, fact: &Fact<'_>, has_slots: bool) -> Box<InvariantError> {
    let hosts = [&[fact.host][..], &error.subject.hosts].concat();
    let place = format!("{} {}", if has_slots { "slot" } else { "instance" }, fact.instance);
    Box::new(match fact.claim {
        Claim::Promised(_) if has_slots => error.hosts(&hosts),
        _ => {
            InvariantError::new(format!("in {place}, {}", error.message)).hosts(&hosts).item(place)
        }
    })
}

type Rule = (&'static str, &'static str, Box<dyn FnMut(&Fact<'_>) -> InvariantResult>);

fn rules(has_slots: bool) -> [Rule; 5] {
    [
        acceptor_monotone(Promises { has_slots, highest: VecMap::new() }),
        one_value_per_ballot(),
        safe_proposal(Promises { has_slots, highest: VecMap::new() }),
        one_value_chosen(),
        learned_is_chosen(),
    ]
}

/// The highest ballot in which each acceptor has promised or voted.
struct Promises {
    has_slots: bool,
    highest: VecMap<(u64, NodeId), Ballot>,
}

impl Promises {
    fn of(&mut self, instance: u64, host: NodeId) -> &mut Ballot {
        let scope = if self.has_slots { 0 } else { instance };
        self.highest.entry((scope, host)).or_insert(Ballot::ZERO)
    }

    /// Returns the ballot of a promise or vote, and the acceptor's highest ballot so far.
    fn record(&mut self, fact: &Fact<'_>) -> Option<(Ballot, Ballot)> {
        let (Claim::Promised(ballot) | Claim::Voted(ballot)) = fact.claim else { return None };
        let highest = self.of(fact.instance, fact.host);
        *highest = ballot.max(*highest);
        Some((ballot, *highest))
    }
}

/// The proposal of each ballot, by instance.
#[derive(Default)]
struct Proposals(VecMap<(u64, Ballot), Proposal>);

struct Proposal {
    value: Value,
    /// The acceptors, each with whether it has voted.
    votes: Vec<(NodeId, bool)>,
}

impl Proposal {
    fn is_chosen(&self) -> bool {
        self.votes.iter().filter(|(_, has_voted)| *has_voted).count() > self.votes.len() / 2
    }
}

impl Proposals {
    fn record(&mut self, &Fact { host, instance, claim }: &Fact<'_>) {
        match claim {
            Claim::Proposed(ballot, value, acceptors) => {
                let votes = || acceptors.iter().map(|host| (*host, false)).collect();
                self.0
                    .entry((instance, ballot))
                    .or_insert_with(|| Proposal { value, votes: votes() });
            }
            Claim::Voted(ballot) => {
                let votes =
                    self.0.get_mut(&(instance, ballot)).into_iter().flat_map(|it| &mut it.votes);
                votes.for_each(|(acceptor, has_voted)| *has_voted |= *acceptor == host);
            }
            Claim::Promised(_) | Claim::Learned(_) => {}
        }
    }

    /// The proposals of an instance, lowest ballot first.
    fn of(&self, instance: u64) -> impl DoubleEndedIterator<Item = (Ballot, &Proposal)> {
        let all = self.0.range((instance, Ballot::ZERO)..=(instance, Ballot::MAX));
        all.map(|((_, ballot), proposal)| (*ballot, proposal))
    }
}

fn acceptor_monotone(mut promises: Promises) -> Rule {
    let about = "an acceptor never promises or votes below an earlier promise or vote";
    let check = move |fact: &Fact<'_>| {
        let Some((ballot, highest)) = promises.record(fact) else { return Ok(()) };
        ensure(ballot == highest, || {
            format!("{} took part in ballot {ballot:?} after ballot {highest:?}", fact.host)
        })
    };
    ("acceptor-monotone", about, Box::new(check))
}

fn one_value_per_ballot() -> Rule {
    let mut values = VecMap::new();
    let check = move |fact: &Fact<'_>| {
        let Claim::Proposed(ballot, value, _) = fact.claim else { return Ok(()) };
        let first = *values.entry((fact.instance, ballot)).or_insert(value);
        ensure(first == value, || {
            format!("{} proposed both {first} and {value} in ballot {ballot:?}", fact.host)
        })
    };
    ("one-value-per-ballot", "a ballot proposes only one value", Box::new(check))
}

/// Rule P2c of the paper. It uses the votes that acceptors sent, not those that they report.
fn safe_proposal(mut promises: Promises) -> Rule {
    let mut proposals = Proposals::default();
    let check = move |fact: &Fact<'_>| {
        promises.record(fact);
        proposals.record(fact);
        let &Fact { host, instance, claim: Claim::Proposed(ballot, value, acceptors) } = fact
        else {
            return Ok(());
        };
        // The ballots since the last one that proposed the same value.
        let earlier = || proposals.of(instance).rev().filter(|(other, _)| *other < ballot);
        let rivals = || earlier().take_while(|(_, proposal)| proposal.value != value);
        let (mut support, mut conflict) = (0, None);
        for &acceptor in acceptors.iter().filter(|it| *promises.of(instance, **it) >= ballot) {
            match rivals().find(|(_, proposal)| proposal.votes.contains(&(acceptor, true))) {
                Some((other, proposal)) => conflict = conflict.max(Some((other, proposal.value))),
                None => support += 1,
            }
        }
        ensure(support > acceptors.len() / 2, || {
            let text = format!("{host} proposed {value} in ballot {ballot:?}, but");
            match conflict {
                Some((other, value)) => InvariantError::new(format!(
                    "{text} it had to adopt {value} from ballot {other:?}"
                ))
                .hosts(&[other.host]),
                None => format!("{text} no majority had promised that ballot").into(),
            }
        })
    };
    let about = "a proposal has the value of the highest vote in a majority that promised";
    ("safe-proposal", about, Box::new(check))
}

fn one_value_chosen() -> Rule {
    let mut proposals = Proposals::default();
    let check = move |fact: &Fact<'_>| {
        proposals.record(fact);
        let Claim::Voted(_) = fact.claim else { return Ok(()) };
        let mut chosen = proposals.of(fact.instance).filter(|(_, proposal)| proposal.is_chosen());
        let Some((first, &Proposal { value, .. })) = chosen.next() else { return Ok(()) };
        let Some((second, other)) = chosen.find(|(_, it)| it.value != value) else { return Ok(()) };
        let text =
            format!("ballot {first:?} chose {value} and ballot {second:?} chose {}", other.value);
        Err(Box::new(InvariantError::new(text).hosts(&[second.host, first.host])))
    };
    let about = "at most one value gets the votes of a majority in any ballot";
    ("one-value-chosen", about, Box::new(check))
}

fn learned_is_chosen() -> Rule {
    let mut proposals = Proposals::default();
    let check = move |fact: &Fact<'_>| {
        proposals.record(fact);
        let Claim::Learned(value) = fact.claim else { return Ok(()) };
        let is_it = |(_, it): (_, &Proposal)| it.value == value && it.is_chosen();
        ensure(proposals.of(fact.instance).any(is_it), || {
            format!("{} learned {value}, which had no majority in any one ballot", fact.host)
        })
    };
    let about = "a host learns only a value that a majority has accepted in one ballot";
    ("learned-is-chosen", about, Box::new(check))
}
