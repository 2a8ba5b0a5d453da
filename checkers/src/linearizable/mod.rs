//! Linearizability: did every operation take place at one instant between its invocation and its
//! end?
//!
//! A history is linearizable (Herlihy & Wing 1990) if its operations can be put in an order in
//! which an object that is used by one client at a time gives the same answers, and in which an
//! operation that ended before another was invoked comes first. [`check_linearizable`] decides
//! that for any [`Model`]; the question is NP-complete, so it does so within a [`Budget`].
//!
//! # Which operations count
//!
//! Completed operations (`ok`) must be in the order. One that failed never took place. One whose
//! end nobody knows (`info`, or still open) may be anywhere after its invocation, or nowhere.
//! Intervals are closed: operations that share an instant are concurrent.
//!
//! # The algorithm
//!
//! 1. **Parts.** If every operation is about one key, each key is judged by itself.
//! 2. **Polynomial cases** ([`Decision`]): where every value is written once, no search is needed.
//! 3. **Search** (Wing & Gong 1993, with the memory of Lowe 2017): put some operation first that
//!    no other one precedes, apply it, go on; where nothing is possible go back, and never enter
//!    the same configuration twice. The invocations and ends that have not taken place are in a
//!    list, so that what may come next is what is before the first end.
//!
//! Eight rules keep the search small ([`Rules`]). Each is an argument about exchanging operations
//! in an order: whatever order is skipped, another one remains.
//!
//! - *Turns.* All parts advance together, 256 steps first, then 2048, and so on.
//! - *Read-only first.* What never changes a state and fits now takes place now: in any order that
//!   has it later, it can be moved here. That an operation leaves *this* state as it is does not
//!   suffice: a write of the present value may be needed later.
//! - *Pending classes.* Of pending operations that ask the same, the earliest is used first, and
//!   only if it changes the state.
//! - *Dominance.* A configuration is not entered if the same one has been entered with fewer
//!   pending operations used: what is left there includes what is left here.
//! - *Twins.* Of completed operations that ask the same and are answered the same, that which ends
//!   first takes place first; and one that completed before one that is pending.
//! - *Look-ahead.* A configuration is left if some answer that must come cannot be reached from its
//!   state by what may take place before it ([`Model::can_reach`]).
//! - *Precedences.* Of a queue, two values that were dequeued one after the other have been
//!   enqueued so ([`Model::precedences`]); an order that has them otherwise is not begun.
//! - *Polynomial cases*, as said.
//!
//! # How this differs from the papers
//!
//! Configurations are known by fingerprints of 128 bits that change by one operation a step, and
//! states by numbers, where Lowe copies a set of bits. Pending operations are no part of the set:
//! they are counted by class. Nothing is done in parallel.
//!
//! # What is left out
//!
//! Specifications that allow several next states. Models answer for that by taking the answer into
//! account: a `maybe` of [`crate::models::VersionedKv`] is one step, not two.

use crate::budget::{Budget, Spent};
use crate::history::{AnyHistory, History};
use crate::models::Model;
use crate::verdict::{Evidence, Explanation, Verdict};

mod course;
mod judge;
mod memo;
mod part;
mod polynomial;
mod rules;
mod search;
mod shrink;
mod subhistory;
pub(crate) mod table;
mod violation;

pub use polynomial::{
    Access, Contradiction, Decision, element_once, growing_set, owned_lock, unique_appends,
    unique_queue, unique_register,
};
pub use rules::Rules;
pub use subhistory::Subhistory;
pub use violation::{MAX_PREFIXES, Prefix, Remaining, Violation};

use judge::Judgement;
use subhistory::{CallTimes, Portion};
pub(crate) use subhistory::{INITIAL, Portions, States};
pub(crate) use table::Interner;

/// The name under which scenarios and reports know this checker.
pub const NAME: &str = "linearizable";

/// What [`check_linearizable`] found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    /// Pass, fail or unknown.
    pub verdict: Verdict,
    /// What the verdict took, without the explanation.
    pub spent: Spent,
    /// With `fail`: why.
    pub violation: Option<Violation>,
}

/// Judges a history: whether it is linearizable, and if not, why.
pub fn linearizable<M: Model>(
    model: &M,
    history: &History<M::Op, M::Ret>,
    budget: Budget,
) -> Verdict {
    check_linearizable(model, history, budget).verdict
}

/// The budget of an explanation, in multiples of the verdict's steps. Bisecting a history of a
/// million operations takes 20 trials.
const EXPLANATION: u64 = 32;
/// The smallest budget of an explanation: a few milliseconds.
const EXPLANATION_MIN: u64 = 100_000;

/// Judges a history, and says what it took and what was found.
///
/// The explanation of a violation may spend as much again as the verdict may, but no more than is
/// in proportion to what the verdict took: what is left of the history then may not be minimal, and
/// says so.
pub fn check_linearizable<M: Model>(
    model: &M,
    history: &History<M::Op, M::Ret>,
    budget: Budget,
) -> Report {
    check_portions(&Portions::of(model, history), budget)
}

/// [`check_linearizable`] for the parts of a history.
pub(crate) fn check_portions(parts: &Portions<'_>, budget: Budget) -> Report {
    let (judgement, spent) = judge_portions(parts, budget, Rules::ALL);
    match judgement {
        Judgement::Linearizable => Report { verdict: Verdict::Pass, spent, violation: None },
        Judgement::Unknown => {
            let limit = spent.beyond(budget).unwrap_or_else(|| "the budget is spent".to_owned());
            let verdict = Verdict::Unknown(format!("linearizable: {limit}"));
            Report { verdict, spent, violation: None }
        }
        Judgement::Violated(place, contradiction) => {
            let steps = spent.steps.saturating_mul(EXPLANATION).max(EXPLANATION_MIN);
            let steps = steps.min(budget.steps);
            let budget = Budget { steps, ..budget };
            let violation = violation::explain(&parts.portions[place], budget, Rules::ALL);
            let summary = violation.summary_of(parts.history);
            let explanation = match contradiction {
                Some(Contradiction { calls, why }) if violation.operations.len() > shrink::LONG => {
                    let ids = &mut calls.iter().map(|&call| parts.portions[place].ids[call]);
                    Explanation::of(NAME, why, parts.history, ids)
                }
                Some(Contradiction { why, .. }) => {
                    explanation(parts.history, &violation, format!("{summary} ({why})"))
                }
                None => explanation(parts.history, &violation, summary),
            };
            Report { verdict: Verdict::Fail(explanation), spent, violation: Some(violation) }
        }
    }
}

/// Whether a history is linearizable by some of the rules only, without an explanation; `None` if
/// the budget was spent. For measuring what rules are worth, and for testing that they change no
/// verdict.
pub fn is_linearizable<M: Model>(
    model: &M,
    history: &History<M::Op, M::Ret>,
    budget: Budget,
    rules: Rules,
) -> (Option<bool>, Spent) {
    let (judgement, spent) = judge_portions(&Portions::of(model, history), budget, rules);
    let is_linearizable = match judgement {
        Judgement::Linearizable => Some(true),
        Judgement::Violated(..) => Some(false),
        Judgement::Unknown => None,
    };
    (is_linearizable, spent)
}

/// Whether a history would be linearizable if its operations had other times: for each, in the
/// order of [`History::operations`], when it was invoked and until when it can have taken place.
/// False as well if the budget was spent.
pub(crate) fn is_linearizable_at(
    parts: &Portions<'_>,
    times: &[(u64, u64)],
    budget: Budget,
) -> bool {
    let calls: Vec<Subhistory<'_>> =
        parts.portions.iter().map(|portion| at_times(portion, times)).collect();
    let calls: Vec<&Subhistory<'_>> = calls.iter().collect();
    judge::judge(&calls, budget, Rules::ALL).0 == Judgement::Linearizable
}

fn at_times<'a>(portion: &Portion<'a>, times: &[(u64, u64)]) -> Subhistory<'a> {
    let spans = portion.calls.0.spans();
    portion.calls.0.changed(&|place| {
        let (invoked_ns, until_ns) = times[portion.ids[place].index()];
        Some(CallTimes { invoked_ns, until_ns, is_answered: spans[place].is_answered })
    })
}

fn judge_portions(parts: &Portions<'_>, budget: Budget, rules: Rules) -> (Judgement, Spent) {
    let calls: Vec<&Subhistory<'_>> = parts.portions.iter().map(|part| &part.calls).collect();
    judge::judge(&calls, budget, rules)
}

fn explanation(history: &dyn AnyHistory, violation: &Violation, summary: String) -> Explanation {
    let operations = violation
        .operations
        .iter()
        .map(|&Remaining { id, is_whole }| {
            let note = if is_whole { "" } else { " (its end does not matter)" };
            Evidence { id, line: format!("{}{note}", history.any(id)) }
        })
        .collect();
    Explanation { clause: NAME.to_owned(), summary, operations }
}
