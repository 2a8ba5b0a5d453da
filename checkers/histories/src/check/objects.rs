//! Reads and checks histories of shared objects.

use seedbed_checkers::history::{HistoryError, Kind};
use seedbed_checkers::linearizable::{Report, SplitHistory, check_split};
use seedbed_checkers::models::{
    Counter, Keyed, KeyedOp, Kv, Lock, LockOp, Model, Queue, Register, Set, Stack, VersionedKv,
};
use seedbed_checkers::value::Value;
use seedbed_checkers::verdict::Verdict;
use seedbed_checkers::weak::{self, Registers};
use serde::de::DeserializeOwned;
use serde_json::Value as Json;

use super::levels::Level;
use super::{CheckConfig, CheckResult, FileFacts, scanned};
use crate::formats::typed::{Operations, Translate, Typed, is_keyed, typed};
use crate::formats::untyped::Untyped;
use crate::formats::{Content, Source};

pub(super) fn register(source: &Source, config: &CheckConfig) -> Result<CheckResult, HistoryError> {
    let model = Register::new(config.initial.clone().unwrap_or_default());
    registers(&one_or_many(source)?, config, &Keyed::new(model))
}

pub(super) fn kv(source: &Source, config: &CheckConfig) -> Result<CheckResult, HistoryError> {
    let missing = config.initial.clone().unwrap_or_else(|| missing_value(source));
    registers(&typed(source)?, config, &Kv::<Value, Value>::new(missing))
}

pub(super) fn versioned_kv(
    source: &Source,
    config: &CheckConfig,
) -> Result<CheckResult, HistoryError> {
    // In these histories, writes are not conditional on a version.
    if matches!(&source.content, Content::Calls(untyped) if untyped.had_versions) {
        return register(source, config);
    }
    Ok(object(&typed(source)?, config, &VersionedKv::<Value, Value>::new()))
}

pub(super) fn counter(source: &Source, config: &CheckConfig) -> Result<CheckResult, HistoryError> {
    if matches!(config.level, Level::Rules | Level::EventualConvergence) {
        return scanned::of_counter(source, config);
    }
    let initial = config.initial.as_ref().and_then(Value::as_int).unwrap_or(0);
    Ok(object(&one_or_many(source)?, config, &Keyed::new(Counter::new(initial))))
}

pub(super) fn set(source: &Source, config: &CheckConfig) -> Result<CheckResult, HistoryError> {
    if config.level == Level::Rules {
        return scanned::of_set(source);
    }
    // The checker splits a single set by element. Wrapping the set in `Keyed` would prevent the
    // split.
    if !is_keyed(source) {
        return Ok(object(&typed(source)?, config, &Set::<Value>::new()));
    }
    Ok(object(&one_or_many(source)?, config, &Keyed::new(Set::<Value>::new())))
}

pub(super) fn queue(source: &Source, config: &CheckConfig) -> Result<CheckResult, HistoryError> {
    if matches!(config.level, Level::Rules | Level::Unordered) {
        return scanned::of_queue(source, config.level);
    }
    Ok(object(&one_or_many(source)?, config, &Keyed::new(Queue::<Value>::new())))
}

pub(super) fn stack(source: &Source, config: &CheckConfig) -> Result<CheckResult, HistoryError> {
    Ok(object(&one_or_many(source)?, config, &Keyed::new(Stack::<Value>::new())))
}

pub(super) fn lock(source: &Source, config: &CheckConfig) -> Result<CheckResult, HistoryError> {
    if matches!(config.level, Level::Rules | Level::Leases) {
        return scanned::of_lock(source, config.level);
    }
    let typed = one_or_many::<LockOp>(source)?;
    let mut result = object(&typed, config, &Keyed::new(Lock));
    if let Verdict::Fail(explanation) = &mut result.verdict
        && let [holder, other] = explanation.operations.as_slice()
    {
        let [holder, other] = [holder, other].map(|cited| typed.history.operation(cited.id));
        if [holder, other].iter().all(|call| matches!(call.op.op, LockOp::Acquire(_))) {
            let (holder, other) = (holder.process, other.process);
            explanation.summary = format!("{other} acquired the lock while {holder} held it");
        }
    }
    Ok(result)
}

/// Reads any history as a keyed history, so that the search is compiled only once per model. A
/// history of a single object gets one key.
fn one_or_many<O>(source: &Source) -> Result<Typed<KeyedOp<Value, O>, O::Ret>, HistoryError>
where
    O: Translate + DeserializeOwned,
    O::Ret: DeserializeOwned,
{
    Operations::of(source, is_keyed(source))?.keyed()
}

pub(super) fn object<M: Model>(
    typed: &Typed<M::Op, M::Ret>,
    config: &CheckConfig,
    model: &M,
) -> CheckResult {
    let parts = SplitHistory::of(model, &typed.history);
    check_parts(&parts, FileFacts::of(typed), config)
}

/// Not generic, so that it is compiled only once.
fn check_parts(parts: &SplitHistory<'_>, file: FileFacts<'_>, config: &CheckConfig) -> CheckResult {
    let history = parts.history;
    if matches!(config.level, Level::Weak(_)) {
        let verdict = weak::check_parts(parts, config.budget);
        return CheckResult::of(history, file, verdict, None);
    }
    let Report { verdict, spent, violation } = check_split(parts, config.budget);
    let timeline = violation.map(|violation| violation.timeline_of(history, file.is_timed));
    CheckResult { timeline, ..CheckResult::of(history, file, verdict, Some(spent)) }
}

/// Checks registers, for which there are more levels than for other objects.
fn registers<M: Registers>(
    typed: &Typed<M::Op, M::Ret>,
    config: &CheckConfig,
    model: &M,
) -> Result<CheckResult, HistoryError> {
    let verdict = match config.level {
        Level::Weak(level) => weak::consistent(level, model, &typed.history, config.budget),
        Level::EventualConvergence => {
            weak::eventually_converges(model, &typed.history, config.quiet_ns)
        }
        Level::Linearizable
        | Level::Isolation(_)
        | Level::Rules
        | Level::Unordered
        | Level::Leases
        | Level::Debts => return Ok(object(typed, config, model)),
    };
    Ok(CheckResult::about(typed, verdict, None))
}

/// Infers the value of a missing key. The default is nil. If reads return the empty string but
/// never nil, the value is the empty string.
fn missing_value(source: &Source) -> Value {
    let Content::Calls(Untyped { calls, .. }) = &source.content else { return Value::Nil };
    let mut answers = calls
        .iter()
        .filter(|call| call.f == "get" || call.f == "read")
        .filter_map(|call| Some((call, call.end.as_ref().filter(|end| end.kind == Kind::Ok)?)))
        .map(|(call, end)| match &end.value {
            Json::Array(pair) if call.key.is_none() && pair.len() == 2 => &pair[1],
            other => other,
        });
    let is_nil = answers.clone().any(Json::is_null);
    if !is_nil && answers.any(|answer| *answer == "") {
        Value::Text(String::new())
    } else {
        Value::Nil
    }
}
