//! Mergeable histograms, which summarize a million runs in a few hundred numbers.
//!
//! Buckets are log-linear, as in Gil Tene's HdrHistogram: a value keeps its highest [`KEPT_BITS`]
//! bits. Values below 256 are exact. For larger values, the bucket's midpoint is off by at most
//! 1/256 (0.4 %). Bucket boundaries are fixed, so merging loses no precision.
//!
//! Buckets are sparse, and serialize as a JSON list of `[lowest, count]` that any program can read.
//! The `hdrhistogram` crate would need hundreds of KiB per histogram, and uses a binary format. A
//! test compares our quantiles with that crate's.

use seedbed_sim::VecMap;
use serde::{Deserialize, Serialize};

/// The number of significant bits kept of each value.
pub const KEPT_BITS: u32 = 8;

/// The greatest relative error of a bucket's midpoint.
pub const ERROR_MAX: f64 = 1.0 / (1 << KEPT_BITS) as f64;

/// A log-linear histogram of integers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Vec<(u64, u64)>", into = "Vec<(u64, u64)>")]
pub struct Histogram {
    /// Counts, by the lowest value of the bucket.
    buckets: VecMap<u64, u64>,
}

fn dropped_bits(number: u64) -> u32 {
    (u64::BITS - number.leading_zeros()).saturating_sub(KEPT_BITS)
}

fn bucket_of(number: u64) -> u64 {
    let dropped = dropped_bits(number);
    number >> dropped << dropped
}

/// The lowest and the highest value that share a bucket with `number`.
pub(super) fn bounds_of_bucket(number: u64) -> (u64, u64) {
    let lowest = bucket_of(number);
    (lowest, lowest + ((1_u64 << dropped_bits(lowest)) - 1))
}

fn middle_of(lowest: u64) -> u64 {
    let width = 1_u64 << dropped_bits(lowest);
    lowest + (width - 1) / 2
}

impl Histogram {
    /// Records a value.
    pub fn record(&mut self, number: u64) {
        self.record_many(number, 1);
    }

    /// Records a value `times` times.
    pub fn record_many(&mut self, number: u64, times: u64) {
        if times == 0 {
            return;
        }
        let entry = self.buckets.entry(bucket_of(number)).or_default();
        *entry = entry.saturating_add(times);
    }

    /// Adds all values of `other`.
    pub fn merge(&mut self, other: &Histogram) {
        for (lowest, count) in &other.buckets {
            self.record_many(*lowest, *count);
        }
    }

    /// The number of recorded values.
    #[must_use]
    pub fn count(&self) -> u64 {
        self.buckets.values().fold(0, |sum, count| sum.saturating_add(*count))
    }

    /// Whether no value was recorded.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.buckets.is_empty()
    }

    /// The buckets in ascending order, as `(lowest, highest, count)`.
    pub fn buckets(&self) -> impl Iterator<Item = (u64, u64, u64)> + '_ {
        self.buckets.iter().map(|(lowest, count)| {
            let width = 1_u64 << dropped_bits(*lowest);
            (*lowest, lowest + (width - 1), *count)
        })
    }

    /// The value at `rank` in ascending order, counted from 1, to within 0.4 %. `None` if there are
    /// fewer values.
    #[must_use]
    pub fn at_rank(&self, rank: u64) -> Option<u64> {
        let mut seen = 0_u128;
        for (lowest, count) in &self.buckets {
            seen += u128::from(*count);
            if seen >= u128::from(rank) {
                return Some(middle_of(*lowest));
            }
        }
        None
    }

    /// The mean, to within 0.4 %. `None` if the histogram is empty.
    #[must_use]
    pub fn mean(&self) -> Option<f64> {
        let total: f64 =
            self.buckets.iter().map(|(low, count)| middle_of(*low) as f64 * *count as f64).sum();
        (!self.is_empty()).then(|| total / self.count() as f64)
    }
}

impl From<Vec<(u64, u64)>> for Histogram {
    fn from(buckets: Vec<(u64, u64)>) -> Histogram {
        let mut histogram = Histogram::default();
        for (lowest, count) in buckets {
            histogram.record_many(lowest, count);
        }
        histogram
    }
}

impl From<Histogram> for Vec<(u64, u64)> {
    fn from(histogram: Histogram) -> Vec<(u64, u64)> {
        histogram.buckets.into_iter().collect()
    }
}

impl FromIterator<u64> for Histogram {
    fn from_iter<I: IntoIterator<Item = u64>>(numbers: I) -> Histogram {
        // A `VecMap` fills quickly only in key order.
        let mut numbers = Vec::from_iter(numbers);
        numbers.sort_unstable();
        let mut histogram = Histogram::default();
        for number in numbers {
            histogram.record(number);
        }
        histogram
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::util::quantile::nearest_rank;

    fn quantile(histogram: &Histogram, parts_per_million: u32) -> Option<u64> {
        histogram.at_rank(nearest_rank(histogram.count(), parts_per_million.into(), 1_000_000))
    }

    fn numbers() -> impl Strategy<Value = Vec<u64>> {
        let number = (any::<u64>(), 0_u32..64).prop_map(|(number, shift)| number >> shift);
        proptest::collection::vec(number, 1..200)
    }

    proptest! {
        #[test]
        fn a_merge_is_the_histogram_of_the_union(one in numbers(), other in numbers()) {
            let mut merged: Histogram = one.iter().copied().collect();
            merged.merge(&other.iter().copied().collect());
            let union: Histogram = one.iter().chain(&other).copied().collect();
            prop_assert_eq!(&merged, &union);
            prop_assert_eq!(merged.count(), (one.len() + other.len()) as u64);
        }

        #[test]
        fn quantiles_are_right_to_within_four_thousandths(numbers in numbers()) {
            let histogram: Histogram = numbers.iter().copied().collect();
            let mut sorted = numbers.clone();
            sorted.sort_unstable();
            for parts in [0, 10_000, 500_000, 990_000, 1_000_000] {
                let rank = (sorted.len() as u64 * parts).div_ceil(1_000_000).max(1) as usize;
                let exact = sorted[rank - 1];
                let read = quantile(&histogram, parts as u32).unwrap();
                prop_assert!(read.abs_diff(exact) <= exact / 256, "{read} for {exact}");
            }
            let total: f64 = numbers.iter().map(|number| *number as f64).sum();
            let exact = total / numbers.len() as f64;
            let mean = histogram.mean().unwrap();
            prop_assert!((mean - exact).abs() <= exact / 256.0, "{mean} for {exact}");
        }

        /// HdrHistogram with two significant digits is wrong by at most 1 %.
        #[test]
        fn quantiles_are_those_of_hdrhistogram(numbers in numbers()) {
            let histogram: Histogram = numbers.iter().copied().collect();
            let mut other = hdrhistogram::Histogram::<u64>::new(2).unwrap();
            for number in &numbers {
                // `hdrhistogram` rejects larger values.
                other.record((*number).min(u64::MAX / 4)).unwrap();
            }
            let histogram_low: Histogram =
                numbers.iter().map(|number| (*number).min(u64::MAX / 4)).collect();
            prop_assert_eq!(histogram_low.count(), histogram.count());
            for parts in [10_000, 500_000, 990_000] {
                let ours = quantile(&histogram_low, parts).unwrap();
                let theirs = other.value_at_quantile(f64::from(parts) / 1e6);
                let allowed = theirs / 256 + theirs / 100 + 1;
                prop_assert!(ours.abs_diff(theirs) <= allowed, "{ours} and {theirs}");
            }
        }

        #[test]
        fn it_is_written_and_read_back(numbers in numbers()) {
            let histogram: Histogram = numbers.iter().copied().collect();
            let text = serde_json::to_string(&histogram).unwrap();
            prop_assert_eq!(serde_json::from_str::<Histogram>(&text).unwrap(), histogram);
        }
    }

    #[test]
    fn buckets_are_exact_below_256_and_cover_everything() {
        let all: Histogram = (0..2000).chain([u64::MAX - 1, u64::MAX]).collect();
        let buckets: Vec<(u64, u64, u64)> = all.buckets().collect();
        assert!(
            buckets[..256].iter().enumerate().all(|(n, bucket)| *bucket == (n as u64, n as u64, 1))
        );
        assert_eq!(buckets[256], (256, 257, 2));
        for pair in buckets.windows(2).take(400) {
            assert_eq!(pair[0].1 + 1, pair[1].0, "no gap between buckets");
        }
        assert_eq!(buckets.last().unwrap().1, u64::MAX);
        let text = serde_json::to_string(&Histogram::from_iter([3, 3, 1000])).unwrap();
        assert_eq!(text, "[[3,2],[1000,1]]");
        assert_eq!(Histogram::default().at_rank(1), None);
        assert_eq!(Histogram::default().mean(), None);
    }
}
