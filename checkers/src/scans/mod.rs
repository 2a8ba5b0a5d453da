//! Checks that need only one pass over a history, or a sort.
//!
//! Each scan checks properties that hold in every interleaving. It returns a [`Scan`]: a verdict,
//! and statistics for measures and plots. Like Jepsen's checkers (`jepsen.checker`, Kingsbury et
//! al.), scans handle millions of operations but are incomplete: a passing history may still not be
//! linearizable. A failure is always real, because unknown outcomes are interpreted in the system's
//! favour.
//!
//! | scan | input | finds |
//! |---|---|---|
//! | [`set_full`] | [`crate::SetOp`] add and read | elements lost, stale, recovered, unexpected |
//! | [`bank`] | [`BankOp`] | totals that change, debts |
//! | [`mutual_exclusion`] | [`crate::LockOp`] | locks held by two owners at once |
//!
//! The package `seedbed-checkers-extra` has more scans.

mod bank;
mod mutual_exclusion;
mod quantiles;
mod set_full;

pub use bank::{BankOp, BankReport, BankRet, BankRules, bank};
pub use mutual_exclusion::{CrashedHolders, LockReport, mutual_exclusion};
pub use quantiles::Quantiles;
pub use set_full::{SetReport, StableLatency, StaleReads, set_full, stable_latencies};

use serde::{Deserialize, Serialize};

use crate::history::{AnyHistory, Operation, OperationId};
use crate::verdict::{Explanation, Verdict};

/// The result of a scan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scan<R> {
    /// The verdict.
    pub verdict: Verdict,
    /// The statistics.
    pub report: R,
}

/// Keeps the first violation. Callers check the most serious kinds first.
pub struct VerdictBuilder<'a> {
    history: &'a dyn AnyHistory,
    /// The verdict so far.
    pub verdict: Verdict,
}

impl<'a> VerdictBuilder<'a> {
    /// Starts with a pass.
    pub fn new(history: &'a dyn AnyHistory) -> VerdictBuilder<'a> {
        VerdictBuilder { history, verdict: Verdict::Pass }
    }

    /// Records a violation, unless there already is one. The summary is built only if needed.
    pub fn fail(
        &mut self,
        clause: &str,
        ids: impl IntoIterator<Item = OperationId>,
        summary: impl FnOnce() -> String,
    ) {
        if !matches!(self.verdict, Verdict::Fail(_)) {
            let ids = &mut ids.into_iter();
            let explanation = Explanation::of(clause, summary(), self.history, ids);
            self.verdict = Verdict::Fail(explanation);
        }
    }

    /// Downgrades a pass to unknown.
    pub fn unknown(&mut self, reason: &str) {
        if self.verdict.is_pass() {
            self.verdict = Verdict::unknown(reason.to_owned());
        }
    }
}

/// The completion time of an operation.
///
/// # Panics
/// If the operation has not completed.
pub fn ended_ns<O, R>(operation: &Operation<O, R>) -> u64 {
    operation.ended_ns.expect("an `ok` operation has a completion time")
}

/// A number of items, in the type that reports use.
pub fn count(number: usize) -> u64 {
    u64::try_from(number).expect("usize fits in u64")
}
