//! The workload `lock` and its check: a lock that clients build from compare-and-set, or from
//! versions.
//!
//! The lock is a key. Whoever replaces the empty text by a token of its own holds it, and gives it
//! back by replacing that. A client that was not answered, or was refused, looks whether the lock
//! has one of its tokens after all. No token is used twice: a release that takes effect late would
//! otherwise end a later hold.

use seedbed_checkers::Verdict;
use seedbed_checkers::models::{LockOp, LockRet};
use seedbed_checkers::scans::{CrashedHolders, mutual_exclusion};
use seedbed_sim::{ClientView, Next, OpId, Outcome, Rng, Target, Workload};
use serde::{Deserialize, Serialize};

use super::{Kv, KvOp, KvRet, Text};
use crate::history::translated;
use crate::mix::{client_config, eight_attempts};
use crate::options::options;
use crate::service::{
    CheckKind, HistoryRecord, OptionsError, WorkloadKind, WorkloadPlan, parse_options,
};
use crate::units::Nanos;

/// The key that is the lock.
const LOCK: &str = "lock";

pub(super) fn workload() -> WorkloadKind<Kv> {
    WorkloadKind {
        name: "lock",
        about: "clients that take a lock, hold it for a while, and give it back",
        options: LockOptions::schema,
        build: |options| parse_options::<LockOptions>(options)?.plan(),
    }
}

pub(super) fn check() -> CheckKind<Kv> {
    CheckKind {
        name: "mutual-exclusion",
        about: "no two clients hold the lock at the same time",
        judge: one_holder,
    }
}

options! {
    /// The options of the workload `lock`.
    pub struct LockOptions {
        /// How many clients.
        #[range("1..1000000", usual = "1..1000")]
        pub clients: u32 = 4,
        /// What a client takes it with.
        pub by: Means = Means::default(),
        /// How long a client keeps the lock, and waits before it tries again.
        #[range("0s..1000h", usual = "0s..10s")]
        pub hold: Nanos = Nanos::from_millis(10),
        /// How long a client waits for an answer before it gives an operation up.
        #[range("1ns..1000h", usual = "50ms..5s")]
        pub timeout: Nanos = Nanos::from_secs(2),
    }
}

/// What the lock is built from.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Means {
    /// The empty text is replaced by a token if it is there.
    #[default]
    CompareAndSet,
    /// The lock is read, and then put with the version that was found.
    Versions,
}

impl LockOptions {
    fn plan(&self) -> Result<WorkloadPlan<Kv>, OptionsError> {
        let config = eight_attempts(client_config(self.clients, None, self.timeout));
        let (by, hold) = (self.by, self.hold);
        let program = move |number: u32| -> Box<dyn Workload<Kv>> {
            let mark = format!("c{}-", number + 1);
            Box::new(Locker { mark, by, hold, taken: 0, version: 0, next: Turn::Take })
        };
        Ok(WorkloadPlan::new(self.clients, config, program))
    }
}

/// What a client does next.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Turn {
    /// Try to take the lock.
    Take,
    /// See what came of that.
    Taken,
    /// See who has it.
    Looked,
    /// Give this token back.
    Release(Text),
    /// Rest, and begin again.
    Rest,
}

struct Locker {
    /// What its tokens begin with.
    mark: String,
    by: Means,
    hold: Nanos,
    taken: u64,
    /// The version of the lock that it has seen last.
    version: u64,
    next: Turn,
}

impl Locker {
    fn ask(&mut self, op: KvOp, then: Turn) -> Next<KvOp> {
        self.next = then;
        Next::Invoke(op, Target::Leader)
    }

    fn wait(&mut self, then: Turn) -> Next<KvOp> {
        self.next = then;
        Next::Wait(self.hold.duration())
    }

    fn look(&mut self) -> Next<KvOp> {
        let op = match self.by {
            Means::CompareAndSet => KvOp::Get(LOCK.into()),
            Means::Versions => KvOp::GetVersioned(LOCK.into()),
        };
        self.ask(op, Turn::Looked)
    }

    /// Who has the lock, by what a look has found; the empty text if nobody does.
    fn seen(&mut self, found: &KvRet) -> Text {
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
            Means::CompareAndSet => KvOp::CompareAndSet(LOCK.into(), old, new),
            Means::Versions => KvOp::PutVersioned(LOCK.into(), new, self.version),
        }
    }

    fn take(&mut self) -> Next<KvOp> {
        self.taken += 1;
        let token = format!("{}{}", self.mark, self.taken).into();
        self.ask(self.replace("".into(), token), Turn::Taken)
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
            // A version must be known before it can be named.
            (Turn::Take, _) if self.by == Means::Versions => self.look(),
            (Turn::Take, _) => self.take(),
            (Turn::Taken, Some((op, Outcome::Ok(KvRet::Done)))) => {
                let (KvOp::CompareAndSet(_, _, token) | KvOp::PutVersioned(_, token, _)) = op
                else {
                    unreachable!("the lock is taken by these");
                };
                self.version += 1;
                self.wait(Turn::Release(token.clone()))
            }
            (Turn::Taken, _) => self.look(),
            (Turn::Looked, Some((_, Outcome::Ok(found)))) => match self.seen(found) {
                holder if holder.starts_with(&self.mark) => self.wait(Turn::Release(holder)),
                holder if holder.is_empty() && self.by == Means::Versions => self.take(),
                _ => self.wait(Turn::Take),
            },
            (Turn::Looked, _) => self.wait(Turn::Take),
            (Turn::Release(token), _) => self.ask(self.replace(token, "".into()), Turn::Rest),
            (Turn::Rest, _) => self.wait(Turn::Take),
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
            KvOp::PutVersioned(key, token, _) if &**key == LOCK => match token.is_empty() {
                true => Some(LockOp::Release(owner)),
                false => Some(LockOp::Acquire(owner)),
            },
            _ => None,
        }
    };
    let answer = |ret: &KvRet| match ret {
        KvRet::Refused | KvRet::NoKey => LockRet::Refused,
        _ => LockRet::Done,
    };
    let history = translated(records, ask, answer);
    if history.operations().is_empty() {
        return Verdict::Unknown("mutual-exclusion: nobody has asked for the lock".to_owned());
    }
    mutual_exclusion(&history, CrashedHolders::KeepIt).verdict
}
