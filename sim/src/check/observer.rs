//! Protocol-independent observers of a run.

use std::any::Any;

use crate::util::id::NodeId;

/// Observes a run of any protocol. To inspect node state, use [`crate::Invariant`].
pub trait Observer {
    /// Checks one event. On a violation, returns the property's name and a message. The kernel then
    /// removes the observer.
    fn observe(&mut self, seen: &ObserverEvent<'_>) -> Option<(&'static str, String)>;
}

/// An event that observers see.
#[derive(Debug)]
pub enum ObserverEvent<'a> {
    /// A message between two hosts leaves its sender.
    Sent {
        /// The sender.
        from: NodeId,
        /// The receiver.
        to: NodeId,
        /// An index into the protocol's kinds.
        kind: u16,
        /// Bytes on the wire.
        size: u64,
    },
    /// A host has booted.
    Booted {
        /// The host.
        host: NodeId,
    },
    /// A node delivered an item upward.
    Delivered {
        /// The delivering host.
        host: NodeId,
        /// An `Item` of the protocol's service.
        item: &'a dyn Any,
    },
}
