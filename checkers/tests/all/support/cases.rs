//! Scales the number of random test cases.

/// The multiplier for the number of cases. The audit sets `CHECKERS_TIMES=20`.
fn times() -> u64 {
    let times = std::env::var("CHECKERS_TIMES").ok();
    times.map_or(1, |times| times.parse().expect("CHECKERS_TIMES is a number"))
}

/// The number of cases to run. The audit runs the given number, and a default run a
/// twentieth of it.
pub fn cases(long: u64) -> u64 {
    (long * times()).div_ceil(20)
}

/// How often a test should require an outcome to occur. Pass the outcome's count in the audit. The
/// result is half the count expected in this run, so it can be 0 for rare outcomes.
pub fn at_least(long: u64) -> u64 {
    long * times() / 40
}
