//! Checks the invariants of a protocol that runs inside another one.

use std::any::Any;

use crate::check::dispatch::InvariantDispatcher;
use crate::check::invariant::{Invariant, InvariantError, InvariantResult, Observation, Watch};
use crate::check::premise::Premise;
use crate::check::view::{NodeTable, View};
use crate::node::Node;
use crate::node::embedded::{EmbeddedOutput, Embeds};
use crate::util::id::NodeId;
use crate::util::rng::hash_name;

/// Converts an invariant of the embedded protocol `S` into an invariant of the enclosing node `N`.
/// `project` returns the embedded node (`|kv: &Kv| &kv.raft`). `directory` must be the name that
/// was passed to `Embedded::boot`, such as `raft`.
///
/// See the example of [`Embedded`](crate::Embedded).
pub fn lift<N, S>(
    invariant: Box<dyn Invariant<S>>,
    directory: &str,
    project: fn(&N) -> &S,
) -> Box<dyn Invariant<N>>
where
    N: Embeds<S>,
    S: Node,
{
    let directory = format!("{directory}/");
    let nest = hash_name(&directory);
    Box::new(Lifted {
        invariants: InvariantDispatcher::new(vec![invariant]),
        directory,
        nest,
        project,
    })
}

/// One or more consecutive invariants of an embedded protocol.
struct Lifted<N: Node, S: Node> {
    invariants: InvariantDispatcher<S>,
    directory: String,
    /// The hash of `directory`. Valid only if the enclosing node is at the top level.
    nest: u64,
    project: fn(&N) -> &S,
}

impl<N: Node, S: Node> Lifted<N, S> {
    #[inline]
    fn show(&mut self, seen: &Observation<'_, S>, world: &View<'_, N>) -> InvariantResult {
        let projected = Projected { nodes: world.nodes, project: self.project };
        world.of_embedded(&projected, &self.directory, |view| self.invariants.show(seen, view));
        if !self.invariants.has_violations() {
            return Ok(());
        }
        Err(Box::new(InvariantError::of_joined(self.invariants.take_violations())))
    }

    /// The hash of the embedded protocol's whole path.
    #[inline(never)]
    fn nest_in(&self, world: &View<'_, N>) -> u64 {
        match world.directory {
            None => self.nest,
            Some(outer) => hash_name(&[outer.path(), &self.directory].concat()),
        }
    }
}

impl<N: Embeds<S>, S: Node> Invariant<N> for Lifted<N, S> {
    fn name(&self) -> &'static str {
        self.invariants.first().name()
    }

    fn about(&self) -> &'static str {
        self.invariants.first().about()
    }

    fn premise(&self) -> Option<Premise> {
        self.invariants.first().premise()
    }

    fn watches(&self) -> Watch {
        let inner = self.invariants.watches();
        if inner.intersects(Watch::DELIVERED | Watch::REPLIED) {
            inner | Watch::INNER
        } else {
            inner
        }
    }

    fn observe(&mut self, seen: &Observation<'_, N>, world: &View<'_, N>) -> InvariantResult {
        let Some(seen) = project_observation(seen, self.project, || self.nest_in(world)) else {
            return Ok(());
        };
        // `Watch::INNER` covers both replies and deliveries, so filter again.
        if !self.invariants.watched(seen.watch()) {
            return Ok(());
        }
        self.show(&seen, world)
    }

    fn join(&mut self, next: &mut dyn Invariant<N>) -> bool {
        let Some(next) = next.as_joinable().and_then(|next| next.downcast_mut::<Self>()) else {
            return false;
        };
        let is_same = next.directory == self.directory;
        if is_same {
            self.invariants.append(&mut next.invariants);
        }
        is_same
    }

    fn as_joinable(&mut self) -> Option<&mut dyn Any> {
        Some(self)
    }
}

/// Converts an observation to the embedded protocol's types. Returns `None` if it does not concern
/// that protocol.
#[inline(always)]
fn project_observation<'a, N: Embeds<S>, S: Node>(
    seen: &Observation<'a, N>,
    project: fn(&N) -> &S,
    here: impl Fn() -> u64,
) -> Option<Observation<'a, S>> {
    Some(match *seen {
        Observation::Handled { host, node } => Observation::Handled { host, node: project(node) },
        Observation::Booted { host, node } => Observation::Booted { host, node: project(node) },
        Observation::Sent { from, to, message } => {
            Observation::Sent { from, to, message: N::inner(message)? }
        }
        Observation::Received { from, to, message } => {
            Observation::Received { from, to, message: N::inner(message)? }
        }
        Observation::Durable { host } => Observation::Durable { host },
        Observation::Crashed { host } => Observation::Crashed { host },
        Observation::Inner { host, inner } if inner.nest == here() => {
            match inner.output.downcast_ref::<EmbeddedOutput<S>>()? {
                EmbeddedOutput::Delivered(item) => Observation::Delivered { host, item },
                EmbeddedOutput::Replied(op, answer) => {
                    Observation::Replied { host, op: *op, answer }
                }
                EmbeddedOutput::Accepted(..) => return None,
            }
        }
        // The output belongs to a sibling or a more deeply nested protocol.
        Observation::Inner { host, inner } => Observation::Inner { host, inner },
        // These outputs belong to the enclosing node.
        Observation::Replied { .. } | Observation::Delivered { .. } => return None,
    })
}

/// Maps each host to its embedded node.
pub(crate) struct Projected<'a, N: Node, S: Node> {
    pub(crate) nodes: &'a dyn NodeTable<N>,
    pub(crate) project: fn(&N) -> &S,
}

impl<N: Node, S: Node> NodeTable<S> for Projected<'_, N, S> {
    fn node(&self, host: NodeId) -> Option<&S> {
        self.nodes.node(host).map(self.project)
    }
}
