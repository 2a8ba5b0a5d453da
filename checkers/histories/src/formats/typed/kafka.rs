//! The calls of Jepsen's `kafka` workload, which Maelstrom uses too.
//!
//! | invocation | completion |
//! |---|---|
//! | `[[:send "x" 5]]` | `[[:send "x" [0 5]]]`, with the offset |
//! | `[[:poll]]` | `[[:poll {"x" [[0 5] [1 7]]}]]` |
//! | `:assign` or `:subscribe` with a list of keys | the same |
//!
//! A `:txn` has several sends and polls. A call that ends in `info` or `fail` may still list the
//! results of its first steps.

use seedbed_checkers::history::Kind;
use seedbed_checkers::value::Value;
use seedbed_checkers_extra::MessageOp;
use seedbed_checkers_extra::kafka::{Batch, KafkaOp, KafkaRet, KafkaStep, PolledMessage};
use serde_json::Value as Json;

use super::{Translate, TranslateError, TypedCall, outcome, pair, unknown, value};
use crate::formats::contradiction;
use crate::formats::jepsen::bare;
use crate::formats::untyped::{Untyped, UntypedCall};

/// Whether a history has the micro-operations of this workload.
pub(crate) fn is_kafka(untyped: &Untyped) -> bool {
    untyped.calls.iter().any(|call| micro_ops(&call.argument).is_some())
}

impl Translate for KafkaOp {
    type Ret = KafkaRet;

    const NAMES: &'static [(&'static str, &'static str)] = MessageOp::<Value, Value>::NAMES;

    fn is_observation(ret: &KafkaRet) -> bool {
        ret.has_polled
    }

    fn is_write(&self) -> bool {
        let KafkaOp::Transaction { steps, .. } = self else { return false };
        steps.iter().any(|step| matches!(step, KafkaStep::Send { .. }))
    }

    fn translate(call: &UntypedCall) -> Result<TypedCall<Self, KafkaRet>, TranslateError> {
        let op = match (micro_ops(&call.argument), call.f.as_str()) {
            (Some(invoked), _) => KafkaOp::Transaction {
                steps: steps(call, invoked)?,
                rebalanced_keys: keys(&call.marks.rebalanced_keys)?,
            },
            (None, "assign") => KafkaOp::Assign {
                keys: keys(list(&call.argument, "a list of keys")?)?,
                seeks_to_beginning: call.marks.seeks_to_beginning,
            },
            (None, "subscribe") => KafkaOp::Subscribe,
            (None, "crash") => KafkaOp::Crash,
            (None, "debug-topic-partitions") => KafkaOp::Inspect,
            (None, "send" | "poll" | "txn") => {
                let found = &call.argument;
                return Err(format!("expected `[[:send key value] [:poll]]`, found {found}").into());
            }
            (None, _) => return unknown(call, Self::NAMES),
        };
        let has_polled = op.steps().iter().any(|step| matches!(step, KafkaStep::Poll(_)));
        Ok(TypedCall { op, outcome: outcome(call, |_| Ok(KafkaRet { has_polled }))? })
    }
}

/// Returns `value` as a list of sends and polls, if it is one.
fn micro_ops(value: &Json) -> Option<&[Json]> {
    let micro_ops = value.as_array().filter(|micro_ops| !micro_ops.is_empty())?;
    let is_known = |micro_op: &Json| matches!(name_of(micro_op), Some("send" | "poll"));
    micro_ops.iter().all(is_known).then_some(micro_ops)
}

fn name_of(micro_op: &Json) -> Option<&str> {
    micro_op[0].as_str().map(bare)
}

/// The steps of a call, with the results that its completion has.
fn steps(call: &UntypedCall, invoked: &[Json]) -> Result<Vec<KafkaStep>, TranslateError> {
    let completed = call.end.as_ref().and_then(|end| micro_ops(&end.value)).unwrap_or_default();
    let fitting = invoked.iter().zip(completed).take_while(|(asked, done)| completes(done, asked));
    let fitting = fitting.count();
    if let Some(end) = call.end.as_ref().filter(|end| end.kind == Kind::Ok)
        && (fitting != invoked.len() || fitting != completed.len())
    {
        let (asked, done) = (call.argument.to_string(), end.value.to_string());
        let error = contradiction(&asked, call.place.line, &done);
        return Err(TranslateError::Completion(error.problem().to_owned()));
    }
    let mut steps = Vec::new();
    for (index, asked) in invoked.iter().enumerate() {
        let done = if index < fitting { &completed[index] } else { asked };
        steps.push(if name_of(asked) == Some("send") {
            // The sent value may be a list itself, so an unchanged value has no offset.
            let offset = if done[2] == asked[2] { None } else { done[2][0].as_u64() };
            KafkaStep::Send { key: key(&asked[1])?, value: value(&asked[2])?, offset }
        } else {
            KafkaStep::Poll(batches(&done[1]).map_err(TranslateError::Completion)?)
        });
    }
    Ok(steps)
}

/// Whether `done` is the micro-operation `asked`, perhaps with a result.
fn completes(done: &Json, asked: &Json) -> bool {
    match (name_of(asked), name_of(done)) {
        (Some("send"), Some("send")) => {
            let has_same_value = done[2] == asked[2] || done[2][1] == asked[2];
            done[1] == asked[1] && has_same_value
        }
        (asked, done) => asked == done,
    }
}

fn batches(by_key: &Json) -> Result<Vec<Batch>, String> {
    let mut batches = Vec::new();
    for entry in list(by_key, "a map from keys to messages")? {
        let [polled_key, polled] = pair(entry, "a map from keys to messages")?;
        let mut messages = Vec::new();
        for message in list(polled, "a list of messages")? {
            let [offset, content] = pair(message, "`[offset value]`")?;
            let offset =
                offset.as_u64().ok_or_else(|| format!("expected an offset, found {offset}"))?;
            messages.push(PolledMessage { offset, value: value(content)? });
        }
        batches.push(Batch { key: key(polled_key)?, messages });
    }
    Ok(batches)
}

/// Nil counts as an empty list.
fn list<'a>(json: &'a Json, expected: &str) -> Result<&'a [Json], String> {
    match json {
        Json::Array(items) => Ok(items),
        Json::Null => Ok(&[]),
        _ => Err(format!("expected {expected}, found {json}")),
    }
}

/// JSON turns the keys of a map into strings, so `"9"` and `9` name the same key.
fn key(json: &Json) -> Result<Value, String> {
    match json.as_str().map(|text| (text, text.parse::<i64>())) {
        Some((text, Ok(number))) if number.to_string() == text => Ok(Value::Int(number)),
        _ => value(json),
    }
}

fn keys(list: &[Json]) -> Result<Vec<Value>, String> {
    list.iter().map(key).collect()
}
