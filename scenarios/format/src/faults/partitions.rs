//! Network partitions.

use seedbed_sim::control::{CLIENT_REPLY, CLIENT_REQUEST};
use serde::{Deserialize, Serialize};

use super::RandomKind;
use super::chances::check_kinds;
use super::check::{FieldCursor, Requirement};
use super::declare::{Area, FaultSettings, fault};
use super::sockets::check_ports;
use crate::notation::is_default;
use crate::schema::derive::*;
use crate::selector::{Selector, Targets};
use crate::units::Nanos;

const AREA: Area = Area::Partitions;

fault! {
    /// Partitions the network. Set exactly one of `groups`, `isolate`, `one_way`, `bridge`,
    /// `majorities_ring`, `minority`, `halves` and `clients`.
    pub struct Partition {
        /// Hosts in different groups cannot reach each other. Hosts in no group are not affected. A
        /// host that matches several groups belongs to the first.
        pub groups: Option<Vec<Targets>>,
        /// Each of these hosts is cut off from every other host.
        pub isolate: Option<Targets>,
        /// Drops messages in one direction. The reverse direction still works.
        pub one_way: Option<Direction>,
        /// The host that bridges a partition. The other hosts form two random halves, which can
        /// reach this host but not each other. `"random"` picks any host. Like Jepsen's `bridge`.
        pub bridge: Option<Targets>,
        /// Each host can reach a different majority, which includes itself. The hosts form a ring
        /// in random order, and each reaches only its nearest neighbours. Needs at least four
        /// hosts. Like Jepsen's `majorities-ring`.
        #[serde(default, skip_serializing_if = "is_default")]
        pub majorities_ring: bool,
        /// Cuts off a random minority of random size.
        #[serde(default, skip_serializing_if = "is_default")]
        pub minority: bool,
        /// Splits the hosts into two random halves. With an odd number, the second half is larger.
        #[serde(default, skip_serializing_if = "is_default")]
        pub halves: bool,
        /// Cuts clients off from some hosts, in both directions. Links between hosts are not
        /// affected.
        pub clients: Option<ClientCut>,
        /// The affected message kinds. Defaults to all. Client messages have the kinds
        /// `client-request` and `client-reply`.
        pub kinds: Option<Vec<String>>,
        /// The affected ports, for programs with sockets. Defaults to all. A connection
        /// matches by the port of its listener, and a datagram by either of its ports.
        #[schemars(extend("range" = super::sockets::PORT_RANGES))]
        pub ports: Option<Vec<u16>>,
        /// Turns the partition on and off repeatedly.
        pub flap: Option<Flap>,
    }
    lasts: "The duration. By default the fault lasts until a heal.",
    models: "A failed switch, link or firewall rule: hosts are up, but some cannot reach each \
         other. (Alquraan et al., An Analysis of Network-Partitioning Failures in Cloud Systems, \
         OSDI 2018; Alfatafta et al., Toward a Generic Fault Tolerance Technique for Partial \
         Network Partitioning, OSDI 2020)",
    example: r#"{ "partition": { "at": "2s", "groups": [["leader"], ["rest"]], "for": "2s" } }"#,
    evidence: "`messages.cut` counts the messages that the partition dropped.",
    fault_class: None,
    traits: {
        shrinkable_lists: &["kinds", "ports"],
        random: Some(RandomKind::Partition),
        weight: 8,
    },
}

impl FaultSettings for Partition {
    fn check(&self, at: &FieldCursor<'_>) {
        let help = "write exactly one of `groups`, `isolate`, `one_way`, `bridge`, \
                    `majorities_ring`, `minority`, `halves` and `clients`";
        match self.shapes().iter().flatten().count() {
            0 => at.error_with_help("the partition does not specify which links to cut", help),
            1 => {}
            _ => at.error_with_help("the partition specifies its links in more than one way", help),
        }
        check_cut_kinds(self, at);
        check_cut_ports(self, at);
        if let Some(flap) = &self.flap {
            check_flap(flap, &at.key("flap"));
        }
        if let Some(clients) = &self.clients {
            check_clients(clients, &at.key("clients"));
        }
        if let Some(groups) = &self.groups {
            let at = at.key("groups");
            if groups.len() < 2 {
                let help = "write two or more, such as [[\"leader\"], [\"rest\"]]";
                at.error_with_help("`groups` needs at least two groups", help);
            }
            at.require(Requirement::DisjointGroups(groups));
        }
    }
}

/// The links from some hosts to others, in one direction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Direction {
    /// The senders.
    pub from: Targets,
    /// The receivers.
    pub to: Targets,
}

/// Which clients are cut off from which hosts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ClientCut {
    /// The clients. Defaults to all.
    #[serde(default = "default_select")]
    pub select: Targets,
    /// The hosts.
    pub from: Targets,
}

fn default_select() -> Targets {
    Targets(vec![Selector::Clients])
}

/// The timing of a flapping partition. Each phase has a new random duration. The first phase is
/// `on`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Flap {
    /// The duration of each partitioned phase, as `[min, max]`.
    #[schemars(extend("range" = Ranges { valid: "1ns..87600h", usual: "1ms..1h" }))]
    pub on: (Nanos, Nanos),
    /// The duration of each connected phase, as `[min, max]`.
    #[schemars(extend("range" = Ranges { valid: "1ns..87600h", usual: "1ms..1h" }))]
    pub off: (Nanos, Nanos),
}

/// The validated form of a [`Partition`].
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum PartitionShape<'a> {
    /// Cuts the links between groups.
    Groups(&'a [Targets]),
    /// Cuts each of these hosts off from all others.
    Isolate(&'a Targets),
    /// Cuts one direction.
    OneWay(&'a Direction),
    /// Splits all other hosts into two halves.
    Bridge(&'a Targets),
    /// Cuts each host off from the distant hosts in a ring.
    MajoritiesRing,
    /// Cuts off a random minority.
    Minority,
    /// Splits the hosts into random halves.
    Halves,
    /// Cuts clients off from hosts.
    Clients(&'a ClientCut),
}

/// A bridge needs one host on each side.
pub const BRIDGE_HOSTS_MIN: u64 = 3;

/// With three hosts, a ring of majorities degenerates into a bridge.
pub const RING_HOSTS_MIN: u64 = 4;

impl Partition {
    /// The form of the partition. Validation requires exactly one. If several are set, returns the
    /// first. If none is set, returns an empty list of groups.
    #[must_use]
    pub fn shape(&self) -> PartitionShape<'_> {
        self.shapes().into_iter().flatten().next().unwrap_or(PartitionShape::Groups(&[]))
    }

    fn shapes(&self) -> [Option<PartitionShape<'_>>; 8] {
        [
            self.groups.as_deref().map(PartitionShape::Groups),
            self.isolate.as_ref().map(PartitionShape::Isolate),
            self.one_way.as_ref().map(PartitionShape::OneWay),
            self.bridge.as_ref().map(PartitionShape::Bridge),
            self.majorities_ring.then_some(PartitionShape::MajoritiesRing),
            self.minority.then_some(PartitionShape::Minority),
            self.halves.then_some(PartitionShape::Halves),
            self.clients.as_ref().map(PartitionShape::Clients),
        ]
    }
}

/// Rejects message kinds that never travel on the links being cut.
fn check_cut_kinds(partition: &Partition, at: &FieldCursor<'_>) {
    check_kinds(partition.kinds.as_ref(), at);
    let among_hosts = match partition.shape() {
        // These forms can name both hosts and clients, so they allow any message kind.
        PartitionShape::Groups(_) | PartitionShape::OneWay(_) => None,
        PartitionShape::Clients(_) => Some(false),
        PartitionShape::Isolate(_)
        | PartitionShape::Bridge(_)
        | PartitionShape::MajoritiesRing
        | PartitionShape::Minority
        | PartitionShape::Halves => Some(true),
    };
    let Some(kinds) = &partition.kinds else { return };
    for (kind, at) in at.key("kinds").each(kinds) {
        let of_client = [CLIENT_REQUEST, CLIENT_REPLY].contains(&kind.as_str());
        match among_hosts {
            Some(true) => at.error_if(
                of_client,
                "this partition cuts only links between hosts, which carry no client messages",
            ),
            Some(false) => at.error_if(
                !of_client,
                "this partition cuts only client links; use `client-request` or `client-reply`",
            ),
            None => {}
        }
    }
}

fn check_cut_ports(partition: &Partition, at: &FieldCursor<'_>) {
    check_ports(partition.ports.as_deref(), at);
    let others = [("kinds", partition.kinds.is_some()), ("clients", partition.clients.is_some())];
    for (key, is_set) in others {
        if is_set && partition.ports.is_some() {
            let message = format!("a partition cannot combine `ports` with `{key}`");
            at.key("ports").key_error(message, Some("keep one"));
        }
    }
}

fn check_flap(flap: &Flap, at: &FieldCursor<'_>) {
    for (key, (shortest, longest)) in [("on", flap.on), ("off", flap.off)] {
        let at = at.key(key);
        at.require(Requirement::Range(shortest, longest));
    }
}

fn check_clients(cut: &ClientCut, at: &FieldCursor<'_>) {
    let is_client = |selector: &Selector| {
        matches!(selector.without_count(), Selector::Clients | Selector::Client(_))
    };
    for (selector, at) in at.key("select").each(&cut.select.0) {
        if !is_client(selector) {
            let help = "use `groups` to cut hosts off from each other";
            at.error_with_help(format!("`{selector}` is not a client"), help);
        }
    }
    for (selector, at) in at.key("from").each(&cut.from.0) {
        if is_client(selector) {
            at.error(format!("`{selector}` is not a host"));
        }
    }
}
