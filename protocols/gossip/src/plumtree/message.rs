//! The messages of Plumtree and HyParView.

use seedbed_sim::NodeId;
use serde::{Deserialize, Serialize};

/// Messages between hosts.
#[derive(Clone, Debug, Serialize, Deserialize, seedbed_sim::Message)]
pub enum PlumtreeMessage {
    /// Eager push: values that are new to the sender.
    Values(Vec<u64>),
    /// Lazy push: announces values that the receiver can request (IHAVE in the paper).
    Announce(Vec<u64>),
    /// Requests a missing value and adds the link to the tree.
    Graft(u64),
    /// Removes the link from the tree after a duplicate.
    Prune,
    /// The digest of the sender's values.
    Compare(u64),
    /// All of the sender's values. The flag requests the receiver's values in return.
    Everything(Vec<u64>, bool),
    /// A HyParView message.
    View(#[message(flatten)] ViewMessage),
}

/// HyParView messages, which maintain the overlay.
#[derive(Clone, Debug, Serialize, Deserialize, seedbed_sim::Message)]
pub enum ViewMessage {
    /// Asks to join the overlay.
    Join,
    /// Announces a new host on a random walk.
    ForwardJoin {
        /// The joining host.
        newcomer: NodeId,
        /// The remaining hops.
        steps: u32,
    },
    /// Asks to enter the receiver's active view.
    Neighbour {
        /// Whether the receiver must accept, for example because the sender has no neighbours.
        is_urgent: bool,
    },
    /// Accepts a join or neighbour request.
    #[message(kind = "neighbour-reply")]
    Accepted,
    /// Rejects a neighbour request because the active view is full.
    #[message(kind = "neighbour-reply")]
    Refused,
    /// The receiver is no longer in the sender's active view.
    Disconnect,
    /// Carries a sample of a host's views on a random walk.
    Shuffle {
        /// The host that started the shuffle and gets the reply.
        origin: NodeId,
        /// The remaining hops.
        steps: u32,
        /// The sampled hosts.
        names: Vec<NodeId>,
    },
    /// A sample of the sender's passive view.
    ShuffleReply(Vec<NodeId>),
    /// A heartbeat between neighbours.
    KeepAlive,
}
