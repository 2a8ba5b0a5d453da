//! Consistency checkers for the client histories of distributed systems.
//!
//! - [`History`] records invocations and completions (`ok`, `fail`, `info`) and pairs them into
//!   [`Operation`]s. It reads and writes JSON Lines (see [`json_lines`]).
//! - A checker takes a history and returns a [`Verdict`]: pass, fail or unknown. A failure has an
//!   [`Explanation`] with the violated clause and the conflicting operations.
//! - [`linearizable()`] and [`weak`] check objects against their [`models`].
//! - [`log_consistent`] checks replicated logs. [`log`] lists its rules.
//!
//! Two more packages build on this one:
//!
//! | package | purpose |
//! |---|---|
//! | `seedbed-checkers-extra` | checks 24 isolation levels, counters, queues and message logs |
//! | `seedbed-histories` | reads the histories of other tools, and chooses a checker by name |
//!
//! Checkers are deterministic: a history gets the same verdict and evidence on every machine. The
//! crate does not depend on the simulator, so histories can come from any system.
//!
//! ```
//! use seedbed_checkers::{LogHistory, LogOp, LogRet, Process, log_consistent};
//!
//! let mut history = LogHistory::new();
//! let append = history.invoke(Process::client(1), 10, LogOp::Append("x"));
//! history.ok(append, 20, LogRet::Index(1));
//! let read = history.invoke(Process::client(2), 30, LogOp::Read { final_read: true });
//! assert!(log_consistent(&history).is_pass());
//! history.ok(read, 40, LogRet::Log(vec![])); // The acknowledged entry is missing.
//! let verdict = log_consistent(&history).to_string();
//! assert!(verdict.starts_with("fail: acknowledged-kept: \"x\" was acknowledged at index 1"));
//! ```

// The order of a hash table differs between platforms.
#![warn(clippy::iter_over_hash_type)]

pub mod budget;
pub mod history;
#[doc(hidden)]
pub mod interner;
pub mod json_lines;
pub mod linearizable;
pub mod log;
pub mod models;
pub mod process;
pub mod scans;
mod stable_hash;
pub mod stores;
#[doc(hidden)]
pub mod text;
pub mod timeline;
pub mod value;
pub mod verdict;
pub mod weak;

pub use budget::{Budget, Spent};
pub use history::{History, HistoryError, Kind, Operation, OperationId, Outcome, Record};
pub use linearizable::{check_linearizable, linearizable};
pub use log::{LogClause, LogHistory, LogOp, LogRet, log_consistent, log_violations};
pub use models::{
    Counter, CounterOp, CounterRet, Keyed, KeyedOp, Kv, KvOp, KvRet, Lock, LockOp, LockRet, Model,
    Queue, QueueOp, Register, RegisterOp, RegisterRet, Set, SetOp, SetRet, Stack, StackOp, TakeRet,
    VersionedKv, VersionedKvOp, VersionedKvRet,
};
pub use process::Process;
pub use value::Value;
pub use verdict::{Evidence, Explanation, UnknownReason, Verdict};

/// Runs the examples in the README as doctests.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
mod readme {}
