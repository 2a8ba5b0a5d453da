//! Hints shared by queues and stacks. A *put* inserts a value, and a *take* removes one.

use std::hash::Hash;

use rustc_hash::FxHashSet;

use super::model::{Call, Others};
use super::queue::TakeRet;
use crate::interner::Interner;

/// The bit that marks a take. The other bits stand for inserted values.
pub(super) const MARK_TAKES: u64 = 1;

/// Constraints that the completed calls place on the pending ones.
#[derive(Clone, Debug)]
pub(super) struct PendingConstraints<V> {
    /// Values that a pending take cannot have removed, because completed takes removed every copy.
    exhausted: FxHashSet<V>,
    /// Values that a completed take returned. A pending put of any other value can be ignored.
    taken: FxHashSet<V>,
}

impl<V: Clone + Eq + Hash> PendingConstraints<V> {
    /// `put` returns the value that an operation inserts.
    pub fn of<O>(
        calls: &[Call<'_, O, TakeRet<V>>],
        put: impl Fn(&O) -> Option<&V>,
    ) -> PendingConstraints<V> {
        let mut values: Interner<&V> = Interner::default();
        let mut counts: Vec<(usize, usize)> = Vec::new();
        for call in calls {
            let (value, is_put) = match (put(call.op), call.ret) {
                (Some(value), _) => (value, true),
                (None, Some(TakeRet::Value(value))) => (value, false),
                (None, Some(TakeRet::Empty | TakeRet::Done) | None) => continue,
            };
            let number = values.intern(value) as usize;
            counts.resize(values.len(), (0, 0));
            match is_put {
                true => counts[number].0 += 1,
                false => counts[number].1 += 1,
            }
        }
        let mut constraints =
            PendingConstraints { exhausted: FxHashSet::default(), taken: FxHashSet::default() };
        for (value, (puts, takes)) in values.into_values().into_iter().zip(counts) {
            if takes > 0 {
                constraints.taken.insert(value.clone());
            }
            if takes >= puts {
                constraints.exhausted.insert(value.clone());
            }
        }
        constraints
    }

    /// Whether a pending operation may have taken this value.
    pub fn may_be_taken(&self, value: &V) -> bool {
        !self.exhausted.contains(value)
    }

    /// Whether a pending put of this value can affect a result.
    pub fn may_be_put(&self, value: &V) -> bool {
        self.taken.contains(value)
    }
}

/// Whether `others` can remove all `values`. Each value needs a take that returned it, or a pending
/// take.
pub(super) fn can_be_taken<'v, V: Clone + Eq + Hash + 'v, O>(
    mut values: impl Iterator<Item = &'v V>,
    others: &Others<'_, O, TakeRet<V>>,
    takes: impl Fn(&O) -> bool,
    constraints: Option<&PendingConstraints<V>>,
) -> bool {
    let Some(calls) = others.calls() else {
        return others.marks & MARK_TAKES != 0 || values.next().is_none();
    };
    let mut unknown = 0;
    let mut answers = Vec::new();
    for (_, ret) in calls.filter(|(op, _)| takes(op)) {
        match ret {
            Some(TakeRet::Value(value)) => answers.push(value),
            Some(TakeRet::Empty | TakeRet::Done) => {}
            None => unknown += 1,
        }
    }
    values.all(|value| {
        if let Some(answer) = answers.iter().position(|answer| *answer == value) {
            answers.swap_remove(answer);
            return true;
        }
        let is_free =
            constraints.is_none_or(|constraints| constraints.may_be_taken(value)) && unknown > 0;
        unknown -= usize::from(is_free);
        is_free
    })
}

/// The indices of the calls that insert and remove a value.
#[derive(Clone, Copy, Debug)]
pub(super) struct ValueCalls {
    pub put: usize,
    pub take: Option<usize>,
}

/// The number of puts and takes of a value, and the last call of each type.
type ValueCounts = (usize, usize, ValueCalls);

fn count_values<V: Eq + Hash, O>(
    calls: &[Call<'_, O, TakeRet<V>>],
    put: impl Fn(&O) -> Option<&V>,
) -> (Vec<ValueCounts>, u64) {
    let mut values: Interner<&V> = Interner::default();
    let mut counts: Vec<ValueCounts> = Vec::new();
    let mut first_pending_ns = u64::MAX;
    for (index, call) in calls.iter().enumerate() {
        let (value, is_put) = match (put(call.op), call.ret) {
            (Some(value), _) => (value, true),
            (None, Some(TakeRet::Value(value))) => (value, false),
            (None, Some(TakeRet::Empty | TakeRet::Done)) => continue,
            (None, None) => {
                first_pending_ns = first_pending_ns.min(call.invoked_ns);
                continue;
            }
        };
        let number = values.intern(value) as usize;
        if number == counts.len() {
            counts.push((0, 0, ValueCalls { put: index, take: None }));
        }
        let (puts, takes, stay) = &mut counts[number];
        match is_put {
            true => (*puts, stay.put) = (*puts + 1, index),
            false => (*takes, stay.take) = (*takes + 1, Some(index)),
        }
    }
    (counts, first_pending_ns)
}

/// Selects the values with exactly one put and at most one take. The put must have a completion
/// time. Also returns the invocation time of the first pending take.
pub(super) fn stays<V: Eq + Hash, O>(
    calls: &[Call<'_, O, TakeRet<V>>],
    put: impl Fn(&O) -> Option<&V>,
) -> (Vec<ValueCalls>, u64) {
    let (counts, first_pending_ns) = count_values(calls, put);
    let once = counts.into_iter().filter(|(puts, takes, stay)| {
        *puts == 1 && *takes <= 1 && calls[stay.put].until_ns != u64::MAX
    });
    (once.map(|(_, _, stay)| stay).collect(), first_pending_ns)
}

/// Pairs each pending put of a unique value with the take that returned the value.
pub(super) fn seen_pending<V: Eq + Hash, O>(
    calls: &[Call<'_, O, TakeRet<V>>],
    put: impl Fn(&O) -> Option<&V>,
) -> Vec<(usize, usize)> {
    let seen = count_values(calls, put).0.into_iter().filter_map(|(puts, _, stay)| {
        let is_pending = puts == 1 && calls[stay.put].ret.is_none();
        stay.take.filter(|_| is_pending).map(|take| (stay.put, take))
    });
    seen.collect()
}

/// Limits the comparisons per call, so that the work stays linear.
const MAX_NEIGHBOURS: usize = 64;

/// Calls `each` with pairs of concurrent calls, one from `first` and one from `second`.
pub(super) fn concurrent<O, R>(
    calls: &[Call<'_, O, R>],
    first: &[(usize, ValueCalls)],
    second: &[(usize, ValueCalls)],
    mut each: impl FnMut(ValueCalls, ValueCalls),
) {
    let mut events: Vec<(u64, bool, usize, ValueCalls)> = Vec::new();
    for (is_second, list) in [(false, first), (true, second)] {
        events.extend(
            list.iter().map(|&(call, stay)| (calls[call].invoked_ns, is_second, call, stay)),
        );
    }
    events.sort_by_key(|&(invoked_ns, is_second, call, _)| (invoked_ns, is_second, call));
    let mut open: [Vec<(u64, ValueCalls)>; 2] = [Vec::new(), Vec::new()];
    for (invoked_ns, is_second, call, stay) in events {
        for list in &mut open {
            list.retain(|(until_ns, _)| *until_ns >= invoked_ns);
        }
        for &(_, other) in open[usize::from(!is_second)].iter().rev().take(MAX_NEIGHBOURS) {
            match is_second {
                true => each(other, stay),
                false => each(stay, other),
            }
        }
        open[usize::from(is_second)].push((calls[call].until_ns, stay));
    }
}
