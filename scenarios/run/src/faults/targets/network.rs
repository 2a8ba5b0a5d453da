//! Link and message faults.

use std::time::Duration;

use seedbed_format::{
    self as format, Bandwidth, Clog, LinkChoice, MessageFault, Size, Targets, Throttle,
};
use seedbed_sim::control::{Capacity, KernelFault, Links, MessageRule, NodeSet, Shaping};
use seedbed_sim::rng::Rng;
use seedbed_sim::{NodeId, Probability};

use super::resolver::Resolver;
use super::settings::ShapingSettings;
use crate::faults::choices::{draw_hosts, links_of};
use crate::faults::hold::FaultTarget;
use crate::faults::text::{describe_ports, list};
use crate::setup::network::capacity;
use crate::util::text::percent;
use crate::world::World;

impl Resolver<'_> {
    /// The hosts of a swizzle-clog. The default is a random half of the members, but at least two.
    pub(crate) fn swizzled(&mut self, select: Option<&Targets>) -> Option<Vec<NodeId>> {
        let members = &self.topology.members;
        let mut hosts = match select {
            Some(targets) => self.hosts(targets)?,
            None => draw_hosts((members.len() / 2).max(2), members, self.rng),
        };
        hosts.sort_unstable();
        Some(hosts)
    }

    /// Resolves and describes the chosen links. An end that the fault leaves open is any of the
    /// `endpoints`.
    fn links(&mut self, choice: LinkChoice<'_>, endpoints: &[NodeId]) -> Option<(Links, String)> {
        let LinkChoice { select, from, to } = choice;
        if let Some(select) = select {
            let hosts = self.targets(select)?;
            let text = format!("to and from {}", list(&hosts));
            return Some((links_of(&hosts, &NodeSet::new(endpoints)), text));
        }
        let mut end = |targets: Option<&Targets>| match targets {
            Some(targets) => self.targets(targets).map(|hosts| {
                self.taken.extend(&hosts);
                let text = list(&hosts);
                (hosts, text)
            }),
            None => Some((endpoints.to_vec(), "all".to_owned())),
        };
        let (senders, from_text) = end(from)?;
        let (receivers, to_text) = end(to)?;
        let text = match (from, to) {
            (None, None) => "everywhere".to_owned(),
            (Some(_), _) | (_, Some(_)) => format!("from {from_text} to {to_text}"),
        };
        Some((Links::between(&NodeSet::new(&senders), &NodeSet::new(&receivers)), text))
    }

    /// Resolves the links of a clog, which spares the clients unless it names them.
    pub(crate) fn clogged_links(&mut self, choice: LinkChoice<'_>) -> Option<(Links, String)> {
        let members = &self.topology.members;
        let Some(select) = choice.select else { return self.links(choice, members) };
        let hosts = self.targets(select)?;
        Some((links_of(&hosts, members), list(&hosts)))
    }

    pub(crate) fn target_clog(&mut self, clog: &Clog) -> Option<FaultTarget> {
        let (links, text) = self.clogged_links(clog.links())?;
        Some(target_clog(links, &text))
    }

    pub(crate) fn target_shaping(&mut self, settings: ShapingSettings<'_>) -> Option<FaultTarget> {
        let ShapingSettings { shaping, traffic, details } = settings;
        let (links, mut place) = self.links(traffic.links, &self.topology.endpoints())?;
        let kinds = kind_indices(traffic.kinds, self.world)?;
        if !kinds.is_empty() {
            place = format!("{place} (only {} messages)", traffic.kinds.join(", "));
        }
        let ports = self.port_filter(traffic.ports);
        place.push_str(&describe_ports(traffic.ports));
        let what = match effect_of(&shaping) {
            None => "delay".to_owned(),
            Some((what, of)) => format!("{what} of {}", percent(of)),
        };
        // The salt comes from the fault's own stream, so other faults do not change it.
        let shaping = Shaping { salt: self.rng.next(), kinds, ports, ..shaping };
        Some(FaultTarget::of_links(
            format!("{what}{details} {place}"),
            KernelFault::Shape(links, shaping),
        ))
    }

    pub(crate) fn target_bandwidth(&mut self, throttle: &Throttle) -> Option<FaultTarget> {
        let (links, place) = self.links(throttle.links(), &self.topology.endpoints())?;
        let limit = capacity(Capacity::default(), Some(throttle.rate), throttle.queue, None);
        Some(target_throttle(links, limit, &place))
    }

    pub(crate) fn target_rule(&mut self, message: &MessageFault) -> Option<FaultTarget> {
        // Both selectors consume their random numbers, even if one matches no host.
        let (from, to) = (self.targets(&message.from), self.targets(&message.to));
        let (from, to, kind) = (from?, to?, self.world.kind_index(&message.kind)?);
        let action = match message.action {
            format::MessageAction::Lose => seedbed_sim::control::MessageAction::Lose,
            format::MessageAction::Duplicate => seedbed_sim::control::MessageAction::Duplicate,
            format::MessageAction::Delay(by) => seedbed_sim::control::MessageAction::Delay(by.0),
        };
        let MessageFault { nth, kind: name, .. } = message;
        let effect = match message.action {
            format::MessageAction::Lose => "loss".to_owned(),
            format::MessageAction::Duplicate => "duplication".to_owned(),
            format::MessageAction::Delay(by) => format!("delay by {by}"),
        };
        let text = format!(
            "{effect} of {name} message number {nth} from {} to {}",
            list(&from),
            list(&to)
        );
        let rule = MessageRule { from, to, kind: Some(kind), nth: *nth, action };
        Some(FaultTarget::of_links(text, KernelFault::Message(rule)))
    }
}

/// The indices of message kinds. Returns `None` if a kind is unknown.
pub(crate) fn kind_indices(names: &[String], world: &World) -> Option<Vec<u16>> {
    names.iter().map(|name| world.kind_index(name)).collect()
}

pub(crate) fn target_clog(links: Links, text: &str) -> FaultTarget {
    FaultTarget::of_links(format!("clog {text}"), KernelFault::Clog(links))
}

/// The name and probability of a shaping fault's effect. Each fault has only one effect. `None` for
/// a delay, which affects all messages.
pub(crate) fn effect_of(shaping: &Shaping) -> Option<(&'static str, Probability)> {
    let harms = [
        ("loss", shaping.loss),
        ("duplicates", shaping.duplicate),
        ("reordering", shaping.reorder),
        ("corruption", shaping.corrupt),
        ("misdirection", shaping.misdirect),
    ];
    harms.into_iter().find(|(_, chance)| *chance != Probability::NEVER)
}

/// A random bandwidth from 8 kbit/s to 1 Mbit/s, with a queue of 2 to 32 KiB. In a small, quiet
/// cluster the lowest bandwidth fills the queues, and the highest has almost no effect.
pub(crate) fn draw_capacity(rng: &mut Rng) -> Capacity {
    Capacity {
        bandwidth: Some(8_000 << rng.below(8)),
        queue: Some(2_048 << rng.below(5)),
        cost: Duration::ZERO,
    }
}

pub(crate) fn target_throttle(links: Links, limit: Capacity, place: &str) -> FaultTarget {
    let rate = limit.bandwidth.map_or("no limit".to_owned(), |rate| Bandwidth(rate).to_string());
    let queue = Size(limit.queue.unwrap_or_default());
    let text = format!("bandwidth of {rate} with a queue of {queue} {place}");
    FaultTarget::of_links(text, KernelFault::Throttle(links, limit))
}
