//! The choice between datagrams and streams, and the timeouts of connections.

use std::time::Duration;

/// The transport of [`Context::send`](crate::Context::send). It does not apply to clients. They
/// open one connection per attempt, and their messages may be lost.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Transport {
    /// Independent messages, which may be lost, reordered or duplicated without notice.
    #[default]
    Datagram,
    /// One connection for each pair of hosts, which the first message opens.
    Stream,
}

bitflags::bitflags! {
    /// The transports that a protocol depends on; see [`Node::TRANSPORT`](crate::Node::TRANSPORT).
    ///
    /// ```
    /// # use seedbed_sim::TransportNeeds;
    /// // Replication over ordered streams, and a failure detector over datagrams.
    /// const TRANSPORT: TransportNeeds = TransportNeeds::STREAMS.union(TransportNeeds::DATAGRAMS);
    /// ```
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
    pub struct TransportNeeds: u8 {
        /// `ctx.send` must use a stream, whatever the configuration says.
        const STREAMS = 1;
        /// The node opens connections itself, as only the runtimes for hosted programs do.
        const CONNECTIONS = 1 << 1;
        /// The node calls `ctx.send_datagram`, so duplication affects it even beside streams.
        const DATAGRAMS = 1 << 2;
        /// The node uses sockets, so it has host names, addresses and ports.
        const SOCKETS = 1 << 3;
    }
}

/// The timeouts of all connections, including the streams of [`Transport::Stream`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConnectionTimeouts {
    /// A connection times out after it has waited this long for an answer from its peer.
    pub dead_link: Duration,
    /// Whether `dead_link` also replaces Linux's defaults for sockets.
    pub limits_sockets: bool,
    /// The initial retransmission timeout. It doubles after each loss (RFC 6298). Later messages
    /// wait behind the lost one.
    pub retransmit: Duration,
}

impl Default for ConnectionTimeouts {
    /// A connection times out after 10 s. The first retransmission follows after 200 ms, the
    /// minimum on Linux.
    fn default() -> Self {
        let (dead_link, retransmit) = (Duration::from_secs(10), Duration::from_millis(200));
        ConnectionTimeouts { dead_link, limits_sockets: false, retransmit }
    }
}
