//! Limits on the work of a checker. A checker that reaches a limit returns *unknown*.
//!
//! Some checks are NP-complete, so each search has a budget of steps and stored states. Budgets
//! count work instead of time, so every machine reaches the same verdict.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The limits of a search on one history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Budget {
    /// The maximum number of steps. A step examines one operation.
    pub steps: u64,
    /// The maximum number of stored search states.
    pub states: u64,
}

/// About a second on one core, and 64 MB.
impl Default for Budget {
    fn default() -> Budget {
        Budget { steps: 50_000_000, states: 700_000 }
    }
}

impl Budget {
    /// The approximate size of a stored state, for searches that count bytes.
    pub const BYTES_PER_STATE: u64 = (64 << 20) / 700_000;

    /// No limit: for histories that are known to be easy.
    pub const UNLIMITED: Budget = Budget { steps: u64::MAX, states: u64::MAX };

    /// The budget that remains after `spent`.
    #[must_use]
    pub fn less(self, spent: Spent) -> Budget {
        let (steps, states) =
            (self.steps.saturating_sub(spent.steps), self.states.saturating_sub(spent.states));
        Budget { steps, states }
    }
}

/// The work that a search has done.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Spent {
    /// Operations considered.
    pub steps: u64,
    /// States stored.
    pub states: u64,
}

impl Spent {
    /// Describes the limit that was reached, if any.
    pub fn beyond(self, budget: Budget) -> Option<String> {
        if self.steps >= budget.steps {
            Some(format!("the budget of {} steps is exhausted", budget.steps))
        } else if self.states >= budget.states {
            Some(format!("the budget of {} stored states is exhausted", budget.states))
        } else {
            None
        }
    }

    /// The work done since `before`.
    #[must_use]
    pub fn since(self, before: Spent) -> Spent {
        let (steps, states) =
            (self.steps.saturating_sub(before.steps), self.states.saturating_sub(before.states));
        Spent { steps, states }
    }

    /// The maximum of each field.
    #[must_use]
    pub fn max(self, other: Spent) -> Spent {
        Spent { steps: self.steps.max(other.steps), states: self.states.max(other.states) }
    }
}

impl std::ops::AddAssign for Spent {
    fn add_assign(&mut self, other: Spent) {
        self.steps = self.steps.saturating_add(other.steps);
        self.states = self.states.saturating_add(other.states);
    }
}

impl fmt::Display for Spent {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} steps, {} states", self.steps, self.states)
    }
}
