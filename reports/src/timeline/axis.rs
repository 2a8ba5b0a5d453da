//! The time axis of a timeline. It is even, except in long stretches in which nothing changes.
//!
//! A job of 5 s may be followed by minutes of heartbeats, which would leave it a few pixels.

use std::cmp::Reverse;
use std::ops::Range;

use crate::viewer::scale::TimeScale;

const COMPRESSED_MAX: usize = 3;
/// A shorter stretch is never compressed.
const COMPRESSED_NS_MIN: u64 = 5_000_000_000;
/// A compressed stretch gets this part of the width of all others.
const COMPRESSED_DIVISOR: u64 = 10;
/// This part of the busy time stays uncompressed at each end of a stretch.
const MARGIN_DIVISOR: u64 = 50;

pub(crate) struct TimeAxis {
    /// The run spans the positions 0 to 1.
    pub scale: TimeScale,
    /// Invariant: ordered, disjoint, and strictly inside the run.
    pub compressed: Vec<Range<u64>>,
    /// Invariant: greater than 0.
    pub end_ns: u64,
}

impl TimeAxis {
    /// `changes` are the times at which anything changes, in any order.
    pub fn new(mut changes: Vec<u64>, end_ns: u64) -> TimeAxis {
        let end_ns = end_ns.max(1);
        changes.retain(|time_ns| *time_ns < end_ns);
        changes.extend([0, end_ns]);
        changes.sort_unstable();
        let gaps = changes.windows(2).map(|pair| pair[0]..pair[1]);
        let mut gaps = Vec::from_iter(gaps.filter(|gap| length(gap) >= COMPRESSED_NS_MIN));
        gaps.sort_by_key(|gap| Reverse(length(gap)));
        gaps.truncate(COMPRESSED_MAX);

        // Each compressed stretch is longer than the whole rest of the run.
        let rest_of = |gaps: &[Range<u64>]| end_ns - gaps.iter().map(length).sum::<u64>();
        while gaps
            .last()
            .is_some_and(|gap| !(MARGIN_DIVISOR..length(gap)).contains(&rest_of(&gaps)))
        {
            gaps.pop();
        }
        gaps.sort_by_key(|gap| gap.start);
        let busy_ns = rest_of(&gaps);
        let margin = busy_ns / MARGIN_DIVISOR;
        let compressed =
            Vec::from_iter(gaps.iter().map(|gap| gap.start + margin..gap.end - margin));
        TimeAxis { scale: scale_of(&compressed, busy_ns, end_ns), compressed, end_ns }
    }

    /// Round times outside the compressed stretches, and then the ends of those stretches.
    pub fn ticks(&self, count_max: u64) -> Vec<u64> {
        let even_ns = self.end_ns - self.compressed.iter().map(length).sum::<u64>();
        let step = round_up(even_ns as f64 / count_max as f64).max(1.0) as u64;
        let starts = [0].into_iter().chain(self.compressed.iter().map(|stretch| stretch.end));
        let ends = self.compressed.iter().map(|stretch| stretch.start).chain([self.end_ns]);
        let numbers = starts.zip(ends).flat_map(|(start, end)| start.div_ceil(step)..=end / step);
        let resumed = self.compressed.iter().map(|stretch| stretch.end);
        numbers.map(|number| number * step).chain(resumed).collect()
    }
}

fn length(stretch: &Range<u64>) -> u64 {
    stretch.end - stretch.start
}

fn scale_of(compressed: &[Range<u64>], busy_ns: u64, end_ns: u64) -> TimeScale {
    let (mut times_ns, mut widths) = (vec![0], vec![0]);
    let mut saved_ns = 0;
    for stretch in compressed {
        times_ns.extend([stretch.start, stretch.end]);
        widths.push(stretch.start - saved_ns);
        saved_ns += length(stretch) - busy_ns / COMPRESSED_DIVISOR;
        widths.push(stretch.end - saved_ns);
    }
    let total = end_ns - saved_ns;
    times_ns.push(end_ns);
    widths.push(total);
    TimeScale {
        times_ns: times_ns.iter().map(|time_ns| *time_ns as f64).collect(),
        positions: widths.iter().map(|width| *width as f64 / total as f64).collect(),
    }
}

/// Rounds a positive number up to 1, 2 or 5 times a power of ten.
fn round_up(value: f64) -> f64 {
    let power = libm::exp10(libm::log10(value).floor());
    [power, 2.0 * power, 5.0 * power]
        .into_iter()
        .find(|round| *round >= value)
        .unwrap_or(10.0 * power)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: u64 = 1_000_000_000;

    #[test]
    fn only_a_dominant_idle_stretch_is_compressed() {
        let changes = Vec::from_iter((0..=10).map(|second| second * SECOND));
        assert!(TimeAxis::new(changes.clone(), 19 * SECOND).compressed.is_empty());
        assert!(TimeAxis::new(Vec::new(), 60 * SECOND).compressed.is_empty());

        let axis = TimeAxis::new(changes, 1_000 * SECOND);
        assert!((0.85..0.9).contains(&axis.scale.position(10 * SECOND)));
        assert_eq!(axis.ticks(3)[..4], [0, 5, 10, 1_000].map(|second| second * SECOND));
    }
}
