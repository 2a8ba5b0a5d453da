//! Counters.

use seedbed_checkers::{CounterOp, CounterRet};
use seedbed_sim::VecMap;
use serde::{Deserialize, Serialize};

use super::lattice::{Crdt, Outcome, Replica};
use seedbed_common::services::counter::Counter;

/// A grow-only counter with one count per replica (Shapiro et al. 2011, specification 6).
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

    /// The delta for adding `number` at replica `me`.
    fn added(&self, me: Replica, number: u64) -> GCounter {
        let count = self.counts.get(&me).copied().unwrap_or_default().saturating_add(number);
        GCounter { counts: VecMap::from([(me, count)]) }
    }

    fn join(&mut self, other: &GCounter) {
        for (replica, count) in &other.counts {
            let known = self.counts.entry(*replica).or_default();
            *known = (*known).max(*count);
        }
    }
}

impl Crdt for GCounter {
    type Service = Counter;
    const NAME: &'static str = "g-counter";
    const ABOUT: &'static str = "a replicated counter that only grows";

    fn prepare(&self, me: Replica, op: &CounterOp) -> Option<Outcome<Self>> {
        Some(match op {
            CounterOp::Read => (CounterRet::Value(self.value()), None),
            CounterOp::Add(number) => {
                (CounterRet::Done, Some(self.added(me, u64::try_from(*number).ok()?)))
            }
        })
    }

    fn merge(&mut self, other: &Self) {
        self.join(other);
    }

    fn item(&self) -> Option<i64> {
        Some(self.value())
    }
}

/// A counter with separate totals for increments and decrements (specification 7).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PnCounter {
    up: GCounter,
    down: GCounter,
}

impl Crdt for PnCounter {
    type Service = Counter;
    const NAME: &'static str = "pn-counter";
    const ABOUT: &'static str = "a replicated counter that goes up and down";

    fn prepare(&self, me: Replica, op: &CounterOp) -> Option<Outcome<Self>> {
        Some(match op {
            CounterOp::Read => (CounterRet::Value(self.value()), None),
            CounterOp::Add(number) => {
                let (size, none) = (number.unsigned_abs(), GCounter::default());
                let change = if *number < 0 {
                    PnCounter { up: none, down: self.down.added(me, size) }
                } else {
                    PnCounter { up: self.up.added(me, size), down: none }
                };
                (CounterRet::Done, Some(change))
            }
        })
    }

    fn merge(&mut self, other: &Self) {
        self.up.join(&other.up);
        self.down.join(&other.down);
    }

    fn item(&self) -> Option<i64> {
        Some(self.value())
    }
}

impl PnCounter {
    /// The increments minus the decrements.
    pub fn value(&self) -> i64 {
        self.up.value() - self.down.value()
    }
}
