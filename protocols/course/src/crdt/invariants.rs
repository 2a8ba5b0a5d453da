//! Invariants of every replicated data type.

use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, NodeId, Observation, Premise, VecMap, Watch,
    ensure, invariant,
};

use crate::crdt::{Crdt, Message, Replicated};

/// A violation shows the two states only if the expected one takes at most this many characters.
const SHOWN_STATE_MAX: usize = 100;

/// Shapiro et al. 2011, section 2.3: merging is commutative and idempotent, and a state only grows.
///
/// A host merges an incoming state into its own. The invariant merges in the opposite order, and
/// merges the incoming state twice. Both must get the same result. A host may also put the merge
/// off, as long as it loses nothing.
pub(crate) fn merge_is_join<C: Crdt>() -> Box<dyn Invariant<Replicated<C>>> {
    let mut merges: VecMap<NodeId, ObservedMerge<C>> = VecMap::new();
    let about = "merging states is commutative and idempotent, and loses no update";
    let watches = Watch::RECEIVED | Watch::HANDLED;
    invariant::<Replicated<C>>("merge-is-join", about, watches, move |seen, world| {
        match *seen {
            Observation::Received { to, message, .. } => {
                if let Message::State { state: incoming, .. }
                | Message::Changes { delta: incoming, .. } = message
                    && let Some(node) = world.node(to)
                {
                    let merge =
                        ObservedMerge { own: node.state.clone(), incoming: incoming.clone() };
                    merges.insert(to, merge);
                }
            }
            Observation::Handled { host, node } => {
                if let Some(merge) = merges.remove(&host) {
                    merge.check(host, &node.state)?;
                }
            }
            _ => {}
        }
        Ok(())
    })
    .given(Premise::Message("state"))
}

/// The state of a host before a step, and the state or delta that arrives in that step.
struct ObservedMerge<C> {
    own: C,
    incoming: C,
}

impl<C: Crdt> ObservedMerge<C> {
    fn check(&self, host: NodeId, new_state: &C) -> InvariantResult {
        let mut expected = joined(&self.incoming, &self.own);
        expected.merge(&self.incoming);
        if *new_state == expected {
            return Ok(());
        }
        let is_join = joined(&self.own, &self.incoming) == expected;
        ensure(is_join && includes(new_state, &self.own), || {
            wrong_state(host, new_state, &expected)
        })
    }
}

fn joined<C: Crdt>(one: &C, other: &C) -> C {
    let mut both = one.clone();
    both.merge(other);
    both
}

/// Whether `whole` has all updates of `part`.
fn includes<C: Crdt>(whole: &C, part: &C) -> bool {
    joined(whole, part) == *whole
}

fn wrong_state<C: Crdt>(host: NodeId, found: &C, expected: &C) -> InvariantError {
    let mut message = format!("the new state of {host} is not the join of the two merged states");
    let expected = expected.to_string();
    if expected.len() <= SHOWN_STATE_MAX {
        message += &format!(": it is [{found}] instead of [{expected}]");
    }
    InvariantError::new(message).hosts(&[host])
}

/// Almeida et al. 2018, the *causal delta-merging condition*: the deltas that a peer gets continue
/// its state without a gap. A later transfer of the full state would hide a skipped delta.
pub(crate) fn deltas_suffice<C: Crdt>() -> Box<dyn Invariant<Replicated<C>>> {
    let about =
        "a peer that merges the deltas up to the latest one has all updates of their sender";
    invariant::<Replicated<C>>("deltas-suffice", about, Watch::SENT, |seen, world| {
        let Observation::Sent { from, to, message: Message::Changes { delta, upto } } = *seen
        else {
            return Ok(());
        };
        let (Some(sender), Some(peer)) = (world.node(from), world.node(to)) else { return Ok(()) };

        // A restarted peer has lost deltas that it had acknowledged. A message may also have waited
        // for a sync while its sender moved on.
        let has_restarted = peer.me.incarnation != 1;
        let is_latest = upto.sequence == sender.last_sequence;
        if has_restarted || !is_latest || sender.digest == peer.digest {
            return Ok(());
        }
        ensure(includes(&joined(delta, &peer.state), &sender.state), || {
            let message = format!("{from} skipped a delta that {to} lacks");
            InvariantError::new(message).hosts(&[from, to])
        })
    })
    .given(Premise::Message("changes"))
}
