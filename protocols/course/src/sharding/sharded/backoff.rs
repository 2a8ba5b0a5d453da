//! The schedule of retries, for a router's operations and for the copies of a shard.
//!
//! An earlier attempt may still be in flight, and each one that arrives costs a log entry. Retries
//! in every period would therefore flood a slow link.

use seedbed_sim::codec;
use serde::Serialize;

/// The longest pause between two attempts with little data, in retry periods.
const BACKOFF_MAX: u32 = 8;

/// The longest pause grows with the data, so that its copies take at most about this many bytes in
/// each retry period.
const BYTES_PER_PERIOD: u64 = 1 << 10;

/// Whether a request with this `data` needs another attempt, in the retry period `age`. The pauses
/// double until they reach their limit.
pub(super) fn is_retry_due(data: &impl Serialize, age: u32) -> bool {
    let periods_for_size = || (codec::size_of(data) / BYTES_PER_PERIOD).next_power_of_two();
    age.is_power_of_two()
        || (age.is_multiple_of(BACKOFF_MAX) && u64::from(age).is_multiple_of(periods_for_size()))
}
