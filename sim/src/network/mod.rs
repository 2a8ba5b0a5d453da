//! Decides the outcome of each message, using integer arithmetic and one random word per message.
//!
//! Each decision is derived from that word independently of the other settings. For example,
//! turning `loss` off does not change any latency.

pub(crate) mod addresses;
mod base_settings;
mod bottleneck;
mod burst;
mod capacity;
mod client_kinds;
mod config;
mod connection;
mod encounters;
mod link_index;
mod links;
pub(crate) mod payload;
pub(crate) mod port_claims;
mod port_filter;
mod shaping;
mod switch;
mod tampering;
mod tcp_timers;
mod transport;
mod zones;

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

pub(crate) use self::addresses::{AddressTable, address_of, ephemeral_port};
use self::capacity::Transmitter;
pub use self::capacity::{BusyPeriod, Capacity};
pub(crate) use self::capacity::{Cargo, Packet};
pub use self::client_kinds::{
    CLIENT_REPLY, CLIENT_REPLY_KIND, CLIENT_REQUEST, CLIENT_REQUEST_KIND,
};
pub use self::config::{LinkConfig, NetworkConfig, ZonesConfig};
pub use self::connection::{CONNECTION_WINDOW, ConnectionError, ConnectionId};
pub(crate) use self::connection::{
    Connections, Content, EndId, FinState, GatedOutputs, Inbound, LossStreak, Phase, Segment,
};
pub(crate) use self::port_claims::{PortClaim, TimeWait, wildcard_for};
pub use self::port_filter::PortFilter;
pub(crate) use self::port_filter::{PacketPorts, PortMatches};
pub use self::tcp_timers::TcpTimers;
pub(crate) use self::tcp_timers::{Awaited, SocketTimer};
pub use self::transport::{ConnectionTimeouts, Transport, TransportNeeds};

use crate::util::distribution::Distribution;
use crate::util::id::NodeId;
use crate::util::rng::{Probability, mix, scale};
use crate::util::time::{SimTime, duration_nanos};

use self::burst::BurstLoss;
use self::encounters::Encounters;
use self::link_index::{HeldLinks, LinkIndex};
use self::links::LinkId;
pub use self::links::{LinkFilter, Links, NodeSet};
pub use self::shaping::Shaping;
use self::shaping::{ActiveShaping, RouteChanges};
use self::switch::SwitchPorts;
pub use self::switch::SwitchPortsConfig;
pub(crate) use self::tampering::{Tampering, copy_word, flip_bits, other_host};
use self::zones::Zones;

/// Lanes for [`mix`], which derives independent values from a message's random word. Loss and
/// latency need no lane. Loss uses the word's low half, and latency uses its high bits.
mod lane {
    pub(super) const JITTER: u64 = 1;
    pub(super) const REORDER: u64 = 2;
    pub(super) const DUPLICATE: u64 = 3;
    pub(super) const COPY_LATENCY: u64 = 4;
    pub(super) const HELD_BACK: u64 = 5;
    /// Retransmission `n` uses the lane `RETRANSMIT + n`.
    pub(super) const RETRANSMIT: u64 = 1 << 32;
}

/// The network's decisions about one message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Route {
    pub(crate) fate: Delivery,
    /// The arrival time of a duplicate, ignoring clogs.
    pub(crate) copy: Option<SimTime>,
    pub(crate) tampering: Tampering,
    pub(crate) copy_tampering: Tampering,
}

impl Route {
    /// A route without duplication, corruption or misdirection.
    #[inline]
    pub(crate) const fn of(fate: Delivery) -> Route {
        Route { fate, copy: None, tampering: Tampering::NONE, copy_tampering: Tampering::NONE }
    }

    /// Whether the message or its duplicate is corrupted or misdirected.
    #[inline]
    pub(crate) fn is_tampered(&self) -> bool {
        self.tampering != Tampering::NONE || self.copy_tampering != Tampering::NONE
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Delivery {
    Arrives(SimTime),
    /// Waits on a clogged link, and arrives this many nanoseconds after the release.
    Clogged(u64),
    Lost,
    Cut,
    /// Waits on a limited link, and arrives this many nanoseconds after its transmission.
    Queued(u64),
    /// The link has a stream, limited bandwidth or a port filter, which need the slow path.
    SlowPath,
}

/// The action that a [`MessageRule`] applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum MessageAction {
    /// The network drops the message.
    Lose,
    /// The message arrives twice.
    Duplicate,
    /// The message arrives this many nanoseconds later.
    Delay(u64),
}

/// Targets the `nth` matching message that is sent after the rule was added.
///
/// Client messages use connections, so they are never duplicated.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct MessageRule {
    /// Only from these hosts; any if empty.
    pub from: Vec<NodeId>,
    /// Only to these hosts; any if empty.
    pub to: Vec<NodeId>,
    /// Only this kind; any if `None`. A kind is an index into the protocol's kinds,
    /// [`crate::control::CLIENT_REQUEST_KIND`] or [`crate::control::CLIENT_REPLY_KIND`].
    pub kind: Option<u16>,
    /// The position among the matching messages, starting at 1.
    pub nth: u64,
    /// The action to apply.
    pub action: MessageAction,
}

#[derive(Clone, Debug)]
struct ActiveRule {
    hold: u32,
    rule: MessageRule,
    seen: u64,
}

/// The effect of a hold on its links.
#[derive(Clone, Copy, Debug)]
pub(crate) enum LinkEffect<'a> {
    Cut,
    Clog,
    Shape(&'a Shaping),
    CutKinds(&'a [u16]),
    CutPorts(&'a PortFilter),
    Throttle(Capacity),
}

/// Networks with at most this many hosts and clients store links as pairs, for faster lookup.
/// Digests depend on this number.
const LISTED_NODES_MAX: usize = 512;

/// The pairs of nodes that have ever had a connection, a transmitter or a clogged message. The set
/// stores each pair in both directions.
#[derive(Clone, Debug, Default)]
pub(crate) struct Contacts(BTreeSet<LinkId>);

impl Contacts {
    #[cold]
    pub(crate) fn add(&mut self, one: NodeId, other: NodeId) {
        if self.0.insert((one, other)) {
            self.0.insert((other, one));
        }
    }

    pub(crate) fn contains(&self, one: NodeId, other: NodeId) -> bool {
        self.0.contains(&(one, other))
    }

    fn peers(&self, node: NodeId) -> impl Iterator<Item = NodeId> {
        let pairs = self.0.range((node, NodeId::host(0))..);
        pairs.take_while(move |pair| pair.0 == node).map(|pair| pair.1)
    }

    /// Returns the links in `links` that may have a connection, a transmitter or a clogged
    /// message. Explicit pairs are always included. A product's links are included only if
    /// they are in this set.
    pub(crate) fn within(&self, links: &Links) -> Vec<LinkId> {
        let mut found = links.pairs.clone();
        for product in &links.products {
            for &node in product.smaller_side().iter() {
                let is_sender = product.is_keyed_by_sender();
                let link = |peer| if is_sender { (node, peer) } else { (peer, node) };
                found.extend(self.peers(node).map(link).filter(|link| product.contains(*link)));
            }
        }
        found
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Network {
    /// The distinct link settings, called classes. The first is the default.
    classes: Vec<LinkConfig>,
    /// True while every link behaves like `classes[0]`, so routing needs no lookup.
    plain: bool,
    /// The latency of all links, if `plain` is true and they have no other effect.
    quiet_latency: Option<Distribution>,
    /// The number of hosts and clients.
    nodes: usize,
    /// Per-link overrides, as indices into `classes`. The highest index wins.
    own_classes: LinkIndex,
    cuts: LinkIndex,
    clogs: LinkIndex,
    pub(crate) contacts: Contacts,
    pub(crate) checks_addressee: bool,
    pub(crate) overhead: u64,
    pub(crate) has_checksums: bool,
    zones: Option<Box<Zones>>,
    /// The burst state of links with correlated loss.
    losses: BurstLoss,
    shapings: HeldLinks<ActiveShaping>,
    /// The message kinds that each fault drops.
    kind_cuts: HeldLinks<Vec<u16>>,
    port_cuts: HeldLinks<PortFilter>,
    /// Whether any fault so far has had a port filter.
    pub(crate) filters_ports: bool,
    pub(crate) port_matches: PortMatches,
    throttles: HeldLinks<Capacity>,
    rules: Vec<ActiveRule>,
    encounters: Encounters,
    /// Whether any class has limited capacity.
    has_capacities: bool,
    /// The transmitter of each link that has ever been limited.
    transmitters: BTreeMap<LinkId, Transmitter>,
    /// The shared bandwidth limits of hosts and zones, if any.
    switches: Option<Box<SwitchPorts>>,
    transport: Transport,
    pub(crate) timeouts: ConnectionTimeouts,
    /// The transports that the protocol has declared.
    pub(crate) needs: TransportNeeds,
}

impl Network {
    pub(crate) fn new(config: NetworkConfig, nodes: usize, clients: usize) -> Self {
        let ports = || Box::new(SwitchPorts::new(&config.ports, &config.zones.hosts));
        let mut network = Network {
            checks_addressee: config.addressee,
            overhead: config.overhead,
            has_checksums: config.checksum,
            switches: config.ports.is_limited().then(ports),
            classes: vec![config.everywhere],
            nodes: nodes + clients,
            transport: config.transport,
            timeouts: config.timeouts,
            ..Network::default()
        };
        if !config.zones.pairs.is_empty() {
            network.zones = Some(Box::new(Zones::new(config.zones, &mut network.classes)));
        }
        for (mut links, class) in config.links {
            network.list_if_small(&mut links);
            network.own_classes.replace(network.classes.len() as u32, &Links::default(), &links);
            network.classes.push(class);
        }
        network.has_capacities = network.classes.iter().any(|class| class.capacity.is_limited());
        network.update_fast_path();
        network
    }

    /// Fast path: the arrival time of a message sent now, if the network only adds latency.
    #[inline(always)]
    pub(crate) fn quiet_arrival(&self, word: u64, now: SimTime) -> Option<SimTime> {
        let latency = self.quiet_latency.as_ref()?;
        Some(now.saturating_add_nanos(latency.sample(word)))
    }

    /// Routes a message of `kind` that is sent now.
    #[inline(always)]
    pub(crate) fn route(
        &mut self,
        from: NodeId,
        to: NodeId,
        kind: u16,
        word: u64,
        now: SimTime,
    ) -> Route {
        if self.plain {
            let class = &self.classes[0];
            return base_route(class, class.loss.hits(word as u32), word, now);
        }
        self.route_by_link((from, to), kind, word, now)
    }

    #[inline(never)]
    fn route_by_link(&mut self, (from, to): LinkId, kind: u16, word: u64, now: SimTime) -> Route {
        if self.is_stream(from, to) || self.is_limited(from, to) || self.filters_ports {
            return Route::of(Delivery::SlowPath);
        }
        self.route_bare((from, to), kind, PacketPorts::None, word, now)
    }

    /// Routes a message, ignoring streams and bandwidth.
    pub(crate) fn route_bare(
        &mut self,
        link: LinkId,
        kind: u16,
        ports: PacketPorts,
        word: u64,
        now: SimTime,
    ) -> Route {
        let changes = self.apply_rules(link, kind, true);
        if self.is_port_cut(link, ports) {
            return Route::of(Delivery::Cut);
        }
        self.route_changed(link, kind, ports, changes, word, now)
    }

    fn route_changed(
        &mut self,
        (from, to): LinkId,
        kind: u16,
        ports: PacketPorts,
        mut changes: RouteChanges,
        word: u64,
        now: SimTime,
    ) -> Route {
        let class = &self.classes[self.class_of(from, to)];
        self.shapings.for_each_mut((from, to), |hold, active| {
            let is_on_port = |filter| self.port_matches.test(filter, ports);
            if active.shaping.is_for(kind) && active.shaping.ports.as_ref().is_none_or(is_on_port) {
                self.encounters.record(hold);
                changes.add_shaping(active, (from, to), word, class);
            }
        });
        let lost = self.losses.hits((from, to), class.loss, class.loss_correlation, word as u32);
        let mut route = base_route(class, lost, word, now);
        if class.tampers()
            && let Delivery::Arrives(_) = route.fate
        {
            route.tampering = Tampering::sample(class.corrupt, class.misdirect, word);
            route.copy_tampering =
                Tampering::sample(class.corrupt, class.misdirect, copy_word(word));
        }
        changes.make(&mut route, word, now, class);
        if self.meet_cuts((from, to)) || self.meet_kind_cuts((from, to), kind) {
            return Route::of(Delivery::Cut);
        }
        if self.meet_clogs((from, to))
            && let Delivery::Arrives(at) = route.fate
        {
            route.fate = Delivery::Clogged((at - now).as_nanos() as u64);
        }
        route
    }

    /// Whether a fault cuts the link for packets with these ports.
    #[inline(always)]
    pub(crate) fn is_port_cut(&self, link: LinkId, ports: PacketPorts) -> bool {
        let mut is_cut = false;
        if ports != PacketPorts::None {
            self.port_cuts.for_each(link, |_, filter| {
                if self.port_matches.test(filter, ports) {
                    is_cut = true;
                }
            });
        }
        is_cut
    }

    /// Returns the class of a link. A per-link override wins over the zone settings, and those win
    /// over the default.
    #[inline(always)]
    fn class_of(&self, from: NodeId, to: NodeId) -> usize {
        let mut own = 0;
        self.own_classes.for_each((from, to), |class| own = own.max(class));
        match (own, &self.zones) {
            (0, Some(zones)) => zones.class(from, to).unwrap_or(0),
            _ => own as usize,
        }
    }

    /// Applies the cuts and clogs of the new link to a misdirected message.
    pub(crate) fn reroute(
        &self,
        (from, to): LinkId,
        kind: u16,
        fate: Delivery,
        now: SimTime,
    ) -> Delivery {
        match fate {
            Delivery::Lost | Delivery::Cut | Delivery::SlowPath => fate,
            _ if self.meet_cuts((from, to)) || self.meet_kind_cuts((from, to), kind) => {
                Delivery::Cut
            }
            Delivery::Arrives(at) if self.is_clogged(from, to) => {
                Delivery::Clogged((at - now).as_nanos() as u64)
            }
            Delivery::Queued(delay_ns) if self.is_clogged(from, to) => Delivery::Clogged(delay_ns),
            Delivery::Arrives(_) | Delivery::Clogged(_) | Delivery::Queued(_) => fate,
        }
    }

    /// Counts the message in each matching rule, and returns the combined actions.
    fn apply_rules(&mut self, (from, to): LinkId, kind: u16, is_datagram: bool) -> RouteChanges {
        let mut changes = RouteChanges::default();
        for active in &mut self.rules {
            let rule = &active.rule;
            // Connections never duplicate messages, so this rule does not count them.
            if !is_datagram && rule.action == MessageAction::Duplicate {
                continue;
            }
            if (rule.from.is_empty() || rule.from.binary_search(&from).is_ok())
                && (rule.to.is_empty() || rule.to.binary_search(&to).is_ok())
                && rule.kind.is_none_or(|only| only == kind)
            {
                active.seen += 1;
                if active.seen == rule.nth {
                    changes.add_action(rule.action);
                }
            }
        }
        changes
    }

    /// Whether the rule of `hold` has matched its target message.
    pub(crate) fn rule_met(&self, hold: u32) -> bool {
        self.rules.iter().any(|active| active.hold == hold && active.seen >= active.rule.nth)
    }

    /// In a small network, expands `links` into an explicit list of pairs.
    pub(crate) fn list_if_small(&self, links: &mut Links) {
        if self.nodes <= LISTED_NODES_MAX {
            *links = links.iter().collect::<Vec<_>>().into();
        }
    }

    /// Changes the links of a hold from `old` to `new`. `old` is empty when the hold begins, and
    /// `new` is empty when it ends.
    pub(crate) fn set_links(
        &mut self,
        hold: u32,
        effect: LinkEffect<'_>,
        old: &Links,
        new: &Links,
    ) {
        self.encounters.add_hold(hold);
        match effect {
            LinkEffect::Cut => self.cuts.replace(hold, old, new),
            LinkEffect::Clog => self.clogs.replace(hold, old, new),
            LinkEffect::Shape(shaping) => {
                self.filters_ports |= shaping.ports.is_some();
                let active =
                    ActiveShaping { shaping: shaping.clone(), losses: BurstLoss::default() };
                self.shapings.replace(hold, old, new, active);
            }
            LinkEffect::CutKinds(kinds) => self.kind_cuts.replace(hold, old, new, kinds.to_vec()),
            LinkEffect::CutPorts(filter) => {
                self.filters_ports = true;
                self.port_cuts.replace(hold, old, new, filter.clone());
            }
            LinkEffect::Throttle(capacity) => self.throttles.replace(hold, old, new, capacity),
        }
        self.update_fast_path();
    }

    /// Routes one transmission attempt of a segment on an unblocked link. The first attempt
    /// gets the same outcome as a datagram would. Each retransmission derives a new random word.
    pub(crate) fn route_segment(
        &mut self,
        link: LinkId,
        Segment { content, kind, mut word, attempts, .. }: Segment,
        ports: PacketPorts,
        now: SimTime,
    ) -> Delivery {
        let mut changes = RouteChanges::default();
        if attempts > 0 {
            word = mix(word, lane::RETRANSMIT + u64::from(attempts));
        } else if let Content::Message(_) = content {
            // Message rules count neither retransmissions nor control segments.
            changes = self.apply_rules(link, kind, false);
        }
        if let Some(at) = self.quiet_arrival(word, now) {
            return Delivery::Arrives(at);
        }
        let route = self.route_changed(link, kind, ports, changes, word, now);
        // The receiver discards corrupted and misdirected segments.
        if route.tampering == Tampering::NONE { route.fate } else { Delivery::Lost }
    }

    /// Whether all links only add latency, so that none needs a look at its faults.
    #[inline(always)]
    pub(crate) fn is_quiet(&self) -> bool {
        self.quiet_latency.is_some()
    }

    /// Whether `ctx.send` uses streams.
    pub(crate) fn has_streams(&self) -> bool {
        self.transport == Transport::Stream
    }

    /// Whether the link uses a stream. Client links never do.
    pub(crate) fn is_stream(&self, from: NodeId, to: NodeId) -> bool {
        self.has_streams() && !from.is_client() && !to.is_client()
    }

    /// The link's mean latency without faults.
    pub(crate) fn mean_latency_ns(&self, from: NodeId, to: NodeId) -> u64 {
        self.classes[self.class_of(from, to)].latency.mean_ns()
    }

    /// Whether a fault cuts or clogs the link.
    pub(crate) fn is_blocked(&self, from: NodeId, to: NodeId) -> bool {
        self.is_cut(from, to) || self.is_clogged(from, to)
    }

    #[inline(always)]
    pub(crate) fn is_cut(&self, from: NodeId, to: NodeId) -> bool {
        self.cuts.contains((from, to))
    }

    #[inline(always)]
    pub(crate) fn is_clogged(&self, from: NodeId, to: NodeId) -> bool {
        self.clogs.contains((from, to))
    }

    pub(crate) fn add_rule(&mut self, hold: u32, mut rule: MessageRule) {
        rule.from.sort_unstable();
        rule.to.sort_unstable();
        self.rules.push(ActiveRule { hold, rule, seen: 0 });
        self.update_fast_path();
    }

    /// Ends the rule of a hold.
    pub(crate) fn release(&mut self, hold: u32) {
        self.rules.retain(|active| active.hold != hold);
        self.update_fast_path();
    }

    /// Charges the host and zone ports for a message. Returns the added delay in nanoseconds.
    #[inline]
    pub(crate) fn pass_ports(&mut self, from: NodeId, to: NodeId, size: u64, now: SimTime) -> u64 {
        self.switches.as_mut().map_or(0, |ports| ports.pass(from, to, size, now))
    }

    fn update_fast_path(&mut self) {
        self.plain = self.classes.len() == 1
            && self.cuts.is_empty()
            && self.clogs.is_empty()
            && self.shapings.is_empty()
            && self.kind_cuts.is_empty()
            && self.port_cuts.is_empty()
            && self.rules.is_empty()
            && !self.has_bottlenecks()
            && self.switches.is_none()
            && !self.has_streams()
            && self.classes[0].is_simple();
        let is_quiet = self.plain && self.classes[0].is_quiet();
        self.quiet_latency = is_quiet.then(|| self.classes[0].latency.clone());
    }
}

#[inline]
fn base_route(class: &LinkConfig, lost: bool, word: u64, now: SimTime) -> Route {
    let mut delay_ns = class.latency.sample(word);
    if !class.jitter.is_zero() {
        let jitter_ns = duration_nanos(class.jitter).saturating_add(1);
        delay_ns = delay_ns.saturating_add(scale(mix(word, lane::JITTER), jitter_ns));
    }
    if class.reorder != Probability::NEVER {
        let held_by = class.reorder_delay.as_ref();
        let held_ns = reorder_delay_ns(class.reorder, held_by, mix(word, lane::REORDER), class);
        delay_ns = delay_ns.saturating_add(held_ns);
    }
    if lost {
        return Route::of(Delivery::Lost);
    }
    let mut route = Route::of(Delivery::Arrives(now.saturating_add_nanos(delay_ns)));
    if class.duplicate.hits(mix(word, lane::DUPLICATE) as u32) {
        let copy_ns = class.latency.sample(mix(word, lane::COPY_LATENCY));
        route.copy = Some(now.saturating_add_nanos(copy_ns));
    }
    route
}

/// The reordering delay, or 0 if the message is not reordered. If `held_by` is `None`, the delay is
/// up to eight times the mean latency.
#[inline(always)]
fn reorder_delay_ns(
    chance: Probability,
    held_by: Option<&Distribution>,
    word: u64,
    class: &LinkConfig,
) -> u64 {
    if chance.hits(word as u32) { held_back_ns(held_by, word, class) } else { 0 }
}

#[cold]
fn held_back_ns(held_by: Option<&Distribution>, word: u64, class: &LinkConfig) -> u64 {
    match held_by {
        Some(distribution) => distribution.sample(mix(word, lane::HELD_BACK)),
        None => scale(word, class.latency.mean_ns().saturating_mul(8).saturating_add(1)),
    }
}

#[cfg(test)]
mod tests;
