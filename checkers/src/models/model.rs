//! The interface between an object's specification and the checkers.

use std::fmt;
use std::hash::Hash;

use crate::linearizable::{Decision, Subhistory};
use crate::stable_hash::hash_of;

/// The effect of an operation on a state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Transition<S> {
    /// The result is impossible in this state.
    Refused,
    /// The result is valid, and the state does not change.
    Same,
    /// The result is valid, and this is the next state.
    Next(S),
}

impl<S: PartialEq> Transition<S> {
    /// The step from `state` to `next`, which may be the same.
    pub fn to(next: S, state: &S) -> Transition<S> {
        if next == *state { Transition::Same } else { Transition::Next(next) }
    }

    /// Returns [`Transition::Same`] if `fits` is true, and [`Transition::Refused`] otherwise.
    pub fn same_if(fits: bool) -> Transition<S> {
        if fits { Transition::Same } else { Transition::Refused }
    }
}

/// A completed or pending operation as the models see it.
#[derive(Debug)]
pub struct Call<'a, O, R> {
    /// The request.
    pub op: &'a O,
    /// The result; `None` for a pending call.
    pub ret: Option<&'a R>,
    /// The invocation time.
    pub invoked_ns: u64,
    /// The completion time; `u64::MAX` for a pending call.
    pub until_ns: u64,
}

impl<O, R> Clone for Call<'_, O, R> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<O, R> Copy for Call<'_, O, R> {}

/// The operations that may take effect before an observation: see [`Model::can_reach`].
#[derive(Debug)]
pub struct Others<'a, O, R> {
    /// The union of their [`Model::marks`].
    pub marks: u64,
    pub(crate) calls: &'a [Call<'a, O, R>],
    /// The indices in `calls` of the operations that may change the state.
    pub(crate) places: Option<&'a [u32]>,
}

impl<'a, O, R> Others<'a, O, R> {
    /// The operations that may change the state, with their results. `None` if there are too many
    /// to list.
    pub fn calls(
        &self,
    ) -> Option<impl Iterator<Item = (&'a O, Option<&'a R>)> + Clone + use<'a, O, R>> {
        let calls = self.calls;
        let call_at = move |place: &u32| (calls[*place as usize].op, calls[*place as usize].ret);
        self.places.map(|places| places.iter().map(call_at))
    }
}

/// The sequential specification of a concurrent object.
///
/// `init`, `step` and `key` define the object. The other methods are hints for speed. Their
/// defaults are correct for every object.
pub trait Model: Sized {
    /// A request.
    type Op: Eq + Hash + fmt::Display;
    /// The result of a request.
    type Ret: Eq + Hash + fmt::Display;
    /// The state of the object, or of one key if operations have keys.
    type State: Clone + Eq + Hash + fmt::Debug;
    /// Identifies an independent part of the object.
    type Key: Clone + Eq + Hash + fmt::Debug;

    /// The initial state of the object, or of each key.
    fn init(&self) -> Self::State;

    /// Applies `op` with the result `ret` to `state`. If `ret` is `None`, any result is valid. The
    /// step is then refused only if `op` cannot be applied at all.
    fn step(
        &self,
        state: &Self::State,
        op: &Self::Op,
        ret: Option<&Self::Ret>,
    ) -> Transition<Self::State>;

    /// The key that `op` accesses; `None` if it accesses several. If every operation has a key,
    /// each key is checked separately, which makes long histories feasible. This is sound because
    /// linearizability is local (Herlihy & Wing 1990, theorem 1).
    fn key(&self, op: &Self::Op) -> Option<Self::Key>;

    /// Whether `op` with the result `ret` leaves *every* state unchanged. A write of the current
    /// value is not read-only.
    fn is_read_only(&self, op: &Self::Op, ret: Option<&Self::Ret>) -> bool {
        let _ = (op, ret);
        false
    }

    /// A bit mask that summarizes the possible effects of `op`, for [`Model::can_reach`].
    fn marks(&self, op: &Self::Op, ret: Option<&Self::Ret>) -> u64 {
        let _ = (op, ret);
        0
    }

    /// Whether [`Model::can_reach`] can return false for this operation.
    fn is_observation(&self, op: &Self::Op, ret: &Self::Ret) -> bool {
        let _ = (op, ret);
        false
    }

    /// Whether `op` can return `ret` after some of `others` are applied to `state`, in any order.
    /// False positives are allowed; false negatives are not.
    fn can_reach(
        &self,
        state: &Self::State,
        others: &Others<'_, Self::Op, Self::Ret>,
        op: &Self::Op,
        ret: &Self::Ret,
    ) -> bool {
        let _ = (state, others, op, ret);
        true
    }

    /// Checks the calls of one key, or of the whole object, in polynomial time. Return `None` to
    /// leave the decision to the search.
    fn decide(&self, calls: &[Call<'_, Self::Op, Self::Ret>]) -> Option<Decision> {
        let _ = calls;
        None
    }

    /// A copy of the model that is specialized for `calls`. The completed calls may show that a
    /// step of a pending call is impossible or unnecessary. The copy may refuse such steps.
    fn informed(&self, calls: &[Call<'_, Self::Op, Self::Ret>]) -> Option<Self> {
        let _ = calls;
        None
    }

    /// Index pairs `(pending, completed)` where the completed call observed the pending one. The
    /// pending call must therefore take effect first.
    fn seen_pending(&self, calls: &[Call<'_, Self::Op, Self::Ret>]) -> Vec<(usize, usize)> {
        let _ = calls;
        Vec::new()
    }

    /// Returns index pairs `(a, b)` of concurrent calls, where `a` precedes `b` in every
    /// linearization. The list may be incomplete.
    ///
    /// If call C observed a pending call P, then P appears in `calls` with the completion time of
    /// C.
    fn precedences(&self, calls: &[Call<'_, Self::Op, Self::Ret>]) -> Vec<(usize, usize)> {
        let _ = calls;
        Vec::new()
    }

    /// Whether both the next state and the result are independent of the previous state.
    ///
    /// Used to shrink the evidence of a violation.
    fn is_blind_write(&self, op: &Self::Op, ret: Option<&Self::Ret>) -> bool {
        let _ = (op, ret);
        false
    }

    /// The hashes of the values that the operation involves; `None` if it may depend on any value.
    ///
    /// The shrinker uses this to remove a group of operations that shares no value with the rest.
    /// Such a removal must keep a correct history correct.
    fn values(&self, op: &Self::Op, ret: Option<&Self::Ret>) -> Option<Vec<u64>> {
        let _ = (op, ret);
        None
    }

    /// Prepares the calls of one key, or of the whole object, for the checkers. A model that wraps
    /// another one can delegate this method instead of forwarding every hint.
    fn subhistory<'a>(&'a self, calls: Vec<Call<'a, Self::Op, Self::Ret>>) -> Subhistory<'a> {
        Subhistory::new(self, calls)
    }
}

/// Hashes a value to one bit in `first..first + count`.
pub(crate) fn value_mark<V: Hash>(value: &V, first: u32, count: u32) -> u64 {
    1 << (first + u32::try_from(hash_of(value) % u64::from(count)).expect("below 64"))
}
