//! Restricts a link fault to some ports of TCP and UDP.

use std::cell::RefCell;
use std::collections::BTreeSet;

use serde::Serialize;

/// The ports to which a link fault applies.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct PortFilter {
    /// The numbers of the ports.
    pub ports: Vec<u16>,
    /// Names the filter for [`has_matched_ports`](crate::control::NetworkView::has_matched_ports).
    /// Unlike a hold, it stays the same if the fault is injected again.
    pub label: u64,
}

/// The ports by which a filter selects a packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PacketPorts {
    /// The message does not belong to a socket, or the run has no filter.
    None,
    /// Only the listener's port counts, because an ephemeral port could match by chance.
    Connection {
        listener: u16,
    },
    Datagram {
        source: u16,
        destination: u16,
    },
}

/// The labels of the filters that have matched a connection or a datagram.
#[derive(Clone, Debug, Default)]
pub(crate) struct PortMatches(RefCell<BTreeSet<u64>>);

impl PortMatches {
    /// Returns whether the filter selects the packet, and records a match.
    #[cold]
    pub(super) fn test(&self, filter: &PortFilter, packet: PacketPorts) -> bool {
        let is_listed = |port| filter.ports.contains(&port);
        let is_match = match packet {
            PacketPorts::None => false,
            PacketPorts::Connection { listener } => is_listed(listener),
            PacketPorts::Datagram { source, destination } => {
                is_listed(source) || is_listed(destination)
            }
        };
        if is_match {
            self.0.borrow_mut().insert(filter.label);
        }
        is_match
    }

    pub(crate) fn contains(&self, label: u64) -> bool {
        self.0.borrow().contains(&label)
    }
}
