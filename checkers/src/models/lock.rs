//! A lock with owners.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::model::{Call, Model, Others, Transition, value_mark};
use crate::linearizable::{Decision, owned_lock};

/// An operation on a lock. The argument is the owner, usually the client number. A client keeps
/// that number after a timeout, so it can still release the lock. To model a lock that any client
/// may release, use one owner for all operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LockOp {
    /// Acquire the lock for this owner.
    Acquire(u32),
    /// Release the lock for this owner.
    Release(u32),
}

impl fmt::Display for LockOp {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            LockOp::Acquire(owner) => write!(formatter, "acquire for {owner}"),
            LockOp::Release(owner) => write!(formatter, "release for {owner}"),
        }
    }
}

/// The result of a [`LockOp`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LockRet {
    /// The acquire or release succeeded.
    Done,
    /// An acquire found the lock held, or a release came from an owner that did not hold it.
    Refused,
}

impl fmt::Display for LockRet {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            LockRet::Done => "done",
            LockRet::Refused => "refused",
        })
    }
}

/// A non-reentrant lock. The state is the current owner, if any.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Lock;

const MARK_RELEASES: u64 = 1;

/// Hashes an owner that may acquire the lock to one of bits 1 to 63.
fn mark_of_owner(owner: u32) -> u64 {
    value_mark(&owner, 1, 63)
}

impl Model for Lock {
    type Op = LockOp;
    type Ret = LockRet;
    type State = Option<u32>;
    type Key = ();

    fn init(&self) -> Option<u32> {
        None
    }

    fn step(
        &self,
        state: &Option<u32>,
        op: &LockOp,
        ret: Option<&LockRet>,
    ) -> Transition<Option<u32>> {
        let (possible, next) = match op {
            LockOp::Acquire(owner) => (state.is_none(), Some(*owner)),
            LockOp::Release(owner) => (*state == Some(*owner), None),
        };
        match (possible, ret) {
            (true, None | Some(LockRet::Done)) => Transition::Next(next),
            (false, None | Some(LockRet::Refused)) => Transition::Same,
            (true, Some(LockRet::Refused)) | (false, Some(LockRet::Done)) => Transition::Refused,
        }
    }

    fn key(&self, _op: &LockOp) -> Option<()> {
        None
    }

    fn is_read_only(&self, _op: &LockOp, ret: Option<&LockRet>) -> bool {
        ret == Some(&LockRet::Refused)
    }

    fn marks(&self, op: &LockOp, ret: Option<&LockRet>) -> u64 {
        match op {
            LockOp::Acquire(_) | LockOp::Release(_) if ret == Some(&LockRet::Refused) => 0,
            LockOp::Acquire(owner) => mark_of_owner(*owner),
            LockOp::Release(_) => MARK_RELEASES,
        }
    }

    fn is_observation(&self, _op: &LockOp, ret: &LockRet) -> bool {
        *ret == LockRet::Done
    }

    /// An acquire needs the lock to become free. A release needs its owner to hold the lock.
    fn can_reach(
        &self,
        state: &Option<u32>,
        others: &Others<'_, Self::Op, Self::Ret>,
        op: &LockOp,
        ret: &LockRet,
    ) -> bool {
        match (op, ret) {
            (LockOp::Acquire(_), LockRet::Done) => {
                state.is_none() || others.marks & MARK_RELEASES != 0
            }
            (LockOp::Release(owner), LockRet::Done) => {
                *state == Some(*owner) || others.marks & mark_of_owner(*owner) != 0
            }
            (LockOp::Acquire(_) | LockOp::Release(_), LockRet::Refused) => true,
        }
    }

    fn decide(&self, calls: &[Call<'_, LockOp, LockRet>]) -> Option<Decision> {
        owned_lock(calls)
    }

    /// The shrinker can remove all operations of one owner together. A refusal can depend on any
    /// owner.
    fn values(&self, op: &LockOp, ret: Option<&LockRet>) -> Option<Vec<u64>> {
        match (op, ret) {
            (LockOp::Acquire(owner) | LockOp::Release(owner), None | Some(LockRet::Done)) => {
                Some(vec![u64::from(*owner)])
            }
            (LockOp::Acquire(_) | LockOp::Release(_), Some(LockRet::Refused)) => None,
        }
    }
}
