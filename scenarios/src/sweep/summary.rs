//! The counts of a whole sweep, as `summary.json` has them.

use std::cmp::Reverse;

use seedbed_sim::VecMap;
use serde::Serialize;

use super::assertions::AssertionSummary;
use super::checks::CheckTally;
use super::overview::Overview;
use super::plan::UnitInfo;
use super::spread::Spread;
use super::tally::{FaultTally, Tally, UnitTally};
use super::unreached::{Unreached, unreached};
use super::verdict::{Standing, UnitVerdict};
use crate::format::{FORMAT_VERSION, StoredKind};
use crate::load::{Convergence, Point};
use crate::run::Warning;

fn convergence_by_protocol(verdicts: &[UnitVerdict]) -> VecMap<String, Convergence> {
    let entry = |verdict: &UnitVerdict| {
        let UnitInfo { protocol, reachable, .. } = &verdict.unit;
        Some((protocol.clone(), reachable.as_ref()?.convergence.clone()))
    };
    verdicts.iter().filter_map(entry).collect()
}

/// The sums over all runs of a sweep.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Summary {
    /// [`StoredKind::Summary`].
    pub kind: StoredKind,
    /// [`FORMAT_VERSION`].
    pub format_version: u32,
    /// The number of runs.
    pub seeds: u64,
    /// Runs that passed.
    pub pass: u64,
    /// Runs that failed.
    pub fail: u64,
    /// Runs with an unknown verdict.
    pub unknown: u64,
    /// How many of the unknown runs were complete, but have tested nothing.
    pub tested_nothing: u64,
    /// The number of runs with each warning.
    #[serde(skip_serializing_if = "VecMap::is_empty")]
    pub warnings: VecMap<Warning, u64>,
    /// One sentence for each workload that has never succeeded, in all or in part.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub never_succeeded: Vec<String>,
    /// The checked and the skipped properties of all runs.
    pub checks: CheckTally,
    /// The assertions in hosted code, for each unit that has any.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub assertions: Vec<UnitAssertions>,
    /// Whether each scenario met its criteria. Undecided scenarios are omitted.
    pub as_expected: VecMap<String, bool>,
    /// Events of all runs.
    pub events: u64,
    /// Failures by signature, the most frequent first.
    pub signatures: Vec<SignatureSummary>,
    /// The number of runs that reached each milestone of `sometimes`.
    pub sometimes: VecMap<String, u64>,
    /// For each protocol, the milestones and message kinds that no run reached. `None` if the
    /// protocol had no runs.
    pub unreached: VecMap<String, Option<Unreached>>,
    /// For each protocol, the milestones that convergence plots draw.
    pub convergence: VecMap<String, Convergence>,
    /// The counters of each fault kind.
    pub faults: VecMap<String, FaultTally>,
    /// The histograms of each unit, in the order of the results.
    pub histograms: Vec<Spread>,
    /// Timings, which depend on the machine.
    pub host: HostSummary,
}

/// The assertions of one unit.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct UnitAssertions {
    /// The scenario's name.
    pub scenario: String,
    /// The protocol that ran.
    pub protocol: String,
    /// The values of `--set` and `--vary`.
    pub point: Point,
    /// The result of each assertion, the worst first.
    pub properties: Vec<AssertionSummary>,
}

impl UnitAssertions {
    fn of(verdict: &UnitVerdict) -> Option<UnitAssertions> {
        if verdict.assertions.is_empty() {
            return None;
        }
        let UnitInfo { scenario, protocol, point, .. } = verdict.unit.clone();
        Some(UnitAssertions { scenario, protocol, point, properties: verdict.assertions.clone() })
    }
}

/// Failures that most likely have one cause.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SignatureSummary {
    /// The property that they violate.
    pub property: String,
    /// The signature.
    pub signature: String,
    /// The number of runs.
    pub seeds: u64,
    /// The lowest seed.
    #[serde(with = "crate::run::seed")]
    pub first_seed: u64,
}

/// The performance of a sweep on this machine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize)]
pub struct HostSummary {
    /// Seconds that the sweep took.
    pub wall_s: f64,
    /// Runs per second.
    pub seeds_per_s: f64,
    /// Events per second.
    pub events_per_s: f64,
    /// Threads.
    pub jobs: u64,
}

impl HostSummary {
    /// Computes the rates. `runs` and `events` must exclude resumed runs.
    #[must_use]
    pub fn new(wall_s: f64, runs: u64, events: u64, jobs: usize) -> HostSummary {
        // Three decimals keep the file readable.
        let round = |number: f64| (number * 1000.0).round() / 1000.0;
        let seconds = wall_s.max(1e-9);
        HostSummary {
            wall_s: round(wall_s),
            seeds_per_s: round(runs as f64 / seconds),
            events_per_s: round(events as f64 / seconds),
            jobs: jobs as u64,
        }
    }
}

impl Summary {
    /// Puts counts and verdicts together.
    #[must_use]
    pub fn new(tally: &Tally, verdicts: &[UnitVerdict]) -> Summary {
        let mut as_expected = VecMap::new();
        for verdict in verdicts {
            if verdict.standing() != Standing::Open {
                let expected = verdict.standing() == Standing::Expected;
                *as_expected.entry(verdict.unit.scenario.clone()).or_insert(true) &= expected;
            }
        }
        let mut sometimes = VecMap::new();
        for (unit, verdict) in tally.units.iter().zip(verdicts).filter(|(unit, _)| unit.runs > 0) {
            for name in verdict.unit.criteria.sometimes.keys() {
                *sometimes.entry(name.clone()).or_default() += unit.reached(name);
            }
        }
        let mut signatures: Vec<SignatureSummary> = tally.signatures.values().cloned().collect();
        // The sort is stable, so ties stay ordered by name.
        signatures.sort_by_key(|signature| Reverse(signature.seeds));
        let mut warnings = VecMap::new();
        for (warning, tally) in tally.units.iter().flat_map(|unit| &unit.warnings) {
            *warnings.entry(*warning).or_default() += tally.runs;
        }
        let sum = |count: fn(&UnitTally) -> u64| tally.units.iter().map(count).sum();
        Summary {
            kind: StoredKind::Summary,
            format_version: FORMAT_VERSION,
            seeds: tally.runs(),
            pass: sum(|unit| unit.pass),
            fail: sum(|unit| unit.fail),
            unknown: sum(UnitTally::unknown),
            tested_nothing: sum(|unit| unit.untested.count),
            warnings,
            never_succeeded: Overview { tallies: &tally.units, verdicts }.describe_workload_gaps(),
            checks: CheckTally::sum(verdicts.iter().map(|verdict| &verdict.checks)),
            assertions: verdicts.iter().filter_map(UnitAssertions::of).collect(),
            as_expected,
            events: tally.events,
            signatures,
            sometimes,
            unreached: unreached(&tally.units, verdicts),
            convergence: convergence_by_protocol(verdicts),
            faults: tally.faults.clone(),
            histograms: tally.units.iter().map(|unit| unit.spread.clone().finished()).collect(),
            host: HostSummary::default(),
        }
    }
}
