//! A stack: last in, first out.

use std::fmt;
use std::hash::Hash;

use serde::{Deserialize, Serialize};

use super::model::{Call, Model, Others, Transition};
use super::queue::{TakeRet, mark_in};
use super::takes::{
    MARK_TAKES, PendingConstraints, ValueCalls, can_be_taken, concurrent, seen_pending, stays,
};
use crate::stable_hash::hash_of;

/// An operation on a stack of values `V`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StackOp<V> {
    /// Put the value on top.
    Push(V),
    /// Take the top value off.
    Pop,
}

impl<V> StackOp<V> {
    fn put(&self) -> Option<&V> {
        match self {
            StackOp::Push(value) => Some(value),
            StackOp::Pop => None,
        }
    }
}

impl<V: fmt::Debug> fmt::Display for StackOp<V> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            StackOp::Push(value) => write!(formatter, "push {value:?}"),
            StackOp::Pop => formatter.write_str("pop"),
        }
    }
}

/// A stack.
#[derive(Clone, Debug)]
pub struct Stack<V> {
    /// Set by [`Model::informed`].
    constraints: Option<PendingConstraints<V>>,
}

impl<V> Stack<V> {
    /// An empty stack.
    pub fn new() -> Stack<V> {
        Stack { constraints: None }
    }
}

impl<V> Default for Stack<V> {
    fn default() -> Stack<V> {
        Stack::new()
    }
}

impl<V: Clone + Eq + Hash + fmt::Debug> Model for Stack<V> {
    type Op = StackOp<V>;
    type Ret = TakeRet<V>;
    /// The top is last.
    type State = Vec<V>;
    type Key = ();

    fn init(&self) -> Vec<V> {
        Vec::new()
    }

    fn step(
        &self,
        state: &Vec<V>,
        op: &StackOp<V>,
        ret: Option<&TakeRet<V>>,
    ) -> Transition<Vec<V>> {
        if let (Some(constraints), None) = (&self.constraints, ret) {
            let is_possible = match op {
                StackOp::Push(value) => constraints.may_be_put(value),
                StackOp::Pop => state.last().is_none_or(|value| constraints.may_be_taken(value)),
            };
            if !is_possible {
                return Transition::Refused;
            }
        }
        let fits = match (op, ret) {
            (StackOp::Push(_), None | Some(TakeRet::Done)) | (StackOp::Pop, None) => true,
            (StackOp::Pop, Some(TakeRet::Value(value))) => state.last() == Some(value),
            (StackOp::Pop, Some(TakeRet::Empty)) => state.is_empty(),
            (StackOp::Push(_), Some(TakeRet::Value(_) | TakeRet::Empty))
            | (StackOp::Pop, Some(TakeRet::Done)) => false,
        };
        match (fits, op, state.split_last()) {
            (false, _, _) => Transition::Refused,
            (true, StackOp::Pop, None) => Transition::Same,
            (true, StackOp::Pop, Some((_, below))) => Transition::Next(below.to_vec()),
            (true, StackOp::Push(value), _) => {
                Transition::Next(state.iter().chain([value]).cloned().collect())
            }
        }
    }

    fn seen_pending(&self, calls: &[Call<'_, Self::Op, Self::Ret>]) -> Vec<(usize, usize)> {
        seen_pending(calls, StackOp::put)
    }

    fn informed(&self, calls: &[Call<'_, Self::Op, Self::Ret>]) -> Option<Self> {
        Some(Stack { constraints: Some(PendingConstraints::of(calls, StackOp::put)) })
    }

    fn key(&self, _op: &StackOp<V>) -> Option<()> {
        None
    }

    fn is_read_only(&self, op: &StackOp<V>, ret: Option<&TakeRet<V>>) -> bool {
        *op == StackOp::Pop && ret == Some(&TakeRet::Empty)
    }

    fn marks(&self, op: &StackOp<V>, ret: Option<&TakeRet<V>>) -> u64 {
        match op {
            StackOp::Push(value) => mark_in(value),
            StackOp::Pop if ret == Some(&TakeRet::Empty) => 0,
            StackOp::Pop => MARK_TAKES,
        }
    }

    fn is_observation(&self, _op: &StackOp<V>, ret: &TakeRet<V>) -> bool {
        *ret != TakeRet::Done
    }

    /// A pop can return a value if another call pushes it, or if other calls pop all values above
    /// it.
    fn can_reach(
        &self,
        state: &Vec<V>,
        others: &Others<'_, StackOp<V>, TakeRet<V>>,
        _op: &StackOp<V>,
        ret: &TakeRet<V>,
    ) -> bool {
        let can_be_taken = |values: &[V]| {
            can_be_taken(
                values.iter(),
                others,
                |op| matches!(op, StackOp::Pop),
                self.constraints.as_ref(),
            )
        };
        match ret {
            TakeRet::Done => true,
            TakeRet::Empty => can_be_taken(state),
            TakeRet::Value(value) => {
                others.marks & mark_in(value) != 0
                    || state
                        .iter()
                        .rposition(|held| held == value)
                        .is_some_and(|place| can_be_taken(&state[place + 1..]))
            }
        }
    }

    /// Uses two rules:
    /// - If A is popped before B and both were on the stack together, then B was pushed first.
    /// - If A is pushed on top of B, then A is popped first.
    fn precedences(&self, calls: &[Call<'_, Self::Op, Self::Ret>]) -> Vec<(usize, usize)> {
        let (stays, first_pending_ns) = stays(calls, StackOp::put);
        let puts: Vec<(usize, ValueCalls)> = stays.iter().map(|&stay| (stay.put, stay)).collect();
        let takes: Vec<(usize, ValueCalls)> =
            stays.iter().filter_map(|&stay| Some((stay.take?, stay))).collect();
        let is_before =
            |first: usize, second: usize| calls[first].until_ns < calls[second].invoked_ns;
        let is_first_out = |first: ValueCalls, second: ValueCalls| match (first.take, second.take) {
            (Some(first), Some(second)) => is_before(first, second),
            (Some(first), None) => calls[first].until_ns < first_pending_ns,
            (None, _) => false,
        };
        let mut precedences = Vec::new();
        concurrent(calls, &puts, &puts, |first, second| {
            if let Some(take) = first.take
                && is_first_out(first, second)
                && is_before(second.put, take)
            {
                precedences.push((second.put, first.put));
            }
        });
        concurrent(calls, &takes, &puts, |first, second| {
            if let Some(take) = first.take
                && is_first_out(first, second)
                && is_before(first.put, second.put)
            {
                precedences.push((take, second.put));
            }
        });
        concurrent(calls, &takes, &takes, |below, above| {
            if let (Some(take), Some(first)) = (below.take, above.take)
                && is_before(below.put, above.put)
                && is_before(above.put, take)
            {
                precedences.push((first, take));
            }
        });
        precedences
    }

    /// An `empty` result depends on no value. It stays valid if the shrinker removes a value's
    /// calls.
    fn values(&self, op: &StackOp<V>, ret: Option<&TakeRet<V>>) -> Option<Vec<u64>> {
        match (op, ret) {
            (StackOp::Push(value), _) | (StackOp::Pop, Some(TakeRet::Value(value))) => {
                Some(vec![hash_of(value)])
            }
            (StackOp::Pop, None | Some(TakeRet::Empty | TakeRet::Done)) => Some(Vec::new()),
        }
    }
}
