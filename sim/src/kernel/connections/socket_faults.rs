//! The faults that only hosts with sockets can have.

use std::net::Ipv4Addr;

use crate::kernel::Kernel;
use crate::kernel::faults::tag;
use crate::kernel::router::Router;
use crate::network::{ConnectionError, Links};
use crate::util::id::NodeId;

impl Kernel {
    /// Resets both ends of the established connections on these links, whichever end has opened
    /// them. Unless `ports` is empty, it selects them by their listener. Returns their number.
    pub fn reset_connections(&mut self, links: &Links, ports: &[u16]) -> usize {
        // A reset has no hold, but the run has had a fault from now on.
        self.core.shared.disturbed.resize(self.core.hosts.len(), false);
        let mut count = 0;
        for (from, to) in self.core.network.contacts.within(links) {
            for id in self.connections.ends_on_link(from, to) {
                let port = self.connections.listener_port(id);
                if self.connections.is_established(id)
                    && (ports.is_empty() || ports.contains(&port))
                {
                    self.core.fold_fault(tag::RESET | u64::from(from.number()), port.into());
                    self.router().fail(id, ConnectionError::Reset);
                    self.router().fail(id.peer(), ConnectionError::Reset);
                    self.router().free_if_unused(id);
                    count += 1;
                }
            }
        }
        count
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
}

impl Router<'_> {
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
