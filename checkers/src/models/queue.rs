//! A first-in-first-out queue.

use std::collections::VecDeque;
use std::fmt;
use std::hash::Hash;

use serde::{Deserialize, Serialize};

use super::model::{Call, Model, Others, Transition, value_mark};
use super::takes::{
    MARK_TAKES, PendingConstraints, ValueCalls, can_be_taken, concurrent, seen_pending, stays,
};
use crate::linearizable::{Decision, unique_queue};
use crate::stable_hash::hash_of;

/// An operation on a queue of values `V`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum QueueOp<V> {
    /// Add the value at the back.
    Enqueue(V),
    /// Remove the value at the front.
    Dequeue,
}

impl<V> QueueOp<V> {
    fn put(&self) -> Option<&V> {
        match self {
            QueueOp::Enqueue(value) => Some(value),
            QueueOp::Dequeue => None,
        }
    }
}

impl<V: fmt::Debug> fmt::Display for QueueOp<V> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            QueueOp::Enqueue(value) => write!(formatter, "enqueue {value:?}"),
            QueueOp::Dequeue => formatter.write_str("dequeue"),
        }
    }
}

/// The result of an operation on a queue or a stack.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TakeRet<V> {
    /// The value was inserted.
    Done,
    /// This value was removed.
    Value(V),
    /// There was no value to remove.
    Empty,
}

impl<V: fmt::Debug> fmt::Display for TakeRet<V> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            TakeRet::Done => formatter.write_str("done"),
            TakeRet::Value(value) => write!(formatter, "{value:?}"),
            TakeRet::Empty => formatter.write_str("empty"),
        }
    }
}

/// A first-in-first-out queue.
#[derive(Clone, Debug)]
pub struct Queue<V> {
    /// Set by [`Model::informed`].
    constraints: Option<PendingConstraints<V>>,
}

impl<V> Queue<V> {
    /// An empty queue.
    pub fn new() -> Queue<V> {
        Queue { constraints: None }
    }
}

impl<V> Default for Queue<V> {
    fn default() -> Queue<V> {
        Queue::new()
    }
}

/// Hashes an inserted value to one of bits 1 to 63.
pub(super) fn mark_in<V: Hash>(value: &V) -> u64 {
    value_mark(value, 1, 63)
}

impl<V: Clone + Eq + Hash + fmt::Debug> Model for Queue<V> {
    type Op = QueueOp<V>;
    type Ret = TakeRet<V>;
    type State = VecDeque<V>;
    type Key = ();

    fn init(&self) -> VecDeque<V> {
        VecDeque::new()
    }

    fn step(
        &self,
        state: &VecDeque<V>,
        op: &QueueOp<V>,
        ret: Option<&TakeRet<V>>,
    ) -> Transition<VecDeque<V>> {
        if let (Some(constraints), None) = (&self.constraints, ret) {
            let is_possible = match op {
                QueueOp::Enqueue(value) => constraints.may_be_put(value),
                QueueOp::Dequeue => {
                    state.front().is_none_or(|value| constraints.may_be_taken(value))
                }
            };
            if !is_possible {
                return Transition::Refused;
            }
        }
        let fits = match (op, ret) {
            (QueueOp::Enqueue(_), None | Some(TakeRet::Done)) | (QueueOp::Dequeue, None) => true,
            (QueueOp::Dequeue, Some(TakeRet::Value(value))) => state.front() == Some(value),
            (QueueOp::Dequeue, Some(TakeRet::Empty)) => state.is_empty(),
            (QueueOp::Enqueue(_), Some(TakeRet::Value(_) | TakeRet::Empty))
            | (QueueOp::Dequeue, Some(TakeRet::Done)) => false,
        };
        match (fits, op) {
            (false, _) => Transition::Refused,
            (true, QueueOp::Dequeue) if state.is_empty() => Transition::Same,
            (true, QueueOp::Dequeue) => Transition::Next(state.iter().skip(1).cloned().collect()),
            (true, QueueOp::Enqueue(value)) => {
                Transition::Next(state.iter().chain([value]).cloned().collect())
            }
        }
    }

    fn seen_pending(&self, calls: &[Call<'_, Self::Op, Self::Ret>]) -> Vec<(usize, usize)> {
        seen_pending(calls, QueueOp::put)
    }

    fn informed(&self, calls: &[Call<'_, Self::Op, Self::Ret>]) -> Option<Self> {
        Some(Queue { constraints: Some(PendingConstraints::of(calls, QueueOp::put)) })
    }

    fn key(&self, _op: &QueueOp<V>) -> Option<()> {
        None
    }

    fn is_read_only(&self, op: &QueueOp<V>, ret: Option<&TakeRet<V>>) -> bool {
        *op == QueueOp::Dequeue && ret == Some(&TakeRet::Empty)
    }

    fn marks(&self, op: &QueueOp<V>, ret: Option<&TakeRet<V>>) -> u64 {
        match op {
            QueueOp::Enqueue(value) => mark_in(value),
            QueueOp::Dequeue if ret == Some(&TakeRet::Empty) => 0,
            QueueOp::Dequeue => MARK_TAKES,
        }
    }

    fn is_observation(&self, _op: &QueueOp<V>, ret: &TakeRet<V>) -> bool {
        *ret != TakeRet::Done
    }

    /// A dequeue can return a value if another call enqueues it, or if other calls dequeue all
    /// values ahead of it.
    fn can_reach(
        &self,
        state: &VecDeque<V>,
        others: &Others<'_, QueueOp<V>, TakeRet<V>>,
        _op: &QueueOp<V>,
        ret: &TakeRet<V>,
    ) -> bool {
        let can_be_taken = |count: usize| {
            can_be_taken(
                state.iter().take(count),
                others,
                |op| matches!(op, QueueOp::Dequeue),
                self.constraints.as_ref(),
            )
        };
        match ret {
            TakeRet::Done => true,
            TakeRet::Empty => can_be_taken(state.len()),
            TakeRet::Value(value) => {
                others.marks & mark_in(value) != 0
                    || state.iter().position(|held| held == value).is_some_and(can_be_taken)
            }
        }
    }

    fn decide(&self, calls: &[Call<'_, Self::Op, Self::Ret>]) -> Option<Decision> {
        unique_queue(calls)
    }

    /// Values leave in the order in which they entered, so either order determines the other.
    fn precedences(&self, calls: &[Call<'_, Self::Op, Self::Ret>]) -> Vec<(usize, usize)> {
        let (stays, first_pending_ns) = stays(calls, QueueOp::put);
        let puts: Vec<(usize, ValueCalls)> = stays.iter().map(|&stay| (stay.put, stay)).collect();
        let takes: Vec<(usize, ValueCalls)> =
            stays.iter().filter_map(|&stay| Some((stay.take?, stay))).collect();
        let is_before =
            |first: usize, second: usize| calls[first].until_ns < calls[second].invoked_ns;
        let mut precedences = Vec::new();
        concurrent(calls, &puts, &puts, |first, second| {
            let is_first_out = match (first.take, second.take) {
                (Some(first), Some(second)) => is_before(first, second),
                // The second value is never dequeued. It was enqueued after the first, unless a
                // pending dequeue took it.
                (Some(first), None) => calls[first].until_ns < first_pending_ns,
                (None, _) => false,
            };
            if is_first_out {
                precedences.push((first.put, second.put));
            }
        });
        concurrent(calls, &takes, &takes, |first, second| {
            if let (Some(take), Some(next)) = (first.take, second.take)
                && is_before(first.put, second.put)
            {
                precedences.push((take, next));
            }
        });
        precedences
    }

    /// An `empty` result depends on no value. It stays valid if the shrinker removes a value's
    /// calls.
    fn values(&self, op: &QueueOp<V>, ret: Option<&TakeRet<V>>) -> Option<Vec<u64>> {
        match (op, ret) {
            (QueueOp::Enqueue(value), _) | (QueueOp::Dequeue, Some(TakeRet::Value(value))) => {
                Some(vec![hash_of(value)])
            }
            (QueueOp::Dequeue, None | Some(TakeRet::Empty | TakeRet::Done)) => Some(Vec::new()),
        }
    }
}
