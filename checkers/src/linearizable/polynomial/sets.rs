//! Grow-only sets, and elements that are added and removed at most once.

use std::fmt;
use std::hash::Hash;

use super::zones::{self, Cluster};
use super::{CallInterval, Decision};
use crate::interner::Interner;
use crate::models::{Call, SetOp, SetRet};

/// Checks a set with only unique adds and full reads. Each read must contain all values of every
/// smaller read. An add takes effect after the reads that lack its value, and before the others.
pub fn growing_set<V: Eq + Hash + fmt::Debug>(
    calls: &[Call<'_, SetOp<V>, SetRet<V>>],
) -> Option<Decision> {
    let mut values: Interner<&V> = Interner::default();
    let mut adds = Vec::new();
    let mut reads: Vec<(usize, &[V])> = Vec::new();
    for (index, call) in calls.iter().enumerate() {
        match (call.op, call.ret) {
            (SetOp::Add(value), None | Some(SetRet::Done)) => {
                if values.intern(value) as usize != adds.len() {
                    return None;
                }
                adds.push(index);
            }
            (SetOp::Read, Some(SetRet::Members(members))) => reads.push((index, members)),
            (SetOp::Read, None) => {}
            (SetOp::Add(_) | SetOp::Remove(_) | SetOp::Contains(_) | SetOp::Read, _) => {
                return None;
            }
        }
    }
    reads.sort_by_key(|(_, members)| members.len());
    let mut cluster = Cluster::default();
    // Each value has a pair: the stage (position in the order) of its add, and the last read that
    // returned it. The add comes just before the smallest read with that value.
    let mut stages = vec![(0_u32, usize::MAX); adds.len()];
    let mut stage = 0;
    let mut before: Option<(usize, &[V])> = None;
    for (index, members) in reads {
        if before.is_none_or(|(_, fewer)| fewer.len() < members.len()) {
            stage += 2;
        }
        let mut old = 0;
        for value in members {
            let Some(number) = values.find(&value) else {
                return Some(Decision::violated([index], format!("no operation added {value:?}")));
            };
            let (first, last) = &mut stages[number as usize];
            if *last == index {
                return Some(Decision::violated(
                    [index],
                    format!("a read contains {value:?} twice"),
                ));
            }
            match *first {
                0 => *first = stage - 1,
                _ => old += 1,
            }
            *last = index;
        }
        if let Some((before, fewer)) = before.filter(|(_, fewer)| fewer.len() > old) {
            let why = format!(
                "a read of size {} is not a subset of a read of size {}",
                fewer.len(),
                members.len()
            );
            return Some(Decision::violated([before, index], why));
        }
        cluster.add(stage, index);
        before = Some((index, members));
    }
    for (&add, &(first, _)) in adds.iter().zip(&stages) {
        match (first, calls[add].ret) {
            (0, None) => {}
            (0, Some(_)) => cluster.add(stage + 1, add),
            (first, _) => cluster.add(first, add),
        }
    }
    let intervals: Vec<CallInterval> = calls.iter().map(CallInterval::of).collect();
    // There is a single cluster, so only its internal order matters.
    Some(zones::decide(&intervals, vec![Cluster::default(), cluster]))
}

/// Checks one element of a set. Requires at most one add and at most one successful remove, and
/// that every remove reports whether it found the element.
pub fn element_once<V: Eq>(calls: &[Call<'_, SetOp<V>, SetRet<V>>]) -> Option<Decision> {
    if calls.windows(2).any(|pair| pair[0].op.element() != pair[1].op.element()) {
        return None;
    }
    let (mut add, mut remove) = (None, None);
    let (mut there, mut not_there) = (Vec::new(), Vec::new());
    for (index, call) in calls.iter().enumerate() {
        let twice = match (call.op, call.ret) {
            (SetOp::Contains(_), None) => false,
            (SetOp::Contains(_), Some(SetRet::Answer(true)))
            | (SetOp::Add(_), Some(SetRet::Answer(false))) => {
                there.push(index);
                false
            }
            (SetOp::Contains(_) | SetOp::Remove(_), Some(SetRet::Answer(false))) => {
                not_there.push(index);
                false
            }
            (SetOp::Add(_), None | Some(SetRet::Done | SetRet::Answer(true))) => {
                add.replace(index).is_some()
            }
            (SetOp::Remove(_), Some(SetRet::Answer(true))) => remove.replace(index).is_some(),
            (SetOp::Add(_) | SetOp::Remove(_) | SetOp::Contains(_) | SetOp::Read, _) => true,
        };
        if twice {
            return None;
        }
    }
    let intervals: Vec<CallInterval> = calls.iter().map(CallInterval::of).collect();
    let seen: Vec<usize> = there.iter().copied().chain(remove).collect();
    let add = add.filter(|&add| calls[add].ret.is_some() || !seen.is_empty());
    let Some(add) = add else {
        return Some(match seen.first() {
            Some(&seen) => Decision::violated([seen], "no operation added the value".to_owned()),
            None => Decision::Linearizable,
        });
    };
    let mut present = Cluster::of_one(add);
    for &call in &there {
        present.add(1, call);
    }
    if let Some(remove) = remove {
        present.add(2, remove);
    }
    if let decision @ Decision::Violated(_) =
        zones::decide(&intervals, vec![Cluster::default(), present])
    {
        return Some(decision);
    }
    // These calls prove that the value is present from their first completion to their last
    // invocation.
    let known = || seen.iter().copied().chain([add]);
    let first = known().min_by_key(|&call| intervals[call].until_ns).expect("the add is known");
    let last = known().max_by_key(|&call| intervals[call].invoked_ns).expect("the add is known");
    for call in not_there {
        let CallInterval { invoked_ns, until_ns } = intervals[call];
        let is_before_end = remove.is_none() || until_ns < intervals[last].invoked_ns;
        if intervals[first].until_ns < invoked_ns && is_before_end {
            let why = "an operation missed a value that was in the set";
            return Some(Decision::violated([first, last, call], why.to_owned()));
        }
    }
    Some(Decision::Linearizable)
}
