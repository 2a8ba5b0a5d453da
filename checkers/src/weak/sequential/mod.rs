//! Sequential consistency: all processes see one total order of operations (Lamport 1979).
//!
//! The order must respect each session and produce the recorded results. It need not respect real
//! time, so a store may read from a stale replica.
//!
//! Unlike linearizability, this property is not local: two keys can each be consistent while the
//! whole history is not. So all keys are searched together. The problem is NP-complete, even for
//! registers with unique values (Gibbons & Korach, "Testing shared memories", 1997). The check has
//! three stages:
//!
//! 1. Check linearizability key by key. It implies sequential consistency.
//! 2. For registers, derive ordering constraints from the results of reads (`saturation.rs`). Most
//!    violations appear as cycles here, in polynomial time.
//! 3. Search the interleavings of the sessions depth first (`search.rs`). This works for any model.
//!    For registers, the derived constraints prune most branches, and a write waits for the readers
//!    of the current value.
//!
//! An operation with an unknown outcome is the last of its session, and may be omitted.

use crate::budget::{Budget, Spent};
use crate::history::{AnyHistory, History, OperationId};
use crate::interner::Interner;
use crate::linearizable::{INITIAL, SplitHistory};
use crate::models::Model;
use crate::text::counted;
use crate::verdict::{Explanation, Verdict};

use super::accesses::Accesses;
use super::inconsistency::{Describer, Inconsistency};
use super::level::ConsistencyLevel;
use super::registers::Registers;

mod fast_path;
mod machines;
mod saturation;
mod search;

use fast_path::is_proven_linearizable;
use machines::{ModelMachine, ModelOperation, RegisterMachine};
use saturation::saturate;
use search::{InterleavingResult, InterleavingSearch, Session};

/// The maximum number of blocked operations in the evidence.
const NAMED: usize = 8;

/// Checks whether a history of any object is sequentially consistent, by search alone.
pub fn sequential<M: Model>(
    model: &M,
    history: &History<M::Op, M::Ret>,
    budget: Budget,
) -> Verdict {
    check_parts(&SplitHistory::of(model, history), budget)
}

/// [`sequential`] for the parts of a history.
pub fn check_parts(parts: &SplitHistory<'_>, budget: Budget) -> Verdict {
    if is_proven_linearizable(parts, budget) {
        return Verdict::Pass;
    }
    let history = parts.history;
    // Each relevant operation, and whether the order may omit it.
    let mut counting: Vec<Option<(ModelOperation, bool)>> = vec![None; history.len()];
    for (part, portion) in (0..).zip(&parts.parts) {
        let spans = portion.calls.0.spans();
        for (place, (id, span)) in (0..).zip(portion.ids.iter().zip(spans)) {
            if span.is_answered || !span.is_read_if_pending {
                let operation = ModelOperation { part, place, is_read_only: span.is_read };
                counting[id.index()] = Some((operation, !span.is_answered));
            }
        }
    }
    let mut processes = Interner::default();
    let (mut operations, mut ids) = (Vec::new(), Vec::new());
    let mut sessions: Vec<Session> = Vec::new();
    for (index, operation) in counting.into_iter().enumerate() {
        let Some((operation, is_optional)) = operation else { continue };
        let id = OperationId::at(index);
        let process = processes.intern(history.any(id).process) as usize;
        sessions.resize(sessions.len().max(process + 1), Session::default());
        let number = u32::try_from(operations.len()).expect("fewer than 2^32 operations");
        sessions[process].numbers.push(number);
        sessions[process].last_is_optional = is_optional;
        operations.push(operation);
        ids.push(id);
    }
    let states = parts.parts.iter().map(|portion| (portion.calls.0.states(), INITIAL));
    let machine = ModelMachine { operations, parts: states.collect() };
    let found =
        InterleavingSearch::new(machine, &sessions, &|_| &[]).run(budget, &mut Spent::default());
    verdict_of(found, ids.len(), history, &|number| ids[number as usize])
}

/// Checks whether a register history is sequentially consistent. Falls back to [`sequential`] if an
/// operation is not a plain read or write.
pub fn sequential_registers<M: Registers>(
    model: &M,
    history: &History<M::Op, M::Ret>,
    budget: Budget,
) -> Verdict {
    let parts = SplitHistory::of(model, history);
    match Accesses::of(model, history) {
        Ok(accesses) => judge_registers(&parts, &accesses, budget),
        Err(_) => check_parts(&parts, budget),
    }
}

fn judge_registers(parts: &SplitHistory<'_>, accesses: &Accesses, budget: Budget) -> Verdict {
    if is_proven_linearizable(parts, budget) {
        return Verdict::Pass;
    }
    let history = parts.history;
    let (sources, mut spent) = (accesses.sources(), Spent::default());
    let conclusions = match accesses.thin_air_read() {
        Some(read) => Err(Inconsistency::ThinAirRead(read)),
        None => saturate(accesses, &sources, &mut spent),
    };
    let clocks = match conclusions {
        Ok(clocks) => clocks,
        Err(inconsistency) => {
            let describer = Describer { accesses, history };
            return Verdict::Fail(
                describer.explain(ConsistencyLevel::Sequential.name(), &inconsistency),
            );
        }
    };
    let sessions: Vec<Session> = accesses
        .sessions
        .iter()
        .map(|numbers| Session {
            numbers: numbers.clone(),
            last_is_optional: numbers.last().is_some_and(|&last| accesses.item(last).is_pending),
        })
        .collect();
    let machine = RegisterMachine::new(accesses, &sources);
    let before = |number| clocks.counts(number);
    let found = InterleavingSearch::new(machine, &sessions, &before).run(budget, &mut spent);
    verdict_of(found, accesses.len(), history, &|number| accesses.item(number).id)
}

fn verdict_of(
    found: InterleavingResult,
    count: usize,
    history: &dyn AnyHistory,
    id_of: &dyn Fn(u32) -> OperationId,
) -> Verdict {
    match found {
        InterleavingResult::Order => Verdict::Pass,
        InterleavingResult::Nothing { longest, blocked } => {
            let mut ids = blocked.iter().take(NAMED).map(|&number| id_of(number));
            let count = counted(count, "operation");
            let summary = format!(
                "no valid order respects the order of each process: the longest covers {longest} \
                 of {count}, and none of the following can come next"
            );
            Verdict::Fail(Explanation::of(
                ConsistencyLevel::Sequential.name(),
                summary,
                history,
                &mut ids,
            ))
        }
        InterleavingResult::OutOfBudget(limit) => {
            Verdict::out_of_budget(format!("sequential: {limit}"))
        }
    }
}
