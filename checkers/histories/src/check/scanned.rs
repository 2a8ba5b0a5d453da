//! Checks model-specific rules in one pass, and reports their statistics.

use std::fmt;

use seedbed_checkers::history::{History, HistoryError};
use seedbed_checkers::log::{LogOp, LogRet, log_consistent};
use seedbed_checkers::models::{CounterOp, LockOp, QueueOp, SetOp};
use seedbed_checkers::scans::{
    BankOp, BankRet, BankRules, CrashedHolders, Scan, StaleReads, bank, mutual_exclusion, set_full,
};
use seedbed_checkers::value::Value;
use seedbed_checkers::verdict::Verdict;
use seedbed_checkers_extra::{
    MessageOp, MessageRet, QueueOrder, counter, final_reads, kafka, message_log, queue, unique_ids,
};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value as Json;

use super::levels::Level;
use super::{CheckConfig, CheckResult, Counts};
use crate::formats::typed::{IdOp, Operations, Translate, Typed, is_kafka, is_keyed, typed};
use crate::formats::{Content, Format, Source};

type Answer = Result<CheckResult, HistoryError>;

fn result_of<O, R, S>(typed: &Typed<O, R>, scan: Scan<S>) -> CheckResult
where
    O: fmt::Display,
    R: fmt::Display,
    S: Serialize,
{
    let mut result = CheckResult::about(typed, scan.verdict, None);
    if let Ok(Json::Object(report)) = serde_json::to_value(&scan.report) {
        result.measures = report;
    }
    if !typed.is_timed {
        // These are the quantiles of durations.
        result.measures.retain(|_, measure| !measure.is_object());
    }
    result
}

/// Scans the history, separately for each key if it has keys.
fn scan<O, S: Serialize>(source: &Source, scan: impl Fn(&History<O, O::Ret>) -> Scan<S>) -> Answer
where
    O: Translate + DeserializeOwned + fmt::Display,
    O::Ret: DeserializeOwned + fmt::Display,
{
    scan_each(source, &|operations| {
        let typed = operations.typed()?;
        Ok(result_of(&typed, scan(&typed.history)))
    })
}

fn scan_each(source: &Source, scan: &dyn Fn(Operations<'_>) -> Answer) -> Answer {
    let has_keys = is_keyed(source);
    let all = Operations::of(source, has_keys)?;
    if !has_keys {
        return scan(all);
    }
    let (mut counts, mut worst) = (Counts::default(), None);
    for (key, part) in all.by_key()? {
        let mut found = scan(part)?;
        counts += found.counts;
        if let Verdict::Fail(explanation) = &mut found.verdict {
            explanation.summary = format!("key {key}: {}", explanation.summary);
        }
        let is_worse = |worst: &CheckResult| found.verdict.severity() > worst.verdict.severity();
        if worst.as_ref().is_none_or(is_worse) {
            worst = Some(found);
        }
    }
    // The measures describe the worst key, while the counts cover all keys.
    let worst = worst.expect("a keyed history is not empty");
    Ok(CheckResult { counts, ..worst })
}

pub(super) fn of_counter(source: &Source, config: &CheckConfig) -> Answer {
    let initial = config.initial.as_ref().and_then(Value::as_int).unwrap_or(0);
    if config.level == Level::EventualConvergence {
        let CheckConfig { quiet_ns, budget, .. } = *config;
        return scan_each(source, &|operations| {
            let marked = operations.marked_final();
            let typed = operations.typed()?;
            Ok(result_of(&typed, final_reads(&typed.history, initial, marked, quiet_ns, budget)))
        });
    }
    scan::<CounterOp, _>(source, |history| counter(history, initial))
}

pub(super) fn of_set(source: &Source) -> Answer {
    scan::<SetOp<Value>, _>(source, |history| set_full(history, StaleReads::Allowed))
}

pub(super) fn of_queue(source: &Source, level: Level) -> Answer {
    let is_ordered = level != Level::Unordered;
    let order = if is_ordered { QueueOrder::FirstInFirstOut } else { QueueOrder::Any };
    scan::<QueueOp<Value>, _>(source, |history| queue(history, order))
}

pub(super) fn of_lock(source: &Source, level: Level) -> Answer {
    let has_leases = level == Level::Leases;
    let crashed = if has_leases { CrashedHolders::MayLoseIt } else { CrashedHolders::KeepIt };
    scan::<LockOp, _>(source, |history| mutual_exclusion(history, crashed))
}

pub(super) fn of_log(source: &Source, _question: &CheckConfig) -> Answer {
    let typed: Typed<LogOp<Value>, LogRet<Value>> = typed(source)?;
    Ok(CheckResult::about(&typed, log_consistent(&typed.history), None))
}

pub(super) fn of_messages(source: &Source, _question: &CheckConfig) -> Answer {
    if let Content::Calls(untyped) = &source.content
        && is_kafka(untyped)
    {
        let typed = typed(source)?;
        // A line of Jepsen's log has no keys beyond the value and the error.
        let has_marks = source.format != Format::JepsenLog;
        return Ok(result_of(&typed, kafka::check(&typed.history, has_marks)));
    }
    let typed: Typed<MessageOp<Value, Value>, MessageRet<Value>> = typed(source)?;
    let mut scan = message_log(&typed.history);
    if scan.verdict.is_pass() && scan.report.unseen > 0 {
        scan.verdict = Verdict::unknown(
            "unseen: the polls end before an acknowledged message; end the test with polls of all \
             keys, until they return nothing"
                .to_owned(),
        );
    }
    Ok(result_of(&typed, scan))
}

pub(super) fn of_ids(source: &Source, _question: &CheckConfig) -> Answer {
    scan::<IdOp, _>(source, unique_ids)
}

/// The first read gives the total, unless `initial` is set.
pub(super) fn of_bank(source: &Source, config: &CheckConfig) -> Answer {
    let typed: Typed<BankOp<Value>, BankRet<Value>> = typed(source)?;
    let rules = BankRules {
        total: config.initial.as_ref().and_then(Value::as_int),
        may_be_negative: config.level == Level::Debts,
    };
    Ok(result_of(&typed, bank(&typed.history, rules)))
}
