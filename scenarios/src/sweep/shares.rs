//! Decides whether a share of a sweep's runs is above a limit, or only looks so by chance.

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

#[test]
fn the_least_clear_count_is_that_of_the_binomial_distribution() {
    let least = |runs, limit| (0..=runs).find(|count| is_clearly_above(*count, runs, limit));
    let sizes = [10, 100, 1_000, 20_000];
    assert_eq!(sizes.map(|runs| least(runs, 0.02)), [3, 7, 32, 448].map(Some));
    assert_eq!(sizes.map(|runs| least(runs, 0.25)), [7, 36, 283, 5144].map(Some));
    assert!(is_clearly_above(1_000_000, 1_000_000, 0.02), "the sums may overflow");
}
