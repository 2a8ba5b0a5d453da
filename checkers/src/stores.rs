//! Non-generic checks of key/value histories, so that callers do not compile the checkers again.

use crate::budget::Budget;
use crate::history::History;
use crate::linearizable::linearizable;
use crate::models::{Kv, KvOp, KvRet, VersionedKv, VersionedKvOp, VersionedKvRet};
use crate::value::Value;
use crate::verdict::Verdict;
use crate::weak::{ConsistencyLevel, consistent, eventually_converges};

/// A history of a [`Kv`] whose missing keys read as nil.
pub type KvHistory = History<KvOp<Value, Value>, KvRet<Value>>;

/// A history of a [`VersionedKv`].
pub type VersionedKvHistory = History<VersionedKvOp<Value, Value>, VersionedKvRet<Value>>;

/// The session guarantees of Terry et al. (1994).
const SESSION_GUARANTEES: [ConsistencyLevel; 4] = [
    ConsistencyLevel::ReadYourWrites,
    ConsistencyLevel::MonotonicReads,
    ConsistencyLevel::MonotonicWrites,
    ConsistencyLevel::WritesFollowReads,
];

/// Checks that a key/value history is linearizable.
pub fn linearizable_kv(history: &KvHistory, budget: Budget) -> Verdict {
    linearizable(&Kv::new(Value::Nil), history, budget)
}

/// Checks that a versioned key/value history is linearizable.
pub fn linearizable_versioned_kv(history: &VersionedKvHistory, budget: Budget) -> Verdict {
    linearizable(&VersionedKv::new(), history, budget)
}

/// Checks that a key/value history is consistent at `level`.
pub fn consistent_kv(level: ConsistencyLevel, history: &KvHistory, budget: Budget) -> Verdict {
    consistent(level, &Kv::new(Value::Nil), history, budget)
}

/// Checks that the reads from `quiet_ns` on agree.
pub fn converged_kv(history: &KvHistory, quiet_ns: u64) -> Verdict {
    eventually_converges(&Kv::new(Value::Nil), history, quiet_ns)
}

/// Checks the four session guarantees. The verdict is unknown if the history has appends or
/// compare-and-sets.
pub fn session_guarantees(history: &KvHistory, budget: Budget) -> Verdict {
    SESSION_GUARANTEES.iter().map(|level| consistent_kv(*level, history, budget)).collect()
}
