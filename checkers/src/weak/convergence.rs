//! Eventual convergence: once writes stop, all replicas eventually hold the same value.
//!
//! The caller chooses a *quiet point*, a time by which the replicas should have converged. A read
//! is *final* if it starts after that point and after the last acknowledged write of its key. The
//! final reads of a key must all return the same value. Any write may win. The initial value is
//! valid only if no write was acknowledged.
//!
//! A write with an unknown outcome can take effect at any time, even between two final reads. Reads
//! of its value are therefore always accepted.
//!
//! *Strong* convergence (replicas that received the same writes agree) is not checked, because
//! reads do not show which writes a replica received. For causally ordered writes, use
//! [`super::ConsistencyLevel::CausalConvergence`].

use crate::history::{AnyHistory, History, OperationId};
use crate::verdict::{Explanation, Verdict};

use super::accesses::{AccessId, Accesses};
use super::inconsistency::{Describer, Inconsistency};
use super::not_registers;
use super::registers::Registers;

/// The name of this checker in scenarios and reports.
pub const EVENTUAL_CONVERGENCE: &str = "eventual-convergence";

/// A one-line description of this checker.
pub const ABOUT_CONVERGENCE: &str = "reads after the last write of their key agree";

/// Checks whether a register history converged. Ignores reads invoked before `quiet_ns`. Without a
/// final read, the verdict is unknown.
pub fn eventually_converges<M: Registers>(
    model: &M,
    history: &History<M::Op, M::Ret>,
    quiet_ns: u64,
) -> Verdict {
    match Accesses::of(model, history) {
        Ok(accesses) => judge(&accesses, history, quiet_ns),
        Err(id) => not_registers(EVENTUAL_CONVERGENCE, history, id),
    }
}

fn judge(accesses: &Accesses, history: &dyn AnyHistory, quiet_ns: u64) -> Verdict {
    let writes = FinalWrites::of(accesses, history);
    let mut agreed: Vec<Option<AccessId>> = vec![None; accesses.key_count];
    let mut is_judged = false;
    for read in accesses.reads() {
        let item = accesses.item(read);
        let invoked_ns = history.any(item.id).invoked_ns;
        let last_write = writes.last_writes[item.key as usize];
        if invoked_ns < quiet_ns || last_write.is_some_and(|(end_ns, _)| invoked_ns <= end_ns) {
            continue;
        }
        is_judged = true;
        let value = item.value as usize;
        if writes.is_pending[value] {
            continue;
        }
        if !accesses.is_initial[value] && accesses.writers[value].is_empty() {
            let describer = Describer { accesses, history };
            return Verdict::Fail(
                describer.explain(EVENTUAL_CONVERGENCE, &Inconsistency::ThinAirRead(read)),
            );
        }
        if let (true, Some((_, write))) = (accesses.writers[value].is_empty(), last_write) {
            let summary = "a final read returned the initial value, although a write had been \
                           acknowledged";
            return fail(summary, history, [write, item.id]);
        }
        let first = *agreed[item.key as usize].get_or_insert(read);
        if accesses.item(first).value != item.value {
            let summary = "two final reads of one key returned different values";
            return fail(summary, history, [accesses.item(first).id, item.id]);
        }
    }
    match is_judged {
        true => Verdict::Pass,
        false => Verdict::nothing_to_check(format!(
            "{EVENTUAL_CONVERGENCE}: no successful read started after both the quiet point and \
             the last write of its key"
        )),
    }
}

fn fail(summary: &str, history: &dyn AnyHistory, ids: [OperationId; 2]) -> Verdict {
    let (summary, mut ids) = (summary.to_owned(), ids.into_iter());
    Verdict::Fail(Explanation::of(EVENTUAL_CONVERGENCE, summary, history, &mut ids))
}

struct FinalWrites {
    /// For each key, the acknowledged write that ended last, and when.
    last_writes: Vec<Option<(u64, OperationId)>>,
    /// For each pair of key and value, whether some write of that pair has an unknown outcome.
    is_pending: Vec<bool>,
}

impl FinalWrites {
    fn of(accesses: &Accesses, history: &dyn AnyHistory) -> FinalWrites {
        let mut last_writes: Vec<Option<(u64, OperationId)>> = vec![None; accesses.key_count];
        let mut is_pending = vec![false; accesses.writers.len()];
        for number in accesses.numbers() {
            let item = accesses.item(number);
            match history.any(item.id).ended_ns {
                _ if !item.is_write => {}
                Some(end_ns) if !item.is_pending => {
                    let last = &mut last_writes[item.key as usize];
                    *last = (*last).max(Some((end_ns, item.id)));
                }
                Some(_) | None => is_pending[item.value as usize] = true,
            }
        }
        FinalWrites { last_writes, is_pending }
    }
}
