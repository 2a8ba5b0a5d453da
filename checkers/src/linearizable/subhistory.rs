//! A type-erased view of the calls of one part of a history.
//!
//! The search and the shrinker use these traits, so they are compiled once instead of once per
//! model. Calls and states are identified by index.

use std::fmt;

use crate::history::{AnyHistory, History, OperationId, Outcome};
use crate::interner::Interner;
use crate::models::{Call, Model, Others, Transition};

use super::part::{CallIndex, CallIndexBuilder, CallKind};
use super::polynomial::Decision;
use super::rules::Rules;

/// The calls of one part of a history, with the model that they are judged against.
pub struct Subhistory<'a>(pub(crate) Box<dyn Calls<'a> + 'a>);

impl fmt::Debug for Subhistory<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "a subhistory of {} calls", self.0.len())
    }
}

impl<'a> Subhistory<'a> {
    /// Binds the calls of one part to their model.
    pub fn new<M: Model>(model: &'a M, calls: Vec<Call<'a, M::Op, M::Ret>>) -> Subhistory<'a> {
        Subhistory(Box::new(TypedCalls { model, calls }))
    }
}

/// The times of a call, and the model's hints about it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Span {
    pub invoked_ns: u64,
    /// `u64::MAX` for a pending call.
    pub until_ns: u64,
    pub is_answered: bool,
    /// Whether the call is read-only, given its result.
    pub is_read: bool,
    /// Whether the call is read-only with any result.
    pub is_read_if_pending: bool,
    /// See [`Model::is_blind_write`].
    pub is_blind_write: bool,
}

/// The new times of a call, for [`Calls::changed`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct CallTimes {
    pub invoked_ns: u64,
    pub until_ns: u64,
    pub is_answered: bool,
}

pub(crate) trait Calls<'a> {
    fn len(&self) -> usize;

    fn spans(&self) -> Vec<Span>;

    /// A copy with other times. `None` removes a call.
    fn changed(&self, times_of: &dyn Fn(usize) -> Option<CallTimes>) -> Subhistory<'a>;

    /// See [`Model::decide`].
    fn decide(&self) -> Option<Decision>;

    /// See [`Model::values`].
    fn values(&self, place: usize, is_answered: bool) -> Option<Vec<u64>>;

    /// Builds the call index and the state table for a search.
    fn prepare_search(&self, rules: Rules) -> (CallIndex, Box<dyn States + '_>);

    /// The states of a search that uses no hints.
    fn states(&self) -> Box<dyn States + '_>;
}

/// The ID of the initial state.
pub(crate) const INITIAL: u32 = 0;

/// The interned states of a model.
pub(crate) trait States {
    fn len(&self) -> usize;

    fn allows(&self, state: u32, place: u32) -> bool;

    /// The state after the call at `place`; `None` if the model rejects the call.
    fn after(&mut self, state: u32, place: u32) -> Option<u32>;

    /// See [`Model::can_reach`].
    fn can_reach(&self, state: u32, marks: u64, others: Option<&[u32]>, place: u32) -> bool;

    fn show(&self, state: u32) -> String;
}

struct TypedCalls<'a, M: Model> {
    model: &'a M,
    calls: Vec<Call<'a, M::Op, M::Ret>>,
}

impl<'a, M: Model> Calls<'a> for TypedCalls<'a, M> {
    fn len(&self) -> usize {
        self.calls.len()
    }

    fn spans(&self) -> Vec<Span> {
        let span = |call: &Call<'a, M::Op, M::Ret>| Span {
            invoked_ns: call.invoked_ns,
            until_ns: call.until_ns,
            is_answered: call.ret.is_some(),
            is_read: self.model.is_read_only(call.op, call.ret),
            is_read_if_pending: self.model.is_read_only(call.op, None),
            is_blind_write: self.model.is_blind_write(call.op, call.ret),
        };
        self.calls.iter().map(span).collect()
    }

    fn changed(&self, times_of: &dyn Fn(usize) -> Option<CallTimes>) -> Subhistory<'a> {
        let mut calls = Vec::new();
        for (place, call) in self.calls.iter().enumerate() {
            if let Some(CallTimes { invoked_ns, until_ns, is_answered }) = times_of(place) {
                let ret = call.ret.filter(|_| is_answered);
                calls.push(Call { op: call.op, ret, invoked_ns, until_ns });
            }
        }
        Subhistory::new(self.model, calls)
    }

    fn decide(&self) -> Option<Decision> {
        self.model.decide(&self.calls)
    }

    fn values(&self, place: usize, is_answered: bool) -> Option<Vec<u64>> {
        let call = &self.calls[place];
        self.model.values(call.op, call.ret.filter(|_| is_answered))
    }

    fn prepare_search(&self, rules: Rules) -> (CallIndex, Box<dyn States + '_>) {
        let (model, mut calls) = (self.model, self.calls.clone());
        // If call C observed a pending call P, then P took effect before C completed.
        let seen = if rules.precedences { model.seen_pending(&calls) } else { Vec::new() };
        for (pending, seen_by) in seen {
            calls[pending].until_ns = calls[pending].until_ns.min(calls[seen_by].until_ns);
        }
        let mut ops: Interner<&M::Op> = Interner::default();
        let mut kinds: Interner<(&M::Op, Option<&M::Ret>)> = Interner::default();
        let mut part = CallIndexBuilder::default();
        for call in &calls {
            let has_end = call.ret.is_some() || call.until_ns != u64::MAX;
            let kind = kinds.intern((call.op, call.ret));
            if part.add(kind, call.invoked_ns, has_end.then_some(call.until_ns)) {
                let is_read_only = model.is_read_only(call.op, call.ret);
                part.describe(CallKind {
                    is_read_only,
                    is_observation: call.ret.is_some_and(|ret| model.is_observation(call.op, ret)),
                    marks: if is_read_only { 0 } else { model.marks(call.op, call.ret) },
                    op: ops.intern(call.op),
                });
            }
        }
        let precedences = if rules.precedences { model.precedences(&calls) } else { Vec::new() };
        let informed = if rules.precedences { model.informed(&calls) } else { None };
        (part.build(precedences, rules), Box::new(TypedStates::new(model, informed, calls)))
    }

    fn states(&self) -> Box<dyn States + '_> {
        Box::new(TypedStates::new(self.model, None, self.calls.clone()))
    }
}

struct TypedStates<'a, M: Model> {
    model: &'a M,
    /// See [`Model::informed`].
    informed: Option<M>,
    calls: Vec<Call<'a, M::Op, M::Ret>>,
    states: Interner<M::State>,
}

impl<'a, M: Model> TypedStates<'a, M> {
    fn new(model: &'a M, informed: Option<M>, calls: Vec<Call<'a, M::Op, M::Ret>>) -> Self {
        let mut states = Interner::default();
        states.intern(model.init());
        TypedStates { model, informed, calls, states }
    }

    fn step(&self, state: u32, place: u32) -> Transition<M::State> {
        let call = &self.calls[place as usize];
        let model = self.informed.as_ref().unwrap_or(self.model);
        model.step(self.states.value(state), call.op, call.ret)
    }
}

impl<M: Model> States for TypedStates<'_, M> {
    fn len(&self) -> usize {
        self.states.len()
    }

    fn allows(&self, state: u32, place: u32) -> bool {
        !matches!(self.step(state, place), Transition::Refused)
    }

    fn after(&mut self, state: u32, place: u32) -> Option<u32> {
        match self.step(state, place) {
            Transition::Refused => None,
            Transition::Same => Some(state),
            Transition::Next(next) => Some(self.states.intern(next)),
        }
    }

    fn can_reach(&self, state: u32, marks: u64, others: Option<&[u32]>, place: u32) -> bool {
        let call = &self.calls[place as usize];
        let Some(ret) = call.ret else { return true };
        let others = Others { marks, calls: &self.calls, places: others };
        let model = self.informed.as_ref().unwrap_or(self.model);
        model.can_reach(self.states.value(state), &others, call.op, ret)
    }

    fn show(&self, state: u32) -> String {
        format!("{:?}", self.states.value(state))
    }
}

/// One part of a history: all operations on one key.
pub(crate) struct HistoryPart<'a> {
    /// `None` if the history cannot be split by key.
    pub key: Option<Box<dyn fmt::Debug + 'a>>,
    /// The operations that did not fail.
    pub ids: Vec<OperationId>,
    pub calls: Subhistory<'a>,
}

/// The parts of a history, in the order of their first operations.
pub struct SplitHistory<'a> {
    /// The whole history.
    pub history: &'a dyn AnyHistory,
    pub(crate) parts: Vec<HistoryPart<'a>>,
}

impl<'a> SplitHistory<'a> {
    /// Splits a history by the keys of its operations.
    pub fn of<M: Model>(model: &'a M, history: &'a History<M::Op, M::Ret>) -> SplitHistory<'a> {
        let operations =
            || history.iter().filter(|(_, operation)| !matches!(operation.outcome, Outcome::Fail));
        let mut keys: Interner<M::Key> = Interner::default();
        let mut numbers: Vec<u32> = Vec::new();
        for (_, operation) in operations() {
            let Some(key) = model.key(&operation.op) else {
                numbers.clear();
                break;
            };
            numbers.push(keys.intern(key));
        }
        // If some operation has no key, the history is one part.
        let is_split = !numbers.is_empty();
        let count = if is_split { keys.len() } else { operations().take(1).count() };
        let mut ids: Vec<Vec<OperationId>> = vec![Vec::new(); count];
        let mut calls: Vec<Vec<Call<'a, M::Op, M::Ret>>> = vec![Vec::new(); count];
        for (place, (id, operation)) in operations().enumerate() {
            let part = numbers.get(place).map_or(0, |&part| part as usize);
            ids[part].push(id);
            calls[part].push(Call {
                op: &operation.op,
                ret: match &operation.outcome {
                    Outcome::Ok(ret) => Some(ret),
                    Outcome::Fail | Outcome::Info => None,
                },
                invoked_ns: operation.invoked_ns,
                until_ns: operation.until_ns().unwrap_or(u64::MAX),
            });
        }
        let mut keys = if is_split { keys.into_values() } else { Vec::new() }.into_iter();
        let portion = |(ids, calls)| {
            let key = keys.next().map(|key| Box::new(key) as Box<dyn fmt::Debug + 'a>);
            HistoryPart { key, ids, calls: model.subhistory(calls) }
        };
        SplitHistory { history, parts: ids.into_iter().zip(calls).map(portion).collect() }
    }
}
