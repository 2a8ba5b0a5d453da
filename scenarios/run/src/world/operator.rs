//! The lasting effects of the steps that a run has performed.

use seedbed_sim::{ClientRecord, NodeId, VecMap, VecSet};

/// The variable with the servers of a test. No script can spell this name.
pub(crate) const SERVERS: &str = "the servers";

/// The state that steps leave for selectors and checks.
#[derive(Default)]
pub(crate) struct OperatorState {
    /// The hosts that each selector `$name` matches.
    pub(crate) variables: VecMap<String, Vec<NodeId>>,
    /// The invocations of the steps `submit` and `agree`, which are not part of the history.
    pub(crate) submissions:
        Vec<ClientRecord<seedbed_sim::control::Value, seedbed_sim::control::Value>>,
    /// The hosts that the step `ask` has tried.
    pub(crate) asked_hosts: VecSet<NodeId>,
    /// Whether the step `request` has happened. It has no retries, so it may never succeed.
    pub(crate) has_single_requests: bool,
    /// Whether a step has followed the final heal. The final operations then prove nothing.
    pub(crate) has_acted_after_heal: bool,
    /// Whether an action has happened. The expectations of the scenario do not allow for it.
    pub(crate) has_interfered: bool,
    /// Whether an action has happened that the protocol does not claim to tolerate.
    pub(crate) has_exceeded_contract: bool,
}
