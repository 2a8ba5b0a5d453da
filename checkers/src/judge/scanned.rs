//! Checks model-specific rules in one pass, and reports their statistics.

use std::fmt;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value as Json;

use super::levels::Level;
use super::{Counts, Judgement, Question};
use crate::formats::typed::{IdOp, Operations, Translate, Typed, is_keyed, typed};
use crate::formats::untyped::UntypedCall;
use crate::formats::{Content, Source};
use crate::history::{History, HistoryError, Kind, Outcome};
use crate::log::{LogOp, LogRet, log_consistent};
use crate::models::{CounterOp, LockOp, QueueOp, SetOp};
use crate::scans::{
    BankOp, BankRet, BankRules, CrashedHolders, MessageOp, MessageRet, QueueOrder, Scan,
    StaleReads, bank, counter, final_reads, mutual_exclusion, queue, scan_messages, set_full,
    unique_ids,
};
use crate::value::Value;
use crate::verdict::Verdict;

type Answer = Result<Judgement, HistoryError>;

fn judgement<O, R, S>(typed: &Typed<O, R>, scan: Scan<S>) -> Judgement
where
    O: fmt::Display,
    R: fmt::Display,
    S: Serialize,
{
    let mut judgement = Judgement::about(typed, scan.verdict, None);
    if let Ok(Json::Object(report)) = serde_json::to_value(&scan.report) {
        judgement.measures = report;
    }
    judgement
}

/// Scans the history, separately for each key if it has keys.
fn scan<O, S: Serialize>(source: &Source, scan: impl Fn(&History<O, O::Ret>) -> Scan<S>) -> Answer
where
    O: Translate + DeserializeOwned + fmt::Display,
    O::Ret: DeserializeOwned + fmt::Display,
{
    scan_each(source, &|operations| {
        let typed = operations.typed()?;
        Ok(judgement(&typed, scan(&typed.history)))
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
        let is_worse = |worst: &Judgement| found.verdict.severity() > worst.verdict.severity();
        if worst.as_ref().is_none_or(is_worse) {
            worst = Some(found);
        }
    }
    // The measures describe the worst key, while the counts cover all keys.
    let worst = worst.expect("a keyed history is not empty");
    Ok(Judgement { counts, ..worst })
}

pub(super) fn of_counter(source: &Source, question: &Question) -> Answer {
    let initial = question.initial.as_ref().and_then(Value::as_int).unwrap_or(0);
    if question.level == Level::EventualConvergence {
        let Question { quiet_ns, budget, .. } = *question;
        return scan_each(source, &|operations| {
            let marked = operations.marked_final();
            let typed = operations.typed()?;
            Ok(judgement(&typed, final_reads(&typed.history, initial, marked, quiet_ns, budget)))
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

pub(super) fn of_log(source: &Source, _question: &Question) -> Answer {
    let typed: Typed<LogOp<Value>, LogRet<Value>> = typed(source)?;
    Ok(Judgement::about(&typed, log_consistent(&typed.history), None))
}

pub(super) fn of_messages(source: &Source, _question: &Question) -> Answer {
    let typed: Typed<MessageOp<Value, Value>, MessageRet<Value>> = typed(source)?;
    let unconfirmed: Option<Vec<_>> = match &source.content {
        Content::Calls(untyped) if untyped.has_consumers => {
            Some(untyped.calls.iter().filter_map(unconfirmed_offsets).flatten().collect())
        }
        Content::Calls(_) | Content::JsonLines(_) => None,
    };
    Ok(judgement(&typed, scan_messages(&typed.history, unconfirmed.as_deref())))
}

/// The keys and offsets that a poll returned, if it ended in `info`.
fn unconfirmed_offsets(call: &UntypedCall) -> Option<impl Iterator<Item = (Value, u64)>> {
    let messages = call.end.as_ref().filter(|end| end.kind == Kind::Info)?.value.as_array()?;
    let key: Value = serde_json::from_value(call.key.clone()?).ok()?;
    Some(messages.iter().filter_map(move |message| Some((key.clone(), message[0].as_u64()?))))
}

pub(super) fn of_ids(source: &Source, _question: &Question) -> Answer {
    scan::<IdOp, _>(source, unique_ids)
}

/// The first read gives the number of accounts. It also gives the total, unless `initial` is set.
pub(super) fn of_bank(source: &Source, question: &Question) -> Answer {
    let typed: Typed<BankOp<Value>, BankRet<Value>> = typed(source)?;
    let mut reads =
        typed.history.operations().iter().filter_map(|operation| match &operation.outcome {
            Outcome::Ok(BankRet::Balances(balances)) => Some(balances),
            Outcome::Ok(BankRet::Done | BankRet::Refused) | Outcome::Fail | Outcome::Info => None,
        });
    let first = reads.next();
    let total = question.initial.as_ref().and_then(Value::as_int).or_else(|| {
        Some(first?.values().fold(0, |sum: i64, balance| sum.saturating_add(*balance)))
    });
    let rules = BankRules {
        total: total.unwrap_or(0),
        accounts: first.map_or(0, |balances| balances.len().try_into().unwrap_or(u64::MAX)),
        may_be_negative: question.level == Level::Debts,
    };
    Ok(judgement(&typed, bank(&typed.history, rules)))
}
