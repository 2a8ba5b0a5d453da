//! Passes the counts of `-C instrument-coverage` from each run to the process of the test.
//!
//! All boots of a run share one set of counters. Both processes have the same executable, so the
//! test can add them to its own. LLVM's runtime then writes the sums when the test ends.

use std::ops::Range;
use std::slice;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

use seedbed_sim::codec;

use super::executable::find_section;

/// LLVM's runtime writes the profile to the path in this variable.
pub(super) const PROFILE_VARIABLE: &str = "LLVM_PROFILE_FILE";

/// `None` if the executable is not instrumented.
pub(super) fn locate_counters() -> Option<Range<usize>> {
    #[unsafe(link_section = "seedbed_run")]
    static SECTION: OnceLock<Option<Range<usize>>> = OnceLock::new();
    SECTION.get_or_init(|| find_section("__llvm_prf_cnts")).clone()
}

fn counters() -> &'static [AtomicU64] {
    let Some(section) = locate_counters() else { return &[] };
    // SAFETY: The section is writable, and has only counters of 64 bits.
    unsafe { slice::from_raw_parts(section.start as _, section.len() / size_of::<u64>()) }
}

/// Encodes the counts of this process, and resets them.
pub(super) fn take_counts() -> Vec<u8> {
    let counts = counters().iter().map(|counter| counter.swap(0, Ordering::Relaxed)).enumerate();
    codec::encode(&Vec::from_iter(counts.filter(|(_, count)| *count > 0)))
}

/// Adds a result of [`take_counts`] to the counts of this process.
pub(super) fn add_counts(encoded: &[u8]) {
    let counters = counters();
    for (index, count) in codec::decode::<Vec<(usize, u64)>>(encoded).expect("encoded counts") {
        counters[index].fetch_add(count, Ordering::Relaxed);
    }
}
