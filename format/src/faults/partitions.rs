//! Faults that cut the network.

use super::chances::check_kinds;
use seedbed_sim::{CLIENT_REPLY, CLIENT_REQUEST};

use super::kind::{Area, FaultKind, fault};
use crate::json::record;
use crate::selector::{Selector, Targets};
use crate::units::Nanos;
use crate::validate::{At, check_overlap, check_pairwise, check_range};

const AREA: Area = Area::Partitions;

fault! {
    /// Cuts the network, in exactly one of these forms: `groups`, `isolate`, `one_way`, `bridge`,
    /// `majorities_ring`, `minority`, `halves` or `clients`.
    pub struct Partition {
        /// Hosts of different groups cannot reach one another; hosts in no group are not cut. If
        /// groups overlap when they resolve, the first wins.
        groups: Option<Vec<Targets>>,
        /// Each of these hosts is cut off from every other host.
        isolate: Option<Targets>,
        /// Messages from some hosts to others are lost; answers still arrive.
        one_way: Option<Direction>,
        /// This host (`"random"` draws it) sees every other one; those fall into two drawn halves
        /// that do not see each other. As Jepsen's `bridge`.
        bridge: Option<Targets>,
        /// Each host sees a majority, itself included, and no two see the same one: the hosts stand
        /// in a ring of drawn order, and each sees its nearest neighbours on both sides. As
        /// Jepsen's `majorities-ring`; needs four hosts.
        majorities_ring: bool = false => omitted,
        /// A drawn minority of drawn size is split off from the others.
        minority: bool = false => omitted,
        /// The hosts fall into two drawn halves; of an odd number the second has one more.
        halves: bool = false => omitted,
        /// Clients cannot reach some hosts, nor hear from them; hosts are not cut from each other.
        clients: Option<ClientCut>,
        /// Only messages of these kinds are cut; of all kinds if absent. What clients ask and hear
        /// is `client-request` and `client-reply`.
        kinds: Option<Vec<String>>,
        /// The partition comes and goes, for as long as it lasts.
        flap: Option<Flap>,
    }
    lasts: "How long; until a heal if absent.",
    models: "A switch, a link or a firewall rule that fails: hosts that are up and cannot reach \
             each other, all of them or only some. (Alquraan et al., An Analysis of \
             Network-Partitioning Failures in Cloud Systems, OSDI 2018; Alfatafta et al., Toward a \
             Generic Fault Tolerance Technique for Partial Network Partitioning, OSDI 2020)",
    example: r#"{ "partition": { "at": "2s", "groups": [["leader"], ["rest"]], "for": "2s" } }"#,
    evidence: "`messages.cut` counts what was sent into it.",
}

impl FaultKind for Partition {
    fn check(&self, at: &At<'_>) {
        let help = "write exactly one of `groups`, `isolate`, `one_way`, `bridge`, \
                    `majorities_ring`, `minority`, `halves` and `clients`";
        match self.shapes().iter().flatten().count() {
            0 => at.wrong_help("it does not say what is cut", help),
            1 => {}
            _ => at.wrong_help("it says what is cut in more than one way", help),
        }
        self.check_hosts(at);
        check_cut_kinds(self, at);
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
                at.wrong_help("one group is cut off from nothing", help);
            }
            check_overlap(groups, &at);
        }
    }
}

record! {
    /// The links of one direction.
    #[derive(Eq)]
    pub struct Direction {
        /// The senders.
        from: Targets,
        /// The receivers.
        to: Targets,
    }
}

record! {
    /// Which clients are cut off from which hosts.
    #[derive(Eq)]
    pub struct ClientCut {
        /// The clients; all if absent.
        select: Targets = Targets(vec![Selector::Clients]),
        /// The hosts.
        from: Targets,
    }
}

record! {
    /// How a partition comes and goes: both times are drawn anew each time, between two bounds. It
    /// begins cut.
    #[derive(Copy, Eq)]
    pub struct Flap {
        /// How long it cuts, at least and at most.
        #[range("1ns..87600h", usual = "1ms..1h")]
        on: (Nanos, Nanos),
        /// How long it lets up, at least and at most.
        #[range("1ns..87600h", usual = "1ms..1h")]
        off: (Nanos, Nanos),
    }
}

/// What a partition cuts, once validation has seen that exactly one form is given.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum PartitionShape<'a> {
    /// Between groups.
    Groups(&'a [Targets]),
    /// Each of these from every other host.
    Isolate(&'a Targets),
    /// One direction.
    OneWay(&'a Direction),
    /// All but these, into two halves.
    Bridge(&'a Targets),
    /// All hosts, from those far off in a ring.
    MajoritiesRing,
    /// A drawn minority from the others.
    Minority,
    /// One drawn half from the other.
    Halves,
    /// Clients from hosts.
    Clients(&'a ClientCut),
}

/// A bridge needs two hosts that it is between.
pub const BRIDGE_HOSTS_MIN: u64 = 3;

/// A minority of two hosts is nobody.
const MINORITY_HOSTS_MIN: u64 = 3;

const HALVES_HOSTS_MIN: u64 = 2;

/// Among three hosts, majorities that see each other are no ring but a line: a bridge.
pub const RING_HOSTS_MIN: u64 = 4;

impl Partition {
    /// What it cuts. If a file gives several forms (which validation refuses), the first counts,
    /// and no form at all is no group.
    #[must_use]
    pub fn shape(&self) -> PartitionShape<'_> {
        self.shapes().into_iter().flatten().next().unwrap_or(PartitionShape::Groups(&[]))
    }

    /// Each form that is given.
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

    fn check_hosts(&self, at: &At<'_>) {
        let (form, hosts_min) = match self.shape() {
            PartitionShape::Bridge(_) => ("bridge", BRIDGE_HOSTS_MIN),
            PartitionShape::MajoritiesRing => ("majorities_ring", RING_HOSTS_MIN),
            PartitionShape::Minority => ("minority", MINORITY_HOSTS_MIN),
            PartitionShape::Halves => ("halves", HALVES_HOSTS_MIN),
            PartitionShape::Groups(_)
            | PartitionShape::Isolate(_)
            | PartitionShape::OneWay(_)
            | PartitionShape::Clients(_) => return,
        };
        let (at, hosts) = (at.key(form), at.scenario.nodes.count());
        if form == "majorities_ring" {
            check_pairwise(form, "use `bridge` or `halves`, or fewer hosts", &at);
        }
        if hosts < hosts_min {
            let message = format!("it needs {hosts_min} hosts or more, and there are {hosts}");
            if form == "majorities_ring" {
                let help = "three hosts that each see another majority are a `bridge`";
                at.wrong_help(message, help);
            } else {
                at.wrong(message);
            }
        }
    }
}

/// The kinds must be such as may be sent where the partition cuts.
fn check_cut_kinds(partition: &Partition, at: &At<'_>) {
    check_kinds(partition.kinds.as_ref(), at);
    let among_hosts = match partition.shape() {
        // These may name clients, too.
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
            Some(true) => at.refuse(of_client, "hosts send none of these to each other"),
            Some(false) => at.refuse(!of_client, "clients send and hear none of these"),
            None => {}
        }
    }
}

fn check_flap(flap: &Flap, at: &At<'_>) {
    for (key, (shortest, longest)) in [("on", flap.on), ("off", flap.off)] {
        let at = at.key(key);
        check_range(shortest, longest, &at);
    }
}

fn check_clients(cut: &ClientCut, at: &At<'_>) {
    let is_client =
        |selector: &Selector| matches!(selector, Selector::Clients | Selector::Client(_));
    for (selector, at) in at.key("select").each(&cut.select.0) {
        if !is_client(selector) {
            let help = "hosts are cut from each other by `groups`";
            at.wrong_help(format!("`{selector}` is no client"), help);
        }
    }
    for (selector, at) in at.key("from").each(&cut.from.0) {
        if is_client(selector) {
            at.wrong(format!("`{selector}` is no host"));
        }
    }
}
