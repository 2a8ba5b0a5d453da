//! The calls on sockets.
//!
//! A call has two halves, because the process runtime keeps a program and its sockets in different
//! processes. [`SocketCall`] reads the arguments, and turns them into [`Request`]s.
//! [`SocketTable`] answers those from the [`crate::netstack`]. Neither half blocks: the runtime
//! repeats a call that [waits](Attempt::Waits).
//!
//! | file | subject |
//! |---|---|
//! | `calls.rs`, `messages.rs` | arguments, flags and batches |
//! | `requests.rs`, `table.rs` | the messages between the halves, and the sockets of a program |
//! | `plain.rs` | a short path for the most frequent calls of TCP and UDP |
//! | `options.rs`, `option_rules.rs`, `option_names.rs` | options: values, defaults and checks |
//! | `proc_net.rs` | the tables in `/proc/net` |
//! | `inet.rs`, `datagrams.rs` | TCP and UDP, over IPv4 and IPv6 |
//! | `unix.rs` | Unix sockets within one process |
//! | `interfaces.rs`, `netlink.rs` | `lo`, `eth0` and the routes |
//! | `addresses.rs`, `control.rs` | the bytes of addresses and control messages |

mod addresses;
mod calls;
mod control;
mod datagrams;
mod inet;
mod interfaces;
mod messages;
mod netlink;
mod option_names;
mod option_rules;
mod options;
mod plain;
mod proc_net;
mod requests;
mod table;
mod unix;

use crate::netstack::SocketError;

pub use self::addresses::{InetAddress, RawAddress, automatic_name};
pub use self::calls::{Attempt, DESCRIPTOR_REQUESTS, Endpoint, SOCKET_CALLS, SocketCall};
pub use self::control::ControlMessage;
pub use self::interfaces::control_interface;
pub use self::messages::{MessageLayout, flags_of_call};
pub use self::option_rules::HARMLESS;
pub use self::plain::{PlainSocket, is_plain_transfer};
pub use self::requests::{
    DESCRIPTOR_FLAGS, Domain, Incoming, Outgoing, Reply, Request, SocketHandle, SocketStatus,
    SocketType,
};
pub use self::table::SocketTable;
use crate::errno::{CallError, CallResult};

fn fail<T>(code: i32) -> CallResult<T> {
    Err(CallError::Errno(code))
}

fn not_simulated<T>(feature: impl Into<String>) -> CallResult<T> {
    Err(CallError::NotSimulated(feature.into()))
}

impl From<SocketError> for CallError {
    #[inline]
    fn from(error: SocketError) -> CallError {
        CallError::Errno(errno_of(error))
    }
}

#[inline]
fn errno_of(error: SocketError) -> i32 {
    match error {
        SocketError::WouldBlock => libc::EAGAIN,
        SocketError::AddressInUse => libc::EADDRINUSE,
        SocketError::AddressNotAvailable => libc::EADDRNOTAVAIL,
        SocketError::NetworkUnreachable => libc::ENETUNREACH,
        SocketError::HostUnreachable => libc::EHOSTUNREACH,
        SocketError::AlreadyConnecting => libc::EALREADY,
        SocketError::AlreadyConnected => libc::EISCONN,
        SocketError::NotConnected => libc::ENOTCONN,
        SocketError::ConnectionRefused => libc::ECONNREFUSED,
        SocketError::ConnectionReset => libc::ECONNRESET,
        SocketError::ConnectionAborted => libc::ECONNABORTED,
        SocketError::TimedOut => libc::ETIMEDOUT,
        SocketError::BrokenPipe => libc::EPIPE,
        SocketError::InvalidArgument => libc::EINVAL,
        SocketError::MessageTooLong => libc::EMSGSIZE,
        SocketError::DestinationRequired => libc::EDESTADDRREQ,
        SocketError::Unsupported => libc::EOPNOTSUPP,
        SocketError::PermissionDenied => libc::EACCES,
    }
}
