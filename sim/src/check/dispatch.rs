//! Dispatches observations to the invariants that watch them.

use crate::check::invariant::{Invariant, InvariantError, NamedViolation, Observation, Watch};
use crate::check::view::View;
use crate::node::Node;
use crate::util::id::NodeId;

/// Invariants of one protocol, in the order in which they were declared.
pub(crate) struct InvariantDispatcher<N: Node> {
    /// Consecutive invariants lifted from the same embedded protocol share one entry.
    list: Vec<Box<dyn Invariant<N>>>,
    /// All names, including those of merged invariants. Only the top-level protocol uses them.
    names: Vec<&'static str>,
    /// For each observation kind, the indices of its watchers in `list`. Violated invariants are
    /// removed.
    watching: [Vec<u16>; Watch::COUNT],
    /// Each node's [`Node::state_fingerprint`] at its last checked step. Only the top-level
    /// protocol has fingerprints. An unchanged fingerprint also skips the invariants of embedded
    /// protocols.
    fingerprints: Vec<Option<u64>>,
}

impl<N: Node> InvariantDispatcher<N> {
    pub(crate) fn new(list: Vec<Box<dyn Invariant<N>>>) -> Self {
        let mut invariants = InvariantDispatcher {
            list: Vec::with_capacity(list.len()),
            names: Vec::with_capacity(list.len()),
            watching: Default::default(),
            fingerprints: Vec::new(),
        };
        for invariant in list {
            invariants.add(invariant);
        }
        invariants
    }

    fn add(&mut self, mut invariant: Box<dyn Invariant<N>>) {
        self.names.push(invariant.name());
        let is_joined = self.list.last_mut().is_some_and(|last| last.join(&mut *invariant));
        if !is_joined {
            self.list.push(invariant);
        }
        let index = self.list.len() - 1;
        let watches = self.list[index].watches();
        for kind in watches.intersection(Watch::all()) {
            let watchers = &mut self.watching[kind.index()];
            if watchers.last() != Some(&(index as u16)) {
                watchers.push(index as u16);
            }
        }
    }

    pub(crate) fn append(&mut self, others: &mut Self) {
        for invariant in others.list.drain(..) {
            self.add(invariant);
        }
    }

    /// The names, in declared order.
    pub(crate) fn names(&self) -> &[&'static str] {
        &self.names
    }

    /// Panics if the list is empty.
    pub(crate) fn first(&self) -> &dyn Invariant<N> {
        &*self.list[0]
    }

    /// Records the fingerprint and returns whether it changed. Always true for nodes without a
    /// fingerprint.
    #[inline]
    pub(crate) fn update_fingerprint(&mut self, host: NodeId, fingerprint: Option<u64>) -> bool {
        if fingerprint.is_none() {
            return true;
        }
        if self.fingerprints.len() <= host.index() {
            self.fingerprints.resize(host.index() + 1, None);
        }
        std::mem::replace(&mut self.fingerprints[host.index()], fingerprint) != fingerprint
    }

    /// Forces a check of the host's next step, after a crash or boot.
    pub(crate) fn forget_fingerprint(&mut self, host: NodeId) {
        if let Some(fingerprint) = self.fingerprints.get_mut(host.index()) {
            *fingerprint = None;
        }
    }

    #[inline]
    pub(crate) fn watched(&self, watch: Watch) -> bool {
        !self.watching[watch.index()].is_empty()
    }

    /// The observation kinds that at least one invariant watches.
    pub(crate) fn watches(&self) -> Watch {
        Watch::all().iter().filter(|kind| self.watched(*kind)).collect()
    }

    /// Passes an observation to its watchers. Returns the violations in declared order.
    #[inline]
    pub(crate) fn show(
        &mut self,
        watch: Watch,
        seen: &Observation<'_, N>,
        world: &View<'_, N>,
    ) -> Option<Vec<NamedViolation>> {
        // Dropping an empty vector would cost 3 % of an event.
        let mut errors: Option<Vec<_>> = None;
        for &index in &self.watching[watch.index()] {
            if let Err(error) = self.list[usize::from(index)].observe(seen, world) {
                errors.get_or_insert_default().push((index, error));
            }
        }
        errors.map(|errors| self.retire_violated(errors))
    }

    /// Names the violations, and stops checking the invariants that reported them.
    #[cold]
    fn retire_violated(&mut self, errors: Vec<(u16, Box<InvariantError>)>) -> Vec<NamedViolation> {
        let mut found = Vec::new();
        for (index, error) in errors {
            if error.lifted.is_empty() {
                for watchers in &mut self.watching {
                    watchers.retain(|watcher| *watcher != index);
                }
                found.push((self.list[usize::from(index)].name(), *error));
            } else {
                // This entry is a group of merged invariants. The group removes the violated ones
                // itself.
                found.extend(error.lifted);
            }
        }
        found
    }
}
