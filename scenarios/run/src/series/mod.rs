//! The time series of a run: traffic, latencies, fault intervals and milestone times.

pub(super) mod meter;
pub(super) mod over_time;
pub(super) mod timeline;

use seedbed_sim::VecMap;
use serde::{Deserialize, Serialize};

use crate::util::histogram::Histogram;

/// Options of time series.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SeriesOptions {
    /// The bin width, in nanoseconds. The default is the first width in the sequence 1, 2, 10, 20,
    /// 100 ms, ... that gives fewer than 200 bins. The width grows whenever a run reaches 200 bins.
    /// With an explicit width, that limit is 10,000 bins.
    pub bin_ns: Option<u64>,
}

/// The time series of one run. Bin `i` covers `i * bin_ns..(i + 1) * bin_ns`. Trailing empty bins
/// are omitted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Series {
    /// The bin width, in nanoseconds.
    pub bin_ns: u64,
    /// The end of the last bin, if the series leave out the idle tail of the run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until_ns: Option<u64>,
    /// Messages sent per bin, by kind. Client traffic is `client-request` and `client-reply`.
    /// Unused kinds are omitted.
    pub sent: VecMap<String, Vec<u64>>,
    /// Bytes sent per bin.
    pub bytes: Vec<u64>,
    /// Bytes per bin for each data flow that the protocol reports. If a host crashes, its bytes in
    /// the current bin are not counted.
    #[serde(default, skip_serializing_if = "VecMap::is_empty")]
    pub flows: VecMap<String, Vec<u64>>,
    /// Completed operations per bin, by outcome: `ok`, `fail`, `info`.
    pub operations: VecMap<String, Vec<u64>>,
    /// The latency of successful operations, in nanoseconds. It counts from an operation's intended
    /// start. Final operations are excluded.
    pub latency: Histogram,
    /// The same latencies, by bin of completion.
    pub latency_by_bin: LatencyByBin,
    /// The start and end of each fault in nanoseconds, and its label. Repairs (`restart`, `heal`,
    /// `unclog`) have length zero. Faults that are still active end with the run.
    pub faults: Vec<(u64, u64, String)>,
    /// When each host first reached a milestone, in nanoseconds; hosts that never did are left out.
    pub host_milestones: VecMap<String, VecMap<String, u64>>,
    /// The number of hosts, which is the denominator for `host_milestones`.
    pub hosts: u64,
}

/// Quantiles of the latencies in each bin, in nanoseconds; 0 where no operation ended `ok`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LatencyByBin {
    /// The median.
    pub p50: Vec<u64>,
    /// The 99th percentile.
    pub p99: Vec<u64>,
    /// The maximum.
    pub max: Vec<u64>,
}

/// The factor for widening bins. It is 2 or 5, so that widths stay round (1, 2, 10, 20, 100 ms).
/// The factor depends only on the current width. Runs that start with the same width therefore have
/// compatible bins.
#[must_use]
pub fn bins_together(width_ns: u64) -> u64 {
    let mut digits = width_ns.max(1);
    while digits.is_multiple_of(10) {
        digits /= 10;
    }
    if digits.is_multiple_of(2) { 5 } else { 2 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn widths_grow_by_round_factors() {
        let widths = |first: u64| {
            let mut width = first;
            let mut widths = Vec::new();
            for _ in 0..5 {
                widths.push(width);
                width *= bins_together(width);
            }
            widths
        };
        assert_eq!(widths(1), [1, 2, 10, 20, 100]);
        assert_eq!(widths(30), [30, 60, 300, 600, 3000]);
        assert_eq!(widths(50), [50, 100, 200, 1000, 2000]);
        assert_eq!(widths(25), [25, 50, 100, 200, 1000]);
    }
}
