//! Bootstrap confidence intervals for the ratio of two statistics.
//!
//! This is Efron's percentile bootstrap (1979), which assumes no particular distribution. It
//! resamples the runs with replacement up to 1,000 times and takes the middle 95% of the resulting
//! ratios.
//!
//! With n > 10,000 runs, each resample draws only m = 10,000 of them. Scaling the deviations by
//! `sqrt(m/n)` corrects for this (Bickel, Goetze and van Zwet, 1997). The random seed is fixed, so
//! the same results always give the same intervals.

use seedbed_scenarios::util::quantile::nearest_rank;
use serde::Serialize;

/// The number of resamples. Large samples use fewer, to limit the running time.
const RESAMPLES_MAX: usize = 1000;
const RESAMPLES_MIN: usize = 200;
/// Smaller samples give no meaningful interval.
const RUNS_MIN: usize = 10;
/// The maximum size of a resample.
const RUNS_DRAWN_MAX: usize = 10_000;
/// The approximate budget of random picks for one ratio.
const DRAWS: usize = 2_000_000;

/// A ratio of two statistics.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Ratio {
    /// The second statistic divided by the first.
    pub ratio: f64,
    /// The lower bound of the 95% confidence interval.
    pub low: f64,
    /// The upper bound. It is infinite (`null` in JSON) if many runs in the second result never
    /// reached the milestone.
    pub high: f64,
}

impl Ratio {
    /// Whether the confidence interval excludes 1.
    #[must_use]
    pub fn is_significant(&self) -> bool {
        self.low > 1.0 || self.high < 1.0
    }
}

/// The values of one quantity in two results. A milestone that was never reached is infinite.
#[derive(Clone, Debug)]
pub(super) enum Samples {
    /// Values from the same seeds. They are correlated, so they are resampled in pairs.
    Paired(Vec<[f64; 2]>),
    /// Values from different seeds.
    Unpaired([Vec<f64>; 2]),
}

pub(super) fn mean(numbers: &[f64]) -> f64 {
    numbers.iter().sum::<f64>() / numbers.len() as f64
}

/// The lower median. Reorders `numbers`, which must not be empty.
pub(super) fn median(numbers: &mut [f64]) -> f64 {
    let middle = nearest_rank(numbers.len() as u64, 1, 2) as usize - 1;
    *numbers.select_nth_unstable_by(middle, f64::total_cmp).1
}

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct Ratios {
    pub(super) median: Option<Ratio>,
    pub(super) mean: Option<Ratio>,
}

impl Samples {
    fn counts(&self) -> [usize; 2] {
        match self {
            Samples::Paired(pairs) => [pairs.len(); 2],
            Samples::Unpaired(sides) => [sides[0].len(), sides[1].len()],
        }
    }

    fn all(&self) -> [Vec<f64>; 2] {
        match self {
            Samples::Paired(pairs) => {
                [0, 1].map(|side| pairs.iter().map(|pair| pair[side]).collect())
            }
            Samples::Unpaired(sides) => sides.clone(),
        }
    }

    fn draw(&self, random: &mut SplitMix, drawn: &mut [Vec<f64>; 2]) {
        let [one, other] = drawn;
        match self {
            Samples::Paired(pairs) => {
                for (one, other) in one.iter_mut().zip(other) {
                    [*one, *other] = pairs[random.below(pairs.len())];
                }
            }
            Samples::Unpaired([first, second]) => {
                one.fill_with(|| first[random.below(first.len())]);
                other.fill_with(|| second[random.below(second.len())]);
            }
        }
    }
}

/// Divides the second sample's median and mean by the first's. A ratio is `None` if a sample has
/// fewer than `RUNS_MIN` values, the divisor is zero, or either statistic is infinite.
pub(super) fn ratios_of(samples: &Samples, seed: u64) -> Ratios {
    let counts = samples.counts();
    if counts.into_iter().any(|count| count < RUNS_MIN) {
        return Ratios::default();
    }
    let mut all = samples.all();
    let means = divide(mean(&all[1]), mean(&all[0]));
    let medians = divide(median(&mut all[1]), median(&mut all[0]));
    let sizes = counts.map(|count| count.min(RUNS_DRAWN_MAX));
    let resamples = (DRAWS / (sizes[0] + sizes[1])).clamp(RESAMPLES_MIN, RESAMPLES_MAX);
    let mut drawn = sizes.map(|size| vec![0.0; size]);
    let mut random = SplitMix(seed);
    let (mut of_means, mut of_medians) = (Vec::new(), Vec::new());
    for _ in 0..resamples {
        samples.draw(&mut random, &mut drawn);
        // Skip resamples with an undefined ratio: a zero divisor, or two infinite statistics.
        of_means.extend(quotient(mean(&drawn[1]), mean(&drawn[0])));
        of_medians.extend(quotient(median(&mut drawn[1]), median(&mut drawn[0])));
    }
    let largest = counts.into_iter().max().unwrap_or(RUNS_MIN);
    let shrink = libm::sqrt(largest.min(RUNS_DRAWN_MAX) as f64 / largest as f64);
    let within = |ratio: Option<f64>, drawn: Vec<f64>| interval(ratio?, drawn, shrink);
    Ratios { median: within(medians, of_medians), mean: within(means, of_means) }
}

fn interval(ratio: f64, mut drawn: Vec<f64>, shrink: f64) -> Option<Ratio> {
    drawn.sort_by(f64::total_cmp);
    let at = |parts: usize| {
        let drawn = drawn.get(drawn.len() * parts / 1000).copied()?;
        Some(if shrink < 1.0 { ratio + (drawn - ratio) * shrink } else { drawn })
    };
    Some(Ratio { ratio, low: at(25)?, high: at(975)? })
}

/// The ratio, if it and both operands are finite.
fn divide(over: f64, under: f64) -> Option<f64> {
    quotient(over, under).filter(|ratio| ratio.is_finite() && under.is_finite())
}

/// The ratio, if it is defined. One operand may be infinite.
fn quotient(over: f64, under: f64) -> Option<f64> {
    let ratio = over / under;
    (under != 0.0 && !ratio.is_nan()).then_some(ratio)
}

/// Steele, Lea and Flood's SplitMix64 (2014): the same numbers on every machine.
struct SplitMix(u64);

impl SplitMix {
    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        mixed ^ (mixed >> 31)
    }

    /// A nearly uniform random number below `count`.
    fn below(&mut self, count: usize) -> usize {
        ((u128::from(self.next()) * count as u128) >> 64) as usize
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Uniform random numbers within 50% of `middle`.
    fn spread(middle: f64, count: usize, salt: u64) -> Vec<f64> {
        let mut random = SplitMix(salt);
        (0..count).map(|_| middle * (0.5 + random.below(1001) as f64 / 1000.0)).collect()
    }

    fn unpaired(one: &[f64], other: &[f64]) -> Ratios {
        ratios_of(&Samples::Unpaired([one.to_vec(), other.to_vec()]), 7)
    }

    #[test]
    fn only_a_real_difference_is_significant() {
        let (one, other, twice) =
            (spread(100.0, 400, 1), spread(100.0, 400, 2), spread(200.0, 400, 3));
        let (same, double) = (unpaired(&one, &other), unpaired(&one, &twice));
        for same in [same.mean.unwrap(), same.median.unwrap()] {
            assert!(!same.is_significant() && same.low < same.ratio && same.ratio < same.high);
        }
        for double in [double.mean.unwrap(), double.median.unwrap()] {
            assert!(double.is_significant() && (1.8..2.2).contains(&double.ratio), "{double:?}");
        }
    }

    /// The mean of 400 uniform numbers from 50 to 150 has a standard error of 28.9 / 20. The ratio
    /// of two such means has a standard error of 2%.
    #[test]
    fn intervals_are_as_wide_as_theory_says() {
        let ratio = unpaired(&spread(100.0, 400, 1), &spread(100.0, 400, 2)).mean.unwrap();
        let width = ratio.high - ratio.low;
        assert!((0.065..0.1).contains(&width), "{width}");
    }

    /// With 40,000 runs the standard error is 0.2%. The interval must be about 0.8% wide.
    #[test]
    fn intervals_of_many_runs_are_as_narrow_as_theory_says() {
        let ratio = unpaired(&spread(100.0, 40_000, 1), &spread(100.0, 40_000, 2)).mean.unwrap();
        let width = ratio.high - ratio.low;
        assert!((0.0065..0.01).contains(&width), "{width}");
    }

    /// About 95% of the intervals must contain the true ratio.
    #[test]
    fn intervals_contain_the_true_ratio() {
        let held = (0..200).filter(|salt| {
            let (one, other) = (spread(10.0, 60, salt * 2 + 1), spread(10.0, 60, salt * 2 + 2));
            !unpaired(&one, &other).mean.unwrap().is_significant()
        });
        let held = held.count();
        assert!((180..=199).contains(&held), "{held} of 200");
    }

    /// Pairing cancels the variation between seeds.
    #[test]
    fn pairing_detects_a_small_difference() {
        let one = spread(100.0, 100, 1);
        let pairs: Vec<[f64; 2]> = one.iter().map(|number| [*number, *number * 1.02]).collect();
        let other: Vec<f64> = pairs.iter().map(|pair| pair[1]).collect();
        let paired = ratios_of(&Samples::Paired(pairs), 7).mean.unwrap();
        assert!(paired.is_significant() && !unpaired(&one, &other).mean.unwrap().is_significant());
        assert!((paired.high - paired.low) < 1e-9);
    }

    #[test]
    fn small_or_zero_samples_have_no_ratio() {
        assert_eq!(unpaired(&[], &[1.0; 20]), Ratios::default());
        assert_eq!(unpaired(&[1.0; 20], &[2.0; 9]), Ratios::default());
        assert_eq!(unpaired(&[0.0; 20], &[1.0; 20]), Ratios::default());
        let half = unpaired(&[4.0; 10], &[2.0; 10]).median.unwrap();
        assert_eq!((half.ratio, half.low, half.high), (0.5, 0.5, 0.5));
    }

    /// 11 of the 20 values are finite. The sample has a finite median, but many resamples do not.
    #[test]
    fn many_infinite_values_make_the_interval_unbounded() {
        let (mut one, mut other) = ([1.0; 20], [2.0; 20]);
        other[11..].fill(f64::INFINITY);
        let ratios = unpaired(&one, &other);
        let median = ratios.median.unwrap();
        assert_eq!((median.ratio, median.low, median.high), (2.0, 2.0, f64::INFINITY));
        assert_eq!(ratios.mean, None);
        one[3..].fill(f64::INFINITY);
        assert_eq!(unpaired(&one, &other), Ratios::default());
    }
}
