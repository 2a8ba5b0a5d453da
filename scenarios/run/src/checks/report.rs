//! The properties that a run has checked, and those that it has skipped.

use std::collections::BTreeMap;

use seedbed_sim::{VecMap, VecSet};
use serde::{Deserialize, Serialize};

use super::plan::{OPTIONAL, SOMETIMES};
use crate::util::text::{count_of, plain};

/// A line names this many properties that were skipped for one reason, and counts the others.
const NAMES_MAX: usize = 4;

/// The evidence behind a verdict.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckReport {
    /// The number of invariants that were checked after every event.
    pub invariants: u32,
    /// The other properties that passed or failed: history checks, bounds and deadlines.
    pub checked: VecSet<String>,
    /// The reason for each invariant, promise or check that got no verdict.
    pub skipped: VecMap<String, String>,
}

impl CheckReport {
    /// The report without the skipped checks that say nothing about the verdict: optional ones, and
    /// the coverage of a sweep, which has its own warning.
    #[must_use]
    pub fn without_optional(&self) -> CheckReport {
        let mut report = self.clone();
        report.skipped.retain(|name, reason| reason != OPTIONAL && !name.starts_with(SOMETIMES));
        report
    }

    /// A text such as `12 invariants, clients-finished, linearizable`.
    #[must_use]
    pub fn describe_checked(&self) -> String {
        let invariants = count_of(self.invariants.into(), "invariant");
        let names = Vec::from_iter(self.checked.iter().cloned()).join(", ");
        match (self.invariants, names.is_empty()) {
            (0, true) => "only that no node panics".to_owned(),
            (0, false) => names,
            (_, true) => invariants,
            (_, false) => format!("{invariants}, {names}"),
        }
    }

    /// One line for each reason, such as `fencing, linearizable: the run ended early`.
    #[must_use]
    pub fn describe_skipped(&self) -> Vec<String> {
        let mut by_reason: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for (name, reason) in &self.skipped {
            by_reason.entry(reason).or_default().push(name);
        }
        let line = |(reason, names): (&str, Vec<&str>)| match names.split_at_checked(NAMES_MAX) {
            Some((first, rest)) if rest.len() > 1 => {
                format!("{} and {} more: {reason}", first.join(", "), rest.len())
            }
            _ => format!("{}: {reason}", names.join(", ")),
        };
        by_reason.into_iter().map(|group| plain(&line(group))).collect()
    }
}
