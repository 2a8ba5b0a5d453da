//! Invariants of every replicated data type.

use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, NodeId, Observation, VecMap, View, Watch, ensure,
    invariant,
};

use crate::node::BUFFERED_DELTAS_MAX;
use crate::{Crdt, Message, Replicated};

/// A violation shows the two states only if the expected one takes at most this many characters.
const SHOWN_STATE_MAX: usize = 100;

/// Checks that merging is commutative and idempotent (Shapiro et al. 2011, section 2.3).
///
/// A host merges an incoming state into its own. The invariant merges in the opposite order, and
/// merges the incoming state twice. Both must get the same result.
pub(crate) fn merge_is_join<C: Crdt>() -> Box<dyn Invariant<Replicated<C>>> {
    // The state that each host must have after it has handled the current message.
    let mut expected_states: VecMap<NodeId, C> = VecMap::new();
    let about = "merging states is commutative and idempotent";
    let watches = Watch::RECEIVED | Watch::HANDLED;
    invariant::<Replicated<C>>("merge-is-join", about, watches, move |seen, world| {
        match *seen {
            Observation::Received { to, message, .. } => {
                if let Message::State { state: incoming, .. }
                | Message::Changes { delta: incoming, .. } = message
                    && let Some(node) = world.node(to)
                {
                    let mut expected = incoming.clone();
                    expected.merge(&node.state);
                    expected.merge(incoming);
                    expected_states.insert(to, expected);
                }
            }
            Observation::Handled { host, node } => {
                if let Some(expected) = expected_states.remove(&host) {
                    ensure(node.state == expected, || wrong_state(host, &node.state, &expected))?;
                }
            }
            _ => {}
        }
        Ok(())
    })
}

fn wrong_state<C: Crdt>(host: NodeId, found: &C, expected: &C) -> InvariantError {
    let mut message = format!("the new state of {host} is not the join of the two merged states");
    let expected = expected.to_string();
    if expected.len() <= SHOWN_STATE_MAX {
        message += &format!(": it is [{found}] instead of [{expected}]");
    }
    InvariantError::new(message).hosts(&[host])
}

/// Algorithm 2 needs no digests and no further full states, unless a peer restarts or falls far
/// behind. Those fallbacks would hide a skipped delta, so this invariant checks the deltas alone.
pub(crate) fn deltas_suffice<C: Crdt>() -> Box<dyn Invariant<Replicated<C>>> {
    let about = "the unacknowledged deltas bring a peer up to date, and no others are buffered";
    let watches = Watch::SENT | Watch::HANDLED;
    invariant::<Replicated<C>>("deltas-suffice", about, watches, |seen, world| match *seen {
        Observation::Handled { host, node } => check_buffer(host, node, world),
        Observation::Sent { from, to, message } => {
            let (Some(sender), Some(peer)) = (world.node(from), world.node(to)) else {
                return Ok(());
            };
            let has_restarted = peer.me.incarnation != 1;
            ensure(has_restarted || is_sufficient(sender, message, peer), || {
                let message = format!("{from} skipped a delta that {to} lacks");
                InvariantError::new(message).hosts(&[from, to])
            })
        }
        _ => Ok(()),
    })
}

/// Whether the peer has all updates of the sender after this message. The guards skip a message
/// that has waited for a sync while its sender moved on.
fn is_sufficient<C: Crdt>(
    sender: &Replicated<C>,
    message: &Message<C>,
    peer: &Replicated<C>,
) -> bool {
    if sender.digest == peer.digest {
        return true;
    }
    let mut state = match message {
        Message::Changes { delta, upto } if upto.sequence == sender.last_sequence => delta.clone(),
        Message::Digest(digest) if *digest == sender.digest => C::default(),
        _ => return true,
    };
    state.merge(&peer.state);
    let mut complete = state.clone();
    complete.merge(&sender.state);
    complete == state
}

/// The buffer begins right after the deltas that all peers have acknowledged, unless it is full.
fn check_buffer<C: Crdt>(
    host: NodeId,
    node: &Replicated<C>,
    world: &View<'_, Replicated<C>>,
) -> InvariantResult {
    // A host that joins later does not count as a peer.
    if world.host_count() != world.members().len() {
        return Ok(());
    }
    let peers = world.members().iter().filter(|peer| **peer != host);
    let known_to_all = peers.map(|peer| node.acknowledged.get(peer).copied().unwrap_or(0)).min();
    let unacknowledged = node.last_sequence.checked_sub(known_to_all.unwrap_or(0));
    let expected = unacknowledged.map(|count| count.min(BUFFERED_DELTAS_MAX as u64));
    ensure(expected == Some(node.deltas.len() as u64), || {
        let message =
            format!("the buffer of {host} does not hold exactly its unacknowledged deltas");
        InvariantError::new(message).hosts(&[host])
    })
}
