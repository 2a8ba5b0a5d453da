//! A time axis that gives room to each step, whether steps are microseconds or minutes apart.

use seedbed_scenarios::failure::explain::{EventGraph, Explanation};

/// The share of the width for the margin before the decisive stretch.
const LEAD: f64 = 0.04;
/// The share of the width after the violation. The final statuses are written there.
const TAIL: f64 = 0.12;

/// A piecewise linear map from times to positions. The decisive stretch spans positions 0 to 1.
///
/// Invariant: both lists increase strictly, and have the same length of at least 2.
pub(crate) struct TimeScale {
    pub times_ns: Vec<f64>,
    pub positions: Vec<f64>,
}

impl TimeScale {
    pub fn new(graph: &EventGraph, explanation: &Explanation) -> TimeScale {
        let time = |event: usize| graph.events[event].time_ns;
        let mut moments = vec![explanation.stretch_ns.0, explanation.stretch_ns.1];
        moments.extend(explanation.steps.iter().map(|step| step.time_ns));
        let received = explanation.steps.iter().filter_map(|step| step.received(graph));
        moments.extend(received.map(|index| time(graph.messages[index].sent)));
        let invoked =
            explanation.operations.iter().map(|index| time(graph.operations[*index].invoked));
        moments.extend(invoked.filter(|moment| *moment <= explanation.time_ns).take(4));
        moments.sort_unstable();
        moments.dedup();
        let gaps: Vec<u64> = moments.windows(2).map(|pair| pair[1] - pair[0]).collect();
        let mut sorted = gaps.clone();
        sorted.sort_unstable();
        let median = sorted.get(sorted.len() / 2).map_or(1e7, |gap| *gap as f64);
        let share = |gap: &u64| 0.7 + libm::log2(1.0 + *gap as f64 / median).min(3.0);
        let total: f64 = gaps.iter().map(share).sum();

        let mut positions = vec![0.0, if gaps.is_empty() { 0.5 } else { LEAD }];
        for (index, gap) in gaps.iter().enumerate() {
            positions.push(positions[index + 1] + share(gap) / total * (1.0 - LEAD - TAIL));
        }
        positions.push(1.0);
        let mut times_ns = vec![moments[0] as f64 - median / 2.0];
        times_ns.extend(moments.iter().map(|moment| *moment as f64));
        times_ns.push(times_ns[moments.len()] + median);
        TimeScale { times_ns, positions }
    }

    pub fn position(&self, time_ns: u64) -> f64 {
        interpolate(&self.times_ns, &self.positions, time_ns as f64)
    }

    /// The inverse of [`TimeScale::position`].
    pub fn time_ns(&self, position: f64) -> u64 {
        interpolate(&self.positions, &self.times_ns, position) as u64
    }

    /// Whether a time span touches the decisive stretch.
    pub fn shows(&self, from_ns: u64, until_ns: u64) -> bool {
        self.position(from_ns) <= 1.0 && self.position(until_ns) >= 0.0
    }

    /// Picks a tick between two positions. Returns the time with the most trailing zeros, and its
    /// label.
    pub fn tick(&self, from: f64, until: f64) -> Option<(u64, String)> {
        let [from, until] =
            [from, until].map(|position| interpolate(&self.positions, &self.times_ns, position));
        (0..=11_u32).rev().find_map(|power| {
            let time_ns = (from.ceil() as u64).next_multiple_of(10_u64.pow(power));
            let digits = 9_u32.saturating_sub(power) as usize;
            (time_ns as f64 <= until)
                .then(|| (time_ns, format!("{:.digits$}s", time_ns as f64 / 1e9)))
        })
    }
}

/// Interpolates linearly. Outside the range of `from`, extrapolates with the mean slope.
fn interpolate(from: &[f64], to: &[f64], value: f64) -> f64 {
    let (low, high) = match from.partition_point(|knot| *knot < value) {
        next if next == 0 || next == from.len() => (0, from.len() - 1),
        next => (next - 1, next),
    };
    to[low] + (value - from[low]) / (from[high] - from[low]) * (to[high] - to[low])
}
