//! Checks on each run, and expectations over all seeds of a sweep. Invariants are on by default and
//! need no check.

use seedbed_sim::NodeId;
use serde::de::value::MapAccessDeserializer;
use serde::de::{self, MapAccess};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;
use serde_with::skip_serializing_none;

use super::named::Named;
use super::notation::{Notations, deserialize_by_notations, is_default, only_key};
use super::selector::{Selector, Targets};
use super::units::{Nanos, Quantity};
use crate::schema::derive::*;

/// The check that stands for those in `Contract::guarantees`.
pub const PROMISED: &str = "promised";

/// A check: `"linearizable"`, `{"name": {options}}`, `{"milestone": {..}}` or `{"without": [..]}`.
#[derive(Clone, Debug, PartialEq)]
pub enum Check {
    /// A history checker, a bound or an invariant, with its raw options (`null` if only named).
    Checker(Named),
    /// A milestone must be reached in time.
    Milestone(MilestoneCheck),
    /// Disables the named invariants, or `clients-finished`.
    Without(Vec<String>),
}

/// A milestone must be reached in time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MilestoneCheck {
    /// The milestone.
    pub name: String,
    /// The deadline. With `"after": "heal"`, you may omit it. The run then fails only if it does
    /// not reach the milestone even with a faster network and hosts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub within: Option<Nanos>,
    /// The point from which `within` is counted.
    #[serde(default)]
    pub after: Since,
}

/// The options of a check that may find nothing to watch, such as `stable-leader`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OptionalCheck {
    /// The reason why a run may pass although this check had nothing to watch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub optional: Option<String>,
}

/// The starting point of a time limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Since {
    /// The start of the run.
    #[default]
    Start,
    /// The time `end.heal_at`.
    Heal,
}

impl Notations for Check {
    const EXPECTED: &str = "a check: a name, or an object with one key";

    fn from_text<E: de::Error>(text: &str) -> Result<Self, E> {
        Ok(Check::Checker(Named { name: text.to_owned(), options: Value::Null }))
    }

    fn from_object<'de, A: MapAccess<'de>>(mut object: A) -> Result<Self, A::Error> {
        let name = only_key(&mut object, "a check")?;
        match name.as_str() {
            "milestone" => object.next_value().map(Check::Milestone),
            "without" => object.next_value().map(Check::Without),
            _ => Ok(Check::Checker(Named { name, options: object.next_value()? })),
        }
    }
}

deserialize_by_notations!(Check);

impl Serialize for Check {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Check::Checker(check) if check.options.is_null() => check.name.serialize(serializer),
            Check::Checker(check) => check.serialize(serializer),
            Check::Milestone(check) => serializer.collect_map([("milestone", check)]),
            Check::Without(names) => serializer.collect_map([("without", names)]),
        }
    }
}

#[cfg(test)]
impl JsonSchema for Check {
    fn schema_name() -> Cow<'static, str> {
        "Check".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "A check name, a check with options, or `without` to disable \
                            invariants.",
            "anyOf": [
                { "description": "A history checker or a bound, by name.", "type": "string" },
                {
                    "description": "A milestone must be reached in time.",
                    "type": "object",
                    "properties": { "milestone": generator.subschema_for::<MilestoneCheck>() },
                    "required": ["milestone"],
                    "additionalProperties": false,
                },
                {
                    "description": "Disables the named invariants, or `clients-finished`.",
                    "type": "object",
                    "properties": { "without": generator.subschema_for::<Vec<String>>() },
                    "required": ["without"],
                    "additionalProperties": false,
                },
                {
                    "description": "A history checker or a bound, with its options.",
                    "type": "object",
                    "minProperties": 1,
                    "maxProperties": 2,
                    "propertyNames": { "not": { "enum": ["milestone", "without"] } },
                },
            ],
        })
    }
}

/// The expected result of a sweep: a pass or a violation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Expect {
    /// Every seed passes.
    #[default]
    Pass,
    /// The property is violated in some seed.
    Violation(ExpectedViolation),
}

/// A violation that must be found.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ExpectedViolation {
    /// The property.
    pub property: String,
    /// The number of seeds within which the violation must occur.
    pub within_seeds: u64,
    /// Text that the violation's message must contain. Use it if several bugs can violate the
    /// property, such as `keeps-running`.
    pub message_contains: Option<String>,
}

impl ExpectedViolation {
    /// Whether a violation of `property` with this message is the expected one.
    #[must_use]
    pub fn matches(&self, property: &str, message: &str) -> bool {
        let text = self.message_contains.as_deref().unwrap_or_default();
        property == self.property && message.contains(text)
    }
}

/// Whether a scenario stays within the faults that the protocol claims to tolerate.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "Contract")]
pub enum ContractMode {
    /// The scenario uses only faults that the protocol tolerates. Every property must hold.
    #[default]
    Within,
    /// The scenario may also use faults that the protocol does not tolerate. A property is then
    /// checked only if the protocol still guarantees it, or if `expect` or `checks` names it.
    Beyond,
}

/// A number measured in every run. A sweep checks the bounds given in `mean`, `p50`, `p99` and
/// `max`. Without bounds, the number is only reported.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Measure {
    /// The name of a measure. Use `milestones.NAME` or `milestones_after_heal.NAME` for the
    /// time of a milestone.
    pub name: String,
    /// A one-line description for tables and plots. Defaults to that of the protocol.
    pub about: Option<String>,
    /// Measures only some operations. `name` is then a new name for the result.
    pub part: Option<MeasurePart>,
    /// The allowed range of the mean.
    pub mean: Option<Band>,
    /// The allowed range of the median.
    pub p50: Option<Band>,
    /// The allowed range of the 99th percentile.
    pub p99: Option<Band>,
    /// The allowed range of the maximum.
    pub max: Option<Band>,
}

/// The name of a measure, or an object with more settings.
#[derive(JsonSchema)]
#[schemars(untagged)]
pub(crate) enum MeasureOrName {
    Name(String),
    Object(Box<Measure>),
}

impl Notations for MeasureOrName {
    const EXPECTED: &str = "the name of a measure, or an object with `name`";

    fn from_text<E: de::Error>(text: &str) -> Result<Self, E> {
        Ok(MeasureOrName::Name(text.to_owned()))
    }

    fn from_object<'de, A: MapAccess<'de>>(object: A) -> Result<Self, A::Error> {
        Box::deserialize(MapAccessDeserializer::new(object)).map(MeasureOrName::Object)
    }
}

deserialize_by_notations!(MeasureOrName);

pub(crate) fn read_measures<'de, D: Deserializer<'de>>(list: D) -> Result<Vec<Measure>, D::Error> {
    let expand = |entry| match entry {
        MeasureOrName::Name(name) => Measure { name, ..Measure::default() },
        MeasureOrName::Object(measure) => *measure,
    };
    Ok(Vec::deserialize(list)?.into_iter().map(expand).collect())
}

/// The operations of some clients in some period, such as one side of a partition.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MeasurePart {
    /// The measure: `availability`, `success_share`, `latency_p50`, `latency_p99`,
    /// `service_time_p50` or `service_time_p99`.
    pub of: String,
    /// The clients, such as `["c1", "c2"]`. Defaults to all.
    pub clients: Option<Targets>,
    /// Counts the operations that are due at this time or later. For a service time and for
    /// `success_share`, the time of sending decides.
    #[schemars(extend("range" = Ranges { valid: "0s..87600h", usual: "0s..24h" }))]
    #[serde(default, skip_serializing_if = "is_default")]
    pub from: Nanos,
    /// Counts the operations that are due before this time.
    #[schemars(extend("range" = Ranges { valid: "1ns..87600h", usual: "1ms..24h" }))]
    pub until: Option<Nanos>,
}

impl MeasurePart {
    /// The measures that a part can have.
    pub const MEASURES: [&str; 6] = [
        "availability",
        "success_share",
        "latency_p50_ns",
        "latency_p99_ns",
        "service_time_p50_ns",
        "service_time_p99_ns",
    ];

    /// Whether an operation of this client that starts at this time belongs to the part.
    #[must_use]
    pub fn includes(&self, client: NodeId, start: Nanos) -> bool {
        let own = Selector::Client(client.index() as u32 + 1);
        self.clients
            .as_ref()
            .is_none_or(|all| all.0.iter().any(|target| *target == own && !client.is_operator()))
            && self.from <= start
            && self.until.is_none_or(|until| start < until)
    }
}

/// The allowed range of a number.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case", expecting = "a bound")]
pub enum Band {
    /// An inclusive range.
    Between((Quantity, Quantity)),
    /// An inclusive upper bound.
    AtMost(Quantity),
    /// An inclusive lower bound.
    AtLeast(Quantity),
}

/// A statistic of a measure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Statistic {
    /// The mean.
    Mean,
    /// The median.
    P50,
    /// The 99th percentile.
    P99,
    /// The maximum.
    Max,
}

impl Measure {
    /// The statistics that have bounds, with those bounds.
    pub fn bounds(&self) -> impl Iterator<Item = (Statistic, Band)> {
        let pairs = [
            (Statistic::Mean, self.mean),
            (Statistic::P50, self.p50),
            (Statistic::P99, self.p99),
            (Statistic::Max, self.max),
        ];
        pairs.into_iter().filter_map(|(statistic, band)| Some((statistic, band?)))
    }
}

impl Band {
    /// Whether a number is in the range.
    #[must_use]
    pub fn contains(self, number: f64) -> bool {
        match self {
            Band::Between((low, high)) => low.0 <= number && number <= high.0,
            Band::AtMost(high) => number <= high.0,
            Band::AtLeast(low) => number >= low.0,
        }
    }
}

impl Notations for Expect {
    const EXPECTED: &str = "\"pass\", or an object with `violation`";

    fn from_text<E: de::Error>(text: &str) -> Result<Self, E> {
        match text {
            "pass" => Ok(Expect::Pass),
            "violation" => Err(E::custom(
                "`violation` needs a property and a seed count: {\"violation\": {\"property\": \
                 .., \"within_seeds\": ..}}",
            )),
            other => Err(E::unknown_variant(other, &["pass", "violation"])),
        }
    }

    fn from_object<'de, A: MapAccess<'de>>(mut object: A) -> Result<Self, A::Error> {
        match only_key(&mut object, "an expectation")?.as_str() {
            "violation" => object.next_value().map(Expect::Violation),
            other => Err(de::Error::unknown_variant(other, &["violation"])),
        }
    }
}

deserialize_by_notations!(Expect);
