//! The end of a run, and the limits that stop a runaway run.

use super::json::record;
use super::units::{Nanos, Size};

record! {
    /// How a run ends: `heal_at` and `settle`, or `when` and `at_most`.
    #[derive(Default, Eq)]
    pub struct End {
        /// The time at which all faults end. No fault fires after it.
        heal_at: Option<Nanos>,
        /// How long the run continues after `heal_at`. Must be at least the protocol's liveness
        /// bound.
        settle: Option<Nanos>,
        /// Heals only the clients and a random core. A core is a set of hosts that is enough for
        /// progress, such as a Raft majority. Faults on links and hosts outside the core stay
        /// active after `heal_at`.
        core_only: bool = false => omitted,
        /// The milestone at which the run ends.
        when: Option<String>,
        /// The deadline for reaching `when`.
        at_most: Option<Nanos>,
    }
}

/// The validated form of [`End`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EndShape<'a> {
    /// The run heals all faults, settles, and ends.
    Heal {
        /// The time at which all faults end.
        at: Nanos,
        /// How long the run continues afterwards.
        settle: Nanos,
    },
    /// The run ends at a milestone.
    Milestone {
        /// The name of the milestone.
        name: &'a str,
        /// The deadline.
        at_most: Nanos,
    },
}

impl End {
    /// How the run ends. Missing times, which validation rejects, count as zero.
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
    /// Resource limits. A run that exceeds one ends with the verdict `unknown`.
    #[derive(Copy, Eq)]
    pub struct Limits {
        /// The maximum number of events in a run. Also limits script steps.
        #[range("1..100000000000", usual = "1..10000000000")]
        events: u64 = 50_000_000,
        /// The maximum number of events at one instant of virtual time. Also limits script steps.
        #[range("1..100000000000", usual = "1..100000000")]
        events_per_instant: u64 = 1_000_000,
        /// The maximum estimated memory of a run. The estimate is the same on every machine.
        #[range("1KiB..1048576GiB", usual = "1MiB..1024GiB")]
        memory: Size = Size(4 << 30),
    }
}

impl Default for Limits {
    fn default() -> Limits {
        Limits { events: 50_000_000, events_per_instant: 1_000_000, memory: Size(4 << 30) }
    }
}
