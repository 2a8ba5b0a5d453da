//! Invariants over the events that a node lists for its current step.

use seedbed_sim::{Invariant, InvariantResult, Node, NodeId, View, state_invariant};

/// An invariant that calls `check` for each event of a step, in order. The node must clear the
/// list `events_of` at the start of each step.
pub fn event_invariant<N: Node, E>(
    name: &'static str,
    about: &'static str,
    events_of: impl Fn(&N) -> &[E] + 'static,
    mut check: impl FnMut(NodeId, &N, &E, &View<'_, N>) -> InvariantResult + 'static,
) -> Box<dyn Invariant<N>> {
    state_invariant(name, about, move |host, node, world| match events_of(node) {
        [] => Ok(()),
        events => check_each(&mut check, host, node, events, world),
    })
}

/// It is not inlined, so a step without events costs only one comparison.
#[inline(never)]
fn check_each<N: Node, E>(
    check: &mut impl FnMut(NodeId, &N, &E, &View<'_, N>) -> InvariantResult,
    host: NodeId,
    node: &N,
    events: &[E],
    world: &View<'_, N>,
) -> InvariantResult {
    events.iter().try_for_each(|event| check(host, node, event, world))
}
