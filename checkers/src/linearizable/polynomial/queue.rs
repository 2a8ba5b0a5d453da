//! A queue with unique values.

use std::fmt;
use std::hash::Hash;

use super::{CallInterval, Decision};
use crate::interner::Interner;
use crate::models::{Call, QueueOp, TakeRet};

/// Checks a queue. Returns `None` if a value is enqueued twice or a dequeue is pending.
///
/// Every violation matches one of four patterns (Bouajjani, Emmi, Enea & Hamza, ICALP 2015, section
/// 5):
///
/// - A value is dequeued without an earlier enqueue.
/// - A value is dequeued twice.
/// - A value is dequeued while an older value is still in the queue.
/// - A dequeue returns empty, although the queue is non-empty throughout the call.
pub fn unique_queue<V: Eq + Hash + fmt::Debug>(
    calls: &[Call<'_, QueueOp<V>, TakeRet<V>>],
) -> Option<Decision> {
    let mut values: Interner<&V> = Interner::default();
    let mut stays: Vec<QueueItem> = Vec::new();
    let mut empties = Vec::new();
    for (index, call) in calls.iter().enumerate() {
        match (call.op, call.ret) {
            (QueueOp::Enqueue(value), None | Some(TakeRet::Done)) => {
                if values.intern(value) as usize != stays.len() {
                    return None;
                }
                stays.push(QueueItem { enqueue: index, dequeue: None });
            }
            (QueueOp::Dequeue, Some(TakeRet::Empty)) => empties.push(index),
            (QueueOp::Dequeue, Some(TakeRet::Value(_))) => {}
            (QueueOp::Dequeue, None | Some(TakeRet::Done)) | (QueueOp::Enqueue(_), _) => {
                return None;
            }
        }
    }
    let intervals: Vec<CallInterval> = calls.iter().map(CallInterval::of).collect();
    for (index, call) in calls.iter().enumerate() {
        let (QueueOp::Dequeue, Some(TakeRet::Value(value))) = (call.op, call.ret) else { continue };
        let Some(number) = values.find(&value) else {
            return Some(Decision::violated([index], format!("no operation enqueued {value:?}")));
        };
        let stay = &mut stays[number as usize];
        if let Some(first) = stay.dequeue.replace(index) {
            let why = format!("{value:?} was dequeued twice");
            return Some(Decision::violated([stay.enqueue, first, index], why));
        }
        if intervals[index].until_ns < intervals[stay.enqueue].invoked_ns {
            let why = format!("{value:?} was dequeued before it was enqueued");
            return Some(Decision::violated([index, stay.enqueue], why));
        }
    }
    stays.retain(|stay| stay.dequeue.is_some() || calls[stay.enqueue].ret.is_some());
    let violation =
        out_of_order(&stays, &intervals).or_else(|| never_empty(stays, empties, &intervals));
    Some(violation.unwrap_or(Decision::Linearizable))
}

/// The calls that enqueued and dequeued one value.
#[derive(Clone, Copy, Debug)]
struct QueueItem {
    enqueue: usize,
    dequeue: Option<usize>,
}

impl QueueItem {
    /// The latest time at which the value can have entered the queue.
    fn in_by_ns(self, intervals: &[CallInterval]) -> u64 {
        intervals[self.enqueue].until_ns
    }

    /// The earliest time at which the value can have left the queue; `u64::MAX` if it never did.
    fn out_from_ns(self, intervals: &[CallInterval]) -> u64 {
        self.dequeue.map_or(u64::MAX, |dequeue| intervals[dequeue].invoked_ns)
    }

    fn calls(self) -> impl Iterator<Item = usize> {
        [self.enqueue].into_iter().chain(self.dequeue)
    }
}

/// Looks for two values that were enqueued in one order and dequeued in the other.
fn out_of_order(stays: &[QueueItem], intervals: &[CallInterval]) -> Option<Decision> {
    let mut by_end = stays.to_vec();
    by_end.sort_by_key(|stay| stay.in_by_ns(intervals));
    let mut by_begin = stays.to_vec();
    by_begin.sort_by_key(|stay| intervals[stay.enqueue].invoked_ns);
    let mut ended = by_end.into_iter().peekable();
    // Of the values enqueued earlier, this one leaves the queue last.
    let mut longest: Option<QueueItem> = None;
    for stay in by_begin {
        let begin_ns = intervals[stay.enqueue].invoked_ns;
        while let Some(before) = ended.next_if(|before| before.in_by_ns(intervals) < begin_ns) {
            let out_from_ns = longest.map(|longest| longest.out_from_ns(intervals));
            if out_from_ns.is_none_or(|out_ns| out_ns < before.out_from_ns(intervals)) {
                longest = Some(before);
            }
        }
        let (Some(before), Some(dequeue)) = (longest, stay.dequeue) else { continue };
        let is_never_out = before.dequeue.is_none();
        if is_never_out || intervals[dequeue].until_ns < before.out_from_ns(intervals) {
            let why = "a value was dequeued ahead of an older one";
            let calls: Vec<usize> = before.calls().chain(stay.calls()).collect();
            return Some(Decision::violated(calls, why.to_owned()));
        }
    }
    None
}

/// Looks for a dequeue that returned empty although the queue was non-empty throughout.
fn never_empty(
    mut stays: Vec<QueueItem>,
    empties: Vec<usize>,
    intervals: &[CallInterval],
) -> Option<Decision> {
    stays.retain(|stay| stay.in_by_ns(intervals) < stay.out_from_ns(intervals));
    stays.sort_by_key(|stay| stay.in_by_ns(intervals));
    // The maximal intervals in which the queue is definitely non-empty. Each has an index range
    // into `stays`, which gives the values that were in the queue.
    let mut filled: Vec<(u64, u64, std::ops::Range<usize>)> = Vec::new();
    for (index, stay) in stays.iter().enumerate() {
        let (from_ns, to_ns) = (stay.in_by_ns(intervals), stay.out_from_ns(intervals));
        match filled.last_mut().filter(|last| from_ns < last.1) {
            Some(last) => {
                last.1 = last.1.max(to_ns);
                last.2.end = index + 1;
            }
            None => filled.push((from_ns, to_ns, index..index + 1)),
        }
    }
    for empty in empties {
        let CallInterval { invoked_ns, until_ns } = intervals[empty];
        let after = filled.partition_point(|time| time.0 < invoked_ns);
        let Some((_, to_ns, proof)) = after.checked_sub(1).map(|before| &filled[before]) else {
            continue;
        };
        // A value that is never dequeued is still in the queue at time `u64::MAX`.
        let stays_on = stays[proof.clone()].iter().any(|stay| stay.dequeue.is_none());
        if until_ns < *to_ns || (stays_on && *to_ns == u64::MAX) {
            let within = |stay: &&QueueItem| {
                stay.in_by_ns(intervals) <= until_ns && invoked_ns <= stay.out_from_ns(intervals)
            };
            let proof = stays[proof.clone()].iter().filter(within).flat_map(|stay| stay.calls());
            let why = "a dequeue returned empty, but the queue was not empty".to_owned();
            return Some(Decision::violated(proof.chain([empty]).collect::<Vec<_>>(), why));
        }
    }
    None
}
