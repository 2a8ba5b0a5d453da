//! The five invariants, as checks of one fact after another.

use seedbed_sim::{InvariantError, InvariantResult, VecMap, ensure};

use super::history::{Promises, Proposal, Proposals};
use super::{Claim, Fact};

type Check = Box<dyn FnMut(&Fact<'_>) -> InvariantResult>;

/// An invariant that does not depend on a protocol's types.
pub(super) struct Rule {
    pub(super) name: &'static str,
    pub(super) about: &'static str,
    pub(super) check: Check,
}

pub(super) fn all(has_slots: bool) -> [Rule; 5] {
    [
        Rule {
            name: "acceptor-monotone",
            about: "an acceptor never promises or votes below an earlier promise or vote",
            check: acceptor_monotone(has_slots),
        },
        Rule {
            name: "one-value-per-ballot",
            about: "a ballot proposes only one value",
            check: one_value_per_ballot(),
        },
        Rule {
            name: "safe-proposal",
            about: "a proposal has the value of the highest vote in a majority that promised",
            check: safe_proposal(has_slots),
        },
        Rule {
            name: "one-value-chosen",
            about: "at most one value gets the votes of a majority in any ballot",
            check: one_value_chosen(),
        },
        Rule {
            name: "learned-is-chosen",
            about: "a host learns only a value that a majority has accepted in one ballot",
            check: learned_is_chosen(),
        },
    ]
}

fn acceptor_monotone(has_slots: bool) -> Check {
    let mut promises = Promises::new(has_slots);
    Box::new(move |fact| {
        let (Claim::Promised { ballot, .. } | Claim::Voted { ballot, .. }) = fact.claim else {
            return Ok(());
        };
        promises.record(fact);
        let highest = promises.highest(fact.claim.instance(), fact.host);
        ensure(ballot == highest, || {
            format!("{} took part in ballot {ballot} after ballot {highest}", fact.host)
        })
    })
}

fn one_value_per_ballot() -> Check {
    let mut first_values = VecMap::new();
    Box::new(move |fact| {
        let Claim::Proposed { instance, ballot, value, .. } = fact.claim else { return Ok(()) };
        let first = *first_values.entry((instance, ballot)).or_insert(value);
        ensure(first == value, || {
            format!("{} proposed both {first} and {value} in ballot {ballot}", fact.host)
        })
    })
}

/// Rule P2c: some majority has promised the ballot, and its highest earlier vote, if it has one, is
/// for the proposed value. The check uses the votes that acceptors sent, not those that they
/// report.
fn safe_proposal(has_slots: bool) -> Check {
    let mut promises = Promises::new(has_slots);
    let mut proposals = Proposals::default();
    Box::new(move |fact| {
        promises.record(fact);
        proposals.record(fact);
        let Claim::Proposed { instance, ballot, value, acceptors } = fact.claim else {
            return Ok(());
        };

        // An earlier proposal of the same value has passed this check, which covers all ballots
        // below it. Only the ballots since then can conflict. They are listed highest first.
        let rivals = || {
            let earlier = proposals.of(instance).rev().filter(|other| other.ballot < ballot);
            earlier.take_while(|other| other.value != value)
        };

        // An acceptor supports the proposal if it has promised, and has not voted for a rival.
        let mut supporters = 0;
        let mut highest_conflict: Option<&Proposal> = None;
        for &acceptor in acceptors {
            if promises.highest(Some(instance), acceptor) < ballot {
                continue;
            }
            let Some(rival) = rivals().find(|rival| rival.has_vote_of(acceptor)) else {
                supporters += 1;
                continue;
            };
            if highest_conflict.is_none_or(|highest| highest.ballot < rival.ballot) {
                highest_conflict = Some(rival);
            }
        }

        ensure(supporters > acceptors.len() / 2, || {
            let proposed = format!("{} proposed {value} in ballot {ballot}", fact.host);
            match highest_conflict {
                Some(rival) => {
                    let required = format!("{} from ballot {}", rival.value, rival.ballot);
                    InvariantError::new(format!("{proposed}, but it had to adopt {required}"))
                        .hosts(&[rival.ballot.host])
                }
                None => format!("{proposed}, but no majority had promised that ballot").into(),
            }
        })
    })
}

fn one_value_chosen() -> Check {
    let mut proposals = Proposals::default();
    Box::new(move |fact| {
        proposals.record(fact);
        // Only a vote can make a value chosen.
        let Claim::Voted { instance, .. } = fact.claim else { return Ok(()) };
        let mut chosen = proposals.chosen(instance);
        let Some(first) = chosen.next() else { return Ok(()) };
        let Some(second) = chosen.find(|other| other.value != first.value) else { return Ok(()) };
        let text = format!(
            "ballot {} chose {} and ballot {} chose {}",
            first.ballot, first.value, second.ballot, second.value
        );
        Err(Box::new(InvariantError::new(text).hosts(&[second.ballot.host, first.ballot.host])))
    })
}

fn learned_is_chosen() -> Check {
    let mut proposals = Proposals::default();
    Box::new(move |fact| {
        proposals.record(fact);
        let Claim::Learned { instance, value } = fact.claim else { return Ok(()) };
        let is_chosen = proposals.chosen(instance).any(|proposal| proposal.value == value);
        ensure(is_chosen, || {
            format!("{} learned {value}, which had no majority in any one ballot", fact.host)
        })
    })
}
