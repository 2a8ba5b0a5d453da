//! Checks all parts of a history in round-robin turns.

use super::polynomial::{Contradiction, Decision};
use super::rules::Rules;
use super::search::{Search, SearchResult};
use super::subhistory::Subhistory;
use crate::budget::{Budget, Spent};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum PartsVerdict {
    Linearizable,
    /// The index of a non-linearizable part, with the reason if a polynomial algorithm found it.
    Violated(usize, Option<Contradiction>),
    Unknown,
}

/// The step limit of each part in the first turn, and its growth factor per turn.
const FIRST_TURN: u64 = 256;
const TURN_GROWTH: u64 = 8;

pub(super) fn judge(
    parts: &[&Subhistory<'_>],
    budget: Budget,
    rules: Rules,
) -> (PartsVerdict, Spent) {
    let mut spent = Spent::default();
    let mut searches = Vec::new();
    for (place, calls) in parts.iter().enumerate() {
        spent.steps += calls.0.len() as u64;
        let decision = if rules.polynomial { calls.0.decide() } else { None };
        match decision {
            Some(Decision::Linearizable) => {}
            Some(Decision::Violated(contradiction)) => {
                return (PartsVerdict::Violated(place, Some(contradiction)), spent);
            }
            None => searches.push((place, None)),
        }
    }
    let mut turn = if rules.take_turns { FIRST_TURN } else { u64::MAX };
    while !searches.is_empty() {
        let mut left = Vec::with_capacity(searches.len());
        for (place, search) in searches {
            let mut search = search.unwrap_or_else(|| Search::new(parts[place], rules));
            let before: Spent = search.spent();
            let remaining = budget.less(spent);
            let found = search.run(
                turn.min(before.steps.saturating_add(remaining.steps)),
                before.states.saturating_add(remaining.states),
            );
            spent += search.spent().since(before);
            match found {
                Some(SearchResult::Order) => {}
                Some(SearchResult::NoOrder) => return (PartsVerdict::Violated(place, None), spent),
                None if spent.beyond(budget).is_some() => return (PartsVerdict::Unknown, spent),
                None => left.push((place, Some(search))),
            }
        }
        searches = left;
        turn = turn.saturating_mul(TURN_GROWTH);
    }
    (PartsVerdict::Linearizable, spent)
}
