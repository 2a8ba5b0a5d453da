//! Matches reads to writes when values repeat.
//!
//! The checks need to know which write each read returned (its *source*). This backtracking search
//! tries the candidates of each ambiguous read, and reruns the check after each choice. The checks
//! ignore reads that have no source yet. So later choices cannot repair a violation, and the search
//! backtracks immediately.
//!
//! The search is exact. In the worst case, it is exponential in the number of ambiguous reads.

use crate::budget::{Budget, Spent};

use super::accesses::{AccessId, Accesses, ReadSource};
use super::inconsistency::Inconsistency;

#[derive(Debug)]
pub(super) enum MatchResult {
    /// Some matching satisfies the level.
    Holds,
    /// A violation that does not depend on the ambiguous reads.
    Violated(Inconsistency),
    /// Every matching has a violation. `inconsistency` is the last one found.
    AllViolated {
        inconsistency: Inconsistency,
        choices: u64,
    },
    OutOfBudget(String),
}

impl MatchResult {
    /// Combines two searches. A violation takes priority over an exhausted budget. `other` does not
    /// run after a violation.
    pub fn or(self, other: impl FnOnce() -> MatchResult) -> MatchResult {
        match self {
            MatchResult::Violated(_) | MatchResult::AllViolated { .. } => self,
            MatchResult::Holds => other(),
            MatchResult::OutOfBudget(limit) => match other() {
                MatchResult::Holds | MatchResult::OutOfBudget(_) => MatchResult::OutOfBudget(limit),
                broken @ (MatchResult::Violated(_) | MatchResult::AllViolated { .. }) => broken,
            },
        }
    }
}

/// Checks a level for the given sources. The last argument requests the reasons for a violation.
pub(super) type Check<'a> =
    dyn FnMut(&[ReadSource], &mut Spent, bool) -> Result<(), Inconsistency> + 'a;

/// Searches for sources of the `ambiguous` reads that pass `check`.
pub(super) fn match_sources(
    accesses: &Accesses,
    sources: &mut [ReadSource],
    ambiguous: &[AccessId],
    (budget, spent): (Budget, &mut Spent),
    check: &mut Check<'_>,
) -> MatchResult {
    if let Err(inconsistency) = check(sources, spent, true) {
        return MatchResult::Violated(inconsistency);
    }
    let candidates: Vec<Vec<ReadSource>> =
        ambiguous.iter().map(|&read| by_nearness(accesses, read)).collect();
    let mut chosen: Vec<usize> = Vec::new();
    let mut next = 0;
    let (mut choices, mut last) = (0, Vec::new());
    while chosen.len() < ambiguous.len() {
        let depth = chosen.len();
        let read = ambiguous[depth] as usize;
        let Some(&source) = candidates[depth].get(next) else {
            sources[read] = ReadSource::Unknown;
            let Some(previous) = chosen.pop() else {
                let inconsistency =
                    check(&last, spent, true).expect_err("these sources failed before");
                return MatchResult::AllViolated { inconsistency, choices };
            };
            next = previous + 1;
            continue;
        };
        if let Some(limit) = spent.beyond(budget) {
            return MatchResult::OutOfBudget(limit);
        }
        sources[read] = source;
        choices += 1;
        match check(sources, spent, false) {
            Ok(()) => {
                chosen.push(next);
                next = 0;
            }
            Err(_) => {
                last.clear();
                last.extend_from_slice(sources);
                next += 1;
            }
        }
    }
    MatchResult::Holds
}

/// The candidates of a read, most likely first: earlier writes from newest to oldest, the initial
/// value, then later writes.
fn by_nearness(accesses: &Accesses, read: AccessId) -> Vec<ReadSource> {
    let mut candidates = accesses.candidates(read);
    let is_before = |source: &ReadSource| match source {
        ReadSource::Write(write) => *write < read,
        ReadSource::Initial | ReadSource::Unknown => true,
    };
    let before = candidates.iter().filter(|source| is_before(source)).count();
    candidates[..before].reverse();
    candidates
}
