//! The listeners and connections of one process. A handler changes them at once, so that its later
//! calls see the result of its earlier ones.

use std::collections::BTreeMap;
use std::net::SocketAddrV4;

use crate::network::{CONNECTION_WINDOW, ConnectionId, PortClaim, TimeWait, wildcard_for};
use crate::node::effects::RawEffect;
use crate::util::id::NodeId;
use crate::util::time::SimTime;
use crate::util::vec_map::VecMap;

/// The listeners and connections of one process.
#[derive(Debug, Default)]
pub(crate) struct ConnectionTable {
    pub(crate) listeners: VecMap<SocketAddrV4, Listener>,
    pub(super) handles: BTreeMap<ConnectionId, Handle>,
    /// The number of ids so far, in all incarnations.
    pub(super) issued: u32,
    /// Whether the host uses the socket layer. Its connections then have the timers of Linux.
    pub(crate) has_sockets: bool,
    pub(crate) time_wait: TimeWait,
    /// Whether the next boot gives the host a new address.
    pub(crate) renews_address: bool,
    /// Always empty. The socket layer swaps it with a step's effects, and so needs no allocation.
    pub(crate) spare_effects: Vec<RawEffect>,
}

#[derive(Debug)]
pub(crate) struct Listener {
    pub(crate) is_accepting: bool,
    /// The directory of the embedded protocol that listens; empty for the top-level node.
    pub(super) owner: String,
}

/// The process's view of one connection.
#[derive(Debug)]
pub(crate) struct Handle {
    pub(crate) local: SocketAddrV4,
    pub(crate) remote: SocketAddrV4,
    /// Whether the socket layer has data for its program, or has not passed on the connection.
    pub(crate) has_unread: bool,
    /// The port that enters `TIME_WAIT` if the process ends now.
    pub(crate) lasting_claim: Option<PortClaim>,
    pub(super) peer: NodeId,
    /// Like [`Listener::owner`].
    pub(super) owner: String,
    /// The bytes that the node has sent, and that the peer has not reported as read.
    pub(super) window_used: u64,
    /// The limit of `window_used`.
    pub(crate) window: u64,
    pub(super) is_shut_down: bool,
}

impl ConnectionTable {
    /// The listener for connections to `address`.
    pub(crate) fn listener(&self, address: SocketAddrV4) -> Option<&Listener> {
        self.listeners.get(&address).or_else(|| self.listeners.get(&wildcard_for(address)))
    }

    /// The ports on which other hosts can connect.
    pub(crate) fn public_ports(&self) -> impl Iterator<Item = u16> {
        self.listeners.keys().filter(|local| !local.ip().is_loopback()).map(SocketAddrV4::port)
    }

    pub(super) fn insert(
        &mut self,
        owner: String,
        peer: NodeId,
        local: SocketAddrV4,
        remote: SocketAddrV4,
    ) -> ConnectionId {
        self.issued += 1;
        let id = ConnectionId(self.issued);
        let (has_unread, is_shut_down) = (false, false);
        let handle = Handle {
            local,
            remote,
            has_unread,
            lasting_claim: None,
            peer,
            owner,
            window_used: 0,
            window: CONNECTION_WINDOW,
            is_shut_down,
        };
        self.handles.insert(id, handle);
        id
    }

    /// Adds an incoming connection. Returns `None` if the process does not listen on `local`.
    pub(crate) fn accept(
        &mut self,
        peer: NodeId,
        local: SocketAddrV4,
        remote: SocketAddrV4,
    ) -> Option<ConnectionId> {
        let owner = self.listener(local)?.owner.clone();
        Some(self.insert(owner, peer, local, remote))
    }

    pub(crate) fn handle_mut(&mut self, id: ConnectionId) -> Option<&mut Handle> {
        self.handles.get_mut(&id)
    }

    /// Returns false if the connection was not in the table.
    pub(crate) fn remove(&mut self, id: ConnectionId) -> bool {
        self.handles.remove(&id).is_some()
    }

    pub(crate) fn room(&self, id: ConnectionId) -> u64 {
        let writable = self.handles.get(&id).filter(|handle| !handle.is_shut_down);
        writable.map_or(0, |handle| handle.window.saturating_sub(handle.window_used))
    }

    /// Counts `bytes` against the window.
    pub(crate) fn charge(&mut self, id: ConnectionId, bytes: u64) {
        if let Some(handle) = self.handles.get_mut(&id) {
            handle.window_used += bytes;
        }
    }

    /// Returns `bytes` to the window.
    pub(crate) fn refund(&mut self, id: ConnectionId, bytes: u64) {
        if let Some(handle) = self.handles.get_mut(&id) {
            handle.window_used = handle.window_used.saturating_sub(bytes);
        }
    }

    pub(crate) fn has_unread(&self, id: ConnectionId) -> bool {
        self.handles.get(&id).is_some_and(|handle| handle.has_unread)
    }

    /// Whether the protocol with this directory owns the connection, or embeds its owner.
    pub(crate) fn is_under(&self, id: ConnectionId, directory: &str) -> bool {
        self.handles.get(&id).is_some_and(|handle| handle.owner.starts_with(directory))
    }

    /// Forgets all listeners and connections when the process ends.
    pub(crate) fn clear(&mut self, has_power: bool, now: SimTime) {
        if has_power {
            for claim in self.handles.values().filter_map(|handle| handle.lasting_claim) {
                self.time_wait.insert(claim, now);
            }
        } else {
            self.time_wait = TimeWait::default();
        }
        self.listeners.clear();
        self.handles.clear();
    }
}
