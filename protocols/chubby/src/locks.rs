//! The `locks` service: advisory locks and small files, and a store that the locks guard.
//!
//! Each client has a *session* on the host that it contacts. Its locks and ephemeral files last as
//! long as that session. A client must therefore stay with one host, and does not retry.

use std::time::Duration;

use seedbed_checkers::{Budget, KvOp, KvRet, Value, Verdict, judge};
use seedbed_common::units::{Nanos, Probability};
use seedbed_common::{
    Call, CheckKind, Content, HistoryRecord, TestableService, WorkloadKind, WorkloadPlan, calls,
    client_config, options, service, translate_history,
};
use seedbed_sim::{
    ClientView, InvariantError, InvariantResult, Next, NodeId, Outcome, Rng, Target, Workload,
    violation,
};
use serde::{Deserialize, Serialize};

service!(
    /// The `locks` service.
    pub Locks = "locks": LocksOp => LocksRet, item = SessionEvent
);

/// A fencing token. Each acquisition of any lock gets a higher one.
pub type Token = u64;

/// A client operation. In scripts: `{"write": ["config", "v1"]}`. Files have flat names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LocksOp {
    /// Opens a session if necessary, and returns once it has a valid lease.
    KeepAlive,
    /// Tries to lock a file exclusively, and creates the file if it is missing.
    Acquire(String),
    /// Like `Acquire`, but other sessions may hold the lock in shared mode too.
    AcquireShared(String),
    /// Releases a lock. It is refused unless the session still holds it with this token.
    Release(String, Token),
    /// Returns the content of a file. A missing file is empty.
    Read(String),
    /// Replaces the content of a file.
    Write(String, Content),
    /// Replaces the content if it is the expected one: (file, expected, new).
    Swap(String, Content, Content),
    /// Like `Write`, but the file ends with the session.
    WriteEphemeral(String, Content),
    /// Deletes a file. It is refused while another session holds its lock.
    Delete(String),
    /// Lists the files whose names have this prefix.
    List(String),
    /// Subscribes the session to changes of the files with this prefix.
    Watch(String),
    /// Writes to the resource that this lock guards, in the guarded store.
    Store(String, Token),
}

/// The result of a completed operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LocksRet {
    /// The operation succeeded.
    Done,
    /// Nothing has changed.
    Refused,
    /// The session holds the lock.
    Token(Token),
    /// The content of a file.
    Content(Content),
    /// Whether a `Swap` has found the expected content.
    Swapped(bool),
    /// File names, in order.
    Listed(Vec<String>),
    /// The position of the write among all writes to the guarded store, from 1.
    Stored(u64),
}

/// An event that a session delivers to its application.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum SessionEvent {
    /// A watched file has changed.
    Changed(String),
    /// There is a new master, so changes may have been missed.
    FailedOver,
    /// The session has ended, and has lost its locks.
    Expired,
}

impl TestableService for Locks {
    const ABOUT: &'static str = "locks with fencing tokens, and small files";

    fn workloads() -> Vec<WorkloadKind<Self>> {
        let about = "clients lock a file and write to the guarded store, or use cached files";
        vec![WorkloadKind::new("locks", about, |options: LockLoad| {
            let config = client_config(options.clients, None, options.timeout);
            Ok(WorkloadPlan::new(options.clients, config, move |_| {
                Box::new(LockClient { options: options.clone(), planned: None, count: 0 })
            }))
        })]
    }

    fn final_operations(_: &[NodeId]) -> Vec<(LocksOp, Target)> {
        vec![(LocksOp::Read("file1".into()), Target::Leader)]
    }

    fn checks() -> Vec<CheckKind<Self>> {
        vec![
            CheckKind::from_calls("mutual-exclusion", "conflicting holds never overlap", exclusion),
            CheckKind::from_calls("fencing", "the guarded store's tokens never decrease", fencing),
            CheckKind::new("linearizable", "each file behaves like a single copy", linearizable),
        ]
    }
}

options! {
    /// The options of the workload `locks`.
    struct LockLoad {
        /// The number of clients. Client 1 uses the first host, and so on around the hosts.
        #[range("1..1000000", usual = "1..30000")]
        clients: u32 = 4,
        /// The number of locks (`lock1`, ...), and of files (`file1`, ...).
        #[range("1..1000000", usual = "1..1000")]
        names: u32 = 2,
        /// The share of turns in which a client tries a lock, stores once and releases the lock.
        #[range("0%..100%", usual = "0%..100%")]
        locking: Probability = Probability::from_ratio(1, 2),
        /// The share of the lock attempts that use shared mode.
        #[range("0%..100%", usual = "0%..100%")]
        shared: Probability = Probability::NEVER,
        /// The share of the other turns that write, swap or delete a file. The rest read one.
        #[range("0%..100%", usual = "0%..100%")]
        writes: Probability = Probability::from_ratio(1, 4),
        /// The mean pause before each operation.
        #[range("1ns..1000h", usual = "10ms..1h")]
        pause: Nanos = Nanos::from_millis(100),
        /// The first operation of a client starts within this time. Defaults to twice `pause`.
        #[range("1ns..1000h", usual = "10ms..1h")]
        ramp_up: Option<Nanos> = None,
        /// The client timeout for one operation.
        #[range("1ns..1000h", usual = "50ms..2min")]
        timeout: Nanos = Nanos::from_secs(5),
    }
}

struct LockClient {
    options: LockLoad,
    /// The operation that follows the current pause.
    planned: Option<LocksOp>,
    count: u64,
}

impl Workload<Locks> for LockClient {
    fn next(
        &mut self,
        client: &ClientView<'_>,
        last: Option<(&LocksOp, &Outcome<LocksRet>)>,
        rng: &mut Rng,
    ) -> Next<LocksOp> {
        if let Some(op) = self.planned.take() {
            let host = client.members[client.number as usize % client.members.len()];
            return Next::Invoke(op, Target::Host(host));
        }
        let LockLoad { names, locking, shared, writes, pause, ramp_up, .. } = self.options;
        let number = 1 + rng.below(names.into());
        let (lock, file) = (format!("lock{number}"), format!("file{number}"));
        let mut draw = |share| rng.chance(share);
        self.count += 1;
        let content = format!("c{}-{}", client.number + 1, self.count).into_bytes().into();
        self.planned = Some(match last {
            Some((LocksOp::Acquire(lock), Outcome::Ok(LocksRet::Token(token)))) => {
                LocksOp::Store(lock.clone(), *token)
            }
            Some(
                (LocksOp::AcquireShared(lock), Outcome::Ok(LocksRet::Token(token)))
                | (LocksOp::Store(lock, token), _),
            ) => LocksOp::Release(lock.clone(), *token),
            None => LocksOp::KeepAlive,
            _ if draw(locking) => match draw(shared) {
                true => LocksOp::AcquireShared(lock),
                false => LocksOp::Acquire(lock),
            },
            _ if !draw(writes) => LocksOp::Read(file),
            Some((LocksOp::Read(file), Outcome::Ok(LocksRet::Content(old)))) => {
                LocksOp::Swap(file.clone(), old.clone(), content)
            }
            _ if self.count.is_multiple_of(5) => LocksOp::Delete(file),
            _ => LocksOp::Write(file, content),
        });
        let longest = ramp_up.filter(|_| last.is_none()).map(Nanos::duration);
        Next::Wait(rng.duration(Duration::ZERO, longest.unwrap_or(2 * pause.duration())))
    }
}

/// A session may lose a lock at any time, so only a successful release proves a hold. No
/// conflicting acquisition may fall within it, whether that one is released or not.
fn exclusion(calls: &[Call<Locks>]) -> InvariantResult {
    let is_shared = |call: &Call<Locks>| matches!(call.op, LocksOp::AcquireShared(_));
    for release in calls.iter().filter(|call| call.ret() == Some(&LocksRet::Done)) {
        let LocksOp::Release(lock, token) = &release.op else { continue };
        let mut granted = calls.iter().filter(|call| match &call.op {
            LocksOp::Acquire(name) | LocksOp::AcquireShared(name) if name == lock => {
                matches!(call.ret(), Some(LocksRet::Token(_)))
            }
            _ => false,
        });
        let has_token = |call: &&Call<Locks>| call.ret() == Some(&LocksRet::Token(*token));
        let Some(held) = granted.clone().find(has_token) else { continue };
        let conflict = granted.find(|other| {
            let is_within = held.precedes(other) && other.precedes(release);
            is_within && !has_token(other) && !(is_shared(held) && is_shared(other))
        });
        if let Some(other) = conflict {
            let text = format!("{} acquired `{lock}` while {} held it", other.id, held.id);
            return violation(
                InvariantError::new(text).item(held.id).item(other.id).item(release.id),
            );
        }
    }
    Ok(())
}

fn fencing(calls: &[Call<Locks>]) -> InvariantResult {
    let stored = |call: &'_ Call<Locks>| match (&call.op, call.ret()?) {
        (LocksOp::Store(lock, token), LocksRet::Stored(place)) => {
            Some((call.id, lock.clone(), *token, *place))
        }
        _ => None,
    };
    let writes: Vec<_> = calls.iter().filter_map(stored).collect();
    for (id, lock, token, place) in &writes {
        let newer = writes.iter().find(|it| it.1 == *lock && it.2 > *token && it.3 < *place);
        if let Some((first, _, higher, _)) = newer {
            let text =
                format!("a write with token {token} has overwritten one with token {higher}");
            return violation(InvariantError::new(text).item(first).item(id));
        }
    }
    Ok(())
}

fn linearizable(records: &[HistoryRecord<Locks>]) -> Verdict {
    let value = |content: &Content| match content.bytes().filter(|it| !it.is_empty()) {
        Some(bytes) => Value::Text(String::from_utf8_lossy(bytes).into()),
        None => Value::Nil,
    };
    let key = |name: &String| Value::Text(name.clone());
    let ask = |_, op: &LocksOp| match op {
        LocksOp::Read(name) => Some(KvOp::Get(key(name))),
        LocksOp::Write(name, content) => Some(KvOp::Put(key(name), value(content))),
        LocksOp::Swap(name, old, new) => {
            Some(KvOp::CompareAndSet(key(name), value(old), value(new)))
        }
        LocksOp::Delete(name) => Some(KvOp::Delete(key(name))),
        _ => None,
    };
    let answer = |ret: &LocksRet| match ret {
        LocksRet::Content(content) => KvRet::Value(value(content)),
        LocksRet::Swapped(is_swapped) => KvRet::Swapped(*is_swapped),
        _ => KvRet::Done,
    };
    let is_unmodelled = |call: &Call<Locks>| match call.op {
        LocksOp::Delete(_) => call.ret() == Some(&LocksRet::Refused),
        _ => matches!(call.op, LocksOp::WriteEphemeral(..)),
    };
    if calls::<Locks>(records).iter().any(is_unmodelled) {
        return Verdict::unknown(
            "linearizable: cannot judge ephemeral files, or a refused `delete`".to_owned(),
        );
    }
    judge::linearizable_kv(&translate_history(records, ask, answer), Budget::default())
}
