//! One invariant for each mechanism of the two papers.

mod forwarding;
mod overlay;
mod tree;
mod views;
mod walks;

use std::time::Duration;

use seedbed_common::parts::monitor::{MonitorGroup, Step};
use seedbed_sim::Invariant;

use super::{Plumtree, PlumtreeMessage, ViewMessage};

type PlumtreeStep<'a> = Step<'a, Plumtree>;

pub(super) fn all() -> Vec<Box<dyn Invariant<Plumtree>>> {
    let monitors = MonitorGroup::new()
        .with(forwarding::values_forwarded())
        .with(tree::tree_repaired())
        .with(views::views_maintained())
        .with(walks::walks_complete());
    let mut invariants = vec![overlay::overlay_shape()];
    invariants.extend(monitors.into_invariants());
    invariants
}

/// Detects a timer that does not fire. A paused or slow host is late with all its timers, but
/// keeps their order. The host's periodic comparisons therefore serve as the clock.
#[derive(Clone, Copy, Default)]
struct Deadline {
    first_comparison: Option<Duration>,
    late_comparisons: u32,
}

impl Deadline {
    /// Counts a comparison, and returns whether a timer with this delay must have fired before it.
    fn is_missed(&mut self, now: Duration, delay: Duration) -> bool {
        if now > *self.first_comparison.get_or_insert(now) + delay {
            self.late_comparisons += 1;
        }
        self.late_comparisons > 1
    }
}
