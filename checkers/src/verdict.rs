//! Verdicts and their explanations.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::history::{AnyHistory, History, OperationId};
use crate::process::Process;

/// The result of checking a history.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Verdict {
    /// The property holds.
    Pass,
    /// The property is violated, and this is the evidence.
    Fail(Explanation),
    /// The checker could not decide, for example because its budget ran out. This is not a pass: a
    /// larger budget or a shorter history may reveal a violation.
    Unknown(UnknownReason),
}

/// Why a checker could not decide. JSON contains only the message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct UnknownReason {
    /// The explanation for the user.
    pub message: String,
    /// Whether the search ran out of budget, so that a larger budget may help.
    #[serde(skip)]
    pub is_out_of_budget: bool,
    /// Whether the history has no operation that the check is about.
    #[serde(skip)]
    pub has_nothing_to_check: bool,
}

impl fmt::Display for UnknownReason {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.message)
    }
}

impl Verdict {
    /// An unknown verdict that a larger budget would not change.
    pub fn unknown(message: String) -> Verdict {
        Verdict::Unknown(UnknownReason {
            message,
            is_out_of_budget: false,
            has_nothing_to_check: false,
        })
    }

    /// The unknown verdict of a check that has nothing to examine. A run skips such a check, unless
    /// its scenario names it.
    pub fn nothing_to_check(message: String) -> Verdict {
        Verdict::Unknown(UnknownReason {
            message,
            is_out_of_budget: false,
            has_nothing_to_check: true,
        })
    }

    /// The unknown verdict of `check` on a history in which no operation observed the state.
    pub fn unobserved(check: &str) -> Verdict {
        Verdict::nothing_to_check(format!(
            "{check}: no read succeeded, so a lost update would not show"
        ))
    }

    /// An unknown verdict of a search that ran out of budget.
    pub fn out_of_budget(message: String) -> Verdict {
        Verdict::Unknown(UnknownReason {
            message,
            is_out_of_budget: true,
            has_nothing_to_check: false,
        })
    }

    /// Whether the property holds.
    pub fn is_pass(&self) -> bool {
        matches!(self, Verdict::Pass)
    }

    /// The worse of two verdicts: fail, then unknown, then pass. `self` wins a tie.
    #[must_use]
    pub fn merge(self, other: Verdict) -> Verdict {
        // A part without operations must not hide a part that is undecided.
        let is_undecided = match (&self, &other) {
            (Verdict::Unknown(own), Verdict::Unknown(other)) => {
                own.has_nothing_to_check && !other.has_nothing_to_check
            }
            _ => false,
        };
        if is_undecided || other.severity() > self.severity() { other } else { self }
    }

    /// Orders verdicts: a pass is lowest, and a failure is highest.
    pub fn severity(&self) -> u8 {
        match self {
            Verdict::Pass => 0,
            Verdict::Unknown(_) => 1,
            Verdict::Fail(_) => 2,
        }
    }
}

/// Merges all verdicts. An empty iterator gives a pass.
impl FromIterator<Verdict> for Verdict {
    fn from_iter<I: IntoIterator<Item = Verdict>>(verdicts: I) -> Verdict {
        verdicts.into_iter().fold(Verdict::Pass, Verdict::merge)
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Verdict::Pass => formatter.write_str("pass"),
            Verdict::Fail(explanation) => write!(formatter, "fail: {explanation}"),
            Verdict::Unknown(reason) => write!(formatter, "unknown: {reason}"),
        }
    }
}

/// Why a property is violated, in a form that a person can check by hand.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Explanation {
    /// The name of the violated rule, as the checker's documentation defines it.
    pub clause: String,
    /// The violation, in one sentence.
    pub summary: String,
    /// The few operations that contradict each other.
    pub operations: Vec<Evidence>,
}

impl Explanation {
    /// Explains a violation of `clause`, with the operations `ids` as evidence. Ignores duplicate
    /// IDs.
    pub fn new<O: fmt::Display, R: fmt::Display>(
        clause: &str,
        summary: String,
        history: &History<O, R>,
        ids: impl IntoIterator<Item = OperationId>,
    ) -> Explanation {
        Explanation::of(clause, summary, history, &mut ids.into_iter())
    }

    /// An explanation that cites these operations of a history.
    pub fn of(
        clause: &str,
        summary: String,
        history: &dyn AnyHistory,
        ids: &mut dyn Iterator<Item = OperationId>,
    ) -> Explanation {
        let mut operations: Vec<Evidence> = Vec::new();
        for id in ids {
            if operations.iter().all(|evidence| evidence.id != id) {
                operations.push(Evidence::new(history, id, "", ""));
            }
        }
        Explanation { clause: clause.to_owned(), summary, operations }
    }

    /// Marks the cited operation whose result is impossible.
    #[must_use]
    pub fn blaming(mut self, culprit: Option<OperationId>) -> Explanation {
        for evidence in &mut self.operations {
            evidence.is_culprit = Some(evidence.id) == culprit;
        }
        self
    }
}

impl fmt::Display for Explanation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}: {}", self.clause, self.summary)?;
        for evidence in &self.operations {
            write!(formatter, "\n  {}", evidence.line)?;
        }
        Ok(())
    }
}

/// An operation that takes part in a violation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Evidence {
    /// The ID of the operation.
    pub id: OperationId,
    /// The operation, its interval and its outcome, as text.
    pub line: String,
    /// The process and the invocation time in nanoseconds. Unlike `id`, this pair still identifies
    /// the operation after the history is filtered or translated.
    #[serde(skip)]
    pub invocation: Option<(Process, u64)>,
    /// `line` without the interval, for histories that have no timestamps.
    #[serde(skip)]
    pub untimed_line: String,
    /// Whether this is the operation whose result is impossible. Not all checkers single one out.
    #[serde(skip)]
    pub is_culprit: bool,
}

impl Evidence {
    /// Describes operation `id`, with `label` as a prefix and `note` as a suffix.
    pub fn new(history: &dyn AnyHistory, id: OperationId, label: &str, note: &str) -> Self {
        let operation = history.any(id);
        Evidence {
            id,
            line: format!("{label}{operation}{note}"),
            invocation: Some((operation.process, operation.invoked_ns)),
            untimed_line: format!("{label}{}{note}", operation.untimed()),
            is_culprit: false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fail(clause: &str) -> Verdict {
        let (clause, summary) = (clause.to_owned(), String::new());
        Verdict::Fail(Explanation { clause, summary, operations: Vec::new() })
    }

    fn unknown(reason: &str) -> Verdict {
        Verdict::unknown(reason.to_owned())
    }

    #[test]
    fn fail_goes_before_unknown_before_pass_in_any_order() {
        let ranked = [Verdict::Pass, unknown("budget"), fail("clause")];
        for (low, worse) in ranked.iter().enumerate().flat_map(|(position, low)| {
            ranked[position..].iter().map(move |worse| (low.clone(), worse.clone()))
        }) {
            assert_eq!(low.clone().merge(worse.clone()), worse);
            assert_eq!(worse.clone().merge(low), worse);
        }
    }

    #[test]
    fn the_first_verdict_wins_a_tie() {
        assert_eq!(fail("first").merge(fail("second")), fail("first"));
        assert_eq!(unknown("first").merge(unknown("second")), unknown("first"));
        let many = [Verdict::Pass, unknown("first"), fail("first"), unknown("second")];
        assert_eq!(many.into_iter().collect::<Verdict>(), fail("first"));
        assert_eq!([].into_iter().collect::<Verdict>(), Verdict::Pass);
    }

    #[test]
    fn evidence_is_listed_once_and_in_words() {
        let mut history: History<&str, u32> = History::new();
        let id = history.invoke(crate::Process::client(1), 1_500_000, "read");
        history.ok(id, 2_000_001, 7);
        let explanation = Explanation::new("rule", "it is wrong".to_owned(), &history, [id, id]);
        assert_eq!(
            Verdict::Fail(explanation).to_string(),
            "fail: rule: it is wrong\n  c1 read from 1.5 ms to 2.000001 ms: ok, 7"
        );
    }
}
