//! The values that a runtime exchanges with [`Sockets`](super::Sockets).

use std::fmt;
use std::io::ErrorKind;

use seedbed_sim::runtime::net::ConnectionError;

/// Names a socket of one process. A process never reuses an id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SocketId(pub(super) u64);

bitflags::bitflags! {
    /// The state of a socket, as `poll` reports it.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub struct Readiness: u8 {
        /// A read or an accept would not block (`POLLIN`).
        const READABLE = 1;
        /// A write would not block (`POLLOUT`).
        const WRITABLE = 1 << 1;
        /// The incoming direction has ended (`POLLRDHUP`).
        const READ_CLOSED = 1 << 2;
        /// Both directions have ended, or the socket is not connected (`POLLHUP`).
        const HUNG_UP = 1 << 3;
        /// An error is pending (`POLLERR`).
        const ERROR = 1 << 4;
    }
}

/// The error of a socket call. Each variant is one error code of Linux. [`ErrorKind`] cannot
/// replace this type, because it lacks some of those codes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SocketError {
    /// `EAGAIN`
    WouldBlock,
    /// `EADDRINUSE`
    AddressInUse,
    /// `EADDRNOTAVAIL`
    AddressNotAvailable,
    /// `ENETUNREACH`
    NetworkUnreachable,
    /// `EHOSTUNREACH`
    HostUnreachable,
    /// `EALREADY`
    AlreadyConnecting,
    /// `EISCONN`
    AlreadyConnected,
    /// `ENOTCONN`
    NotConnected,
    /// `ECONNREFUSED`
    ConnectionRefused,
    /// `ECONNRESET`
    ConnectionReset,
    /// `ECONNABORTED`
    ConnectionAborted,
    /// `ETIMEDOUT`
    TimedOut,
    /// `EPIPE`
    BrokenPipe,
    /// `EINVAL`
    InvalidArgument,
    /// `EMSGSIZE`
    MessageTooLong,
    /// `EDESTADDRREQ`
    DestinationRequired,
    /// `EOPNOTSUPP`
    Unsupported,
    /// `EACCES`
    PermissionDenied,
}

impl SocketError {
    /// The closest kind of the standard library.
    pub fn kind(self) -> ErrorKind {
        match self {
            SocketError::WouldBlock => ErrorKind::WouldBlock,
            SocketError::AddressInUse => ErrorKind::AddrInUse,
            SocketError::AddressNotAvailable => ErrorKind::AddrNotAvailable,
            SocketError::NetworkUnreachable => ErrorKind::NetworkUnreachable,
            SocketError::HostUnreachable => ErrorKind::HostUnreachable,
            SocketError::NotConnected => ErrorKind::NotConnected,
            SocketError::ConnectionRefused => ErrorKind::ConnectionRefused,
            SocketError::ConnectionReset => ErrorKind::ConnectionReset,
            SocketError::ConnectionAborted => ErrorKind::ConnectionAborted,
            SocketError::TimedOut => ErrorKind::TimedOut,
            SocketError::BrokenPipe => ErrorKind::BrokenPipe,
            SocketError::InvalidArgument => ErrorKind::InvalidInput,
            SocketError::Unsupported => ErrorKind::Unsupported,
            SocketError::PermissionDenied => ErrorKind::PermissionDenied,
            SocketError::AlreadyConnecting
            | SocketError::AlreadyConnected
            | SocketError::MessageTooLong
            | SocketError::DestinationRequired => ErrorKind::Other,
        }
    }
}

impl From<ConnectionError> for SocketError {
    fn from(error: ConnectionError) -> SocketError {
        match error {
            ConnectionError::Refused => SocketError::ConnectionRefused,
            ConnectionError::Reset => SocketError::ConnectionReset,
            ConnectionError::TimedOut => SocketError::TimedOut,
            ConnectionError::Unreachable => SocketError::HostUnreachable,
            ConnectionError::Aborted => SocketError::ConnectionAborted,
        }
    }
}

impl fmt::Display for SocketError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SocketError::AlreadyConnecting => f.write_str("already connecting"),
            SocketError::AlreadyConnected => f.write_str("already connected"),
            SocketError::MessageTooLong => f.write_str("message too long"),
            SocketError::DestinationRequired => f.write_str("destination address required"),
            other => other.kind().fmt(f),
        }
    }
}

impl std::error::Error for SocketError {}

/// The result of a socket call.
pub type SocketResult<T = ()> = Result<T, SocketError>;
