//! The outcomes of the programs' own assertions over many runs.

use std::collections::BTreeMap;
use std::fmt;

use seedbed_sim::runtime::{Assertion, AssertionKind, AssertionOutcome, SourceLocation};
use serde::{Deserialize, Serialize};

use crate::util::text::count_of;

/// The result of an assertion over all seeds. The worst comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AssertionStatus {
    /// Some seed has violated it.
    Violated,
    /// No seed has executed it, or none has made a `sometimes` true.
    NeverReached,
    /// The seeds confirm its claim.
    Held,
}

impl fmt::Display for AssertionStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            AssertionStatus::Violated => "violated",
            AssertionStatus::NeverReached => "never reached",
            AssertionStatus::Held => "held",
        })
    }
}

/// The number of seeds with each [`AssertionOutcome`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutcomeCounts {
    /// The seeds that have violated the assertion.
    pub violated: u64,
    /// The seeds in which it has held.
    pub held: u64,
    /// The seeds in which a `sometimes` was only false.
    pub never_true: u64,
    /// All other seeds, whether or not they have declared it.
    pub not_reached: u64,
}

impl fmt::Display for OutcomeCounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let counts = [
            (self.violated, "violated"),
            (self.held, "held"),
            (self.never_true, "false"),
            (self.not_reached, "not reached"),
        ];
        let occurring = counts.iter().filter(|(seeds, _)| *seeds > 0);
        let parts = Vec::from_iter(occurring.map(|(seeds, word)| format!("{seeds} {word}")));
        f.write_str(&parts.join(", "))
    }
}

/// One assertion over all seeds of a unit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AssertionSummary {
    /// Its name.
    pub id: String,
    /// Its claim.
    pub kind: AssertionKind,
    /// Its description, if that differs from `id`.
    pub message: Option<String>,
    /// Its place.
    pub location: Option<SourceLocation>,
    /// Its result.
    pub status: AssertionStatus,
    /// The outcomes of the seeds.
    pub seeds: OutcomeCounts,
}

impl AssertionSummary {
    /// Its description, or else its name.
    #[must_use]
    pub fn title(&self) -> &str {
        self.message.as_ref().unwrap_or(&self.id)
    }

    /// Says what these `runs` lack to prove the assertion. `None` if they lack nothing.
    #[must_use]
    pub fn describe_unmet(&self, runs: u64) -> Option<String> {
        if self.status != AssertionStatus::NeverReached {
            return None;
        }
        let title = self.title();
        let lack = match self.kind {
            AssertionKind::AlwaysOrUnreachable | AssertionKind::Unreachable => return None,
            AssertionKind::Sometimes => format!("no seed shows that {title}"),
            AssertionKind::Always | AssertionKind::Reachable => {
                format!("no seed reaches the assertion \"{title}\"")
            }
        };
        let place = self.location.as_ref().map(|location| format!("; see {location}"));
        Some(format!("{lack} ({} ran){}", count_of(runs, "seed"), place.unwrap_or_default()))
    }
}

/// The assertions of many runs. It does not depend on their order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AssertionTally {
    by_id: BTreeMap<(String, AssertionKind), CountedAssertion>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct CountedAssertion {
    /// One id may occur in several places. This is the report with the greatest [`rank`].
    example: Assertion,
    /// `not_reached` stays 0, because a run need not declare its assertions.
    seeds: OutcomeCounts,
}

fn rank(assertion: &Assertion) -> impl Ord {
    (assertion.outcome, &assertion.location, &assertion.message, &assertion.details)
}

impl AssertionTally {
    /// Adds the assertions of one run.
    pub fn add(&mut self, assertions: &[Assertion]) {
        for assertion in assertions {
            let entry = self.by_id.entry((assertion.id.clone(), assertion.kind));
            let CountedAssertion { example, seeds } = entry.or_insert_with(|| CountedAssertion {
                example: assertion.clone(),
                seeds: OutcomeCounts::default(),
            });
            if rank(assertion) > rank(example) {
                example.clone_from(assertion);
            }
            match assertion.outcome {
                AssertionOutcome::NotReached => {}
                AssertionOutcome::NeverTrue => seeds.never_true += 1,
                AssertionOutcome::Held => seeds.held += 1,
                AssertionOutcome::Violated => seeds.violated += 1,
            }
        }
    }

    /// The result of each assertion after this many runs, the worst first.
    #[must_use]
    pub fn summarize(&self, runs: u64) -> Vec<AssertionSummary> {
        let mut summaries = Vec::new();
        for CountedAssertion { example, seeds } in self.by_id.values() {
            let Assertion { id, kind, message, location, .. } = example.clone();
            let status = if seeds.violated > 0 {
                AssertionStatus::Violated
            } else if seeds.held > 0 || kind == AssertionKind::Unreachable {
                AssertionStatus::Held
            } else {
                AssertionStatus::NeverReached
            };
            let not_reached = runs.saturating_sub(seeds.violated + seeds.held + seeds.never_true);
            let seeds = OutcomeCounts { not_reached, ..*seeds };
            summaries.push(AssertionSummary { id, kind, message, location, status, seeds });
        }
        summaries.sort_by_key(|summary| summary.status);
        summaries
    }
}

/// Counts sorted summaries: `1 violated, 3 held`.
#[must_use]
pub fn count_statuses(summaries: &[AssertionSummary]) -> String {
    let groups = summaries.chunk_by(|one, other| one.status == other.status);
    Vec::from_iter(groups.map(|group| format!("{} {}", group.len(), group[0].status))).join(", ")
}
