//! The messages between libraries, the custodian and D servers.

use std::fmt;

use seedbed_common::Content;
use seedbed_common::words::count;
use seedbed_sim::{Message, NodeId, OpId};
use serde::{Deserialize, Serialize};

use super::extent::{StripeId, name_of};
use crate::bigtable::BigtableMessage;

/// Identifies a fragment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FragmentId {
    pub(super) stripe: StripeId,
    /// The data fragments come first, from 0.
    pub(super) index: u8,
}

/// A fragment, as it is sent and stored. It never changes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Fragment {
    pub(super) id: FragmentId,
    /// The size of the write that the whole stripe holds. Only measures use it.
    pub(super) stripe_bytes: u64,
    pub(super) content: Content,
}

/// The messages of Colossus. `client` identifies the job that sends a request and gets its reply.
#[expect(missing_docs)]
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
#[message(display, adjust_size = ColossusMessage::wire_size)]
pub enum ColossusMessage {
    /// A message of the Bigtable that has the metadata.
    Bigtable(#[message(embedded = "bigtable")] BigtableMessage),
    /// To a D server: keep this fragment.
    Store { client: NodeId, fragment: Fragment },
    /// From a D server: the fragment is durable.
    StoreReply { client: NodeId, id: FragmentId },
    /// To a D server: send this fragment, unless the client has moved on from the operation `op`.
    Fetch { op: OpId, id: FragmentId },
    /// Answers `Fetch`, if the D server has an intact copy.
    FetchReply { client: NodeId, fragment: Fragment },
    /// Answers `Fetch`, if a later operation of the same client has fetched a fragment.
    Superseded { op: OpId },
    /// From the custodian to a D server.
    Ping,
    /// Answers `Ping`.
    Pong,
}

impl ColossusMessage {
    /// Blank bytes are not encoded, but they count on the wire.
    fn wire_size(&self, encoded: u64) -> u64 {
        match self {
            // The byte of this variant's index does not count.
            Self::Bigtable(inner) => inner.wire_size(encoded - 1),
            Self::Store { fragment, .. } | Self::FetchReply { fragment, .. } => {
                encoded + fragment.content.weight()
            }
            _ => encoded,
        }
    }
}

impl fmt::Display for FragmentId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "fragment {} of stripe {}", self.index, self.stripe)
    }
}

impl fmt::Display for ColossusMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            // Bigtable's keys appear as the names of their files.
            Self::Bigtable(inner) => f.write_str(&name_of(&inner.to_string())),
            Self::Store { fragment, .. } | Self::FetchReply { fragment, .. } => {
                write!(f, "{}, {}", fragment.id, count(fragment.content.len(), "byte", "bytes"))
            }
            Self::StoreReply { id, .. } | Self::Fetch { id, .. } => write!(f, "{id}"),
            Self::Superseded { op } => write!(f, "{op}"),
            Self::Ping | Self::Pong => Ok(()),
        }
    }
}
