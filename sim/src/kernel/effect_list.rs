//! Edits the effects of a step before the kernel applies them.

use crate::kernel::core::Core;
use crate::kernel::erased_nodes::Nodes;
use crate::kernel::hosted::schedule_peer_wake;
use crate::node::effects::RawEffect;
use crate::util::id::NodeId;

/// Replaces each broadcast with one send per peer.
pub(super) fn expand_broadcasts(
    core: &mut Core,
    nodes: &mut dyn Nodes,
    id: NodeId,
    list: Vec<RawEffect>,
) -> Vec<RawEffect> {
    let mut expanded = Vec::with_capacity(list.len());
    for effect in list {
        let RawEffect::Broadcast { mut message } = effect else {
            expanded.push(effect);
            continue;
        };
        // Add one reference per peer, then drop the original one. This also works without
        // peers.
        let peers = || core.shared.members.iter().filter(|host| **host != id);
        message.payload = nodes.share(message.payload, peers().count() as u32);
        expanded.extend(peers().map(|&to| RawEffect::Send { to, message }));
        nodes.discard(message.payload);
    }
    expanded
}

/// Frees the messages and items of effects that will not be applied.
pub(super) fn drop_effects(core: &mut Core, nodes: &mut dyn Nodes, effects: Vec<RawEffect>) {
    for effect in effects {
        match effect {
            RawEffect::Send { message, .. } | RawEffect::Broadcast { message } => {
                nodes.discard(message.payload);
            }
            RawEffect::Network(mut call) => {
                if let Some(message) = call.message_mut() {
                    nodes.discard(message.payload);
                }
            }
            RawEffect::Deliver { item } => nodes.discard_item(item),
            // The handler has already changed the shared memory.
            RawEffect::Hosted(event) => schedule_peer_wake(core, &event),
            RawEffect::Reply { answer } => drop(core.client_messages.remove(answer)),
            _ => {}
        }
    }
}
