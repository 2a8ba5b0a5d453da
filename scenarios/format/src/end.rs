//! The end of a run, and the limits that stop a runaway run.

use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

use super::notation::is_default;
use super::units::{Nanos, Size};

use crate::schema::derive::*;

/// How a run ends: `heal_at`, or `when` and `at_most`.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct End {
    /// The time at which all faults end. No fault fires after it.
    pub heal_at: Option<Nanos>,
    /// A milestone that ends all faults before `heal_at`. A fault that has not fired by then
    /// makes the run unknown.
    #[schemars(extend("written_by" = "test"))]
    pub heal_when: Option<String>,
    /// The least time that the run continues after `heal_at`. The default is the time that the
    /// protocol expects to need. This is not a deadline: the run waits for slower clients.
    pub settle: Option<Nanos>,
    /// Heals only the clients and a random core. A core is a set of hosts that is enough for
    /// progress, such as a Raft majority. Outside the core, faults of hosts stay active after
    /// `heal_at`, and links stay cut or clogged. Faults that let some messages through end.
    #[serde(default, skip_serializing_if = "is_default")]
    pub core_only: bool,
    /// The milestone at which the run ends.
    pub when: Option<String>,
    /// The deadline for reaching `when`.
    pub at_most: Option<Nanos>,
}

/// The validated form of [`End`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EndShape<'a> {
    /// The run heals all faults, settles, and ends.
    Heal {
        /// The time at which all faults end.
        at: Nanos,
        /// How long the run continues afterwards. `None` leaves that to the protocol.
        settle: Option<Nanos>,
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
            None => EndShape::Heal { at: self.heal_at.unwrap_or_default(), settle: self.settle },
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

/// Resource limits. A run that exceeds one ends with the verdict `unknown`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Limits {
    /// The maximum number of events in a run. Also limits script steps.
    #[schemars(extend("range" = Ranges { valid: "1..100000000000", usual: "1..10000000000" }))]
    pub events: u64,
    /// The maximum number of events at one instant of virtual time. Also limits script steps.
    #[schemars(extend("range" = Ranges { valid: "1..100000000000", usual: "1..100000000" }))]
    pub events_per_instant: u64,
    /// The maximum estimated memory of a run. The estimate is the same on every machine.
    #[schemars(extend("range" = Ranges { valid: "1KiB..1048576GiB", usual: "1MiB..1024GiB" }))]
    pub memory: Size,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits { events: 50_000_000, events_per_instant: 1_000_000, memory: Size(4 << 30) }
    }
}
