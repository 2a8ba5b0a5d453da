//! Compares the verdicts of a history whose lines and timestamps give different orders.

use seedbed_checkers::history::HistoryError;
use seedbed_checkers::verdict::Verdict;

use super::{CheckConfig, CheckResult, check_history};
use crate::formats::{Discrepancy, TimeOrder};

/// Checks the order of the timestamps too. A verdict stands only if both orders give it.
pub(super) fn compare(
    by_lines: CheckResult,
    order: &TimeOrder,
    config: &CheckConfig,
) -> Result<CheckResult, HistoryError> {
    let discrepancy = order.discrepancy;
    // Timestamps that never decrease allow the order of the lines, so they allow its pass too.
    if by_lines.verdict.is_pass() && !matches!(discrepancy, Discrepancy::Decrease(_)) {
        return Ok(by_lines);
    }
    let mut by_times = check_history(&order.source, config)?;
    if by_lines.verdict.severity() == by_times.verdict.severity() {
        match discrepancy {
            Discrepancy::Missing(_) => return Ok(by_lines),
            Discrepancy::Tie(_) => {}
            Discrepancy::Decrease(line) => by_times.notes.push(format!(
                "the timestamps decrease on line {line}, but they give the same verdict as the \
                 order of the lines"
            )),
        }
        // Its evidence has the times of the file.
        return Ok(by_times);
    }
    // A larger budget may still show that the two orders agree.
    if is_out_of_budget(&by_times) {
        return Ok(by_times);
    }
    if is_out_of_budget(&by_lines) {
        return Ok(by_lines);
    }
    let reason = format!(
        "the history {} in the order of its lines, but {} by its timestamps; {}",
        describe(&by_lines.verdict),
        describe(&by_times.verdict),
        advice(discrepancy)
    );
    Ok(CheckResult {
        verdict: Verdict::unknown(reason),
        evidence_lines: Vec::new(),
        counts: by_lines.counts,
        spent: None,
        measures: serde_json::Map::new(),
        timeline: None,
        notes: Vec::new(),
        suspects: Vec::new(),
    })
}

fn is_out_of_budget(result: &CheckResult) -> bool {
    matches!(&result.verdict, Verdict::Unknown(reason) if reason.is_out_of_budget)
}

fn describe(verdict: &Verdict) -> String {
    match verdict {
        Verdict::Pass => "passes".to_owned(),
        Verdict::Fail(_) => "fails".to_owned(),
        Verdict::Unknown(reason) => format!("is undecided ({reason})"),
    }
}

fn advice(discrepancy: Discrepancy) -> String {
    let otherwise = "or remove the times if the lines are in the real order";
    match discrepancy {
        Discrepancy::Decrease(line) => format!(
            "they decrease on line {line}, so sort the records by time if one clock measured \
             them, {otherwise}"
        ),
        Discrepancy::Tie(line) => format!(
            "line {line} has the same time as a completion before it, so record `time` in whole \
             nanoseconds, {otherwise}"
        ),
        Discrepancy::Missing(line) => {
            format!("line {line} has none, so give every record a `time`, {otherwise}")
        }
    }
}
