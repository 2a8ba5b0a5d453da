//! The messages that Cassandra adds to those of the ring.

use std::fmt;

use seedbed_common::parts::numbering::short_number;
use seedbed_services::kv::Text;
use seedbed_sim::Message;
use serde::{Deserialize, Serialize};

use super::Columns;
use super::acceptor::{PaxosState, Proposal};
use crate::dynamo::replica::RingMessage;
use crate::paxos::Ballot;

/// The messages of Cassandra.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
#[message(display)]
pub enum CassandraMessage {
    /// Asks a replica for the digest of a row, which is cheaper to send than the row.
    DigestRead {
        /// The coordinator's number for this request. The reply repeats it.
        request: u64,
        /// The key of the row.
        key: Text,
    },
    /// The reply to `DigestRead`.
    DigestReply {
        /// The number of the request.
        request: u64,
        /// The digest of the replica's row.
        digest: u64,
    },
    /// Paxos, phase 1a: asks a replica to refuse all lower ballots for this row.
    Prepare {
        /// The coordinator's number for this phase.
        request: u64,
        /// The key of the row.
        key: Text,
        /// The coordinator's new ballot.
        ballot: Ballot,
    },
    /// Paxos, phase 1b: the replica has promised the ballot.
    #[message(accepts = true)]
    Promise {
        /// The number of the request.
        request: u64,
        /// The replica's latest accepted and committed proposals.
        state: Box<PaxosState>,
    },
    /// Paxos, phase 2a: asks a replica to accept an update, without applying it.
    Propose {
        /// The coordinator's number for this phase.
        request: u64,
        /// The key of the row.
        key: Text,
        /// The update, in the coordinator's ballot.
        proposal: Proposal,
    },
    /// Paxos, phase 2b: the replica has accepted the proposal.
    #[message(accepts = true)]
    Accepted {
        /// The number of the request.
        request: u64,
    },
    /// Refuses a `Prepare` or a `Propose`.
    #[message(accepts = false)]
    Nack {
        /// The number of the request.
        request: u64,
        /// The higher ballot that the replica has promised.
        promised: Ballot,
    },
    /// A quorum has accepted this proposal, so the replica applies it.
    Commit {
        /// The coordinator's number for this phase.
        request: u64,
        /// The key of the row.
        key: Text,
        /// The chosen update.
        proposal: Proposal,
    },
    /// The replica has applied the update.
    Committed {
        /// The number of the request.
        request: u64,
    },
    /// A message that Dynamo has too.
    Ring(#[message(flatten)] RingMessage<Columns>),
}

impl fmt::Display for CassandraMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::DigestRead { request, key } => {
                write!(f, "key {key}, request {}", short_number(*request))
            }
            Self::DigestReply { request, digest } => {
                // The low bits are enough for a reader to tell two digests apart.
                write!(f, "digest {:04x}, request {}", *digest as u16, short_number(*request))
            }
            Self::Prepare { request, key, ballot } => {
                write!(f, "key {key}, ballot {ballot}, request {}", short_number(*request))
            }
            Self::Promise { request, state } => {
                write!(f, "{state}, request {}", short_number(*request))
            }
            Self::Propose { request, key, proposal } | Self::Commit { request, key, proposal } => {
                let Proposal { ballot, update } = proposal;
                write!(
                    f,
                    "key {key}, ballot {ballot}, {update}, request {}",
                    short_number(*request)
                )
            }
            Self::Accepted { request } | Self::Committed { request } => {
                write!(f, "request {}", short_number(*request))
            }
            Self::Nack { request, promised } => {
                write!(f, "promised ballot {promised}, request {}", short_number(*request))
            }
            Self::Ring(message) => write!(f, "{message}"),
        }
    }
}
