//! Tells an invariant that has held from one that had nothing to compare.

use std::any::Any;

use crate::check::invariant::{Invariant, InvariantResult, Observation, Watch};
use crate::check::view::View;
use crate::node::Node;

/// The event without which an invariant has nothing to compare. A run without that event lists the
/// invariant as skipped. If its scenario names the invariant, the run does not pass.
///
/// ```
/// # use seedbed_sim::*;
/// fn small_batches<N: Node>(batch: fn(&N) -> usize) -> Box<dyn Invariant<N>> {
///     state_invariant("small-batches", "at most 8 entries in a batch", move |host, node, _| {
///         ensure(batch(node) <= 8, || format!("{host} has a batch of {}", batch(node)))
///     })
///     .given(Premise::Milestone("leader-elected"))
/// }
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Premise {
    /// The run reaches this milestone.
    Milestone(&'static str),
    /// A host sends a message of this kind to another host.
    Message(&'static str),
    /// The run reaches this milestone, at which the workload has a result. The invariant checks
    /// that result, so a run without the milestone never passes.
    Result(&'static str),
}

impl<N: Node> dyn Invariant<N> {
    /// The same invariant, with a premise. See [`Premise`] for an example.
    #[must_use]
    pub fn given(self: Box<Self>, premise: Premise) -> Box<dyn Invariant<N>> {
        Box::new(WithPremise { invariant: self, premise })
    }
}

struct WithPremise<N: Node> {
    invariant: Box<dyn Invariant<N>>,
    premise: Premise,
}

impl<N: Node> Invariant<N> for WithPremise<N> {
    fn name(&self) -> &'static str {
        self.invariant.name()
    }

    fn about(&self) -> &'static str {
        self.invariant.about()
    }

    fn watches(&self) -> Watch {
        self.invariant.watches()
    }

    fn observe(&mut self, seen: &Observation<'_, N>, world: &View<'_, N>) -> InvariantResult {
        self.invariant.observe(seen, world)
    }

    fn premise(&self) -> Option<Premise> {
        Some(self.premise)
    }

    fn join(&mut self, next: &mut dyn Invariant<N>) -> bool {
        self.invariant.join(next)
    }

    fn as_joinable(&mut self) -> Option<&mut dyn Any> {
        self.invariant.as_joinable()
    }
}
