//! The messages between the servers.

use std::fmt;

use seedbed_services::log::Command;
use serde::{Deserialize, Serialize};

use crate::machine::Request;
use crate::node::RAFT;

/// A wrapped Raft message. The store has no messages of its own.
#[derive(Clone, Debug, Serialize, Deserialize, seedbed_sim::Message)]
#[message(display)]
pub struct KvMessage(#[message(embedded = RAFT)] pub(crate) seedbed_raft::Message);

/// Shows the requests in the entries, which Raft sees only as bytes.
impl fmt::Display for KvMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.describe_with(f, describe_request)
    }
}

fn describe_request(command: &Command) -> String {
    match Request::from_command(command) {
        Some(request) => format!("{} {}", request.id, request.op),
        // The message was corrupted.
        None => command.summary(),
    }
}
