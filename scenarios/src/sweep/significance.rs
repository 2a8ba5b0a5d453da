//! Decides whether a sample contradicts a limit, or only looks so by chance.

/// A share is clearly above its limit if a protocol that is exactly at the limit would show so high
/// a count in fewer than this part of its sweeps.
const SIGNIFICANCE: f64 = 0.01;

/// Whether `count` of `runs` is clearly more than `limit`, which is a ratio between 0 and 1.
///
/// This is a one-sided binomial test. With a limit of 2 %, it takes 3 of 10 runs, 7 of 100, or 32
/// of 1,000.
pub(super) fn is_clearly_above(count: u64, runs: u64, limit: f64) -> bool {
    if count as f64 <= runs as f64 * limit {
        return false;
    }
    if limit == 0.0 {
        return true;
    }
    // The chance of each count, in multiples of the chance of `count`. Ratios of neighbours need
    // only basic arithmetic, so every machine gets the same answer.
    let next_ratio = |from: u64| (runs - from) as f64 / (from + 1) as f64 * limit / (1.0 - limit);
    let (mut at_least, mut chance) = (1.0, 1.0);
    for from in count..runs {
        chance *= next_ratio(from);
        at_least += chance;
    }
    let (mut below, mut chance) = (0.0, 1.0);
    for to in (0..count).rev() {
        chance /= next_ratio(to);
        below += chance;
    }
    at_least / (at_least + below) < SIGNIFICANCE
}

/// The values that Student's t exceeds with a chance of [`SIGNIFICANCE`], by degrees of freedom.
const CRITICAL_T: [(u64, f64); 11] = [
    (1, 31.821),
    (2, 6.965),
    (3, 4.541),
    (4, 3.747),
    (5, 3.365),
    (7, 2.998),
    (10, 2.764),
    (15, 2.602),
    (30, 2.457),
    (60, 2.390),
    (120, 2.358),
];

/// Whether the mean of `values` is clearly more than `limit`. This is a one-sided t-test.
///
/// The values of one run are not independent, so the test counts the `runs` that they come from.
pub(super) fn is_mean_clearly_above(values: &[f64], runs: u64, limit: f64) -> bool {
    let freedom = runs.saturating_sub(1);
    let Some((_, critical)) = CRITICAL_T.iter().rfind(|(least, _)| *least <= freedom) else {
        return false;
    };
    let count = values.len() as f64;
    let mean = values.iter().sum::<f64>() / count;
    let squares: f64 = values.iter().map(|value| (value - mean) * (value - mean)).sum();
    let standard_error = (squares / (count - 1.0) / runs as f64).sqrt();
    mean - limit > critical * standard_error
}

#[test]
fn a_mean_is_clear_only_if_it_exceeds_its_limit_by_more_than_its_scatter() {
    // The standard error is 1, and four degrees of freedom ask for 3.747 of those.
    let values = [7.0, 9.0, 10.0, 11.0, 13.0];
    assert!(is_mean_clearly_above(&values, 5, 6.25) && !is_mean_clearly_above(&values, 5, 6.26));
    assert!(!is_mean_clearly_above(&values, 1, 0.0), "one run shows no scatter");
}

#[test]
fn the_least_clear_count_is_that_of_the_binomial_distribution() {
    let least = |runs, limit| (0..=runs).find(|count| is_clearly_above(*count, runs, limit));
    let sizes = [10, 100, 1_000, 20_000];
    assert_eq!(sizes.map(|runs| least(runs, 0.02)), [3, 7, 32, 448].map(Some));
    assert_eq!(sizes.map(|runs| least(runs, 0.25)), [7, 36, 283, 5144].map(Some));
    assert!(is_clearly_above(1_000_000, 1_000_000, 0.02), "the sums may overflow");
}
