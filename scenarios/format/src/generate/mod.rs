//! Scenarios that leave fields to the seed.
//!
//! Such a scenario is a *template*. For each seed it gives an ordinary scenario, which is validated
//! and run like any file. Generation has two stages:
//!
//! 1. [`resolve_choices`] replaces each `$one_of`, `$some_of` and `$between` with a value.
//! 2. If the template has `generate`, the protocol's [`Completion`](crate::catalog::Completion)
//!    fills in the fields that it names.

mod choices;
mod range;

use seedbed_sim::rng::{Purpose, Rng, Streams};
use serde::de::{self, SeqAccess};
use serde::{Deserialize, Serialize};

use crate::notation::{Notations, deserialize_by_notations, read_list};
use crate::schema::derive::*;
pub(crate) use choices::{BETWEEN, ONE_OF, SOME_OF, has_choices};
pub use choices::{check_choices, resolve_choices, sample_choices};
pub use range::{Magnitude, MagnitudeUnit, draw_between};

/// A top-level field that a seed can generate from the declarations of the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum GeneratedField {
    /// Each option within its usual range.
    Params,
    /// The number of hosts of each role, with `spare`, `zones` and `inputs`.
    Nodes,
    /// The disks and clocks of the hosts.
    Hosts,
    /// Latency, loss, duplication and reordering.
    Network,
    /// The mix and rate of client operations.
    Workloads,
    /// The tolerated faults, with `buggify`.
    Faults,
    /// The time of the heal, and `settle`.
    End,
    /// The guarantees of the protocol.
    Checks,
}

/// The value of `generate`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct GeneratedFields(pub Vec<GeneratedField>);

impl Notations for GeneratedFields {
    const EXPECTED: &str = "true, or a list of fields";

    fn from_bool<E: de::Error>(is_on: bool) -> Result<Self, E> {
        use GeneratedField::{Checks, End, Faults, Hosts, Network, Nodes, Params, Workloads};
        let all = vec![Params, Nodes, Hosts, Network, Workloads, Faults, End, Checks];
        Ok(GeneratedFields(if is_on { all } else { Vec::new() }))
    }

    fn from_list<'de, A: SeqAccess<'de>>(list: A) -> Result<Self, A::Error> {
        read_list(list).map(GeneratedFields)
    }
}

deserialize_by_notations!(GeneratedFields);

#[cfg(test)]
impl JsonSchema for GeneratedFields {
    fn schema_name() -> Cow<'static, str> {
        "GeneratedFields".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "The fields that the seed generates. `true` stands for all of them.",
            "anyOf": [
                { "type": "boolean" },
                { "type": "array", "items": generator.subschema_for::<GeneratedField>() },
            ],
        })
    }
}

/// The random streams of one generated scenario. Each decision has a stream of its own, so that a
/// fixed value, such as a planted bug, does not shift the other decisions.
#[derive(Clone, Copy, Debug)]
pub struct GeneratorStreams {
    seed: u64,
    attempt: u64,
}

impl GeneratorStreams {
    /// The streams of a seed.
    #[must_use]
    pub fn new(seed: u64) -> GeneratorStreams {
        GeneratorStreams { seed, attempt: 0 }
    }

    /// Other streams, for another attempt to generate an acceptable value.
    #[must_use]
    pub fn attempt(self, attempt: u64) -> GeneratorStreams {
        GeneratorStreams { attempt, ..self }
    }

    /// The stream of the decision with this name.
    #[must_use]
    pub fn open(self, name: &str) -> Rng {
        Streams::new(self.seed).open_named(Purpose::Scenario, self.attempt, name)
    }
}
