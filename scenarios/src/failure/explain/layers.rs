//! Tells a protocol from the protocols that it embeds, such as a store from its Raft groups.
//!
//! The kind of an embedded protocol's message has a prefix, as in `raft/vote`. By convention, the
//! field that holds its state has the same name.

use super::graph::{EventGraph, Message};

/// The embedded protocols of a run.
#[derive(Clone, Debug, Default)]
pub(super) struct Layers {
    names: Vec<String>,
}

impl Layers {
    pub(super) fn new(graph: &EventGraph) -> Layers {
        let mut names: Vec<String> = Vec::new();
        for message in graph.messages.iter().filter(|message| message.is_embedded()) {
            if let Some(name) = message.kind.rsplit('/').nth(1)
                && !names.iter().any(|known| known == name)
            {
                names.push(name.to_owned());
            }
        }
        Layers { names }
    }

    /// Whether the protocol embeds another one.
    pub(super) fn exist(&self) -> bool {
        !self.names.is_empty()
    }

    /// Whether a field belongs to an embedded protocol.
    pub(super) fn own(&self, path: &str) -> bool {
        self.exist() && path.split('.').any(|part| self.names.iter().any(|name| name == part))
    }
}

impl Message {
    /// Whether the message belongs to an embedded protocol.
    pub(super) fn is_embedded(&self) -> bool {
        self.kind.contains('/')
    }
}

impl EventGraph {
    /// The kind of the message that an event handled. Empty if it handled none.
    pub(super) fn kind(&self, event: usize) -> &str {
        self.received(event).map_or(&self.events[event].own_kind, |message| &message.kind)
    }

    /// Whether an event handled a message of an embedded protocol.
    pub(super) fn is_embedded(&self, event: usize) -> bool {
        self.kind(event).contains('/')
    }
}
