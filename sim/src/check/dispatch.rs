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
    /// The errors of the latest observation, with their indices in `list`.
    errors: Vec<(u16, InvariantError)>,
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
            errors: Vec::new(),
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

    /// Passes an observation to its watchers. Check [`Self::has_violations`] afterwards.
    #[inline(always)]
    pub(crate) fn show(&mut self, seen: &Observation<'_, N>, world: &View<'_, N>) {
        let list = self.list.as_mut_slice();
        for &index in &self.watching[seen.watch().index()] {
            if let Err(error) = list[usize::from(index)].observe(seen, world) {
                keep_error(&mut self.errors, index, error);
            }
        }
    }

    #[inline(always)]
    pub(crate) fn has_violations(&self) -> bool {
        !self.errors.is_empty()
    }

    /// Returns the violations in declared order, and stops checking their invariants.
    #[cold]
    pub(crate) fn take_violations(&mut self) -> Vec<NamedViolation> {
        let mut found = Vec::new();
        for (index, error) in self.errors.drain(..) {
            if error.lifted.is_empty() {
                for watchers in &mut self.watching {
                    watchers.retain(|watcher| *watcher != index);
                }
                found.push((self.list[usize::from(index)].name(), error));
            } else {
                // This entry is a group of merged invariants. The group removes the violated ones
                // itself.
                found.extend(error.lifted);
            }
        }
        found
    }
}

#[cold]
#[expect(clippy::boxed_local, reason = "the caller's loop stays small if the box is opened here")]
fn keep_error(errors: &mut Vec<(u16, InvariantError)>, index: u16, error: Box<InvariantError>) {
    errors.push((index, *error));
}
