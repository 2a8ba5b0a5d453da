//! Latency distributions in scenario files.

use seedbed_sim::Distribution;
use serde_json::{Value, json};

use super::json::{
    JsonType, Read, only_entry, read_under, record, unknown_name, write_under, wrong, wrong_type,
};
use super::units::{Nanos, Probability};

/// A constant duration or a distribution.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Latency {
    /// `"10ms"` or `{"constant": "10ms"}`.
    Constant(Nanos),
    /// `{"uniform": ["1ms", "10ms"]}`: uniform over an inclusive range.
    Uniform(Nanos, Nanos),
    /// `{"exponential": {"mean": "5ms", "min": "1ms"}}`.
    Exponential(Exponential),
    /// `{"empirical": ["1ms", "2ms", "9ms"]}`: evenly spaced quantiles in ascending order,
    /// interpolated linearly.
    Empirical(Vec<Nanos>),
    /// `{"normal": {"mean": "10ms", "deviation": "2ms", "min": "5ms"}}`.
    Normal(Normal),
    /// `{"lognormal": {"mean": "10ms", "deviation": "5ms"}}`.
    LogNormal(LogNormal),
    /// `{"pareto": {"scale": "1ms", "shape": 2.5}}`.
    Pareto(Pareto),
    /// `{"mixture": [{"weight": 999, "latency": "1ms"}, {"weight": 1, "latency": "100ms"}]}`.
    Mixture(Vec<Part>),
    /// `{"quantiles": [[0, "1ms"], ["50%", "2ms"], [1, "9ms"]]}`: pairs of quantile and value,
    /// interpolated linearly.
    Quantiles(Vec<(Probability, Nanos)>),
}

record! {
    /// An exponential distribution that starts at `min`.
    #[derive(Copy, Eq)]
    pub struct Exponential {
        /// The overall mean, including `min`.
        mean: Nanos,
        /// The minimum.
        min: Nanos = Nanos::ZERO,
    }
}

record! {
    /// A normal distribution, truncated below `min`.
    #[derive(Copy, Eq)]
    pub struct Normal {
        /// The mean before truncation.
        mean: Nanos,
        /// The standard deviation before truncation.
        deviation: Nanos,
        /// The minimum. Smaller values are resampled.
        min: Nanos = Nanos::ZERO,
    }
}

record! {
    /// A lognormal distribution: its logarithm is normal, so it is skewed and has a long tail.
    #[derive(Copy, Eq)]
    pub struct LogNormal {
        /// The mean of the time itself, not of its logarithm.
        mean: Nanos,
        /// The standard deviation of the time itself.
        deviation: Nanos,
    }
}

record! {
    /// A Pareto (power-law) distribution. The closer `shape` is to 1, the heavier the tail.
    #[derive(Copy, Eq)]
    pub struct Pareto {
        /// The minimum.
        scale: Nanos,
        /// The exponent, greater than 1. The probability of exceeding `t` is `(scale / t)^shape`.
        shape: Shape,
    }
}

record! {
    /// One of the weighted latency distributions in a mixture.
    #[derive(Eq)]
    pub struct Part {
        /// The relative probability of choosing this distribution.
        #[range("0..1000000000", usual = "0..1000000")]
        weight: u32,
        /// The latency distribution.
        latency: Latency,
    }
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
    pub const NAMES: &'static [&'static str] = &[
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

impl JsonType for Latency {
    const NAME: &'static str = "Latency";

    fn read(value: &Value) -> Read<Self> {
        match value {
            Value::String(_) | Value::Number(_) => {
                return Nanos::read(value).map(Latency::Constant);
            }
            Value::Object(_) => {}
            _ => {
                let expected = "a duration such as \"10ms\", or {\"uniform\": [\"1ms\", \"10ms\"]}";
                return Err(wrong_type(value, expected));
            }
        }
        let (form, inner) = only_entry(value, "a latency")?;
        match form {
            "constant" => read_under(form, inner).map(Latency::Constant),
            "uniform" => read_under(form, inner).map(|(low, high)| Latency::Uniform(low, high)),
            "exponential" => read_under(form, inner).map(Latency::Exponential),
            "empirical" => read_under(form, inner).map(Latency::Empirical),
            "normal" => read_under(form, inner).map(Latency::Normal),
            "lognormal" => read_under(form, inner).map(Latency::LogNormal),
            "pareto" => read_under(form, inner).map(Latency::Pareto),
            "mixture" => read_under(form, inner).map(Latency::Mixture),
            "quantiles" => read_under(form, inner).map(Latency::Quantiles),
            _ => Err(unknown_name(form, Latency::NAMES)),
        }
    }

    fn write(&self) -> Value {
        let (form, inner) = match self {
            Latency::Constant(time) => return time.write(),
            Latency::Uniform(low, high) => ("uniform", json!([low, high])),
            Latency::Exponential(shape) => ("exponential", shape.write()),
            Latency::Empirical(table) => ("empirical", table.write()),
            Latency::Normal(normal) => ("normal", normal.write()),
            Latency::LogNormal(normal) => ("lognormal", normal.write()),
            Latency::Pareto(pareto) => ("pareto", pareto.write()),
            Latency::Mixture(parts) => ("mixture", parts.write()),
            Latency::Quantiles(table) => ("quantiles", table.write()),
        };
        write_under(form, inner)
    }
}

impl JsonType for Shape {
    const NAME: &'static str = "Shape";

    fn read(value: &Value) -> Read<Self> {
        match value.as_f64() {
            Some(number) if (0.0..=Shape::MAX).contains(&number) => {
                Ok(Shape { millionths: (number * 1e6).round() as u64 })
            }
            Some(number) => Err(wrong(format!(
                "`shape` must be greater than 1 and at most 1000000, not {number}"
            ))),
            None => Err(wrong_type(value, "a number above 1, such as 2.5")),
        }
    }

    fn write(&self) -> Value {
        if self.millionths.is_multiple_of(Shape::ONE.millionths) {
            return json!(self.millionths / Shape::ONE.millionths);
        }
        json!(self.millionths as f64 / 1e6)
    }
}
