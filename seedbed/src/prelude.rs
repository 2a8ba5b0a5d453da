//! Everything that a protocol needs: `use seedbed::prelude::*;`.
//!
//! | to write | start at |
//! |---|---|
//! | the code of a host | [`Node`], [`Context`], [`Message`](trait@Message) |
//! | state that survives a crash | [`journal`], [`Context::sync`], [`DiskHandle`] |
//! | a node that needs streams or connections | [`Node::TRANSPORT`], [`Context::connections`] |
//! | its name and options | [`Protocol`], [`ProtocolInfo`], [`options!`] |
//! | the faults that it tolerates, and its guarantees | [`Protocol::contract`], [`Contract`] |
//! | properties of every moment | [`invariant`], [`state_invariant`], [`View`], [`ensure`] |
//! | the list of them, and of milestones | [`Protocol::properties`], [`Properties`] |
//! | a standard client API, with its workloads and checks | [`services`](crate::services) |
//! | your own client API | [`service!`], [`TestableService`], [`WorkloadKind`] |
//! | properties of client histories | [`CheckKind`] |
//! | states that a run should reach | [`Milestone`] |
//! | a picture of its state | [`Protocol::view`], [`Picture`], [`Tile`] |
//! | bugs that test your checks | [`bugs!`], [`planted!`] |
//! | a node that contains another protocol | [`Embeds`], [`Embedded`] |
//! | an adapter for another crate | [`Foreign`], [`message_kinds!`], [`journal::JournalFile`] |
//! | tests | [`sweep_protocol`], [`sweep`] |

#[doc(no_inline)]
pub use std::collections::{BTreeMap, BTreeSet};
#[doc(no_inline)]
pub use std::time::Duration;

pub use seedbed_common::parts::journal;
pub use seedbed_common::units::{self, Nanos};
pub use seedbed_common::{
    BeyondTolerance, BugInfo, Call, CheckKind, Circumstance, ClientState, ClockTolerance, Contract,
    Guarantee, Measure, NamedSelector, OperationMix, OptionsError, Picture, Properties,
    PropertySet, Protocol, ProtocolInfo, RoleKind, Schema, ShapeKind, Status, TestableService,
    Tile, Tolerance, Waiver, WorkloadKind, WorkloadPlan, bugs, default_contract, options, planted,
    random_hosts, service, workload_options,
};
#[doc(no_inline)]
pub use serde::{Deserialize, Serialize};
#[doc(no_inline)]
pub use serde_json::json;

pub use crate::sim::{
    Answer, ClientConfig, ClientView, ConnectionEvent, ConnectionId, Context, DiskError,
    DiskHandle, DiskResult, DiskView, Embedded, EmbeddedOutput, Embeds, File, FileSystem, Foreign,
    Invariant, InvariantError, InvariantResult, LocalTime, LogLevel, Message, Milestone, Never,
    Next, Node, NodeId, Observation, OpId, OpenFlags, OrCrash, Outcome, Premise, Probability,
    Retry, Rng, Service, SimTime, SyncToken, Target, TransportNeeds, View, Watch, Workload, ensure,
    invariant, lift, message_kinds, state_invariant, violation,
};
pub use crate::{Registry, sweep, sweep_protocol};
