//! Detects progress in the backlogs that a protocol reports.
//!
//! Only a new minimum counts as progress. A backlog has finitely many, so work that starts again
//! and again cannot extend a run for ever.

use std::collections::BTreeMap;

use seedbed_interface::Backlog;
use seedbed_sim::SimTime;

#[derive(Default)]
pub(super) struct BacklogTracker {
    /// The smallest size that each backlog has had, by name.
    minima: BTreeMap<String, u64>,
    /// The last time at which any backlog reached a new minimum.
    pub(super) shrank_at: Option<SimTime>,
}

impl BacklogTracker {
    /// Records the current sizes. If a backlog has reached a new minimum, describes it.
    pub(super) fn observe(&mut self, backlogs: Vec<Backlog>, now: SimTime) -> Option<String> {
        let mut progress = None;
        for Backlog { name, remaining } in backlogs {
            // An empty backlog may still fill up. A minimum of 0 would hide all later progress.
            if remaining == 0 {
                continue;
            }
            let minimum = self.minima.entry(name.clone()).or_insert(remaining);
            if remaining < *minimum {
                progress = Some(format!("{name} fell from {minimum} to {remaining} at {now}"));
                *minimum = remaining;
                self.shrank_at = Some(now);
            }
        }
        progress
    }
}
