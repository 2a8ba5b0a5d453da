//! Why a history is not linearizable, so that a person can see it.

use std::fmt;

use crate::budget::{Budget, Spent};
use crate::history::{AnyHistory, AnyOperation, History, OperationId, Outcome};
use crate::sorting::sort_by_words;
use crate::timeline::{Bar, Mark, Timeline};

use super::rules::Rules;
use super::search::Search;
use super::shrink::{LONG, Left, SHARE, Shrunk, remaining, shrink};
use super::subhistory::{Portion, Subhistory};

/// Evidence that a history is not linearizable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The key of the part that is wrong, if the history has parts.
    pub key: Option<String>,
    /// A sub-history that is not linearizable either, and proves that the whole is not.
    pub operations: Vec<Remaining>,
    /// Orders of as many completed operations of the sub-history as possible, and what cannot
    /// follow. At most [`MAX_PREFIXES`] of them; none for a long sub-history.
    pub prefixes: Vec<Prefix>,
    /// Whether nothing more can be taken away, as far as the rules for that go.
    pub is_minimal: bool,
    /// What finding all this took.
    pub spent: Spent,
}

/// An operation of a sub-history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Remaining {
    /// Which one.
    pub id: OperationId,
    /// Whether its end matters. If not it counts as pending: the sub-history is wrong whatever its
    /// answer was, and whenever, if at all, it took place.
    pub is_whole: bool,
}

/// Operations in an order that explains their answers, which cannot be continued.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Prefix {
    /// The operations that took place, in order.
    pub order: Vec<OperationId>,
    /// The state they left, in words.
    pub state: String,
    /// What had to take place next, for everything that has not ended later did; and could not.
    pub blocked: OperationId,
}

/// How many prefixes are kept.
pub const MAX_PREFIXES: usize = 4;

/// Explains why a part is not linearizable.
pub(super) fn explain(portion: &Portion<'_>, budget: Budget, rules: Rules) -> Violation {
    let Shrunk { left, is_minimal, mut spent } = shrink(&portion.calls, budget, rules);
    let spans = portion.calls.0.spans();
    let ids: Vec<OperationId> = remaining_ids(portion, &left).collect();
    let prefixes = match ids.len() <= LONG {
        true => prefixes(&remaining(&portion.calls, &spans, &left), &ids, budget, &mut spent),
        false => Vec::new(),
    };
    let whole = left.iter().filter(|left| **left != Left::Nothing);
    let operations = remaining_ids(portion, &left)
        .zip(whole)
        .map(|(id, left)| Remaining { id, is_whole: *left == Left::Whole })
        .collect();
    let key = portion.key.as_ref().map(|key| format!("{key:?}"));
    Violation { key, operations, prefixes, is_minimal, spent }
}

/// The operations that are left, whole or as pending ones.
fn remaining_ids(portion: &Portion<'_>, left: &[Left]) -> impl Iterator<Item = OperationId> {
    portion.ids.iter().zip(left).filter(|(_, left)| **left != Left::Nothing).map(|(id, _)| *id)
}

/// The longest orders of some calls, as far as the budget goes.
fn prefixes(
    calls: &Subhistory<'_>,
    ids: &[OperationId],
    budget: Budget,
    spent: &mut Spent,
) -> Vec<Prefix> {
    // These rules give up early what cannot end well, and so would hide how far it goes.
    let rules = Rules { look_ahead: false, precedences: false, ..Rules::ALL };
    let mut search = Search::new(calls, rules).keep_dead_ends(MAX_PREFIXES);
    search.run(budget.steps / SHARE, budget.states);
    *spent += search.spent();
    // All have as many completed operations; the fewer pending ones, the easier to read.
    let mut dead_ends = std::mem::take(&mut search.dead_ends);
    sort_by_words(&mut dead_ends, |dead_end| (dead_end.order.len() as u64, 0));
    dead_ends
        .iter()
        .map(|dead_end| Prefix {
            order: dead_end.order.iter().map(|&place| ids[place as usize]).collect(),
            state: search.show(dead_end.state),
            blocked: ids[dead_end.blocked as usize],
        })
        .collect()
}

impl Violation {
    /// What is wrong, in one sentence.
    pub fn summary<O: fmt::Display, R: fmt::Display>(&self, history: &History<O, R>) -> String {
        self.summary_of(history)
    }

    pub(super) fn summary_of(&self, history: &dyn AnyHistory) -> String {
        let whole = self.operations.iter().filter(|operation| operation.is_whole).count();
        // A key without a name is the only one.
        let key = self.key.as_ref().filter(|key| *key != "null");
        let about = key.map_or(String::new(), |key| format!(" on key {key}"));
        let mut text = format!("no order explains the answers of {whole} operations{about}");
        if let Some(prefix) = self.prefixes.first() {
            text += &format!(
                ": at best the state is {} when `{}` must take place",
                prefix.state,
                without_times(&history.any(prefix.blocked))
            );
        }
        if !self.is_minimal {
            text += " (this evidence may not be minimal)";
        }
        text
    }

    /// The sub-history as a picture.
    pub fn timeline<O: fmt::Display, R: fmt::Display>(&self, history: &History<O, R>) -> Timeline {
        self.timeline_of(history)
    }

    pub(crate) fn timeline_of(&self, history: &dyn AnyHistory) -> Timeline {
        let prefix = self.prefixes.first();
        let place = |id| prefix.and_then(|prefix| prefix.order.iter().position(|&at| at == id));
        let bars = self
            .operations
            .iter()
            .map(|&Remaining { id, is_whole }| {
                let operation = history.any(id);
                let mark = match place(id) {
                    Some(place) => Mark::Placed(place + 1),
                    None if prefix.is_some_and(|prefix| prefix.blocked == id) => Mark::Blocked,
                    None => Mark::Unplaced,
                };
                let label = match is_whole {
                    true => without_times(&operation),
                    false => operation.op.to_string(),
                };
                Bar {
                    process: operation.process,
                    label,
                    details: operation.to_string(),
                    invoked_ns: operation.invoked_ns,
                    until_ns: if is_whole { operation.until_ns() } else { None },
                    mark,
                }
            })
            .collect();
        let mut notes = Vec::new();
        if let Some(prefix) = prefix {
            notes.push(format!(
                "After the numbered operations the state is {}. The blocked one has to take place \
                 before anything that has not, and cannot.",
                prefix.state
            ));
        }
        if self.operations.iter().any(|operation| !operation.is_whole) {
            notes.push(
                "Operations without an end may take place at any time after their beginning, or \
                 never: no choice helps."
                    .to_owned(),
            );
        }
        Timeline { title: self.summary_of(history), bars, notes }
    }
}

/// An operation with its answer, without times.
fn without_times(operation: &AnyOperation<'_>) -> String {
    match operation.outcome {
        Outcome::Ok(ret) => format!("{}: {ret}", operation.op),
        Outcome::Fail | Outcome::Info => operation.op.to_string(),
    }
}
