//! Faults of programs with sockets: lookups, resets, addresses and ports.

use serde::{Deserialize, Serialize};

use super::RandomKind;
use super::check::{FieldCursor, Requirement};
use super::declare::{Area, FaultSettings, fault};
use super::links::chooses_links;
use crate::schema::derive::*;
use crate::selector::Targets;
use crate::units::Nanos;

const AREA: Area = Area::Sockets;

/// The ranges of each number in `ports`.
#[cfg(test)]
pub(super) const PORT_RANGES: Ranges = Ranges { valid: "1..65535", usual: "1..65535" };

fault! {
    /// Fails the lookups of host names. The name server answers `SERVFAIL`, and `getaddrinfo`
    /// returns `EAI_AGAIN`. A host still finds `localhost` and its own name.
    pub struct DnsErrors {
        /// The hosts that ask.
        pub select: Targets,
    }
    lasts: "The duration. By default the fault lasts until a heal.",
    models: "A name server that is restarting or overloaded. Compare Chaos Mesh's DNSChaos.",
    example: r#"{ "dns_errors": { "at": "2s", "select": "n1", "for": "2s" } }"#,
    evidence: "`faults.dns_errors` counts the hosts with a failed lookup. The trace has a note \
         for each lookup.",
    fault_class: None,
    traits: {
        shrinkable_lists: &["select"],
        random: Some(RandomKind::DnsErrors),
        needs_sockets: true,
    },
}

impl FaultSettings for DnsErrors {}

fault! {
    /// Delays the answers of the name server. The C library gives up after 10 s.
    pub struct DnsSlow {
        /// The hosts that ask.
        pub select: Targets,
        /// The delay of each answer.
        #[schemars(extend("range" = Ranges { valid: "1ns..87600h", usual: "1ms..1min" }))]
        pub by: Nanos,
    }
    lasts: "The duration. By default the fault lasts until a heal.",
    models: "An overloaded name server, or a lost query. A lookup then blocks its thread, often \
         outside of any timeout.",
    example: r#"{ "dns_slow": { "at": "2s", "select": "n1", "by": "1s", "for": "2s" } }"#,
    evidence: "`faults.dns_slow` counts the hosts with a delayed lookup. The trace has a note for \
         each lookup.",
    fault_class: None,
    traits: {
        shrinkable_lists: &["select"],
        random: Some(RandomKind::DnsSlow),
        needs_sockets: true,
    },
}

impl FaultSettings for DnsSlow {}

fault! {
    /// Resets the established TCP connections between hosts, whichever end has opened them. Both
    /// ends get `ECONNRESET` at once, and the data in flight is lost. New connections work.
    pub struct Reset {
        /// Selects all connections of these hosts, in place of `from` and `to`.
        pub select: Option<Targets>,
        /// The hosts at one end. Defaults to all.
        pub from: Option<Targets>,
        /// The hosts at the other end. Defaults to all.
        pub to: Option<Targets>,
        /// Resets only the connections to these ports. Defaults to all.
        #[schemars(extend("range" = PORT_RANGES))]
        pub ports: Option<Vec<u16>>,
    }
    models: "A load balancer, firewall or NAT gateway that drops its state. Compare Toxiproxy's \
         `reset_peer`.",
    example: r#"{ "reset": { "at": "2s", "from": "n1", "to": "n2" } }"#,
    evidence: "`faults.reset` counts the faults that found a connection. The trace shows the \
         error at both ends.",
    fault_class: None,
    traits: {
        ended_by: &[],
        shrinkable_lists: &["select", "from", "to", "ports"],
        random: Some(RandomKind::Reset),
        is_instant: true,
        needs_sockets: true,
    },
}

chooses_links!(Reset);

impl FaultSettings for Reset {
    fn check(&self, at: &FieldCursor<'_>) {
        self.links().check(at);
        check_ports(self.ports.as_deref(), at);
    }
}

/// The IP address of a host after a restart.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum RestartAddress {
    /// The host keeps its address.
    #[default]
    Kept,
    /// The host gets an unused address, and its names follow. The old address no longer answers.
    /// Only for programs with sockets.
    New,
}

impl RestartAddress {
    pub(super) fn check(self, at: &FieldCursor<'_>) {
        if self == RestartAddress::New {
            at.key("address").require(Requirement::Sockets("address"));
        }
    }
}

pub(super) fn check_ports(ports: Option<&[u16]>, at: &FieldCursor<'_>) {
    let (Some(ports), at) = (ports, at.key("ports")) else { return };
    at.require(Requirement::Sockets("ports"));
    if ports.is_empty() {
        at.error_with_help("`ports` is empty", "omit it to match all ports");
    }
}
