//! The values of one quantity over many runs.

use serde::{Deserialize, Serialize};

use crate::util::histogram::{Histogram, bounds_of_bucket};
use crate::util::quantile::nearest_rank;

/// Larger samples switch to a histogram, which bounds the memory of a long sweep. Its
/// error of up to 0.4 % is then about as large as the sampling error of a median.
const EXACT_MAX: usize = 10_000;

/// A sample with fractions counts in parts of this size. Because it is a power of two, earlier
/// whole numbers move to that scale without a loss, so the order of the values does not matter.
const FINE_PARTS: u64 = 1 << 20;
/// From this value on, a fraction is smaller than the error of the histogram.
const FRACTIONS_BELOW: f64 = 256.0;

/// One value per run. Runs without a value are not counted. It serializes as its histogram.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(from = "Histogram", into = "Histogram")]
pub struct Sample {
    /// The exact values, which [`Sample::finish`] sorts. Empty after the switch to a histogram.
    exact: Vec<f64>,
    buckets: Histogram,
    /// Values are multiplied by this factor before they enter the integer histogram. It is 1 as
    /// long as they are whole numbers, so that counts come out as whole numbers too.
    parts: u64,
}

impl Default for Sample {
    fn default() -> Sample {
        Sample::from(Histogram::default())
    }
}

impl Sample {
    /// Wraps a histogram whose values were multiplied by `parts`.
    #[must_use]
    pub fn of_histogram(histogram: &Histogram, parts: u64) -> Sample {
        Sample { exact: Vec::new(), buckets: histogram.clone(), parts: parts.max(1) }
    }

    /// The scale factor of the histogram.
    #[must_use]
    pub fn parts(&self) -> u64 {
        self.parts
    }

    /// Adds a value.
    pub fn add(&mut self, number: f64) {
        if self.parts == 1 && number < FRACTIONS_BELOW && number.fract() != 0.0 {
            self.refine();
        }
        if self.buckets.is_empty() && self.exact.len() < EXACT_MAX {
            self.exact.push(number);
        } else {
            self.round();
            self.record(number);
        }
    }

    /// Switches to the scale for fractions.
    fn refine(&mut self) {
        for (low, _, count) in std::mem::take(&mut self.buckets).buckets() {
            self.buckets.record_many(low.saturating_mul(FINE_PARTS), count);
        }
        self.parts = FINE_PARTS;
    }

    /// Moves the exact values into the histogram.
    fn round(&mut self) {
        for number in std::mem::take(&mut self.exact) {
            self.record(number);
        }
    }

    fn record(&mut self, number: f64) {
        let number = if number < FRACTIONS_BELOW { number } else { number.round() };
        // The cast saturates, so negative values become 0.
        self.buckets.record((number * self.parts as f64).round() as u64);
    }

    /// Sorts the values. Call this after the last one is added.
    pub fn finish(&mut self) {
        self.exact.sort_by(f64::total_cmp);
    }

    /// The number of values.
    #[must_use]
    pub fn count(&self) -> u64 {
        self.exact.len() as u64 + self.buckets.count()
    }

    /// Whether the values are stored in a histogram.
    #[must_use]
    pub fn is_rounded(&self) -> bool {
        !self.buckets.is_empty()
    }

    /// The value at `rank` in ascending order, counted from 1.
    #[must_use]
    pub fn at_rank(&self, rank: u64) -> Option<f64> {
        if rank == 0 || rank > self.count() {
            return None;
        }
        if let Some(number) = self.exact.get(rank as usize - 1) {
            return Some(*number);
        }
        Some(self.buckets.at_rank(rank)? as f64 / self.parts as f64)
    }

    /// A quantile over `total` runs. Runs without a value sort last; returns `None` if the quantile
    /// falls among them.
    #[must_use]
    pub fn quantile(&self, thousandths: u64, total: u64) -> Option<f64> {
        self.at_rank(nearest_rank(total, thousandths, 1000))
    }

    /// The lowest and the highest value that a result of [`Sample::quantile`] may stand for.
    #[must_use]
    pub fn range_of(&self, value: f64) -> (f64, f64) {
        if !self.is_rounded() {
            return (value, value);
        }
        let parts = self.parts as f64;
        let (low, high) = bounds_of_bucket((value * parts).round() as u64);
        (low as f64 / parts, high as f64 / parts)
    }

    /// Like [`Sample::quantile`], but runs without a value count as zero.
    #[must_use]
    pub fn quantile_with_zeros(&self, thousandths: u64, total: u64) -> f64 {
        let zeros = total.saturating_sub(self.count());
        let rank = nearest_rank(total, thousandths, 1000).saturating_sub(zeros);
        self.at_rank(rank).unwrap_or(0.0)
    }

    /// The mean and its standard error, or `None` for fewer than two values.
    #[must_use]
    pub fn mean(&self) -> Option<(f64, f64)> {
        let size = self.parts as f64;
        let exact = self.exact.iter().map(|number| (*number, 1.0));
        let middle = |(low, high, count): (u64, u64, u64)| {
            ((low as f64 + high as f64) / 2.0 / size, count as f64)
        };
        let weighted = || exact.clone().chain(self.buckets.buckets().map(middle));
        let count = self.count() as f64;
        let mean = weighted().map(|(number, times)| number * times).sum::<f64>() / count;
        let off = |(number, times): (f64, f64)| (number - mean) * (number - mean) * times;
        let variance = weighted().map(off).sum::<f64>() / (count - 1.0);
        (count >= 2.0).then(|| (mean, (variance / count).sqrt()))
    }

    /// The cumulative distribution over `total` runs, as up to about 200 (value, share) pairs. It
    /// ends below 1 if some runs have no value.
    #[must_use]
    pub fn distribution(&self, total: u64) -> Vec<(f64, f64)> {
        const STEPS: u64 = 200;
        let total = total.max(self.count());
        let mut ranks: Vec<u64> = if total <= STEPS {
            (1..=self.count()).collect()
        } else {
            let spread = (1..=STEPS).map(|step| nearest_rank(total, step, STEPS));
            [1].into_iter().chain(spread).filter(|rank| *rank < self.count()).collect()
        };
        if ranks.last().copied() != Some(self.count()) && self.count() > 0 {
            ranks.push(self.count());
        }
        let mut pairs: Vec<(f64, f64)> = Vec::with_capacity(ranks.len());
        for rank in ranks {
            let Some(number) = self.at_rank(rank) else { continue };
            let share = rank as f64 / total as f64;
            match pairs.last_mut() {
                // Merge equal values, keeping the highest share.
                Some(last) if last.0 == number => last.1 = share,
                _ => pairs.push((number, share)),
            }
        }
        pairs
    }
}

impl From<Histogram> for Sample {
    fn from(buckets: Histogram) -> Sample {
        Sample { exact: Vec::new(), buckets, parts: 1 }
    }
}

impl From<Sample> for Histogram {
    fn from(mut sample: Sample) -> Histogram {
        sample.round();
        sample.buckets
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample(numbers: impl IntoIterator<Item = u32>) -> Sample {
        let mut sample = Sample::default();
        for number in numbers {
            sample.add(f64::from(number));
        }
        sample.finish();
        sample
    }

    #[test]
    fn counts_stay_whole_and_fractions_do_not_depend_on_the_order() {
        let rounded = |numbers: &[f64]| {
            let mut sample = Sample::default();
            for number in numbers {
                sample.add(*number);
            }
            sample.round();
            sample
        };
        assert_eq!(rounded(&[43.0, 45.0, 201.0]).at_rank(3), Some(201.0));
        let mixed = rounded(&[43.0, 301.6, 0.0004]);
        assert_eq!(mixed, rounded(&[0.0004, 301.6, 43.0]));
        assert!(mixed.at_rank(1).is_some_and(|lowest| (lowest / 0.0004 - 1.0).abs() < 0.005));
    }

    #[test]
    fn quantiles_are_numbers_of_the_sample() {
        let numbers = sample((1..=10).rev());
        assert_eq!(numbers.quantile(500, 10), Some(5.0));
        assert_eq!(numbers.quantile(900, 10), Some(9.0));
        assert_eq!(numbers.quantile(990, 10), Some(10.0));
        // Ten more runs have no value.
        assert_eq!(numbers.quantile(500, 20), Some(10.0));
        assert_eq!(numbers.quantile(501, 20), None);
        assert_eq!(numbers.quantile_with_zeros(500, 20), 0.0);
        assert_eq!(numbers.quantile_with_zeros(900, 20), 8.0);
    }

    #[test]
    fn a_histogram_has_the_same_ranks_as_the_exact_values() {
        let exact = sample(1..=7);
        let rounded = Sample::from(Histogram::from_iter(1..=7));
        for rank in 0..=8 {
            assert_eq!(rounded.at_rank(rank), exact.at_rank(rank), "rank {rank}");
        }
    }

    #[test]
    fn the_mean_has_a_standard_error() {
        // 100 fair coin flips: the standard error is 0.5 / sqrt(100).
        let coin = sample((0..100).map(|throw| throw % 2));
        let (mean, error) = coin.mean().unwrap();
        assert!((mean - 0.5).abs() < 1e-12 && (error - 0.05).abs() < 3e-4, "{mean} {error}");
        let buckets: Histogram = (0..100).map(|throw| throw % 2 * 1000).collect();
        let (rounded, _) = Sample::of_histogram(&buckets, 1000).mean().unwrap();
        assert!((rounded / mean - 1.0).abs() < 0.004, "{rounded}");
        assert_eq!(sample([5]).mean(), None);
    }

    #[test]
    fn a_distribution_ends_where_the_runs_do() {
        assert_eq!(sample([5, 5, 7]).distribution(4), [(5.0, 0.5), (7.0, 0.75)]);
        assert_eq!(sample([]).distribution(4), []);
        let many = sample(1..=10_000).distribution(10_000);
        assert!(many.len() <= 202);
        assert_eq!(many[0], (1.0, 0.0001));
        assert_eq!(many.last(), Some(&(10_000.0, 1.0)));
    }

    #[test]
    fn too_many_numbers_go_into_buckets() {
        let count = EXACT_MAX as u32 + 10;
        let numbers = sample(1..=count);
        assert!(numbers.is_rounded());
        assert_eq!(numbers.count(), u64::from(count));
        let median = numbers.quantile(500, numbers.count()).unwrap();
        assert!((median / (f64::from(count) / 2.0) - 1.0).abs() < 0.004, "{median}");
    }

    #[test]
    fn a_huge_total_does_not_overflow() {
        let empty = Sample::of_histogram(&Histogram::default(), 1);
        assert!(empty.distribution(u64::MAX).is_empty());
    }
}
