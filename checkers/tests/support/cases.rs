//! Scales the number of random test cases.

use seedbed_extent::extent;

/// The full extent of a test has this many times as many cases as the short one.
const FULL_TO_SHORT: u64 = 20;

/// The number of cases to run, given the number for the full extent.
pub fn cases(full: u64) -> u64 {
    extent(full.div_ceil(FULL_TO_SHORT), full)
}

/// How often a test should require an outcome to occur, given its count in the full extent. The
/// result is half the count expected in this run, so it can be 0 for rare outcomes.
pub fn at_least(full: u64) -> u64 {
    extent(full / FULL_TO_SHORT, full) / 2
}
