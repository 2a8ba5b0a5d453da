//! Small protocols for the eight fallacies of distributed computing. `docs/course/fallacies.md`
//! has the experiments. The other fallacies need only the standard protocols.
//!
//! | protocol | subject |
//! |---|---|
//! | [`transfers`] | 1: the network is reliable |
//! | [`fan_out`] | 2: latency is zero |
//! | [`forged_raft`], [`oral_messages`] | 4: the network is secure |
//! | [`backoff`] | retries under contention |
//!
//! Except in `forged_raft`, the hosts create their own load and keep their state only in memory.

pub mod backoff;
pub mod fan_out;
pub mod forged_raft;
pub mod oral_messages;
pub mod transfers;

use seedbed_common::generate::{Declaration, RandomKind, json};
use seedbed_common::{AnyProtocol, Measure, RunTotals, ScenarioDefaults, ScenarioOutline, entry};
use seedbed_sim::{Context, Node, NodeId, Observation, View, Watch};

/// The imports that the protocols of this family share.
mod prelude {
    pub(crate) use std::fmt;
    pub(crate) use std::time::Duration;

    pub(crate) use seedbed_common::units::Nanos;
    pub(crate) use seedbed_common::{
        Contract, Measure, Properties, Protocol, ProtocolInfo, Tolerance, default_contract,
        options, words,
    };
    pub(crate) use seedbed_sim::{
        Context, Invariant, Message, Node, NodeId, VecMap, VecSet, View, ensure, state_invariant,
        violation,
    };
    pub(crate) use serde::{Deserialize, Serialize};

    pub(crate) use crate::fallacies::{at_end, boot_at_once, hosts_with, node_with, require_one};
}

/// The protocols of this module, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![
        entry::<transfers::Transfers>(),
        entry::<fan_out::FanOut>(),
        entry::<forged_raft::ForgedRaft>(),
        entry::<oral_messages::General>(),
        entry::<backoff::Contender>(),
    ]
}

/// The generated scenarios of a protocol that never repeats a message.
fn without_loss() -> Declaration {
    use RandomKind::{Bandwidth, Clog, Loss, PartialPartition, Partition, SwizzleClog};
    // The first message must not arrive before its receiver has booted.
    let latency = json!({ "uniform": ["11ms", "20ms"] });
    Declaration::new().network(json!({ "latency": latency, "loss": "0%" })).without_faults(
        [Bandwidth, Clog, Loss, PartialPartition, Partition, SwizzleClog],
        "the protocol never repeats a message",
    )
}

/// The defaults of such a protocol, whose first messages would be lost while hosts still boot.
pub(crate) fn boot_at_once(_: &ScenarioOutline<'_>) -> ScenarioDefaults {
    ScenarioDefaults { boots_at_once: true, ..ScenarioDefaults::default() }
}

/// The members that have the role, in order.
pub(crate) fn hosts_with<N: Node>(ctx: &Context<'_, N>, role: &str) -> Vec<NodeId> {
    ctx.members().iter().copied().filter(|host| ctx.role_of(*host) == role).collect()
}

/// The node of the first running host with the role.
pub(crate) fn node_with<'a, N: Node>(world: &View<'a, N>, role: &str) -> Option<&'a N> {
    world.nodes().find(|(host, _)| world.role_of(*host) == role).map(|(_, node)| node)
}

/// Checks that a scenario gives the role to exactly one host.
pub(crate) fn require_one(count: &dyn Fn(&str) -> u64, role: &str) -> Result<(), String> {
    match count(role) {
        1 => Ok(()),
        hosts => Err(format!("{hosts} hosts have the role `{role}`: give it to exactly one")),
    }
}

/// A measure that is read from the nodes when the run ends. `absence` says why it can be `None`.
pub(crate) fn at_end<N: Node>(
    name: &'static str,
    about: &'static str,
    absence: &'static str,
    read: fn(&View<'_, N>) -> Option<f64>,
) -> Box<dyn Measure<N>> {
    Box::new(FinalMeasure { name, about, absence, read })
}

struct FinalMeasure<N: Node> {
    name: &'static str,
    about: &'static str,
    absence: &'static str,
    read: fn(&View<'_, N>) -> Option<f64>,
}

impl<N: Node> Measure<N> for FinalMeasure<N> {
    fn name(&self) -> &'static str {
        self.name
    }
    fn about(&self) -> &'static str {
        self.about
    }
    fn watches(&self) -> Watch {
        Watch::BOOTED
    }
    fn observe(&mut self, _: &Observation<'_, N>, _: &View<'_, N>) {}
    fn value(&self, _: &RunTotals<'_>, world: &View<'_, N>) -> Option<f64> {
        (self.read)(world)
    }
    fn absence(&self) -> &'static str {
        self.absence
    }
}
