//! Quantiles by the nearest rank. Runs, the criteria of a sweep and plots all use this definition.

/// The rank of the quantile `parts / whole` among `count` sorted values, counted from 1.
#[must_use]
pub fn nearest_rank(count: u64, parts: u64, whole: u64) -> u64 {
    let rank = (u128::from(count) * u128::from(parts)).div_ceil(u128::from(whole));
    u64::try_from(rank).unwrap_or(u64::MAX).max(1)
}

/// A percentile of sorted values. `None` if there are no values.
pub fn percentile<T: Copy>(sorted: &[T], percent: u64) -> Option<T> {
    let rank = nearest_rank(sorted.len() as u64, percent, 100);
    sorted.get(rank as usize - 1).copied()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_percentile_is_one_of_the_values() {
        assert_eq!(percentile::<u64>(&[], 50), None);
        assert_eq!(percentile(&[7], 99), Some(7));
        assert_eq!(percentile(&[1, 2, 3, 4], 50), Some(2));
        let hundred: Vec<u64> = (1..=100).collect();
        assert_eq!(percentile(&hundred, 99), Some(99));
    }
}
