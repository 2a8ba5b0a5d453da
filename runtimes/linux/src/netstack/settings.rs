//! The options that change the behaviour of a socket.

use std::net::Ipv4Addr;

use seedbed_sim::runtime::net::{CONNECTION_WINDOW, IpVersions, TcpTimers};

use super::events::SocketAction;
use super::{SocketId, SocketState, Sockets};

/// The options of a socket. An accepted socket inherits them from its listener.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SocketSettings {
    /// The meaning of the wildcard address. It must not change while the socket is bound.
    pub versions: IpVersions,
    /// `SO_REUSEADDR`. Sockets that all have it can bind to one address, unless one listens.
    pub reuses_address: bool,
    /// `SO_REUSEPORT`. The sender's port selects the socket that gets a connection or a datagram.
    /// Unlike on Linux, a full listener is skipped.
    pub shares_port: bool,
    /// `SO_KEEPALIVE`
    pub has_keepalive: bool,
    /// `SO_LINGER` with a time of 0.
    pub resets_on_close: bool,
    /// The timers of TCP.
    pub timers: TcpTimers,
    /// `SO_BROADCAST`
    pub may_broadcast: bool,
    /// `IP_RECVERR`: refused datagrams return to the socket, even if it is not connected.
    pub queues_errors: bool,
    /// `SO_RCVBUF`. The default for UDP is [`DATAGRAM_BUFFER`](super::DATAGRAM_BUFFER).
    pub receive_buffer: Option<usize>,
    /// `SO_SNDBUF` of a TCP socket. It replaces [`CONNECTION_WINDOW`].
    pub send_buffer: Option<usize>,
    /// The multicast groups that the socket has joined.
    pub groups: Vec<GroupMembership>,
    /// `IP_MULTICAST_IF`, as the address of the interface.
    pub multicast_source: Option<Ipv4Addr>,
    /// `IP_MULTICAST_LOOP` is off.
    pub skips_own_host: bool,
    /// `IP_MULTICAST_ALL` is off, so the groups of the host's other sockets do not count.
    pub wants_only_own_groups: bool,
}

impl SocketSettings {
    fn window(&self) -> u64 {
        self.send_buffer.map_or(CONNECTION_WINDOW, |bytes| bytes.max(1) as u64)
    }
}

/// A multicast group on one of the two interfaces of a host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GroupMembership {
    /// The address of the group.
    pub group: Ipv4Addr,
    /// Whether the interface is `lo`.
    pub is_on_loopback: bool,
}

impl Sockets {
    /// The options of a socket.
    #[inline]
    pub fn settings(&self, id: SocketId) -> &SocketSettings {
        &self.socket(id).settings
    }

    /// Changes the options of a socket.
    pub fn configure(&mut self, id: SocketId, change: impl FnOnce(&mut SocketSettings)) {
        let socket = self.socket_mut(id);
        let before = socket.settings.clone();
        change(&mut socket.settings);
        if let SocketState::Stream(_) = socket.state {
            self.report_settings(id, &before);
            self.touched.insert(id);
        }
    }

    /// Passes the options of a stream to the kernel, if they differ from those that it knows.
    pub(super) fn report_settings(&mut self, socket: SocketId, known: &SocketSettings) {
        let SocketSettings { timers, has_keepalive, .. } = *self.settings(socket);
        if timers != known.timers || has_keepalive != known.has_keepalive {
            self.actions.push(SocketAction::SetTimers { socket, timers, has_keepalive });
        }
        let bytes = self.settings(socket).window();
        if bytes != known.window()
            && let Ok(stream) = self.stream_mut(socket)
        {
            let was_full = stream.room == 0;
            stream.room = (stream.room + bytes).saturating_sub(known.window());
            if was_full && stream.room > 0 {
                self.changed.insert(socket);
            }
            self.actions.push(SocketAction::SetWindow { socket, bytes });
        }
    }
}
