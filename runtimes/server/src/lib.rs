//! The protocol `server`: an unmodified server on each host, described by the scenario alone.
//!
//! `seedbed-process` runs the server on the host's sockets and disk. The clients are those of
//! Maelstrom's workloads. Each request travels to a host, where the *client* translates it for the
//! server: either by a mapping to HTTP or RESP, or through a second program.
//!
//! ```text
//! params.rs      the options of the protocol
//! validate.rs    their checks
//! protocol.rs    its invariants, milestones, selectors and contract
//! host.rs        a host: its server, its client, and their sockets
//! templates/     the placeholders in commands, files and requests
//! log.rs         the patterns over log lines
//! packet.rs      the messages between hosts
//! clients/       the built-in clients, and client programs
//! application/   the protocol `application`: the services of a whole application, without clients
//! ```

mod application;
mod clients;
mod host;
mod log;
mod packet;
mod params;
mod protocol;
mod templates;
mod validate;

pub use application::{describe_application, find_test_commands};

/// The protocols of this package, for the registry.
pub fn protocols() -> Vec<&'static dyn seedbed_common::AnyProtocol> {
    vec![
        seedbed_common::entry::<host::ServerHost>(),
        seedbed_common::entry::<application::ServiceHost>(),
    ]
}
