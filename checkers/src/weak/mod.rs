//! Consistency levels weaker than linearizability, for stores that read from a nearby replica or a
//! cache.
//!
//! # Input
//! The checkers take reads and writes of one register per key ([`Registers`]): a
//! [`crate::Register`], or a [`crate::Kv`] with only get, put and delete. [`sequential`] takes any
//! [`crate::Model`]. These levels ignore real time. They use only the results of reads and the
//! order of operations within each process (its *session*). After an unknown outcome, a client
//! continues as a new process ([`crate::Process::next_generation`]).
//!
//! A failed write has no effect. A write with an unknown outcome is the last of its session, and
//! matters only if a read returned it. Reads without a result are ignored.
//!
//! # The levels
//! At every level, a read returns a written value or the initial value. In addition, the
//! [`ConsistencyLevel`]s require:
//!
//! - *sequential*: one total order of all operations that respects session order. Each read returns
//!   the latest preceding write of its key.
//! - *causal-memory*: each process has its own order of all writes and its own reads. The order
//!   respects causality, and each read returns the latest preceding write of its key.
//! - *causal-convergence*: one total order of all writes that respects causality. Each read returns
//!   the last write in its causal past.
//! - *causal*: no read returns a value that was overwritten in its causal past.
//! - *pram*: like causal-memory, but the order must respect only the order within each session.
//! - *monotonic-reads*: like pram, but only the process's own reads must stay in order.
//! - *read-your-writes*: like pram, with only one ordering rule. The process's writes must precede
//!   its later reads.
//! - *monotonic-writes*: monotonic-reads, and the writes of each session stay in order.
//! - *writes-follow-reads*: monotonic-reads, and each write follows the writes that its process had
//!   read.
//!
//! *Causality* is the transitive closure of session order and reads-from (Lamport's
//! happened-before). The definitions come from these papers:
//!
//! - Causal memory: Ahamad, Neiger, Burns, Kohli & Hutto, "Causal memory", 1995.
//! - PRAM: Lipton & Sandberg, 1988.
//! - Causal convergence (CCv) and `causal` (CC): Bouajjani, Enea, Guerraoui & Hamza, "On verifying
//!   causal consistency", POPL 2017.
//! - Session guarantees: Terry et al., "Session guarantees for weakly consistent replicated data",
//!   1994.
//!
//! A history violates a level only if no order of the writes satisfies the level. For example,
//! reading 2 and then 1 is monotonic unless the history shows that 1 was written first.
//! Read-your-writes alone lets a process see two of its writes in either order.
//!
//! Monotonic-writes and writes-follow-reads include monotonic-reads, because reads reveal the order
//! of writes only if they are monotonic. [`ConsistencyLevel::implies`] gives the full hierarchy.
//! Linearizability implies sequential consistency.
//!
//! # Algorithms
//! If values are unique per key, the source of each read is known. All levels except sequential
//! then reduce to cycle detection in polynomial time. `view.rs` handles the levels with one order
//! per process, and `guarantees.rs` the others. Sequential consistency remains NP-complete: see
//! [`sequential`].
//!
//! If values repeat, or the initial value is written, the checker searches for the sources of the
//! ambiguous reads (`sources.rs`). The search is exact, but exponential in the worst case. If the
//! [`Budget`] runs out, the verdict is unknown.
//!
//! Only [`sequential`] supports append, compare-and-set and objects other than registers. The other
//! levels return unknown for such operations.
//!
//! # Eventual convergence
//! [`eventually_converges`] checks only that replicas agree after writes stop.

mod accesses;
mod clocks;
mod convergence;
mod graph;
mod guarantees;
mod inconsistency;
mod level;
mod registers;
mod sequential;
mod sources;
mod view;

pub use convergence::{ABOUT_CONVERGENCE, EVENTUAL_CONVERGENCE, eventually_converges};
pub use level::{ConsistencyLevel, ParseConsistencyLevelError};
pub use registers::{RegisterAccess, Registers};
pub use sequential::check_parts;
pub use sequential::{sequential, sequential_registers};

use crate::budget::{Budget, Spent};
use crate::history::{AnyHistory, History, OperationId};
use crate::verdict::{Explanation, Verdict};

use accesses::{AccessId, Accesses, ReadSource};
use graph::SessionOrder;
use guarantees::WeakChecker;
use inconsistency::{Describer, Inconsistency};
use sources::{Check, MatchResult, match_sources};

/// Checks whether a history of registers is consistent at `level`.
pub fn consistent<M: Registers>(
    level: ConsistencyLevel,
    model: &M,
    history: &History<M::Op, M::Ret>,
    budget: Budget,
) -> Verdict {
    if level == ConsistencyLevel::Sequential {
        return sequential_registers(model, history, budget);
    }
    match Accesses::of(model, history) {
        Ok(accesses) => judge_accesses(level, &accesses, history, budget),
        Err(id) => not_registers(level.name(), history, id),
    }
}

fn judge_accesses(
    level: ConsistencyLevel,
    accesses: &Accesses,
    history: &dyn AnyHistory,
    budget: Budget,
) -> Verdict {
    let judge = WeakChecker::new(accesses);
    let mut sources = accesses.sources();
    let (ambiguous, mut spent) = (accesses.ambiguous_reads(), Spent::default());
    let settled = match accesses.thin_air_read() {
        Some(read) => MatchResult::Violated(Inconsistency::ThinAirRead(read)),
        None => decide(level, &judge, &mut sources, &ambiguous, (budget, &mut spent)),
    };
    verdict_of(level, accesses, history, settled)
}

/// Checks `level`. Sessions are checked separately unless the source of a read affects other
/// sessions.
fn decide(
    level: ConsistencyLevel,
    judge: &WeakChecker<'_>,
    sources: &mut [ReadSource],
    ambiguous: &[AccessId],
    (budget, spent): (Budget, &mut Spent),
) -> MatchResult {
    let all = || judge.sessions();
    let check: &mut Check<'_> = match level {
        ConsistencyLevel::Sequential => unreachable!("the caller handles sequential consistency"),
        ConsistencyLevel::CausalMemory => &mut |sources, spent, explain| {
            judge.views(sources, all(), |_| SessionOrder::Everything, spent, explain)
        },
        ConsistencyLevel::CausalConvergence => {
            &mut |sources, spent, explain| judge.convergent(sources, spent, explain)
        }
        ConsistencyLevel::Causal => {
            &mut |sources, spent, explain| judge.causal(sources, spent, explain)
        }
        ConsistencyLevel::WritesFollowReads => &mut |sources, spent, explain| {
            judge.views(sources, all(), |_| SessionOrder::WritesAfterReads, spent, explain)
        },
        ConsistencyLevel::ReadYourWrites => {
            return check_each_session(judge, sources, ambiguous, (budget, spent), |sessions| {
                move |sources: &[ReadSource], spent: &mut Spent, _: bool| {
                    sessions
                        .clone()
                        .try_for_each(|session| judge.reads_own_writes(sources, session, spent))
                }
            });
        }
        ConsistencyLevel::Pram
        | ConsistencyLevel::MonotonicReads
        | ConsistencyLevel::MonotonicWrites => {
            let order_of = move |session| match level {
                ConsistencyLevel::Pram => SessionOrder::WritesAndOwn(session),
                ConsistencyLevel::MonotonicWrites => SessionOrder::Writes,
                _ => SessionOrder::Nothing,
            };
            return check_each_session(judge, sources, ambiguous, (budget, spent), |sessions| {
                move |sources: &[ReadSource], spent: &mut Spent, explain: bool| {
                    judge.views(sources, sessions.clone(), order_of, spent, explain)
                }
            });
        }
    };
    match_sources(judge.accesses, sources, ambiguous, (budget, spent), check)
}

/// Checks all sessions once, and then resolves the ambiguous reads of each session separately.
fn check_each_session<C>(
    judge: &WeakChecker<'_>,
    sources: &mut [ReadSource],
    ambiguous: &[AccessId],
    (budget, spent): (Budget, &mut Spent),
    check_of: impl Fn(std::ops::Range<u32>) -> C,
) -> MatchResult
where
    C: FnMut(&[ReadSource], &mut Spent, bool) -> Result<(), Inconsistency>,
{
    let accesses = judge.accesses;
    let mut settled = match_sources(
        accesses,
        sources,
        &[],
        (budget, &mut *spent),
        &mut check_of(judge.sessions()),
    );
    let mut by_session = ambiguous.to_vec();
    by_session.sort_by_key(|&read| accesses.item(read).session);
    for own in by_session
        .chunk_by(|&one, &other| accesses.item(one).session == accesses.item(other).session)
    {
        let session = accesses.item(own[0]).session;
        let mut check = check_of(session..session + 1);
        settled =
            settled.or(|| match_sources(accesses, sources, own, (budget, &mut *spent), &mut check));
    }
    settled
}

fn verdict_of(
    level: ConsistencyLevel,
    accesses: &Accesses,
    history: &dyn AnyHistory,
    settled: MatchResult,
) -> Verdict {
    let describer = Describer { accesses, history };
    match settled {
        MatchResult::Holds => Verdict::Pass,
        MatchResult::Violated(inconsistency) => {
            Verdict::Fail(describer.explain(level.name(), &inconsistency))
        }
        MatchResult::AllViolated { inconsistency, choices } => {
            let Explanation { clause, summary, operations } =
                describer.explain(level.name(), &inconsistency);
            let summary = format!(
                "values repeat, and every matching of reads to writes fails ({choices} choices \
                 were tried); in the last one, {summary}"
            );
            Verdict::Fail(Explanation { clause, summary, operations })
        }
        MatchResult::OutOfBudget(limit) => Verdict::out_of_budget(format!(
            "{level}: values repeat, so reads must be matched to writes by search, and {limit}"
        )),
    }
}

fn not_registers(name: &str, history: &dyn AnyHistory, id: OperationId) -> Verdict {
    let operation = history.any(id);
    Verdict::unknown(format!(
        "{name} supports only reads and writes of registers, not `{operation}`"
    ))
}
