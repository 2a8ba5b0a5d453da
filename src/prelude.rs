//! Everything that a protocol needs: `use seedbed::prelude::*;`.
//!
//! | to write | start at |
//! |---|---|
//! | the code of a host | [`Node`], [`Context`], [`Message`](trait@Message), [`journal`] |
//! | its name, options and planted bugs | [`Protocol`], [`options!`], [`bugs!`] |
//! | properties of every moment | [`invariant`], [`state_invariant`], [`View`] |
//! | client operations | [`operations!`], [`Tested`], [`WorkloadKind`] |
//! | properties of client histories | [`CheckKind`] |
//! | states that a run should reach | [`Milestone`] |
//! | a standard service instead of your own | [`services`](crate::protocols::services) |
//! | tests | [`sweep`] |

#[doc(no_inline)]
pub use std::time::Duration;

pub use seedbed_services::units::{self, Nanos};
pub use seedbed_services::{
    Bug as BugInfo, Call, CheckKind, ClientState, FaultClass, Measure, OperationMix, OptionsError,
    Protocol, Rank, Schema, Selector, Status, Tested, Tolerance, WorkloadKind, WorkloadPlan, bugs,
    journal, operations, options, workload_options,
};
#[doc(no_inline)]
pub use serde::{Deserialize, Serialize};
#[doc(no_inline)]
pub use serde_json::json;

pub use crate::sim::{
    Answer, Broken, Chance, Check, ClientConfig, ClientView, Context, DiskError, DiskHandle,
    DiskResult, DiskView, Hosted, HostedOutput, Hosts, Invariant, LocalTime, Message, Milestone,
    Never, Next, Node, NodeId, Observation, OpId, Outcome, Retry, Rng, Service, SimTime, Target,
    VecMap, VecSet, View, Watch, Workload, broken, ensure, invariant, lift, state_invariant,
};
pub use crate::{Registry, sweep};
