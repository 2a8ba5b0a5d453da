//! A lock whose owners each have at most one call in flight.

use super::{CallInterval, Decision};
use crate::models::{Call, LockOp, LockRet};

/// Checks a lock. Returns `None` if a call was refused or two calls of one owner overlap.
///
/// An owner holds the lock at least from the completion of its acquire to the invocation of its
/// release. Pending acquires are ignored, because they need not take effect.
pub fn owned_lock(calls: &[Call<'_, LockOp, LockRet>]) -> Option<Decision> {
    if calls.iter().any(|call| call.ret == Some(&LockRet::Refused)) {
        return None;
    }
    let owner_of = |index: usize| match calls[index].op {
        LockOp::Acquire(owner) | LockOp::Release(owner) => *owner,
    };
    let mut order: Vec<usize> = (0..calls.len()).collect();
    order.sort_by_key(|&index| (owner_of(index), calls[index].invoked_ns));
    let overlaps = |pair: &[usize]| {
        owner_of(pair[0]) == owner_of(pair[1])
            && calls[pair[0]].until_ns >= calls[pair[1]].invoked_ns
    };
    if order.windows(2).any(overlaps) {
        return None;
    }
    let intervals: Vec<CallInterval> = calls.iter().map(CallInterval::of).collect();
    let mut sections = Vec::new();
    for own in order.chunk_by(|&one, &other| owner_of(one) == owner_of(other)) {
        match sections_of(own, calls, &intervals) {
            Ok(more) => sections.extend(more),
            Err(decision) => return Some(decision),
        }
    }
    sections.sort_by_key(|section| (section.from_ns, section.to_ns));
    for pair in sections.windows(2) {
        if pair[1].from_ns < pair[0].to_ns {
            let calls: Vec<usize> = pair[0].calls().chain(pair[1].calls()).collect();
            let why = "two owners held the lock at the same time".to_owned();
            return Some(Decision::violated(calls, why));
        }
    }
    Some(Decision::Linearizable)
}

/// An interval in which an owner definitely held the lock.
#[derive(Clone, Copy, Debug)]
struct CriticalSection {
    from_ns: u64,
    /// `u64::MAX` if the lock was never released.
    to_ns: u64,
    acquire: usize,
    release: Option<usize>,
}

impl CriticalSection {
    fn calls(self) -> impl Iterator<Item = usize> {
        [self.acquire].into_iter().chain(self.release)
    }
}

fn sections_of(
    own: &[usize],
    calls: &[Call<'_, LockOp, LockRet>],
    intervals: &[CallInterval],
) -> Result<Vec<CriticalSection>, Decision> {
    let mut sections: Vec<CriticalSection> = Vec::new();
    let mut held: Option<usize> = None;
    for &index in own {
        match (calls[index].op, held) {
            (LockOp::Acquire(_), None) if calls[index].ret.is_some() => held = Some(index),
            (LockOp::Acquire(_), _) if calls[index].ret.is_none() => {}
            (LockOp::Release(_), Some(acquire)) => {
                let (from_ns, to_ns) = (intervals[acquire].until_ns, intervals[index].invoked_ns);
                sections.push(CriticalSection { from_ns, to_ns, acquire, release: Some(index) });
                held = None;
            }
            (LockOp::Acquire(_), Some(acquire)) => {
                let why = "an owner acquired the lock twice".to_owned();
                return Err(Decision::violated([acquire, index], why));
            }
            (LockOp::Release(_), None) if calls[index].ret.is_none() => {}
            (LockOp::Release(_) | LockOp::Acquire(_), None) => {
                let why = "an owner released a lock that it did not hold".to_owned();
                return Err(Decision::violated([index], why));
            }
        }
    }
    if let Some(acquire) = held {
        let from_ns = intervals[acquire].until_ns;
        sections.push(CriticalSection { from_ns, to_ns: u64::MAX, acquire, release: None });
    }
    Ok(sections)
}
