//! Invariants of every replicated data type.

use seedbed_sim::{
    Invariant, InvariantError, NodeId, Observation, VecMap, Watch, ensure, invariant,
};

use super::lattice::Crdt;
use super::node::{Message, Replicated};

/// Checks that merging is commutative and idempotent (Shapiro et al. 2011, section 2.3).
///
/// Observes each incoming message, and the receiver's state before and after the merge.
pub(super) fn merge_is_join<C: Crdt>() -> Box<dyn Invariant<Replicated<C>>> {
    // The expected state of each host after it handles the current message.
    let mut expected: VecMap<NodeId, C> = VecMap::new();
    let about = "merging states is commutative and idempotent";
    invariant::<Replicated<C>>(
        "merge-is-join",
        about,
        Watch::RECEIVED | Watch::HANDLED,
        move |seen, world| match *seen {
            Observation::Received {
                to,
                message:
                    Message::State { state: heard, .. } | Message::Changes { change: heard, .. },
                ..
            } => {
                if let Some(node) = world.node(to) {
                    let mut joined = heard.clone();
                    joined.merge(&node.state);
                    joined.merge(heard);
                    expected.insert(to, joined);
                }
                Ok(())
            }
            Observation::Handled { host, node } => {
                let Some(expected) = expected.remove(&host) else { return Ok(()) };
                ensure(expected == node.state, || {
                    let [found, join] = [&node.state, &expected].map(|it| format!("{it:?}"));
                    let mut message =
                        format!("the new state of {host} is not the join of the two merged states");
                    if join.len() < 100 {
                        message += &format!(": it is {found} instead of {join}");
                    }
                    InvariantError::new(message).hosts(&[host])
                })
            }
            _ => Ok(()),
        },
    )
}
