//! A map from keys to independent objects of one model.

use std::fmt;
use std::hash::Hash;
use std::marker::PhantomData;

use serde::{Deserialize, Serialize};

use super::model::{Call, Model, Transition};
use crate::linearizable::Subhistory;

/// An operation on the object of a key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct KeyedOp<K, O> {
    /// The key of the object.
    pub key: K,
    /// The operation on that object.
    pub op: O,
}

/// Omits a nil key, which stands for the only object.
impl<K: fmt::Debug, O: fmt::Display> fmt::Display for KeyedOp<K, O> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match format!("{:?}", self.key).as_str() {
            "null" => write!(formatter, "{}", self.op),
            key => write!(formatter, "{key}: {}", self.op),
        }
    }
}

/// Independent objects of one model. Each key is checked separately, and the inner model's own keys
/// are ignored. The state is that of a single object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Keyed<K, M> {
    model: M,
    keys: PhantomData<fn(K)>,
}

impl<K, M> Keyed<K, M> {
    /// Uses `model` for every key.
    pub fn new(model: M) -> Keyed<K, M> {
        Keyed { model, keys: PhantomData }
    }

    /// The model of each object.
    pub fn model(&self) -> &M {
        &self.model
    }
}

impl<K: Clone + Eq + Hash + fmt::Debug, M: Model> Model for Keyed<K, M> {
    type Op = KeyedOp<K, M::Op>;
    type Ret = M::Ret;
    type State = M::State;
    type Key = K;

    fn init(&self) -> M::State {
        self.model.init()
    }

    fn step(&self, state: &M::State, op: &Self::Op, ret: Option<&M::Ret>) -> Transition<M::State> {
        self.model.step(state, &op.op, ret)
    }

    fn key(&self, op: &Self::Op) -> Option<K> {
        Some(op.key.clone())
    }

    /// Delegates to the inner model, so its hints apply.
    fn subhistory<'a>(&'a self, calls: Vec<Call<'a, Self::Op, M::Ret>>) -> Subhistory<'a> {
        let without_key = |Call { op, ret, invoked_ns, until_ns }: Call<'a, Self::Op, M::Ret>| {
            Call { op: &op.op, ret, invoked_ns, until_ns }
        };
        self.model.subhistory(calls.into_iter().map(without_key).collect())
    }
}
