//! How a run ends, and what stops one that does not.

use super::json::record;
use super::units::{Nanos, Size};

record! {
    /// How a run ends: `heal_at` and `settle`, or `when` and `at_most`.
    #[derive(Default, Eq)]
    pub struct End {
        /// When every hold ends and no fault fires any more.
        heal_at: Option<Nanos>,
        /// How long the run goes on after `heal_at`: at least the protocol's liveness bound.
        settle: Option<Nanos>,
        /// Heals a drawn core only, hosts that suffice for the protocol to make progress (of Raft:
        /// a majority), together with all clients. Links and hosts outside the core that faults
        /// hold at `heal_at` do not recover; the other hosts outside continue.
        core_only: bool = false => omitted,
        /// The milestone at which the run ends.
        when: Option<String>,
        /// The latest time at which `when` must have been reached.
        at_most: Option<Nanos>,
    }
}

/// How a run ends, once validation has seen that the fields go together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EndShape<'a> {
    /// Heals, settles, and is over.
    Heal {
        /// When every hold ends.
        at: Nanos,
        /// How long the run goes on.
        settle: Nanos,
    },
    /// Is over when a milestone is reached.
    Milestone {
        /// Which one.
        name: &'a str,
        /// The latest time for it.
        at_most: Nanos,
    },
}

impl End {
    /// How the run ends. Fields that validation would refuse count as zero.
    #[must_use]
    pub fn shape(&self) -> EndShape<'_> {
        match &self.when {
            Some(name) => EndShape::Milestone { name, at_most: self.at_most.unwrap_or_default() },
            None => EndShape::Heal {
                at: self.heal_at.unwrap_or_default(),
                settle: self.settle.unwrap_or_default(),
            },
        }
    }

    /// The latest time at which a fault may still be placed.
    #[must_use]
    pub fn faults_end(&self) -> Nanos {
        match self.shape() {
            EndShape::Heal { at, .. } => at,
            EndShape::Milestone { at_most, .. } => at_most,
        }
    }
}

record! {
    /// Limits that end a run as unknown.
    #[derive(Copy, Eq)]
    pub struct Limits {
        /// The greatest number of events in a run, and of steps in its script.
        #[range("1..100000000000", usual = "1..10000000000")]
        events: u64 = 50_000_000,
        /// The greatest number of events, and of script steps, at one moment of virtual time.
        #[range("1..100000000000", usual = "1..100000000")]
        events_per_instant: u64 = 1_000_000,
        /// The greatest estimated memory of a run. The estimate is the same on every machine.
        #[range("1KiB..1048576GiB", usual = "1MiB..1024GiB")]
        memory: Size = Size(4 << 30),
    }
}

impl Default for Limits {
    fn default() -> Limits {
        Limits { events: 50_000_000, events_per_instant: 1_000_000, memory: Size(4 << 30) }
    }
}
