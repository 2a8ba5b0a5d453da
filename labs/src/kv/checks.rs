//! The history checks of the key/value lab.
//!
//! `linearizable` implies the other checks. They come first because they name the kind of mistake.

use std::collections::{BTreeMap, BTreeSet};

use seedbed_checkers::{Budget, KvOp, KvRet, Value, Verdict, stores};
use seedbed_common::{CheckKind, ClientCall, HistoryRecord, translate_history};
use seedbed_sim::{HistoryEvent, InvariantError, InvariantResult, ensure, violation};

use super::service::KeyValues;
use super::{Operation, Reply};

/// Each value of the workload ends with this character, and is unique.
pub(super) const SEPARATOR: char = ';';

type KvCall = ClientCall<KeyValues>;

pub(super) fn all() -> Vec<CheckKind<KeyValues>> {
    vec![
        CheckKind::from_calls(
            "reply-fits-request",
            "The handout: a get returns a value, and a put or an append returns none. The reply \
             belongs to the client's own request.",
            replies_fit,
        ),
        CheckKind::from_calls(
            "at-most-once",
            "Section 8 of the Raft paper: a repeated request takes effect only once, also after a \
             change of the leader, a restart or a snapshot.",
            at_most_once,
        )
        .needing_write(is_write),
        CheckKind::from_calls(
            "writes-kept",
            "Sections 5.3 and 8 of the Raft paper: a server acknowledges a write only after it is \
             committed. The write is never lost, and a later read returns it, even at a new \
             leader.",
            |calls| gets_see_appends(calls, true),
        )
        .needing_write(is_write),
        CheckKind::from_calls(
            "fresh-reads",
            "Section 8 of the Raft paper: a read returns all writes that were acknowledged before \
             it began, even if the server has been deposed and does not know it.",
            |calls| gets_see_appends(calls, false),
        )
        .needing_write(is_write),
        CheckKind::new(
            seedbed_checkers::linearizable::NAME,
            "Section 8 of the Raft paper: each operation appears to execute once, at one instant \
             between its request and its reply.",
            linearizable,
        )
        .needing_write(is_write),
    ]
}

fn is_write(op: &Operation) -> bool {
    !matches!(op, Operation::Get { .. })
}

fn replies_fit(calls: &[KvCall]) -> InvariantResult {
    for call in calls {
        let Some(reply) = call.ret() else { continue };
        let fits = matches!(call.op, Operation::Get { .. }) == matches!(reply, Reply::Value(_));
        ensure(fits, || {
            let got = if *reply == Reply::Done { "no value" } else { "a value" };
            InvariantError::new(format!("`{}` returned {got}", call.op)).item(call.id)
        })?;
    }
    Ok(())
}

/// A get that has returned.
struct Read<'a> {
    call: &'a KvCall,
    key: &'a str,
    /// The values of the writes that it has seen.
    parts: Vec<&'a str>,
}

fn reads(calls: &[KvCall]) -> impl Iterator<Item = Read<'_>> {
    calls.iter().filter_map(|call| match (&call.op, call.ret()?) {
        (Operation::Get { key }, Reply::Value(value)) => {
            Some(Read { call, key, parts: value.split_inclusive(SEPARATOR).collect() })
        }
        _ => None,
    })
}

fn at_most_once(calls: &[KvCall]) -> InvariantResult {
    for Read { call, key, parts } in reads(calls) {
        let mut seen = BTreeSet::new();
        let Some(repeated) = parts.into_iter().find(|part| !seen.insert(*part)) else { continue };
        let append = Operation::Append { key: key.to_owned(), value: repeated.to_owned() };
        // A script may append one value several times.
        if let [write] = Vec::from_iter(calls.iter().filter(|other| other.op == append))[..] {
            let message = format!("`{append}` took effect twice: `get {key}` returned it twice");
            return violation(InvariantError::new(message).item(write.id).item(call.id));
        }
    }
    Ok(())
}

/// Checks either the final gets or all others. A key with a put is left to `linearizable`.
fn gets_see_appends(calls: &[KvCall], is_final: bool) -> InvariantResult {
    let mut overwritten = BTreeSet::new();
    for call in calls {
        if let Operation::Put { key, .. } = &call.op {
            overwritten.insert(key.as_str());
        }
    }
    for read in reads(calls) {
        if read.call.is_final != is_final || overwritten.contains(read.key) {
            continue;
        }
        let seen = BTreeSet::from_iter(read.parts);
        for write in calls.iter().filter(|write| write.ret().is_some() && write.precedes(read.call))
        {
            if let Operation::Append { key, value } = &write.op
                && key == read.key
                && value.ends_with(SEPARATOR)
                && !seen.contains(value.as_str())
            {
                let when = if is_final { "the final" } else { "a later" };
                let message =
                    format!("`{}` was acknowledged, but {when} `get {key}` lacks it", write.op);
                return violation(InvariantError::new(message).item(write.id).item(read.call.id));
            }
        }
    }
    Ok(())
}

fn linearizable(records: &[HistoryRecord<KeyValues>]) -> Verdict {
    let key_of = |key: &String| Value::Text(key.clone());
    let value_of = |text: &String| if text.is_empty() { Value::Nil } else { key_of(text) };
    let history = translate_history(
        &with_open_refusals(records),
        |_, op| match op {
            Operation::Get { key } => Some(KvOp::Get(key_of(key))),
            Operation::Put { key, value } => Some(KvOp::Put(key_of(key), value_of(value))),
            Operation::Append { value, .. } if value.is_empty() => None,
            Operation::Append { key, value } => Some(KvOp::Append(key_of(key), value_of(value))),
        },
        |reply| match reply {
            Reply::Value(value) => KvRet::Value(value_of(value)),
            Reply::Done => KvRet::Done,
        },
    );
    stores::linearizable_kv(&history, Budget::default())
}

/// Turns each `fail` into an `info`. A store may answer `not_leader` for a command that is in its
/// log, and is committed later.
fn with_open_refusals(records: &[HistoryRecord<KeyValues>]) -> Vec<HistoryRecord<KeyValues>> {
    let mut records = records.to_vec();
    let mut refusals = BTreeMap::new();
    for record in &mut records {
        // After an `info`, a client goes on as a new process.
        let earlier = refusals.entry(record.op.client).or_insert(0);
        record.generation += *earlier;
        if matches!(record.event, HistoryEvent::Fail) {
            record.event = HistoryEvent::Info;
            *earlier += 1;
        }
    }
    records
}
