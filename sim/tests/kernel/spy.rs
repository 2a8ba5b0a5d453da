//! An invariant defined by a closure.

use seedbed_sim::{Invariant, InvariantResult, Node, Observation, View, Watch};

type Observer<N> = dyn FnMut(&Observation<'_, N>, &View<'_, N>) -> InvariantResult;

pub struct Spy<N: Node> {
    name: &'static str,
    watch: Watch,
    observer: Box<Observer<N>>,
}

pub fn spy<N: Node>(
    name: &'static str,
    watch: Watch,
    observer: impl FnMut(&Observation<'_, N>, &View<'_, N>) -> InvariantResult + 'static,
) -> Box<dyn Invariant<N>> {
    Box::new(Spy { name, watch, observer: Box::new(observer) })
}

impl<N: Node> Invariant<N> for Spy<N> {
    fn name(&self) -> &'static str {
        self.name
    }

    fn about(&self) -> &'static str {
        "a check defined by a test"
    }

    fn watches(&self) -> Watch {
        self.watch
    }

    fn observe(&mut self, seen: &Observation<'_, N>, world: &View<'_, N>) -> InvariantResult {
        (self.observer)(seen, world)
    }
}
