//! A set: add, remove, contains, read.

use std::collections::BTreeSet;
use std::fmt;
use std::hash::Hash;
use std::marker::PhantomData;

use serde::{Deserialize, Serialize};

use super::model::{Call, Model, Others, Transition, value_mark};
use crate::linearizable::{Decision, element_once, growing_set};
use crate::stable_hash::hash_of;

/// An operation on a set of values `V`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SetOp<V> {
    /// Insert the value, if it is absent.
    Add(V),
    /// Remove the value, if it is present.
    Remove(V),
    /// Return whether the value is present.
    Contains(V),
    /// Return all values.
    Read,
}

impl<V> SetOp<V> {
    /// The element that the operation accesses; `None` for a read of the whole set.
    pub fn element(&self) -> Option<&V> {
        match self {
            SetOp::Add(value) | SetOp::Remove(value) | SetOp::Contains(value) => Some(value),
            SetOp::Read => None,
        }
    }
}

impl<V: fmt::Debug> fmt::Display for SetOp<V> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SetOp::Add(value) => write!(formatter, "add {value:?}"),
            SetOp::Remove(value) => write!(formatter, "remove {value:?}"),
            SetOp::Contains(value) => write!(formatter, "contains {value:?}"),
            SetOp::Read => formatter.write_str("read"),
        }
    }
}

/// The result of a [`SetOp`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SetRet<V> {
    /// The add or remove succeeded. It may or may not have changed the set.
    Done,
    /// Whether `contains` found the value, or whether an add or remove changed the set.
    Answer(bool),
    /// The elements that a read returned, in any order.
    Members(Vec<V>),
}

impl<V: fmt::Debug> fmt::Display for SetRet<V> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SetRet::Done => formatter.write_str("done"),
            SetRet::Answer(true) => formatter.write_str("yes"),
            SetRet::Answer(false) => formatter.write_str("no"),
            SetRet::Members(values) => write!(formatter, "{values:?}"),
        }
    }
}

/// A set. If no operation reads the whole set, each element is checked separately.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Set<V> {
    values: PhantomData<fn(V)>,
}

impl<V> Set<V> {
    /// An empty set.
    pub fn new() -> Set<V> {
        Set { values: PhantomData }
    }
}

impl<V> Default for Set<V> {
    fn default() -> Set<V> {
        Set::new()
    }
}

/// Hashes an added value to one of the low 32 bits.
fn mark_in<V: Hash>(value: &V) -> u64 {
    value_mark(value, 0, 32)
}

/// Hashes a removed value to one of the high 32 bits.
fn mark_out<V: Hash>(value: &V) -> u64 {
    value_mark(value, 32, 32)
}

impl<V: Clone + Ord + Hash + fmt::Debug> Model for Set<V> {
    type Op = SetOp<V>;
    type Ret = SetRet<V>;
    type State = BTreeSet<V>;
    type Key = V;

    fn init(&self) -> BTreeSet<V> {
        BTreeSet::new()
    }

    fn step(
        &self,
        state: &BTreeSet<V>,
        op: &SetOp<V>,
        ret: Option<&SetRet<V>>,
    ) -> Transition<BTreeSet<V>> {
        let changed = |changes: bool, change: &dyn Fn(&mut BTreeSet<V>)| match ret {
            Some(SetRet::Members(_)) => Transition::Refused,
            Some(SetRet::Answer(answer)) if *answer != changes => Transition::Refused,
            None | Some(SetRet::Done | SetRet::Answer(_)) if !changes => Transition::Same,
            None | Some(SetRet::Done | SetRet::Answer(_)) => {
                let mut next = state.clone();
                change(&mut next);
                Transition::Next(next)
            }
        };
        match (op, ret) {
            (SetOp::Add(value), _) => changed(!state.contains(value), &|next| {
                next.insert(value.clone());
            }),
            (SetOp::Remove(value), _) => changed(state.contains(value), &|next| {
                next.remove(value);
            }),
            (SetOp::Contains(_) | SetOp::Read, None) => Transition::Same,
            (SetOp::Contains(value), Some(SetRet::Answer(answer))) => {
                Transition::same_if(*answer == state.contains(value))
            }
            (SetOp::Read, Some(SetRet::Members(members))) => {
                Transition::same_if(members.len() == state.len() && is_set_of(members, state))
            }
            (SetOp::Contains(_), Some(SetRet::Done | SetRet::Members(_)))
            | (SetOp::Read, Some(SetRet::Done | SetRet::Answer(_))) => Transition::Refused,
        }
    }

    fn key(&self, op: &SetOp<V>) -> Option<V> {
        op.element().cloned()
    }

    fn is_read_only(&self, op: &SetOp<V>, ret: Option<&SetRet<V>>) -> bool {
        match op {
            SetOp::Contains(_) | SetOp::Read => true,
            SetOp::Add(_) | SetOp::Remove(_) => ret == Some(&SetRet::Answer(false)),
        }
    }

    fn marks(&self, op: &SetOp<V>, ret: Option<&SetRet<V>>) -> u64 {
        match op {
            SetOp::Add(_) | SetOp::Remove(_) if ret == Some(&SetRet::Answer(false)) => 0,
            SetOp::Add(value) => mark_in(value),
            SetOp::Remove(value) => mark_out(value),
            SetOp::Contains(_) | SetOp::Read => 0,
        }
    }

    fn is_observation(&self, _op: &SetOp<V>, ret: &SetRet<V>) -> bool {
        match ret {
            SetRet::Answer(_) | SetRet::Members(_) => true,
            SetRet::Done => false,
        }
    }

    /// Other operations must add the missing elements and remove the extra ones.
    fn can_reach(
        &self,
        state: &BTreeSet<V>,
        others: &Others<'_, Self::Op, Self::Ret>,
        op: &SetOp<V>,
        ret: &SetRet<V>,
    ) -> bool {
        let can_be = |value: &V, wanted: bool| match (state.contains(value), wanted) {
            (true, false) => others.marks & mark_out(value) != 0,
            (false, true) => others.marks & mark_in(value) != 0,
            (true, true) | (false, false) => true,
        };
        match (op, ret) {
            (SetOp::Contains(value) | SetOp::Remove(value), SetRet::Answer(there)) => {
                can_be(value, *there)
            }
            (SetOp::Add(value), SetRet::Answer(added)) => can_be(value, !*added),
            (SetOp::Read, SetRet::Members(members)) => {
                let sorted = sorted(members);
                let is_member = |value: &V| sorted.binary_search(&value).is_ok();
                members.iter().all(|value| can_be(value, true))
                    && state.iter().all(|value| can_be(value, is_member(value)))
            }
            (SetOp::Add(_) | SetOp::Remove(_) | SetOp::Contains(_) | SetOp::Read, _) => true,
        }
    }

    fn decide(&self, calls: &[Call<'_, Self::Op, Self::Ret>]) -> Option<Decision> {
        match calls.iter().any(|call| matches!(call.op, SetOp::Read)) {
            true => growing_set(calls),
            false => element_once(calls),
        }
    }

    /// A read depends on all values.
    fn values(&self, op: &SetOp<V>, _ret: Option<&SetRet<V>>) -> Option<Vec<u64>> {
        op.element().map(|value| vec![hash_of(value)])
    }
}

/// Whether `members` lists each element of `state` exactly once.
fn is_set_of<V: Ord>(members: &[V], state: &BTreeSet<V>) -> bool {
    sorted(members).into_iter().eq(state)
}

fn sorted<V: Ord>(members: &[V]) -> Vec<&V> {
    let mut sorted: Vec<&V> = members.iter().collect();
    sorted.sort();
    sorted
}
