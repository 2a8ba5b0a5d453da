//! Building blocks for protocols: traits, services and shared data structures.
//!
//! - [`Protocol`] describes a node type, its properties and its contract. [`entry`] creates its
//!   registry entry.
//! - A service ([`TestableService`]) defines client operations, workloads and history checkers. A protocol
//!   gets all three by offering one of [`Kv`], [`Log`], [`Files`], [`Jobs`], [`Broadcast`],
//!   [`Membership`], [`Consensus`], [`AtomicCommit`], [`Transactions`], [`Set`] or [`Counter`].
//! - [`journal`] is the write-ahead log, [`mod@options`] declares options with defaults, and
//!   [`mod@planted`] lists bugs that can be planted.
//! - [`lsm`] is a durable map of [`sstable`] files, [`causality`] has version vectors, and
//!   [`detector`] detects failures.

pub mod atomic_commit;
mod broadcast;
pub mod causality;
mod checks;
pub mod consensus;
mod counter;
pub mod detector;
mod erase;
pub mod files;
mod finals;
mod history;
pub mod host_map;
pub mod jobs;
pub mod journal;
pub mod kv;
pub mod leader;
mod log;
pub mod logarithm;
pub mod lsm;
pub mod measure;
mod membership;
mod mix;
pub mod options;
pub mod planted;
pub mod protocol;
pub mod service;
mod set;
pub mod sstable;
pub mod transactions;

use std::time::Duration;

pub use atomic_commit::AtomicCommit;
pub use broadcast::{Broadcast, BroadcastOp, BroadcastRet, delivered_once};
pub use checks::{Call, calls};
pub use consensus::Consensus;
pub use counter::Counter;
pub use erase::{entry, service};
pub use files::{FileOp, FileRet, Files};
pub use history::{checkable, translated};
pub use jobs::{JobEvent, JobOp, JobRet, JobSpec, Jobs, Programs};
pub use kv::{Kv, KvOp, KvRet};
pub use log::{Command, Committed, Log, LogOp, LogOptions, LogRet, log_violations};
pub use measure::{Flow, Measure, Totals};
pub use membership::{
    MemberList, MemberStatus, MemberUpdate, Membership, MembershipOp, MembershipRet, member_digest,
    no_resurrection,
};
pub use mix::{ClientState, OperationMix, client_config};
pub use protocol::{
    Bug, CLIENTS_FINISHED, FileRange, HostInfo, InitialFile, Protocol, Schema, Selector,
};
pub use seedbed_interface::{
    AnyProtocol, Content, FaultClass, InputFile, RoleKind, Status, Tolerance, units,
};
#[doc(hidden)]
pub use seedbed_sim as sim;
pub use service::{
    CheckKind, CleanupOps, HistoryRecord, OptionsError, TestableService, WorkloadKind,
    WorkloadPlan, parse_options,
};
pub use set::Set;
pub use transactions::Transactions;

/// How long the grantor of a lease must wait until the lease has ended on the holder's clock. Adds
/// 2 % for clock drift.
pub fn lease_with_drift(lease: Duration) -> Duration {
    lease + lease / 50
}

/// The time allowed for a client's final read of one host. It allows for 30% message loss.
pub const FINAL_READ_TIME: Duration = Duration::from_millis(750);
