//! Starts and ends the effect of a fault on the traffic of its links.

use crate::kernel::events::Slot;
use crate::kernel::faults::{FaultTarget, KernelFault};
use crate::kernel::router::Router;
use crate::network::{LinkConfig, LinkEffect, Links};
use crate::util::distribution::Distribution;
use crate::util::id::{HoldId, NodeId};

impl Router<'_> {
    /// Starts the effect of a fault on its links.
    pub(in crate::kernel) fn hold_links(&mut self, hold: HoldId, fault: &KernelFault) {
        let FaultTarget::Links(links, effect) = fault.target() else { return };
        let network = &mut self.core.network;
        let (mut cut, mut capacities) = (Vec::new(), Vec::new());
        match effect {
            LinkEffect::Cut | LinkEffect::CutPorts(_) => cut = network.contacts.within(links),
            LinkEffect::Throttle(_) => {
                capacities = network.transmitter_capacities(network.contacts.within(links));
            }
            LinkEffect::Clog | LinkEffect::Shape(_) | LinkEffect::CutKinds(_) => {}
        }
        network.set_links(hold.0, effect, &Links::default(), links);
        for (from, to) in cut {
            self.on_cut(from, to);
        }
        self.reschedule(capacities);
    }

    /// Ends the effect of a fault on its links. For a partial release, `parts` is `(freed, kept)`.
    pub(in crate::kernel) fn free_links(
        &mut self,
        hold: HoldId,
        fault: &KernelFault,
        parts: Option<(&Links, &Links)>,
    ) {
        let FaultTarget::Links(links, effect) = fault.target() else { return };
        let (network, none) = (&mut self.core.network, Links::default());
        let (freed, kept) = parts.unwrap_or((links, &none));
        let mut freed = network.contacts.within(freed);
        let capacities = network.transmitter_capacities(freed.clone());
        network.set_links(hold.0, effect, links, kept);
        match effect {
            LinkEffect::Cut | LinkEffect::CutPorts(_) => {
                freed.retain(|&(from, to)| !network.is_cut(from, to));
                for (from, to) in freed {
                    self.on_link_released(from, to);
                }
            }
            LinkEffect::Clog => {
                freed.retain(|&(from, to)| !network.is_clogged(from, to));
                for (from, to) in freed {
                    self.deliver_held(from, to);
                }
            }
            LinkEffect::Shape(_) | LinkEffect::CutKinds(_) => self.retransmit_now(&freed),
            LinkEffect::Throttle(_) => self.reschedule(capacities),
        }
    }

    /// Delivers the messages that waited on a clogged link, in order.
    fn deliver_held(&mut self, from: NodeId, to: NodeId) {
        let messages = self.core.clogged.remove(&(from, to)).unwrap_or_default();
        let limited = self.core.network.is_limited(from, to);
        for message in messages {
            if limited {
                self.enter_link(message.slot, (from, to), message.delay_ns);
            } else {
                let at = self.core.now.saturating_add_nanos(message.delay_ns);
                self.core.push(at, Slot::Message(message.slot));
            }
        }
        self.on_link_released(from, to);
    }

    pub(in crate::kernel) fn speed_up_network(&mut self, latency_ns: u64) {
        let latency = Distribution::Uniform { min: latency_ns / 2, max: latency_ns * 3 / 2 };
        let network = &mut self.core.network;
        let links = network.contacts.all();
        let capacities = network.transmitter_capacities(links.clone());
        network.replace_base_settings(LinkConfig { latency, ..LinkConfig::default() });
        self.reschedule(capacities);
        self.retransmit_now(&links);
        self.end_socket_backoffs();
    }
}
