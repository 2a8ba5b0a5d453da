//! The messages of Plumtree and HyParView.

use std::fmt;

use seedbed_common::words;
use seedbed_services::broadcast::Publication;
use seedbed_sim::NodeId;
use serde::{Deserialize, Serialize};

/// Messages between hosts.
#[derive(Clone, Debug, Serialize, Deserialize, seedbed_sim::Message)]
#[message(display, adjust_size = PlumtreeMessage::wire_size)]
pub enum PlumtreeMessage {
    /// Eager push: values that are new to the sender (GOSSIP in the paper).
    Values(Vec<Publication>),
    /// Lazy push: announces values that the receiver can request (IHAVE in the paper).
    Announce(Vec<u64>),
    /// Requests a missing value and adds the link to the tree.
    Graft(u64),
    /// Removes the link from the tree after a duplicate.
    Prune,
    /// The digest of the sender's values.
    Compare(u64),
    /// The reply to a `Compare` whose digest differs.
    Inventory {
        /// The numbers of all of the sender's values.
        values: Vec<u64>,
        /// Whether the receiver should send its own inventory, if it lacks any of these values.
        wants_reply: bool,
    },
    /// The values that were missing from the receiver's `Inventory`.
    Repair(Vec<Publication>),
    /// A HyParView message.
    View(#[message(flatten)] ViewMessage),
}

/// HyParView messages, which maintain the overlay.
#[derive(Clone, Debug, Serialize, Deserialize, seedbed_sim::Message)]
#[message(display)]
pub enum ViewMessage {
    /// Asks to join the overlay.
    Join,
    /// Announces a new host on a random walk.
    ForwardJoin {
        /// The joining host.
        newcomer: NodeId,
        /// The remaining hops (the time to live in the paper).
        hops_left: u32,
    },
    /// Asks to enter the receiver's active view.
    Neighbour {
        /// Whether the receiver must accept, for example because the sender has no neighbours.
        is_high_priority: bool,
    },
    /// Accepts a join or neighbour request.
    #[message(kind = "neighbour-reply")]
    #[message(accepts = true)]
    Accepted,
    /// Rejects a neighbour request because the active view is full.
    #[message(kind = "neighbour-reply")]
    #[message(accepts = false)]
    Refused,
    /// The receiver is no longer in the sender's active view.
    Disconnect,
    /// Carries a sample of a host's views on a random walk.
    Shuffle {
        /// The host that started the shuffle and gets the reply.
        origin: NodeId,
        /// The remaining hops (the time to live in the paper).
        hops_left: u32,
        /// The sampled hosts.
        sample: Vec<NodeId>,
    },
    /// A sample of the sender's passive view.
    ShuffleReply(Vec<NodeId>),
    /// A heartbeat between neighbours.
    KeepAlive,
}

impl PlumtreeMessage {
    /// Only two kinds of message carry payloads. All others name a value by its number, which is
    /// how Plumtree saves bandwidth.
    fn wire_size(&self, encoded: u64) -> u64 {
        match self {
            Self::Values(values) | Self::Repair(values) => {
                encoded + values.iter().map(|sent| u64::from(sent.payload)).sum::<u64>()
            }
            Self::Announce(_)
            | Self::Graft(_)
            | Self::Prune
            | Self::Compare(_)
            | Self::Inventory { .. }
            | Self::View(_) => encoded,
        }
    }
}

impl fmt::Display for PlumtreeMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Values(values) | Self::Repair(values) => {
                f.write_str(&words::list(values.iter().map(|sent| format!("value {}", sent.value))))
            }
            Self::Inventory { values, .. } if values.is_empty() => f.write_str("no values"),
            Self::Announce(values) | Self::Inventory { values, .. } => {
                f.write_str(&words::list(values.iter().map(|value| format!("value {value}"))))
            }
            Self::Graft(value) => write!(f, "value {value}"),
            Self::Prune => Ok(()),
            // The low bits are enough for a reader to tell two digests apart.
            Self::Compare(digest) => write!(f, "digest {:04x}", *digest as u16),
            Self::View(message) => write!(f, "{message}"),
        }
    }
}

impl fmt::Display for ViewMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hops = |count: &u32| words::count(count, "hop", "hops");
        match self {
            Self::Join | Self::Disconnect | Self::KeepAlive => Ok(()),
            Self::ForwardJoin { newcomer, hops_left } => {
                write!(f, "newcomer {newcomer}, {} left", hops(hops_left))
            }
            Self::Neighbour { is_high_priority: true } => f.write_str("high priority"),
            Self::Neighbour { is_high_priority: false } => f.write_str("low priority"),
            Self::Accepted => f.write_str("accepted"),
            Self::Refused => f.write_str("refused"),
            Self::Shuffle { origin, hops_left, sample } => {
                let sample = words::bracketed(sample);
                write!(f, "origin {origin}, {} left, sample {sample}", hops(hops_left))
            }
            Self::ShuffleReply(sample) => write!(f, "sample {}", words::bracketed(sample)),
        }
    }
}
