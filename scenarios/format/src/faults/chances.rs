//! Link faults that affect each message independently: loss, duplication, delay and corruption.

use seedbed_interface::FaultClass;
use seedbed_sim::control::{CLIENT_REPLY, CLIENT_REQUEST};

use super::check::{FieldCursor, Requirement};
use super::declare::{Area, FaultSettings, fault};
use super::links::{LinkChoice, chooses_links};
use super::neutral::NeutralValue;
use super::sockets::check_ports;
use super::{RandomKind, Symptom};
use crate::latency::Latency;
#[cfg(test)]
use crate::schema::derive::*;
use crate::selector::{Selector, Targets};
use crate::units::Probability;

const AREA: Area = Area::Network;

/// Declares a link fault, and appends the fields `select`, `from`, `to`, `kinds` and `ports`.
macro_rules! shaping_fault {
    (
        $(#[$about:meta])+
        pub struct $name:ident { $($own_fields:tt)* }
        $($manual:tt)+
    ) => {
        fault! {
            $(#[$about])+
            pub struct $name {
                $($own_fields)*
                /// Selects all links to and from these hosts, in place of `from` and `to`.
                pub select: Option<Targets>,
                /// The senders. Defaults to all hosts and clients.
                pub from: Option<Targets>,
                /// The receivers. Defaults to all hosts and clients.
                pub to: Option<Targets>,
                /// The affected message kinds. Defaults to all. Client messages have the kinds
                /// `client-request` and `client-reply`.
                pub kinds: Option<Vec<String>>,
                /// The affected ports, for programs with sockets. Defaults to all. A connection
                /// matches by the port of its listener, and a datagram by either of its ports.
                #[schemars(extend("range" = super::sockets::PORT_RANGES))]
                pub ports: Option<Vec<u16>>,
            }
            lasts: "The duration. By default the fault lasts until a heal.",
            $($manual)+
        }

        chooses_links!($name);

        impl $name {
            /// The affected messages.
            #[must_use]
            pub fn traffic(&self) -> Traffic<'_> {
                let kinds = self.kinds.as_deref().unwrap_or_default();
                let ports = self.ports.as_deref().unwrap_or_default();
                Traffic { links: self.links(), kinds, ports }
            }

            fn check_traffic(&self, at: &FieldCursor<'_>) {
                self.links().check(at);
                check_kinds(self.kinds.as_ref(), at);
                check_ports(self.ports.as_deref(), at);
            }
        }
    };
}

/// The messages that a link fault affects.
#[derive(Clone, Copy, Debug)]
pub struct Traffic<'a> {
    /// The links on which they travel.
    pub links: LinkChoice<'a>,
    /// The kinds; all if empty.
    pub kinds: &'a [String],
    /// The ports; all traffic if empty.
    pub ports: &'a [u16],
}

/// Rejects unknown message kinds and an empty list.
pub(crate) fn check_kinds(kinds: Option<&Vec<String>>, at: &FieldCursor<'_>) {
    let (Some(kinds), at) = (kinds, at.key("kinds")) else { return };
    for (kind, at) in at.each(kinds) {
        at.require(Requirement::MessageKind(kind));
    }
    if kinds.is_empty() {
        at.error_with_help("`kinds` is empty", "omit it to match all messages");
    }
}

/// Rejects a host-to-host fault that selects only client traffic.
fn check_between_hosts(traffic: Traffic<'_>, at: &FieldCursor<'_>) {
    const HELP: &str = "it affects only messages between hosts";
    let of_client = |kind: &String| [CLIENT_REQUEST, CLIENT_REPLY].contains(&kind.as_str());
    if !traffic.kinds.is_empty() && traffic.kinds.iter().all(of_client) {
        let message = "this fault does not apply to client requests and replies";
        at.key("kinds").error_with_help(message, HELP);
    }
    let is_client = |selector: &Selector| {
        matches!(selector.without_count(), Selector::Clients | Selector::Client(_))
    };
    for (key, targets) in traffic.links.fields() {
        if targets.is_some_and(|targets| !targets.0.is_empty() && targets.0.iter().all(is_client)) {
            let message = "this fault does not apply to clients";
            at.key(key).error_with_help(message, HELP);
        }
    }
}

shaping_fault! {
    /// Loses messages at random, in addition to `network.loss`.
    pub struct Loss {
        /// The probability per message.
        #[schemars(with = "ProbabilitySchema")]
        pub chance: Probability,
        /// How bursty the losses are. See `network.correlation`.
        #[schemars(with = "Option<ProbabilitySchema>")]
        pub correlation: Option<Probability>,
    }
    models: "A congested or broken link that drops packets, singly or in bursts. Uses a \
         two-state Markov chain (Gilbert 1960); compare tc-netem's `loss 20% 25%`.",
    example: r#"{ "loss": { "at": "2s", "chance": "30%", "correlation": "50%", "for": "2s" } }"#,
    evidence: "`messages.lost`.",
    fault_class: None,
    traits: {
        shrinkable_lists: &["select", "from", "to", "kinds", "ports"],
        random: Some(RandomKind::Loss),
        weight: 3,
    },
    neutral: |fault| NeutralValue::chance(fault.chance),
}

impl FaultSettings for Loss {
    fn check(&self, at: &FieldCursor<'_>) {
        self.check_traffic(at);
        if let Some(correlation) = self.correlation {
            at.key("correlation").require(Requirement::Correlation(correlation));
        }
    }
}

shaping_fault! {
    /// Delivers random messages twice, in addition to `network.duplicate`.
    pub struct Duplicate {
        /// The probability per message.
        #[schemars(with = "ProbabilitySchema")]
        pub chance: Probability,
    }
    models: "A sender or switch that retransmits a packet that has already arrived.",
    example: r#"{ "duplicate": { "at": "2s", "chance": "30%", "for": "2s" } }"#,
    evidence: "`messages.duplicated`.",
    fault_class: None,
    traits: {
        shrinkable_lists: &["select", "from", "to", "kinds", "ports"],
        random: Some(RandomKind::Duplicate),
        weight: 1,
        keeps_synchrony: true,
    },
    neutral: |fault| NeutralValue::chance(fault.chance),
}

impl FaultSettings for Duplicate {
    fn check(&self, at: &FieldCursor<'_>) {
        self.check_traffic(at);
        check_between_hosts(self.traffic(), at);
    }
}

shaping_fault! {
    /// Delays messages at random, so that later ones overtake them.
    pub struct Reorder {
        /// The probability per message.
        #[schemars(with = "ProbabilitySchema")]
        pub chance: Probability,
        /// The extra delay. Defaults to a random time of up to eight times the link's mean latency.
        pub by: Option<Latency>,
    }
    models: "Several routes of different length between two hosts. `longReordering` in the MIT \
         6.5840 labs delays two thirds of the replies by 0.2 to 2.2 s.",
    example: r#"{ "reorder": { "at": "2s", "chance": "30%", "by": { "uniform": ["50ms", "500ms"] },
        "for": "2s" } }"#,
    evidence: "The trace shows later messages of a link arriving before earlier ones.",
    fault_class: None,
    traits: {
        shrinkable_lists: &["select", "from", "to", "kinds", "ports"],
        random: Some(RandomKind::Reorder),
        weight: 1,
    },
    neutral: |fault| {
        NeutralValue::chance(fault.chance).or_else(|| NeutralValue::delay(fault.by.as_ref()?))
    },
}

impl FaultSettings for Reorder {
    fn check(&self, at: &FieldCursor<'_>) {
        self.check_traffic(at);
        if let Some(by) = &self.by {
            at.key("by").require(Requirement::Latency(by));
        }
    }
}

shaping_fault! {
    /// Adds a delay to the network latency.
    pub struct Delay {
        /// The extra delay.
        pub by: Latency,
    }
    models: "A long queue or a longer route that delays every message.",
    example: r#"{ "delay": { "at": "2s", "by": { "uniform": ["10ms", "50ms"] }, "for": "2s" } }"#,
    evidence: "The trace shows longer delivery times on the link.",
    fault_class: None,
    traits: {
        symptom: Symptom::LateMessages,
        shrinkable_lists: &["select", "from", "to", "kinds", "ports"],
        random: Some(RandomKind::Delay),
        weight: 3,
    },
    neutral: |fault| NeutralValue::delay(&fault.by),
}

impl FaultSettings for Delay {
    fn check(&self, at: &FieldCursor<'_>) {
        self.check_traffic(at);
        at.key("by").require(Requirement::Latency(&self.by));
    }
}

shaping_fault! {
    /// Flips one to eight bits in random messages between hosts. See `network.corrupt`.
    pub struct Corrupt {
        /// The probability per message.
        #[schemars(with = "ProbabilitySchema")]
        pub chance: Probability,
    }
    models: "Bit errors from a bad cable, memory or network card that checksums miss (Stone and \
         Partridge, SIGCOMM 2000: one TCP segment in 16 million to 10 billion).",
    example: r#"{ "corrupt": { "at": "2s", "chance": "10%", "for": "2s" } }"#,
    needs: r#""network": { "checksum": true }"#,
    evidence: "`messages.corrupted` counts the messages; `messages.undecodable` counts those \
         that were dropped.",
    fault_class: Some(FaultClass::Corruption),
    traits: {
        shrinkable_lists: &["select", "from", "to", "kinds", "ports"],
        random: Some(RandomKind::Corrupt),
        weight: 2,
    },
    neutral: |fault| NeutralValue::chance(fault.chance),
}

impl FaultSettings for Corrupt {
    fn check(&self, at: &FieldCursor<'_>) {
        self.check_traffic(at);
        check_between_hosts(self.traffic(), at);
    }
}

shaping_fault! {
    /// Delivers random messages between hosts to the wrong host. See `network.misdirect`.
    pub struct Misdirect {
        /// The probability per message.
        #[schemars(with = "ProbabilitySchema")]
        pub chance: Probability,
    }
    models: "A reassigned address, or a wrong entry in a routing or port table.",
    example: r#"{ "misdirect": { "at": "2s", "chance": "10%", "for": "2s" } }"#,
    needs: r#""network": { "addressee": true }"#,
    evidence: "`messages.misdirected`. With `addressee`, also `messages.undecodable`.",
    fault_class: Some(FaultClass::Misdirection),
    traits: {
        shrinkable_lists: &["select", "from", "to", "kinds", "ports"],
        random: Some(RandomKind::Misdirect),
        weight: 2,
    },
    neutral: |fault| NeutralValue::chance(fault.chance),
}

impl FaultSettings for Misdirect {
    fn check(&self, at: &FieldCursor<'_>) {
        self.check_traffic(at);
        check_between_hosts(self.traffic(), at);
    }
}
