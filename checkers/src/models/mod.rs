//! Sequential specifications of objects.
//!
//! A [`Model`] defines the initial state of an object, and the effect and valid results of each
//! operation. It needs three functions: `init`, `step` and `key`. The others are hints that speed
//! up the search. A wrong hint causes wrong verdicts, so `tests/all/linearizable/brute_force.rs`
//! compares every model here with a search without hints.
//!
//! For a pending operation, `step` receives `ret: None`, which matches any result. The models are:
//!
//! | model | operations |
//! |---|---|
//! | [`Register`] | read, write, compare-and-set |
//! | [`Kv`] | the same by key, with append and delete |
//! | [`VersionedKv`] | get, and put that expects a version |
//! | [`Counter`] | read, add |
//! | [`Set`] | add, remove, contains, read |
//! | [`Queue`], [`Stack`] | enqueue and dequeue, push and pop |
//! | [`Lock`] | acquire, release, with owners |
//! | [`Keyed`] | those of any model, with one object per key |

mod append;
mod counter;
mod keyed;
mod kv;
mod lock;
mod model;
mod queue;
mod register;
mod set;
mod stack;
mod takes;
mod versioned_kv;

pub use append::Append;
pub use counter::{Counter, CounterOp, CounterRet};
pub use keyed::{Keyed, KeyedOp};
pub use kv::{Kv, KvOp, KvRet};
pub use lock::{Lock, LockOp, LockRet};
pub use model::{Call, Model, Others, Transition};
pub use queue::{Queue, QueueOp, TakeRet};
pub use register::{Register, RegisterOp, RegisterRet};
pub use set::{Set, SetOp, SetRet};
pub use stack::{Stack, StackOp};
pub use versioned_kv::{VersionedKv, VersionedKvOp, VersionedKvRet};
