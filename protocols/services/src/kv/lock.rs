//! The workload `lock` and its check. Clients build a lock from compare-and-set or versioned puts.
//!
//! The lock is a key. A client acquires it by replacing the empty string with a token, and releases
//! it by clearing that token. After a timeout or a rejection, the client reads the key to learn
//! whether it holds the lock after all. Tokens are unique, so a delayed release cannot undo a later
//! acquisition.

use seedbed_checkers::Verdict;
use seedbed_checkers::models::{LockOp, LockRet};
use seedbed_checkers::scans::{CrashedHolders, mutual_exclusion};
use seedbed_common::units::Nanos;
use seedbed_common::{
    CheckKind, HistoryRecord, OptionsError, WorkloadKind, WorkloadPlan, client_config,
    eight_attempts, options, translate_history,
};
use seedbed_sim::{ClientView, Next, OpId, Outcome, Rng, Target, Workload};
use serde::{Deserialize, Serialize};

use super::{Kv, KvOp, KvRet, Text, if_linearizable};

const LOCK: &str = "lock";

pub(super) fn workload() -> WorkloadKind<Kv> {
    WorkloadKind::new(
        "lock",
        "clients acquire a lock, hold it for a while and release it",
        |options: LockOptions| options.plan(),
    )
}

pub(super) fn check() -> CheckKind<Kv> {
    CheckKind::new("mutual-exclusion", "no two clients hold the lock at the same time", one_holder)
}

options! {
    /// The options of the workload `lock`.
    pub struct LockOptions {
        /// The number of clients.
        #[range("1..1000000", usual = "1..1000")]
        pub clients: u32 = 4,
        /// The primitive that implements the lock: `compare-and-set` or `versions`.
        pub by: LockPrimitive = LockPrimitive::default(),
        /// How long a client holds the lock, and also how long it waits between attempts.
        #[range("0s..1000h", usual = "0s..10s")]
        pub hold: Nanos = Nanos::from_millis(10),
        /// The client timeout for one operation.
        #[range("1ns..1000h", usual = "50ms..5s")]
        pub timeout: Nanos = Nanos::from_secs(2),
    }
}

/// The primitive that implements the lock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LockPrimitive {
    /// A compare-and-set from the empty string to a token.
    #[default]
    CompareAndSet,
    /// A versioned read followed by a put conditional on that version.
    Versions,
}

impl LockOptions {
    fn plan(&self) -> Result<WorkloadPlan<Kv>, OptionsError> {
        let config = eight_attempts(client_config(self.clients, None, self.timeout));
        let LockOptions { by, hold, .. } = *self;
        let program = move |number: u32| -> Box<dyn Workload<Kv>> {
            let prefix = format!("c{}-", number + 1);
            Box::new(Locker { prefix, by, hold, attempts: 0, version: 0, next: LockStep::Acquire })
        };
        let checks = if_linearizable(&["mutual-exclusion"]);
        Ok(WorkloadPlan { checks, ..WorkloadPlan::new(self.clients, config, program) })
    }
}

/// The next step of a client.
#[derive(Clone, Debug, PartialEq, Eq)]
enum LockStep {
    /// Try to acquire the lock.
    Acquire,
    /// Handle the result of the attempt.
    AfterAcquire,
    /// Handle the result of reading the lock.
    AfterRead,
    /// Release the lock held with this token.
    Release(Text),
    /// Wait, then start again.
    Rest,
}

struct Locker {
    /// The prefix of this client's tokens.
    prefix: String,
    by: LockPrimitive,
    hold: Nanos,
    /// The number of tokens that this client has made.
    attempts: u64,
    /// The last known version of the lock.
    version: u64,
    next: LockStep,
}

impl Locker {
    fn ask(&mut self, op: KvOp, then: LockStep) -> Next<KvOp> {
        self.next = then;
        Next::Invoke(op, Target::Leader)
    }

    fn wait(&mut self, then: LockStep) -> Next<KvOp> {
        self.next = then;
        Next::Wait(self.hold.duration())
    }

    fn read(&mut self) -> Next<KvOp> {
        let op = match self.by {
            LockPrimitive::CompareAndSet => KvOp::Get(LOCK.into()),
            LockPrimitive::Versions => KvOp::GetVersioned(LOCK.into()),
        };
        self.ask(op, LockStep::AfterRead)
    }

    /// Records the lock's version. Returns the holder's token, which is empty if the lock is free.
    fn record_read(&mut self, found: &KvRet) -> Text {
        match found {
            KvRet::Value(holder) => holder.clone(),
            KvRet::Versioned(holder, version) => {
                self.version = *version;
                holder.clone()
            }
            _ => {
                self.version = 0;
                "".into()
            }
        }
    }

    fn replace(&self, old: Text, new: Text) -> KvOp {
        match self.by {
            LockPrimitive::CompareAndSet => KvOp::CompareAndSet(LOCK.into(), old, new),
            LockPrimitive::Versions => KvOp::PutVersioned(LOCK.into(), new, self.version),
        }
    }

    fn acquire(&mut self) -> Next<KvOp> {
        self.attempts += 1;
        let token = format!("{}{}", self.prefix, self.attempts).into();
        self.ask(self.replace("".into(), token), LockStep::AfterAcquire)
    }
}

impl Workload<Kv> for Locker {
    fn next(
        &mut self,
        _client: &ClientView<'_>,
        last: Option<(&KvOp, &Outcome<KvRet>)>,
        _rng: &mut Rng,
    ) -> Next<KvOp> {
        match (self.next.clone(), last) {
            // A conditional put needs the current version.
            (LockStep::Acquire, _) if self.by == LockPrimitive::Versions => self.read(),
            (LockStep::Acquire, _) => self.acquire(),
            (LockStep::AfterAcquire, Some((op, Outcome::Ok(KvRet::Done)))) => {
                let (KvOp::CompareAndSet(_, _, token) | KvOp::PutVersioned(_, token, _)) = op
                else {
                    unreachable!("only conditional writes acquire the lock");
                };
                self.version += 1;
                self.wait(LockStep::Release(token.clone()))
            }
            // The attempt may have succeeded although the client got no reply.
            (LockStep::AfterAcquire, _) => self.read(),
            (LockStep::AfterRead, Some((_, Outcome::Ok(found)))) => match self.record_read(found) {
                holder if holder.starts_with(&self.prefix) => self.wait(LockStep::Release(holder)),
                holder if holder.is_empty() && self.by == LockPrimitive::Versions => self.acquire(),
                _ => self.wait(LockStep::Acquire),
            },
            (LockStep::AfterRead, _) => self.wait(LockStep::Acquire),
            (LockStep::Release(token), _) => {
                self.ask(self.replace(token, "".into()), LockStep::Rest)
            }
            (LockStep::Rest, _) => self.wait(LockStep::Acquire),
        }
    }
}

fn one_holder(records: &[HistoryRecord<Kv>]) -> Verdict {
    let ask = |id: OpId, op: &KvOp| {
        let owner = id.client.index() as u32 + 1;
        match op {
            KvOp::CompareAndSet(key, old, _) if &**key == LOCK && old.is_empty() => {
                Some(LockOp::Acquire(owner))
            }
            KvOp::CompareAndSet(key, ..) if &**key == LOCK => Some(LockOp::Release(owner)),
            KvOp::PutVersioned(key, token, _) if &**key == LOCK && token.is_empty() => {
                Some(LockOp::Release(owner))
            }
            KvOp::PutVersioned(key, ..) if &**key == LOCK => Some(LockOp::Acquire(owner)),
            _ => None,
        }
    };
    let answer = |ret: &KvRet| match ret {
        KvRet::Refused | KvRet::NoKey => LockRet::Refused,
        _ => LockRet::Done,
    };
    let history = translate_history(records, ask, answer);
    if history.operations().is_empty() {
        return Verdict::nothing_to_check(
            "mutual-exclusion: no client requested the lock".to_owned(),
        );
    }
    mutual_exclusion(&history, CrashedHolders::KeepIt).verdict
}
