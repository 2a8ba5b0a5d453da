//! Messages between replicas.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::crdt::Crdt;

/// Messages between replicas.
#[derive(Clone, Debug, Serialize, Deserialize, seedbed_sim::Message)]
#[serde(bound = "")]
#[message(display)]
pub enum Message<C: Crdt> {
    /// A full state transfer.
    State {
        /// The sender's state.
        state: C,
        /// Whether the receiver should reply with its own state if the two differ.
        wants_reply: bool,
        /// The sender's latest delta, which the state includes.
        upto: DeltaId,
    },
    /// The deltas since the receiver's last acknowledgement.
    Changes {
        /// The deltas, merged into one (a *delta-interval* in the paper).
        delta: C,
        /// The latest of them.
        upto: DeltaId,
    },
    /// The reply to `State` and `Changes`.
    Ack {
        /// Copied from that message.
        upto: DeltaId,
    },
    /// The digest of the sender's state, sent when there are no new deltas.
    Digest(u64),
}

/// Identifies one of a host's deltas.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct DeltaId {
    /// Counts from 1 in each incarnation. 0 stands for the state that the host had at its boot.
    pub sequence: u64,
    /// The host's incarnation.
    pub incarnation: u32,
}

impl<C: Crdt> fmt::Display for Message<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::State { state: content, upto, .. }
            | Message::Changes { delta: content, upto } => {
                write!(f, "{content}, up to delta {}", upto.sequence)
            }
            Message::Ack { upto } => write!(f, "up to delta {}", upto.sequence),
            // The low bits are enough for a reader to tell two digests apart.
            Message::Digest(digest) => write!(f, "{:04x}", *digest as u16),
        }
    }
}
