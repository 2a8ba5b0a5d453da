//! The questions that the runner asks about the network.

use std::collections::BTreeSet;

use crate::kernel::core::Core;
use crate::network::{BusyPeriod, Connections};
use crate::util::id::{HoldId, NodeId};

/// A read-only view of the links, the connections and the effects of their faults.
#[derive(Clone, Copy)]
pub struct NetworkView<'a> {
    pub(crate) core: &'a Core,
    pub(crate) connections: &'a Connections,
}

impl<'a> NetworkView<'a> {
    /// Whether a fault cuts the link.
    pub fn is_cut(self, from: NodeId, to: NodeId) -> bool {
        self.core.network.is_cut(from, to)
    }

    /// Whether the two have ever had a connection.
    pub fn have_met(self, one: NodeId, other: NodeId) -> bool {
        self.core.network.contacts.contains(one, other)
    }

    /// Whether a [`KernelFault::Message`](crate::control::KernelFault::Message) has matched its
    /// target message.
    pub fn rule_met(self, hold: HoldId) -> bool {
        self.core.network.rule_met(hold.0)
    }

    /// Whether a link fault has applied to a message or a connection. For
    /// [`KernelFault::CutPorts`](crate::control::KernelFault::CutPorts), use
    /// [`Self::has_matched_ports`].
    pub fn has_met_traffic(self, hold: HoldId) -> bool {
        self.core.network.has_met_traffic(hold.0)
    }

    /// The longest busy period of each link with limited capacity, by sender and receiver.
    pub fn busy_periods(self) -> impl Iterator<Item = ((NodeId, NodeId), BusyPeriod)> {
        self.core.network.busy_periods()
    }

    /// The mean latency of a link, without faults and queues.
    pub fn mean_latency_ns(self, from: NodeId, to: NodeId) -> u64 {
        self.core.network.mean_latency_ns(from, to)
    }

    /// The number of connections that take memory. A connection counts until both ends are closed
    /// and its last segment has arrived.
    pub fn connection_count(self) -> usize {
        self.connections.count()
    }

    /// The other hosts with which a host has an established connection.
    pub fn connected_peers(self, host: NodeId) -> BTreeSet<NodeId> {
        let connections = self.connections;
        let established =
            connections.ends.on_host(host).filter(|id| self.connections.is_established(*id));
        established.map(|id| connections[id].peer).filter(|peer| *peer != host).collect()
    }

    /// The TCP ports on which a host listens for other hosts.
    pub fn listening_ports(self, host: NodeId) -> BTreeSet<u16> {
        let table = self.core.hosts[host.index()].machine.connections();
        table.map(|table| table.public_ports().collect()).unwrap_or_default()
    }

    /// Whether the port filter with this label has selected a connection or a datagram.
    pub fn has_matched_ports(self, label: u64) -> bool {
        self.core.network.port_matches.contains(label)
    }

    /// Whether a [`KernelFault::Dns`](crate::control::KernelFault::Dns) has affected a lookup.
    pub fn has_affected_lookup(self, hold: HoldId) -> bool {
        self.core.shared.address_book().borrow().effective_faults.contains(&hold)
    }

    /// Returns the roles and statuses in which hosts handled messages of this kind. The result is
    /// empty unless [`Simulation::record_receivers`](crate::control::Simulation::record_receivers)
    /// was called.
    pub fn receivers(self, kind: usize) -> Vec<(&'a str, &'static str)> {
        let mut distinct = Vec::new();
        for &(role, status) in &self.core.receipts.0[kind] {
            let receiver = (self.core.shared.role_names[usize::from(role)].as_str(), status);
            if !distinct.contains(&receiver) {
                distinct.push(receiver);
            }
        }
        distinct
    }
}
