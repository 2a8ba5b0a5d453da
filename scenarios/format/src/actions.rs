//! Actions by hand at fixed times. Each click in the playground adds one.

use std::sync::LazyLock;

use schemars::JsonSchema;
use seedbed_interface::FaultClass;
use serde::de::{self, MapAccess};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_with::skip_serializing_none;
use strum::{IntoStaticStr, VariantNames};

use crate::faults::{Direction, Fault};
use crate::notation::{Notations, deserialize_by_notations, only_key};
use crate::ranges::Ranges;
use crate::selector::Selector;
use crate::units::Nanos;

/// An action with its time.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TimedAction {
    /// The action happens after all other events of this time.
    pub at: Nanos,
    /// The action.
    #[serde(rename = "do")]
    pub action: ManualAction,
}

/// An action by hand. One object with one key, which names its kind.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema, IntoStaticStr, VariantNames)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum ManualAction {
    /// Loses one message in flight.
    DropMessage(ChosenMessage),
    /// Makes one message in flight arrive later.
    DelayMessage(ChosenMessage),
    /// Makes one message in flight arrive now, even on a clogged link.
    DeliverMessage(ChosenMessage),
    /// Fires one timer now.
    FireTimer(FireTimer),
    /// Lets timers fire only through `fire_timer`, until `release_timers` or the final heal.
    HoldTimers(HoldTimers),
    /// Ends `hold_timers`. Overdue timers fire at once.
    ReleaseTimers(NoSettings),
    /// Ends the partitions between some hosts, in both directions. Other links stay cut.
    Reconnect(Direction),
    /// Sends one client request, without retries. It is part of the checked history.
    Request(ManualRequest),
    /// Only keeps the run going.
    Wait(NoSettings),
    /// Fires a fault.
    #[serde(untagged)]
    Fault(Box<Fault>),
}

/// The oldest datagram in flight that matches all given fields.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ChosenMessage {
    /// The sender.
    pub from: Selector,
    /// The receiver.
    pub to: Selector,
    /// The message kind.
    pub kind: Option<String>,
    /// The field `message` of its lines in the trace.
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

/// Lets timers fire only by hand.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct HoldTimers {
    /// The timer, as the trace describes it. Defaults to all timers.
    pub timer: Option<String>,
}

/// An empty object.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NoSettings {}

/// Sends one client request. The request and its reply bypass the network.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ManualRequest {
    /// The host that receives it.
    pub to: Selector,
    /// The operation, in the service's notation.
    pub op: Value,
    /// Requests with the same number form a session. By default, those to the same host do. A
    /// request without a definite reply ends its session.
    #[schemars(extend("range" = Ranges { valid: "1..1000000", usual: "1..1000" }))]
    pub client: Option<u32>,
}

impl ManualAction {
    /// The JSON key of this action.
    #[must_use]
    pub fn key(&self) -> &'static str {
        match self {
            ManualAction::Fault(fault) => fault.key(),
            other => other.into(),
        }
    }

    /// The class of fault that a protocol must tolerate.
    #[must_use]
    pub fn fault_class(&self) -> Option<FaultClass> {
        match self {
            ManualAction::Fault(fault) => fault.fault_class(),
            ManualAction::FireTimer(_) | ManualAction::HoldTimers(_) => {
                Some(FaultClass::FROZEN_CLOCKS)
            }
            _ => None,
        }
    }

    /// Whether all messages between running hosts still arrive in time.
    #[must_use]
    pub fn keeps_synchrony(&self) -> bool {
        use ManualAction as A;
        match self {
            A::Fault(fault) => fault.kind().keeps_synchrony(),
            A::DropMessage(_) | A::DelayMessage(_) | A::FireTimer(_) | A::HoldTimers(_) => false,
            A::DeliverMessage(_) | A::ReleaseTimers(_) | A::Reconnect(_) => true,
            A::Request(_) | A::Wait(_) => true,
        }
    }

    /// Whether it ends the effect of other actions or faults.
    #[must_use]
    pub fn is_repair(&self) -> bool {
        match self {
            ManualAction::Fault(fault) => fault.kind().is_repair(),
            other => matches!(other, ManualAction::ReleaseTimers(_) | ManualAction::Reconnect(_)),
        }
    }
}

/// The keys of all actions, including the faults.
static ACTION_NAMES: LazyLock<Vec<&str>> = LazyLock::new(|| {
    let own = ManualAction::VARIANTS.iter().filter(|name| **name != "fault");
    own.chain(Fault::NAMES).copied().collect()
});

impl Notations for ManualAction {
    const EXPECTED: &str = "an action, an object with one key";

    fn from_object<'de, A: MapAccess<'de>>(mut object: A) -> Result<Self, A::Error> {
        match only_key(&mut object, "an action")?.as_str() {
            "drop_message" => object.next_value().map(Self::DropMessage),
            "delay_message" => object.next_value().map(Self::DelayMessage),
            "deliver_message" => object.next_value().map(Self::DeliverMessage),
            "fire_timer" => object.next_value().map(Self::FireTimer),
            "hold_timers" => object.next_value().map(Self::HoldTimers),
            "release_timers" => object.next_value().map(Self::ReleaseTimers),
            "reconnect" => object.next_value().map(Self::Reconnect),
            "request" => object.next_value().map(Self::Request),
            "wait" => object.next_value().map(Self::Wait),
            kind if Fault::NAMES.contains(&kind) => {
                Ok(Self::Fault(Box::new(Fault::read_kind(kind, object)?)))
            }
            wrong => Err(de::Error::unknown_variant(wrong, &ACTION_NAMES)),
        }
    }
}

deserialize_by_notations!(ManualAction);
