//! The faults that only hosts with sockets can have.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use crate::kernel::Kernel;
use crate::kernel::core::Core;
use crate::kernel::faults::tag;
use crate::network::{ConnectionError, EndId, Links, Phase};
use crate::util::id::{HoldId, NodeId};

impl Kernel {
    /// Resets both ends of the established connections on these links, whichever end has opened
    /// them. Unless `ports` is empty, it selects them by their listener. Returns their number.
    pub fn reset_connections(&mut self, links: &Links, ports: &[u16]) -> usize {
        let mut count = 0;
        for (from, to) in self.core.network.contacts.within(links) {
            for id in self.core.ends_on_link(from, to) {
                let port = self.core.connections.listener_port(id);
                if self.core.is_established(id) && (ports.is_empty() || ports.contains(&port)) {
                    self.core.fold_fault(tag::RESET | u64::from(from.number()), port.into());
                    self.fail(id, ConnectionError::Reset);
                    self.fail(id.peer(), ConnectionError::Reset);
                    self.free_if_unused(id);
                    count += 1;
                }
            }
        }
        count
    }

    /// The other hosts with which a host has an established connection.
    pub fn connected_peers(&self, host: NodeId) -> BTreeSet<NodeId> {
        let connections = &self.core.connections;
        let established = connections.ends.on_host(host).filter(|id| self.core.is_established(*id));
        established.map(|id| connections[id].peer).filter(|peer| *peer != host).collect()
    }

    /// The TCP ports on which a host listens for other hosts.
    pub fn listening_ports(&self, host: NodeId) -> BTreeSet<u16> {
        let table = self.core.hosts[host.index()].machine.connections();
        table.map(|table| table.public_ports().collect()).unwrap_or_default()
    }

    /// Whether the port filter with this label has selected a connection or a datagram.
    pub fn has_matched_ports(&self, label: u64) -> bool {
        self.core.network.port_matches.contains(label)
    }

    /// Whether a [`Fault::Dns`](crate::Fault::Dns) has affected a lookup.
    pub fn has_affected_lookup(&self, hold: HoldId) -> bool {
        self.core.shared.address_book().borrow().effective_faults.contains(&hold)
    }

    /// Gives a host a new address at its next boot. Returns false, and does nothing, unless the
    /// host has gone down or is stopping.
    pub fn renew_address(&mut self, id: NodeId) -> bool {
        let host = &mut self.core.hosts[id.index()];
        let is_stopping = host.existing_fault_state().is_some_and(|state| state.stopping.is_some());
        let can_restart = is_stopping || (!host.is_up && host.machine.incarnation > 0);
        host.machine.connections_mut().renews_address |= can_restart;
        can_restart
    }

    /// Returns the new address of a host that is about to boot, if it gets one.
    pub(in crate::kernel) fn renew_address_if_due(&mut self, id: NodeId) -> Option<Ipv4Addr> {
        let host = &mut self.core.hosts[id.index()];
        if !host.machine.connections()?.renews_address {
            return None;
        }
        host.machine.connections_mut().renews_address = false;
        // The old interface disappears with its connections, as in a power failure.
        host.has_power = false;
        self.end_connections_of(id);
        self.core.fold_fault(tag::ADDRESS, u64::from(id.number()));
        Some(self.core.shared.address_book().borrow_mut().addresses.renew(id))
    }
}

impl Core {
    /// Whether a process on either end would notice a reset.
    fn is_established(&self, id: EndId) -> bool {
        [id, id.peer()].into_iter().any(|id| {
            let end = &self.connections[id];
            end.phase == Phase::Open && end.is_attached && !end.is_finished()
        })
    }
}
