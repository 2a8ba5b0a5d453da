//! Latency presets from measured wide-area networks.
//!
//! The data and its sources are in `format/data`. One-way latency is half the measured round trip.
//!
//! - Between regions, the measured percentiles are interpolated linearly. The maximum is the
//!   99.999th percentile. The minimum was not published, so it is chosen to reproduce the measured
//!   mean.
//! - Within a region, the quantiles are the four published means: one within an availability zone,
//!   and three between zones.

use std::sync::LazyLock;

use seedbed_sim::VecMap;
use serde::{Deserialize, Serialize};
use serde_json::Number;
use strum::IntoStaticStr;

use super::latency::Latency;
use super::units::{Nanos, Probability};

use crate::schema::derive::*;

/// A measured wide-area network.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema, IntoStaticStr)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum Wan {
    /// Eight regions of Amazon EC2 in 2013: california, ireland, oregon, sao-paulo, singapore,
    /// sydney, tokyo, virginia.
    Ec2,
}

/// Latency by source and destination region.
type Matrix = VecMap<(String, String), Latency>;

impl Wan {
    /// The name in scenario files.
    #[must_use]
    pub fn key(self) -> &'static str {
        self.into()
    }

    /// Its regions, in the order of their names.
    #[must_use]
    pub fn regions(self) -> Vec<&'static str> {
        let mut regions: Vec<&str> = self.matrix().keys().map(|(from, _)| from.as_str()).collect();
        regions.dedup();
        regions
    }

    /// The one-way latency between two regions, or within one. `None` for an unknown region.
    #[must_use]
    pub fn latency(self, from: &str, to: &str) -> Option<&'static Latency> {
        self.matrix().get(&(from.to_owned(), to.to_owned()))
    }

    fn matrix(self) -> &'static Matrix {
        static EC2: LazyLock<Matrix> = LazyLock::new(ec2);
        match self {
            Wan::Ec2 => &EC2,
        }
    }
}

#[derive(Deserialize)]
struct Regions {
    within_zone_ms: Number,
    between_zones_ms: Vec<Number>,
}

#[derive(Deserialize)]
struct Percentiles {
    percentiles_ms: VecMap<String, VecMap<String, Number>>,
}

fn ec2() -> Matrix {
    let regions: Regions = read(include_str!("../data/ec2-regions.json"));
    let percentiles: Percentiles = read(include_str!("../data/ec2-rtt-percentiles.json"));
    let mut near: Vec<Nanos> = regions.between_zones_ms.iter().map(one_way).collect();
    near.push(one_way(&regions.within_zone_ms));
    near.sort_unstable();
    let mut matrix = Matrix::new();
    for (pair, quantiles) in &percentiles.percentiles_ms {
        let (from, to) = pair.split_once("->").expect("a pair of regions");
        matrix.insert((from.to_owned(), to.to_owned()), Latency::Quantiles(table(quantiles)));
        matrix.insert((from.to_owned(), from.to_owned()), Latency::Empirical(near.clone()));
    }
    matrix
}

fn read<'t, T: Deserialize<'t>>(text: &'t str) -> T {
    serde_json::from_str(text).expect("the data are part of the program")
}

/// Converts a round-trip time in milliseconds to a one-way latency.
fn one_way(round_trip: &Number) -> Nanos {
    let both_ways = Nanos::parse(&format!("{round_trip}ms"));
    Nanos(both_ways.expect("a duration").0 / 2)
}

/// The measured quantiles, plus a minimum. The minimum is chosen to reproduce the measured mean.
fn table(measured: &VecMap<String, Number>) -> Vec<(Probability, Nanos)> {
    // The keys are decimals below 1, so text order equals numeric order.
    let mut table: Vec<(Probability, Nanos)> = measured
        .iter()
        .filter(|(key, _)| key.starts_with("0."))
        .map(|(key, value)| (Probability::parse(key).expect("a position"), one_way(value)))
        .collect();
    let longest = table.last().expect("at least one quantile").1;
    table.push((Probability::ALWAYS, longest));
    let (first, low) = table[0];
    // Trapezoid rule: twice the area of a segment is its width times the sum of its ends.
    let doubled: i128 = table.windows(2).map(|pair| area_doubled(pair[0], pair[1])).sum();
    let mean = one_way(&measured["avg"]);
    let missing = 2 * i128::from(mean.0) * i128::from(Probability::ALWAYS.cases()) - doubled;
    let lowest = missing / i128::from(first.cases()) - i128::from(low.0);
    let lowest = lowest.clamp(0, i128::from(low.0)) as u64;
    table.insert(0, (Probability::NEVER, Nanos(lowest)));
    table
}

fn area_doubled(from: (Probability, Nanos), to: (Probability, Nanos)) -> i128 {
    i128::from(to.0.cases() - from.0.cases()) * (i128::from(from.1.0) + i128::from(to.1.0))
}

#[cfg(test)]
mod tests {

    use serde_json::Value;

    use super::*;

    /// The published means of round trips.
    fn published() -> Vec<(String, String, Nanos)> {
        let regions: Value = read(include_str!("../data/ec2-regions.json"));
        let pairs = regions["round_trip_ms"].as_array().expect("a list");
        let text = |value: &Value| value.as_str().expect("a region").to_owned();
        let mean = |value: &Value| match value {
            Value::Number(number) => one_way(number),
            other => panic!("{other} is not a number"),
        };
        pairs.iter().map(|pair| (text(&pair[0]), text(&pair[1]), mean(&pair[2]))).collect()
    }

    #[test]
    fn every_pair_of_regions_has_its_measured_mean() {
        let regions = Wan::Ec2.regions();
        assert_eq!(regions.len(), 8);
        let published = published();
        assert_eq!(published.len(), 28);
        for (from, to, mean) in published {
            for (from, to) in [(&from, &to), (&to, &from)] {
                let latency = Wan::Ec2.latency(from, to).unwrap().distribution();
                assert_eq!(latency.validate(), Ok(()), "{from} {to}");
                let found = latency.mean_ns();
                assert!(found.abs_diff(mean.0) <= mean.0 / 33, "{from} {to}: {found}, not {mean}");
            }
        }
        for region in regions {
            let near = Wan::Ec2.latency(region, region).unwrap().distribution();
            assert!((275_000..1_785_000).contains(&near.mean_ns()), "{}", near.mean_ns());
        }
        assert_eq!(Wan::Ec2.latency("virginia", "mars"), None);
    }
}
