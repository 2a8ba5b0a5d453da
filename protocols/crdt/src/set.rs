//! Sets of numbers.

use seedbed_checkers::{SetOp, SetRet};
use seedbed_sim::{VecMap, VecSet};
use serde::{Deserialize, Serialize};

use super::lattice::{Crdt, Outcome, Replica};
use seedbed_common::parts::causality::{CausalContext, Dot};
use seedbed_common::services::set::Set;

/// A set that only grows. (Shapiro et al. 2011, specification 11.)
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GSet {
    values: VecSet<u64>,
}

impl Crdt for GSet {
    type Service = Set;
    const NAME: &'static str = "g-set";
    const ABOUT: &'static str = "a replicated set that only grows";

    fn prepare(&self, _: Replica, op: &SetOp<u64>) -> Option<Outcome<Self>> {
        Some(match op {
            SetOp::Read => (SetRet::Members(self.values.iter().copied().collect()), None),
            SetOp::Contains(value) => (SetRet::Answer(self.values.contains(value)), None),
            SetOp::Add(value) => (SetRet::Done, Some(GSet { values: VecSet::from([*value]) })),
            SetOp::Remove(_) => return None,
        })
    }

    fn merge(&mut self, other: &Self) {
        self.values.extend(other.values.iter().copied());
    }

    fn item(&self) -> Option<u64> {
        Some(self.values.len() as u64)
    }
}

/// An observed-remove set. A removal cancels only the adds that it has seen, so a concurrent add
/// wins (Bieniusa et al. 2012; deltas as in Almeida et al. 2018, section 7.2).
///
/// The set needs no tombstones: an add that is in `seen` but not in `adds` has been removed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrSet {
    /// For each value, the adds that no removal has cancelled.
    adds: VecMap<u64, VecSet<Dot>>,
    seen: CausalContext,
}

impl Crdt for OrSet {
    type Service = Set;
    const NAME: &'static str = "or-set";
    const ABOUT: &'static str = "a replicated observed-remove set: concurrent adds win";

    fn prepare(&self, me: Replica, op: &SetOp<u64>) -> Option<Outcome<Self>> {
        let single = |dots: VecSet<Dot>| CausalContext { beyond: dots, ..CausalContext::default() };
        Some(match op {
            SetOp::Read => (SetRet::Members(self.adds.keys().copied().collect()), None),
            SetOp::Contains(value) => (SetRet::Answer(self.adds.contains_key(value)), None),
            SetOp::Add(value) => {
                // The new add takes the place of the older ones.
                let dot = (me, self.seen.upto.get(me) + 1);
                let mut seen = self.adds.get(value).cloned().unwrap_or_default();
                seen.insert(dot);
                let adds = VecMap::from([(*value, VecSet::from([dot]))]);
                (SetRet::Done, Some(OrSet { adds, seen: single(seen) }))
            }
            SetOp::Remove(value) => match self.adds.get(value) {
                None => (SetRet::Answer(false), None),
                Some(dots) => {
                    let change = OrSet { adds: VecMap::new(), seen: single(dots.clone()) };
                    (SetRet::Answer(true), Some(change))
                }
            },
        })
    }

    fn merge(&mut self, other: &Self) {
        // If only one set has an add, keep the add unless the other set has seen and removed it.
        for (value, dots) in &mut self.adds {
            let theirs = other.adds.get(value);
            dots.retain(|dot| {
                theirs.is_some_and(|theirs| theirs.contains(dot)) || !other.seen.has(dot)
            });
        }
        for (value, dots) in &other.adds {
            let new = dots.iter().filter(|dot| !self.seen.has(dot)).copied();
            self.adds.entry(*value).or_default().extend(new);
        }
        self.adds.retain(|_, dots| !dots.is_empty());
        self.seen.merge(&other.seen);
    }

    fn item(&self) -> Option<u64> {
        Some(self.adds.len() as u64)
    }
}
