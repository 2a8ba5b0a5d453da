//! Finds the few thread switches that the failure of a `#[seedbed::test]` needs.

use std::collections::VecDeque;
use std::ops::Range;

use seedbed_interface::{KEPT_SWITCHES_PARAM, SWITCH_GROUPS};
use serde_json::json;

use crate::failure::{Build, Failure};
use crate::harness::Testbed;
use crate::load::{ScenarioLoader, Unit};
use crate::sweep::trace_failure;

/// The search halves a range of groups this many times. Each takes one or two runs.
const SPLITS_MAX: usize = 30;

/// A scenario that fails in the same way, with fewer switches.
pub(super) fn shrink_switches(testbed: &Testbed, failure: &Failure) -> Option<Unit> {
    let unit_with = |groups: &[&Range<u32>]| {
        let mut scenario = failure.scenario.clone();
        scenario["params"][KEPT_SWITCHES_PARAM] = json!(groups);
        testbed.prepare(&scenario, &failure.protocol)
    };
    let fails_with = |groups: &[&Range<u32>]| {
        let Some(unit) = unit_with(groups) else { return false };
        let (output, report) = trace_failure(testbed, &unit, failure.seed, &Build::default());
        output.record.violates(&failure.property) && report.failure.signature == failure.signature
    };
    unit_with(&Vec::from_iter(&needed_groups(fails_with)))
}

fn needed_groups(fails_with: impl Fn(&[&Range<u32>]) -> bool) -> VecDeque<Range<u32>> {
    // Invariant: the run fails with these ranges, and the first is the longest.
    let mut kept = VecDeque::new();
    if !fails_with(&[]) {
        kept.push_back(0..SWITCH_GROUPS);
    }
    for _ in 0..SPLITS_MAX {
        let Some(range) = kept.front().filter(|range| range.len() > 1).cloned() else { break };
        kept.pop_front();
        let middle = range.start.midpoint(range.end);
        let halves = [range.start..middle, middle..range.end];
        match halves.iter().find(|half| fails_with(&Vec::from_iter(kept.iter().chain([*half])))) {
            Some(half) => kept.push_back(half.clone()),
            None => kept.extend(halves),
        }
    }
    kept
}
