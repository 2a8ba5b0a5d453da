//! When a fault fires: at a time, on a trigger, or periodically.

use serde::de::value::MapAccessDeserializer;
use serde::de::{self, MapAccess};
use serde::{Deserialize, Serialize, Serializer};
use serde_with::skip_serializing_none;

use super::notation::{JsonNumber, Notations, deserialize_by_notations, one};
use super::units::Nanos;

use crate::schema::derive::*;

/// A condition that triggers a fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case", expecting = "a condition")]
pub enum Condition {
    /// The milestone of this name is reached for the first time.
    Milestone(String),
    /// Clients have completed this many operations.
    Operations(
        #[schemars(extend("range" = Ranges { valid: "1..1000000000000", usual: "1..1000000" }))]
        u64,
    ),
    /// Hosts have sent `count` messages of one kind.
    Sent(SentCondition),
}

/// The fields of `sent`. Messages from all hosts count.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SentCondition {
    /// The message kind.
    pub kind: String,
    /// The number of messages.
    #[schemars(extend("range" = Ranges { valid: "1..1000000000000", usual: "1..1000000" }))]
    #[serde(default = "one::<u64>")]
    pub count: u64,
}

/// A repeating schedule: `"5s"`, or an object with `period`, `from`, `until` and `times`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Every {
    /// The time between two firings.
    pub period: Nanos,
    /// The time of the first firing. Defaults to one period after the start.
    pub from: Option<Nanos>,
    /// The exclusive end time. Defaults to the heal, or the end of the run.
    pub until: Option<Nanos>,
    /// The maximum number of firings.
    pub times: Option<u64>,
}

/// A repeating schedule with limits.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct EveryObject {
    /// The time between two firings.
    period: Nanos,
    /// The time of the first firing. Defaults to one period after the start.
    from: Option<Nanos>,
    /// The exclusive end time. Defaults to the heal, or the end of the run.
    until: Option<Nanos>,
    /// The maximum number of firings.
    #[schemars(extend("range" = Ranges { valid: "1..1000000000000", usual: "1..10000" }))]
    times: Option<u64>,
}

/// The validated timing of a fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Placement {
    /// Fires immediately, as in scripts and sequences. A `message` fault immediately starts to wait
    /// for its message.
    Inline,
    /// At a time.
    At(Nanos),
    /// After a condition first becomes true.
    When {
        /// The trigger.
        condition: Condition,
        /// The delay after the trigger.
        after: Nanos,
    },
    /// Periodically.
    Every(Every),
}

impl Every {
    fn without_limits(period: Nanos) -> Every {
        Every { period, from: None, until: None, times: None }
    }
}

impl Notations for Every {
    const EXPECTED: &str = "a period such as \"5s\", or an object with `period`";

    fn from_number<E: de::Error>(number: JsonNumber) -> Result<Self, E> {
        number.read().map(Every::without_limits)
    }

    fn from_text<E: de::Error>(text: &str) -> Result<Self, E> {
        Nanos::parse(text).map(Every::without_limits).map_err(E::custom)
    }

    fn from_object<'de, A: MapAccess<'de>>(object: A) -> Result<Self, A::Error> {
        let EveryObject { period, from, until, times } =
            EveryObject::deserialize(MapAccessDeserializer::new(object))?;
        Ok(Every { period, from, until, times })
    }
}

deserialize_by_notations!(Every);

impl Serialize for Every {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Every { period, from, until, times } = *self;
        if *self == Every::without_limits(period) {
            return period.serialize(serializer);
        }
        EveryObject { period, from, until, times }.serialize(serializer)
    }
}

#[cfg(test)]
impl JsonSchema for Every {
    fn schema_name() -> Cow<'static, str> {
        "Every".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "A repeating schedule: a period, or an object with `period`, `from`, \
                            `until` and `times`.",
            "anyOf": [generator.subschema_for::<Nanos>(), generator.subschema_for::<EveryObject>()],
        })
    }
}
