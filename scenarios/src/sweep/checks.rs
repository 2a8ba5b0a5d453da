//! The properties that many runs have checked and skipped.

use seedbed_sim::VecMap;
use serde::{Deserialize, Serialize};

use crate::run::CheckReport;

/// The sum of the [`CheckReport`]s of many runs. It does not depend on their order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckTally {
    /// The number of runs that have a report.
    pub runs: u64,
    /// The fewest invariants that any of them has checked.
    pub invariants: u32,
    /// The number of runs that have checked each other property.
    pub checked: VecMap<String, u64>,
    /// The runs that have skipped each property.
    pub skipped: VecMap<String, SkippedCheck>,
}

/// The runs that have skipped a property.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SkippedCheck {
    /// The number of runs.
    pub runs: u64,
    /// The first of their reasons in alphabetical order.
    pub reason: String,
}

impl CheckTally {
    pub(super) fn add(&mut self, report: &CheckReport) {
        self.add_runs(1, report.invariants);
        for name in report.checked.iter() {
            *self.checked.entry(name.clone()).or_default() += 1;
        }
        for (name, reason) in &report.skipped {
            self.add_skipped(name, 1, reason);
        }
    }

    /// Records that the sweep has checked a criterion which each run had to skip.
    pub(super) fn mark_checked(&mut self, criterion: &str) {
        if let Some(skipped) = self.skipped.remove(criterion) {
            self.checked.insert(criterion.to_owned(), skipped.runs);
        }
    }

    /// Records why the sweep has skipped such a criterion too.
    pub(super) fn set_reason(&mut self, criterion: &str, reason: &str) {
        if let Some(skipped) = self.skipped.get_mut(criterion) {
            reason.clone_into(&mut skipped.reason);
        }
    }

    /// The sum of several tallies.
    pub fn sum<'a>(tallies: impl Iterator<Item = &'a CheckTally>) -> CheckTally {
        let mut sum = CheckTally::default();
        for tally in tallies.filter(|tally| tally.runs > 0) {
            sum.add_runs(tally.runs, tally.invariants);
            for (name, runs) in &tally.checked {
                *sum.checked.entry(name.clone()).or_default() += runs;
            }
            for (name, skipped) in &tally.skipped {
                sum.add_skipped(name, skipped.runs, &skipped.reason);
            }
        }
        sum
    }

    fn add_runs(&mut self, runs: u64, invariants: u32) {
        self.invariants = if self.runs == 0 { invariants } else { self.invariants.min(invariants) };
        self.runs += runs;
    }

    fn add_skipped(&mut self, name: &str, runs: u64, reason: &str) {
        let skipped = self.skipped.entry(name.to_owned()).or_default();
        if skipped.runs == 0 || reason < skipped.reason.as_str() {
            reason.clone_into(&mut skipped.reason);
        }
        skipped.runs += runs;
    }

    /// A report for people. A name that does not apply to all runs has a count, as in
    /// `linearizable (7 of 10)`. `None` without runs.
    #[must_use]
    pub fn to_report(&self) -> Option<CheckReport> {
        let counted = |name: &String, runs: u64| {
            if runs == self.runs {
                name.clone()
            } else {
                format!("{name} ({runs} of {})", self.runs)
            }
        };
        let checked = self.checked.iter().map(|(name, runs)| counted(name, *runs)).collect();
        let skipped = self
            .skipped
            .iter()
            .map(|(name, skipped)| (counted(name, skipped.runs), skipped.reason.clone()));
        (self.runs > 0).then(|| CheckReport {
            invariants: self.invariants,
            checked,
            skipped: skipped.collect(),
        })
    }
}
