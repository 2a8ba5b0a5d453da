//! Parts for protocols: the traits that describe one, the services that it may offer, and
//! parts that several protocols share.
//!
//! - [`Protocol`] is a node with its properties and promises. [`entry`] puts it into the registry.
//! - A service ([`Tested`]) is what clients may ask, with its workloads and history checkers.
//!   Every protocol that offers a service here has those without further code: [`Kv`], [`Log`],
//!   [`Files`], [`Jobs`], [`Broadcast`], [`Membership`], [`Set`], [`Counter`].
//! - [`journal`] is the write-ahead log, [`mod@options`] declares options with defaults, and
//!   [`planted`] lists bugs that can be planted.

mod broadcast;
mod counter;
mod erase;
pub mod files;
mod finals;
mod history;
pub mod host_map;
pub mod jobs;
pub mod journal;
pub mod kv;
mod log;
pub mod logarithm;
pub mod measure;
mod membership;
mod mix;
pub mod options;
pub mod planted;
pub mod protocol;
pub mod service;
mod set;

use std::time::Duration;

pub use broadcast::{Broadcast, BroadcastOp, BroadcastRet, delivered_once};
pub use counter::Counter;
pub use erase::{entry, service};
pub use files::{FileOp, FileRet, Files};
pub use history::checkable;
pub use jobs::{JobEvent, JobOp, JobRet, JobSpec, Jobs, Programs};
pub use kv::{Kv, KvOp, KvRet};
pub use log::{Command, Committed, Log, LogOp, LogOptions, LogRet, log_violations};
pub use measure::{Flow, Measure, Totals};
pub use membership::{
    Membership, MembershipOp, MembershipRet, Opinion, Roll as MembershipRoll, Standing,
    no_resurrection, roll_share,
};
pub use protocol::{
    Bug, CLIENTS_FINISHED, Delivered, FileRange, HostPlace, Protocol, Schema, Selector,
};
pub use seedbed_terms::{AnyProtocol, Content, InputFile, Strain, Tolerance, units};
pub use service::{
    Amends, CheckKind, HistoryRecord, OptionsError, Tested, WorkloadKind, WorkloadPlan,
    parse_options,
};
pub use set::Set;

/// How long a client may need for the final read of one host, where three messages in ten are lost.
pub const ASKED_IN: Duration = Duration::from_millis(750);
