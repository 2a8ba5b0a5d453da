//! Sets of numbers (Shapiro et al. 2011, section 3.3).

use std::fmt;

use seedbed_checkers::{SetOp, SetRet};
use seedbed_common::parts::causality::{CausalContext, Dot};
use seedbed_common::{Exemption, words};
use seedbed_services_extra::set::Set;
use seedbed_sim::{VecMap, VecSet};
use serde::{Deserialize, Serialize};

use crate::crdt::lattice::{Crdt, Outcome, Replica, describe_replica};

/// A set that only grows (Shapiro et al. 2011, specification 11).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GSet {
    values: VecSet<u64>,
}

impl Crdt for GSet {
    type Service = Set;
    const NAME: &'static str = "g-set";
    const ABOUT: &'static str = "a replicated set that only grows";

    /// It rejects removals, so `nothing-revived` would have nothing to judge.
    fn guarantees() -> Vec<&'static str> {
        vec!["nothing-lost", "replicas-equal", "reads-sound"]
    }

    fn exemptions() -> Vec<Exemption> {
        vec![Exemption::not_offered(&["remove"], "the set only grows")]
    }

    fn prepare(&self, _: Replica, op: &SetOp<u64>) -> Option<Outcome<Self>> {
        let outcome = match *op {
            SetOp::Read => Outcome::read(SetRet::Members(self.values.iter().copied().collect())),
            SetOp::Contains(value) => Outcome::read(SetRet::Answer(self.values.contains(&value))),
            SetOp::Add(value) => {
                Outcome::update(SetRet::Done, GSet { values: VecSet::from([value]) })
            }
            // The next merge with any peer would bring the value back.
            SetOp::Remove(_) => return None,
        };
        Some(outcome)
    }

    /// The union.
    fn merge(&mut self, other: &Self) {
        self.values.extend(other.values.iter().copied());
    }

    fn item(&self) -> Option<u64> {
        Some(self.values.len() as u64)
    }
}

/// An observed-remove set (Bieniusa et al. 2012; deltas as in Almeida et al. 2018, section 7.2).
///
/// Each add has a unique name, its *dot*: the replica, and that replica's count of adds. A removal
/// cancels only the dots that its replica has seen, so a concurrent add wins.
///
/// The set needs no tombstones: a dot that is in `seen` but not in `adds` has been removed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrSet {
    /// For each value in the set, the adds that no removal has cancelled.
    adds: VecMap<u64, VecSet<Dot>>,
    /// The dots of all known adds.
    seen: CausalContext,
}

impl OrSet {
    /// The new add also cancels the older adds of the value, which keeps the set small.
    fn delta_for_adding(&self, me: Replica, value: u64) -> OrSet {
        let dot = (me, self.seen.upto.get(me) + 1);
        let mut delta = self.delta_for_removing(value);
        delta.seen.beyond.insert(dot);
        delta.adds.insert(value, VecSet::from([dot]));
        delta
    }

    /// This delta has seen the known adds of the value, and has none of them.
    fn delta_for_removing(&self, value: u64) -> OrSet {
        let observed = self.adds.get(&value).cloned().unwrap_or_default();
        let seen = CausalContext { beyond: observed, ..CausalContext::default() };
        OrSet { adds: VecMap::new(), seen }
    }
}

impl Crdt for OrSet {
    type Service = Set;
    const NAME: &'static str = "or-set";
    const ABOUT: &'static str = "a replicated observed-remove set: concurrent adds win";

    fn prepare(&self, me: Replica, op: &SetOp<u64>) -> Option<Outcome<Self>> {
        let outcome = match *op {
            SetOp::Read => Outcome::read(SetRet::Members(self.adds.keys().copied().collect())),
            SetOp::Contains(value) => Outcome::read(SetRet::Answer(self.adds.contains_key(&value))),
            SetOp::Add(value) => Outcome::update(SetRet::Done, self.delta_for_adding(me, value)),
            SetOp::Remove(value) if self.adds.contains_key(&value) => {
                Outcome::update(SetRet::Answer(true), self.delta_for_removing(value))
            }
            SetOp::Remove(_) => Outcome::read(SetRet::Answer(false)),
        };
        Some(outcome)
    }

    fn merge(&mut self, other: &Self) {
        // One of our adds is cancelled if the other set has seen it, and no longer has it.
        for (value, dots) in &mut self.adds {
            let their_dots = other.adds.get(value);
            dots.retain(|dot| {
                let they_have_it = their_dots.is_some_and(|theirs| theirs.contains(dot));
                they_have_it || !other.seen.has(dot)
            });
        }

        // Their add is new if we have not seen it. Otherwise we have it, or have cancelled it.
        for (value, their_dots) in &other.adds {
            let new_dots = their_dots.iter().filter(|dot| !self.seen.has(dot)).copied();
            self.adds.entry(*value).or_default().extend(new_dots);
        }
        self.adds.retain(|_, dots| !dots.is_empty());
        self.seen.merge(&other.seen);
    }

    fn item(&self) -> Option<u64> {
        Some(self.adds.len() as u64)
    }
}

impl fmt::Display for GSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "values {}", words::bracketed(&self.values))
    }
}

/// For example `7 with dot n2/1:1, seen [n1/1:3, +n2/1:1]`. An entry of `seen` covers all dots of
/// its replica up to that count. An entry with `+` is a single dot.
impl fmt::Display for OrSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let describe = |(replica, count): Dot| format!("{}:{count}", describe_replica(replica));
        for (value, dots) in &self.adds {
            for dot in dots {
                write!(f, "{value} with dot {}, ", describe(*dot))?;
            }
        }
        let prefixes = self.seen.upto.0.iter().map(|(replica, count)| describe((*replica, *count)));
        let single_dots = self.seen.beyond.iter().map(|dot| format!("+{}", describe(*dot)));
        write!(f, "seen {}", words::bracketed(prefixes.chain(single_dots)))
    }
}
