//! Options of the transaction checker.

use std::collections::BTreeMap;

/// The limits of a search. They count work instead of time, so every machine reaches the same
/// verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SearchBudget {
    /// Elementary steps; some 50 million take about a second.
    pub steps: u64,
    /// Bytes of stored states.
    pub bytes: u64,
}

impl Default for SearchBudget {
    /// About a second and 64 MB.
    fn default() -> SearchBudget {
        SearchBudget { steps: 50_000_000, bytes: 64 << 20 }
    }
}

/// The algorithms that search for an unknown version order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Searches {
    /// The greedy search, then the complete search.
    #[default]
    Both,
    /// Only the greedy search, which cannot prove a violation.
    Greedy,
    /// Only the complete search. It applies the forced orders, then backtracks over the others.
    Complete,
}

/// Recorded version orders and search limits.
#[derive(Clone, Debug)]
pub struct Options<K, V> {
    /// The values of each key, in the order in which the store wrote them. A simulator can record
    /// these lists.
    ///
    /// A list must contain every committed value of its key, and every listed value counts as
    /// committed. Keys without a list have an unknown order. If all keys have a list, every verdict
    /// is exact and takes linear time.
    pub version_orders: BTreeMap<K, Vec<V>>,
    /// The limits of the search for an unknown order.
    pub budget: SearchBudget,
    /// The searches to run. Tests use this to run each search alone.
    pub searches: Searches,
}

impl<K, V> Default for Options<K, V> {
    fn default() -> Options<K, V> {
        Options {
            version_orders: BTreeMap::new(),
            budget: SearchBudget::default(),
            searches: Searches::default(),
        }
    }
}
