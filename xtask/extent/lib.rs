//! The switch between short tests and their full extent.
//!
//! `cargo test` should show quickly that every part works, so a test that loops over seeds or cases
//! runs only the few that make its point. With `FULL_TESTS=1` it runs them all, which is how the
//! audit searches for bugs.

/// Whether `FULL_TESTS` is set.
pub fn is_full() -> bool {
    std::env::var_os("FULL_TESTS").is_some_and(|value| !value.is_empty() && value != "0")
}

/// Chooses between the value for a short test and the one for its full extent.
pub fn extent<T>(short: T, full: T) -> T {
    if is_full() { full } else { short }
}

/// Every `step`-th item, starting with the first, or all items in the full extent.
pub fn sample<T>(items: impl IntoIterator<Item = T>, step: usize) -> impl Iterator<Item = T> {
    items.into_iter().step_by(extent(step, 1))
}
