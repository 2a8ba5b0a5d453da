//! The names that most protocols need: `use seedbed::prelude::*;`.

#[doc(no_inline)]
pub use std::collections::{BTreeMap, BTreeSet};
#[doc(no_inline)]
pub use std::time::Duration;

#[doc(no_inline)]
pub use serde::{Deserialize, Serialize};
#[doc(no_inline)]
pub use serde_json::json;

#[doc(no_inline)]
pub use crate::{
    Context, Foreign, Message, Nanos, Never, Node, NodeId, OpId, Protocol, ProtocolInfo, Registry,
    RoleKind, Status, bugs,
    clients::{CheckKind, Service, Target, TestableService, WorkloadKind, service},
    contract::{Contract, Tolerance, default_contract},
    disk::{DiskResult, OrCrash, journal},
    options, planted,
    properties::{
        Invariant, InvariantError, Milestone, Observation, Properties, Watch, ensure, invariant,
        state_invariant, violation,
    },
    sweep, sweep_protocol,
};
