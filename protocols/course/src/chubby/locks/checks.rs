//! The history checks of the `locks` service.

use seedbed_checkers::{Budget, KvOp, KvRet, Value, Verdict, stores};
use seedbed_common::{CheckKind, ClientCall, Content, HistoryRecord, calls, translate_history};
use seedbed_sim::{InvariantError, InvariantResult, OpId, VecSet, violation};

use super::{Locks, LocksOp, LocksRet, Token};

pub(super) fn all() -> Vec<CheckKind<Locks>> {
    vec![
        CheckKind::from_calls("mutual-exclusion", "conflicting holds never overlap", exclusion)
            .needing_write(|op| matches!(op, LocksOp::Acquire(_) | LocksOp::AcquireShared(_))),
        CheckKind::from_calls("fencing", "the guarded store's tokens never decrease", fencing)
            .needing_write(|op| matches!(op, LocksOp::Store(..))),
        CheckKind::new(
            "linearizable",
            "each file behaves like a single copy; skips ephemeral files and refused deletes",
            linearizable,
        )
        .needing_write(|op| matches!(op, LocksOp::Write(..) | LocksOp::Swap(..))),
    ]
}

/// A successful acquisition of a lock.
struct Acquisition<'a> {
    call: &'a ClientCall<Locks>,
    lock: &'a str,
    token: Token,
    is_shared: bool,
}

impl Acquisition<'_> {
    fn of(call: &ClientCall<Locks>) -> Option<Acquisition<'_>> {
        let (LocksOp::Acquire(lock) | LocksOp::AcquireShared(lock)) = &call.op else { return None };
        let LocksRet::Token(token) = call.ret()? else { return None };
        let is_shared = matches!(call.op, LocksOp::AcquireShared(_));
        Some(Acquisition { call, lock, token: *token, is_shared })
    }

    /// A holder that asks again gets the same token, which is not a conflict.
    fn conflicts_with(&self, other: &Acquisition<'_>) -> bool {
        let are_both_shared = self.is_shared && other.is_shared;
        self.lock == other.lock && self.token != other.token && !are_both_shared
    }
}

/// A session may lose a lock at any time, so only a successful release proves a hold. No
/// conflicting acquisition may fall within that hold, whether it is released itself or not.
fn exclusion(calls: &[ClientCall<Locks>]) -> InvariantResult {
    let acquisitions: Vec<_> = calls.iter().filter_map(Acquisition::of).collect();
    for release in calls.iter().filter(|call| call.ret() == Some(&LocksRet::Done)) {
        let LocksOp::Release(lock, token) = &release.op else { continue };
        let held = acquisitions.iter().find(|held| held.token == *token && held.lock == lock);
        let Some(held) = held else { continue };
        for other in &acquisitions {
            let is_within_hold = held.call.precedes(other.call) && other.call.precedes(release);
            if is_within_hold && held.conflicts_with(other) {
                let holder = held.call.id;
                let intruder = other.call.id;
                let text = format!("{intruder} acquired `{lock}` while {holder} held it");
                let error = InvariantError::new(text).item(holder).item(intruder).item(release.id);
                return violation(error);
            }
        }
    }
    Ok(())
}

/// A write that the guarded store has accepted.
struct AcceptedWrite<'a> {
    id: OpId,
    lock: &'a str,
    token: Token,
    /// The position among all writes to the store.
    position: u64,
}

impl AcceptedWrite<'_> {
    fn of(call: &ClientCall<Locks>) -> Option<AcceptedWrite<'_>> {
        let LocksOp::Store(lock, token) = &call.op else { return None };
        let LocksRet::Stored(position) = call.ret()? else { return None };
        Some(AcceptedWrite { id: call.id, lock, token: *token, position: *position })
    }
}

/// No write may follow one with a higher token for the same lock.
fn fencing(calls: &[ClientCall<Locks>]) -> InvariantResult {
    let writes: Vec<_> = calls.iter().filter_map(AcceptedWrite::of).collect();
    for write in &writes {
        let overwritten = writes.iter().find(|other| {
            other.lock == write.lock && other.position < write.position && other.token > write.token
        });
        if let Some(overwritten) = overwritten {
            let text = format!(
                "a write with token {} has overwritten one with token {}",
                write.token, overwritten.token
            );
            return violation(InvariantError::new(text).item(overwritten.id).item(write.id));
        }
    }
    Ok(())
}

/// Checks the files as the keys of a key/value store. Skips each file that was ever ephemeral, or
/// whose lock has refused a `delete`, because those depend on sessions.
fn linearizable(records: &[HistoryRecord<Locks>]) -> Verdict {
    let calls = calls::<Locks>(records);
    let skipped: VecSet<&String> =
        calls.iter().filter(|call| depends_on_sessions(call)).filter_map(file_of).collect();
    if !skipped.is_empty() && calls.iter().filter_map(file_of).all(|file| skipped.contains(file)) {
        return Verdict::unknown(
            "linearizable: cannot judge ephemeral files, or a refused `delete`".to_owned(),
        );
    }
    let is_skipped = |op: &LocksOp| op.file().is_some_and(|file| skipped.contains(file));
    let ask = |_, op: &LocksOp| if is_skipped(op) { None } else { as_kv_op(op) };
    let history = translate_history(records, ask, as_kv_ret);
    stores::linearizable_kv(&history, Budget::default())
}

fn file_of(call: &ClientCall<Locks>) -> Option<&String> {
    call.op.file()
}

/// The model of a key/value store has no sessions and no locks.
fn depends_on_sessions(call: &ClientCall<Locks>) -> bool {
    match call.op {
        LocksOp::Delete(_) => call.ret() == Some(&LocksRet::Refused),
        LocksOp::WriteEphemeral(..) => true,
        _ => false,
    }
}

fn as_kv_op(op: &LocksOp) -> Option<KvOp<Value, Value>> {
    let key = |name: &String| Value::Text(name.clone());
    match op {
        LocksOp::Read(name) => Some(KvOp::Get(key(name))),
        LocksOp::Write(name, content) => Some(KvOp::Put(key(name), as_value(content))),
        LocksOp::Swap(name, old, new) => {
            Some(KvOp::CompareAndSet(key(name), as_value(old), as_value(new)))
        }
        LocksOp::Delete(name) => Some(KvOp::Delete(key(name))),
        _ => None,
    }
}

fn as_kv_ret(ret: &LocksRet) -> KvRet<Value> {
    match ret {
        LocksRet::Content(content) => KvRet::Value(as_value(content)),
        LocksRet::Swapped(is_swapped) => KvRet::Swapped(*is_swapped),
        _ => KvRet::Done,
    }
}

/// An empty file reads like a missing one.
fn as_value(content: &Content) -> Value {
    match content.bytes() {
        Some(bytes) if !bytes.is_empty() => Value::Text(String::from_utf8_lossy(bytes).into()),
        _ => Value::Nil,
    }
}
