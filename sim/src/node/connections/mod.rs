//! Connections as a node sees them: its calls on [`Context`](crate::Context), and the events for
//! [`Node::on_connection`](crate::Node::on_connection).

mod context;
mod harness;
mod table;

use std::net::SocketAddrV4;
use std::time::Duration;

use serde::Serialize;

pub use self::context::ConnectionCalls;
pub(crate) use self::table::{ConnectionTable, Listener};
use crate::network::{ConnectionError, ConnectionId, TcpTimers};
use crate::util::id::NodeId;

/// An event on a connection. See [`ConnectionCalls`](crate::runtime::net::ConnectionCalls) for an
/// example.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum ConnectionEvent<M> {
    /// A peer has connected. This is the first event of an incoming connection.
    Accepted {
        /// The peer.
        from: NodeId,
        /// The port on which this node listens.
        port: u16,
    },
    /// The peer's machine has accepted the connection that this node opened.
    Connected,
    /// The next message has arrived.
    Message(M),
    /// The peer has read messages, so [`room`](ConnectionCalls::room) has grown.
    Writable,
    /// The peer has finished sending: it has called `shutdown` or `close`, or its process has
    /// ended. This node may keep sending, and must close the connection itself.
    EndOfStream,
    /// The connection has failed, and sent messages may be lost. This is the last event, and the
    /// node need not close the connection.
    Failed(ConnectionError),
}

impl<M> ConnectionEvent<M> {
    /// Applies `change` to the message, if the event has one.
    pub fn map<T>(self, change: impl FnOnce(M) -> T) -> ConnectionEvent<T> {
        match self {
            ConnectionEvent::Accepted { from, port } => ConnectionEvent::Accepted { from, port },
            ConnectionEvent::Connected => ConnectionEvent::Connected,
            ConnectionEvent::Message(message) => ConnectionEvent::Message(change(message)),
            ConnectionEvent::Writable => ConnectionEvent::Writable,
            ConnectionEvent::EndOfStream => ConnectionEvent::EndOfStream,
            ConnectionEvent::Failed(error) => ConnectionEvent::Failed(error),
        }
    }
}

/// The effect of a call on a connection, or of `ctx.send_datagram`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NetworkCall<M> {
    /// Send a datagram.
    SendDatagram {
        /// The receiver.
        to: NodeId,
        /// The message.
        message: M,
    },
    /// Receive a datagram from the name server, which no link connects to the host.
    ReceiveAnswer {
        /// The time until it arrives.
        delay: Duration,
        /// The message.
        message: M,
    },
    /// Open a connection.
    Connect {
        /// The new connection.
        connection: ConnectionId,
        /// The address of this end.
        local: SocketAddrV4,
        /// The address of the listener.
        peer: SocketAddrV4,
    },
    /// Send a message on a connection.
    Send {
        /// The connection.
        connection: ConnectionId,
        /// The message.
        message: M,
    },
    /// End the outgoing direction.
    Shutdown(ConnectionId),
    /// Close a connection.
    Close(ConnectionId),
    /// Reset a connection.
    Abort(ConnectionId),
    /// Pause or resume reading.
    SetReading {
        /// The connection.
        connection: ConnectionId,
        /// Whether the node wants messages.
        is_on: bool,
    },
    /// Change the timers of a socket's connection.
    SetTimers {
        /// The connection.
        connection: ConnectionId,
        /// The options of the socket.
        timers: TcpTimers,
    },
    /// Change the window of a socket's outgoing direction.
    SetWindow {
        /// The connection.
        connection: ConnectionId,
        /// The bytes that may be in flight or unread.
        bytes: u64,
    },
    /// Switch keepalive on or off.
    SetKeepalive {
        /// The connection.
        connection: ConnectionId,
        /// Whether the connection probes its peer.
        is_on: bool,
    },
}

impl<M> NetworkCall<M> {
    /// Whether a peer can see the call. A crash in the middle of a step counts such calls.
    pub(crate) fn is_output(&self) -> bool {
        !matches!(
            self,
            NetworkCall::ReceiveAnswer { .. }
                | NetworkCall::SetReading { .. }
                | NetworkCall::SetTimers { .. }
                | NetworkCall::SetWindow { .. }
                | NetworkCall::SetKeepalive { .. }
        )
    }

    pub(crate) fn message_mut(&mut self) -> Option<&mut M> {
        match self {
            NetworkCall::SendDatagram { message, .. }
            | NetworkCall::ReceiveAnswer { message, .. }
            | NetworkCall::Send { message, .. } => Some(message),
            _ => None,
        }
    }

    #[inline(always)]
    pub(crate) fn map<T>(self, change: impl FnOnce(M) -> T) -> NetworkCall<T> {
        use NetworkCall as Call;
        match self {
            Call::SendDatagram { to, message } => {
                Call::SendDatagram { to, message: change(message) }
            }
            Call::ReceiveAnswer { delay, message } => {
                Call::ReceiveAnswer { delay, message: change(message) }
            }
            Call::Connect { connection, local, peer } => Call::Connect { connection, local, peer },
            Call::Send { connection, message } => {
                Call::Send { connection, message: change(message) }
            }
            Call::Shutdown(connection) => Call::Shutdown(connection),
            Call::Close(connection) => Call::Close(connection),
            Call::Abort(connection) => Call::Abort(connection),
            Call::SetReading { connection, is_on } => Call::SetReading { connection, is_on },
            Call::SetTimers { connection, timers } => Call::SetTimers { connection, timers },
            Call::SetWindow { connection, bytes } => Call::SetWindow { connection, bytes },
            Call::SetKeepalive { connection, is_on } => Call::SetKeepalive { connection, is_on },
        }
    }
}
