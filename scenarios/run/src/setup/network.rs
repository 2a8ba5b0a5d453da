//! Builds the network configuration: defaults first, then zones, then individual links.

use std::collections::BTreeMap;
use std::rc::Rc;

use seedbed_format::{
    Bandwidth, Latency, LinkFields, LinkSettings, Nanos, NetworkSettings, QUEUE_DEFAULT, Scenario,
    Selector, Size, Targets,
};
use seedbed_sim::control::{
    Capacity, ConnectionTimeouts, LinkConfig, Links, NetworkConfig, NodeSet, SwitchPortsConfig,
    Transport, ZonesConfig,
};
use seedbed_sim::{NodeId, VecMap};

use super::build::duration;
use super::topology::Topology;

/// Link settings by source and destination zone. Pairs without settings of their own are absent.
type ZonePairs = BTreeMap<(u16, u16), LinkConfig>;

pub(crate) fn build_network(scenario: &Scenario, topology: &Topology) -> NetworkConfig {
    let general = &scenario.network;
    let everywhere = link_config(&LinkConfig::default(), general.link());
    let names: Vec<&str> = scenario.zones.keys().map(String::as_str).collect();
    let mut zones = place(topology, &names);
    let mut pairs = zone_pairs(general, &names, &everywhere);
    let mut links = Vec::new();
    // Cache the resolved hosts, because many entries may name the same large set, such as `all`.
    let mut known_ends = BTreeMap::new();
    for settings in &general.links {
        // Later entries must override earlier ones, but host links always override zone pairs. So
        // once an entry names hosts, store all later entries as host links too.
        match zone_ends(settings, &names).filter(|_| links.is_empty()) {
            Some(ends) => overlay_zones(&mut pairs, &ends, settings, &everywhere),
            None => {
                let [from, to] = [&settings.from, &settings.to].map(|targets| {
                    let end = || Rc::new(LinkEnd::new(&topology.link_ends(targets), &zones));
                    known_ends.entry(&targets.0).or_insert_with(end).clone()
                });
                overlay_links(&mut links, &pairs, (&from, &to), settings, &everywhere);
            }
        }
    }
    zones.pairs = pairs.into_iter().map(|((from, to), class)| (from, to, class)).collect();
    let (checksum, addressee) = (general.checksum, general.addressee);
    let ports = ports(scenario, topology, names.len());
    // `Sim` switches to streams if the protocol needs them.
    let transport = if general.is_stream() { Transport::Stream } else { Transport::Datagram };
    let timeouts = timeouts(general);
    let overhead = general.overhead.map_or(0, |size| size.0);
    NetworkConfig {
        everywhere,
        zones,
        links,
        transport,
        timeouts,
        checksum,
        addressee,
        overhead,
        ports,
    }
}

/// The total bandwidth of each host and zone.
fn ports(scenario: &Scenario, topology: &Topology, zones: usize) -> SwitchPortsConfig {
    let rate = |bandwidth: Option<Bandwidth>| bandwidth.map(|rate| rate.0);
    let general = rate(scenario.network.port);
    let own = scenario.hosts.iter().filter(|settings| settings.port.is_some());
    let mut hosts = Vec::new();
    if general.is_some() || own.clone().next().is_some() {
        hosts = vec![general; topology.hosts.last().map_or(0, |host| host.index() + 1)];
    }
    for settings in own {
        for host in topology.fixed_targets(&settings.select) {
            hosts[host.index()] = rate(settings.port);
        }
    }
    let uplink = rate(scenario.network.uplink);
    SwitchPortsConfig { hosts, zones: uplink.map_or_else(Vec::new, |rate| vec![Some(rate); zones]) }
}

fn timeouts(network: &NetworkSettings) -> ConnectionTimeouts {
    let usual = ConnectionTimeouts::default();
    ConnectionTimeouts {
        dead_link: network.dead_link.map_or(usual.dead_link, duration),
        limits_sockets: network.dead_link.is_some(),
        retransmit: network.retransmit.map_or(usual.retransmit, duration),
    }
}

/// Assigns hosts and clients to numbered zones.
fn place(topology: &Topology, names: &[&str]) -> ZonesConfig {
    let mut config = ZonesConfig::default();
    for (number, name) in names.iter().enumerate() {
        for node in topology.zone_with_clients(name).unwrap_or_default() {
            let list = if node.is_client() { &mut config.clients } else { &mut config.hosts };
            if list.len() <= node.index() {
                list.resize(node.index() + 1, None);
            }
            list[node.index()] = Some(number as u16);
        }
    }
    config
}

/// The latency for each pair of zones. Uses the scenario's value if there is one. Falls back to the
/// opposite direction, and then to the `wan` preset.
fn zone_pairs(settings: &NetworkSettings, names: &[&str], everywhere: &LinkConfig) -> ZonePairs {
    let mut pairs = ZonePairs::new();
    let mut set = |from: &str, to: &str, latency: &Latency| {
        let class = LinkConfig { latency: latency.distribution(), ..everywhere.clone() };
        pairs.extend(
            zone_number(names, from).zip(zone_number(names, to)).map(|zones| (zones, class)),
        );
    };
    if let Some(wan) = settings.wan {
        for (from, to) in names.iter().flat_map(|from| names.iter().map(move |to| (from, to))) {
            if let Some(latency) = wan.latency(from, to) {
                set(from, to, latency);
            }
        }
    }
    let given =
        || settings.zones.iter().flat_map(|(from, row)| row.iter().map(move |cell| (from, cell)));
    for (from, (to, latency)) in given() {
        set(to, from, latency);
    }
    for (from, (to, latency)) in given() {
        set(from, to, latency);
    }
    pairs
}

/// `names` must be sorted.
fn zone_number(names: &[&str], name: &str) -> Option<u16> {
    u16::try_from(names.binary_search(&name).ok()?).ok()
}

/// The source and destination zones of an entry, if it names only zones.
fn zone_ends(settings: &LinkSettings, names: &[&str]) -> Option<(Vec<u16>, Vec<u16>)> {
    let zones = |targets: &Targets| -> Option<Vec<u16>> {
        let number = |selector: &Selector| zone_number(names, selector.plain_name()?);
        targets.0.iter().map(number).collect()
    };
    Some((zones(&settings.from)?, zones(&settings.to)?))
}

fn overlay_zones(
    pairs: &mut ZonePairs,
    (from, to): &(Vec<u16>, Vec<u16>),
    settings: &LinkSettings,
    everywhere: &LinkConfig,
) {
    for from in from {
        for to in to {
            let class = pairs.entry((*from, *to)).or_insert_with(|| everywhere.clone());
            *class = link_config(class, settings.link());
        }
    }
}

/// The senders or the receivers of an entry of `network.links`.
struct LinkEnd {
    all: NodeSet,
    by_zone: VecMap<u16, NodeSet>,
}

impl LinkEnd {
    fn new(nodes: &[NodeId], zones: &ZonesConfig) -> LinkEnd {
        let mut by_zone: BTreeMap<u16, Vec<NodeId>> = BTreeMap::new();
        for node in nodes {
            let list = if node.is_client() { &zones.clients } else { &zones.hosts };
            if let Some(Some(zone)) = list.get(node.index()) {
                by_zone.entry(*zone).or_default().push(*node);
            }
        }
        let by_zone = by_zone.iter().map(|(zone, nodes)| (*zone, NodeSet::new(nodes))).collect();
        LinkEnd { all: NodeSet::new(nodes), by_zone }
    }
}

/// Appends the links of one entry of `network.links`. A link inherits the settings of its zone
/// pair, if there are any. Such links come last, so that they take precedence.
fn overlay_links(
    links: &mut Vec<(Links, LinkConfig)>,
    pairs: &ZonePairs,
    (from, to): (&LinkEnd, &LinkEnd),
    settings: &LinkSettings,
    everywhere: &LinkConfig,
) {
    let mut add = |senders, receivers, base| {
        let between = Links::between(senders, receivers);
        if !between.is_empty() {
            links.push((between, link_config(base, settings.link())));
        }
    };
    add(&from.all, &to.all, everywhere);
    for (zone, senders) in &from.by_zone {
        for ((_, other), base) in pairs.range((*zone, 0)..=(*zone, u16::MAX)) {
            if let Some(receivers) = to.by_zone.get(other) {
                add(senders, receivers, base);
            }
        }
    }
}

fn link_config(base: &LinkConfig, own: LinkFields<'_>) -> LinkConfig {
    LinkConfig {
        latency: own.latency.map_or_else(|| base.latency.clone(), Latency::distribution),
        jitter: own.jitter.map_or(base.jitter, duration),
        loss: own.loss.unwrap_or(base.loss),
        loss_correlation: own.correlation.unwrap_or(base.loss_correlation),
        duplicate: own.duplicate.unwrap_or(base.duplicate),
        reorder: own.reorder.unwrap_or(base.reorder),
        reorder_delay: own
            .reorder_by
            .map(Latency::distribution)
            .or_else(|| base.reorder_delay.clone()),
        corrupt: own.corrupt.unwrap_or(base.corrupt),
        misdirect: own.misdirect.unwrap_or(base.misdirect),
        capacity: capacity(base.capacity, own.bandwidth, own.queue, own.cost),
    }
}

/// The capacity of a link. Each given argument overrides its field of `base`.
pub(crate) fn capacity(
    base: Capacity,
    bandwidth: Option<Bandwidth>,
    queue: Option<Size>,
    cost: Option<Nanos>,
) -> Capacity {
    let usual = base.queue.unwrap_or(QUEUE_DEFAULT.0);
    let given = Capacity {
        bandwidth: bandwidth.map(|rate| rate.0).or(base.bandwidth),
        queue: Some(queue.map_or(usual, |size| size.0)),
        cost: cost.map_or(base.cost, duration),
    };
    if given.is_limited() { given } else { Capacity::default() }
}
