//! Latency distributions in scenario files.

use seedbed_sim::Distribution;
use serde::de::{self, MapAccess};
use serde::{Deserialize, Serialize, Serializer};

use super::notation::{JsonNumber, Notations, deserialize_by_notations, only_key};
use super::units::{Nanos, Probability};

use crate::schema::derive::*;

/// A latency: a constant duration or a distribution.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(transform = allow_constant_object)]
pub enum Latency {
    /// Uniform over an inclusive range: `{"uniform": ["1ms", "10ms"]}`.
    Uniform(Nanos, Nanos),
    /// For example, `{"exponential": {"mean": "5ms", "min": "1ms"}}`.
    Exponential(Exponential),
    /// Evenly spaced quantiles in ascending order, interpolated linearly:
    /// `{"empirical": ["1ms", "2ms", "9ms"]}`.
    Empirical(#[schemars(length(min = 2))] Vec<Nanos>),
    /// For example, `{"normal": {"mean": "10ms", "deviation": "2ms", "min": "5ms"}}`.
    Normal(Normal),
    /// For example, `{"lognormal": {"mean": "10ms", "deviation": "5ms"}}`.
    LogNormal(LogNormal),
    /// For example, `{"pareto": {"scale": "1ms", "shape": 2.5}}`.
    Pareto(Pareto),
    /// One of several latencies, chosen by weight:
    /// `{"mixture": [{"weight": 999, "latency": "1ms"}, {"weight": 1, "latency": "100ms"}]}`.
    Mixture(#[schemars(length(min = 1))] Vec<Part>),
    /// Pairs of quantile and value, interpolated linearly:
    /// `{"quantiles": [[0, "1ms"], ["50%", "2ms"], [1, "9ms"]]}`.
    Quantiles(
        #[schemars(with = "Vec<(ProbabilitySchema, Nanos)>", length(min = 2))]
        Vec<(Probability, Nanos)>,
    ),
    /// Always the same time: `"10ms"`.
    #[serde(untagged)]
    Constant(Nanos),
}

/// Adds the long notation of a constant to the derived schema.
#[cfg(test)]
fn allow_constant_object(schema: &mut Schema) {
    if let Some(Value::Array(forms)) = schema.get_mut("anyOf") {
        forms.push(json!({
            "description": "Always the same time: `{\"constant\": \"10ms\"}`.",
            "type": "object",
            "properties": { "constant": { "$ref": "#/$defs/Nanos" } },
            "required": ["constant"],
            "additionalProperties": false,
        }));
        // serde wants the untagged variant last, but readers want the constants first.
        forms.rotate_right(2);
    }
}

/// An exponential distribution that starts at `min`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Exponential {
    /// The overall mean, including `min`.
    pub mean: Nanos,
    /// The minimum.
    #[serde(default)]
    pub min: Nanos,
}

/// A normal distribution, truncated below `min`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Normal {
    /// The mean before truncation.
    pub mean: Nanos,
    /// The standard deviation before truncation.
    pub deviation: Nanos,
    /// The minimum. Smaller values are resampled.
    #[serde(default)]
    pub min: Nanos,
}

/// A lognormal distribution: its logarithm is normal, so it is skewed and has a long tail.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LogNormal {
    /// The mean of the time itself, not of its logarithm.
    pub mean: Nanos,
    /// The standard deviation of the time itself.
    pub deviation: Nanos,
}

/// A Pareto (power-law) distribution. The closer `shape` is to 1, the heavier the tail.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Pareto {
    /// The minimum.
    pub scale: Nanos,
    /// The exponent, greater than 1. The probability of exceeding `t` is `(scale / t)^shape`.
    pub shape: Shape,
}

/// One of the weighted latency distributions in a mixture.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Part {
    /// The relative probability of choosing this distribution.
    #[schemars(extend("range" = Ranges { valid: "0..1000000000", usual: "0..1000000" }))]
    pub weight: u32,
    /// The latency distribution.
    pub latency: Latency,
}

/// The shape parameter of a Pareto distribution.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shape {
    /// The value in millionths.
    pub millionths: u64,
}

impl Shape {
    /// A shape parameter of exactly 1.
    pub const ONE: Shape = Shape { millionths: 1_000_000 };
    const MAX: f64 = 1_000_000.0;
}

impl Default for Latency {
    fn default() -> Latency {
        Latency::Constant(Nanos::ZERO)
    }
}

impl Latency {
    /// Converts it to the kernel's distribution.
    pub fn distribution(&self) -> Distribution {
        match self {
            Latency::Constant(time) => Distribution::Constant(time.0),
            Latency::Uniform(low, high) => Distribution::Uniform { min: low.0, max: high.0 },
            Latency::Exponential(shape) => {
                Distribution::Exponential { mean: shape.mean.0, min: shape.min.0 }
            }
            Latency::Empirical(table) => {
                Distribution::Empirical(table.iter().map(|time| time.0).collect())
            }
            Latency::Normal(normal) => {
                let (mean, deviation, min) = (normal.mean.0, normal.deviation.0, normal.min.0);
                Distribution::Normal { mean, deviation, min }
            }
            Latency::LogNormal(normal) => {
                Distribution::LogNormal { mean: normal.mean.0, deviation: normal.deviation.0 }
            }
            Latency::Pareto(pareto) => Distribution::Pareto {
                scale: pareto.scale.0,
                shape_millionths: pareto.shape.millionths,
            },
            Latency::Mixture(parts) => {
                let parts = parts.iter().map(|part| (part.weight, part.latency.distribution()));
                Distribution::Mixture(parts.collect())
            }
            Latency::Quantiles(table) => {
                let whole = u128::from(seedbed_sim::distribution::WHOLE);
                let place = |position: Probability| {
                    ((u128::from(position.cases()) * whole + (1 << 31)) >> 32) as u32
                };
                let table = table.iter().map(|(position, time)| (place(*position), time.0));
                Distribution::Quantiles(table.collect())
            }
        }
    }

    /// Whether every sample is zero.
    #[must_use]
    pub fn is_always_zero(&self) -> bool {
        match self {
            Latency::Constant(time) | Latency::Uniform(_, time) => *time == Nanos::ZERO,
            Latency::Exponential(shape) => shape.mean == Nanos::ZERO,
            Latency::Empirical(table) => table.iter().all(|time| *time == Nanos::ZERO),
            Latency::Normal(normal) => {
                [normal.mean, normal.deviation, normal.min] == [Nanos::ZERO; 3]
            }
            Latency::Mixture(parts) => {
                parts.iter().all(|part| part.weight == 0 || part.latency.is_always_zero())
            }
            Latency::Quantiles(table) => table.iter().all(|(_, time)| *time == Nanos::ZERO),
            // Validation requires a positive mean or scale.
            Latency::LogNormal(_) | Latency::Pareto(_) => false,
        }
    }

    /// The names of the distributions in files.
    const NAMES: &[&str] = &[
        "constant",
        "uniform",
        "exponential",
        "empirical",
        "normal",
        "lognormal",
        "pareto",
        "mixture",
        "quantiles",
    ];
}

impl Notations for Latency {
    const EXPECTED: &str = "a duration such as \"10ms\", or {\"uniform\": [\"1ms\", \"10ms\"]}";

    fn from_number<E: de::Error>(number: JsonNumber) -> Result<Self, E> {
        number.read().map(Latency::Constant)
    }

    fn from_text<E: de::Error>(text: &str) -> Result<Self, E> {
        Nanos::parse(text).map(Latency::Constant).map_err(E::custom)
    }

    fn from_object<'de, A: MapAccess<'de>>(mut object: A) -> Result<Self, A::Error> {
        match only_key(&mut object, "a latency")?.as_str() {
            "constant" => object.next_value().map(Latency::Constant),
            "uniform" => object.next_value().map(|(low, high)| Latency::Uniform(low, high)),
            "exponential" => object.next_value().map(Latency::Exponential),
            "empirical" => object.next_value().map(Latency::Empirical),
            "normal" => object.next_value().map(Latency::Normal),
            "lognormal" => object.next_value().map(Latency::LogNormal),
            "pareto" => object.next_value().map(Latency::Pareto),
            "mixture" => object.next_value().map(Latency::Mixture),
            "quantiles" => object.next_value().map(Latency::Quantiles),
            other => Err(de::Error::unknown_variant(other, Latency::NAMES)),
        }
    }
}

deserialize_by_notations!(Latency);

impl Notations for Shape {
    const EXPECTED: &str = "a number above 1, such as 2.5";

    fn from_number<E: de::Error>(number: JsonNumber) -> Result<Self, E> {
        let shape: f64 = number.read()?;
        if !(0.0..=Shape::MAX).contains(&shape) {
            let message =
                format!("`shape` must be greater than 1 and at most 1000000, not {shape}");
            return Err(E::custom(message));
        }
        Ok(Shape { millionths: (shape * 1e6).round() as u64 })
    }
}

deserialize_by_notations!(Shape);

impl Serialize for Shape {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if self.millionths.is_multiple_of(Shape::ONE.millionths) {
            return serializer.serialize_u64(self.millionths / Shape::ONE.millionths);
        }
        serializer.serialize_f64(self.millionths as f64 / 1e6)
    }
}

#[cfg(test)]
impl JsonSchema for Shape {
    fn schema_name() -> Cow<'static, str> {
        "Shape".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "A number above 1 and up to 1000000. Smaller values give a heavier \
                            tail.",
            "type": "number",
            "minimum": 1,
            "maximum": 1_000_000,
        })
    }
}
