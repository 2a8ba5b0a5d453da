//! Network faults between connected hosts: clogs, bandwidth limits and single-message faults.

use seedbed_sim::control::{CLIENT_REPLY, CLIENT_REQUEST};
use serde::Serialize;
use serde::de::{self, MapAccess};

use super::check::{FieldCursor, Requirement};
use super::declare::{Area, FaultSettings, fault};
use super::links::chooses_links;
use super::{FaultKind, RandomKind};
use crate::notation::{Notations, deserialize_by_notations, one, only_key};
use crate::schema::derive::*;
use crate::selector::Targets;
use crate::units::{Bandwidth, Nanos, Size};

const AREA: Area = Area::Network;

fault! {
    /// Buffers messages until the clog ends. Choose the links with `from` and `to`, or with
    /// `select`.
    pub struct Clog {
        /// The senders. Defaults to all hosts.
        pub from: Option<Targets>,
        /// The receivers. Defaults to all hosts.
        pub to: Option<Targets>,
        /// Selects all links to and from these hosts, in place of `from` and `to`.
        pub select: Option<Targets>,
    }
    lasts: "The duration. By default the fault lasts until an unclog or a heal.",
    models: "A full buffer or a slow path: messages are not lost, but arrive late and all at \
         once. FoundationDB's simulator clogs interfaces in the same way.",
    example: r#"{ "clog": { "at": "2s", "select": "leader", "for": "500ms" } }"#,
    evidence: "The trace shows messages sent as `clogged`; `faults.clog` counts the clogs.",
    fault_class: None,
    traits: {
        ended_by: &[FaultKind::Heal, FaultKind::Unclog],
        shrinkable_lists: &["select", "from", "to"],
        random: Some(RandomKind::Clog),
        weight: 5,
    },
}

chooses_links!(Clog);

impl FaultSettings for Clog {
    fn check(&self, at: &FieldCursor<'_>) {
        self.links().check(at);
    }
}

fault! {
    /// Releases the messages on clogged links. Choose the links with `from` and `to`, or with
    /// `select`.
    pub struct Unclog {
        /// The senders. Defaults to all hosts.
        pub from: Option<Targets>,
        /// The receivers. Defaults to all hosts.
        pub to: Option<Targets>,
        /// Selects all links to and from these hosts, in place of `from` and `to`.
        pub select: Option<Targets>,
    }
    models: "A congested path that clears.",
    example: r#"{ "clog": { "at": "2s", "select": "n1" } }, { "unclog": { "at": "3s", "select":
        "n1" } }"#,
    evidence: "`faults.unclog` counts the unclogs that ended a clog.",
    fault_class: None,
    traits: { ended_by: &[] },
}

chooses_links!(Unclog);

impl FaultSettings for Unclog {
    fn check(&self, at: &FieldCursor<'_>) {
        self.links().check(at);
    }
}

fault! {
    /// Clogs hosts one by one in both directions, then unclogs them in a different order. Orders
    /// and gaps are random. FoundationDB calls this swizzle-clogging.
    pub struct SwizzleClog {
        /// The affected hosts. Defaults to a random half, but at least two.
        pub select: Option<Targets>,
        /// The time from the first clog to the last unclog. Hosts are clogged in the first half of
        /// this time and unclogged in the second.
        #[schemars(extend("range" = Ranges { valid: "1ns..87600h", usual: "1ms..24h" }))]
        #[serde(rename = "for")]
        pub duration: Nanos,
    }
    models: "A network that fails and recovers gradually, so that hosts have different views of \
         each other (FoundationDB, Simulation and Testing).",
    example: r#"{ "swizzle_clog": { "at": "2s", "for": "2s" } }"#,
    evidence: "The trace shows each clog and unclog; held messages arrive late.",
    fault_class: None,
    traits: {
        ended_by: &[FaultKind::Heal, FaultKind::Unclog],
        shrinkable_lists: &["select"],
        random: Some(RandomKind::SwizzleClog),
        weight: 2,
    },
}

impl FaultSettings for SwizzleClog {
    fn duration(&self) -> Option<Nanos> {
        Some(self.duration)
    }

    fn set_duration(&mut self, duration: Nanos) -> bool {
        self.duration = duration;
        true
    }
}

fault! {
    /// Loses, duplicates or delays the `nth` message of one kind from one host to another. Counting
    /// begins when `at`, `when` or `every` fires the fault. By default it begins at the start of
    /// the run.
    pub struct MessageFault {
        /// The sender. With several hosts, any of them matches.
        pub from: Targets,
        /// The receiver. With several hosts, any of them matches.
        pub to: Targets,
        /// The message kind. Client messages have the kinds `client-request` and `client-reply`.
        pub kind: String,
        /// The position among the matching messages, counted from 1.
        #[schemars(extend("range" = Ranges { valid: "1..1000000000000", usual: "1..100000" }))]
        #[serde(default = "one::<u64>")]
        pub nth: u64,
        /// The action to apply to the message.
        #[serde(rename = "do")]
        pub action: MessageAction,
    }
    models: "A hand-written corner case: one specific message is lost, late or duplicated.",
    example: r#"{ "message": { "from": "n1", "to": "n2", "kind": "vote-reply", "do": "lose",
        "optional": "n1 may never vote for n2" } }"#,
    evidence: "`faults.message` counts the affected messages.",
    fault_class: None,
    traits: { shrinkable_lists: &["from", "to"] },
}

impl FaultSettings for MessageFault {
    fn check(&self, at: &FieldCursor<'_>) {
        at.key("kind").require(Requirement::MessageKind(&self.kind));
        let at = at.key("do");
        let is_none = self.action == MessageAction::Delay(Nanos::ZERO);
        at.key("delay").error_if(is_none, "`delay` must be greater than 0");
        if self.action != MessageAction::Duplicate {
            return;
        }
        if [CLIENT_REQUEST, CLIENT_REPLY].contains(&self.kind.as_str()) {
            let message = "client messages use a connection and cannot be duplicated";
            at.error_with_help(message, "use `lose` or `delay`");
        } else {
            at.require(Requirement::Datagrams);
        }
    }
}

fault! {
    /// Limits the bandwidth of links. If several such faults overlap on a link, the lowest rate and
    /// the shortest queue apply. When the fault ends, queued messages are sent immediately.
    pub struct Throttle {
        /// Bits per second of each directed link.
        pub rate: Bandwidth,
        /// The queue size per link. Messages that do not fit are dropped. Defaults to 64KiB.
        pub queue: Option<Size>,
        /// Selects all links to and from these hosts, in place of `from` and `to`.
        pub select: Option<Targets>,
        /// The senders. Defaults to all hosts and clients.
        pub from: Option<Targets>,
        /// The receivers. Defaults to all hosts and clients.
        pub to: Option<Targets>,
    }
    lasts: "The duration. By default the fault lasts until a heal.",
    models: "A congested or misconfigured link: a port that negotiated a lower speed, a noisy \
         neighbour, or a traffic shaper. Latency grows with the queue, and a full queue drops new \
         messages. Compare tc's `tbf` and `bandwidth` in Chaos Mesh's NetworkChaos.",
    example: r#"{ "bandwidth": { "at": "2s", "rate": "16kbit", "queue": "4KiB", "from": "leader",
        "for": "2s" } }"#,
    evidence: "The trace shows messages sent as `queued`, with longer delivery times. \
         `messages.queue_dropped` counts drops from a full queue.",
    fault_class: None,
    traits: {
        shrinkable_lists: &["select", "from", "to"],
        random: Some(RandomKind::Bandwidth),
        weight: 1,
    },
}

chooses_links!(Throttle);

impl FaultSettings for Throttle {
    fn check(&self, at: &FieldCursor<'_>) {
        self.links().check(at);
    }
}

/// The action to apply to the message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum MessageAction {
    /// The message never arrives.
    #[default]
    Lose,
    /// The message arrives twice.
    Duplicate,
    /// The message arrives after this extra delay.
    Delay(Nanos),
}

impl Notations for MessageAction {
    const EXPECTED: &str = "\"lose\", \"duplicate\" or {\"delay\": \"400ms\"}";

    fn from_text<E: de::Error>(text: &str) -> Result<Self, E> {
        match text {
            "lose" => Ok(MessageAction::Lose),
            "duplicate" => Ok(MessageAction::Duplicate),
            "delay" => Err(E::custom("`delay` needs a duration: {\"delay\": \"400ms\"}")),
            other => Err(E::unknown_variant(other, &["lose", "duplicate", "delay"])),
        }
    }

    fn from_object<'de, A: MapAccess<'de>>(mut object: A) -> Result<Self, A::Error> {
        match only_key(&mut object, "an action")?.as_str() {
            "delay" => object.next_value().map(MessageAction::Delay),
            other => Err(de::Error::unknown_variant(other, &["delay"])),
        }
    }
}

deserialize_by_notations!(MessageAction);
