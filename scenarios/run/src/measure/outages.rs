//! Tells an operation that has waited through an outage from one that merely takes long.
//!
//! A patient client gets its answer in the end. With enough such clients, no operation would ever
//! queue up or fail, and a system that was down would seem available.

use std::time::Duration;

use seedbed_sim::SimTime;

use super::latency::BACKLOG_MAX;
use crate::util::timing::{OperationEnd, Timing};

/// An outage lasts this many times as long as the fastest operation, and [`BACKLOG_MAX`] more.
const FASTEST_OPERATIONS: u32 = 3;

/// The long periods between two successes.
#[derive(Clone)]
pub(super) struct Outages {
    /// The start and the end of each, in order.
    periods: Vec<(SimTime, SimTime)>,
    length_min: Duration,
}

impl Outages {
    pub(super) fn of<'a>(timings: impl Iterator<Item = &'a Timing>) -> Outages {
        let mut ends = vec![SimTime::ZERO];
        let mut fastest = Duration::MAX;
        for success in timings.filter(|timing| timing.ending == OperationEnd::Succeeded) {
            ends.push(success.ended);
            fastest = fastest.min(success.ended - success.sent);
        }
        ends.sort_unstable();
        let length_min = fastest.saturating_mul(FASTEST_OPERATIONS).saturating_add(BACKLOG_MAX);
        let gaps = ends.windows(2).map(|pair| (pair[0], pair[1]));
        let periods = gaps.filter(|(start, end)| *end - *start > length_min).collect();
        Outages { periods, length_min }
    }

    /// Whether this operation was in flight for a long time in which no other succeeded.
    pub(super) fn has_held(&self, timing: &Timing) -> bool {
        let first = self.periods.partition_point(|(_, end)| *end <= timing.sent);
        let mut within = self.periods[first..].iter().take_while(|(_, end)| *end <= timing.ended);
        within.any(|(start, end)| *end - timing.sent.max(*start) > self.length_min)
    }
}
