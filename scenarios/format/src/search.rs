//! The stages of a search over schedules.

use seedbed_interface::FaultClass;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_with::skip_serializing_none;

use crate::notation::is_default;
use crate::schema::derive::*;
use crate::selector::Targets;
use crate::units::Nanos;

/// One stage of a search over schedules. It starts in the state in which the previous stage
/// ended. A step delivers a message or a request, fires a timer, or restarts a host.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SearchStage {
    /// Client requests that become deliverable in this stage. They are part of the history.
    #[serde(default, skip_serializing_if = "is_default")]
    pub ask: Vec<SearchRequest>,
    /// Loses all messages in flight before the stage begins.
    #[serde(default, skip_serializing_if = "is_default")]
    pub lose: bool,
    /// The hosts that take steps. Messages to and from other hosts stay in flight. Defaults to
    /// all hosts.
    pub among: Option<Targets>,
    /// The hosts whose timers may fire. Defaults to all hosts.
    pub timers: Option<Targets>,
    /// The most timers that may fire on each host. Unlimited by default.
    #[schemars(extend("range" = Ranges { valid: "0..1000000", usual: "0..100" }))]
    pub timeouts: Option<u32>,
    /// How often each host may crash and restart. It loses its unsynced writes.
    #[schemars(extend("range" = Ranges { valid: "0..1000000", usual: "0..10" }))]
    #[serde(default, skip_serializing_if = "is_default")]
    pub restarts: u32,
    /// Whether a message may arrive more than once.
    #[serde(default = "default_duplicates")]
    pub duplicates: bool,
    /// How the stage chooses its steps.
    #[serde(default)]
    pub order: SearchOrder,
    /// The stage ends in the first state that meets this goal. If no schedule meets it, the
    /// property `search` is violated.
    pub until: Option<SearchGoal>,
    /// If a schedule meets this goal, the property `search` is violated.
    pub never: Option<SearchGoal>,
    /// The longest schedule, in steps. With `"order": "adversary"`, only deliveries count. The
    /// order `all` has no limit by default, and the other orders stop at 1000.
    #[schemars(extend("range" = Ranges { valid: "1..10000000", usual: "1..100000" }))]
    pub depth: Option<u32>,
    /// The most states to visit. If more exist, the verdict is `unknown`.
    #[schemars(extend("range" = Ranges { valid: "1..100000000", usual: "100..10000000" }))]
    #[serde(default = "default_states")]
    pub states: u32,
    /// How many values to try for each random number, evenly spaced from the lowest to the
    /// highest.
    #[schemars(extend("range" = Ranges { valid: "2..16", usual: "2..4" }))]
    #[serde(default = "default_draws")]
    pub draws: u32,
    /// The time that passes before each step.
    #[schemars(extend("range" = Ranges { valid: "1ns..1h", usual: "1us..1min" }))]
    #[serde(default = "default_step")]
    pub step: Nanos,
}

impl SearchStage {
    pub(crate) fn moves_timers(&self) -> bool {
        self.timeouts != Some(0)
    }

    /// The classes of fault that the steps of this stage amount to.
    pub(crate) fn fault_classes(&self) -> impl Iterator<Item = FaultClass> {
        let timers = self.moves_timers().then_some(FaultClass::FROZEN_CLOCKS);
        timers.into_iter().chain((self.restarts > 0).then_some(FaultClass::Crashes))
    }
}

fn default_duplicates() -> bool {
    true
}

fn default_states() -> u32 {
    100_000
}

fn default_draws() -> u32 {
    2
}

fn default_step() -> Nanos {
    Nanos::from_millis(1)
}

/// A client request in a search.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SearchRequest {
    /// The operation, in the service's notation.
    pub op: Value,
    /// The hosts that may receive it. Defaults to all hosts.
    pub to: Option<Targets>,
}

/// How a stage of a search chooses its steps.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum SearchOrder {
    /// Every order, shortest schedules first. Equal states are visited once.
    #[default]
    All,
    /// One random schedule for each seed.
    Random,
    /// Delivers every message, but postpones the first reply to a client while it can.
    Adversary,
}

/// A condition on a step of a search. Set exactly one of `answered`, `milestone` and `sent`.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SearchGoal {
    /// At least this many requests have succeeded, counted over all stages.
    #[schemars(extend("range" = Ranges { valid: "1..1000000", usual: "1..100" }))]
    pub answered: Option<u64>,
    /// This milestone has been reached.
    pub milestone: Option<String>,
    /// The step sends a message of this kind to another host.
    pub sent: Option<String>,
    /// With `sent`: the sender is one of these hosts.
    pub by: Option<Targets>,
}
