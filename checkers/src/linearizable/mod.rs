//! Linearizability: every operation takes effect at one instant between its invocation and its
//! completion.
//!
//! A history is linearizable (Herlihy & Wing 1990) if some sequential order of its operations gives
//! the same results and respects real time. [`check_linearizable`] decides this for any [`Model`].
//! The problem is NP-complete, so the search has a [`Budget`].
//!
//! # Which operations count
//!
//! The order must contain every `ok` operation and no failed one. A *pending* operation (`info`, or
//! not completed) may appear anywhere after its invocation, or not at all. Intervals are closed:
//! operations that share an instant are concurrent.
//!
//! # The algorithm
//!
//! 1. **Parts.** If every operation accesses a single key, each key is checked separately.
//! 2. **Polynomial cases** ([`Decision`]): where every value is written once, no search is needed.
//! 3. **Search** (Wing & Gong 1993, with the memoization of Lowe 2017). Apply an operation whose
//!    predecessors are all applied, and repeat. Backtrack at a dead end. Never visit the same
//!    *configuration* (applied operations and state) twice. A list holds the remaining invocations
//!    and completions in time order. The candidates are the invocations before the first
//!    completion.
//!
//! Eight rules prune the search ([`Rules`]). A rule skips a valid order only if another valid order
//! remains.
//!
//! - *Turns.* The parts take turns. The step limit of each is 256 at first, then 2048, and so on.
//! - *Read-only first.* A read-only operation is applied as soon as its result matches the state.
//!   It must be read-only in *every* state: a write of the current value may be needed later.
//! - *Pending classes.* Identical pending operations are used in invocation order, and only if they
//!   change the state.
//! - *Dominance.* A configuration is skipped if it was already visited with fewer pending
//!   operations used. That visit had all the same options.
//! - *Twins.* Operations with the same request and result are applied in completion order. A
//!   completed operation goes before an identical pending one.
//! - *Look-ahead.* A configuration is abandoned if an upcoming result is unreachable from its state
//!   ([`Model::can_reach`]).
//! - *Precedences.* The search respects orderings that the results imply ([`Model::precedences`]).
//!   For example, values must be enqueued in the order in which they were dequeued.
//! - *Polynomial cases.* See above.
//!
//! # How this differs from the papers
//!
//! Lowe copies a bit set for each configuration. This search updates a 128-bit fingerprint and
//! interns states. It counts pending operations per class instead of adding them to the set. It is
//! single-threaded.
//!
//! # Limitations
//!
//! Non-deterministic specifications are not supported. The state, the operation and its result must
//! determine the next state. This holds even for the result `maybe` of
//! [`crate::models::VersionedKv`].

use crate::budget::{Budget, Spent};
use crate::history::{AnyHistory, History};
use crate::models::Model;
use crate::verdict::{Evidence, Explanation, Verdict};

mod judge;
mod linearization;
mod memo;
mod part;
mod polynomial;
mod rules;
mod search;
mod shrink;
mod subhistory;
mod violation;

pub use polynomial::{
    Access, Contradiction, Decision, element_once, growing_set, owned_lock, unique_appends,
    unique_queue, unique_register,
};
pub use rules::Rules;
pub use subhistory::Subhistory;
pub use violation::{MAX_PREFIXES, Prefix, Remaining, Violation};

use judge::PartsVerdict;
pub use subhistory::SplitHistory;
use subhistory::{CallTimes, HistoryPart};
pub(crate) use subhistory::{INITIAL, States};

/// The name of this checker in scenarios and reports.
pub const NAME: &str = "linearizable";

/// The result of [`check_linearizable`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    /// Pass, fail or unknown.
    pub verdict: Verdict,
    /// The cost of the verdict, excluding the explanation.
    pub spent: Spent,
    /// The evidence, if the verdict is `fail`.
    pub violation: Option<Violation>,
}

/// Checks whether a history is linearizable.
pub fn linearizable<M: Model>(
    model: &M,
    history: &History<M::Op, M::Ret>,
    budget: Budget,
) -> Verdict {
    check_linearizable(model, history, budget).verdict
}

/// Whether some result could have been wrong. A history that has only acknowledged writes is
/// always linearizable, so it tests nothing.
pub fn has_testable_result<M: Model>(model: &M, history: &History<M::Op, M::Ret>) -> bool {
    history.operations().iter().any(|operation| match &operation.outcome {
        crate::Outcome::Ok(ret) => !model.is_blind_write(&operation.op, Some(ret)),
        crate::Outcome::Fail | crate::Outcome::Info => false,
    })
}

/// The step budget of an explanation is the verdict's step count times this factor. Bisecting a
/// history of a million operations takes 20 trials.
const EXPLANATION: u64 = 32;
/// The smallest budget of an explanation: a few milliseconds.
const EXPLANATION_MIN: u64 = 100_000;

/// Like [`linearizable`], but also returns the cost and the structured evidence.
///
/// Explaining a violation has a separate limit, proportional to the cost of the verdict and at most
/// `budget`. If the explanation reaches that limit, [`Violation::is_minimal`] is false.
pub fn check_linearizable<M: Model>(
    model: &M,
    history: &History<M::Op, M::Ret>,
    budget: Budget,
) -> Report {
    check_split(&SplitHistory::of(model, history), budget)
}

/// [`check_linearizable`] for the parts of a history.
pub fn check_split(parts: &SplitHistory<'_>, budget: Budget) -> Report {
    let (judgement, spent) = judge_split(parts, budget, Rules::ALL);
    match judgement {
        PartsVerdict::Linearizable => Report { verdict: Verdict::Pass, spent, violation: None },
        PartsVerdict::Unknown => {
            let limit =
                spent.beyond(budget).unwrap_or_else(|| "the budget is exhausted".to_owned());
            let verdict = Verdict::out_of_budget(format!("linearizable: {limit}"));
            Report { verdict, spent, violation: None }
        }
        PartsVerdict::Violated(place, contradiction) => {
            let steps = spent.steps.saturating_mul(EXPLANATION).max(EXPLANATION_MIN);
            let steps = steps.min(budget.steps);
            let budget = Budget { steps, ..budget };
            let violation = violation::explain(&parts.parts[place], budget, Rules::ALL);
            let summary = violation.summary_of(parts.history);
            // A reason about one call may quote its value, so the evidence must have that call.
            let is_cited = |call: usize| {
                violation.operations.iter().any(|one| one.id == parts.parts[place].ids[call])
            };
            let explanation = match contradiction {
                Some(Contradiction { calls, why }) if violation.operations.len() > shrink::LONG => {
                    let ids = &mut calls.iter().map(|&call| parts.parts[place].ids[call]);
                    Explanation::of(NAME, why, parts.history, ids)
                }
                Some(Contradiction { calls, why }) if calls.len() != 1 || is_cited(calls[0]) => {
                    explanation(parts.history, &violation, format!("{summary} ({why})"))
                }
                _ => explanation(parts.history, &violation, summary),
            };
            Report { verdict: Verdict::Fail(explanation), spent, violation: Some(violation) }
        }
    }
}

/// Checks a history with only the given `rules`, without an explanation. Returns `None` if the
/// budget runs out. Tests and benchmarks use this to evaluate each rule.
pub fn is_linearizable<M: Model>(
    model: &M,
    history: &History<M::Op, M::Ret>,
    budget: Budget,
    rules: Rules,
) -> (Option<bool>, Spent) {
    let (judgement, spent) = judge_split(&SplitHistory::of(model, history), budget, rules);
    let is_linearizable = match judgement {
        PartsVerdict::Linearizable => Some(true),
        PartsVerdict::Violated(..) => Some(false),
        PartsVerdict::Unknown => None,
    };
    (is_linearizable, spent)
}

/// Whether the history is linearizable with the intervals `times`, which are indexed like
/// [`History::operations`]. Returns false if the budget runs out.
pub(crate) fn is_linearizable_at(
    parts: &SplitHistory<'_>,
    times: &[(u64, u64)],
    budget: Budget,
) -> bool {
    let calls: Vec<Subhistory<'_>> =
        parts.parts.iter().map(|portion| at_times(portion, times)).collect();
    let calls: Vec<&Subhistory<'_>> = calls.iter().collect();
    judge::judge(&calls, budget, Rules::ALL).0 == PartsVerdict::Linearizable
}

fn at_times<'a>(portion: &HistoryPart<'a>, times: &[(u64, u64)]) -> Subhistory<'a> {
    let spans = portion.calls.0.spans();
    portion.calls.0.changed(&|place| {
        let (invoked_ns, until_ns) = times[portion.ids[place].index()];
        Some(CallTimes { invoked_ns, until_ns, is_answered: spans[place].is_answered })
    })
}

fn judge_split(parts: &SplitHistory<'_>, budget: Budget, rules: Rules) -> (PartsVerdict, Spent) {
    let calls: Vec<&Subhistory<'_>> = parts.parts.iter().map(|part| &part.calls).collect();
    judge::judge(&calls, budget, rules)
}

fn explanation(history: &dyn AnyHistory, violation: &Violation, summary: String) -> Explanation {
    let operations = violation
        .operations
        .iter()
        .map(|&Remaining { id, is_whole }| {
            let note = if is_whole { "" } else { " (its result does not matter)" };
            Evidence::new(history, id, "", note)
        })
        .collect();
    let blocked = violation.prefixes.first().map(|prefix| prefix.blocked);
    Explanation { clause: NAME.to_owned(), summary, operations }.blaming(blocked)
}
