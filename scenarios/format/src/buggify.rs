//! The field `buggify`.

use serde::de::value::MapAccessDeserializer;
use serde::de::{self, MapAccess};
use serde::{Deserialize, Serialize};

use crate::notation::{Notations, deserialize_by_notations};
#[cfg(test)]
use crate::schema::derive::*;
use crate::units::Probability;

/// How often a protocol's `buggify` points fire. Written `true`, `false` (the default), or as an
/// object with both probabilities.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct BuggifySettings {
    /// The probability that a point is enabled in a run.
    pub on: Probability,
    /// The probability that an enabled point fires each time it is reached.
    pub fires: Probability,
}

impl BuggifySettings {
    /// Whether nothing ever fires.
    #[must_use]
    pub fn is_off(&self) -> bool {
        self.on == Probability::NEVER || self.fires == Probability::NEVER
    }
}

/// The object form of `buggify`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct BuggifyObject {
    #[serde(default = "quarter")]
    on: Probability,
    #[serde(default = "quarter")]
    fires: Probability,
}

/// FoundationDB uses 25% for both probabilities.
fn quarter() -> Probability {
    Probability::from_ratio(1, 4)
}

impl Notations for BuggifySettings {
    const EXPECTED: &str = "true, false, or { \"on\": \"25%\", \"fires\": \"25%\" }";

    fn from_bool<E: de::Error>(is_on: bool) -> Result<Self, E> {
        let chance = if is_on { quarter() } else { Probability::NEVER };
        Ok(BuggifySettings { on: chance, fires: chance })
    }

    fn from_object<'de, A: MapAccess<'de>>(object: A) -> Result<Self, A::Error> {
        let BuggifyObject { on, fires } =
            BuggifyObject::deserialize(MapAccessDeserializer::new(object))?;
        Ok(BuggifySettings { on, fires })
    }
}

deserialize_by_notations!(BuggifySettings);

#[cfg(test)]
impl JsonSchema for BuggifySettings {
    fn schema_name() -> Cow<'static, str> {
        "Buggify".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "Enables unusual but legal protocol behaviour. `true` enables 25% of \
                            the buggify points in each run, and each fires 25% of the time. An \
                            object sets both probabilities.",
            "anyOf": [
                { "type": "boolean" },
                {
                    "type": "object",
                    "properties": {
                        "on": generator.subschema_for::<ProbabilitySchema>(),
                        "fires": generator.subschema_for::<ProbabilitySchema>(),
                    },
                    "additionalProperties": false,
                },
            ],
        })
    }
}
