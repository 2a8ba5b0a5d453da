//! Stage 3 of a verdict: the findings that take all points of a scenario together.
//!
//! In a question, a point at which nothing works is a part of the answer. It is different if
//! nothing works at any point. A sweep without `--vary` has a single point.

use serde_json::json;

use super::finding::Finding;
use super::plan::UnitInfo;
use super::run_findings::describe_no_progress;
use super::tally::UnitTally;
use crate::run::WorkloadSuccesses;

/// Returns at most one finding for each unit, in the order of the units.
pub(super) fn check_points(units: &[UnitInfo], tallies: &[UnitTally]) -> Vec<Option<Finding>> {
    let all: Vec<(&UnitInfo, &UnitTally)> = units.iter().zip(tallies).collect();
    let mut findings = Vec::new();
    for scenario in all.chunk_by(|(one, _), (next, _)| one.scenario == next.scenario) {
        let has_figures =
            scenario.iter().any(|(_, tally)| tally.runs > 0 && !tally.spread.lacks_progress());
        for points in scenario.chunk_by(|(one, _), (next, _)| one.protocol == next.protocol) {
            let never_succeeded = kinds_without_success(points);
            for (unit, tally) in points {
                let no_answer = describe_no_progress("no point has figures", &tally.no_progress)
                    .filter(|_| !has_figures);
                findings.push(no_answer.or_else(|| check_successes(unit, tally, &never_succeeded)));
            }
        }
    }
    findings
}

/// The kinds of operation that clients have tried, and that have succeeded at none of the points.
fn kinds_without_success(points: &[(&UnitInfo, &UnitTally)]) -> Vec<String> {
    let mut successes = WorkloadSuccesses::default();
    for (_, tally) in points {
        successes.add(&tally.workloads);
    }
    successes.kinds_without_success()
}

/// Every safety check holds for an operation that is always refused, so each kind that the clients
/// try must succeed somewhere.
fn check_successes(
    unit: &UnitInfo,
    tally: &UnitTally,
    never_succeeded: &[String],
) -> Option<Finding> {
    let criteria = &unit.criteria;
    let mut kinds = tally.workloads.kinds_without_success();
    kinds.retain(|kind| never_succeeded.contains(kind) && !criteria.unreachable.contains(kind));
    if kinds.is_empty() || tally.pass == 0 || criteria.expects_violation() {
        return None;
    }
    Some(Finding::unknown(format!(
        "no `{}` has succeeded in any seed; if that is expected, add \"unreachable\": {}",
        kinds.join("` or `"),
        json!(kinds)
    )))
}
