//! Rechecks ambiguous histories under their other possible interpretations.

use std::collections::BTreeSet;

use seedbed_checkers::history::{HistoryError, Kind};
use seedbed_checkers::value::Value;
use seedbed_checkers::verdict::Verdict;
use serde_json::Value as Json;

use super::{CheckConfig, CheckResult, Initial, failed};
use crate::formats::untyped::{Completion, Untyped, UntypedCall};
use crate::formats::{Content, Source};

/// A synthetic error that marks a failed call as not executed.
const NOT_CARRIED_OUT: &str = ":not-carried-out";

/// Rechecks a failed history. A violation stands only if it occurs under every interpretation of
/// the file. Adds notes about likely user mistakes, such as a missing `--initial`.
pub(super) fn recheck_failure(
    source: &Source,
    config: &CheckConfig,
    mut result: CheckResult,
) -> Result<CheckResult, HistoryError> {
    let Content::Calls(untyped) = &source.content else {
        failed::cite_cause(source, config, &mut result);
        return Ok(result);
    };
    let CheckConfig { model, level, .. } = *config;
    if !model.knows("txn") && source.operation_names() == ["txn"] {
        let problem = "these are transactions; use the model `rw-register` or `list-append`";
        return Err(HistoryError::new(problem.to_owned()));
    }
    let passes = |config: CheckConfig| {
        (model.check)(source, &config).is_ok_and(|result| result.verdict.is_pass())
    };
    let ends = || untyped.calls.iter().filter_map(|call| call.end.as_ref());
    let count = ends().filter(|end| is_ambiguous(end)).count();
    let mut lenient = None;
    // The interpretations differ only if the model counted some `fail` as a result.
    if count > 0 && result.counts.fail < ends().filter(|end| end.kind == Kind::Fail).count() {
        let mut other = (model.check)(lenient.insert(without_failures(source)), config)?;
        if !matches!(other.verdict, Verdict::Fail(_)) {
            other.notes.push(format!(
                "operations that ended in `fail` without an error ({count}) are assumed not to \
                 have run; if their comparisons failed instead, the history has a violation"
            ));
            return Ok(other);
        }
        // Failed comparisons are common, and values repeat, so one of them would excuse most stale
        // reads. They are suspects only for a result that is impossible by itself.
        if other.evidence_lines.len() > 1 {
            other.suspects = result.suspects;
        }
        // Evidence without the ambiguous operations is valid under both interpretations.
        result = other;
        result.notes.push(format!(
            "some operations ended in `fail` without an error ({count}): the violation stands \
             whether they did not run or their comparisons failed"
        ));
    }
    // The hints below would hide this cause.
    if failed::cite_cause(lenient.as_ref().unwrap_or(source), config, &mut result) {
        return Ok(result);
    }
    if config.initial.is_none()
        && config.model.initial == Initial::Value
        && let Some((text, initial)) = first_read(untyped)
        && passes(CheckConfig { initial: Some(initial), ..config.clone() })
    {
        let note =
            format!("the history passes with `--initial {text}`, which the first read returned");
        result.notes.push(note);
    }
    // Jepsen and Maelstrom check these workloads at a level below linearizability.
    if ["counter", "set", "queue"].contains(&model.name)
        && let Some(weakest) = model.levels().pop().filter(|weakest| *weakest != level)
        && passes(CheckConfig { level: weakest, ..config.clone() })
    {
        result.notes.push(format!("the history passes with `--level {}`", weakest.name()));
    }
    if let Some(number) = number_read_as_text(untyped) {
        let note = format!("{number} was written as a number, but read as the string \"{number}\"");
        result.notes.push(note);
    }
    Ok(result)
}

/// Whether this is a `fail` without an error. It can mean that a comparison failed, or that the
/// operation did not run.
fn is_ambiguous(end: &Completion) -> bool {
    end.kind == Kind::Fail && end.error.is_none()
}

/// Whether no record is `ok`. A model may still have counted some `fail` records as answers.
pub(super) fn has_no_answer(source: &Source) -> bool {
    let Content::Calls(untyped) = &source.content else { return false };
    untyped.calls.iter().flat_map(|call| &call.end).all(|end| end.kind != Kind::Ok)
}

/// The history in which the ambiguous operations did not take place.
fn without_failures(source: &Source) -> Source {
    let mut source = source.clone();
    if let Content::Calls(untyped) = &mut source.content {
        let ends = untyped.calls.iter_mut().filter_map(|call| call.end.as_mut());
        for end in ends.filter(|end| is_ambiguous(end)) {
            end.error = Some(Box::new(NOT_CARRIED_OUT.into()));
        }
    }
    source
}

/// The results of all successful reads, with their keys stripped.
fn reads(untyped: &Untyped) -> impl Iterator<Item = &Json> {
    let is_read = |call: &&UntypedCall| call.f == "read" || call.f == "get";
    let answers = untyped.calls.iter().filter(is_read).filter_map(|call| {
        let end = call.end.as_ref().filter(|end| end.kind == Kind::Ok)?;
        Some((call, &end.value))
    });
    answers.map(|(call, answer)| match (&call.argument, answer) {
        (Json::Array(asked), Json::Array(pair))
            if pair.len() == 2 && asked.first() == pair.first() =>
        {
            &pair[1]
        }
        _ => answer,
    })
}

fn first_read(untyped: &Untyped) -> Option<(String, Value)> {
    let first = reads(untyped).next().filter(|first| !first.is_null())?;
    Some((first.to_string(), serde_json::from_value(first.clone()).ok()?))
}

/// Finds a value that was written as a number but read as a string.
fn number_read_as_text(untyped: &Untyped) -> Option<i64> {
    let arguments = untyped.calls.iter().flat_map(|call| match &call.argument {
        Json::Array(values) => values,
        value => std::slice::from_ref(value),
    });
    let written: BTreeSet<i64> = arguments.filter_map(Json::as_i64).collect();
    reads(untyped)
        .filter_map(|read| read.as_str()?.parse().ok())
        .find(|parsed| written.contains(parsed))
}

/// Rechecks a history without invocations for sequential consistency. All its times are equal, so
/// the linearizability check ignored the order within each process.
pub(super) fn check_process_order(
    source: &Source,
    config: &CheckConfig,
    result: CheckResult,
) -> Result<CheckResult, HistoryError> {
    let has_only_ends = matches!(&source.content, Content::Calls(calls) if calls.has_only_ends);
    if !has_only_ends || config.level.name() != "linearizable" {
        return Ok(result);
    }
    let Some(level) = config.model.level("sequential") else {
        let reason = "this model needs invocations to order the operations of a process";
        return Ok(CheckResult { verdict: Verdict::unknown(reason.to_owned()), ..result });
    };
    super::check_history(source, &CheckConfig { level, ..config.clone() })
}

/// Changes a pass to unknown if a version decreased. This is not a failure, because some stores
/// reset versions.
pub(super) fn check_versions(
    source: &Source,
    config: &CheckConfig,
    result: CheckResult,
) -> CheckResult {
    let Content::Calls(calls) = &source.content else { return result };
    let conflict = calls.version_conflict.filter(|_| config.level.name() == "linearizable");
    let Some((high, low)) = conflict else { return result };
    let reason = format!(
        "the values are linearizable, but line {low} has a lower version than line {high}; \
         that result is stale unless the store resets versions"
    );
    CheckResult { verdict: Verdict::unknown(reason), ..result }
}
