//! The pass criteria of a scenario.

use seedbed_sim::{VecMap, VecSet};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::format::{Band, Check, Expect, KnownBug, Measure, Probability, Scenario};
use crate::run::{RUN_PANICKED, RunRecord};

/// The pass criteria of a scenario. They are stored in the results header, so that `merge` does not
/// need the scenario file.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Criteria {
    /// The number of seeds, unless the command chooses another.
    pub seeds: u64,
    /// The expected result.
    pub expect: Expect,
    /// Milestones that must be reached in a share of the seeds.
    pub sometimes: VecMap<String, Probability>,
    /// Milestones, message kinds and operations that the scenario need not reach.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unreachable: Vec<String>,
    /// Bounds on statistics of measures.
    pub measures: Vec<Measure>,
    /// Whether a bug is planted. If so, `sometimes` is not checked.
    pub planted: bool,
    /// The milestones that `checks` names, for reports.
    pub checked: Vec<String>,
    /// The kinds of faults that the scenario names, for reports.
    pub faults: Vec<String>,
    /// The known bugs.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub known: Vec<KnownBug>,
    /// Whether each seed generates its own scenario.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_generated: bool,
    /// Whether the sweep varies a field of the scenario. It then asks a question, and a point that
    /// makes no progress is part of the answer.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_question: bool,
    /// Whether `checks` bounds a measure of each run.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub bounds_each_run: bool,
}

impl Criteria {
    /// The criteria of a scenario.
    #[must_use]
    pub fn of(scenario: &Scenario) -> Criteria {
        let checked = scenario.named_checks().iter().filter_map(|check| match check {
            Check::Milestone(check) => Some(check.name.clone()),
            Check::Checker(_) | Check::Without(_) => None,
        });
        let is_bound = |check: &Check| match check {
            Check::Checker(check) => Band::deserialize(&check.options).is_ok(),
            Check::Milestone(_) | Check::Without(_) => false,
        };
        // The faults of one seed say little about those of the others.
        let is_generated = scenario.template.is_some();
        let faults = if is_generated { VecSet::new() } else { scenario.fault_kinds() };
        Criteria {
            seeds: scenario.seeds,
            expect: scenario.expect.clone(),
            sometimes: scenario.sometimes.clone(),
            unreachable: scenario.unreachable.clone(),
            measures: scenario.measures.clone(),
            planted: plants_bug(&scenario.params),
            checked: checked.collect(),
            faults: faults.iter().map(ToString::to_string).collect(),
            known: scenario.known.clone(),
            is_generated,
            is_question: false,
            bounds_each_run: scenario.named_checks().iter().any(is_bound),
        }
    }

    /// Whether `measures` bounds a statistic over all runs.
    #[must_use]
    pub fn bounds_statistics(&self) -> bool {
        self.measures.iter().any(|measure| measure.bounds().next().is_some())
    }

    /// Whether the run has made no progress, and the sweep takes that for an answer.
    #[must_use]
    pub fn accepts_no_progress(&self, record: &RunRecord) -> bool {
        self.is_question && record.made_no_progress
    }

    /// The milestones that `checks` and `sometimes` name, in alphabetical order.
    #[must_use]
    pub fn milestones(&self) -> Vec<&str> {
        let names = self.checked.iter().chain(self.sometimes.keys());
        names.map(String::as_str).collect::<VecSet<&str>>().into_iter().collect()
    }

    /// Whether a failure with this signature counts as expected. A planted bug can violate other
    /// properties before the one that `expect` names.
    #[must_use]
    pub fn tolerates(&self, signature: &str) -> bool {
        let has_panicked = signature.split('/').next() == Some(RUN_PANICKED);
        (self.expects_violation() && !has_panicked) || self.is_known(signature)
    }

    /// Whether a failure at this point of the grid is neither planted, expected nor known.
    #[must_use]
    pub fn is_bug_to_fix(&self, point: &VecMap<String, Value>, signature: &str) -> bool {
        !self.planted && !point_plants_bug(point) && !self.tolerates(signature)
    }

    /// Whether `known` lists failures with this signature.
    #[must_use]
    pub fn is_known(&self, signature: &str) -> bool {
        self.known.iter().any(|known| known.matches(signature))
    }

    /// The default number of seeds.
    #[must_use]
    pub fn own_seeds(&self) -> u64 {
        match &self.expect {
            Expect::Pass => self.seeds,
            Expect::Violation(violation) => violation.within_seeds,
        }
    }

    /// Whether the scenario is expected to fail.
    #[must_use]
    pub fn expects_violation(&self) -> bool {
        self.expect != Expect::Pass
    }
}

/// Whether `params` plant a bug, either directly or in an embedded protocol.
fn plants_bug(params: &Value) -> bool {
    match params {
        Value::Object(fields) => fields
            .iter()
            .any(|(key, value)| (key == "bug" && !value.is_null()) || plants_bug(value)),
        Value::Array(items) => items.iter().any(plants_bug),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => false,
    }
}

/// Whether a point plants a bug: `--set params.raft.bug=vote-twice`.
pub(crate) fn point_plants_bug(point: &VecMap<String, Value>) -> bool {
    point.iter().any(|(path, value)| {
        let sets_bug = path == "bug" || path.ends_with(".bug");
        (sets_bug && !value.is_null()) || (path.starts_with("params") && plants_bug(value))
    })
}
