//! The steps that move single messages and timers, reconnect hosts, and send single requests.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_with::skip_serializing_none;

use crate::notation::is_default;
use crate::schema::derive::*;
use crate::selector::{Selector, Targets};
use crate::units::Nanos;

/// The oldest datagram in flight that matches all given fields.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ChosenMessage {
    /// The sender. Defaults to any.
    pub from: Option<Selector>,
    /// The receiver. Defaults to any.
    pub to: Option<Selector>,
    /// The message kind. Defaults to any.
    pub kind: Option<String>,
    /// The field `message` of its lines in the trace. It depends on the seed.
    #[schemars(extend("range" = Ranges { valid: "1..1000000000000", usual: "1..1000000000000" }))]
    pub number: Option<u64>,
    /// The additional delay. Only `delay_message` has this field.
    #[schemars(extend("range" = Ranges { valid: "1ns..87600h", usual: "1us..24h" }))]
    pub by: Option<Nanos>,
}

/// Fires one timer now.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FireTimer {
    /// The host that has set the timer.
    pub host: Selector,
    /// The timer, as the trace describes it.
    pub timer: String,
}

/// Lets timers fire only through `fire_timer`, until `release_timers` or the final heal.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct HoldTimers {
    /// The timer, as the trace describes it. Defaults to all timers.
    pub timer: Option<String>,
}

/// Ends `hold_timers`. Overdue timers fire at once.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ReleaseTimers {}

/// Sends one client request, without retries and without waiting. The request and its reply bypass
/// the network, and are part of the checked history.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SingleRequest {
    /// The host that receives it.
    pub to: Selector,
    /// The operation, in the service's notation.
    pub op: Value,
    /// Requests with the same number form a session. By default, those to the same host do. A
    /// request without a definite reply ends its session.
    #[schemars(extend("range" = Ranges { valid: "1..1000000", usual: "1..1000" }))]
    pub client: Option<u32>,
}

/// Ends the partitions between some hosts. Other links stay cut.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Reconnect {
    /// The hosts on one side.
    pub from: Targets,
    /// The hosts on the other side.
    pub to: Targets,
    /// Restores only the direction from `from` to `to`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub one_way: bool,
}
