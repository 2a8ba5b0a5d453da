//! Special cases that need no search.
//!
//! Linearizability is NP-complete, even for one register (Gibbons & Korach 1997). The hard part is
//! matching each read to a write. If every value is written once, that mapping is known, and
//! comparing intervals is enough:
//!
//! - **Registers and appending stores** ([`unique_register`], [`unique_appends`]). A *cluster* is a
//!   write with all calls that depend on it. These calls are contiguous in any linearization. Let f
//!   be the earliest completion in a cluster and s the latest invocation. If f < s, the cluster
//!   spans \[f, s\] (a *forward zone*). Otherwise it fits at any instant of \[s, f\] (a *backward
//!   zone*). A history is linearizable if each cluster is, no two forward zones overlap, and no
//!   forward zone contains a backward zone (Gibbons & Korach 1997, section 4; Golab, Li & Shah
//!   2011).
//! - **Sets** ([`growing_set`], [`element_once`]). The reads of a grow-only set are ordered by
//!   inclusion and form one cluster. If an element is added once and removed once, the calls that
//!   see it also form a cluster.
//! - **Queues** ([`unique_queue`]): four forbidden patterns (Bouajjani, Emmi, Enea & Hamza, ICALP
//!   2015), each found by sorting.
//! - **Locks** ([`owned_lock`]): an owner holds the lock at least from the end of its acquire to
//!   the invocation of its release; such intervals must not overlap.
//!
//! All take O(n log n) time. A pending operation counts only if its effect was observed, and its
//! interval then has no end. Each function returns `None` if its preconditions do not hold, and the
//! search then decides.

use crate::models::Call;

mod appends;
mod lock;
mod queue;
mod register;
mod sets;
mod zones;

pub use appends::unique_appends;
pub use lock::owned_lock;
pub use queue::unique_queue;
pub use register::unique_register;
pub use sets::{element_once, growing_set};

/// The result of a polynomial algorithm.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Decision {
    /// The calls are linearizable.
    Linearizable,
    /// The calls are not linearizable.
    Violated(Contradiction),
}

/// Calls that contradict each other.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Contradiction {
    /// The indices of the calls in the input.
    pub calls: Vec<usize>,
    /// The contradiction, in one sentence.
    pub why: String,
}

impl Decision {
    pub(crate) fn violated(calls: impl Into<Vec<usize>>, why: String) -> Decision {
        Decision::Violated(Contradiction { calls: calls.into(), why })
    }
}

/// The effect of a call on a single value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access<'a, V> {
    /// The call read this value.
    Read(&'a V),
    /// The call wrote this value.
    Write(&'a V),
    /// The call appended this value.
    Append(&'a V),
    /// The call neither changed nor observed the value.
    Nothing,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct CallInterval {
    invoked_ns: u64,
    /// `u64::MAX` for a pending call.
    until_ns: u64,
}

impl CallInterval {
    fn of<O, R>(call: &Call<'_, O, R>) -> CallInterval {
        CallInterval { invoked_ns: call.invoked_ns, until_ns: call.until_ns }
    }
}
