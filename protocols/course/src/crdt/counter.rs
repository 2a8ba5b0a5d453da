//! Counters (Shapiro et al. 2011, section 3.1).

use std::fmt;

use seedbed_checkers::{CounterOp, CounterRet};
use seedbed_common::words;
use seedbed_services_extra::counter::Counter;
use seedbed_sim::VecMap;
use serde::{Deserialize, Serialize};

use crate::crdt::lattice::{Crdt, Outcome, Replica, describe_replica};

/// A grow-only counter (Shapiro et al. 2011, specification 6).
///
/// A single number could not be merged: the maximum would lose concurrent additions, and the sum
/// would count a duplicate twice. Each replica therefore has a count that only it raises.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GCounter {
    counts: VecMap<Replica, u64>,
}

impl GCounter {
    /// The sum over all replicas.
    pub fn value(&self) -> i64 {
        let sum = self.counts.values().fold(0_u64, |sum, count| sum.saturating_add(*count));
        i64::try_from(sum).unwrap_or(i64::MAX)
    }

    /// The delta has the replica's new count, not the amount. It can thus be merged twice.
    fn delta_for_adding(&self, me: Replica, amount: u64) -> GCounter {
        let old_count = self.counts.get(&me).copied().unwrap_or_default();
        GCounter { counts: VecMap::from([(me, old_count.saturating_add(amount))]) }
    }
}

impl Crdt for GCounter {
    type Service = Counter;
    const NAME: &'static str = "g-counter";
    const ABOUT: &'static str = "a replicated counter that only grows";

    fn prepare(&self, me: Replica, op: &CounterOp) -> Option<Outcome<Self>> {
        match *op {
            CounterOp::Read => Some(Outcome::read(CounterRet::Value(self.value()))),
            CounterOp::Add(amount) if amount < 0 => None,
            CounterOp::Add(amount) => {
                let delta = self.delta_for_adding(me, amount.unsigned_abs());
                Some(Outcome::update(CounterRet::Done, delta))
            }
        }
    }

    /// A replica's count only grows, so the higher of two counts is the newer one.
    fn merge(&mut self, other: &Self) {
        for (replica, their_count) in &other.counts {
            let count = self.counts.entry(*replica).or_default();
            *count = (*count).max(*their_count);
        }
    }

    fn item(&self) -> Option<i64> {
        Some(self.value())
    }
}

/// A counter that goes up and down (specification 7).
///
/// A count that shrinks would lose against its older value in a merge. Decrements therefore go to a
/// second grow-only counter.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PnCounter {
    increments: GCounter,
    decrements: GCounter,
}

impl PnCounter {
    /// The increments minus the decrements.
    pub fn value(&self) -> i64 {
        self.increments.value() - self.decrements.value()
    }
}

impl Crdt for PnCounter {
    type Service = Counter;
    const NAME: &'static str = "pn-counter";
    const ABOUT: &'static str = "a replicated counter that goes up and down";

    fn prepare(&self, me: Replica, op: &CounterOp) -> Option<Outcome<Self>> {
        match *op {
            CounterOp::Read => Some(Outcome::read(CounterRet::Value(self.value()))),
            CounterOp::Add(amount) => {
                let mut delta = PnCounter::default();
                if amount < 0 {
                    delta.decrements = self.decrements.delta_for_adding(me, amount.unsigned_abs());
                } else {
                    delta.increments = self.increments.delta_for_adding(me, amount.unsigned_abs());
                }
                Some(Outcome::update(CounterRet::Done, delta))
            }
        }
    }

    fn merge(&mut self, other: &Self) {
        self.increments.merge(&other.increments);
        self.decrements.merge(&other.decrements);
    }

    fn item(&self) -> Option<i64> {
        Some(self.value())
    }
}

/// For example `5 at n1/1, 2 at n3/1`.
impl fmt::Display for GCounter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.counts.is_empty() {
            return f.write_str("no counts");
        }
        let counts = self.counts.iter();
        let counts =
            counts.map(|(replica, count)| format!("{count} at {}", describe_replica(*replica)));
        f.write_str(&words::list(counts))
    }
}

impl fmt::Display for PnCounter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "increments [{}], decrements [{}]", self.increments, self.decrements)
    }
}
