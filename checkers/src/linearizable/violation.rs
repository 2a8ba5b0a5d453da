//! Human-readable evidence that a history is not linearizable.

use std::fmt;

use crate::budget::{Budget, Spent};
use crate::history::{AnyHistory, AnyOperation, History, OperationId, Outcome};
use crate::text::counted;
use crate::timeline::{Bar, Mark, Timeline};

use super::rules::Rules;
use super::search::Search;
use super::shrink::{LONG, Retained, SHARE, Shrunk, remaining, shrink};
use super::subhistory::{HistoryPart, Subhistory};

/// Evidence that a history is not linearizable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The key of the non-linearizable part, if the history is split by key.
    pub key: Option<String>,
    /// A non-linearizable sub-history, which proves that the full history is not linearizable.
    pub operations: Vec<Remaining>,
    /// The longest partial linearizations of the sub-history, at most [`MAX_PREFIXES`] of them.
    /// Empty if the sub-history is long.
    pub prefixes: Vec<Prefix>,
    /// True if no reduction can shrink the sub-history further.
    pub is_minimal: bool,
    /// The cost of finding this evidence.
    pub spent: Spent,
}

/// An operation of a sub-history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Remaining {
    /// The ID of the operation.
    pub id: OperationId,
    /// Whether the completion matters. If false, the operation counts as pending: the violation
    /// does not depend on its result or on whether it took effect.
    pub is_whole: bool,
}

/// A partial linearization that cannot be extended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Prefix {
    /// The linearized operations, in order.
    pub order: Vec<OperationId>,
    /// The resulting state, as text.
    pub state: String,
    /// Real-time order requires this operation next, but its result does not match the state.
    pub blocked: OperationId,
}

/// How many prefixes are kept.
pub const MAX_PREFIXES: usize = 4;

pub(super) fn explain(portion: &HistoryPart<'_>, budget: Budget, rules: Rules) -> Violation {
    let Shrunk { left, is_minimal, mut spent } = shrink(&portion.calls, budget, rules);
    let spans = portion.calls.0.spans();
    let ids: Vec<OperationId> = remaining_ids(portion, &left).collect();
    let prefixes = match ids.len() <= LONG {
        true => prefixes(&remaining(&portion.calls, &spans, &left), &ids, budget, &mut spent),
        false => Vec::new(),
    };
    let whole = left.iter().filter(|left| **left != Retained::Nothing);
    let operations = remaining_ids(portion, &left)
        .zip(whole)
        .map(|(id, left)| Remaining { id, is_whole: *left == Retained::Whole })
        .collect();
    let key = portion.key.as_ref().map(|key| format!("{key:?}"));
    Violation { key, operations, prefixes, is_minimal, spent }
}

fn remaining_ids(
    portion: &HistoryPart<'_>,
    left: &[Retained],
) -> impl Iterator<Item = OperationId> {
    portion.ids.iter().zip(left).filter(|(_, left)| **left != Retained::Nothing).map(|(id, _)| *id)
}

/// The longest partial linearizations found within the budget.
fn prefixes(
    calls: &Subhistory<'_>,
    ids: &[OperationId],
    budget: Budget,
    spent: &mut Spent,
) -> Vec<Prefix> {
    // These two rules prune dead ends early, which would hide the longest prefixes.
    let rules = Rules { look_ahead: false, precedences: false, ..Rules::ALL };
    let mut search = Search::new(calls, rules).keep_dead_ends(MAX_PREFIXES);
    search.run(budget.steps / SHARE, budget.states);
    *spent += search.spent();
    // All dead ends have the same number of completed calls. Prefer those with fewer pending calls,
    // which are easier to read.
    let mut dead_ends = std::mem::take(&mut search.dead_ends);
    dead_ends.sort_by_key(|dead_end| dead_end.order.len());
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
    /// Describes the violation in one sentence.
    pub fn summary<O: fmt::Display, R: fmt::Display>(&self, history: &History<O, R>) -> String {
        self.summary_of(history)
    }

    pub(super) fn summary_of(&self, history: &dyn AnyHistory) -> String {
        let whole = self.operations.iter().filter(|operation| operation.is_whole).count();
        let whole = counted(whole, "operation");
        // A history of a single object uses the key `null`.
        let key = self.key.as_ref().filter(|key| *key != "null");
        let about = key.map_or(String::new(), |key| format!(" on key {key}"));
        let mut text = format!("cannot linearize {whole}{about}");
        if let Some(prefix) = self.prefixes.first() {
            text += &format!(
                ": the longest valid order ends in state {}, where `{}` is impossible",
                prefix.state,
                without_times(&history.any(prefix.blocked))
            );
        }
        if !self.is_minimal {
            text += " (this evidence may not be minimal)";
        }
        text
    }

    /// The sub-history as a timeline.
    pub fn timeline<O: fmt::Display, R: fmt::Display>(&self, history: &History<O, R>) -> Timeline {
        self.timeline_of(history, true)
    }

    /// `is_timed` is false if the times are only record numbers.
    pub fn timeline_of(&self, history: &dyn AnyHistory, is_timed: bool) -> Timeline {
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
                    details: if is_timed { operation.to_string() } else { operation.untimed() },
                    invoked_ns: operation.invoked_ns,
                    until_ns: if is_whole { operation.until_ns() } else { None },
                    mark,
                }
            })
            .collect();
        let mut notes = Vec::new();
        if let Some(prefix) = prefix {
            notes.push(format!(
                "After the numbered operations the state is {}. The blocked operation must come \
                 next, but its result is impossible in that state.",
                prefix.state
            ));
        }
        if self.operations.iter().any(|operation| !operation.is_whole) {
            notes.push(
                "Pending operations can take effect at any time after their invocation, or \
                 never. The violation remains in every case."
                    .to_owned(),
            );
        }
        Timeline { title: self.summary_of(history), bars, notes }
    }
}

fn without_times(operation: &AnyOperation<'_>) -> String {
    match operation.outcome {
        Outcome::Ok(ret) => format!("{}: {ret}", operation.op),
        Outcome::Fail | Outcome::Info => operation.op.to_string(),
    }
}
