//! Puts the verdicts of a sweep into a few words.

use super::verdict::{Standing, UnitVerdict};
use crate::util::text::count_of;

/// The result of one or more units, such as `100 of 100 seeds passed` or `1 of 100 seeds failed`.
#[must_use]
pub fn describe_result(verdicts: &[UnitVerdict]) -> String {
    let sum = |count: fn(&UnitVerdict) -> u64| verdicts.iter().map(count).sum::<u64>();
    let seeds = count_of(sum(|unit| unit.runs), "seed");
    let failed = sum(|unit| unit.failed);
    let (passed, no_progress) = (sum(|unit| unit.passed), sum(|unit| unit.no_progress.count));
    let counted = match (failed, no_progress) {
        (0, 0) => format!("{passed} of {seeds} passed"),
        (0, _) => format!("{passed} of {seeds} passed, {no_progress} made no progress"),
        _ => format!("{failed} of {seeds} failed"),
    };
    let unexpected = sum(|unit| {
        if unit.standing() == Standing::Violated && !unit.unit.criteria.expects_violation() {
            unit.failed
        } else {
            0
        }
    });
    let undecided =
        sum(|unit| unit.runs.saturating_sub(unit.passed + unit.failed + unit.no_progress.count));
    let unmet = sum(|unit| unit.findings.len() as u64);
    if unexpected > 0 {
        let others = failed - unexpected;
        if others == 0 { counted } else { format!("{counted}, {others} of them as expected") }
    } else if unmet > 0 && undecided > 0 {
        format!("{counted}, {undecided} unknown")
    } else if unmet > 0 {
        format!("{counted}, with {}", count_of(unmet, "unmet requirement"))
    } else if verdicts.iter().any(|unit| unit.standing() == Standing::Open) {
        let remark = if failed > 0 { ", in scenarios that expect failures" } else { "" };
        format!("{counted}{remark}; not judged yet")
    } else if verdicts.iter().all(|unit| unit.expected_violation_seed.is_some()) && failed > 0 {
        format!("expected to fail, and {failed} of {seeds} did")
    } else if failed > 0 {
        format!("{counted}, as expected")
    } else {
        counted
    }
}
