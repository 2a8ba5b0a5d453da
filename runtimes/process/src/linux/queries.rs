//! The messages with which a supervisor uses the simulated sockets and files of its host.
//!
//! Those live in seedbed's process. During a step, the supervisor sends any number of queries, and
//! waits for the [`Response`] to each.

use std::io::BufReader;
use std::net::SocketAddrV4;
use std::os::unix::net::UnixStream;

use nix::errno::Errno;
use seedbed_linux::files::{DiskReply, DiskRequest};
use seedbed_sim::codec;
use seedbed_sim::disk::FileTime;
use serde::{Deserialize, Serialize};

use super::native::kernel;
use crate::wire::{self, StepInput, StepOutput};

/// The number of a socket. The node chooses it.
pub(super) type Handle = u64;

/// The node's message that starts a step.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct StepStart {
    pub(super) input: StepInput,
    /// The sockets that have had an event since the last step.
    pub(super) sockets: Vec<SocketState>,
    pub(super) syncs: Vec<FinishedSync>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct SocketState {
    pub(super) socket: Handle,
    /// The bits of its `Readiness`.
    pub(super) readiness: u8,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct FinishedSync {
    /// The value of [`DiskReply::sync`].
    pub(super) number: u64,
    pub(super) has_failed: bool,
}

/// A supervisor's message during a step.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Report {
    Query(Query),
    /// A request with its time. The node answers with a [`DiskReply`].
    Disk(DiskRequest, FileTime),
    Done(StepOutput),
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Query {
    /// Returns the handle.
    NewSocket {
        is_udp: bool,
    },
    Socket(Handle, SocketQuery),
}

/// One call of [`seedbed_sim::sockets::Sockets`].
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum SocketQuery {
    Bind(SocketAddrV4),
    Listen {
        backlog: u32,
    },
    /// Returns the new handle, and the peer's address.
    Accept,
    Connect(SocketAddrV4),
    Send {
        #[serde(with = "codec::bytes")]
        bytes: Vec<u8>,
        to: Option<SocketAddrV4>,
    },
    Receive {
        length: u64,
        peeks: bool,
    },
    /// Has the argument of `shutdown`.
    Shutdown(i32),
    SetKeepalive(bool),
    SetPortSharing(bool),
    /// Fails with the socket's pending error, if it has one.
    TakeError,
    LocalAddress,
    PeerAddress,
    Close {
        resets: bool,
    },
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Response {
    /// The error number, or 0.
    pub(super) error: i32,
    /// A handle, or a number of bytes.
    pub(super) value: u64,
    #[serde(with = "codec::bytes")]
    pub(super) bytes: Vec<u8>,
    pub(super) address: Option<SocketAddrV4>,
    /// The state of the socket after the query, and that of a socket which it has created.
    pub(super) sockets: Vec<SocketState>,
}

impl Response {
    pub(super) fn checked(self) -> nix::Result<Response> {
        if self.error == 0 { Ok(self) } else { Err(Errno::from_raw(self.error)) }
    }
}

/// A supervisor's connection to its node.
#[derive(Debug)]
pub(super) struct NodeChannel(pub(super) BufReader<UnixStream>);

impl NodeChannel {
    pub(super) fn ask_disk(&mut self, request: DiskRequest, now: FileTime) -> DiskReply {
        let sent = wire::send(self.0.get_mut(), &Report::Disk(request, now));
        // If seedbed has gone, the run is over. All programs end with their supervisor.
        sent.and_then(|()| wire::receive(&mut self.0)).unwrap_or_else(|_| kernel::exit(0))
    }

    pub(super) fn ask(&mut self, query: Query) -> Response {
        let sent = wire::send(self.0.get_mut(), &Report::Query(query));
        // If seedbed has gone, the next step fails too, and that ends the supervisor.
        let response = sent.and_then(|()| wire::receive(&mut self.0));
        response.unwrap_or_else(|_| Response { error: Errno::EIO as i32, ..Response::default() })
    }
}
